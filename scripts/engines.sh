#!/usr/bin/env bash
# Installs Debian's Firefox and WebKitGTK, or runs a command with them on a virtual display:
#
#     scripts/engines.sh install      as root; also puts puppeteer-core into the build cache
#     scripts/engines.sh COMMAND...
set -euo pipefail
dir="${EVERDESK_CACHE:-${XDG_CACHE_HOME:-$HOME/.cache}/everdesk}/engines"
export EVERDESK_TEST_PUPPETEER="$dir/node_modules/puppeteer-core"

if [ "${1:-}" = install ]; then
  apt-get update
  DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends firefox-esr webkit2gtk-driver xvfb xauth
  exec npm install --prefix "$dir" --ignore-scripts --no-audit --no-fund --save-exact puppeteer-core@24.43.1
fi
for program in firefox-esr WebKitWebDriver xvfb-run; do
  command -v "$program" >/dev/null || { echo "$program is missing: make engines-install" >&2; exit 1; }
done
[ -d "$EVERDESK_TEST_PUPPETEER" ] || { echo "puppeteer-core is missing: make engines-install" >&2; exit 1; }
exec xvfb-run --auto-servernum --server-args '-screen 0 1440x900x24' "$@"
