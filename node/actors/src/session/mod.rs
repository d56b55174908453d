//! The session actors of the shards that this node leads: started by a call, and ended (passivated) when idle.
//! Invariant: an actor holds no data that the rows do not have, so losing one loses nothing.

mod actor;
#[cfg(test)]
mod bounds_tests;
mod encryption;
mod facts;
#[cfg(test)]
mod replay_tests;
#[cfg(test)]
mod tests;

use crate::registry::{Active, Actors, Kind};
use actor::{Session, SessionArguments, SessionMessage};
use cluster::config::OVERLOADED_RETRY_MS;
use cluster::node::ClusterNode;
use cluster::router::{ReplyGuard, ReplyTo};
use cluster::shard::Shard;
use node_base::settings::{SESSION_IDLE, number};
use node_base::supervisor::{next_turn, supervise};
use node_bots::Bots;
use node_sockets::push::Subscribers;
use proto::ids::{NodeId, SessionId, ShardId};
use proto::peer::{ShardCall, ShardReply};
use ractor::{ActorRef, MessagingErr};
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};
use tokio::runtime::Handle;
use tokio::sync::Semaphore;

/// The maximum number of session actors on one node. Above it, the longest idle ones are passivated.
const ACTORS_MAX: usize = 50_000;
/// The maximum number of queued and running calls, for all sessions of a node together.
const CALLS_MAX: usize = 16 << 10;
/// How often idle actors are passivated.
const SWEEP_INTERVAL: Duration = Duration::from_secs(10);

/// The session actors of this node.
pub struct Sessions {
    actors: Arc<Actors<SessionId, SessionMessage>>,
    permits: Arc<Semaphore>,
    subscribers: Arc<Subscribers>,
    bots: Arc<Bots>,
    node: Weak<ClusterNode>,
}

impl Sessions {
    pub fn start(
        subscribers: Arc<Subscribers>,
        bots: Arc<Bots>,
        node: Weak<ClusterNode>,
        runtime: &Handle,
    ) -> Arc<Sessions> {
        let kind = Kind {
            name: "session",
            counted: |count| metrics::gauge!("chat_session_actors").set(count as f64),
            failed: || metrics::counter!("chat_session_panics_total").increment(1),
        };
        let actors = Actors::start(kind, runtime);
        let permits = Arc::new(Semaphore::new(CALLS_MAX));
        let sessions = Arc::new(Sessions { actors, permits, subscribers, bots, node });
        runtime.spawn(supervise("idle-sessions", Arc::downgrade(&sessions), sweep));
        sessions
    }

    /// Hands a call to the session's actor. If the node has too many calls, it answers `Overloaded` at once.
    pub fn deliver(
        &self,
        session: SessionId,
        shard: &Arc<Shard>,
        caller: NodeId,
        call: Arc<ShardCall>,
        reply: ReplyTo,
    ) {
        let Ok(permit) = self.permits.clone().try_acquire_owned() else {
            return reply.send(ShardReply::Overloaded { retry_after_ms: OVERLOADED_RETRY_MS });
        };
        let mut message =
            SessionMessage::Call { caller, call, reply: ReplyGuard::new(reply), permit, arrived: Instant::now() };
        // The second attempt is for an actor that was passivated between look-up and send.
        for _ in 0..2 {
            let Some(actor) = self.activate(session, shard) else { break };
            match actor.send_message(message) {
                Ok(()) => return,
                Err(MessagingErr::SendErr(returned)) => {
                    message = returned;
                    self.actors.forget(session, actor.get_id());
                }
                Err(error) => {
                    tracing::error!(%error, "failed to deliver a call to a session actor");
                    return;
                }
            }
        }
        // The message is dropped here, which asks its caller to retry.
    }

    fn activate(&self, session: SessionId, shard: &Arc<Shard>) -> Option<ActorRef<SessionMessage>> {
        self.actors.get(session, shard.id, |supervisor| {
            let arguments = SessionArguments {
                session,
                shard: shard.clone(),
                subscribers: self.subscribers.clone(),
                bots: self.bots.clone(),
                node: self.node.clone(),
            };
            ractor::ActorRuntime::spawn_linked_instant(None, Session, arguments, supervisor).map(|(actor, _)| actor)
        })
    }

    /// Passivates the actors of a shard that this node no longer leads.
    pub fn left(&self, shard: ShardId) {
        self.passivate(|active| active.shard == shard);
    }

    /// Whether the session's actor runs here.
    pub fn is_active(&self, session: SessionId) -> bool {
        self.actors.contains(session)
    }

    fn sweep(&self) {
        let now = Instant::now();
        let Some(node) = self.node.upgrade() else { return };
        let idle_max = Duration::from_secs(number(&node, SESSION_IDLE));
        self.passivate(|active| now.duration_since(active.last_used) > idle_max);
        let mut ages = self.actors.map(|active| active.last_used);
        if let over @ 1.. = ages.len().saturating_sub(ACTORS_MAX) {
            ages.sort_unstable();
            let oldest = ages[over.min(ages.len() - 1)];
            self.passivate(|active| active.last_used <= oldest);
        }
    }

    fn passivate(&self, is_due: impl Fn(&Active<SessionMessage>) -> bool) {
        for actor in self.actors.take(is_due) {
            // An error means that the actor has ended already, which is fine.
            let _ = actor.send_message(SessionMessage::Leave);
        }
    }
}

/// Passivates idle actors until the node ends.
async fn sweep(sessions: Weak<Sessions>) {
    while let Some(sessions) = next_turn(&sessions, SWEEP_INTERVAL).await {
        sessions.sweep();
    }
}
