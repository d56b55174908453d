//! Runs the node's thread that writes and syncs the logs, and the thread that updates the watermark file.
//! Invariant: the writes of a replica reach the disk and are answered in order, each exactly once. After the first
//! error nothing more is written.

use std::ops::Range;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::thread::{JoinHandle, Thread};
use std::time::{Duration, Instant};

use bytes::Bytes;
use crossbeam_channel::Sender;
use parking_lot::Mutex;
use proto::ids::ReplicaId;

use crate::engine::Engine;
use crate::error::StorageError;
use crate::row_format::Point;
use crate::sync_times::SyncTimes;
use crate::tail::LogEntry;
use crate::watermark::Watermarks;
use crate::worker::{SteppedWriter, Worker};

/// Called once, when a write is durable or has failed. It runs on the log writer's thread, so it must be quick and must
/// not block or panic. For a call that is refused at once (`Invalid`, `Stopped`), it runs on the caller's thread before
/// the call returns.
pub type Done = Box<dyn FnOnce(Result<(), StorageError>) + Send>;

/// Called once with the first error, on the thread where it happened.
pub type OnFatal = Arc<dyn Fn(&StorageError) + Send + Sync>;

/// Settings of the log writer.
#[derive(Debug, Clone)]
pub struct WriterOptions {
    /// Maximum number of queued writes across all replicas. While the queue is full, senders block. Default 4,096. Raft
    /// limits the entries in flight, so the queue stays far shorter unless the disk hangs.
    pub queue_len_max: usize,
    /// After this many bytes of bodies, a round accepts no more writes. Default 4 MiB.
    pub batch_bytes_max: usize,
    /// Shortest time between two regular writes of the watermark file, for which no caller waits. Default 5 ms.
    pub watermark_interval: Duration,
}

impl Default for WriterOptions {
    fn default() -> WriterOptions {
        WriterOptions { queue_len_max: 4096, batch_bytes_max: 4 << 20, watermark_interval: Duration::from_millis(5) }
    }
}

/// What one write changes in a replica's rows.
pub(crate) enum Change {
    /// New entries, each with the running hash after it, and the committed position if it has changed.
    Append {
        entries: Vec<(LogEntry, u64)>,
        committed: Option<Bytes>,
    },
    Vote {
        counter: u64,
        vote: Bytes,
    },
    /// Deletes the indexes of `rows` at the end of the log. `kept` is the last entry that remains.
    Truncate {
        rows: Range<u64>,
        kept: Option<Point>,
    },
    /// Deletes the indexes of `rows` at the start of the log.
    Purge {
        rows: Range<u64>,
        point: Point,
    },
}

/// One write in the queue. If it is dropped before it is answered, it completes with `Stopped`.
pub(crate) struct Job {
    pub(crate) replica: ReplicaId,
    pub(crate) change: Change,
    pub(crate) number: u64,
    pub(crate) written: Arc<AtomicU64>,
    done: Option<Done>,
}

impl Job {
    /// `written` is raised to `number` once the change is in the database.
    pub(crate) fn new(replica: ReplicaId, change: Change, number: u64, written: Arc<AtomicU64>, done: Done) -> Job {
        Job { replica, change, number, written, done: Some(done) }
    }

    pub(crate) fn bytes(&self) -> usize {
        match &self.change {
            Change::Append { entries, .. } => entries.iter().map(|(entry, _)| entry.body.len()).sum(),
            Change::Vote { .. } | Change::Truncate { .. } | Change::Purge { .. } => 0,
        }
    }

    pub(crate) fn answer(mut self, result: Result<(), StorageError>) {
        if let Some(done) = self.done.take() {
            done(result);
        }
    }
}

impl Drop for Job {
    fn drop(&mut self) {
        if let Some(done) = self.done.take() {
            done(Err(StorageError::Stopped));
        }
    }
}

pub(crate) enum Message {
    Job(Job),
    Stop,
}

/// The log writer of a node. Every vote, append, truncation and purge of every replica goes through its one queue.
pub struct LogWriter {
    queue: Sender<Message>,
    watermarks: Watermarks,
    poison: Arc<FirstError>,
    fsyncs: Arc<AtomicU64>,
    slow: Arc<SlowDisk>,
    sync_times: Arc<SyncTimes>,
    threads: Mutex<Option<Threads>>,
    /// The thread that writes; `None` for a [`SteppedWriter`].
    thread: Option<Thread>,
    /// Called after a write is queued, instead of waking that thread.
    on_queued: OnceLock<Arc<dyn Fn() + Send + Sync>>,
}

