//! The messages between nodes: the handshake, the Raft messages, the calls to a shard's leader and its pushes.
//! Invariant: enums grow only at their end, structs never change.

pub mod backup;
pub mod drilldown;
pub mod durations;
pub mod feed;
pub(crate) mod hello;
pub(crate) mod push;
pub(crate) mod read;
pub(crate) mod refused;
pub mod report;
pub mod search;

use crate::ids::{AgentId, AttachmentId, NodeId, ReplicaId, SessionId, SiteId, TeamId, VisitorId, WebhookId};
use crate::log::command::{Command, Event, IdempotencyState, Party, SecretBytes, Target, TokenHash};
use crate::model::attachment::{AttachmentState, Variant};
use crate::model::audit::AuditPage;
use crate::model::bot::{BotDesk, ResourcePage};
use crate::model::desk::SeatState;
use crate::model::directory::{DirectoryAnswer, DirectoryQuery};
use crate::model::email::Email;
use crate::model::reader::Reader;
use crate::model::resources::{Item, ItemKind};
use crate::model::webhook::WebhookState;
use crate::peer::feed::FeedPage;
use crate::peer::report::{ReportPage, ReportRequest};
use crate::peer::search::{SearchPage, SearchRequest};
use bincode::{Decode, Encode};

pub use crate::peer::hello::{Hello, HelloReply};
pub use crate::peer::push::{Push, Pushes};
pub use crate::peer::read::ConversationRead;
pub use crate::peer::refused::Refused;

/// The first bytes of every connection between nodes. They let a node reject a stray HTTP client immediately.
pub const MAGIC: [u8; 8] = *b"EVERDESK";
/// Longest handshake message, in bytes.
pub const HELLO_BYTES_MAX: usize = 32 << 10;
/// Longest frame on a link, in bytes. A larger length closes the link before anything is allocated.
pub const FRAME_BYTES_MAX: usize = 24 << 20;

/// A Raft log id.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub struct LogPoint {
    pub term: u64,
    pub index: u64,
}

/// A Raft vote.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub struct VoteRow {
    pub term: u64,
    pub replica: u64,
    pub committed: bool,
}

/// The sets of voters (two while the membership changes), and every member with its node.
#[derive(Debug, Clone, PartialEq, Eq, Default, Encode, Decode)]
pub struct MembershipRow {
    pub configs: Vec<Vec<u64>>,
    pub members: Vec<(u64, NodeId)>,
}

/// How far the log is applied. It is stored beside the state rows, and sent before a snapshot.
#[derive(Debug, Clone, PartialEq, Eq, Default, Encode, Decode)]
pub struct AppliedRow {
    pub applied: Option<LogPoint>,
    pub membership_at: Option<LogPoint>,
    pub membership: MembershipRow,
}

