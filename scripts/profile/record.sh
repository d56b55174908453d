#!/usr/bin/env bash
# Records the profile that release builds use: it builds a node with counters, and runs `everdesk-bench train` on three of them.
set -euo pipefail
cd "$(dirname "$0")/../.."

target=${CARGO_TARGET_DIR:?run this through make profile}
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# The format of profiles changes between versions of LLVM, so the tool must match rustc.
major=$(rustc -vV | sed -n 's/^LLVM version: \([0-9]*\).*/\1/p')
llvm=$EVERDESK_CACHE/llvm-$major
[ -x "$llvm/bin/llvm-profdata" ] || micromamba create -y -q -p "$llvm" --override-channels -c conda-forge "llvm-tools=$major"

scripts/build-release.sh --bin everdesk-bench
# With the wrapper's full path, these outputs do not replace those of release builds.
EVERDESK_RECORD_PROFILE=1 RUSTC_WORKSPACE_WRAPPER=$PWD/scripts/profile/rustc-with-profile.sh \
  cargo build --release --locked --workspace --bin everdesk
# Nodes write their counts at exit only if LLVM_PROFILE_FILE is set.
LLVM_PROFILE_FILE=$work/%m_%p.profraw EVERDESK_BIN=$target/release/everdesk "$target/release/everdesk-bench" train
# Functions that hardly ran get no profile, which keeps it small. With one, they would be compiled as cold code.
"$llvm/bin/llvm-profdata" merge --text "$work"/*.profraw | awk -v RS= -v ORS='\n\n' -F '\n' '{
  for (line = 1; $line != "# Counter Values:"; line++) continue
  for (line++; $line ~ /^[0-9]+$/; line++) if ($line >= 300) { print; next }
  if (NR == 1) print
}' >"$work/frequent.proftext"
"$llvm/bin/llvm-profdata" merge --output scripts/profile/message-path.profdata "$work/frequent.proftext"
scripts/profile/inputs.sh >scripts/profile/recorded-with.txt
