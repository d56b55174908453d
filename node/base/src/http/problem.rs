//! Error responses in `application/problem+json` (RFC 9457). Invariant: a 503 includes a retry delay.

use crate::http::refusal::retry_after;
use actix_web::error::JsonPayloadError;
use actix_web::http::StatusCode;
use actix_web::http::header::{self, HeaderValue};
use actix_web::{HttpResponse, ResponseError};
use serde::{Deserialize, Serialize};
use std::fmt;
use utoipa::ToSchema;

/// The content type of every error response.
pub const PROBLEM_JSON: &str = "application/problem+json";
/// How long a client should wait after a 503, in milliseconds.
const RETRY_AFTER_MS: u64 = 500;

/// The reason a request failed.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct Problem {
    /// A machine-readable error type, such as `urn:everdesk:problem:in-progress`, or `about:blank` if the status code
    /// is sufficient.
    #[serde(rename = "type")]
    pub kind: String,
    pub title: String,
    #[schema(minimum = 400, maximum = 599)]
    pub status: u16,
    /// A human-readable description of the error.
    pub detail: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub retry_after_ms: Option<u64>,
}

impl Problem {
    pub fn new(status: StatusCode, detail: impl Into<String>) -> Problem {
        Problem {
            kind: "about:blank".into(),
            title: status.canonical_reason().unwrap_or("error").into(),
            status: status.as_u16(),
            detail: detail.into(),
            retry_after_ms: (status == StatusCode::SERVICE_UNAVAILABLE).then_some(RETRY_AFTER_MS),
        }
    }

    /// Sets the type by which clients distinguish this problem from others with the same status.
    pub fn of_kind(self, kind: &str) -> Problem {
        Problem { kind: format!("urn:everdesk:problem:{kind}"), ..self }
    }

    pub fn bad_request(detail: impl Into<String>) -> Problem {
        Problem::new(StatusCode::BAD_REQUEST, detail)
    }

    pub fn not_found(detail: impl Into<String>) -> Problem {
        Problem::new(StatusCode::NOT_FOUND, detail)
    }

    pub fn conflict(detail: impl Into<String>) -> Problem {
        Problem::new(StatusCode::CONFLICT, detail)
    }

    /// The resource existed but has been deleted.
    pub fn gone(detail: impl Into<String>) -> Problem {
        Problem::new(StatusCode::GONE, detail)
    }

    /// Returns 422 for a well-formed request that is not allowed. A retry gets the same response.
    pub fn refused(detail: impl Into<String>) -> Problem {
        Problem::new(StatusCode::UNPROCESSABLE_ENTITY, detail)
    }

    pub fn unavailable(detail: impl Into<String>) -> Problem {
        Problem::new(StatusCode::SERVICE_UNAVAILABLE, detail)
    }

    pub fn fault(detail: impl Into<String>) -> Problem {
        Problem::new(StatusCode::INTERNAL_SERVER_ERROR, detail)
    }
}

impl fmt::Display for Problem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.status, self.detail)
    }
}

impl ResponseError for Problem {
    fn status_code(&self) -> StatusCode {
        StatusCode::from_u16(self.status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR)
    }

    fn error_response(&self) -> HttpResponse {
        let mut response = HttpResponse::build(self.status_code());
        if let Some(wait_ms) = self.retry_after_ms {
            response.insert_header(retry_after(wait_ms));
        }
        if self.status_code() == StatusCode::UNAUTHORIZED {
            response.insert_header((header::WWW_AUTHENTICATE, HeaderValue::from_static("Bearer")));
        }
        let body = serde_json::to_string(self).expect("a problem is plain text and numbers");
        response.content_type(PROBLEM_JSON).body(body)
    }
}

/// Converts an error in reading a JSON body to a problem.
pub fn of_body(error: &JsonPayloadError) -> Problem {
    use JsonPayloadError as E;
    match error {
        E::ContentType => Problem::new(StatusCode::UNSUPPORTED_MEDIA_TYPE, "the body must be application/json"),
        E::Overflow { .. } | E::OverflowKnownLength { .. } => too_large(),
        other => Problem::bad_request(other.to_string()),
    }
}

pub fn too_large() -> Problem {
    let detail = format!("the body is larger than {} bytes", BODY_BYTES_MAX);
    Problem::new(StatusCode::PAYLOAD_TOO_LARGE, detail)
}

/// The maximum body size in bytes. It is large enough for a site's settings with all routing rules.
pub const BODY_BYTES_MAX: usize = 256 << 10;
