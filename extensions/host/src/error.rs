//! The errors of a host and of its extensions.

use std::time::Duration;

/// A refusal or failure, in the form in which the node returns it over HTTP.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{status} {detail}")]
pub struct Error {
    pub status: u16,
    /// A human-readable message that says what is wrong and what to do.
    pub detail: String,
    /// The problem type (RFC 9457), if the status is not specific enough.
    pub kind: Option<String>,
    pub retry_after_ms: Option<u64>,
}

impl Error {
    pub fn new(status: u16, detail: impl Into<String>) -> Error {
        Error { status, detail: detail.into(), kind: None, retry_after_ms: None }
    }

    /// Whether the same request may succeed later.
    pub fn is_temporary(&self) -> bool {
        matches!(self.status, 408 | 429 | 500 | 503)
    }

    /// Whether the cluster or a server is unavailable, so that other messages would fail too. A 503 with a problem type
    /// of its own concerns only this message.
    pub fn is_outage(&self) -> bool {
        self.status == 503 && self.kind.as_deref().is_none_or(|kind| kind == "about:blank")
    }
}

/// Why an outbound request got no response. The texts never contain the URL, which may hold a secret.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum FetchError {
    /// The URL is invalid or not allowed, or the response is too large. Do not retry.
    #[error("{0}")]
    Refused(String),
    /// The receiver failed too often, so nothing was sent. Retry after this time.
    #[error("the receiver failed repeatedly: requests are paused")]
    Paused(Duration),
    /// The connection failed or timed out. The receiver may have processed the request.
    #[error("{0}")]
    Failed(String),
}
