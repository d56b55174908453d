//! Records which rows were erased, until their old versions are removed (scrubbed) from the database's files.
//! Invariant: a mark is written in the same batch as the erasure, and is deleted only after the scrub. A restart
//! therefore never forgets one.
//!
//! Marks are local to a node. They are in the state family under a prefix that no replica has, so snapshots, backups
//! and earlier releases do not see them.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::ControlFlow;

use proto::ids::ReplicaId;
use xxhash_rust::xxh3::xxh3_64;

use crate::batch::Batch;
use crate::engine::{BeforeStep, Durability, Engine, Family};
use crate::error::StorageError;
use crate::keys::{log_end, log_index, log_key, prefix_end};

/// A mark's key continues with the replica, the fields of [`Erasure`], and a number that makes it unique. Its value is
/// a list of key prefixes, each after one byte for its length.
const MARKS: [u8; 4] = [u8::MAX; 4];
/// With more prefixes than this, a scrub covers whole replicas. It would rewrite almost all their files anyway.
const PREFIXES_MAX: usize = 100_000;
/// For marks that are not urgent, one round covers replicas of about this total size. This lets the disk rest between
/// rounds, and keeps a restart from losing much work.
const ROUND_BYTES_MAX: u64 = 4 << 30;

/// When rows were erased. The default is due at once, and needs no purge of the log.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Erasure {
    /// Milliseconds since 1970.
    pub at_ms: u64,
    /// The log entries before this index may hold the erased content.
    pub log_end: u64,
    /// Whether the scrub may wait for many hours, to cover more erasures.
    pub can_wait: bool,
}

/// An erasure whose content may still be in files.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ScrubMark {
    pub replica: ReplicaId,
    pub erasure: Erasure,
    key: Vec<u8>,
}

impl ScrubMark {
    /// All marks of the node.
    /// # Errors
    /// `Io`, `Corrupt`.
    pub fn list(engine: &dyn Engine) -> Result<Vec<ScrubMark>, StorageError> {
        let mut marks = Vec::new();
        engine.scan(Family::State, &MARKS, &prefix_end(&MARKS), &mut |key, _| {
            marks.extend(ScrubMark::parse(key));
            ControlFlow::Continue(())
        })?;
        Ok(marks)
    }

    /// Marks all rows of these replicas, once after an earlier release has used the database. Earlier releases erased
    /// rows without writing a mark.
    /// # Errors
    /// `NoSpace`, `Io`, `Corrupt`.
    pub fn add_initial(engine: &dyn Engine, replicas: &[(ReplicaId, Erasure)]) -> Result<(), StorageError> {
        // The bare prefix records that this was done.
        if engine.get(Family::State, &MARKS)?.is_some() {
            return Ok(());
        }
        let mut batch = Batch::new();
        batch.put_owned(Family::State, &MARKS, vec![1]);
        for &(replica, erasure) in replicas {
            let base = replica.0.to_be_bytes();
            put_mark(&mut batch, engine, (replica, base.as_slice()), erasure, &[Vec::new()]);
        }
        engine.write(batch, Durability::Buffered)
    }

    /// An estimate of the bytes on the disk that one scrub of these marks would rewrite.
    /// # Errors
    /// `Io`, `Corrupt`.
    pub fn estimate_bytes(engine: &dyn Engine, marks: &[ScrubMark]) -> Result<u64, StorageError> {
        if marks.is_empty() { Ok(0) } else { engine.scrub_bytes(&prefixes_of(engine, marks)?) }
    }

    fn parse(key: &[u8]) -> Option<ScrubMark> {
        let (replica, rest) = key.get(MARKS.len()..)?.split_first_chunk::<4>()?;
        let (at_ms, rest) = rest.split_first_chunk::<8>()?;
        let (end, rest) = rest.split_first_chunk::<8>()?;
        let can_wait = *rest.first()? == 1;
        let erasure = Erasure { at_ms: u64::from_be_bytes(*at_ms), log_end: u64::from_be_bytes(*end), can_wait };
        Some(ScrubMark { replica: ReplicaId(u32::from_be_bytes(*replica)), erasure, key: key.to_vec() })
    }
}

