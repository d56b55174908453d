//! Answers reports: asks all shards, and adds up their figures. The shards count when they apply events.
//! Invariant: only figures of the credential's site are read. The answer says when a shard's figures are missing.

use super::desk;
use super::labels;
use super::report_rows::{self, ReportView, RowView};
use super::report_time::{Unit, date_of, starts};
use crate::app::App;
use crate::calls::meta::read_meta;
use crate::calls::shards::call_shard;
use crate::http::names::{agent_filter, team_filter};
use crate::http::paging::id_of;
use crate::http::problem::Problem;
use crate::http::query::QueryTime;
use crate::http::tenant::Tenant;
use crate::shard_calls::reports::STRETCHES_MAX;
use actix_web::http::header;
use actix_web::web::{Data, Query};
use actix_web::{HttpRequest, HttpResponse};
use jiff::Timestamp;
use jiff::tz::TimeZone;
use proto::ids::{AgentId, ShardId, SiteId, TeamId};
use proto::peer::report::{Figures, HOUR_MS, ReportKind, ReportRequest, ReportSum};
use proto::peer::{ShardCall, ShardReply};
use serde::Deserialize;
use std::collections::BTreeMap;
use utoipa::{IntoParams, ToSchema};

/// Most hours of a report: as many as are stored.
const HOURS_MAX: u32 = chat::limits::ROLLUP_HOURS_KEPT;
/// Most hours of a report by team, agent or label, which may have thousands of rows for each hour.
const HOURS_APART_MAX: u32 = 100 * 24;
/// Most rows of a report.
const ROWS_MAX: usize = 10_000;
/// Hours up to now that a report covers when no start is given.
const HOURS_DEFAULT: u64 = 7 * 24;
/// The version that counts by quarters of an hour.
const QUARTERS_SINCE: u16 = 3;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum Format {
    Json,
    Csv,
}

#[derive(Debug, Default, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
pub struct ReportQuery {
    /// The start of the report: milliseconds since 1970, a timestamp like `2026-12-17T08:00:00Z`, or a date in `zone`.
    /// It is rounded down to the hour (UTC), or to the quarter hour if days in `zone` do not start on a UTC hour.
    /// Default: one week before `to`.
    #[param(value_type = Option<u64>, nullable = false)]
    from: Option<QueryTime>,
    /// The end of the report, in the same formats as `from`, rounded up. A date means the start of that day. Default:
    /// now.
    #[param(value_type = Option<u64>, nullable = false)]
    to: Option<QueryTime>,
    /// How to group the rows: by `hour` or `day`, by `team`, `agent` or `label`, or by one of each, separated by a
    /// comma. If omitted, one row is returned.
    #[param(max_length = 32, nullable = false, example = "day,agent")]
    group_by: Option<String>,
    /// The IANA time zone used for day boundaries. Default: the time zone of the site's business hours, or UTC if it
    /// has none.
    #[param(max_length = 256, nullable = false, example = "Asia/Shanghai")]
    zone: Option<String>,
    /// Count only this team's activity.
    #[param(min_length = 1, max_length = 256, nullable = false)]
    team: Option<String>,
    /// Count only this agent's activity.
    #[param(min_length = 1, max_length = 64, nullable = false)]
    agent: Option<String>,
    /// Count only conversations with this label.
    #[param(max_length = 64, nullable = false)]
    label: Option<String>,
    /// The report format: `json` or `csv`. If omitted, the `Accept` header is used. Default: `json`.
    #[param(inline, nullable = false)]
    format: Option<Format>,
}

/// The length of a row's period.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum By {
    Hour,
    Day,
    All,
}

/// The query after it was checked.
struct CheckedQuery {
    by: By,
    unit: Unit,
    kind: ReportKind,
    /// The number of the team or agent.
    id: Option<u64>,
    label: Option<String>,
    /// There may be several rows for the same period.
    is_apart: bool,
}

impl ReportQuery {
    pub(super) fn of_period(from: Option<QueryTime>, to: Option<QueryTime>, zone: Option<String>) -> ReportQuery {
        ReportQuery { from, to, zone, ..ReportQuery::default() }
    }

