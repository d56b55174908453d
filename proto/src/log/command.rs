//! The commands that a data shard logs. The commands of the meta group are in `meta`.
//! Invariant: these types are stored, so new enum variants are added only at the end, and structs never change.

use crate::ids::{AgentId, AttachmentId, BotId, SessionId, ShardId, SiteId, TeamId, VisitorId, WebhookId};
use crate::model::action::{Act, Prompt};
use crate::model::agent::AgentChange;
use crate::model::archive::ArchiveChange;
use crate::model::attachment::{Attachment, Variant};
use crate::model::audit::AuditAction;
use crate::model::automation::RuleRun;
use crate::model::bot::{BotAnswer, BotCandidate, HandoffReason};
use crate::model::channel::ChannelChange;
use crate::model::customer::CustomerChange;
use crate::model::desk::{About, SeatRules, SeatState, SiteRules, TeamRules, needs_conditions};
use crate::model::dialog::DialogRecord;
use crate::model::directory::DirectoryChange;
use crate::model::email::EmailChange;
use crate::model::end_to_end::EncryptedContent;
use crate::model::experiment::ExperimentStep;
use crate::model::expiry::ExpiryKind;
use crate::model::identity::SignedIdentity;
use crate::model::import::ImportChange;
use crate::model::notice::Notice;
use crate::model::outbox::OutboxChange;
use crate::model::ownership::OwnershipChange;
use crate::model::resources::ItemKind;
use crate::model::sla::{SiteSla, SlaSchedule};
use crate::model::thread::{EmailSend, ThreadChange};
use crate::model::ticket::TicketChange;
use crate::model::webhook::WebhookChange;
use crate::text::Text;
use crate::version::{Feature, SERVED_MIN};
use bincode::{Decode, Encode};

pub use crate::log::event::{Event, EventBody};
pub use crate::log::mail::{CopiedDetails, DetailName, ErasedDetails, Mail, MergedData};
pub use crate::log::meta::{
    AccountChange, AgentRole, ChangedBy, ConfigChange, IdempotencyState, IdempotentResponse, IdentityMode, MetaBatch,
    MetaCommand, NodeAddress, NodeState, Role, SiteChange,
};
pub use crate::placement::Target;

/// SHA-256 of a token. Tokens themselves are never stored.
pub type TokenHash = [u8; 32];

/// Bytes that `Debug` hides, so that they never show up in logs.
#[derive(Clone, PartialEq, Eq, Encode, Decode)]
pub struct SecretBytes(pub Vec<u8>);

impl std::fmt::Debug for SecretBytes {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("***")
    }
}

/// One Raft entry of a data shard: all commands that arrived while the previous entries were in flight.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct Batch {
    /// The leader's clock when it proposed the batch, in milliseconds since 1970.
    /// Applying it never moves time backward.
    pub now_ms: u64,
    pub commands: Vec<Command>,
}

/// The author of a message or another action in a session.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Encode, Decode)]
pub enum Party {
    Visitor,
    Agent(AgentId),
    System,
    /// Version 4. In a bot's events, the `device` field holds the bot's name at the time of the event.
    Bot(BotId),
}

