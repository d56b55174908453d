//! Gives sockets and background tasks access to the cluster node and its runtime.
//! Invariant: the handle does not keep the node alive.

use cluster::node::ClusterNode;
use cluster::router::Router;
use parking_lot::RwLock;
use std::sync::{Arc, Weak};
use tokio::runtime::Handle;
use tokio_util::task::TaskTracker;

/// A reference to the cluster node that can be created before the node starts.
pub struct NodeHandle {
    node: RwLock<Weak<ClusterNode>>,
    runtime: Handle,
    tasks: TaskTracker,
}

impl NodeHandle {
    pub fn new(runtime: Handle) -> Arc<NodeHandle> {
        Arc::new(NodeHandle { node: RwLock::default(), runtime, tasks: TaskTracker::new() })
    }

    /// Sets the node, once it has started. Calls to shards are possible from then on.
    pub fn attach(&self, node: &Arc<ClusterNode>) {
        *self.node.write() = Arc::downgrade(node);
    }

    /// `None` until the node has started, and after it is dropped.
    pub fn node(&self) -> Option<Arc<ClusterNode>> {
        self.node.read().upgrade()
    }

    pub fn router(&self) -> Option<Arc<Router>> {
        self.node().map(|node| node.router.clone())
    }

    /// Runs a task on the cluster's runtime.
    pub fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) {
        self.tasks.spawn_on(task, &self.runtime);
    }
}
