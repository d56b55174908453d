#!/usr/bin/env bash
# Runs a command beside a Postfix on loopback, which checks passwords with Dovecot and delivers only to local maildirs:
#
#     scripts/dovecot.sh scripts/postfix.sh COMMAND...
#
# Needs root and Debian's postfix. EVERDESK_TEST_SMTP is the server. Mail for support@shop.example goes to Dovecot, and
# mail for NAME@example.org to `people/NAME/` in EVERDESK_TEST_DOVECOT if NAME is listed below. All other mail bounces.
set -euo pipefail
master=/usr/lib/postfix/sbin/master
[ -x "$master" ] || { echo "Postfix is missing: apt-get install postfix, with \"No configuration\"" >&2; exit 1; }
[ "$(id -u)" = 0 ] || { echo "Postfix starts only as root" >&2; exit 1; }

home="${EVERDESK_TEST_DOVECOT:?run this through scripts/dovecot.sh}"
dir="$home/postfix"
mkdir -p "$dir"/{etc,queue/pid}
install -d -o postfix -m 700 "$dir/data" "$dir"/queue/{active,bounce,corrupt,defer,deferred,flush,hold,incoming,private,public,trace}
install -d -o nobody "$home/people"
mailboxes="support@shop.example=mail/"
for name in cleo dee depot fay fey fitter gus ivy kim mia noa pat una customer{1..60}; do
  mailboxes+=", $name@example.org=people/$name/"
done
port="$(python3 -c 'import socket; print(socket.create_server(("127.0.0.1", 0)).getsockname()[1])')"

cat >"$dir/etc/main.cf" <<CONFIG
compatibility_level = 3.6
queue_directory = $dir/queue
data_directory = $dir/data
maillog_file = $dir/log
maillog_file_prefixes = $dir
myhostname = mail.shop.example
inet_interfaces = 127.0.0.1
inet_protocols = ipv4
mynetworks = 127.0.0.1/32
mydestination =
alias_maps =
default_transport = error:5.7.1 this server delivers only to its own mailboxes
relay_transport = \$default_transport
local_transport = \$default_transport
virtual_mailbox_domains = shop.example, example.org
virtual_mailbox_base = $home
virtual_mailbox_maps = inline:{ $mailboxes }
virtual_uid_maps = static:$(id -u nobody)
virtual_gid_maps = static:$(id -g nobody)
# Accepts unknown recipients, so that they cause a bounce instead of a refusal.
smtpd_reject_unlisted_recipient = no
smtpd_peername_lookup = no
smtpd_tls_security_level = may
smtpd_tls_chain_files = $home/imap.key, $home/imap.pem
smtpd_sasl_auth_enable = yes
smtpd_sasl_type = dovecot
smtpd_sasl_path = $home/run/smtp-auth
CONFIG
# There is no SMTP or LMTP client among the services, so no setting can make an email leave this machine.
cat >"$dir/etc/master.cf" <<CONFIG
127.0.0.1:$port inet n - n - - smtpd
cleanup unix n - n - 0 cleanup
qmgr unix n - n 300 1 qmgr
tlsmgr unix - - n 1000? 1 tlsmgr
rewrite unix - - n - - trivial-rewrite
bounce unix - - n - 0 bounce
defer unix - - n - 0 bounce
trace unix - - n - 0 bounce
proxymap unix - - n - - proxymap
anvil unix - - n - 1 anvil
error unix - - n - - error
retry unix - - n - - error
virtual unix - n n - - virtual
postlog unix-dgram n - n - 1 postlogd
CONFIG
# Postfix waits for configuration files that have just changed.
touch -d '1 minute ago' "$dir"/etc/*
"$master" -c "$dir/etc" -d &
server="$!"
trap 'kill "$server" || true; wait "$server" || true' EXIT

for _ in $(seq 100); do
  if (exec 3<>"/dev/tcp/127.0.0.1/$port") 2>/dev/null; then break; fi
  sleep 0.1
done
EVERDESK_TEST_SMTP="127.0.0.1:$port" "$@" || { tail -n 30 "$dir/log" >&2; exit 1; }
