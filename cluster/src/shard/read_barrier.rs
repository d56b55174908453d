//! Confirms for reads that this replica still leads. One quorum round serves all waiting reads.
//! Invariant: a read that arrives during a round waits for the next one.

use crate::raft::Group;
use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use std::sync::Arc;
use tokio::sync::{Notify, oneshot};

pub struct ReadBarrier {
    waiting: Mutex<Vec<oneshot::Sender<bool>>>,
    wake: Notify,
}

impl ReadBarrier {
    pub(super) fn start(group: Arc<Group>, spawn: impl FnOnce(BoxFuture<'static, ()>)) -> Arc<Self> {
        let reads = Arc::new(ReadBarrier { waiting: Mutex::default(), wake: Notify::new() });
        spawn(Box::pin(run(reads.clone(), group)));
        reads
    }

    /// Returns true once this replica has applied everything that was acknowledged before the call and still leads.
    pub async fn barrier(&self) -> bool {
        let (tx, rx) = oneshot::channel();
        self.waiting.lock().push(tx);
        self.wake.notify_one();
        rx.await.unwrap_or(false)
    }
}

async fn run(reads: Arc<ReadBarrier>, group: Arc<Group>) {
    loop {
        reads.wake.notified().await;
        let waiting = std::mem::take(&mut *reads.waiting.lock());
        if waiting.is_empty() {
            continue;
        }
        let passed = match group.read_barrier().await {
            Ok(()) => true,
            Err(reason) => {
                tracing::debug!(shard = %group.shard, reason, "read barrier failed");
                false
            }
        };
        for waiter in waiting {
            // A caller that gave up needs no answer.
            let _ = waiter.send(passed);
        }
    }
}
