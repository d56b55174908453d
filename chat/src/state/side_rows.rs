//! The types of the other state rows: attachments, audit chains, report figures, prompts and invitations, and the archive. See `rows`.

use crate::state::rows::EmailPreferencesRow;
use bincode::{Decode, Encode};
use proto::ids::{AgentId, SiteId, TeamId};
use proto::log::command::{Party, SecretBytes, TokenHash};
use proto::model::agent::Login;
use proto::model::archive::{ArchivedRange, FileObject};
use proto::model::attachment::{Attachment, Variant};
use proto::model::audit::{AuditLine, ChainPoint};
use proto::model::bot::BotTerms;
use proto::model::desk::{Channel, SeatState};
use proto::peer::report::Figures;
use proto::peer::search::Standing;

/// An agent's logins and access, stored beside the agent's row since version 2.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub(crate) struct AgentAccessRow {
    /// True for suspended and removed agents and for viewers, who get no conversations.
    pub is_barred: bool,
    /// True if the agent is online, but the last socket closed a moment ago.
    pub is_unreachable: bool,
    /// Oldest first. Logins of version 1 are added when they are used.
    pub logins: Vec<Login>,
}

/// An entry of the inbox's index: what its filters and orders need of a conversation. Since version 2.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub(crate) struct InboxRow {
    /// When the conversation last changed, in milliseconds since 1970.
    pub last_ms: u64,
    /// Since when the visitor has waited for an agent or an answer, in milliseconds since 1970; 0: they do not wait.
    pub waits_ms: u64,
    pub standing: Standing,
    /// The agent who has the conversation, or had it last.
    pub agent: Option<AgentId>,
    pub team: Option<TeamId>,
    pub labels: Vec<String>,
    pub channel: Channel,
    /// The visitor's last rating; 0: none.
    pub score: u8,
    /// Name, e-mail address and attributes of the visitor, in lower case, for searching.
    pub who: String,
}

/// An attachment, or an upload that is not finished.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub(crate) struct AttachmentRow {
    pub site: SiteId,
    pub by: Party,
    /// When its first piece arrived, in milliseconds since 1970.
    pub made_ms: u64,
    /// In the order of their arrival.
    pub pieces: Vec<PieceRow>,
    /// Set when all pieces have arrived.
    pub done: Option<DoneRow>,
    /// The message that names it.
    pub seq: Option<u64>,
    /// When that message was sent, in milliseconds since 1970; 0: there is none yet.
    pub sent_ms: u64,
    /// The archive objects with its bytes, by `Variant`. Then the pieces are deleted here; empty: the bytes are in the shard.
    pub objects: Vec<FileObject>,
}

/// A piece that has arrived.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub(crate) struct PieceRow {
    pub variant: Variant,
    pub number: u32,
    pub bytes: u32,
    /// XXH3 of its bytes, which tells a repetition from a different piece.
    pub hash: u64,
}

/// A finished upload.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub(crate) struct DoneRow {
    pub attachment: Attachment,
    /// SHA-256 of the uploaded bytes.
    pub source: TokenHash,
    /// SHA-256 of the stored bytes.
    pub sha256: TokenHash,
}

/// The bytes of one piece of a file.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub(crate) struct ChunkRow {
    pub bytes: Vec<u8>,
}

/// The uploads of a session in one day.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Encode, Decode)]
pub(crate) struct DayRow {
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

/// A file that a message names, and whose bytes are in the shard.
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
pub(crate) struct ChainRow {
    pub head: ChainPoint,
    /// The last entry that was deleted; seq 0: none was.
    pub cut: ChainPoint,
    /// The time of the head, milliseconds since 1970.
    pub ts_ms: u64,
    /// The newest acts, oldest first, to recognise repetitions.
    pub seen: Vec<SeenRow>,
}

/// The seq of an act's entry.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub(crate) struct SeenRow {
    pub act: u128,
    /// True for the entry with the act's result.
    pub is_end: bool,
    pub seq: u64,
}

/// The figures of one hour for a site, a team, an agent or a label.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub(crate) struct RollupRow {
    pub figures: Figures,
    /// The label, in a label's row.
    pub label: String,
    /// In a site's row: how many labels have rows of their own in this hour.
    pub labels: u64,
}

