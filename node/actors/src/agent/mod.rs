//! The agent actors of the shards that this node leads. They know which agents are online.
//! Invariant: an agent goes online when their first socket opens, and offline a grace period after the last one closes.

mod actor;
mod logins;
mod seat_access;

use crate::registry::{Actors, Kind};
use actor::{Agent, AgentArguments, AgentMessage};
use cluster::node::ClusterNode;
use cluster::router::{ReplyGuard, ReplyTo};
use cluster::shard::Shard;
pub use logins::has_token;
use node_sockets::push::Subscribers;
use proto::ids::{AgentId, NodeId, ShardId};
use proto::peer::{ShardCall, ShardReply};
use ractor::ActorRef;
pub use seat_access::follow as follow_accounts;
use std::sync::{Arc, Weak};
use tokio::runtime::Handle;

/// The maximum number of agent actors on one node.
const ACTORS_MAX: usize = 100_000;

/// The agent actors of this node.
pub struct Agents {
    actors: Arc<Actors<AgentId, AgentMessage>>,
    subscribers: Arc<Subscribers>,
    node: Weak<ClusterNode>,
}

impl Agents {
    pub fn start(subscribers: Arc<Subscribers>, node: Weak<ClusterNode>, runtime: &Handle) -> Arc<Agents> {
        let kind = Kind {
            name: "agent",
            counted: |count| metrics::gauge!("chat_agent_actors").set(count as f64),
            failed: || {},
        };
        Arc::new(Agents { actors: Actors::start(kind, runtime), subscribers, node })
    }

    pub fn deliver(&self, agent: AgentId, shard: &Arc<Shard>, caller: NodeId, call: Arc<ShardCall>, reply: ReplyTo) {
        let Some(actor) = self.activate(agent, shard) else {
            return reply.send(ShardReply::Overloaded { retry_after_ms: 1_000 });
        };
        if actor.send_message(AgentMessage::Call { caller, call, reply: ReplyGuard::new(reply) }).is_err() {
            // When the undelivered message is dropped, its reply guard tells the caller to retry. The next call starts
            // a new actor.
            self.actors.forget(agent, actor.get_id());
        }
    }

    fn activate(&self, agent: AgentId, shard: &Arc<Shard>) -> Option<ActorRef<AgentMessage>> {
        if self.actors.count() >= ACTORS_MAX && !self.actors.contains(agent) {
            return None;
        }
        self.actors.get(agent, shard.id, |supervisor| {
            let (subscribers, node) = (self.subscribers.clone(), self.node.clone());
            let arguments = AgentArguments { agent, shard: shard.clone(), subscribers, node };
            ractor::ActorRuntime::spawn_linked_instant(None, Agent, arguments, supervisor).map(|(actor, _)| actor)
        })
    }

    /// Starts the actors of online agents in a shard that this node now leads. Those without a socket go offline after
    /// the grace period.
    pub fn on_became_leader(&self, shard: &Arc<Shard>) {
        let online = shard.peek(|state, rows| state.online_agents(rows));
        match online {
            Ok(online) => {
                for agent in online {
                    self.activate(agent, shard);
                }
            }
            Err(error) => {
                shard.halt(&error.to_string());
            }
        }
    }

    pub fn left(&self, shard: ShardId) {
        for actor in self.actors.take(|entry| entry.shard == shard) {
            // An error means that the actor has ended already, which is fine.
            let _ = actor.send_message(AgentMessage::Leave);
        }
    }

    /// Called when a node goes down. Each actor checks whether its agent still has a socket.
    pub fn node_down(&self, _node: NodeId) {
        // An error means that the actor has ended, and there is no presence to correct.
        let _ = self.actors.map(|entry| entry.actor.send_message(AgentMessage::CheckPresence).is_ok());
    }
}

#[cfg(test)]
mod tests {
    use crate::test_node;
    use proto::ids::{AgentId, ShardId, SiteId};
    use proto::log::command::Command;
    use proto::model::agent::AgentChange;
    use proto::peer::{ShardCall, ShardReply};

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn the_first_login_in_a_new_cluster_is_not_refused() {
        let (cluster, _data) = test_node::start_single_node().await;
        let (site, name, device) = (SiteId(1), "ann".to_owned(), String::new());
        let change = Box::new(AgentChange::LogIn { site, name, token: [7; 32], device });
        let login = ShardCall::Propose(Command::Agent { agent: AgentId(1), change });
        assert_eq!(cluster.router.call(ShardId(1), login).await, ShardReply::Done);
    }
}
