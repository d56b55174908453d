//! Builds reports by querying all shards and adding up their figures. Shards update the figures as they apply events.
//! Invariant: only figures of the credential's site are read, and the response shows when a shard's figures are
//! missing.

pub mod conversations;
pub mod drilldown;
pub mod export;
pub mod query;
pub mod rows;
mod sheet;
mod time;

use crate::content::labels;
use crate::routing::desk::{desk_of, removed_team_names};
use crate::tenant::Tenant;
use actix_web::http::header;
use actix_web::web::{Data, Query};
use actix_web::{HttpRequest, HttpResponse};
use jiff::Timestamp;
use jiff::tz::TimeZone;
use node_base::http::problem::Problem;
use node_channels::accounts;
use node_services::app::App;
use node_services::auth::access::{Access, Scope};
use node_services::http::query::parse_zone;
use node_services::http::route::Route;
use node_sockets::calls::meta::read_meta;
use node_sockets::calls::shards::call_shard;
use node_sockets::reads::reports::TIME_RANGES_MAX;
use node_sockets::site::business_hours;
use node_sockets::site::desk::ChannelName;
use proto::ids::{AgentId, ShardId, SiteId, TeamId};
use proto::log::command::AgentRole;
use proto::model::desk::Channel;
use proto::peer::report::{Metrics, ReportKind, ReportRequest, ReportSum};
use proto::peer::{ShardCall, ShardReply};
pub use query::ReportQuery;
use query::{CheckedQuery, Format, Granularity};
use rows::{ReportView, RowView};
use std::collections::BTreeMap;
use time::{Unit, date_of, starts};

/// Maximum number of rows in a report.
const ROWS_MAX: usize = 10_000;

pub fn routes() -> Vec<Route<Access>> {
    // Reports include figures about colleagues, so every role except `agent` can read them.
    let read = Access::new(AgentRole::Viewer, Scope::ReadReports).except_agents();
    vec![
        Route::get("/v1/reports/summary", read, "reports summary", "Get a report as JSON or CSV", summary)
            .answers::<ReportView>(200),
    ]
}

async fn summary(
    app: Data<App>,
    Tenant(site): Tenant,
    request: HttpRequest,
    query: Query<ReportQuery>,
) -> Result<HttpResponse, Problem> {
    let is_csv = wants_csv(&query, &request);
    let view = Plan::new(&app, site, query.into_inner()).await?.run(&app).await?;
    if !is_csv {
        return Ok(HttpResponse::Ok().json(view));
    }
    require_all(&view.missing)?;
    Ok(sheet::download("report.csv").body(rows::csv_of(&view, is_browser(&request))?))
}

/// A report whose query is validated and whose periods are known.
#[derive(Clone)]
pub struct Plan {
    site: SiteId,
    pub checked: CheckedQuery,
    zone: String,
    tz: TimeZone,
    /// The time unit at which each period begins. `end` is the unit after the last period.
    starts: Vec<u32>,
    end: u32,
    now_ms: u64,
}

impl Plan {
    pub async fn new(app: &Data<App>, site: SiteId, query: ReportQuery) -> Result<Plan, Problem> {
        let query = query.with_ids(app, site).await?;
        let (mut checked, now_ms) = (query.read()?, cluster::shard::now_ms());
        if let Some(label) = checked.label.take() {
            checked.label = Some(labels::canonical_label(app, site, label).await);
        }
        let has_days = checked.by == Granularity::Day || query.has_dates();
        let zone = query.zone.clone().or_else(|| (!has_days).then(|| "UTC".to_owned()));
        let (zone, tz) = time_zone(app, site, zone).await?;
        if has_days {
            checked.unit = Unit::for_days(&tz, query.times(now_ms, &tz));
        }
        let (first, end) = query.range(&checked, now_ms, &tz)?;
        let starts = starts(checked.by, checked.unit, (first, end), &tz);
        if starts.len() > TIME_RANGES_MAX {
            return Err(Problem::bad_request(format!(
                "an hourly report can cover at most {TIME_RANGES_MAX} hours: group by day instead"
            )));
        }
        Ok(Plan { site, checked, zone, tz, starts, end, now_ms })
    }

    /// The same report without grouping.
    pub fn total(&self) -> Plan {
        let kind = if self.checked.is_grouped { ReportKind::Site } else { self.checked.kind };
        let checked = CheckedQuery { by: Granularity::All, kind, is_grouped: false, ..self.checked.clone() };
        Plan { checked, starts: self.starts[..1].to_vec(), ..self.clone() }
    }