    /// Replaces the names of team and agent by their ids.
    async fn with_ids(self, app: &App, site: SiteId) -> Result<ReportQuery, Problem> {
        let team = team_filter(app, site, self.team.as_deref()).await?.map(|team| team.to_string());
        let agent = agent_filter(app, Some(site), self.agent.as_deref())?.map(|agent| agent.to_string());
        Ok(ReportQuery { team, agent, ..self })
    }

    fn read(&self) -> Result<CheckedQuery, Problem> {
        let (mut by, mut apart) = (None, None);
        for word in self.group_by.iter().flat_map(|words| words.split(',')) {
            let was_named = match word {
                "hour" => by.replace(By::Hour).is_some(),
                "day" => by.replace(By::Day).is_some(),
                "team" => apart.replace(ReportKind::Team).is_some(),
                "agent" => apart.replace(ReportKind::Agent).is_some(),
                "label" => apart.replace(ReportKind::Label).is_some(),
                _ => true,
            };
            if was_named {
                return Err(Problem::bad_request(
                    "group_by accepts at most one of hour and day, and at most one of team, agent and label",
                ));
            }
        }
        if self.label.as_ref().is_some_and(|label| label.len() > chat::limits::LABEL_BYTES_MAX) {
            return Err(Problem::bad_request("label is too long"));
        }
        let team: Option<TeamId> = id_of("team", self.team.as_deref())?;
        let agent: Option<AgentId> = id_of("agent", self.agent.as_deref())?;
        let of_label = self.label.as_ref().map(|_| (ReportKind::Label, None));
        let of_team = team.map(|team| (ReportKind::Team, Some(u64::from(team.0))));
        let of_agent = agent.map(|agent| (ReportKind::Agent, Some(agent.0)));
        let mut only = [of_team, of_agent, of_label].into_iter().flatten();
        let (kind, id) = match (only.next(), only.next(), apart) {
            (None, _, apart) => (apart.unwrap_or(ReportKind::Site), None),
            (Some((kind, id)), None, apart) if apart.is_none_or(|apart| apart == kind) => (kind, id),
            // No figures are stored for both together.
            _ => {
                return Err(Problem::bad_request("a report can filter or group by only one of team, agent and label"));
            }
        };
        let is_apart = id.is_none() && self.label.is_none() && kind != ReportKind::Site;
        let (by, unit) = (by.unwrap_or(By::All), Unit::Hour);
        Ok(CheckedQuery { by, unit, kind, id, label: self.label.clone(), is_apart })
    }

    /// True if a time of the query is a date or time of the zone.
    fn has_dates(&self) -> bool {
        [self.from, self.to].iter().flatten().any(|time| matches!(time, QueryTime::Local(_)))
    }

    /// Start and end, in milliseconds since 1970.
    fn times(&self, now_ms: u64, zone: &TimeZone) -> (u64, u64) {
        let to = self.to.map_or(now_ms, |to| to.ms(zone));
        (self.from.map_or(to.saturating_sub(HOURS_DEFAULT * HOUR_MS), |from| from.ms(zone)), to)
    }

    /// The first unit of time, and the one after the last.
    fn range(&self, asked: &CheckedQuery, now_ms: u64, zone: &TimeZone) -> Result<(u32, u32), Problem> {
        let (from, to) = self.times(now_ms, zone);
        let end = u32::try_from(to.div_ceil(asked.unit.ms())).unwrap_or(u32::MAX);
        let first = u32::try_from(from / asked.unit.ms()).unwrap_or(u32::MAX);
        let max = if asked.kind == ReportKind::Site { HOURS_MAX } else { HOURS_APART_MAX };
        match () {
            () if from >= to || end <= first => Err(Problem::bad_request("from must be before to")),
            () if end - first > max * asked.unit.per_hour() => {
                Err(Problem::bad_request(format!("this type of report can cover at most {} days", max / 24)))
            }
            () => Ok((first, end)),
        }
    }
}

