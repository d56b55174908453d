#!/usr/bin/env bash
# Rebuilds the `everdesk` from `make build` with profile-guided and link-time optimization (docs/adr/0038-optimise-the-whole-program.md).
# It builds an instrumented binary, runs `everdesk-bench train` on it, and rebuilds with the profile. The result is cached until the plain build changes.
# The arguments go to `cargo build`.
set -euo pipefail
cd "$(dirname "$0")/.."

release=${CARGO_TARGET_DIR:?run this through make build PGO=1}/release
dir=$CARGO_TARGET_DIR/pgo
host=$(rustc -vV | sed -n 's/^host: //p')
built=$dir/target/$host/release
cargo_args=("$@")

say() { printf 'pgo: %s\n' "$*" >&2; }

# Prints the path of llvm-profdata. The format of profiles changes between versions, so it must match rustc's LLVM version.
find_profdata() {
  local of_rustup major of_conda
  of_rustup=$(dirname "$(rustc --print target-libdir)")/bin/llvm-profdata
  major=$(rustc -vV | sed -n 's/^LLVM version: \([0-9]*\).*/\1/p')
  of_conda=$EVERDESK_CACHE/llvm-$major
  if [ ! -x "$of_rustup" ] && [ ! -x "$of_conda/bin/llvm-profdata" ]; then
    say "installing the LLVM $major tools, to merge profiles with llvm-profdata"
    if command -v micromamba >/dev/null; then
      micromamba create -y -q -p "$of_conda" --override-channels -c conda-forge "llvm-tools=$major" >&2
    else
      rustup component add llvm-tools >&2
    fi
  fi
  if [ -x "$of_rustup" ]; then echo "$of_rustup"; else echo "$of_conda/bin/llvm-profdata"; fi
}

# Prints the directory of the RocksDB that the plain build compiled. That build is up to date, so cargo only reports it.
find_compiled_rocksdb() {
  cargo build "${cargo_args[@]}" --bin everdesk --message-format=json |
    sed -n 's/.*"build-script-executed".*#librocksdb-sys@.*"out_dir":"\([^"]*\)".*/\1/p'
}

# build_with FLAG. With RUSTFLAGS in place of a wrapper, each step would compile the C libraries again.
build_with() {
  # Cargo does not see the flag, so delete the outputs to force a rebuild.
  rm -rf "$built/deps"
  EVERDESK_PGO_FLAG=$1 RUSTC_WRAPPER=$PWD/scripts/pgo-rustc.sh cargo build "${cargo_args[@]}" --bin everdesk \
    --target "$host" --target-dir "$dir/target" --config 'profile.release.lto="thin"'
}

optimise() {
  local profdata
  profdata=$(find_profdata)
  [ -x "$profdata" ] || { say "no llvm-profdata: install it with 'rustup component add llvm-tools', or build with PGO=0"; exit 1; }
  if [ -z "${ROCKSDB_LIB_DIR:-}" ]; then
    ROCKSDB_LIB_DIR=$(find_compiled_rocksdb)
    export ROCKSDB_LIB_DIR ROCKSDB_STATIC=1
  fi
  rm -rf "$dir"
  mkdir -p "$dir"
  say "1 of 3: building with instrumentation"
  build_with "-Cprofile-generate=$dir/counts"
  say "2 of 3: running three nodes under load"
  # Nodes write their profile at exit only if this variable is set.
  LLVM_PROFILE_FILE=$dir/counts/%m_%p.profraw EVERDESK_BIN=$built/everdesk "$release/everdesk-bench" train >&2
  # Sparse: functions that never ran get no profile. With counts of zero they would be made small and slow.
  "$profdata" merge --sparse --output "$dir/merged.profdata" "$dir/counts"
  say "3 of 3: building with the profile"
  build_with "-Cprofile-use=$dir/merged.profdata"
  install -m 755 "$built/everdesk" "$1"
  rm -rf "$dir/target"
}

kept=$dir/everdesk-$(cat "$release/everdesk" "$release/everdesk-bench" scripts/pgo.sh scripts/pgo-rustc.sh | sha256sum | cut -c 1-16)
[ -x "$kept" ] || optimise "$kept"
install -m 755 "$kept" "$release/everdesk"
