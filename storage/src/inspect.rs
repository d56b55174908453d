//! Reads the disk of a stopped node without changing it: its replicas, their positions, and whether their logs are
//! complete.
//! Invariant: a log that lost data is reported, and only the entries before the loss are returned.

use std::collections::BTreeSet;
use std::ops::ControlFlow;
use std::path::Path;
use std::sync::Arc;

use bytes::Bytes;
use proto::ids::ReplicaId;

use crate::engine::{Family, View, Visit};
use crate::error::StorageError;
use crate::keys::{STATE_PREFIX_LEN, Tag, log_end, log_index, log_key, meta_key, prefix_end, state_prefix};
use crate::raft_log::{Chain, Inner};
use crate::raft_log_open::{LoadResult, check};
use crate::rocks::RocksEngine;
use crate::row_format::{
    HASH_SEED, LOG_ROW_HEAD_LEN, decode_committed, decode_incarnation, decode_purge_point, decode_state_pointer,
    decode_vote,
};
use crate::tail::LogEntry;
use crate::watermark_file::{Records, SlotFile};

/// The disk of a node that is not running.
pub struct StoppedNode {
    view: Arc<dyn View>,
    marks: Records,
}

/// The recoverable data of one replica.
#[derive(Debug, Clone)]
pub struct SalvagedReplica {
    pub replica: ReplicaId,
    /// The last purged entry as `(index, term)`.
    pub purged: Option<(u64, u64)>,
    /// The last readable entry, or the last purged one when there are none.
    pub last: Option<(u64, u64)>,
    /// The committed position that was last stored, in the caller's encoding.
    pub committed: Option<Bytes>,
    /// The header of the state rows; `None` when no checkpoint was written.
    pub header: Option<Vec<u8>>,
    /// Why acknowledged entries or votes may be missing; `None` when the log is complete.
    pub damage: Option<String>,
    generation: u32,
}

impl StoppedNode {
    /// Opens the data directory of a node. The caller makes sure that no process is using it.
    /// # Errors
    /// `Io`, `Corrupt`: there is no database, or RocksDB refuses to open it.
    pub fn open(dir: &Path) -> Result<StoppedNode, StorageError> {
        Ok(StoppedNode { view: RocksEngine::open_read_only(&dir.join("db"))?, marks: SlotFile::read(dir)? })
    }

    /// The replicas of this node that were not removed, in ascending order. Includes replicas that have only a
    /// watermark left.
    /// # Errors
    /// `Io`, `Corrupt`.
    pub fn replicas(&self) -> Result<Vec<ReplicaId>, StorageError> {
        let mut found: BTreeSet<ReplicaId> = self.marks.keys().copied().collect();
        self.view.scan(Family::Meta, &[], &[u8::MAX; 6], &mut |key, _| {
            if let (Some(id), Some(tag)) = (key.first_chunk::<4>(), key.get(4))
                && *tag == Tag::Incarnation as u8
            {
                found.insert(ReplicaId(u32::from_be_bytes(*id)));
            }
            ControlFlow::Continue(())
        })?;
        Ok(found.into_iter().collect())
    }

    /// Reads the whole log of a replica, calls `entry` for each readable entry, and returns the recoverable data.
    /// # Errors
    /// `Io`; `Corrupt` when the rows in the meta family cannot be read. A damaged log is not an error: see
    /// [`SalvagedReplica::damage`].
    pub fn survey(
        &self,
        replica: ReplicaId,
        entry: &mut dyn FnMut(u64, u64, &[u8]),
    ) -> Result<SalvagedReplica, StorageError> {
        let meta = |tag| self.view.get(Family::Meta, &meta_key(replica, tag));
        let mut inner = Inner::default();
        if let Some(row) = meta(Tag::PurgePoint)? {
            inner.purged = Some(decode_purge_point(&row)?);
        }
        if let Some(row) = meta(Tag::Vote)? {
            inner.vote_counter = decode_vote(&row)?.0;
        }
        let committed = meta(Tag::Committed)?;
        let committed = committed.map(|row| decode_committed(&row).map(Bytes::copy_from_slice)).transpose()?;
        let generation = meta(Tag::StatePointer)?.map_or(Ok(0), |row| decode_state_pointer(&row))?;
        let header = self.view.get(Family::State, &state_prefix(replica, generation))?;
        let stored_incarnation = meta(Tag::Incarnation)?.map(|row| decode_incarnation(&row)).transpose()?;
        let damage = self.walk(replica, &mut inner, stored_incarnation, entry)?.err();
        let pair = |point: crate::row_format::Point| (point.index, point.term);
        let (purged, last) = (inner.purged.map(pair), inner.last.map(pair));
        Ok(SalvagedReplica { replica, purged, last, committed, header, damage, generation })
    }

