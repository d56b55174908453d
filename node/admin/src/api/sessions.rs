//! The routes to find, read and close sessions.
//! Invariant: a list call reads a limited number of sessions. Reading a single session reflects every write that was
//! acknowledged before.

use actix_web::web::{Data, Json, Path, Query};
use node_base::http::paging::{id_of, limit};
use node_base::http::problem::Problem;
use node_helpdesk::names::agent_filter;
use node_services::app::App;
use node_services::http::extractors::Answer;
use node_services::http::route::Route;
use node_sockets::calls::conversation_actions::Close;
use node_sockets::calls::meta::read_meta;
use node_sockets::calls::session_list::{Sessions, SessionsRequest, find_sessions};
use node_sockets::calls::sessions::{SessionState, SessionView, parse_session_id, read_session};
use node_sockets::calls::shards::{call_shard, done};
use proto::ids::SessionId;
use proto::log::command::{Command, Party, Role, Target};
use proto::model::reader::Reader;
use proto::peer::ShardCall;
use serde::Deserialize;
use utoipa::IntoParams;

pub(crate) fn routes() -> Vec<Route> {
    vec![
        Route::get("/admin/v1/sessions", Role::Viewer, "sessions find", "Find sessions", list).also(&[404]),
        Route::get("/admin/v1/sessions/{session}", Role::Viewer, "sessions show", "Get a session", get_session),
        Route::post(
            "/admin/v1/sessions/{session}/close",
            Role::Operator,
            "sessions close",
            "Close a session's open conversation",
            close,
        )
        .audited(),
    ]
}

#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
pub struct SessionsQuery {
    /// Return only the sessions of the site with this name.
    #[param(min_length = 1, max_length = 64, pattern = "^[A-Za-z0-9_.@-]+$", nullable = false)]
    site: Option<String>,
    #[param(inline, nullable = false)]
    state: Option<SessionState>,
    /// Return only sessions whose current or most recent conversation is assigned to this agent.
    #[param(min_length = 1, max_length = 64, nullable = false)]
    agent: Option<String>,
    #[param(pattern = "^[0-9a-f]{32}$", nullable = false)]
    visitor: Option<String>,
    /// Return the sessions after this one. Use `next` from the previous page.
    #[param(pattern = "^[0-9a-f]{32}$", nullable = false)]
    after: Option<String>,
    #[param(minimum = 1, maximum = 1000, nullable = false)]
    limit: Option<u32>,
}

#[expect(clippy::disallowed_methods, reason = "the operator's admin API")]
async fn list(app: Data<App>, query: Query<SessionsQuery>) -> Answer<Sessions> {
    let limit = limit(query.limit)?;
    let site = match &query.site {
        None => None,
        Some(name) => {
            let found = read_meta(&app, |state| state.site_by_name(name).map(|(site, _)| site))?;
            Some(found.ok_or_else(|| Problem::not_found("no such site"))?)
        }
    };
    let request = SessionsRequest {
        site,
        reader: Some(Reader::system(site)),
        state: query.state,
        agent: agent_filter(&app, site, query.agent.as_deref())?,
        visitor: id_of("visitor", query.visitor.as_deref())?,
        after: id_of("after", query.after.as_deref())?,
        limit,
    };
    Ok(Json(find_sessions(&app, request).await))
}

#[expect(clippy::disallowed_methods, reason = "the operator's admin API")]
async fn get_session(app: Data<App>, session: Path<String>) -> Answer<SessionView> {
    Ok(Json(read_session(&app, Reader::system(None), parse_session_id(&session)?).await?))
}

/// Closes the open conversation as the system. Also succeeds if no conversation is open.
#[expect(clippy::disallowed_methods, reason = "the operator's admin API")]
async fn close(app: Data<App>, session: Path<String>) -> Answer<SessionView> {
    let session = parse_session_id(&session)?;
    let view = read_session(&app, Reader::system(None), session).await?;
    let close = Close { session, by: Party::System, seen: view.head, read: view.head, reason: String::new() };
    change(&app, session, close.command()).await
}

/// Applies a command to a session, and returns the updated session.
/// # Errors
/// The rules forbid it, or the shard has no leader.
#[expect(clippy::disallowed_methods, reason = "the operator's admin API")]
pub async fn change(app: &App, session: SessionId, command: Command) -> Answer<SessionView> {
    let shard = app.cluster.router.shard_of(Target::Session(session));
    done(call_shard(app, shard, ShardCall::Propose(command)).await)?;
    Ok(Json(read_session(app, Reader::system(None), session).await?))
}
