#!/usr/bin/env python3
"""Generates the tables of docs/reference/metrics.md from the Rust sources.

    metrics_reference.py            writes the tables
    metrics_reference.py --check    writes nothing; exits with status 1 if the page is out of date

Types and descriptions come from `METRICS` in metrics.rs, and labels from the calls that record each metric.
It fails if a metric has no description, or if the page names a metric that does not exist.
"""

import argparse
import difflib
import re
from dataclasses import dataclass, field
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
DECLARATIONS = "node/base/src/telemetry/metrics.rs"
CPU_TIME = "node/base/src/telemetry/cpu_time.rs"
PAGE = "docs/reference/metrics.md"
BEGIN = f"<!-- begin generated: edit {DECLARATIONS}, then run `make fix` -->\n"
END = "<!-- end generated -->\n"

SOURCES = ["*/src/**/*.rs", "node/*/src/**/*.rs", "extensions/*/src/**/*.rs"]
# These names simulate the next release in tests and are never shipped.
TEST_PREFIX = "chat_next_"

DECLARATION = re.compile(r'\(\s*(Counter|Gauge|Histogram),\s*("\w+"|\w+),\s*Unit::\w+,\s*"([^"\\]*)",?\s*\)')
CALL = re.compile(r'::(?:counter|gauge|histogram)!\(\s*"(\w+)"')
# A label is written as `"name" => value` or `("name", value)`.
LABEL = re.compile(r'"(\w+)"\s*=>|\(\s*"(\w+)",')


@dataclass
class Metric:
    kind: str
    description: str
    labels: list[str] = field(default_factory=list)


def read(file: str) -> str:
    return (ROOT / file).read_text(encoding="utf-8")


def find(pattern: str, file: str) -> str:
    """Returns the first group of the pattern's first match."""
    found = re.search(pattern, read(file), flags=re.S)
    if not found:
        raise SystemExit(f"{file}: nothing matches `{pattern}`: update {Path(__file__).name}")
    return found[1]


def declared_metrics() -> dict[str, Metric]:
    metrics = {}
    for kind, name, description in DECLARATION.findall(find(r"const METRICS: [^=]+= &\[(.*?)\n\];", DECLARATIONS)):
        if not name.startswith('"'):
            name = find(rf'const {name}: &str = ("\w+");', DECLARATIONS)
        metrics[name.strip('"')] = Metric(kind.lower(), description.strip())
    return metrics


def cpu_metrics() -> dict[str, Metric]:
    """These counters bypass the recorder, so `METRICS` does not have them."""
    name = find(r'let name = format!\("([^"]+)"\)', CPU_TIME)
    description = find(r"# HELP \{name\} (.+?)\\n", CPU_TIME)
    count = find(r"const REPORTED_MAX: usize = (\d+);", CPU_TIME)
    return {
        name.format(kind=kind): Metric("counter", description.format(kind=kind, REPORTED_MAX=count), labels)
        for kind, labels in (("site", ["site"]), ("agent", ["site", "agent"]))
    }


def arguments(code: str, start: int) -> str:
    """Returns the code from `start` to the parenthesis that closes the call."""
    depth = 1
    for at in range(start, len(code)):
        depth += {"(": 1, ")": -1}.get(code[at], 0)
        if depth == 0:
            return code[start:at]
    return code[start:]


def add_labels(metrics: dict[str, Metric]) -> None:
    for path in sorted(path for pattern in SOURCES for path in ROOT.glob(pattern)):
        code = path.read_text(encoding="utf-8")
        for call in CALL.finditer(code):
            name = call[1]
            if name.startswith(TEST_PREFIX):
                continue
            if name not in metrics or not metrics[name].description:
                raise SystemExit(f"{path.relative_to(ROOT)}: {name} has no description: add one to {DECLARATIONS}")
            rest = arguments(code, call.end())
            labels = [paired or listed for paired, listed in LABEL.findall(rest)]
            if rest.strip(", \n") and not labels:
                raise SystemExit(f"{path.relative_to(ROOT)}: write the label names of {name} as literals in the call")
            metrics[name].labels += [label for label in labels if label not in metrics[name].labels]


def render(metrics: dict[str, Metric]) -> str:
    lines = ["## All metrics", "", "| Name | Type | Labels | Meaning |", "|---|---|---|---|"]
    for name, metric in sorted(metrics.items()):
        labels = ", ".join(f"`{label}`" for label in metric.labels)
        lines.append(f"| `{name}` | {metric.kind} | {labels} | {metric.description} |")
    return "\n".join(lines) + "\n"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--check", action="store_true", help="fail if the page is out of date")
    is_check = parser.parse_args().check

    metrics = declared_metrics() | cpu_metrics()
    add_labels(metrics)

    page = read(PAGE)
    before, _, rest = page.partition(BEGIN)
    _, end, after = rest.partition(END)
    if not end:
        raise SystemExit(f"{PAGE} must contain the lines {BEGIN.strip()} and {END.strip()}")
    if unknown := set(re.findall(r"`(chat_\w+)`", before + after)) - metrics.keys():
        raise SystemExit(f"{PAGE} names metrics that do not exist: {', '.join(sorted(unknown))}")
    wanted = f"{before}{BEGIN}\n{render(metrics)}\n{END}{after}"

    if wanted == page:
        return
    if is_check:
        diff = difflib.unified_diff(page.splitlines(True), wanted.splitlines(True), PAGE, "generated", n=0)
        raise SystemExit(f"{''.join(diff)}{PAGE} is out of date: run `make fix`")
    (ROOT / PAGE).write_text(wanted, encoding="utf-8")


if __name__ == "__main__":
    main()
