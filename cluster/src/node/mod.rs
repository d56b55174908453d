//! Runs this node's part of the cluster: storage, links, replicas, and the tasks that keep them in the state that the
//! meta group specifies.
//! Invariant: a replica runs here only under the ID that the meta group assigned to this node.

mod audit;
mod backup_reads;
#[cfg(test)]
mod catch_up_tests;
mod certificates;
mod data_loss;
mod duplicates;
mod groups;
mod handover;
mod identity;
mod inbound;
pub(crate) mod join;
mod liveness;
mod load;
mod log_retention;
mod members;
mod meta_calls;
mod migration;
mod origin;
mod quiet;
#[cfg(test)]
mod read_tests;
mod readiness;
mod reconciler;
#[cfg(test)]
mod replacement_tests;
mod scrub;
mod scrub_deadline;
mod start;
mod status;
#[cfg(test)]
pub(crate) mod test_cluster;
#[cfg(test)]
pub(crate) mod test_node;
pub(crate) mod versions;

pub use audit::AuditWriteError;
pub use backup_reads::{BackupSnapshot, BackupSnapshotError};
pub use handover::{HandoverSummary, TransferError};
pub use identity::{Identity, IdentityError, UNFINISHED, is_unfinished, mark_finished, mark_unfinished};
pub use members::DEAD_AFTER;
pub use meta_calls::UPGRADE_PENDING_TEXT;
pub(crate) use migration::mark_directory;
pub use migration::needs_migration;
pub use start::{Join, NodeConfig, StartError, Storage};
pub use status::{ClusterStatus, NodeStatus, ReplicaStatus, ShardStatus};
pub use versions::{UpgradeStatus, read_version_marker};

use crate::atomic_file::FileError;
use crate::config::{Compaction, RaftTimings};
use crate::hooks::Hooks;
use crate::meta::{MetaMachine, MetaState};
use crate::raft::{Group, SnapshotLimits};
use crate::router::Router;
use crate::shard::Shard;
use crate::tls::{Credentials, TlsIdentities};
use crate::transport::{CallError, Lane, MessageKind, Transport};
use bytes::Bytes;
use parking_lot::{Mutex, RwLock};
use proto::ids::{ClusterId, META_SHARD, NodeId, ReplicaId, ShardId};
use proto::log::command::NodeState;
use proto::peer::Pushes;
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU16, AtomicU64, Ordering};
use std::time::{Duration, Instant};
use storage::{Engine, LogWriter, StorageError};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

/// The shutdown reason after a panic in a task that the replicas need.
pub const PANIC_TEXT: &str = "a replication task has panicked";

/// A replica that runs on this node.
#[derive(Clone)]
pub struct Running {
    pub group: Arc<Group>,
    /// `None` for the meta group.
    pub shard: Option<Arc<Shard>>,
}

