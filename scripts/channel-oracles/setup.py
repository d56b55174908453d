"""Records the SDKs' calls for connection tests, welcomes, names, menus and forwarded chats.

WeCom's need a prerelease of wechatpy.
"""
# The SDKs are installed only in the environment of this script.
# mypy: disable-error-code="import-not-found,import-untyped"

import asyncio
import hashlib
import io
import json
from collections.abc import Callable
from typing import Any
from unittest.mock import patch

import httpx
import lark_oapi as lark
import requests
from lark_oapi.api.application.v6 import ListScopeRequest
from lark_oapi.api.contact.v3 import GetUserRequest
from lark_oapi.api.im.v1 import GetMessageRequest
from lark_oapi.channel.bot_identity import fetch_bot_identity
from pywa import WhatsApp
from recording import Json, request, write
from wechatpy import WeChatClient, work

ORIGIN = "http://127.0.0.1:9"
PROBE_ID = "everdesk-connection-test"
REPLY = {"errcode": 0, "code": 0, "tenant_access_token": "T1", "expire": 7200}
Actions = dict[str, Callable[[], Any]]
calls: list[Json] = []


def send(_: object, sent: requests.PreparedRequest, **__: object) -> requests.Response:
    if "token" not in sent.path_url.split("?")[0]:
        calls.append(request(str(sent.method), sent.path_url, "", sent.body or b""))
    response = requests.Response()
    response.status_code, response.raw = 200, io.BytesIO(json.dumps(REPLY).encode())
    response.headers["Content-Type"] = "application/json"
    return response


def respond(sent: httpx.Request) -> httpx.Response:
    calls.append(request(sent.method, sent.url.raw_path.decode(), "", sent.read()))
    return httpx.Response(200, json={"success": True, "data": []})


async def send_async(_: object, sent: httpx.Request, **__: object) -> httpx.Response:
    calls.append(request(sent.method, sent.url.raw_path.decode(), "", sent.read()))
    return httpx.Response(200, json={"code": 0, "data": {"bot": {"open_id": "ou_bot"}}}, request=sent)


def wechat() -> Actions:
    client = WeChatClient("wx1", "test-secret", access_token="T1")
    key = hashlib.sha256("帮助\n联系我们".encode()).hexdigest()[:16]
    click = {"type": "click", "name": "联系我们", "key": key}
    link = {"type": "view", "name": "商城", "url": "https://shop.example/"}
    buttons = [{"name": "帮助", "sub_button": [click]}, link]
    return {
        "test": lambda: client.message.send_text(PROBE_ID, "test"),
        "welcome": lambda: client.message.send_text("u1", "欢迎"),
        "menu": lambda: client.menu.create({"button": buttons}),
        "no menu": client.menu.delete,
    }


def wecom() -> Actions:
    kf = work.WeChatClient("ww1", "test-secret", access_token="T1").kf
    return {
        "test": kf.get_account_list,
        "welcome": lambda: kf.send_msg_on_event("c1", "text", {"text": {"content": "欢迎"}}),
        "name": lambda: kf.batchget_customer(["u1"]),
    }


def feishu() -> Actions:
    client = lark.Client.builder().app_id("cli_1").app_secret("test-secret").domain(ORIGIN).build()
    user = GetUserRequest.builder().user_id("ou_1").user_id_type("open_id").build()

    def test() -> None:
        client.application.v6.scope.list(ListScopeRequest.builder().build())
        asyncio.run(fetch_bot_identity(client._config))

    return {
        "test": test,
        "name": lambda: client.contact.v3.user.get(user),
        "forwarded": lambda: client.im.v1.message.get(GetMessageRequest.builder().message_id("om_2").build()),
    }


def whatsapp() -> Actions:
    session = httpx.Client(transport=httpx.MockTransport(respond))
    api = WhatsApp(phone_id="1001", token="test-access", server=None, session=session).api

    def test() -> None:
        api.mark_message_as_read(phone_id="1001", message_id=PROBE_ID)
        api.get_business_phone_numbers(waba_id="1001")
        api.get_waba_subscribed_apps(waba_id="1001")
        # pywa names this request after its side effect.
        api.delete_waba_alternate_callback_url(waba_id="1001")
        api.get_business_phone_number(phone_id="1001", fields=("display_phone_number",))

    return {"test": test}


def record(name: str, action: Callable[[], Any]) -> Json:
    calls.clear()
    action()
    return {"name": name, "calls": list(calls)}


def main() -> None:
    with patch.object(requests.Session, "send", send), patch.object(httpx.AsyncClient, "send", send_async):
        platforms = (wechat, wecom, feishu, whatsapp)
        write("setup", {one.__name__: [record(*action) for action in one().items()] for one in platforms})


main()
