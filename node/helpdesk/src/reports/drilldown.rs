//! Lists the conversations that a figure in a report counts.
//! Invariant: the list has the report's period and filter. A page that lacks a shard is an error, so pages have no gaps.

use super::{Plan, ReportQuery};
use crate::conversations::inbox::{ask_leaders, is_partial, merge};
use crate::tenant::AsReader;
use actix_web::web::{Data, Json, Query};
use chat::text::is_same;
use futures_util::future::try_join_all;
use node_base::http::paging::id_of;
use node_base::http::problem::Problem;
use node_bots::experiments;
use node_services::app::App;
use node_services::auth::access::{Access, Scope};
use node_services::http::extractors::Answer;
use node_services::http::query::QueryTime;
use node_services::http::route::Route;
use node_sockets::calls::ask::{ask, leader_of};
use node_sockets::calls::meta::{catch_up, read_meta};
use node_sockets::reads::inbox::{LINES_MAX, Lines, LinesRequest, Place};
use node_sockets::reads::reports::{Counted, DrilldownRequest, ErasedCountsRequest};
use node_sockets::site::desk::ChannelName;
use proto::client::InboxLine;
use proto::ids::{BotId, SessionId, ShardId, SiteId};
use proto::log::command::{AgentRole, Target};
use proto::model::reader::Reader;
use proto::peer::drilldown::{DrilldownFilter, DrilldownMetric};
use proto::peer::report::ReportKind;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use utoipa::{IntoParams, ToSchema};

/// Default number of entries per response.
const ENTRIES_DEFAULT: usize = 50;

pub fn routes() -> Vec<Route<Access>> {
    vec![Route::get(
        "/v1/reports/drilldown",
        Access::new(AgentRole::Viewer, Scope::ReadConversations).except_agents(),
        "reports drilldown",
        "List the conversations that a figure counts",
        list,
    )]
}

