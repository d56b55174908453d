//! Fuzzes frames between clients and nodes.
//! Invariant: every frame that parses is within all limits, and is the same after it is written and parsed again.

use proto::client::limits::*;
use proto::client::{Act, ClientFrame, Content, Reply, SeatState, ServerFrame, Verb, parse};

/// Frames from a client, as a node parses them.
pub fn client_frame(bytes: &[u8]) {
    match parse(bytes) {
        Ok(frame) => {
            check_limits(&frame);
            let json = frame.to_json();
            // Spaces and unknown fields are dropped. A default value may be added.
            assert!(json.len() <= bytes.len() + 64, "the encoded frame is much longer than the input");
            if json.len() <= FRAME_BYTES_MAX {
                assert_eq!(parse(json.as_bytes()).as_ref(), Ok(&frame), "the value survives a round trip");
            }
        }
        Err(error) => {
            let json = error.into_reply().to_json();
            let reply: ServerFrame<'_> = serde_json::from_str(&json).expect("a refusal is a frame");
            assert!(matches!(reply.body, Reply::Error(_)));
        }
    }
}

pub(super) fn check_limits(frame: &ClientFrame<'_>) {
    match &frame.verb {
        Verb::Hello(hello) => {
            assert!((1..=TOKEN_BYTES_MAX).contains(&hello.token.len()));
            assert!((1..=DEVICE_BYTES_MAX).contains(&hello.device.len()));
            assert!(hello.resume.len() <= RESUME_SESSIONS_MAX);
        }
        Verb::Send(send) => {
            assert!((1..=CID_BYTES_MAX).contains(&send.cid.len()));
            let text_len = match &send.content {
                // A message with files needs no text.
                Content::Text { text, attachments, .. } => {
                    assert!(attachments.len() <= ATTACHMENTS_PER_MESSAGE_MAX);
                    text.len().max(usize::from(!attachments.is_empty()))
                }
                Content::Act(Act::Note { text, mentions }) => {
                    assert!(mentions.len() <= MENTIONS_MAX);
                    text.len()
                }
                Content::Encrypted { envelope, attachments } => {
                    assert!(envelope.fault().is_none() && attachments.len() <= ATTACHMENTS_PER_MESSAGE_MAX);
                    1
                }
                Content::Act(Act::Edit { text, .. }) => text.len(),
                Content::Act(Act::React { emoji, .. }) => {
                    assert!((1..=EMOJI_BYTES_MAX).contains(&emoji.len()));
                    1
                }
                Content::Act(Act::Label { label, .. }) => {
                    assert!((1..=LABEL_BYTES_MAX).contains(&label.len()));
                    1
                }
                Content::Act(Act::Rate { score, comment, .. }) => {
                    assert!((1..=SCORE_MAX).contains(score) && comment.len() <= COMMENT_BYTES_MAX);
                    1
                }
                Content::Act(
                    Act::Attribute { .. }
                    | Act::Merge { .. }
                    | Act::Prompt { .. }
                    | Act::Invite { .. }
                    | Act::Ask { .. },
                ) => unreachable!("a client cannot send this act"),
                Content::Act(Act::Recall { .. } | Act::Snooze { .. } | Act::Reopen { .. } | Act::Decline { .. }) => 1,
            };
            assert!((1..=TEXT_BYTES_MAX).contains(&text_len));
            assert_ne!(send.n, Some(0));
        }
        Verb::History(history) => assert!(history.limit.is_none_or(|limit| (1..=HISTORY_LIMIT_MAX).contains(&limit))),
        Verb::Ping(ping) => assert!(ping.heads.len() <= HEADS_MAX),
        Verb::Queue(queue) => assert!(queue.limit.is_none_or(|limit| (1..=QUEUE_LIMIT_MAX).contains(&limit))),
        Verb::Seat(request) => assert_ne!(request.state, SeatState::Offline),
        Verb::Visit(visit) => {
            assert!((1..=TRAIL_MAX).contains(&visit.trail.len()));
            for page in &visit.trail {
                assert!(page.url.len() <= PAGE_URL_BYTES_MAX && page.title.len() <= PAGE_TITLE_BYTES_MAX);
            }
        }
        Verb::Trigger(request) => assert!(request.trigger.len() <= TRIGGER_BYTES_MAX),
        Verb::About(about) => {
            assert!(about.facts.len() <= FACTS_MAX);
            for (name, value) in &about.facts {
                assert!((1..=FACT_NAME_BYTES_MAX).contains(&name.len()) && value.len() <= FACT_BYTES_MAX);
            }
        }
        Verb::Typing(typing) => {
            assert!(typing.draft.as_ref().is_none_or(|draft| draft.len() <= DRAFT_BYTES_MAX));
        }
        Verb::Close(close) => {
            assert!(close.reason.as_ref().is_none_or(|reason| reason.len() <= REASON_BYTES_MAX));
        }
        Verb::Cursor(_) | Verb::Dismiss(_) | Verb::Watch(_) | Verb::Inbox(_) | Verb::Handoff(_) => {}
        Verb::Accept(_) | Verb::Decline(_) | Verb::Take(_) | Verb::Transfer(_) => {}
    }
}

/// Frames from a node, one per line, as the Rust client handles them.
pub fn rust_client(bytes: &[u8]) {
    if let Ok(text) = std::str::from_utf8(bytes) {
        node::testing::fuzzing::client(text);
    }
}

/// The addresses of nodes, one per line, as the Rust client parses them.
pub fn client_address(bytes: &[u8]) {
    node::testing::fuzzing::parse_addresses(&String::from_utf8_lossy(bytes));
}

/// Frames and HTTP answers from a node, as the Rust client parses them.
pub fn server_frame(bytes: &[u8]) {
    let Ok(text) = std::str::from_utf8(bytes) else { return };
    if let Ok(frame) = serde_json::from_str::<ServerFrame<'_>>(text) {
        let json = frame.to_json();
        let again: ServerFrame<'_> = serde_json::from_str(&json).expect("a frame survives a round trip");
        assert_eq!(again, frame, "a frame survives a round trip");
    }
    let _ = serde_json::from_str::<proto::client::http::VisitorCreated>(text);
    let _ = serde_json::from_str::<proto::client::http::LoggedIn>(text);
    let _ = serde_json::from_str::<proto::client::http::Login>(text);
    let _ = serde_json::from_str::<proto::client::http::ErrorBody<'_>>(text);
}