/// The figures of one hour of which some were counted after its first quarter. Since version 3.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub(crate) struct QuartersRow {
    /// What was counted in the first quarter, and in the whole hour before version 3.
    pub row: RollupRow,
    /// What was counted in the other quarters, from 1 to 3. Ascending, none twice.
    pub later: Vec<(u8, Figures)>,
}

/// The state that an agent is in, for the report of their time.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub(crate) struct AgentTimeRow {
    pub site: SiteId,
    /// When it began, in milliseconds since 1970.
    pub since_ms: u64,
    /// When it is counted at the latest, in milliseconds since 1970.
    pub due_ms: u64,
    pub state: SeatState,
    /// The number of conversations that the agent has.
    pub held: u64,
}

/// Counters of a session's last conversation, from which reports are made. All times are in milliseconds since 1970.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Encode, Decode)]
pub(crate) struct TalkRow {
    /// When it was opened or reopened; 0: it was not counted.
    pub opened_ms: u64,
    /// When it was opened, as long as no agent has written.
    pub first_ms: u64,
    /// When the visitor wrote the first unanswered message; 0: there is none.
    pub asked_ms: u64,
    /// Since when it waits for an agent; 0: it does not wait.
    pub waits_ms: u64,
    /// The team that it waited for when it was assigned.
    pub team: Option<TeamId>,
    /// The agent who has it, or had it last.
    pub agent: Option<AgentId>,
    /// Counted for its labels when it is closed.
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

/// Prompts and invitations that a visitor got.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub(crate) struct OutreachRow {
    /// Ascending by trigger.
    pub prompts: Vec<PromptRow>,
    /// The last prompt, until the visitor writes.
    pub said: Option<LastPromptRow>,
    pub invite: Option<InviteRow>,
    /// When agents last invited the visitor, in milliseconds since 1970; oldest first.
    pub invited_ms: Vec<u64>,
    /// When the visitor last declined an invitation, in milliseconds since 1970; 0: never.
    pub declined_ms: u64,
}

/// A trigger that has written to the visitor.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub(crate) struct PromptRow {
    pub trigger: String,
    /// When it last did, in milliseconds since 1970.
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
    /// When it ends, in milliseconds since 1970.
    pub until_ms: u64,
}

/// The events of a session that are in the archive.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub(crate) struct ArchivedRow {
    /// Without gaps, from the first event on.
    pub ranges: Vec<ArchivedRange>,
}

/// An archive object that may exist, but that no range names.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub(crate) struct ObjectRow {
    pub name: String,
    /// When it was begun or dropped, in milliseconds since 1970.
    pub since_ms: u64,
    /// True if it must be deleted; false while it is being written.
    pub is_dropped: bool,
}

/// A visitor's e-mail settings with a signing key. Since version 4, it replaces `EmailPreferencesRow` once the session has such a key.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub(crate) struct EmailKeyRow {
    pub preferences: EmailPreferencesRow,
    pub key: Option<SecretBytes>,
}

/// The end of the links and reply addresses that a shard sent before version 4.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub(crate) struct LegacyEmailRow {
    /// Milliseconds since 1970.
    pub until_ms: u64,
}

/// The bot that took the open conversation. The row is deleted when the conversation closes. Since version 4.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub(crate) struct BotRow {
    pub terms: BotTerms,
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
    /// The questions since the last answer for which the bot found none.
    pub missed: Vec<u64>,
    /// The entries of the last answer.
    pub entries: Vec<String>,
}

proto::frozen!(
    BotRow = 192,
    EmailKeyRow = 190,
    LegacyEmailRow = 191,
    AuditRow = 121,
    ChainRow = 122,
    AttachmentRow = 124,
    ChunkRow = 125,
    DayRow = 126,
    UsageRow = 127,
    RollupRow = 130,
    AgentTimeRow = 131,
    TalkRow = 132,
    OutreachRow = 135,
    ArchivedRow = 140,
    ObjectRow = 141,
    StoredFileRow = 150,
    AgentAccessRow = 151,
    InboxRow = 154,
    QuartersRow = 176,
);
