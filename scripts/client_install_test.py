"""Builds a new project that takes the Rust client from this repository's last commit, and chats over HTTPS.

The project follows client/README.md. Needs a node's binary in EVERDESK_BIN, OpenSSL and Cargo's registry.
"""

import json
import os
import re
import shutil
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from urllib.request import ProxyHandler, build_opener

REPOSITORY = Path(__file__).resolve().parent.parent
# The only crates of this repository that the client may pull in.
CLIENT_CRATES = {"everdesk-client", "proto", "end-to-end", "aeads"}
SERVER_LIBRARIES = re.compile("rocksdb|actix|openraft|tantivy")


def run(folder: Path, *command: str | Path) -> str:
    return subprocess.run(command, cwd=folder, stdout=subprocess.PIPE, text=True, check=True, timeout=1800).stdout


def create_project(project: Path) -> None:
    readme = (REPOSITORY / "client/README.md").read_text()
    dependencies = readme.split("```toml\n")[1].split("```")[0]
    commit = run(REPOSITORY, "git", "rev-parse", "HEAD").strip()
    dependencies = dependencies.replace("REPOSITORY_URL", REPOSITORY.as_uri()).replace("COMMIT", commit)
    (project / "Cargo.toml").write_text(f'[package]\nname = "shop"\nedition = "2024"\n\n{dependencies}')
    (project / "src").mkdir()
    shutil.copy(REPOSITORY / "client/examples/visitor.rs", project / "src/main.rs")
    shutil.copy(REPOSITORY / "rust-toolchain.toml", project)


def check_dependencies(project: Path) -> None:
    packages = json.loads(run(project, "cargo", "metadata", "--format-version=1", "--filter-platform=host-tuple"))
    sources = {package["name"]: package["source"] or "" for package in packages["packages"]}
    from_git = {name for name, source in sources.items() if source.startswith("git+")}
    assert from_git == CLIENT_CRATES, f"the client pulls in {sorted(from_git)}"
    libraries = [name for name in sources if SERVER_LIBRARIES.search(name)]
    assert not libraries, f"the client pulls in {libraries}"
    print(f"ok: {len(sources)} crates, and from this repository only {', '.join(sorted(from_git))}")


def create_certificates(folder: Path) -> None:
    def create(name: str, *flags: str) -> None:
        command = ["openssl", "req", "-x509", "-nodes", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256"]
        run(folder, *command, "-subj", f"/CN={name}", "-keyout", f"{name}.key", "-out", f"{name}.pem", *flags)

    create("ca")
    create("other-ca")
    extensions = ["-addext", "subjectAltName=IP:127.0.0.1", "-addext", "basicConstraints=CA:FALSE"]
    create("node", "-CA", "ca.pem", "-CAkey", "ca.key", *extensions)


def free_address() -> str:
    with socket.create_server(("127.0.0.1", 0)) as server:
        return f"127.0.0.1:{server.getsockname()[1]}"


def wait_until_ready(address: str) -> None:
    deadline = time.monotonic() + 60
    while time.monotonic() < deadline:
        with suppress(OSError), build_opener(ProxyHandler({})).open(f"http://{address}/v1/sites/demo/widget", None, 5):
            return
        time.sleep(0.2)
    raise TimeoutError("timed out waiting for the node")


@contextmanager
def running_node(folder: Path) -> Iterator[str]:
    """Yields the URL of the node's HTTPS listener."""
    http = free_address()
    https = free_address()
    command = [os.environ["EVERDESK_BIN"], "start", "--data-dir=data", "--shards=1"]
    command += [f"--listen={http}", f"--https-listen={https}", f"--peer-listen={free_address()}"]
    command += ["--admin-listen=127.0.0.1:0", "--redirect-listen=127.0.0.1:0"]
    command += ["--tls-cert=node.pem", "--tls-key=node.key"]
    log = folder / "node.log"
    with log.open("wb") as file, subprocess.Popen(command, cwd=folder, stdout=file, stderr=file) as process:
        try:
            wait_until_ready(http)
            yield f"https://{https}"
        except Exception:
            print(log.read_text(), file=sys.stderr)
            raise
        finally:
            process.kill()


def check_chat(project: Path, url: str) -> None:
    def chat(ca_file: str) -> subprocess.CompletedProcess[str]:
        command = [str(project / "target/debug/shop"), url, ca_file]
        return subprocess.run(command, cwd=project, capture_output=True, text=True, check=False, timeout=60)

    trusted = chat("ca.pem")
    assert trusted.stdout.startswith("stored as event"), trusted
    print(f"ok: a message to {url} was {trusted.stdout.strip()}")
    untrusted = chat("other-ca.pem")
    assert untrusted.returncode == 1 and "its issuer is not trusted" in untrusted.stderr, untrusted
    print("ok: the node is rejected with another CA")


def main() -> None:
    with tempfile.TemporaryDirectory(prefix="everdesk-client-") as folder:
        project = Path(folder)
        create_project(project)
        create_certificates(project)
        check_dependencies(project)
        run(project, "cargo", "build", "--quiet", "--target-dir=target", "--config=profile.dev.debug=false")
        with running_node(project) as url:
            check_chat(project, url)


if __name__ == "__main__":
    main()
