//! Tests of Telegram against aiogram.

use super::*;
use crate::outbound::{Piece, Step, next_step};
use crate::platforms::api::recording::{Recording, store};
use crate::testing::{Fixture, file_part, ready, text_part};
use crate::{Content, InboundEvent};
use proto::log::command::{Event, EventBody, Party};
use proto::model::channel::{ChannelLink, QueuedSend};
use std::sync::Arc;

const CHAT: &str = "7000000001";

fn recording() -> Recording {
    Recording::new("telegram", include_str!("../../../recorded/telegram.json"))
}

fn succeed(fixture: &Fixture, result: Value) {
    fixture.respond_json(200, json!({ "ok": true, "result": result }));
}

fn refuse(fixture: &Fixture, description: &str) {
    fixture.respond_json(400, json!({ "ok": false, "error_code": 400, "description": description }));
}

fn paths(fixture: &Fixture) -> Vec<String> {
    let token = fixture.account.get("bot_token");
    fixture.requests().iter().map(|request| request.uri().path().replace(token, "")).collect()
}

#[test]
fn update_verification_and_parsing_match_aiogram() {
    recording().check_callbacks();
}

#[test]
fn other_content_becomes_a_text_or_a_placeholder() {
    let recording = recording();
    assert_eq!(recording.event("location").content, Content::text("[Location 52.52, 13.405]"));
    assert_eq!(recording.event("contact").content, Content::text("[Contact] Bo +15550100"));
    let files = vec![Media { id: "s".into(), name: "sticker".into() }];
    assert_eq!(recording.event("sticker").content, Content::Message { text: String::new(), files });
    assert!(matches!(recording.event("timer").content, Content::Remark(_)));
}

/// The event of a private chat's update with these fields.
fn event_with(kind: &str, mut fields: Value) -> InboundEvent {
    (fields["message_id"], fields["chat"]) = (json!(2), json!({ "id": 1, "type": "private" }));
    events::parse(&json!({ "update_id": 9, kind: fields })).unwrap()
}

#[test]
fn links_quotes_forwards_and_unknown_types_are_readable() {
    let event = event_with(
        "message",
        json!({
            "text": "😀 this one", "entities": [{ "type": "text_link", "offset": 3, "length": 4, "url": "https://a.example" }],
            "reply_to_message": { "message_id": 1, "text": "Which?" }, "forward_origin": { "sender_user_name": "Bo" },
        }),
    );
    assert_eq!(event.content, Content::text("😀 this (https://a.example) one"));
    assert_eq!((event.context.quoted.as_str(), event.context.quote.as_str()), ("1", "Which?"));
    assert_eq!(event.context.details, "[forward origin]\nsender user name: Bo\n");
    let poll = event_with("message", json!({ "poll": { "options": [{ "text": "Red" }], "question": "Color?" } }));
    assert_eq!(poll.content, Content::Described("[poll]\ntext: Red\nquestion: Color?".into()));
    let sticker = event_with("message", json!({ "sticker": { "emoji": "👍" } }));
    assert_eq!(sticker.content, Content::Described("[Sticker] 👍".into()));
    let reaction = event_with("message_reaction", json!({ "new_reaction": [{ "emoji": "👍" }] })).context;
    assert_eq!((reaction.quoted.as_str(), reaction.reaction.as_deref()), ("2", Some("👍")));
}

#[test]
fn the_payload_of_start_becomes_an_attribute() {
    let fact = |text: &str| event_with("message", json!({ "text": text })).from.facts.get(3).cloned();
    assert_eq!(fact("/start order_42"), Some(("start_parameter", "order_42".to_owned())));
    assert_eq!((fact("/start"), fact("/start my order")), (None, None));
}