pub async fn summary(
    app: Data<App>,
    Tenant(site): Tenant,
    request: HttpRequest,
    query: Query<ReportQuery>,
) -> Result<HttpResponse, Problem> {
    let query = query.into_inner().with_ids(&app, site).await?;
    let mut asked = query.read()?;
    if let Some(label) = asked.label.take() {
        asked.label = Some(labels::canonical_label(&app, site, label).await);
    }
    let now_ms = cluster::shard::now_ms();
    let (zone, tz) = choose_zone(&app, site, &query, &mut asked, now_ms).await?;
    let (first, end) = query.range(&asked, now_ms, &tz)?;
    let starts = starts(asked.by, asked.unit, (first, end), &tz);
    if starts.len() > STRETCHES_MAX {
        return Err(Problem::bad_request(format!(
            "an hourly report can cover at most {STRETCHES_MAX} hours: group by day instead"
        )));
    }
    let (sums, missing) = gather(&app, site, &asked, &starts, end, now_ms).await?;
    let is_csv = wants_csv(&query, &request);
    if is_csv && !missing.is_empty() {
        // A CSV file cannot say that figures are missing.
        return Err(Problem::unavailable(format!("{} has no leader right now: try again in a moment", missing[0])));
    }
    let rows = rows_of(&app, &asked, &starts, end, &tz, sums)?;
    let (from, to) = (asked.unit.begins_ms(first), asked.unit.begins_ms(end));
    let view = ReportView { from, to, zone, partial: !missing.is_empty(), missing, rows };
    if !is_csv {
        return Ok(HttpResponse::Ok().json(view));
    }
    let body = report_rows::csv_of(&view, is_browser(&request)).map_err(|_| crate::calls::meta::unexpected())?;
    Ok(HttpResponse::Ok()
        .content_type("text/csv; charset=utf-8; header=present")
        .insert_header((header::CONTENT_DISPOSITION, "attachment; filename=\"report.csv\""))
        .insert_header((header::X_CONTENT_TYPE_OPTIONS, "nosniff"))
        .body(body))
}

/// Whether a browser asks, whose user opens the file in a spreadsheet. Programs get the table as they always did. All browsers call themselves Mozilla.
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

/// Finds the report's time zone, and sets the unit of time that its days need.
async fn choose_zone(
    app: &Data<App>,
    site: SiteId,
    query: &ReportQuery,
    asked: &mut CheckedQuery,
    now_ms: u64,
) -> Result<(String, TimeZone), Problem> {
    let zone = zone_of(app, site, query, asked).await?;
    let tz = crate::site::business_hours::zone(&zone)
        .ok_or_else(|| Problem::bad_request("unknown time zone: use a name like Asia/Shanghai"))?;
    if app.cluster.version() >= QUARTERS_SINCE && (asked.by == By::Day || query.has_dates()) {
        asked.unit = Unit::of_days(&tz, query.times(now_ms, &tz));
    }
    Ok((zone, tz))
}

/// The figures of each bot or entry over the query's whole period, and whether those of a shard are missing.
pub(super) async fn totals(
    app: &Data<App>,
    site: SiteId,
    kind: ReportKind,
    query: ReportQuery,
) -> Result<(BTreeMap<u128, Figures>, bool), Problem> {
    let (mut asked, now_ms) = (query.read()?, cluster::shard::now_ms());
    let (_, tz) = choose_zone(app, site, &query, &mut asked, now_ms).await?;
    let (first, end) = query.range(&asked, now_ms, &tz)?;
    if app.cluster.version() < proto::model::bot::BOTS_SINCE {
        return Ok(Default::default());
    }
    let (sums, missing) = gather(app, site, &CheckedQuery { kind, ..asked }, &[first], end, now_ms).await?;
    Ok((sums.into_iter().map(|((_, id), (_, figures))| (id, figures)).collect(), !missing.is_empty()))
}

async fn zone_of(app: &Data<App>, site: SiteId, query: &ReportQuery, asked: &CheckedQuery) -> Result<String, Problem> {
    if let Some(zone) = &query.zone {
        return Ok(zone.clone());
    }
    if asked.by != By::Day && !query.has_dates() {
        return Ok("UTC".to_owned());
    }
    let desk = desk::show(app.clone(), Tenant(site)).await?.into_inner();
    // A time zone that this build does not know must not prevent the report.
    let zone = desk.rules.hours.map(|hours| hours.zone).filter(|zone| crate::site::business_hours::is_zone(zone));
    Ok(zone.unwrap_or_else(|| "UTC".to_owned()))
}

