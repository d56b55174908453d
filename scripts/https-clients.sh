#!/usr/bin/env bash
# Uses each kind of route with curl and h2load: https-clients.sh URL CERTIFICATE. The node must have the demo site.
set -euo pipefail

url=${1:?usage: https-clients.sh URL CERTIFICATE}
export CURL_CA_BUNDLE=${2:?usage: https-clients.sh URL CERTIFICATE}
work=$(mktemp -d)
stream=
trap '[ -z "$stream" ] || kill "$stream" 2>/dev/null; rm -rf "$work"' EXIT

fail() { echo "https-clients: FAILED: $*" >&2; exit 1; }
ok() { echo "https-clients: ok: $*" >&2; }
call() { curl --silent --show-error --fail-with-body --max-time 30 "--http$version" "${@:2}" "$url$1"; }

# wait_for TEXT COMMAND...: repeats the command until it prints the text.
wait_for() {
  local deadline=$((SECONDS + 30))
  until "${@:2}" | grep -F "$1" >/dev/null; do
    [ $SECONDS -lt $deadline ] || fail "HTTP/$version: did not receive $1"
    sleep 0.2
  done
}

# Creates a visitor, and writes the frames with which they ask the bot a question.
new_visitor() {
  call /v1/sites/demo/visitors --request POST >"$work/visitor"
  token=$(jq -r .token "$work/visitor")
  jq -c '{id: 1, hello: {token, device: "d"}}' "$work/visitor" >"$work/hello"
  jq -c --arg page "$url/demo/?shop=everdesk-demo" '{id: 2, about: {session, facts: {$page}}},
    {id: 3, send: {session, cid: "c", text: "How long does shipping take?"}}' "$work/visitor" >"$work/question"
}
from_bot='"bot":{'

# Prints the next frames of a long-polling connection.
poll() {
  local after
  after=$(jq .next "$work/poll")
  call "/v1/poll/$connection?after=$after" | tee "$work/poll"
}

for version in 1.1 2; do
  for page in /widget.js /console/ /admin/ /demo/ /manual/ /v1/openapi.json /health/ready; do
    [ "$(call $page --compressed -o /dev/null -w '%{http_version}')" = $version ] || fail "$page did not use HTTP/$version"
  done

  new_visitor
  connection=$(call /v1/poll --data-binary "@$work/hello" | jq -r .connection)
  echo '{"next":0}' >"$work/poll"
  wait_for '"welcome"' poll
  call "/v1/poll/$connection?n=1" --data-binary "@$work/question"
  wait_for "$from_bot" poll

  new_visitor
  : >"$work/events"
  curl --silent --no-buffer --max-time 60 "--http$version" "$url/v1/sse" >"$work/events" &
  stream=$!
  wait_for '"connection"' cat "$work/events"
  connection=$(sed -n 's/^data: //p' "$work/events" | jq -r .connection)
  call "/v1/sse/$connection?n=1" --data-binary "@$work/hello"
  wait_for '"welcome"' cat "$work/events"
  call "/v1/sse/$connection?n=2" --data-binary "@$work/question"
  wait_for "$from_bot" cat "$work/events"
  kill "$stream"
  stream=

  seq 500000 >"$work/file.txt"
  file=$(call '/v1/attachments?name=file.txt' -H "Authorization: Bearer $token" --data-binary "@$work/file.txt" | jq -r .url)
  call "$file" | cmp - "$work/file.txt" || fail "HTTP/$version: the download differs from the upload"
  ok "curl with HTTP/$version: pages, JSON, a file, and the bot's answer by long polling and by an event stream"
done

# Debian 12's curl cannot send WebSocket frames, so this checks only the handshake.
version=1.1
status=$(call /v1/ws --max-time 1 -o /dev/null -w '%{http_code}' -H 'Connection: Upgrade' -H 'Upgrade: websocket' \
  -H 'Sec-WebSocket-Version: 13' -H 'Sec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==' -H 'Sec-WebSocket-Protocol: everdesk.v1.json' 2>/dev/null || true)
[ "$status" = 101 ] || fail "the WebSocket handshake returned $status"
ok "curl opens a WebSocket"

# load COUNT PATH OPTIONS...
load() {
  timeout 60 h2load -n "$1" -c 2 -m 10 "${@:3}" "$url$2" >"$work/h2load"
  grep -q 'protocol: h2' "$work/h2load" && grep -q "status codes: $1 2xx" "$work/h2load" || fail "h2load $2: $(cat "$work/h2load")"
}
echo '{}' >"$work/empty.json"
load 2000 /widget.js
load 200 /v1/sites/demo/widget
load 20 "$file"
load 10 /v1/sites/demo/visitors -d "$work/empty.json" -H 'content-type: application/json'
load 10 /v1/poll -d "$work/hello"
load 2 '/v1/attachments?name=file.txt' -d "$work/file.txt" -H "authorization: Bearer $token"
# The node ends a stream that does not say hello.
load 10 /v1/sse
ok "h2load: pages, JSON, downloads, uploads, long polling and event streams"
