//! Full-text search over messages and notes: each replica has an index that is fed from its applied state.
//! Invariant: no message waits for an index. One that is behind catches up, and a missing one is rebuilt. Only texts
//! that the shard still has are shown.

mod answer;
mod background_thread;
mod changes;
mod collect;
mod disk;
mod index;
mod indexer;
#[cfg(test)]
mod indexer_tests;
mod load;
mod query;
mod schema;
mod searchable;
mod snippet;
#[cfg(test)]
mod tests;
mod throttle;
mod word_list;
pub mod words;

pub use index::{Index, Progress, Search, Writer};
pub use query::{ParsedQuery, QueryError};
pub use schema::IndexedMessage;

use background_thread::BackgroundThread;
use cluster::shard::Shard;
use indexer::{ReplicaIndexer, Turn};
use load::{Heads, LoadMeter};
use node_base::node_handle::NodeHandle;
use node_base::shedding::{Work, is_shed};
use parking_lot::RwLock;
use proto::ids::{ReplicaId, ShardId};
use proto::model::reader::Reader;
use proto::peer::ShardReply;
use proto::peer::search::SearchRequest;
use searchable::SearchableIndex;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};
use throttle::{CHECK_INTERVAL, LeadersFirst, Throttle};
use tokio::sync::{Notify, Semaphore};

/// Searches that run on one node at the same time. Each takes a thread.
const SEARCHES_MAX: usize = 4;
/// An index is removed when its replica has been gone for this long.
const ORPHAN_GRACE: Duration = Duration::from_secs(600);
/// The interval between checks for such indexes.
const SWEEP_INTERVAL: Duration = Duration::from_secs(10);
/// Deleted documents are removed from the files after this part of a day: 10 minutes.
const PURGES_PER_DAY: u32 = 144;

/// An index that lacks at most this many events is complete within seconds.
const REBUILT_LAG_MAX: u64 = 1_000;

static LAG: AtomicU64 = AtomicU64::new(0);

/// The indexes of this node.
pub struct Indexes {
    /// `None` on a simulated node, which has no indexes.
    dir: Option<PathBuf>,
    open: RwLock<BTreeMap<ShardId, (ReplicaId, Arc<SearchableIndex>)>>,
    permits: Semaphore,
    /// Wakes the indexing task when a search waits for a commit.
    wake: Notify,
}

impl Indexes {
    /// If `data_dir` is `None`, the node has no indexes and refuses searches.
    pub fn new(data_dir: Option<PathBuf>) -> Arc<Indexes> {
        let dir = data_dir.map(|dir| dir.join("search"));
        Arc::new(Indexes { dir, open: RwLock::default(), permits: Semaphore::new(SEARCHES_MAX), wake: Notify::new() })
    }

    /// Whether the index of a replica is far behind, and has not caught up since the replica got its data or the index
    /// was opened.
    /// An index that only falls behind under load does not count, because those of the other replicas do the same.
    pub fn is_rebuilding(&self, shard: &Shard) -> bool {
        let searchable = self.of(shard).unwrap_or_default();
        let lag = || shard.feed_head().saturating_sub(searchable.known.load(Ordering::Acquire));
        self.dir.is_some() && !searchable.is_built.load(Ordering::Acquire) && lag() > REBUILT_LAG_MAX
    }

    fn are_built(&self) -> bool {
        self.open.read().values().all(|(_, index)| index.is_built.load(Ordering::Acquire))
    }

    fn of(&self, shard: &Shard) -> Option<Arc<SearchableIndex>> {
        let open = self.open.read();
        open.get(&shard.id).filter(|(replica, _)| *replica == shard.group.replica).map(|(_, index)| index.clone())
    }

    /// Searches in a shard that this node leads.
    pub async fn search(&self, shard: &Arc<Shard>, reader: Reader, request: &SearchRequest) -> ShardReply {
        let started = Instant::now();
        let searchable = self.of(shard);
        if let Some(searchable) = searchable.as_ref().filter(|_| shard.serving().is_some()) {
            searchable.refresh(&self.wake).await;
        }
        let answer = answer::answer(shard, searchable, &self.permits, reader, request).await;
        metrics::histogram!("chat_search_seconds").record(started.elapsed().as_secs_f64());
        answer
    }
}

