#!/usr/bin/env bash
# Measures this build and that of another commit in turns, in one run, and fails when this one is more than a tenth slower.
# The first argument names the commit, the others go to `everdesk-bench guard`: --levels 64,512, --rounds 9, ...
set -euo pipefail

base=$(git rev-parse --verify --quiet "${1:-}^{commit}") || { echo "guard: name a commit: make bench-guard BASE=HEAD~1" >&2; exit 1; }
shift
binary=${CARGO_TARGET_DIR:?run this through make bench-guard}/guard/everdesk-$base

# To compare flags, both sides run the same build.
if [ "$base" = "$(git rev-parse HEAD)" ] && [ -z "$(git status --porcelain)" ]; then binary=${EVERDESK_BIN:?}; fi

if [ ! -x "$binary" ]; then
  echo "guard: builds $base, which is kept for the next time" >&2
  tree=$(mktemp -d)
  trap 'git worktree remove --force "$tree"' EXIT
  git worktree add --quiet --detach "$tree" "$base"
  eval "$(make --silent env)"
  rm -f "$CARGO_TARGET_DIR/last-checkout"
  (cd "$tree" && cargo build --release --workspace --locked --bins)
  install -D -m 755 "$CARGO_TARGET_DIR/release/everdesk" "$binary"
fi
# Binaries that are still being written would stall the syncs of the nodes.
sync --file-system "$binary"
"${EVERDESK_BENCH_BIN:?run this through make bench-guard}" guard --against "$binary" "$@"
