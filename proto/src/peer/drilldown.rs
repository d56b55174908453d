//! Selects the conversations that a figure in a report counts.
//! Invariant: metrics are stored by their position, so new ones go at the end.

use super::report::ReportKind;
use crate::ids::SiteId;
use bincode::{Decode, Encode};
use serde::{Deserialize, Serialize};

/// A metric whose conversations can be listed.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Encode, Decode, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
pub enum DrilldownMetric {
    #[default]
    Opened,
    Reopened,
    Closed,
    Abandoned,
    Left,
    Unanswered,
    Transferred,
    Requeued,
    FirstResponse,
    Resolution,
    Rated,
    FirstResponseBreached,
    NextResponseBreached,
    Breached,
    BotConversations,
    BotResolved,
    BotConfirmed,
    BotHandedOff,
    BotAnswers,
    BotNotHelped,
    Enrolled,
    Converted,
}

impl DrilldownMetric {
    /// Whether it counts missed SLA targets. `Breached` selects both targets, and is never stored.
    pub fn is_breach(self) -> bool {
        matches!(self, Self::FirstResponseBreached | Self::NextResponseBreached | Self::Breached)
    }

    /// The kind of rollup that holds this metric in a report of this kind, if there is one.
    pub fn kind_in(self, report: ReportKind) -> Option<ReportKind> {
        match self {
            Self::Enrolled | Self::Converted => (report == ReportKind::Variant).then_some(report),
            Self::Opened | Self::Closed | Self::FirstResponse | Self::Resolution | Self::Rated => Some(report),
            Self::BotResolved | Self::BotHandedOff if report == ReportKind::Variant => Some(report),
            _ if report == ReportKind::Variant => None,
            Self::BotConversations
            | Self::BotResolved
            | Self::BotConfirmed
            | Self::BotHandedOff
            | Self::BotAnswers
            | Self::BotNotHelped => (report == ReportKind::Site).then_some(ReportKind::Bot),
            _ if self.is_breach() || self == Self::Left => report.sla(),
            _ => Some(report),
        }
    }
}

/// One figure in a report.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DrilldownFilter {
    pub site: SiteId,
    pub metric: DrilldownMetric,
    /// See [`DrilldownMetric::kind_in`].
    pub kind: ReportKind,
    /// The number of the team, agent, channel, bot or variant.
    pub id: Option<u64>,
    pub label: Option<String>,
    /// The half-open period, in milliseconds since 1970.
    pub from_ms: u64,
    pub to_ms: u64,
    /// Open conversations that are overdue at this time count as breaches.
    pub now_ms: u64,
}
