//! The remaining state row types: attachments, audit chains, report statistics, prompts, invitations and the archive.
//! See `rows`.

use crate::state::rows::EmailPreferencesRow;
use bincode::{Decode, Encode};
use proto::ids::{AgentId, SiteId, TeamId};
use proto::log::command::{Party, SecretBytes, TokenHash};
use proto::model::agent::Login;
use proto::model::archive::{ArchivedRange, FileObject};
use proto::model::attachment::{Attachment, Variant};
use proto::model::audit::{AuditLine, ChainPosition};
use proto::model::bot::BotParameters;
use proto::model::desk::{Channel, SeatState};
use proto::peer::report::Metrics;
use proto::peer::search::Standing;

/// An agent's logins and access, stored beside the agent's row since version 2.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub(crate) struct AgentAccessRow {
    /// True for suspended and removed agents and for viewers, who get no conversations.
    pub is_access_revoked: bool,
    /// True if the agent is online, but the last socket closed a moment ago.
    pub is_unreachable: bool,
    /// Oldest first. Logins from version 1 are added when they are used.
    pub logins: Vec<Login>,
}

/// An inbox index entry, with the fields needed to filter and sort a conversation. Added in version 2.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub(crate) struct InboxRow {
    /// When the conversation last changed, in milliseconds since 1970.
    pub last_ms: u64,
    /// When the visitor started waiting for an agent or a reply (in milliseconds since 1970), or 0 if they are not
    /// waiting.
    pub waiting_since_ms: u64,
    pub standing: Standing,
    /// The agent who has the conversation, or had it last.
    pub agent: Option<AgentId>,
    pub team: Option<TeamId>,
    pub labels: Vec<String>,
    pub channel: Channel,
    /// The visitor's last rating, or 0 if there is none.
    pub score: u8,
    /// Name, email address and attributes of the visitor, in lower case, for searching.
    pub search_text: String,
}

/// An attachment, or an upload that is not finished.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub(crate) struct AttachmentRow {
    pub site: SiteId,
    pub by: Party,
    /// When its first chunk arrived, in milliseconds since 1970.
    pub created_at_ms: u64,
    /// In the order of their arrival.
    pub pieces: Vec<PieceRow>,
    /// Set when all chunks have arrived.
    pub done: Option<CompletedUploadRow>,
    /// The seq of the message that it was sent in.
    pub seq: Option<u64>,
    /// When that message was sent, in milliseconds since 1970, or 0 if there is none yet.
    pub sent_ms: u64,
    /// The archive objects that hold its bytes, in `Variant` order. If there are any, the local chunks are deleted.
    /// Otherwise the bytes are in the shard.
    pub objects: Vec<FileObject>,
}

/// A chunk that has arrived.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub(crate) struct PieceRow {
    pub variant: Variant,
    pub number: u32,
    pub bytes: u32,
    /// The XXH3 hash of its bytes, which distinguishes a retry from a different chunk.
    pub hash: u64,
}

/// A finished upload.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub(crate) struct CompletedUploadRow {
    pub attachment: Attachment,
    /// SHA-256 of the uploaded bytes.
    pub source: TokenHash,
    /// SHA-256 of the stored bytes.
    pub sha256: TokenHash,
}

/// The bytes of one chunk of a file.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub(crate) struct ChunkRow {
    pub bytes: Vec<u8>,
}

/// The uploads of a session in one day.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Encode, Decode)]
pub(crate) struct DailyUsageRow {
    /// The number of the day since 1970, UTC.
    pub day: u64,
    pub files: u64,
    pub bytes: u64,
}

/// The attachments of a site in this shard.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Encode, Decode)]
pub(crate) struct UsageRow {
    pub files: u64,
    pub bytes: u64,
    /// How many of the files have their bytes in the archive.
    pub moved: u64,
}

/// A sent file whose bytes are in the shard.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Encode, Decode)]
pub(crate) struct StoredFileRow {
    pub bytes: u64,
}

/// An entry of an audit chain.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub(crate) struct AuditRow {
    pub line: AuditLine,
}

/// The state of an audit chain.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub(crate) struct AuditChainRow {
    pub head: ChainPosition,
    /// The last deleted entry. Its seq is 0 if none was deleted.
    pub cut: ChainPosition,
    /// The time of the head entry, in milliseconds since 1970.
    pub ts_ms: u64,
    /// The most recent audited actions, oldest first. They are used to recognize retries.
    pub seen: Vec<AuditDedupRow>,
}

/// Maps an audited action to the seq of its entry.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub(crate) struct AuditDedupRow {
    pub act: u128,
    /// True for the entry that records the action's result.
    pub is_end: bool,
    pub seq: u64,
}

/// The statistics of one hour for a site, a team, an agent or a label.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub(crate) struct RollupRow {
    pub metrics: Metrics,
    /// The label, in a label's row.
    pub label: String,
    /// In a site's row: how many labels have separate rows in this hour.
    pub labels: u64,
}

/// An hour's statistics when some of them were counted after its first quarter. Added in version 3.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub(crate) struct QuarterHoursRow {
    /// The statistics of the first quarter. Before version 3, this covers the whole hour.
    pub row: RollupRow,
    /// The statistics of quarters 1 to 3, in ascending order and without duplicates.
    pub later: Vec<(u8, Metrics)>,
}

/// An agent's current state, for the agent time report.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub(crate) struct AgentTimeRow {
    pub site: SiteId,
    /// When the uncounted time in this state began, in milliseconds since 1970.
    pub since_ms: u64,
    /// When a timer next adds the elapsed time to the rollups, in milliseconds since 1970.
    pub due_ms: u64,
    pub state: SeatState,
    /// The number of conversations that the agent has.
    pub held: u64,
}

