#!/bin/sh
# Starts this container's node. With arguments, runs `everdesk ARGUMENTS`. Without EVERDESK_NODES, starts a single-node cluster.
#
#   EVERDESK_NODES             host names of all nodes, separated by spaces; the first one creates the cluster
#   EVERDESK_ADVERTISE_HOST    this node's host name in that list
#   EVERDESK_ADMIN_TOKEN_FILE  file with the admin token that all nodes share; generated if it is missing and the path is writable
#   EVERDESK_FOUND             `never`: only join a cluster, never create one (default: first)
#   EVERDESK_FOUND_AFTER_S     seconds that the first node looks for a cluster before it creates one (default: 10)
#
# A node whose data directory belongs to a cluster starts immediately. A new node uses the admin token to request a join token
# from the others, and joins the one that responds. The first node also tries this before it creates a cluster, so that it rejoins
# after losing its disk. Set EVERDESK_FOUND=never once the cluster exists, to rule out a second cluster.
set -eu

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

if [ -e "$data/identity" ]; then exec everdesk start; fi

if [ ! -s "$token_file" ]; then
  umask 077
  tr -dc 'A-Za-z0-9' </dev/urandom | head -c 43 >"$token_file.$me"
  ln "$token_file.$me" "$token_file" 2>/dev/null || true # the first node wins, and the others use its token
  rm -f "$token_file.$me"
fi
[ -s "$token_file" ] || { say "$token_file is missing or empty: put the admin token in it"; exit 1; }

# The command line reads its credential from a data directory.
ask_dir=$data/.ask
mkdir -p "$ask_dir"
(umask 077 && printf '{"url":"","token":"%s"}' "$(cat "$token_file")" >"$ask_dir/admin.json")

# Sets `token` and `mate` when another node returns a join token.
ask_others() {
  for mate in $EVERDESK_NODES; do
    [ "$mate" != "$me" ] || continue
    if token=$(everdesk token create --data-dir "$ask_dir" --admin "http://$mate:$admin_port" 2>"$ask_dir/said"); then
      rm -rf "$ask_dir"
      return 0
    fi
  done
  return 1
}

first=${EVERDESK_NODES%% *}
waited_s=0
until ask_others; do
  if [ "$me" = "$first" ] && [ "${EVERDESK_FOUND:-first}" != never ] && [ "$waited_s" -ge "${EVERDESK_FOUND_AFTER_S:-10}" ]; then
    say "no cluster found on $EVERDESK_NODES: creating a new one"
    rm -rf "$ask_dir"
    exec everdesk start
  fi
  [ $((waited_s % 30)) -ne 0 ] || say "waiting for a join token from another node; last error: $(cat "$ask_dir/said")"
  sleep 1
  waited_s=$((waited_s + 1))
done
say "joining the cluster through $mate"
# Passed in the environment, because any process on the machine can read arguments.
export EVERDESK_JOIN="$mate:$peer_port" EVERDESK_TOKEN="$token"
exec everdesk start
