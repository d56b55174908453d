//! The pushes from a shard's leader to the nodes that subscribed to its sessions and agents.
//! Invariant: a later read recovers a lost push.

use crate::ids::{AgentId, BotId, SessionId, ShardId};
use crate::log::command::{Event, Party, TokenHash};
use crate::peer::AgentState;
use bincode::{Decode, Encode};

/// A push from a shard's leader to a subscribed node. The node sends no reply.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub enum Push {
    Event {
        session: SessionId,
        event: Event,
    },
    Cursor {
        session: SessionId,
        party: Party,
        received: u64,
        read: u64,
    },
    Typing {
        session: SessionId,
        party: Party,
        on: bool,
        draft: String,
    },
    Agent {
        agent: AgentId,
        state: AgentState,
    },
    /// An agent came online or went offline. Nodes notify the visitors of the agent's open conversations.
    Presence {
        agent: AgentId,
        online: bool,
        open: Vec<SessionId>,
    },
    /// These tokens of the visitor were revoked.
    LoggedOut {
        session: SessionId,
        gone: Vec<TokenHash>,
    },
    /// These logins of the agent have ended.
    AgentLoggedOut {
        agent: AgentId,
        gone: Vec<TokenHash>,
    },
    /// A bot is writing. `text` is the next part of its answer, which begins at byte `offset`. Since version 4.
    BotTyping {
        session: SessionId,
        bot: BotId,
        name: String,
        offset: u32,
        text: String,
    },
}

/// All pushes from one apply round of a shard to one node.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct Pushes {
    pub shard: ShardId,
    pub epoch: u64,
    pub items: Vec<Push>,
}