/// The report counters of a session's last conversation. All timestamps are in milliseconds since 1970.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Encode, Decode)]
pub(crate) struct StatsRow {
    /// When it was opened or reopened, or 0 if it was not counted.
    pub opened_ms: u64,
    /// When the wait for the first response began. The first agent message resets this to 0.
    pub first_ms: u64,
    /// When the visitor wrote the first unanswered message, or 0 if there is none.
    pub unanswered_since_ms: u64,
    /// When it started waiting for an agent, or 0 if it is not waiting.
    pub waiting_since_ms: u64,
    /// The team that it waited for when it was assigned.
    pub team: Option<TeamId>,
    /// The agent who has it, or had it last.
    pub agent: Option<AgentId>,
    /// This field and the next four are added to the rollups of the conversation's labels when it is closed.
    pub first_response_ms: Option<u64>,
    pub waits: DurationsRow,
    pub responses: DurationsRow,
    pub from_visitors: u64,
    pub from_agents: u64,
    pub rated: Option<RatedRow>,
}

/// The number, sum and maximum of several durations.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Encode, Decode)]
pub(crate) struct DurationsRow {
    pub count: u64,
    pub sum_ms: u64,
    pub max_ms: u64,
}

/// A rating as it was counted, so that a later change can subtract it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub(crate) struct RatedRow {
    pub score: u8,
    pub team: Option<TeamId>,
    pub agent: Option<AgentId>,
}

/// The prompts and invitations that a visitor has received.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub(crate) struct OutreachRow {
    /// Sorted by trigger.
    pub prompts: Vec<PromptRow>,
    /// The last prompt, until the visitor writes.
    pub last_prompt: Option<LastPromptRow>,
    pub invite: Option<InviteRow>,
    /// When agents last invited the visitor, in milliseconds since 1970; oldest first.
    pub invited_ms: Vec<u64>,
    /// When the visitor last declined an invitation, in milliseconds since 1970. 0 means never.
    pub declined_ms: u64,
}

/// A trigger that has fired for the visitor.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub(crate) struct PromptRow {
    pub trigger: String,
    /// When it last fired, in milliseconds since 1970.
    pub ms: u64,
    /// The number of that visit.
    pub visit: u64,
}

/// The last prompt of a trigger.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub(crate) struct LastPromptRow {
    pub trigger: String,
    /// Milliseconds since 1970.
    pub ms: u64,
    /// The seq of its event.
    pub seq: u64,
    pub team: Option<TeamId>,
}

/// An agent's invitation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub(crate) struct InviteRow {
    pub agent: AgentId,
    /// The seq of its event.
    pub seq: u64,
    /// When it expires, in milliseconds since 1970.
    pub until_ms: u64,
}

/// The events of a session that are in the archive.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub(crate) struct ArchivedRow {
    /// The ranges start at the first event and have no gaps.
    pub ranges: Vec<ArchivedRange>,
}

/// An archive object that may exist but is not referenced by any range.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub(crate) struct ObjectRow {
    pub name: String,
    /// When its upload was announced or it was marked for deletion, in milliseconds since 1970.
    pub since_ms: u64,
    /// True if it must be deleted; false while it is being written.
    pub is_dropped: bool,
}

/// A visitor's email settings with a signing key. Since version 4, it replaces `EmailPreferencesRow` once the session
/// has such a key.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub(crate) struct EmailKeyRowV4 {
    pub preferences: EmailPreferencesRow,
    pub key: Option<SecretBytes>,
}

/// Since version 6, it replaces `EmailKeyRowV4` once the session has a former key.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub(crate) struct EmailKeyRow {
    pub preferences: EmailPreferencesRow,
    pub key: Option<SecretBytes>,
    /// The keys of the emails to the visitor's previous addresses, newest first.
    pub former_keys: Vec<SecretBytes>,
}

/// When the links and reply addresses that a shard sent before version 4 expire.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub(crate) struct LegacyEmailRow {
    /// Milliseconds since 1970.
    pub until_ms: u64,
}

/// The bot that took the open conversation. The row is deleted when the conversation closes. Added in version 4.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub(crate) struct BotRow {
    pub terms: BotParameters,
    /// False after the handoff. It never becomes true again.
    pub is_active: bool,
    /// The team that the visitor or a trigger chose.
    pub team: Option<TeamId>,
    /// The seq of the visitor's last message, and of the last one that has an answer.
    pub asked_seq: u64,
    pub answered_seq: u64,
    /// The time of the bot's timer, in milliseconds since 1970.
    pub due_ms: u64,
    /// Whether the bot has given an answer other than a greeting or suggestions.
    pub has_answered: bool,
    /// The seqs of the questions that the bot failed to answer since its last answer.
    pub missed: Vec<u64>,
    /// The knowledge base entries that the last answer used.
    pub entries: Vec<String>,
}

proto::frozen!(
    BotRow = 192,
    EmailKeyRowV4 = 190,
    EmailKeyRow = 195,
    LegacyEmailRow = 191,
    AuditRow = 121,
    AuditChainRow = 122,
    AttachmentRow = 124,
    ChunkRow = 125,
    DailyUsageRow = 126,
    UsageRow = 127,
    RollupRow = 130,
    AgentTimeRow = 131,
    StatsRow = 132,
    OutreachRow = 135,
    ArchivedRow = 140,
    ObjectRow = 141,
    StoredFileRow = 150,
    AgentAccessRow = 151,
    InboxRow = 154,
    QuarterHoursRow = 176,
);
