//! The state row types, and the trait for reading rows. Checkpoints return the rows as bytes.
//! Invariant: a released type never changes. A new layout gets a new struct and tag, and old bytes stay readable.

use crate::archive::Archived;
use crate::outcome::ApplyError;
pub(crate) use crate::state::side_rows::*;
use bincode::{Decode, Encode};
use proto::codec::{self, Frozen};
use proto::ids::{AgentId, BotId, SessionId, ShardId, SiteId, TeamId, VisitorId};
use proto::log::command::{Event, SecretBytes, TokenHash};
use proto::model::action::Whose;
use proto::model::desk::{About, Channel, SeatRules, SeatState, SiteRules, TeamRules};
use proto::model::email::Email;
use proto::model::resources::Item;
use proto::model::webhook::WebhookState;
use std::sync::Arc;

/// The rows as of the last successful checkpoint.
pub trait Rows {
    /// # Errors
    /// `RowsError` if the store cannot be read; the replica must stop.
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, RowsError>;

    /// Visits the rows with `prefix`, starting at `from`, until `visit` returns false. `reverse` scans downward.
    /// # Errors
    /// `RowsError` if the store cannot be read; the replica must stop.
    fn scan(
        &self,
        prefix: &[u8],
        from: Option<&[u8]>,
        reverse: bool,
        visit: &mut dyn FnMut(&[u8], &[u8]) -> bool,
    ) -> Result<(), RowsError>;

    /// Returns an archive object, if the caller has loaded it. Applying a command never needs one.
    fn archived(&self, _object: &str) -> Option<Archived> {
        None
    }
}

/// The store could not be read.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct RowsError(pub String);

/// The state of the shard itself.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub(crate) struct HeaderRow {
    pub clock_ms: u64,
    pub state_hash: u64,
    pub outbox: Vec<MailsRow>,
    /// The seq of the last applied mail from each shard.
    pub inbox: Vec<(ShardId, u64)>,
    /// The number of the feed's last entry.
    pub feed: u64,
}

/// A block of consecutive entries of the feed.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub(crate) struct FeedBlockRow {
    pub entries: Vec<FeedEntryRow>,
}

/// An entry of the feed: an event of a session.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub(crate) struct FeedEntryRow {
    pub site: SiteId,
    pub session: SessionId,
    pub seq: u64,
}

/// The state of the outbox for one target shard.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub(crate) struct MailsRow {
    pub to: ShardId,
    pub acked: u64,
    pub head: u64,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub(crate) struct SessionRow {
    pub site: SiteId,
    pub visitor: VisitorId,
    /// Oldest first.
    pub tokens: Vec<TokenHash>,
    pub head: u64,
    /// The first seq of the block that receives the next event.
    pub block_first: u64,
    /// The number of conversations so far, which is also the number of the last one.
    pub conversations: u64,
    pub open: Option<OpenRow>,
    /// The last agent who had a conversation here.
    pub last_agent: Option<AgentId>,
    /// When an agent's conversation was last closed, in milliseconds since 1970. 0 means never.
    pub closed_ms: u64,
    pub visitor_cursor: CursorRow,
    pub agent_cursor: CursorRow,
    /// The number of device rows of this session.
    pub devices: u32,
    /// The data that the visitor's page reported, such as its URL and language.
    pub about: About,
    /// The labels of the open conversation, or of the last one, in ascending order.
    pub labels: Vec<String>,
    /// The value of `OpenRow::part` at the time when the last conversation was closed.
    pub last_part: u64,
    /// Sorted by owner, then by name.
    pub attributes: Vec<AttributeRow>,
    /// The visitor's last rating.
    pub rating: Option<RatingRow>,
    /// The visitor is blocked until this time, in milliseconds since 1970.
    pub blocked_ms: Option<u64>,
    /// Events up to this seq are erased, but keep their seqs.
    pub erased: u64,
    /// Proofs of the visitor's identity that were used, oldest first.
    pub proofs: Vec<ProofRow>,
    /// Anonymous sessions of the same visitor that were merged into this one, oldest first.
    pub merged: Vec<SessionId>,
    pub merged_into: Option<SessionId>,
}

