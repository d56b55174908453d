//! Runs one task for each shard that this node leads.
//! Invariant: a task belongs to one epoch. The first call to `update` after that epoch has ended cancels the task.

use crate::node_handle::NodeHandle;
use crate::supervisor::supervise;
use cluster::shard::Shard;
use proto::ids::{Epoch, ShardId};
use std::collections::BTreeMap;
use std::sync::Arc;
use tokio_util::sync::{CancellationToken, DropGuard};

/// The running tasks. Dropping this cancels them.
pub struct LeaderTasks {
    name: &'static str,
    running: BTreeMap<(ShardId, Epoch), DropGuard>,
}

impl LeaderTasks {
    pub fn new(name: &'static str) -> LeaderTasks {
        LeaderTasks { name, running: BTreeMap::new() }
    }

    /// Cancels the tasks of past epochs and starts the missing ones. Call it periodically.
    /// Each task gets a copy of `state`. It is restarted in the same epoch if it panics, but not if it returns.
    pub fn update<S, F>(&mut self, handle: &NodeHandle, state: &S, task: fn(S, Arc<Shard>, Epoch) -> F)
    where
        S: Clone + Send + 'static,
        F: Future<Output = ()> + Send + 'static,
    {
        let Some(router) = handle.router() else { return };
        let led: BTreeMap<_, _> =
            router.led().filter_map(|shard| Some(((shard.id, shard.serving()?), shard))).collect();
        self.running.retain(|key, _| led.contains_key(key));
        for ((id, epoch), shard) in led {
            self.running.entry((id, epoch)).or_insert_with(|| {
                let token = CancellationToken::new();
                let guard = token.clone().drop_guard();
                let task = supervise(self.name, state.clone(), move |state| task(state, shard.clone(), epoch));
                handle.spawn(async move {
                    tokio::select! {
                        () = token.cancelled() => {}
                        () = task => {}
                    }
                });
                guard
            });
        }
    }
}
