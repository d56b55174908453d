//! The body of the fuzz target for platforms' callbacks and responses.
//! Invariant: inputs are signed here where a signature covers the body, so that they reach the parsers.

use crate::testing::{Fixture, callback, ready, text_part};
use crate::{Media, inbound, wire};
use base64ct::{Base64, Encoding};
use ring::hmac;
use serde_json::{Value, json};
use std::sync::LazyLock;

const RECORDINGS: [(&str, &str); 6] = [
    ("api", include_str!("../recorded/api.json")),
    ("feishu", include_str!("../recorded/feishu.json")),
    ("telegram", include_str!("../recorded/telegram.json")),
    ("wechat", include_str!("../recorded/wechat.json")),
    ("wecom", include_str!("../recorded/wecom.json")),
    ("whatsapp", include_str!("../recorded/whatsapp.json")),
];

/// The recorded callbacks, each with its platform.
static CALLBACKS: LazyLock<Vec<(&str, Value)>> = LazyLock::new(|| {
    let callbacks = |(platform, text)| {
        let recording: Value = serde_json::from_str(text).expect("a recording is JSON");
        let all = recording["callbacks"].as_array().cloned().unwrap_or_default();
        all.into_iter().map(move |one| (platform, one))
    };
    RECORDINGS.into_iter().flat_map(callbacks).collect()
});

pub fn seeds() -> Vec<Vec<u8>> {
    let seed = |(at, (_, one)): (u8, &(&str, Value))| [&[at], wire::text(&one["body"]).as_bytes()].concat();
    (0..=u8::MAX).zip(CALLBACKS.iter()).map(seed).collect()
}

/// The first byte selects a recorded callback. The rest replaces its body, and is also the response to every request.
pub fn run(bytes: &[u8]) {
    let Some((first, body)) = bytes.split_first() else { return };
    let (platform, recorded) = &CALLBACKS[usize::from(*first) % CALLBACKS.len()];
    let fixture = Fixture::new(platform, &pairs(&recorded["account"]));
    let (method, query) = (wire::text(&recorded["method"]), wire::text(&recorded["query"]));
    let mut request = callback(&method, &query, &pairs(&recorded["headers"]), body);
    sign(&fixture, &mut request);
    let token = json!({ "errcode": 0, "code": 0, "access_token": "t", "tenant_access_token": "t", "expires_in": 7200, "expire": 7200 });
    if matches!(*platform, "wechat" | "wecom" | "feishu") {
        fixture.respond_json(200, token);
    }
    (0..6).for_each(|_| fixture.respond(200, &[], body));
    let (client, now_ms) = (fixture.client(), recorded["now_ms"].as_u64().unwrap_or(0));
    let polled = ready(client.poll("", "")).map(|page| page.events).unwrap_or_default();
    let _ = ready(client.send("u1", &text_part("hi", &[])));
    let _ = ready(client.download(&Media { id: "m1".into(), name: String::new() }));
    let received = fixture.account.platform.receive(&fixture.account, &request, now_ms).map(|inbound| inbound.events);
    for event in received.unwrap_or_default().into_iter().chain(polled) {
        assert!(ready(inbound::store(&fixture.host, &client, event)).is_ok(), "an authentic event is never an error");
    }
}

fn pairs(object: &Value) -> Vec<(&str, &str)> {
    object
        .as_object()
        .into_iter()
        .flatten()
        .filter_map(|(name, value)| Some((name.as_str(), value.as_str()?)))
        .collect()
}

/// Adds the signatures of WhatsApp and of the API channel.
fn sign(fixture: &Fixture, request: &mut host::Request) {
    let mac = |key: &[u8], bytes: &[u8]| hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, key), bytes);
    let hub = format!("sha256={}", hex::encode(mac(fixture.account.get("app_secret").as_bytes(), request.body())));
    let key = Base64::decode_vec(fixture.account.get("secret").trim_start_matches("whsec_")).unwrap_or_default();
    let head = ["webhook-id", "webhook-timestamp"].map(|name| format!("{}.", wire::header(request.headers(), name)));
    let standard = mac(&key, &[head.concat().as_bytes(), request.body()].concat());
    for (name, value) in [
        ("x-hub-signature-256", hub),
        ("webhook-signature", format!("v1,{}", Base64::encode_string(standard.as_ref()))),
    ] {
        request.headers_mut().insert(name, value.parse().expect("a signature is ASCII"));
    }
}
