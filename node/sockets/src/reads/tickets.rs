//! Reads tickets from the shards that this node leads. Sessions store a ticket's fields, such as its priority. The
//! site's desk stores ticket numbers and customers.

use super::inbox::peek;
use crate::calls::sessions::SessionState;
use chat::{ListDetails, NumberKey};
use cluster::node::ClusterNode;
use node_base::http::problem::Problem;
use node_base::peer_request::PeerRequest;
use proto::ids::{AgentId, SessionId, ShardId};
use proto::log::command::Target;
use proto::model::customer::Trust;
use proto::model::reader::Reader;
use proto::model::ticket::Priority;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The number, subject and ticket fields of a conversation.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct TicketView {
    #[schema(value_type = String)]
    pub session: SessionId,
    /// Counts the conversations of the session from 1.
    pub conversation: u64,
    /// Unique within the site. Null until the conversation has reached the queue, or a rule has used it.
    pub number: Option<u64>,
    /// The session that names the customer in `/v1/customers`. Null while the desk's shard has no leader.
    #[schema(value_type = Option<String>)]
    pub customer: Option<SessionId>,
    /// How sure it is that the sender is this customer. Null for an earlier conversation.
    #[serde(default)]
    pub trust: Option<Trust>,
    pub subject: Option<String>,
    pub priority: TicketPriority,
    /// Whether it is snoozed until the customer writes.
    pub waiting: bool,
    pub spam: bool,
    /// Whether it was marked as unread.
    pub unread: bool,
    /// The recipient of an agent's message that was not delivered. Null after an agent resends it or writes again.
    pub undelivered: Option<String>,
    /// Who must act next.
    #[serde(default)]
    pub turn: Option<TicketTurn>,
    /// Whether it is a side conversation, which is outside rules, SLA and reports.
    #[serde(default)]
    pub side: bool,
    /// The sessions of its forwards, of emails that were moved or may not join a chat, and those that agents linked.
    /// For a forward or such an email, the original is first.
    #[serde(default)]
    #[schema(value_type = Vec<String>)]
    pub linked: Vec<SessionId>,
    /// The session in which the conversation continues, after a merge or after its visitor signed in.
    #[serde(default)]
    #[schema(value_type = Option<String>)]
    pub merge_target: Option<SessionId>,
    /// The email threads that were merged into this one. They keep their events.
    #[serde(default)]
    #[schema(value_type = Vec<String>)]
    pub merge_sources: Vec<SessionId>,
    /// The addresses of those besides the customer who wait for an answer.
    #[serde(default)]
    pub awaiting: Vec<String>,
    /// Whether it is a live chat whose visitor has been gone for two minutes, so that it counts as a ticket.
    #[serde(default)]
    pub visitor_left: bool,
    /// Whether the visitor has unsubscribed from emails about missed chat messages.
    #[serde(default)]
    pub unsubscribed: bool,
    /// The name of the email's channel account.
    #[serde(default)]
    pub mailbox: Option<String>,
    /// The agent who resolved it. Null if it is open, was closed by anyone else, or the close is archived.
    #[serde(default)]
    #[schema(value_type = Option<String>, example = "a17")]
    pub resolved_by: Option<AgentId>,
    /// When the mailbox received the last message, in milliseconds since 1970. Present only if that is an email which
    /// was stored later, as by an import.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub received_ms: Option<u64>,
    /// Present only in a list.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub state: Option<SessionState>,
    /// When it last changed, in milliseconds since 1970. Present only in a list.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub at_ms: Option<u64>,
    /// The agent who has it, or had it last. Present only in a list, if there is one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>, nullable = false, example = "a17")]
    pub agent: Option<AgentId>,
}

/// `owed`: the customer waits for an answer. `review`: a third party wrote, or a delivery failed. `theirs`: neither.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum TicketTurn {
    Owed,
    Review,
    Theirs,
}

#[derive(Debug, Clone, Copy, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum TicketPriority {
    Normal,
    High,
    Urgent,
}

