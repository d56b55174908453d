//! Starts a node: from its data directory, by founding a cluster, or by joining one.
//! Invariant: the identity is on the disk before the first message is sent.

use super::data_loss::{check_address_unused, check_unused, check_watermarks, finish_creating};
use super::identity::{FOUNDING_REPLICA, REMOVED_TEXT, is_unfinished, was_removed};
use super::inbound::NodeInbound;
use super::join::{check_same_cluster, join_cluster};
use super::migration::{await_majority, mark_directory};
use super::readiness::JOINING_FILE;
use super::versions::read_version_marker;
use super::{ClusterNode, Identity, duplicates, on_disk, origin};
use crate::atomic_file::{self, FileError};
use crate::config::{Compaction, RaftTimings};
use crate::hooks::Hooks;
use crate::router::Router;
use crate::tls::{Credentials, TlsError, TlsIdentities};
use crate::transport::{Listener, Transport, TransportConfig};
use parking_lot::{Mutex, RwLock};
use proto::ids::{ClusterId, META_SHARD, NodeId};
use proto::log::command::{MetaCommand, NodeAddress, NodeState, TokenHash};
use proto::peer::MetaReply;
use proto::testing::failpoints::FailPoint;
use proto::version::{MIGRATION_ADVICE, SERVED_MIN, VERSION_MAX, VERSION_MIN, Versions};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU16, Ordering};
use std::time::Duration;
use storage::{Engine, LogWriter, RocksEngine, RocksOptions, StorageError, Watermarks, WriterOptions};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

/// This file holds the version of a new cluster until that version is active. It distinguishes an interrupted founding
/// from an upgrade, which is not finalized at once.
const FOUNDING_FILE: &str = "founding";

/// How to join an existing cluster.
#[derive(Debug, Clone)]
pub struct Join {
    /// `host:port` of any node's peer listener.
    pub address: String,
    /// `join.SECRET.PIN`, as `everdesk token create` prints it. It has two pins while the authority is being renewed.
    pub token: String,
}

/// What a node needs to start.
#[derive(Debug, Clone)]
pub struct NodeConfig {
    pub data_dir: PathBuf,
    /// The addresses at which others reach this node.
    pub address: NodeAddress,
    /// The cluster to join when the data directory is empty. Otherwise the directory must already belong to that
    /// cluster.
    pub join: Option<Join>,
    /// Number of data shards, if a cluster is founded now. It can never be changed.
    pub shards: u32,
    pub timings: RaftTimings,
    pub compaction: Compaction,
    pub database: RocksOptions,
    /// A node that was unreachable for this long counts as dead.
    pub dead_after: Duration,
    /// The location of this machine, e.g. its rack. Empty if unknown.
    pub zone: String,
    /// The data directory may come from a disk snapshot, so replicas ask the other voters before they take part.
    pub from_snapshot: bool,
    /// The operator's token, if a cluster is founded now.
    pub admin_token: TokenHash,
}

/// The open storage of a node.
pub struct Storage {
    pub engine: Arc<dyn Engine>,
    pub writer: Arc<LogWriter>,
}

/// Why a node does not start.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    #[error(transparent)]
    Storage(#[from] StorageError),
    #[error(
        "the database is damaged ({0}): move the `db` directory away to get a new copy from the other nodes, or restore a backup if this is the only node"
    )]
    Damaged(String),
    #[error("{0}")]
    Invalid(String),
    #[error(transparent)]
    File(#[from] FileError),
    #[error(transparent)]
    Tls(#[from] TlsError),
    #[error(
        "the data directory belongs to a node but has no `tls` file: restore that file, or rejoin with an empty directory"
    )]
    NoCredentials,
    #[error(
        "the data directory belonged to a node but has no `identity` file: rejoin the cluster with an empty directory, or restore a backup if this is the only node"
    )]
    NoIdentity,
    #[error(
        "the data directory once held replicas, but its `watermarks` file is missing or damaged, so this node cannot tell what it has lost: rejoin the cluster with an empty directory, or restore a backup if this is the only node"
    )]
    NoWatermarks,
    #[error(
        "the data directory is empty, but a running cluster expects one of its nodes at this peer address: rejoin it with --join and a join token, or stop its nodes to create a new cluster"
    )]
    ExpectedByCluster,
    #[error(
        "this data directory is a copy or a snapshot, and the cluster has seen this node run from a newer one: use that directory, or join with an empty directory and remove this node"
    )]
    Duplicate,
    #[error("{REMOVED_TEXT}")]
    Removed,
    #[error(
        "a restore or recovery into this data directory did not finish, so starting here would create an empty cluster: run it again, or remove the directory"
    )]
    Unfinished,
    #[error(
        "the data directory is at version {version}, but this build supports {supports}: use a build that supports version {version}"
    )]
    Version { version: u16, supports: Versions },
    #[error(
        "{peer} runs a release before 0.5.0, and this build cannot serve format version {version} beside it. Nothing has changed, so you can start the previous build again. To upgrade, {MIGRATION_ADVICE}"
    )]
    OlderPeer { peer: NodeId, version: u16 },
    #[error("join refused: {0}")]
    JoinRefused(String),
    #[error(
        "the data directory and the --join node at {0} belong to different clusters: start with an empty directory to join that cluster, or omit --join to stay in this one"
    )]
    OtherCluster(String),
    #[error(
        "the data directory lost log entries that it had stored ({0}); no other replica can restore them, so restore a backup"
    )]
    Amnesia(String),
}

