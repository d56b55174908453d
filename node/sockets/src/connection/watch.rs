//! Lets supervisors follow conversations of other agents.
//! Invariant: an agent below the supervisor role is refused before anything is read.

use super::socket::{Socket, Who};
use crate::connection::requests::{forbidden, forward_to_target};
use crate::push::Hub;
use proto::client::limits::RESUME_SESSIONS_MAX;
use proto::client::{ErrorCode, ErrorInfo, Reply, Watch};
use proto::ids::{AgentId, SessionId};
use proto::log::command::{AgentRole, Target};
use proto::peer::ShardReply;
use std::sync::Arc;

/// The agent's role, as this node knows it.
pub fn role(hub: &Hub, agent: AgentId) -> Option<AgentRole> {
    let role = |node: Arc<cluster::node::ClusterNode>| node.with_meta(|state| Some(state.active_agent(agent)?.role));
    hub.node().and_then(role).flatten()
}

/// Whether the agent is at least a supervisor.
pub fn can_watch(hub: &Hub, agent: AgentId) -> bool {
    role(hub, agent).is_some_and(|role| role >= AgentRole::Supervisor)
}

/// Starts or stops following a session of the supervisor's site.
pub fn watch(socket: &Arc<Socket>, who: Who, id: u64, Watch { session, on, seq }: Watch) {
    let Who::Agent { agent, .. } = who else { return socket.error(Some(id), forbidden()) };
    if !can_watch(&socket.hub, agent) {
        return socket.error(Some(id), forbidden());
    }
    if on && socket.with(|state| state.sessions.iter().filter(|sub| sub.watching).count()) >= RESUME_SESSIONS_MAX {
        return socket.error(
            Some(id),
            ErrorInfo::new(ErrorCode::BadRequest, "watch: a connection can watch at most 500 sessions"),
        );
    }
    let task_socket = socket.clone();
    forward_to_target(socket, id, Target::Session(session), move |_, _| async move {
        if !on {
            stop(&task_socket, agent, session);
            return Ok(Reply::Ok);
        }
        let hub = task_socket.hub.clone();
        match hub.attach_session(&task_socket, session, None, seq, true).await {
            Ok(_) => {}
            // The socket already follows the session, so the session is known to be visible.
            Err(ShardReply::Done) => {
                task_socket.with(|state| state.subscription(session).into_iter().for_each(|sub| sub.watching = true));
                return Ok(Reply::Ok);
            }
            Err(other) => {
                // If the conversation was assigned to the supervisor during the failed attach, `follow_open` skipped it
                // because the socket had a subscription. Run it again.
                hub.follow_open(&task_socket, agent);
                return Err(other);
            }
        }
        hub.start_delivery(&task_socket, session);
        Ok(Reply::Ok)
    });
}

/// Stops watching all sessions. Called when the agent is no longer a supervisor.
pub fn stop_watching(socket: &Arc<Socket>, agent: AgentId) {
    let watched: Vec<SessionId> =
        socket.with(|state| state.sessions.iter().filter(|sub| sub.watching).map(|sub| sub.session).collect());
    for session in watched {
        stop(socket, agent, session);
    }
}

/// Stops watching a session. If the conversation is assigned to the supervisor, the socket keeps following it.
fn stop(socket: &Arc<Socket>, agent: AgentId, session: SessionId) {
    let should_detach = socket.with(|state| {
        let sub = state.subscription(session)?;
        Some(std::mem::take(&mut sub.watching) && sub.agent != Some(agent))
    });
    if should_detach == Some(true) {
        socket.hub.detach(socket, session);
    }
}
