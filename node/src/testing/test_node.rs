//! A cluster of one node for unit tests. It does not listen to clients.

use crate::push::Hub;
use crate::search::Indexes;
use crate::startup::tasks::{ExternalServices, start_with_hooks};
use cluster::config::RaftTimings;
use cluster::node::{ClusterNode, NodeConfig};
use proto::log::command::NodeAddress;
use std::sync::Arc;
use std::time::Duration;
use tokio::runtime::Handle;

/// Starts the node with one shard. Keep the directory for as long as the node runs.
pub(crate) async fn alone() -> (Arc<ClusterNode>, tempfile::TempDir) {
    alone_with(ExternalServices::nowhere()).await
}

/// The same, with access to receivers outside of the cluster.
pub(crate) async fn alone_with(outside: ExternalServices) -> (Arc<ClusterNode>, tempfile::TempDir) {
    let data = tempfile::tempdir().unwrap();
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let peer = listener.local_addr().unwrap().to_string();
    let config = NodeConfig {
        data_dir: data.path().to_owned(),
        address: NodeAddress { peer, client: String::new(), admin: String::new() },
        join: None,
        shards: 1,
        timings: RaftTimings::default(),
        compaction: Default::default(),
        dead_after: Duration::from_secs(300),
        zone: String::new(),
        admin_token: [0; 32],
    };
    let hub = Hub::new(Handle::current());
    let make_hooks = start_with_hooks(hub.clone(), false, outside, Indexes::new(None));
    let cluster = ClusterNode::start(config, None, listener.into(), make_hooks, || Ok(String::new())).await.unwrap();
    hub.attach(&cluster);
    (cluster, data)
}
