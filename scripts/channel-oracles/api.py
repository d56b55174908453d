"""Records how the standardwebhooks library signs and verifies the API channel's requests."""

import base64
import json
from datetime import datetime, timezone
from unittest.mock import patch

from recording import NOW_S, REFERENCE, Json, callback, write
from standardwebhooks import Webhook, WebhookVerificationError

SECRET = "whsec_" + base64.b64encode(bytes(range(32))).decode()
OTHER_SECRET = "whsec_" + base64.b64encode(bytes(range(1, 33))).decode()
ACCOUNT = {"url": "http://127.0.0.1:9/hook", "secret": SECRET}
USER = {"id": "u1"}


def at(seconds: int) -> datetime:
    return datetime.fromtimestamp(seconds, tz=timezone.utc)


def signed(name: str, body: Json, secrets: tuple[str, ...] = (SECRET,), age_s: int = 0) -> Json:
    text, message_id = json.dumps(body, ensure_ascii=False, separators=(",", ":")), body.get("id", "s1")
    signature = " ".join(Webhook(secret).sign(message_id, at(NOW_S - age_s), text) for secret in secrets)
    headers = {"webhook-id": message_id, "webhook-timestamp": str(NOW_S - age_s), "webhook-signature": signature}
    return callback(name, ACCOUNT, headers, text)


def is_accepted(case: Json) -> bool:
    with patch("standardwebhooks.webhooks.datetime", wraps=datetime) as clock:
        clock.now.return_value = at(NOW_S)
        try:
            Webhook(SECRET).verify(case["body"], case["headers"])
        except WebhookVerificationError:
            return False
    return True


def main() -> None:
    hello = {"id": "m1", "user": USER, "text": "Hello"}
    good = signed("text", hello)
    user = {**USER, "name": "Mia", "email": "mia@shop.example", "phone": "+15550100", "language": "de"}
    files = [{"url": "http://127.0.0.1:9/a.png", "name": "a.png"}]
    status = {"type": "status", "of": REFERENCE, "user": USER}
    cases = [
        good,
        signed("file", {"type": "message", "id": "m2", "user": user, "text": "你好", "files": files}),
        signed("edit", {"type": "edit", "id": "e1", "of": "m1", "user": USER, "text": "Hi"}),
        signed("recall", {"type": "recall", "id": "r1", "of": "m1", "user": USER}),
        signed("delivered", {**status, "status": "delivered"}),
        signed("read", {**status, "status": "read"}),
        signed("failed", {**status, "status": "failed", "detail": "app deleted"}),
        signed("two signatures", hello, (OTHER_SECRET, SECRET)),
        signed("300 s old", hello, age_s=300),
        signed("301 s old", hello, age_s=301),
        signed("301 s early", hello, age_s=-301),
        signed("other secret", hello, (OTHER_SECRET,)),
        {**good, "name": "changed body", "body": good["body"].replace("u1", "u2")},
        {**good, "name": "changed id", "headers": {**good["headers"], "webhook-id": "m9"}},
        {**good, "name": "unsigned", "headers": {}},
    ]
    reply = {"type": "message", "id": REFERENCE, "user": USER}
    outbound = [
        signed("text", {**reply, "text": "你好", "choices": ["Yes", "No"]}),
        signed("file", {**reply, "file": {"name": "a.png", "media": "image/png", "base64": "Ynl0ZXM="}}),
        signed("ping", {"type": "ping", "id": f"ping_{NOW_S * 1000}"}),
    ]
    assert all(map(is_accepted, outbound))
    accepted = [case for case in cases if is_accepted(case)]
    requests = [{key: case[key] for key in ("name", "headers", "body")} for case in outbound]
    write("api", {"callbacks": accepted, "rejected": [case for case in cases if case not in accepted], "requests": requests})


main()
