"""Records how aiogram parses Telegram's updates, builds API calls and classifies errors."""

import hmac
import json
from typing import Any

from aiogram import Bot, Dispatcher, methods
from aiogram.exceptions import TelegramAPIError
from aiogram.types import BufferedInputFile, KeyboardButton, ReplyKeyboardMarkup, ReplyKeyboardRemove, Update
from aiogram.webhook.aiohttp_server import SimpleRequestHandler
from recording import NOW_S, Json, callback, write

TOKEN = "123456:test-token_A"
SECRET = hmac.new(TOKEN.encode(), b"webhook", "sha256").hexdigest()
BOT = Bot(TOKEN)
USER = {"id": 7000000001, "is_bot": False, "first_name": "Mia", "last_name": "Li", "language_code": "de"}
PRIVATE = {"id": USER["id"], "type": "private"}


def file(file_id: str, **fields: Any) -> Json:
    return {"file_id": file_id, "file_unique_id": f"u{file_id}", **fields}


def update(name: str, fields: Json, kind: str = "message", update_id: int = 100, secret: str = SECRET) -> Json:
    message = {"message_id": 11, "date": NOW_S, "chat": PRIVATE, "from": USER, **fields}
    body = json.dumps({"update_id": update_id, kind: message})
    return callback(name, {"bot_token": TOKEN}, {"x-telegram-bot-api-secret-token": secret}, body)


def parse(body: str) -> Json | None:
    """What aiogram finds in a private message with a text or a file."""
    parsed = Update.model_validate_json(body)
    message = parsed.message or parsed.edited_message
    if not message or not message.from_user or message.chat.type != "private":
        return None
    media = message.photo and max(message.photo, key=lambda size: size.width)
    media = media or message.voice or message.audio or message.video or message.video_note or message.document
    text = message.text or message.caption or ""
    if not text and not media:
        return None
    found = {"user": str(message.from_user.id), "name": message.from_user.full_name, "text": text}
    if parsed.edited_message:
        return {**found, "of": str(message.message_id)}
    at_ms = int(message.date.timestamp()) * 1000
    return {**found, "id": str(message.message_id), "at_ms": at_ms, "files": [media.file_id] if media else []}


def call(name: str, method: methods.TelegramMethod[Any]) -> Json:
    fields = {key: getattr(method, key) for key in sorted(method.model_fields_set)}
    files = {key: value.data.decode() for key, value in fields.items() if isinstance(value, BufferedInputFile)}
    body = json.loads(BOT.session.prepare_value({**fields, **files}, bot=BOT, files={}))
    return {"name": name, "calls": [{"method": "POST", "path": f"/bot{TOKEN}/{method.__api_method__}", "body": body}]}


def error(status: int, description: str, **fields: Any) -> Json:
    body = {"ok": False, "error_code": status, "description": description, **fields}
    try:
        BOT.session.check_response(BOT, methods.GetMe(), status, json.dumps(body))
    except TelegramAPIError as raised:
        return {"status": status, "body": body, "class": type(raised).__name__}
    raise AssertionError(description)


def main() -> None:
    sizes = [file("small", width=90, height=60), file("large", width=1280, height=853)]
    location = {"latitude": 52.52, "longitude": 13.405}
    sticker = file("s", type="regular", width=512, height=512, is_animated=False, is_video=False)
    edited = {"edit_date": NOW_S + 9}
    cases = [
        update("text", {"text": "Hello 你好 😀"}),
        update("text again", {"text": "Hello 你好 😀"}, update_id=90210),
        update("photo", {"photo": sizes, "caption": "Look"}),
        update("voice", {"voice": file("v", duration=2, mime_type="audio/ogg")}),
        update("video", {"video": file("m", width=64, height=64, duration=2)}),
        update("large file", {"document": file("d", file_name="a.zip", file_size=30 << 20), "caption": "Logs"}),
        update("sticker", {"sticker": sticker}),
        update("location", {"location": location}),
        update("contact", {"contact": {"first_name": "Bo", "phone_number": "+15550100"}}),
        update("timer", {"message_auto_delete_timer_changed": {"message_auto_delete_time": 86400}}),
        update("edit", {"text": "Hi", **edited}, "edited_message", 101),
        update("second edit", {"text": "Hey", **edited}, "edited_message", 102),
        update("live location", {"location": location, **edited}, "edited_message"),
        *(update(kind, {"text": "Hi", "chat": {"id": -5, "type": kind}}) for kind in ("group", "supergroup")),
        update("channel", {"text": "Hi", "chat": {"id": -6, "type": "channel"}}, "channel_post"),
        update("wrong secret", {"text": "Hi"}, secret=SECRET[::-1]),
        update("no secret", {"text": "Hi"}, secret=""),
    ]
    handler = SimpleRequestHandler(Dispatcher(), BOT, secret_token=SECRET)
    accepted = [case for case in cases if handler.verify_secret(*case["headers"].values(), BOT)]
    chat, upload = "7000000001", BufferedInputFile(b"bytes", "a")
    rows = [[KeyboardButton(text=label)] for label in ("Yes", "No")]
    keyboard = ReplyKeyboardMarkup(keyboard=rows, one_time_keyboard=True, resize_keyboard=True)
    url, updates = "https://chat.example/v1/channels/demo/shop", ["message", "edited_message", "message_reaction"]
    recording = {
        "callbacks": [{**case, "parsed": parse(case["body"])} for case in accepted],
        "rejected": [case for case in cases if case not in accepted],
        "requests": [
            call("text", methods.SendMessage(chat_id=chat, text="你好", reply_markup=ReplyKeyboardRemove())),
            call("choices", methods.SendMessage(chat_id=chat, text="OK?", reply_markup=keyboard)),
            call("image/png", methods.SendPhoto(chat_id=chat, photo=upload)),
            call("audio/ogg", methods.SendVoice(chat_id=chat, voice=upload)),
            call("audio/mpeg", methods.SendAudio(chat_id=chat, audio=upload)),
            call("video/mp4", methods.SendVideo(chat_id=chat, video=upload)),
            call("application/pdf", methods.SendDocument(chat_id=chat, document=upload)),
            call("check", methods.GetWebhookInfo()),
            call("connect", methods.SetWebhook(url=url, secret_token=SECRET, allowed_updates=updates)),
        ],
        "errors": [
            error(400, "Bad Request: message is too long"),
            error(401, "Unauthorized"),
            error(403, "Forbidden: bot was blocked by the user"),
            error(404, "Not Found"),
            error(429, "Too Many Requests: retry after 7", parameters={"retry_after": 7}),
            error(502, "Bad Gateway"),
        ],
    }
    write("telegram", recording)


main()
