//! The route that returns a conversation together with what a console shows beside it.
//! Invariant: each part comes from the function of its own route, and is at least as new as the conversation. A part
//! that cannot be read does not fail the others.
//!
//! To add a part, extend `PanePart`, `ConversationPane` and `show`, and `Parts` in `web/console/desk/pane.ts`. It must
//! need no higher role or other scope than this route.

use super::emails::headers::{self, ConversationEmails};
use super::leaders::ask_leaders_of;
use super::reads::{agent_events, history_response};
use super::tickets::from_own_shards;
use crate::customers::directory::panel::{self, ConversationCustomer};
use crate::customers::online::{self, OnlineView};
use actix_web::web::{Data, Path, Query, ReqData};
use actix_web::{HttpRequest, HttpResponse};
use node_base::http::problem::Problem;
use node_services::app::App;
use node_services::auth::access::{Access, Caller, Scope};
use node_services::http::event_schema::SessionEvent;
use node_services::http::route::Route;
use node_sockets::calls::sessions::{Conversation, SessionPath, parse_session_id, read_site_session};
use node_sockets::calls::shards::read_events;
use node_sockets::compression::has_secrets;
use node_sockets::reads::inbox::LinesRequest;
use node_sockets::reads::tickets::TicketView;
use node_sockets::site::desk::ChannelName;
use proto::client::limits::HISTORY_LIMIT_MAX;
use proto::client::{self, SlaClock};
use proto::ids::SessionId;
use proto::log::command::{AgentRole, Target};
use proto::model::reader::Reader;
use proto::peer::Page;
use serde::de::IntoDeserializer;
use serde::{Deserialize, Serialize};
use std::cell::RefCell;
use std::time::Duration;
use utoipa::{IntoParams, ToSchema};

const EVENTS_MAX: u64 = 100;
/// How many of a ticket's links are searched for side conversations.
const LINKS_MAX: usize = 100;
/// How long the other parts may delay a conversation, and how long they may take without one.
const DELAY_MAX: Duration = Duration::from_secs(1);
const PART_TIMEOUT: Duration = Duration::from_secs(8);

pub fn routes() -> Vec<Route<Access>> {
    let read = Access::new(AgentRole::Viewer, Scope::ReadConversations);
    let path = "/v1/conversations/{session}/pane";
    vec![
        Route::get(path, read, "conversations pane", "Get a conversation with its details", show)
            .answers::<ConversationPane>(200),
    ]
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum PanePart {
    Conversation,
    Emails,
    Customer,
    Ticket,
    Sla,
    Presence,
}

#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
pub struct PaneQuery {
    /// A comma-separated list of the parts to return. `conversation` includes `events`. Default: all parts.
    #[param(
        pattern = "^(conversation|emails|customer|ticket|sla|presence)(,(conversation|emails|customer|ticket|sla|presence))*$",
        nullable = false
    )]
    include: Option<String>,
    /// Omit the events up to this sequence number.
    #[param(nullable = false)]
    after: Option<u64>,
}

