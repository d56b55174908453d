"""Records WeCom callbacks that @wecom/crypto encrypts and wechatpy decrypts, and the API calls that wechatpy makes.

This release of wechatpy has no customer service API, so the calls are those for tokens and media.
"""

from urllib.parse import urlencode

import xmltodict
from recording import NOW_S, Json, callback, write
from wechat import AES_KEY, STAMP, TOKEN, api_calls, encrypt, install, xml
from wechatpy.enterprise import WeChatClient
from wechatpy.enterprise.crypto import WeChatCrypto

CORP_ID = "ww0123456789abcdef"
ACCOUNT = {"corp_id": CORP_ID, "corp_secret": "test-secret", "token": TOKEN, "aes_key": AES_KEY, "open_kfid": "wk1"}
CRYPTO = WeChatCrypto(TOKEN, AES_KEY, CORP_ID)


def verification(name: str, echo: str) -> Json:
    encrypted, signature = encrypt(echo, CORP_ID)
    query = urlencode({"msg_signature": signature, **STAMP, "echostr": encrypted})
    parsed = CRYPTO.check_signature(signature, *STAMP.values(), encrypted)
    return {**callback(name, ACCOUNT, {}, "", "GET", query), "parsed": parsed}


def event(name: str, fields: Json) -> Json:
    encrypted, signature = encrypt(xml({"ToUserName": CORP_ID, "CreateTime": NOW_S, "MsgType": "event", **fields}), CORP_ID)
    body = xml({"ToUserName": CORP_ID, "Encrypt": encrypted, "AgentID": ""})
    parsed = xmltodict.parse(CRYPTO.decrypt_message(body, signature, *STAMP.values()))["xml"]
    return {**callback(name, ACCOUNT, {}, body, query=urlencode({"msg_signature": signature, **STAMP})), "parsed": parsed}


def main() -> None:
    install()
    news = {"Event": "kf_msg_or_event", "Token": "ENCsync", "OpenKfId": "wk1"}
    callbacks = [
        # These lengths need 1, 32 and 7 bytes of padding.
        *(verification(f"verify {length}", "7" * length) for length in (25, 26, 19)),
        event("news", news),
        event("other account", {**news, "OpenKfId": "wk2"}),
        event("other event", {"Event": "enter_agent"}),
    ]
    actions = {
        "token": lambda client: client.fetch_access_token(),
        "upload": lambda client: client.media.upload("file", ("a.pdf", b"bytes")),
        "download": lambda client: client.media.download("m1"),
    }
    calls = api_calls(WeChatClient(CORP_ID, ACCOUNT["corp_secret"]), actions)
    write("wecom", {"callbacks": callbacks, "requests": calls})


if __name__ == "__main__":
    main()
