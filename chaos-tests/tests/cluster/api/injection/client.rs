//! Sends requests over a persistent connection, and checks the format of each response: its status, content type and
//! headers.
//! Invariant: every response that it returns has a format that the guides document.

use anyhow::{Context, ensure};
use harness::http::{Answer, Connection, header};
use harness::wait;
use serde_json::Value;
use std::time::Duration;

/// A shard may have no leader for a moment.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(20);

/// Every header that a node's response may have. None of them contains user input.
const HEADERS: [&str; 19] = [
    "accept-ranges",
    "allow",
    "cache-control",
    "connection",
    "content-disposition",
    "content-length",
    "content-security-policy",
    "content-type",
    "cross-origin-resource-policy",
    "date",
    "etag",
    "location",
    "referrer-policy",
    "retry-after",
    "transfer-encoding",
    "vary",
    "www-authenticate",
    "x-content-type-options",
    "idempotent-replayed",
];

/// A request to a node.
#[derive(Debug, Clone, Default)]
pub struct Request {
    pub method: String,
    pub path: String,
    pub token: String,
    pub key: Option<String>,
    pub body: Option<Value>,
    /// Sent instead of a JSON body.
    pub file: Option<Vec<u8>>,
}

/// One connection to a node. It is reopened when the node has closed it.
pub struct CheckedClient {
    addr: String,
    open: Option<Connection>,
}

impl CheckedClient {
    pub fn new(addr: &str) -> CheckedClient {
        CheckedClient { addr: addr.to_owned(), open: None }
    }

    /// Retries a request until it gets a response.
    /// # Errors
    /// There is no response, or its format is not documented.
    pub async fn call(&mut self, request: &Request) -> anyhow::Result<Answer> {
        let (addr, mut kept) = (self.addr.clone(), self.open.take());
        let result = wait::until("a response", RESPONSE_TIMEOUT, async || {
            let mut connection = match kept.take() {
                Some(open) => open,
                None => Connection::open(&addr).await.ok()?,
            };
            let response = send(&mut connection, request).await.ok()?;
            let closes = header(&response.head, "connection").is_some_and(|value| value.eq_ignore_ascii_case("close"));
            kept = (!closes).then_some(connection);
            (response.status != 503).then_some(response)
        });
        let response = result.await.with_context(|| format!("{} {:.200}", request.method, request.path))?;
        self.open = kept;
        check(&response).with_context(|| format!("{}\n{:.500}", response.head, response.text()))?;
        Ok(response)
    }

    /// Sends a request that must succeed, and returns its JSON body.
    /// # Errors
    /// The request does not succeed.
    pub async fn json(&mut self, request: &Request) -> anyhow::Result<Value> {
        let response = self.call(request).await?;
        ensure!(response.status < 300, "{} {}: {} {}", request.method, request.path, response.status, response.text());
        if response.body.is_empty() { Ok(Value::Null) } else { Ok(serde_json::from_slice(&response.body)?) }
    }
}

async fn send(connection: &mut Connection, request: &Request) -> anyhow::Result<Answer> {
    let bearer = format!("Bearer {}", request.token);
    let mut headers = Vec::new();
    if !request.token.is_empty() {
        headers.push(("Authorization", bearer.as_str()));
    }
    headers.extend(request.key.as_deref().map(|key| ("Idempotency-Key", key)));
    let body = match (&request.body, &request.file) {
        (Some(body), _) => {
            headers.push(("Content-Type", "application/json"));
            body.to_string().into_bytes()
        }
        (None, Some(file)) => file.clone(),
        (None, None) => Vec::new(),
    };
    connection.request(&request.method, &request.path, &headers, &body).await
}

/// Checks the rules that apply to every response.
fn check(response: &Answer) -> anyhow::Result<()> {
    for line in response.head.split("\r\n").skip(1) {
        ensure!(!line.contains(char::is_control), "a header has a control character: {line:?}");
        let (name, _) = line.split_once(": ").with_context(|| format!("not a header: {line:?}"))?;
        ensure!(HEADERS.contains(&name.to_ascii_lowercase().as_str()), "unexpected header {name}");
    }
    ensure!(response.status < 500, "server error {}", response.status);
    ensure!(header(&response.head, "x-content-type-options") == Some("nosniff"), "the nosniff header is missing");
    let kind = header(&response.head, "content-type").unwrap_or_default();
    match response.status {
        200..300 if response.body.is_empty() => {}
        200..300 => ensure!(!kind.is_empty(), "no content type"),
        400..500 => {
            let body: Value = serde_json::from_slice(&response.body)?;
            let is_problem = kind == "application/problem+json"
                && body["status"] == response.status
                && ["type", "title", "detail"].iter().all(|part| body[part].is_string());
            let is_error =
                kind == "application/json" && ["code", "message"].iter().all(|part| body["error"][part].is_string());
            ensure!(is_problem || is_error, "the error body has an unknown format");
        }
        _ => anyhow::bail!("the status is neither a success nor a client error"),
    }
    Ok(())
}

/// Percent-encodes a text for a path or a query, so that none of its characters is special there.
pub fn encoded(text: &str) -> String {
    let byte = |byte: u8| match byte.is_ascii_alphanumeric() {
        true => char::from(byte).to_string(),
        false => format!("%{byte:02X}"),
    };
    text.bytes().map(byte).collect()
}
