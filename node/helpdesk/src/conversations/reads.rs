//! The routes to list and read a site's conversations.
//! Invariant: a session that the reader may not see looks like one that does not exist.

use crate::names::agent_filter;
use crate::tenant::AsReader;
use actix_web::web::{Data, Json, Path, Query};
use actix_web::{HttpRequest, HttpResponse};
use futures_util::future::try_join;
use node_base::http::paging::{id_of, limit};
use node_base::http::problem::Problem;
use node_services::app::App;
use node_services::auth::access::{Access, Scope};
use node_services::http::event_schema::SessionEvent;
use node_services::http::extractors::Answer;
use node_services::http::route::Route;
use node_sockets::calls::session_list::{SessionsRequest, find_sessions};
use node_sockets::calls::sessions::{Conversation, SessionPath, SessionState, parse_session_id, read_site_session};
use node_sockets::calls::shards::read_events;
use node_sockets::compression::{compressed, has_secrets};
use node_sockets::connection::{client_event, with_names};
use proto::client;
use proto::client::limits::{HISTORY_LIMIT_DEFAULT, HISTORY_LIMIT_MAX};
use proto::ids::{AgentId, SessionId, VisitorId};
use proto::log::command::{AgentRole, Event};
use proto::peer::Page;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

pub fn routes() -> Vec<Route<Access>> {
    let read = Access::new(AgentRole::Viewer, Scope::ReadConversations);
    vec![
        Route::get("/v1/conversations", read, "conversations list", "List conversations", list),
        Route::get(
            "/v1/conversations/{session}",
            read,
            "conversations show",
            "Get a session and its conversation",
            get_conversation,
        ),
        Route::get(
            "/v1/conversations/{session}/events",
            read,
            "conversations history",
            "List a session's events",
            events,
        )
        .answers::<HistoryView>(200),
    ]
}

#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
pub struct ConversationsQuery {
    #[param(inline, nullable = false)]
    state: Option<SessionState>,
    /// Filter by the current or last assigned agent.
    #[param(min_length = 1, max_length = 64, nullable = false)]
    agent: Option<String>,
    #[param(pattern = "^[0-9a-f]{32}$", nullable = false)]
    visitor: Option<String>,
    /// The pagination cursor: the `next` value of the previous page.
    #[param(pattern = "^[0-9a-f]{32}$", nullable = false)]
    after: Option<String>,
    #[param(minimum = 1, maximum = 1000, nullable = false)]
    limit: Option<u32>,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct Conversations {
    pub conversations: Vec<ConversationSummary>,
    /// Pass this as `after` to get the next page. Null on the last page. A short or empty page is not necessarily the
    /// last.
    #[schema(value_type = Option<String>)]
    pub next: Option<SessionId>,
    /// Whether some conversations are missing because they are temporarily unavailable.
    pub partial: bool,
}

/// A conversation in a list.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = ConversationLine)]
pub struct ConversationSummary {
    #[schema(value_type = String)]
    pub session: SessionId,
    #[schema(value_type = String)]
    pub visitor: VisitorId,
    pub state: SessionState,
    /// The current or last assigned agent.
    #[schema(value_type = Option<String>)]
    pub agent: Option<AgentId>,
    /// The sequence number of the latest event.
    pub head: u64,
}

async fn list(app: Data<App>, AsReader(reader): AsReader, query: Query<ConversationsQuery>) -> Answer<Conversations> {
    let site = reader.site();
    let request = SessionsRequest {
        site: Some(site),
        reader: Some(reader),
        state: query.state,
        agent: agent_filter(&app, Some(site), query.agent.as_deref())?,
        visitor: id_of("visitor", query.visitor.as_deref())?,
        after: id_of("after", query.after.as_deref())?,
        limit: limit(query.limit)?,
    };
    let found = find_sessions(&app, request).await;
    let line = |line: node_sockets::calls::session_list::SessionLine| ConversationSummary {
        session: line.session,
        visitor: line.visitor,
        state: line.state,
        agent: line.agent,
        head: line.head,
    };
    Ok(Json(Conversations {
        conversations: found.sessions.into_iter().map(line).collect(),
        next: found.next,
        partial: !found.missing.is_empty(),
    }))
}

async fn get_conversation(app: Data<App>, AsReader(reader): AsReader, path: Path<SessionPath>) -> Answer<Conversation> {
    Ok(Json(read_site_session(&app, reader, &path.session).await?.shown))
}

#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
pub struct HistoryQuery {
    /// Return events after this sequence number, oldest first.
    #[param(nullable = false)]
    after: Option<u64>,
    /// Return the latest events before this sequence number. If you omit both `after` and `before`, the latest events
    /// are returned.
    #[param(nullable = false)]
    before: Option<u64>,
    #[param(minimum = 1, maximum = 200, nullable = false)]
    limit: Option<u64>,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct HistoryView {
    /// The events, oldest first and without gaps.
    #[schema(value_type = Vec<SessionEvent>)]
    pub events: Vec<client::Event<'static>>,
    /// The sequence number of the latest event.
    pub head: u64,
}

async fn events(
    app: Data<App>,
    AsReader(reader): AsReader,
    path: Path<SessionPath>,
    query: Query<HistoryQuery>,
    request: HttpRequest,
) -> Result<HttpResponse, Problem> {
    let limit = query.limit.unwrap_or(HISTORY_LIMIT_DEFAULT);
    if !(1..=HISTORY_LIMIT_MAX).contains(&limit) {
        return Err(Problem::bad_request("limit must be 1 to 200"));
    }
    let page = match (query.after, query.before) {
        (Some(seq), None) => Page::After(seq),
        (None, Some(seq)) => Page::Before(seq),
        (None, None) => Page::Latest,
        (Some(_), Some(_)) => return Err(Problem::bad_request("specify either after or before, not both")),
    };
    let session = parse_session_id(&path.session)?;
    // The reads run together. The history's error counts last, because it would reveal another site's session.
    let history = async { Ok::<_, Problem>(Box::pin(read_events(&app, reader, session, page, limit as u32)).await) };
    let (view, history) = try_join(Box::pin(read_site_session(&app, reader, &path.session)), history).await?;
    let (events, head) = history?;
    let page = HistoryView { events: agent_events(&app, &view.shown, &events), head };
    Ok(history_response(&request, &page, has_secrets(&page.events)).await)
}

/// The events as agents see them.
pub(super) fn agent_events(app: &App, of: &Conversation, events: &[Event]) -> Vec<client::Event<'static>> {
    let shown = events.iter().map(|event| client_event(of.session, of.visitor, event, true));
    shown.map(|event| with_names(&app.hub, event).into_owned()).collect()
}

/// Compresses the body unless it has a credential.
pub(super) async fn history_response(request: &HttpRequest, body: &impl Serialize, is_secret: bool) -> HttpResponse {
    let response = HttpResponse::Ok().json(body);
    if is_secret { response } else { compressed(request, response).await }
}
