"""Makes a node write every kind of encrypted file, and opens them with decrypt.py. Run it with decrypt-test.sh."""

import hmac
import json
import os
import random
import shutil
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any
from urllib.error import URLError
from urllib.request import Request, urlopen

from zstandard import ZstdCompressionDict, ZstdDecompressor

from decrypt import AES, MAGIC, PAGE, SM4, TAG, fingerprint, hkdf, master_keys

BINARY = os.environ["EVERDESK_BIN"]
REPOSITORY = Path(__file__).resolve().parent.parent
PASSWORD = "correct horse battery staple"
TEXT = b"Where is my zebra lamp?"
# Whole pages, so that the last page is empty.
ATTACHMENT = random.Random(1).randbytes(3 * PAGE)
TABLE_MAGIC = (0x88E241B785F4CFF7).to_bytes(8, "little")


def everdesk(*args: str | Path, stdin: bytes = b"") -> None:
    subprocess.run([BINARY, *args], input=stdin, stdout=subprocess.DEVNULL, check=True, timeout=60)


def wait_for(what: str, condition: Callable[[], object]) -> None:
    deadline = time.monotonic() + 60
    while time.monotonic() < deadline:
        with suppress(URLError):
            if condition():
                return
        time.sleep(0.2)
    raise TimeoutError(f"timed out waiting for {what}")


def free_address() -> str:
    with socket.create_server(("127.0.0.1", 0)) as server:
        return f"127.0.0.1:{server.getsockname()[1]}"


def read(folder: Path, pattern: str) -> list[bytes]:
    files = [path.read_bytes() for path in folder.glob(pattern)]
    assert files, f"no {pattern} in {folder}"
    return files


class Node:
    def __init__(self, root: Path, cipher: str) -> None:
        self.root, self.cipher = root, cipher
        self.key, self.data, self.archive = root / "master.key", root / "data", root / "archive"
        self.address, self.peer, self.token = free_address(), free_address(), ""
        everdesk("encryption", "keygen", self.key)
        self.archive.mkdir()
        (self.archive / "everdesk-archive").touch()

    @contextmanager
    def running(self) -> Iterator[None]:
        command = [BINARY, "start", f"--data-dir={self.data}", f"--archive={self.archive}", "--retention-day-s=2"]
        command += [f"--listen={self.address}", f"--peer-listen={self.peer}", "--admin-listen=127.0.0.1:0"]
        command += [f"--encryption-key-file={self.key}", f"--encryption-cipher={self.cipher}", "--shards=1"]
        log = self.root / "log"
        with log.open("wb") as file, subprocess.Popen(command, stdout=file, stderr=file) as process:
            try:
                wait_for("the node", lambda: urlopen(f"http://{self.address}/health/ready", timeout=5))
                yield
            except Exception:
                print(log.read_text(), file=sys.stderr)
                raise
            finally:
                process.terminate()
                try:
                    process.wait(60)
                finally:
                    process.kill()

    def api(self, method: str, route: str, body: dict[str, Any] | bytes | None = None) -> Any:
        data = json.dumps(body).encode() if isinstance(body, dict) else body
        headers = {"Authorization": f"Bearer {self.token}", "Content-Type": "application/json"}
        with urlopen(Request(f"http://{self.address}/v1/{route}", data, headers, method=method), timeout=30) as reply:
            return json.load(reply)

    def decrypt(self, source: Path, error: str = "") -> Path:
        """Runs decrypt.py, which must report `error`, or else open all encrypted files."""
        output = Path(tempfile.mkdtemp(dir=self.root))
        command = [sys.executable, REPOSITORY / "scripts/decrypt.py", self.key, source, output]
        result = subprocess.run(command, capture_output=True, text=True, check=False)
        assert result.returncode == (1 if error else 0) and error in result.stderr, result
        for path in source.rglob("*"):
            if not error and path.is_file() and (data := path.read_bytes()).startswith(MAGIC):
                assert data[7] == {"aes": AES, "sm4": SM4}[self.cipher], path
                assert (output / path.relative_to(source)).exists(), path
        return output