/// The site's median time to a first answer in the last seven days; `None` when nothing was answered.
/// # Errors
/// A shard has no leader just now.
pub async fn median_response_ms(app: &Data<App>, site: SiteId) -> Result<Option<u64>, Problem> {
    let (query, now_ms) = (ReportQuery::default(), cluster::shard::now_ms());
    let asked = query.read()?;
    let (first, end) = query.range(&asked, now_ms, &TimeZone::UTC)?;
    let (sums, missing) = gather(app, site, &asked, &[first], end, now_ms).await?;
    if !missing.is_empty() {
        return Err(Problem::unavailable(format!("{} has no leader right now: try again in a moment", missing[0])));
    }
    Ok(sums.into_values().next().and_then(|(_, figures)| figures.first_response.percentile_ms(50)))
}

/// Sums by period and by the id of the team, agent or label.
type Sums = BTreeMap<(u32, u128), (String, Figures)>;

/// The sums over all shards, and the shards that did not answer.
async fn gather(
    app: &Data<App>,
    site: SiteId,
    asked: &CheckedQuery,
    starts: &[u32],
    end: u32,
    now_ms: u64,
) -> Result<(Sums, Vec<ShardId>), Problem> {
    let (kind, id, label, starts) = (asked.kind, asked.id, asked.label.clone(), starts.to_vec());
    let from = starts.first().copied().unwrap_or(end);
    let ask = ReportRequest { site, kind, id, label, starts, end, from, now_ms };
    let unit = asked.unit;
    let asks = app.cluster.router.shards().into_iter().map(|shard| {
        let (app, ask) = (app.clone(), ask.clone());
        async move { (shard, of_shard(&app, shard, ask, unit).await) }
    });
    let (mut sums, mut missing) = (Sums::new(), Vec::new());
    for (shard, told) in futures_util::future::join_all(asks).await {
        let Some(told) = told? else {
            missing.push(shard);
            continue;
        };
        for ((stretch, id), (label, figures)) in told {
            add(&mut sums, ReportSum { stretch, id, label, figures })?;
        }
    }
    Ok((sums, missing))
}

/// Adds a sum to the others.
/// # Errors
/// There are too many rows.
fn add(sums: &mut Sums, told: ReportSum) -> Result<(), Problem> {
    let ReportSum { stretch, id, label, figures } = told;
    let (known, sum) = sums.entry((stretch, id)).or_default();
    if known.is_empty() {
        *known = label;
    }
    sum.merge(&figures);
    if sums.len() > ROWS_MAX {
        return Err(Problem::bad_request(format!(
            "the report has more than {ROWS_MAX} rows: use a shorter period or a filter"
        )));
    }
    Ok(())
}

/// Reads all pages of a shard; `None` when it does not answer.
async fn of_shard(
    app: &Data<App>,
    shard: ShardId,
    mut ask: ReportRequest,
    unit: Unit,
) -> Result<Option<Sums>, Problem> {
    let mut all = Sums::new();
    loop {
        let asked = Box::new(ask.clone());
        let call = match unit {
            Unit::Hour => ShardCall::Report(asked),
            Unit::Quarter => ShardCall::ReportByQuarters(asked),
        };
        let ShardReply::Report(page) = call_shard(app, shard, call).await else {
            return Ok(None);
        };
        // Two pages of a shard may hold parts of the same row.
        page.sums.into_iter().try_for_each(|sum| add(&mut all, sum))?;
        match page.next.filter(|next| *next > ask.from) {
            Some(next) => ask.from = next,
            None => return Ok(Some(all)),
        }
    }
}

