#!/usr/bin/env bash
# Rebuilds the modules in extensions/plugins/samples, each in a project like the one that `everdesk plugin new` creates.
# Needs npm and `rustup target add wasm32-unknown-unknown`.
# With --check, it only lints, compiles and tests the AssemblyScript code, and checks that the Rust sources have not
# changed since their modules were built. The workspace lints the Rust code.
set -euo pipefail
cd "$(dirname "$0")/.."
root=$PWD
sdk=$root/extensions/plugins/sdk
samples=$root/extensions/plugins/samples
project=$(mktemp -d)
trap 'rm -rf "$project"' EXIT

hashes=$samples/rust-sources.sha256
hash_rust_sources() (
  cd "$root/extensions/plugins"
  sha256sum samples/*.rs sdk/rust/src/*.rs sdk/rust/template/{.cargo/config,Cargo,sdk/Cargo}.toml | LC_ALL=C sort -k 2
)
if [ "${1:-}" = --check ]; then
  hash_rust_sources | diff "$hashes" - || { echo "run scripts/plugin-samples.sh" >&2 && exit 1; }
fi

cp -r "$sdk/assemblyscript/template" "$project/assemblyscript"
cd "$project/assemblyscript"
cp -r "$sdk/assemblyscript/src" sdk
npm install --loglevel error --prefer-offline --no-audit --no-fund >/dev/null
compile() {
  cp "$1" src/plugin.ts
  npm run --silent build -- "${@:2}"
}
compile "$samples/order-lookup.ts"

if [ "${1:-}" = --check ]; then
  cmp plugin.wasm "$samples/order-lookup.wasm" || { echo "run scripts/plugin-samples.sh" >&2 && exit 1; }
  compile "$sdk/assemblyscript/template/src/plugin.ts" --noEmit --optimizeLevel 0
  compile "$sdk/assemblyscript/test/echo.ts" --optimizeLevel 0
  node "$sdk/assemblyscript/test/echo.mjs" plugin.wasm
  cd "$root/extensions/plugins"
  "$root/web/node_modules/.bin/biome" ci --error-on-warnings .
  exit
fi
cp plugin.wasm "$samples/order-lookup.wasm"

. "$root/scripts/wasm-env.sh"
cp -r "$sdk/rust/template" "$project/rust"
cd "$project/rust"
cp "$sdk"/rust/src/* sdk
cp "$root/Cargo.lock" .
for sample in "$samples"/*.rs; do
  cp "$sample" src/lib.rs
  cargo build --quiet --release
  install -m 644 "$CARGO_TARGET_DIR/wasm32-unknown-unknown/release/plugin.wasm" "${sample%.rs}.wasm"
done
hash_rust_sources >"$hashes"
wc -c "$samples"/*.wasm
