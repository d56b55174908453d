//! Tests of WeChat against the recordings of wechatpy and @wecom/crypto. WeCom's tests share the helpers.

use super::text;
use crate::testing::{Fixture, callback, file_part, ready, text_part};
use crate::{Content, Failure, Inbound, Media, Rejected, inbound, wire};
use host::{File, Request};
use proto::log::command::Command;
use proto::model::channel::{DEVICE_WITHOUT_BOTS, FailureReason};
use serde_json::{Value, json};

const RECORDING: &str = include_str!("../../../recorded/wechat.json");
const TEXT: &str = " 你好 <b> & \"q\"\n😀";

pub fn entries(recording: &str, list: &str) -> Vec<Value> {
    serde_json::from_str::<Value>(recording).unwrap()[list].as_array().unwrap().clone()
}

pub fn entry(recording: &str, list: &str, name: &str) -> Value {
    entries(recording, list).into_iter().find(|entry| entry["name"] == name).unwrap()
}

/// The account of a recorded callback.
pub fn account_of(platform: &str, recorded: &Value) -> Fixture {
    let fields = recorded["account"].as_object().unwrap().iter();
    let fields: Vec<_> = fields.map(|(name, value)| (name.as_str(), value.as_str().unwrap())).collect();
    let mut fixture = Fixture::new(platform, &fields);
    fixture.account.settings.base_url = "http://127.0.0.1:9".into();
    fixture
}

pub fn replay(platform: &str, recorded: &Value) -> Result<Inbound, Rejected> {
    let (account, field) = (account_of(platform, recorded).account, |name: &str| wire::text(&recorded[name]));
    let request = callback(&field("method"), &field("query"), &[], field("body"));
    account.platform.receive(&account, &request, recorded["now_ms"].as_u64().unwrap())
}

/// A recorded callback with one value replaced.
pub fn changed(mut recorded: Value, pointer: &str, value: impl Into<Value>) -> Value {
    *recorded.pointer_mut(pointer).unwrap() = value.into();
    recorded
}

pub fn issue_token(fixture: &Fixture, token: &str) {
    fixture.respond_json(200, json!({ "access_token": token, "expires_in": 7_200 }));
}

pub fn respond_code(fixture: &Fixture, code: i64, message: &str) {
    fixture.respond_json(200, json!({ "errcode": code, "errmsg": message }));
}

pub fn body_of(request: &Request) -> Value {
    serde_json::from_slice(request.body()).unwrap()
}

/// Compares a request with wechatpy's. The order of the query does not matter.
pub fn assert_same(ours: &Request, theirs: &Value) {
    let parts = |path: &str| path.split(['?', '&']).map(str::to_owned).collect::<std::collections::BTreeSet<_>>();
    assert_eq!(ours.method().as_str(), theirs["method"]);
    assert_eq!(parts(ours.uri().path_and_query().unwrap().as_str()), parts(&wire::text(&theirs["path"])));
    if theirs["body"]["media"].is_string() {
        assert!(String::from_utf8_lossy(ours.body()).contains("; name=\"media\"; filename="));
    } else if !theirs["body"].is_null() {
        assert_eq!(body_of(ours), theirs["body"]);
    }
}

fn recorded(name: &str) -> Value {
    entry(RECORDING, "callbacks", name)
}

/// An account whose first request gets the token `T1`.
fn fixture() -> Fixture {
    let fixture = account_of("wechat", &recorded("text"));
    issue_token(&fixture, "T1");
    fixture
}

/// The plain signature does not cover the body, so a recorded query is valid with any body.
fn receive_plain(body: &str) -> Result<Inbound, Rejected> {
    replay("wechat", &changed(recorded("text"), "/body", body))
}

fn xml(kind: &str, rest: &str) -> String {
    format!("<xml><FromUserName>u1</FromUserName><MsgType>{kind}</MsgType>{rest}<MsgId>7</MsgId></xml>")
}

fn send(fixture: &Fixture) -> Result<String, Failure> {
    ready(fixture.client().send("u1", &text_part("你好", &[])))
}

fn download(fixture: &Fixture, kind: &str) -> Result<File, Failure> {
    ready(fixture.client().download(&Media { id: "m1".into(), name: kind.into() }))
}

/// Stores a callback's message, and returns the device and the text of everything stored so far.
fn store(fixture: &Fixture, received: Result<Inbound, Rejected>) -> Vec<(String, String)> {
    ready(inbound::store(&fixture.host, &fixture.client(), received.unwrap().events.remove(0))).unwrap();
    let message = |command: &Command| match command {
        Command::Send { device, text, .. } => (device.to_string(), text.to_string()),
        other => panic!("{other:?}"),
    };
    fixture.host.state().events.iter().map(message).collect()
}

