#!/usr/bin/env python3
"""Generates the tables of docs/reference/limits.md from the Rust constants that scripts/limits-tables.txt names.

    limits_tables.py            writes the tables
    limits_tables.py --check    writes nothing; exits with status 1 if the page is out of date

In the template, `{FILE::NAME}` is the value of a constant, `{FILE::NAME.0}` a field of a tuple, and
`{FILE::NAME:bytes}` the value in one of the FORMATS.
"""

import argparse
import ast
import difflib
import operator
import re
from collections.abc import Callable
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
TEMPLATE = "scripts/limits-tables.txt"
PAGE = "docs/reference/limits.md"
BEGIN = f"<!-- begin generated: edit {TEMPLATE}, then run `make fix` -->\n"
END = "<!-- end generated -->\n"

PLACEHOLDER = re.compile(r"\{(?P<file>[\w/.-]+)::(?P<name>\w+)(?:\.(?P<field>\d))?(?::(?P<format>\w+))?\}")
OPERATORS: dict[type[ast.operator], Callable[[int, int], int]] = {
    ast.Add: operator.add,
    ast.Sub: operator.sub,
    ast.Mult: operator.mul,
    ast.LShift: operator.lshift,
}


def format_bytes(value: int) -> str:
    """Uses the largest unit that divides the value, so that no limit is rounded."""
    for shift, unit in ((30, "GiB"), (20, "MiB"), (10, "KiB")):
        if value % (1 << shift) == 0:
            return f"{value >> shift:,} {unit}"
    return f"{value:,} bytes"


FORMATS: dict[str, Callable[[int], str]] = {
    "count": lambda value: f"{value:,}",
    "bytes": format_bytes,
    "base64": lambda value: f"about {value * 3 // 4 >> 20} MiB",
    "seconds": lambda value: f"{value} s",
    "hours": lambda value: f"{value / 24:g} days",
}


def evaluate(node: ast.expr) -> int:
    """Evaluates integer arithmetic, which Rust and Python write alike."""
    if isinstance(node, ast.Constant) and isinstance(node.value, int):
        return node.value
    if isinstance(node, ast.BinOp) and type(node.op) in OPERATORS:
        return OPERATORS[type(node.op)](evaluate(node.left), evaluate(node.right))
    raise ValueError(f"`{ast.unparse(node)}` is not arithmetic on numbers")


def read_constant(file: str, name: str, field: str | None) -> int:
    """Returns the value of a constant. A duration is returned in seconds."""
    code = (ROOT / file).read_text(encoding="utf-8")
    found = re.findall(rf"^(?:pub(?:\(\w+\))? )?const {name}: [^=]+=\s*([^;]+);", code, flags=re.M)
    if len(found) != 1:
        raise ValueError(f"the file has {len(found)} top-level constants of that name, and must have one")
    node = ast.parse(found[0].removeprefix("Duration::from_secs"), mode="eval").body
    if field is None:
        return evaluate(node)
    if not isinstance(node, ast.Tuple) or int(field) >= len(node.elts):
        raise ValueError(f"the constant has no field {field}")
    return evaluate(node.elts[int(field)])


def expand(placeholder: re.Match[str]) -> str:
    found = PLACEHOLDER.fullmatch(placeholder[0])
    if not found or (found["format"] or "count") not in FORMATS:
        raise SystemExit(f"{TEMPLATE}: {placeholder[0]} must be {{FILE::NAME[.FIELD][:{'|'.join(FORMATS)}]}}")
    try:
        return FORMATS[found["format"] or "count"](read_constant(found["file"], found["name"], found["field"]))
    except (OSError, SyntaxError, ValueError) as error:
        raise SystemExit(f"{TEMPLATE}: {placeholder[0]}: {error}") from error


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--check", action="store_true", help="fail if the page is out of date")
    is_check = parser.parse_args().check

    page = (ROOT / PAGE).read_text(encoding="utf-8")
    before, _, rest = page.partition(BEGIN)
    _, end, after = rest.partition(END)
    if not end:
        raise SystemExit(f"{PAGE} must contain the lines {BEGIN.strip()} and {END.strip()}")
    tables = re.sub(r"\{[^}\n]*\}?", expand, (ROOT / TEMPLATE).read_text(encoding="utf-8"))
    wanted = f"{before}{BEGIN}\n{tables}\n{END}{after}"

    if wanted == page:
        return
    if is_check:
        diff = difflib.unified_diff(page.splitlines(True), wanted.splitlines(True), PAGE, "generated", n=0)
        raise SystemExit(f"{''.join(diff)}{PAGE} is out of date: run `make fix`")
    (ROOT / PAGE).write_text(wanted, encoding="utf-8")


if __name__ == "__main__":
    main()
