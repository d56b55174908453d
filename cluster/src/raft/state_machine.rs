//! Connects openraft to a replica's state machine: apply, checkpoints and snapshots.
//! Invariant: a checkpoint holds exactly the state at its applied index, and the log is purged only below a flushed
//! checkpoint.

use super::progress::{ApplyHistory, CatchUp};
use super::types::{Applied, Entry, SnapshotMeta, StoredMembership, TypeConfig, applied_row, applied_state, point};
use bytes::Bytes;
use futures_util::{Stream, TryStreamExt};
use openraft::storage::{EntryResponder, RaftSnapshotBuilder, RaftStateMachine, Snapshot};
use openraft::type_config::alias::SnapshotOf;
use parking_lot::Mutex;
use proto::codec;
use proto::peer::{AppliedRow, LogPoint};
use proto::testing::failpoints::FailPoint;
use proto::testing::mutants::Mutant;
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use storage::{Engine, Erasure, Installer, StateSnapshot, StateTable};
use tokio::sync::watch;

/// The changed rows of one checkpoint; `None` deletes a row.
pub type RowChanges = Vec<(Vec<u8>, Option<Vec<u8>>)>;

/// Why a replica must halt: it cannot apply an entry, and it never skips one.
#[derive(Debug, Clone, thiserror::Error)]
#[error("cannot apply: {0}")]
pub struct Halt(pub String);

/// The state machine of one group. Implemented by `shard::ShardMachine` for data shards and `meta::MetaMachine` for the
/// meta group.
pub trait Machine: Send + Sync + 'static {
    /// Applies one normal entry. `proposed_here`: a caller on this node waits for the result.
    /// # Errors
    /// `Halt` if the entry or a row cannot be decoded.
    fn apply(&self, at: LogPoint, body: &Bytes, proposed_here: bool) -> Result<Applied, Halt>;
    /// Called when all entries that openraft handed over together have been applied.
    fn round_done(&self);
    /// Returns the changes since the last checkpoint. Only one checkpoint runs at a time.
    fn begin_checkpoint(&self) -> RowChanges;
    /// Adds the rows of the current checkpoint that take long to compute. Entries are applied in the meantime.
    /// # Errors
    /// Stored rows cannot be read.
    fn complete_checkpoint(&self, rows: RowChanges) -> Result<RowChanges, storage::StorageError> {
        Ok(rows)
    }
    /// The key prefixes under which the current checkpoint erases content; see `chat::Shard::erased_prefixes`.
    fn erased_prefixes(&self, is_urgent: bool) -> Vec<Vec<u8>>;
    /// Ends the checkpoint. `written`: its changes are in the table; otherwise the next checkpoint must include them
    /// again.
    fn end_checkpoint(&self, written: bool);
    /// Drops the state in memory and reads the table again, because a snapshot was installed.
    /// # Errors
    /// `Halt` if the installed rows cannot be decoded.
    fn reload(&self) -> Result<(), Halt>;
    /// Bytes that a checkpoint would write now.
    fn dirty_bytes(&self) -> usize;
    /// Evicts state that has been unused for a long time. Called after every round of checkpoints.
    fn drop_idle(&self) {}
}

/// The state that apply and the checkpointer of one replica share.
pub struct ReplicaCore {
    pub machine: Arc<dyn Machine>,
    pub table: Arc<StateTable>,
    engine: Arc<dyn Engine>,
    /// The last applied entry and the membership. Held while an entry is applied and while a checkpoint collects its
    /// rows, so that both see the same state.
    applied: Mutex<(Option<super::types::LogId>, StoredMembership)>,
    /// Index of the last applied entry, readable without the lock.
    applied_index: AtomicU64,
    /// The term of the last applied entry. It is stored before the index, so it is never too low for the index that was
    /// read.
    applied_term: AtomicU64,
    /// The `(index, term)` of the first entry of each term that began since the last checkpoint.
    new_term_starts: Mutex<Vec<(u64, u64)>>,
    /// The first index that the last written checkpoint does not include; 0 before the first checkpoint, because index
    /// 0 is an entry too.
    checkpointed: AtomicU64,
    /// Held while a checkpoint is written or a snapshot is installed.
    pub(crate) checkpointing: Mutex<()>,
    /// Whether an entry failed, possibly after some of its commands had changed the state. Set and read under
    /// `applied`.
    has_halted: AtomicBool,
    /// See [`ReplicaCore::end_checkpoints`]. Set and read under `checkpointing`.
    has_ended: AtomicBool,
    /// See [`ReplicaCore::reuse_checkpoint`].
    reuses_checkpoint: AtomicBool,
    /// The term of the newest blank entry that was applied. A leader serves once its own blank entry is applied.
    pub blank_term: watch::Sender<u64>,
    pub history: ApplyHistory,
    pub catch_up: CatchUp,
}

