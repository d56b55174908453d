#!/usr/bin/env python3
"""The customers' mail program in `make mail-story`. It runs inside scripts/postfix.sh.

    mail-story.py send < JSON    sends {"headers": {...}, "text": "..."}
    mail-story.py read NAME      prints the emails of NAME@example.org as JSON, oldest first
"""

import email
import email.policy
import email.utils
import json
import os
import smtplib
import sys
from email.message import EmailMessage
from pathlib import Path


def send(headers: dict[str, str], text: str) -> None:
    message = EmailMessage()
    for name, value in {"Date": email.utils.formatdate(), **headers}.items():
        message[name] = value
    message.set_content(text)
    host, port = os.environ["EVERDESK_TEST_SMTP"].split(":")
    with smtplib.SMTP(host, int(port), local_hostname="client.example.org", timeout=20) as server:
        server.send_message(message)


def parse(path: Path) -> dict[str, object]:
    message = email.message_from_bytes(path.read_bytes(), policy=email.policy.default)
    defects = [defect for part in message.walk() for defect in part.defects]
    defects += [defect for part in message.walk() for header in part.values() for defect in header.defects]
    result: dict[str, object] = {"defects": [repr(defect) for defect in defects]}
    for name in ("from", "to", "cc"):
        result[name] = [each.addr_spec for header in message.get_all(name, []) for each in header.addresses]
    for name in ("subject", "message-id", "in-reply-to", "references"):
        result[name] = str(message.get(name, "")).strip()
    for kind in ("plain", "html"):
        body = message.get_body((kind,))
        result[kind] = body.get_content() if body else ""
    return result


if __name__ == "__main__":
    if sys.argv[1:] == ["send"]:
        send(**json.load(sys.stdin))
    else:
        files = Path(os.environ["EVERDESK_TEST_DOVECOT"], "people", sys.argv[2]).glob("new/*")
        print(json.dumps([parse(path) for path in sorted(files, key=os.path.getmtime)]))
