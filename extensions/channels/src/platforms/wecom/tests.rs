//! Tests of WeCom. Callbacks, tokens and media are compared with recordings; the `kf` API follows WeCom's
//! documentation.

use crate::platforms::wechat::tests::{account_of, assert_same, body_of, changed, entries, entry};
use crate::platforms::wechat::tests::{issue_token, replay, respond_code};
use crate::testing::{Fixture, file_part, ready, text_part};
use crate::{Content, Failure, InboundEvent, Media, Reference, Sender, inbound, wire};
use host::File;
use proto::log::command::{Command, Party};
use proto::model::channel::{DEVICE, DEVICE_WITHOUT_BOTS, FailureReason};
use serde_json::{Value, json};

const RECORDING: &str = include_str!("../../../recorded/wecom.json");

fn recorded(name: &str) -> Value {
    entry(RECORDING, "callbacks", name)
}

/// An account whose first request gets the token `T1`.
fn fixture() -> Fixture {
    let fixture = account_of("wecom", &recorded("news"));
    issue_token(&fixture, "T1");
    fixture
}

fn message(origin: u8, kind: &str, body: Value) -> Value {
    json!({ "msgid": "w1", "external_userid": "u1", "send_time": 100, "origin": origin, "msgtype": kind, kind: body })
}

/// An event names its customer only in its body.
fn event(body: Value) -> Value {
    let mut entry = json!({ "msgid": "e1", "send_time": 100, "origin": 4, "msgtype": "event", "event": body });
    entry["event"]["external_userid"] = json!("u1");
    entry
}

fn poll(fixture: &Fixture, list: &[Value]) -> Vec<InboundEvent> {
    fixture.respond_json(200, json!({ "errcode": 0, "next_cursor": "c1", "has_more": 0, "msg_list": list }));
    ready(fixture.client().poll("", "")).unwrap().events
}

/// Polls and stores an entry, and returns the sender, the device and the text of the last stored message.
fn store(fixture: &Fixture, entry: Value, download: Option<Value>) -> (Party, String, String) {
    let event = poll(fixture, &[entry]).remove(0);
    download.into_iter().for_each(|response| fixture.respond_json(200, response));
    ready(inbound::store(&fixture.host, &fixture.client(), event)).unwrap();
    let Some(Command::Send { from, device, text, .. }) = fixture.host.state().events.pop() else {
        panic!("no message")
    };
    (from, device.to_string(), text.to_string())
}

fn send(fixture: &Fixture, text: &str, choices: &[&str]) -> Result<String, Failure> {
    ready(fixture.client().send("u1", &text_part(text, choices)))
}

#[test]
fn url_verification_matches_wechatpy() {
    for one in entries(RECORDING, "callbacks").into_iter().filter(|one| one["method"] == "GET") {
        let unescaped = changed(one.clone(), "/query", wire::text(&one["query"]).replace("%2B", "+"));
        for one in [one, unescaped] {
            assert_eq!(replay("wecom", &one).unwrap().response.body(), wire::text(&one["parsed"]).as_bytes());
        }
    }
}

#[test]
fn callback_only_starts_a_poll_of_its_own_account() {
    let hint = |name| replay("wecom", &recorded(name)).unwrap().poll;
    assert_eq!(hint("news"), Some(wire::text(&recorded("news")["parsed"]["Token"])));
    assert_eq!((hint("other account"), hint("other event")), (None, None));
}

#[test]
fn wrong_credentials_replays_and_plain_bodies_are_rejected() {
    for one in entries(RECORDING, "callbacks") {
        for (pointer, value) in [
            ("/account/token", json!("other")),
            ("/account/corp_id", json!("ww1")),
            ("/account/aes_key", json!("b".repeat(43))),
            ("/now_ms", json!(one["now_ms"].as_u64().unwrap() + 301_000)),
        ] {
            assert!(replay("wecom", &changed(one.clone(), pointer, value)).is_err(), "{pointer}");
        }
    }
    assert!(replay("wecom", &changed(recorded("news"), "/body", "<xml><Event>kf_msg_or_event</Event></xml>")).is_err());
}

