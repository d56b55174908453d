//! Counts agents' time for reports: how long they were online, busy and away, and how many conversations they had.
//! Invariant: every millisecond is counted once, in the hour that contains it. No command counts more than
//! `AGENT_TIME_MS_MAX`.

use crate::apply::Shard;
use crate::earlier::OldFeature;
use crate::limits::AGENT_TIME_MS_MAX;
use crate::outcome::ApplyError;
use crate::reports::rollup::RollupKey;
use crate::state::cache::MemorySize;
use crate::state::keys;
use crate::state::rows::{self, AgentTimeRow, Rows, TimerRow};
use crate::state::timers::TimerKey;
use proto::ids::{AgentId, SessionId, SiteId};
use proto::model::desk::SeatState;
use proto::peer::report::{Metrics, QUARTER_MS, QUARTERS, ReportKind, hour_ms, hour_of};

impl MemorySize for AgentTimeRow {
    fn bytes(&self) -> usize {
        size_of::<AgentTimeRow>()
    }
}

/// Builds the key of an agent's timer. Its high bit sets it apart from session IDs and from the absence timer, which
/// uses the plain agent ID.
fn timer_key(agent: AgentId, site: SiteId, due_ms: u64) -> TimerKey {
    TimerKey { due_ms, site, session: SessionId(1 << 127 | u128::from(agent.0)) }
}

/// Returns the agent of a key that `timer_key` built.
pub(crate) fn agent_of(due: TimerKey) -> AgentId {
    AgentId(due.session.0 as u64)
}

impl AgentTimeRow {
    /// Splits the time up to `now_ms` into hours, and returns each hour with its milliseconds.
    pub(crate) fn hours(self, now_ms: u64) -> impl Iterator<Item = (u32, u64)> {
        let (from, to) = (self.since_ms, self.until_ms(now_ms));
        let hours = hour_of(from)..=hour_of(to);
        hours.filter(move |_| from < to).filter_map(move |hour| {
            let (begins, ends) = (hour_ms(hour).max(from), hour_ms(hour.saturating_add(1)).min(to));
            (begins < ends).then(|| (hour, ends - begins))
        })
    }

    /// Splits one hour of `hours` into quarters, and returns each quarter (from 0) with its milliseconds.
    pub(crate) fn quarters(self, hour: u32, now_ms: u64) -> impl Iterator<Item = (u8, u64)> {
        (0_u8..QUARTERS as u8).filter_map(move |quarter| {
            let begins = hour_ms(hour) + u64::from(quarter) * QUARTER_MS;
            let (from, to) = (begins.max(self.since_ms), (begins + QUARTER_MS).min(self.until_ms(now_ms)));
            (from < to).then(|| (quarter, to - from))
        })
    }

    /// Returns the end of the span to count: `now_ms`, capped so that one command never counts too long a span.
    fn until_ms(self, now_ms: u64) -> u64 {
        now_ms.min(self.since_ms.saturating_add(2 * AGENT_TIME_MS_MAX))
    }

    /// Adds `ms` milliseconds in this state to the statistics.
    pub(crate) fn count(self, ms: u64, to: &mut Metrics, kind: ReportKind, version: u16) {
        match self.state {
            SeatState::Online | SeatState::Unreachable => to.online_ms += ms,
            SeatState::Busy => to.busy_ms += ms,
            SeatState::Away => to.away_ms += ms,
            SeatState::Offline => {}
        }
        // The average load is divided by the time online or busy, and tickets stay with an agent who is neither.
        let is_absent = matches!(self.state, SeatState::Away | SeatState::Offline);
        if !(is_absent && OldFeature::PresentLoad.is_in(version)) {
            to.load_ms += self.held * ms;
        }
        if kind == ReportKind::Agent {
            to.concurrent_max = to.concurrent_max.max(self.held);
        }
    }
}

pub(crate) fn load(rows: &dyn Rows, agent: AgentId) -> Result<Option<AgentTimeRow>, ApplyError> {
    let row: Option<AgentTimeRow> = rows::read(rows, "agent_time", &keys::agent_time(agent))?;
    row.iter().try_for_each(check)?;
    Ok(row)
}

