#!/usr/bin/env bash
# Runs a command beside a tinyproxy on loopback that requires a password and forwards only to loopback:
#
#     scripts/tinyproxy.sh COMMAND...
#
# Needs Debian's tinyproxy-bin. EVERDESK_TEST_PROXY is the proxy's URL, and EVERDESK_TEST_PROXY_LOG its log file.
set -euo pipefail
command -v tinyproxy >/dev/null || { echo "tinyproxy is missing: apt-get install tinyproxy-bin" >&2; exit 1; }

dir="$(mktemp -d)"
port="$(python3 -c 'import socket; print(socket.create_server(("127.0.0.1", 0)).getsockname()[1])')"
printf '%s\n' '^127\.0\.0\.1$' >"$dir/hosts"
printf '%s\n' "Port $port" 'Listen 127.0.0.1' 'Timeout 60' 'LogLevel Info' 'BasicAuth everdesk sesame' \
  "Filter \"$dir/hosts\"" 'FilterDefaultDeny Yes' >"$dir/tinyproxy.conf"
tinyproxy -d -c "$dir/tinyproxy.conf" >"$dir/log" 2>&1 &
server=$!
trap 'kill "$server" || true; wait "$server" || true; rm -rf "$dir"' EXIT
for _ in {1..100}; do
  (: <"/dev/tcp/127.0.0.1/$port") 2>/dev/null && break
  sleep 0.1
done
EVERDESK_TEST_PROXY_LOG="$dir/log" EVERDESK_TEST_PROXY="http://everdesk:sesame@127.0.0.1:$port" "$@"