/// A proof of identity that opened the session.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub(crate) struct ProofRow {
    pub proof: TokenHash,
    /// When it was first used, in milliseconds since 1970.
    pub used_ms: u64,
    /// When it expires, in milliseconds since 1970.
    pub until_ms: u64,
}

/// An attribute of a visitor or a conversation.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub(crate) struct AttributeRow {
    pub whose: Whose,
    pub name: String,
    pub value: String,
}

/// The visitor's rating of a conversation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub(crate) struct RatingRow {
    pub conversation: u64,
    pub score: u8,
}

/// The open conversation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub(crate) struct OpenRow {
    pub number: u64,
    /// Where the agent's subscription begins: the first event of the conversation or, after a transfer, the event that
    /// assigned it. While the conversation waits again, this is the event that queued it.
    pub first_seq: u64,
    pub agent: Option<AgentId>,
    /// True if it had an agent before, and returned to the queue.
    pub is_requeued: bool,
    /// How many times it was transferred, requeued or snoozed.
    pub part: u64,
    /// Set while it is snoozed. It then has no agent and is not queued.
    pub snoozed: Option<SnoozeRow>,
    /// The team to which it was last transferred, if any.
    pub team: Option<TeamId>,
}

/// How a conversation was snoozed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub(crate) struct SnoozeRow {
    /// The agent who snoozed it.
    pub agent: AgentId,
    /// Milliseconds since 1970.
    pub until_ms: u64,
}

/// How far a party has received and read the session; `read <= received <= head`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Encode, Decode)]
pub(crate) struct CursorRow {
    pub received: u64,
    pub read: u64,
}

/// A block of consecutive events.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub(crate) struct BlockRow {
    pub events: Vec<Arc<Event>>,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub(crate) struct DeviceRow {
    /// The device's last numbered send.
    pub last_n: u64,
    /// The number of unnumbered sends; each has a separate row.
    pub cids: u64,
    /// The numbered sends of the last page, which is not full yet.
    pub page: Vec<SentRow>,
}

/// A full page of numbered sends.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub(crate) struct PageRow {
    pub sent: Vec<SentRow>,
}

/// The reply to a send and to every retry of it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub(crate) struct SentRow {
    pub seq: u64,
    pub ts_ms: u64,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub(crate) struct AgentRow {
    pub site: SiteId,
    pub name: String,
    /// Oldest first.
    pub tokens: Vec<TokenHash>,
    /// True while the agent has a socket.
    pub online: bool,
    /// The state that the agent chose; never `Offline`.
    pub state: SeatState,
    /// Increases with every change to `open`, `offers` or `state`.
    pub version: u64,
    /// The session and number of each assigned conversation, in ascending order.
    pub open: Vec<(SessionId, u64)>,
    /// The session, number and expiry time (in milliseconds since 1970) of each offer, in ascending order.
    pub offers: Vec<(SessionId, u64, u64)>,
    /// The session and seq of each undismissed note that mentions the agent, oldest first.
    pub mentions: Vec<(SessionId, u64)>,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub(crate) struct DeskRow {
    pub rules: SiteRules,
    /// The number of conversations that were declined and are set aside for a while.
    pub aside: u64,
    /// The number of offers and assignments so far.
    pub turn: u64,
    pub next_ticket: u64,
    /// True while the desk's `ContinueMatching` mail to itself is in flight.
    pub scan_pending: bool,
    /// True if something changed while that mail was in flight.
    pub needs_rescan: bool,
    /// Sorted by team.
    pub drain_rates: Vec<DrainRateRow>,
    /// `None` while the site is open. Otherwise when it opens, in milliseconds since 1970, or 0 if unknown.
    pub closed: Option<u64>,
}

/// How fast a team drains its queue.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub(crate) struct DrainRateRow {
    pub team: TeamId,
    /// When the team last took a conversation, or when its queue began to fill, in milliseconds since 1970.
    pub last_ms: u64,
    /// The average time between two conversations, in milliseconds, or 0 if unknown.
    pub every_ms: u64,
}

/// A team of a site.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub(crate) struct TeamRow {
    pub rules: TeamRules,
}

