//! Tests which messages are held, and what happens when they are released.

use super::*;
use crate::Reason;
use crate::inbound::store;
use crate::testing::{Fixture, ready};
use parking_lot::Mutex;
use proto::log::command::Command;
use proto::model::action::Act;
use proto::peer::ShardCall;
use std::sync::Arc;

/// An account whose visitors exceed the rate limit, and the entries that its sessions queue.
fn limited(platform: &str) -> (Fixture, Arc<Mutex<Vec<Download>>>) {
    let fixture = Fixture::new(platform, &[]);
    let queue = fixture.record_downloads();
    fixture.host.state().moderation_error = Some(Error::new(429, "too fast"));
    (fixture, queue)
}

fn deliver(fixture: &Fixture, content: Content) -> Result<Outcome, Error> {
    let event = InboundEvent {
        id: "m1".into(),
        from: Sender::new("u1"),
        at_ms: 1,
        content,
        context: crate::Context::default(),
    };
    ready(store(&fixture.host, &fixture.client(), event))
}

fn release_first(fixture: &Fixture, queue: &Mutex<Vec<Download>>) -> Result<Outcome, Error> {
    let (session, entry) = (visitor_of(&fixture.account, "u1").session, queue.lock()[0].clone());
    ready(release(&fixture.host, &fixture.client(), session, &entry))
}

#[test]
fn a_message_is_held_only_if_its_platform_does_not_deliver_it_again() {
    for (platform, age_ms, is_held) in
        [("wechat", 0, true), ("feishu", 15_000, false), ("feishu", 25_000_000, true), ("whatsapp", 25_000_000, false)]
    {
        let (fixture, queue) = limited(platform);
        fixture.host.state().now_ms = 1 + age_ms;
        let result = deliver(&fixture, Content::text("hi")).map_err(|error| error.status);
        assert_eq!(result, if is_held { Ok(Outcome::Held) } else { Err(429) }, "{platform}");
        assert_eq!(queue.lock().len(), usize::from(is_held), "{platform}");
    }
}

#[test]
fn a_held_message_is_stored_once_when_limit_and_filter_allow() {
    let (fixture, queue) = limited("wechat");
    deliver(&fixture, Content::text("hi")).unwrap();
    let stored = r#"{"id":"m1","user":"u1","at_ms":1,"content":{"message":{"text":"hi","files":[]}}}"#;
    assert_eq!(queue.lock()[0].id, stored);
    assert_eq!(release_first(&fixture, &queue).unwrap_err().status, 429);
    fixture.host.state().moderation_error = None;
    fixture.host.state().filter = Some(|_| Err(Error { kind: Some("filter-failed".into()), ..Error::new(503, "") }));
    assert_eq!(release_first(&fixture, &queue).unwrap_err().status, 503);
    assert!(fixture.host.state().events.is_empty());

    fixture.host.state().filter = None;
    assert!(matches!(release_first(&fixture, &queue), Ok(Outcome::Stored(_))));
    assert_eq!(release_first(&fixture, &queue), Ok(Outcome::Duplicate));
    assert_eq!(deliver(&fixture, Content::text("hi")), Ok(Outcome::Duplicate));
    let events = fixture.host.state().events.clone();
    assert!(matches!(&events[..], [Command::Send { text, .. }] if text.as_str() == "hi"), "{events:?}");
}

#[test]
fn the_file_of_a_held_message_gets_its_own_place_in_the_queue() {
    let (fixture, queue) = limited("wechat");
    let files = vec![Media { id: "7".into(), name: "a.png".into() }];
    deliver(&fixture, Content::Message { text: String::new(), files }).unwrap();
    fixture.host.state().moderation_error = None;
    release_first(&fixture, &queue).unwrap();
    let entries = queue.lock().clone();
    assert!(entries[0].is_held() && !entries[1].is_held() && entries[1].id == "7", "{entries:?}");
}

