//! Tests of the commits that a busy node defers until a search needs them.

use super::Node;
use crate::background_thread::BackgroundThread;
use crate::indexer::{ReplicaIndexer, Turn};
use crate::throttle::Load;
use futures_util::FutureExt;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};
use tokio::sync::Notify;

const SECOND: Duration = Duration::from_secs(1);

/// The index of a busy node, with a simulated clock.
struct BusyIndex {
    node: Node,
    worker: Arc<BackgroundThread>,
    indexer: ReplicaIndexer,
    now: Instant,
    sent: u64,
}

impl BusyIndex {
    /// Starts with one committed message.
    async fn start() -> BusyIndex {
        let (node, worker) = (Node::start().await, BackgroundThread::start());
        worker.pace.record_load(Load::Busy, Duration::ZERO);
        let indexer = ReplicaIndexer::new(node.shard(), node.dir(), "test".into(), worker.clone());
        let mut index = BusyIndex { node, worker, indexer, now: Instant::now(), sent: 0 };
        assert_eq!(index.send_after(Duration::ZERO).await, 1);
        index.indexer.searchable().is_built.store(true, Ordering::Release);
        index
    }

    async fn send_after(&mut self, delay: Duration) -> u64 {
        self.sent += 1;
        self.node.send_message(1, self.sent, "a parcel").await;
        self.turn_after(delay)
    }

    /// Runs the indexer, and returns the number of committed messages.
    fn turn_after(&mut self, delay: Duration) -> u64 {
        self.now += delay;
        while self.indexer.turn(self.now) == Turn::Busy {}
        self.indexer.searchable().index().unwrap().0.documents()
    }

    async fn stop(self) {
        drop(self.indexer);
        self.node.cluster.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_search_gets_the_deferred_commit_even_during_an_overload() {
    let mut index = BusyIndex::start().await;
    let (searchable, wake) = (index.indexer.searchable(), Notify::new());
    assert_eq!(index.send_after(SECOND / 2).await, 1);
    assert!(searchable.refresh(&wake).now_or_never().is_some(), "the last commit is recent enough");
    assert_eq!(index.send_after(SECOND).await, 1);
    assert!(index.indexer.can_wait(index.now) && !index.indexer.is_idle());

    index.worker.pace.record_load(Load::Saturated, Duration::ZERO);
    assert_eq!(index.turn_after(SECOND), 1);
    let mut search = Box::pin(searchable.refresh(&wake));
    assert!(search.as_mut().now_or_never().is_none(), "the search waits");
    assert!(wake.notified().now_or_never().is_some() && !index.indexer.can_wait(index.now));
    assert_eq!((index.turn_after(Duration::ZERO), searchable.behind()), (3, 0));
    assert!(search.now_or_never().is_some() && index.indexer.can_wait(index.now));
    index.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn without_searches_a_commit_is_deferred_for_a_limited_time() {
    let mut index = BusyIndex::start().await;
    assert_eq!((index.send_after(19 * SECOND).await, index.turn_after(SECOND)), (1, 2));
    index.indexer.purge_after = 5 * SECOND;
    assert_eq!((index.send_after(4 * SECOND).await, index.turn_after(SECOND)), (2, 3));
    assert_eq!(index.send_after(SECOND).await, 3);
    index.worker.pace.record_load(Load::Quiet, Duration::ZERO);
    assert_eq!(index.turn_after(Duration::ZERO), 4, "the load has ended");
    index.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_search_does_not_wait_for_a_commit_that_failed() {
    let mut index = BusyIndex::start().await;
    let (searchable, wake) = (index.indexer.searchable(), Notify::new());
    assert_eq!(index.send_after(SECOND).await, 1);
    let obstacle = index.node.dir().join("meta.json.new");
    std::fs::create_dir(&obstacle).unwrap();
    assert!(searchable.refresh(&wake).now_or_never().is_none());
    assert_eq!(index.turn_after(Duration::ZERO), 1);
    assert!(searchable.refresh(&wake).now_or_never().is_some() && searchable.behind() > 0);
    std::fs::remove_dir(&obstacle).unwrap();
    assert_eq!(index.turn_after(60 * SECOND), 2);
    index.stop().await;
}
