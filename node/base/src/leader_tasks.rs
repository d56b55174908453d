//! Runs one task for each shard that this node leads.
//! Invariant: a task belongs to one epoch. The first call to `update` after that epoch has ended cancels the task.

use crate::node_handle::NodeHandle;
use cluster::shard::Shard;
use proto::ids::{Epoch, ShardId};
use std::collections::BTreeMap;
use std::sync::Arc;
use tokio_util::sync::{CancellationToken, DropGuard};

/// The running tasks. Dropping this cancels them.
#[derive(Default)]
pub struct LeaderTasks {
    running: BTreeMap<(ShardId, Epoch), DropGuard>,
}

impl LeaderTasks {
    /// Cancels the tasks of past epochs and starts the missing ones. Call it periodically.
    /// A task that returns is not restarted in the same epoch.
    pub fn update<F>(&mut self, handle: &NodeHandle, start: impl Fn(Arc<Shard>, Epoch) -> F)
    where
        F: Future<Output = ()> + Send + 'static,
    {
        let Some(router) = handle.router() else { return };
        let led: BTreeMap<_, _> =
            router.led().filter_map(|shard| Some(((shard.id, shard.serving()?), shard))).collect();
        self.running.retain(|key, _| led.contains_key(key));
        for ((id, epoch), shard) in led {
            self.running.entry((id, epoch)).or_insert_with(|| {
                let token = CancellationToken::new();
                let (guard, task) = (token.clone().drop_guard(), start(shard, epoch));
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
