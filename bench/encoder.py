"""Compares the encoder's time per question with onnxruntime's, on the same converted file in the same run.

    encoder.py BINARY FOLDER...

BINARY is the `encoder` example, and each FOLDER is a converted encoder.
Both sides use one thread on the same core and take turns. Our time includes tokenizing and pooling; onnxruntime's does not.
Exits with status 1 if a ratio is above the goal.
"""

import json
import os
import subprocess
import sys
import time
from pathlib import Path
from statistics import mean, median

import numpy as np
import onnxruntime

ROUNDS = 25
RATIO_MAX = 1.5
QUESTIONS = (Path(__file__).parent / "encoder-questions.txt").read_text("utf-8").splitlines()


def run_ours(process):
    print(json.dumps(QUESTIONS), file=process.stdin, flush=True)
    return json.loads(process.stdout.readline())


def run_theirs(session, inputs):
    start = time.perf_counter()
    outputs = [session.run(None, {"input_ids": ids})[0] for ids in inputs]
    return (time.perf_counter() - start) / len(inputs), outputs


def memory_mib(pid):
    status = dict(line.split(":", 1) for line in Path(f"/proc/{pid}/status").read_text().splitlines())
    return [int(status[key].split()[0]) // 1024 for key in ("VmRSS", "VmHWM")]


def compare(binary, folder):
    options = onnxruntime.SessionOptions()
    options.intra_op_num_threads = options.inter_op_num_threads = 1
    session = onnxruntime.InferenceSession(next(Path(folder).glob("model-*.onnx")), options)
    with subprocess.Popen([binary, "encode", folder], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as process:
        loaded = json.loads(process.stdout.readline())
        # The first round warms up both sides and checks that they compute the same vectors.
        first = run_ours(process)
        inputs = [np.array([ids], dtype=np.int64) for ids in first["ids"]]
        vectors = [output[0].mean(axis=0) for output in run_theirs(session, inputs)[1]]
        cosine = min(np.dot(ours, theirs) / np.linalg.norm(theirs) for ours, theirs in zip(first["vectors"], vectors))
        rounds = [(run_ours(process)["seconds"], run_theirs(session, inputs)[0]) for _ in range(ROUNDS)]
        resident, peak = memory_mib(process.pid)
    ours, theirs = (1000 * median(side) for side in zip(*rounds))
    ratios = [a / b for a, b in rounds]
    print(f"{loaded['name']}: {len(QUESTIONS)} questions, {mean(map(len, first['ids'])):.0f} tokens on average")
    print(f"  everdesk {ours:.2f} ms, onnxruntime {onnxruntime.__version__} {theirs:.2f} ms, lowest cosine {cosine:.4f}")
    print(f"  ratio {median(ratios):.2f} (median of {ROUNDS} rounds, {min(ratios):.2f} to {max(ratios):.2f}; goal: at most {RATIO_MAX})")
    print(f"  loaded in {loaded['load_seconds']:.2f} s, {resident} MiB resident, {peak} MiB at the peak")
    return median(ratios) <= RATIO_MAX and cosine > 0.99


if __name__ == "__main__":
    os.sched_setaffinity(0, {max(os.sched_getaffinity(0))})
    sys.exit(0 if all([compare(sys.argv[1], folder) for folder in sys.argv[2:]]) else 1)
