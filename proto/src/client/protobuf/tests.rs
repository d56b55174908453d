//! Tests that Protobuf frames keep their bytes, and are accepted and refused as their JSON forms are.

use super::wire::client_frame::Verb as WireVerb;
use super::*;
use crate::client::golden_tests::goldens;
use crate::client::limits::*;
use crate::client::{self, Act, Content};
use crate::ids::{AgentId, AttachmentId, SessionId};

const GOLDEN: &str = "golden/protobuf.txt";

#[test]
fn every_golden_frame_means_the_same_in_protobuf() {
    let recorded = std::fs::read_to_string(GOLDEN).unwrap();
    let mut missing = String::new();
    for (name, json) in goldens() {
        let bytes = if name.starts_with("client-") {
            let bytes = client::parse(json.as_bytes()).unwrap().to_protobuf();
            assert_eq!(parse(&bytes).unwrap().to_json(), json);
            bytes
        } else if name.starts_with("server-") {
            let bytes = serde_json::from_str::<ServerFrame<'_>>(&json).unwrap().to_protobuf();
            assert_eq!(parse_reply(&bytes).unwrap().to_json(), json);
            bytes
        } else {
            continue;
        };
        let line = format!("{name}: {}\n", hex::encode(bytes));
        if !recorded.contains(&line) {
            missing.push_str(&line);
        }
    }
    assert!(missing.is_empty(), "add new frames to {GOLDEN}, but do not change its lines:\n{missing}");
}

fn send(cid: &'static str, content: Content<'static>) -> Verb<'static> {
    Verb::Send(client::Send { session: SessionId(1), cid: cid.into(), content, n: None })
}

#[test]
fn both_formats_refuse_a_frame_with_the_same_error() {
    let session = SessionId(1);
    let script = client::PageSeen { url: "javascript:alert(1)".into(), title: "".into(), at: 1 };
    for verb in [
        send("", Content::text("hello")),
        send("c", Content::text("")),
        send("c", Content::text("x".repeat(TEXT_BYTES_MAX + 1))),
        send("c", Content::text("x".repeat(FRAME_BYTES_MAX))),
        send("c", Content::Text { text: "".into(), reply_to: None, attachments: vec![AttachmentId(1); 9] }),
        send("c", Content::Act(Act::Note { text: "x".into(), mentions: vec![AgentId(1); MENTIONS_MAX + 1] })),
        send("c", Content::Act(Act::Rate { conversation: 1, score: 6, comment: String::new() })),
        Verb::Seat(client::SetSeatState { state: client::SeatState::Offline }),
        Verb::Ping(client::Ping { heads: vec![client::SessionSeq { session, seq: 1, watch: false }; HEADS_MAX + 1] }),
        Verb::Visit(client::Visit { session, trail: vec![script], referrer: None, visits: None }),
    ] {
        let frame = ClientFrame { id: 7, verb };
        assert_eq!(parse(&frame.to_protobuf()).unwrap_err(), client::parse(frame.to_json().as_bytes()).unwrap_err());
    }
}

#[test]
fn a_client_cannot_send_an_action_that_only_events_have() {
    let verb = send("c", Content::Act(Act::Merge { session: SessionId(2), upto: 1 }));
    let error = parse(&ClientFrame { id: 7, verb }.to_protobuf()).unwrap_err();
    assert_eq!(error.to_string(), "bad_request: send.merge: clients cannot send this action");
}

#[test]
fn invalid_frames_are_refused_with_their_id() {
    let encode = |send| wire::ClientFrame { id: 7, verb: Some(WireVerb::Send(send)) }.encode_to_vec();
    let short_id = wire::SendRequest { session: vec![1; 15], ..Default::default() };
    let both = wire::SendRequest { text: "x".into(), action: Some(Default::default()), ..Default::default() };
    let nested_groups = [b"\x08\x07".to_vec(), b"\xfb\x07".repeat(30_000)].concat();
    for (bytes, expected) in [
        (encode(short_id), "bad_request: send.session: expected an id of 16 bytes"),
        (encode(both), "bad_request: send: must contain only one message or action"),
        (b"\x08\x07\xfa\x07\x00".to_vec(), "unknown_verb: the frame has no known verb"),
        (b"\x08\x07\x1a\xff\xff\xff\xff\x0f".to_vec(), "malformed: the frame is not valid Protobuf"),
        (b"\x08\x07\x1a\x03\x22\x01\xff".to_vec(), "malformed: the frame is not valid Protobuf"),
        (nested_groups, "malformed: the frame is not valid Protobuf"),
    ] {
        let error = parse(&bytes).unwrap_err();
        assert_eq!((error.id, error.to_string().as_str()), (Some(7), expected));
    }
}

#[test]
fn last_duplicate_field_wins_and_unknown_fields_are_skipped() {
    let [first, last] = [1, 2].map(|id| ClientFrame { id, verb: send("c", Content::text(id.to_string())) });
    assert_eq!(parse(&[first.to_protobuf(), last.to_protobuf(), b"\xf8\x07\x01".to_vec()].concat()), Ok(last));
}
