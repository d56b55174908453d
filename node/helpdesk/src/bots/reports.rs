//! Reports how many conversations bots resolved and handed off, and how often each entry answered.

use crate::reports::{ReportQuery, totals};
use crate::tenant::Tenant;
use actix_web::web::{Data, Json, Query};
use node_bots::Bots;
use node_services::app::App;
use node_services::auth::access::{Access, Scope};
use node_services::http::extractors::Answer;
use node_services::http::query::QueryTime;
use node_services::http::route::Route;
use proto::ids::{BotId, SiteId};
use proto::log::command::AgentRole;
use proto::peer::report::{HOUR_MS, Metrics, ReportKind};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use utoipa::{IntoParams, ToSchema};

const ENTRY_PERIOD_MS: u64 = 30 * 24 * HOUR_MS;

pub fn routes() -> Vec<Route<Access>> {
    let report = Access::new(AgentRole::Viewer, Scope::ReadReports).except_agents();
    vec![Route::get("/v1/reports/bots", report, "reports bots", "Get a report on bots", bot_report)]
}

#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
pub struct BotReportQuery {
    /// The start of the report, as for `/v1/reports/summary`. Default: one week before `to`.
    #[param(value_type = Option<u64>, nullable = false)]
    from: Option<QueryTime>,
    /// The end of the report. Default: now.
    #[param(value_type = Option<u64>, nullable = false)]
    to: Option<QueryTime>,
    /// The IANA time zone of dates. Default: the time zone of the site's business hours, or UTC.
    #[param(max_length = 256, nullable = false, example = "Asia/Shanghai")]
    zone: Option<String>,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct BotReport {
    /// Whether some figures are missing because a shard currently has no leader.
    pub partial: bool,
    /// The bots that had conversations in the period.
    pub bots: Vec<BotMetrics>,
}

#[derive(Debug, Serialize, ToSchema)]
#[schema(as = BotFigures)]
pub struct BotMetrics {
    #[schema(value_type = String, example = "b17")]
    pub id: BotId,
    /// Null if the bot was deleted.
    pub name: Option<String>,
    /// Conversations that the bot took.
    pub conversations: u64,
    /// Answers from the knowledge base, an LLM or a custom bot.
    pub answers: u64,
    /// Conversations that closed with the bot after an answer.
    pub resolved: u64,
    /// Conversations in which the visitor chose "That helped".
    pub confirmed: u64,
    /// Answers after which the visitor chose "That didn't help".
    pub not_helped: u64,
    pub handed_off: u64,
}

async fn bot_report(
    app: Data<App>,
    bots: Data<Bots>,
    Tenant(site): Tenant,
    query: Query<BotReportQuery>,
) -> Answer<BotReport> {
    let BotReportQuery { from, to, zone } = query.into_inner();
    let (sums, partial) = totals(&app, site, ReportKind::Bot, ReportQuery::for_period(from, to, zone)).await?;
    let known = bots.bots_of(&bots.site(site));
    let row = |(id, metrics): (u128, Metrics)| {
        let id = BotId(id as u64);
        let name = known.iter().find(|bot| bot.id == id).map(|bot| bot.name.clone());
        let (confirmed, not_helped) = feedback(&metrics);
        let Metrics { opened, from_system, closed, requeued, .. } = metrics;
        BotMetrics {
            id,
            name,
            conversations: opened,
            answers: from_system,
            resolved: closed,
            confirmed,
            not_helped,
            handed_off: requeued,
        }
    };
    Ok(Json(BotReport { partial, bots: sums.into_iter().map(row).collect() }))
}

/// How often visitors said that an answer helped, and that it did not.
fn feedback(metrics: &Metrics) -> (u64, u64) {
    let [lowest, .., highest] = metrics.scores;
    (highest.unsigned_abs(), lowest.unsigned_abs())
}

/// The answers, handoffs and both kinds of feedback of the last 30 days, by the hash of the entry's name.
pub async fn entry_stats(app: &Data<App>, site: SiteId) -> BTreeMap<u128, (u64, u64, (u64, u64))> {
    let from = QueryTime::At(cluster::shard::now_ms().saturating_sub(ENTRY_PERIOD_MS));
    // The counts are optional, so the list is shown without them if there are too many rows.
    let (sums, _) =
        totals(app, site, ReportKind::Entry, ReportQuery::for_period(Some(from), None, None)).await.unwrap_or_default();
    sums.into_iter().map(|(id, metrics)| (id, (metrics.from_system, metrics.requeued, feedback(&metrics)))).collect()
}
