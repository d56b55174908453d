#!/usr/bin/env bash
# Rebuilds the matcher that the widget loads for suggestions. Run `make web` afterward.
# Needs npm and `rustup target add wasm32-unknown-unknown`.
set -euo pipefail
cd "$(dirname "$0")/.."
. scripts/wasm-env.sh
out=web/widget/suggestions/matcher.wasm

CARGO_PROFILE_RELEASE_OPT_LEVEL=s CARGO_PROFILE_RELEASE_LTO=true CARGO_PROFILE_RELEASE_CODEGEN_UNITS=1 \
  CARGO_PROFILE_RELEASE_PANIC=abort CARGO_PROFILE_RELEASE_OVERFLOW_CHECKS=false CARGO_PROFILE_RELEASE_DEBUG=false \
  cargo rustc --release -p matcher --lib --crate-type cdylib --target wasm32-unknown-unknown
npx --yes --package binaryen@132.0.0 wasm-opt -Oz --strip-debug --strip-producers \
  "$CARGO_TARGET_DIR/wasm32-unknown-unknown/release/matcher.wasm" -o $out
echo "$out: $(gzip -c <$out | wc -c) bytes gzipped"