#[test]
fn parsing_matches_wechatpy_for_every_format() {
    for one in entries(RECORDING, "callbacks").iter().filter(|one| one["method"] == "POST") {
        let (received, parsed) = (replay("wechat", one).unwrap(), &one["parsed"]);
        assert_eq!(received.response.body(), b"success");
        let file = |kind: &str| super::media::content(kind, wire::text(&parsed["media_id"]), String::new());
        let content = match parsed["type"].as_str().unwrap() {
            "event" => None,
            "text" => Some(Content::text(TEXT)),
            "location" => Some(Content::text("广州\n23.134521, 113.358803")),
            "link" => Some(Content::text("Shoes\nRed\nhttps://shop.example/?a=1&b=2")),
            kind => Some(file(kind.trim_start_matches("short"))),
        };
        let expected =
            content.map(|it| (wire::text(&parsed["id"]), wire::text(&parsed["user"]), one["now_ms"].clone(), it));
        let ours =
            received.events.into_iter().map(|event| (event.id, event.from.user, json!(event.at_ms), event.content));
        assert_eq!(ours.collect::<Vec<_>>(), Vec::from_iter(expected), "{}", one["name"]);
    }
}

#[test]
fn url_verification_returns_the_echo() {
    assert_eq!(replay("wechat", &recorded("verify")).unwrap().response.body(), b"4711");
}

#[test]
fn a_wrong_token_or_an_old_timestamp_is_rejected() {
    for one in entries(RECORDING, "callbacks") {
        let now_ms = one["now_ms"].as_u64().unwrap();
        let with = |pointer, value: Value| replay("wechat", &changed(one.clone(), pointer, value));
        assert!(with("/account/token", json!("other")).unwrap_err().0.contains("signature"));
        assert!(with("/query", json!("")).is_err());
        assert!(with("/now_ms", json!(now_ms + 300_000)).is_ok());
        assert!(with("/now_ms", json!(now_ms + 301_000)).unwrap_err().0.contains("timestamp"));
        assert!(with("/now_ms", json!(now_ms - 301_000)).is_err());
    }
}

#[test]
fn an_account_with_a_key_accepts_only_its_own_ciphertext() {
    let why =
        |pointer, value: Value| replay("wechat", &changed(recorded("text encrypted"), pointer, value)).unwrap_err().0;
    assert!(why("/body", recorded("text")["body"].clone()).contains("not encrypted"));
    assert!(why("/body", recorded("image encrypted")["body"].clone()).contains("signature"));
    assert!(why("/account/app_id", json!("wx1")).contains("another account"));
    assert!(why("/account/aes_key", json!("b".repeat(43))).contains("decryption"));
    assert!(why("/account/aes_key", json!("")).contains("enter the EncodingAESKey"));
}

#[test]
fn compatible_mode_ignores_the_plain_fields() {
    let one = recorded("text encrypted");
    let body = wire::text(&one["body"]).replace("<xml>", "<xml><MsgType>text</MsgType><Content>other</Content>");
    assert_eq!(replay("wechat", &changed(one, "/body", body)).unwrap().events[0].content, Content::text(TEXT));
}

#[test]
fn doctypes_entities_and_deep_nesting_are_refused() {
    let nested = |depth| xml("text", &format!("{}{}", "<a>".repeat(depth), "</a>".repeat(depth)));
    for body in [
        format!("<!DOCTYPE xml [<!ENTITY a \"b\">]>{}", xml("text", "")),
        xml("text", "<Content>&a;</Content>"),
        xml("text", "<Content></Other>"),
        xml("text", "").replace("</xml>", ""),
        nested(16),
        format!("{}1{}", "{\"a\":".repeat(5_000), "}".repeat(5_000)),
        String::new(),
    ] {
        assert!(receive_plain(&body).is_err(), "{body:.80}");
    }
    assert!(receive_plain(&nested(15)).is_ok());
}

#[test]
fn xml_text_keeps_references_and_cannot_replace_the_sender() {
    let rest = "<Content>a &amp; &#x597D;<![CDATA[ &lt;]]></Content><FromUserName>u2</FromUserName>";
    let event =
        receive_plain(&format!("\u{feff}<?xml version=\"1.0\"?>\n{}", xml("text", rest))).unwrap().events.remove(0);
    assert_eq!((event.from.user.as_str(), event.content), ("u1", Content::text("a & 好 &lt;")));
}

#[test]
fn an_unknown_type_is_acknowledged_as_unsupported() {
    assert_eq!(receive_plain(&xml("poll", "")).unwrap().events[0].content, Content::Unsupported("poll".into()));
}

