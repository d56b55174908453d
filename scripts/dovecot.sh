#!/usr/bin/env bash
# Runs a command beside a Dovecot IMAP server on loopback, with one mailbox:
#
#     scripts/dovecot.sh COMMAND...
#
# Needs Debian's dovecot-imapd and openssl. EVERDESK_TEST_DOVECOT names the directory with `mail/` and `ca.pem`.
# EVERDESK_TEST_IMAP is the server with STARTTLS, and EVERDESK_TEST_IMAPS the one with implicit TLS.
set -euo pipefail
PATH="$PATH:/usr/sbin"
command -v dovecot >/dev/null || { echo "Dovecot is missing: apt-get install dovecot-imapd" >&2; exit 1; }

dir="$(mktemp -d)"
trap 'if [ -n "${server:-}" ]; then kill "$server"; wait "$server" || true; fi; rm -rf "$dir"' EXIT
chmod 755 "$dir"
mkdir -p "$dir"/mail/{cur,new,tmp}
# Dovecot does not read mail as root.
if [ "$(id -u)" = 0 ]; then user=nobody; else user="$(id -un)"; fi
chown -R "$user" "$dir/mail"

certificate() { openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2 "$@" 2>/dev/null; }
certificate -subj /CN=authority -keyout "$dir/ca.key" -out "$dir/ca.pem"
certificate -subj /CN=imap -keyout "$dir/imap.key" -out "$dir/imap.pem" -CA "$dir/ca.pem" -CAkey "$dir/ca.key" \
  -addext subjectAltName=IP:127.0.0.1 -addext basicConstraints=CA:FALSE

read -r imap imaps < <(python3 -c 'import socket; print(*(s.getsockname()[1] for s in [socket.create_server(("127.0.0.1", 0)) for _ in "ab"]))')
printf '%s\n' 'support@shop.example:{PLAIN}open"sesame' >"$dir/passwd"
cat >"$dir/dovecot.conf" <<CONFIG
base_dir = $dir/run
state_dir = $dir/state
log_path = $dir/log
protocols = imap
listen = 127.0.0.1
default_login_user = $user
default_internal_user = $user
default_internal_group = $(id -gn "$user")
first_valid_uid = 1
auth_failure_delay = 0
ssl_cert = <$dir/imap.pem
ssl_key = <$dir/imap.key
mail_location = maildir:$dir/mail
passdb {
  driver = passwd-file
  args = $dir/passwd
}
userdb {
  driver = static
  args = uid=$(id -u "$user") gid=$(id -g "$user") home=$dir/mail
}
service anvil {
  chroot =
  unix_listener anvil-auth-penalty {
    mode = 0
  }
}
service imap-login {
  chroot =
  inet_listener imap {
    port = $imap
  }
  inet_listener imaps {
    port = $imaps
  }
}
CONFIG
dovecot -F -c "$dir/dovecot.conf" &
server=$!

for _ in $(seq 100); do
  if (exec 3<>"/dev/tcp/127.0.0.1/$imap") 2>/dev/null; then break; fi
  sleep 0.1
done
export EVERDESK_TEST_DOVECOT="$dir" EVERDESK_TEST_IMAP="127.0.0.1:$imap" EVERDESK_TEST_IMAPS="tls://127.0.0.1:$imaps"
"$@" || { tail -n 20 "$dir/log" >&2; exit 1; }
