//! Tests of storing events, with the API channel as the platform.

use super::*;
use crate::message::send;
use crate::testing::{Fixture, ready};
use proto::model::action::Act;
use proto::peer::ShardCall;
use std::sync::Arc;

fn fixture() -> Fixture {
    Fixture::new("api", &[("url", "https://app.example/hook"), ("secret", "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw")])
}

fn deliver(fixture: &Fixture, id: &str, at_ms: u64, content: Content) -> Result<Outcome, Error> {
    ready(store(
        &fixture.host,
        &fixture.client(),
        InboundEvent { id: id.into(), from: Sender::new("u1"), at_ms, content, context: crate::Context::default() },
    ))
}

fn photo(text: &str) -> Content {
    Content::Message {
        text: text.into(),
        files: vec![Media { id: "https://app.example/a".into(), name: "a.png".into() }],
    }
}

#[test]
fn a_recall_covers_the_files_and_the_whole_text_of_its_message() {
    let (fixture, recalled) = (fixture(), Arc::new(parking_lot::Mutex::new(Vec::new())));
    let session = visitor_of(&fixture.account, "u1").session;
    deliver(&fixture, "m1", 0, Content::text("a".repeat(2 * TEXT_BYTES_MAX + 1))).unwrap();
    let sender = (Party::Visitor, DEVICE, part_cid("m1", 1));
    ready(send(&fixture.host, session, sender, "file".into(), Vec::new(), None)).unwrap();
    let seen = recalled.clone();
    fixture.host.state().responder = Some(Box::new(move |call| {
        if let ShardCall::Propose(Command::Channel { change, .. }) = call
            && let ChannelChange::Amend { target, text: None, .. } = &**change
        {
            seen.lock().push(target.clone());
        }
        None
    }));
    assert_eq!(deliver(&fixture, "r1", 1, Content::Recall { target: "m1".into() }), Ok(Outcome::Applied));
    assert_eq!(*recalled.lock(), [part_cid("m1", 1), text_cid("m1", 1), text_cid("m1", 2), part_cid("m1", 0)]);
}

/// The device, the text and the number of files of each stored message.
fn messages(fixture: &Fixture) -> Vec<String> {
    let line = |command: &Command| match command {
        Command::Send { device, text, attachments, .. } => {
            format!("{} {:.40} {}", device.as_str(), text.as_str(), attachments.len())
        }
        other => format!("{other:?}"),
    };
    fixture.host.state().events.iter().map(line).collect()
}

#[test]
fn a_repeated_message_stores_its_text_and_file_once() {
    let fixture = fixture();
    let outcomes = [(); 2].map(|()| {
        fixture.respond(200, &[], "bytes");
        deliver(&fixture, "m1", 0, photo("look")).unwrap()
    });
    assert!(matches!(outcomes, [Outcome::Stored(_), Outcome::Duplicate]), "{outcomes:?}");
    assert_eq!(messages(&fixture), ["channel look 0", "channel-direct  1"]);
}

#[test]
fn file_that_is_not_ready_or_has_no_room_is_queued_before_the_response() {
    let fixture = fixture();
    let queued = fixture.record_downloads();
    fixture.respond(503, &[], "");
    deliver(&fixture, "m1", 0, photo("")).unwrap();
    fixture.respond(200, &[], "bytes");
    fixture.host.state().storage_error = Some(Error { kind: Some("storage-full".into()), ..Error::new(503, "disk") });
    deliver(&fixture, "m2", 0, photo("")).unwrap();
    let cids: Vec<String> = queued.lock().iter().map(|file| file.cid.clone()).collect();
    assert_eq!((messages(&fixture).len(), cids), (0, vec![derive_cid("m1"), derive_cid("m2")]));
}

