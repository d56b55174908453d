#!/usr/bin/env bash
# Runs Python with the packages that the encoder is compared with:
#
#     scripts/encoder-python.sh SCRIPT [ARGUMENT...]
#
# They come from PyPI, into an environment in the build cache.
set -euo pipefail

home="${EVERDESK_CACHE:-$HOME/.cache/everdesk}/encoder/python"
if ! [ -e "$home/installed" ]; then
  python3 -m venv "$home"
  "$home/bin/pip" install --quiet huggingface_hub numpy onnxruntime==1.32.0 tokenizers==0.23.2
  touch "$home/installed"
fi
exec "$home/bin/python" "$@"
