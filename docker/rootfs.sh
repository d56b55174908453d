#!/bin/sh
# Completes the image's file system: rootfs.sh ROOT OWNED.
# ROOT contains the binary and will be owned by root. OWNED will be owned by the node's user.
set -eu
root=$1 owned=$2

# Copy the shared libraries to the paths where the dynamic loader looks for them.
libraries=$(ldd "$root/usr/local/bin/everdesk" | awk '$2 == "=>" { print $3 } $1 ~ /^\// { print $1 }')
for library in $libraries; do
  mkdir -p "$root$(dirname "$library")"
  cp -L "$library" "$root$library"
done

mkdir -p "$root/bin" "$root/etc" "$root/tmp"
cp /bin/busybox "$root/bin/busybox"
# `kubectl cp` needs tar.
for tool in sh cat grep head httpd ln ls mkdir mv ps rm sleep tar timeout tr wget; do ln -s busybox "$root/bin/$tool"; done
echo 'everdesk:x:10001:10001::/data:/bin/sh' >"$root/etc/passwd"
echo 'everdesk:x:10001:' >"$root/etc/group"
# Root certificates, to verify webhook endpoints and S3-compatible stores.
mkdir -p "$root/etc/ssl/certs"
cp -L /etc/ssl/certs/ca-certificates.crt "$root/etc/ssl/certs/ca-certificates.crt"
# Without this file, the C library uses only DNS and ignores /etc/hosts.
echo 'hosts: files dns' >"$root/etc/nsswitch.conf"
rm "$root/usr/local/lib/everdesk/rootfs.sh"
chmod 755 "$root/usr/local/lib/everdesk/start.sh" "$root/usr/local/bin/everdesk"

# A new volume inherits the owner and mode of its mount point.
mkdir -p "$owned/data" "$owned/run/everdesk"
chmod 700 "$owned/data" "$owned/run/everdesk"