/// An agent at a site's desk.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub(crate) struct SeatRow {
    pub state: SeatState,
    /// Conversations that are offered or assigned to the agent.
    pub open: u32,
    /// The same count per channel, in ascending order and without zero counts.
    pub channels: Vec<(Channel, u32)>,
    /// The value of `DeskRow::turn` when this agent last got a conversation. 0 means never.
    pub last_turn: u64,
    pub rules: SeatRules,
    /// The sessions that are offered to the agent, in ascending order.
    pub offers: Vec<SessionId>,
    /// When the agent went offline, in milliseconds since 1970, or 0 if they are not offline.
    pub offline_since_ms: u64,
}

/// Queued conversations with the same requirements.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub(crate) struct LaneRow {
    pub need: RequirementsRow,
    /// No queued ticket is lower than this.
    pub front: u64,
    pub queued: u64,
    /// The number of queued conversations per bucket (ticket / 256), in ascending order and without zero counts.
    pub buckets: Vec<(u64, u32)>,
}

/// A conversation's requirements for an agent, and its priority.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Encode, Decode)]
pub(crate) struct RequirementsRow {
    pub team: TeamId,
    pub priority: u8,
    pub channel: Channel,
    /// In ascending order.
    pub skills: Vec<String>,
}

/// A conversation in the queue.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub(crate) struct QueuedRow {
    pub session: SessionId,
    pub conversation: u64,
    /// The same value as in its `RequestRow`.
    pub since_ms: u64,
    pub part: u64,
}

/// A conversation's routing request at the desk.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub(crate) struct RequestRow {
    pub conversation: u64,
    pub need: RequirementsRow,
    /// Orders conversations by age. A conversation keeps its ticket when it returns to the queue.
    pub ticket: u64,
    /// When it last began to wait, in milliseconds since 1970.
    pub since_ms: u64,
    /// How many times the conversation was transferred, requeued or snoozed, as in `OpenRow::part`.
    pub part: u64,
    pub place: RequestStateRow,
}

/// Where a conversation is at the desk.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub(crate) enum RequestStateRow {
    /// It waits in this lane.
    Queued { lane: u32 },
    /// All eligible agents have declined it. It is offered again at this time, in milliseconds since 1970.
    Deferred { until_ms: u64 },
    /// It is offered to the agent until this time, in milliseconds since 1970. `offer` is the desk's turn.
    Offered { agent: AgentId, offer: u64, until_ms: u64 },
    /// `offer` is the accepted offer's number, or 0. `turn` is the desk's turn, or 0 if an operator assigned it.
    Assigned { agent: AgentId, offer: u64, turn: u64 },
}

/// The action of a timer.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub(crate) enum TimerRow {
    /// The agent did not answer this offer in time.
    OfferExpired { offer: u64 },
    /// A declined conversation can be offered again.
    RetryOffer,
    /// The agent has been offline since this time, in milliseconds since 1970. The key holds the agent ID.
    OfflineTimeout { since_ms: u64 },
    /// Wakes a snoozed conversation, unless its `OpenRow::part` has changed since. The session handles this, not the
    /// desk.
    Wake { conversation: u64, part: u64 },
    /// Deletes an upload that was never sent. The key holds the attachment ID instead of a session ID.
    UploadExpired { session: SessionId },
    /// Deletes the site's old rollups.
    Sweep,
    /// Counts the time of an agent whose state has not changed for a long time. The key is derived from the agent ID.
    AgentTime,
    /// Hands off a bot's pending question, or else closes the idle conversation. Added in version 4.
    Bot { bot: BotId, has_question: bool },
    /// Hands off a conversation that a bot had when the backup was taken. Added in version 4.
    BotRestored,
    /// Never fires. It lists a session with pending work for a messaging platform. Added in version 4.
    Channel { has_sends: bool, has_downloads: bool },
    /// Checks for tickets whose owner is absent. Added in version 6.
    CheckOwners,
    /// Reopens a merged thread whose target was backed up before the merge. Added in version 6.
    MergeRestored,
    /// Deletes the counts of the address whose hash the key holds. Added in version 6.
    ExpireCounts,
}

/// A resource of a site.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub(crate) struct ItemRow {
    pub item: Item,
}

/// The number and size of a site's resources of one kind.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Encode, Decode)]
pub(crate) struct ResourceUsageRow {
    pub items: u64,
    pub bytes: u64,
}

