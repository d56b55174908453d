//! Helpers for the tests: engines, waiting for callbacks, and short functions to write and read.

use std::ops::ControlFlow;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, sync_channel};
use std::time::Duration;

use at_rest::{Cipher, Key, Keyring};
use bytes::Bytes;
use parking_lot::Mutex;
use proto::ids::ReplicaId;
use storage::{
    Done, Engine, LogEntry, LogOptions, LogWriter, MemEngine, Opened, RaftLog, RocksEngine, RocksOptions, StateTable,
    StorageError, Watermarks, WriterOptions,
};

pub const REPLICA: ReplicaId = ReplicaId(3);
/// Much longer than a busy machine needs.
pub const DEADLINE: Duration = Duration::from_secs(30);

pub type FatalErrors = Arc<Mutex<Vec<StorageError>>>;

/// Receives the answer to one write.
pub struct Ticket(Receiver<Result<(), StorageError>>);

impl Ticket {
    pub fn wait(self) -> Result<(), StorageError> {
        self.0.recv_timeout(DEADLINE).expect("every write is answered before the deadline")
    }
}

pub fn ticket() -> (Done, Ticket) {
    let (sender, receiver) = sync_channel(1);
    let done = Box::new(move |result| {
        // The test may have stopped waiting.
        let _ = sender.send(result);
    });
    (done, Ticket(receiver))
}

pub fn entry(index: u64, term: u64) -> LogEntry {
    LogEntry { index, term, body: Bytes::from(format!("body of entry {index} in term {term}")) }
}

pub fn entries(range: std::ops::Range<u64>, term: u64) -> Vec<LogEntry> {
    range.map(|index| entry(index, term)).collect()
}

/// A node on any engine.
pub struct Node {
    pub engine: Arc<dyn Engine>,
    pub writer: Arc<LogWriter>,
    pub fatals: FatalErrors,
}

thread_local! {
    /// If set, `Node::rocks` encrypts its directory.
    pub static CIPHER: std::cell::Cell<Option<Cipher>> = const { std::cell::Cell::new(None) };
}

impl Node {
    pub fn start(engine: Arc<dyn Engine>, watermarks: Watermarks) -> Node {
        Node::with(engine, watermarks, WriterOptions::default())
    }

    pub fn with(engine: Arc<dyn Engine>, watermarks: Watermarks, options: WriterOptions) -> Node {
        let fatals = FatalErrors::default();
        let seen = fatals.clone();
        let on_fatal = Arc::new(move |error: &StorageError| seen.lock().push(error.clone()));
        let writer = LogWriter::start(engine.clone(), watermarks, options, on_fatal);
        Node { engine, writer, fatals }
    }

    pub fn mem(engine: &Arc<MemEngine>) -> Node {
        Node::start(engine.clone(), Watermarks::in_memory(engine))
    }

    pub fn rocks(dir: &std::path::Path) -> Node {
        if let Some(cipher) = CIPHER.get().filter(|_| Keyring::of(dir).is_none()) {
            Keyring::create(dir, &Key::generate(), cipher, dir.join("db").exists(), 0).unwrap();
        }
        let engine = RocksEngine::open(&dir.join("db"), RocksOptions::default()).unwrap();
        Node::start(engine, Watermarks::open(dir).unwrap())
    }

    pub fn open(&self, replica: ReplicaId) -> Opened {
        self.open_with(replica, LogOptions::default())
    }

    pub fn open_with(&self, replica: ReplicaId, options: LogOptions) -> Opened {
        RaftLog::open(self.engine.clone(), self.writer.clone(), replica, options).unwrap()
    }

    pub fn log(&self) -> Arc<RaftLog> {
        intact(self.open(REPLICA))
    }

    pub fn small_tail(&self) -> Arc<RaftLog> {
        intact(self.open_with(REPLICA, LogOptions { tail_bytes_max: 0 }))
    }

    pub fn table(&self) -> (Arc<StateTable>, Option<Vec<u8>>) {
        StateTable::open(self.engine.clone(), REPLICA).unwrap()
    }
}

pub fn intact(opened: Opened) -> Arc<RaftLog> {
    match opened {
        Opened::Intact(log) => log,
        Opened::Amnesia { reason } => panic!("data loss was reported for an intact log: {reason}"),
    }
}

pub fn amnesia(opened: Opened) -> String {
    match opened {
        Opened::Intact(log) => panic!("the loss was not noticed: {:?}", log.state()),
        Opened::Amnesia { reason } => reason,
    }
}

/// Returns a node on each engine, with a name for assertion messages and its temporary directory.
pub fn both() -> Vec<(&'static str, Node, Option<tempfile::TempDir>)> {
    let dir = tempfile::tempdir().unwrap();
    let rocks = Node::rocks(dir.path());
    vec![("memory", Node::mem(&MemEngine::new()), None), ("rocksdb", rocks, Some(dir))]
}

pub trait LogExt {
    fn append_wait(&self, entries: Vec<LogEntry>) -> Result<(), StorageError>;
    fn vote_wait(&self, vote: &'static [u8]) -> Result<(), StorageError>;
    fn truncate_wait(&self, last_kept: Option<u64>) -> Result<(), StorageError>;
    fn purge_wait(&self, upto: (u64, u64)) -> Result<(), StorageError>;
    fn all(&self) -> Vec<(u64, u64)>;
}

impl LogExt for RaftLog {
    fn append_wait(&self, entries: Vec<LogEntry>) -> Result<(), StorageError> {
        let (done, ticket) = ticket();
        self.append(entries, done);
        ticket.wait()
    }

    fn vote_wait(&self, vote: &'static [u8]) -> Result<(), StorageError> {
        let (done, ticket) = ticket();
        self.save_vote(Bytes::from_static(vote), done);
        ticket.wait()
    }

    fn truncate_wait(&self, last_kept: Option<u64>) -> Result<(), StorageError> {
        let (done, ticket) = ticket();
        self.truncate_after(last_kept, done);
        ticket.wait()
    }

    fn purge_wait(&self, upto: (u64, u64)) -> Result<(), StorageError> {
        let (done, ticket) = ticket();
        self.purge(upto, done);
        ticket.wait()
    }

    /// The index and term of every entry. Also checks that each entry has its own body.
    fn all(&self) -> Vec<(u64, u64)> {
        let found = self.read(0..u64::MAX, usize::MAX).unwrap();
        found
            .into_iter()
            .map(|found| {
                assert_eq!(found, entry(found.index, found.term));
                (found.index, found.term)
            })
            .collect()
    }
}

pub fn rows_of(table: &StateTable, prefix: &[u8]) -> Vec<(Vec<u8>, Vec<u8>)> {
    let mut rows = Vec::new();
    let visit: storage::Visit<'_> = &mut |key, value| {
        rows.push((key.to_vec(), value.to_vec()));
        ControlFlow::Continue(())
    };
    table.scan_prefix(prefix, None, usize::MAX, visit).unwrap();
    rows
}
