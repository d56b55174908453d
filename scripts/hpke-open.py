"""Decrypts a session with pyhpke and the recovery code, following docs/reference/end-to-end.md.

Reads the node's URL, the site's keys and the events as JSON on standard input, and prints the texts and files.
`make hpke-test` runs it on what Chromium encrypted.
"""

import json
import sys
from base64 import b64decode
from hashlib import sha256
from urllib.request import ProxyHandler, build_opener

from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.asymmetric.utils import encode_dss_signature
from cryptography.hazmat.primitives.ciphers.aead import AESGCM
from cryptography.hazmat.primitives.hashes import SHA256
from pyhpke import AEADId, CipherSuite, KDFId, KEMId

SUITE = CipherSuite.new(KEMId.DHKEM_P256_HKDF_SHA256, KDFId.HKDF_SHA256, AEADId.AES256_GCM)


def fields(*values):
    parts = [v if isinstance(v, bytes) else str(v).encode() for v in ("everdesk-e2e-1", "p256", *values)]
    return b"".join(len(part).to_bytes(4, "big") + part for part in parts)


def derive(*values):
    return sha256(fields(*values)).digest()


def unseal(key, aad, sealed):
    return AESGCM(key).decrypt(sealed[:12], sealed[12:], aad)


def verify(site, signature, data):
    raw = b64decode(signature)
    der = encode_dss_signature(int.from_bytes(raw[:32], "big"), int.from_bytes(raw[32:], "big"))
    key = ec.EllipticCurvePublicKey.from_encoded_point(ec.SECP256R1(), b64decode(site["signing_key"]))
    key.verify(der, data, ec.ECDSA(SHA256()))


def site_secrets(site, recovery_code):
    """Opens the newest key with the recovery code, and each older one with its successor."""
    key, sealed = derive("recovery key", bytes.fromhex(recovery_code)), site["keys"][-1]["recovery"]
    secrets = {}
    for entry in reversed(site["keys"]):
        number = entry["number"]
        verify(site, entry["signature"], fields("site key", number, b64decode(entry["public_key"])))
        secrets[number] = unseal(key, fields("site secret", number), b64decode(sealed))
        key, sealed = derive("previous key", secrets[number]), entry["previous"]
    return secrets


def open_event(secrets, event):
    envelope, session = event["encrypted"], event["session"]
    secret = secrets[envelope["key"]]
    if envelope.get("note"):
        kind, key = "note", derive("note key", secret, session)
    else:
        wrapped, info = b64decode(envelope["wrapped"]), fields("conversation key", envelope["key"], session)
        context = SUITE.create_recipient_context(wrapped[:65], SUITE.kem.deserialize_private_key(secret), info)
        kind, key = "message", context.open(wrapped[65:])
    sender = event["from"]["id"] if event["from"]["kind"] == "agent" else "visitor"
    return json.loads(unseal(key, fields(kind, session, sender), b64decode(envelope["data"])))


def main():
    given = json.load(sys.stdin)
    site = given["site"]
    secrets = site_secrets(site, given["recoveryCode"])
    for device in site["devices"]:
        approval = device["approval"]
        signed = approval["number"], device["agent"], b64decode(device["public_key"]), b64decode(approval["wrapped"])
        verify(site, approval["signature"], fields("approval", *signed))
    texts, files = [], []
    for event in given["events"]:
        message = open_event(secrets, event)
        texts.append(message["text"])
        for file, attachment in zip(message.get("files", []), event.get("attachments", [])):
            upload = build_opener(ProxyHandler({})).open(given["node"] + attachment["url"], timeout=10).read()
            assert upload[:4] == b"EDE1"
            files.append(unseal(b64decode(file["key"]), fields("file"), upload[4:]).decode())
    fingerprint = derive("site fingerprint", b64decode(site["signing_key"])).hex()
    json.dump({"fingerprint": fingerprint, "texts": texts, "files": files}, sys.stdout)


if __name__ == "__main__":
    main()
