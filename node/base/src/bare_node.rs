//! Starts a single-node cluster for the unit tests of dependent crates. It has no client listener.

use bytes::Bytes;
use chat::{Archived, Effect};
use cluster::config::RaftTimings;
use cluster::hooks::{Hooks, ReplicaReport};
use cluster::node::{ClusterNode, NodeConfig};
use cluster::router::ReplyTo;
use cluster::shard::Shard;
use futures_util::future::BoxFuture;
use proto::ids::{Epoch, NodeId, ShardId};
use proto::log::command::NodeAddress;
use proto::model::archive::ArchivedObject;
use proto::peer::{Pushes, ShardCall, ShardReply};
use std::path::Path;
use std::sync::{Arc, Weak};
use std::time::Duration;

/// Starts a node with one shard in `dir`.
pub async fn start(dir: &Path, hooks: impl FnOnce(Weak<ClusterNode>) -> Arc<dyn Hooks>) -> Arc<ClusterNode> {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.expect("loopback has a free port");
    let peer = listener.local_addr().expect("the listener is bound").to_string();
    let config = NodeConfig {
        data_dir: dir.to_owned(),
        address: NodeAddress { peer, client: String::new(), admin: String::new() },
        join: None,
        shards: 1,
        timings: RaftTimings::default(),
        compaction: Default::default(),
        database: Default::default(),
        dead_after: Duration::from_secs(300),
        zone: String::new(),
        from_snapshot: false,
        admin_token: [0; 32],
    };
    let node = ClusterNode::start(config, None, listener.into(), hooks, || Ok(String::new()));
    node.await.expect("a new directory can hold a node")
}

/// Starts a node without actors or sockets. It proposes commands directly, and refuses all other calls.
pub async fn start_without_actors(dir: &Path, archive: impl TestArchive) -> Arc<ClusterNode> {
    start(dir, |_| Arc::new(DirectHooks(archive))).await
}

/// The archive of a test node. `()` is an archive that is never available.
pub trait TestArchive: Send + Sync + 'static {
    fn fetch(&self, _: ArchivedObject) -> BoxFuture<'static, Option<Archived>> {
        Box::pin(async { None })
    }

    fn report_lost(&self, _: &str) {}
}

impl TestArchive for () {}

struct DirectHooks<A>(A);

impl<A: TestArchive> Hooks for DirectHooks<A> {
    fn call(&self, shard: &Arc<Shard>, _: NodeId, call: Arc<ShardCall>, reply: ReplyTo) {
        match call.as_ref() {
            ShardCall::Propose(command) => shard.propose(command, reply),
            _ => reply.send(ShardReply::Unknown),
        }
    }

    fn fetch_archived(&self, object: ArchivedObject) -> BoxFuture<'static, Option<Archived>> {
        self.0.fetch(object)
    }

    fn report_lost_object(&self, object: &str) {
        self.0.report_lost(object);
    }

    fn handle_node_call(&self, _: Bytes) -> BoxFuture<'static, Vec<u8>> {
        Box::pin(async { Vec::new() })
    }

    fn replica_report(&self, _: NodeId, _: ShardId) -> BoxFuture<'static, Option<ReplicaReport>> {
        Box::pin(async { None })
    }

    fn is_index_rebuilding(&self, _: &Shard) -> bool {
        false
    }

    fn effects(&self, _: &Arc<Shard>, _: Epoch, _: Option<u64>, _: Vec<(Option<NodeId>, Effect)>) {}
    fn serving(&self, _: &Arc<Shard>, _: Option<Epoch>) {}
    fn pushes(&self, _: NodeId, _: Pushes) {}
    fn leader_changed(&self, _: ShardId, _: NodeId) {}
    fn peer_changed(&self, _: NodeId, _: bool) {}
}
