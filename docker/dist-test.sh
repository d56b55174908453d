#!/usr/bin/env bash
# Installs each tarball, .deb or binary on a clean Debian 12 as the deployment guide says, and uses it over HTTPS: dist-test.sh FILE...
# Needs root and `make setup`. Each runs under systemd in a container that has only a loopback interface.
set -euo pipefail
[ $# -gt 0 ] || { echo 'usage: dist-test.sh FILE...' >&2; exit 2; }
repository=$(realpath "$(dirname "$0")/..")
base=${EVERDESK_CACHE:-${XDG_CACHE_HOME:-$HOME/.cache}/everdesk}/debian-12
work=$(mktemp -d)
container=

say() { printf 'dist-test: %s\n' "$*" >&2; }
inside() { nsenter --target "$(pgrep -P "$container" -x systemd)" --all env -i PATH=/usr/sbin:/usr/bin "$@"; }
stop() { if [ -n "$container" ]; then kill "$container"; wait "$container" || true; fi; container=; }
trap 'stop; rm -rf "$work"' EXIT

wait_until() {
  local deadline=$((SECONDS + 60))
  until "$@" >/dev/null 2>&1; do
    [ $SECONDS -lt $deadline ] || { inside journalctl --no-pager -n 20 -u everdesk >&2; say "FAILED: $*"; exit 1; }
    sleep 0.3
  done
}

tools=(debootstrap systemd-container procps curl jq nghttp2-client openssl)
dpkg -s "${tools[@]}" >/dev/null 2>&1 || DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends "${tools[@]}" >&2
if [ ! -d "$base" ]; then
  say "creating a Debian 12 root file system, which is kept for the next run"
  debootstrap --variant=minbase --include=systemd,systemd-sysv,ca-certificates bookworm "$work/base" >/dev/null
  mkdir -p "$(dirname "$base")"
  mv "$work/base" "$base"
fi
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc -subj /CN=test -addext subjectAltName=IP:127.0.0.1 \
  -addext basicConstraints=critical,CA:FALSE -keyout "$work/key.pem" -out "$work/cert.pem" 2>/dev/null

for file in "$@"; do
  root=$work/root
  rm -rf "$root"
  cp -a "$base" "$root"
  cp "$work"/{cert,key}.pem "$root/srv/"
  case $file in
    *.deb) cp "$file" "$root/srv/everdesk.deb" ;;
    *.tar.gz) tar -C "$root/srv" --strip-components 1 -xzf "$file" ;;
    *)
      cp "$file" "$root/srv/everdesk"
      cp "$repository"/docker/{everdesk.toml,systemd/everdesk.service,systemd/https.conf} "$root/srv/"
      # The unit hides home directories, and with them the build cache.
      bash "$repository/docker/copy-libraries.sh" "$file" "$work/libraries"
      find "$work/libraries" -type f -exec mv -t "$root/usr/local/lib" {} +
      ldconfig -r "$root" 2>/dev/null
      ;;
  esac
  systemd-nspawn --directory "$root" --boot --private-network --register=no --keep-unit --console=passive --quiet >/dev/null 2>&1 &
  container=$!
  wait_until inside systemctl is-active multi-user.target
  inside sh -e <<'INSTALL'
cd /srv
if [ -e everdesk.deb ]; then
  dpkg -i everdesk.deb >/dev/null
  cp /usr/share/everdesk/https.conf .
else
  useradd --system --user-group --home-dir /var/lib/everdesk --no-create-home --shell /usr/sbin/nologin everdesk
  install -m 755 everdesk /usr/bin/
  install -D -m 640 -g everdesk everdesk.toml /etc/everdesk/everdesk.toml
  install -m 644 everdesk.service /etc/systemd/system/
fi
install -D -m 644 https.conf /etc/systemd/system/everdesk.service.d/https.conf
install -m 640 -g everdesk cert.pem key.pem /etc/everdesk/
printf 'tls-cert = "/etc/everdesk/cert.pem"\ntls-key = "/etc/everdesk/key.pem"\n' >>/etc/everdesk/everdesk.toml
everdesk config check --config /etc/everdesk/everdesk.toml >/dev/null
systemctl enable --quiet --now everdesk
INSTALL
  wait_until inside everdesk health
  nsenter --target "$(pgrep -P "$container" -x systemd)" --net bash "$repository/scripts/https-clients.sh" https://127.0.0.1 "$work/cert.pem"
  pid=$(pgrep -P "$container" -x systemd)
  nsenter --target "$pid" --net bash "$repository/scripts/import-document.sh" http://127.0.0.1:8080 \
    nsenter --target "$pid" --all env -i PATH=/usr/sbin:/usr/bin EVERDESK_DATA_DIR=/var/lib/everdesk everdesk
  nsenter --target "$pid" --net env -C "$repository/web" npx vitest run --config e2e/stories/vitest.config.ts installed.story
  inside everdesk status --data-dir /var/lib/everdesk | grep HTTPS >&2
  stop
  say "ok: $(basename "$file")"
done
