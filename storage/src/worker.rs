//! Runs the rounds of the log writer: takes the queued writes, stores them as one batch with one sync, and completes
//! them.
//! Invariant: marks are lowered before the batch and raised after its sync; see `watermark.rs` for the reason.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Instant;

use bytes::Bytes;
use crossbeam_channel::{Receiver, TryRecvError};
use proto::ids::ReplicaId;
use proto::testing::failpoints::FailPoint;
use proto::testing::mutants::Mutant;

use crate::batch::Batch;
use crate::engine::{Durability, Engine, Family};
use crate::error::StorageError;
use crate::keys::{Tag, log_key, meta_key};
use crate::row_format::{Point, encode_committed, encode_purge_point, encode_vote, log_row_head};
use crate::sync_times::SyncTimes;
use crate::watermark::{Mark, Watermarks};
use crate::writer::{Change, FirstError, Job, Message, SlowDisk, WriterOptions};

pub(crate) struct Worker {
    engine: Arc<dyn Engine>,
    watermarks: Watermarks,
    options: WriterOptions,
    queue: Receiver<Message>,
    poison: Arc<FirstError>,
    fsyncs: Arc<AtomicU64>,
    pub(crate) slow: Arc<SlowDisk>,
    pub(crate) sync_times: Arc<SyncTimes>,
    writer_metrics: WriterMetrics,
    batch: Batch,
    jobs: Vec<Job>,
    cuts: Vec<(ReplicaId, Option<Point>)>,
    marks: Vec<(ReplicaId, Mark)>,
    has_vote: bool,
    /// Votes that the injected bug `Mutant::VoteBehindLog` delays until after their replica's next append.
    late: Vec<LateVote>,
}

struct LateVote {
    replica: ReplicaId,
    counter: u64,
    vote: Bytes,
    is_due: bool,
}

/// Runs a log writer step by step, for simulations. One round is `gather`, `store` and `answer`, with any time in
/// between. Dropping it in the middle of a round simulates a crash at that point.
pub struct SteppedWriter {
    worker: Worker,
    result: Result<(), StorageError>,
}

impl SteppedWriter {
    pub(crate) fn new(worker: Worker) -> SteppedWriter {
        SteppedWriter { worker, result: Ok(()) }
    }

    /// Takes the waiting writes. Returns false when there are none.
    pub fn gather(&mut self) -> bool {
        match self.worker.queue.try_recv() {
            Ok(Message::Job(first)) => {
                self.worker.gather(first);
                true
            }
            Ok(Message::Stop) | Err(_) => false,
        }
    }

    /// Writes and syncs the writes that were taken.
    pub fn store(&mut self) {
        self.result = self.worker.store();
    }

    /// Answers the writes that were stored.
    pub fn answer(&mut self) {
        let result = std::mem::replace(&mut self.result, Ok(()));
        self.worker.answer(&result);
    }

    /// Updates the watermark file.
    pub fn persist_watermarks(&mut self) {
        if self.worker.poison.check().is_ok()
            && let Err(error) = self.worker.watermarks.persist()
        {
            self.worker.poison.fire(&error);
        }
    }
}

struct WriterMetrics {
    fsync_seconds: metrics::Histogram,
    fsyncs: metrics::Counter,
    batch_appends: metrics::Histogram,
}

impl Worker {
    pub(crate) fn new(
        engine: Arc<dyn Engine>,
        watermarks: Watermarks,
        options: WriterOptions,
        queue: Receiver<Message>,
        poison: Arc<FirstError>,
        fsyncs: Arc<AtomicU64>,
    ) -> Worker {
        let writer_metrics = WriterMetrics {
            fsync_seconds: metrics::histogram!("chat_stage_fsync_seconds"),
            fsyncs: metrics::counter!("chat_storage_fsyncs_total"),
            batch_appends: metrics::histogram!("chat_storage_sync_appends"),
        };
        let (batch, jobs, cuts, marks) = (Batch::new(), Vec::new(), Vec::new(), Vec::new());
        Worker {
            engine,
            watermarks,
            options,
            queue,
            poison,
            fsyncs,
            slow: Arc::default(),
            sync_times: Arc::default(),
            writer_metrics,
            batch,
            jobs,
            cuts,
            marks,
            has_vote: false,
            late: Vec::new(),
        }
    }

    pub(crate) fn run(mut self) {
        while let Some(first) = self.next_job() {
            let stop = self.gather(first);
            let result = self.store();
            self.answer(&result);
            if stop {
                break;
            }
        }
        // Writes that are still queued complete with `Stopped` when the receiver is dropped.
    }

    /// Returns the next write, and sleeps until [`crate::LogWriter::wake`] if none is queued. Returns `None` when the
    /// owner stops the writer. The queue's own `recv` would spin first, and wake up for the first of several appends.
    fn next_job(&self) -> Option<Job> {
        loop {
            match self.queue.try_recv() {
                Ok(Message::Job(job)) => return Some(job),
                Ok(Message::Stop) | Err(TryRecvError::Disconnected) => return None,
                Err(TryRecvError::Empty) => std::thread::park(),
            }
        }
    }

