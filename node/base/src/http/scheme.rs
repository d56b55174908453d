//! Tracks whether clients reach this node over HTTPS, and under which name.

use actix_web::HttpRequest;
use std::sync::OnceLock;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Scheme {
    Http,
    Https,
}

/// Whether a request came through the node's own HTTPS listener.
pub fn is_https(request: &HttpRequest) -> bool {
    request.app_data::<Scheme>() == Some(&Scheme::Https)
}

/// `https://` with the first name of the certificate that is not a wildcard.
static ORIGIN: OnceLock<String> = OnceLock::new();

/// The origin for links that people open, if the node knows its public name.
pub fn origin() -> Option<&'static str> {
    ORIGIN.get().map(String::as_str)
}

/// Sets the value of [`origin`]. Later calls have no effect.
pub fn set_origin(origin: String) {
    ORIGIN.get_or_init(|| origin);
}
