//! One simulated machine: its disk, its directory of small files, and its node.
//! Invariant: tasks of a crashed node can no longer change the disk that the next node starts from.

use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

use cluster::config::Compaction;
use cluster::node::{ClusterNode, Join, NodeConfig};
use cluster::transport::Listener;
use node::testing::sim::{Call, SimNode};
use parking_lot::Mutex;
use proto::log::command::NodeAddress;
use storage::MemEngine;
use tokio::runtime::Handle;
use tokio::task::JoinSet;
use turmoil::net::TcpListener;

use super::access::call;
use super::run::Settings;

pub const PEERS_PORT: u16 = 7_001;
pub const CLIENTS_PORT: u16 = 7_002;
pub const CALLS_PORT: u16 = 7_003;
/// Pause before the next request for a join token.
const TOKEN_RETRY_DELAY: Duration = Duration::from_millis(200);

const RESTART_DELAY: Duration = Duration::from_secs(1);

/// The zones of a cluster of seven nodes, in the order of joining. Other clusters have none.
pub const ZONES: [&str; 7] = ["a", "a", "a", "b", "b", "c", "c"];
/// The parts of a data directory.
pub const PARTS: [&str; 5] = ["db", "watermarks", "identity", "tls", "version"];

/// The machine's name in the simulated network.
pub fn host(number: u64) -> String {
    format!("n{number}")
}

/// One machine.
pub struct Machine {
    pub number: u64,
    dir: PathBuf,
    shards: u32,
    /// The number of machines in the cluster.
    machine_count: u64,
    has_bot: bool,
    /// The address and token with which it joins. A crash does not change them.
    join: Mutex<Option<Join>>,
    /// Whether the machine lost all of its data and joins as a new node.
    is_wiped: AtomicBool,
    /// Whether a fault removed confirmed rows. If so, its replicas are expected to report lost rows.
    pub has_lost_rows: AtomicBool,
    engine: Mutex<Arc<MemEngine>>,
    /// Whether the disk failed. A real process would have ended.
    pub has_failed: AtomicBool,
    /// Why the node is not running.
    pub ended: Mutex<Option<String>>,
    runtime: Mutex<Option<Handle>>,
    node: Mutex<Weak<SimNode>>,
}

impl Machine {
    pub fn new(number: u64, settings: &Settings) -> Arc<Machine> {
        Arc::new(Machine {
            number,
            dir: settings.dir.join(number.to_string()),
            shards: settings.shards,
            machine_count: settings.nodes,
            has_bot: settings.has_bot,
            join: Mutex::new(None),
            is_wiped: AtomicBool::new(false),
            has_lost_rows: AtomicBool::new(false),
            engine: Mutex::new(MemEngine::new()),
            has_failed: AtomicBool::new(false),
            ended: Mutex::new(None),
            runtime: Mutex::new(None),
            node: Mutex::new(Weak::new()),
        })
    }

    pub fn engine(&self) -> Arc<MemEngine> {
        self.engine.lock().clone()
    }

    /// Replaces the disk, for the next start of the node.
    pub fn set_engine(&self, engine: Arc<MemEngine>) {
        *self.engine.lock() = engine;
        self.has_failed.store(false, Ordering::Relaxed);
    }

    /// Replaces the disk with an empty one, and removes the small files.
    pub fn wipe(&self) {
        self.set_engine(MemEngine::new());
        // An error means that the directory does not exist yet.
        let _ = std::fs::remove_dir_all(&self.dir);
        *self.join.lock() = None;
        self.is_wiped.store(true, Ordering::Relaxed);
    }

