#!/usr/bin/env bash
# Runs a three-node cluster on this machine, for trying out failover.
#
#   run3.sh all      starts nodes 1, 2 and 3, prints their process ids, and stops them by id on Ctrl-C
#   run3.sh node N   starts node N in the foreground, as after a kill -9
#
# Node N listens on 127.0.0.1:808N for clients, 708N for peers and 908N for administration; its data is in ./data/N,
# its log in ./data/N.log. The first node of a fresh cluster creates it, and the others join with a token.
# An existing member restarts without a token.
set -euo pipefail
cd "$(dirname "$0")/.."

bin=${EVERDESK_BIN:?run this script with make run3 or make node}
nodes=(1 2 3)
ready_wait_s=${EVERDESK_READY_WAIT_S:-60}
stop_wait_s=15
# The nodes share this machine, so none may size its cache as if it were alone.
export EVERDESK_DB_CACHE_MIB=${EVERDESK_DB_CACHE_MIB:-64}
declare -A pid_of=()
stopping=

say() { printf 'run3: %s\n' "$*"; }
fail() { say "$*" >&2; exit 1; }

data_dir() { echo "./data/$1"; }
client() { echo "127.0.0.1:808$1"; }
peer() { echo "127.0.0.1:708$1"; }
admin() { echo "127.0.0.1:908$1"; }

# Marks a node that has been ready at least once. It is in the data directory, so it is deleted with the data.
member_mark() { echo "$(data_dir "$1")/.member"; }
is_member() { [ -e "$(member_mark "$1")" ]; }

# One HTTP request over bash's own sockets: a fresh Debian has neither curl nor wget.
is_ready() {
  (
    exec 3<>"/dev/tcp/127.0.0.1/808$1"
    printf 'GET /health/ready HTTP/1.0\r\nHost: localhost\r\n\r\n' >&3
    read -r -t 2 status <&3
    [[ $status == HTTP/1.?\ 200* ]]
  ) 2>/dev/null
}

wait_ready() {
  local n=$1 deadline=$((SECONDS + ready_wait_s))
  until is_ready "$n"; do
    if [ -n "${pid_of[$n]:-}" ] && ! kill -0 "${pid_of[$n]}" 2>/dev/null; then
      tail -n 5 "$(data_dir "$n").log" >&2 || true
      fail "node $n exited before it was ready; see $(data_dir "$n").log"
    fi
    [ $SECONDS -lt $deadline ] || fail "node $n is not ready after $ready_wait_s s; see $(data_dir "$n").log"
    sleep 0.1
  done
  : >"$(member_mark "$n")"
}

# Prints a ready member through which node N can join.
ready_member_for() {
  local n=$1 other
  for other in "${nodes[@]}"; do
    if [ "$other" != "$n" ] && is_member "$other" && is_ready "$other"; then
      echo "$other"
      return 0
    fi
  done
  return 1
}

# Sets `start_args` for node N.
start_args_of() {
  local n=$1 other token
  start_args=(start --data-dir "$(data_dir "$n")" --listen "$(client "$n")" --peer-listen "$(peer "$n")"
    --admin-listen "$(admin "$n")")
  is_member "$n" && return 0
  if other=$(ready_member_for "$n"); then
    token=$("$bin" token create --data-dir "$(data_dir "$other")" --admin "http://$(admin "$other")" | tail -n 1)
    [ -n "$token" ] || fail "failed to get a join token from node $other"
    start_args+=(--join "$(peer "$other")" --token "$token")
    return 0
  fi
  # No member is ready. Do not create a second cluster while the data of the first one exists.
  for other in "${nodes[@]}"; do
    is_member "$other" && fail "$(data_dir "$n") is empty and no cluster member is running: start node $other first (make node N=$other)"
  done
  return 0
}

start_in_background() {
  local n=$1
  (echo >"/dev/tcp/127.0.0.1/808$n") 2>/dev/null && fail "$(client "$n") is already in use"
  start_args_of "$n"
  # Standard output (the admin password at the first start) goes to the terminal, and logs go to the file. The loop that
  # prints it ignores Ctrl-C, so that a stopping node can still write to standard output.
  (umask 077 && : >>"$(data_dir "$n").log")
  "$bin" "${start_args[@]}" 2>>"$(data_dir "$n").log" \
    > >(trap '' INT; while IFS= read -r line; do printf '[node %s] %s\n' "$n" "$line"; done) &
  pid_of[$n]=$!
}

stop_all() {
  [ -z "$stopping" ] || return 0
  stopping=yes
  trap '' INT TERM
  local n deadline=$((SECONDS + stop_wait_s))
  for n in "${!pid_of[@]}"; do kill -TERM "${pid_of[$n]}" 2>/dev/null || true; done
  for n in "${!pid_of[@]}"; do
    while kill -0 "${pid_of[$n]}" 2>/dev/null && [ $SECONDS -lt $deadline ]; do sleep 0.1; done
    if kill -0 "${pid_of[$n]}" 2>/dev/null; then
      say "node $n did not stop within $stop_wait_s s; killing it"
      kill -KILL "${pid_of[$n]}" 2>/dev/null || true
    fi
  done
  wait 2>/dev/null || true
}

explain() {
  local n other others
  echo
  for n in "${nodes[@]}"; do
    others=
    for other in "${nodes[@]}"; do
      [ "$other" = "$n" ] || others+=,$(client "$other")
    done
    # The URL lists the other nodes, so that the page can fail over to them.
    say "node $n: process ${pid_of[$n]}, log $(data_dir "$n").log, http://$(client "$n")/demo?nodes=${others#,}"
  done
  say "kill a node during a conversation:  kill -9 ${pid_of[1]}"
  say "restart it from another terminal:   make node N=1"
  say "show leaders and replication lag:   $bin status --data-dir $(data_dir 1) --admin http://$(admin 1)"
  say "press Ctrl-C to stop all nodes"
  echo
}

# Reports each node that exits, and returns when all have exited.
watch_nodes() {
  local n code left
  while :; do
    left=
    for n in "${!pid_of[@]}"; do
      if kill -0 "${pid_of[$n]}" 2>/dev/null; then
        left=yes
        continue
      fi
      code=0
      wait "${pid_of[$n]}" 2>/dev/null || code=$?
      unset "pid_of[$n]"
      say "node $n exited with status $code; restart it with: make node N=$n"
    done
    [ -n "$left" ] || return 0
    sleep 0.5
  done
}

start_all() {
  trap 'stop_all; exit 130' INT TERM
  trap stop_all EXIT
  local n
  mkdir -p ./data/1 ./data/2 ./data/3
  # Start existing members together, because none is ready until a quorum is up.
  for n in "${nodes[@]}"; do if is_member "$n"; then start_in_background "$n"; fi; done
  for n in "${!pid_of[@]}"; do wait_ready "$n"; done
  for n in "${nodes[@]}"; do
    is_member "$n" && continue
    start_in_background "$n"
    wait_ready "$n"
  done
  explain
  watch_nodes 2>/dev/null # hides bash's own message about killed children
}

start_one() {
  local n=$1
  [[ $n =~ ^[123]$ ]] || fail "N must be 1, 2 or 3, for example: make node N=2"
  mkdir -p "$(data_dir "$n")"
  start_args_of "$n"
  if ! is_member "$n"; then
    # `exec` replaces this shell, so a background job writes the member mark once the node is ready.
    (wait_ready "$n") &
  fi
  exec "$bin" "${start_args[@]}"
}

case ${1:-} in
  all) start_all ;;
  node) start_one "${2:-}" ;;
  *) fail "usage: run3.sh all | node N" ;;
esac
