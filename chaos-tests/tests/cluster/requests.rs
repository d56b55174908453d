//! Sends HTTP requests to a node's listeners. An error status is returned as a response, not as an `Err`.

use anyhow::Context;
use harness::http::{Answer, Connection};
use serde_json::Value;

/// Sends a request with a bearer token, or without one if `token` is empty.
pub async fn call(addr: &str, token: &str, method: &str, path: &str, body: Option<&Value>) -> anyhow::Result<Answer> {
    call_with_key(addr, token, method, path, body, None).await
}

/// Like `call`, with an `Idempotency-Key`.
pub async fn call_with_key(
    addr: &str,
    token: &str,
    method: &str,
    path: &str,
    body: Option<&Value>,
    key: Option<&str>,
) -> anyhow::Result<Answer> {
    let bearer = format!("Bearer {token}");
    let mut headers = vec![("Connection", "close")];
    if !token.is_empty() {
        headers.push(("Authorization", &bearer));
    }
    let text = body.map(Value::to_string).unwrap_or_default();
    if body.is_some() {
        headers.push(("Content-Type", "application/json"));
    }
    headers.extend(key.map(|key| ("Idempotency-Key", key)));
    Connection::open(addr).await?.request(method, path, &headers, text.as_bytes()).await
}

pub fn json_of(response: &Answer) -> anyhow::Result<Value> {
    serde_json::from_slice(&response.body).with_context(|| format!("{} {}", response.status, response.text()))
}

/// Returns the body of `PUT /v1/me/push` for a browser at this endpoint. The keys are from RFC 8291, appendix A.
pub fn push_subscription(endpoint: &str) -> Value {
    let p256dh = "BCVxsr7N_eNgVRqvHtD0zTZsEc6-VV-JvLexhqUzORcxaOzi6-AYWXvTBHm4bjyPjs7Vd8pZGH6SRpkNtoIAiw4";
    let keys = serde_json::json!({ "p256dh": p256dh, "auth": "BTBZMqHH6r4Tts7J_aSIgg" });
    serde_json::json!({ "endpoint": endpoint, "expirationTime": null, "keys": keys })
}