#[test]
fn only_a_temporary_failure_is_an_error() {
    let fixture = fixture();
    fixture.respond(200, &[], "bytes");
    fixture.host.state().storage_error = Some(Error::new(507, "no room"));
    deliver(&fixture, "m1", 0, photo("")).unwrap();
    assert!(messages(&fixture)[0].starts_with("channel-direct [The file a.png could not be stored"));
    fixture.host.state().moderation_error = Some(Error::new(403, "blocked"));
    let session = Some(fixture.host.state().links[0].0);
    for id in ["m2", "m3"] {
        let left_out = LeftOut { session, seq: Some(2), ..LeftOut::new(&derive_cid(id), Reason::Blocked, "blocked") };
        assert_eq!(deliver(&fixture, id, 0, Content::text("hi")), Ok(Outcome::LeftOut(left_out)));
    }
    assert!(messages(&fixture)[1].contains("A message was refused: blocked."));
    fixture.host.state().moderation_error = Some(Error::new(503, "no leader"));
    assert!(deliver(&fixture, "m2", 0, Content::text("hi")).is_err());
}

#[test]
fn bots_get_neither_stickers_nor_messages_older_than_the_account() {
    let mut fixture = fixture();
    fixture.account.settings.created_ms = 1_000_000;
    deliver(&fixture, "m1", 5, Content::text("old")).unwrap();
    deliver(&fixture, "m2", 1_000_000, Content::Unsupported("sticker".into())).unwrap();
    assert_eq!(messages(&fixture), ["channel-direct old 0", "channel-direct [Unsupported sticker] 0"]);
}

#[test]
fn messages_from_before_a_restore_skip_bots_and_respect_erasures() {
    let fixture = fixture();
    fixture.host.state().takeover = host::Takeover { at_ms: 2_000, erased_ms: 1_000, dropped_ms: 0 };
    for (id, at_ms) in [("erased", 1_000), ("answered", 1_500), ("new", 2_000)] {
        deliver(&fixture, id, at_ms, Content::text(id)).unwrap();
    }
    assert_eq!(messages(&fixture), ["channel-direct answered 0", "channel new 0"]);
}

#[test]
fn new_message_from_before_a_dropped_erasure_becomes_only_a_note() {
    let fixture = fixture();
    deliver(&fixture, "m1", 500, Content::text("stored")).unwrap();
    fixture.host.state().takeover = host::Takeover { at_ms: 2_000, erased_ms: 0, dropped_ms: 1_000 };
    assert_eq!(deliver(&fixture, "m1", 500, Content::text("stored")), Ok(Outcome::Duplicate));
    for (id, content) in
        [("m2", Content::text("mine")), ("m2", Content::text("mine")), ("m3", Content::Echo("ours".into()))]
    {
        let outcome = deliver(&fixture, id, 1_000, content).unwrap();
        assert!(matches!(outcome, Outcome::LeftOut(LeftOut { session: Some(_), seq: Some(_), .. })), "{outcome:?}");
    }
    deliver(&fixture, "m4", 1_001, Content::text("later")).unwrap();
    let lines = messages(&fixture);
    assert_eq!((lines.len(), lines[3].as_str()), (4, "channel-direct later 0"));
    for (line, text) in lines[1..].iter().zip(["mine", "ours"]) {
        assert!(["Note", "erase its sender", text].iter().all(|part| line.contains(*part)), "{line}");
    }
}

/// An account after a restore, whose messages up to the time 1,000 wait for review.
fn fixture_with_dropped_erasure() -> Fixture {
    let fixture = fixture();
    fixture.host.state().takeover = host::Takeover { at_ms: 2_000, erased_ms: 0, dropped_ms: 1_000 };
    fixture
}

/// The text and the number of files of each event. All of them must be notes.
fn notes(fixture: &Fixture) -> Vec<(String, usize)> {
    let note = |command: &Command| match command {
        Command::Act { act: Act::Note { text, .. }, .. } => (text.clone(), 0),
        Command::NoteWithFiles { text, attachments, .. } => (text.clone(), attachments.len()),
        other => panic!("{other:?}"),
    };
    fixture.host.state().events.iter().map(note).collect()
}

