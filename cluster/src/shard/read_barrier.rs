//! Confirms for reads that this replica still leads. One quorum round serves all waiting reads. While the node has a
//! batch interval, the shard's next entry is that round, which saves a heartbeat to each follower.
//! Invariant: a read that arrives during a round waits for the next one.

use super::round::Round;
use crate::raft::Group;
use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{Notify, oneshot};

/// How long after the end of a batch interval the reads that no entry has taken get a round of their own.
const ENTRY_HEAD_START: Duration = Duration::from_millis(1);

pub struct ReadBarrier {
    waiting: Mutex<WaitingReads>,
    wake: Notify,
}

/// The reads of one round. Dropping this fails them.
#[derive(Default)]
pub(super) struct WaitingReads(Vec<oneshot::Sender<()>>);

impl WaitingReads {
    /// Call this once a round that began after they were taken has confirmed the leader, and was applied.
    pub(super) fn pass(self) {
        for waiter in self.0 {
            // A caller that gave up needs no answer.
            let _ = waiter.send(());
        }
    }
}

impl ReadBarrier {
    pub(super) fn start(group: Arc<Group>, round: Arc<Round>, spawn: impl FnOnce(BoxFuture<'static, ()>)) -> Arc<Self> {
        let reads = Arc::new(ReadBarrier { waiting: Mutex::default(), wake: Notify::new() });
        spawn(Box::pin(run(reads.clone(), group, round)));
        reads
    }

    /// Returns true once this replica has applied everything that was acknowledged before the call and still leads.
    pub async fn barrier(&self) -> bool {
        let (tx, rx) = oneshot::channel();
        self.waiting.lock().0.push(tx);
        self.wake.notify_one();
        rx.await.is_ok()
    }

    pub(super) fn take(&self) -> WaitingReads {
        std::mem::take(&mut self.waiting.lock())
    }
}

async fn run(reads: Arc<ReadBarrier>, group: Arc<Group>, round: Arc<Round>) {
    loop {
        reads.wake.notified().await;
        if let Some(wait) = round.interval_wait().filter(|wait| !wait.is_zero()) {
            tokio::time::sleep(wait + ENTRY_HEAD_START).await;
        }
        let waiting = reads.take();
        if waiting.0.is_empty() {
            continue;
        }
        match group.read_barrier().await {
            Ok(()) => waiting.pass(),
            Err(reason) => tracing::debug!(shard = %group.shard, reason, "read barrier failed"),
        }
    }
}
