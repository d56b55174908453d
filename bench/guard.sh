#!/usr/bin/env bash
# Benchmarks this build and another commit in alternating rounds, and fails if this build is more than 5% slower.
# The first argument names the commit (empty for the baseline), the others go to `everdesk-bench guard`: --levels 64,512, --rounds 9, ...
set -euo pipefail

# Move this only to a build that is faster at every level and with --work, so that small regressions cannot add up.
baseline=baf430bd0

base=$(git rev-parse --verify --quiet "${1:-$baseline}^{commit}") || { echo "guard: ${1:-$baseline} is not a commit in this clone: fetch it, or set BASE" >&2; exit 1; }
shift

# To compare flags, both sides run the same build.
if [ "$base" = "$(git rev-parse HEAD)" ] && [ -z "$(git status --porcelain)" ]; then
  binary=${EVERDESK_BIN:?}
else
  binary=$(scripts/build-commit.sh "$base")
fi
# Binaries that are still being written would stall the syncs of the nodes.
sync --file-system "$binary"
"${EVERDESK_BENCH_BIN:?run this through make bench-guard}" guard --against "$binary" "$@"