#[test]
fn message_for_review_keeps_its_whole_text_and_its_file_once() {
    let (fixture, text) = (fixture_with_dropped_erasure(), "好".repeat(TEXT_BYTES_MAX / 2));
    for _ in 0..2 {
        fixture.respond(200, &[], "bytes");
        assert!(matches!(deliver(&fixture, "m1", 500, photo(&text)), Ok(Outcome::LeftOut(_))));
    }
    let notes = notes(&fixture);
    assert_eq!(notes.iter().map(|(_, files)| *files).collect::<Vec<_>>(), [0, 0, 1]);
    assert!(format!("{}{}", notes[0].0, notes[1].0).ends_with(&text));
    assert_eq!(fixture.host.state().files[0].1.bytes, b"bytes");
}

#[test]
fn queued_file_for_review_becomes_a_note_unless_its_sender_is_erased() {
    let fixture = fixture_with_dropped_erasure();
    let queued = fixture.record_downloads();
    for id in ["m1", "m2", "m3"] {
        fixture.respond(503, &[], "");
        deliver(&fixture, id, 500, photo("")).unwrap();
    }
    let (queued, session) = (queued.lock().clone(), visitor_of(&fixture.account, "u1").session);
    let finish = |number: usize, downloaded: Result<host::File, String>| {
        ready(store_file(&fixture.host, fixture.account.site, session, &queued[number], downloaded))
    };
    let file = || host::File { name: "a.png".into(), bytes: b"bytes".to_vec() };
    assert_eq!((finish(0, Ok(file())), finish(1, Err("expired".into()))), (Ok(true), Ok(true)));
    fixture.host.state().links.clear();
    assert_eq!(finish(2, Ok(file())), Ok(false));
    let missing = "[The file a.png could not be stored: expired]".to_owned();
    assert_eq!(notes(&fixture)[3..], [(String::new(), 1), (missing, 0)]);
}

#[test]
fn edit_received_before_original_replaces_it() {
    let fixture = fixture();
    fixture.host.state().responder = Some(Box::new(|call| {
        let ShardCall::Propose(Command::Channel { change, .. }) = call else { return None };
        matches!(**change, ChannelChange::Amend { .. }).then(|| Err(Error::new(422, "no such message")))
    }));
    deliver(&fixture, "e1", 0, Content::Edit { target: "m1".into(), text: "fixed".into() }).unwrap();
    assert_eq!(deliver(&fixture, "m1", 0, Content::text("fxied")), Ok(Outcome::Duplicate));
    assert_eq!(messages(&fixture), ["channel fixed 0"]);
}

#[test]
fn a_long_text_becomes_several_messages_once_even_across_an_upgrade() {
    let text = "好".repeat(TEXT_BYTES_MAX);
    for is_from_version_4 in [false, true] {
        let fixture = fixture();
        let session = visitor_of(&fixture.account, "u1").session;
        let mut rest = text.len();
        for part in crate::admission::parts(&text).into_iter().filter(|_| is_from_version_4) {
            let cid = if rest == text.len() { derive_cid("m1") } else { derive_cid(&format!("m1\nrest {rest}")) };
            ready(send(&fixture.host, session, (Party::Visitor, DEVICE, cid), part.into(), Vec::new(), None)).unwrap();
            rest -= part.len();
        }
        for _ in 0..2 {
            deliver(&fixture, "m1", 0, Content::text(text.clone())).unwrap();
            assert_eq!(messages(&fixture).len(), 4, "{is_from_version_4}");
        }
    }
}

