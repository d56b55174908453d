#!/usr/bin/env python3
"""Measures the matcher on public data sets and compares the results with the goals. See docs/reference/matching.md.

    bot-accuracy.py CORPORA [ENCODER]

CORPORA has a folder for each data set, with train.jsonl and test.jsonl. The binary comes from EVERDESK_BIN.
The exit status is 1 if a goal is missed.
"""

import json
import os
import subprocess
import sys
from pathlib import Path

# Data set, phrasings per entry (None: all), and the goals for top 1 without and with the encoder.
GOALS = [
    ("hwu64", 10, 69, 80),
    ("banking77", 10, 74, 82),
    ("clinc150", 10, 80, 88),
    ("massive-zh", 10, 60, 67),
    ("banking77", None, 90, 92.5),
    ("clinc150", None, 90.5, 95),
]


def measure(folder, per_label, encoder):
    command = [os.environ.get("EVERDESK_BIN", "everdesk"), "knowledge", "try", "--json"]
    command += ["--train", folder / "train.jsonl", "--test", folder / "test.jsonl"]
    command += ["--per-label", str(per_label)] if per_label else []
    command += ["--encoder", encoder] if encoder else []
    result = subprocess.run(command, stdout=subprocess.PIPE)
    if result.returncode:
        sys.exit(result.returncode)
    return json.loads(result.stdout)


def main(corpora="", encoder=""):
    if not corpora:
        sys.exit("usage: make bot-accuracy CORPORA=DIR [ENCODER=DIR]")
    print("data set    phrasings  top 1  goal  top 3  coverage  precision")
    missed = False
    for name, per_label, *goals in GOALS:
        report = measure(Path(corpora, name), per_label, encoder)
        top1, goal = report["top1_percent"], goals[bool(encoder)]
        default = next(row for row in report["thresholds"] if row["threshold"] == 0.3)
        missed |= top1 < goal
        print(
            f"{name:11} {per_label or 'all':>9} {top1:6} {goal:5} {report['top3_percent']:6}"
            f" {default['coverage_percent']:9} {default['precision_percent'] or '-':>10}{'  missed' * (top1 < goal)}",
            flush=True,
        )
    sys.exit(int(missed))


if __name__ == "__main__":
    main(*sys.argv[1:])
