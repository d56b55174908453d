#!/usr/bin/env python3
"""Builds the corpus for training the archive's zstd dictionary and for the compression figures in docs/MEASUREMENTS.md.

    archive-corpus.py DIR OUT

DIR contains git checkouts (bare ones work) named CrossWOZ, Taskmaster and dstc8.
Each file in OUT has one conversation per line, as JSON: [[is_visitor, text], ...].

Sources:
- CrossWOZ (thu-coai/CrossWOZ, Apache-2.0): Chinese, each conversation written by two people.
  `val` is used for training, and `test` for measuring.
- Taskmaster-4 (google-research-datasets/Taskmaster, CC BY 4.0, B. Byrne and S. Ganesh, Google): English, both sides written by one person.
  data_00 and data_01 are used for training, and data_05 for measuring.
- dstc8 (google-research-datasets/dstc8-schema-guided-dialogue): English, used only for measuring.
  It covers other topics, so it reveals a dictionary that overfits its training data.

The dictionary is node/backup/src/archive/chats.zdict, with ID 27. It was trained on 1,500 conversations, encoded as sessions store their events.
To rebuild it, with the three repositories checked out in `repos`:

    scripts/archive-corpus.py repos corpus
    cargo run -p storage --example compression -- corpus         # writes corpus/samples
    zstd --train corpus/samples/* --maxdict=65536 -19 --dictID=27 -o corpus/dictionary
    cargo run -p storage --example compression -- corpus         # prints the compression ratios

Never change a released dictionary: each archived object refers to its dictionary by ID.
Give a new dictionary a new ID, and add it in node/backup/src/archive/pack.rs.
During a rolling upgrade, compress with it only after every node can read it.
"""
import io
import json
import subprocess
import sys
import zipfile
from pathlib import Path


def show(repo, path):
    return subprocess.run(["git", "-C", repo, "show", f"HEAD:{path}"], check=True, capture_output=True).stdout


def crosswoz(repo, part):
    archive = zipfile.ZipFile(io.BytesIO(show(repo, f"data/crosswoz/{part}.json.zip")))
    talks = json.loads(archive.read(f"{part}.json"))
    return [[[said["role"] == "usr", said["content"]] for said in talk["messages"]] for talk in talks.values()]


def taskmaster(repo, number):
    talks = json.loads(show(repo, f"TM-4-2024/data/data_{number:02}.json"))
    return [[[said["speaker"] == "user", said["text"]] for said in talk["utterances"]] for talk in talks]


def dstc8(repo, number):
    talks = json.loads(show(repo, f"test/dialogues_{number:03}.json"))
    return [[[said["speaker"] == "USER", said["utterance"]] for said in talk["turns"]] for talk in talks]


def main():
    repos, out = Path(sys.argv[1]), Path(sys.argv[2])
    zh, en, other = (str(repos / name) for name in ("CrossWOZ", "Taskmaster", "dstc8"))
    parts = {
        "train": crosswoz(zh, "val") + taskmaster(en, 0) + taskmaster(en, 1),
        "zh": crosswoz(zh, "test"),
        "en": taskmaster(en, 5),
        "en-other": [talk for number in range(1, 9) for talk in dstc8(other, number)],
    }
    out.mkdir(parents=True, exist_ok=True)
    for name, talks in parts.items():
        talks = [talk for talk in talks if talk and all(text for _, text in talk)]
        lines = [json.dumps(talk, ensure_ascii=False) for talk in talks]
        (out / f"{name}.jsonl").write_text("\n".join(lines) + "\n", encoding="utf-8")
        print(name, len(talks), "conversations", sum(map(len, talks)), "messages")


main()