/// How far the shard has delivered its events to a webhook.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub(crate) struct WebhookRow {
    pub state: WebhookState,
}

/// A pending email.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub(crate) struct EmailRow {
    pub email: Email,
}

/// A visitor's email settings.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub(crate) struct EmailPreferencesRow {
    pub unsubscribed: bool,
    /// Proves that a link came from an email to this visitor. It is empty until a secret is created.
    pub secret: SecretBytes,
    /// The time (in milliseconds since 1970) and ID of each transcript request in the last hour.
    pub asked: Vec<(u64, u128)>,
}

impl Default for EmailPreferencesRow {
    fn default() -> Self {
        EmailPreferencesRow { unsubscribed: false, secret: SecretBytes(Vec::new()), asked: Vec::new() }
    }
}

/// How far the feed was searched for events to email.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Encode, Decode)]
pub(crate) struct EmailProgressRow {
    /// The number of steps so far.
    pub version: u64,
    pub after: u64,
    /// The number of the last email.
    pub numbers: u64,
    /// Counts feed entries that were deleted before they were read, plus emails dropped because the queue was full.
    pub missed: u64,
}

/// The active version for the shard.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub(crate) struct VersionRow {
    pub version: u16,
}

proto::frozen!(
    HeaderRow = 97,
    FeedBlockRow = 98,
    SessionRow = 94,
    BlockRow = 22,
    DeviceRow = 23,
    PageRow = 24,
    SentRow = 25,
    AgentRow = 95,
    DeskRow = 96,
    QueuedRow = 80,
    RequestRow = 36,
    VersionRow = 30,
    TimerRow = 31,
    TeamRow = 37,
    SeatRow = 38,
    LaneRow = 39,
    WebhookRow = 103,
    ItemRow = 107,
    ResourceUsageRow = 108,
    EmailRow = 145,
    EmailPreferencesRow = 146,
    EmailProgressRow = 147,
);

/// Decodes a row's value. `row` names it in the error.
pub(crate) fn decode<T: Frozen>(row: &'static str, bytes: &[u8]) -> Result<T, ApplyError> {
    codec::decode(bytes).map_err(|error| corrupt(row, error.to_string()))
}

/// Reads and decodes the row with this key, if there is one.
pub(crate) fn read<T: Frozen>(rows: &dyn Rows, row: &'static str, key: &[u8]) -> Result<Option<T>, ApplyError> {
    rows.get(key)?.map(|bytes| decode(row, &bytes)).transpose()
}

/// Visits the rows with a prefix. More than `max` rows are an error.
pub(crate) fn each<T: Frozen>(
    rows: &dyn Rows,
    name: &'static str,
    prefix: &[u8],
    max: usize,
    mut visit: impl FnMut(&[u8], T) -> Result<(), ApplyError>,
) -> Result<(), ApplyError> {
    let (mut failed, mut count) = (None, 0);
    rows.scan(prefix, None, false, &mut |key, value| {
        count += 1;
        let visited = match count > max {
            true => Err(corrupt(name, "there are too many rows")),
            false => decode(name, value).and_then(|row| visit(key, row)),
        };
        failed = visited.err();
        failed.is_none()
    })?;
    failed.map_or(Ok(()), Err)
}

/// No real counter gets this high: counting every nanosecond would take 146 years.
const COUNT_MAX: u64 = 1 << 62;

/// Rejects implausibly large counters, because incrementing them could overflow.
pub(crate) fn check_counters(row: &'static str, counters: &[u64]) -> Result<(), ApplyError> {
    match counters.iter().find(|counter| **counter > COUNT_MAX) {
        Some(counter) => Err(corrupt(row, format!("a counter is out of range: {counter}"))),
        None => Ok(()),
    }
}

pub(crate) fn corrupt(row: &'static str, reason: impl Into<String>) -> ApplyError {
    ApplyError::Corrupt { row, reason: reason.into() }
}

/// The rows that a checkpoint changes; `None` deletes a row.
pub type Changes = Vec<(Vec<u8>, Option<Vec<u8>>)>;

/// Adds a row to a checkpoint.
pub(crate) fn save<T: Frozen>(out: &mut Changes, key: Vec<u8>, value: &T) {
    out.push((key, Some(codec::encode(value))));
}
