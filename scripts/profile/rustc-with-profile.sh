#!/usr/bin/env bash
# Wraps rustc for the crates of this workspace, to use the committed profile or to record a new one.
# See docs/adr/0061-one-build-with-a-committed-profile.md.
set -euo pipefail

args=()
for arg in "$@"; do
  # A profile names functions by their symbols. Cargo's value would change those with each new dependency.
  [[ $arg == metadata=* ]] && arg=metadata=everdesk
  args+=("$arg")
done

# Cargo.toml optimizes the crates outside the message path for size. They have no profile, and recording does not wait for their optimization.
case "${EVERDESK_RECORD_PROFILE:+record} $* " in
  record*' opt-level=3 '* | record*' --crate-name everdesk '*) args+=(-Cprofile-generate) ;;
  record*) args+=(-Copt-level=0 -Ccodegen-units=16) ;;
  *' opt-level=3 '*) args+=(-Cprofile-use=scripts/profile/message-path.profdata -Cllvm-args=-no-pgo-warn-mismatch) ;;
esac
exec "${args[@]}"