#[test]
fn an_erased_message_that_is_delivered_again_writes_nothing() {
    let fixture = fixture();
    fixture.respond(200, &[], "bytes");
    deliver(&fixture, "m1", 0, photo("look")).unwrap();
    deliver(&fixture, "m2", 0, Content::Echo("hello".into())).unwrap();
    fixture.requests();
    fixture.host.state().is_erased = true;
    fixture.host.state().links.clear();
    let edit = Content::Edit { target: "m1".into(), text: "see".into() };
    for (id, content) in [("m1", photo("look")), ("m2", Content::Echo("hello".into())), ("e1", edit)] {
        assert_eq!(deliver(&fixture, id, 0, content), Ok(Outcome::Duplicate));
    }
    assert!(fixture.requests().is_empty());
    assert!(fixture.host.state().links.is_empty());
}

#[test]
fn a_failing_filter_defers_a_message_before_any_write() {
    let fixture = fixture();
    fixture.host.state().filter = Some(|_| Err(Error::new(503, "the filter has failed")));
    assert!(deliver(&fixture, "m1", 0, Content::text("hi")).is_err());
    assert!(fixture.host.state().links.is_empty());
    fixture.host.state().filter = None;
    assert!(matches!(deliver(&fixture, "m1", 0, Content::text("hi")), Ok(Outcome::Stored(_))));
}

#[test]
fn an_empty_message_and_surplus_files_become_placeholders() {
    let fixture = fixture();
    deliver(&fixture, "m1", 0, Content::text(" ")).unwrap();
    let files = vec![Media { id: "https://app.example/a".into(), name: "a.png".into() }; FILES_MAX + 2];
    deliver(&fixture, "m2", 0, Content::Message { text: String::new(), files }).unwrap();
    let messages = messages(&fixture);
    assert_eq!(messages[0], "channel-direct [Unsupported message] 0");
    assert!(messages.last().unwrap().contains("[2 more files could not be stored"), "{messages:?}");
}

#[test]
fn a_message_that_is_delivered_again_after_a_restore_keeps_its_device() {
    let fixture = fixture();
    deliver(&fixture, "m1", 1_500, Content::text("hi")).unwrap();
    fixture.host.state().takeover = host::Takeover { at_ms: 2_000, erased_ms: 0, dropped_ms: 0 };
    assert_eq!(deliver(&fixture, "m2", 1_600, Content::text("old")), Ok(Outcome::StoredWithoutReply));
    fixture.host.state().responder = Some(Box::new(|call| {
        let ShardCall::Propose(Command::Send { device, .. }) = call else { return None };
        (device.as_str() != DEVICE).then(|| Err(Error::new(503, "another device would store it again")))
    }));
    assert_eq!(deliver(&fixture, "m1", 1_500, Content::text("hi")), Ok(Outcome::Duplicate));
}

#[test]
fn a_file_that_was_erased_during_its_download_is_not_uploaded() {
    let fixture = fixture();
    let Ok(Outcome::Stored(session)) = deliver(&fixture, "m1", 0, Content::text("hi")) else { panic!("not stored") };
    fixture.host.state().is_erased = true;
    let file = Download { cid: derive_cid("m1"), id: "a".into(), name: "a.png".into(), since_ms: 0 };
    let bytes = host::File { name: "a.png".into(), bytes: b"bytes".to_vec() };
    assert_eq!(ready(store_file(&fixture.host, fixture.account.site, session, &file, Ok(bytes))), Ok(false));
    assert!(fixture.host.state().files.is_empty());
}

