//! Tests of Feishu against its Python SDK.

use super::*;
use crate::inbound::{self, Outcome};
use crate::platforms::api::recording::{Recording, describe, store};
use crate::testing::{Fixture, file_part, ready, text_part};
use crate::{Content, InboundEvent, Reason};
use proto::log::command::Command;
use proto::model::action::Act;

fn recording() -> Recording {
    Recording::new("feishu", include_str!("../../../recorded/feishu.json"))
}

fn issue_token(fixture: &Fixture, token: &str) {
    fixture.respond_json(200, json!({ "code": 0, "tenant_access_token": token, "expire": 7_200 }));
}

/// An account that has a token.
fn connected() -> Fixture {
    let fixture = recording().fixture();
    issue_token(&fixture, "t-1");
    ready(fixture.client().connect("")).unwrap();
    fixture.requests();
    fixture
}

fn send(fixture: &Fixture, part: &Part) {
    fixture.respond_json(200, json!({ "code": 0, "data": { "message_id": "om_2" } }));
    assert_eq!(ready(fixture.client().send("ou_1", part)).unwrap(), "om_2");
}

#[test]
fn event_verification_and_parsing_match_sdk() {
    let recording = recording();
    recording.check_callbacks();
    for name in ["verification", "encrypted verification", "click"] {
        let response = wire::json(&recording.inbound(name).response).unwrap();
        assert_eq!(response, recording.find("callbacks", name)["response"], "{name}");
    }
}

#[test]
fn unsigned_requests_reveal_nothing_about_their_decryption() {
    let recording = recording();
    let mut case = recording.find("rejected", "unsigned").clone();
    let expected = recording.receive(&case).unwrap_err();
    for bytes in [0, 15, 16, 32, 33, 4_096] {
        case["body"] = json!({ "encrypt": Base64::encode_string(&vec![7; bytes]) }).to_string().into();
        assert_eq!(recording.receive(&case).unwrap_err(), expected);
    }
}

#[test]
fn text_and_files_are_parsed_for_each_message_type() {
    let recording = recording();
    let with_file = |text: &str, path: &str, name: &str| {
        let file = Media { id: format!("om_1/resources/{path}"), name: name.into() };
        Content::Message { text: text.into(), files: vec![file] }
    };
    let expected = [
        ("mention", Content::text("Ask @Bo")),
        ("post", with_file("Order\nSee this (https://shop.example)", "img_1?type=image", "image.jpg")),
        ("image", with_file("", "img_1?type=image", "image.jpg")),
        ("file", with_file("", "file_1?type=file", "a.pdf")),
        ("audio", with_file("", "file_1?type=file", "voice.ogg")),
        ("video", with_file("", "file_1?type=file", "a.mp4")),
        ("location", Content::text("[Location 39.9, 116.4] Shop")),
        ("sticker", Content::Unsupported("sticker".into())),
    ];
    for (name, content) in expected {
        assert_eq!(recording.event(name).content, content);
    }
}

#[test]
fn rich_text_keeps_struck_words_marked_and_names_mentions() {
    let struck = json!({ "tag": "text", "text": "3", "style": ["bold", "lineThrough"] });
    let mention = json!({ "tag": "at", "user_id": "@_user_1", "user_name": "" });
    let post = json!({ "content": [[struck, { "tag": "text", "text": " 2 for " }, mention]] });
    let message = json!({
        "message_id": "om_1", "chat_id": "oc_1", "chat_type": "p2p", "message_type": "post",
        "content": post.to_string(), "mentions": [{ "key": "@_user_1", "name": "Bo" }],
    });
    let event = json!({ "sender": { "sender_type": "user", "sender_id": { "open_id": "ou_1" } }, "message": message });
    let parsed = events::parse(&json!({ "header": { "event_type": "im.message.receive_v1" }, "event": event }));
    assert_eq!(parsed.unwrap().content, Content::text("~~3~~ 2 for @Bo"));
}

#[test]
fn sent_messages_match_sdk() {
    let (recording, fixture) = (recording(), recording().fixture());
    issue_token(&fixture, "t-1");
    send(&fixture, &text_part("你好", &[]));
    recording.check_requests(&fixture, "token and text");
    let opus = [&b"OggS"[..], &[0; 24], b"OpusHead"].concat();
    for (media, bytes) in [("image/png", &b"bytes"[..]), ("audio/ogg", &opus), ("application/pdf", b"bytes")] {
        fixture.respond_json(200, json!({ "code": 0, "data": { "image_key": "k1", "file_key": "k1" } }));
        send(&fixture, &file_part("a", media, bytes));
        recording.check_requests(&fixture, media);
    }
}

