#!/usr/bin/env bash
# Prints what the profile is valid for. `make verify` compares this with recorded-with.txt.
# Symbols depend on the compiler, and on the versions and features of the libraries whose generic code our crates compile.
# A function that we edit loses only its own profile, so the release is listed too: each one gets a new recording.
set -euo pipefail
cd "$(dirname "$0")/../.."

rustc --version
echo "everdesk $(sed -n 's/^version = "\(.*\)"$/\1/p' Cargo.toml)"
for library in actix actix-http bincode openraft ractor serde_json tokio; do
  digest=$(cargo tree --locked --package "$library" --target x86_64-unknown-linux-gnu --edges normal,build \
    --prefix none --format '{p} {f}' | LC_ALL=C sort -u | cksum)
  echo "$library ${digest%% *}"
done
