//! Runs openraft's whole test suite for storage against our log and state machine, in memory and on RocksDB.

use super::log_store::LogStore;
use super::types::{Entry, LogId, SnapshotMeta, StoredMembership, TypeConfig, log_id};
use crate::raft::state_machine::{ReplicaCore, SnapshotBuilder, SnapshotData, StateMachine};
use crate::shard::ShardMachine;
use futures_util::Stream;
use openraft::StorageHelper;
use openraft::storage::{EntryResponder, RaftLogStorage, RaftLogStorageExt, RaftSnapshotBuilder, RaftStateMachine};
use openraft::testing::log::{StoreBuilder, Suite};
use openraft::type_config::alias::SnapshotOf;
use proto::ids::{ReplicaId, ShardId};
use proto::peer::LogPoint;
use std::io;
use std::sync::Arc;
use storage::{
    CHUNK_BYTES_MAX, Engine, LogOptions, LogWriter, MemEngine, Opened, RaftLog, RocksEngine, RocksOptions, StateTable,
    StorageError, Watermarks, WriterOptions,
};

const REPLICA: ReplicaId = ReplicaId(1);
const SHARD: ShardId = ShardId(1);
const SHARDS: u32 = 6;

/// Keeps the temporary directory of a store alive, if it has one.
type Guard = Option<tempfile::TempDir>;
/// The open storage of a store, with its guard.
type Disk = (Guard, Arc<dyn Engine>, Watermarks);

/// Opens a new store for each case, as a node does.
enum Builder {
    Memory,
    Rocks,
}

impl Builder {
    fn engine(&self) -> Result<Disk, StorageError> {
        match self {
            Builder::Memory => {
                let engine = MemEngine::new();
                let watermarks = Watermarks::in_memory(&engine);
                Ok((None, engine, watermarks))
            }
            Builder::Rocks => {
                let dir = tempfile::tempdir().unwrap();
                let watermarks = Watermarks::open(dir.path())?;
                let engine = RocksEngine::open(&dir.path().join("db"), RocksOptions::default())?;
                Ok((Some(dir), engine, watermarks))
            }
        }
    }

    fn open(&self) -> Result<(Guard, LogStore, Machine), StorageError> {
        let (dir, engine, watermarks) = self.engine()?;
        let fatal = Arc::new(|error: &StorageError| panic!("the suite must not break the log: {error}"));
        let writer = LogWriter::start(engine.clone(), watermarks, WriterOptions::default(), fatal);
        let Opened::Intact(log) = RaftLog::open(engine.clone(), writer, REPLICA, LogOptions::default())? else {
            panic!("a new log must open intact");
        };
        let (table, header) = StateTable::open(engine.clone(), REPLICA)?;
        let machine = ShardMachine::open(SHARD, SHARDS, table.clone()).unwrap();
        let core = ReplicaCore::new(machine, engine, table.clone(), header.as_deref()).unwrap();
        Ok((dir, LogStore::new(log), Machine { inner: StateMachine::new(core.clone()), core, table }))
    }
}

type SuiteError = openraft::StorageError<TypeConfig>;

impl StoreBuilder<TypeConfig, LogStore, Machine, Guard> for Builder {
    async fn build(&self) -> Result<(Guard, LogStore, Machine), SuiteError> {
        Ok(self.open().expect("a new store opens"))
    }
}

/// Our state machine with a simulated network: the suite passes the leader's snapshot directly to the follower, but
/// ours installs only snapshots that arrived in chunks.
struct Machine {
    inner: StateMachine,
    core: Arc<ReplicaCore>,
    table: Arc<StateTable>,
}

impl Machine {
    fn send(&self, snapshot: SnapshotData) -> Result<SnapshotData, StorageError> {
        let SnapshotData::Local(mut local) = snapshot else { return Ok(snapshot) };
        let installer = self.table.install()?;
        while let Some(chunk) = local.next_chunk(CHUNK_BYTES_MAX)? {
            installer.put_chunk(&chunk)?;
        }
        Ok(SnapshotData::Received(installer))
    }
}

impl RaftStateMachine<TypeConfig> for Machine {
    type SnapshotData = SnapshotData;
    type SnapshotBuilder = SnapshotBuilder;

    async fn applied_state(&mut self) -> io::Result<(Option<LogId>, StoredMembership)> {
        self.inner.applied_state().await
    }

    async fn apply<S>(&mut self, entries: S) -> io::Result<()>
    where
        S: Stream<Item = io::Result<EntryResponder<TypeConfig>>> + Unpin + Send,
    {
        self.inner.apply(entries).await
    }

    async fn get_snapshot_builder(&mut self) -> SnapshotBuilder {
        self.inner.get_snapshot_builder().await
    }

    async fn install_snapshot(&mut self, meta: &SnapshotMeta, snapshot: SnapshotData) -> io::Result<()> {
        let received = self.send(snapshot).map_err(|error| io::Error::other(error.to_string()))?;
        self.inner.install_snapshot(meta, received).await
    }

    async fn get_current_snapshot(&mut self) -> io::Result<Option<SnapshotOf<TypeConfig, SnapshotData>>> {
        self.inner.get_current_snapshot().await
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_storage_suite_of_openraft_passes_in_memory() {
    Suite::test_all(Builder::Memory).await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_storage_suite_of_openraft_passes_on_rocksdb() {
    Suite::test_all(Builder::Rocks).await.unwrap();
}

#[tokio::test]
async fn snapshot_from_a_reused_checkpoint_reports_only_the_entries_it_has() {
    let (_guard, _log, mut machine) = Builder::Memory.open().unwrap();
    let blank = |index| {
        let entry = Entry { log_id: log_id(LogPoint { term: 1, index }), payload: openraft::EntryPayload::Blank };
        futures_util::stream::iter([Ok((entry, None))])
    };
    machine.apply(blank(1)).await.unwrap();
    machine.core.checkpoint().unwrap();
    machine.apply(blank(2)).await.unwrap();
    machine.core.reuse_checkpoint();
    for wanted in [1, 2] {
        let snapshot = machine.get_snapshot_builder().await.build_snapshot().await.unwrap();
        assert_eq!((snapshot.meta.last_log_id.unwrap().index, machine.core.checkpoint_index()), (wanted, wanted));
    }
}

#[tokio::test]
async fn log_continues_after_a_crash_between_snapshot_and_purge() {
    let id = |term, index| log_id(LogPoint { term, index });
    let blank = |term, index| Entry { log_id: id(term, index), payload: openraft::EntryPayload::Blank };
    for stale_term in [1, 3] {
        let (_guard, mut log, mut machine) = Builder::Memory.open().unwrap();
        log.blocking_append([blank(1, 0), blank(stale_term, 1)]).await.unwrap();
        machine.apply(futures_util::stream::iter([Ok((blank(2, 10), None))])).await.unwrap();
        machine.core.checkpoint().unwrap();

        log.purge_if_behind(Some(id(2, 10))).await.unwrap();
        StorageHelper::<TypeConfig, _, _>::new(&mut log, &mut machine).with_id(1).get_initial_state().await.unwrap();
        log.blocking_append([blank(4, 11)]).await.unwrap();

        log.purge_if_behind(Some(id(4, 11))).await.unwrap();
        assert_eq!(log.get_log_state().await.unwrap().last_purged_log_id, Some(id(2, 10)), "a current log is kept");
    }
}