    pub async fn run(&self, app: &Data<App>) -> Result<ReportView, Problem> {
        let sla = async {
            match self.checked.kind.sla() {
                Some(kind) => self.gather(app, kind).await,
                None => Ok(Default::default()),
            }
        };
        let ((sums, mut missing), (sla, also_missing)) =
            futures_util::future::try_join(self.gather(app, self.checked.kind), sla).await?;
        missing.extend(also_missing);
        missing.sort_unstable();
        missing.dedup();
        let (from, to) = (self.checked.unit.start_ms(self.starts[0]), self.checked.unit.start_ms(self.end));
        let mut rows = self.rows(app, sums, sla)?;
        if self.checked.kind == ReportKind::Team {
            // A report is available even while the desk's shard has no leader.
            let names = Box::pin(removed_team_names(app, self.site)).await.unwrap_or_default();
            for row in &mut rows {
                row.name = row.team.and_then(|team| names.get(&team).cloned());
            }
        }
        Ok(ReportView { from, to, zone: self.zone.clone(), partial: !missing.is_empty(), missing, rows })
    }

    /// Returns the sums over all shards, and the shards that did not respond.
    async fn gather(&self, app: &Data<App>, kind: ReportKind) -> Result<(Sums, Vec<ShardId>), Problem> {
        let Plan { site, end, now_ms, .. } = *self;
        let (id, label, starts) = (self.checked.id, self.checked.label.clone(), self.starts.clone());
        let request = ReportRequest { site, kind, id, label, starts, end, from: self.starts[0], now_ms };
        let requests = app.cluster.router.shards().into_iter().map(|shard| {
            let request = request.clone();
            async move { (shard, read_shard(app, shard, request, self.checked.unit).await) }
        });
        let (mut sums, mut missing) = (Sums::new(), Vec::new());
        for (shard, result) in futures_util::future::join_all(requests).await {
            let Some(shard_sums) = result? else {
                missing.push(shard);
                continue;
            };
            for ((stretch, id), (label, metrics)) in shard_sums {
                add(&mut sums, ReportSum { stretch, id, label, metrics })?;
            }
        }
        Ok((sums, missing))
    }

    /// Builds the response rows. A report that is not grouped by team, agent, label or channel has a row for every
    /// period, even an empty one.
    fn rows(&self, app: &App, mut sums: Sums, mut sla: Sums) -> Result<Vec<RowView>, Problem> {
        let Plan { checked, starts, .. } = self;
        let mut mailboxes: BTreeMap<u128, String> = BTreeMap::new();
        if checked.kind == ReportKind::Mailbox {
            for account in accounts::of_site(app, self.site) {
                mailboxes.insert(u128::from(chat::mailbox_id(&account.name)), account.name.clone());
            }
            if checked.is_grouped {
                sums = merge_removed(sums, &mailboxes)?;
                sla = merge_removed(sla, &mailboxes)?;
            }
        }
        if !checked.is_grouped {
            let label = checked.label.clone().unwrap_or_default();
            let id = sums.keys().next().map_or(u128::from(checked.id.unwrap_or(0)), |(_, id)| *id);
            for stretch in 0..starts.len() as u32 {
                sums.entry((stretch, id)).or_insert_with(|| (label.clone(), Metrics::default()));
            }
        }
        for key in sla.keys() {
            sums.entry(*key).or_default();
        }
        let start_ms = |stretch: usize| checked.unit.start_ms(starts.get(stretch).copied().unwrap_or(self.end));
        let time = |at_ms: u64| match checked.by {
            Granularity::All => None,
            Granularity::Day => date_of(at_ms, &self.tz).map(|date| date.to_string()),
            Granularity::Hour => {
                i64::try_from(at_ms).ok().and_then(|ms| Timestamp::from_millisecond(ms).ok()).map(|at| at.to_string())
            }
        };
        read_meta(app, |state| {
            let row = |((stretch, id), (label, metrics)): ((u32, u128), (String, Metrics))| {
                let (from, to) = (start_ms(stretch as usize), start_ms(stretch as usize + 1));
                let mut row = RowView::new(from, to, time(from), checked.kind, &metrics);
                match checked.kind {
                    ReportKind::Team => row.team = u32::try_from(id).ok().map(TeamId),
                    ReportKind::Agent => {
                        row.agent = u64::try_from(id).ok().map(AgentId);
                        row.name = row.agent.and_then(|agent| state.agents.get(&agent)).map(|agent| agent.name.clone());
                    }
                    ReportKind::Label => row.label = Some(label),
                    ReportKind::Channel => row.channel = u8::try_from(id).ok().map(Channel).map(ChannelName::of),
                    ReportKind::Mailbox => row.mailbox = Some(mailboxes.get(&id).cloned().unwrap_or_default()),
                    _ => {}
                }
                if checked.kind.sla().is_some() {
                    row.set_sla(checked.kind, sla.remove(&(stretch, id)).unwrap_or_default().1);
                }
                row
            };
            sums.into_iter().map(row).collect()
        })
    }
}

/// Fails if a shard is missing. Used for responses that cannot mark their figures as partial.
pub fn require_all(missing: &[ShardId]) -> Result<(), Problem> {
    let refusal = |shard| Problem::unavailable(format!("{shard} has no leader right now: try again in a moment"));
    missing.first().map(refusal).map_or(Ok(()), Err)
}

