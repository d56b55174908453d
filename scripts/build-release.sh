#!/usr/bin/env bash
# Runs `cargo build` for a release, with the committed profile. The arguments go to cargo.
# Run it in the repository's root.
set -euo pipefail

# Cargo keeps separate outputs for each value of the wrapper, so clones share them only if it is a name without a path.
PATH=$PWD/scripts/profile:$PATH RUSTC_WORKSPACE_WRAPPER=rustc-with-profile.sh exec cargo build --release --locked --workspace "$@"