/// This node as a member of its cluster.
pub struct ClusterNode {
    pub me: NodeId,
    pub cluster: ClusterId,
    pub shards: u32,
    pub router: Arc<Router>,
    pub transport: Arc<Transport>,
    pub(crate) data_dir: PathBuf,
    pub(crate) engine: Arc<dyn Engine>,
    pub(crate) writer: Arc<LogWriter>,
    round: Arc<crate::shard::Round>,
    pub(crate) hooks: Arc<dyn Hooks>,
    pub(crate) timings: RaftTimings,
    pub(crate) compaction: Compaction,
    pub(crate) identity: Mutex<Identity>,
    pub(crate) credentials: Mutex<Credentials>,
    pub(crate) tls: Arc<TlsIdentities>,
    /// The version that the data directory is marked with.
    pub(crate) marked: AtomicU16,
    /// Why this node must stop; `None` while it may run.
    pub(crate) shutdown_reason: watch::Sender<Option<String>>,
    /// When this node learned of the removal of each removed node.
    pub(crate) removals: Mutex<BTreeMap<NodeId, Instant>>,
    incarnations: Mutex<duplicates::Incarnations>,
    link_opened: tokio::sync::Notify,
    pub(crate) running: RwLock<BTreeMap<ReplicaId, Running>>,
    /// The queues of incoming Raft calls, by link and replica. Each keeps its replica in memory.
    feeds: Mutex<BTreeMap<(u64, ReplicaId), inbound::InboundQueues>>,
    pub(crate) meta: RwLock<Option<Arc<MetaMachine>>>,
    /// Replicas that lost their log. They never run again, and are reported to the meta group.
    pub(crate) replicas_with_lost_log: Mutex<Vec<(ReplicaId, ShardId, String)>>,
    /// Peers that were silent for longer than an election timeout, and for whose groups elections were started.
    pub(crate) suspects: Mutex<BTreeSet<NodeId>>,
    /// When the meta group's leader has not reached a node for this long, the node counts as dead and its replicas are
    /// replaced.
    pub(crate) dead_after: Duration,
    /// The state that the meta group specifies for this node, e.g. draining.
    pub(crate) desired_state: watch::Sender<NodeState>,
    /// Whether this start founded the cluster.
    pub(crate) founded: AtomicBool,
    /// Snapshots of rows that backups are reading.
    pub(crate) backup_snapshots: backup_reads::BackupSnapshots,
    /// See [`NodeConfig::from_snapshot`].
    from_snapshot: bool,
    /// See [`ClusterNode::is_unverified_copy`].
    is_unverified_copy: AtomicBool,
    creating_meta: tokio::sync::Mutex<()>,
    snapshot_limits: Arc<SnapshotLimits>,
    /// See [`ClusterNode::overdue_erasure_ms`]. 0 if there is none.
    overdue_erasure_ms: AtomicU64,
    scrub_rate: scrub_deadline::ScrubRate,
    /// The open link on which a peer last announced that it leads a shard.
    announcement_links: Mutex<BTreeMap<(ShardId, NodeId), u64>>,
    holds: log_retention::LogHolds,
    /// See [`ClusterNode::has_caught_up`].
    caught_up: AtomicBool,
    /// See [`ClusterNode::is_joining`].
    is_joining: AtomicBool,
    /// Since when this node has been able to reach the leader of some shard. Only updated while it is catching up.
    connected_since: Mutex<Option<tokio::time::Instant>>,
    pub(crate) tasks: TaskTracker,
    /// The loops that write checkpoints and flush. [`ClusterNode::stop`] waits for them.
    maintenance: TaskTracker,
    pub(crate) stop: CancellationToken,
}

impl ClusterNode {
    /// Reads this node's replica of the meta state; `None` while there is none.
    pub fn with_meta<T>(&self, read: impl FnOnce(&MetaState) -> T) -> Option<T> {
        self.meta.read().as_ref().map(|machine| machine.with(read))
    }

    /// Sends pushes to a node, or delivers them directly if it is this node. If pushes are lost with a link,
    /// subscribers recover them by reading from their cursor.
    /// # Errors
    /// Returns the pushes when the queue for that node is full.
    pub fn push(&self, to: NodeId, pushes: Pushes) -> Result<(), Pushes> {
        if to == self.me {
            self.hooks.pushes(self.me, pushes);
            return Ok(());
        }
        let Some(peer) = self.transport.peer(to) else { return Ok(()) };
        let encode = |out: &mut Vec<u8>| proto::codec::encode_into(&pushes, out);
        match peer.send(Lane::App, MessageKind::Pushes, pushes.shard.0, 0, encode) {
            Err(CallError::Full) => {
                metrics::counter!("chat_push_dropped_total").increment(1);
                Err(pushes)
            }
            Ok(()) | Err(_) => Ok(()),
        }
    }

    /// Sends a request to a specific node, which may be this one.
    /// # Errors
    /// There is no link to the node, or it does not answer in time.
    pub async fn request_from_node(&self, to: NodeId, request: Vec<u8>, within: Duration) -> Result<Bytes, CallError> {
        if to == self.me {
            return Ok(self.hooks.handle_node_call(request.into()).await.into());
        }
        let peer = self.transport.peer(to).ok_or(CallError::Down)?;
        let pending = peer.start_call(Lane::App, MessageKind::NodeCall, META_SHARD.0, |out| {
            out.extend_from_slice(&request);
        });
        pending.wait(within).await
    }

    /// Notifies after every change of the meta state; `None` while this node has no replica of it.
    pub fn watch_meta(&self) -> Option<watch::Receiver<u64>> {
        self.meta.read().as_ref().map(|machine| machine.watch())
    }

    /// Watches whether this node must stop, and why.
    pub fn watch_shutdown(&self) -> watch::Receiver<Option<String>> {
        self.shutdown_reason.subscribe()
    }

    pub(crate) fn request_shutdown(&self, reason: &str) {
        let is_first = self.shutdown_reason.send_if_modified(|known| {
            let is_first = known.is_none();
            known.get_or_insert_with(|| reason.to_owned());
            is_first
        });
        if is_first {
            tracing::error!(reason, "this node must shut down");
        }
    }

    pub fn running(&self) -> Vec<Running> {
        self.running.read().values().cloned().collect()
    }

