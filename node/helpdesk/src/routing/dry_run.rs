//! The route that previews who would get a conversation. Invariant: it changes nothing.

use crate::names::Named;
use crate::tenant::Tenant;
use actix_web::web::{Data, Json};
use chat::limits::{FACT_BYTES_MAX, FACTS_MAX};
use cluster::node::ClusterNode;
use node_base::http::problem::Problem;
use node_base::peer_request::PeerRequest;
use node_services::app::App;
use node_services::auth::access::{Access, Scope};
use node_services::http::extractors::Answer;
use node_services::http::route::Route;
use node_sockets::calls::ask::{ask, leader_of};
use node_sockets::calls::shards::{local_shard, read_as_leader};
use node_sockets::conditions::normalize_host;
use node_sockets::site::desk::ChannelName;
use proto::ids::{AgentId, SiteId, TeamId};
use proto::log::command::{AgentRole, Target};
use proto::model::desk;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use utoipa::ToSchema;

pub fn routes() -> Vec<Route<Access>> {
    vec![
        Route::post(
            "/v1/rules/dry-run",
            Access::new(AgentRole::Agent, Scope::ReadDesk),
            "desk dry-run",
            "Preview how a conversation would be routed",
            dry_run,
        )
        .unaudited(),
    ]
}

/// A hypothetical new conversation.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct DryRunBody {
    /// Facts about the visitor: page, language, country and attributes.
    #[serde(default)]
    #[schema(example = json!({"page": "https://shop.example/cart", "attribute.plan": "gold"}))]
    facts: BTreeMap<String, String>,
    #[serde(default)]
    channel: Option<ChannelName>,
    /// The team that the visitor chose, by ID or name.
    #[serde(default)]
    #[schema(value_type = Option<String>, example = "t2")]
    team: Option<TeamId>,
}

/// How the conversation would be routed now.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct DryRunView {
    /// The zero-based index of the matching routing rule, or null if none matches.
    route: Option<usize>,
    /// The teams that could get the conversation. If there are several, the choice depends on the visitor.
    teams: Vec<TeamDryRunView>,
    /// When the site's business hours next begin, in milliseconds since 1970. 0 if unknown, null while the site is
    /// open.
    closed_until_ms: Option<u64>,
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct TeamDryRunView {
    /// The team, or null for all agents of the site.
    #[schema(value_type = Option<String>, example = "t2")]
    team: Option<TeamId>,
    /// The agent who would be assigned, or null if the conversation would be queued.
    #[schema(value_type = Option<String>, example = "a17")]
    agent: Option<AgentId>,
    /// False if no agent has the required team and skills, so the conversation would be queued even if everyone were
    /// available.
    is_possible: bool,
}

impl DryRunBody {
    fn into_request(self) -> Result<desk::RoutingRequest, Problem> {
        if self.facts.len() > FACTS_MAX || self.facts.values().any(|value| value.len() > FACT_BYTES_MAX) {
            return Err(Problem::refused("facts must have at most 32 entries of up to 1,024 bytes each"));
        }
        // Pages report their URL in the browser's normalized form.
        let facts = self.facts.into_iter().map(|(name, value)| (name, normalize_host(&value).into_owned())).collect();
        let channel = self.channel.unwrap_or(ChannelName::Web).channel();
        Ok(desk::RoutingRequest { team: self.team, facts, channel, ..desk::RoutingRequest::default() })
    }
}

/// Runs the dry run on the leader of the desk's shard.
/// # Errors
/// This node does not lead that shard.
pub async fn local_dry_run(node: &ClusterNode, site: SiteId, body: DryRunBody) -> Result<DryRunView, Problem> {
    let (shard, request) = (local_shard(node, Target::Desk(site), "site")?, body.into_request()?);
    let found = read_as_leader(&shard, "site", |state, rows| state.dry_run(rows, site, &request)).await?;
    let view =
        |one: chat::TeamDryRun| TeamDryRunView { team: one.team, agent: one.agent, is_possible: one.is_possible };
    Ok(DryRunView {
        route: found.route,
        teams: found.teams.into_iter().map(view).collect(),
        closed_until_ms: found.closed,
    })
}

async fn dry_run(app: Data<App>, Tenant(site): Tenant, Named(body): Named<DryRunBody>) -> Answer<DryRunView> {
    let leader = leader_of(&app, app.cluster.router.shard_of(Target::Desk(site)))?;
    Ok(Json(ask(&app, leader, &DryRunRequest { site, body }).await?))
}

/// Asks how a conversation would be routed.
#[derive(Debug, Serialize, Deserialize)]
pub struct DryRunRequest {
    pub site: SiteId,
    pub body: DryRunBody,
}

impl PeerRequest for DryRunRequest {
    const NAME: &str = "dry_run";
    type Response = DryRunView;
}
