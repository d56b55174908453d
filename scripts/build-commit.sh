#!/usr/bin/env bash
# Builds `everdesk` of a commit, keeps the binary in the build cache, and prints its path.
set -euo pipefail

commit=$(git rev-parse --verify "${1:?usage: build-commit.sh COMMIT}^{commit}")
eval "$(make --silent env)"
binary=$CARGO_TARGET_DIR/guard/everdesk-$commit

if [ ! -x "$binary" ]; then
  echo "building $commit" >&2
  tree=$(mktemp -d)
  trap 'git worktree remove --force "$tree"' EXIT
  git worktree add --quiet --detach "$tree" "$commit"
  rm -f "$CARGO_TARGET_DIR/last-checkout"
  # Each commit is built as its own `make run` would build it.
  build=(cargo build --release --workspace --locked)
  [ ! -e "$tree/scripts/build-release.sh" ] || build=(scripts/build-release.sh)
  (cd "$tree" && CARGO_PROFILE_RELEASE_DEBUG=false "${build[@]}" --bin everdesk)
  install -D -m 755 "$CARGO_TARGET_DIR/release/everdesk" "$binary"
fi
echo "$binary"
