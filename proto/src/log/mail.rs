//! The durable messages between the actors of data shards.
//! Invariant: enums grow only at their end, structs never change.

use crate::ids::{AgentId, SessionId, SiteId, TeamId};
use crate::model::claim::ClaimsReport;
use crate::model::desk::{About, RoutingRequest, SeatState};
use crate::model::directory::Identifiers;
use crate::model::ownership::{Load, OwnerRequest};
use crate::model::ticket_move::{AddressChange, Continuation, TicketMessage};
use crate::placement::Target;
use bincode::{Decode, Encode};

/// A durable message from an actor of one shard to an actor of another.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub enum Mail {
    /// Session to desk: find an agent for this conversation.
    RequestAssignment { site: SiteId, session: SessionId, conversation: u64, request: Box<RoutingRequest> },
    /// Session to desk: the conversation was closed. `agent`: the agent whose capacity is freed.
    ConversationClosed { site: SiteId, session: SessionId, conversation: u64, agent: Option<AgentId> },
    /// Agent to desk: the agent's state has changed.
    AgentState { site: SiteId, agent: AgentId, state: SeatState },
    /// Desk to session: assign this agent, if the conversation's `part` is unchanged. `part` increases each time that
    /// the conversation goes to another agent or back to the desk.
    /// `turn` counts the desk's assignments. `team`: the team whose queue the conversation was in.
    Assign { session: SessionId, conversation: u64, part: u64, agent: AgentId, turn: u64, team: TeamId },
    /// Session to agent: the conversation is now yours.
    Assigned { agent: AgentId, session: SessionId, conversation: u64 },
    /// Session to agent: the conversation is over.
    Unassigned { agent: AgentId, session: SessionId, conversation: u64 },
    /// Session to desk: the conversation now belongs to this agent, wherever it was before.
    Reassigned { site: SiteId, session: SessionId, conversation: u64, part: u64, agent: AgentId },
    /// Desk to agent: an offer that the agent may accept until `until_ms`, in milliseconds since 1970.
    Offered { agent: AgentId, session: SessionId, offer: u64, until_ms: u64 },
    /// Desk to agent: the offer is withdrawn. `missed`: the agent did not answer in time, and is now away.
    OfferWithdrawn { agent: AgentId, session: SessionId, offer: u64, missed: bool },
    /// Desk to itself: continue matching after this lane, where the last command reached its work limit.
    ContinueMatching { site: SiteId, urgency: u8, lane: u32 },
    /// Session to desk: the assignment with this `turn` came too late, so the agent's capacity is freed.
    AssignmentRejected { site: SiteId, session: SessionId, turn: u64 },
    /// Session to desk: the conversation waits in the queue again, wherever it was before.
    Requeued { site: SiteId, session: SessionId, conversation: u64, part: u64, request: Box<RoutingRequest> },
    /// Desk to session: the conversation moves from agent `from` to `agent`, if its `part` is unchanged.
    Transferred { session: SessionId, conversation: u64, part: u64, from: AgentId, agent: AgentId, turn: u64 },
    /// Desk to agent: the agent has been offline for so long that the site's rules return their conversations to the
    /// queue.
    OfflineTimeout { agent: AgentId },
    /// Agent to session: the agent is absent; the conversation returns to the queue.
    Release { session: SessionId, conversation: u64, agent: AgentId },
    /// Session to agent: the note at `seq` mentions the agent, who ignores it if they are not of that site.
    Mentioned { agent: AgentId, site: SiteId, session: SessionId, seq: u64 },
    /// Session to desk: a trigger has written to the visitor, or the visitor has answered it.
    Prompted { site: SiteId, trigger: String, answered: bool },
    /// Anonymous session to the visitor's own session, after their identity was verified.
    /// `from` holds events up to `upto`.
    Merged { session: SessionId, from: SessionId, site: SiteId, upto: u64, carried: Box<MergedData> },
    /// Agent to session: the agent may no longer have conversations.
    /// The conversation returns to the queue, with a note that says why.
    AgentBarred { session: SessionId, conversation: u64, agent: AgentId },
    /// Session to desk: a bot could not answer this question, and an agent replied before `closed_seq`. Version 4.
    Review { site: SiteId, session: SessionId, question_seq: u64, closed_seq: u64 },
    /// Desk to session: the routing rules chose this team for the new conversation. Version 4.
    Routed { session: SessionId, conversation: u64, team: TeamId },
    /// Follows `Merged` if the conversation that continues is end-to-end encrypted. Version 4.
    Encrypted { session: SessionId, from: SessionId },
    /// Session to desk: the visitor's details were erased, so the routing requests that carried them must leave the
    /// desk's log. `is_urgent` is false if they have expired. Since version 5.
    Erased { site: SiteId, session: SessionId, is_urgent: bool },
    /// Session to the one that it was merged into: remove these details if the merge copied them. Since version 5.
    MergeErased { session: SessionId, from: SessionId, erased: Box<ErasedDetails> },
    /// Shard to itself: continue the search for merges from before version 5 after this session. Since version 5.
    ScanMerges { after: SessionId },
    /// To a session that was merged into `into` before version 5: check whether it was erased. Since version 5.
    CheckMerge { session: SessionId, into: SessionId, copied: Box<CopiedDetails> },
    /// Session to desk: the session's identifiers have changed. `None`: it was erased. Since version 5.
    Identifiers { site: SiteId, session: SessionId, identifiers: Option<Box<Identifiers>> },
    /// Desk to session: its customer is blocked until `until_ms`, or no longer. Since version 5.
    Block { session: SessionId, until_ms: Option<u64> },
    /// Thread to desk: its parent and its pins, after a restore. Since version 5.
    Thread { site: SiteId, session: SessionId, parent: Option<SessionId>, pins: Vec<u128>, is_filtered: bool },
    /// Session to desk: the conversation's priority has changed or, with `team`, it must wait for that team. If it is
    /// queued, it keeps its age. Since version 5.
    Reroute { site: SiteId, session: SessionId, conversation: u64, request: Box<RoutingRequest>, team: Option<TeamId> },
    /// Session to desk: the conversation is spam or was merged, so it does not count as abandoned. Since version 5.
    Discarded { site: SiteId, session: SessionId, conversation: u64 },
    /// To the site's audit log: this session may still have details of an erased visitor. Since version 5.
    ReviewMerge { site: SiteId, session: SessionId },
    /// Session to desk: whether an assigned ticket waits for its owner. Since version 6.
    Load { site: SiteId, session: SessionId, conversation: u64, part: u64, load: Load },
    /// Desk to agent: pass this request to all your conversations. Since version 6.
    ToAllOwned { agent: AgentId, request: OwnerRequest },
    /// To a session, which ignores it unless this agent has the conversation. Since version 6.
    ToOwned { session: SessionId, conversation: u64, agent: AgentId, request: OwnerRequest },
    /// Linked thread to its original: it was created, or has received an email. Since version 6.
    Linked { session: SessionId, site: SiteId, from: SessionId, has_email: bool },
    /// To a session: a ticket moves between it and the session `from`, or to another customer. Since version 6.
    Ticket { session: SessionId, site: SiteId, from: SessionId, message: Box<TicketMessage> },
    /// Session to desk: a conversation continues here with its number, agent and place in the queue. Since version 6.
    Continued { site: SiteId, continuation: Box<Continuation> },
    /// Session to desk: the customer's attributes have arrived after the conversation was queued. Since version 6.
    Rematch {
        site: SiteId,
        session: SessionId,
        conversation: u64,
        before: Box<RoutingRequest>,
        after: Box<RoutingRequest>,
    },
    /// Session to desk: pass a user's new address to their threads, from `next` on. Since version 6.
    Readdress { site: SiteId, session: SessionId, change: Box<AddressChange>, next: SessionId },
    /// Session to desk: the address with this hash has unsubscribed, unless the directory knows better. Since version 7.
    Unsubscribed { site: SiteId, address: u128 },
    /// Thread to desk: it has, or no longer has, these keys of `DirectoryQuery::Related`. Since version 7.
    Related { site: SiteId, session: SessionId, keys: Vec<u128>, is_related: bool },
    /// Session to desk: its claims have changed. It replaces `Identifiers`, except after an erasure. Since version 7.
    Claims { site: SiteId, session: SessionId, report: Box<ClaimsReport> },
    /// To a session: a claim or a link of its customer has changed, and with it perhaps its recipient. Since version 7.
    Recheck { session: SessionId },
    /// Session to the one that it was merged into: an agent has undone that. Since version 7.
    Unmerged { session: SessionId, from: SessionId },
    /// Session to the one that it was merged into: remove the copies of these details. Since version 7.
    DropCopies { session: SessionId, from: SessionId, hashes: Vec<(DetailName, Option<u64>)> },
}

