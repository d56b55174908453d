//! Lets backups read a point-in-time snapshot of a group's rows. The group's leader keeps the snapshot open and sends
//! it in chunks. In the wire protocol, such a snapshot is called a `cut`.
//! Invariant: a snapshot contains everything that was acknowledged before it was requested.

use super::{ClusterNode, Running};
use crate::raft::Group;
use crate::transport::{Lane, MessageKind};
use bytes::Bytes;
use parking_lot::Mutex;
use proto::codec;
use proto::ids::{NodeId, ShardId};
use proto::peer::AppliedRow;
use proto::peer::backup::{BackupCall, BackupReply};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};
use storage::StateSnapshot;

/// Maximum number of open snapshots per node. Each one keeps deleted rows on the disk.
const OPEN_SNAPSHOTS_MAX: usize = 8;
/// A snapshot that was not read for this long is closed: its backup has probably stopped.
const IDLE_TIMEOUT: Duration = Duration::from_secs(60);
/// Size of a chunk in bytes. A single larger row makes a larger chunk.
const CHUNK_BYTES: usize = 512 << 10;
/// Timeout for one call for a snapshot or a chunk.
const CALL_TIMEOUT: Duration = Duration::from_secs(20);
/// Pause before a call is repeated.
const RETRY_AFTER: Duration = Duration::from_millis(100);
/// Timeout for finding the group's leader.
const FIND_LEADER_TIMEOUT: Duration = Duration::from_secs(30);

/// The open snapshots of a node.
#[derive(Default)]
pub(crate) struct BackupSnapshots {
    open: Mutex<Open>,
}

#[derive(Default)]
struct Open {
    last_id: u64,
    backup_snapshots: BTreeMap<u64, SnapshotEntry>,
}

struct SnapshotEntry {
    used_at: Instant,
    /// `None` while a chunk is being read.
    cut: Option<SnapshotReader>,
}

struct SnapshotReader {
    rows: StateSnapshot,
    /// The number of the next chunk, counted from 0.
    next: u32,
    /// The previous chunk, kept because its answer may have been lost.
    last: Option<Bytes>,
}

impl BackupSnapshots {
    /// Closes snapshots that no backup has read for `IDLE_TIMEOUT`.
    pub(crate) fn drop_unused(&self) {
        self.open.lock().backup_snapshots.retain(|_, entry| entry.used_at.elapsed() < IDLE_TIMEOUT);
    }

    /// Stores a snapshot and returns its ID; `None` when too many are open.
    fn insert(&self, rows: StateSnapshot, incarnation: u64) -> Option<u64> {
        let mut open = self.open.lock();
        if open.backup_snapshots.len() >= OPEN_SNAPSHOTS_MAX {
            return None;
        }
        open.last_id += 1;
        // The ID contains the incarnation, so that IDs from before a restart never match a new snapshot.
        let id = incarnation << 32 | open.last_id;
        let cut = Some(SnapshotReader { rows, next: 0, last: None });
        open.backup_snapshots.insert(id, SnapshotEntry { used_at: Instant::now(), cut });
        Some(id)
    }

    fn take(&self, id: u64) -> Result<SnapshotReader, BackupReply> {
        let failed = |reason: &str| BackupReply::Failed { reason: reason.into() };
        let mut open = self.open.lock();
        let entry = open
            .backup_snapshots
            .get_mut(&id)
            .ok_or_else(|| failed("the backup snapshot was closed or has expired"))?;
        entry.used_at = Instant::now();
        entry.cut.take().ok_or_else(|| failed("the backup snapshot is already being read"))
    }

    fn put_back(&self, id: u64, cut: SnapshotReader) {
        if let Some(entry) = self.open.lock().backup_snapshots.get_mut(&id) {
            *entry = SnapshotEntry { used_at: Instant::now(), cut: Some(cut) };
        }
    }
}

