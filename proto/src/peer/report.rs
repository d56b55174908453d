//! The statistics in reports, their aggregation, and the calls that request them from a shard's leader.
//! Invariant: adding figures up in any order gives the same sum; enums grow only at their end, structs never change.

use crate::client::SlaTarget;
use crate::ids::{AgentId, SessionId, SiteId, TeamId};
use crate::peer::durations::{COUNT_MAX, DurationStats};
use crate::peer::search::Standing;
use bincode::{Decode, Encode};
use serde::{Deserialize, Serialize};

/// One hour, in milliseconds.
pub const HOUR_MS: u64 = 3_600_000;
/// Since version 3, statistics are kept per quarter of an hour. Midnight in every time zone falls on such a boundary.
pub const QUARTERS: u32 = 4;
/// A quarter of an hour, in milliseconds.
pub const QUARTER_MS: u64 = HOUR_MS / QUARTERS as u64;

/// The number of the hour since 1970 (UTC) that contains this time.
pub fn hour_of(ms: u64) -> u32 {
    u32::try_from(ms / HOUR_MS).unwrap_or(u32::MAX)
}

/// When that hour begins, in milliseconds since 1970.
pub fn hour_ms(hour: u32) -> u64 {
    u64::from(hour) * HOUR_MS
}

/// The number of scores that a visitor can give, from 1 on.
pub const SCORES: usize = 5;

/// The statistics of a site, a team, an agent or a label for one period.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub struct Metrics {
    /// Conversations that began.
    pub opened: u64,
    pub reopened: u64,
    pub closed: u64,
    /// Closed before any agent had them.
    pub abandoned: u64,
    /// Closed after an agent had them, without a single message from an agent.
    pub unanswered: u64,
    /// Assignments to an agent.
    pub assigned: u64,
    /// Transfers from one agent to another.
    pub transferred: u64,
    /// Returns from an agent to the queue.
    pub requeued: u64,
    /// Labels that were added.
    pub labelled: u64,
    /// Messages by author.
    pub from_visitors: u64,
    pub from_agents: u64,
    pub from_system: u64,
    /// Ratings by score, from 1 on.
    /// A changed rating is subtracted in the hour of the change, so a number can be negative.
    pub scores: [i64; SCORES],
    /// Time that agents were connected and took conversations.
    pub online_ms: u64,
    pub busy_ms: u64,
    pub away_ms: u64,
    /// Time that agents had conversations. Concurrent conversations each count.
    pub load_ms: u64,
    /// The most conversations that one agent had at once.
    pub concurrent_max: u64,
    pub first_response: DurationStats,
    pub response: DurationStats,
    pub resolution: DurationStats,
    pub wait: DurationStats,
    /// How long the visitors of abandoned conversations waited.
    pub abandonment: DurationStats,
}

impl Metrics {
    /// True if the figures can be real counts, and not damaged data.
    pub fn is_well_formed(&self) -> bool {
        let counts = [
            self.opened,
            self.reopened,
            self.closed,
            self.abandoned,
            self.unanswered,
            self.assigned,
            self.transferred,
            self.requeued,
            self.labelled,
            self.from_visitors,
            self.from_agents,
            self.from_system,
            self.online_ms,
            self.busy_ms,
            self.away_ms,
            self.load_ms,
        ];
        let times = [&self.first_response, &self.response, &self.resolution, &self.wait, &self.abandonment];
        counts.iter().all(|count| *count <= COUNT_MAX)
            && self.scores.iter().all(|score| score.unsigned_abs() <= COUNT_MAX)
            && times.iter().all(|times| times.is_well_formed())
    }

    pub fn merge(&mut self, other: &Metrics) {
        self.opened += other.opened;
        self.reopened += other.reopened;
        self.closed += other.closed;
        self.abandoned += other.abandoned;
        self.unanswered += other.unanswered;
        self.assigned += other.assigned;
        self.transferred += other.transferred;
        self.requeued += other.requeued;
        self.labelled += other.labelled;
        self.from_visitors += other.from_visitors;
        self.from_agents += other.from_agents;
        self.from_system += other.from_system;
        self.scores.iter_mut().zip(other.scores).for_each(|(mine, theirs)| *mine += theirs);
        self.online_ms += other.online_ms;
        self.busy_ms += other.busy_ms;
        self.away_ms += other.away_ms;
        self.load_ms += other.load_ms;
        self.concurrent_max = self.concurrent_max.max(other.concurrent_max);
        self.first_response.merge(&other.first_response);
        self.response.merge(&other.response);
        self.resolution.merge(&other.resolution);
        self.wait.merge(&other.wait);
        self.abandonment.merge(&other.abandonment);
    }

    /// Removes figures that a close or a departure has added.
    pub fn subtract(&mut self, other: &Metrics) {
        for (count, less) in [
            (&mut self.opened, other.opened),
            (&mut self.reopened, other.reopened),
            (&mut self.closed, other.closed),
            (&mut self.abandoned, other.abandoned),
            (&mut self.unanswered, other.unanswered),
            (&mut self.from_visitors, other.from_visitors),
            (&mut self.from_agents, other.from_agents),
        ] {
            *count = count.saturating_sub(less);
        }
        self.first_response.subtract(&other.first_response);
        self.response.subtract(&other.response);
        self.resolution.subtract(&other.resolution);
        self.wait.subtract(&other.wait);
    }