impl ClusterNode {
    /// Starts the node. Returns once its storage is open, its links are served, its replicas run, and data from
    /// before `SERVED_MIN` is migrated.
    /// If `storage` is `None`, RocksDB is opened in the data directory. `admin_password` is called only if this start
    /// founds a cluster, because it returns an argon2id hash in PHC form, which is deliberately slow to compute.
    /// # Errors
    /// See `StartError`. The node has not acknowledged any write at that point.
    pub async fn start(
        config: NodeConfig,
        storage: Option<Storage>,
        listener: Listener,
        make_hooks: impl FnOnce(std::sync::Weak<ClusterNode>) -> Arc<dyn Hooks>,
        admin_password: impl FnOnce() -> Result<String, String>,
    ) -> Result<Arc<ClusterNode>, StartError> {
        config.timings.validate().map_err(StartError::Invalid)?;
        if is_unfinished(&config.data_dir) {
            return Err(StartError::Unfinished);
        }
        let marked = read_version_marker(&config.data_dir)?;
        if was_removed(&config.data_dir) {
            return Err(StartError::Removed);
        }
        duplicates::check_not_marked(&config.data_dir)?;
        let known = Identity::load(&config.data_dir)?;
        let listener = Arc::new(listener);
        let process = random_u128()? as u32;
        let stored = marked.unwrap_or(VERSION_MIN);
        if let Some(known) = known.as_ref().filter(|_| stored < SERVED_MIN) {
            Box::pin(await_majority(&config, known, stored, process, listener.clone())).await?;
        }
        let Storage { engine, writer } = match storage {
            Some(open) => check_watermarks(known.as_ref(), open.writer.watermarks()).map(|()| open)?,
            None => open_storage(&config, known.clone()).await?,
        };
        if known.is_none() {
            check_unused(&config.data_dir, &*engine, writer.watermarks())?;
        }
        let (identity, credentials, version) = match known {
            Some(known) => {
                let credentials = known_credentials(&config, &known)?;
                if let Some(join) = &config.join {
                    check_same_cluster(join, &credentials).await?;
                }
                (Identity { incarnation: known.incarnation + 1, ..known }, credentials, stored)
            }
            None => match &config.join {
                Some(join) => join_cluster(join, &config.address, &config.data_dir).await?,
                None => check_address_unused(&listener).await.and_then(|()| create_cluster(&config))?,
            },
        };
        FailPoint::BeforeIdentitySaved.pass();
        // Write the identity last: it marks the directory as initialized, so all other files must exist first.
        let version = if marked == Some(version) && version >= SERVED_MIN {
            version
        } else {
            mark_directory(&config.data_dir, version)?
        };
        if identity.founder && identity.incarnation == 1 {
            mark_founding(&config.data_dir, VERSION_MAX)?;
        }
        if !identity.founder && identity.incarnation == 1 {
            atomic_file::replace(&config.data_dir, JOINING_FILE, &[])?;
        }
        credentials.save(&config.data_dir)?;
        identity.save(&config.data_dir)?;
        finish_creating(&config.data_dir)?;
        FailPoint::AfterIdentitySaved.pass();
        let node = assemble(&config, (identity.clone(), credentials, version), process, engine, writer, make_hooks)?;
        node.transport.serve(listener);
        node.check_not_duplicate(&identity.peers).await?;
        for (peer, address) in &identity.peers {
            node.transport.add_peer(*peer, &address.peer);
        }
        if let Some(replica) = identity.meta_replica {
            node.start_replica(replica, META_SHARD, identity.is_founding()).await?;
            node.check_single_node_log_loss()?;
        } else if identity.is_founding() {
            node.start_meta_replica(FOUNDING_REPLICA, true).await?;
        }
        if identity.is_founding() {
            node.bootstrap(&config, admin_password).await?;
        }
        node.clone().spawn_tasks(config.address.clone(), config.zone.clone());
        Box::pin(node.finish_migration()).await?;
        Ok(node)
    }