#[test]
fn a_held_message_respects_a_later_block_and_erasure() {
    let (fixture, queue) = limited("wechat");
    deliver(&fixture, Content::text("hi")).unwrap();
    fixture.host.state().moderation_error = Some(Error::new(403, "blocked"));
    assert!(matches!(release_first(&fixture, &queue), Ok(Outcome::LeftOut(LeftOut { code: Reason::Blocked, .. }))));
    fixture.host.state().moderation_error = None;
    fixture.host.state().links.clear();
    fixture.host.state().events.clear();
    assert_eq!(release_first(&fixture, &queue), Ok(Outcome::Duplicate));
    let state = fixture.host.state();
    assert!(state.links.is_empty() && state.events.is_empty());
}

#[test]
fn a_held_message_that_may_have_been_erased_becomes_only_a_note() {
    let restored = host::Takeover { at_ms: 2_000, erased_ms: 0, dropped_ms: 1_000 };
    // The restore happens before the message is held, or while it is held.
    for takeover in [restored, host::Takeover::default()] {
        let (fixture, queue) = limited("wechat");
        fixture.host.state().takeover = takeover;
        assert_eq!(deliver(&fixture, Content::text("my address")), Ok(Outcome::Held));
        fixture.host.state().takeover = restored;
        fixture.host.state().moderation_error = None;
        for _ in 0..2 {
            assert!(matches!(release_first(&fixture, &queue), Ok(Outcome::LeftOut(LeftOut { seq: Some(_), .. }))));
        }
        let events = fixture.host.state().events.clone();
        let [Command::Act { act: Act::Note { text, .. }, .. }] = &events[..] else { panic!("{events:?}") };
        assert!(text.contains("erase its sender") && text.ends_with("my address"), "{text}");
    }
}

#[test]
fn a_recall_removes_a_held_message_from_the_queue() {
    let (fixture, queue) = limited("wechat");
    deliver(&fixture, Content::text("hi")).unwrap();
    let waiting = queue.clone();
    fixture.host.state().responder = Some(Box::new(move |call| {
        let ShardCall::Propose(Command::Channel { change, .. }) = call else { return None };
        if let ChannelChange::Downloaded { cid } = &**change {
            waiting.lock().retain(|entry| entry.cid != *cid);
        }
        matches!(**change, ChannelChange::Amend { .. }).then(|| Err(Error::new(422, "no such message")))
    }));
    assert_eq!(queue.lock().len(), 1);
    assert_eq!(deliver(&fixture, Content::Recall { target: "m1".into() }), Ok(Outcome::Applied));
    assert!(queue.lock().is_empty());
}

#[test]
fn a_message_that_cannot_be_held_is_listed_for_a_refusal() {
    let (fixture, _) = limited("wechat");
    fixture.host.state().responder = Some(Box::new(|call| {
        let ShardCall::Propose(Command::Channel { change, .. }) = call else { return None };
        matches!(**change, ChannelChange::QueueDownload(_)).then(|| Err(Error::new(429, "the queue is full")))
    }));
    let outcome = deliver(&fixture, Content::text("hi"));
    assert!(matches!(outcome, Ok(Outcome::LeftOut(LeftOut { code: Reason::NotHeld, .. }))), "{outcome:?}");
}

#[test]
fn a_message_held_for_another_app_becomes_a_placeholder() {
    let (fixture, queue) = limited("wechat");
    deliver(&fixture, Content::text("hi")).unwrap();
    let entry = queue.lock()[0].clone();
    assert_eq!(ready(release(&fixture.host, &fixture.client(), SessionId(7), &entry)), Ok(Outcome::Applied));
    let events = fixture.host.state().events.clone();
    assert!(matches!(&events[..], [Command::Send { text, .. }] if text.as_str().contains("another app")), "{events:?}");
}

