//! Tests of starting replicas, on a cluster of one node.

use crate::config::RaftTimings;
use crate::hooks::Hooks;
use crate::node::{ClusterNode, NodeConfig, StartError};
use crate::router::ReplyTo;
use crate::shard::Shard;
use bytes::Bytes;
use chat::{Archived, Effect};
use futures_util::future::BoxFuture;
use proto::ids::{Epoch, META_SHARD, NodeId, ShardId};
use proto::log::command::NodeAddress;
use proto::model::archive::ArchivedObject;
use proto::peer::{Pushes, ShardCall};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

struct NoHooks;

impl Hooks for NoHooks {
    fn call(&self, _: &Arc<Shard>, _: NodeId, _: Arc<ShardCall>, _: ReplyTo) {}
    fn effects(&self, _: &Arc<Shard>, _: Epoch, _: Option<u64>, _: Vec<(Option<NodeId>, Effect)>) {}
    fn serving(&self, _: &Arc<Shard>, _: Option<Epoch>) {}
    fn pushes(&self, _: NodeId, _: Pushes) {}
    fn leader_changed(&self, _: ShardId, _: NodeId) {}
    fn peer_changed(&self, _: NodeId, _: bool) {}
    fn asked(&self, _: Bytes) -> BoxFuture<'static, Vec<u8>> {
        Box::pin(async { Vec::new() })
    }
    fn archived(&self, _: ArchivedObject) -> BoxFuture<'static, Option<Archived>> {
        Box::pin(async { None })
    }
    fn lost(&self, _: &str) {}
}

async fn start_alone(data_dir: &Path) -> Arc<ClusterNode> {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let peer = listener.local_addr().unwrap().to_string();
    let config = NodeConfig {
        data_dir: data_dir.to_owned(),
        address: NodeAddress { peer, client: String::new(), admin: String::new() },
        join: None,
        shards: 1,
        timings: RaftTimings::default(),
        compaction: Default::default(),
        dead_after: Duration::from_secs(300),
        zone: String::new(),
        admin_token: [0; 32],
    };
    let hooks = |_| Arc::new(NoHooks) as Arc<dyn Hooks>;
    ClusterNode::start(config, None, listener.into(), hooks, || Ok(String::new())).await.unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_stops_starts_no_replica_again_and_ends_well() {
    let data = tempfile::tempdir().unwrap();
    let node = start_alone(data.path()).await;
    let replica = node.meta_group().unwrap().replica;
    node.stop().await;
    node.start_replica(replica, META_SHARD, false).await.unwrap();
    assert!(node.running().iter().all(|running| running.group.replica != replica));
    node.does_not_start(replica, META_SHARD, &StartError::Invalid("the log writer has stopped".into()));
    assert_eq!(*node.watch_end().borrow(), None);
}