    /// Refuses to start when the only node of a cluster has lost log entries: no other replica has them.
    fn check_single_node_log_loss(&self) -> Result<(), StartError> {
        let lost = self.replicas_with_lost_log.lock();
        match lost.first() {
            Some((_, _, reason)) if self.identity.lock().peers.is_empty() => Err(StartError::Amnesia(reason.clone())),
            _ => Ok(()),
        }
    }

    async fn bootstrap(
        &self,
        config: &NodeConfig,
        admin_password: impl FnOnce() -> Result<String, String>,
    ) -> Result<(), StartError> {
        if self.with_meta(|state| state.cluster.is_some()) == Some(true) {
            return self.finalize_new_cluster().await;
        }
        let command = MetaCommand::Bootstrap {
            cluster: self.cluster.0,
            shards: self.shards,
            address: config.address.clone(),
            admin_token: config.admin_token,
            admin_password: admin_password().map_err(StartError::Invalid)?,
        };
        match self.meta_propose(command, Duration::from_secs(30)).await {
            MetaReply::Done => {
                self.founded.store(true, Ordering::Release);
                self.finalize_new_cluster().await
            }
            MetaReply::Refused { reason } if self.identity.lock().incarnation == 1 => Err(StartError::Invalid(reason)),
            // Either the outcome is unknown, or an earlier start had already logged this. The next start checks again.
            _ => self.finalize_new_cluster().await,
        }
    }

    /// Activates the newest version, because a new cluster has no nodes with older builds to wait for.
    async fn finalize_new_cluster(&self) -> Result<(), StartError> {
        if atomic_file::read(&self.data_dir, FOUNDING_FILE)? != Some(VERSION_MAX.to_be_bytes().to_vec()) {
            return Ok(());
        }
        let within = Duration::from_secs(10);
        let report = MetaCommand::SetNodeVersions { node: self.me, versions: Versions::SUPPORTED };
        self.meta_propose(report, within).await;
        // One version at a time, until the command is refused.
        while self.finalize(within).await == MetaReply::Done {}
        if self.version() < VERSION_MAX {
            return Err(StartError::Invalid("creating the cluster timed out: start the node again".into()));
        }
        let dir = self.data_dir.clone();
        on_disk(move || atomic_file::remove(&dir, FOUNDING_FILE)).await
    }

    fn spawn_tasks(self: Arc<Self>, address: NodeAddress, zone: String) {
        let peer_address = address.peer.clone();
        self.tasks.spawn(self.shutdown_on_panic(self.clone().supervise(address, zone)));
        let node = self.clone();
        self.tasks.spawn(self.shutdown_on_panic(async move {
            loop {
                tokio::select! {
                    () = node.router.next_tick() => {
                        node.router.tick();
                        node.suspect_silent_peers();
                    }
                    () = node.stop.cancelled() => return,
                }
            }
        }));
        self.maintenance.spawn(self.shutdown_on_panic(self.clone().checkpoint_loop()));
        self.spawn(self.shutdown_on_panic(self.clone().purge_loop()));
        self.spawn(self.clone().reclaim_loop());
        for can_wait in [false, true] {
            self.spawn(self.shutdown_on_panic(self.clone().scrub_loop(can_wait)));
        }
        self.spawn(self.shutdown_on_panic(self.clone().watch_erasures()));
        self.spawn(self.clone().relay_audit_loop());
        self.maintenance.spawn(self.clone().advance_generation_loop());
        self.maintenance.spawn(self.clone().release_memory_when_quiet());
        self.tasks.spawn(self.clone().check_membership_while_unlinked(peer_address));
        self.tasks.spawn(self.shutdown_on_panic(self.clone().wake_log_writer()));
    }

