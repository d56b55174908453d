//! Tests of when RocksDB merges and compresses state rows.

use std::path::Path;
use std::time::{Duration, Instant};

use storage::{Batch, Durability, Family, RocksEngine, RocksOptions};

use crate::rocks::{crashed, db_files};
use crate::support::{DEADLINE, Node};

const ROWS_PER_FLUSH: usize = 400;
/// This value is too small to be stored in a blob file.
const VALUE: [u8; 250] = [b'v'; 250];

fn key(flush: usize, row: usize) -> Vec<u8> {
    format!("{row}/{flush}").into_bytes()
}

/// Flushes rows whose keys interleave with those of the other flushes, as the keys of sessions do.
fn flush_rows(node: &Node, flush: usize) {
    let mut batch = Batch::new();
    (0..ROWS_PER_FLUSH).for_each(|row| batch.put(Family::State, &key(flush, row), &VALUE));
    node.engine.write(batch, Durability::Buffered).unwrap();
    node.engine.flush_state().unwrap();
}

/// A file that is deleted concurrently counts as empty.
fn table_bytes(dir: &Path) -> usize {
    db_files(dir, "sst").iter().map(|file| file.metadata().map_or(0, |found| found.len() as usize)).sum()
}

#[test]
fn eighth_flushed_file_triggers_compression() {
    let dir = tempfile::tempdir().unwrap();
    let node = Node::rocks(dir.path());
    let flush_bytes = ROWS_PER_FLUSH * VALUE.len();
    (0..7).for_each(|flush| flush_rows(&node, flush));
    assert_eq!(db_files(dir.path(), "sst").len(), 7);
    assert!(table_bytes(dir.path()) > 7 * flush_bytes);

    flush_rows(&node, 7);
    let deadline = Instant::now() + DEADLINE;
    while table_bytes(dir.path()) > flush_bytes {
        assert!(Instant::now() < deadline, "{} bytes remain", table_bytes(dir.path()));
        std::thread::yield_now();
    }
    for flush in 0..8 {
        assert_eq!(node.engine.get(Family::State, &key(flush, 0)).unwrap().as_deref(), Some(&VALUE[..]));
    }
}

/// Flushes eight files starting at `first`, and waits until they are merged with all earlier ones. Returns whether the
/// result has a dictionary.
fn compacts_with_dictionary(node: &Node, dir: &Path, first: usize) -> bool {
    (first..first + 8).for_each(|flush| flush_rows(node, flush));
    let deadline = Instant::now() + DEADLINE;
    loop {
        if let [merged] = &db_files(dir, "sst")[..] {
            let name = b"rocksdb.compression_dict";
            return std::fs::read(merged).unwrap().windows(name.len()).any(|bytes| bytes == name);
        }
        assert!(Instant::now() < deadline, "the files are not merged");
        std::thread::yield_now();
    }
}

#[test]
fn dictionary_is_skipped_under_heavy_write_load() {
    let dir = tempfile::tempdir().unwrap();
    let node = Node::rocks(dir.path());
    assert!(compacts_with_dictionary(&node, dir.path(), 0));
    // Writing 800 KB in 10 ms counts as heavy load.
    node.engine.adapt_to_load(Duration::from_millis(10)).unwrap();
    assert!(!compacts_with_dictionary(&node, dir.path(), 8));
    node.engine.adapt_to_load(Duration::from_secs(2)).unwrap();
    assert!(compacts_with_dictionary(&node, dir.path(), 16));
    for flush in 0..24 {
        assert_eq!(node.engine.get(Family::State, &key(flush, 0)).unwrap().as_deref(), Some(&VALUE[..]));
    }
}

/// Simulates peak write load, then flushes one large log value and one large state value.
fn write_blobs(node: &Node) -> Vec<u8> {
    flush_rows(node, 0);
    node.engine.adapt_to_load(Duration::from_millis(1)).unwrap();
    let value: Vec<u8> = (0..50_000u32).flat_map(u32::to_le_bytes).collect();
    let mut batch = Batch::new();
    batch.put(Family::Log, b"5/large", &value);
    batch.put(Family::State, b"5/large", &value);
    node.engine.write(batch, Durability::Logged).unwrap();
    node.engine.flush_all().unwrap();
    value
}

#[test]
pub fn blobs_of_a_peak_survive_a_crash() {
    let dir = tempfile::tempdir().unwrap();
    let node = Node::rocks(dir.path());
    let value = write_blobs(&node);
    assert_eq!(db_files(dir.path(), "blob").len(), 2);
    assert!(node.engine.bytes_of(Family::Log, b"0", b"9") > value.len() as u64 / 2);
    let copied = crashed(dir.path());
    let stopped = RocksEngine::open_read_only(&copied.path().join("db")).unwrap();
    assert!(stopped.get(Family::State, b"5/large").unwrap().as_ref() == Some(&value));
    let engine = RocksEngine::open(&copied.path().join("db"), RocksOptions::default()).unwrap();
    for family in [Family::Log, Family::State] {
        let cached = engine.get_cached(family, b"5/large").ok();
        assert!(cached.is_none_or(|found| found.as_ref() == Some(&value)));
        assert!(engine.get(family, b"5/large").unwrap().as_ref() == Some(&value));
    }
}

#[test]
fn blobs_move_back_into_tables_after_the_peak() {
    let dir = tempfile::tempdir().unwrap();
    let node = Node::rocks(dir.path());
    let value = write_blobs(&node);
    node.engine.adapt_to_load(Duration::from_secs(2)).unwrap();
    (1..8).for_each(|flush| flush_rows(&node, flush));
    let deadline = Instant::now() + DEADLINE;
    while db_files(dir.path(), "blob").len() != 1 {
        assert!(Instant::now() < deadline, "the blob file of the state was not collected");
        std::thread::yield_now();
    }
    assert!(node.engine.get(Family::State, b"5/large").unwrap() == Some(value));
}