    /// Runs a task that is cancelled when this node stops.
    pub fn spawn(&self, work: impl Future<Output = ()> + Send + 'static) {
        let stop = self.stop.clone();
        self.tasks.spawn(async move { stop.run_until_cancelled(work).await });
    }

    /// Runs `work`, and shuts this node down if `work` or one of the Raft tasks that it starts panics.
    fn shutdown_on_panic<F: Future>(self: &Arc<Self>, work: F) -> impl Future<Output = F::Output> + use<F> {
        let node = Arc::downgrade(self);
        let on_panic = move || node.upgrade().map_or((), |node| node.request_shutdown(PANIC_TEXT));
        crate::vital::with_panic_handler(Some(Arc::new(on_panic)), work)
    }

    /// Writes a changed identity to the disk.
    pub(crate) async fn save_identity(&self, identity: Identity) -> Result<(), StartError> {
        let dir = self.data_dir.clone();
        on_disk(move || identity.save(&dir)).await
    }

    /// This node's replica of a group.
    pub(crate) fn running_of(&self, shard: ShardId) -> Option<Running> {
        self.running.read().values().find(|running| running.group.shard == shard).cloned()
    }

    /// The node that leads a group, as far as this node knows.
    pub fn leader_of(&self, shard: ShardId) -> Option<NodeId> {
        if shard == META_SHARD { self.meta_leader() } else { self.router.leader(shard) }
    }

    pub(crate) fn meta_group(&self) -> Option<Arc<Group>> {
        self.running.read().values().find(|running| running.shard.is_none()).map(|running| running.group.clone())
    }

    /// Whether this start founded the cluster. Only then do the options for a new cluster apply.
    pub fn founded(&self) -> bool {
        self.founded.load(Ordering::Acquire)
    }

    /// The directory with all data of this node.
    pub fn data_dir(&self) -> &std::path::Path {
        &self.data_dir
    }

    /// The database that all replicas on this node share.
    pub fn engine(&self) -> &dyn Engine {
        &*self.engine
    }

    /// Whether this process is the first that runs from its data directory.
    pub fn is_first_start(&self) -> bool {
        self.identity.lock().incarnation == 1
    }

    /// For fault drills: makes every sync of this node's log take `delay` longer, for a while.
    pub fn slow_disk(&self, delay: Duration, duration: Duration) {
        self.writer.slow_down(delay, duration);
    }

    /// Returns the duration of the slowest log sync since the last call, including one that is still in progress.
    pub fn take_slowest_sync(&self) -> Duration {
        self.writer.take_slowest_sync()
    }

    /// Number of fsyncs of the log writer since the start.
    pub fn fsyncs(&self) -> u64 {
        self.writer.fsyncs()
    }

    /// Runs a checkpoint or a flush on a thread for blocking work. Failures are logged, and a disk failure stops the
    /// process.
    async fn maintain(&self, what: &str, work: impl FnOnce() -> Result<(), StorageError> + Send + 'static) {
        match crate::blocking(work).await {
            Ok(Ok(())) => {}
            Ok(Err(error)) => {
                tracing::error!(%error, "{what} failed");
                self.writer.handle_error(&error);
            }
            Err(error) => tracing::error!(%error, "{what} panicked"),
        }
    }

    /// Stops replicas, links and storage. Every acknowledged write is already on the disk.
    pub async fn stop(&self) {
        self.stop.cancel();
        let running: Vec<Running> = std::mem::take(&mut *self.running.write()).into_values().collect();
        for replica in running {
            // An error means that raft has already stopped.
            let _ = replica.group.raft.shutdown().await;
            let core = replica.group.core.clone();
            let written = crate::blocking(move || core.checkpoint()).await;
            if let Ok(Err(error)) = written {
                tracing::warn!(%error, "last checkpoint failed, the log will be replayed");
            }
        }
        // A flush that outlived this call would mistake the removal of the data directory for a broken disk.
        self.maintenance.close();
        self.maintenance.wait().await;
        let engine = self.engine.clone();
        let writer = self.writer.clone();
        let closed = crate::blocking(move || {
            let flushed = engine.flush_state();
            writer.stop();
            flushed
        });
        if let Ok(Err(error)) = closed.await {
            tracing::warn!(%error, "last flush failed, the log will be replayed");
        }
    }
}

/// Writes a small file on a thread for blocking work.
pub(crate) async fn on_disk(write: impl FnOnce() -> Result<(), FileError> + Send + 'static) -> Result<(), StartError> {
    let written = crate::blocking(write).await;
    Ok(written.map_err(|error| StartError::Invalid(error.to_string()))??)
}
