//! Handles requests about a site's desk: agents' actions on offers and the queue.
//! Invariant: agents act only at the desk of their own site, and only on their own behalf.

use super::{forbidden, forward_to_target};
use crate::calls::conversation_actions::{self, Actor, Recipient};
use crate::connection::socket::{Socket, Who};
use crate::connection::watch;
use proto::client::limits::QUEUE_LIMIT_DEFAULT;
use proto::client::{Queue, Reply, Transfer, TransferTo, Verb, Waiting};
use proto::ids::{AgentId, SessionId, SiteId, TeamId};
use proto::log::command::{Command, Party, Target};
use proto::model::reader::Reader;
use proto::peer::{ConversationRead, ShardCall, ShardReply};
use std::sync::Arc;

/// Handles a request that only agents may make.
pub fn dispatch(socket: &Arc<Socket>, who: Who, id: u64, verb: &Verb<'_>) {
    let Who::Agent { agent, site } = who else { return socket.error(Some(id), forbidden()) };
    let call = match *verb {
        Verb::Accept(request) => Command::Accept { site, agent, session: request.session, offer: request.offer },
        Verb::Decline(request) => Command::Decline { site, agent, session: request.session, offer: request.offer },
        Verb::Take(request) => return take(socket, (agent, site), id, (request.session, request.conversation)),
        Verb::Seat(seat) => Command::AgentState { agent, state: seat.state },
        Verb::Dismiss(request) => Command::DismissMention { agent, session: request.session, seq: request.seq },
        Verb::Queue(request) => {
            let limit = request.limit.unwrap_or(QUEUE_LIMIT_DEFAULT) as u32;
            return queue(socket, id, who.reader(), limit);
        }
        _ => return socket.error(Some(id), forbidden()),
    };
    let targets_agent = matches!(call, Command::AgentState { .. } | Command::DismissMention { .. });
    let target = if targets_agent { Target::Agent(agent) } else { Target::Desk(site) };
    call_desk(socket, id, target, ShardCall::Propose(call));
}

fn take(socket: &Arc<Socket>, (agent, site): (AgentId, SiteId), id: u64, request: (SessionId, u64)) {
    let hub = socket.hub.clone();
    forward_to_target(socket, id, Target::Desk(site), move |_, _| async move {
        let node = hub.node().ok_or(ShardReply::Unknown)?;
        conversation_actions::take(&node, (site, agent), request).await.map(|()| Reply::Ok)
    });
}

fn call_desk(socket: &Arc<Socket>, id: u64, target: Target, call: ShardCall) {
    forward_to_target(socket, id, target, |router, shard| {
        let pending = router.call(shard, call);
        async move {
            match pending.await {
                ShardReply::Done => Ok(Reply::Ok),
                other => Err(other),
            }
        }
    });
}

fn queue(socket: &Arc<Socket>, id: u64, reader: Reader, limit: u32) {
    forward_to_target(socket, id, Target::Desk(reader.site()), |_, shard| {
        let pending = socket.hub.read_shard(shard, reader, ConversationRead::Queue { limit });
        async move {
            match pending.await {
                ShardReply::Queue { waiting, total } => {
                    let waiting = waiting.into_iter().map(client_waiting).collect();
                    Ok(Reply::Queue(Queue { waiting, total }))
                }
                other => Err(other),
            }
        }
    });
}

fn client_waiting(entry: proto::peer::Waiting) -> Waiting {
    let proto::peer::Waiting { session, conversation, team, priority, since_ms } = entry;
    let team = (team != TeamId(0)).then_some(team);
    Waiting { session, conversation, team, priority, since: since_ms }
}

/// Closes a conversation. Agents can close their own, and supervisors any in their site.
pub fn close(
    socket: &Arc<Socket>,
    (agent, site): (AgentId, SiteId),
    id: u64,
    (session, seen, reason): (SessionId, u64, String),
) {
    let assignee = socket.with(|state| state.subscription(session).and_then(|sub| sub.agent));
    let can_manage_all = watch::can_watch(&socket.hub, agent);
    if assignee == Some(agent) || !can_manage_all {
        let close = conversation_actions::Close { session, by: Party::Agent(agent), seen, read: seen, reason };
        return call_desk(socket, id, Target::Session(session), ShardCall::Propose(close.command()));
    }
    let hub = socket.hub.clone();
    let actor =
        Actor { reader: Reader::agent(site, agent), agent: Some(agent), can_manage_all, can_exceed_capacity: false };
    forward_to_target(socket, id, Target::Session(session), move |_, _| async move {
        let node = hub.node().ok_or(ShardReply::Unknown)?;
        conversation_actions::close((&node, &hub), actor, session, seen, reason).await.map(|()| Reply::Ok)
    });
}

/// Transfers the conversation to another agent, to a team or back to the queue.
pub fn transfer(socket: &Arc<Socket>, who: Who, id: u64, request: Transfer) {
    let Who::Agent { agent, site } = who else { return socket.error(Some(id), forbidden()) };
    let Transfer { session, to, seen } = request;
    let to = match to {
        TransferTo::Agent(to) => Recipient::Agent(to),
        TransferTo::Team(team) => Recipient::Team(team),
        TransferTo::Queue => Recipient::Queue,
    };
    // Without `seen`, the request refers to the conversation that the socket currently knows.
    let seen = seen.unwrap_or_else(|| socket.with(|state| state.known(session)));
    let hub = socket.hub.clone();
    let actor = Actor {
        reader: Reader::agent(site, agent),
        agent: Some(agent),
        can_manage_all: watch::can_watch(&hub, agent),
        can_exceed_capacity: false,
    };
    forward_to_target(socket, id, Target::Session(session), move |_, _| async move {
        let node = hub.node().ok_or(ShardReply::Unknown)?;
        conversation_actions::transfer((&node, &hub), actor, session, to, seen).await.map(|()| Reply::Ok)
    });
}
