"""Records how pywa verifies and parses WhatsApp's webhooks, builds API calls and classifies errors."""

import hmac
import json
from collections.abc import Callable
from typing import Any

import httpx
from pywa import WhatsApp, errors, types
from pywa.types import templates as parts
from recording import NOW_S, REFERENCE, Json, callback, request, write

ACCOUNT = {"phone_number_id": "1001", "access_token": "test-access", "app_secret": "test-secret", "verify_token": "test-verify"}
USER_ID, WA_ID = "BR.1234567890", "551187654321"
CONTACT = {"profile": {"name": "Mia"}, "wa_id": WA_ID, "user_id": USER_ID}
calls: list[Json] = []
updates: list[Any] = []


def respond(sent: httpx.Request) -> httpx.Response:
    calls.append(request(sent.method, sent.url.raw_path.decode(), sent.headers.get("content-type", ""), sent.read()))
    contacts = [{"input": WA_ID, "wa_id": WA_ID}]
    return httpx.Response(200, json={"id": "900", "contacts": contacts, "messages": [{"id": "wamid.out"}]})


CLIENT = WhatsApp(
    phone_id=ACCOUNT["phone_number_id"],
    token=ACCOUNT["access_token"],
    app_secret=ACCOUNT["app_secret"],
    verify_token=ACCOUNT["verify_token"],
    server=None,
    session=httpx.Client(transport=httpx.MockTransport(respond)),
)
for event in ("message", "callback_button", "callback_selection", "message_status", "edited_message", "deleted_message", "outgoing_message"):
    getattr(CLIENT, f"on_{event}")()(lambda _, update: updates.append(update))


def webhook(name: str, field: str, item: Json, contact: Json = CONTACT, secret: str = ACCOUNT["app_secret"]) -> Json:
    metadata = {"display_phone_number": "15550100", "phone_number_id": ACCOUNT["phone_number_id"]}
    items = [{"id": f"wamid.{name}", "timestamp": str(NOW_S), **item}]
    value = {"messaging_product": "whatsapp", "metadata": metadata, "contacts": [contact], field: items}
    change = {"field": "smb_message_echoes" if field == "message_echoes" else "messages", "value": value}
    body = json.dumps({"object": "whatsapp_business_account", "entry": [{"id": "2002", "changes": [change]}]})
    signature = hmac.new(secret.encode(), body.encode(), "sha256").hexdigest()
    return callback(name, ACCOUNT, {"x-hub-signature-256": f"sha256={signature}"}, body)


def message(name: str, kind: str, content: Any, **options: Any) -> Json:
    item = {"from": WA_ID, "from_user_id": USER_ID, "type": kind, kind: content}
    if kind == "interactive":
        item["context"] = {"from": "15550100", "id": "wamid.out"}
    return webhook(name, "messages", item, **options)


def status(name: str, **fields: Any) -> Json:
    item = {"status": name, "recipient_id": WA_ID, "recipient_user_id": USER_ID, "biz_opaque_callback_data": REFERENCE}
    return webhook(name, "statuses", {**item, **fields})


def challenge(name: str, token: str) -> Json:
    return callback(name, ACCOUNT, {}, "", "GET", f"hub.mode=subscribe&hub.challenge=4711&hub.verify_token={token}")


def is_accepted(case: Json) -> bool:
    if case["method"] == "GET":
        query = httpx.QueryParams(case["query"])
        return CLIENT.webhook_challenge_handler(query["hub.verify_token"], query["hub.challenge"]) == ("4711", 200)
    return CLIENT.webhook_update_validator(case["body"].encode(), case["headers"].get("x-hub-signature-256")) is None


def parse(case: Json) -> Json | None:
    """What pywa finds in the updates that must be stored."""
    if case["method"] == "GET":
        return None
    CLIENT.webhook_update_handler(case["body"].encode())
    update = updates.pop()
    found = {"id": update.id, "user": update.from_user.bsuid, "at_ms": int(update.timestamp.timestamp()) * 1000}
    match update:
        case types.MessageStatus():
            return None if update.status == "sent" else {**found, "status": update.status.value}
        case types.CallbackButton() | types.CallbackSelection():
            return {**found, "text": update.title}
        case types.EditedMessage():
            return {**found, "of": update.original_message_id, "text": update.message.text}
        case types.DeletedMessage():
            return {**found, "of": update.original_message_id}
    if update.type in ("text", "image", "audio", "document"):
        text, files = update.text or update.caption or "", [update.media.id] if update.media else []
        return {**found, "name": update.from_user.name, "text": text, "files": files}
    return None if update.type == "reaction" else found


def sent(name: str, send: Callable[..., Any], *arguments: Any, **options: Any) -> Json:
    calls.clear()
    send(*arguments, tracker=REFERENCE, **options)
    body = calls[-1]["body"]
    # pywa sends these optional fields even when they have their default value.
    content = body[body["type"]]
    for owner in (content, *content.get("action", {}).get("sections", [])):
        for field in ("preview_url", "title", "voice"):
            if not owner.get(field, True):
                del owner[field]
    return {"name": name, "calls": list(calls)}


