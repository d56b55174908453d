//! Keeps what a conversation had counted before it was reopened, merged or marked as spam, so that exports describe all of it.
//! Invariant: no report uses these totals, because each part was counted when it happened.

use crate::reports::tenure::Tenure;
use crate::state::rows::StatsRow;
use bincode::{Decode, Encode};

/// The totals of a conversation up to its last reopening, or up to its end as spam or by a merge.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub(crate) struct EarlierTotals {
    /// When it was first opened, in milliseconds since 1970.
    pub opened_ms: u64,
    pub first_response_ms: Option<u64>,
    pub from_visitors: u64,
    pub from_agents: u64,
    /// Whether it was reopened after a close that reports count. Otherwise they count its return as an opening.
    pub is_reopened: bool,
}

/// Replaces `StatsRow` once a conversation is reopened. Added in version 7.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub(crate) struct ReopenedStatsRow {
    pub stats: StatsRow,
    pub tenure: Option<Tenure>,
    pub earlier: EarlierTotals,
}

proto::frozen!(ReopenedStatsRow = 232,);

impl EarlierTotals {
    /// The totals of the current part and the earlier ones.
    pub(super) fn sum(earlier: Option<&EarlierTotals>, part: &StatsRow) -> EarlierTotals {
        let StatsRow { opened_ms, first_response_ms, from_visitors, from_agents, .. } = *part;
        let first = EarlierTotals { opened_ms, first_response_ms, from_visitors, from_agents, is_reopened: false };
        earlier.map_or(first, |earlier| EarlierTotals {
            opened_ms: earlier.opened_ms,
            first_response_ms: earlier.first_response_ms.or(first_response_ms),
            from_visitors: earlier.from_visitors.saturating_add(from_visitors),
            from_agents: earlier.from_agents.saturating_add(from_agents),
            is_reopened: earlier.is_reopened,
        })
    }
}