/// A command that a data shard's replicas apply.
/// A command that names a session is proposed only to the shard of that session.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub enum Command {
    /// Creates the session of a new visitor. Idempotent for the same token hash.
    OpenSession { session: SessionId, site: SiteId, visitor: VisitorId, token: TokenHash },
    /// Sends a message. `n` counts the device's sends in this session from 1; with 0 the send has no number, and `cid`
    /// identifies a retry.
    /// `reply_to`: the seq of the message that this one replies to.
    /// `attachments`: finished uploads of the sender that are not attached to a message yet.
    Send {
        session: SessionId,
        from: Party,
        device: Text,
        n: u64,
        cid: Text,
        text: Text,
        reply_to: Option<u64>,
        attachments: Vec<AttachmentId>,
    },
    /// Sets how far a party has received and read the session. A cursor never moves backward.
    Cursor { session: SessionId, party: Party, received: u64, read: u64 },
    /// Closes the open conversation. Idempotent.
    Close { session: SessionId, by: Party },
    /// Logs an agent in: creates the agent's row if there is none, and adds the token.
    AgentLogin { agent: AgentId, site: SiteId, name: String, token: TokenHash },
    /// Sets whether the agent has an open socket.
    AgentPresence { agent: AgentId, online: bool },
    /// Delivers a mail, which is a message between shards, from the outbox of shard `from`.
    /// `seq` numbers the mails for each pair of shards, starting at 1.
    DeliverMail { from: ShardId, seq: u64, message: Mail },
    /// Deletes the mails up to `upto` from the outbox, because shard `to` has applied them.
    OutboxAcked { to: ShardId, upto: u64 },
    /// Activates a format version for this shard. The version never decreases.
    SetShardVersion { version: u16 },
    /// An operator assigns the open conversation to this agent of the same site, whoever had it before. Idempotent.
    Reassign { session: SessionId, agent: AgentId },
    /// Like `Close`, but only for the conversation that is open after event `seen`: a late or repeated command never
    /// closes a newer one.
    /// `reason`: the agent's reason for closing; may be empty.
    CloseIfUnchanged { session: SessionId, by: Party, seen: u64, reason: String },
    /// Like `Reassign`, but refused if the conversation has changed after event `seen`.
    ReassignIfUnchanged { session: SessionId, agent: AgentId, seen: u64 },
    /// Sets the rules of a team.
    /// `None` removes the team: then all agents serve its waiting conversations, and routes to it are skipped.
    PutTeam { site: SiteId, team: TeamId, rules: Option<TeamRules> },
    /// Sets an agent's routing settings (their seat): capacity, teams and skills.
    PutSeat { site: SiteId, agent: AgentId, rules: SeatRules },
    /// Sets the site's routing rules.
    PutSite { site: SiteId, rules: SiteRules },
    /// The agent accepts the offer with this number. Each new offer of the same conversation has a new number.
    /// Idempotent.
    Accept { site: SiteId, agent: AgentId, session: SessionId, offer: u64 },
    /// The agent declines an offer. Idempotent.
    Decline { site: SiteId, agent: AgentId, session: SessionId, offer: u64 },
    /// The agent takes a waiting conversation from the queue. Idempotent.
    Take { site: SiteId, agent: AgentId, session: SessionId, conversation: u64 },
    /// Sets the state that the agent chose, such as busy or away.
    /// `AgentPresence` separately reports whether the agent has a socket.
    AgentState { agent: AgentId, state: SeatState },
    /// Processes every timer that is due at the batch's time. The leader proposes it when a timer expires.
    Tick,
    /// Replaces the information about the visitor. Routes use it, and agents see it.
    SetVisitorInfo { session: SessionId, about: About },
    /// Returns the open conversation to the queue, for `team` or, without one, for the team that it had before.
    /// Refused if the conversation has changed after event `seen`.
    Release { session: SessionId, by: Party, seen: u64, team: Option<TeamId> },
    /// The agent transfers their conversation to another agent of the site who has free capacity. Idempotent.
    /// `part`: the session's count of transfers that the agent last saw.
    Transfer { site: SiteId, agent: AgentId, session: SessionId, conversation: u64, part: u64, to: AgentId },
    /// Like `Send`, for other actions such as notes and reactions. They share the device's counter `n` with messages.
    /// `site`: the site of the agent who acts.
    Act { session: SessionId, site: Option<SiteId>, from: Party, device: Text, n: u64, cid: Text, act: Act },
    /// Sets whether the site is open, by the leader's calendar. `closed` is `None` while it is open.
    /// Otherwise it is the next opening time in milliseconds since 1970, or 0 if that is unknown.
    SetOpenState { site: SiteId, closed: Option<u64> },
    /// Removes a mention from the agent's list. Idempotent.
    DismissMention { agent: AgentId, session: SessionId, seq: u64 },
    /// Changes a webhook's delivery state in the shard that this command is proposed to.
    Webhook { webhook: WebhookId, change: WebhookChange },
    /// Stores one of the site's resources; `None` deletes it. Idempotent.
    PutResource { site: SiteId, kind: ItemKind, name: String, text: Option<String> },
    /// Blocks the visitor until `until_ms`, in milliseconds since 1970: everything that they send is refused.
    /// `None` unblocks them. Idempotent.
    Block { session: SessionId, until_ms: Option<u64> },
    /// Records a send that a blocklist or a message filter rejected.
    /// The send uses up its number, and every retry gets the same refusal.
    RejectSend { session: SessionId, from: Party, device: Text, n: u64, cid: Text },
    /// Erases the contents of all events up to `upto`; their seqs stay.
    /// `forget`: also erases all data about the visitor. Refused while a conversation is open. Idempotent.
    Erase { session: SessionId, upto: u64, forget: bool },
    /// Like `OpenSession`, for a visitor whose identity is verified.
    /// A proof opens the session once; a retry is accepted for a short time, or with the same token.
    /// `until_ms`: when the proof expires, in milliseconds since 1970.
    Identify { session: SessionId, site: SiteId, visitor: VisitorId, token: TokenHash, proof: TokenHash, until_ms: u64 },
    /// Revokes the visitor's token. Idempotent.
    Logout { session: SessionId, token: TokenHash },
    /// Merges this anonymous session into `into` after the visitor with this token verified their identity.
    Merge { session: SessionId, token: TokenHash, into: SessionId },
    /// Appends an action to the site's audit log. Site 0 stands for the operators' log.
    /// A recent duplicate is recognized by the action's ID and ignored.
    Audit { site: SiteId, act: Box<AuditAction> },
    /// Stores one chunk of an uploaded file. The first chunk that arrives begins the upload. Idempotent.
    AttachmentChunk {
        session: SessionId,
        attachment: AttachmentId,
        by: Party,
        variant: Variant,
        number: u32,
        bytes: SecretBytes,
    },
    /// The upload is complete: from now on the file can be attached to a message.
    /// `source` is the hash of the uploaded bytes, `sha256` that of the stored ones. Idempotent.
    AttachmentDone { session: SessionId, by: Party, attachment: Attachment, source: TokenHash, sha256: TokenHash },
    /// Sends a trigger's message, unless it may not be repeated yet or somebody is talking with the visitor.
    /// Idempotent: see `RepeatPolicy`.
    Prompt { session: SessionId, site: SiteId, prompt: Box<Prompt> },
    /// Records a step in moving a session's old events to the archive, or in removing them from it.
    Archive { session: SessionId, change: Box<ArchiveChange> },
    /// Changes a shard's pending emails.
    Email { change: EmailChange },
    /// Like `PutSite`, but only if the current rules have the hash `before`: see `chat::rules_hash`.
    PutSiteIfUnchanged { site: SiteId, rules: Box<SiteRules>, before: u64 },
    /// Revokes every token of the visitor, which logs them out on all open pages. Idempotent.
    EndVisitorLogins { session: SessionId },
    /// Changes an agent's logins, or whether the agent can be assigned conversations.
    Agent { agent: AgentId, change: Box<AgentChange> },
    /// A visitor's `Send`. If it opens a conversation, the first of `bots` that matches takes it.
    SendOpening {
        session: SessionId,
        device: Text,
        n: u64,
        cid: Text,
        text: Text,
        reply_to: Option<u64>,
        attachments: Vec<AttachmentId>,
        bots: Box<[BotCandidate]>,
    },
    /// Answers the visitor's messages up to `question_seq` of the answer's record.
    /// Refused unless this bot has the conversation. Idempotent.
    BotAnswer { session: SessionId, bot: BotId, answer: Box<BotAnswer> },
    /// Moves a conversation from its bot to the queue, if it began at event `seen` or before. Idempotent.
    Handoff { session: SessionId, seen: u64, reason: HandoffReason },
    /// Several `PutResource`s. Processing stops at the first refusal. Idempotent.
    PutResources { site: SiteId, kind: ItemKind, items: Vec<(String, Option<String>)> },
    /// Adds to today's token count of an LLM connector. A retry counts twice, so usage may be overcounted but never
    /// undercounted.
    CountTokens { site: SiteId, connector: String, tokens: u64 },
    /// Sets or removes a site's SLA in the shard that this command is proposed to. Idempotent.
    SetSla { site: SiteId, schedule: Option<Box<SlaSchedule>> },
    /// Records that the visitor left while waiting in the queue, or that they have returned. Idempotent.
    VisitorLeft { session: SessionId, has_left: bool },
    /// Like `Act` with an `Act::Note`, for a note with files.
    NoteWithFiles {
        session: SessionId,
        site: SiteId,
        from: Party,
        device: Text,
        cid: Text,
        text: String,
        mentions: Vec<AgentId>,
        attachments: Vec<AttachmentId>,
    },
    /// Changes a customer of the site. Idempotent.
    Customer { session: SessionId, site: SiteId, change: Box<CustomerChange> },
    /// Changes the link between a session and the channel account with this name. Idempotent.
    Channel { session: SessionId, site: SiteId, account: String, change: Box<ChannelChange> },
    /// Records a visitor's step in the site's experiments.
    Experiment { session: SessionId, step: Box<ExperimentStep> },
    /// Like `Send`, for an end-to-end encrypted message or note. `site`: the sender's site.
    SendEncrypted {
        session: SessionId,
        site: SiteId,
        from: Party,
        device: Text,
        n: u64,
        cid: Text,
        content: Box<EncryptedContent>,
    },
    /// Like `RejectSend`, for plain text where encryption is required. The text stays out of the log.
    RejectPlainText { session: SessionId, from: Party, device: Text, n: u64, cid: Text },
    /// Like `Audit`, for an entry that has waited in the meta group since `at_ms`. Version 5.
    QueuedAudit { site: SiteId, act: Box<AuditAction>, at_ms: u64 },
    /// Adds a system note with a fixed text, even to an encrypted conversation. Version 5.
    Notice { session: SessionId, site: SiteId, device: Text, cid: Text, notice: Notice },
    /// Stores the signed identity of the visitor who got this token through `Identify`. Idempotent. Version 5.
    SetIdentity { session: SessionId, token: TokenHash, identity: Box<SignedIdentity> },
    /// Records that the session was used at `at_ms`, in milliseconds since 1970. Idempotent. Version 5.
    RecordUse { session: SessionId, at_ms: u64 },
    /// Erases one kind of data. Refused if the session was active at `before_ms` or later. Version 5.
    Expire { session: SessionId, kind: ExpiryKind, before_ms: u64 },
    /// Changes a site's directory of customers and emails. Idempotent. Version 5.
    Directory { site: SiteId, change: Box<DirectoryChange> },
    /// Makes these sessions send their identifiers to the site's directory.
    /// `next`: the session after which the scan continues, or `None` if it is complete. Idempotent. Version 5.
    ReportIdentifiers { sessions: Vec<SessionId>, next: Option<SessionId> },
    /// Sets the priority, status or unread flag of the session's open or last conversation. Refused unless `open` is
    /// the number of the open conversation, or `None` while there is none. Idempotent. Version 5.
    Ticket { session: SessionId, site: SiteId, by: Party, open: Option<u64>, change: TicketChange },
    /// Like `SetSla`, with targets per channel. Version 5.
    SetSiteSla { site: SiteId, sla: Box<SiteSla> },
    /// Like `BotAnswer`, with the state of the dialog. Version 5.
    BotTurn { session: SessionId, bot: BotId, answer: Box<BotAnswer>, dialog: Box<DialogRecord> },
    /// Stores resources, each with the XXH3-64 hash of the text that it replaces, or `None` if it is new. If any has
    /// changed since, none is stored. Idempotent. Version 5.
    ReplaceResources { site: SiteId, kind: ItemKind, items: Vec<(String, Option<u64>, String)> },
    /// Appends the messages of an email and its headers to a session that is linked to a mailbox. Version 5.
    SendEmail { session: SessionId, site: SiteId, email: Box<EmailSend> },
    /// Changes an email thread or a sender's session. Idempotent. Version 5.
    Thread { session: SessionId, site: SiteId, change: Box<ThreadChange> },
    /// Runs the actions of an automation rule, at most once for each value of `RuleRun::anchor`.
    /// Refused if the conversation has changed. Version 5.
    RunRule { session: SessionId, site: SiteId, run: Box<RuleRun> },
    /// Stores a customer or a part of a conversation from another system. Nobody is notified. Idempotent. Version 5.
    Import { session: SessionId, site: SiteId, change: Box<ImportChange> },
    /// Deletes some of an audit chain's oldest entries, up to the seq `upto`. Repeat it until it is done. Version 5.
    PruneAudit { site: SiteId, upto: u64 },
    /// Changes how a site's agents keep their tickets. Idempotent. Version 6.
    Ownership { site: SiteId, change: OwnershipChange },
    /// Merges an email thread into the thread `into`. Refused if someone has written to it after event `seen`.
    /// Idempotent. Version 6.
    MergeTicket { session: SessionId, site: SiteId, by: Party, into: SessionId, seen: u64 },
    /// Makes two conversations list each other as linked. Idempotent. Version 6.
    LinkTicket { session: SessionId, site: SiteId, other: SessionId },
    /// Records that the visitor of a live chat is gone, which makes it a ticket, or that they have returned.
    /// Idempotent. Version 6.
    LeftChat { session: SessionId, has_left: bool },
    /// Like `CloseIfUnchanged`, but refused if someone outside has written after event `read`. Version 6.
    CloseIfRead { session: SessionId, by: Party, seen: u64, read: u64, reason: String },
    /// Like `PutTeam`, but only if the team's rules are `before`, which is `None` for a new team.
    /// Idempotent. Version 7.
    PutTeamIfUnchanged { site: SiteId, team: TeamId, rules: Box<TeamRules>, before: Option<Box<TeamRules>> },
    /// Like `PutSeat`, but only if the seat's rules are `before`, which is `None` for a new seat.
    /// Idempotent. Version 7.
    PutSeatIfUnchanged { site: SiteId, agent: AgentId, rules: Box<SeatRules>, before: Option<Box<SeatRules>> },
    /// Changes the emails that wait in a session. Idempotent. Version 7.
    Outbox { session: SessionId, site: SiteId, change: Box<OutboxChange> },
    /// Lists the sites whose offline messages a shard queues as emails. Idempotent. Version 7.
    SetOfflineSites { sites: Vec<SiteId> },
    /// Stores whether the address with this hash has unsubscribed from the site's emails. Idempotent. Version 7.
    SetSubscription { site: SiteId, address: u128, is_unsubscribed: bool },
    /// Removes the changed values from some entries of an erased site's audit chain, and hashes them again. Repeat it
    /// from `after` 0 with each returned seq, until that no longer grows. Idempotent. Version 7.
    EraseAuditValues { site: SiteId, after: u64 },
    /// Adds to a counter in a session's row: an example of what the next release might bring.
    #[cfg(feature = "next")]
    Tally { session: SessionId },
}

