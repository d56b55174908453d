//! Starts nodes with one shard in this process, for tests.

use crate::config::{Compaction, RaftTimings};
use crate::hooks::{Hooks, ReplicaReport};
use crate::node::{ClusterNode, NodeConfig};
use crate::router::ReplyTo;
use crate::shard::Shard;
use bytes::Bytes;
use chat::{Archived, Effect};
use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use proto::ids::{Epoch, NodeId, ShardId};
use proto::log::command::NodeAddress;
use proto::model::archive::ArchivedObject;
use proto::peer::{Pushes, ShardCall, ShardReply};
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

/// Hooks that serve proposals and audit reads, and pass reports between the nodes that share them.
#[derive(Default)]
pub(crate) struct TestHooks {
    pub nodes: Mutex<BTreeMap<NodeId, Weak<ClusterNode>>>,
    /// The nodes whose search index counts as rebuilding.
    pub rebuilding: Mutex<BTreeSet<NodeId>>,
}

impl Hooks for TestHooks {
    fn replica_report(&self, node: NodeId, shard: ShardId) -> BoxFuture<'static, Option<ReplicaReport>> {
        let node = self.nodes.lock().get(&node).and_then(Weak::upgrade);
        Box::pin(async move { node?.replica_report(shard) })
    }
    fn is_index_rebuilding(&self, shard: &Shard) -> bool {
        let node = shard.group.members().1.get(&u64::from(shard.group.replica.0)).copied();
        node.is_some_and(|node| self.rebuilding.lock().contains(&node))
    }
    fn call(&self, shard: &Arc<Shard>, _: NodeId, call: Arc<ShardCall>, reply: ReplyTo) {
        let shard = shard.clone();
        #[expect(clippy::disallowed_methods, reason = "ends with the test's runtime")]
        tokio::spawn(async move {
            reply.send(match *call {
                ShardCall::Propose(ref command) => shard.propose_and_wait(command).await,
                ShardCall::Audit { site, after, limit } => {
                    let page = |state: &mut chat::Shard, rows: &dyn chat::Rows| {
                        state.audit(rows, site, after, limit as usize, usize::MAX)
                    };
                    shard.read_or_halt(page, ShardReply::Audit).await
                }
                _ => ShardReply::Unknown,
            });
        });
    }
    fn effects(&self, _: &Arc<Shard>, _: Epoch, _: Option<u64>, _: Vec<(Option<NodeId>, Effect)>) {}
    fn serving(&self, _: &Arc<Shard>, _: Option<Epoch>) {}
    fn pushes(&self, _: NodeId, _: Pushes) {}
    fn leader_changed(&self, _: ShardId, _: NodeId) {}
    fn peer_changed(&self, _: NodeId, _: bool) {}
    fn handle_node_call(&self, _: Bytes) -> BoxFuture<'static, Vec<u8>> {
        Box::pin(async { Vec::new() })
    }
    fn fetch_archived(&self, _: ArchivedObject) -> BoxFuture<'static, Option<Archived>> {
        Box::pin(async { None })
    }
    fn report_lost_object(&self, _: &str) {}
}

/// Calls `check` until it returns something, and panics with `what` after 30 s.
pub(crate) async fn until<T>(what: &str, check: impl Fn() -> Option<T>) -> T {
    let deadline = Instant::now() + Duration::from_secs(30);
    loop {
        if let Some(found) = check() {
            return found;
        }
        assert!(Instant::now() < deadline, "{what}");
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
}

pub(crate) fn config(data_dir: &Path, peer: String, compaction: Compaction) -> NodeConfig {
    NodeConfig {
        data_dir: data_dir.to_owned(),
        address: NodeAddress { peer, client: String::new(), admin: String::new() },
        join: None,
        shards: 1,
        timings: RaftTimings::default(),
        compaction,
        database: Default::default(),
        dead_after: Duration::from_secs(300),
        zone: String::new(),
        from_snapshot: false,
        admin_token: [0; 32],
    }
}

/// Starts a cluster of one node on RocksDB.
pub(crate) async fn start_alone(data_dir: &Path, compaction: Compaction) -> Arc<ClusterNode> {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let config = config(data_dir, listener.local_addr().unwrap().to_string(), compaction);
    let hooks = |_| Arc::new(TestHooks::default()) as Arc<dyn Hooks>;
    ClusterNode::start(config, None, listener.into(), hooks, || Ok(String::new())).await.unwrap()
}
