//! The SLA deadlines of a conversation, as lists show them.

use serde::{Deserialize, Serialize};

/// The kind of reply that a conversation is waiting for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
pub enum SlaTarget {
    FirstResponse,
    NextResponse,
}

/// The deadlines for the next reply. They already account for business hours.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct SlaClock {
    pub target: SlaTarget,
    /// When the conversation becomes at risk, in milliseconds since the Unix epoch.
    pub warn_ms: u64,
    /// The latest time for a reply that meets the target, in milliseconds since the Unix epoch.
    pub due_ms: u64,
}

/// How late a reply is.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
pub enum SlaState {
    /// The warning time has passed. This includes breached conversations.
    AtRisk,
    /// The due time has passed.
    Breached,
}

/// The number of conversations in each SLA state.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct SlaCounts {
    /// Conversations that are past their warning time, including breached ones.
    pub at_risk: u64,
    pub breached: u64,
}

impl SlaClock {
    pub fn is_in(&self, state: SlaState, now_ms: u64) -> bool {
        match state {
            SlaState::AtRisk => now_ms >= self.warn_ms,
            SlaState::Breached => now_ms > self.due_ms,
        }
    }
}

impl std::iter::Sum for SlaCounts {
    fn sum<I: Iterator<Item = SlaCounts>>(parts: I) -> SlaCounts {
        parts.fold(SlaCounts::default(), |sum, part| SlaCounts {
            at_risk: sum.at_risk + part.at_risk,
            breached: sum.breached + part.breached,
        })
    }
}