fn term_of(entry: Option<&super::types::LogId>) -> u64 {
    entry.map_or(0, |id| id.committed_leader_id().term)
}

impl ReplicaCore {
    /// # Errors
    /// `Halt` if the header row cannot be decoded.
    pub fn new(
        machine: Arc<dyn Machine>,
        engine: Arc<dyn Engine>,
        table: Arc<StateTable>,
        header: Option<&[u8]>,
    ) -> Result<Arc<ReplicaCore>, Halt> {
        let applied = decode_header(header)?;
        let index = applied.0.as_ref().map_or(0, |id| id.index);
        let checkpointed = next_index(applied.0.as_ref());
        Ok(Arc::new(ReplicaCore {
            machine,
            engine,
            table,
            applied_term: AtomicU64::new(term_of(applied.0.as_ref())),
            new_term_starts: Mutex::default(),
            applied: Mutex::new(applied),
            applied_index: AtomicU64::new(index),
            checkpointed: AtomicU64::new(checkpointed),
            checkpointing: Mutex::new(()),
            has_halted: AtomicBool::new(false),
            has_ended: AtomicBool::new(false),
            reuses_checkpoint: AtomicBool::new(false),
            blank_term: watch::channel(0).0,
            history: ApplyHistory::new(index),
            catch_up: CatchUp::default(),
        }))
    }

    /// Index of the last applied entry.
    pub fn applied_index(&self) -> u64 {
        self.applied_index.load(Ordering::Acquire)
    }

    /// Term of the last applied entry.
    pub fn applied_term(&self) -> u64 {
        self.applied_term.load(Ordering::Acquire)
    }

    /// Whether this replica has applied an entry of an earlier term at the index of `entry`.
    pub fn contradicts(&self, entry: &super::types::LogId) -> bool {
        entry.index <= self.applied_index() && term_of(Some(entry)) > self.applied_term()
    }

    /// Index of the last entry that a checkpoint holds; 0 before the first one.
    pub fn checkpoint_index(&self) -> u64 {
        self.checkpointed.load(Ordering::Acquire).saturating_sub(1)
    }

    /// Lets the next snapshot flush the last checkpoint without writing a new one. Snapshots of several replicas then
    /// share one flush. Otherwise each would leave a small file, and a few files start a compaction.
    pub fn reuse_checkpoint(&self) {
        self.reuses_checkpoint.store(true, Ordering::Release);
    }

    /// True when the state holds every entry up to and including `purged`, which the log no longer has.
    pub fn covers_purged_log(&self, purged: Option<u64>) -> bool {
        next_index(self.applied.lock().0.as_ref()) >= purged.map_or(0, |index| index + 1)
    }

    /// How close the database is to stalling writes, from 0 to 1.
    pub fn write_pressure(&self) -> f64 {
        self.engine.write_pressure()
    }

    /// Runs `read` while no entry is applied. Also returns the index of the last applied entry.
    pub fn with_apply_paused<T>(&self, read: impl FnOnce() -> T) -> (u64, T) {
        let applied = self.applied.lock();
        (applied.0.as_ref().map_or(0, |id| id.index), read())
    }

    /// Waits for a running checkpoint and prevents further ones, which would write rows of a deleted replica again.
    pub fn end_checkpoints(&self) {
        let _no_checkpoint = self.checkpointing.lock();
        self.has_ended.store(true, Ordering::Relaxed);
    }

    /// Writes the changes since the last checkpoint. It waits for the disk: never call it on an async thread.
    /// # Errors
    /// `StorageError` from the table; the next checkpoint includes the changes again. `Invalid` once the replica has
    /// halted.
    pub fn checkpoint(&self) -> Result<(), storage::StorageError> {
        let _one_at_a_time = self.checkpointing.lock();
        let (rows, row, next) = {
            let applied = self.applied.lock();
            let next = next_index(applied.0.as_ref());
            if next == self.checkpointed.load(Ordering::Acquire) || self.has_ended.load(Ordering::Relaxed) {
                return Ok(());
            }
            if self.has_halted.load(Ordering::Relaxed) {
                // The next start applies that entry again, so no part of it may be in the rows.
                return Err(storage::StorageError::Invalid {
                    what: "the replica halted while applying an entry".into(),
                });
            }
            (self.machine.begin_checkpoint(), applied_row(applied.0.as_ref(), &applied.1), next)
        };
        FailPoint::BeforeCheckpoint.pass();
        let at_ms = crate::shard::now_ms();
        let erasures = [false, true]
            .map(|can_wait| (Erasure { at_ms, log_end: next, can_wait }, self.machine.erased_prefixes(!can_wait)));
        let term_starts = std::mem::take(&mut *self.new_term_starts.lock());
        let rows = self.table.add_term_starts(&term_starts).and_then(|()| self.machine.complete_checkpoint(rows));
        let written = rows.and_then(|rows| self.table.checkpoint_erasing(rows, codec::encode(&row), &erasures));
        FailPoint::AfterCheckpoint.pass();
        self.machine.end_checkpoint(written.is_ok());
        if written.is_ok() {
            self.checkpointed.store(next, Ordering::Release);
        }
        written
    }
}

