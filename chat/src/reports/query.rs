//! Computes reports by summing the rollups of each period.
//! Invariant: a page reads a limited number of rows and ends on an hour boundary. It includes every applied command,
//! and agent time that is still accruing.

use crate::apply::Shard;
use crate::desk::ALL_AGENTS;
use crate::inbox::InboxReader;
use crate::outcome::ApplyError;
use crate::reports::agent_time;
use crate::reports::rollup::{self, OTHER_LABELS, RollupKey, Tally, label_id, mailbox_id, quarter_of};
use crate::state::keys;
use crate::state::rows::{self, AgentTimeRow, QuarterHoursRow, Rows};
use proto::client::{SlaClock, SlaState};
use proto::ids::{AgentId, SessionId};
use proto::peer::report::{Metrics, QUARTERS, ReportKind, ReportPage, ReportRequest, ReportSum, hour_of};
use std::collections::BTreeMap;

/// A page counts a rollup once for each of this many bytes, because the durations of a busy hour make it large.
const ROLLUP_BYTES: usize = 512;

/// Sums by period and id.
type Sums = BTreeMap<(u32, u128), (String, Metrics)>;

/// The time unit of a request and its response.
#[derive(Debug, Clone, Copy)]
enum Unit {
    Hour,
    Quarter,
}

impl Unit {
    fn per_hour(self) -> u32 {
        match self {
            Unit::Hour => 1,
            Unit::Quarter => QUARTERS,
        }
    }

    /// Returns the number of the unit that contains the given quarter of an hour.
    fn number(self, hour: u32, quarter: u8) -> u32 {
        match self {
            Unit::Hour => hour,
            Unit::Quarter => hour.saturating_mul(QUARTERS).saturating_add(u32::from(quarter)),
        }
    }
}

/// The period that contains a unit of time.
fn period_of(request: &ReportRequest, at: u32) -> Option<u32> {
    let started = request.starts.partition_point(|start| *start <= at);
    u32::try_from(started).ok()?.checked_sub(1).filter(|_| at < request.end)
}

/// What a report needs from a shard's memory. Together with the rows of the same moment, it computes the report while
/// the shard applies further commands.
pub struct ReportReader<'a> {
    request: &'a ReportRequest,
    now_ms: u64,
    version: u16,
    /// The values that are newer in memory than in rows. `None` marks a deleted one.
    rollups: BTreeMap<RollupKey, Option<QuarterHoursRow>>,
    agent_times: Vec<(AgentId, Option<AgentTimeRow>)>,
    /// Only for reports on the SLA.
    inbox: Option<InboxReader>,
}

impl Shard {
    /// Copies the changes since the last checkpoint that affect a report. It reads no rows.
    pub fn report_reader<'a>(&self, request: &'a ReportRequest) -> ReportReader<'a> {
        let rollups = self.rollups.unwritten().filter(|(key, _)| (key.site, key.kind) == (request.site, request.kind));
        let is_sla = matches!(
            request.kind,
            ReportKind::SiteSla | ReportKind::TeamSla | ReportKind::AgentSla | ReportKind::MailboxSla
        );
        ReportReader {
            request,
            now_ms: request.now_ms.max(self.work.clock_ms),
            version: self.work.version,
            rollups: rollups.map(|(key, row)| (*key, row.clone())).collect(),
            agent_times: self.agent_times.unwritten().map(|(agent, row)| (*agent, *row)).collect(),
            inbox: is_sla.then(|| self.inbox_reader(request.site)),
        }
    }
}

