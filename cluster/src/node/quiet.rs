//! Releases the memory of write buffers and log caches while this node is almost idle. Only new writes evict their
//! contents, so a node would otherwise keep the rows of its last busy hour all night.

use super::ClusterNode;
use std::sync::Arc;

/// A node is quiet when its log writer syncs at most this many times per second.
const QUIET_SYNCS_MAX: u64 = 1;
/// Bytes of each log's newest entries that stay cached: a follower may not have applied them yet.
const CACHED_TAIL_BYTES: usize = 16 << 10;

impl ClusterNode {
    /// Releases memory after each quiet period between two flushes, until the node stops.
    pub(super) async fn release_memory_when_quiet(self: Arc<Self>) {
        let period = self.compaction.flush_every;
        loop {
            let syncs_before = self.fsyncs();
            tokio::select! {
                () = tokio::time::sleep(period) => {}
                () = self.stop.cancelled() => return,
            }
            if self.fsyncs() - syncs_before <= QUIET_SYNCS_MAX * period.as_secs() {
                self.release_memory().await;
            }
        }
    }

    async fn release_memory(&self) {
        for replica in self.running() {
            replica.group.log.shrink_tail(CACHED_TAIL_BYTES);
        }
        let engine = self.engine.clone();
        self.maintain("flushing the write buffers", move || engine.release_memory()).await;
    }
}

#[cfg(test)]
mod tests {
    use crate::config::Compaction;
    use crate::node::test_node::{start_alone, until};
    use crate::router::ReplyTo;
    use proto::ids::{SessionId, ShardId};
    use proto::log::command::{Command, Party};
    use std::time::Duration;

    #[tokio::test(flavor = "multi_thread")]
    async fn quiet_node_reads_old_log_entries_from_disk() {
        let data = tempfile::tempdir().unwrap();
        let compaction = Compaction { flush_every: Duration::from_millis(200), ..Compaction::default() };
        let node = start_alone(data.path(), compaction).await;
        let serving = || node.running_of(ShardId(1))?.shard.filter(|shard| shard.serving().is_some());
        let shard = until("the shard is served", serving).await;
        let text = "m".repeat(10_000);
        for n in 1..=4 {
            // No such session exists, but the command is logged before that is checked.
            let send = Command::Send {
                session: SessionId(1),
                from: Party::System,
                device: "".into(),
                n,
                cid: n.to_string().into(),
                text: text.clone().into(),
                reply_to: None,
                attachments: Vec::new(),
            };
            let (reply, answer) = tokio::sync::oneshot::channel();
            shard.propose(&send, ReplyTo::Oneshot(reply));
            answer.await.unwrap();
        }
        let log = &shard.group.log;
        let last = log.state().last.unwrap().0;
        until("old entries leave memory", || (!log.is_in_tail(&(0..last))).then_some(())).await;
        assert!(log.is_in_tail(&(last..last + 1)));
        let entries = log.read(0..last + 1, usize::MAX).unwrap();
        assert_eq!(entries.iter().filter(|entry| entry.body.len() > text.len()).count(), 4);
        node.stop().await;
    }
}
