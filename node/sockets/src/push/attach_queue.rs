//! Limits the newly assigned conversations that a socket attaches at once, so that running conversations go first.
//! Invariant: a shard with waiting sessions has a worker. Each shard has its own, so one without a leader delays no other.

use proto::ids::{SessionId, ShardId};
use std::collections::{BTreeMap, BTreeSet, VecDeque};

/// The maximum number of attaches that a socket has in flight at one shard.
const WORKERS_MAX: usize = 8;

/// The sessions that a socket is about to attach. Each waits only once, so the agent's open conversations bound it.
#[derive(Default)]
pub struct AttachQueue {
    lanes: BTreeMap<ShardId, Lane>,
}

#[derive(Default)]
struct Lane {
    /// Oldest first.
    order: VecDeque<SessionId>,
    waiting: BTreeSet<SessionId>,
    workers: usize,
}

impl AttachQueue {
    /// Adds a session. If this returns true, start a worker that calls [`Self::take`] until it returns `None`.
    pub(super) fn add(&mut self, shard: ShardId, session: SessionId) -> bool {
        let lane = self.lanes.entry(shard).or_default();
        if !lane.waiting.insert(session) {
            return false;
        }
        lane.order.push_back(session);
        let needs_worker = lane.workers < WORKERS_MAX;
        lane.workers += usize::from(needs_worker);
        needs_worker
    }

    /// The next session for a worker of this shard. `None` ends the worker.
    pub(super) fn take(&mut self, shard: ShardId) -> Option<SessionId> {
        let lane = self.lanes.get_mut(&shard)?;
        if let Some(session) = lane.order.pop_front() {
            lane.waiting.remove(&session);
            return Some(session);
        }
        lane.workers -= 1;
        if lane.workers == 0 {
            self.lanes.remove(&shard);
        }
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SHARD: ShardId = ShardId(1);

    /// Returns the number of workers to start.
    fn add_many(queue: &mut AttachQueue) -> usize {
        (0..100).filter(|id| queue.add(SHARD, SessionId(*id))).count()
    }

    #[test]
    fn few_workers_take_each_waiting_session_once_and_in_order() {
        let mut queue = AttachQueue::default();
        assert_eq!(add_many(&mut queue), WORKERS_MAX);
        assert_eq!(add_many(&mut queue), 0);
        let taken: Vec<SessionId> = std::iter::from_fn(|| queue.take(SHARD)).collect();
        assert_eq!(taken, Vec::from_iter((0..100).map(SessionId)));
        for _ in 1..WORKERS_MAX {
            assert_eq!(queue.take(SHARD), None);
        }
        assert!(queue.lanes.is_empty());
    }

    #[test]
    fn ended_worker_is_replaced_and_a_session_can_return() {
        let mut queue = AttachQueue::default();
        add_many(&mut queue);
        while queue.take(SHARD).is_some() {}
        assert_eq!(add_many(&mut queue), 1);
        assert_eq!(queue.take(SHARD), Some(SessionId(0)));
    }

    #[test]
    fn stalled_shard_delays_no_other() {
        let mut queue = AttachQueue::default();
        add_many(&mut queue);
        assert!(queue.add(ShardId(2), SessionId(100)));
        assert_eq!(queue.take(ShardId(2)), Some(SessionId(100)));
    }
}
