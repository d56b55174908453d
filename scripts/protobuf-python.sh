#!/usr/bin/env bash
# Generates Python code from the published schema with protoc, and chats with a new node through it.
# Needs the binary in EVERDESK_BIN. The Python packages are installed in the build cache.
set -euo pipefail
cd "$(dirname "$0")/.."

venv=${EVERDESK_CACHE:-${XDG_CACHE_HOME:-${HOME:-/tmp}/.cache}/everdesk}/tools/venv-protobuf
[ -d "$venv" ] || python3 -m venv "$venv"
"$venv/bin/pip" install --quiet --disable-pip-version-check -r client/python/requirements.txt

dir=$(mktemp -d)
port=$(python3 -c 'import socket; print(socket.create_server(("127.0.0.1", 0)).getsockname()[1])')
export NODE=127.0.0.1:$port PASSWORD='correct horse battery staple'
"${EVERDESK_BIN:?}" start --data-dir "$dir/data" --listen "$NODE" --peer-listen 127.0.0.1:0 --admin-listen 127.0.0.1:0 >"$dir/log" 2>&1 &
pid=$!
trap 'kill "$pid" || true; wait "$pid" || true; rm -rf "$dir"' EXIT

"$venv/bin/python" -m grpc_tools.protoc -I proto/schema --python_out="$dir" everdesk/v1/chat.proto
curl -sf --retry 60 --retry-delay 1 --retry-all-errors "http://$NODE/health/ready" >/dev/null || { cat "$dir/log" >&2; exit 1; }
printf %s "$PASSWORD" | "$EVERDESK_BIN" agent add --site demo --name ada --password-stdin --data-dir "$dir/data" >/dev/null
PYTHONPATH=$dir timeout 60 "$venv/bin/python" -B -m unittest discover -v -s client/python
