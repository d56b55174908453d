"""Follows docs/operate/kubernetes.md: runs its shell blocks, and copies its YAML blocks into the values file."""

import logging
import re
import subprocess
import textwrap
from dataclasses import dataclass
from pathlib import Path

STEP_TIMEOUT_S = 900
PART = re.compile(
    r"^ *```(?P<language>\w+)\n(?P<code>.*?)^ *```$|^#+ (?P<heading>[^\n]+)$|^(?P<step>\d+)\. ",
    re.MULTILINE | re.DOTALL,
)


@dataclass
class Block:
    language: str
    code: str
    was_used: bool = False


class StepError(Exception):
    """A command of the guide failed. The message has its output."""


class Guide:
    def __init__(self, page: Path, directory: Path) -> None:
        self.directory = directory
        self.steps = parse(page.read_text())
        self.values: dict[str, str] = {}

    def follow(self, heading: str, *steps: int, **variables: str) -> str:
        """Follows these numbered steps of a section, with `variables` in the shell. Returns the output."""
        output = ""
        for step in steps:
            for block in self.steps[heading, step]:
                block.was_used = True
                if block.language == "yaml":
                    self.set_values(block.code)
                else:
                    output += self.run(block.code, **variables)
        return output

    def set_values(self, text: str) -> None:
        """Adds or replaces top-level keys in the values file."""
        for entry in re.split(r"^(?=\w)", text, flags=re.MULTILINE)[1:]:
            self.values[entry.partition(":")[0]] = entry.rstrip() + "\n"
        (self.directory / "desk.yaml").write_text("".join(self.values.values()))

    def run(self, script: str, **variables: str) -> str:
        assignments = [f"{name}={value}" for name, value in variables.items()]
        result = subprocess.run(
            ["env", *assignments, "bash", "-euo", "pipefail", "-c", script],
            cwd=self.directory,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            timeout=STEP_TIMEOUT_S,
        )
        logging.info("$ %s\n%s", script.rstrip(), result.stdout)
        if result.returncode != 0:
            raise StepError(f"{script.rstrip()}\n{result.stdout}")
        return result.stdout

    def unused_steps(self) -> list[tuple[str, int]]:
        return [key for key, blocks in self.steps.items() if not all(block.was_used for block in blocks)]


def parse(markdown: str) -> dict[tuple[str, int], list[Block]]:
    """Returns the code blocks by heading and step number."""
    steps: dict[tuple[str, int], list[Block]] = {}
    heading = ""
    step = 0
    for part in PART.finditer(markdown):
        if part["heading"]:
            heading = part["heading"]
            step = 0
        elif part["step"]:
            step = int(part["step"])
        else:
            steps.setdefault((heading, step), []).append(Block(part["language"], textwrap.dedent(part["code"])))
    return steps
