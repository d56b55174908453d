//! The bodies of the HTTP calls that a client makes before it opens a socket.

use serde::{Deserialize, Serialize};
use std::borrow::Cow;

use super::party::text_id;
use super::reply::ErrorInfo;
use crate::ids::{AgentId, SessionId, VisitorId};

/// The response to `POST /v1/sites/{site}/visitors`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct VisitorCreated {
    /// The id of the new visitor, or of the existing visitor whose identity was verified.
    #[serde(with = "text_id")]
    #[cfg_attr(feature = "openapi", schema(value_type = String))]
    pub visitor: VisitorId,
    /// The visitor's only session.
    #[serde(with = "text_id")]
    #[cfg_attr(feature = "openapi", schema(value_type = String))]
    pub session: SessionId,
    /// The token for `hello`. It is shown only once, because only its hash is stored.
    pub token: String,
    /// Whether the session of the token `was` was merged into this one. Omitted when the request has no `was`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub merged: Option<bool>,
}

/// The response to `GET /v1/sites/{site}`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct SiteState {
    /// True during the site's business hours, when conversations are assigned to agents.
    pub open: bool,
    /// When the site next opens, in milliseconds since the Unix epoch. Omitted while it is open or if the time is unknown.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub opens: Option<u64>,
}

/// The request body of `POST /v1/agents/login`.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct Login {
    /// The site's name, e.g. `demo`.
    pub site: String,
    /// The agent's username within the site.
    pub name: String,
    /// The agent's password. It is sent in plain text, so run the node behind a TLS proxy.
    #[cfg_attr(feature = "openapi", schema(format = "password", write_only))]
    pub password: String,
}

/// The response to `POST /v1/agents/login`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LoggedIn {
    /// The agent.
    #[serde(with = "text_id")]
    pub agent: AgentId,
    /// The token for `hello`. It is shown only once, because only its hash is stored.
    pub token: String,
}

/// Body of every HTTP refusal; the status is [`super::ErrorCode::http_status`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ErrorBody<'a> {
    /// The same object as in an error frame.
    #[serde(borrow)]
    pub error: ErrorInfo<'a>,
}

impl<'a> ErrorBody<'a> {
    /// The refusal with this code.
    pub fn new(code: super::ErrorCode, message: impl Into<Cow<'a, str>>) -> Self {
        ErrorBody { error: ErrorInfo::new(code, message) }
    }
}
