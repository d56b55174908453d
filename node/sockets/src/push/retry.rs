//! Retries pushes that hit a full queue. Only each session's latest event and each agent's latest state are kept.
//! Invariant: a node whose link stays up eventually gets the newest event, and reads the earlier ones from the history.

use super::Hub;
use cluster::node::ClusterNode;
use parking_lot::Mutex;
use proto::ids::{AgentId, NodeId, SessionId, ShardId};
use proto::peer::{Push, Pushes};
use std::collections::{BTreeMap, HashMap};
use std::sync::{Arc, Weak};
use std::time::Duration;
use tokio::sync::Notify;

const RETRY_INTERVAL: Duration = Duration::from_millis(100);
/// The maximum number of sessions and agents whose pushes are kept for one node. Further pushes are dropped: a node
/// that is so far behind loses its link and then subscribes again.
const MISSED_MAX: usize = 50_000;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
enum Subject {
    Session(SessionId),
    Agent(AgentId),
    Tokens(SessionId),
    Logins(AgentId),
}

type ByNode = BTreeMap<NodeId, HashMap<Subject, (ShardId, Push)>>;

/// The pushes that could not be sent.
#[derive(Default)]
pub struct Missed {
    by_node: Mutex<ByNode>,
    wake: Notify,
}

impl Missed {
    /// Starts the task that sends them again. It ends with the node.
    pub fn start(node: Weak<ClusterNode>, hub: &Arc<Hub>) -> Arc<Missed> {
        let missed = Arc::new(Missed::default());
        let retried = missed.clone();
        hub.spawn(async move {
            loop {
                retried.wake.notified().await;
                tokio::time::sleep(RETRY_INTERVAL).await;
                let Some(node) = node.upgrade() else { return };
                retried.retry(&node);
            }
        });
        missed
    }

    /// Stores the pushes that must be retried. Cursors, typing and presence may be lost.
    pub fn add(&self, to: NodeId, pushes: Pushes) {
        let mut by_node = self.by_node.lock();
        let kept = by_node.entry(to).or_default();
        for push in pushes.items {
            let subject = match &push {
                Push::Event { session, .. } => Subject::Session(*session),
                Push::Agent { agent, .. } => Subject::Agent(*agent),
                Push::LoggedOut { session, .. } => Subject::Tokens(*session),
                Push::AgentLoggedOut { agent, .. } => Subject::Logins(*agent),
                Push::Cursor { .. } | Push::Typing { .. } | Push::BotTyping { .. } | Push::Presence { .. } => continue,
            };
            let is_newer = kept.get(&subject).is_none_or(|(_, known)| sequence_of(known) <= sequence_of(&push));
            self.wake.notify_one();
            if let (Push::LoggedOut { gone, .. }, Some((_, Push::LoggedOut { gone: known, .. }))) =
                (&push, kept.get_mut(&subject))
            {
                known.extend(gone);
            } else if let (Push::AgentLoggedOut { gone, .. }, Some((_, Push::AgentLoggedOut { gone: known, .. }))) =
                (&push, kept.get_mut(&subject))
            {
                known.extend(gone);
            } else if is_newer && (kept.len() < MISSED_MAX || kept.contains_key(&subject)) {
                kept.insert(subject, (pushes.shard, push));
            }
        }
    }

    /// Drops a node's pushes: its link broke, so it will subscribe to everything again.
    pub fn forget_node(&self, node: NodeId) {
        self.by_node.lock().remove(&node);
    }

    fn retry(&self, node: &ClusterNode) {
        // The lock is released first, because pushes that fail again are added again.
        let taken = std::mem::take(&mut *self.by_node.lock());
        for (to, kept) in taken {
            let mut by_shard: BTreeMap<ShardId, Vec<Push>> = BTreeMap::new();
            for (shard, push) in kept.into_values() {
                by_shard.entry(shard).or_default().push(push);
            }
            for (shard, items) in by_shard {
                // If another node leads the shard now, the receiver has subscribed there.
                let Some(epoch) = node.router.local(shard).and_then(|local| local.serving()) else { continue };
                if let Err(dropped) = node.push(to, Pushes { shard, epoch: epoch.0, items }) {
                    self.add(to, dropped);
                }
            }
        }
    }
}

/// Orders pushes about the same session or agent: a newer one has a higher number.
fn sequence_of(push: &Push) -> u64 {
    match push {
        Push::Event { event, .. } => event.seq,
        Push::Agent { state, .. } => state.version,
        Push::Cursor { .. }
        | Push::Typing { .. }
        | Push::BotTyping { .. }
        | Push::Presence { .. }
        | Push::LoggedOut { .. }
        | Push::AgentLoggedOut { .. } => 0,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proto::log::command::{Event, EventBody, Party};

    fn event(session: u128, seq: u64) -> Push {
        let body = EventBody::Closed { by: Party::System, conversation: 1, reason: String::new() };
        Push::Event { session: SessionId(session), event: Event { seq, ts_ms: 1, body } }
    }

    #[test]
    fn only_the_newest_event_of_a_session_is_kept() {
        let missed = Missed::default();
        for (session, seq) in [(1, 4), (1, 6), (2, 9), (1, 5)] {
            missed.add(NodeId(2), Pushes { shard: ShardId(1), epoch: 1, items: vec![event(session, seq)] });
        }
        let kept = missed.by_node.lock().remove(&NodeId(2)).unwrap();
        let mut seqs: Vec<u64> = kept.values().map(|(_, push)| sequence_of(push)).collect();
        seqs.sort_unstable();
        assert_eq!(seqs, [6, 9]);
    }

    #[test]
    fn a_node_whose_link_broke_is_forgotten() {
        let missed = Missed::default();
        missed.add(NodeId(2), Pushes { shard: ShardId(1), epoch: 1, items: vec![event(1, 4)] });
        missed.forget_node(NodeId(2));
        assert!(missed.by_node.lock().is_empty());
    }
}
