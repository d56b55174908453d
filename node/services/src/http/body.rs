//! Normalizes the encoding of JSON bodies, and restores a body that middleware has read.
//! Invariant: a route gets UTF-8 without a byte order mark, also if the client sent a file that Windows saved with one.

use super::json_errors::JsonText;
use actix_web::HttpMessage;
use actix_web::dev::{Payload, ServiceRequest};
use actix_web::web::Bytes;
use node_base::http::problem::{Problem, too_large};
use node_base::util::saved_text::{self, NotUnicode};
use std::borrow::Cow;

/// Why a body cannot be passed on.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BodyError {
    TooLarge,
    NotUnicode,
}

impl From<BodyError> for Problem {
    fn from(error: BodyError) -> Problem {
        match error {
            BodyError::TooLarge => too_large(),
            BodyError::NotUnicode => Problem::bad_request(format!("the body {NotUnicode}")),
        }
    }
}

/// Replaces the request's body with its UTF-8 form.
/// # Errors
/// `BodyError`
pub async fn clean_json(request: &mut ServiceRequest) -> Result<(), BodyError> {
    let Ok(body) = request.extract::<Bytes>().await else { return Err(BodyError::TooLarge) };
    let body = clean(body)?;
    request.extensions_mut().insert(JsonText(body.clone()));
    restore_body(request, body);
    Ok(())
}

/// Converts a body to UTF-8.
/// # Errors
/// `BodyError`
pub fn clean(body: Bytes) -> Result<Bytes, BodyError> {
    match saved_text::decoded(&body) {
        Ok(Cow::Borrowed(text)) => Ok(body.slice_ref(text.as_bytes())),
        Ok(Cow::Owned(text)) => Ok(text.into()),
        Err(NotUnicode) => Err(BodyError::NotUnicode),
    }
}

/// Restores a body that has been read, so that the route can read it again.
pub fn restore_body(request: &mut ServiceRequest, body: Bytes) {
    let (_, mut payload) = actix_http::h1::Payload::create(true);
    payload.unread_data(body);
    request.set_payload(Payload::from(payload));
}

#[cfg(test)]
mod tests {
    use super::*;
    use actix_web::FromRequest;
    use actix_web::test::TestRequest;
    use actix_web::web::Json;
    use serde_json::{Value, json};

    async fn read(body: Vec<u8>) -> Result<Value, String> {
        let request = TestRequest::post().insert_header(("content-type", "application/json")).set_payload(body);
        let mut request = request.to_srv_request();
        clean_json(&mut request).await.map_err(|error| Problem::from(error).detail)?;
        let (request, mut payload) = request.into_parts();
        Json::<Value>::from_request(&request, &mut payload)
            .await
            .map(Json::into_inner)
            .map_err(|error| error.to_string())
    }

    #[actix_web::test]
    async fn json_is_read_by_its_byte_order_mark() {
        let text = "{\r\n  \"name\": \"Zoë\"\r\n}\r\n";
        let utf16: Vec<u8> = text.encode_utf16().flat_map(u16::to_le_bytes).collect();
        for body in [
            text.as_bytes().to_vec(),
            [b"\xef\xbb\xbf".as_slice(), text.as_bytes()].concat(),
            [b"\xff\xfe".as_slice(), utf16.as_slice()].concat(),
        ] {
            assert_eq!(read(body.clone()).await, Ok(json!({ "name": "Zoë" })), "{body:?}");
        }
        for body in [b"{\"name\": \"Zo\xeb\"}".to_vec(), utf16] {
            assert_eq!(read(body).await, Err("the body is not UTF-8: save the file with UTF-8 encoding".to_owned()));
        }
    }
}
