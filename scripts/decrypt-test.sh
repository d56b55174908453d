#!/usr/bin/env bash
# Checks that decrypt.py, which follows docs/internals/encrypted-files.md, opens every kind of file that a node encrypts.
# Needs the binary in EVERDESK_BIN. The Python packages are installed in the build cache.
set -euo pipefail

venv=${EVERDESK_CACHE:-${XDG_CACHE_HOME:-${HOME:-/tmp}/.cache}/everdesk}/tools/venv-decrypt
[ -d "$venv" ] || python3 -m venv "$venv"
"$venv/bin/pip" install --quiet --disable-pip-version-check cryptography==48.0.0 zstandard==0.25.0

exec "$venv/bin/python" -B "$(dirname "$0")/decrypt-test.py"