/// One round that removes the content of many erasures together.
pub struct Scrub {
    marks: Vec<ScrubMark>,
    /// Views from before this position can still read the erased content.
    sequence: u64,
    is_partial: bool,
}

impl Scrub {
    /// Starts a round for the marks whose log entries were already purged. Returns `None` if there are none.
    /// # Errors
    /// `Io`, `Corrupt`.
    pub fn begin(engine: &dyn Engine, mut marks: Vec<ScrubMark>) -> Result<Option<Scrub>, StorageError> {
        let mut first_entries: BTreeMap<ReplicaId, u64> = marks.iter().map(|mark| (mark.replica, u64::MAX)).collect();
        for (replica, first) in &mut first_entries {
            engine.scan(Family::Log, &log_key(*replica, 0), &log_end(*replica), &mut |key, _| {
                *first = log_index(key).unwrap_or(0);
                ControlFlow::Break(())
            })?;
        }
        marks.retain(|mark| mark.erasure.log_end <= first_entries[&mark.replica]);
        let is_partial = limit_round(&mut marks, |replica| {
            let base = replica.0.to_be_bytes();
            engine.bytes_of(Family::State, &base, &prefix_end(&base))
        });
        Ok((!marks.is_empty()).then(|| Scrub { marks, sequence: engine.sequence(), is_partial }))
    }

    /// The marks that this round covers.
    pub fn marks(&self) -> &[ScrubMark] {
        &self.marks
    }

    /// Whether some marks were left to the next round, because their replicas are large.
    pub fn is_partial(&self) -> bool {
        self.is_partial
    }

    /// Whether a backup or a snapshot that is being sent still keeps the erased content.
    pub fn is_blocked(&self, engine: &dyn Engine) -> bool {
        engine.has_view_before(self.sequence)
    }

    /// Rewrites the files, and deletes the marks. Call it only when the scrub is not blocked. May take hours.
    /// # Errors
    /// `NoSpace`, `Io`, `Corrupt`, and those of `before_step`: the marks are kept.
    pub fn run(&self, engine: &dyn Engine, before_step: BeforeStep<'_>) -> Result<(), StorageError> {
        engine.scrub(&prefixes_of(engine, &self.marks)?, before_step)?;
        let mut batch = Batch::new();
        for mark in &self.marks {
            batch.delete(Family::State, &mark.key);
        }
        // If a crash brings the marks back, the scrub is only repeated.
        engine.write(batch, Durability::Buffered)
    }
}

/// The sorted key prefixes of these marks, without those that a shorter one covers.
fn prefixes_of(engine: &dyn Engine, marks: &[ScrubMark]) -> Result<Vec<Vec<u8>>, StorageError> {
    let mut prefixes = BTreeSet::new();
    for mark in marks {
        if prefixes.len() >= PREFIXES_MAX {
            prefixes.insert(mark.replica.0.to_be_bytes().to_vec());
            continue;
        }
        let value = engine.get(Family::State, &mark.key)?.unwrap_or_default();
        let mut rest = &value[..];
        while let Some((len, tail)) = rest.split_first() {
            let split = tail.split_at_checked(usize::from(*len));
            let (prefix, tail) = split.ok_or_else(|| StorageError::corrupt("scrub mark"))?;
            prefixes.insert(prefix.to_vec());
            rest = tail;
        }
    }
    let mut prefixes: Vec<Vec<u8>> = prefixes.into_iter().collect();
    prefixes.dedup_by(|longer, shorter| longer.starts_with(shorter));
    Ok(prefixes)
}

