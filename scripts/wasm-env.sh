# Sourced by the scripts that build committed WebAssembly modules. It keeps local paths out of them.
export CARGO_TARGET_DIR=${XDG_CACHE_HOME:-$HOME/.cache}/everdesk/wasm
export CARGO_TARGET_WASM32_UNKNOWN_UNKNOWN_RUSTFLAGS="--remap-path-prefix=$HOME="
unset RUSTFLAGS
for sources in "${CARGO_HOME:-$HOME/.cargo}"/registry/src/*; do
  CARGO_TARGET_WASM32_UNKNOWN_UNKNOWN_RUSTFLAGS+=" --remap-path-prefix=$sources="
done