    /// Wakes the log writer after the tasks that are ready have run, so that the appends of all groups share a sync.
    /// When the node stops, `LogWriter::stop` writes what is left.
    async fn wake_log_writer(self: Arc<Self>) {
        let queued = Arc::new(tokio::sync::Notify::new());
        let for_writer = queued.clone();
        self.writer.defer_wakeups(Arc::new(move || for_writer.notify_one()));
        let wake = async {
            loop {
                queued.notified().await;
                tokio::task::yield_now().await;
                self.writer.wake();
            }
        };
        self.stop.run_until_cancelled(wake).await;
    }
}

fn mark_founding(dir: &Path, version: u16) -> Result<(), FileError> {
    atomic_file::save_bytes(dir, FOUNDING_FILE, &version.to_be_bytes())
}

async fn open_storage(config: &NodeConfig, known: Option<Identity>) -> Result<Storage, StartError> {
    let (dir, options) = (config.data_dir.clone(), config.database.clone());
    let open = move || {
        // Open the watermarks first, because they distinguish a new directory from one whose database was deleted.
        let watermarks = Watermarks::open(&dir)?;
        check_watermarks(known.as_ref(), &watermarks)?;
        let engine = RocksEngine::open(&dir.join("db"), options).map_err(explain_damage)?;
        let fatal: Arc<dyn Fn(&StorageError) + Send + Sync> = Arc::new(|error| storage::exit_on_fatal(error));
        let writer = LogWriter::start(engine.clone(), watermarks, WriterOptions::default(), fatal);
        Ok(Storage { engine, writer })
    };
    crate::blocking(open).await.map_err(|error| StartError::Invalid(error.to_string()))?
}

fn explain_damage(error: StorageError) -> StartError {
    match error {
        StorageError::Corrupt { what } => StartError::Damaged(what),
        // RocksDB reports a missing `CURRENT` file as an invalid argument.
        StorageError::Io { cause, .. } if cause.contains("wal_dir contains existing log") => StartError::Damaged(cause),
        other => other.into(),
    }
}

pub(super) fn random_u128() -> Result<u128, StartError> {
    let mut bytes = [0; 16];
    getrandom::fill(&mut bytes)
        .map_err(|error| StartError::Invalid(format!("failed to generate random bytes: {error}")))?;
    Ok(u128::from_le_bytes(bytes))
}

fn create_cluster(config: &NodeConfig) -> Result<(Identity, Credentials, u16), StartError> {
    let identity = Identity {
        cluster: random_u128()?,
        node: NodeId(1),
        shards: config.shards,
        meta_replica: None,
        founder: true,
        incarnation: 1,
        peers: Vec::new(),
    };
    let credentials = Credentials::found(ClusterId(identity.cluster), identity.node)?;
    Ok((identity, credentials, SERVED_MIN))
}

/// The node's credentials. A node that knows no other nodes may get new ones when its file is missing.
fn known_credentials(config: &NodeConfig, known: &Identity) -> Result<Credentials, StartError> {
    match Credentials::load(&config.data_dir)? {
        Some(credentials) => Ok(credentials),
        None if known.peers.is_empty() => Ok(Credentials::found(ClusterId(known.cluster), known.node)?),
        None => Err(StartError::NoCredentials),
    }
}