/// The index of the next entry to apply.
fn next_index(applied: Option<&super::types::LogId>) -> u64 {
    applied.map_or(0, |id| id.index + 1)
}

fn decode_header(header: Option<&[u8]>) -> Result<(Option<super::types::LogId>, StoredMembership), Halt> {
    match header {
        None => Ok(Default::default()),
        Some(bytes) => {
            let row: AppliedRow = codec::decode(bytes).map_err(|error| Halt(error.to_string()))?;
            applied_state(&row).map_err(Halt)
        }
    }
}

/// A snapshot to send, or one that has arrived.
pub enum SnapshotData {
    Local(StateSnapshot),
    Received(Installer),
}

/// openraft's state machine of one replica.
pub struct StateMachine {
    core: Arc<ReplicaCore>,
}

impl StateMachine {
    pub fn new(core: Arc<ReplicaCore>) -> Self {
        StateMachine { core }
    }

    fn apply_one(&self, entry: Entry, proposed_here: bool) -> io::Result<Applied> {
        let mut applied = self.core.applied.lock();
        let at = point(&entry.log_id);
        let result = match entry.payload {
            openraft::EntryPayload::Blank => {
                self.core.blank_term.send_replace(at.term);
                Applied::Nothing
            }
            openraft::EntryPayload::Membership(membership) => {
                applied.1 = StoredMembership::new(Some(entry.log_id), membership);
                Applied::Nothing
            }
            openraft::EntryPayload::Normal(data) => {
                let result = self.core.machine.apply(at, &data.0, proposed_here);
                result.inspect_err(|_| self.core.has_halted.store(true, Ordering::Relaxed)).map_err(io::Error::other)?
            }
        };
        applied.0 = Some(entry.log_id);
        if self.core.applied_term.swap(at.term, Ordering::AcqRel) != at.term {
            self.core.new_term_starts.lock().push((at.index, at.term));
        }
        self.core.applied_index.store(at.index, Ordering::Release);
        Ok(result)
    }
}

impl RaftStateMachine<TypeConfig> for StateMachine {
    type SnapshotData = SnapshotData;
    type SnapshotBuilder = SnapshotBuilder;

    async fn applied_state(&mut self) -> io::Result<(Option<super::types::LogId>, StoredMembership)> {
        Ok(self.core.applied.lock().clone())
    }

    async fn apply<S>(&mut self, mut entries: S) -> io::Result<()>
    where
        S: Stream<Item = io::Result<EntryResponder<TypeConfig>>> + Unpin + Send,
    {
        while let Some((entry, responder)) = entries.try_next().await? {
            FailPoint::BeforeApply.pass();
            let result = self.apply_one(entry, responder.is_some())?;
            FailPoint::AfterApply.pass();
            if let Some(responder) = responder {
                responder.send(result);
            }
        }
        self.core.machine.round_done();
        self.core.history.record(self.core.applied_index());
        Ok(())
    }

    async fn get_snapshot_builder(&mut self) -> SnapshotBuilder {
        SnapshotBuilder { core: self.core.clone() }
    }

    async fn install_snapshot(&mut self, meta: &SnapshotMeta, snapshot: SnapshotData) -> io::Result<()> {
        let SnapshotData::Received(installer) = snapshot else {
            return Err(io::Error::other("a replica can install only a snapshot that it received"));
        };
        let header = codec::encode(&applied_row(meta.last_log_id.as_ref(), &meta.last_membership));
        let core = self.core.clone();
        let meta = meta.clone();
        let install = move || -> io::Result<()> {
            let _no_checkpoint = core.checkpointing.lock();
            let mut applied = core.applied.lock();
            installer.finish(header).map_err(|error| io::Error::other(error.to_string()))?;
            core.machine.reload().map_err(io::Error::other)?;
            FailPoint::AfterReload.pass();
            *applied = (meta.last_log_id, meta.last_membership);
            let index = applied.0.as_ref().map_or(0, |id| id.index);
            core.applied_term.store(term_of(applied.0.as_ref()), Ordering::Release);
            core.applied_index.store(index, Ordering::Release);
            core.checkpointed.store(next_index(applied.0.as_ref()), Ordering::Release);
            Ok(())
        };
        crate::blocking(install).await.map_err(io::Error::other)?
    }

