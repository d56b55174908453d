//! Tracks when a conversation was its agent's responsibility: while it was assigned to them, or snoozed by them.
//! Invariant: a breach counts for the agent who had the conversation when it was due. In versions 5 and 6, an agent's
//! durations also include only their own time.

use crate::outcome::ApplyError;
use crate::reports::reopened::{EarlierTotals, ReopenedStatsRow};
use crate::state::keys;
use crate::state::rows::{self, Rows, StatsRow};
use bincode::{Decode, Encode};
use proto::codec::Frozen;
use proto::ids::{AgentId, SessionId};

/// The time that a conversation has spent with its last agent, counted since another agent last had it.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Encode, Decode)]
pub(crate) struct Tenure {
    /// The agent who has the conversation, or had it last.
    pub agent: Option<AgentId>,
    pub is_queued: bool,
    /// When it was last assigned or queued, in milliseconds since 1970.
    pub since_ms: u64,
    /// How long `agent` had it before `since_ms`.
    pub earlier_ms: u64,
    /// The part of `earlier_ms` in which the visitor waited for the reply that is still pending.
    pub unanswered_ms: u64,
    /// The agent who had it at its due time, if that was before `since_ms`.
    pub overdue_with: Option<AgentId>,
}

/// Replaces `StatsRow` once a conversation has a tenure. Added in version 5.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub(crate) struct TenureStatsRow {
    pub stats: StatsRow,
    pub tenure: Tenure,
}

proto::frozen!(TenureStatsRow = 209,);

/// A session's counters, with the parts that only some conversations have.
pub(crate) type StoredStats = (StatsRow, Option<Tenure>, Option<EarlierTotals>);

/// Reads a session's counters, written by any version.
pub(crate) fn read_stats(rows: &dyn Rows, session: SessionId) -> Result<StoredStats, ApplyError> {
    match rows.get(&keys::stats(session))? {
        None => Ok((StatsRow::default(), None, None)),
        Some(bytes) if bytes.first() == Some(&ReopenedStatsRow::TAG) => {
            rows::decode::<ReopenedStatsRow>("talk", &bytes).map(|row| (row.stats, row.tenure, Some(row.earlier)))
        }
        Some(bytes) if bytes.first() == Some(&TenureStatsRow::TAG) => {
            rows::decode::<TenureStatsRow>("talk", &bytes).map(|row| (row.stats, Some(row.tenure), None))
        }
        Some(bytes) => rows::decode::<StatsRow>("talk", &bytes).map(|stats| (stats, None, None)),
    }
}

impl Tenure {
    /// The agent who had the conversation when its pending reply was due.
    pub(crate) fn agent_at(self, due_ms: u64) -> Option<AgentId> {
        if due_ms < self.since_ms { self.overdue_with } else { self.holder() }
    }

    /// How long the last agent has had the conversation.
    pub(super) fn held_ms(self, now_ms: u64) -> u64 {
        self.earlier_ms.saturating_add(self.current_ms(0, now_ms))
    }

    /// The last agent's part of a wait for a reply that began at `from_ms`.
    pub(super) fn response_ms(self, from_ms: u64, now_ms: u64) -> u64 {
        self.unanswered_ms.saturating_add(self.current_ms(from_ms, now_ms))
    }

    /// Returns the tenure after the conversation has moved to an agent or, without one, to the queue.
    /// `unanswered_since_ms` is 0 if no reply is pending.
    pub(super) fn moved(self, to: Option<AgentId>, unanswered_since_ms: u64, now_ms: u64) -> Tenure {
        let fresh = Tenure { agent: to.or(self.agent), is_queued: to.is_none(), since_ms: now_ms, ..Tenure::default() };
        if fresh.agent != self.agent || self.agent.is_none() {
            return fresh;
        }
        let unanswered_ms = if unanswered_since_ms > 0 { self.response_ms(unanswered_since_ms, now_ms) } else { 0 };
        Tenure { earlier_ms: self.held_ms(now_ms), unanswered_ms, ..fresh }
    }

    fn holder(self) -> Option<AgentId> {
        self.agent.filter(|_| !self.is_queued)
    }

    fn current_ms(self, from_ms: u64, now_ms: u64) -> u64 {
        self.holder().map_or(0, |_| now_ms.saturating_sub(from_ms.max(self.since_ms)))
    }
}
