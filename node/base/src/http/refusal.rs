//! Turns the errors of the client protocol into HTTP responses.
//! Invariant: a refusal is problem+json with the status of its code, and contains the `error` that a socket would send.

use crate::http::problem::PROBLEM_JSON;
use actix_web::HttpResponse;
use actix_web::http::{StatusCode, header};
use proto::client::{ErrorCode, ErrorInfo};
use std::time::Duration;

/// The retry delay for errors that do not specify one.
const RETRY_AFTER: Duration = Duration::from_millis(500);

/// Converts an error to a response. 429 and 503 always include a retry delay.
pub fn refuse_with(info: ErrorInfo<'_>) -> HttpResponse {
    refusal(info, None, None)
}

pub fn refuse_with_challenge(info: ErrorInfo<'_>, challenge: Option<&altcha::Challenge>) -> HttpResponse {
    refusal(info, challenge, None)
}

pub fn refuse_with_ticket(info: ErrorInfo<'_>, ticket: &str) -> HttpResponse {
    refusal(info, None, Some(ticket))
}

fn refusal(mut info: ErrorInfo<'_>, challenge: Option<&altcha::Challenge>, ticket: Option<&str>) -> HttpResponse {
    let status = StatusCode::from_u16(info.code.http_status()).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
    if info.retry_after_ms.is_none() && matches!(status.as_u16(), 429 | 503) {
        info = ErrorInfo::retry(info.code, info.message, RETRY_AFTER);
    }
    let mut response = HttpResponse::build(status);
    if let Some(wait_ms) = info.retry_after_ms {
        response.insert_header(retry_after(wait_ms));
    }
    response.content_type(PROBLEM_JSON).json(Refusal {
        kind: format!("urn:everdesk:problem:{}", info.code),
        title: status.canonical_reason().unwrap_or("error"),
        status: status.as_u16(),
        detail: &info.message,
        retry_after_ms: info.retry_after_ms,
        error: &info,
        challenge,
        ticket,
    })
}

/// The body of a refusal: the fields of RFC 9457, and the error as a socket would send it.
#[derive(serde::Serialize)]
struct Refusal<'a> {
    #[serde(rename = "type")]
    kind: String,
    title: &'static str,
    status: u16,
    detail: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    retry_after_ms: Option<u64>,
    error: &'a ErrorInfo<'a>,
    /// The proof-of-work challenge that a new visitor can solve to be admitted immediately.
    #[serde(skip_serializing_if = "Option::is_none")]
    challenge: Option<&'a altcha::Challenge>,
    /// Lets an agent continue with a second factor.
    #[serde(skip_serializing_if = "Option::is_none")]
    ticket: Option<&'a str>,
}

pub fn refuse(code: ErrorCode, message: &'static str) -> HttpResponse {
    refuse_with(ErrorInfo::new(code, message))
}

/// The header holds whole seconds, rounded up; the body has the exact time.
pub fn retry_after(wait_ms: u64) -> (header::HeaderName, String) {
    (header::RETRY_AFTER, wait_ms.div_ceil(1000).max(1).to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn seconds(response: &HttpResponse) -> Option<&str> {
        response.headers().get(header::RETRY_AFTER)?.to_str().ok()
    }

    #[test]
    fn temporary_errors_include_retry_after() {
        for code in [ErrorCode::Overloaded, ErrorCode::Unavailable, ErrorCode::RateLimited] {
            assert_eq!(seconds(&refuse(code, "wait")), Some("1"), "{code}");
        }
        let long = ErrorInfo::retry(ErrorCode::RateLimited, "wait", Duration::from_millis(42_001));
        assert_eq!(seconds(&refuse_with(long)), Some("43"), "the delay is rounded up");
        assert_eq!(seconds(&refuse(ErrorCode::NotFound, "no such path")), None);
    }
}