/// Keeps all urgent marks. Of the other marks, it keeps those of the replicas that have waited longest. Returns true if
/// any was removed.
fn limit_round(marks: &mut Vec<ScrubMark>, bytes_of: impl Fn(ReplicaId) -> u64) -> bool {
    marks.sort_by_key(|mark| mark.erasure.at_ms);
    let (count, mut taken, mut bytes) = (marks.len(), BTreeSet::new(), 0);
    marks.retain(|mark| {
        if mark.erasure.can_wait && bytes < ROUND_BYTES_MAX && taken.insert(mark.replica) {
            bytes += bytes_of(mark.replica);
        }
        !mark.erasure.can_wait || taken.contains(&mark.replica)
    });
    marks.len() < count
}

/// The key of the row with the hash of the last header that a release with marks wrote.
pub(crate) fn header_hash_key(replica: ReplicaId) -> Vec<u8> {
    [MARKS, replica.0.to_be_bytes()].concat()
}

/// Records that all erasures up to this header have marks.
pub(crate) fn put_header_hash(batch: &mut Batch, replica: ReplicaId, header: &[u8]) {
    batch.put(Family::State, &header_hash_key(replica), &xxh3_64(header).to_be_bytes());
}

/// Makes [`ScrubMark::add_initial`] mark all rows again if an earlier release wrote this header, after a rollback.
pub(crate) fn detect_rollback(engine: &dyn Engine, replica: ReplicaId, header: &[u8]) -> Result<(), StorageError> {
    let hash = engine.get(Family::State, &header_hash_key(replica))?;
    if hash.is_some_and(|hash| hash == xxh3_64(header).to_be_bytes()) || engine.get(Family::State, &MARKS)?.is_none() {
        return Ok(());
    }
    let mut batch = Batch::new();
    batch.delete(Family::State, &MARKS);
    // A crash that loses this also loses the later checkpoints, so the next start detects the rollback again.
    engine.write(batch, Durability::Buffered)
}

/// Adds a mark for the state keys that begin with `base` and one of `prefixes`.
pub(crate) fn put_mark(
    batch: &mut Batch,
    engine: &dyn Engine,
    (replica, base): (ReplicaId, &[u8]),
    erasure: Erasure,
    prefixes: &[Vec<u8>],
) {
    let mut key = MARKS.to_vec();
    key.extend(replica.0.to_be_bytes());
    key.extend(erasure.at_ms.to_be_bytes());
    key.extend(erasure.log_end.to_be_bytes());
    key.push(u8::from(erasure.can_wait));
    key.extend(engine.sequence().to_be_bytes());
    let mut value = Vec::new();
    for prefix in prefixes {
        // A shortened prefix covers more keys.
        let len = u8::try_from(base.len() + prefix.len()).unwrap_or(u8::MAX);
        value.push(len);
        value.extend(base.iter().chain(prefix).take(usize::from(len)));
    }
    batch.put_owned(Family::State, &key, value);
}

/// Adds a mark for all rows of a replica under `base`. Later erasures do not cover rows that were dropped as a whole.
pub(crate) fn mark_dropped(batch: &mut Batch, engine: &dyn Engine, replica: ReplicaId, base: &[u8]) {
    put_mark(batch, engine, (replica, base), Erasure::default(), &[Vec::new()]);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_round_takes_all_urgent_marks_and_few_large_replicas() {
        let mark = |(replica, at_ms, can_wait): (u32, u64, bool)| ScrubMark {
            replica: ReplicaId(replica),
            erasure: Erasure { at_ms, log_end: 1, can_wait },
            key: Vec::new(),
        };
        let mut marks = [(1, 2, true), (2, 1, true), (2, 3, true), (3, 4, false)].map(mark).to_vec();
        assert!(!limit_round(&mut marks, |_| 1 << 20));
        assert!(limit_round(&mut marks, |_| 10 << 30));
        assert_eq!(marks, [(2, 1, true), (2, 3, true), (3, 4, false)].map(mark));
    }
}