    fn walk(
        &self,
        replica: ReplicaId,
        inner: &mut Inner,
        stored_incarnation: Option<u64>,
        entry: &mut dyn FnMut(u64, u64, &[u8]),
    ) -> Result<LoadResult<()>, StorageError> {
        let record = self.marks.get(&replica).copied();
        let marked = record.and_then(|record| record.last);
        inner.first = inner.purged.map_or(0, |purged| purged.index.saturating_add(1));
        inner.last = inner.purged;
        let mut at_mark = inner.purged.filter(|purged| marked.is_some_and(|marked| marked.index == purged.index));
        let mut chain = Chain { next: inner.first, hash: Some(inner.purged.map_or(HASH_SEED, |purged| purged.hash)) };
        let mut may_start_anywhere = inner.purged.is_none();
        let mut broken = None;
        self.view.scan(Family::Log, &log_key(replica, inner.first), &log_end(replica), &mut |key, row| {
            if std::mem::take(&mut may_start_anywhere) {
                chain.next = log_index(key).unwrap_or_default();
            }
            match chain.check(key, row) {
                Ok(point) => {
                    if marked.is_some_and(|marked| marked.index == point.index) {
                        at_mark = Some(point);
                    }
                    inner.last = Some(point);
                    entry(point.index, point.term, &row[LOG_ROW_HEAD_LEN..]);
                    ControlFlow::Continue(())
                }
                Err(error) => {
                    broken = Some(error.to_string());
                    ControlFlow::Break(())
                }
            }
        })?;
        if let Some(reason) = broken {
            return Ok(Err(reason));
        }
        Ok(match (stored_incarnation, record) {
            (Some(incarnation), Some(record)) => check(inner, incarnation, record, at_mark),
            (None, Some(_)) => Err("there is a watermark but no row".to_owned()),
            (_, None) => Err("there are rows but no watermark".to_owned()),
        })
    }

    /// Visits the state rows of a surveyed replica in ascending order, without the header.
    /// # Errors
    /// `Io`, `Corrupt`.
    pub fn rows(&self, survey: &SalvagedReplica, visit: Visit<'_>) -> Result<(), StorageError> {
        let prefix = state_prefix(survey.replica, survey.generation);
        let start = [&prefix[..], &[0]].concat();
        self.view
            .scan(Family::State, &start, &prefix_end(&prefix), &mut |key, value| visit(&key[STATE_PREFIX_LEN..], value))
    }

    /// Visits the readable entries of a surveyed replica, starting at index `first`. `Break` ends the visit.
    /// # Errors
    /// `Io`; `Corrupt` when a row cannot be read that was readable in the survey.
    pub fn entries(
        &self,
        survey: &SalvagedReplica,
        first: u64,
        visit: &mut dyn FnMut(LogEntry) -> ControlFlow<()>,
    ) -> Result<(), StorageError> {
        let Some((last, _)) = survey.last.filter(|(last, _)| *last >= first) else { return Ok(()) };
        let mut chain = Chain { next: first, hash: None };
        let mut broken = None;
        let (from, to) = (log_key(survey.replica, first), log_key(survey.replica, last.saturating_add(1)));
        self.view.scan(Family::Log, &from, &to, &mut |key, row| match chain.check(key, row) {
            Ok(point) => {
                let body = Bytes::copy_from_slice(&row[LOG_ROW_HEAD_LEN..]);
                visit(LogEntry { index: point.index, term: point.term, body })
            }
            Err(error) => {
                broken = Some(error);
                ControlFlow::Break(())
            }
        })?;
        broken.map_or(Ok(()), Err)
    }
}