/// A Raft append without its entries. They follow as `(term, index, length, body)`, so that bodies are not copied.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct AppendHead {
    pub vote: VoteRow,
    pub prev: Option<LogPoint>,
    pub commit: Option<LogPoint>,
    pub entries: u32,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub enum AppendReply {
    Success,
    PartialSuccess(Option<LogPoint>),
    Conflict,
    HigherVote(VoteRow),
    /// The replica has stopped or is not on this node.
    Gone,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct VoteCall {
    pub vote: VoteRow,
    pub last: Option<LogPoint>,
    pub leadership_transfer: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct VoteReply {
    pub vote: VoteRow,
    pub granted: bool,
    pub last: Option<LogPoint>,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct TransferCall {
    pub from: VoteRow,
    pub to: u64,
    pub last: Option<LogPoint>,
}

/// Asks a voter whether it has also lost its link to the leader of `term`.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct LeaderLostCall {
    pub term: u64,
}

impl LeaderLostCall {
    /// A special value for `term` that changes the meaning of the reply: `lost` is then true if a quorum has just
    /// confirmed that the voter is the leader.
    /// Release 0.3.0 and earlier always answer `false`.
    pub const CONFIRM_LEADER: u64 = u64::MAX;
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct LeaderLostReply {
    pub lost: bool,
    pub last: Option<LogPoint>,
}

/// The messages before, between and after the chunks of a snapshot.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub enum SnapshotCall {
    Begin { vote: VoteRow, applied: AppliedRow },
    Chunk { number: u32, rows: Vec<u8> },
    End { vote: VoteRow, chunks: u32 },
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub enum SnapshotReply {
    Next,
    Installed { vote: VoteRow },
    HigherVote { vote: VoteRow },
    Failed { reason: String },
}

/// Selects a page of a session's history.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub enum Page {
    After(u64),
    Before(u64),
    Latest,
}

/// A call from any node to the leader of a data shard.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub enum ShardCall {
    /// Logs the command and answers once it is applied.
    Propose(Command),
    /// Subscribes the calling node to a session and returns the session's state.
    /// If a token is given, it must belong to the visitor.
    Attach {
        session: SessionId,
        token: Option<TokenHash>,
        after: Option<u64>,
    },
    Detach {
        session: SessionId,
    },
    /// Subscribes the calling node to an agent and marks the agent as online.
    /// If a token is given, it must belong to the agent.
    AttachAgent {
        agent: AgentId,
        token: Option<TokenHash>,
    },
    DetachAgent {
        agent: AgentId,
    },
    /// A linearizable page of at most `limit` events. If a site is given, the session must belong to it.
    History {
        session: SessionId,
        page: Page,
        limit: u32,
        site: Option<SiteId>,
    },
    /// Notifies subscribers that somebody is typing; nothing is logged.
    /// `draft`: the visitor's text so far, for agents only; may be empty.
    Typing {
        session: SessionId,
        party: Party,
        on: bool,
        draft: String,
    },
    /// The first conversations in a site's queue, in the order in which they are served; at most `limit`.
    Queue {
        site: SiteId,
        limit: u32,
    },
    /// The positions of these sessions in the queue of their site.
    QueuePositions {
        site: SiteId,
        sessions: Vec<SessionId>,
    },
    /// Whether a site is open.
    Hours {
        site: SiteId,
    },
    /// At most `limit` events of a site from the shard's feed, with numbers above `after`.
    /// All are committed; the newest may be missing.
    Feed {
        site: SiteId,
        after: u64,
        limit: u32,
    },
    /// How far the shard has delivered its events to a webhook.
    Webhook {
        webhook: WebhookId,
    },
    /// Checks whether the token belongs to the agent.
    AgentToken {
        agent: AgentId,
        token: TokenHash,
    },
    /// All resources of one kind that a site keeps.
    Resources {
        site: SiteId,
        kind: ItemKind,
    },
    /// At most `limit` entries of a site's audit chain with a seq above `after`, including everything acknowledged
    /// before the call.
    Audit {
        site: SiteId,
        after: u64,
        limit: u32,
    },
    /// The state of a finished attachment. If a token is given, it must belong to the visitor.
    Attachment {
        session: SessionId,
        attachment: AttachmentId,
        token: Option<TokenHash>,
    },
    /// One chunk of a finished attachment.
    AttachmentChunk {
        session: SessionId,
        attachment: AttachmentId,
        variant: Variant,
        number: u32,
    },
    /// Searches the messages of the shard's sessions. All results are committed; the newest messages may be missing.
    Search(Box<SearchRequest>),
    /// Aggregated report statistics, including everything acknowledged before the call.
    Report(Box<ReportRequest>),
    /// A site's e-mails in the shard that are pending or undeliverable; at most `limit`.
    Emails {
        site: SiteId,
        limit: u32,
    },
    /// Like `Report`, in 15-minute intervals. Since version 3.
    ReportByQuarterHour(Box<ReportRequest>),
    /// A page of the resources of one kind, for kinds that are too large for `Resources`. Since version 4.
    ResourcePage {
        site: SiteId,
        kind: ItemKind,
        from: u128,
    },
    /// The part of a site's desk state that bots need. Since version 4.
    BotDesk {
        site: SiteId,
    },
    /// Like `Resources`, but omits the resources that belong to other agents. Since version 5.
    ResourcesFor {
        site: SiteId,
        kind: ItemKind,
        agent: Option<AgentId>,
    },
    /// Reads a site's directory, in the shard of its desk. Since version 5.
    Directory {
        site: SiteId,
        query: DirectoryQuery,
    },
    /// Replaces the calls that `ConversationRead` names, and returns only what the reader may see. Since version 7.
    Read(Box<(Reader, ConversationRead)>),
}

impl ShardCall {
    /// The actor that orders such calls at the shard's leader, or `None` if the call needs no order.
    pub fn actor(&self) -> Option<Target> {
        match self {
            ShardCall::Propose(command) => command.target().filter(|target| matches!(target, Target::Session(_))),
            ShardCall::Attach { session, .. }
            | ShardCall::Detach { session }
            | ShardCall::History { session, .. }
            | ShardCall::Typing { session, .. } => Some(Target::Session(*session)),
            ShardCall::AttachAgent { agent, .. } | ShardCall::DetachAgent { agent } => Some(Target::Agent(*agent)),
            ShardCall::Read(read) => match read.1 {
                ConversationRead::Attach { session, .. } | ConversationRead::History { session, .. } => {
                    Some(Target::Session(session))
                }
                _ => None,
            },
            _ => None,
        }
    }
}

/// A conversation that waits for an agent.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct Waiting {
    pub session: SessionId,
    pub conversation: u64,
    /// 0: the conversation waits for any agent.
    pub team: TeamId,
    pub priority: u8,
    /// When it joined the queue, in milliseconds since 1970.
    pub since_ms: u64,
}

