//! The actor of one agent at the shard's leader. It writes the agent's presence to the Raft log as their sockets open
//! and close.
//! Invariant: only one change of presence is in progress at a time.

use super::{logins, seat_access};
use cluster::node::ClusterNode;
use cluster::router::{ReplyGuard, ReplyTo};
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
        reply: ReplyGuard,
    },
    /// Sockets may have closed: start the grace period if none is left.
    CheckPresence,
    /// A node with a socket of the agent has subscribed: earlier grace periods no longer count.
    Attached,
    /// The grace period with this number has ended.
    GraceExpired(u64),
    /// Stops the actor after the queued calls. This is a message, because ractor drops an actor that is drained before
    /// it has started, together with its mailbox.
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
    context: Arc<AgentArguments>,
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
        context: AgentArguments,
    ) -> Result<AgentActorState, ActorProcessingErr> {
        // After a failover no node has subscribed yet. The grace period gives them time to do so.
        let _ = myself.send_message(AgentMessage::CheckPresence);
        Ok(AgentActorState { context: Arc::new(context), grace: 0, waiting: false, reads: TaskTracker::new() })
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
            // Unlike `stop`, this finishes the calls that arrived in the meantime.
            AgentMessage::Leave => myself.drain()?,
        }
        Ok(())
    }
}

impl AgentActorState {
    fn handle_call(
        &mut self,
        myself: &ActorRef<AgentMessage>,
        caller: NodeId,
        call: Arc<ShardCall>,
        reply: ReplyGuard,
    ) {
        match call.as_ref() {
            ShardCall::AttachAgent { agent, token } => {
                self.waiting = false;
                let (context, agent, token, myself) = (self.context.clone(), *agent, *token, myself.clone());
                self.reads.spawn(async move {
                    let result = attach(&context, agent, token, caller).await;
                    // Send this before the reply, so that a detach after the reply starts a new grace period.
                    let _ = myself.send_message(AgentMessage::Attached);
                    reply.send(result);
                });
            }
            ShardCall::DetachAgent { agent } => {
                if self.context.subscribers.remove_agent(*agent, caller) {
                    self.check_presence(myself);
                }
                reply.send(ShardReply::Done);
            }
            _ => reply.send(ShardReply::Unknown),
        }
    }

    fn check_presence(&mut self, myself: &ActorRef<AgentMessage>) {
        if self.waiting || self.context.subscribers.has_agent(self.context.agent) {
            return;
        }
        self.waiting = true;
        self.grace += 1;
        let agent = self.context.agent;
        let change = Box::new(AgentChange::Unreachable);
        self.context.shard.propose(&Command::Agent { agent, change }, ReplyTo::Nobody);
        let number = self.grace;
        // The timer ends with the actor.
        drop(myself.send_after(PRESENCE_GRACE, move || AgentMessage::GraceExpired(number)));
    }

    fn on_grace_expired(&mut self, number: u64) {
        if number != self.grace || !self.waiting {
            return;
        }
        self.waiting = false;
        if !self.context.subscribers.has_agent(self.context.agent) {
            let command = Command::AgentPresence { agent: self.context.agent, online: false };
            self.context.shard.propose(&command, ReplyTo::Nobody);
        }
    }
}

async fn attach(context: &AgentArguments, agent: AgentId, token: Option<TokenHash>, caller: NodeId) -> ShardReply {
    let view = match context.shard.read(|state, rows| state.agent(rows, agent)).await {
        Err(reply) => return reply,
        Ok(Err(error)) => return context.shard.halt(&error.to_string()),
        Ok(Ok(None)) => return ShardReply::Refused(Refused::UnknownAgent),
        Ok(Ok(Some(view))) => view,
    };
    let Some(node) = context.node.upgrade() else { return ShardReply::Unknown };
    if let Some(token) = token {
        if !logins::is_valid(&node, agent, &view, &token) {
            return ShardReply::Refused(Refused::BadToken);
        }
        logins::record_use(&context.shard, agent, &view, token);
    }
    if view.is_access_revoked && node.with_meta(|state| state.is_assignable(agent)) == Some(true) {
        // The agent may be assigned conversations again, but this shard has not been updated yet.
        seat_access::set(&node, agent, false).await;
    }
    context.subscribers.add_agent(context.shard.id, agent, caller);
    // The command is idempotent, so it may be repeated.
    let command = Command::AgentPresence { agent, online: true };
    match context.shard.propose_and_wait(&command).await {
        ShardReply::Done => {}
        other => return other,
    }
    // Read the row again: conversations assigned before the subscription must be in the reply.
    match context.shard.peek(|state, rows| state.agent(rows, agent)) {
        Ok(Some(view)) => ShardReply::AgentAttached(agent_state(view)),
        Ok(None) => ShardReply::Refused(Refused::UnknownAgent),
        Err(error) => context.shard.halt(&error.to_string()),
    }
}
