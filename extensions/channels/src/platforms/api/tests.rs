//! Tests of the API channel against the standardwebhooks library.

use super::recording::{Recording, store};
use super::*;
use crate::testing::{Fixture, SESSION, callback, file_part, ready, text_part};
use std::time::Duration;

fn recording() -> Recording {
    Recording::new("api", include_str!("../../../recorded/api.json"))
}

/// The `detail` of the response to a signed body that is invalid.
fn refusal(body: &str) -> String {
    let account = recording().fixture().account;
    let signature = sign(&key(&account).unwrap(), "w1", "60", body.as_bytes());
    let headers = [("webhook-id", "w1"), ("webhook-timestamp", "60"), ("webhook-signature", signature.as_str())];
    let inbound = Api.receive(&account, &callback("POST", "", &headers, body), 60_000).unwrap();
    assert_eq!((inbound.response.status().as_u16(), inbound.events.len()), (400, 0), "{body}");
    wire::text(&wire::json(&inbound.response).unwrap()["detail"])
}

#[test]
fn signature_and_timestamp_checks_match_reference_library() {
    recording().check_callbacks();
}

#[test]
fn a_message_has_its_text_files_and_user() {
    let (recording, id) = (recording(), "http://127.0.0.1:9/a.png".to_owned());
    let event = recording.event("file");
    assert_eq!(
        event.content,
        Content::Message { text: "你好".into(), files: vec![Media { id, name: "a.png".into() }] }
    );
    let facts: Vec<&str> = event.from.facts.iter().map(|(_, value)| value.as_str()).collect();
    assert_eq!((event.from.user.as_str(), facts), ("u1", vec!["Mia", "mia@shop.example", "+15550100", "de"]));
    assert_eq!(recording.event("text").content, Content::text("Hello"));
    assert_eq!(recording.inbound("text").response.body(), b"{}");
}

#[test]
fn invalid_body_error_names_the_invalid_field() {
    assert!(refusal("{").starts_with("the body is not valid JSON"));
    assert!(refusal(&"[".repeat(100_000)).starts_with("the body is not valid JSON"));
    let changes = [
        (json!({ "id": null }), "id must be one line"),
        (json!({ "id": "a".repeat(257) }), "id must be one line"),
        (json!({ "id": 7 }), "id must be a string"),
        (json!({ "user": "u1" }), "user.id must be one line"),
        (json!({ "user": { "id": "u1", "name": 7 } }), "user.name must be a string"),
        (json!({ "text": " " }), "text or files is required"),
        (json!({ "type": "typing" }), "type must be"),
        (json!({ "type": "edit" }), "of must be one line"),
        (json!({ "type": "recall", "of": "m1" }), "id must differ from of"),
        (json!({ "type": "status", "of": "m0" }), "of must be the id of a message"),
        (json!({ "type": "status", "of": text_part("", &[]).reference() }), "status must be"),
        (json!({ "files": vec![json!({}); 11] }), "files must be a list of at most 10"),
        (json!({ "files": [{ "url": "a.png" }] }), "files.0.url must be an http or https URL"),
        (json!({ "files": [{ "url": "http://a:b@127.0.0.1:9/" }] }), "files.0.url must not contain a user name"),
    ];
    for (change, expected) in changes {
        let mut body = json!({ "id": "m1", "user": { "id": "u1" }, "text": "Hello" });
        body.as_object_mut().unwrap().extend(change.as_object().unwrap().clone());
        let detail = refusal(&body.to_string());
        assert!(detail.starts_with(expected), "{change}: {detail}");
    }
}

#[test]
fn request_signatures_match_reference_library() {
    let (recording, fixture) = (recording(), recording().fixture());
    (0..3).for_each(|_| fixture.respond(204, &[], ""));
    ready(fixture.client().send("u1", &text_part("你好", &["Yes", "No"]))).unwrap();
    ready(fixture.client().send("u1", &file_part("a.png", "image/png", b"bytes"))).unwrap();
    ready(fixture.client().connect("")).unwrap();
    let sent: [Request; 3] = fixture.requests().try_into().unwrap();
    for (request, expected) in sent.iter().zip(recording.list("requests")) {
        assert_eq!(request.uri(), "http://127.0.0.1:9/hook");
        assert_eq!(expected["body"], *String::from_utf8_lossy(request.body()));
        for (name, value) in expected["headers"].as_object().unwrap() {
            assert_eq!(value, header(request.headers(), name));
        }
    }
}

#[test]
fn the_status_of_a_response_decides_whether_to_retry() {
    let fixture = recording().fixture();
    let send = |status| {
        fixture.respond(status, &[("retry-after", "7")], "");
        ready(fixture.client().send("u1", &text_part("Hi", &[]))).unwrap_err()
    };
    for status in [408, 429, 500, 503] {
        assert!(matches!(send(status), Failure::Retry(after, _) if after == Duration::from_secs(7)), "{status}");
    }
    assert!([301, 401, 403].into_iter().all(|status| matches!(send(status), Failure::Setup(_))));
    assert!([400, 404, 410, 422].into_iter().all(|status| matches!(send(status), Failure::Refused(..))));
}

#[test]
fn an_account_needs_a_web_url_and_a_long_secret() {
    let validate = |url, bytes: usize| {
        let secret = format!("whsec_{}", Base64::encode_string(&vec![7; bytes]));
        Api.validate(&Fixture::new("api", &[("url", url), ("secret", &secret)]).account)
    };
    let url = "http://127.0.0.1:9/hook";
    assert_eq!([23, 24, 64, 65].map(|bytes| validate(url, bytes).is_ok()), [false, true, true, false]);
    assert!(validate("hook", 32).unwrap_err().starts_with("url must"));
}

#[test]
fn file_is_copied_at_once() {
    let (recording, fixture) = (recording(), recording().fixture());
    fixture.respond(200, &[], "bytes");
    store(&fixture, [recording.event("file")]);
    assert_eq!(fixture.host.state().files[0].1, File { name: "a.png".into(), bytes: b"bytes".into() });
}

#[test]
fn missing_file_leaves_the_text_and_a_note() {
    let (recording, fixture) = (recording(), recording().fixture());
    fixture.respond(404, &[], "not found");
    let note = "[The file a.png could not be stored: its URL returned status 404]";
    assert_eq!(store(&fixture, [recording.event("file")]), ["你好", note]);
}

#[test]
fn edit_or_recall_has_its_own_id() {
    let [edit, recall] = ["edit", "recall"].map(|name| recording().event(name));
    assert_eq!((edit.id.as_str(), edit.content), ("e1", Content::Edit { target: "m1".into(), text: "Hi".into() }));
    assert_eq!((recall.id.as_str(), recall.content), ("r1", Content::Recall { target: "m1".into() }));
}

#[test]
fn echoed_reply_is_not_a_visitor_message() {
    let detail = refusal(&wire::text(&recording().find("requests", "text")["body"]));
    assert!(detail.starts_with("id belongs to a message from Everdesk"), "{detail}");
}

#[test]
fn status_refers_to_the_sent_message() {
    let target = Reference { session: Some(SESSION), seq: 5, attempt: 0 };
    let failed = Content::Failed { target, reason: FailureReason::Other, detail: "app deleted".into() };
    let expected = [Content::Receipt { target, is_read: false }, Content::Receipt { target, is_read: true }, failed];
    assert_eq!(["delivered", "read", "failed"].map(|name| recording().event(name).content), expected);
}
