//! What the APIs of sites and of operators share: routes, problems, repeated requests.

pub(crate) mod body;
pub(crate) mod body_budget;
pub(crate) mod clients_server;
pub(crate) mod compression;
pub(crate) mod extractors;
pub(crate) mod idempotency;
pub(crate) mod json_errors;
pub(crate) mod listener;
pub(crate) mod names;
pub mod openapi;
pub(crate) mod paging;
pub(crate) mod problem;
pub(crate) mod problem_conversions;
pub(crate) mod query;
pub(crate) mod refusal;
pub(crate) mod registry;
pub mod route;
pub(crate) mod scheme;
pub(crate) mod stream_limits;
pub(crate) mod tenant;
pub(crate) mod upgraded;
