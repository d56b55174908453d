#!/usr/bin/env bash
# Runs a command while llama.cpp serves a small language model on a free loopback port:
#
#     scripts/llm.sh COMMAND...
#
# The command finds the server's URL in EVERDESK_TEST_LLM. The first run installs llama.cpp from conda-forge with
# micromamba and converts the model, both into the build cache.
set -euo pipefail

version=9222
home="${EVERDESK_CACHE:-${XDG_CACHE_HOME:-$HOME/.cache}/everdesk}/llm"
server="$home/llama-$version/bin/llama-server"
model="$home/smollm2-135m.gguf"

fail() { printf 'llm: %s\n' "$*" >&2; exit 2; }

mkdir -p "$home"
if ! [ -x "$server" ]; then
  command -v micromamba >/dev/null || fail "micromamba is required to install llama.cpp; install it and try again"
  micromamba create --quiet --yes --prefix "$home/llama-$version" --override-channels --channel conda-forge "llama.cpp=$version=cpu*"
fi
if ! [ -f "$model" ]; then
  python3 -m venv "$home/venv"
  "$home/venv/bin/pip" install --quiet gguf ml_dtypes safetensors huggingface_hub
  HF_HUB_CACHE="$home/download" "$home/venv/bin/python" "$(dirname "$0")/llm_model.py" "$model.partial"
  mv "$model.partial" "$model"
  rm -rf "$home/venv" "$home/download"
fi

port="$(python3 -c 'import socket; s = socket.socket(); s.bind(("127.0.0.1", 0)); print(s.getsockname()[1])')"
log="$(mktemp)"
"$server" --model "$model" --host 127.0.0.1 --port "$port" --threads 1 --ctx-size 4096 --parallel 1 >"$log" 2>&1 &
pid=$!
trap 'kill "$pid" 2>/dev/null || true; wait "$pid" || true; rm -f "$log"' EXIT

export EVERDESK_TEST_LLM="http://127.0.0.1:$port"
deadline=$(($(date +%s) + 120))
until curl --silent --fail --noproxy '*' --max-time 2 --output /dev/null "$EVERDESK_TEST_LLM/health"; do
  if ! kill -0 "$pid" 2>/dev/null || [ "$(date +%s)" -ge "$deadline" ]; then
    cat "$log" >&2
    fail "llama.cpp did not start; its log is above"
  fi
  sleep 0.2
done
"$@"
