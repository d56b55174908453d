#!/usr/bin/env python3
"""Turns the message samples in the tests of pywa, python-telegram-bot and wechatpy into callbacks.

Usage: channel-samples.py DIR. DIR has a checkout of each project, and gets `samples.json`.
The sample at position N comes from the user N, whose message 1 the test has sent before.
"""

import ast
import json
import re
import sys
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

Samples = Iterator[tuple[str, Any]]

# The other files of pywa hold statuses, calls and account events.
PYWA_FILES = (
    "message callback_button callback_selection flow_completion system edited_message deleted_message "
    "call_permission_update"
).split()
# Telegram never sends these in a private chat with a bot.
GROUP_ONLY = re.compile(
    r"(new|left|delete)_chat_|.*_chat_created|migrate_|video_chat_|chat_owner_|boost_|sender_boost|giveaway_"
    r"|.*_price_changed|suggested_post_|direct_messages_|proximity_"
)


def pywa(root: Path) -> Samples:
    for file in PYWA_FILES:
        for name, update in json.loads((root / f"tests/data/updates/{file}.json").read_text()).items():
            yield f"{file}/{name}", update["entry"][0]["changes"][0]["value"]["messages"][0]


def telegram(root: Path) -> Samples:
    """The parameters of the fixture `message_params` that have a content type."""
    sys.path.insert(0, str(root / "src"))
    names: dict[str, Any] = {}
    exec("import datetime as dtm; from telegram.constants import MessageType", names)
    for node in ast.parse((root / "tests/_passport/test_passport.py").read_text()).body:
        if isinstance(node, ast.Assign) and ast.unparse(node.targets[0]) == "RAW_PASSPORT_DATA":
            names["RAW_PASSPORT_DATA"] = ast.literal_eval(node.value)
    for node in ast.parse((root / "tests/test_message.py").read_text()).body:
        if isinstance(node, ast.ImportFrom) and (node.module or "").startswith("telegram"):
            exec(ast.unparse(node), names)
        if isinstance(node, ast.FunctionDef) and node.name == "message_params":
            fixture = node.decorator_list[0]
            assert isinstance(fixture, ast.Call) and isinstance(params := fixture.keywords[0].value, ast.List)
            for param in params.elts:
                assert isinstance(param, ast.Dict)
                keys = [ast.literal_eval(key) for key in param.keys if key]
                if not any(key in set(names["MessageType"]) and not GROUP_ONLY.match(key) for key in keys):
                    continue
                fields = eval(ast.unparse(param), names)
                yield keys[0], names["Message"](2, None, names["Chat"](1, "private"), **fields).to_dict()


def wechatpy(root: Path) -> Samples:
    for file in ("test_parser", "test_work_parser"):
        for xml in re.findall(r"<xml>.*?</xml>", (root / f"tests/{file}.py").read_text(), re.DOTALL):
            kind = re.search(r"<MsgType><!\[CDATA\[(\w+)", xml)
            if kind and not kind[1].endswith("event"):
                yield f"{file}/{kind[1]}", xml


def body(platform: str, user: int, message: Any) -> str:  # noqa: ANN401
    now = int(time.time())
    if platform == "wechat":
        for tag, value in (("FromUserName", user), ("CreateTime", now), ("MsgId", 2)):
            message = re.sub(f"<{tag}>.*?</{tag}>", f"<{tag}>{value}</{tag}>", message)
        return str(message)
    if platform == "telegram":
        return json.dumps({"update_id": 2, "message": message | {"chat": {"id": user, "type": "private"}, "date": now}})
    message.pop("from_user_id", None)
    if message["type"] in ("edit", "revoke"):
        message[message["type"]]["original_message_id"] = f"{user}000001"
    message |= {"from": str(user), "timestamp": str(now)}
    change = {"metadata": {"phone_number_id": "4711"}, "messages": [message]}
    return json.dumps({"entry": [{"changes": [{"field": "messages", "value": change}]}]})


def main() -> None:
    root = Path(sys.argv[1])
    sources = {
        "whatsapp": pywa(root / "pywa"),
        "telegram": telegram(root / "python-telegram-bot"),
        "wechat": wechatpy(root / "wechatpy"),
    }
    found = [(platform, name, message) for platform, samples in sources.items() for name, message in samples]
    samples = [
        {"platform": platform, "name": f"{platform}/{name}", "body": body(platform, user, message)}
        for user, (platform, name, message) in enumerate(found, 1)
    ]
    (root / "samples.json").write_text(json.dumps(samples, indent=1))
    print(f"{len(samples)} samples")


if __name__ == "__main__":
    main()
