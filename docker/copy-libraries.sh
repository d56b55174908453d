#!/usr/bin/env bash
# Copies the shared libraries of a binary that do not come from the system, with their paths: copy-libraries.sh BINARY ROOT
# A binary from `make build` links RocksDB from the build cache. A release binary has no such libraries.
set -euo pipefail

mkdir -p "$2"
ldd "$1" | awk '$2 == "=>" && $3 ~ /^\// && $3 !~ /^(\/usr)?\/lib/ { print $3 }' | while read -r library; do
  mkdir -p "$2$(dirname "$library")"
  strip --strip-unneeded -o "$2$library" "$library"
done
