"""The format that the recordings of Feishu, Telegram, WhatsApp and the API channel share.

`callbacks` are the requests that the library accepted, with what it `parsed`, and `rejected` are those that it refused.
`requests` are the API calls that the library makes for a message. No script opens a connection.
"""

import json
import re
from pathlib import Path
from typing import Any

Json = dict[str, Any]

NOW_S = 1_790_000_000
# The key and the reference of the part that `channels::testing` builds.
KEY = "abcdef012345_5_0_0"
REFERENCE = f"abcdef01234500000000000000000007.{KEY}"


def callback(name: str, account: Json, headers: Json, body: str, method: str = "POST", query: str = "") -> Json:
    request = {"method": method, "query": query, "headers": headers, "body": body}
    return {"name": name, "account": account, **request, "now_ms": NOW_S * 1000}


def request(method: str, path: str, media: str, body: bytes) -> Json:
    """Describes an API call. A form becomes an object with the content of each field that is not empty."""
    if not media.startswith("multipart/"):
        return {"method": method, "path": path, "body": json.loads(body) if body else None}
    parts = body.decode().split("--" + media.split("boundary=")[1])[1:-1]
    fields = (part.removesuffix("\r\n").split("\r\n\r\n", 1) for part in parts)
    form = {re.findall(' name="(.*?)"', head)[0]: text for head, text in fields if text}
    return {"method": method, "path": path, "body": form}


def write(platform: str, recording: Json) -> None:
    """Writes one entry per line."""

    def lines(entries: list[Json]) -> str:
        return ",\n".join(f"    {json.dumps(entry, ensure_ascii=False)}" for entry in entries)

    text = ",\n".join(f'  "{name}": [\n{lines(entries)}\n  ]' for name, entries in recording.items())
    path = Path(__file__).resolve().parents[2] / "extensions/channels/recorded" / f"{platform}.json"
    path.write_text(f"{{\n{text}\n}}\n", encoding="utf-8")