/// The data that a session passes to the one that it is merged into.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct MergedData {
    /// Names and values of the visitor's attributes.
    pub attributes: Vec<(String, String)>,
    pub about: About,
    /// The last agent who had a conversation there.
    pub agent: Option<AgentId>,
    /// A conversation was open.
    pub is_open: bool,
    /// Everything that the visitor sends is refused until this time, in milliseconds since 1970.
    pub blocked_ms: Option<u64>,
    /// The visitor has unsubscribed from e-mails.
    pub unsubscribed: bool,
}

/// The details that a merged session has lost through an erasure.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct ErasedDetails {
    /// True if the session itself was erased. False if it has only lost these details, which an earlier merge copied.
    pub is_complete: bool,
    /// Each name comes with the XXH3 hash of the session's value, if it had one.
    pub hashes: Vec<(DetailName, Option<u64>)>,
}

/// Tracks the visitor details that were copied by merges before version 5, while each merged session is checked.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct CopiedDetails {
    /// The merged sessions that are still to be checked.
    pub sources: Vec<SessionId>,
    /// A checked session that was erased.
    pub erased: Option<SessionId>,
    /// The details that no checked session has, as in [`ErasedDetails::hashes`].
    pub hashes: Vec<(DetailName, Option<u64>)>,
    pub site: SiteId,
    /// Whether the session also has details that may be either copied or its own.
    pub has_unknown: bool,
}