crate::frozen!(Batch = 1, Event = 2, Mail = 4,);

impl Command {
    /// The first served version with this command. It may be logged once that version is active for the shard.
    pub fn version(&self) -> u16 {
        match self {
            #[cfg(feature = "next")]
            Command::Tally { .. } => crate::version::VERSION_MAX,
            Command::Thread { change, .. } if change.needs_open_threads() => Feature::OpenThreads.since(),
            Command::Outbox { .. } | Command::SetOfflineSites { .. } | Command::SetSubscription { .. } => {
                Feature::Outbox.since()
            }
            Command::Customer { change, .. } if matches!(**change, CustomerChange::EraseParticipant { .. }) => {
                Feature::ParticipantEmails.since()
            }
            Command::Handoff { reason: HandoffReason::NeedsAgent, .. } => Feature::OpenThreads.since(),
            Command::EraseAuditValues { .. } => Feature::AuditTexts.since(),
            Command::PutResource { kind, .. }
            | Command::PutResources { kind, .. }
            | Command::ReplaceResources { kind, .. } => kind.version(),
            Command::Customer { change, .. } if change.needs_claims() => Feature::Claims.since(),
            Command::PutSite { rules, .. } if rules.needs_conditions() => Feature::Conditions.since(),
            Command::PutSiteIfUnchanged { rules, .. } if rules.needs_conditions() => Feature::Conditions.since(),
            Command::SendOpening { bots, .. } if bots.iter().any(|bot| needs_conditions(&bot.when)) => {
                Feature::Conditions.since()
            }
            Command::Experiment { step, .. } if step.needs_conditions() => Feature::Conditions.since(),
            Command::OpenSession { .. }
            | Command::Send { .. }
            | Command::Cursor { .. }
            | Command::Close { .. }
            | Command::AgentLogin { .. }
            | Command::AgentPresence { .. }
            | Command::DeliverMail { .. }
            | Command::OutboxAcked { .. }
            | Command::SetShardVersion { .. }
            | Command::Reassign { .. }
            | Command::CloseIfUnchanged { .. }
            | Command::ReassignIfUnchanged { .. }
            | Command::PutTeam { .. }
            | Command::PutSeat { .. }
            | Command::PutSite { .. }
            | Command::Accept { .. }
            | Command::Decline { .. }
            | Command::Take { .. }
            | Command::AgentState { .. }
            | Command::Tick
            | Command::SetVisitorInfo { .. }
            | Command::Release { .. }
            | Command::Transfer { .. }
            | Command::Act { .. }
            | Command::SetOpenState { .. }
            | Command::DismissMention { .. }
            | Command::Webhook { .. }
            | Command::Block { .. }
            | Command::RejectSend { .. }
            | Command::Erase { .. }
            | Command::Identify { .. }
            | Command::Logout { .. }
            | Command::Merge { .. }
            | Command::Audit { .. }
            | Command::AttachmentChunk { .. }
            | Command::AttachmentDone { .. }
            | Command::Prompt { .. }
            | Command::Archive { .. }
            | Command::Email { .. }
            | Command::PutSiteIfUnchanged { .. }
            | Command::EndVisitorLogins { .. }
            | Command::Agent { .. }
            | Command::SendOpening { .. }
            | Command::BotAnswer { .. }
            | Command::Handoff { .. }
            | Command::CountTokens { .. }
            | Command::SetSla { .. }
            | Command::VisitorLeft { .. }
            | Command::NoteWithFiles { .. }
            | Command::Customer { .. }
            | Command::Channel { .. }
            | Command::Experiment { .. }
            | Command::SendEncrypted { .. }
            | Command::RejectPlainText { .. }
            | Command::QueuedAudit { .. }
            | Command::Notice { .. }
            | Command::SetIdentity { .. }
            | Command::RecordUse { .. }
            | Command::Expire { .. }
            | Command::Directory { .. }
            | Command::ReportIdentifiers { .. }
            | Command::Ticket { .. }
            | Command::SetSiteSla { .. }
            | Command::BotTurn { .. }
            | Command::SendEmail { .. }
            | Command::Thread { .. }
            | Command::RunRule { .. }
            | Command::Import { .. }
            | Command::PruneAudit { .. }
            | Command::Ownership { .. }
            | Command::MergeTicket { .. }
            | Command::LinkTicket { .. }
            | Command::LeftChat { .. }
            | Command::CloseIfRead { .. } => SERVED_MIN,
            Command::PutTeamIfUnchanged { .. } | Command::PutSeatIfUnchanged { .. } => {
                Feature::ConditionalUpdates.since()
            }
        }
    }

