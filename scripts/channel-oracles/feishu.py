"""Records how Feishu's SDK verifies and parses events, and builds API calls. It cannot encrypt, so this script does."""

import base64
import hashlib
import io
import json
import logging
from collections.abc import Callable
from types import SimpleNamespace
from typing import Any
from unittest.mock import patch
from urllib.parse import urlencode

import lark_oapi as lark
from Crypto.Cipher import AES
from Crypto.Util.Padding import pad
from lark_oapi.api.im import v1 as im
from lark_oapi.event.callback.model.p2_card_action_trigger import P2CardActionTrigger, P2CardActionTriggerResponse
from recording import KEY, NOW_S, Json, callback, request, write

PLAIN = {"app_id": "cli_test", "app_secret": "test-secret", "verification_token": "test-verify"}
ENCRYPTED = {**PLAIN, "encrypt_key": "test-key"}
ORIGIN = "http://127.0.0.1:9"
OPUS = b"OggS" + bytes(24) + b"OpusHead"
calls: list[Json] = []


def event(kind: str, fields: Json, event_id: str = "e1", token: str = PLAIN["verification_token"]) -> Json:
    header = {"event_id": event_id, "event_type": kind, "token": token, "app_id": PLAIN["app_id"]}
    return {"schema": "2.0", "header": header, "event": fields}


def message(kind: str, content: Json, chat_type: str = "p2p", sender_type: str = "user", **header: str) -> Json:
    ids = {"message_id": "om_1", "chat_id": "oc_1", "create_time": str(NOW_S * 1000)}
    fields = {**ids, "chat_type": chat_type, "message_type": kind, "content": json.dumps(content, ensure_ascii=False)}
    if "@_user_1" in content.get("text", ""):
        fields["mentions"] = [{"key": "@_user_1", "name": "Bo"}]
    sender = {"sender_id": {"open_id": "ou_1"}, "sender_type": sender_type}
    return event("im.message.receive_v1", {"sender": sender, "message": fields}, **header)


def deliver(name: str, body: Json, account: Json = PLAIN, key: str = "", is_signed: bool = True) -> Json:
    text, key, headers = json.dumps(body, ensure_ascii=False), key or account.get("encrypt_key", ""), {}
    if key:
        iv = hashlib.sha256(name.encode()).digest()[:16]
        blocks = AES.new(hashlib.sha256(key.encode()).digest(), AES.MODE_CBC, iv).encrypt(pad(text.encode(), 16))
        text = json.dumps({"encrypt": base64.b64encode(iv + blocks).decode()})
    if key and is_signed:
        signature = hashlib.sha256(f"{NOW_S}nonce{key}{text}".encode()).hexdigest()
        headers = {"X-Lark-Request-Timestamp": str(NOW_S), "X-Lark-Request-Nonce": "nonce", "X-Lark-Signature": signature}
    return callback(name, account, headers, text)


def dispatch(case: Json) -> Json | None:
    """Returns the case with what the SDK parsed and responded, or nothing if it rejects the request."""
    found: Json = {}

    def on_message(data: im.P2ImMessageReceiveV1) -> None:
        sent, sender = data.event.message, data.event.sender
        if (sent.chat_type, sender.sender_type) == ("p2p", "user"):
            found.update(id=sent.message_id, user=sent.chat_id, to=sender.sender_id.open_id, at_ms=int(sent.create_time))
        if found and sent.message_type == "text" and not sent.mentions:
            found.update(text=json.loads(sent.content)["text"])

    def on_click(data: P2CardActionTrigger) -> P2CardActionTriggerResponse:
        click = data.event
        found.update(user=click.context.open_chat_id, to=click.operator.open_id, text=click.action.value["choice"])
        return P2CardActionTriggerResponse()

    builder = lark.EventDispatcherHandler.builder(case["account"].get("encrypt_key", ""), PLAIN["verification_token"])
    builder.register_p2_im_message_receive_v1(on_message).register_p2_card_action_trigger(on_click)
    builder.register_p2_im_message_recalled_v1(lambda data: found.update(user=data.event.chat_id, of=data.event.message_id))
    raw = lark.RawRequest()
    raw.uri, raw.headers, raw.body = "/", case["headers"], case["body"].encode()
    response = builder.build().do(raw)
    return {**case, "parsed": found or None, "response": json.loads(response.content)} if response.status_code == 200 else None


def respond(method: str, url: str, headers: Json, params: list[tuple[str, str]], data: Any, **_: Any) -> SimpleNamespace:
    path = url.removeprefix(ORIGIN) + (f"?{urlencode(params)}" if params else "")
    body = data.read() if hasattr(data, "read") else data
    calls.append(request(method, path, getattr(data, "content_type", ""), body))
    reply = {"code": 0, "tenant_access_token": "t-1", "expire": 7200, "data": {"image_key": "k1", "file_key": "k1"}}
    return SimpleNamespace(status_code=200, headers={"Content-Type": "application/json"}, content=json.dumps(reply).encode())