#[test]
fn card_click_becomes_visitor_message() {
    let (recording, fixture) = (recording(), connected());
    send(&fixture, &text_part("OK?", &["Yes", "No"]));
    let body = describe(&fixture.requests()[0])["body"].take();
    let card: Value = serde_json::from_str(&text(&body["content"])).unwrap();
    assert_eq!([&body["msg_type"], &card["elements"][0]["text"]["content"]], ["interactive", "OK?"]);
    let mut click: Value = serde_json::from_str(&text(&recording.find("callbacks", "click")["body"])).unwrap();
    click["event"]["action"]["value"] = card["elements"][1]["actions"][1]["value"].clone();
    let answer = events::parse(&click).unwrap();
    assert_eq!((answer.from, answer.content), (recording.event("text").from, Content::text("No")));
}

#[test]
fn rejected_token_is_refreshed_and_retry_reuses_uuid() {
    let fixture = connected();
    fixture.respond_json(400, json!({ "code": 99_991_663, "msg": "invalid token" }));
    issue_token(&fixture, "t-2");
    send(&fixture, &text_part("Hi", &[]));
    let [first, _, second] = fixture.requests().try_into().unwrap();
    assert_eq!([&first, &second].map(|sent| header(sent.headers(), "authorization")), ["Bearer t-1", "Bearer t-2"]);
    assert_eq!(first.body(), second.body());
}

#[test]
fn errors_are_classified_by_code() {
    let fixture = connected();
    let fail = |status, code: u64| {
        fixture.respond(status, &[("x-ogw-ratelimit-reset", "7")], json!({ "code": code, "msg": "m" }).to_string());
        ready(fixture.client().send("ou_1", &text_part("Hi", &[]))).unwrap_err()
    };
    for (status, code) in [(429, 99_991_400), (400, 99_991_400), (400, 230_020), (500, 1_500)] {
        assert!(matches!(fail(status, code), Failure::Retry(after, _) if after == Duration::from_secs(7)), "{code}");
    }
    assert!([230_006, 99_991_672, 99_991_401].into_iter().all(|code| matches!(fail(400, code), Failure::Setup(_))));
    assert!(matches!(fail(400, 230_053), Failure::Refused(FailureReason::Unreachable, _)));
    assert!(matches!(fail(400, 230_001), Failure::Refused(FailureReason::Other, _)));
    fixture.respond_json(200, json!({ "code": 10_014, "msg": "app secret invalid" }));
    let expected = "check the App ID and App Secret (Feishu error 10014: app secret invalid)";
    assert_eq!(ready(fixture.client().connect("")), Err(Failure::Setup(expected.into())));
}

#[test]
fn late_redelivery_with_new_event_id_is_deduplicated() {
    let recording = recording();
    let mut late = recording.find("callbacks", "encrypted").clone();
    late["now_ms"] = json!(late["now_ms"].as_u64().unwrap() + 7 * 3_600_000);
    let [late] = recording.receive(&late).unwrap().events.try_into().unwrap();
    assert_eq!(store(&recording.fixture(), [recording.event("text"), recording.event("text again"), late]), ["你好"]);
}

#[test]
fn file_is_copied_at_once() {
    let (recording, fixture) = (recording(), connected());
    fixture.respond(200, &[], "bytes");
    store(&fixture, [recording.event("image")]);
    recording.check_requests(&fixture, "download");
    assert_eq!(fixture.host.state().files[0].1.bytes, b"bytes");
}

#[test]
fn refused_file_adds_note_and_unknown_events_are_accepted() {
    let (recording, fixture) = (recording(), connected());
    fixture.respond_json(400, json!({ "code": 234_037, "msg": "too large" }));
    let note = "[The file a.pdf could not be stored: Feishu error 234037: too large]";
    assert_eq!(store(&fixture, [recording.event("file")]), [note]);
    let mut case = recording.find("callbacks", "text").clone();
    case["body"] = text(&case["body"]).replace("im.message.receive_v1", "im.new.event_v9").into();
    assert_eq!(recording.receive(&case).unwrap().events, []);
}