/// A snapshot that is open on the node that led the group.
#[derive(Debug)]
pub struct BackupSnapshot {
    pub shard: ShardId,
    pub node: NodeId,
    /// The last log entry that the rows include, and the membership.
    pub applied: AppliedRow,
    id: u64,
    next: u32,
}

/// Why a snapshot cannot be opened or read. Restart the backup of this group.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{shard}: {reason}")]
pub struct BackupSnapshotError {
    pub shard: ShardId,
    pub reason: String,
}

impl ClusterNode {
    /// Asks the group's leader to open a snapshot of its current rows.
    /// # Errors
    /// No leader answers in time, or the leader has too many open snapshots.
    pub async fn open_backup_snapshot(&self, shard: ShardId) -> Result<BackupSnapshot, BackupSnapshotError> {
        let until = Instant::now() + FIND_LEADER_TIMEOUT;
        let mut hint = None;
        let mut last = String::from("no leader");
        while Instant::now() < until {
            let leader = hint.take().or_else(|| self.leader_of(shard));
            let Some(node) = leader else {
                tokio::time::sleep(RETRY_AFTER).await;
                continue;
            };
            match self.send_backup_call(node, shard, BackupCall::Open { shard }).await {
                Ok(BackupReply::Opened { cut, applied }) => {
                    return Ok(BackupSnapshot { shard, node, applied, id: cut, next: 0 });
                }
                Ok(BackupReply::NotLeader { hint: other }) => hint = other.filter(|other| *other != node),
                Ok(BackupReply::Failed { reason }) => last = reason,
                Ok(_) => last = "unexpected response".into(),
                Err(error) => last = error,
            }
            tokio::time::sleep(RETRY_AFTER).await;
        }
        Err(BackupSnapshotError { shard, reason: last })
    }

    /// Reads the next chunk of a snapshot, in the format of [`storage::decode_chunk`]; `None` after the last one.
    /// # Errors
    /// The node that keeps the snapshot is unreachable, or has closed it.
    pub async fn next_chunk(&self, cut: &mut BackupSnapshot) -> Result<Option<Vec<u8>>, BackupSnapshotError> {
        let until = Instant::now() + CALL_TIMEOUT;
        let mut last = String::from("no response");
        while Instant::now() < until {
            let call = BackupCall::Next { cut: cut.id, number: cut.next };
            match self.send_backup_call(cut.node, cut.shard, call).await {
                Ok(BackupReply::Chunk { rows }) => {
                    cut.next += 1;
                    return Ok(Some(rows));
                }
                Ok(BackupReply::End) => return Ok(None),
                Ok(BackupReply::Failed { reason }) => return Err(BackupSnapshotError { shard: cut.shard, reason }),
                Ok(_) => return Err(BackupSnapshotError { shard: cut.shard, reason: "unexpected response".into() }),
                Err(error) => last = error,
            }
            tokio::time::sleep(RETRY_AFTER).await;
        }
        Err(BackupSnapshotError { shard: cut.shard, reason: last })
    }

    /// Closes a snapshot. If the call is lost, the snapshot is closed after `IDLE_TIMEOUT`.
    pub async fn close_backup_snapshot(&self, cut: BackupSnapshot) {
        let _ = self.send_backup_call(cut.node, cut.shard, BackupCall::Close { cut: cut.id }).await;
    }

    async fn send_backup_call(&self, node: NodeId, shard: ShardId, call: BackupCall) -> Result<BackupReply, String> {
        if node == self.me {
            return Ok(self.serve_backup_call(call).await);
        }
        let peer = self.transport.peer(node).ok_or("no such node")?;
        let pending =
            peer.start_call(Lane::Snapshot, MessageKind::BackupCall, shard.0, |out| codec::encode_into(&call, out));
        let answer = pending.wait(CALL_TIMEOUT).await.map_err(|error| error.to_string())?;
        codec::decode(&answer).map_err(|error| error.to_string())
    }

