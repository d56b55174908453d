#!/usr/bin/env bash
# Lints the shell and Python scripts that are not in unlinted-scripts.txt, and type-checks the Python ones except tests.
set -euo pipefail
cd "$(dirname "$0")/.."

scripts() { git ls-files --cached --others --exclude-standard -- "$@" | grep -vxFf scripts/unlinted-scripts.txt || true; }

scripts '*.sh' .ci/run | xargs -rd '\n' shellcheck
scripts '*.py' | xargs -rd '\n' ruff check --no-cache --quiet --line-length 120 --select E,W,F,I,B,UP,ANN
scripts '*.py' ':!:*/test_*.py' | xargs -rd '\n' mypy --strict --cache-dir /dev/null
