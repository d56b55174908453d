//! Tests of when RocksDB merges and compresses state rows.

use std::path::Path;
use std::time::{Duration, Instant};

use storage::{Batch, Durability, Family};

use crate::rocks::db_files;
use crate::support::{DEADLINE, Node};

const ROWS_PER_FLUSH: usize = 100;
const VALUE: [u8; 1_000] = [b'v'; 1_000];

fn key(flush: usize, row: usize) -> Vec<u8> {
    format!("{row}/{flush}").into_bytes()
}

/// Flushes rows whose keys lie between those of the other flushes, as with sessions.
fn flush_rows(node: &Node, flush: usize) {
    let mut batch = Batch::new();
    (0..ROWS_PER_FLUSH).for_each(|row| batch.put(Family::State, &key(flush, row), &VALUE));
    node.engine.write(batch, Durability::Buffered).unwrap();
    node.engine.flush_state().unwrap();
}

/// A file that is deleted meanwhile counts as empty.
fn table_bytes(dir: &Path) -> usize {
    db_files(dir, "sst").iter().map(|file| file.metadata().map_or(0, |found| found.len() as usize)).sum()
}

#[test]
fn flushed_rows_are_compressed_from_the_eighth_file_on() {
    let dir = tempfile::tempdir().unwrap();
    let node = Node::rocks(dir.path());
    let flush_bytes = ROWS_PER_FLUSH * VALUE.len();
    (0..7).for_each(|flush| flush_rows(&node, flush));
    assert_eq!(db_files(dir.path(), "sst").len(), 7);
    assert!(table_bytes(dir.path()) > 7 * flush_bytes);

    flush_rows(&node, 7);
    let deadline = Instant::now() + DEADLINE;
    while table_bytes(dir.path()) > flush_bytes {
        assert!(Instant::now() < deadline, "{} bytes stay", table_bytes(dir.path()));
        std::thread::yield_now();
    }
    for flush in 0..8 {
        assert_eq!(node.engine.get(Family::State, &key(flush, 0)).unwrap().as_deref(), Some(&VALUE[..]));
    }
}

/// Flushes eight files from `first` on, and waits until they are merged with all before them. Returns whether the result has a dictionary.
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
fn the_dictionary_is_left_out_while_much_is_written() {
    let dir = tempfile::tempdir().unwrap();
    let node = Node::rocks(dir.path());
    assert!(compacts_with_dictionary(&node, dir.path(), 0));
    // 800 KB in 10 ms.
    node.engine.adapt_compression(Duration::from_millis(10)).unwrap();
    assert!(!compacts_with_dictionary(&node, dir.path(), 8));
    node.engine.adapt_compression(Duration::from_secs(2)).unwrap();
    assert!(compacts_with_dictionary(&node, dir.path(), 16));
    for flush in 0..24 {
        assert_eq!(node.engine.get(Family::State, &key(flush, 0)).unwrap().as_deref(), Some(&VALUE[..]));
    }
}
