//! The HTTP building blocks that the site API and the admin API share: route descriptions, guards, CORS, body limits
//! and idempotency.

mod audited_text;
pub mod body;
pub mod body_budget;
pub mod changes;
pub mod connection_budget;
pub mod cors;
pub mod event_schema;
pub mod extractors;
pub mod idempotency;
pub mod idempotency_holder;
pub mod json_errors;
pub mod listener;
pub mod openapi;
pub mod patch;
pub mod portable_openapi;
pub mod query;
pub mod redaction;
pub mod registry;
pub mod request_budget;
pub mod route;
pub mod signature;
pub mod stream_limits;
pub mod updates;