    /// The session, agent or site whose shard must apply this command, or `None` if the command does not name one.
    pub fn target(&self) -> Option<Target> {
        match self {
            Command::OpenSession { session, .. }
            | Command::Send { session, .. }
            | Command::Act { session, .. }
            | Command::Cursor { session, .. }
            | Command::Close { session, .. }
            | Command::Reassign { session, .. }
            | Command::CloseIfUnchanged { session, .. }
            | Command::CloseIfRead { session, .. }
            | Command::ReassignIfUnchanged { session, .. }
            | Command::SetVisitorInfo { session, .. }
            | Command::Release { session, .. }
            | Command::Block { session, .. }
            | Command::RejectSend { session, .. }
            | Command::Erase { session, .. }
            | Command::Archive { session, .. }
            | Command::Identify { session, .. }
            | Command::SetIdentity { session, .. }
            | Command::RecordUse { session, .. }
            | Command::Expire { session, .. }
            | Command::Logout { session, .. }
            | Command::EndVisitorLogins { session }
            | Command::Merge { session, .. }
            | Command::Prompt { session, .. }
            | Command::SendOpening { session, .. }
            | Command::BotAnswer { session, .. }
            | Command::BotTurn { session, .. }
            | Command::Handoff { session, .. }
            | Command::VisitorLeft { session, .. }
            | Command::LeftChat { session, .. }
            | Command::MergeTicket { session, .. }
            | Command::LinkTicket { session, .. }
            | Command::Outbox { session, .. }
            | Command::Ticket { session, .. }
            | Command::RunRule { session, .. }
            | Command::NoteWithFiles { session, .. }
            | Command::Customer { session, .. }
            | Command::Channel { session, .. }
            | Command::SendEmail { session, .. }
            | Command::Thread { session, .. }
            | Command::Import { session, .. }
            | Command::Experiment { session, .. }
            | Command::SendEncrypted { session, .. }
            | Command::RejectPlainText { session, .. }
            | Command::Notice { session, .. }
            | Command::AttachmentChunk { session, .. }
            | Command::AttachmentDone { session, .. } => Some(Target::Session(*session)),
            Command::AgentLogin { agent, .. }
            | Command::AgentPresence { agent, .. }
            | Command::AgentState { agent, .. }
            | Command::Agent { agent, .. }
            | Command::DismissMention { agent, .. } => Some(Target::Agent(*agent)),
            Command::PutTeam { site, .. }
            | Command::PutSeat { site, .. }
            | Command::PutTeamIfUnchanged { site, .. }
            | Command::PutSeatIfUnchanged { site, .. }
            | Command::SetSubscription { site, .. }
            | Command::Ownership { site, .. }
            | Command::PutSite { site, .. }
            | Command::PutSiteIfUnchanged { site, .. }
            | Command::SetOpenState { site, .. }
            | Command::PutResource { site, .. }
            | Command::PutResources { site, .. }
            | Command::ReplaceResources { site, .. }
            | Command::CountTokens { site, .. }
            | Command::Audit { site, .. }
            | Command::Directory { site, .. }
            | Command::QueuedAudit { site, .. }
            | Command::PruneAudit { site, .. }
            | Command::EraseAuditValues { site, .. }
            | Command::Accept { site, .. }
            | Command::Decline { site, .. }
            | Command::Take { site, .. }
            | Command::Transfer { site, .. } => Some(Target::Desk(*site)),
            Command::DeliverMail { message, .. } => Some(message.target()),
            Command::OutboxAcked { .. } | Command::SetShardVersion { .. } | Command::Tick | Command::Webhook { .. } => {
                None
            }
            Command::SetSla { .. } | Command::ReportIdentifiers { .. } | Command::SetSiteSla { .. } => None,
            Command::SetOfflineSites { .. } => None,
            Command::Email { change } => change.session().map(Target::Session),
            #[cfg(feature = "next")]
            Command::Tally { session } => Some(Target::Session(*session)),
        }
    }
}

