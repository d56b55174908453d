//! Keeps a restored copy from contacting other systems, and from writing to the archive and to backup locations.
//! Invariant: every outbound connection and every such write calls [`check`] first. `scripts/tidy.py` enforces this.
//!
//! A task that works through a queue should also pause while [`is_active`], so that the items wait instead of failing.

use cluster::node::ClusterNode;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{OnceLock, Weak};

/// This is not set in CLI commands, unit tests and the simulation, which are never isolated.
static NODE: OnceLock<Weak<ClusterNode>> = OnceLock::new();
/// Caches that the cluster is live, because a live cluster never becomes a copy again.
static IS_LIVE: AtomicBool = AtomicBool::new(false);

const REASON: &str = "a restored copy contacts no other system until `everdesk backup promote`";

/// Makes this process follow the state of its node. Call it before any of the node's tasks runs.
pub fn follow(node: Weak<ClusterNode>) {
    NODE.get_or_init(|| node);
}

/// Whether the cluster is a restored copy. A node that has not loaded the cluster's state yet assumes that it is.
pub fn is_active() -> bool {
    let Some(node) = NODE.get().filter(|_| !IS_LIVE.load(Ordering::Relaxed)) else { return false };
    let is_live = node.upgrade().and_then(|node| node.with_meta(|state| state.cluster.is_some() && !state.is_copy()));
    let is_live = is_live == Some(true);
    IS_LIVE.fetch_or(is_live, Ordering::Relaxed);
    !is_live
}

/// # Errors
/// The cluster is a copy. Treat this as a temporary failure.
pub fn check() -> Result<(), &'static str> {
    if is_active() { Err(REASON) } else { Ok(()) }
}