fn assemble(
    config: &NodeConfig,
    (identity, credentials, version): (Identity, Credentials, u16),
    process: u32,
    engine: Arc<dyn Engine>,
    writer: Arc<LogWriter>,
    make_hooks: impl FnOnce(std::sync::Weak<ClusterNode>) -> Arc<dyn Hooks>,
) -> Result<Arc<ClusterNode>, StartError> {
    let stop = CancellationToken::new();
    let cluster = ClusterId(identity.cluster);
    let tls = Arc::new(TlsIdentities::new(cluster, &credentials)?);
    let incarnations = duplicates::load_incarnations(&config.data_dir, identity.node, process)?;
    let is_copy = origin::detect_copy(&config.data_dir)?;
    Ok(Arc::new_cyclic(|me: &std::sync::Weak<ClusterNode>| {
        let hooks = make_hooks(me.clone());
        let transport = Transport::new(
            TransportConfig {
                cluster,
                node: identity.node,
                incarnation: incarnations[&identity.node].0,
                keepalive: config.timings.heartbeat,
                tls: tls.clone(),
            },
            Arc::new(NodeInbound::new(me.clone())),
            stop.clone(),
        );
        let router = Router::new(identity.node, identity.shards, transport.clone(), hooks.clone());
        ClusterNode {
            me: identity.node,
            cluster,
            shards: identity.shards,
            router,
            transport,
            data_dir: config.data_dir.clone(),
            engine,
            writer,
            round: Default::default(),
            hooks,
            timings: config.timings.clone(),
            compaction: config.compaction.clone(),
            identity: Mutex::new(identity),
            credentials: Mutex::new(credentials),
            tls,
            marked: AtomicU16::new(version),
            shutdown_reason: watch::channel(None).0,
            removals: Mutex::default(),
            incarnations: Mutex::new(incarnations),
            link_opened: Default::default(),
            overdue_erasure_ms: Default::default(),
            scrub_rate: Default::default(),
            announcement_links: Default::default(),
            running: RwLock::default(),
            feeds: Mutex::default(),
            meta: RwLock::default(),
            replicas_with_lost_log: Mutex::default(),
            suspects: Mutex::default(),
            dead_after: config.dead_after,
            desired_state: watch::channel(NodeState::Active).0,
            founded: AtomicBool::new(false),
            backup_snapshots: Default::default(),
            from_snapshot: config.from_snapshot,
            is_unverified_copy: AtomicBool::new(is_copy),
            creating_meta: Default::default(),
            snapshot_limits: Arc::default(),
            holds: Default::default(),
            caught_up: AtomicBool::new(false),
            is_joining: AtomicBool::new(config.data_dir.join(JOINING_FILE).exists()),
            connected_since: Mutex::new(None),
            tasks: TaskTracker::new(),
            maintenance: TaskTracker::new(),
            stop,
        }
    }))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::node::test_node::{config, start_alone};

    /// Founds a cluster by hand, to stop right after its first command.
    async fn found_at_version_1(dir: &Path) -> (Arc<ClusterNode>, NodeConfig) {
        let config = config(dir, "127.0.0.1:1".to_owned(), Compaction::default());
        let (identity, credentials, _) = create_cluster(&config).unwrap();
        credentials.save(dir).unwrap();
        Identity { founder: false, ..identity }.save(dir).unwrap();
        mark_directory(dir, SERVED_MIN).unwrap();
        let node = start_alone(dir, Compaction::default()).await;
        node.start_meta_replica(FOUNDING_REPLICA, true).await.unwrap();
        let command = MetaCommand::Bootstrap {
            cluster: node.cluster.0,
            shards: node.shards,
            address: config.address.clone(),
            admin_token: config.admin_token,
            admin_password: String::new(),
        };
        assert_eq!(node.meta_propose(command, Duration::from_secs(30)).await, MetaReply::Done);
        (node, config)
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn migration_reaches_the_served_version_although_a_member_is_down() {
        let dir = tempfile::tempdir().unwrap();
        let (node, config) = found_at_version_1(dir.path()).await;
        let token = [7; 32];
        let join = MetaCommand::Join { token, request: 1, address: config.address };
        for command in [MetaCommand::CreateJoinToken { token, expires_ms: u64::MAX }, join] {
            node.meta_propose(command, Duration::from_secs(30)).await;
        }
        mark_directory(dir.path(), VERSION_MIN).unwrap();
        node.finish_migration().await.unwrap();
        assert_eq!(node.with_meta(|state| state.version()), Some(SERVED_MIN));
        assert!(node.with_meta(|state| state.behind()).unwrap().contains(&NodeId(2)), "it holds the next version");
        assert!(!crate::node::needs_migration(dir.path()));
        node.stop().await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_restart_finalizes_an_interrupted_founding_but_not_an_upgrade() {
        let dir = tempfile::tempdir().unwrap();
        let (node, config) = found_at_version_1(dir.path()).await;
        for (marker, expected) in
            [(None, VERSION_MIN), (Some(VERSION_MAX - 1), VERSION_MIN), (Some(VERSION_MAX), VERSION_MAX)]
        {
            if let Some(version) = marker {
                mark_founding(dir.path(), version).unwrap();
            }
            node.bootstrap(&config, || Ok(String::new())).await.unwrap();
            assert_eq!(node.with_meta(|state| state.version()), Some(expected), "with the marker {marker:?}");
        }
        assert!(!dir.path().join(FOUNDING_FILE).exists());
        node.stop().await;
    }
}