/// For fault drills: makes every sync take longer, for a while.
#[derive(Default)]
pub(crate) struct SlowDisk {
    is_on: AtomicBool,
    /// The delay of each sync, and until when it applies.
    delay: Mutex<Option<(Duration, Instant)>>,
}

impl SlowDisk {
    pub(crate) fn delay(&self) -> Option<Duration> {
        if !self.is_on.load(Ordering::Relaxed) {
            return None;
        }
        let mut delay = self.delay.lock();
        let now = Instant::now();
        let left = delay.filter(|(_, until)| now < *until).map(|(delay, until)| delay.min(until - now));
        if left.is_none() {
            *delay = None;
            self.is_on.store(false, Ordering::Relaxed);
        }
        left
    }
}

struct Threads {
    writer: JoinHandle<()>,
    pacer: JoinHandle<()>,
}

impl LogWriter {
    /// Starts the two threads, `log-writer` and `watermarks`. `on_fatal` is called once, with the first error.
    /// # Panics
    /// When the operating system cannot start a thread.
    #[must_use]
    pub fn start(
        engine: Arc<dyn Engine>,
        watermarks: Watermarks,
        options: WriterOptions,
        on_fatal: OnFatal,
    ) -> Arc<LogWriter> {
        let (queue, receiver) = crossbeam_channel::bounded(options.queue_len_max.max(1));
        let poison = Arc::new(FirstError { cause: OnceLock::new(), on_fatal });
        let fsyncs = Arc::new(AtomicU64::new(0));
        let interval = options.watermark_interval;
        let slow = Arc::new(SlowDisk::default());
        let mut worker = Worker::new(engine, watermarks.clone(), options, receiver, poison.clone(), fsyncs.clone());
        worker.slow = slow.clone();
        let sync_times = worker.sync_times.clone();
        watermarks.arm();
        let writer = spawn("log-writer", &poison, move || worker.run());
        let (marks, fatal) = (watermarks.clone(), poison.clone());
        let pacer = spawn("watermarks", &poison, move || persist_watermarks(&marks, &fatal, interval));
        Arc::new(LogWriter {
            queue,
            watermarks,
            poison,
            fsyncs,
            slow,
            sync_times,
            thread: Some(writer.thread().clone()),
            threads: Mutex::new(Some(Threads { writer, pacer })),
            on_queued: OnceLock::new(),
        })
    }

    /// Creates a log writer without threads, which the caller runs step by step. `on_queued` is called whenever there
    /// is something to do.
    #[must_use]
    pub fn driven(
        engine: Arc<dyn Engine>,
        watermarks: Watermarks,
        options: WriterOptions,
        on_fatal: OnFatal,
        on_queued: Arc<dyn Fn() + Send + Sync>,
    ) -> (Arc<LogWriter>, SteppedWriter) {
        let (queue, receiver) = crossbeam_channel::bounded(options.queue_len_max.max(1));
        let poison = Arc::new(FirstError { cause: OnceLock::new(), on_fatal });
        let fsyncs = Arc::new(AtomicU64::new(0));
        watermarks.arm();
        let worker = Worker::new(engine, watermarks.clone(), options, receiver, poison.clone(), fsyncs.clone());
        let (slow, sync_times, threads) = (worker.slow.clone(), worker.sync_times.clone(), Mutex::new(None));
        let (thread, on_queued) = (None, OnceLock::from(on_queued));
        let writer =
            Arc::new(LogWriter { queue, watermarks, poison, fsyncs, slow, sync_times, threads, thread, on_queued });
        (writer, SteppedWriter::new(worker))
    }

    /// Makes later appends call `on_queued` instead of waking the writer. The owner calls [`LogWriter::wake`] after it
    /// has queued all pending appends, so that they share a sync. Other writes and a full queue still wake the writer.
    /// Does nothing if a callback is already set.
    /// Sharing halves the number of syncs, which gives at least 10% more throughput with 64 or more messages in flight.
    pub fn defer_wakeups(&self, on_queued: Arc<dyn Fn() + Send + Sync>) {
        self.on_queued.get_or_init(|| on_queued);
    }

    /// Wakes the writer thread to process the queue.
    pub fn wake(&self) {
        if let Some(thread) = &self.thread {
            thread.unpark();
        }
    }