def chat(node: Node) -> None:
    everdesk("agent", "add", "--site=demo", "--name=ada", "--password-stdin", "--data-dir", node.data, stdin=PASSWORD.encode())
    everdesk("admin", "agents", "set-role", "ada", "--role=owner", "--data-dir", node.data)
    node.token = node.api("POST", "agents/login", {"site": "demo", "name": "ada", "password": PASSWORD})["token"]
    everdesk("chat", "--as=visitor", "--node", node.address, stdin=TEXT + b"\n")
    wait_for("the search index", lambda: node.api("GET", "search?q=zebra")["hits"])
    route = "conversations/" + node.api("GET", "search?q=zebra")["hits"][0]["session"]
    upload = node.api("POST", f"{route}/attachments?name=lamp.bin", ATTACHMENT)
    note = node.api("POST", f"{route}/events", {"note": {"text": "The manual", "attachments": [upload["id"]]}})
    node.api("POST", f"{route}/close", {"seen": note["seq"]})
    wait_for("the demo bot's model", lambda: node.api("GET", "bots") and any(node.data.glob("bots/*/*.model")))


def check_data(node: Node) -> None:
    with node.running():
        chat(node)
        # A clean stop empties RocksDB's log, so copy it now.
        copy = Path(tempfile.mkdtemp(dir=node.root))
        for path in (*node.data.glob("db/*.log"), node.data / "keys"):
            shutil.copy(path, copy)
    assert any(TEXT in log for log in read(node.decrypt(copy), "*.log"))

    plain = node.decrypt(node.data)
    assert json.loads((plain / "keys").read_bytes())["keys"][0]["cipher"] == node.cipher
    assert b"everdesk cluster" in (plain / "tls").read_bytes()
    assert any(b"leveldb.BytewiseComparator" in manifest for manifest in read(plain, "db/MANIFEST-*"))
    assert all("segments" in json.loads(meta) for meta in read(plain, "search/*/meta.json"))
    assert all(b"index_format_version" in terms for terms in read(plain, "search/*/*.term"))
    assert all(model.startswith(b"EVERDESK-MODEL\n") for model in read(plain, "bots/*/*.model"))

    with node.running():
        wait_for("a table", lambda: any(node.data.glob("db/*.sst")))
    plain = node.decrypt(node.data)
    assert all(table.endswith(TABLE_MAGIC) for table in read(plain, "db/*.sst"))


def check_backup(node: Node) -> None:
    backup = node.root / "backup"
    everdesk("backup", "create", backup, "--data-dir", node.data)
    [master] = master_keys(node.key)
    paths = node.decrypt(backup).glob("chunks/*/*.zst")
    chunks = {path.stem: ZstdDecompressor().decompress(path.read_bytes()) for path in paths}
    assert any(TEXT in rows for rows in chunks.values())
    for name, rows in chunks.items():
        assert name == hmac.digest(hkdf(master, b"", "everdesk chunk name"), rows, "sha256").hex()

    manifest = json.loads(read(backup, "manifests/*.json")[0])["manifest"]
    assert {chunk["name"] for group in manifest["groups"] for chunk in group["chunks"]} == set(chunks)
    encryption = manifest.pop("encryption")
    compact = json.dumps(manifest, separators=(",", ":"), ensure_ascii=False).encode()
    assert encryption["master_key"] == fingerprint(master).hex()
    assert encryption["hmac"] == hmac.digest(hkdf(master, b"", "everdesk manifest"), compact, "sha256").hex()


def check_archive(node: Node) -> None:
    node.api("PUT", "settings", {"archive_after_days": 1, "archive_files_after_hours": 0})
    attempt = "[0-9a-f]" * 16
    events, files = f"*/*/*/1-*-{attempt}", f"*/*/*/file-*-{attempt}"
    wait_for("the archive", lambda: any(node.archive.glob(events)) and any(node.archive.glob(files)))
    plain = node.decrypt(node.archive)
    dictionary = ZstdCompressionDict((REPOSITORY / "node/backup/src/archive/chats.zdict").read_bytes())
    assert TEXT in ZstdDecompressor(dictionary).decompress(read(plain, events)[0])
    assert read(plain, files) == [ATTACHMENT]


def check_damage(node: Node) -> None:
    [path] = node.archive.glob("*/*/*/file-*")
    intact = path.read_bytes()
    path.write_bytes(intact[:-1] + bytes([intact[-1] ^ 1]))
    assert not any(node.decrypt(node.archive, "fails authentication").rglob("file-*"))
    path.write_bytes(intact[:-TAG])
    node.decrypt(node.archive, "truncated")
    path.rename(path.with_name("other")).write_bytes(intact)
    node.decrypt(node.archive, "renamed")
    node.key.write_text("01" * 32)
    node.decrypt(node.archive, "needs the key")


def main() -> None:
    for cipher in ("aes", "sm4"):
        with tempfile.TemporaryDirectory() as root:
            node = Node(Path(root), cipher)
            check_data(node)
            with node.running():
                check_backup(node)
                check_archive(node)
            check_damage(node)
        print(f"{cipher}: ok")


if __name__ == "__main__":
    main()