/// Updates the indexes of this node's replicas one after the other, until the node stops. `day` is the length of a day,
/// which tests shorten.
pub async fn watch(handle: Weak<NodeHandle>, indexes: Arc<Indexes>, day: Duration) {
    let Some(dir) = indexes.dir.clone() else { return };
    let worker = BackgroundThread::start();
    let mut indexers: BTreeMap<ShardId, ReplicaIndexer> = BTreeMap::new();
    let mut orphans: BTreeMap<PathBuf, Instant> = BTreeMap::new();
    let mut swept_at = Instant::now();
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    let (mut is_busy, mut load) = (false, LoadMeter::new(Instant::now(), cores));
    let mut leaders_first = LeadersFirst::default();
    loop {
        if !is_busy {
            let _ = tokio::time::timeout(CHECK_INTERVAL, indexes.wake.notified()).await;
        }
        is_busy = false;
        let Some(handle) = handle.upgrade() else { return };
        let Some(node) = handle.node() else {
            // The node is stopping, and its replicas with it.
            indexers.clear();
            continue;
        };
        let locals = node.router.locals();
        let replicas: BTreeSet<ReplicaId> = locals.iter().map(|shard| shard.group.replica).collect();
        indexers.retain(|_, indexer| replicas.contains(&indexer.replica()));
        indexes.open.write().retain(|_, (replica, _)| replicas.contains(replica));
        load.update(&worker.pace, || heads_of(&locals), Instant::now());
        report_lag(&indexes, &locals);
        if worker.pace.is_paused() {
            continue;
        }
        let followers_wait = leaders_first.begin_round();
        is_busy = followers_wait;
        for shard in locals.iter().cloned() {
            let is_leader = shard.serving().is_some();
            let of = format!("{}/{}/{}", node.cluster, shard.id, shard.group.replica);
            let index_dir = dir.join(shard.group.replica.to_string());
            let (id, replica) = (shard.id, shard.group.replica);
            let indexer = indexers
                .remove(&id)
                .unwrap_or_else(|| ReplicaIndexer::new(shard.clone(), index_dir.clone(), of.clone(), worker.clone()));
            indexes.open.write().insert(id, (replica, indexer.searchable()));
            // Blocking threads take jobs in rotation. If idle indexes submitted jobs, the threads from the last peak
            // would never exit.
            // While indexing is shed, an index is still opened, so that it can be searched, and purged on time.
            let should_wait = is_shed(Work::Indexing) || followers_wait && !is_leader;
            if indexer.is_idle() || should_wait && indexer.can_wait(Instant::now()) {
                indexers.insert(id, indexer);
                continue;
            }
            let task = cluster::blocking(move || {
                let mut indexer = indexer;
                indexer.purge_after = day / PURGES_PER_DAY;
                let began = Instant::now();
                let turn = indexer.turn(began);
                (indexer, turn, began.elapsed())
            });
            match task.await {
                Ok((indexer, turn, took)) => {
                    is_busy |= turn == Turn::Busy;
                    leaders_first.is_leader_behind |= is_leader && turn == Turn::Busy;
                    indexers.insert(id, indexer);
                    back_off(&indexes, &worker.pace, &mut load, &locals, took, turn == Turn::Busy).await;
                }
                // The update panicked. A damaged file can cause that, and would do so again, so the index is rebuilt.
                Err(_) => indexers
                    .insert(id, ReplicaIndexer::after_panic(shard, index_dir, of, worker.clone()))
                    .map_or((), drop),
            }
        }
        if !is_busy && swept_at.elapsed() >= SWEEP_INTERVAL {
            swept_at = Instant::now();
            let (dir, known) = (dir.clone(), std::mem::take(&mut orphans));
            orphans = cluster::blocking(move || sweep(&dir, &replicas, known)).await.unwrap_or_default();
        }
    }
}

/// Backs off after a turn of duration `took`. The wait ends early if the load drops.
async fn back_off(
    indexes: &Indexes,
    pace: &Throttle,
    load: &mut LoadMeter,
    shards: &[Arc<Shard>],
    took: Duration,
    is_behind: bool,
) {
    let began = Instant::now();
    // A round over all shards can take seconds, which is too long to notice a flood. The indexes of a restarted node
    // finish their round, because it is not chosen as a leader until they have caught up.
    if indexes.are_built() {
        load.update(pace, || heads_of(shards), began);
    }
    while let Some(left) = pace.backoff(took, is_behind).checked_sub(began.elapsed()) {
        tokio::time::sleep(left.min(CHECK_INTERVAL)).await;
        load.update(pace, || heads_of(shards), Instant::now());
        report_lag(indexes, shards);
    }
}

/// The feed heads of the shards.
fn heads_of(shards: &[Arc<Shard>]) -> Heads {
    shards.iter().map(|shard| (shard.group.replica, shard.feed_head())).filter(|(_, head)| *head > 0).collect()
}

/// The number of events that this node's most lagging index has not indexed yet.
pub fn lag() -> u64 {
    LAG.load(Ordering::Relaxed)
}

/// Reads the heads from the shards, so that the lag also grows while indexing is paused.
fn report_lag(indexes: &Indexes, shards: &[Arc<Shard>]) {
    let lag_of = |shard: &Arc<Shard>| {
        let (_, searchable) = indexes.open.read().get(&shard.id).cloned()?;
        let has_data = shard.group.core.catch_up.was_current();
        searchable.head.store(shard.feed_head(), Ordering::Release);
        if !has_data || searchable.behind() <= REBUILT_LAG_MAX {
            searchable.is_built.store(has_data, Ordering::Release);
        }
        Some(searchable.behind())
    };
    let lag = shards.iter().filter_map(lag_of).max().unwrap_or(0);
    LAG.store(lag, Ordering::Relaxed);
    metrics::gauge!("chat_search_behind").set(lag as f64);
}

/// Removes the indexes of replicas that are no longer on this node.
fn sweep(
    dir: &Path,
    here: &BTreeSet<ReplicaId>,
    mut orphans: BTreeMap<PathBuf, Instant>,
) -> BTreeMap<PathBuf, Instant> {
    let Ok(entries) = std::fs::read_dir(dir) else { return orphans };
    let names: BTreeSet<String> = here.iter().map(ReplicaId::to_string).collect();
    let is_here = |path: &PathBuf| path.file_name().is_some_and(|name| names.contains(&*name.to_string_lossy()));
    let left: BTreeSet<PathBuf> = entries.flatten().map(|entry| entry.path()).filter(|path| !is_here(path)).collect();
    orphans.retain(|path, _| left.contains(path));
    for path in left {
        let since = *orphans.entry(path.clone()).or_insert_with(Instant::now);
        if since.elapsed() >= ORPHAN_GRACE && std::fs::remove_dir_all(&path).is_ok() {
            tracing::info!(path = %path.display(), "deleted the search index of a removed replica");
        }
    }
    orphans
}