/// The position of a conversation in the queue.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub struct QueuedPosition {
    pub session: SessionId,
    /// The position in the team's queue, from 1. 0 means that the conversation is offered to an agent.
    pub position: u64,
    /// Estimated from the pace at which the team has taken conversations. `None` if not known yet.
    pub wait_ms: Option<u64>,
    /// When the site opens, in milliseconds since 1970, or 0 if unknown. `None` if it is open now.
    pub opens_ms: Option<u64>,
}

/// The state of a session, as a node gets it when it subscribes.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct SessionState {
    pub site: SiteId,
    pub visitor: VisitorId,
    pub head: u64,
    /// The first event of the open conversation, where its agent's subscription begins; `head + 1` if none is open.
    pub open_from: u64,
    pub agent: Option<AgentId>,
    /// The number of the open conversation, or of the last one, or 0 if there was none.
    pub conversation: u64,
    /// How often the open conversation went to another agent or back to the desk.
    pub part: u64,
    /// (received, read) of the visitor and of the agents.
    pub visitor_cursor: (u64, u64),
    pub agent_cursor: (u64, u64),
    /// True when the visitor's identity is verified.
    pub is_identified: bool,
    /// The visitor's valid tokens.
    pub tokens: Vec<TokenHash>,
    /// The first events that the caller does not have yet, oldest first. `History` returns the rest.
    pub events: Vec<Event>,
}