/// Appends the bytes of one command, for [`join_commands`].
pub fn encode_command(command: &Command, out: &mut Vec<u8>) {
    crate::codec::encode_bare_into(command, out);
}

/// Builds an encoded [`Batch`] from `count` commands that are already encoded.
pub fn join_commands(now_ms: u64, count: usize, commands: &[u8]) -> Vec<u8> {
    let mut out = Vec::with_capacity(commands.len() + 24);
    crate::codec::encode_bare_into(&(<Batch as crate::codec::Frozen>::TAG, now_ms, count as u64), &mut out);
    out.extend_from_slice(commands);
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn joined_commands_are_a_batch() {
        let commands = vec![
            Command::Close { session: SessionId(7), by: Party::Visitor },
            Command::OutboxAcked { to: ShardId(3), upto: 90_000 },
        ];
        let mut bytes = Vec::new();
        commands.iter().for_each(|command| encode_command(command, &mut bytes));
        let joined = join_commands(1_763_700_000_000, commands.len(), &bytes);
        let batch = Batch { now_ms: 1_763_700_000_000, commands };
        assert_eq!(joined, crate::codec::encode(&batch));
        assert_eq!(crate::codec::decode(&joined), Ok(batch));
    }

    #[test]
    fn actors_spread_over_all_shards() {
        let mut seen = std::collections::BTreeMap::new();
        for n in 0..6000u64 {
            *seen.entry(Target::Agent(AgentId(n)).shard(6)).or_insert(0) += 1;
        }
        assert_eq!(seen.len(), 6);
        assert!(seen.values().all(|count| (800..1200).contains(count)), "{seen:?}");
    }
}
