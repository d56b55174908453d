#!/usr/bin/env bash
# Measures this build and that of another commit in turns, in one run, and fails when this one is more than a tenth slower.
# The first argument names the commit, the others go to `everdesk-bench guard`: --levels 64,512, --rounds 9, ...
set -euo pipefail

base=$(git rev-parse --verify --quiet "${1:-}^{commit}") || { echo "guard: name a commit: make bench-guard BASE=HEAD~1" >&2; exit 1; }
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
