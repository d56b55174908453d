#!/usr/bin/env bash
# Imports a document, which the node parses in a child process: import-document.sh URL COMMAND...
# COMMAND runs `everdesk` with the node's admin token. The node must have the demo site.
set -euo pipefail

url=${1:?usage: import-document.sh URL COMMAND...}
shift
password='a long password'
call() { curl --silent --show-error --fail-with-body --max-time 90 "${@:2}" "$url$1"; }

printf %s "$password" | "$@" agent add --site demo --name importer --password-stdin >/dev/null
"$@" admin agents set-role importer --role admin >/dev/null
token=$(call /v1/agents/login -H 'Content-Type: application/json' \
  --data "{\"site\":\"demo\",\"name\":\"importer\",\"password\":\"$password\"}" | jq -r .token)
result=$(printf '# Do you wrap gifts?\nYes, for free.\n' \
  | call '/v1/knowledge?file=faq.md' --request PUT -H "Authorization: Bearer $token" --data-binary @-) || true
[ "$(jq .added <<<"$result")" = 1 ] || { echo "import-document: FAILED: $result" >&2; exit 1; }
echo 'import-document: ok: a child process parsed the document' >&2
