"""An example Protobuf client: sends a visitor's message and prints the first reply.

    python chat.py HOST:PORT SITE TEXT

To generate `chat_pb2`, see "Protobuf frames" in docs/PROTOCOL.md.
A production client must also ping, reconnect and resend.
"""

import gzip
import json
import sys
import uuid
from collections import deque
from collections.abc import Iterator
from contextlib import contextmanager
from urllib.request import Request, urlopen

from everdesk.v1 import chat_pb2 as pb
from websockets.sync.client import ClientConnection, connect


class Chat:
    """Requests and events on one socket."""

    def __init__(self, socket: ClientConnection) -> None:
        self.socket = socket
        self.last_id = 0
        self.events: deque[pb.Event] = deque()

    def request(self, **verb: object) -> pb.ServerFrame:
        self.last_id += 1
        self.socket.send(pb.ClientFrame(id=self.last_id, **verb).SerializeToString())
        while (frame := self._receive()).id != self.last_id:
            pass
        return frame

    def send(self, session: bytes, **content: object) -> pb.Ack:
        return self.request(send=pb.SendRequest(session=session, cid=uuid.uuid4().hex, **content)).ack

    def next_event(self, kind: str) -> pb.Event:
        while True:
            while not self.events:
                self._receive()
            if (event := self.events.popleft()).HasField(kind):
                return event

    def _receive(self) -> pb.ServerFrame:
        data = self.socket.recv()
        frame = pb.ServerFrame.FromString(gzip.decompress(data) if data.startswith(b"\x1f\x8b") else data)
        if frame.HasField("error"):
            raise RuntimeError(f"{frame.error.code}: {frame.error.message}")
        if frame.HasField("event"):
            self.events.append(frame.event)
        return frame


@contextmanager
def open_chat(node: str, token: str) -> Iterator[Chat]:
    with connect(f"ws://{node}/v1/ws?compress=gzip", subprotocols=["everdesk.v1.protobuf"]) as socket:
        chat = Chat(socket)
        chat.request(hello=pb.HelloRequest(token=token, device=uuid.uuid4().hex))
        yield chat


def post(node: str, path: str, **body: str) -> dict[str, str]:
    request = Request(f"http://{node}{path}", json.dumps(body).encode(), {"Content-Type": "application/json"})
    with urlopen(request, timeout=10) as response:
        return json.load(response)


def ask(node: str, site: str, text: str) -> str:
    visitor = post(node, f"/v1/sites/{site}/visitors")
    with open_chat(node, visitor["token"]) as chat:
        chat.send(bytes.fromhex(visitor["session"]), text=text)
        return chat.next_event("message").message.text


if __name__ == "__main__":
    print(ask(*sys.argv[1:]) if len(sys.argv) == 4 else __doc__)