#[test]
fn sent_messages_match_wechatpy() {
    let theirs = |name| entry(RECORDING, "requests", name);
    let files: [(&str, &str, &[u8]); 3] =
        [("image", "image/png", b"bytes"), ("voice", "audio/amr", b"#!AMR\n"), ("video", "video/mp4", b"bytes")];
    for (kind, media, bytes) in files {
        let fixture = fixture();
        fixture.respond_json(200, json!({ "media_id": "m1" }));
        respond_code(&fixture, 0, "ok");
        ready(fixture.client().send("u1", &file_part("unnamed", media, bytes))).unwrap();
        let (requests, path) = (fixture.requests(), wire::text(&theirs("upload")["path"]).replace("image", kind));
        assert_same(&requests[1], &changed(theirs("upload"), "/path", path));
        assert!(String::from_utf8_lossy(requests[1].body()).contains(&format!("filename=\"{kind}.")));
        assert_same(&requests[2], &theirs(kind));
    }
}

#[test]
fn a_document_fails_without_a_request() {
    let fixture = fixture();
    let sent = ready(fixture.client().send("u1", &file_part("a.pdf", "application/pdf", b"%PDF-")));
    assert!(matches!(sent, Err(Failure::Refused(FailureReason::Unsupported, _))), "{sent:?}");
    assert!(fixture.requests().is_empty());
}

#[test]
fn error_codes_decide_whether_a_message_is_retried() {
    let failure = |code| {
        let fixture = fixture();
        respond_code(&fixture, code, "no way rid: 1-2");
        send(&fixture).unwrap_err()
    };
    assert!(matches!(failure(45015), Failure::Refused(FailureReason::WindowClosed, _)));
    assert!(matches!(failure(45047), Failure::Refused(FailureReason::QuotaUsed, _)));
    assert!(matches!(failure(48001), Failure::Setup(_)));
    assert!(matches!(failure(-1), Failure::Retry(..)));
    assert!(matches!(failure(45009), Failure::Retry(pause, _) if !pause.is_zero()));
    assert_eq!(failure(7).to_string(), "the platform refused the request: no way (error 7)");
    let fixture = fixture();
    fixture.respond_json(502, json!({ "message": "bad gateway" }));
    assert!(matches!(send(&fixture), Err(Failure::Retry(..))));
}

#[test]
fn key_with_trailing_bits_is_accepted() {
    let one = recorded("text encrypted");
    assert!(wire::text(&one["account"]["aes_key"]).ends_with('G'));
    assert_eq!(replay("wechat", &one).unwrap().events[0].content, Content::text(TEXT));
    for (key, is_valid) in
        [("G".repeat(43), true), ("G".repeat(42), false), ("G".repeat(47), false), ("好".into(), false)]
    {
        let account = Fixture::new("wechat", &[("aes_key", key.as_str())]).account;
        assert_eq!(account.platform.validate(&account).is_ok(), is_valid, "{key}");
    }
}

#[test]
fn rejected_token_is_replaced_once_without_force() {
    let fixture = fixture();
    respond_code(&fixture, 42001, "access_token expired");
    issue_token(&fixture, "T2");
    respond_code(&fixture, 40001, "invalid credential");
    assert!(matches!(send(&fixture), Err(Failure::Setup(_))));
    let requests = fixture.requests();
    assert_eq!((requests.len(), requests[2].uri().path()), (4, "/cgi-bin/stable_token"));
    let stable = json!({ "grant_type": "client_credential", "appid": "wx0123456789abcdef", "secret": "test-secret" });
    assert_eq!((body_of(&requests[2]), wire::query(&requests[3], "access_token")), (stable, "T2".to_owned()));
}

#[test]
fn wrong_secret_is_not_retried_for_every_message() {
    let fixture = account_of("wechat", &recorded("text"));
    respond_code(&fixture, 40125, "invalid appsecret test-secret");
    for _ in 0..3 {
        let Err(Failure::Setup(detail)) = send(&fixture) else { panic!("the message must keep waiting") };
        assert!(detail.starts_with("check the AppID and AppSecret") && !detail.contains("test-secret"), "{detail}");
    }
    assert_eq!(fixture.requests().len(), 1);
}

#[test]
fn error_names_the_address_to_allowlist() {
    let fixture = account_of("wechat", &recorded("text"));
    respond_code(&fixture, 40164, "invalid ip 203.0.113.7 ipv6 ::ffff:203.0.113.7, not in whitelist rid: 1-2");
    let tested = ready(fixture.client().connect(""));
    assert!(matches!(&tested, Err(Failure::Setup(detail)) if detail.starts_with("add 203.0.113.7 to")), "{tested:?}");
    assert_eq!(send(&fixture).map(drop), tested);
}

