#!/bin/sh
# Starts this container's node. With arguments, runs `everdesk ARGUMENTS`. Without EVERDESK_NODES, starts a single-node cluster.
#
#   EVERDESK_NODES             host names of all nodes, separated by spaces; the first one creates the cluster
#   EVERDESK_ADVERTISE_HOST    this node's host name in that list
#   EVERDESK_ADMIN_TOKEN_FILE  file with the admin token that all nodes share; generated if it is missing and the path is writable
#   EVERDESK_FOUND             `never`: only join a cluster, never create one (default: first)
#   EVERDESK_RESTORE_FROM      backup location: the first node restores the cluster from it instead of creating an empty one
#   EVERDESK_RESTORE_ARGS      further arguments of `everdesk backup restore`, separated by spaces
#
# A node whose data directory belongs to a cluster starts immediately. A new node uses the admin token to request a join token
# from the others, and joins the one that responds. The first node does the same, and creates a cluster only when every
# other node confirms that it has no data either. A node that is unreachable may have the cluster, so it is waited for.
set -euf

if [ $# -gt 0 ]; then exec everdesk "$@"; fi

data=${EVERDESK_DATA_DIR:-/data}
say() { echo "start: $*" >&2; }

if [ -z "${EVERDESK_NODES:-}" ]; then exec everdesk start; fi

me=${EVERDESK_ADVERTISE_HOST:?is not set}
token_file=${EVERDESK_ADMIN_TOKEN_FILE:?is not set}
peer_port=${EVERDESK_PEER_PORT:-7080}
admin_port=${EVERDESK_ADMIN_PORT:-9080}
export EVERDESK_PEER_LISTEN="${EVERDESK_PEER_LISTEN:-0.0.0.0:$peer_port}"
export EVERDESK_ADMIN_LISTEN="${EVERDESK_ADMIN_LISTEN:-0.0.0.0:$admin_port}"
first=${EVERDESK_NODES%% *}

is_restoring() { [ "$me" = "$first" ] && [ -n "${EVERDESK_RESTORE_FROM:-}" ]; }

# A restore generates a new founder token, but the other nodes join with the shared one. Repeating this changes nothing.
set_founder_token() {
  until everdesk health >/dev/null 2>&1; do sleep 1; done
  until everdesk admin credentials renew founder-token --secret-stdin <"$token_file" >/dev/null; do
    say "cannot make $token_file the founder token, so new nodes cannot join yet"
    sleep 30
  done
}

# Only the node that creates the cluster stores the shared token. Any other generates a credential that is valid only on itself.
forget_shared_token() {
  unset EVERDESK_ADMIN_TOKEN_FILE
  if grep -qsFf "$token_file" "$data/admin.json"; then rm "$data/admin.json"; fi
}

start_member() {
  if [ "$me" != "$first" ]; then forget_shared_token; fi
  if is_restoring; then set_founder_token & fi
  exec everdesk start
}

restore() {
  say "no cluster found on $EVERDESK_NODES: restoring from $EVERDESK_RESTORE_FROM"
  # shellcheck disable=SC2086 # The variable holds several arguments.
  everdesk backup restore "$EVERDESK_RESTORE_FROM" --data-dir "$data" ${EVERDESK_RESTORE_ARGS:-}
}

# A new node shows that it has no data by serving this script on the admin port, until it starts.
announce_new() {
  httpd -f -p "$EVERDESK_ADMIN_LISTEN" -h "${0%/*}" &
  announcer=$!
}

stop_announcing() {
  kill "$announcer" 2>/dev/null || true
  wait "$announcer" 2>/dev/null || true
}

is_new() { timeout 3 wget -q -Y off -O /dev/null "http://$1:$admin_port/${0##*/}" 2>/dev/null; }

# Sets `token` and `mate` when another node returns a join token. Otherwise, `errors` has a line for each node, and
# `are_all_new` is `yes` if none of them has data.
ask_others() {
  errors=
  are_all_new=yes
  for mate in $EVERDESK_NODES; do
    [ "$mate" != "$me" ] || continue
    if is_new "$mate"; then
      errors="$errors
  $mate: it has no data either"
      continue
    fi
    are_all_new=no
    # The file is read each time, because Kubernetes updates it when its Secret changes.
    if token=$(EVERDESK_API_TOKEN=$(cat "$token_file") everdesk token create --admin "http://$mate:$admin_port" 2>&1); then
      return 0
    fi
    case $token in *"valid bearer token"*)
      token="it rejects the token in $token_file: make it the founder token with \`everdesk admin credentials renew founder-token --secret-stdin\`. If it was rotated, put a new token in the file first"
      ;;
    esac
    errors="$errors
  $mate: $token"
  done
  return 1
}

may_create_cluster() { [ "$me" = "$first" ] && [ "${EVERDESK_FOUND:-first}" != never ] && [ "$are_all_new" = yes ]; }

# An interrupted restore leaves the file `unfinished`, and starts over.
if [ -e "$data/identity" ] && [ ! -e "$data/unfinished" ]; then start_member; fi

# A container's first process ignores signals that it does not handle.
trap 'exit 143' TERM

if [ ! -s "$token_file" ]; then
  umask 077
  tr -dc 'A-Za-z0-9' </dev/urandom | head -c 43 >"$token_file.$me"
  ln "$token_file.$me" "$token_file" 2>/dev/null || true # the first node wins, and the others use its token
  rm -f "$token_file.$me"
fi
[ -s "$token_file" ] || { say "$token_file is missing or empty: put the admin token in it"; exit 1; }

if [ "$me" != "$first" ]; then announce_new; fi
waited_s=0
until ask_others; do
  if may_create_cluster; then
    if is_restoring; then restore; else say "no cluster found on $EVERDESK_NODES: creating a new one"; fi
    start_member
  fi
  [ $((waited_s % 30)) -ne 0 ] || say "waiting until a node returns a join token, or all nodes confirm that they have no data:$errors"
  sleep 1
  waited_s=$((waited_s + 1))
done
say "joining the cluster through $mate"
if [ "$me" != "$first" ]; then stop_announcing; fi
forget_shared_token
# Passed in the environment, because any process on the machine can read arguments.
export EVERDESK_JOIN="$mate:$peer_port" EVERDESK_TOKEN="$token"
exec everdesk start
