#!/bin/sh
# Writes the SM2 certificates for tests, which are valid from 2000 to 2200. Needs OpenSSL 4.
set -eu
cd "$(dirname "$0")"
root_key=$(mktemp)
trap 'rm -f "$root_key"' EXIT

issue() {
    openssl req -config /dev/null -new -x509 -sm3 -sigopt distid:1234567812345678 \
        -not_before 20000101000000Z -not_after 22000101000000Z "$@"
}

openssl genpkey -algorithm SM2 -out "$root_key"
issue -key "$root_key" -subj '/CN=SM2 test authority' -addext basicConstraints=critical,CA:true -out root.crt
# One key is in PKCS#8 format, and one in SEC1 format.
openssl genpkey -algorithm SM2 >first.key
openssl genpkey -algorithm SM2 | openssl ec >renewed.key
for name in first renewed; do
    issue -key $name.key -subj /CN=chat.example -addext subjectAltName=DNS:chat.example \
        -CA root.crt -CAkey "$root_key" -out $name.crt
done
