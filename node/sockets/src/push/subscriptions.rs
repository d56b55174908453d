//! Tracks which nodes have subscribed to the sessions and agents that this node leads.
//! Invariant: the list may contain nodes that no longer need pushes, but it never lacks a subscriber, because nodes
//! subscribe again after every leader or link change.

use chat::{AgentView, Effect};
use cluster::shard::Shard;
use node_base::util::sparse_map::shrink_if_sparse;
use parking_lot::Mutex;
use proto::ids::{AgentId, NodeId, SessionId, ShardId};
use proto::log::command::Party;
use proto::peer::{AgentState, Push};
use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

/// The maximum number of subscribed sessions across a node's leaders. Further subscriptions are refused.
const SUBSCRIPTIONS_MAX: usize = 2_000_000;

#[derive(Default)]
struct Maps {
    sessions: HashMap<SessionId, (ShardId, Vec<NodeId>)>,
    agents: HashMap<AgentId, (ShardId, Vec<NodeId>)>,
}

/// The nodes that subscribed to the sessions and agents in the shards that this node leads.
#[derive(Default)]
pub struct Subscribers {
    maps: Mutex<Maps>,
}

impl Subscribers {
    /// Returns false if there are too many subscriptions.
    pub fn add_session(&self, shard: ShardId, session: SessionId, node: NodeId) -> bool {
        let mut maps = self.maps.lock();
        if maps.sessions.len() >= SUBSCRIPTIONS_MAX && !maps.sessions.contains_key(&session) {
            return false;
        }
        let nodes = &mut maps.sessions.entry(session).or_insert_with(|| (shard, Vec::with_capacity(1))).1;
        if !nodes.contains(&node) {
            nodes.push(node);
        }
        true
    }

    pub fn remove_session(&self, session: SessionId, node: NodeId) {
        let mut maps = self.maps.lock();
        if let Some((_, nodes)) = maps.sessions.get_mut(&session) {
            nodes.retain(|known| *known != node);
            if nodes.is_empty() {
                maps.sessions.remove(&session);
                shrink_if_sparse(&mut maps.sessions);
            }
        }
    }

    pub fn add_agent(&self, shard: ShardId, agent: AgentId, node: NodeId) {
        let mut maps = self.maps.lock();
        let nodes = &mut maps.agents.entry(agent).or_insert_with(|| (shard, Vec::new())).1;
        if !nodes.contains(&node) {
            nodes.push(node);
        }
    }

    /// Returns whether no subscribed node is left.
    pub fn remove_agent(&self, agent: AgentId, node: NodeId) -> bool {
        let mut maps = self.maps.lock();
        let Some((_, nodes)) = maps.agents.get_mut(&agent) else { return true };
        nodes.retain(|known| *known != node);
        let empty = nodes.is_empty();
        if empty {
            maps.agents.remove(&agent);
        }
        empty
    }

    pub fn has_agent(&self, agent: AgentId) -> bool {
        self.maps.lock().agents.contains_key(&agent)
    }

    /// Drops the subscriptions of a shard that this node no longer leads. The nodes subscribe at the new leader.
    pub fn forget_shard(&self, shard: ShardId) {
        let mut maps = self.maps.lock();
        maps.sessions.retain(|_, (owner_shard, _)| *owner_shard != shard);
        shrink_if_sparse(&mut maps.sessions);
        maps.agents.retain(|_, (owner_shard, _)| *owner_shard != shard);
    }

    /// Drops a node's subscriptions: it has no sockets any more, or will subscribe again.
    pub fn forget_node(&self, node: NodeId) {
        let mut maps = self.maps.lock();
        maps.sessions.retain(|_, (_, nodes)| {
            nodes.retain(|known| *known != node);
            !nodes.is_empty()
        });
        shrink_if_sparse(&mut maps.sessions);
        maps.agents.retain(|_, (_, nodes)| {
            nodes.retain(|known| *known != node);
            !nodes.is_empty()
        });
    }

