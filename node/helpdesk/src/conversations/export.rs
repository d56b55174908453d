//! The route that returns many sessions with their events, tickets and customers, for `everdesk export`.
//! Invariant: a response is complete, or the request fails. Only a session that the reader does not see is left out.

use super::emails::headers::{EmailHeadersView, emails_among};
use super::inbox::{LinesQuery, session_ids};
use super::tickets;
use crate::customers::directory::if_exists;
use crate::customers::directory::profile::{ExportedCustomer, exported_customers};
use crate::tenant::AsReader;
use actix_web::web::{Data, Json, Query};
use futures_util::future::try_join_all;
use node_base::http::problem::Problem;
use node_channels::accounts;
use node_services::app::App;
use node_services::auth::access::{Access, Scope};
use node_services::http::event_schema::SessionEvent;
use node_services::http::extractors::Answer;
use node_services::http::route::Route;
use node_sockets::calls::sessions::{Conversation, read_session};
use node_sockets::calls::shards::read_history;
use node_sockets::connection::client_event;
use node_sockets::reads::tickets::TicketView;
use proto::client;
use proto::ids::SessionId;
use proto::log::command::AgentRole;
use proto::model::reader::Reader;
use proto::peer::Page;
use serde::Serialize;
use utoipa::ToSchema;

pub fn routes() -> Vec<Route<Access>> {
    let read = Access::new(AgentRole::Viewer, Scope::ReadConversations);
    vec![Route::get(
        "/v1/export/sessions",
        read,
        "conversations export",
        "Get sessions with their events, tickets and customers",
        sessions,
    )]
}

#[derive(Debug, Serialize, ToSchema)]
pub struct ExportedSessions {
    /// In the order requested. Unknown sessions are omitted.
    sessions: Vec<ExportedSession>,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct ExportedSession {
    conversation: Conversation,
    /// The first page of the events, in the format that agents receive. If the last one is not at `conversation.head`,
    /// continue with `GET /v1/conversations/{session}/events`.
    #[schema(value_type = Vec<SessionEvent>)]
    events: Vec<client::Event<'static>>,
    /// The headers of the emails among `events`.
    emails: Vec<EmailHeadersView>,
    /// Null if the session is in no list of conversations.
    ticket: Option<TicketView>,
    customer: Option<ExportedCustomer>,
    /// The address of an email conversation's mailbox.
    #[schema(required = false)]
    mailbox: Option<String>,
}

async fn sessions(app: Data<App>, AsReader(reader): AsReader, query: Query<LinesQuery>) -> Answer<ExportedSessions> {
    let site = reader.site();
    let ids = session_ids(&query.sessions)?;
    let found = try_join_all(ids.iter().map(|session| read(&app, reader, *session))).await?;
    let mut sessions: Vec<ExportedSession> = found.into_iter().flatten().collect();
    let ids: Vec<SessionId> = sessions.iter().map(|one| one.conversation.session).collect();
    let customers = Box::pin(exported_customers(&app, site, &ids)).await?;
    let with_ticket = sessions.iter().map(|one| &one.conversation).filter(|one| one.conversations > 0);
    let tickets = tickets::by_sessions(&app, reader, with_ticket.map(|one| one.session).collect()).await?;
    if tickets.partial {
        return Err(Problem::unavailable("a shard has no leader right now: try again in a moment"));
    }
    for (one, customer) in sessions.iter_mut().zip(customers) {
        one.ticket = tickets.tickets.iter().find(|ticket| ticket.session == one.conversation.session).cloned();
        one.customer = customer;
    }
    Ok(Json(ExportedSessions { sessions }))
}

/// Reads a session without its ticket and its customer.
async fn read(app: &Data<App>, reader: Reader, session: SessionId) -> Result<Option<ExportedSession>, Problem> {
    let site = reader.site();
    let view = if_exists(read_session(app, reader, session).await)?;
    let Some(conversation) = view.map(|view| view.shown) else { return Ok(None) };
    let events = read_history(app, reader, session, Page::After(0)).await?;
    let emails = Box::pin(emails_among(app, reader, session, &events, false)).await?;
    let account = conversation.link.as_ref().and_then(|link| accounts::find(app, site, &link.account));
    let mailbox = account.filter(|account| account.platform.spec().name == "email");
    let mailbox = mailbox.map(|mailbox| mailbox.get("address").to_owned());
    let events = events.iter().map(|event| client_event(session, conversation.visitor, event, true).into_owned());
    Ok(Some(ExportedSession { events: events.collect(), conversation, emails, ticket: None, customer: None, mailbox }))
}
