//! Counts a site's conversations across all shards.
//! Invariant: a request without `max_age_ms` sees every change that was acknowledged before it.

use crate::conversations::inbox::{ask_leaders, is_partial};
use crate::customers::online::{self, OnlineCount};
use crate::site_cache::{AGE_MAX, SiteCache, max_age};
use crate::tenant::Tenant;
use actix_web::web::{Data, Json, Query};
use futures_util::future::join;
use node_base::http::problem::Problem;
use node_channels::accounts;
use node_services::app::App;
use node_services::auth::access::{Access, Scope};
use node_services::http::extractors::Answer;
use node_services::http::route::Route;
use node_sockets::calls::sessions::SessionState;
use node_sockets::reads::inbox::{Counts, CountsRequest};
use node_sockets::site::desk::ChannelName;
use proto::client::SlaCounts;
use proto::ids::{AgentId, SiteId, TeamId};
use proto::log::command::AgentRole;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::time::Duration;
use utoipa::{IntoParams, ToSchema};

pub fn routes() -> Vec<Route<Access>> {
    let read = Access::new(AgentRole::Viewer, Scope::ReadConversations);
    vec![Route::get("/v1/inbox/counts", read, "inbox counts", "Count waiting, open and snoozed conversations", show)]
}

static FULL: SiteCache<InboxCounts> = SiteCache::new();
static SUMMARIES: SiteCache<InboxCounts> = SiteCache::new();
static ONLINE: SiteCache<OnlineCount> = SiteCache::new();

// Unknown parameters are ignored, because released versions accept any query.
#[derive(Debug, Deserialize, IntoParams)]
pub struct CountsQuery {
    /// Leave `agents` empty, and add `online_visitors`. Default: false.
    #[param(nullable = false)]
    summary: Option<bool>,
    /// Accept counts that are up to this many milliseconds old. Default: 0.
    #[param(minimum = 0, maximum = 1000, nullable = false)]
    max_age_ms: Option<u64>,
}

/// How many conversations of a site are open, waiting or snoozed.
#[derive(Debug, Clone, Default, Serialize, ToSchema)]
pub struct InboxCounts {
    pub open: u64,
    pub waiting: u64,
    pub snoozed: u64,
    /// The snoozed conversations that wait for the customer.
    pub waiting_for_customer: u64,
    /// Conversations that bots are handling.
    pub bot: u64,
    pub sla: SlaCounts,
    /// Counts for each agent who has conversations, sorted by ID.
    pub agents: Vec<AgentCount>,
    /// Counts for each team that has conversations, sorted by ID.
    pub teams: Vec<TeamCount>,
    /// Counts for each channel that has open or waiting conversations.
    pub channels: Vec<ChannelCount>,
    /// Counts for each mailbox that is on or has open or waiting conversations, sorted by name.
    pub mailboxes: Vec<MailboxCount>,
    /// Whether some conversations are missing because a shard currently has no leader.
    pub partial: bool,
    /// Only with `summary=true`. With `max_age_ms`, it can be one second old.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub online_visitors: Option<OnlineCount>,
}

#[derive(Debug, Clone, Serialize, ToSchema)]
pub struct AgentCount {
    #[schema(value_type = String, example = "a17")]
    pub agent: AgentId,
    pub open: u64,
    pub snoozed: u64,
}

#[derive(Debug, Clone, Serialize, ToSchema)]
pub struct TeamCount {
    #[schema(value_type = String, example = "t2")]
    pub team: TeamId,
    pub open: u64,
    pub waiting: u64,
}

#[derive(Debug, Clone, Serialize, ToSchema)]
pub struct ChannelCount {
    pub channel: ChannelName,
    pub open: u64,
    pub waiting: u64,
}

#[derive(Debug, Clone, Serialize, ToSchema)]
pub struct MailboxCount {
    /// The name of the channel account.
    pub mailbox: String,
    /// Its display name, or else its name.
    pub title: String,
    pub open: u64,
    pub waiting: u64,
}

impl InboxCounts {
    /// Whether every shard and node was counted.
    pub(crate) fn is_complete(&self) -> bool {
        !self.partial && self.online_visitors.is_none_or(|online| !online.partial)
    }
}

async fn show(app: Data<App>, Tenant(site): Tenant, query: Query<CountsQuery>) -> Answer<InboxCounts> {
    let age = max_age(query.max_age_ms)?;
    if query.summary == Some(true) {
        return summary(&app, site, age).await.map(Json);
    }
    let counts = FULL.get(site, age, Box::pin(count(&app, CountsRequest { site, without_agents: false }))).await?;
    Ok(Json(InboxCounts::clone(&counts)))
}

