//! The limits and errors of the extractors that both APIs use.

use crate::http::problem::Problem;
use actix_web::web::{Json, JsonConfig, PathConfig, PayloadConfig, QueryConfig};

/// Largest body, in bytes: the rules of a site with all its routes.
pub const BODY_BYTES_MAX: usize = 256 << 10;

/// The result of a handler.
pub(crate) type Answer<T> = Result<Json<T>, Problem>;

/// How bodies, queries and paths are read, and which refusal malformed ones get.
pub(crate) fn limits() -> (JsonConfig, PayloadConfig, QueryConfig, PathConfig) {
    (
        JsonConfig::default()
            .limit(BODY_BYTES_MAX)
            .error_handler(|error, _| crate::http::problem::of_body(&error).into()),
        PayloadConfig::new(BODY_BYTES_MAX),
        QueryConfig::default().error_handler(|error, request| crate::http::query::refusal(&error, request).into()),
        PathConfig::default().error_handler(|_, _| Problem::not_found("no such path").into()),
    )
}