#[test]
fn group_messages_are_left_out_and_other_bots_ignored() {
    assert_eq!(recording().event("group"), InboundEvent::in_group());
    assert_eq!(recording().inbound("bot").events, []);
}

#[test]
fn recall_finds_the_visitor_and_the_message() {
    let [original, recall] = ["text", "recall"].map(|name| recording().event(name));
    assert_ne!(recall.id, original.id);
    assert_eq!((recall.from.user, recall.content), (original.from.user, Content::Recall { target: original.id }));
}

#[test]
fn forwarded_messages_become_a_text_file_and_a_reply_names_its_parent() {
    let message = json!({ "message_id": "om_2", "parent_id": "om_1", "chat_id": "oc_1", "chat_type": "p2p",
        "message_type": "merge_forward", "content": "Merged and Forwarded Message" });
    let sender = json!({ "sender_type": "user", "sender_id": { "open_id": "ou_1" } });
    let header = json!({ "event_type": "im.message.receive_v1" });
    let event = events::parse(&json!({ "header": header, "event": { "sender": sender, "message": message } })).unwrap();
    assert_eq!(event.context.quoted, "om_1");
    let Content::Message { files, .. } = event.content else { panic!("no file") };
    let fixture = recording().fixture();
    issue_token(&fixture, "t-1");
    let items =
        json!([{ "msg_type": "merge_forward" }, { "msg_type": "text", "body": { "content": r#"{"text":"Late"}"# } }]);
    fixture.respond_json(200, json!({ "code": 0, "data": { "items": items } }));
    let file = ready(fixture.client().download(&files[0])).unwrap();
    assert_eq!(file.bytes, b"Forwarded messages\n\n[text]\ntext: Late\n\n");
    crate::check::tests::assert_calls(&fixture, "forwarded");
}

fn reaction(change: &str, operator: &str, name: &str) -> Option<InboundEvent> {
    let header = json!({ "event_type": format!("im.message.reaction.{change}_v1") });
    let event = json!({ "message_id": "om_1", "reaction_type": { "emoji_type": name }, "operator_type": operator,
        "user_id": { "open_id": "ou_1" }, "action_time": "7" });
    events::parse(&json!({ "header": header, "event": event }))
}

fn message_in(chat_id: &str) -> Value {
    json!({ "code": 0, "data": { "items": [{ "chat_id": chat_id }] } })
}

#[test]
fn each_reaction_is_added_to_its_message_and_removed_once() {
    let fixture = connected();
    store(&fixture, [recording().event("text")]);
    for (change, name) in [("created", "THUMBSUP"), ("created", "LGTM"), ("created", "LGTM"), ("deleted", "THUMBSUP")] {
        fixture.respond_json(200, message_in("oc_1"));
        store(&fixture, reaction(change, "user", name));
        assert_eq!(fixture.requests()[0].uri().path(), "/open-apis/im/v1/messages/om_1");
    }
    let act = |command: &Command| if let Command::Act { act, .. } = command { Some(act.clone()) } else { None };
    let acts: Vec<Act> = fixture.host.state().events.iter().filter_map(act).collect();
    let expected = [("👍", true), ("ＬＧＴＭ", true), ("👍", false)];
    assert_eq!(acts, expected.map(|(emoji, on)| Act::React { seq: 1, emoji: emoji.into(), on }));
    assert_eq!(reaction("created", "app", "OK"), None);
}

#[test]
fn a_reaction_without_a_known_chat_is_retried_or_listed() {
    let fixture = connected();
    let deliver = |status: u16, body: Value| {
        fixture.respond_json(status, body);
        ready(inbound::store(&fixture.host, &fixture.client(), reaction("created", "user", "OK").unwrap()))
    };
    assert!(deliver(429, json!({ "code": 99_991_400 })).is_err_and(|error| error.is_temporary()));
    for (status, body, code) in
        [(400, json!({ "code": 230_027 }), Reason::Other), (200, message_in("oc_group"), Reason::UnknownUser)]
    {
        assert!(matches!(deliver(status, body), Ok(Outcome::LeftOut(left_out)) if left_out.code == code));
    }
    assert!(fixture.host.state().links.is_empty());
}
