#!/usr/bin/env bash
# Runs the browser tests of end-to-end encryption, including the one in which pyhpke opens what Chromium encrypted.
# Needs the binary in EVERDESK_BIN. The Python packages are installed in the build cache.
set -euo pipefail
cd "$(dirname "$0")/../web"

venv=${EVERDESK_CACHE:-${XDG_CACHE_HOME:-${HOME:-/tmp}/.cache}/everdesk}/tools/venv-hpke
[ -d "$venv" ] || python3 -m venv "$venv"
"$venv/bin/pip" install --quiet --disable-pip-version-check pyhpke==0.6.5

HPKE_PYTHON=$venv/bin/python npx vitest run --config e2e/vitest.config.ts e2e/end-to-end
