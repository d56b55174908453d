#!/usr/bin/env bash
# Packs a stripped binary with the systemd unit and the example configuration: dist.sh BINARY DIRECTORY. Run it through `make dist`.
# Prints the path of the tarball. Fails if the binary needs a file that only the build machine has.
set -euo pipefail
export LC_ALL=C

usage='usage: dist.sh BINARY DIRECTORY'
binary=$(realpath -e "${1:?$usage}")
out=$(realpath -m "${2:?$usage}")
cd "$(dirname "$0")/.."

# glibc and GCC's runtime, which every common distribution installs.
system_libraries='^(lib(c|m|dl|rt|pthread|gcc_s|stdc\+\+)|ld-linux[-a-z0-9_]*)\.so\.[0-9]+$'

say() { printf 'dist: %s\n' "$*" >&2; }
fail() { say "$*"; exit 1; }
megabytes() { stat -c %s "$1" | awk '{ printf "%.1f MB", $1 / 1e6 }'; }

headers=$(readelf --wide --dynamic --program-headers "$binary")
foreign=$(
  sed -n 's/.*(NEEDED).*\[\(.*\)\]/\1/p' <<<"$headers" | grep -Ev "$system_libraries" || true
  sed -En 's/.*\((RPATH|RUNPATH)\).*\[(.*)\]/\2/p' <<<"$headers"
  sed -n 's/.*program interpreter: \(.*\)\]/\1/p' <<<"$headers" | grep -Ev '^/lib(64)?/' || true
)
[ -z "$foreign" ] || fail "$binary is not portable, because it needs ${foreign//$'\n'/, }: build it with \`make dist\`"

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
strip --strip-all -o "$work/everdesk" "$binary"
version=$(env -i "$work/everdesk" --version) || fail "the stripped binary does not run"
name=everdesk-${version##* }-linux-$(uname -m)
install -D -m 755 "$work/everdesk" "$work/$name/everdesk"
# The binary embeds a list of common passwords and an AMR decoder, whose licenses must ship with it.
install -m 644 docker/systemd/everdesk.service docker/systemd/https.conf docker/everdesk.toml LICENSE \
  node/services/src/passwords/common.LICENSE web/ui/amr.LICENSE "$work/$name/"
# A running node serves the whole manual. These guides are needed when none is running.
install -m 644 docs/guides/deploy.md docs/operate/{install,backup,upgrade}.md docs/CONFIGURATION.md "$work/$name/"
install -m 644 docs/zh-CN/deploy.md "$work/$name/deploy.zh-CN.md"

# With the commit's date and a fixed owner, the same binary gives the same tarball.
date=$(git log -1 --format=%ct 2>/dev/null || date +%s)
tar -C "$work" --sort=name --mtime="@$date" --owner=0 --group=0 --numeric-owner -cf - "$name" | gzip -9 -n >"$work/$name.tar.gz"
install -D -m 644 "$work/$name.tar.gz" "$out/$name.tar.gz"

glibc=$(readelf --wide --version-info "$work/everdesk" | sed -n 's/.*Name: GLIBC_\([0-9.]*\) .*/\1/p' | sort -V | tail -n 1)
say "the binary is $(megabytes "$work/everdesk") and needs glibc $glibc or later; the tarball is $(megabytes "$out/$name.tar.gz")"
echo "$out/$name.tar.gz"
