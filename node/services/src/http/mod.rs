//! What the APIs of sites and of operators share: routes, problems, repeated requests.

pub mod body;
pub mod body_budget;
pub mod cors;
pub mod extractors;
pub mod idempotency;
pub mod json_errors;
pub mod listener;
pub mod openapi;
pub mod query;
pub mod registry;
pub mod route;
pub mod stream_limits;
