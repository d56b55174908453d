//! Builds and reads the HTTP messages that several platforms have in common.

use crate::{Failure, OutboundFile};
use host::{Request, Response};
use http::{HeaderMap, Method};
use proto::model::channel::FailureReason;
use serde_json::Value;
use sha2::{Digest, Sha256};
use std::time::Duration;
use subtle::ConstantTimeEq;

/// How far a signed timestamp may be from the node's time, in seconds.
const CLOCK_SKEW_S: u64 = 300;

/// A request without a body.
pub fn get(url: &str, bearer: Option<&str>) -> Result<Request, Failure> {
    request(Method::GET, url, bearer, None)
}

/// Characters outside ASCII stay UTF-8, because WeChat shows `\u` escapes literally.
pub fn post_json(url: &str, bearer: Option<&str>, body: &Value) -> Result<Request, Failure> {
    request(Method::POST, url, bearer, Some(("application/json; charset=utf-8", body.to_string().into_bytes())))
}

/// A `multipart/form-data` request with text fields and one file.
pub fn post_form(
    url: &str,
    bearer: Option<&str>,
    fields: &[(&str, &str)],
    (field, file): (&str, &OutboundFile),
) -> Result<Request, Failure> {
    // The boundary is the file's hash, so it cannot occur in the file.
    let boundary = hex::encode(&Sha256::digest(&file.bytes)[..20]);
    let head = |name: &str| format!("--{boundary}\r\nContent-Disposition: form-data; name=\"{name}\"");
    let mut text: String = fields.iter().map(|(name, value)| format!("{}\r\n\r\n{value}\r\n", head(name))).collect();
    let name = file.name.replace(['"', '\\', '\r', '\n'], "_");
    text += &format!("{}; filename=\"{name}\"\r\nContent-Type: {}\r\n\r\n", head(field), file.media);
    let body = [text.as_bytes(), &file.bytes, format!("\r\n--{boundary}--\r\n").as_bytes()].concat();
    request(Method::POST, url, bearer, Some((&format!("multipart/form-data; boundary={boundary}"), body)))
}

fn request(method: Method, url: &str, bearer: Option<&str>, body: Option<(&str, Vec<u8>)>) -> Result<Request, Failure> {
    let mut request = http::Request::builder().method(method).uri(url);
    if let Some(token) = bearer {
        request = request.header("authorization", format!("Bearer {token}"));
    }
    if let Some((media, _)) = &body {
        request = request.header("content-type", *media);
    }
    let invalid = |_| Failure::Setup("a URL or a credential contains characters that are not allowed".into());
    request.body(body.map(|(_, bytes)| bytes).unwrap_or_default()).map_err(invalid)
}

/// Encodes a value for a query or a path segment.
pub fn encode(value: &str) -> String {
    url::form_urlencoded::byte_serialize(value.as_bytes()).collect::<String>().replace('+', "%20")
}

/// A query parameter. Empty if it is missing.
pub fn query(request: &Request, name: &str) -> String {
    let mut pairs = url::form_urlencoded::parse(request.uri().query().unwrap_or_default().as_bytes());
    pairs.find(|(key, _)| key == name).map(|(_, value)| value.into_owned()).unwrap_or_default()
}

/// Empty if the header is missing.
pub fn header<'a>(headers: &'a HeaderMap, name: &str) -> &'a str {
    headers.get(name).and_then(|value| value.to_str().ok()).unwrap_or_default()
}

/// Compares in constant time. An empty `expected` matches nothing.
pub fn is_same_secret(given: &str, expected: &str) -> bool {
    !expected.is_empty() && bool::from(given.as_bytes().ct_eq(expected.as_bytes()))
}

/// Whether a Unix timestamp in seconds is recent enough to rule out a replay.
pub fn is_recent(timestamp: &str, now_ms: u64) -> bool {
    timestamp.parse::<u64>().is_ok_and(|seconds| seconds.abs_diff(now_ms / 1_000) <= CLOCK_SKEW_S)
}

/// The JSON of a response with any status.
/// # Errors
/// It is not JSON, so it probably comes from a gateway.
pub fn json(response: &Response) -> Result<Value, Failure> {
    serde_json::from_slice(response.body()).map_err(|_| unexpected(response))
}

/// A retryable failure, with the delay from the response's `Retry-After` header. A request that is too large is final.
pub fn unexpected(response: &Response) -> Failure {
    if response.status() == 413 {
        return Failure::Refused(FailureReason::Unsupported, "the message is too large for the platform".into());
    }
    let after = Duration::from_secs(header(response.headers(), "retry-after").parse().unwrap_or(0));
    Failure::Retry(after, format!("the platform returned an unexpected response ({})", response.status().as_u16()))
}

/// A JSON string or number as text. Empty for anything else.
pub fn text(value: &Value) -> String {
    match value {
        Value::String(text) => text.clone(),
        Value::Number(number) => number.to_string(),
        _ => String::new(),
    }
}

/// The start of a text, without control characters.
pub fn one_line(text: &str, bytes_max: usize) -> String {
    text[..text.floor_char_boundary(bytes_max)].replace(char::is_control, " ").trim().to_owned()
}

/// A response with status 200.
pub fn ok(media: &'static str, body: impl Into<Vec<u8>>) -> Response {
    let mut response = Response::new(body.into());
    response.headers_mut().insert("content-type", http::HeaderValue::from_static(media));
    response
}