/// Returns the time zone `name`. Default: the zone of the site's business hours, or UTC.
pub async fn time_zone(app: &App, site: SiteId, name: Option<String>) -> Result<(String, TimeZone), Problem> {
    let name = match name {
        Some(name) => name,
        None => {
            let zone = desk_of(app, site).await?.rules.hours.map(|hours| hours.zone);
            // A time zone that this build does not know must not prevent the report.
            zone.filter(|zone| business_hours::is_zone(zone)).unwrap_or_else(|| "UTC".to_owned())
        }
    };
    let zone = parse_zone(&name)?;
    Ok((name, zone))
}

/// Whether the request comes from a browser, whose user will open the file in a spreadsheet. Other clients get plain
/// CSV. Every browser's `User-Agent` starts with `Mozilla/`.
fn is_browser(request: &HttpRequest) -> bool {
    let agent = request.headers().get(header::USER_AGENT).and_then(|value| value.to_str().ok());
    agent.is_some_and(|agent| agent.starts_with("Mozilla/"))
}

fn wants_csv(query: &ReportQuery, request: &HttpRequest) -> bool {
    let accepts = request.headers().get(header::ACCEPT).and_then(|value| value.to_str().ok()).unwrap_or_default();
    let named = accepts
        .split(',')
        .any(|range| range.split(';').next().is_some_and(|kind| kind.trim().eq_ignore_ascii_case("text/csv")));
    query.format.map_or(named, |format| format == Format::Csv)
}

/// The figures of each bot or entry over the query's whole period, and whether those of a shard are missing.
pub async fn totals(
    app: &Data<App>,
    site: SiteId,
    kind: ReportKind,
    query: ReportQuery,
) -> Result<(BTreeMap<u128, Metrics>, bool), Problem> {
    let plan = Plan::new(app, site, query).await?;
    let (sums, missing) = plan.gather(app, kind).await?;
    Ok((sums.into_iter().map(|((_, id), (_, metrics))| (id, metrics)).collect(), !missing.is_empty()))
}

/// Returns the site's median first response time over the last seven days, or `None` if there were no responses.
/// # Errors
/// A shard currently has no leader.
pub async fn median_response_ms(app: &Data<App>, site: SiteId) -> Result<Option<u64>, Problem> {
    let (sums, missing) = Plan::new(app, site, ReportQuery::default()).await?.gather(app, ReportKind::Site).await?;
    require_all(&missing)?;
    Ok(sums.into_values().next().and_then(|(_, metrics)| metrics.first_response.median_ms()))
}

/// Sums by period and by the ID of the team, agent, label or channel.
type Sums = BTreeMap<(u32, u128), (String, Metrics)>;

/// Adds a sum to the others.
/// # Errors
/// There are too many rows.
fn add(sums: &mut Sums, part: ReportSum) -> Result<(), Problem> {
    let ReportSum { stretch, id, label, metrics } = part;
    let (stored_label, sum) = sums.entry((stretch, id)).or_default();
    if stored_label.is_empty() {
        *stored_label = label;
    }
    sum.merge(&metrics);
    if sums.len() > ROWS_MAX {
        return Err(Problem::bad_request(format!(
            "the report has more than {ROWS_MAX} rows: use a shorter period or a filter"
        )));
    }
    Ok(())
}

/// Adds up the mailboxes that no longer exist, whose names are unknown, under the ID 0.
fn merge_removed(sums: Sums, mailboxes: &BTreeMap<u128, String>) -> Result<Sums, Problem> {
    let mut merged = Sums::new();
    for ((stretch, id), (label, metrics)) in sums {
        let id = if mailboxes.contains_key(&id) { id } else { 0 };
        add(&mut merged, ReportSum { stretch, id, label, metrics })?;
    }
    Ok(merged)
}

/// Reads all pages from a shard. Returns `None` if the shard does not respond.
async fn read_shard(
    app: &Data<App>,
    shard: ShardId,
    mut request: ReportRequest,
    unit: Unit,
) -> Result<Option<Sums>, Problem> {
    let mut all = Sums::new();
    loop {
        let boxed = Box::new(request.clone());
        let call = match unit {
            Unit::Hour => ShardCall::Report(boxed),
            Unit::Quarter => ShardCall::ReportByQuarterHour(boxed),
        };
        let ShardReply::Report(page) = call_shard(app, shard, call).await else {
            return Ok(None);
        };
        // Two pages of a shard may hold parts of the same row.
        page.sums.into_iter().try_for_each(|sum| add(&mut all, sum))?;
        match page.next.filter(|next| *next > request.from) {
            Some(next) => request.from = next,
            None => return Ok(Some(all)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn report_with_too_many_rows_is_refused_instead_of_truncated() {
        let part =
            |id: usize| ReportSum { stretch: 0, id: id as u128, label: String::new(), metrics: Metrics::default() };
        let mut sums = Sums::new();
        assert!((0..ROWS_MAX).chain([0]).all(|id| add(&mut sums, part(id)).is_ok()));
        assert_eq!(add(&mut sums, part(ROWS_MAX)).unwrap_err().status, 400);
    }
}
