//! Reads and changes tickets: a conversation's number, subject, priority and status.
//! Invariant: only conversations of the credential's site are returned.

use super::inbox::{ask_leaders, is_partial, session_ids};
use super::leaders::ask_leaders_of;
use super::writes::SessionWriter;
use crate::tenant::AsReader;
use actix_web::HttpRequest;
use actix_web::web::{Data, Json, Path, Query, ReqData};
use node_base::http::problem::Problem;
use node_services::app::App;
use node_services::auth::access::{Access, Caller, Scope};
use node_services::http::extractors::Answer;
use node_services::http::query::QueryTime;
use node_services::http::redaction::conversation_for;
use node_services::http::route::Route;
use node_sockets::calls::conversation_actions::closed_by;
use node_sockets::calls::sessions::{Conversation, SessionPath};
use node_sockets::calls::shards::call_session;
use node_sockets::reads::inbox::Place;
use node_sockets::reads::tickets::{PartialTickets, TicketPriority, TicketView, TicketsRequest};
use node_sockets::site::desk::ChannelName;
use proto::ids::SessionId;
use proto::log::command::{AgentRole, Command, Target};
use proto::model::reader::Reader;
use proto::model::ticket::TicketChange;
use proto::peer::ShardCall;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

pub fn routes() -> Vec<Route<Access>> {
    let read = Access::new(AgentRole::Viewer, Scope::ReadConversations);
    let mut routes = vec![
        Route::get("/v1/tickets", read, "tickets list", "List tickets, or get them by session or number", list)
            .also(&[404]),
        Route::put(
            "/v1/conversations/{session}/ticket",
            Access::new(AgentRole::Agent, Scope::WriteConversations),
            "conversations mark",
            "Set the priority, or mark as waiting, spam or unread",
            mark,
        )
        .unaudited(),
    ];
    routes.extend(super::ticket_creation::routes());
    routes.extend(super::ticket_moves::routes());
    routes
}

#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
pub struct TicketsQuery {
    /// A comma-separated list of up to 100 session IDs. Returns the open or last conversation of each.
    #[param(pattern = "^[0-9a-f]{32}(,[0-9a-f]{32}){0,99}$", nullable = false)]
    sessions: Option<String>,
    /// Returns the conversation with this number instead.
    #[param(nullable = false)]
    number: Option<u64>,
    /// Filter by a comma-separated list of states. Default: all states.
    #[param(pattern = "^(open|waiting|snoozed|bot|closed)(,(open|waiting|snoozed|bot|closed))*$", nullable = false)]
    pub(super) state: Option<String>,
    #[param(inline, nullable = false)]
    pub(super) channel: Option<ChannelName>,
    /// Filter by customer: the ID of any of their sessions.
    #[param(pattern = "^[0-9a-f]{32}$", nullable = false)]
    pub(super) customer: Option<String>,
    /// Filter by the customer's user ID on your site.
    #[param(max_length = 256, nullable = false)]
    pub(super) user: Option<String>,
    /// Return only tickets that last changed at or after this time: milliseconds since 1970, or a timestamp like
    /// `2026-12-17T08:00:00Z`.
    #[param(value_type = Option<u64>, nullable = false)]
    pub(super) from: Option<QueryTime>,
    /// Return only tickets that last changed before this time. Accepts the same formats as `from`.
    #[param(value_type = Option<u64>, nullable = false)]
    pub(super) to: Option<QueryTime>,
    /// The pagination cursor: the `next` value of the previous page.
    #[param(max_length = 128, nullable = false)]
    pub(super) after: Option<String>,
    #[param(minimum = 1, maximum = 200, nullable = false)]
    pub(super) limit: Option<usize>,
}

impl TicketsQuery {
    fn has_list_parameter(&self) -> bool {
        [&self.state, &self.customer, &self.user, &self.after].iter().any(|text| text.is_some())
            || self.channel.is_some()
            || self.from.or(self.to).is_some()
            || self.limit.is_some()
    }
}

#[derive(Debug, Default, Serialize, ToSchema)]
pub struct Tickets {
    /// Last changed first, or in the order of `sessions`. Unknown sessions and those without a conversation are omitted.
    pub tickets: Vec<TicketView>,
    /// Pass this as `after` to get the next page. Null on the last page. A short or empty page is not necessarily the
    /// last.
    #[schema(value_type = Option<String>)]
    pub next: Option<Place>,
    /// Whether some tickets or numbers may be missing, because a shard has no leader.
    pub partial: bool,
}

async fn list(app: Data<App>, AsReader(reader): AsReader, query: Query<TicketsQuery>) -> Answer<Tickets> {
    let found = match (query.sessions.as_deref(), query.number) {
        (None, None) => Box::pin(super::ticket_list::page(&app, reader, &query)).await?,
        _ if query.has_list_parameter() => {
            return Err(Problem::bad_request("sessions and number cannot be combined with filters or paging"));
        }
        (Some(sessions), None) => by_sessions(&app, reader, session_ids(sessions)?).await?,
        (None, Some(number)) => by_number(&app, reader, number).await?,
        _ => return Err(Problem::bad_request("specify either sessions or number")),
    };
    Ok(Json(found))
}

