//! Finds the open conversations whose reply is almost due or overdue.
//! Invariant: nothing is read for a site without an SLA.

use super::{InboxFilter, InboxOrder, InboxPage, InboxPosition, InboxReader};
use crate::outcome::ApplyError;
use crate::reports::tenure::{self, Tenure};
use crate::state::rows::{InboxRow, Rows, StatsRow};
use proto::client::{SlaClock, SlaCounts, SlaState, SlaTarget};
use proto::ids::SessionId;
use proto::peer::search::Standing;

impl InboxReader {
    /// Returns the conversations of a site that are in this SLA state at `now_ms`.
    pub(crate) fn in_sla_state(
        &self,
        rows: &dyn Rows,
        (state, now_ms): (SlaState, u64),
    ) -> Result<Vec<(SessionId, InboxRow, SlaClock)>, ApplyError> {
        let Some(schedule) = self.sla.as_ref() else { return Ok(Vec::new()) };
        let is_late = |clock: &SlaClock| clock.is_in(state, now_ms);
        // No unanswered message is older than `waiting_since_ms`, so most rows are ruled out without another read.
        let may_be_late = |row: &InboxRow| match row.standing {
            Standing::Snoozed => true,
            _ if row.waiting_since_ms == 0 => false,
            _ => [SlaTarget::FirstResponse, SlaTarget::NextResponse].into_iter().any(|target| {
                schedule.clock(target, row.team, row.channel, row.waiting_since_ms).as_ref().is_some_and(is_late)
            }),
        };
        let mut candidates = Vec::new();
        self.for_each_open(rows, &mut |id, row| {
            if may_be_late(row) {
                candidates.push((id, row.clone()));
            }
        })?;
        let mut found = Vec::new();
        for (id, row) in candidates {
            let (stats, _) = self.stats_of(rows, id)?;
            found
                .extend(stats.sla_clock(schedule, row.team, row.channel).filter(is_late).map(|clock| (id, row, clock)));
        }
        Ok(found)
    }

    /// The counters of a session. Only for a site with an SLA.
    pub(crate) fn stats_of(&self, rows: &dyn Rows, id: SessionId) -> Result<(StatsRow, Option<Tenure>), ApplyError> {
        self.stats.get(&id).map_or_else(|| tenure::read_stats(rows, id), |stats| Ok(*stats))
    }

    /// Like [`InboxReader::page`], but only for conversations that are in the given SLA state at the given time, in
    /// milliseconds since 1970.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn page_by_sla(
        &self,
        rows: &dyn Rows,
        (filter, sla): (&InboxFilter, (SlaState, u64)),
        order: InboxOrder,
        after: Option<InboxPosition>,
        limit: usize,
    ) -> Result<InboxPage, ApplyError> {
        let late = if filter.includes_open() { self.in_sla_state(rows, sla)? } else { Vec::new() };
        let late = late.iter().filter(|(_, row, _)| filter.matches(row));
        let mut positions: Vec<InboxPosition> = late.map(|(id, row, _)| order.position(*id, row)).collect();
        let open = positions.len() as u64;
        positions.retain(|position| after.is_none_or(|after| *position > after));
        positions.sort_unstable();
        let has_more = positions.len() > limit;
        positions.truncate(limit);
        Ok(InboxPage { next: positions.last().copied().filter(|_| has_more), positions, open })
    }

    /// Counts a site's conversations that are at risk or breached at `now_ms`.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn sla_counts(&self, rows: &dyn Rows, now_ms: u64) -> Result<SlaCounts, ApplyError> {
        let late = self.in_sla_state(rows, (SlaState::AtRisk, now_ms))?;
        let breached = late.iter().filter(|(_, _, clock)| clock.is_in(SlaState::Breached, now_ms)).count();
        Ok(SlaCounts { at_risk: late.len() as u64, breached: breached as u64 })
    }
}
