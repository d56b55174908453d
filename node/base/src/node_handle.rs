//! Gives sockets and background tasks access to the cluster node and its runtime.
//! Invariant: the handle does not keep the node alive.

use crate::supervisor;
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

    /// Runs a short task on the cluster's runtime. A panic is reported under the name of the caller's file.
    #[track_caller]
    pub fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) {
        self.tasks.spawn_on(supervisor::catch(std::panic::Location::caller().file(), task), &self.runtime);
    }

    /// Runs a task on the cluster's runtime, and restarts it after a panic. See [`supervisor::supervise`].
    pub fn supervise<S, F>(&self, name: &'static str, state: S, task: impl Fn(S) -> F + Send + 'static)
    where
        S: Clone + Send + 'static,
        F: Future<Output = ()> + Send + 'static,
    {
        self.spawn(supervisor::supervise(name, state, task));
    }
}