def template_recordings() -> tuple[list[Json], list[Json]]:
    """Two templates as pywa defines them, and the calls that list and send them."""
    english, link = parts.TemplateLanguage.ENGLISH_US, "https://shop.example/a.png"
    header, body = parts.HeaderText("Order {{1}}", "1"), parts.BodyText("{{2}} for {{1}}, dear {{1}}.", "a", "b")
    track = parts.URLButton(text="Track", url="https://shop.example/{{1}}", example="1")
    buttons = parts.Buttons(buttons=[parts.QuickReplyButton(text="Thanks"), track])
    shipped = parts.Template(name="shipped", language=english, category=parts.TemplateCategory.UTILITY, components=[header, body, buttons])
    named = parts.BodyText("Hi {{name}}", name="a")
    reminder = parts.Template(name="reminder", language=english, category=parts.TemplateCategory.MARKETING, components=[named])
    defined = [json.loads(template.to_json()) for template in (shipped, reminder)]
    # pywa would have to upload an example of the image.
    defined[1]["components"].insert(0, {"type": "HEADER", "format": "IMAGE"})
    values = {
        "shipped": [header.params("42"), body.params("Mia", "Note: {{1}}"), track.params(url_variable="x7", index=1)],
        "reminder": [parts.HeaderImage.params(image=link), named.params(name="Mia")],
    }
    requests = [sent(name, CLIENT.send_template, WA_ID, name, english, params) for name, params in values.items()]
    for component in (one for entry in requests for one in entry["calls"][-1]["body"]["template"]["components"]):
        # pywa writes these in capitals, and Meta's reference does not.
        component.update({field: component[field].lower() for field in ("type", "sub_type") if field in component})
    calls.clear()
    for page in ({"limit": 100}, {"limit": 100, "after": "QV=="}):
        fields = ("name", "language", "category", "components")
        CLIENT.api.get_templates("2002", fields, {"status": "APPROVED", "name": "e"}, pagination=page)
    return defined, [*requests, {"name": "list templates", "calls": list(calls)}]


def error(code: int) -> Json:
    kind = type(errors.WhatsAppError.from_dict({"code": code, "message": "m"}))
    return {"code": code, "class": kind.__name__, "group": kind.__mro__[1].__name__}


def main() -> None:
    def media(media_type: str, **fields: Any) -> Json:
        return {"id": "800", "mime_type": media_type, "sha256": "00", "url": "http://127.0.0.1:9/expired", **fields}

    hello = {"type": "text", "text": {"body": "Hello"}}
    text = message("text", "text", {"body": "Olá 😀"})
    closed = {"code": 131047, "title": "Re-engagement", "message": "Re-engagement", "error_data": {"details": "24 hours"}}
    cases = [
        text,
        message("image", "image", media("image/jpeg", caption="Look")),
        message("voice", "audio", media("audio/ogg; codecs=opus", voice=True)),
        message("document", "document", media("application/pdf", filename="a.pdf")),
        message("sticker", "sticker", media("image/webp", animated=False)),
        message("location", "location", {"latitude": 52.52, "longitude": 13.405, "name": "Shop"}),
        message("contacts", "contacts", [{"name": {"formatted_name": "Bo"}, "phones": [{"phone": "+15550101"}]}]),
        message("reaction", "reaction", {"message_id": "wamid.out", "emoji": "👍"}),
        message("button", "interactive", {"type": "button_reply", "button_reply": {"id": "1", "title": "Yes"}}),
        message("row", "interactive", {"type": "list_reply", "list_reply": {"id": "4", "title": "D"}}),
        message("edit", "edit", {"original_message_id": "wamid.text", "message": hello}),
        message("revoke", "revoke", {"original_message_id": "wamid.text"}),
        webhook("no number", "messages", {"from_user_id": USER_ID, **hello}, {"profile": {"name": "Mia"}, "user_id": USER_ID}),
        webhook("echo", "message_echoes", {"from": "15550100", "to": WA_ID, "to_user_id": USER_ID, **hello}),
        *map(status, ("sent", "delivered", "read")),
        status("failed", errors=[closed]),
        challenge("challenge", ACCOUNT["verify_token"]),
        challenge("wrong token", "other"),
        message("other secret", "text", {"body": "Hi"}, secret="other"),
        {**text, "name": "changed body", "body": text["body"] + " "},
        {**text, "name": "unsigned", "headers": {}},
    ]
    accepted = [case for case in cases if is_accepted(case)]
    buttons = [types.Button(title, str(number)) for number, title in enumerate(("Yes", "No"), 1)]
    rows = [types.SectionRow(title, str(number)) for number, title in enumerate("ABCD", 1)]
    templates, template_requests = template_recordings()
    recording = {
        "templates": templates,
        "callbacks": [{**case, "parsed": parse(case)} for case in accepted],
        "rejected": [case for case in cases if case not in accepted],
        "requests": [
            sent("text", CLIENT.send_message, USER_ID, "Olá"),
            sent("text to a number", CLIENT.send_message, WA_ID, "Olá"),
            sent("buttons", CLIENT.send_message, USER_ID, "OK?", buttons=buttons),
            sent("list", CLIENT.send_message, USER_ID, "Which?", buttons=types.SectionList("Options", [types.Section("", rows)])),
            sent("template", CLIENT.send_template, USER_ID, "follow_up", types.templates.TemplateLanguage.ENGLISH_US),
            *template_requests,
            sent("image/png", CLIENT.send_image, USER_ID, b"bytes", mime_type="image/png"),
            sent("caption", CLIENT.send_image, USER_ID, b"bytes", caption="A map", mime_type="image/png"),
            sent("audio/ogg", CLIENT.send_audio, USER_ID, b"bytes", mime_type="audio/ogg"),
            sent("video/mp4", CLIENT.send_video, USER_ID, b"bytes", mime_type="video/mp4"),
            sent("application/pdf", CLIENT.send_document, USER_ID, b"bytes", filename="a", mime_type="application/pdf"),
        ],
        "errors": [error(code) for code in (0, 3, 10, 190, 200, 4, 80007, 130429, 131048, 131056, 131026, 131047, 131051, 131009)],
    }
    write("whatsapp", recording)


main()
