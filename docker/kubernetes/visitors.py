"""Visitors who keep writing while pods come and go, and the check of what the cluster stored.

They use long polling (docs/PROTOCOL.md), which needs only the standard library.
Invariant: a visitor's history is its messages 1, 2, 3 and so on, each once, with the `seq` of its acknowledgment.
"""

import http.client
import json
import logging
import random
import threading
import time
import uuid
from urllib.request import Request, urlopen

import release
from release import Json

VISITOR_COUNT = 24
# Several messages are in flight at once, so that a failover could reorder them. The pace is below the rate limit.
BATCH_SIZE = 3
BATCH_PAUSE_S = 2
# A deleted pod's address does not refuse connections, so a visitor notices it only by this timeout.
WRITE_TIMEOUT_S = 3
READ_TIMEOUT_S = 60
RETRY_PAUSE_S = 0.3


class RefusedError(Exception):
    """The node returned an error frame, or closed the connection."""


RETRYABLE = (OSError, http.client.HTTPException, RefusedError)


def call(method: str, url: str, timeout_s: float, body: str | None = None) -> Json:
    request = Request(url, body.encode() if body else None, {"Content-Type": "application/json"}, method=method)
    with urlopen(request, timeout=timeout_s) as response:
        parsed: Json = json.loads(response.read() or "{}")
    return parsed


class Connection:
    def __init__(self, address: str, token: str, device: str, timeout_s: float) -> None:
        self.timeout_s = timeout_s
        base = f"http://{address}/v1/poll"
        self.url = f"{base}/{call('POST', base, timeout_s)['connection']}"
        self.post_count = 0
        self.last_id = 0
        self.cursor = 0
        self.request([{"hello": {"token": token, "device": device}}])

    def request(self, verbs: list[Json]) -> list[Json]:
        """Sends the requests together, and returns their responses in the same order."""
        ids = range(self.last_id + 1, self.last_id + 1 + len(verbs))
        self.last_id = ids[-1]
        self.post_count += 1
        lines = [json.dumps({"id": number, **verb}) for number, verb in zip(ids, verbs, strict=True)]
        call("POST", f"{self.url}?n={self.post_count}", self.timeout_s, "\n".join(lines))
        responses: dict[int, Json] = {}
        while len(responses) < len(verbs):
            page = call("GET", f"{self.url}?after={self.cursor}", self.timeout_s)
            self.cursor = page["next"]
            responses |= {frame["id"]: frame for frame in page["frames"] if frame.get("id") in ids}
            errors = [frame for frame in page["frames"] if "error" in frame]
            if errors or "closed" in page:
                raise RefusedError(errors or page["closed"])
        return [responses[number] for number in ids]


class Visitor:
    def __init__(self, address: str, site: str) -> None:
        created = call("POST", f"http://{address}/v1/sites/{site}/visitors", READ_TIMEOUT_S, "{}")
        self.session: str = created["session"]
        self.token: str = created["token"]
        self.device = uuid.uuid4().hex
        self.address = address
        self.connection: Connection | None = None
        # The `seq` of message 1, 2, 3 and so on.
        self.acknowledged: list[int] = []

    def send_batch(self, addresses: list[str]) -> None:
        """Sends the next messages. After a failure, the next call sends the same ones through a new connection."""
        first = len(self.acknowledged) + 1
        sends = [
            {"send": {"session": self.session, "cid": f"c{number}", "n": number, "text": f"message {number}"}}
            for number in range(first, first + BATCH_SIZE)
        ]
        if not self.connection:
            self.address = random.choice(addresses)
        connection = self.connection or Connection(self.address, self.token, self.device, WRITE_TIMEOUT_S)
        self.connection = None
        self.acknowledged += [response["ack"]["seq"] for response in connection.request(sends)]
        self.connection = connection

    def read_messages(self, address: str) -> list[Json]:
        connection = Connection(address, self.token, uuid.uuid4().hex, READ_TIMEOUT_S)
        events: list[Json] = []
        while True:
            after = events[-1]["seq"] if events else 0
            (response,) = connection.request([{"history": {"session": self.session, "after": after, "limit": 200}}])
            if not response["history"]["events"]:
                return [event for event in events if event["kind"] == "message" and event["from"]["kind"] == "visitor"]
            events += response["history"]["events"]

    def check_history(self, address: str, required_count: int) -> int:
        """Checks that at least the first `required_count` messages are stored. Returns the number stored."""
        messages = self.read_messages(address)
        where = f"session {self.session} at {address}"
        for number, message in enumerate(messages, 1):
            assert message["text"] == f"message {number}", f"{where}: message {number} is {message}"
        assert len(messages) >= required_count, f"{where}: {len(messages)} of {required_count} messages are stored"
        for message, seq in zip(messages, self.acknowledged, strict=False):
            assert message["seq"] == seq, f"{where}: {message} was acknowledged with seq {seq}"
        return len(messages)


class Visitors:
    def __init__(self, site: str) -> None:
        self.addresses = release.ready_addresses()
        self.visitors = [Visitor(self.addresses[0], site) for _ in range(VISITOR_COUNT)]
        self.stopping = threading.Event()
        self.threads: list[threading.Thread] = []
        self.waits_s: list[float] = []

    def start(self) -> None:
        self.stopping.clear()
        self.threads = [threading.Thread(target=self.write, args=[one], daemon=True) for one in self.visitors]
        self.threads.append(threading.Thread(target=self.watch_endpoints, daemon=True))
        for thread in self.threads:
            thread.start()

    def stop(self) -> None:
        self.stopping.set()
        for thread in self.threads:
            thread.join()

    def counts(self) -> list[int]:
        return [len(visitor.acknowledged) for visitor in self.visitors]

    def check(self) -> None:
        """Checks that every visitor can still write, and that every ready pod returns all acknowledged messages."""
        before = self.counts()
        release.wait_for(
            "an acknowledgment for every visitor",
            lambda: all(now > then for now, then in zip(self.counts(), before, strict=True)),
        )
        for address in release.ready_addresses():
            for visitor, count in zip(self.visitors, self.counts(), strict=True):
                visitor.check_history(address, count)

    def check_restored(self, required_counts: list[int]) -> None:
        """Checks the messages from before the backup, and lets each visitor continue after its last restored one."""
        address = release.ready_addresses()[0]
        for visitor, count in zip(self.visitors, required_counts, strict=True):
            del visitor.acknowledged[visitor.check_history(address, count) :]

    def take_longest_wait_s(self) -> float:
        """Returns the longest time from a send to its acknowledgment since the last call."""
        waits_s, self.waits_s = self.waits_s, []
        return max(waits_s, default=0)

    def write(self, visitor: Visitor) -> None:
        while not self.stopping.wait(BATCH_PAUSE_S * random.uniform(0.9, 1.1)):
            started = time.monotonic()
            while not self.try_to_send(visitor):
                if self.stopping.wait(RETRY_PAUSE_S):
                    return
            self.waits_s.append(time.monotonic() - started)

    def try_to_send(self, visitor: Visitor) -> bool:
        try:
            visitor.send_batch(self.addresses)
        except RETRYABLE as error:
            logging.info("%s through %s: %r", visitor.session, visitor.address, error)
            return False
        return True

    def watch_endpoints(self) -> None:
        """Does the work of a load balancer, because the cluster has no kube-proxy."""
        while not self.stopping.wait(2):
            self.addresses = release.ready_addresses() or self.addresses
