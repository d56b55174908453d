#!/bin/sh
# Starts this container's node. With arguments, runs `everdesk ARGUMENTS`. Without EVERDESK_NODES, starts a single-node cluster.
#
#   EVERDESK_NODES             host names of all nodes, separated by spaces; the first one creates the cluster
#   EVERDESK_ADVERTISE_HOST    this node's host name in that list
#   EVERDESK_ADMIN_TOKEN_FILE  file with the admin token that all nodes share; generated if it is missing and the path is writable
#   EVERDESK_FOUND             `never`: only join a cluster, never create one (default: first)
#   EVERDESK_FOUND_AFTER_S     seconds that the first node looks for a cluster before it creates one (default: 10)
#   EVERDESK_RESTORE_FROM      backup location: the first node restores the cluster from it instead of creating an empty one
#   EVERDESK_RESTORE_ARGS      further arguments of `everdesk backup restore`, separated by spaces
#
# A node whose data directory belongs to a cluster starts immediately. A new node uses the admin token to request a join token
# from the others, and joins the one that responds. The first node also tries this before it creates a cluster, so that it rejoins
# after losing its disk. Set EVERDESK_FOUND=never once the cluster exists, to rule out a second cluster.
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

start_member() {
  if is_restoring; then set_founder_token & fi
  exec everdesk start
}

restore() {
  say "no cluster found on $EVERDESK_NODES: restoring from $EVERDESK_RESTORE_FROM"
  # shellcheck disable=SC2086 # The variable holds several arguments.
  everdesk backup restore "$EVERDESK_RESTORE_FROM" --data-dir "$data" ${EVERDESK_RESTORE_ARGS:-}
}

# Sets `token` and `mate` when another node returns a join token. Otherwise, `errors` has a line for each node.
ask_others() {
  errors=
  for mate in $EVERDESK_NODES; do
    [ "$mate" != "$me" ] || continue
    # The file is read each time, because Kubernetes updates it when its Secret changes.
    if token=$(EVERDESK_API_TOKEN=$(cat "$token_file") everdesk token create --admin "http://$mate:$admin_port" 2>&1); then
      return 0
    fi
    case $token in *"valid bearer token"*)
      cluster_exists=yes
      token="it rejects the token in $token_file: make it the founder token with \`everdesk admin credentials renew founder-token --secret-stdin\`. If it was rotated, put a new token in the file first"
      ;;
    esac
    errors="$errors
  $mate: $token"
  done
  return 1
}

may_create_cluster() {
  [ "$me" = "$first" ] && [ "${EVERDESK_FOUND:-first}" != never ] && [ "$cluster_exists" = no ] \
    && [ "$waited_s" -ge "${EVERDESK_FOUND_AFTER_S:-10}" ]
}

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

cluster_exists=no
waited_s=0
until ask_others; do
  if may_create_cluster; then
    if is_restoring; then restore; else say "no cluster found on $EVERDESK_NODES: creating a new one"; fi
    start_member
  fi
  [ $((waited_s % 30)) -ne 0 ] || say "waiting for a join token from another node:$errors"
  sleep 1
  waited_s=$((waited_s + 1))
done
say "joining the cluster through $mate"
# Passed in the environment, because any process on the machine can read arguments.
export EVERDESK_JOIN="$mate:$peer_port" EVERDESK_TOKEN="$token"
exec everdesk start
