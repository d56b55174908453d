#!/usr/bin/env bash
# Tests when start.sh creates a cluster, and which nodes store the shared token: `make test-packages`.
# Each container is a BusyBox shell with its own loopback address, and `everdesk` is a script that records its start.
set -euo pipefail

start_script=$(cd "$(dirname "$0")" && pwd)/start.sh
work=$(mktemp -d)
port=$(python3 -c 'import socket; s = socket.socket(); s.bind(("127.0.0.1", 0)); print(s.getsockname()[1])')
token=0123456789abcdef0123456789abcdef
groups=()

stop_all() {
  for group in "${groups[@]}"; do kill -- "-$group" 2>/dev/null || true; done
  wait
  groups=()
}
trap 'stop_all; rm -rf "$work"' EXIT

mkdir "$work/bin"
for tool in grep httpd timeout wget; do ln -s "$(command -v busybox)" "$work/bin/$tool"; done
printf %s "$token" >"$work/token"
# The file `up` makes a node reachable, and `started` has its arguments.
cat >"$work/bin/everdesk" <<'FAKE'
#!/bin/sh
if [ "$1" = token ]; then
  host=${4#http://}
  [ -e "$WORK/${host%:*}/up" ] || { echo "connection refused"; exit 1; }
  echo join-token
  exit
fi
cd "$EVERDESK_DATA_DIR" || exit
[ -e admin.json ] || cat "${EVERDESK_ADMIN_TOKEN_FILE:-/dev/null}" >admin.json
touch identity up
echo "join=${EVERDESK_JOIN:-}" >started
FAKE
chmod +x "$work/bin/everdesk"

data() { echo "$work/127.0.0.$1"; }

start() {
  mkdir -p "$(data "$1")"
  rm -f "$(data "$1")/started"
  WORK=$work PATH=$work/bin:$PATH EVERDESK_NODES="127.0.0.1 127.0.0.2 127.0.0.3" EVERDESK_ADVERTISE_HOST=127.0.0.$1 \
    EVERDESK_ADMIN_PORT=$port EVERDESK_ADMIN_LISTEN=127.0.0.$1:$port EVERDESK_ADMIN_TOKEN_FILE=$work/token \
    EVERDESK_DATA_DIR=$(data "$1") setsid busybox sh "$start_script" >"$work/$1.log" 2>&1 &
  groups+=($!)
}

fail() {
  echo "FAILED: $1" >&2
  tail "$work"/*.log >&2
  exit 1
}

# expect FILE PATTERN
expect() {
  local deadline=$((SECONDS + 30))
  until grep -qs "$2" "$1"; do
    [ $SECONDS -lt $deadline ] || fail "$1 does not contain $2"
    sleep 0.1
  done
}

stores_token() { grep -q "$token" "$(data "$1")/admin.json"; }

for node in 1 2 3; do start $node; done
expect "$(data 1)/started" 'join=$'
for node in 2 3; do
  expect "$(data $node)/started" join=127
  ! stores_token $node || fail "node $node stores the shared token"
done
stores_token 1 || fail "the cluster was not created with the shared token"
stop_all
echo "ok: three new nodes form one cluster, and only the first stores the shared token"

# Two nodes lose their disks while the third is unreachable.
rm -r "$(data 1)" "$(data 2)" "$(data 3)/up"
start 2
expect "$work/2.log" waiting
start 1
expect "$work/1.log" "127.0.0.2: it has no data either"
[ ! -e "$(data 1)/started" ] || fail "the first node created a second cluster"
# An earlier release stored the shared token on every node.
echo "{\"token\":\"$token\"}" >"$(data 3)/admin.json"
start 3
for node in 1 2; do expect "$(data $node)/started" join=127; done
expect "$(data 3)/started" join=
for node in 1 2 3; do ! stores_token $node || fail "node $node stores the shared token"; done
echo "ok: the first node waits for an unreachable node, and then joins its cluster"
