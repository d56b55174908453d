//! Finds the open conversations whose reply is almost due or overdue.
//! Invariant: nothing is read for a site without an SLA.

use super::entry::InboxEntry;
use super::{InboxFilter, InboxOrder, InboxPage, InboxPosition, InboxReader, OpenConversation};
use crate::outcome::ApplyError;
use crate::reports::tenure::{self, Tenure};
use crate::state::rows::{InboxRow, Rows, StatsRow};
use proto::client::{SlaClock, SlaCounts, SlaState, SlaTarget};
use proto::ids::SessionId;
use proto::peer::search::Standing;
use std::sync::OnceLock;

impl InboxReader {
    /// Returns the conversations of a site that are in this SLA state at `now_ms`.
    pub(crate) fn in_sla_state(
        &self,
        rows: &dyn Rows,
        sla: (SlaState, u64),
    ) -> Result<Vec<(SessionId, InboxEntry, SlaClock)>, ApplyError> {
        let mut found = Vec::new();
        self.for_each_late(rows, sla, &mut |open, clock| found.push((open.session, open.entry.clone(), clock)))?;
        Ok(found)
    }

    fn for_each_late(
        &self,
        rows: &dyn Rows,
        (state, now_ms): (SlaState, u64),
        visit: &mut dyn FnMut(OpenConversation<'_>, SlaClock),
    ) -> Result<(), ApplyError> {
        let Some(schedule) = self.sla.as_ref() else { return Ok(()) };
        let is_late = |clock: &SlaClock| clock.is_in(state, now_ms);
        // No unanswered message is older than `waiting_since_ms`, so most rows are ruled out without another read.
        let may_be_late = |row: &InboxRow| match row.standing {
            Standing::Snoozed => true,
            _ if row.waiting_since_ms == 0 => false,
            _ => [SlaTarget::FirstResponse, SlaTarget::NextResponse].into_iter().any(|target| {
                schedule.clock(target, row.team, row.channel, row.waiting_since_ms).as_ref().is_some_and(is_late)
            }),
        };
        self.for_each_open(rows, &mut |open| {
            if may_be_late(&open.entry.row)
                && let Some(clock) = self.clock_of(rows, open)?.filter(is_late)
            {
                visit(open, clock);
            }
            Ok(())
        })
    }

    /// The position of an open conversation in [`InboxOrder::Due`], or `None` if no reply is due.
    pub(super) fn due_position(
        &self,
        rows: &dyn Rows,
        open: OpenConversation<'_>,
    ) -> Result<Option<InboxPosition>, ApplyError> {
        let row = &open.entry.row;
        if row.waiting_since_ms == 0 && row.standing != Standing::Snoozed {
            return Ok(None);
        }
        Ok(self.clock_of(rows, open)?.map(|clock| InboxPosition { group: 0, ms: clock.due_ms, session: open.session }))
    }

    fn clock_of(&self, rows: &dyn Rows, open: OpenConversation<'_>) -> Result<Option<SlaClock>, ApplyError> {
        let Some(schedule) = self.sla.as_ref() else { return Ok(None) };
        let clock = |stats: &StatsRow| stats.sla_clock(schedule, open.entry.row.team, open.entry.row.channel);
        if let Some(stats) = open.cached_stats.and_then(OnceLock::get) {
            return Ok(clock(stats));
        }
        let (stats, _) = self.stats_of(rows, open.session)?;
        Ok(clock(open.cached_stats.map_or(&stats, |cached| cached.get_or_init(|| stats))))
    }

    /// The counters of a session. Only for a site with an SLA.
    pub(crate) fn stats_of(&self, rows: &dyn Rows, id: SessionId) -> Result<(StatsRow, Option<Tenure>), ApplyError> {
        let read = || tenure::read_stats(rows, id).map(|(stats, tenure, _)| (stats, tenure));
        self.stats.get(&id).map_or_else(read, |stats| Ok(*stats))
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
        let mut positions: Vec<InboxPosition> = Vec::new();
        if filter.includes_open() {
            self.for_each_late(rows, sla, &mut |OpenConversation { session, entry, .. }, clock| {
                if filter.matches(entry) {
                    positions.push(match order {
                        InboxOrder::Due => InboxPosition { group: 0, ms: clock.due_ms, session },
                        _ => order.position(session, &entry.row),
                    });
                }
            })?;
        }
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
        let mut counts = SlaCounts::default();
        self.for_each_late(rows, (SlaState::AtRisk, now_ms), &mut |_, clock| {
            counts.at_risk += 1;
            counts.breached += u64::from(clock.is_in(SlaState::Breached, now_ms));
        })?;
        Ok(counts)
    }
}