/// The commands that an account proposes. Its history has one reply, with the seq 70 and the platform's id `out`.
fn watch(fixture: &Fixture, reaction: Option<&'static str>) -> Arc<parking_lot::Mutex<Vec<Command>>> {
    use proto::log::command::{Event, EventBody};
    use proto::model::channel::{Delivery, DeliveryState};
    let (state, detail, platform_id) = (DeliveryState::Sent, String::new(), "out".into());
    let sent = EventBody::Delivery(Box::new(Delivery { of: 70, state, reason: None, detail, platform_id }));
    let react = reaction.map(|emoji| {
        let act = Act::React { seq: 70, emoji: emoji.into(), on: true };
        EventBody::Act { from: Party::Visitor, device: DEVICE.into(), n: 0, cid: "c".into(), act }
    });
    let events: Vec<Event> =
        (70..).zip([sent].into_iter().chain(react)).map(|(seq, body)| Event { seq, ts_ms: 0, body }).collect();
    let commands = Arc::new(parking_lot::Mutex::new(Vec::new()));
    let seen = commands.clone();
    fixture.host.state().responder = Some(Box::new(move |call| {
        if let ShardCall::Propose(command) = call {
            seen.lock().push(command.clone());
        }
        matches!(call, ShardCall::History { .. }).then(|| Ok(ShardReply::History { events: events.clone(), head: 71 }))
    }));
    commands
}

fn refer(fixture: &Fixture, id: &str, content: Content, context: Context) {
    let event = InboundEvent { id: id.into(), from: Sender::new("u1"), at_ms: 0, content, context };
    ready(store(&fixture.host, &fixture.client(), event)).unwrap();
}

#[test]
fn a_quote_names_its_message_or_becomes_a_note() {
    let fixture = fixture();
    watch(&fixture, None);
    for (id, quoted) in [("m1", "out"), ("m2", "m1"), ("m3", "gone")] {
        let context = Context { quoted: quoted.into(), quote: "Which?".into(), ..Context::default() };
        refer(&fixture, id, Content::text("this one"), context);
    }
    let quote = |command: &Command| if let Command::Send { reply_to, .. } = command { Some(*reply_to) } else { None };
    let quotes: Vec<_> = fixture.host.state().events.iter().map(quote).collect();
    assert_eq!(quotes, [Some(Some(70)), Some(Some(1)), Some(None), None]);
    assert!(messages(&fixture)[3].contains("It refers to this message: Which?"));
}

#[test]
fn a_reaction_replaces_or_removes_the_earlier_one() {
    for (new, expected) in [("👍", vec![("😮", false), ("👍", true)]), ("", vec![("😮", false)])] {
        let fixture = fixture();
        deliver(&fixture, "m1", 0, Content::text("hi")).unwrap();
        watch(&fixture, Some("😮"));
        let context = Context { quoted: "out".into(), reaction: Some(new.into()), ..Context::default() };
        refer(&fixture, "r1", Content::reaction(new), context);
        let act = |command: &Command| if let Command::Act { act, .. } = command { Some(act.clone()) } else { None };
        let acts: Vec<Act> = fixture.host.state().events.iter().filter_map(act).collect();
        let expected = expected.into_iter().map(|(emoji, on)| Act::React { seq: 70, emoji: emoji.into(), on });
        assert_eq!(acts, expected.collect::<Vec<_>>());
    }
}

#[test]
fn an_import_backdates_the_window_and_closes_what_staff_answered() {
    let mut fixture = Fixture::new("wecom", &[]);
    fixture.account.settings.created_ms = 1_000_000;
    fixture.host.state().now_ms = 1_000_000;
    let commands = watch(&fixture, None);
    for (id, at_ms) in [("old", 5), ("new", 1_000_000)] {
        deliver(&fixture, id, at_ms, Content::text("hi")).unwrap();
        deliver(&fixture, &format!("{id} echo"), at_ms, Content::Echo("hello".into())).unwrap();
    }
    let commands = commands.lock();
    let backdated = commands.iter().filter_map(|command| match command {
        Command::Channel { change, .. } => match &**change {
            ChannelChange::Backdate { cids, inbound_ms, .. } => Some((cids[0].clone(), *inbound_ms)),
            _ => None,
        },
        _ => None,
    });
    assert_eq!(backdated.collect::<Vec<_>>(), [(derive_cid("old"), 5)]);
    assert_eq!(commands.iter().filter(|command| matches!(command, Command::Close { .. })).count(), 1);
}