    /// Deletes the parts of a stopped node's data directory whose bits are set, and returns their names.
    pub fn lose_parts(&self, bits: usize) -> Vec<&'static str> {
        self.has_lost_rows.store(true, Ordering::Relaxed);
        let lost: Vec<&str> = (0..PARTS.len()).filter(|bit| bits >> bit & 1 == 1).map(|bit| PARTS[bit]).collect();
        for part in &lost {
            match *part {
                "db" => self.engine().wipe_rows(),
                "watermarks" => self.engine().wipe_watermarks(),
                file => std::fs::remove_file(self.dir.join(file)).expect("a node has all its files"),
            }
        }
        lost
    }

    pub fn zone(&self) -> &'static str {
        if self.machine_count == ZONES.len() as u64 { ZONES[self.number as usize - 1] } else { "" }
    }

    /// The node, if it is running.
    pub fn node(&self) -> Option<Arc<ClusterNode>> {
        self.node.lock().upgrade().map(|node| node.cluster.clone())
    }

    pub fn runtime(&self) -> Option<Handle> {
        self.runtime.lock().clone()
    }

    /// Runs the machine after it is switched on: starts the node and serves.
    pub async fn run(self: Arc<Machine>) -> turmoil::Result {
        *self.ended.lock() = None;
        *self.runtime.lock() = Some(Handle::current());
        loop {
            let served = self.serve().await;
            let has_run = served.is_ok();
            let reason = served.unwrap_or_else(|error| format!("{error:#}"));
            tracing::warn!(node = self.number, why = reason, "node ended");
            *self.ended.lock() = Some(reason);
            if has_run || self.has_failed.load(Ordering::Relaxed) {
                // A real process would have ended.
                // Here the tasks live as long as the machine, so only a crash ends them.
                self.has_failed.store(true, Ordering::Relaxed);
                std::future::pending::<()>().await;
            }
            // The node did not start. It is tried again, as systemd would do.
            tokio::time::sleep(RESTART_DELAY).await;
        }
    }

    async fn serve(self: &Arc<Machine>) -> anyhow::Result<String> {
        let listen = async |port: u16| TcpListener::bind(("0.0.0.0", port)).await.map(Listener::Simulated);
        let (peers, clients, calls) =
            (listen(PEERS_PORT).await?, listen(CLIENTS_PORT).await?, listen(CALLS_PORT).await?);
        let is_new = !self.dir.join("identity").exists();
        let is_wiped = self.is_wiped.load(Ordering::Relaxed);
        let join = match is_new && (self.number > 1 || is_wiped) {
            true => Some(self.join(is_wiped).await),
            false => None,
        };
        std::fs::create_dir_all(&self.dir)?;
        let me = Arc::downgrade(self);
        let on_fatal = Arc::new(move |error: &storage::StorageError| {
            tracing::warn!(%error, "the disk failed");
            if let Some(machine) = me.upgrade() {
                machine.has_failed.store(true, Ordering::Relaxed);
            }
        });
        let storage = cluster::sim::open_storage(self.engine(), on_fatal);
        let name = host(self.number);
        let config = NodeConfig {
            data_dir: self.dir.clone(),
            address: NodeAddress {
                peer: format!("{name}:{PEERS_PORT}"),
                client: format!("{name}:{CLIENTS_PORT}"),
                admin: format!("{name}:{CALLS_PORT}"),
            },
            join,
            shards: self.shards,
            timings: Default::default(),
            database: Default::default(),
            // Checkpoints come often, so that faults also hit purges and snapshots.
            compaction: Compaction {
                checkpoint_every: Duration::from_millis(500),
                flush_every: Duration::from_secs(2),
                flush_entries_min: 32,
                logs_kept: 40,
                ..Compaction::default()
            },
            dead_after: Duration::from_secs(600),
            zone: self.zone().to_owned(),
            from_snapshot: false,
            admin_token: [0; 32],
        };
        let node = SimNode::start(config, storage, peers).await?;
        *self.node.lock() = Arc::downgrade(&node);
        let mut workers = JoinSet::new();
        workers.spawn(super::directory::run(node.cluster.clone()));
        workers.spawn(super::rules::run(node.cluster.clone()));
        if self.has_bot {
            workers.spawn(super::bot::run(node.cluster.clone()));
        }
        let mut end = node.cluster.watch_shutdown();
        let serving = futures_util::future::join(node.clone().serve_clients(clients), node.clone().serve_calls(calls));
        tokio::select! {
            _ = serving => Ok("its listeners closed".to_owned()),
            why = end.wait_for(Option::is_some) => Ok(why.ok().and_then(|why| why.clone()).unwrap_or_default()),
        }
    }

    async fn join(&self, from_any: bool) -> Join {
        if let Some(known) = self.join.lock().clone() {
            return known;
        }
        let new = self.token(from_any).await;
        *self.join.lock() = Some(new.clone());
        new
    }

    /// Gets a join token from the founder. A wiped machine asks all others in turn.
    async fn token(&self, from_any: bool) -> Join {
        let mut via = 1;
        loop {
            if from_any {
                via = via % self.machine_count + 1;
            }
            if via != self.number
                && let Ok(answer) = call(via, &Call::JoinToken).await
                && let Some(token) = answer.get("ok").and_then(|token| token.as_str())
            {
                return Join { address: format!("{}:{PEERS_PORT}", host(via)), token: token.to_owned() };
            }
            tokio::time::sleep(TOKEN_RETRY_DELAY).await;
        }
    }
}