/// Names one of the values that a merge can copy.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub enum DetailName {
    Attribute(String),
    Fact(String),
}

impl Mail {
    /// The actor that this mail is addressed to.
    pub fn target(&self) -> Target {
        match self {
            Mail::RequestAssignment { site, .. }
            | Mail::ConversationClosed { site, .. }
            | Mail::AgentState { site, .. }
            | Mail::Reassigned { site, .. }
            | Mail::ContinueMatching { site, .. }
            | Mail::AssignmentRejected { site, .. }
            | Mail::Prompted { site, .. }
            | Mail::Identifiers { site, .. }
            | Mail::Thread { site, .. }
            | Mail::Review { site, .. }
            | Mail::Reroute { site, .. }
            | Mail::Rematch { site, .. }
            | Mail::Discarded { site, .. }
            | Mail::ReviewMerge { site, .. }
            | Mail::Load { site, .. }
            | Mail::Continued { site, .. }
            | Mail::Readdress { site, .. }
            | Mail::Unsubscribed { site, .. }
            | Mail::Related { site, .. }
            | Mail::Claims { site, .. }
            | Mail::Erased { site, .. }
            | Mail::Requeued { site, .. } => Target::Desk(*site),
            Mail::Assign { session, .. }
            | Mail::Transferred { session, .. }
            | Mail::Release { session, .. }
            | Mail::AgentBarred { session, .. }
            | Mail::Routed { session, .. }
            | Mail::Block { session, .. }
            | Mail::ToOwned { session, .. }
            | Mail::Linked { session, .. }
            | Mail::Ticket { session, .. }
            | Mail::Encrypted { session, .. }
            | Mail::MergeErased { session, .. }
            | Mail::ScanMerges { after: session }
            | Mail::CheckMerge { session, .. }
            | Mail::Recheck { session }
            | Mail::Unmerged { session, .. }
            | Mail::DropCopies { session, .. }
            | Mail::Merged { session, .. } => Target::Session(*session),
            Mail::Assigned { agent, .. }
            | Mail::Unassigned { agent, .. }
            | Mail::Offered { agent, .. }
            | Mail::OfferWithdrawn { agent, .. }
            | Mail::OfflineTimeout { agent }
            | Mail::ToAllOwned { agent, .. }
            | Mail::Mentioned { agent, .. } => Target::Agent(*agent),
        }
    }
}