impl ReportReader<'_> {
    /// Sums the statistics starting at the hour `request.from`. After about `rows_max` rollups, the page ends at the
    /// next full hour.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn by_hour(&self, rows: &dyn Rows, rows_max: usize) -> Result<ReportPage, ApplyError> {
        self.report_in(rows, Unit::Hour, rows_max)
    }

    /// Like `by_hour`, but the request and the response count quarters of an hour instead of hours. Data from before
    /// version 3 is attributed to the first quarter of its hour.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn by_quarter_hour(&self, rows: &dyn Rows, rows_max: usize) -> Result<ReportPage, ApplyError> {
        self.report_in(rows, Unit::Quarter, rows_max)
    }

    fn report_in(&self, rows: &dyn Rows, unit: Unit, rows_max: usize) -> Result<ReportPage, ApplyError> {
        let (request, now_ms) = (self.request, self.now_ms);
        let only = requested_id(request.id, request.label.as_deref());
        let is_requested = |id: u128| only.is_none_or(|only| only == id);
        let mut sums = Sums::new();
        let mut sum = |at: u32, id: u128, label: &str, add: &dyn Fn(&mut Metrics)| {
            let Some(stretch) = period_of(request, at).filter(|_| is_requested(id)) else { return };
            let (known, metrics) = sums.entry((stretch, id)).or_default();
            if known.is_empty() {
                label.clone_into(known);
            }
            add(metrics);
        };
        let next = self.each_rollup(rows, unit, rows_max, &mut |key, row| {
            for (quarter, metrics) in row.quarters() {
                sum(unit.number(key.hour, quarter), key.id, &row.row.label, &|total| total.merge(metrics));
            }
        })?;
        let end = next.unwrap_or(request.end);
        for (agent, agent_time) in self.current_agent_times(rows)? {
            let id = if request.kind == ReportKind::Agent { u128::from(agent.0) } else { 0 };
            let mut count = |at: u32, ms: u64| {
                if (request.from..end).contains(&at) {
                    sum(at, id, "", &|metrics| agent_time.count(ms, metrics, request.kind, self.version));
                }
            };
            for (hour, ms) in agent_time.hours(now_ms) {
                match unit {
                    Unit::Hour => count(hour, ms),
                    Unit::Quarter => agent_time
                        .quarters(hour, now_ms)
                        .for_each(|(quarter, ms)| count(unit.number(hour, quarter), ms)),
                }
            }
        }
        let breaches = self.inbox.as_ref().map(|inbox| open_breaches(inbox, rows, request.kind, now_ms));
        for (_, id, clock) in breaches.transpose()?.unwrap_or_default() {
            let at = unit.number(hour_of(clock.due_ms), quarter_of(clock.due_ms));
            if (request.from..end).contains(&at) {
                sum(at, id, "", &|metrics| rollup::add(metrics, Tally::SlaBreached(clock.target), self.version));
            }
        }
        let sums = sums.into_iter().map(|((stretch, id), (label, metrics))| ReportSum { stretch, id, label, metrics });
        Ok(ReportPage { sums: sums.collect(), next })
    }

    /// Visits the requested rollups of a page. Returns where the next page starts.
    fn each_rollup(
        &self,
        rows: &dyn Rows,
        unit: Unit,
        rows_max: usize,
        visit: &mut dyn FnMut(RollupKey, &QuarterHoursRow),
    ) -> Result<Option<u32>, ApplyError> {
        let request = self.request;
        let (from, end) = (request.from / unit.per_hour(), request.end.div_ceil(unit.per_hour()));
        let first = RollupKey { site: request.site, kind: request.kind, hour: from, id: 0 };
        let only = requested_id(request.id, request.label.as_deref());
        let empty = QuarterHoursRow::default();
        let mut scanned = 0;
        let mut next = None;
        let mut failed = None;
        let mut last = from;
        rows.scan(&keys::rollups(request.site, request.kind), Some(&keys::rollup(first)), false, &mut |key, value| {
            let Some((hour, id)) = keys::last_hour(key).filter(|(hour, _)| *hour < end) else { return false };
            if scanned >= rows_max && hour > last {
                next = Some(hour);
                return false;
            }
            scanned += value.len().div_ceil(ROLLUP_BYTES);
            last = hour;
            let key = RollupKey { hour, id, ..first };
            if only.is_none_or(|only| only == id) && !self.rollups.contains_key(&key) {
                match rollup::decode(value) {
                    Ok(row) if row == empty => {}
                    Ok(row) => visit(key, &row),
                    Err(error) => failed = Some(error),
                }
            }
            failed.is_none()
        })?;
        if let Some(error) = failed {
            return Err(error);
        }
        for (key, row) in self.rollups.iter().filter(|(key, _)| (from..next.unwrap_or(end)).contains(&key.hour)) {
            row.iter().filter(|row| **row != empty).for_each(|row| visit(*key, row));
        }
        Ok(next.map(|hour| unit.number(hour, 0)))
    }

    /// The current states of the site's agents in this shard, if the report needs them.
    fn current_agent_times(&self, rows: &dyn Rows) -> Result<BTreeMap<AgentId, AgentTimeRow>, ApplyError> {
        let request = self.request;
        let mut found = BTreeMap::new();
        if !matches!(request.kind, ReportKind::Site | ReportKind::Agent) {
            return Ok(found);
        }
        rows::each(rows, "agent_time", keys::AGENT_TIMES, usize::MAX, |key, row: AgentTimeRow| {
            agent_time::check(&row)?;
            found.insert(AgentId(keys::last_number(key).unwrap_or(0)), row);
            Ok(())
        })?;
        for (agent, agent_time) in &self.agent_times {
            match agent_time {
                Some(agent_time) => drop(found.insert(*agent, *agent_time)),
                None => drop(found.remove(agent)),
            }
        }
        found.retain(|_, agent_time| agent_time.site == request.site);
        Ok(found)
    }
}

/// The ID of the rollups that a filter selects, or `None` for all.
pub(super) fn requested_id(id: Option<u64>, label: Option<&str>) -> Option<u128> {
    id.map(u128::from).or(label.map(|label| if label.is_empty() { OTHER_LABELS } else { label_id(label) }))
}

/// Returns the overdue conversations, which no rollup includes yet, each with the ID that it counts toward.
pub(super) fn open_breaches(
    inbox: &InboxReader,
    rows: &dyn Rows,
    kind: ReportKind,
    now_ms: u64,
) -> Result<Vec<(SessionId, u128, SlaClock)>, ApplyError> {
    let mut breaches = Vec::new();
    for (session, entry, clock) in inbox.in_sla_state(rows, (SlaState::Breached, now_ms))? {
        let row = &entry.row;
        let id = match kind {
            ReportKind::TeamSla => Some(u128::from(row.team.unwrap_or(ALL_AGENTS).0)),
            ReportKind::AgentSla => {
                let (_, tenure) = inbox.stats_of(rows, session)?;
                tenure.map_or(row.agent, |tenure| tenure.agent_at(clock.due_ms)).map(|agent| u128::from(agent.0))
            }
            ReportKind::MailboxSla => entry.mailbox.as_deref().map(|name| u128::from(mailbox_id(name))),
            _ => Some(0),
        };
        breaches.extend(id.map(|id| (session, id, clock)));
    }
    Ok(breaches)
}
