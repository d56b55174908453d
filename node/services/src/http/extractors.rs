//! The limits and errors of the extractors that both APIs use.

use actix_web::HttpRequest;
use actix_web::http::header;
use actix_web::web::{Json, JsonConfig, PathConfig, Payload, PayloadConfig, QueryConfig};
use futures_util::StreamExt;
use node_base::http::problem::{BODY_BYTES_MAX, Problem};

/// The result of a handler.
pub type Answer<T> = Result<Json<T>, Problem>;

/// The extractor settings for bodies, queries and paths, including the errors for malformed ones.
pub fn limits() -> (JsonConfig, PayloadConfig, QueryConfig, PathConfig) {
    (
        JsonConfig::default()
            .limit(BODY_BYTES_MAX)
            .error_handler(|error, request| crate::http::json_errors::refusal(&error, request).into()),
        PayloadConfig::new(BODY_BYTES_MAX),
        QueryConfig::default().error_handler(|error, request| crate::http::query::refusal(&error, request).into()),
        PathConfig::default().error_handler(|_, _| Problem::not_found("no such path").into()),
    )
}

/// The length that the request declares for its body.
pub(crate) fn content_length(request: &HttpRequest) -> Option<u64> {
    request.headers().get(header::CONTENT_LENGTH)?.to_str().ok()?.parse().ok()
}

/// Reads a large body. Returns `None` if it exceeds `bytes_max`. `reserve` is called with the size of each part before
/// it is kept.
/// # Errors
/// The body ends early, or `reserve` fails.
pub async fn read_body(
    request: &HttpRequest,
    mut body: Payload,
    bytes_max: usize,
    mut reserve: impl FnMut(usize) -> Result<(), Problem>,
) -> Result<Option<Vec<u8>>, Problem> {
    let declared = content_length(request).unwrap_or(0);
    if declared > bytes_max as u64 {
        return Ok(None);
    }
    // Allocating up front avoids copies, and memory pages become resident only when they are written.
    let mut bytes = Vec::with_capacity(declared as usize);
    while let Some(part) = body.next().await {
        let part = part.map_err(|_| Problem::bad_request("the request body is incomplete"))?;
        if bytes.len() + part.len() > bytes_max {
            return Ok(None);
        }
        reserve(part.len())?;
        bytes.extend_from_slice(&part);
    }
    Ok(Some(bytes))
}