    /// Turns an effect into pushes for the subscribed nodes. An event skips `origin`, which gets it in the response to
    /// its call. Returns how many nodes get an event.
    pub fn route(
        &self,
        shard: &Arc<Shard>,
        origin: Option<NodeId>,
        effect: Effect,
        pushes_by_node: &mut BTreeMap<NodeId, Vec<Push>>,
    ) -> u32 {
        match effect {
            Effect::Event { session, event } => {
                let maps = self.maps.lock();
                let Some((_, nodes)) = maps.sessions.get(&session) else { return 0 };
                for node in nodes.iter().filter(|node| Some(**node) != origin) {
                    let push = Push::Event { session, event: event.as_ref().clone() };
                    pushes_by_node.entry(*node).or_default().push(push);
                }
                return nodes.iter().filter(|node| Some(**node) != origin).count() as u32;
            }
            Effect::Cursor { session, party, received, read } => {
                self.to_session(session, &Push::Cursor { session, party, received, read }, pushes_by_node);
            }
            Effect::AgentSessions { agent, .. } => self.to_agent(shard, agent, pushes_by_node),
            Effect::LoggedOut { session, gone } => {
                self.to_session(session, &Push::LoggedOut { session, gone }, pushes_by_node);
            }
            Effect::AgentLoggedOut { agent, gone } => {
                let nodes = self.maps.lock().agents.get(&agent).map(|(_, nodes)| nodes.clone()).unwrap_or_default();
                for node in nodes {
                    pushes_by_node.entry(node).or_default().push(Push::AgentLoggedOut { agent, gone: gone.clone() });
                }
            }
            // Presence goes to every node, because only other shards know where the visitors' sockets are.
            Effect::AgentPresence { .. } | Effect::Outbox { .. } | Effect::Bot { .. } => {}
        }
        0
    }

    /// The nodes whose sockets follow the session.
    pub fn of_session(&self, session: SessionId) -> Vec<NodeId> {
        self.maps.lock().sessions.get(&session).map(|(_, nodes)| nodes.clone()).unwrap_or_default()
    }

    fn to_session(&self, session: SessionId, push: &Push, pushes_by_node: &mut BTreeMap<NodeId, Vec<Push>>) {
        let maps = self.maps.lock();
        let Some((_, nodes)) = maps.sessions.get(&session) else { return };
        for node in nodes {
            pushes_by_node.entry(*node).or_default().push(push.clone());
        }
    }

    fn to_agent(&self, shard: &Arc<Shard>, agent: AgentId, pushes_by_node: &mut BTreeMap<NodeId, Vec<Push>>) {
        let nodes = match self.maps.lock().agents.get(&agent) {
            Some((_, nodes)) => nodes.clone(),
            None => return,
        };
        let view = shard.peek(|state, rows| state.agent(rows, agent));
        let Ok(Some(view)) = view else { return };
        tracing::debug!(%agent, version = view.version, ?nodes, "an agent's conversations changed");
        let state = agent_state(view);
        for node in nodes {
            let push = Push::Agent { agent, state: state.clone() };
            pushes_by_node.entry(node).or_default().push(push);
        }
    }

    /// Builds the pushes for a typing indicator. It is not written to the log.
    pub fn typing(&self, session: SessionId, party: Party, on: bool, draft: String) -> BTreeMap<NodeId, Vec<Push>> {
        let mut pushes_by_node = BTreeMap::new();
        self.to_session(session, &Push::Typing { session, party, on, draft }, &mut pushes_by_node);
        pushes_by_node
    }
}

/// The agent's state as it is sent to the nodes that have the agent's sockets.
pub fn agent_state(view: AgentView) -> AgentState {
    let AgentView { site, name, version, open, offers, state, mentions, .. } = view;
    AgentState { site, name, version, open, offers, state, mentions }
}