#[test]
fn message_and_webhook_requests_match_aiogram() {
    let (recording, fixture) = (recording(), recording().fixture());
    let texts = [("text", text_part("你好", &[])), ("choices", text_part("OK?", &["Yes", "No"]))];
    let files = ["image/png", "audio/ogg", "audio/mpeg", "video/mp4", "application/pdf"];
    for (name, part) in texts.into_iter().chain(files.map(|media| (media, file_part("a", media, b"bytes")))) {
        succeed(&fixture, json!({ "message_id": 12 }));
        assert_eq!(ready(fixture.client().send(CHAT, &part)).unwrap(), "12");
        recording.check_requests(&fixture, name);
    }
    succeed(&fixture, json!({}));
    ready(Telegram.check(&fixture.client())).unwrap();
    recording.check_requests(&fixture, "check");
    succeed(&fixture, json!(true));
    ready(fixture.client().connect("https://chat.example/v1/channels/demo/shop")).unwrap();
    recording.check_requests(&fixture, "connect");
}

#[test]
fn replacing_a_webhook_requires_the_bot_token() {
    let (own, other) = ("https://chat.example/a", "https://other.example/a");
    for (registered, url, token, is_allowed) in [
        ("", own, "", true),
        (own, own, "", true),
        (own, other, "", false),
        (own, "https://chat.example/b", "", false),
        (own, other, "123:wrong", false),
        (own, other, "123:right", true),
    ] {
        let fixture = Fixture::new("telegram", &[("bot_token", "123:right")]);
        succeed(&fixture, json!({ "url": registered }));
        let checked = ready(fixture.client().check_callback(url, token));
        assert_eq!(checked.ok(), Some(is_allowed), "{registered} to {url} with {token}");
    }
}

#[test]
fn error_classification_matches_aiogram() {
    let (recording, fixture) = (recording(), recording().fixture());
    for error in recording.list("errors") {
        fixture.respond_json(error["status"].as_u64().unwrap().try_into().unwrap(), error["body"].clone());
        let classes: &[&str] = match ready(fixture.client().send(CHAT, &text_part("Hi", &[]))).unwrap_err() {
            Failure::Retry(after, _) if after == Duration::from_secs(7) => &["TelegramRetryAfter"],
            Failure::Retry(..) => &["TelegramServerError"],
            Failure::Refused(FailureReason::Unreachable, _) => &["TelegramForbiddenError"],
            Failure::Refused(..) => &["TelegramBadRequest"],
            Failure::Setup(_) | Failure::Token(_) => &["TelegramUnauthorizedError", "TelegramNotFound"],
        };
        assert!(classes.contains(&error["class"].as_str().unwrap()), "{error}");
    }
}

#[test]
fn a_refused_photo_is_sent_as_a_document() {
    let fixture = recording().fixture();
    refuse(&fixture, "Bad Request: PHOTO_INVALID_DIMENSIONS");
    succeed(&fixture, json!({ "message_id": 12 }));
    ready(fixture.client().send(CHAT, &file_part("a.png", "image/png", b"bytes"))).unwrap();
    assert_eq!(paths(&fixture), ["/bot/sendPhoto", "/bot/sendDocument"]);
}

#[test]
fn a_token_must_be_safe_in_a_url_and_only_its_id_is_permanent() {
    let account = |token| Fixture::new("telegram", &[("bot_token", token)]).account;
    let tokens = ["123:a-B_9", "123", "123:", "bot123:a", "123:a/b"];
    assert_eq!(tokens.map(|token| Telegram.validate(&account(token)).is_ok()), [true, false, false, false, false]);
    assert_eq!(Telegram.app_id(&account("123:new")), "123");
}

#[test]
fn redelivery_with_new_update_id_is_deduplicated() {
    let recording = recording();
    let events = ["text", "text again"].map(|name| recording.event(name));
    assert_eq!(store(&recording.fixture(), events), ["Hello 你好 😀"]);
}

