"""Tests the code that protoc generates against a real node. Run it with `make protobuf-test`."""

import os
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from chat import ask, open_chat, pb, post

GOLDEN = Path(__file__).resolve().parents[2] / "proto/golden/protobuf.txt"


class GeneratedClient(unittest.TestCase):
    def test_reads_every_field_of_the_golden_frames(self) -> None:
        lines = GOLDEN.read_text().splitlines()
        self.assertGreater(len(lines), 100)
        for name, digits in (line.split(": ") for line in lines):
            sender, kind, *_ = name.split("-")
            frame = (pb.ClientFrame if sender == "client" else pb.ServerFrame).FromString(bytes.fromhex(digits))
            frame.DiscardUnknownFields()
            self.assertTrue(frame.HasField(kind), name)
            self.assertEqual(frame.ByteSize(), len(digits) // 2, name)

    def test_a_visitor_chats_with_an_agent(self) -> None:
        node = os.environ["NODE"]
        login = post(node, "/v1/agents/login", site="demo", name="ada", password=os.environ["PASSWORD"])
        # The answer is long enough for the history to be compressed.
        question, answer = "我的包裹在哪里? 📦", "It ships today." * 100
        with open_chat(node, login["token"]) as agent, ThreadPoolExecutor() as threads:
            reply = threads.submit(ask, node, "demo", question)
            event = agent.next_event("message")
            agent.send(event.session, text=answer, reply_to=event.seq)
            self.assertEqual(reply.result(), answer)
            agent.send(event.session, action=pb.Action(react=pb.Action.React(of=event.seq, emoji="👍")))
            events = agent.request(history=pb.HistoryRequest(session=event.session)).history.events
            self.assertEqual([each.message.text for each in events if each.HasField("message")], [question, answer])
            self.assertTrue(events[-1].action.react.on)
            with self.assertRaisesRegex(RuntimeError, "too_large"):
                agent.send(event.session, text="x" * 20_000)