/// The text of the only event, which must be a note.
fn only_note(fixture: &Fixture) -> String {
    let events = fixture.host.state().events.clone();
    let [Command::Act { device, act: Act::Note { text, .. }, .. }] = &events[..] else { panic!("{events:?}") };
    assert_eq!(device.to_string(), DEVICE_LEFT_OUT, "a failing filter would refuse the note");
    text.clone()
}

#[test]
fn a_later_message_waits_behind_a_held_one() {
    for platform in ["wechat", "feishu"] {
        let (fixture, queue) = limited(platform);
        fixture.host.state().now_ms = 1;
        fixture.host.state().moderation_error = None;
        fixture.host.state().held = 1;
        assert_eq!(deliver(&fixture, Content::text("hi")), Ok(Outcome::Held), "{platform}");
        assert!(fixture.host.state().events.is_empty());
        assert!(matches!(release_first(&fixture, &queue), Ok(Outcome::Stored(_))));
        assert_eq!(deliver(&fixture, Content::text("hi")), Ok(Outcome::Duplicate));
    }
}

#[test]
fn a_filter_that_keeps_failing_holds_a_message_while_the_queue_has_room() {
    let (fixture, queue) = limited("wechat");
    fixture.host.state().moderation_error = None;
    fixture.host.state().filter =
        Some(|_| Err(Error { kind: Some("filter-failed".into()), ..Error::new(422, "a filter failed") }));
    assert_eq!(deliver(&fixture, Content::text("hi")), Ok(Outcome::Held));
    for held in [1, CROWDED - 1] {
        fixture.host.state().held = held;
        assert_eq!(release_first(&fixture, &queue).unwrap_err().status, 503);
    }
    assert_eq!(only_note(&fixture), "A message is waiting: a filter failed.");
    fixture.host.state().held = CROWDED;
    let outcome = release_first(&fixture, &queue);
    assert!(matches!(outcome, Ok(Outcome::LeftOut(LeftOut { code: Reason::FilterFailed, .. }))), "{outcome:?}");
}

#[test]
fn giving_up_stores_nothing_of_a_message_that_may_have_been_erased() {
    for is_file in [false, true] {
        let (fixture, queue) = limited("wechat");
        // The message is from before the erasure, but is held only after the restore.
        fixture.host.state().now_ms = 3_000;
        deliver(&fixture, Content::text("secret")).unwrap();
        let file = Download { cid: "c".into(), id: "7".into(), name: "secret.png".into(), since_ms: 1 };
        let entry = if is_file { file } else { queue.lock()[0].clone() };
        fixture.host.state().takeover = host::Takeover { at_ms: 2_000, erased_ms: 0, dropped_ms: 1_000 };
        let session = visitor_of(&fixture.account, "u1").session;
        let run = || ready(give_up(&fixture.host, fixture.account.site, session, &entry, "it is gone")).unwrap();
        run();
        assert_eq!(only_note(&fixture), format!("A message could not be stored: it is gone, and {MAYBE_ERASED_TEXT}."));
        fixture.host.state().links.clear();
        fixture.host.state().events.clear();
        run();
        assert!(fixture.host.state().events.is_empty(), "an erased sender got a note");
    }
}

#[test]
fn a_refused_placeholder_leaves_a_note() {
    let (fixture, queue) = limited("wechat");
    deliver(&fixture, Content::text("hi")).unwrap();
    let (session, entry) = (visitor_of(&fixture.account, "u1").session, queue.lock()[0].clone());
    for (status, expected) in [(503, Err(503)), (422, Ok(()))] {
        fixture.host.state().responder = Some(Box::new(move |call| {
            let error = Error { kind: Some("filter-failed".into()), ..Error::new(status, "a filter failed") };
            matches!(call, ShardCall::Propose(Command::Send { .. })).then_some(Err(error))
        }));
        let result = ready(give_up(&fixture.host, fixture.account.site, session, &entry, "the channel was deleted"));
        assert_eq!(result.map_err(|error| error.status), expected);
        assert_eq!(only_note(&fixture), "A message could not be stored: the channel was deleted.");
    }
}
