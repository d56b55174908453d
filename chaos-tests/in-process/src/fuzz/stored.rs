//! Fuzzes the bytes on a node's disk, with rows in memory.
//! Invariant: every value that decodes is unchanged after it is encoded and decoded again.
//! Each input is also tried with a correct checksum, to reach the code behind that check.

use super::records::records;
use proto::ids::ReplicaId;
use std::sync::Arc;
use storage::{
    Batch, Durability, Engine, LogOptions, LogWriter, MemEngine, Opened, RaftLog, StateTable, Watermarks, WriterOptions,
};

const REPLICA: ReplicaId = ReplicaId(3);

/// Commands, events, mails, and everything that nodes send to each other.
pub fn proto_values(bytes: &[u8]) {
    let _ = proto::testing::fuzzing::value(bytes);
}

/// Rows of a data shard, and its header as a backup reads it.
pub fn chat_rows(bytes: &[u8]) {
    let _ = chat::fuzzing::row(bytes);
    let _ = chat::read_header(b"H", bytes);
}

/// Rows of the meta group, and rows of files.
pub fn meta_rows(bytes: &[u8]) {
    let _ = cluster::fuzzing::row(bytes);
}

/// Rows of the Raft log, and rows with its state.
pub fn raft_rows(bytes: &[u8]) {
    storage::fuzzing::rows(bytes);
    storage::fuzzing::rows(&storage::fuzzing::with_vote_sum(bytes.to_vec()));
}

/// One slot of the watermark file.
pub fn watermark_slot(bytes: &[u8]) {
    let _ = storage::fuzzing::slot(bytes);
    let _ = storage::fuzzing::slot(&storage::fuzzing::with_slot_sum(bytes.to_vec()));
}

/// A checksummed file of the data directory, the version file, and an encrypted file.
pub fn checked_file(bytes: &[u8]) {
    encrypted_file(bytes);
    cluster::fuzzing::file(bytes);
    if let Ok(text) = std::str::from_utf8(bytes)
        && let Some(version) = cluster::fuzzing::version_mark(text)
    {
        assert!(text.contains(&version.to_string()));
    }
}

/// Opens a replica on arbitrary rows.
/// A record's kind selects the type of row, and its key contains the index and then the term.
/// Log rows of kind 7 get the correct running hash.
pub fn raft_log(bytes: &[u8]) {
    let engine = MemEngine::new();
    let mut batch = Batch::new();
    let mut previous_hash = 0;
    for record in records(bytes) {
        let index = record.key.iter().take(8).fold(0, |index, byte| index << 8 | u64::from(*byte));
        let term = record.key.get(8).copied().map_or(1, u64::from);
        let (kind, row);
        if record.kind == 7 {
            (row, previous_hash) = storage::fuzzing::chained(previous_hash, index, term, record.value);
            kind = 5;
        } else {
            (kind, row) = (record.kind, with_checksum(record.kind, record.value));
        }
        let (family, key) = storage::fuzzing::row_key(REPLICA, kind, index);
        batch.put(family, &key, &row);
    }
    engine.write(batch, Durability::Synced).expect("the in-memory engine never fills up");
    let options = WriterOptions { queue_len_max: 1, ..WriterOptions::default() };
    let marks = Watermarks::in_memory(&engine);
    let (writer, _driver) = LogWriter::driven(engine.clone(), marks, options, Arc::new(|_| {}), Arc::new(|| {}));
    if let Ok(Opened::Intact(log)) = RaftLog::open(engine.clone(), writer, REPLICA, LogOptions::default()) {
        let state = log.state();
        let _ = (log.vote(), log.committed(), log.bytes(), log.term_at(1), log.read(0..8, 1 << 10), state);
    }
    let _ = StateTable::open(engine, REPLICA);
}

/// A chunk of a snapshot, which is read, installed and read back.
pub fn snapshot_chunk(bytes: &[u8]) {
    install(bytes);
    install(&storage::fuzzing::with_chunk_sum(bytes.to_vec()));
}

fn install(chunk: &[u8]) {
    let mut rows = std::collections::BTreeMap::new();
    let read = storage::decode_chunk(chunk, &mut |key, value| {
        rows.insert(key.to_vec(), value.to_vec());
        Ok(())
    });
    let engine: Arc<dyn Engine> = MemEngine::new();
    let (table, _) = StateTable::open(engine, REPLICA).expect("the in-memory engine is readable");
    let installer = table.install().expect("nothing else is installed");
    let put = installer.put_chunk(chunk);
    assert!(read.is_ok() || put.is_err(), "an unreadable chunk is not installed");
    if put.is_err() {
        return;
    }
    installer.finish(b"header".to_vec()).expect("the in-memory engine never fills up");
    let mut snapshot = table.snapshot().expect("the in-memory engine is readable");
    let mut read_back = std::collections::BTreeMap::new();
    while let Some(chunk) = snapshot.next_chunk(64).expect("the in-memory engine is readable") {
        storage::decode_chunk(&chunk, &mut |key, value| {
            read_back.insert(key.to_vec(), value.to_vec());
            Ok(())
        })
        .expect("the value survives a round trip");
    }
    assert_eq!(read_back, rows, "the snapshot has the installed rows");
}

/// Asserts that data written without the encryption key is rejected, even after a valid header.
fn encrypted_file(bytes: &[u8]) {
    let key = at_rest::Key::generate();
    let _ = at_rest::Header::parse(&[b"EVENC1", bytes].concat(), "file");
    let stored = at_rest::encrypt(&key, at_rest::Cipher::Aes, "file", bytes);
    let decryptor = at_rest::Header::parse(&stored, "file").expect("it was just written").decryptor(&key);
    assert!(decryptor.whole([&stored[..at_rest::HEADER_BYTES], bytes].concat()).is_err());
    assert_eq!(decryptor.whole(stored).ok().as_deref(), Some(bytes));
    let log = std::io::copy(&mut at_rest::RecordReader::new(bytes, decryptor), &mut std::io::sink());
    assert!(matches!(log, Ok(0) | Err(_)));
}

/// Votes have their own checksum.
fn with_checksum(kind: u8, row: &[u8]) -> Vec<u8> {
    if kind == 1 { storage::fuzzing::with_vote_sum(row.to_vec()) } else { row.to_vec() }
}
