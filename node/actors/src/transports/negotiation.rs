//! Reads what a client asks for in its WebSocket handshake: frame format, compression, heartbeats and authentication.

use super::heartbeat::Heartbeat;
use actix_web::HttpRequest;
use actix_web::http::header::{HeaderMap, SEC_WEBSOCKET_PROTOCOL};
use node_services::attachments::bearer;
use node_sockets::compression::Compression;
use proto::client::Format;
use proto::client::limits::{SUBPROTOCOL, SUBPROTOCOL_DETECT, SUBPROTOCOL_PROTOBUF};
use serde_json::{Value, json};

const SUBPROTOCOLS: [(&str, Option<Format>); 3] =
    [(SUBPROTOCOL, Some(Format::Json)), (SUBPROTOCOL_PROTOBUF, Some(Format::Protobuf)), (SUBPROTOCOL_DETECT, None)];

/// The first known subprotocol that the client offers, and its format. Without a format, the first frame decides.
pub fn subprotocol(request: &HttpRequest) -> Option<(&'static str, Option<Format>)> {
    let lists = request.headers().get_all(SEC_WEBSOCKET_PROTOCOL).filter_map(|value| value.to_str().ok());
    let mut offered = lists.flat_map(|list| list.split(','));
    offered.find_map(|offer| SUBPROTOCOLS.into_iter().find(|(name, _)| *name == offer.trim()))
}

/// The compression for history pages. `Accept-Encoding` cannot select it, because browsers send that header with every
/// handshake.
pub fn compression(request: &HttpRequest) -> Option<Compression> {
    let mut query = url::form_urlencoded::parse(request.query_string().as_bytes());
    Compression::negotiate(&query.find(|(name, _)| name == "compress")?.1)
}

/// The heartbeats for the type that the client declares, if any.
pub(super) fn heartbeat(request: &HttpRequest) -> Option<Heartbeat> {
    let mut query = url::form_urlencoded::parse(request.query_string().as_bytes());
    Heartbeat::for_client(&query.find(|(name, _)| name == "client")?.1)
}

/// Builds a JSON hello frame from the handshake's headers. Nothing is validated here: the frame gets the same checks as
/// one that the client sends. `Authorization` alone is not a hello, because it may be meant for a proxy.
pub(super) fn hello(headers: &HeaderMap) -> Option<String> {
    let device = std::str::from_utf8(headers.get("everdesk-device")?.as_bytes()).ok();
    let resume = match headers.get("everdesk-resume") {
        Some(value) => serde_json::from_slice(value.as_bytes()).unwrap_or(Value::Null),
        None => json!([]),
    };
    Some(json!({"id": 0, "hello": {"token": bearer(headers), "device": device, "resume": resume}}).to_string())
}

#[cfg(test)]
mod tests {
    use super::*;
    use actix_web::http::header::{HeaderName, HeaderValue};

    #[test]
    fn handshake_headers_replace_the_hello_only_if_they_name_a_device() {
        let mut headers = HeaderMap::new();
        let mut add = |name: &'static str, value: &'static str| {
            headers.insert(HeaderName::from_static(name), HeaderValue::from_static(value));
            hello(&headers).map(|frame| serde_json::from_str::<Value>(&frame).unwrap())
        };
        assert_eq!(add("authorization", "Bearer t"), None);
        assert_eq!(add("everdesk-resume", r#"[{"session":"s","seq":2}]"#), None);
        let expected = json!({"token": "t", "device": "d\"1", "resume": [{"session": "s", "seq": 2}]});
        assert_eq!(add("everdesk-device", "d\"1"), Some(json!({"id": 0, "hello": expected})));
    }
}