    /// Returns the counts of met and of breached targets. The SLA report kinds store them in reused fields.
    pub fn sla_mut(&mut self, target: SlaTarget) -> (&mut u64, &mut u64) {
        match target {
            SlaTarget::FirstResponse => (&mut self.opened, &mut self.unanswered),
            SlaTarget::NextResponse => (&mut self.from_agents, &mut self.from_visitors),
        }
    }
}

/// What the figures are grouped by.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Encode, Decode, Serialize, Deserialize)]
pub enum ReportKind {
    Site,
    Team,
    Agent,
    Label,
    /// A bot: `opened` conversations, answers in `from_system`, resolved conversations in `closed`, and handoffs in
    /// `requeued`. Version 4.
    Bot,
    /// A knowledge base entry, by the hash of its name: answers in `from_system`, and handoffs after them in
    /// `requeued`. A whole day (UTC) is counted in its first hour. Version 4.
    Entry,
    /// A channel, by its number. Version 4.
    Channel,
    /// The SLA figures of a site (see [`Metrics::sla_mut`]), with the visitors who left while waiting in `abandoned`.
    /// Version 4.
    SiteSla,
    /// The same for a team. Version 4.
    TeamSla,
    /// The same for an agent. Version 4.
    AgentSla,
    /// A variant of an experiment, by the day like `Entry`. It counts visitors: all in `opened`, those who chatted in
    /// `assigned`, and those who converted in `labelled`. Their first conversations count when they are `closed`:
    /// resolved by a bot in `from_system`, and handed off in `requeued`. Version 4.
    Variant,
    /// A mailbox, by the hash of its name. Version 6.
    Mailbox,
    /// The SLA figures of a mailbox. Version 6.
    MailboxSla,
}

impl ReportKind {
    pub const ALL: [ReportKind; 13] = {
        use ReportKind::*;
        [Site, Team, Agent, Label, Bot, Entry, Channel, SiteSla, TeamSla, AgentSla, Variant, Mailbox, MailboxSla]
    };

    /// The kind that holds the SLA figures for this one, if there are any.
    pub fn sla(self) -> Option<ReportKind> {
        match self {
            ReportKind::Site => Some(ReportKind::SiteSla),
            ReportKind::Team => Some(ReportKind::TeamSla),
            ReportKind::Agent => Some(ReportKind::AgentSla),
            ReportKind::Mailbox => Some(ReportKind::MailboxSla),
            _ => None,
        }
    }
}

/// The times of a conversation, for exports. Points in time are milliseconds since 1970.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode, Serialize, Deserialize)]
pub struct ConversationTimes {
    /// When it was opened. Before version 7, a reopening restarted all times and counts.
    pub opened_ms: u64,
    /// When it was closed, if an agent had it then.
    pub resolved_ms: Option<u64>,
    /// How long the first response took.
    pub first_response_ms: Option<u64>,
    pub from_visitors: u64,
    pub from_agents: u64,
    /// The rating of this conversation, not of an earlier one.
    pub score: Option<u8>,
}

/// What an export shows of one conversation.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ConversationSummary {
    pub session: SessionId,
    /// Counts the conversations of the session from 1.
    pub conversation: u64,
    pub state: Standing,
    pub agent: Option<AgentId>,
    pub team: Option<TeamId>,
    pub labels: Vec<String>,
    pub channel: String,
    pub name: Option<String>,
    pub email: Option<String>,
    /// The last activity, in milliseconds since 1970.
    pub at_ms: u64,
    pub times: Option<ConversationTimes>,
    pub score: Option<u8>,
    pub comment: Option<String>,
    pub is_spam: bool,
    /// Whether it ended by a merge into another conversation.
    pub is_merged: bool,
}

/// Asks a shard for sums of figures.
/// In `ShardCall::ReportByQuarterHour` and its answer, quarters of an hour since 1970 replace hours.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct ReportRequest {
    pub site: SiteId,
    pub kind: ReportKind,
    /// Only figures of this team or agent, by its number.
    pub id: Option<u64>,
    /// Only figures of this label.
    pub label: Option<String>,
    /// The hours at which the periods begin; one sum is made for each period. Ascending.
    pub starts: Vec<u32>,
    /// The hour after the last period.
    pub end: u32,
    /// The hour to start from: the first of `starts`, or the `next` of the previous page.
    pub from: u32,
    /// Agent time that is still running is counted up to this time, in milliseconds since 1970.
    pub now_ms: u64,
}

/// The sum of the figures of one group in one period.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct ReportSum {
    /// An index into the `starts` of the call.
    pub stretch: u32,
    /// The number of the team or agent; a stable ID for a label; 0 for a site.
    pub id: u128,
    /// The label's name. Empty for other kinds, and for the combined sum of the labels beyond the limit.
    pub label: String,
    pub metrics: Metrics,
}

/// A page of a shard's sums, up to `next`.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct ReportPage {
    /// Ascending by period and id.
    pub sums: Vec<ReportSum>,
    /// There are more figures from this hour on. `None` on the last page.
    pub next: Option<u32>,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn metrics_add_up_in_any_order() {
        let one = |n: u64| {
            let mut metrics = Metrics { opened: n, concurrent_max: n, scores: [n as i64; 5], ..Metrics::default() };
            metrics.wait.add(n * 777);
            metrics
        };
        let sum = |order: &[u64]| {
            let mut sum = Metrics::default();
            order.iter().for_each(|n| sum.merge(&one(*n)));
            sum
        };
        assert_eq!(sum(&[1, 2, 30]), sum(&[30, 1, 2]));
        assert_eq!((sum(&[1, 2, 30]).opened, sum(&[1, 30, 2]).concurrent_max), (33, 30));
    }
}