    /// Number of successful syncs of the database since the start.
    #[must_use]
    pub fn fsyncs(&self) -> u64 {
        self.fsyncs.load(Ordering::Relaxed)
    }

    /// Returns the duration of the slowest sync since the last call, including one that is still in progress.
    #[must_use]
    pub fn take_slowest_sync(&self) -> Duration {
        self.sync_times.take_slowest()
    }

    /// For fault drills: makes each sync take `delay` longer for the given time.
    pub fn slow_down(&self, delay: Duration, duration: Duration) {
        *self.slow.delay.lock() = Some((delay, Instant::now() + duration));
        self.slow.is_on.store(true, Ordering::Relaxed);
    }

    /// The error that stopped all writing, if there was one.
    #[must_use]
    pub fn fatal(&self) -> Option<StorageError> {
        self.poison.cause.get().cloned()
    }

    /// Handles an error that occurred outside the writer. A disk error stops all writing, as if it had occurred in the
    /// writer. Other errors are ignored.
    pub fn handle_error(&self, error: &StorageError) {
        if matches!(error, StorageError::NoSpace { .. } | StorageError::Io { .. }) {
            self.poison.fire(error);
        }
    }

    /// The marks that this writer updates.
    #[must_use]
    pub fn watermarks(&self) -> &Watermarks {
        &self.watermarks
    }

    /// Finishes the queued writes, updates the watermark file, and stops both threads. Later writes fail with
    /// `Stopped`.
    pub fn stop(&self) {
        let Some(threads) = self.threads.lock().take() else { return };
        // An error means that the thread has already ended, after a panic.
        let _ = self.queue.send(Message::Stop);
        self.wake();
        // A callback may drop the last handle on the writer's own thread. That thread then ends by itself.
        if threads.writer.thread().id() == std::thread::current().id() {
            self.watermarks.stop();
            return;
        }
        let _ = threads.writer.join();
        self.watermarks.stop();
        let _ = threads.pacer.join();
    }

    /// Queues a write, and blocks while the queue is full. If it cannot be queued it is returned, so that the caller
    /// can drop it without holding a lock.
    pub(crate) fn send(&self, job: Job) -> Option<Job> {
        let is_append = matches!(&job.change, Change::Append { entries, .. } if !entries.is_empty());
        match self.queue.send(Message::Job(job)) {
            Ok(()) => {
                // A full queue blocks the next sender, which may be the thread that is supposed to wake the writer.
                let can_wait = is_append && !self.queue.is_full();
                match self.on_queued.get() {
                    Some(on_queued) if can_wait || self.thread.is_none() => on_queued(),
                    _ => self.wake(),
                }
                None
            }
            Err(crossbeam_channel::SendError(Message::Job(job))) => Some(job),
            Err(crossbeam_channel::SendError(Message::Stop)) => None,
        }
    }
}

impl Drop for LogWriter {
    fn drop(&mut self) {
        self.stop();
    }
}

/// The first error, and the callback that receives it.
pub(crate) struct FirstError {
    cause: OnceLock<StorageError>,
    on_fatal: OnFatal,
}

impl FirstError {
    pub(crate) fn fire(&self, error: &StorageError) {
        if self.cause.set(error.clone()).is_ok() {
            (self.on_fatal)(error);
        }
    }

    pub(crate) fn check(&self) -> Result<(), StorageError> {
        match self.cause.get() {
            None => Ok(()),
            Some(cause) => Err(StorageError::Poisoned { cause: cause.to_string() }),
        }
    }
}

fn spawn(name: &'static str, poison: &Arc<FirstError>, body: impl FnOnce() + Send + 'static) -> JoinHandle<()> {
    let poison = poison.clone();
    let guarded = move || {
        if std::panic::catch_unwind(std::panic::AssertUnwindSafe(body)).is_err() {
            poison.fire(&StorageError::Poisoned { cause: format!("thread {name} panicked") });
        }
    };
    std::thread::Builder::new()
        .name(name.to_owned())
        .spawn(guarded)
        .expect("the node cannot start without its log writer threads")
}

/// Keeps the watermark file up to date with the marks in memory.
fn persist_watermarks(watermarks: &Watermarks, poison: &FirstError, interval: Duration) {
    while watermarks.wait_dirty() {
        if let Err(error) = watermarks.persist() {
            return poison.fire(&error);
        }
        watermarks.pause(interval);
    }
    if poison.check().is_ok()
        && let Err(error) = watermarks.persist()
    {
        poison.fire(&error);
    }
}