#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
pub struct DrilldownQuery {
    /// The figure whose conversations are listed. Default: `opened`.
    #[param(inline, nullable = false)]
    metric: Option<DrilldownMetric>,
    /// The start of the period, as for `/v1/reports/summary`. Default: one week before `to`.
    #[param(value_type = Option<u64>, nullable = false)]
    from: Option<QueryTime>,
    /// The end of the period, as for `/v1/reports/summary`. Default: now.
    #[param(value_type = Option<u64>, nullable = false)]
    to: Option<QueryTime>,
    /// The IANA time zone of dates. Default: the time zone of the site's business hours, or UTC.
    #[param(max_length = 256, nullable = false, example = "Asia/Shanghai")]
    zone: Option<String>,
    /// List only what was counted for this team.
    #[param(min_length = 1, max_length = 256, nullable = false)]
    team: Option<String>,
    /// List only what was counted for this agent.
    #[param(min_length = 1, max_length = 64, nullable = false)]
    agent: Option<String>,
    /// List only what was counted for this label.
    #[param(max_length = 64, nullable = false)]
    label: Option<String>,
    /// List only what was counted for this channel.
    #[param(inline, nullable = false)]
    channel: Option<ChannelName>,
    /// List only what was counted for the mailbox with this name.
    #[param(min_length = 1, max_length = 64, nullable = false)]
    mailbox: Option<String>,
    /// List only what was counted for the bot with this ID. It requires a metric that starts with `bot_`.
    #[param(max_length = 64, nullable = false, example = "b17")]
    bot: Option<String>,
    /// List what an experiment's report counts for the variant with this label. The period is that of the report, so it
    /// cannot be combined with `from`, `to` or another filter.
    #[param(max_length = 64, nullable = false, example = "welcome:new")]
    variant: Option<String>,
    /// The pagination cursor: the `next` value of the previous page.
    #[param(max_length = 128, nullable = false)]
    after: Option<String>,
    #[param(minimum = 1, maximum = 200, nullable = false)]
    limit: Option<usize>,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct DrilldownView {
    /// Newest first.
    pub entries: Vec<DrilldownEntry>,
    /// Pass this as `after` to get the next page. Null on the last page. A short or empty page is not necessarily the
    /// last.
    #[schema(value_type = Option<String>)]
    pub next: Option<Place>,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct DrilldownEntry {
    #[schema(value_type = String)]
    pub session: SessionId,
    /// When the conversation was counted, in milliseconds since 1970. For a breach, this is the due time.
    pub at_ms: u64,
    /// How much the entry adds to the figure. It is 1 unless the session was counted again in the same millisecond.
    pub count: u64,
    /// The session's current inbox row. Null if the session was merged into another one or deleted.
    pub line: Option<InboxLine>,
}

async fn list(app: Data<App>, AsReader(reader): AsReader, query: Query<DrilldownQuery>) -> Answer<DrilldownView> {
    let site = reader.site();
    let DrilldownQuery { metric, from, to, zone, team, agent, label, channel, mailbox, bot, variant, after, limit } =
        query.into_inner();
    let bot = id_of::<BotId>("bot", bot.as_deref())?;
    let (after, limit) = (id_of::<Place>("after", after.as_deref())?, limit.unwrap_or(ENTRIES_DEFAULT));
    if !(1..=LINES_MAX).contains(&limit) {
        return Err(Problem::bad_request("limit must be 1 to 200"));
    }
    let query = ReportQuery { team, agent, label, channel, mailbox, ..ReportQuery::for_period(from, to, zone) };
    let plan = match variant {
        Some(variant) => variant_plan(&app, site, query, &variant).await?,
        None => Plan::new(&app, site, query).await?,
    };
    let filter = filter_of(plan, metric.unwrap_or_default(), bot)?;
    let pages = app.cluster.router.shards().into_iter().map(|shard| {
        let (app, request) = (&app, DrilldownRequest { shard, filter: filter.clone(), after, limit });
        async move { ask(app, leader_of(app, shard)?, &request).await }
    });
    let (counted, next) = merge(try_join_all(pages).await?, limit);
    let counted = without_erased(&app, counted).await?;
    let lines = lines_of(&app, reader, &counted).await?;
    let entry = |Counted { session, at_ms, count }: Counted| DrilldownEntry {
        session,
        at_ms,
        count,
        line: lines.get(&session).cloned(),
    };
    Ok(Json(DrilldownView { entries: counted.into_iter().map(entry).collect(), next }))
}

/// The part of an experiment's report that covers the variant with this label.
async fn variant_plan(app: &Data<App>, site: SiteId, query: ReportQuery, label: &str) -> Result<Plan, Problem> {
    let has_filter = query.team.is_some() || query.agent.is_some() || query.label.is_some() || query.channel.is_some();
    if has_filter || query.mailbox.is_some() || query.from.is_some() || query.to.is_some() {
        return Err(Problem::bad_request("variant cannot be combined with from, to or another filter"));
    }
    catch_up(app).await;
    let found = experiments::of_site(&app.cluster, site).into_iter().find_map(|experiment| {
        let variant = experiment.settings.variants.iter().find(|variant| is_same(&experiment.label(variant), label))?;
        Some((experiment.variant_id(variant), experiment.report_start_ms(cluster::shard::now_ms())))
    });
    let (id, from_ms) =
        found.ok_or_else(|| Problem::bad_request("variant must be the label of a variant, such as welcome:new"))?;
    let mut plan = Plan::new(app, site, ReportQuery { from: Some(QueryTime::At(from_ms)), ..query }).await?;
    (plan.checked.kind, plan.checked.id) = (ReportKind::Variant, Some(id));
    Ok(plan)
}

fn filter_of(plan: Plan, metric: DrilldownMetric, bot: Option<BotId>) -> Result<DrilldownFilter, Problem> {
    let Plan { site, checked, starts, end, now_ms, .. } = plan;
    let kind = metric.kind_in(checked.kind).filter(|kind| bot.is_none() || *kind == ReportKind::Bot);
    let kind = kind.ok_or_else(|| Problem::bad_request("this metric cannot be combined with this filter"))?;
    let (from_ms, to_ms) = (checked.unit.start_ms(starts[0]), checked.unit.start_ms(end));
    let id = bot.map(|bot| bot.0).or(checked.id);
    Ok(DrilldownFilter { site, metric, kind, id, label: checked.label, from_ms, to_ms, now_ms })
}

/// Removes what was erased. The figure still counts it.
async fn without_erased(app: &App, mut counted: Vec<Counted>) -> Result<Vec<Counted>, Problem> {
    // An experiment also counts visitors without events, whose erasure leaves no trace in their shard.
    read_meta(app, |state| {
        counted.retain(|one| state.erasures.get(&one.session).is_none_or(|erasure| one.at_ms > erasure.at_ms));
    })?;
    let erased = erased_among(app, counted.iter().map(|one| (one.session, one.at_ms)).collect()).await?;
    counted.retain(|one| !erased.contains(&(one.session, one.at_ms)));
    Ok(counted)
}

/// Takes sessions, each with a time, and returns those whose events at that time were erased.
pub(super) async fn erased_among(app: &App, times: Vec<(SessionId, u64)>) -> Result<Vec<(SessionId, u64)>, Problem> {
    let mut by_shard: BTreeMap<ShardId, Vec<(SessionId, u64)>> = BTreeMap::new();
    for (session, at_ms) in times {
        let shard = app.cluster.router.shard_of(Target::Session(session));
        by_shard.entry(shard).or_default().push((session, at_ms));
    }
    let requests = by_shard.into_iter().map(|(shard, counts)| async move {
        ask(app, leader_of(app, shard)?, &ErasedCountsRequest { shard, counts }).await
    });
    Ok(try_join_all(requests).await?.concat())
}

async fn lines_of(app: &App, reader: Reader, counted: &[Counted]) -> Result<BTreeMap<SessionId, InboxLine>, Problem> {
    let sessions: BTreeSet<SessionId> = counted.iter().map(|counted| counted.session).collect();
    let request = LinesRequest { reader, sessions: sessions.into_iter().collect() };
    let found: Vec<Lines> = ask_leaders(app, &request).await?;
    if is_partial(app, found.iter().flat_map(|found| &found.shards)) {
        return Err(Problem::unavailable("a shard has no leader right now: try again in a moment"));
    }
    Ok(found.into_iter().flat_map(|found| found.lines).map(|line| (line.session, line)).collect())
}
