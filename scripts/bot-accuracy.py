#!/usr/bin/env python3
"""Measures the matcher on public data sets and compares the results with the goals. See docs/reference/matching.md.

    bot-accuracy.py CORPORA [ENCODER]

CORPORA has a folder for each data set, with test.jsonl and train.jsonl or entries.jsonl.
The binary comes from EVERDESK_BIN.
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
# The goals for a real FAQ with one phrasing per entry, at the default threshold.
FAQ = "covid-faq"
FAQ_GOALS = {"answered correctly": 38, "precision": 90, "sent or suggested": 81}


def measure(folder, per_label, encoder):
    command = [os.environ.get("EVERDESK_BIN", "everdesk"), "knowledge", "try", "--json"]
    source = "entries" if folder.name == FAQ else "train"
    command += [f"--{source}", folder / f"{source}.jsonl", "--test", folder / "test.jsonl"]
    command += ["--per-label", str(per_label)] if per_label else []
    command += ["--encoder", encoder] if encoder else []
    result = subprocess.run(command, stdout=subprocess.PIPE)
    if result.returncode:
        sys.exit(result.returncode)
    return json.loads(result.stdout)


def check_faq(corpora, encoder):
    """Prints the FAQ's figures, and returns whether one misses its goal."""
    report = measure(Path(corpora, FAQ), None, encoder)
    default = next(row for row in report["thresholds"] if row["threshold"] == 0.3)
    figures = [default["correct_percent"], default["precision_percent"] or 0, report["sent_or_suggested_percent"]]
    print(f"{FAQ:18} result  goal")
    for (name, goal), figure in zip(FAQ_GOALS.items(), figures):
        print(f"{name:18} {figure:6} {goal:5}{'  missed' * (figure < goal)}", flush=True)
    return any(figure < goal for figure, goal in zip(figures, FAQ_GOALS.values()))


def main(corpora="", encoder=""):
    if not corpora:
        sys.exit("usage: make bot-accuracy CORPORA=DIR [ENCODER=DIR]")
    missed = check_faq(corpora, encoder)
    print("\ndata set    phrasings  top 1  goal  top 3  coverage  precision")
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
