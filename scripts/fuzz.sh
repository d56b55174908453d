#!/usr/bin/env bash
# Builds the fuzz targets in chaos-tests/fuzz and runs them one at a time. Writes nothing into the checkout.
# If a target fails, prints the input and the command to reproduce it, and exits with status 1.
#
#   SECONDS_EACH=60       seconds per target
#   TARGET=client_frame   run only this target
#   FUZZ_SANITIZER=none   disable AddressSanitizer (default: enabled if the toolchain has it)
#   fuzz.sh [-FLAG=...]   more flags for libFuzzer
#
# cargo-fuzz needs nightly compiler flags. RUSTC_BOOTSTRAP=1 enables them on the pinned stable compiler, so fuzzing uses
# the same compiler as releases and needs no second toolchain.
set -euo pipefail
cd "$(dirname "$0")/.."

seconds=${SECONDS_EACH:-60}
cache=${EVERDESK_CACHE:-${XDG_CACHE_HOME:-${HOME:-/tmp}/.cache}/everdesk}
# A separate directory, because RUSTC_BOOTSTRAP would invalidate the other builds.
target_dir=${FUZZ_TARGET_DIR:-${CARGO_TARGET_DIR:-$PWD/target}/fuzz}
out=${FUZZ_OUT:-$target_dir/runs}

say() { printf 'fuzz: %s\n' "$*" >&2; }
fail() { say "$*"; exit 2; }

command -v cargo-fuzz >/dev/null ||
  fail "cargo-fuzz is missing. To install it: cargo install cargo-fuzz --locked --root '$cache/tools'"
command -v c++ >/dev/null || command -v g++ >/dev/null || fail "a C++ compiler is missing; libFuzzer is C++"
host=$(rustc -vV | sed -n 's/^host: //p')
export RUSTC_BOOTSTRAP=1
rustc -Zhelp >/dev/null 2>&1 ||
  fail "$(rustc --version) rejects nightly flags, even with RUSTC_BOOTSTRAP=1. Install a nightly toolchain and run RUSTUP_TOOLCHAIN=nightly make fuzz"

sanitizer=${FUZZ_SANITIZER:-}
if [ -z "$sanitizer" ]; then
  sanitizer=address
  if ! compgen -G "$(rustc --print sysroot)/lib/rustlib/$host/lib/librustc-*rt.asan.a" >/dev/null; then
    say "this toolchain has no AddressSanitizer for $host; continuing without it"
    sanitizer=none
  fi
fi

names=$(sed -n 's/^path = "fuzz_targets\/\(.*\)\.rs"$/\1/p' chaos-tests/fuzz/Cargo.toml)
if [ -n "${TARGET:-}" ]; then
  grep -qxF "$TARGET" <<<"$names" || fail "unknown target $TARGET; available targets: $(tr '\n' ' ' <<<"$names")"
  names=$TARGET
fi

# Builds without `cfg(fuzzing)`, as in a release, because some crates skip checks when it is set.
export CARGO_TARGET_DIR=$target_dir
cargo fuzz build --fuzz-dir chaos-tests/fuzz --sanitizer "$sanitizer" --no-cfg-fuzzing ${TARGET:+"$TARGET"}

mkdir -p "$out"
figures=$out/figures.tsv
[ -s "$figures" ] || printf 'target\tseconds\tcpu_seconds\texecutions\tcoverage\tfeatures\tinputs\tpeak_rss_mb\tfound\n' >"$figures"
found_any=0
for name in $names; do
  corpus=$out/corpus/$name seeds=$out/seeds/$name log=$out/$name.log
  rm -rf "$seeds"
  mkdir -p "$corpus" "$seeds" "$out/found/$name"
  status=0
  { TIMEFORMAT='%U %S'; time EVERDESK_FUZZ_SEEDS=$seeds "$target_dir/$host/release/$name" "$corpus" "$seeds" \
    -max_total_time="$seconds" -rss_limit_mb=2048 -malloc_limit_mb=512 -timeout=10 -max_len=16384 -print_final_stats=1 \
    -artifact_prefix="$out/found/$name/" "$@" >"$log" 2>&1; } 2>"$log.cpu" || status=$?
  stat() { sed -n "s/^stat::$1: *//p" "$log" | tail -1; }
  last() { grep -aoE "$1: [0-9]+" "$log" | tail -1 | grep -oE '[0-9]+' || true; }
  took=$(sed -nE 's/^Done [0-9]+ runs in ([0-9]+) second.*/\1/p' "$log" | tail -1)
  cpu=$(awk '{printf "%.0f", $1 + $2}' "$log.cpu")
  printf '%s\t%s\t%s\t%s\t%s\t%s\t%s\t%s\t%s\n' "$name" "${took:-?}" "$cpu" "$(stat number_of_executed_units)" "$(last cov)" "$(last ft)" \
    "$(last corp)" "$(stat peak_rss_mb)" "$status" | tee -a "$figures" >&2
  if [ "$status" -ne 0 ]; then
    found_any=1
    say "$name failed:"
    grep -aE 'panicked|ERROR|SUMMARY|Test unit written|limit' "$log" | head -8 >&2 || true
    say "to reproduce: $target_dir/$host/release/$name $out/found/$name/INPUT; full log: $log"
  fi
done
say "statistics: $figures"
exit "$found_any"
