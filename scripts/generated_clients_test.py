"""Validates a new node's OpenAPI documents, and runs the samples of docs/guides/generated-clients.md against it.

The node's binary comes from EVERDESK_BIN, and the Python tools are installed in EVERDESK_CACHE. Maven downloads the
Java client's libraries, unless JAVA_JARS names a folder that has them. Arguments select languages: ts, python or java.
"""

import json
import os
import re
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any
from urllib.request import ProxyHandler, Request, build_opener

GUIDE = Path(__file__).resolve().parent.parent / "docs/guides/generated-clients.md"
VENV = Path(os.environ["EVERDESK_CACHE"], "tools/venv-clients")
PYTHON_TOOLS = "openapi-generator-cli==7.26.0 openapi-spec-validator==0.9.0"
# The guide pins the generator and TypeScript, because the generator crashes with TypeScript 7 (hey-api/hey-api#4235).
NODE_TOOLS = "tsx@4.23.18 @types/node@20"
PASSWORD = "correct horse battery staple"
RECEIPT = b"%PDF-1.4\n" + bytes(range(256)) * 1024
TS_OPTIONS = "--noEmit --strict --skipLibCheck --target es2022 --module esnext --moduleResolution bundler"

# For each language: the sample's file, the commands before the guide's own, and those that run the sample.
LANGUAGES = {
    "ts": (
        "sample.ts",
        f"npm init --yes; npm pkg set type=module; npm install {NODE_TOOLS}",
        f"npx tsc {TS_OPTIONS} sample.ts; npx tsx sample.ts",
    ),
    "python": ("sample.py", "", "python sample.py"),
    "java": (
        "Sample.java",
        "",
        """
        [ -n "${JAVA_JARS:-}" ] || mvn -q -f everdesk dependency:copy-dependencies -DoutputDirectory="$PWD/jars" >&2
        jars="${JAVA_JARS:-jars}/*"
        javac -nowarn -cp "$jars" -d classes Sample.java $(find everdesk/src/main/java -name '*.java')
        java -cp "$jars:classes" Sample
        """,
    ),
}


def shell(folder: Path, commands: str) -> str:
    command = ["bash", "-euo", "pipefail", "-c", commands]
    result = subprocess.run(command, cwd=folder, capture_output=True, text=True, timeout=1800)
    assert result.returncode == 0, f"{commands}\n{result.stdout[-4000:]}\n{result.stderr[-4000:]}"
    return result.stdout


def fetch(path: str, method: str = "GET", body: object = None) -> bytes:
    headers = {"content-type": "application/json", "authorization": f"Bearer {os.environ.get('EVERDESK_KEY', '')}"}
    data = None if body is None else json.dumps(body).encode()
    request = Request(os.environ["EVERDESK_URL"] + path, data, headers, method=method)
    with build_opener(ProxyHandler({})).open(request, timeout=60) as response:
        return bytes(response.read())


def call(path: str, method: str = "GET", body: object = None) -> dict[str, Any]:
    return dict(json.loads(fetch(f"/v1/{path}", method, body)))


def free_address() -> str:
    with socket.create_server(("127.0.0.1", 0)) as server:
        return f"127.0.0.1:{server.getsockname()[1]}"


def wait_until_ready() -> None:
    deadline = time.monotonic() + 60
    while time.monotonic() < deadline:
        with suppress(OSError):
            call("sites/demo")
            return
        time.sleep(0.2)
    raise TimeoutError("timed out waiting for the node")


@contextmanager
def running_node(folder: Path) -> Iterator[None]:
    address = free_address()
    admin = free_address()
    os.environ.update(EVERDESK_URL=f"http://{address}", ADMIN_URL=f"http://{admin}")
    command = [os.environ["EVERDESK_BIN"], "start", "--data-dir=data", "--shards=1", f"--listen={address}"]
    command += ["--peer-listen=127.0.0.1:0", f"--admin-listen={admin}"]
    # Tickets need a way to reply. No email is sent.
    command += [f"--smtp-url=smtp-plain://{free_address()}", "--mail-from=chat@shop.example"]
    with subprocess.Popen(command, cwd=folder, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as process:
        try:
            wait_until_ready()
            yield
        finally:
            process.kill()


def prepare_site(folder: Path) -> None:
    add_agent = '"$EVERDESK_BIN" agent add --site demo --name ada --password-stdin --data-dir data'
    shell(folder, f"printf %s '{PASSWORD}' | {add_agent}")
    login = call("agents/login", "POST", {"site": "demo", "name": "ada", "password": PASSWORD})
    shell(folder, f'"$EVERDESK_BIN" admin agents set-role {login["agent"]} --role owner --data-dir data')
    os.environ["EVERDESK_KEY"] = login["token"]
    call("channel-accounts/support", "PUT", {"platform": "email", "fields": {"address": "help@shop.example"}})
    key = call("keys", "POST", {"name": "samples", "scopes": ["conversations:read", "conversations:write"]})
    os.environ["EVERDESK_KEY"] = key["key"]


def check_sample(folder: Path, language: str) -> None:
    file, install, run = LANGUAGES[language]
    blocks = re.search(rf"```sh\n([^`]*)```\n\n```{language}\n(.*?)```", GUIDE.read_text(), re.DOTALL)
    assert blocks, f"the guide has no {language} sample"
    folder.mkdir()
    (folder / file).write_text(blocks[2])
    (folder / "receipt.pdf").write_bytes(RECEIPT)
    shell(folder, f"{install}\n{blocks[1]}")
    printed = shell(folder, run)
    session = printed.split()[0]
    event = call(f"conversations/{session}/events")["events"][0]
    assert printed == f"{session} {event['ts']} It arrived like this.\n{len(RECEIPT)}\n", printed
    assert fetch(event["attachments"][0]["url"]) == RECEIPT
    print(f"ok: the {language} client created a ticket with a file, read its events and uploaded a file", flush=True)


def main() -> None:
    with tempfile.TemporaryDirectory(prefix="everdesk-clients-") as name, running_node(Path(name)):
        folder = Path(name)
        prepare_site(folder)
        os.environ["PATH"] = f"{VENV}/bin:{os.environ['PATH']}"
        shell(folder, f"[ -d '{VENV}' ] || python3 -m venv '{VENV}'; '{VENV}/bin/pip' install {PYTHON_TOOLS}")
        shell(folder, 'curl -sSf "$EVERDESK_URL/v1/openapi.json" | openapi-spec-validator -')
        shell(folder, 'curl -sSf "$ADMIN_URL/openapi.json" | openapi-spec-validator -')
        print("ok: both documents are valid", flush=True)
        for language in sys.argv[1:] or LANGUAGES:
            check_sample(folder / language, language)


if __name__ == "__main__":
    main()
