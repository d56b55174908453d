//! Transfers a conversation to another agent.
//! Invariant: the receiving agent must be online.

use actix_web::web::{Data, Json, Path};
use node_api::{ExpectedAssignee, wait_for_assignment};
use node_base::http::problem::Problem;
use node_helpdesk::names::agent_of;
use node_services::app::App;
use node_services::http::extractors::Answer;
use node_services::http::route::Route;
use node_sockets::calls::conversation_actions::{self, Actor, Recipient};
use node_sockets::calls::meta::read_meta;
use node_sockets::calls::sessions::{SessionState, SessionView, closed, parse_session_id, read_session};
use node_sockets::calls::shards::done;
use proto::log::command::Role;
use proto::model::reader::Reader;
use proto::peer::ShardReply;
use serde::Deserialize;
use utoipa::ToSchema;

pub(crate) fn routes() -> Vec<Route> {
    vec![
        Route::post(
            "/admin/v1/sessions/{session}/move",
            Role::Operator,
            "sessions move",
            "Transfer a session's open conversation to another agent",
            move_session,
        )
        .audited(),
    ]
}

#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct MoveSession {
    /// The agent to assign the conversation to. They must belong to the session's site and be online.
    #[schema(min_length = 1, max_length = 64, example = "a17")]
    pub agent: String,
}

/// Also succeeds if the agent already has the conversation.
#[expect(clippy::disallowed_methods, reason = "the operator's admin API")]
async fn move_session(app: Data<App>, session: Path<String>, body: Json<MoveSession>) -> Answer<SessionView> {
    let session = parse_session_id(&session)?;
    let view = read_session(&app, Reader::system(None), session).await?;
    let agent = agent_of(&app, Some(view.site), &body.agent)?;
    let site = read_meta(&app, |state| state.agents.get(&agent).map(|row| row.site))?;
    let site = site.ok_or_else(|| Problem::not_found("no such agent"))?;
    if view.site != site {
        return Err(Problem::refused(format!("{agent} belongs to {site}, but the session belongs to {}", view.site)));
    }
    if view.state == SessionState::Closed {
        return Err(closed());
    }
    let (node, hub) = (app.cluster.clone(), app.hub.clone());
    let actor = Actor { reader: view.reader, agent: None, can_manage_all: true, can_exceed_capacity: true };
    let to = Recipient::Agent(agent);
    let head = view.head;
    let moved =
        app.on_cluster_runtime(
            async move { conversation_actions::transfer((&node, &hub), actor, session, to, head).await },
        );
    if let Err(reply) = moved.await.unwrap_or(Err(ShardReply::Unknown)) {
        done(reply)?;
        return Err(node_sockets::calls::meta::unexpected());
    }
    Ok(Json(wait_for_assignment(&app, view.reader, session, ExpectedAssignee::Is(agent)).await?))
}
