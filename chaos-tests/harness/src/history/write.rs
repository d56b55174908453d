//! Records a run in memory and in a file.
//! Invariant: lines are in recording order, and their timestamps never decrease.

use std::fs::File;
use std::io::{self, BufWriter, Write};
use std::path::Path;
use std::sync::Arc;

use parking_lot::Mutex;

use crate::history::{Body, ClientId, OpId, Record, Request};

/// The maximum number of lines in a run. A longer history cannot be checked in memory.
pub const LINES_LEN_MAX: usize = 20_000_000;

/// A shared handle for recording a run's history.
#[derive(Clone)]
pub struct Recorder {
    shared: Arc<Shared>,
}

struct Shared {
    /// Returns the microseconds since the run began.
    clock: Box<dyn Fn() -> u64 + Send + Sync>,
    log: Mutex<Log>,
}

struct Log {
    lines: Vec<Record>,
    file: Option<BufWriter<File>>,
    /// The first write error. `flush` returns it, because the clients that record cannot handle it.
    write_error: Option<io::Error>,
    last_op: u64,
}

impl Recorder {
    /// Creates a recorder that writes to `path` and to memory. `clock` returns the microseconds since the run began.
    /// # Errors
    /// The file cannot be created.
    pub fn create(path: &Path, clock: impl Fn() -> u64 + Send + Sync + 'static) -> io::Result<Recorder> {
        Ok(Recorder::new(Some(BufWriter::new(File::create(path)?)), clock))
    }

    pub fn in_memory(clock: impl Fn() -> u64 + Send + Sync + 'static) -> Recorder {
        Recorder::new(None, clock)
    }

    fn new(file: Option<BufWriter<File>>, clock: impl Fn() -> u64 + Send + Sync + 'static) -> Recorder {
        let log = Log { lines: Vec::new(), file, write_error: None, last_op: 0 };
        Recorder { shared: Arc::new(Shared { clock: Box::new(clock), log: Mutex::new(log) }) }
    }

    /// Adds a record with the current time.
    pub fn record(&self, body: Body) {
        let mut log = self.shared.log.lock();
        // The clock is read under the lock. Otherwise a line could be older than the one before it.
        let now = (self.shared.clock)();
        log.push(now, body);
    }

    /// Adds a record with the time `at_us`, or with the time of the last line if that is later.
    pub fn record_at(&self, at_us: u64, body: Body) {
        self.shared.log.lock().push(at_us, body);
    }

    /// Records that an operation begins, and returns its number. Call this before the request is sent.
    pub fn invoke(&self, client: ClientId, what: Request) -> OpId {
        let mut log = self.shared.log.lock();
        log.last_op += 1;
        let op = OpId(log.last_op);
        let now = (self.shared.clock)();
        log.push(now, Body::Invoke { op, client, what });
        op
    }

    /// The number of lines so far.
    pub fn len(&self) -> usize {
        self.shared.log.lock().lines.len()
    }

    /// Whether nothing was recorded yet.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// All lines so far.
    pub fn lines(&self) -> Vec<Record> {
        self.shared.log.lock().lines.clone()
    }

    /// Writes all lines to the file.
    /// # Errors
    /// Any line so far failed to be written.
    pub fn flush(&self) -> io::Result<()> {
        let mut log = self.shared.log.lock();
        if let Some(write_error) = log.write_error.take() {
            return Err(write_error);
        }
        log.file.as_mut().map_or(Ok(()), BufWriter::flush)
    }
}

impl Log {
    fn push(&mut self, at_us: u64, body: Body) {
        let last = self.lines.last().map_or(0, |line| line.t);
        let record = Record { t: at_us.max(last), body };
        if self.lines.len() >= LINES_LEN_MAX {
            self.write_error.get_or_insert_with(|| io::Error::other("the run has too many lines"));
            return;
        }
        if let Some(file) = &mut self.file
            && let Err(error) = write_line(file, &record)
        {
            self.write_error.get_or_insert(error);
        }
        self.lines.push(record);
    }
}

fn write_line(file: &mut impl Write, record: &Record) -> io::Result<()> {
    serde_json::to_writer(&mut *file, record)?;
    file.write_all(b"\n")
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicU64, Ordering};

    use super::*;
    use crate::history::SessionId;
    use crate::history::read;

    fn close() -> Request {
        Request::Close { session: SessionId::from("s1"), seen: None }
    }

    #[test]
    fn concurrent_records_have_ordered_times_and_unique_ops() {
        let path = std::env::temp_dir().join(format!("history-{}.jsonl", std::process::id()));
        let ticks = AtomicU64::new(0);
        let recorder = Recorder::create(&path, move || ticks.fetch_add(1, Ordering::Relaxed)).unwrap();
        std::thread::scope(|scope| {
            for client in 0..4 {
                let recorder = recorder.clone();
                scope.spawn(move || {
                    for _ in 0..500 {
                        let op = recorder.invoke(ClientId(client), close());
                        recorder.record(Body::Ok { op, result: None });
                    }
                });
            }
        });
        recorder.flush().unwrap();
        let lines = recorder.lines();
        assert_eq!(read::from_path(&path).unwrap(), lines);
        assert!(lines.is_sorted_by_key(|line| line.t));
        let mut ops: Vec<OpId> = lines
            .iter()
            .filter_map(|line| if let Body::Invoke { op, .. } = line.body { Some(op) } else { None })
            .collect();
        ops.sort_unstable();
        ops.dedup();
        assert_eq!(ops.len(), 2000);
        std::fs::remove_file(&path).unwrap();
    }

    #[test]
    fn an_earlier_time_is_clamped_to_the_last_line() {
        let recorder = Recorder::in_memory(|| 5);
        recorder.record_at(9, Body::Ready { since: 1 });
        recorder.record(Body::Ready { since: 2 });
        assert_eq!(recorder.lines().iter().map(|line| line.t).collect::<Vec<_>>(), [9, 9]);
    }
}
