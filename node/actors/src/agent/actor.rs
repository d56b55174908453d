//! The actor of one agent at the shard's leader: it logs whether the agent is online as their sockets come and go.
//! Invariant: one change of presence is under way at a time.

use super::{logins, seat_access};
use cluster::node::ClusterNode;
use cluster::router::{Guarded, ReplyTo};
use cluster::shard::Shard;
use node_sockets::push::Subscribers;
use node_sockets::push::subscriptions::agent_state;
use proto::client::limits::PRESENCE_GRACE;
use proto::ids::{AgentId, NodeId};
use proto::log::command::{Command, TokenHash};
use proto::model::agent::AgentChange;
use proto::peer::{Refused, ShardCall, ShardReply};
use ractor::{Actor, ActorProcessingErr, ActorRef};
use std::sync::{Arc, Weak};
use tokio_util::task::TaskTracker;

pub enum AgentMessage {
    Call {
        caller: NodeId,
        call: Arc<ShardCall>,
        reply: Guarded,
    },
    /// Sockets may have closed: start the grace period if none is left.
    CheckPresence,
    /// A node with a socket of the agent has subscribed: earlier grace periods no longer count.
    Attached,
    /// The grace period of this number is over.
    GraceExpired(u64),
    /// Ends the actor after the calls that wait. This is a message, because ractor drops an actor that is drained before it has started,
    /// together with its mailbox.
    Leave,
}

/// The actor; its state is [`AgentActorState`].
pub struct Agent;

pub struct AgentArguments {
    pub agent: AgentId,
    pub shard: Arc<Shard>,
    pub subscribers: Arc<Subscribers>,
    pub node: Weak<ClusterNode>,
}

pub struct AgentActorState {
    here: Arc<AgentArguments>,
    /// Counts grace periods, so that the end of an old one is ignored.
    grace: u64,
    waiting: bool,
    reads: TaskTracker,
}

impl Actor for Agent {
    type Msg = AgentMessage;
    type State = AgentActorState;
    type Arguments = AgentArguments;

    async fn pre_start(
        &self,
        myself: ActorRef<AgentMessage>,
        here: AgentArguments,
    ) -> Result<AgentActorState, ActorProcessingErr> {
        // After a failover no node has subscribed yet. The grace period gives them time to do so.
        let _ = myself.send_message(AgentMessage::CheckPresence);
        Ok(AgentActorState { here: Arc::new(here), grace: 0, waiting: false, reads: TaskTracker::new() })
    }

    async fn handle(
        &self,
        myself: ActorRef<AgentMessage>,
        message: AgentMessage,
        state: &mut AgentActorState,
    ) -> Result<(), ActorProcessingErr> {
        match message {
            AgentMessage::Call { caller, call, reply } => state.handle_call(&myself, caller, call, reply),
            AgentMessage::CheckPresence => state.check_presence(&myself),
            AgentMessage::Attached => state.waiting = false,
            AgentMessage::GraceExpired(number) => state.on_grace_expired(number),
            // Unlike `stop`, this lets the calls finish that arrived in the meantime.
            AgentMessage::Leave => myself.drain()?,
        }
        Ok(())
    }
}

impl AgentActorState {
    fn handle_call(&mut self, myself: &ActorRef<AgentMessage>, caller: NodeId, call: Arc<ShardCall>, reply: Guarded) {
        match call.as_ref() {
            ShardCall::AttachAgent { agent, token } => {
                self.waiting = false;
                let (here, agent, token, myself) = (self.here.clone(), *agent, *token, myself.clone());
                self.reads.spawn(async move {
                    let reply_is = attach(&here, agent, token, caller).await;
                    // Sent before the answer, so that a detach after the answer starts a new grace period.
                    let _ = myself.send_message(AgentMessage::Attached);
                    reply.send(reply_is);
                });
            }
            ShardCall::DetachAgent { agent } => {
                if self.here.subscribers.remove_agent(*agent, caller) {
                    self.check_presence(myself);
                }
                reply.send(ShardReply::Done);
            }
            _ => reply.send(ShardReply::Unknown),
        }
    }

    fn check_presence(&mut self, myself: &ActorRef<AgentMessage>) {
        if self.waiting || self.here.subscribers.has_agent(self.here.agent) {
            return;
        }
        self.waiting = true;
        self.grace += 1;
        let agent = self.here.agent;
        if self.here.shard.version() >= 2 {
            let change = Box::new(AgentChange::Unreachable);
            self.here.shard.propose(&Command::Agent { agent, change }, ReplyTo::Nobody);
        }
        let number = self.grace;
        // The timer ends with the actor.
        drop(myself.send_after(PRESENCE_GRACE, move || AgentMessage::GraceExpired(number)));
    }

    fn on_grace_expired(&mut self, number: u64) {
        if number != self.grace || !self.waiting {
            return;
        }
        self.waiting = false;
        if !self.here.subscribers.has_agent(self.here.agent) {
            let command = Command::AgentPresence { agent: self.here.agent, online: false };
            self.here.shard.propose(&command, ReplyTo::Nobody);
        }
    }
}

async fn attach(here: &AgentArguments, agent: AgentId, token: Option<TokenHash>, caller: NodeId) -> ShardReply {
    let view = match here.shard.read(|state, rows| state.agent(rows, agent)).await {
        Err(reply) => return reply,
        Ok(Err(error)) => return here.shard.halt(&error.to_string()),
        Ok(Ok(None)) => return ShardReply::Refused(Refused::UnknownAgent),
        Ok(Ok(Some(view))) => view,
    };
    let Some(node) = here.node.upgrade() else { return ShardReply::Unknown };
    if let Some(token) = token {
        if !logins::is_valid(&node, agent, &view, &token) {
            return ShardReply::Refused(Refused::BadToken);
        }
        logins::record_use(&here.shard, agent, &view, token);
    }
    if view.is_barred && node.with_meta(|state| state.is_assignable(agent)) == Some(true) {
        // The account was allowed a seat again, and no node has told this shard yet.
        seat_access::set(&node, agent, false).await;
    }
    here.subscribers.add_agent(here.shard.id, agent, caller);
    // This may be repeated: apply changes only what is different.
    let command = Command::AgentPresence { agent, online: true };
    match here.shard.propose_and_wait(&command).await {
        ShardReply::Done => {}
        other => return other,
    }
    // Read the row again: conversations assigned before the subscription must be in the answer.
    match here.shard.peek(|state, rows| state.agent(rows, agent)) {
        Ok(Some(view)) => ShardReply::AgentAttached(agent_state(view)),
        Ok(None) => ShardReply::Refused(Refused::UnknownAgent),
        Err(error) => here.shard.halt(&error.to_string()),
    }
}