def api_calls() -> list[Json]:
    client = lark.Client.builder().app_id(PLAIN["app_id"]).app_secret(PLAIN["app_secret"]).domain(ORIGIN).build()

    def send(kind: str, content: Json) -> None:
        text = json.dumps(content, ensure_ascii=False, separators=(",", ":"))
        body = im.CreateMessageRequestBody.builder().receive_id("ou_1").msg_type(kind).content(text).uuid(KEY).build()
        client.im.v1.message.create(im.CreateMessageRequest.builder().receive_id_type("open_id").request_body(body).build())

    def send_image() -> None:
        body = im.CreateImageRequestBody.builder().image_type("message").image(io.BytesIO(b"bytes")).build()
        uploaded = client.im.v1.image.create(im.CreateImageRequest.builder().request_body(body).build())
        send("image", {"image_key": uploaded.data.image_key})

    def send_file(kind: str, file_type: str, content: bytes) -> None:
        body = im.CreateFileRequestBody.builder().file_type(file_type).file_name("a").file(io.BytesIO(content)).build()
        uploaded = client.im.v1.file.create(im.CreateFileRequest.builder().request_body(body).build())
        send(kind, {"file_key": uploaded.data.file_key})

    download = im.GetMessageResourceRequest.builder().message_id("om_1").file_key("img_1").type("image").build()
    actions: dict[str, Callable[[], Any]] = {
        "token and text": lambda: send("text", {"text": "你好"}),
        "image/png": send_image,
        "audio/ogg": lambda: send_file("audio", "opus", OPUS),
        "application/pdf": lambda: send_file("file", "stream", b"bytes"),
        "download": lambda: client.im.v1.message_resource.get(download),
    }
    recorded = []
    for name, action in actions.items():
        calls.clear()
        with patch("requests.request", respond):
            action()
        recorded.append({"name": name, "calls": list(calls)})
    return recorded


def main() -> None:
    logging.disable()
    hello = {"text": "你好"}
    text, forged = message("text", hello), message("text", hello, token="other")
    verification = {"type": "url_verification", "challenge": "c-1", "token": PLAIN["verification_token"]}
    link = [{"tag": "text", "text": "See "}, {"tag": "a", "text": "this", "href": "https://shop.example"}]
    click = {"operator": {"open_id": "ou_1"}, "context": {"open_chat_id": "oc_1"}, "action": {"value": {"choice": "Yes"}}}
    signed = deliver("encrypted", text, ENCRYPTED)
    cases = [
        deliver("text", text),
        deliver("text again", message("text", hello, event_id="e2")),
        signed,
        deliver("verification", verification),
        deliver("encrypted verification", verification, ENCRYPTED, is_signed=False),
        deliver("mention", message("text", {"text": "Ask @_user_1"})),
        deliver("post", message("post", {"title": "Order", "content": [link, [{"tag": "img", "image_key": "img_1"}]]})),
        deliver("image", message("image", {"image_key": "img_1"})),
        deliver("file", message("file", {"file_key": "file_1", "file_name": "a.pdf"})),
        deliver("audio", message("audio", {"file_key": "file_1", "duration": 2000})),
        deliver("video", message("media", {"file_key": "file_1", "image_key": "img_1", "file_name": "a.mp4"})),
        deliver("location", message("location", {"name": "Shop", "latitude": "39.9", "longitude": "116.4"})),
        deliver("sticker", message("sticker", {"file_key": "file_1"})),
        deliver("group", message("text", hello, chat_type="group")),
        deliver("bot", message("text", hello, sender_type="bot")),
        deliver("recall", event("im.message.recalled_v1", {"message_id": "om_1", "chat_id": "oc_1"})),
        deliver("click", event("card.action.trigger", click)),
        deliver("wrong token", forged),
        deliver("encrypted wrong token", forged, ENCRYPTED),
        deliver("verification with a wrong token", {**verification, "token": "other"}),
        deliver("other key", text, ENCRYPTED, key="other"),
        deliver("no key", text, key="test-key"),
        deliver("unsigned", text, ENCRYPTED, is_signed=False),
        {**deliver("not encrypted", text), "account": ENCRYPTED},
        {**signed, "name": "changed nonce", "headers": {**signed["headers"], "X-Lark-Request-Nonce": "other"}},
    ]
    results = [dispatch(case) for case in cases]
    rejected = [case for case, result in zip(cases, results) if not result]
    write("feishu", {"callbacks": [result for result in results if result], "rejected": rejected, "requests": api_calls()})


main()
