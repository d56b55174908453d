#!/usr/bin/env bash
# Packages the binary from `make build` as a .deb, and prints its path. Run it through `make deb`.
set -euo pipefail
cd "$(dirname "$0")/../.."

version=3.8.0
tools=${EVERDESK_CACHE:?run this through make deb}/tools
if ! command -v cargo-deb >/dev/null; then
  echo "deb: compiling cargo-deb $version, which takes a few minutes" >&2
  env -u CARGO_TARGET_DIR cargo install --quiet --locked --root "$tools" --version "$version" cargo-deb
fi
mkdir -p "$CARGO_TARGET_DIR/debian"
# Files get the commit's date, so that the package is reproducible.
SOURCE_DATE_EPOCH=$(git log -1 --format=%ct 2>/dev/null || date +%s) \
  cargo deb --no-build --strip --locked -p everdesk --output "$CARGO_TARGET_DIR/debian/"