/// A part is null if you did not request it, if the session has none, or if it is in `missing`.
#[derive(Debug, Serialize, ToSchema)]
pub struct ConversationPane {
    conversation: Option<Conversation>,
    /// Up to 100 events that end at `conversation.head`, oldest first and without gaps. Earlier events may exist, also
    /// after `after`.
    #[schema(value_type = Vec<SessionEvent>)]
    events: Vec<client::Event<'static>>,
    emails: Option<ConversationEmails>,
    customer: Option<ConversationCustomer>,
    ticket: Option<PaneTicket>,
    sla: Option<SlaClock>,
    presence: Option<OnlineView>,
    /// The parts that could not be read in time. Request them again without `conversation`.
    missing: Vec<PanePart>,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct PaneTicket {
    ticket: TicketView,
    /// Those of the ticket's links that are its side conversations.
    #[schema(value_type = Vec<String>)]
    sides: Vec<SessionId>,
}

async fn show(
    app: Data<App>,
    caller: ReqData<Caller>,
    path: Path<SessionPath>,
    query: Query<PaneQuery>,
    request: HttpRequest,
) -> Result<HttpResponse, Problem> {
    let parts = Parts::parse(query.include.as_deref())?;
    let site = caller.site;
    let session = parse_session_id(&path.session)?;
    let mut conversation = None;
    let mut events = Vec::new();
    let mut history = Vec::new();
    let mut has_emails = false;
    if parts.has(PanePart::Conversation) || parts.has(PanePart::Emails) {
        let view = read_site_session(&app, caller.reader(), &path.session).await?.shown;
        has_emails = parts.has(PanePart::Emails) && matches!(view.channel, ChannelName::Email);
        let after = query.after.unwrap_or(0).max(view.head.saturating_sub(EVENTS_MAX));
        let is_shown = parts.has(PanePart::Conversation);
        let count = if is_shown { view.head.saturating_sub(after) } else { 0 };
        // The events and the emails share one page.
        let limit = if has_emails { HISTORY_LIMIT_MAX } else { count };
        if limit > 0 {
            history = Box::pin(read_events(&app, caller.reader(), session, Page::Before(view.head + 1), limit as u32))
                .await?
                .0;
        }
        if is_shown {
            events = agent_events(&app, &view, &history[history.partition_point(|event| event.seq <= after)..]);
            conversation = Some(view);
        }
    }
    let emails = async {
        if !has_emails {
            return Ok(None);
        }
        Box::pin(headers::of_page(&app, &caller, session, &history)).await.map(Some)
    };
    let customer = async { Box::pin(panel::of_session(&app, site, session)).await.map(Some) };
    let presence = async { Ok(Some(Box::pin(online::of_session(&app, site, session)).await)) };
    let (emails, customer, ticket, sla, presence) = tokio::join!(
        parts.read(PanePart::Emails, emails),
        parts.read(PanePart::Customer, customer),
        parts.read(PanePart::Ticket, Box::pin(ticket(&app, caller.reader(), session))),
        parts.read(PanePart::Sla, Box::pin(sla(&app, caller.reader(), session))),
        parts.read(PanePart::Presence, presence),
    );
    // Emails have signed URLs.
    let is_secret = emails.is_some() || has_secrets(&events);
    let missing = parts.missing.into_inner();
    let pane = ConversationPane { conversation, events, emails, customer, ticket, sla, presence, missing };
    Ok(history_response(&request, &pane, is_secret).await)
}

async fn ticket(app: &App, reader: Reader, session: SessionId) -> Result<Option<PaneTicket>, Problem> {
    let Some(ticket) = from_own_shards(app, reader, vec![session]).await?.pop() else { return Ok(None) };
    let mut linked = Vec::new();
    if !ticket.side && !ticket.linked.is_empty() {
        linked = from_own_shards(app, reader, ticket.linked.iter().copied().take(LINKS_MAX).collect()).await?;
    }
    // A forward lists its original first. Another ticket's forward can also be linked to this one.
    linked.retain(|other| other.side && other.linked.first() == Some(&session));
    Ok(Some(PaneTicket { ticket, sides: linked.iter().map(|side| side.session).collect() }))
}

async fn sla(app: &App, reader: Reader, session: SessionId) -> Result<Option<SlaClock>, Problem> {
    let request = LinesRequest { reader, sessions: vec![session] };
    let found = ask_leaders_of(app, vec![Target::Session(session)], &request).await?;
    Ok(found.iter().flat_map(|part| &part.lines).find_map(|line| line.sla))
}

/// The parts of one request.
struct Parts {
    /// `None` means all.
    requested: Option<Vec<PanePart>>,
    missing: RefCell<Vec<PanePart>>,
}

impl Parts {
    fn parse(include: Option<&str>) -> Result<Parts, Problem> {
        let part = |name: &str| PanePart::deserialize(name.into_deserializer());
        let list = |text: &str| text.split(',').map(part).collect::<Result<Vec<_>, serde::de::value::Error>>();
        let requested = include.map(list).transpose().map_err(|_| {
            Problem::bad_request("include must be a list of conversation, emails, customer, ticket, sla and presence")
        })?;
        Ok(Parts { requested, missing: RefCell::default() })
    }

    fn has(&self, part: PanePart) -> bool {
        self.requested.as_ref().is_none_or(|requested| requested.contains(&part))
    }

    /// Runs `read` only if the part was requested.
    async fn read<T>(&self, part: PanePart, read: impl Future<Output = Result<Option<T>, Problem>>) -> Option<T> {
        if !self.has(part) {
            return None;
        }
        let timeout = if self.has(PanePart::Conversation) { DELAY_MAX } else { PART_TIMEOUT };
        match tokio::time::timeout(timeout, read).await {
            Ok(Ok(found)) => return found,
            Ok(Err(problem)) if problem.status == 404 => return None,
            Ok(Err(problem)) if problem.status != 503 => {
                tracing::warn!(?part, detail = %problem.detail, "a part of a conversation's pane cannot be read");
            }
            _ => {}
        }
        self.missing.borrow_mut().push(part);
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::future::{pending, ready};

    #[test]
    fn include_names_parts_and_defaults_to_all() {
        assert!(Parts::parse(None).unwrap().has(PanePart::Sla));
        let parts = Parts::parse(Some("sla,emails")).unwrap();
        assert!(parts.has(PanePart::Emails) && !parts.has(PanePart::Conversation));
        for text in ["", "sla,", "Sla", "notes"] {
            assert_eq!(Parts::parse(Some(text)).err().map(|problem| problem.status), Some(400), "{text}");
        }
    }

    #[tokio::test]
    async fn only_requested_parts_that_fail_or_hang_are_missing() {
        let parts = Parts::parse(Some("conversation,emails,customer,ticket,sla")).unwrap();
        assert_eq!(parts.read(PanePart::Sla, ready(Ok(Some(1)))).await, Some(1));
        assert_eq!(parts.read(PanePart::Presence, ready(Ok(Some(1)))).await, None);
        assert_eq!(parts.read::<u8>(PanePart::Emails, ready(Err(Problem::not_found("none")))).await, None);
        assert_eq!(parts.read::<u8>(PanePart::Ticket, ready(Err(Problem::unavailable("later")))).await, None);
        assert_eq!(parts.read::<u8>(PanePart::Customer, pending()).await, None);
        assert_eq!(parts.missing.into_inner(), [PanePart::Ticket, PanePart::Customer]);
    }
}