pub(crate) fn check(row: &AgentTimeRow) -> Result<(), ApplyError> {
    // This number is multiplied by time, so it must not be too large.
    let is_well_formed = row.held <= u64::from(u32::MAX);
    rows::check_counters("agent_time", &[row.since_ms, row.due_ms, if is_well_formed { 0 } else { u64::MAX }])
}

impl Shard {
    /// Counts the agent's time up to now. Call this after their state or conversations have changed.
    pub(crate) fn record_agent_activity(&mut self, rows: &dyn Rows, agent: AgentId) -> Result<(), ApplyError> {
        let Some(known) = self.agents.peek(&agent) else { return Ok(()) };
        let state = if known.online { known.state } else { SeatState::Offline };
        let (site, held) = (known.site, known.open.len() as u64);
        let before = self.agent_time(rows, agent)?;
        if before.map(|agent_time| (agent_time.state, agent_time.held)).unwrap_or_default() == (state, held) {
            return Ok(());
        }
        if let Some(agent_time) = before {
            self.count_agent_time(rows, agent, agent_time)?;
        }
        let (tick, now_ms) = (self.work.tick, self.work.clock_ms);
        let is_active = state != SeatState::Offline || held > 0;
        let due_ms = before.map_or(now_ms.saturating_add(AGENT_TIME_MS_MAX), |agent_time| agent_time.due_ms);
        match before {
            None if is_active => self.timers.put(timer_key(agent, site, due_ms), tick, TimerRow::AgentTime),
            Some(agent_time) if !is_active => {
                self.timers.remove(timer_key(agent, agent_time.site, agent_time.due_ms), tick)
            }
            _ => {}
        }
        let after = is_active.then_some(AgentTimeRow { site, since_ms: now_ms, due_ms, state, held });
        self.agent_times.put(agent, tick, after);
        Ok(())
    }

    /// Counts the time of an agent who has been in the same state for a long time.
    pub(crate) fn agent_time_due(&mut self, rows: &dyn Rows, due: TimerKey) -> Result<(), ApplyError> {
        let agent = agent_of(due);
        let Some(agent_time) = self.agent_time(rows, agent)?.filter(|agent_time| agent_time.due_ms == due.due_ms)
        else {
            return Ok(());
        };
        self.count_agent_time(rows, agent, agent_time)?;
        let (since_ms, tick) = (self.work.clock_ms, self.work.tick);
        let due_ms = since_ms.saturating_add(AGENT_TIME_MS_MAX);
        self.timers.put(timer_key(agent, agent_time.site, due_ms), tick, TimerRow::AgentTime);
        self.agent_times.put(agent, tick, Some(AgentTimeRow { since_ms, due_ms, ..agent_time }));
        Ok(())
    }

    fn agent_time(&mut self, rows: &dyn Rows, agent: AgentId) -> Result<Option<AgentTimeRow>, ApplyError> {
        let entry = self.agent_times.hold(agent, self.work.tick, || load(rows, agent).map(Some))?;
        Ok(entry.and_then(|agent_time| *agent_time))
    }

    fn count_agent_time(
        &mut self,
        rows: &dyn Rows,
        agent: AgentId,
        agent_time: AgentTimeRow,
    ) -> Result<(), ApplyError> {
        let (now_ms, has_quarters) = (self.work.clock_ms, self.work.has_quarters());
        let version = self.work.version;
        for (hour, ms) in agent_time.hours(now_ms) {
            for (kind, id) in [(ReportKind::Agent, u128::from(agent.0)), (ReportKind::Site, 0)] {
                let key = RollupKey { site: agent_time.site, kind, hour, id };
                self.change_rollup(rows, key, |row| match has_quarters {
                    false => agent_time.count(ms, &mut row.row.metrics, kind, version),
                    true => agent_time
                        .quarters(hour, now_ms)
                        .for_each(|(quarter, ms)| agent_time.count(ms, row.quarter(quarter), kind, version)),
                })?;
            }
        }
        Ok(())
    }
}