pub(crate) async fn by_sessions(app: &App, reader: Reader, sessions: Vec<SessionId>) -> Result<Tickets, Problem> {
    let request = TicketsRequest { reader, sessions, number: None };
    let found: Vec<PartialTickets> = ask_leaders(app, &request).await?;
    let tickets = assemble(&request.sessions, &found);
    Ok(Tickets { tickets, next: None, partial: is_partial(app, found.iter().flat_map(|part| &part.shards)) })
}

/// Like [`by_sessions`], but asks only the leaders that have these tickets, and fails if one is missing.
pub(super) async fn from_own_shards(
    app: &App,
    reader: Reader,
    sessions: Vec<SessionId>,
) -> Result<Vec<TicketView>, Problem> {
    let site = reader.site();
    let targets = sessions.iter().copied().map(Target::Session).chain([Target::Desk(site)]).collect();
    let request = TicketsRequest { reader, sessions, number: None };
    let found = ask_leaders_of(app, targets, &request).await?;
    Ok(assemble(&request.sessions, &found))
}

/// Adds the desk's numbers and customers to the tickets.
fn assemble(sessions: &[SessionId], found: &[PartialTickets]) -> Vec<TicketView> {
    let ticket_of = |session: &SessionId| {
        let ticket = found.iter().flat_map(|part| &part.tickets).find(|ticket| ticket.session == *session)?;
        let mut numbers = found.iter().flat_map(|part| &part.numbers);
        let number = numbers.find(|(of, conversation, _)| (*of, *conversation) == (*session, ticket.conversation));
        let customer =
            found.iter().flat_map(|part| &part.customers).find(|(of, _)| of == session).map(|(_, root)| *root);
        Some(TicketView { number: number.map(|(.., number)| *number), customer, ..ticket.clone() })
    };
    sessions.iter().filter_map(ticket_of).collect()
}

async fn by_number(app: &App, reader: Reader, number: u64) -> Result<Tickets, Problem> {
    let request = TicketsRequest { reader, sessions: Vec::new(), number: Some(number) };
    let found: Vec<PartialTickets> = ask_leaders(app, &request).await?;
    let Some((session, conversation, _)) = found.iter().find_map(|part| part.numbers.first().copied()) else {
        let partial = is_partial(app, found.iter().flat_map(|part| &part.shards));
        return Ok(Tickets { partial, ..Tickets::default() });
    };
    let mut result = by_sessions(app, reader, vec![session]).await?;
    // A restore may have lost the conversation.
    result.tickets.retain(|ticket| ticket.conversation >= conversation);
    for ticket in &mut result.tickets {
        // A session keeps the subject, priority and status of its last conversation only.
        if ticket.conversation > conversation {
            let earlier = TicketView::of(session, chat::Ticket { conversation, ..chat::Ticket::default() });
            *ticket = TicketView { customer: ticket.customer, ..earlier };
        }
        ticket.number = Some(number);
    }
    Ok(result)
}

/// Set exactly one of `priority`, `waiting`, `spam` and `unread`.
#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct MarkBody {
    pub priority: Option<TicketPriority>,
    /// True snoozes the conversation until the customer writes. To end the wait earlier, reopen the conversation.
    pub waiting: Option<bool>,
    /// True also closes the conversation. It does not block the sender.
    pub spam: Option<bool>,
    pub unread: Option<bool>,
    /// The `seq` of the latest event that you have seen. `waiting` is refused if the customer has written since.
    pub seen: Option<u64>,
}

/// Any agent can set the priority. The other fields need the assignee, a supervisor or an API key.
async fn mark(
    app: Data<App>,
    caller: ReqData<Caller>,
    path: Path<SessionPath>,
    request: HttpRequest,
    Json(body): Json<MarkBody>,
) -> Answer<Conversation> {
    let mut writer = SessionWriter::begin(&app, &caller, &path.session, &request).await?;
    let change = match (body.priority, body.waiting, body.spam, body.unread) {
        (Some(priority), None, None, None) => TicketChange::Priority(priority.into()),
        (None, Some(true), None, None) => TicketChange::Wait { seen: body.seen.unwrap_or(writer.view.head) },
        (None, Some(false), None, None) => return Err(Problem::refused("waiting: reopen the conversation instead")),
        (None, None, Some(on), None) => TicketChange::Spam(on),
        (None, None, None, Some(on)) => TicketChange::Unread(on),
        _ => return Err(Problem::refused("set exactly one of priority, waiting, spam and unread")),
    };
    if matches!(change, TicketChange::Wait { .. } | TicketChange::Spam(true)) {
        writer.take_if_queued(None).await?;
    }
    let session = writer.view.session;
    let open = writer.view.conversation;
    let needs_assignee = open.is_some() && body.priority.is_none();
    let by = closed_by(caller.party(), writer.view.agent, needs_assignee && caller.role() >= AgentRole::Supervisor);
    let command = Command::Ticket { session, site: caller.site, by, open, change };
    call_session(&app, session, ShardCall::Propose(command)).await?;
    Ok(Json(conversation_for(&caller, writer.end().await)))
}