#[test]
fn each_type_of_message_becomes_content() {
    let file = Content::Message { text: String::new(), files: vec![Media { id: "m1".into(), name: "file".into() }] };
    for (kind, body, content) in [
        ("text", json!({ "content": "退款[微笑]", "menu_id": "1" }), Content::text("退款🙂")),
        ("file", json!({ "media_id": "m1" }), file),
        ("location", json!({ "name": "塔", "latitude": 23.1, "longitude": 113.3 }), Content::text("塔\n23.1, 113.3")),
        (
            "link",
            json!({ "title": "Shoes", "url": "https://shop.example" }),
            Content::text("Shoes\nhttps://shop.example"),
        ),
        ("business_card", json!({ "userid": "x" }), Content::Described("[business card]\nuserid: x".into())),
        (
            "channels_shop_order",
            json!({ "order_id": "17", "product_titles": "鞋" }),
            Content::Described("[channels shop order]\norder id: 17\nproduct titles: 鞋".into()),
        ),
        ("note", json!({}), Content::Unsupported("note".into())),
    ] {
        let list = [json!(7), event(json!({ "event_type": "enter_session" })), message(3, kind, body)];
        let expected = InboundEvent {
            id: "w1".into(),
            from: Sender::new("u1"),
            at_ms: 100_000,
            content,
            context: crate::Context::default(),
        };
        assert_eq!(poll(&fixture(), &list), [expected]);
    }
}

#[test]
fn an_unescaped_control_character_does_not_block_a_page() {
    let fixture = fixture();
    let page = json!({ "msg_list": [message(3, "text", json!({ "content": "a|b" }))] });
    fixture.respond(200, &[], page.to_string().replace('|', "\u{14}"));
    assert_eq!(ready(fixture.client().poll("", "")).unwrap().events[0].content, Content::text("a b"));
}

#[test]
fn a_repeated_part_has_the_same_msgid_and_counts_as_sent() {
    let (fixture, key) = (fixture(), text_part("", &[]).key);
    for code in [0, 95033] {
        respond_code(&fixture, code, "");
        assert_eq!(send(&fixture, "你好", &[]), Ok(key.clone()));
        let request = fixture.requests().pop().unwrap();
        let body = json!({ "touser": "u1", "open_kfid": "wk1", "msgid": key, "msgtype": "text", "text": { "content": "你好" } });
        assert_eq!((request.uri().path(), body_of(&request)), ("/cgi-bin/kf/send_msg", body));
    }
}

#[test]
fn choices_are_a_menu_only_within_its_byte_limits() {
    let fixture = fixture();
    respond_code(&fixture, 0, "ok");
    send(&fixture, "Topic?", &["退款"]).unwrap();
    let menu =
        json!({ "head_content": "Topic?", "list": [{ "type": "click", "click": { "id": "1", "content": "退款" } }] });
    assert_eq!(body_of(&fixture.requests()[1])["msgmenu"], menu);
    let fits = |text: usize, choice: usize| (super::SPEC.has_buttons)(&"好".repeat(text), &["好".repeat(choice)]);
    assert_eq!([fits(341, 42), fits(342, 42), fits(341, 43), fits(0, 1)], [true, false, false, false]);
}

#[test]
fn files_are_uploaded_as_the_type_that_wecom_accepts() {
    let files: [(&str, &[u8], &str); 5] = [
        ("image/png", b"bytes", "image"),
        ("image/webp", b"bytes", "file"),
        ("audio/amr", b"#!AMR\n", "voice"),
        ("audio/webm", b"bytes", "file"),
        ("video/mp4", b"bytes", "video"),
    ];
    for (media, bytes, kind) in files {
        let (fixture, upload) = (fixture(), entry(RECORDING, "requests", "upload"));
        fixture.respond_json(200, json!({ "errcode": 0, "media_id": "m1" }));
        respond_code(&fixture, 0, "ok");
        ready(fixture.client().send("u1", &file_part("a", media, bytes))).unwrap();
        let (requests, path) = (fixture.requests(), wire::text(&upload["path"]).replace("file", kind));
        assert_same(&requests[1], &changed(upload, "/path", path));
        let sent = body_of(&requests[2]);
        assert_eq!((&sent["msgtype"], &sent[kind]), (&json!(kind), &json!({ "media_id": "m1" })));
    }
}

#[test]
fn late_failure_is_reported_only_for_own_messages() {
    let failed = |id: &str| event(json!({ "event_type": "msg_send_fail", "fail_msgid": id, "fail_type": 6 }));
    let events = poll(&fixture(), &[failed("of-another-app"), failed(&text_part("", &[]).key)]);
    let [InboundEvent { from, content: Content::Failed { target, reason, .. }, .. }] = &events[..] else {
        panic!("{events:?}")
    };
    let ours = Reference { session: None, seq: 5, attempt: 0 };
    assert_eq!((from.user.as_str(), *target, *reason), ("u1", ours, FailureReason::QuotaUsed));
}

#[test]
fn a_session_that_staff_took_over_fails_the_message() {
    let fixture = fixture();
    respond_code(&fixture, 95018, "send msg session status invalid");
    assert!(matches!(send(&fixture, "hi", &[]), Err(Failure::Refused(_, detail)) if detail.contains("staff")));
}