#[test]
fn callback_succeeds_while_its_file_is_unavailable() {
    let fixture = fixture();
    fixture.respond(504, &[], "");
    assert!(store(&fixture, replay("wechat", &recorded("image"))).is_empty());
    assert_eq!(fixture.requests().len(), 2);
}

#[test]
fn text_is_sent_as_utf8_without_escapes() {
    let fixture = fixture();
    respond_code(&fixture, 0, "ok");
    send(&fixture).unwrap();
    let request = fixture.requests().remove(1);
    assert_same(&request, &entry(RECORDING, "requests", "text"));
    assert!(String::from_utf8_lossy(request.body()).contains("你好"));
}

#[test]
fn voice_format_is_detected_from_content_and_skips_bots() {
    let speex = [b"OggS".as_slice(), &[0; 24], b"Speex   "].concat();
    let formats: [(&[u8], &str); 4] =
        [(b"#!AMR\n<", "voice.amr"), (b"\x02#!SILK_V3", "voice.silk"), (&speex, "voice.spx"), (b"\x1e\x9d", "voice")];
    for (bytes, name) in formats {
        let fixture = fixture();
        fixture.respond(200, &[("content-disposition", "attachment; filename=\"m1.amr\"")], bytes);
        let stored = store(&fixture, replay("wechat", &recorded("voice")));
        assert_eq!(stored, [(DEVICE_WITHOUT_BOTS.to_owned(), String::new())]);
        assert_eq!(fixture.host.state().files[0].1, File { name: name.into(), bytes: bytes.into() });
    }
    let received = receive_plain(&xml("voice", "<MediaId>m1</MediaId><Recognition>退款</Recognition>")).unwrap();
    assert_eq!(received.events[0].content, super::media::content("voice", "m1".into(), "退款".into()));
}

#[test]
fn sticker_is_a_placeholder_that_no_bot_answers() {
    for sticker in ["【收到不支持的消息类型，暂无法显示】", "[收到不支援的訊息類型，無法顯示]", "[Unsupported message]"]
    {
        let stored = store(&fixture(), receive_plain(&xml("text", &format!("<Content>{sticker}</Content>"))));
        assert_eq!(stored, [(DEVICE_WITHOUT_BOTS.to_owned(), "[Unsupported sticker]".to_owned())]);
    }
}

#[test]
fn known_codes_become_emoji() {
    assert_eq!(text::content("好/::)[微笑][Smile] /::Dyes/:strong/:@@"), Content::text("好🙂🙂🙂 😁yes👍👊"));
    let unchanged = "GET /api/:version/:list [1] [未知] /";
    assert_eq!(text::with_emoji(unchanged), unchanged);
    let codes = entries(RECORDING, "emoji").remove(0);
    assert_eq!(codes.as_object().unwrap().len(), 105);
    for (code, name) in codes.as_object().unwrap() {
        // wechat-emoji-parser misspells one code.
        assert_eq!(text::with_emoji(&code.replace('"', ">")), text::with_emoji(name.as_str().unwrap()), "{code}");
    }
}

#[test]
fn each_attempt_requests_a_new_video_url() {
    let fixture = fixture();
    for (path, status) in [("/first", 403), ("/second", 200)] {
        fixture.respond_json(200, json!({ "video_url": format!("http://127.0.0.1:9{path}") }));
        fixture.respond(status, &[], "video");
        assert_eq!(
            download(&fixture, "video").ok(),
            (status == 200).then(|| File { name: "video.mp4".into(), bytes: "video".into() })
        );
        let mut requests = fixture.requests();
        assert_eq!(requests.pop().unwrap().uri().path_and_query().unwrap().as_str(), path);
        assert_same(&requests.pop().unwrap(), &entry(RECORDING, "requests", "download"));
    }
}

#[test]
fn error_is_never_stored_as_a_file() {
    for (media, body, is_final) in [
        ("text/plain", r#"{"errcode":40007,"errmsg":"invalid media_id"}"#, true),
        ("image/jpeg", r#"{"errcode":-1,"errmsg":"system error"}"#, false),
        ("text/plain", r#"{"video_url":"http://127.0.0.1:9/v"}"#, false),
        ("text/html", "<html>Blocked</html>", false),
        ("image/jpeg", "", false),
    ] {
        let fixture = fixture();
        fixture.respond(200, &[("content-type", media)], body);
        assert_eq!(matches!(download(&fixture, "image").unwrap_err(), Failure::Refused(..)), is_final, "{body}");
        assert_eq!(fixture.requests().len(), 2);
    }
}
