//! The route that tells who would get a conversation. Invariant: nothing changes.

use super::desk::ChannelName;
use crate::app::App;
use crate::calls::ask::{Ask, ask, leader_of};
use crate::calls::shards::{led, read_led};
use crate::http::extractors::Answer;
use crate::http::names::Named;
use crate::http::problem::Problem;
use crate::http::tenant::Tenant;
use crate::triggers::address::with_usual_host;
use actix_web::web::{Data, Json};
use chat::limits::{FACT_BYTES_MAX, FACTS_MAX};
use cluster::node::ClusterNode;
use proto::ids::{AgentId, SiteId, TeamId};
use proto::log::command::Target;
use proto::model::desk;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use utoipa::ToSchema;

/// A conversation as it could begin.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct DryRunBody {
    /// What is known of the visitor: page, language, country, attributes.
    #[serde(default)]
    #[schema(example = json!({"page": "https://shop.example/cart", "attribute.plan": "gold"}))]
    facts: BTreeMap<String, String>,
    #[serde(default)]
    channel: Option<ChannelName>,
    /// The team that the visitor chose, by id or name.
    #[serde(default)]
    #[schema(value_type = Option<String>, example = "t2")]
    team: Option<TeamId>,
}

/// Who would get a conversation now.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct DryRunView {
    /// Position of the route that is used, from 0 on; null when none fits.
    route: Option<usize>,
    /// Where the conversation could go. Several teams share it: which one gets it depends on the visitor.
    teams: Vec<TeamDryRunView>,
    /// When the site opens again, in milliseconds since 1970; 0 when no time is known; null while it is open.
    closed_until_ms: Option<u64>,
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct TeamDryRunView {
    /// Null: all agents of the site.
    #[schema(value_type = Option<String>, example = "t2")]
    team: Option<TeamId>,
    /// Who would get it; null: it would wait.
    #[schema(value_type = Option<String>, example = "a17")]
    agent: Option<AgentId>,
    /// False when it would wait even if everybody were online and free, because nobody has the team and the skills.
    is_possible: bool,
}

impl DryRunBody {
    fn ask(self) -> Result<desk::Ask, Problem> {
        if self.facts.len() > FACTS_MAX || self.facts.values().any(|value| value.len() > FACT_BYTES_MAX) {
            return Err(Problem::refused("a visitor has at most 32 facts, each of up to 1,024 bytes"));
        }
        // Pages report their address as the browser writes it.
        let facts = self.facts.into_iter().map(|(name, value)| (name, with_usual_host(&value).into_owned())).collect();
        let channel = self.channel.unwrap_or(ChannelName::Web).channel();
        Ok(desk::Ask { team: self.team, facts, channel, ..desk::Ask::default() })
    }
}

/// Answers at the leader of the desk's shard.
/// # Errors
/// This node does not lead that shard.
pub async fn dry_run_here(node: &ClusterNode, site: SiteId, body: DryRunBody) -> Result<DryRunView, Problem> {
    let (shard, asked) = (led(node, Target::Desk(site), "site")?, body.ask()?);
    let found = read_led(&shard, "site", |state, rows| state.dry_run(rows, site, &asked)).await?;
    let view =
        |one: chat::TeamDryRun| TeamDryRunView { team: one.team, agent: one.agent, is_possible: one.is_possible };
    Ok(DryRunView {
        route: found.route,
        teams: found.teams.into_iter().map(view).collect(),
        closed_until_ms: found.closed,
    })
}

pub async fn dry_run(app: Data<App>, Tenant(site): Tenant, Named(body): Named<DryRunBody>) -> Answer<DryRunView> {
    let leader = leader_of(&app, app.cluster.router.shard_of(Target::Desk(site)))?;
    Ok(Json(ask(&app, leader, &Ask::DryRun { site, body }).await?))
}