#[test]
fn long_text_is_split_at_4096_units_and_sent_as_utf8() {
    let (fixture, text) = (recording().fixture(), format!("a{}", "😀".repeat(2_048)));
    let (from, device, cid, text) = (Party::System, "d".into(), "c".into(), text.as_str().into());
    let body = EventBody::Message { from, device, n: 0, cid, text, reply_to: None, attachments: Vec::new() };
    let event = Arc::new(Event { seq: 5, ts_ms: 0, body });
    let parts = [0, 1].map(|parts_sent| {
        let messages = vec![(QueuedSend { seq: 5, attempt: 0, parts_sent, since_ms: 0 }, Some(event.clone()))];
        let work = chat::ChannelWork {
            withheld: None,
            email: None,
            site: fixture.account.site,
            link: ChannelLink::default(),
            messages,
        };
        match next_step(&fixture.account, &work, 0) {
            Step::Send { piece: Piece::Text { text, .. }, .. } => text,
            other => panic!("{other:?}"),
        }
    });
    assert_eq!(parts, [format!("a{}", "😀".repeat(2_047)), "😀".into()]);
    succeed(&fixture, json!({ "message_id": 12 }));
    ready(fixture.client().send(CHAT, &text_part(&parts[1], &[]))).unwrap();
    assert!(String::from_utf8_lossy(fixture.requests()[0].body()).contains("\"😀\""));
}

#[test]
fn each_download_requests_a_new_link() {
    let (fixture, media) = (recording().fixture(), Media { id: "v".into(), name: "voice.ogg".into() });
    let [expired, fresh] = [("old", 404), ("new", 200)].map(|(path, status)| {
        succeed(&fixture, json!({ "file_path": path }));
        fixture.respond(status, &[], "bytes");
        ready(fixture.client().download(&media))
    });
    assert!(matches!(expired, Err(Failure::Retry(..))), "{expired:?}");
    assert_eq!(fresh, Ok(File { name: "voice.ogg".into(), bytes: b"bytes".into() }));
    assert_eq!(paths(&fixture), ["/bot/getFile", "/file/bot/old", "/bot/getFile", "/file/bot/new"]);
}

#[test]
fn file_over_20_mb_leaves_the_caption_and_a_note() {
    let (recording, fixture) = (recording(), recording().fixture());
    refuse(&fixture, "Bad Request: file is too big");
    let note = "[The file a.zip could not be stored: Telegram returned: Bad Request: file is too big]";
    assert_eq!(store(&fixture, [recording.event("large file")]), ["Logs", note]);
}

#[test]
fn unreadable_update_is_acknowledged() {
    let recording = recording();
    let mut case = recording.find("callbacks", "text").clone();
    for body in ["{", "[]", r#"{"update_id":1,"new_kind":{}}"#, r#"{"message":{"chat":{"type":"private"}}}"#] {
        case["body"] = body.into();
        let inbound = recording.receive(&case).unwrap();
        assert_eq!((inbound.response.status().as_u16(), inbound.events), (200, Vec::new()));
    }
}

#[test]
fn group_messages_are_left_out_and_channel_posts_ignored() {
    for name in ["group", "supergroup"] {
        assert_eq!(recording().event(name), InboundEvent::in_group(), "{name}");
    }
    assert_eq!(recording().inbound("channel").events, []);
}

#[test]
fn a_message_outside_the_bots_own_chats_is_left_out_with_its_reason() {
    let business = "Telegram Business";
    for (kind, why) in [("business_message", business), ("edited_business_message", business), ("new_message", "type")]
    {
        let content = event_with(kind, json!({ "text": "Hi" })).content;
        assert!(matches!(content, Content::Skipped(reason) if reason.contains(why)), "{kind}");
    }
}

#[test]
fn each_edit_has_own_id_and_references_original() {
    let recording = recording();
    let [original, first, second] = ["text", "edit", "second edit"].map(|name| recording.event(name));
    assert!(original.id != first.id && first.id != second.id);
    assert_eq!(second.content, Content::Edit { target: original.id, text: "Hey".into() });
    assert_eq!(recording.inbound("live location").events, []);
}
