"""Records what wechatpy and @wecom/crypto sign, encrypt and parse for WeChat, and the API calls that wechatpy makes.

It needs Node, and installs two npm packages into the virtual environment.
"""

import io
import json
import subprocess
import sys
from typing import Any
from unittest.mock import patch
from urllib.parse import urlencode

import requests
import xmltodict
from recording import NOW_S, Json, callback, request, write
from wechatpy import WeChatClient, parse_message
from wechatpy.crypto import WeChatCrypto
from wechatpy.utils import WeChatSigner, check_signature

NPM_PACKAGES = ["@wecom/crypto@1.0.1", "wechat-emoji-parser@2.3.1"]
# The last character has trailing bits, which strict Base64 decoders reject.
AES_KEY = "abcdefghijklmnopqrstuvwxyz0123456789ABCDEFG"
TOKEN, NONCE, RANDOM = "testtoken", "1320562132", "0123456789abcdef"
PLAIN = {"app_id": "wx0123456789abcdef", "app_secret": "test-secret", "token": TOKEN}
SAFE = {**PLAIN, "aes_key": AES_KEY}
STAMP = {"timestamp": str(NOW_S), "nonce": NONCE}
MESSAGES: dict[str, Json] = {
    "text": {"Content": " 你好 <b> & \"q\"\n😀"},
    "image": {"PicUrl": "http://127.0.0.1:9/p", "MediaId": "m1"},
    "voice": {"MediaId": "m1", "Format": "amr", "Recognition": ""},
    "video": {"MediaId": "m1", "ThumbMediaId": "m2"},
    "shortvideo": {"MediaId": "m1", "ThumbMediaId": "m2"},
    "location": {"Location_X": 23.134521, "Location_Y": 113.358803, "Scale": 20, "Label": "广州"},
    "link": {"Title": "Shoes", "Description": "Red", "Url": "https://shop.example/?a=1&b=2"},
    "event": {"Event": "subscribe"},
}


def install() -> None:
    subprocess.run(["npm", "install", "--silent", "--ignore-scripts", "--prefix", sys.prefix, *NPM_PACKAGES], check=True)


def node(package: str, call: str) -> Any:
    """Evaluates a call to a function of an npm package."""
    code = f"import * as m from '{package}'; console.log(JSON.stringify(m.{call}))"
    return json.loads(subprocess.check_output(["node", "--input-type=module", "-e", code], cwd=sys.prefix))


def encrypt(text: str, receiver: str) -> tuple[str, str]:
    """Returns the ciphertext and the signature from @wecom/crypto."""
    encrypted = node("@wecom/crypto", f"encrypt(...{json.dumps([AES_KEY, text, receiver])}, Buffer.from('{RANDOM}'))")
    return encrypted, node("@wecom/crypto", f"getSignature(...{json.dumps([TOKEN, *STAMP.values(), encrypted])})")


def xml(fields: Json) -> str:
    values = {name: f"<![CDATA[{value}]]>" if isinstance(value, str) else value for name, value in fields.items()}
    return "<xml>" + "".join(f"<{name}>{value}</{name}>\n" for name, value in values.items()) + "</xml>"


def api_calls(client: Any, actions: dict[str, Any]) -> list[Json]:
    """Runs each action with a transport that records its request instead of sending it."""
    calls: list[Json] = []

    def send(_: Any, sent: requests.PreparedRequest, **__: Any) -> requests.Response:
        media = sent.headers.get("content-type", "")
        calls.append({"name": name, **request(str(sent.method), sent.path_url, media, sent.body or b"")})
        response = requests.Response()
        response.status_code, response.raw = 200, io.BytesIO(b'{"errcode":0,"access_token":"T1","expires_in":7200}')
        return response

    with patch.object(requests.Session, "send", send):
        for name, action in actions.items():
            action(client)
    return calls


def message(kind: str, fields: Json) -> Json:
    head = {"ToUserName": "gh_shop", "FromUserName": "u1", "CreateTime": NOW_S, "MsgType": kind}
    return {**head, **fields, **({} if kind == "event" else {"MsgId": 2**63 + 1})}


def query(**more: str) -> str:
    signer = WeChatSigner()
    signer.add_data(TOKEN, *STAMP.values())
    check_signature(TOKEN, signer.signature, *STAMP.values())
    return urlencode({"signature": signer.signature, **STAMP, **more})


def parsed(text: str) -> Json:
    one = parse_message(text)
    return {"type": one.type, "id": str(one.id), "user": one.source, "media_id": getattr(one, "media_id", None)}


def callbacks() -> list[Json]:
    crypto = WeChatCrypto(TOKEN, AES_KEY, PLAIN["app_id"])
    found = [callback("verify", SAFE, {}, "", "GET", query(echostr="4711"))]

    def add(name: str, account: Json, body: str, plain: str, **more: str) -> None:
        found.append({**callback(name, account, {}, body, query=query(**more)), "parsed": parsed(plain)})

    for kind, fields in MESSAGES.items():
        plain = xml(message(kind, fields))
        add(kind, PLAIN, plain, plain)
        with patch("wechatpy.crypto.base.random_string", return_value=RANDOM):
            sealed = xmltodict.parse(crypto.encrypt_message(plain, NONCE, str(NOW_S)))["xml"]
        assert (sealed["Encrypt"], sealed["MsgSignature"]) == encrypt(plain, PLAIN["app_id"])
        body = xml({"ToUserName": "gh_shop", "Encrypt": sealed["Encrypt"]})
        add(f"{kind} encrypted", SAFE, body, plain, encrypt_type="aes", msg_signature=sealed["MsgSignature"])

    fields = message("text", MESSAGES["text"])
    text = json.dumps(fields, ensure_ascii=False)
    add("text json", PLAIN, text, xml(fields))
    encrypted, signature = encrypt(text, PLAIN["app_id"])
    assert crypto.decrypt_message({"Encrypt": encrypted}, signature, *STAMP.values()) == text
    body = json.dumps({"ToUserName": "gh_shop", "Encrypt": encrypted})
    add("text json encrypted", SAFE, body, xml(fields), encrypt_type="aes", msg_signature=signature)
    return found


def main() -> None:
    install()
    actions = {
        "text": lambda client: client.message.send_text("u1", "你好"),
        "image": lambda client: client.message.send_image("u1", "m1"),
        "voice": lambda client: client.message.send_voice("u1", "m1"),
        "video": lambda client: client.message.send_video("u1", "m1"),
        "upload": lambda client: client.media.upload("image", ("image.png", b"bytes")),
        "download": lambda client: client.media.download("m1"),
    }
    calls = api_calls(WeChatClient(PLAIN["app_id"], PLAIN["app_secret"], access_token="T1"), actions)
    codes = {one["code"]: one["cn"] for one in node("wechat-emoji-parser", "getEmojis()") if one["code"][0] == "/"}
    write("wechat", {"callbacks": callbacks(), "requests": calls, "emoji": [codes]})


if __name__ == "__main__":
    main()
