//! Finds the open conversations whose reply is almost due or overdue.
//! Invariant: nothing is read for a site without an SLA.

use super::entry::InboxEntry;
use super::{InboxFilter, InboxOrder, InboxPage, InboxPosition, InboxReader, OpenConversation};
use crate::outcome::ApplyError;
use crate::reports::tenure::{self, Tenure};
use crate::state::rows::{InboxRow, Rows, StatsRow};
use proto::client::{SlaClock, SlaCounts, SlaState, SlaTarget};
use proto::ids::SessionId;
use proto::model::reader::Reader;
use proto::peer::search::Standing;

impl InboxReader {
    /// Returns the conversations of a site that are in this SLA state at `now_ms`, in no order.
    #[expect(clippy::disallowed_methods, reason = "a report's totals include every conversation")]
    pub(crate) fn in_sla_state(
        &self,
        rows: &dyn Rows,
        sla: (SlaState, u64),
    ) -> Result<Vec<(SessionId, InboxEntry, SlaClock)>, ApplyError> {
        let mut found = Vec::new();
        let all = InboxFilter::all(Reader::system(Some(self.site)));
        self.for_each_late(rows, &all, sla, &mut |open, clock| found.push((open.session, open.entry.clone(), clock)))?;
        Ok(found)
    }

    fn for_each_late(
        &self,
        rows: &dyn Rows,
        filter: &InboxFilter,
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
        self.for_each_match(rows, filter, &mut |open| {
            if may_be_late(&open.entry.row)
                && let Some(clock) = self.clock_of(rows, open)?.filter(is_late)
            {
                visit(open, clock);
            }
            Ok(())
        })
    }

    /// The deadlines of an open conversation, or `None` if no reply is due.
    pub(super) fn clock_of(&self, rows: &dyn Rows, open: OpenConversation<'_>) -> Result<Option<SlaClock>, ApplyError> {
        if let Some(stored) = open.stored {
            return stored.clock(rows, self.sla.as_ref());
        }
        let Some(schedule) = self.sla.as_ref().filter(|_| open.entry.may_be_due()) else { return Ok(None) };
        let (stats, _) = self.stats_of(rows, open.session)?;
        Ok(stats.sla_clock(schedule, open.entry.row.team, open.entry.row.channel))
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
            self.for_each_late(rows, filter, sla, &mut |OpenConversation { session, entry, .. }, clock| {
                positions.push(order.position_with(Some(clock), session, &entry.row));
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
        let Some(sla) = self.sla.as_ref() else { return Ok(SlaCounts::default()) };
        let is_in = |clock: Option<SlaClock>, state| u64::from(clock.is_some_and(|clock| clock.is_in(state, now_ms)));
        let stored = self.stored_open.of_site(rows, self.site)?;
        let mut counts = stored.deadlines(rows, Some(sla))?.counts(now_ms);
        for row in self.outdated(&stored) {
            let clock = row.clock(rows, Some(sla))?;
            counts.at_risk -= is_in(clock, SlaState::AtRisk);
            counts.breached -= is_in(clock, SlaState::Breached);
        }
        for open in self.unwritten_open() {
            let clock = self.clock_of(rows, open)?;
            counts.at_risk += is_in(clock, SlaState::AtRisk);
            counts.breached += is_in(clock, SlaState::Breached);
        }
        Ok(counts)
    }
}