/// The leader's answer to a [`ShardCall`].
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub enum ShardReply {
    /// The message was stored with this seq. `dup`: this request repeats one that was already stored.
    Sent {
        seq: u64,
        ts_ms: u64,
        dup: bool,
    },
    /// The call succeeded, and there is nothing to return.
    Done,
    Attached(SessionState),
    AgentAttached(AgentState),
    History {
        events: Vec<Event>,
        head: u64,
    },
    /// The rules do not allow the request. A retry gets the same answer.
    Refused(Refused),
    /// This replica does not lead the shard. `hint` is the probable leader.
    NotLeader {
        hint: Option<NodeId>,
    },
    /// Too many calls are in progress. Nothing was logged.
    Overloaded {
        retry_after_ms: u32,
    },
    /// The outcome is not known: repeat the same call.
    Unknown,
    /// The party's current cursor.
    Cursor {
        received: u64,
        read: u64,
    },
    Queue {
        waiting: Vec<Waiting>,
        /// The length of the whole queue.
        total: u64,
    },
    /// The positions of the sessions that wait or are offered, in the order of the call.
    QueuePositions(Vec<QueuedPosition>),
    /// When the site opens, in milliseconds since 1970, or 0 if unknown. `None` if it is open now.
    Hours {
        closed: Option<u64>,
    },
    Feed(FeedPage),
    /// `state` is `None` if this shard has not begun to deliver to the webhook. `head` is the feed's newest position.
    Webhook {
        state: Option<WebhookState>,
        head: u64,
    },
    /// Ascending by name.
    Resources(Vec<Item>),
    /// The act has this seq in its audit chain.
    Audited {
        seq: u64,
    },
    Audit(AuditPage),
    Attachment(Box<AttachmentState>),
    AttachmentChunk(SecretBytes),
    SearchResults(SearchPage),
    Report(ReportPage),
    /// `total` counts all of the site's pending and undeliverable e-mails in the shard.
    Emails {
        emails: Vec<Email>,
        total: u64,
    },
    ResourcePage(ResourcePage),
    BotDesk(BotDesk),
    /// Replaces `Sent` when a message filter changed the message. `text` is the stored text. Version 4.
    Rewritten {
        seq: u64,
        ts_ms: u64,
        dup: bool,
        text: String,
    },
    Directory(DirectoryAnswer),
}

impl ShardReply {
    /// Turns `Rewritten` into `Sent`, for callers that do not show the text that they sent.
    pub fn without_text(self) -> ShardReply {
        match self {
            ShardReply::Rewritten { seq, ts_ms, dup, .. } => ShardReply::Sent { seq, ts_ms, dup },
            other => other,
        }
    }
}

/// The state of an agent.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct AgentState {
    pub site: SiteId,
    pub name: String,
    /// Increases with every change to the fields below.
    pub version: u64,
    /// Session and conversation, ascending by session.
    pub open: Vec<(SessionId, u64)>,
    /// Session, number of the offer, and when it ends in milliseconds since 1970; ascending by session.
    pub offers: Vec<(SessionId, u64, u64)>,
    /// The state that the agent chose; never `Offline`.
    pub state: SeatState,
    /// Session and seq of notes that mention the agent, oldest first.
    pub mentions: Vec<(SessionId, u64)>,
}

/// A call about the meta group, to its leader.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub enum MetaCall {
    Propose(crate::log::command::MetaCommand),
    /// Returns the current log index, confirmed by a quorum.
    /// A replica that has applied it has seen everything acknowledged before the call.
    Barrier,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub enum MetaReply {
    Done,
    Node { node: NodeId, shards: u32 },
    Replica { replica: ReplicaId },
    Site { site: SiteId },
    Agent { agent: AgentId },
    Refused { reason: String },
    NotLeader { hint: Option<NodeId> },
    Unknown,
    At { index: u64 },
    Idempotency(IdempotencyState),
    Webhook { webhook: WebhookId, is_new: bool },
}

crate::frozen!(
    Hello = 40,
    HelloReply = 41,
    VoteRow = 42,
    MembershipRow = 43,
    AppliedRow = 44,
    AppendHead = 45,
    AppendReply = 46,
    VoteCall = 47,
    VoteReply = 48,
    TransferCall = 49,
    LeaderLostCall = 50,
    LeaderLostReply = 51,
    SnapshotCall = 52,
    SnapshotReply = 53,
    ShardCall = 54,
    ShardReply = 55,
    Pushes = 56,
    MetaCall = 57,
    MetaReply = 58,
    LogPoint = 59,
);
