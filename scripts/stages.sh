#!/usr/bin/env bash
# Runs make targets in order until one fails, then prints the time of each and the 20 slowest Rust tests.
set -euo pipefail
cd "$(dirname "$0")/.."

summary=
report=$(mktemp)
print_summary() {
  printf '\nTime of each stage:\n%s  %3d min %02d s  total\n' "$summary" $((SECONDS / 60)) $((SECONDS % 60))
  if grep -qE '^ +PASS ' "$report"; then
    echo 'Slowest Rust tests:'
    sed -nE 's/^ +(PASS|FAIL) \[ *([0-9.]+)s\] (\([^)]*\) )?/\2 s  /p' "$report" | sort -urn | sed -n '1,20s/^/  /p'
  fi
  rm -f "$report"
}
trap print_summary EXIT

for stage in "$@"; do
  started=$SECONDS status=0
  if [ "$stage" = test-rust ]; then
    NEXTEST_STATUS_LEVEL=pass make "$stage" 2>&1 | tee "$report" | sed -uE '/^ +PASS /d' || status=$?
  else
    make "$stage" || status=$?
  fi
  took=$((SECONDS - started))
  printf -v summary '%s  %3d min %02d s  %s\n' "$summary" $((took / 60)) $((took % 60)) "$stage"
  [ "$status" -eq 0 ] || exit "$status"
done
