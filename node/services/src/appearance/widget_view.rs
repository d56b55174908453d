//! The public information about a site that its widget displays.

use crate::appearance::Appearance;
use cluster::meta::AgentProfileRow;
use proto::ids::{AgentId, TeamId};
use serde::Serialize;
use utoipa::ToSchema;

/// An agent's public profile.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, ToSchema)]
pub struct ProfileView {
    #[schema(value_type = String, example = "a17")]
    pub agent: AgentId,
    /// The display name shown to visitors, or null if none is set. Visitors never see the username.
    #[schema(example = "Fern")]
    pub name: Option<String>,
    /// The public URL of the profile picture, or null if none is set.
    #[schema(example = "/v1/pictures/a17/9f86d081884c7d65")]
    pub picture: Option<String>,
}

impl ProfileView {
    pub fn of(agent: AgentId, row: Option<&AgentProfileRow>) -> ProfileView {
        let picture = row.and_then(|row| row.picture).map(|picture| format!("/v1/pictures/{agent}/{picture:016x}"));
        ProfileView { agent, name: row.and_then(|row| row.name.clone()), picture }
    }
}

/// The configuration and status that a site's widget displays.
#[derive(Debug, Clone, Serialize, ToSchema)]
pub struct WidgetView {
    pub open: bool,
    /// When the site next opens, as a Unix timestamp in milliseconds. Omitted if it is open or the time is unknown.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub opens: Option<u64>,
    /// Whether the site is open and at least one agent is online to take conversations.
    pub available: bool,
    /// Whether a bot is on duty. Its conditions are evaluated only if the request has a `page`.
    pub bot: bool,
    /// Whether every bot on duty has conditions, so that `bot` depends on the visitor.
    pub bot_has_conditions: bool,
    /// Whether replies that a visitor misses are sent by email.
    pub email_replies: bool,
    /// Whether transcripts can be sent by email.
    pub email_transcripts: bool,
    /// Whether the site has an enabled trigger.
    pub triggers: bool,
    /// Whether the site has selected two or more teams for visitors to choose from.
    pub choose_team: bool,
    /// Whether the greeting depends on the visitor. If so, get it from `POST /v1/visitors/experiments`.
    pub greeting_experiments: bool,
    /// Whether every node keeps the facts that an `about` frame omits. False until the upgrade to 0.6.0 is finalized.
    pub keeps_facts: bool,
    /// The size of the largest file that a visitor can upload, in bytes.
    pub file_bytes_max: u64,
    /// Whether new conversations must be end-to-end encrypted. Omitted if not.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub end_to_end: bool,
    pub appearance: Appearance,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub teams: Vec<WidgetTeam>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub agents: Vec<WidgetAgent>,
    /// The median first response time over the last seven days, in minutes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reply_minutes: Option<u64>,
}

#[derive(Debug, Clone, Serialize, ToSchema)]
#[schema(as = TeamOfWidget)]
pub struct WidgetTeam {
    #[schema(value_type = String, example = "t2")]
    pub team: TeamId,
    pub name: String,
    /// Whether the site is open and one of the team's agents is online to take conversations.
    pub available: bool,
}

#[derive(Debug, Clone, Serialize, ToSchema)]
#[schema(as = AgentOfWidget)]
pub struct WidgetAgent {
    #[serde(flatten)]
    pub profile: ProfileView,
    /// Whether the agent is currently accepting conversations.
    pub online: bool,
}