#[test]
fn token_that_expires_early_is_replaced() {
    let fixture = fixture();
    respond_code(&fixture, 42001, "access_token expired");
    issue_token(&fixture, "T2");
    poll(&fixture, &[]);
    let requests = fixture.requests();
    assert_same(&requests[2], &entry(RECORDING, "requests", "token"));
    assert_eq!((requests.len(), wire::query(&requests[3], "access_token")), (4, "T2".to_owned()));
}

#[test]
fn connection_test_names_the_untrusted_address() {
    let fixture = fixture();
    respond_code(&fixture, 60020, "not allow to access from your ip, hint: [1], from ip: 203.0.113.7, more info at x");
    let tested = ready(fixture.client().connect(""));
    assert!(matches!(&tested, Err(Failure::Setup(detail)) if detail.starts_with("add 203.0.113.7 to")), "{tested:?}");
}

#[test]
fn poll_requests_amr_voice_format() {
    let fixture = fixture();
    poll(&fixture, &[]);
    assert_eq!(body_of(&fixture.requests()[1]), json!({ "open_kfid": "wk1", "limit": 1_000, "voice_format": 0 }));
}

#[test]
fn file_is_fetched_at_once_and_an_expired_one_is_noted() {
    let (fixture, expired) = (fixture(), json!({ "errcode": 40007, "errmsg": "invalid media_id" }));
    let (_, _, text) = store(&fixture, message(3, "file", json!({ "media_id": "m1" })), Some(expired));
    assert!(text.contains("no longer has the file") && fixture.host.state().files.is_empty(), "{text}");
    assert_same(&fixture.requests()[2], &entry(RECORDING, "requests", "download"));
}

#[test]
fn document_keeps_its_bytes_and_its_name_in_any_encoding() {
    let headers: [(&[u8], &str); 5] = [
        (b"attachment; filename=\"__.json\"; filename*=utf-8''%E5%8F%91%E7%A5%A8%20a+b&c.json", "发票 a+b&c.json"),
        ("attachment; filename=\"发票;1.json\"".as_bytes(), "发票;1.json"),
        (b"attachment; filename=\"\xb7\xa2\xc6\xb1.json\"", "发票.json"),
        (b"attachment; filename=%E5%8F%91.json; size=1", "发.json"),
        (b"attachment", "file"),
    ];
    for (header, name) in headers {
        let (fixture, bytes) = (fixture(), br#"{"errcode":40007}"#.to_vec());
        let response = http::Response::builder().header("content-disposition", header).body(bytes.clone()).unwrap();
        fixture.host.state().responses.push_back(Ok(response));
        let file = ready(fixture.client().download(&Media { id: "m1".into(), name: "file".into() }));
        assert_eq!(file, Ok(File { name: name.into(), bytes }));
    }
}

#[test]
fn empty_page_continues_with_account_cursor() {
    let mut fixture = fixture();
    let next = |fixture: &Fixture, cursor: &str, response: Value| {
        fixture.respond_json(200, response);
        let page = ready(fixture.client().poll(cursor, "ENCsync")).unwrap();
        (page, body_of(&fixture.requests().pop().unwrap()))
    };
    let (first, _) = next(&fixture, "", json!({ "next_cursor": "c1", "has_more": 1, "msg_list": [] }));
    let (last, sent) = next(&fixture, &first.cursor, json!({ "has_more": 0 }));
    assert_eq!((first.has_more, last.has_more, &last.cursor), (true, false, &first.cursor));
    assert_eq!((&sent["cursor"], &sent["token"]), (&json!("c1"), &json!("ENCsync")));
    fixture.account.settings.fields.insert("open_kfid".into(), "wk2".into());
    assert!(next(&fixture, &last.cursor, json!({})).1["cursor"].is_null());
}

#[test]
fn bots_ignore_history_from_before_the_account() {
    for (created_ms, device) in [(100_000, DEVICE), (86_400_000, DEVICE_WITHOUT_BOTS)] {
        let mut fixture = fixture();
        fixture.account.settings.created_ms = created_ms;
        assert_eq!(store(&fixture, message(3, "text", json!({ "content": "hi" })), None).1, device);
    }
}

#[test]
fn recall_refers_to_the_original_and_has_its_own_id() {
    let recall = poll(&fixture(), &[event(json!({ "event_type": "user_recall_msg", "recall_msgid": "w1" }))]).remove(0);
    assert_eq!((recall.from, recall.content), (Sender::new("u1"), Content::Recall { target: "w1".into() }));
    assert_ne!(recall.id, "w1");
}

#[test]
fn staff_reply_is_stored_as_a_message_of_the_site() {
    let from_site = |text: &str| (Party::System, DEVICE.to_owned(), text.to_owned());
    assert_eq!(store(&fixture(), message(5, "text", json!({ "content": "Hello" })), None), from_site("Hello"));
    let image = message(5, "image", json!({ "media_id": "m1" }));
    assert_eq!(store(&fixture(), image, None), from_site("[Sent in WeCom: image]"));
}
