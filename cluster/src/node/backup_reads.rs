//! Lets backups read a point-in-time snapshot of a group's rows, called a cut. The group's leader keeps the cut open
//! and sends it in chunks.
//! Invariant: a cut contains everything that was acknowledged before it was requested.

use super::{ClusterNode, Running};
use crate::raft::Group;
use crate::transport::{Lane, MessageKind};
use bytes::Bytes;
use parking_lot::Mutex;
use proto::codec;
use proto::ids::{NodeId, ShardId};
use proto::peer::AppliedRow;
use proto::peer::backup::{CutCall, CutReply};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};
use storage::StateSnapshot;

/// Maximum number of open cuts per node. Each one keeps deleted rows on the disk.
const CUTS_MAX: usize = 8;
/// A cut that was not read for this long is closed: its backup has probably stopped.
const IDLE_TIMEOUT: Duration = Duration::from_secs(60);
/// Size of a chunk in bytes. A single larger row makes a larger chunk.
const CHUNK_BYTES: usize = 512 << 10;
/// Timeout for one call for a cut or a chunk.
const CALL_WITHIN: Duration = Duration::from_secs(20);
/// Pause before a call is repeated.
const RETRY_AFTER: Duration = Duration::from_millis(100);
/// Timeout for finding the group's leader.
const LEADER_WITHIN: Duration = Duration::from_secs(30);

/// The open cuts of a node.
#[derive(Default)]
pub(crate) struct Cuts {
    open: Mutex<Open>,
}

#[derive(Default)]
struct Open {
    last_id: u64,
    cuts: BTreeMap<u64, CutEntry>,
}

struct CutEntry {
    used_at: Instant,
    /// `None` while a chunk is being read.
    cut: Option<Cut>,
}

struct Cut {
    rows: StateSnapshot,
    /// The number of the next chunk, counted from 0.
    next: u32,
    /// The previous chunk, kept because its answer may have been lost.
    last: Option<Bytes>,
}

impl Cuts {
    /// Closes cuts that no backup has read for `IDLE_TIMEOUT`.
    pub(crate) fn drop_unused(&self) {
        self.open.lock().cuts.retain(|_, entry| entry.used_at.elapsed() < IDLE_TIMEOUT);
    }

    /// Stores a cut and returns its ID; `None` when too many are open.
    fn insert(&self, rows: StateSnapshot, incarnation: u64) -> Option<u64> {
        let mut open = self.open.lock();
        if open.cuts.len() >= CUTS_MAX {
            return None;
        }
        open.last_id += 1;
        // The ID contains the incarnation, so that IDs from before a restart never match a new cut.
        let id = incarnation << 32 | open.last_id;
        let cut = Some(Cut { rows, next: 0, last: None });
        open.cuts.insert(id, CutEntry { used_at: Instant::now(), cut });
        Some(id)
    }

    fn take(&self, id: u64) -> Result<Cut, CutReply> {
        let failed = |reason: &str| CutReply::Failed { reason: reason.into() };
        let mut open = self.open.lock();
        let entry = open.cuts.get_mut(&id).ok_or_else(|| failed("the backup snapshot was closed or has expired"))?;
        entry.used_at = Instant::now();
        entry.cut.take().ok_or_else(|| failed("the backup snapshot is already being read"))
    }

    fn put_back(&self, id: u64, cut: Cut) {
        if let Some(entry) = self.open.lock().cuts.get_mut(&id) {
            *entry = CutEntry { used_at: Instant::now(), cut: Some(cut) };
        }
    }
}

/// A cut that is open on the node that led the group.
#[derive(Debug)]
pub struct OpenCut {
    pub shard: ShardId,
    pub node: NodeId,
    /// The last log entry that the rows include, and the membership.
    pub applied: AppliedRow,
    id: u64,
    next: u32,
}

/// Why a cut cannot be opened or read. Restart the backup of this group.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{shard}: {reason}")]
pub struct CutError {
    pub shard: ShardId,
    pub reason: String,
}

impl ClusterNode {
    /// Asks the group's leader to open a cut of its current rows.
    /// # Errors
    /// No leader answers in time, or the leader has too many open cuts.
    pub async fn open_cut(&self, shard: ShardId) -> Result<OpenCut, CutError> {
        let until = Instant::now() + LEADER_WITHIN;
        let mut hint = None;
        let mut last = String::from("no leader");
        while Instant::now() < until {
            let leader = hint.take().or_else(|| self.leader_of(shard));
            let Some(node) = leader else {
                tokio::time::sleep(RETRY_AFTER).await;
                continue;
            };
            match self.call_cut(node, shard, CutCall::Open { shard }).await {
                Ok(CutReply::Opened { cut, applied }) => {
                    return Ok(OpenCut { shard, node, applied, id: cut, next: 0 });
                }
                Ok(CutReply::NotLeader { hint: other }) => hint = other.filter(|other| *other != node),
                Ok(CutReply::Failed { reason }) => last = reason,
                Ok(_) => last = "unexpected response".into(),
                Err(error) => last = error,
            }
            tokio::time::sleep(RETRY_AFTER).await;
        }
        Err(CutError { shard, reason: last })
    }

