#!/usr/bin/env bash
# Records what independent libraries sign, encrypt and parse for each platform, into extensions/channels/recorded.
# Usage: channel-oracles.sh [PLATFORM...]
set -euo pipefail
cd "$(dirname "$0")/channel-oracles"
cache=${EVERDESK_CACHE:-$HOME/.cache/everdesk}/channel-oracles

[ $# -gt 0 ] || set -- $(basename -s .requirements.txt ./*.requirements.txt)
for name in "$@"; do
  [ -d "$cache/$name" ] || python3 -m venv "$cache/$name"
  "$cache/$name/bin/pip" install --quiet -r "$name.requirements.txt"
  "$cache/$name/bin/python" "$name.py"
done
