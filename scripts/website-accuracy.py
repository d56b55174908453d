#!/usr/bin/env python3
"""Builds a bot from each of several saved websites on a new node, and measures its answers.

See "Websites" in docs/reference/matching.md for the folder's format. The binary comes from EVERDESK_BIN.
"""

import argparse
import html
import json
import os
import re
import socket
import subprocess
import tempfile
import threading
import time
import urllib.parse
import urllib.request
from collections import Counter
from collections.abc import Callable
from functools import partial
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any

BINARY = os.environ.get("EVERDESK_BIN", "everdesk")
PASSWORD = "correct horse battery staple"
WAIT_SECONDS = 900
OPENER = urllib.request.build_opener(urllib.request.ProxyHandler({}))


class Website(SimpleHTTPRequestHandler):
    """Serves a site with a sitemap of all its pages, and plays an LLM that keeps its prompt and hands off."""

    prompt = ""

    def do_GET(self) -> None:
        if self.path != "/all-pages.xml":
            return super().do_GET()
        pages = (page.relative_to(self.directory).as_posix() for page in Path(self.directory).rglob("*.html"))
        urls = (f"<url><loc>http://{self.headers['host']}/{urllib.parse.quote(page)}</loc></url>" for page in pages)
        self.reply("application/xml", f"<urlset>{''.join(urls)}</urlset>")

    def do_POST(self) -> None:
        Website.prompt = json.loads(self.rfile.read(int(self.headers["content-length"])))["messages"][0]["content"]
        content = json.dumps({"action": "handoff", "sources": [], "upset": False, "text": ""})
        event = json.dumps({"choices": [{"delta": {"content": content}, "finish_reason": "stop"}]})
        self.reply("text/event-stream", f"data: {event}\n\ndata: [DONE]\n\n")

    def reply(self, content_type: str, body: str) -> None:
        self.send_response(200)
        self.send_header("content-type", content_type)
        self.end_headers()
        self.wfile.write(body.encode())

    def log_message(self, format: str, *args: object) -> None:
        pass


class Site:
    """A site on the node, with a source that reads one website."""

    def __init__(self, node: str, data: str, folder: Path) -> None:
        self.node, self.folder, self.token = node, folder, ""
        server = ThreadingHTTPServer(("127.0.0.1", 0), partial(Website, directory=str(folder)))
        threading.Thread(target=server.serve_forever, daemon=True).start()
        self.url = f"http://127.0.0.1:{server.server_port}"
        run = partial(subprocess.run, check=True, capture_output=True, text=True)
        run([BINARY, "site", "add", folder.name, "--data-dir", data])
        agent = ["--site", folder.name, "--name", "owner", "--password-stdin", "--data-dir", data]
        run([BINARY, "agent", "add", *agent], input=PASSWORD)
        login = {"site": folder.name, "name": "owner", "password": PASSWORD}
        owner = self.call("POST", "agents/login", login)["agent"]
        run([BINARY, "admin", "agents", "set-role", owner, "--role", "owner", "--data-dir", data])
        self.token = self.call("POST", "agents/login", login)["token"]
        self.call("PUT", "knowledge-sources/site", {"url": f"{self.url}/all-pages.xml"})

    def call(self, method: str, path: str, body: object = None) -> dict[str, Any]:
        headers = {"content-type": "application/json", "authorization": f"Bearer {self.token}"}
        data = None if body is None else json.dumps(body).encode()
        request = urllib.request.Request(f"{self.node}/v1/{path}", data, headers, method=method)
        with OPENER.open(request, timeout=WAIT_SECONDS) as response:
            return dict(json.load(response))

    def prepare(self, llm: str | None) -> None:
        wait_until(lambda: not self.call("GET", "knowledge-sources")["sources"][0]["running"])
        self.call("PUT", "connectors/llm", {"url": llm or f"{self.url}/v1", "model": "test"})
        self.call("PUT", "bots/plain", {})
        self.call("PUT", "bots/llm", {"llm": "llm", "threshold": 1, "answer_s": 300})
        wait_until(lambda: all(bot["model"]["state"] == "ready" for bot in self.call("GET", "bots")["bots"]))

    def judge(self, name: str, question: dict[str, Any]) -> tuple[bool, bool]:
        """Whether an entry answers the question, and whether all of its text is on a page that does."""
        entry = self.call("GET", f"knowledge/{urllib.parse.quote(name, safe='')}")
        page = urllib.parse.unquote(entry["source"]["page"].removeprefix(f"{self.url}/"))
        texts = [letters((self.folder / page).read_text(errors="replace"), is_html=True) for page in question["pages"]]
        lines = [letters(re.sub(r"^\d+\. ", "", line)) for line in entry["answer"].splitlines()]
        is_on_page = page in question["pages"] or any(all(line in text for line in lines) for text in texts)
        text = " ".join([*entry["questions"], entry["answer"]])
        return has_evidence(text, question) and (is_on_page or not question["product"]), is_on_page

    def count(self, question: dict[str, Any]) -> Counter[str]:
        result = self.call("POST", "bots/plain/test", {"text": question["question"]})
        is_right, is_on_page = self.judge(result["matches"][0]["entry"], question) if result["matches"] else (0, 0)
        is_sent = result["step"] == "knowledge" and bool(result["matches"])
        Website.prompt = ""
        self.call("POST", "bots/llm/test", {"text": question["question"]})
        sources = [json.loads(line)["text"] for line in Website.prompt.splitlines() if line.startswith('{"id"')]
        is_in_sources = any(has_evidence(text, question) for text in sources) if Website.prompt else is_right
        names_product = is_sent and bool(question["product"])
        return +Counter(
            covered=int(question["covered"]),
            first=int(is_right),
            in_sources=int(is_in_sources),
            sent=int(is_sent),
            sent_right=int(is_sent and is_right),
            sent_for_product=int(names_product),
            sent_other_page=int(names_product and not is_on_page),
        )