    /// Reads the next chunk of a cut, in the format of [`storage::decode_chunk`]; `None` after the last one.
    /// # Errors
    /// The node that keeps the cut is unreachable, or has closed it.
    pub async fn next_chunk(&self, cut: &mut OpenCut) -> Result<Option<Vec<u8>>, CutError> {
        let until = Instant::now() + CALL_WITHIN;
        let mut last = String::from("no response");
        while Instant::now() < until {
            let call = CutCall::Next { cut: cut.id, number: cut.next };
            match self.call_cut(cut.node, cut.shard, call).await {
                Ok(CutReply::Chunk { rows }) => {
                    cut.next += 1;
                    return Ok(Some(rows));
                }
                Ok(CutReply::End) => return Ok(None),
                Ok(CutReply::Failed { reason }) => return Err(CutError { shard: cut.shard, reason }),
                Ok(_) => return Err(CutError { shard: cut.shard, reason: "unexpected response".into() }),
                Err(error) => last = error,
            }
            tokio::time::sleep(RETRY_AFTER).await;
        }
        Err(CutError { shard: cut.shard, reason: last })
    }

    /// Closes a cut. If the call is lost, the cut is closed after `IDLE_TIMEOUT`.
    pub async fn close_cut(&self, cut: OpenCut) {
        let _ = self.call_cut(cut.node, cut.shard, CutCall::Close { cut: cut.id }).await;
    }

    async fn call_cut(&self, node: NodeId, shard: ShardId, call: CutCall) -> Result<CutReply, String> {
        if node == self.me {
            return Ok(self.serve_cut(call).await);
        }
        let peer = self.transport.peer(node).ok_or("no such node")?;
        let pending = peer.start_call(Lane::Snapshot, MessageKind::Cut, shard.0, |out| codec::encode_into(&call, out));
        let answer = pending.wait(CALL_WITHIN).await.map_err(|error| error.to_string())?;
        codec::decode(&answer).map_err(|error| error.to_string())
    }

    /// Answers a call from a backup, which runs on this or another node.
    pub(crate) async fn serve_cut(&self, call: CutCall) -> CutReply {
        match call {
            CutCall::Open { shard } => self.open_local_cut(shard).await,
            CutCall::Next { cut, number } => self.read_cut(cut, number).await,
            CutCall::Close { cut } => {
                self.cuts.open.lock().cuts.remove(&cut);
                CutReply::Closed
            }
        }
    }

    async fn open_local_cut(&self, shard: ShardId) -> CutReply {
        let Some(Running { group, .. }) = self.running_of(shard) else { return CutReply::NotLeader { hint: None } };
        self.cuts.drop_unused();
        if self.cuts.open.lock().cuts.len() >= CUTS_MAX {
            return self.too_many_cuts();
        }
        let leadership = group.leadership();
        // The barrier confirms leadership with a quorum. After it, everything that was acknowledged before this call is
        // applied here.
        if !leadership.serving || group.read_barrier().await.is_err() {
            return CutReply::NotLeader { hint: leadership.leader.map(|(_, node)| node) };
        }
        let cut = crate::blocking(move || checkpoint_and_snapshot(&group)).await;
        let (rows, applied) = match cut.map_err(|error| error.to_string()).flatten() {
            Ok(cut) => cut,
            Err(reason) => return CutReply::Failed { reason },
        };
        let incarnation = self.identity.lock().incarnation;
        // Others may have been opened in the meantime.
        self.cuts
            .insert(rows, incarnation)
            .map_or_else(|| self.too_many_cuts(), |cut| CutReply::Opened { cut, applied })
    }

    fn too_many_cuts(&self) -> CutReply {
        CutReply::Failed { reason: format!("{} already has {CUTS_MAX} open backup snapshots", self.me) }
    }

    async fn read_cut(&self, id: u64, number: u32) -> CutReply {
        let mut cut = match self.cuts.take(id) {
            Ok(cut) => cut,
            Err(failed) => return failed,
        };
        let is_retry = cut.next.checked_sub(1) == Some(number);
        if let Some(last) = cut.last.clone().filter(|_| is_retry) {
            self.cuts.put_back(id, cut);
            return CutReply::Chunk { rows: last.to_vec() };
        }
        if number != cut.next {
            self.cuts.put_back(id, cut);
            return CutReply::Failed { reason: format!("chunk {number} was requested out of order") };
        }
        let read = crate::blocking(move || {
            let chunk = cut.rows.next_chunk(CHUNK_BYTES);
            (cut, chunk)
        });
        let Ok((mut cut, chunk)) = read.await else {
            return CutReply::Failed { reason: "the rows could not be read".into() };
        };
        let reply = match chunk {
            Ok(Some(rows)) => {
                cut.next += 1;
                cut.last = Some(rows.clone());
                CutReply::Chunk { rows: rows.to_vec() }
            }
            Ok(None) => CutReply::End,
            Err(error) => CutReply::Failed { reason: error.to_string() },
        };
        self.cuts.put_back(id, cut);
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
