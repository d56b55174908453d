#!/usr/bin/env bash
# Runs a command beside an empty PostgreSQL that listens only on a Unix socket:
#
#     scripts/postgres.sh COMMAND...
#
# Needs Debian's postgresql. EVERDESK_TEST_POSTGRES names the socket's directory, and the user is `postgres`.
set -euo pipefail
for bin in /usr/lib/postgresql/*/bin; do PATH="$bin:$PATH"; done
command -v initdb >/dev/null || { echo "PostgreSQL is missing: apt-get install postgresql" >&2; exit 1; }

dir="$(mktemp -d)"
server=
stop() {
  if [ -n "$server" ]; then kill -INT "$server" || true; wait "$server" || true; fi
  rm -rf "$dir"
}
trap stop EXIT

# PostgreSQL does not run as root.
run=(env -C "$dir")
if [ "$(id -u)" = 0 ]; then
  chown nobody "$dir"
  run+=(setpriv --reuid nobody --regid "$(id -g nobody)" --clear-groups)
fi
"${run[@]}" initdb --pgdata data --username postgres --auth trust --no-sync --no-locale --encoding UTF8 >/dev/null
"${run[@]}" postgres -D data -k "$dir" -p 5432 -c listen_addresses= -c fsync=off >"$dir/log" 2>&1 &
server=$!

until pg_isready --quiet --host "$dir" --port 5432 --username postgres; do
  [ "$SECONDS" -lt 120 ] || { cat "$dir/log" >&2; exit 1; }
  sleep 0.2
done
EVERDESK_TEST_POSTGRES="$dir" "$@"