impl From<TicketPriority> for Priority {
    fn from(priority: TicketPriority) -> Priority {
        match priority {
            TicketPriority::Normal => Priority::Normal,
            TicketPriority::High => Priority::High,
            TicketPriority::Urgent => Priority::Urgent,
        }
    }
}

impl TicketView {
    /// Builds the view. The caller fills in the number, the customer, the trust, the mailbox and who resolved it.
    pub fn of(session: SessionId, ticket: chat::Ticket) -> TicketView {
        let priority = match ticket.priority {
            Priority::Normal => TicketPriority::Normal,
            Priority::High => TicketPriority::High,
            Priority::Urgent => TicketPriority::Urgent,
        };
        TicketView {
            session,
            conversation: ticket.conversation,
            number: None,
            customer: None,
            trust: None,
            subject: ticket.subject,
            priority,
            waiting: ticket.is_waiting,
            spam: ticket.is_spam,
            unread: ticket.is_unread,
            undelivered: ticket.undelivered,
            turn: Some(match ticket.turn {
                chat::Turn::Owed { .. } => TicketTurn::Owed,
                chat::Turn::Review { .. } => TicketTurn::Review,
                chat::Turn::Theirs => TicketTurn::Theirs,
            }),
            side: ticket.is_side,
            linked: ticket.linked,
            merge_target: ticket.merge_target,
            merge_sources: ticket.merge_sources,
            awaiting: ticket.awaiting,
            visitor_left: ticket.has_left,
            unsubscribed: ticket.is_unsubscribed,
            mailbox: None,
            resolved_by: None,
            received_ms: None,
            state: None,
            at_ms: None,
            agent: None,
        }
    }
}

/// Requests the tickets, newest numbers and customers of `sessions`, and the conversation that has `number`.
#[derive(Debug, Serialize, Deserialize)]
pub struct TicketsRequest {
    #[serde(flatten)]
    pub reader: Reader,
    pub sessions: Vec<SessionId>,
    pub number: Option<u64>,
}

impl PeerRequest for TicketsRequest {
    const NAME: &str = "tickets";
    type Response = PartialTickets;
}

/// One node's part of the response.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct PartialTickets {
    pub shards: Vec<ShardId>,
    pub tickets: Vec<TicketView>,
    /// Each session and conversation with its number.
    pub numbers: Vec<(SessionId, u64, u64)>,
    /// Each session, paired with the root session that identifies its customer.
    pub customers: Vec<(SessionId, SessionId)>,
}

/// # Errors
/// Rows cannot be read, or the cluster still uses a version without lists.
pub fn local(node: &ClusterNode, request: &TicketsRequest) -> Result<PartialTickets, Problem> {
    let reader = request.reader;
    let site = reader.site();
    let mut found = PartialTickets::default();
    for shard in node.router.led() {
        found.shards.push(shard.id);
        let is_local = |target| node.router.shard_of(target) == shard.id;
        for session in request.sessions.iter().copied().filter(|session| is_local(Target::Session(*session))) {
            let Some(ticket) = peek(&shard, |state, rows| state.ticket(rows, reader, session))? else { continue };
            let ListDetails { mailbox, resolved_by, received_ms } =
                peek(&shard, |state, rows| state.seen_by(reader).list_details(rows, session))?;
            let trust = peek(&shard, |state, rows| state.session_details(rows, site, session))?.map(|own| own.trust);
            found.tickets.push(TicketView {
                trust,
                mailbox,
                resolved_by,
                received_ms,
                ..TicketView::of(session, ticket)
            });
        }
        if is_local(Target::Desk(site)) {
            let keys = request.sessions.iter().copied().map(NumberKey::Session);
            // One read per lock, so that assignments never wait for a whole list.
            for key in keys.chain(request.number.map(NumberKey::Number)) {
                let row = peek(&shard, |state, rows| state.find_number(rows, site, key))?;
                found.numbers.extend(row.map(|row| (row.session, row.conversation, row.number)));
            }
            for &session in &request.sessions {
                found.customers.push((session, peek(&shard, |state, rows| state.customer_root(rows, site, session))?));
            }
        }
    }
    Ok(found)
}