/// The counts that a console shows. They may be up to `age` old.
pub(crate) async fn summary(app: &App, site: SiteId, age: Option<Duration>) -> Result<InboxCounts, Problem> {
    let counting = Box::pin(count(app, CountsRequest { site, without_agents: true }));
    let visitors =
        ONLINE.get(site, age.map(|_| AGE_MAX), Box::pin(async { Ok::<_, Problem>(online::count(app, site).await) }));
    let (counts, visitors) = join(SUMMARIES.get(site, age, counting), visitors).await;
    Ok(InboxCounts { online_visitors: Some(*visitors?), ..InboxCounts::clone(&*counts?) })
}

async fn count(app: &App, request: CountsRequest) -> Result<InboxCounts, Problem> {
    let found: Vec<Counts> = ask_leaders(app, &request).await?;
    let partial = is_partial(app, found.iter().flat_map(|found| &found.shards));
    let (mut counts, mut agents, mut teams) = (InboxCounts::default(), BTreeMap::new(), BTreeMap::new());
    counts.sla = found.iter().map(|found| found.sla).sum();
    counts.channels = by_channel(&found);
    counts.mailboxes = by_mailbox(app, request.site, &found);
    for found in found.into_iter().flat_map(|found| found.counts) {
        let agent_counts =
            found.agent.filter(|_| !request.without_agents).map(|agent| agents.entry(agent).or_insert((0, 0)));
        let team_counts = found.team.map(|team| teams.entry(team).or_insert((0, 0)));
        match found.state {
            SessionState::Open => {
                counts.open += found.count;
                agent_counts.into_iter().for_each(|(open, _)| *open += found.count);
                team_counts.into_iter().for_each(|(open, _)| *open += found.count);
            }
            SessionState::Waiting => {
                counts.waiting += found.count;
                team_counts.into_iter().for_each(|(_, waiting)| *waiting += found.count);
            }
            SessionState::Snoozed => {
                counts.snoozed += found.count;
                counts.waiting_for_customer += found.waiting_for_customer;
                agent_counts.into_iter().for_each(|(_, snoozed)| *snoozed += found.count);
            }
            SessionState::Bot => counts.bot += found.count,
            SessionState::Closed => {}
        }
    }
    counts.agents = agents.into_iter().map(|(agent, (open, snoozed))| AgentCount { agent, open, snoozed }).collect();
    counts.teams = teams.into_iter().map(|(team, (open, waiting))| TeamCount { team, open, waiting }).collect();
    counts.agents.retain(|count| count.open + count.snoozed > 0);
    counts.teams.retain(|count| count.open + count.waiting > 0);
    Ok(InboxCounts { partial, ..counts })
}

fn by_channel(found: &[Counts]) -> Vec<ChannelCount> {
    let mut channels = BTreeMap::new();
    for found in found.iter().flat_map(|found| &found.counts) {
        let (Some(channel), SessionState::Open | SessionState::Waiting) = (found.channel, found.state) else {
            continue;
        };
        let counts = channels.entry(channel.channel()).or_insert(ChannelCount { channel, open: 0, waiting: 0 });
        let count = if found.state == SessionState::Open { &mut counts.open } else { &mut counts.waiting };
        *count += found.count;
    }
    channels.into_values().collect()
}

fn by_mailbox(app: &App, site: SiteId, found: &[Counts]) -> Vec<MailboxCount> {
    let accounts = accounts::of_site(app, site);
    let zero = |name: &str| {
        let account = accounts.iter().find(|account| account.name == name);
        let title = account.map(|account| account.settings.display_name.as_str()).filter(|title| !title.is_empty());
        MailboxCount { mailbox: name.to_owned(), title: title.unwrap_or(name).to_owned(), open: 0, waiting: 0 }
    };
    let mut mailboxes: BTreeMap<&str, MailboxCount> = BTreeMap::new();
    for account in accounts.iter().filter(|account| account.settings.on && account.settings.platform == "email") {
        mailboxes.insert(account.name.as_str(), zero(account.name.as_str()));
    }
    for found in found.iter().flat_map(|found| &found.counts) {
        let (Some(name), SessionState::Open | SessionState::Waiting) = (found.mailbox.as_deref(), found.state) else {
            continue;
        };
        let counts = mailboxes.entry(name).or_insert_with(|| zero(name));
        let count = if found.state == SessionState::Open { &mut counts.open } else { &mut counts.waiting };
        *count += found.count;
    }
    mailboxes.into_values().collect()
}
