#!/usr/bin/env bash
# Sends a new node valid and invalid requests, generated from the OpenAPI documents of the admin API and the site API.
# Fails if a response is a 5xx or does not match the document. Needs the binary in EVERDESK_BIN; arguments go to schemathesis.
# Set ONLY=admin or ONLY=site to test one API.
set -euo pipefail
cd "$(dirname "$0")/.."

version=4.32.5
cache=${EVERDESK_CACHE:-${XDG_CACHE_HOME:-${HOME:-/tmp}/.cache}/everdesk}
venv=$cache/tools/venv-api
say() { printf 'api-test: %s\n' "$*" >&2; }

if ! "$venv/bin/schemathesis" --version 2>/dev/null | grep -q "$version"; then
  say "installing schemathesis $version in the cache directory"
  python3 -m venv "$venv"
  "$venv/bin/pip" install --quiet --disable-pip-version-check "schemathesis==$version"
fi

dir=$(mktemp -d)
port=$(python3 -c 'import socket; s = socket.socket(); s.bind(("127.0.0.1", 0)); print(s.getsockname()[1])')
"${EVERDESK_BIN:?}" start --data-dir "$dir/data" --listen "127.0.0.1:$port" --peer-listen 127.0.0.1:0 --admin-listen 127.0.0.1:0 \
  --shards 2 >"$dir/log" 2>&1 &
node=$!
end() {
  kill "$node" 2>/dev/null || true
  wait "$node" 2>/dev/null || true
  rm -rf "$dir"
}
trap end EXIT

field() { python3 -c 'import json,sys; print(json.load(open(sys.argv[1]))[sys.argv[2]])' "$dir/data/admin.json" "$1"; }
answer() { python3 -c 'import json,sys; print(json.load(sys.stdin)[sys.argv[1]])' "$1"; }
for _ in $(seq 300); do
  if [ -s "$dir/data/admin.json" ] && "$EVERDESK_BIN" admin cluster show --json --data-dir "$dir/data" 2>/dev/null | grep -q '"ready":true'; then
    break
  fi
  kill -0 "$node" 2>/dev/null || { cat "$dir/log" >&2; say 'the node exited'; exit 1; }
  sleep 0.1
done

# test_api DOCUMENT TOKEN [ARGUMENT...]. Runs in the temporary directory, because schemathesis writes files where it runs.
test_api() {
  local document=$1 token=$2 status=0
  shift 2
  # Callers use `||`, which disables `set -e` in this function, so each status is checked explicitly.
  (cd "$dir" && "$venv/bin/schemathesis" run "$document" \
    --header "Authorization: Bearer $token" \
    --checks all --exclude-checks positive_data_acceptance \
    --phases examples,coverage,fuzzing --max-examples "${EXAMPLES:-20}" --seed 1 --no-color --continue-on-failure \
    --generation-database none --request-timeout 20 "$@") || status=$?
  kill -0 "$node" 2>/dev/null || { tail -20 "$dir/log" >&2; say 'the node exited during the test'; exit 1; }
  return "$status"
}

failed=0
if [ "${ONLY:-admin}" = admin ]; then
  say 'testing the admin API'
  # Skips streams, which never end, and profiles, which are slow. The cluster tests cover both.
  # Also skips backups, which would write to arbitrary directories, and webhook tests, which would call any host.
  test_api "$(field url)/openapi.json" "$(field token)" \
    --exclude-path-regex '/settings/watch$|/profiles/' --exclude-operation-id backups_create \
    --exclude-operation-id backups_set_schedule --exclude-operation-id webhooks_test "$@" || failed=1
fi

if [ "${ONLY:-site}" = site ]; then
  say 'testing the site API as the owner'
  # Uses a new site, because the admin API test may have changed the existing ones.
  word='correct horse battery staple'
  "$EVERDESK_BIN" site add api-test --data-dir "$dir/data" >/dev/null
  printf %s "$word" | "$EVERDESK_BIN" agent add --site api-test --name olga --password-stdin --data-dir "$dir/data" >/dev/null
  login() {
    curl -sf "http://127.0.0.1:$port/v1/agents/login" -H 'content-type: application/json' \
      -d "{\"site\":\"api-test\",\"name\":\"olga\",\"password\":\"$word\"}"
  }
  "$EVERDESK_BIN" admin agents set-role "$(login | answer agent)" --role owner --data-dir "$dir/data" >/dev/null
  # Skips events, which can be an endless stream, and role changes, which could demote the agent that runs the test.
  # Also skips webhook tests.
  test_api "http://127.0.0.1:$port/v1/openapi.json" "$(login | answer token)" --exclude-operation-id agents_set_role \
    --exclude-operation-id events_list --exclude-operation-id webhooks_test "$@" || failed=1
fi
exit "$failed"