def letters(text: str, is_html: bool = False) -> str:
    """The letters and digits of a text, without its markup."""
    text = html.unescape(re.sub(r"<[^>]*>", "", text)) if is_html else re.sub(r"\]\([^)]*\)", "", text)
    return re.sub(r"[\W_]", "", text.lower())


def has_evidence(text: str, question: dict[str, Any]) -> bool:
    return any(letters(evidence) in letters(text) for evidence in question["evidence"])


def wait_until(is_done: Callable[[], bool]) -> None:
    deadline = time.monotonic() + WAIT_SECONDS
    while not is_done():
        if time.monotonic() > deadline:
            raise TimeoutError("the node did not finish in time")
        time.sleep(0.5)


def report(name: str, counts: Counter[str]) -> None:
    shares = [("first", "covered"), ("in_sources", "covered"), ("sent_right", "sent")]
    shares.append(("sent_other_page", "sent_for_product"))
    cells = (f"{part} {counts[part]}/{counts[of]} {counts[part] / max(counts[of], 1):.1%}" for part, of in shares)
    print(f"{name:15}", *(f"{cell:28}" for cell in cells), flush=True)


def measure(node: str, data: str, args: argparse.Namespace) -> None:
    names = [site["name"] for site in json.loads((args.sites / "sites.json").read_text()) if site["half"] == args.half]
    questions = [json.loads(line) for line in (args.sites / "questions.jsonl").read_text().splitlines()]
    total: Counter[str] = Counter()
    for site in [Site(node, data, args.sites / name) for name in names]:
        site.prepare(args.llm)
        own = [question for question in questions if question["site"] == site.folder.name]
        if args.llm:
            for question in own[:: args.every]:
                result = site.call("POST", "bots/llm/test", {"text": question["question"], "llm_decides": True})
                print(json.dumps(question | result, ensure_ascii=False), flush=True)
            continue
        counts = sum(map(site.count, own), Counter[str]())
        report(site.folder.name, counts)
        total += counts
    if total:
        report("all", total)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("sites", type=Path)
    parser.add_argument("--half", choices=["tune", "report"], default="report")
    parser.add_argument("--encoder", type=Path, help="the folder of an installed encoder")
    parser.add_argument("--llm", help="print the answers of the LLM at this loopback URL instead")
    parser.add_argument("--every", type=int, default=3, help="the LLM gets one of this many questions")
    args = parser.parse_args()
    with socket.create_server(("127.0.0.1", 0)) as free:
        address = f"127.0.0.1:{free.getsockname()[1]}"
    with tempfile.TemporaryDirectory() as data:
        ports = ["--listen", address, "--peer-listen", "127.0.0.1:0", "--admin-listen", "127.0.0.1:0"]
        command = [BINARY, "start", "--data-dir", data, "--shards", "2", "--webhook-allow", "127.0.0.1/32", *ports]
        node = subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        try:
            show = [BINARY, "admin", "cluster", "show", "--json", "--data-dir", data]
            wait_until(lambda: b'"ready":true' in subprocess.run(show, capture_output=True).stdout)
            if args.encoder:
                Path(data, "encoder").symlink_to(args.encoder.resolve())
            measure(f"http://{address}", data, args)
        finally:
            node.terminate()
            node.wait()


if __name__ == "__main__":
    main()