/// The rows of the answer. A report about one thing has a row for each period, even if nothing happened.
fn rows_of(
    app: &App,
    asked: &CheckedQuery,
    starts: &[u32],
    end: u32,
    zone: &TimeZone,
    mut sums: Sums,
) -> Result<Vec<RowView>, Problem> {
    if !asked.is_apart {
        let (stretches, label) = (0..starts.len() as u32, asked.label.clone().unwrap_or_default());
        let id = sums.keys().next().map_or(u128::from(asked.id.unwrap_or(0)), |(_, id)| *id);
        for stretch in stretches {
            sums.entry((stretch, id)).or_insert_with(|| (label.clone(), Figures::default()));
        }
    }
    let time = |stretch: usize| {
        let at_ms = asked.unit.begins_ms(starts.get(stretch).copied().unwrap_or(end));
        match asked.by {
            By::All => None,
            By::Day => date_of(at_ms, zone).map(|date| date.to_string()),
            By::Hour => {
                i64::try_from(at_ms).ok().and_then(|ms| Timestamp::from_millisecond(ms).ok()).map(|at| at.to_string())
            }
        }
    };
    read_meta(app, |state| {
        let row = |((stretch, id), (label, figures)): ((u32, u128), (String, Figures))| {
            let at = stretch as usize;
            let (from, to) = (starts.get(at).copied().unwrap_or(end), starts.get(at + 1).copied().unwrap_or(end));
            let mut row =
                RowView::new(asked.unit.begins_ms(from), asked.unit.begins_ms(to), time(at), asked.kind, &figures);
            match asked.kind {
                ReportKind::Site | ReportKind::Bot | ReportKind::Entry => {}
                ReportKind::Team => row.team = u32::try_from(id).ok().map(TeamId),
                ReportKind::Agent => {
                    row.agent = u64::try_from(id).ok().map(AgentId);
                    row.name = row.agent.and_then(|agent| state.agents.get(&agent)).map(|agent| agent.name.clone());
                }
                ReportKind::Label => row.label = Some(label),
            }
            row
        };
        sums.into_iter().map(row).collect()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn hour(text: &str) -> u32 {
        (text.parse::<Timestamp>().unwrap().as_millisecond() as u64 / HOUR_MS) as u32
    }

    fn query(group_by: &str) -> ReportQuery {
        ReportQuery { group_by: Some(group_by.into()), ..ReportQuery::default() }
    }

    #[test]
    fn two_divisions_at_once_are_refused_and_time_goes_with_any() {
        for wrong in ["", "hour,day", "team,agent", "week", "agent,agent", "day,"] {
            assert!(query(wrong).read().is_err(), "{wrong}");
        }
        let both = ReportQuery { team: Some("t1".into()), ..query("agent") };
        assert!(both.read().is_err());
        let asked = ReportQuery { agent: Some("a7".into()), ..query("day") }.read().ok().unwrap();
        assert_eq!((asked.by, asked.kind, asked.id, asked.is_apart), (By::Day, ReportKind::Agent, Some(7), false));
        let asked = query("hour,label").read().ok().unwrap();
        assert_eq!((asked.by, asked.kind, asked.id, asked.is_apart), (By::Hour, ReportKind::Label, None, true));
    }

    #[test]
    fn dates_mean_the_beginning_of_a_day_in_the_zone() {
        let (from, to) = (Some("2026-12-17".parse().unwrap()), Some("2026-12-18".parse().unwrap()));
        let query = ReportQuery { from, to, ..query("day") };
        let asked = query.read().ok().unwrap();
        let hours = query.range(&asked, 0, &TimeZone::get("Asia/Shanghai").unwrap()).ok();
        assert_eq!(hours, Some((hour("2026-12-16T16:00:00Z"), hour("2026-12-17T16:00:00Z"))));
    }

    #[test]
    fn a_range_is_of_whole_hours_and_not_longer_than_figures_are_kept() {
        let of = |from: u64, to: u64, group_by: &str| {
            let (from, to) = (Some(QueryTime::At(from)), Some(QueryTime::At(to)));
            let query = ReportQuery { from, to, ..query(group_by) };
            query.read().and_then(|asked| query.range(&asked, 0, &TimeZone::UTC)).ok()
        };
        assert_eq!(of(HOUR_MS - 1, HOUR_MS + 1, "day"), Some((0, 2)));
        assert_eq!(of(HOUR_MS, HOUR_MS, "day"), None);
        assert_eq!(of(0, 400 * 24 * HOUR_MS, "day"), Some((0, 9_600)));
        assert_eq!(of(0, 400 * 24 * HOUR_MS + 1, "day"), None);
        assert_eq!(of(0, 101 * 24 * HOUR_MS, "day,agent"), None);
        assert_eq!(of(u64::MAX - 1, u64::MAX, "day"), None);
    }
}
