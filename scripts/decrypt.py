#!/usr/bin/env python3
"""Decrypts a stopped node's data directory, an archive or a backup location.

Follows the format in docs/internals/encrypted-files.md, and needs the package `cryptography`.
Plain files are skipped. Exits with status 1 if a file cannot be decrypted.
"""

import argparse
import hashlib
import json
import os
import re
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import BinaryIO

from cryptography.exceptions import InvalidTag
from cryptography.hazmat.primitives.ciphers import Cipher, algorithms, modes
from cryptography.hazmat.primitives.hashes import SHA256
from cryptography.hazmat.primitives.kdf.hkdf import HKDF

MAGIC = b"EVENC1"
HEADER, PAGE, TAG = 48, 4096, 16
AES, SM4 = 1, 2


def hkdf(key: bytes, salt: bytes, info: str) -> bytes:
    return HKDF(SHA256(), 32, salt, info.encode()).derive(key)


def fingerprint(key: bytes) -> bytes:
    return hkdf(key, b"", "everdesk key id")[:8]


def master_keys(path: Path) -> list[bytes]:
    data = path.read_bytes()
    encoding = "utf-16" if data[:2] in (b"\xff\xfe", b"\xfe\xff") else "utf-8-sig"
    lines = [line.strip() for line in data.decode(encoding, "replace").splitlines()]
    keys = [line for line in lines if line and not line.startswith("#")]
    if not keys or not all(re.fullmatch("[0-9a-fA-F]{64}", key) for key in keys):
        raise ValueError(f"{path}: expected 64 hex digits on each line")
    return [bytes.fromhex(key) for key in keys]


def pages(file: BinaryIO) -> Iterator[bytes]:
    while len(page := file.read(PAGE + TAG)) == PAGE + TAG:
        yield page
    if len(page) < TAG:
        raise ValueError("the file is truncated")
    yield page


def records(file: BinaryIO) -> Iterator[bytes]:
    while len(prefix := file.read(4)) == 4:
        length = int.from_bytes(prefix[:2], "big")
        if length ^ int.from_bytes(prefix[2:], "big") != 0xFFFF:
            if any(prefix + file.read()):
                raise ValueError("a record's length is damaged")
            return
        record = file.read(length + TAG)
        if len(record) < length + TAG:
            return
        yield record


def decrypt(file: BinaryIO, path: Path, keys: dict[bytes, bytes]) -> Iterator[bytes]:
    """Yields the plaintext of `file`, whose `path` is relative to its location."""
    header = file.read(HEADER)
    # A data directory binds a file to its last name, and other locations to its whole path.
    for name in (path.name.encode(), path.as_posix().encode()):
        if hashlib.sha256(header[:40] + name).digest()[:8] == header[40:]:
            break
    else:
        raise ValueError("the header is damaged, or the file was renamed or moved")
    layout = {b"P": pages, b"R": records}.get(header[6:7])
    if layout is None or header[7] not in (AES, SM4):
        raise ValueError("unknown layout or cipher")
    if header[8:16] not in keys:
        raise ValueError(f"needs the key {header[8:16].hex()}")
    key = hkdf(keys[header[8:16]], header + name, "everdesk file")
    algorithm = algorithms.AES(key) if header[7] == AES else algorithms.SM4(key[:16])
    for number, part in enumerate(layout(file)):
        cipher = Cipher(algorithm, modes.GCM(number.to_bytes(12, "big"), part[-TAG:])).decryptor()
        try:
            yield cipher.update(part[:-TAG]) + cipher.finalize()
        except InvalidTag:
            raise ValueError(f"page or record {number} fails authentication") from None


def decrypt_all(masters: list[bytes], source: Path, output: Path) -> tuple[int, int]:
    """Returns the numbers of decrypted and failed files."""
    keys = {fingerprint(key): key for key in masters}
    paths = [path.relative_to(source) for path in source.rglob("*") if path.is_file()]
    done = failed = 0
    # The data keys come first, because the other files need them.
    for path in sorted(paths, key=lambda path: (path.parts[0] != "keys", path)):
        target = output / path
        try:
            with (source / path).open("rb") as file:
                if file.read(len(MAGIC)) != MAGIC:
                    continue
                file.seek(0)
                target.parent.mkdir(parents=True, exist_ok=True)
                with target.open("wb") as plain:
                    plain.writelines(decrypt(file, path, keys))
            if path.parts[0] == "keys":
                stored = json.loads(target.read_bytes())
                for entry in stored.get("keys", [stored]):
                    key = bytes.fromhex(entry["key"])
                    keys[fingerprint(key)] = key
            done += 1
        except (OSError, ValueError) as error:
            target.unlink(missing_ok=True)
            print(f"{path}: {error}", file=sys.stderr)
            failed += 1
    return done, failed


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("key_file", type=Path, help="master keys, one on each line")
    parser.add_argument("source", type=Path, help="data directory, archive or backup location")
    parser.add_argument("output", type=Path, help="new or empty folder for the plaintext, including the data keys")
    args = parser.parse_args()
    os.umask(0o077)
    try:
        if args.output.exists() and any(args.output.iterdir()):
            raise ValueError(f"{args.output} is not empty")
        done, failed = decrypt_all(master_keys(args.key_file), args.source, args.output)
    except (OSError, ValueError) as error:
        parser.error(str(error))
    if not done and not failed:
        parser.error(f"found no encrypted files in {args.source}")
    print(f"{done} decrypted, {failed} failed")
    sys.exit(1 if failed else 0)


if __name__ == "__main__":
    main()
