//! Checks at startup that a replica still has everything that it acknowledged.
//! Invariant: a log that is behind its watermark, or that has a gap or a changed byte, is never opened.

use std::hash::{BuildHasher, Hasher, RandomState};
use std::ops::ControlFlow;

use bytes::Bytes;
use proto::ids::ReplicaId;
use proto::testing::mutants::Mutant;

use crate::batch::Batch;
use crate::engine::{Durability, Engine, Family};
use crate::error::StorageError;
use crate::keys::{Tag, log_end, log_index, log_key, meta_key};
use crate::raft_log::{Chain, Inner};
use crate::row_format::{
    HASH_SEED, LOG_ROW_HEAD_LEN, Point, decode_committed, decode_incarnation, decode_purge_point, decode_vote,
    encode_incarnation,
};
use crate::tail::LogEntry;
use crate::watermark::{Record, Watermarks};

/// Why a replica that was removed from this node is not opened again.
pub const RETIRED_TEXT: &str = "it was removed from this node";

/// The loaded value, or the reason why the replica must not continue.
pub(crate) type LoadResult<T> = Result<T, String>;

/// Reads and checks a replica, or creates it.
pub(crate) fn load(
    engine: &dyn Engine,
    watermarks: &Watermarks,
    replica: ReplicaId,
    tail_bytes_max: usize,
) -> Result<LoadResult<Inner>, StorageError> {
    match try_load(engine, watermarks, replica, tail_bytes_max) {
        // A damaged row counts as a lost row.
        Err(StorageError::Corrupt { what }) => Ok(Err(what)),
        result => result,
    }
}

fn try_load(
    engine: &dyn Engine,
    watermarks: &Watermarks,
    replica: ReplicaId,
    tail_bytes_max: usize,
) -> Result<LoadResult<Inner>, StorageError> {
    let record = watermarks.record(replica);
    let meta = |tag| engine.get(Family::Meta, &meta_key(replica, tag));
    if meta(Tag::Retired)?.is_some() && !Mutant::ReplicaIdReused.is_on() {
        return Ok(Err(RETIRED_TEXT.to_owned()));
    }
    let stored_incarnation = meta(Tag::Incarnation)?.map(|row| decode_incarnation(&row)).transpose()?;
    let mut inner = Inner::default();
    if let Some(row) = meta(Tag::PurgePoint)? {
        inner.purged = Some(decode_purge_point(&row)?);
    }
    if let Some(row) = meta(Tag::Vote)? {
        let (counter, vote) = decode_vote(&row)?;
        inner.vote_counter = counter;
        inner.vote = Some(Bytes::copy_from_slice(vote));
    }
    if let Some(row) = meta(Tag::Committed)? {
        inner.committed = Some(Bytes::copy_from_slice(decode_committed(&row)?));
    }
    let marked = record.and_then(|record| record.last);
    let at_mark = read_rows(engine, replica, &mut inner, marked, tail_bytes_max)?;
    let has_rows = inner.last.is_some() || inner.vote.is_some();
    Ok(match (stored_incarnation, record) {
        (Some(incarnation), Some(record)) => check(&inner, incarnation, record, at_mark).map(|()| inner),
        (None, Some(_)) => Err("there is a watermark but no row".to_owned()),
        (_, None) if has_rows => Err("there are rows but no watermark".to_owned()),
        (stored_incarnation, None) => {
            initialize_replica(engine, watermarks, replica, stored_incarnation)?;
            Ok(inner)
        }
    })
}

fn initialize_replica(
    engine: &dyn Engine,
    watermarks: &Watermarks,
    replica: ReplicaId,
    stored_incarnation: Option<u64>,
) -> Result<(), StorageError> {
    // An incarnation only needs to be a random number, and `RandomState` is randomly seeded.
    let incarnation = stored_incarnation.unwrap_or_else(|| RandomState::new().build_hasher().finish());
    let mut batch = Batch::new();
    batch.put(Family::Meta, &meta_key(replica, Tag::Incarnation), &encode_incarnation(incarnation));
    engine.write(batch, Durability::Synced)?;
    watermarks.admit(replica, incarnation)
}

/// Reads all rows after the purge point and caches the newest. Returns the entry at the marked index, if it exists.
fn read_rows(
    engine: &dyn Engine,
    replica: ReplicaId,
    inner: &mut Inner,
    marked: Option<Point>,
    tail_bytes_max: usize,
) -> Result<Option<Point>, StorageError> {
    let base = inner.purged.map_or(HASH_SEED, |purged| purged.hash);
    inner.first = inner.purged.map_or(0, |purged| purged.index.saturating_add(1));
    inner.last = inner.purged;
    let mut at_mark = inner.purged.filter(|purged| marked.is_some_and(|marked| marked.index == purged.index));
    let mut chain = Chain { next: inner.first, hash: Some(base) };
    let mut failed = None;
    let mut may_start_anywhere = inner.purged.is_none();
    engine.scan(Family::Log, &log_key(replica, inner.first), &log_end(replica), &mut |key, row| {
        // A log that was never purged may start at any index. The hash shows whether this really is its first row.
        if std::mem::take(&mut may_start_anywhere) {
            inner.first = log_index(key).unwrap_or_default();
            chain.next = inner.first;
        }
        match chain.check(key, row) {
            Ok(point) => {
                if marked.is_some_and(|marked| marked.index == point.index) {
                    at_mark = Some(point);
                }
                inner.last = Some(point);
                let body = Bytes::copy_from_slice(&row[LOG_ROW_HEAD_LEN..]);
                inner.tail.push(LogEntry { index: point.index, term: point.term, body }, point.hash, 0);
                inner.tail.evict(tail_bytes_max, 0);
                ControlFlow::Continue(())
            }
            Err(error) => {
                failed = Some(error);
                ControlFlow::Break(())
            }
        }
    })?;
    failed.map_or(Ok(at_mark), Err)
}

/// Checks that a log contains everything that its watermark recorded.
pub(crate) fn check(inner: &Inner, incarnation: u64, record: Record, at_mark: Option<Point>) -> LoadResult<()> {
    if incarnation != record.incarnation {
        return Err("the watermark belongs to another incarnation".to_owned());
    }
    if inner.vote_counter < record.vote_counter {
        return Err(format!(
            "{} votes are stored, but the watermark records {}",
            inner.vote_counter, record.vote_counter
        ));
    }
    let Some(marked) = record.last else { return Ok(()) };
    let Some(last) = inner.last.filter(|last| last.index >= marked.index) else {
        let last = inner.last.map_or_else(|| "nothing".to_owned(), |last| last.index.to_string());
        return Err(format!("the log ends at {last}, but the watermark records {}", marked.index));
    };
    // If there is no row, the mark is below the purge point, which proves that the log once went further.
    if at_mark.is_some_and(|point| point != marked) {
        return Err(format!("entry {} of {} does not match the watermark", marked.index, last.index));
    }
    Ok(())
}
