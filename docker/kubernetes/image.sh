#!/usr/bin/env bash
# Builds an image without a builder or a registry, and imports it into the containerd of cluster.sh:
#
#     image.sh everdesk NAME CHECKOUT BINARY    the last two stages of docker/Dockerfile, with CHECKOUT's scripts
#     image.sh pause NAME                       the container that holds a pod's namespaces
set -euo pipefail

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
root=$work/root
busybox=$(find "${KUBERNETES_DEBIAN:?run this through isolate.sh}" -type f -path '*/bin/busybox' -print -quit)

assemble_everdesk() {
  local checkout=$1 binary=$2 scripts=$root/usr/local/lib/everdesk
  mkdir -p "$root/usr/local/bin" "$scripts"
  strip -o "$root/usr/local/bin/everdesk" "$binary"
  cp "$checkout"/docker/{start,rootfs}.sh "$scripts/"
  sed "s|cp /bin/busybox|cp '$busybox'|" "$scripts/rootfs.sh" | sh -s "$root" "$root"
  chown 10001:10001 "$root/data" "$root/run/everdesk"
  config='{
    "User": "10001:10001",
    "WorkingDir": "/data",
    "Env": ["PATH=/usr/local/bin:/bin", "HOME=/data", "EVERDESK_DATA_DIR=/data", "EVERDESK_LISTEN=0.0.0.0:8080"],
    "Entrypoint": ["/usr/local/lib/everdesk/start.sh"]
  }'
}

assemble_pause() {
  install -D "$busybox" "$root/bin/sleep"
  config='{"Entrypoint": ["/bin/sleep", "365d"]}'
}

# Uses the archive format of `docker save`, with one layer.
import_image() {
  local name=$1 digest
  cd "$work"
  tar --create --file layer.tar --directory "$root" .
  digest=$(sha256sum layer.tar | cut -d ' ' -f 1)
  cat >config.json <<JSON
{
  "architecture": "$(dpkg --print-architecture)",
  "os": "linux",
  "config": $config,
  "rootfs": {"type": "layers", "diff_ids": ["sha256:$digest"]}
}
JSON
  cat >manifest.json <<JSON
[{"Config": "config.json", "RepoTags": ["$name"], "Layers": ["layer.tar"]}]
JSON
  tar --create manifest.json config.json layer.tar | ctr --namespace k8s.io images import - >/dev/null
}

umask 022
case $1 in
  everdesk) assemble_everdesk "$3" "$4" ;;
  pause) assemble_pause ;;
  *) echo "image.sh: the first argument must be everdesk or pause" >&2; exit 2 ;;
esac
import_image "$2"