    async fn get_current_snapshot(&mut self) -> io::Result<Option<SnapshotOf<TypeConfig, SnapshotData>>> {
        let core = self.core.clone();
        let snapshot = crate::blocking(move || current_snapshot(&core)).await.map_err(io::Error::other)??;
        Ok(Some(snapshot).filter(|found| found.meta.last_log_id.is_some()))
    }
}

/// The state at the last checkpoint as a snapshot. Before the first checkpoint it is empty and has no log ID.
fn current_snapshot(core: &ReplicaCore) -> io::Result<SnapshotOf<TypeConfig, SnapshotData>> {
    let data = core.table.snapshot().map_err(|error| io::Error::other(error.to_string()))?;
    let (last_log_id, last_membership) = decode_header(data.header()).map_err(io::Error::other)?;
    let meta = SnapshotMeta { last_log_id, last_membership };
    Ok(Snapshot { meta, snapshot: SnapshotData::Local(data) })
}

/// Builds a snapshot by writing and flushing a checkpoint: nothing is copied until a follower needs it.
pub struct SnapshotBuilder {
    core: Arc<ReplicaCore>,
}

impl RaftSnapshotBuilder<TypeConfig> for SnapshotBuilder {
    type SnapshotData = SnapshotData;

    async fn build_snapshot(&mut self) -> io::Result<SnapshotOf<TypeConfig, SnapshotData>> {
        let core = self.core.clone();
        let build = move || {
            if !core.reuses_checkpoint.swap(false, Ordering::AcqRel) {
                core.checkpoint().map_err(|error| io::Error::other(error.to_string()))?;
            }
            // Flush first: the snapshot's state must survive a crash before the log below it is purged.
            let snapshot = current_snapshot(&core)?;
            if Mutant::PurgePastSnapshot.is_on() {
                return Ok(snapshot);
            }
            FailPoint::BeforeFlush.pass();
            core.engine.flush_state().map_err(|error| io::Error::other(error.to_string()))?;
            FailPoint::AfterFlush.pass();
            Ok(snapshot)
        };
        crate::blocking(build).await.map_err(io::Error::other)?
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::raft::types::{Data, log_id};
    use crate::shard::ShardMachine;
    #[expect(clippy::disallowed_types, reason = "tests inspect the state")]
    use chat::UnguardedReads;
    use proto::ids::{ReplicaId, SessionId, ShardId, SiteId, VisitorId};
    use proto::log::command::{Batch, Command};

    fn entry(index: u64, commands: Vec<Command>) -> Entry {
        let body = Bytes::from(codec::encode(&Batch { now_ms: 1_000, commands }));
        Entry { log_id: log_id(LogPoint { term: 1, index }), payload: openraft::EntryPayload::Normal(Data(body)) }
    }

    fn open(id: u128) -> Command {
        Command::OpenSession { session: SessionId(id), site: SiteId(1), visitor: VisitorId(id), token: [7; 32] }
    }

    #[test]
    fn late_checkpoint_writes_no_rows_of_a_deleted_replica() {
        let engine = storage::MemEngine::new();
        let (table, _) = StateTable::open(engine.clone(), ReplicaId(1)).unwrap();
        let machine = ShardMachine::open(ShardId(1), 1, table.clone()).unwrap();
        let core = ReplicaCore::new(machine, engine, table.clone(), None).unwrap();
        StateMachine::new(core.clone()).apply_one(entry(1, vec![open(1)]), false).unwrap();
        core.end_checkpoints();
        core.checkpoint().unwrap();
        assert!(table.snapshot().unwrap().header().is_none() && table.term_starts().unwrap().is_empty());
    }

    #[test]
    fn partially_applied_entry_is_never_checkpointed() {
        let engine = storage::MemEngine::new();
        let (table, _) = StateTable::open(engine.clone(), ReplicaId(1)).unwrap();
        let machine = ShardMachine::open(ShardId(1), 1, table.clone()).unwrap();
        let core = ReplicaCore::new(machine, engine, table.clone(), None).unwrap();
        let applier = StateMachine::new(core.clone());
        applier.apply_one(entry(1, vec![open(1)]), false).unwrap();
        core.checkpoint().unwrap();
        applier.apply_one(entry(2, vec![open(2)]), false).unwrap();
        let unknown = Command::SetShardVersion { version: u16::MAX };
        assert!(applier.apply_one(entry(3, vec![open(3), unknown]), false).is_err());

        // A node that shuts down requests a final checkpoint.
        assert!(core.checkpoint().is_err());
        let rows = crate::shard::TableRows(&table);
        let stored = chat::Shard::open(ShardId(1), 1, &rows).unwrap();
        assert_eq!([1, 3].map(|id| stored.session(&rows, SessionId(id)).unwrap().is_some()), [true, false]);
        assert_eq!(core.checkpoint_index(), 1);
    }
}