    fn store(&mut self) -> Result<(), StorageError> {
        let result = self.write();
        if let Err(error) = &result {
            self.poison.fire(error);
        }
        result
    }

    fn answer(&mut self, result: &Result<(), StorageError>) {
        FailPoint::BeforeStoredNotified.pass();
        for job in self.jobs.drain(..) {
            job.answer(result.clone());
        }
        FailPoint::AfterStoredNotified.pass();
    }

    /// Takes waiting writes, up to the limits of a round. Returns true when the owner asked to stop.
    fn gather(&mut self, first: Job) -> bool {
        let mut bytes = first.bytes();
        self.jobs.push(first);
        while bytes < self.options.batch_bytes_max {
            match self.queue.try_recv() {
                Ok(Message::Stop) | Err(TryRecvError::Disconnected) => return true,
                Err(TryRecvError::Empty) => return false,
                Ok(Message::Job(job)) => {
                    bytes += job.bytes();
                    self.jobs.push(job);
                }
            }
        }
        false
    }

    /// Runs one round in the order that `watermark.rs` explains: lower marks, write and sync one batch, raise marks.
    fn write(&mut self) -> Result<(), StorageError> {
        self.poison.check()?;
        FailPoint::RoundTaken.pass();
        self.encode();
        if !self.cuts.is_empty() {
            self.watermarks.lower(&self.cuts)?;
            FailPoint::MarksLowered.pass();
        }
        let start = Instant::now();
        self.sync_times.begin(start);
        if let Some(delay) = self.slow.delay() {
            #[expect(clippy::disallowed_methods, reason = "simulates a slow disk, which blocks this thread too")]
            std::thread::sleep(delay);
        }
        let durability = if Mutant::NoFsync.is_on() { Durability::Logged } else { Durability::Synced };
        FailPoint::BeforeFsync.pass();
        self.engine.write_ref(&self.batch, durability)?;
        FailPoint::AfterFsync.pass();
        let took = start.elapsed();
        self.sync_times.end(took);
        self.fsyncs.fetch_add(1, Ordering::Relaxed);
        self.writer_metrics.fsyncs.increment(1);
        self.writer_metrics.fsync_seconds.record(took);
        self.writer_metrics.batch_appends.record(self.jobs.len() as f64);
        for job in &self.jobs {
            job.written.store(job.number, Ordering::Release);
        }
        self.watermarks.post(&self.marks);
        // The loss of an answered vote must always be detected, so a vote waits for its mark. Votes are rare.
        if self.has_vote {
            FailPoint::BeforeVoteMark.pass();
            self.watermarks.persist()?;
        }
        Ok(())
    }

    fn encode(&mut self) {
        self.batch.clear();
        self.batch.shrink_to(2 * self.options.batch_bytes_max);
        self.cuts.clear();
        self.marks.clear();
        self.has_vote = false;
        for LateVote { replica, counter, vote, .. } in self.late.extract_if(.., |late| late.is_due) {
            self.batch.put(Family::Meta, &meta_key(replica, Tag::Vote), &encode_vote(counter, &vote));
            self.marks.push((replica, Mark::Votes(counter)));
        }
        for job in &self.jobs {
            let replica = job.replica;
            match &job.change {
                Change::Append { entries, committed } => {
                    self.late.iter_mut().for_each(|late| late.is_due |= late.replica == replica);
                    for (entry, hash) in entries {
                        let head = log_row_head(entry.term, *hash);
                        self.batch.put_parts(Family::Log, &log_key(replica, entry.index), &[&head, &entry.body]);
                    }
                    if let Some(committed) = committed {
                        self.batch.put(Family::Meta, &meta_key(replica, Tag::Committed), &encode_committed(committed));
                    }
                    if let Some((entry, hash)) = entries.last() {
                        let point = Point { index: entry.index, term: entry.term, hash: *hash };
                        self.marks.push((replica, Mark::Last(point)));
                    }
                }
                Change::Vote { .. } if Mutant::VoteNotSynced.is_on() => {}
                Change::Vote { counter, vote } if Mutant::VoteBehindLog.is_on() => {
                    self.late.push(LateVote { replica, counter: *counter, vote: vote.clone(), is_due: false });
                }
                Change::Vote { counter, vote } => {
                    self.batch.put(Family::Meta, &meta_key(replica, Tag::Vote), &encode_vote(*counter, vote));
                    self.marks.push((replica, Mark::Votes(*counter)));
                    self.has_vote = true;
                }
                Change::Truncate { rows, kept } => {
                    self.batch.delete_range(Family::Log, &log_key(replica, rows.start), &log_key(replica, rows.end));
                    self.cuts.push((replica, *kept));
                    self.marks.push((replica, Mark::Truncated(*kept)));
                }
                Change::Purge { rows, point } => {
                    self.batch.delete_range(Family::Log, &log_key(replica, rows.start), &log_key(replica, rows.end));
                    self.batch.put(Family::Meta, &meta_key(replica, Tag::PurgePoint), &encode_purge_point(*point));
                    self.marks.push((replica, Mark::AtLeast(*point)));
                }
            }
        }
    }
}
