#!/usr/bin/env bash
# Checks the unit with systemd's own tools, without starting it: docker/deb/test.sh does that in a container.
set -euo pipefail
cd "$(dirname "$0")"

exposure_max=2.0
if ! command -v systemd-analyze >/dev/null; then
  echo 'systemd: skipped, this machine has no systemd-analyze'
  exit 0
fi
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
# `systemd-analyze verify` requires an existing executable, so substitute one.
sed 's#^ExecStart=[^ ]*#ExecStart=/bin/true#' everdesk.service >"$work/everdesk.service"
systemd-analyze verify --man=no "$work/everdesk.service"
exposure=$(systemd-analyze security --offline=true "$work/everdesk.service" | sed -n 's/.*exposure level for .*: \([0-9.]*\) .*/\1/p')
[ -n "$exposure" ] || { echo 'systemd: no exposure level' >&2; exit 1; }
awk -v is="$exposure" -v max="$exposure_max" 'BEGIN { exit is > max }' || { echo "systemd: exposure $exposure, more than $exposure_max" >&2; exit 1; }
grep -q '^LimitNOFILE=1048576$' everdesk.service
# Without /proc/sys, the allocator assumes that overcommit is off, and splits its memory until it reaches the kernel's mapping limit.
if grep -q '^ProcSubset=pid' everdesk.service; then
  echo 'systemd: ProcSubset=pid makes a large node run out of mappings' >&2
  exit 1
fi
echo "systemd: the unit passed, exposure level $exposure of 10"