    /// Answers a call from a backup, which runs on this or another node.
    pub(crate) async fn serve_backup_call(&self, call: BackupCall) -> BackupReply {
        match call {
            BackupCall::Open { shard } => self.open_local_snapshot(shard).await,
            BackupCall::Next { cut, number } => self.read_snapshot_chunk(cut, number).await,
            BackupCall::Close { cut } => {
                self.backup_snapshots.open.lock().backup_snapshots.remove(&cut);
                BackupReply::Closed
            }
        }
    }

    async fn open_local_snapshot(&self, shard: ShardId) -> BackupReply {
        let Some(Running { group, .. }) = self.running_of(shard) else { return BackupReply::NotLeader { hint: None } };
        self.backup_snapshots.drop_unused();
        if self.backup_snapshots.open.lock().backup_snapshots.len() >= OPEN_SNAPSHOTS_MAX {
            return self.too_many_snapshots();
        }
        let leadership = group.leadership();
        // The barrier confirms leadership with a quorum. After it, everything that was acknowledged before this call is
        // applied here.
        if !leadership.serving || group.read_barrier().await.is_err() {
            return BackupReply::NotLeader { hint: leadership.leader.map(|(_, node)| node) };
        }
        let cut = crate::blocking(move || checkpoint_and_snapshot(&group)).await;
        let (rows, applied) = match cut.map_err(|error| error.to_string()).flatten() {
            Ok(cut) => cut,
            Err(reason) => return BackupReply::Failed { reason },
        };
        let incarnation = self.identity.lock().incarnation;
        // Others may have been opened in the meantime.
        self.backup_snapshots
            .insert(rows, incarnation)
            .map_or_else(|| self.too_many_snapshots(), |cut| BackupReply::Opened { cut, applied })
    }

    fn too_many_snapshots(&self) -> BackupReply {
        BackupReply::Failed { reason: format!("{} already has {OPEN_SNAPSHOTS_MAX} open backup snapshots", self.me) }
    }

    async fn read_snapshot_chunk(&self, id: u64, number: u32) -> BackupReply {
        let mut cut = match self.backup_snapshots.take(id) {
            Ok(cut) => cut,
            Err(failed) => return failed,
        };
        let is_retry = cut.next.checked_sub(1) == Some(number);
        if let Some(last) = cut.last.clone().filter(|_| is_retry) {
            self.backup_snapshots.put_back(id, cut);
            return BackupReply::Chunk { rows: last.to_vec() };
        }
        if number != cut.next {
            self.backup_snapshots.put_back(id, cut);
            return BackupReply::Failed { reason: format!("chunk {number} was requested out of order") };
        }
        let read = crate::blocking(move || {
            let chunk = cut.rows.next_chunk(CHUNK_BYTES);
            (cut, chunk)
        });
        let Ok((mut cut, chunk)) = read.await else {
            return BackupReply::Failed { reason: "the rows could not be read".into() };
        };
        let reply = match chunk {
            Ok(Some(rows)) => {
                cut.next += 1;
                cut.last = Some(rows.clone());
                BackupReply::Chunk { rows: rows.to_vec() }
            }
            Ok(None) => BackupReply::End,
            Err(error) => BackupReply::Failed { reason: error.to_string() },
        };
        self.backup_snapshots.put_back(id, cut);
        reply
    }
}

/// Writes a checkpoint and takes a snapshot of the rows. Waits for the disk.
fn checkpoint_and_snapshot(group: &Arc<Group>) -> Result<(StateSnapshot, AppliedRow), String> {
    group.core.checkpoint().map_err(|error| error.to_string())?;
    let rows = group.core.table.snapshot().map_err(|error| error.to_string())?;
    let header = rows.header().ok_or("no log entry has been applied yet")?;
    let applied = codec::decode(header).map_err(|error| error.to_string())?;
    Ok((rows, applied))
}
