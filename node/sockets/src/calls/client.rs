//! Gives HTTP threads access to the cluster node and its runtime.

use cluster::node::ClusterNode;
use std::sync::Arc;
use tokio::runtime::Handle;

/// A running cluster node, and the runtime that it runs on.
pub struct ClusterClient {
    pub cluster: Arc<ClusterNode>,
    pub runtime: Handle,
}

impl ClusterClient {
    /// Runs work on the cluster's runtime, and waits for it without blocking the HTTP thread.
    /// Returns `None` if the work panicked or the node is stopping.
    pub async fn on_cluster_runtime<T: Send + 'static>(
        &self,
        work: impl Future<Output = T> + Send + 'static,
    ) -> Option<T> {
        self.runtime.spawn(work).await.ok()
    }
}
