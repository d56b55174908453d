#!/usr/bin/env bash
# Runs a command while SeaweedFS serves an empty S3 bucket named `desk` on free loopback ports:
#
#     scripts/seaweedfs.sh COMMAND...
#
# The command finds the server in the AWS_ variables. The first run installs SeaweedFS from conda-forge with micromamba
# into the build cache; `--install` does only that. SEAWEEDFS_IP replaces the loopback address.
set -euo pipefail

version=4.18
ip="${SEAWEEDFS_IP:-127.0.0.1}"
home="${EVERDESK_CACHE:-${XDG_CACHE_HOME:-$HOME/.cache}/everdesk}/seaweedfs-$version"

fail() { printf 'seaweedfs: %s\n' "$*" >&2; exit 2; }

if ! [ -x "$home/bin/weed" ]; then
  command -v micromamba >/dev/null || fail "micromamba is required to install SeaweedFS; install it and try again"
  micromamba create --quiet --yes --prefix "$home" --override-channels --channel conda-forge "seaweedfs=$version"
fi
[ "${1:-}" != --install ] || exit 0

# Each of the four services has an HTTP port and a gRPC port.
read -r -a ports < <(python3 -c '
import socket
sockets = [socket.create_server(("127.0.0.1", 0)) for _ in range(8)]
print(*(one.getsockname()[1] for one in sockets))')
data="$(mktemp -d)"
# Nodes must sign their requests. Tests may list the bucket without a signature.
cat >"$data/s3.json" <<'JSON'
{"identities": [
  {"name": "test", "credentials": [{"accessKey": "test", "secretKey": "test"}], "actions": ["Admin"]},
  {"name": "anonymous", "actions": ["List"]}
]}
JSON
env -u AWS_ACCESS_KEY_ID -u AWS_SECRET_ACCESS_KEY "$home/bin/weed" server -dir="$data" -ip="$ip" -ip.bind="$ip" \
  -master.port="${ports[0]}" -master.port.grpc="${ports[1]}" -master.volumeSizeLimitMB=256 -master.telemetry=false \
  -volume.port="${ports[2]}" -volume.port.grpc="${ports[3]}" -volume.max=32 \
  -filer -filer.port="${ports[4]}" -filer.port.grpc="${ports[5]}" \
  -s3 -s3.config="$data/s3.json" -s3.port="${ports[6]}" -s3.port.grpc="${ports[7]}" -s3.port.iceberg=0 >"$data/log" 2>&1 &
pid=$!
stop() {
  kill -KILL "$pid" 2>/dev/null || true
  wait "$pid" 2>/dev/null || true
  rm -rf "$data"
  for port in "${ports[@]}"; do rm -f /tmp/seaweedfs-*-"$port".sock; done
}
trap stop EXIT

unset AWS_SESSION_TOKEN
export AWS_ENDPOINT_URL="http://$ip:${ports[6]}" AWS_REGION=us-east-1 AWS_ACCESS_KEY_ID=test AWS_SECRET_ACCESS_KEY=test
export AWS_EC2_METADATA_DISABLED=true
deadline=$(($(date +%s) + 120))
until curl --silent --fail --noproxy '*' --max-time 5 --output /dev/null \
  --aws-sigv4 "aws:amz:$AWS_REGION:s3" --user test:test --request PUT "$AWS_ENDPOINT_URL/desk"; do
  if ! kill -0 "$pid" 2>/dev/null || [ "$(date +%s)" -ge "$deadline" ]; then
    cat "$data/log" >&2
    fail "the server did not start; its log is above"
  fi
  sleep 0.2
done
EVERDESK_TEST_S3=s3://desk/backups "$@"
