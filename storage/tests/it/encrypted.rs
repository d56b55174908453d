//! Tests of a database in an encrypted directory.

use at_rest::{Cipher, Keyring};
use storage::{Batch, Durability, Family, StorageError};

use crate::rocks::{self, crashed, db_files, wal_files};
use crate::support::{CIPHER, Node};
use crate::{compaction, wal_length};

#[test]
fn crash_tests_pass_with_a_key() {
    for cipher in [Cipher::Aes, Cipher::Sm4] {
        CIPHER.set(Some(cipher));
        rocks::closed_node_reopens();
        rocks::killed_node_keeps_all_acknowledged_writes();
        rocks::emptied_write_ahead_log_is_detected();
        rocks::deleted_write_ahead_log_is_detected();
        rocks::shortened_write_ahead_log_is_detected();
        rocks::buffered_state_is_lost_unless_flushed_and_the_log_is_not();
        rocks::release_memory_flushes_many_rows_but_not_a_few();
        rocks::cached_read_returns_the_current_value_or_a_miss();
        compaction::blobs_of_a_peak_survive_a_crash();
        wal_length::appends_fill_the_zeros_and_survive_a_crash();
        wal_length::zeros_in_an_older_file_do_not_hide_a_newer_one();
        wal_length::a_torn_last_write_is_dropped_whichever_part_is_missing();
        wal_length::acknowledged_entries_that_became_zeros_are_detected();
    }
}

const VALUE: &[u8] = &[b'v'; 700];

fn put(node: &Node, family: Family, rows: std::ops::Range<u8>) {
    for row in rows {
        let mut batch = Batch::new();
        batch.put(family, &[row], VALUE);
        let durability = if family == Family::State { Durability::Buffered } else { Durability::Logged };
        node.engine.write(batch, durability).unwrap();
    }
}

fn rows(node: &Node) -> Vec<u8> {
    (0..200).filter(|row| node.engine.get(Family::Log, &[*row]).unwrap().as_deref() == Some(VALUE)).collect()
}

fn flip(file: &std::path::Path, at: usize) {
    let mut bytes = std::fs::read(file).unwrap();
    bytes[at] ^= 4;
    std::fs::write(file, bytes).unwrap();
}

fn shorten(file: &std::path::Path, len: usize) {
    std::fs::File::options().write(true).open(file).unwrap().set_len(len as u64).unwrap();
}

#[test]
fn a_torn_record_leaves_a_prefix_of_the_log() {
    CIPHER.set(Some(Cipher::Aes));
    let dir = tempfile::tempdir().unwrap();
    let node = Node::rocks(dir.path());
    put(&node, Family::Log, 0..200);
    let len = rocks::wal_bytes(dir.path()) as usize;
    for at in [0, 20, 48, 51].into_iter().chain((1_000..len).step_by(9_973)) {
        let copied = crashed(dir.path());
        flip(&wal_files(copied.path())[0], at);
        let found = rows(&Node::rocks(copied.path()));
        assert!(found.iter().copied().eq(0..found.len() as u8), "damage at {at} left a hole");
        assert!(found.len().abs_diff(at * 200 / len) <= 1, "damage at {at} left {} rows", found.len());
    }
}

#[test]
fn damage_in_an_older_log_is_not_skipped() {
    CIPHER.set(Some(Cipher::Aes));
    let dir = tempfile::tempdir().unwrap();
    let node = Node::rocks(dir.path());
    put(&node, Family::Log, 0..100);
    // This begins a new log, and keeps the old one.
    put(&node, Family::State, 0..1);
    node.engine.flush_state().unwrap();
    put(&node, Family::Log, 100..200);
    for damage in [flip, shorten] {
        let copied = crashed(dir.path());
        damage(&wal_files(copied.path()).into_iter().min().unwrap(), 70_000);
        let opened = storage::RocksEngine::open(&copied.path().join("db"), Default::default());
        assert!(matches!(opened, Err(StorageError::Corrupt { .. })));
    }
}

#[test]
fn plain_table_is_encrypted_in_place_and_damage_is_reported() {
    let dir = tempfile::tempdir().unwrap();
    let node = Node::rocks(dir.path());
    put(&node, Family::Log, 0..150);
    node.engine.flush_all().unwrap();
    put(&node, Family::Log, 150..200);
    node.writer.stop();
    drop(node);
    let table = db_files(dir.path(), "sst").remove(0);
    let is_readable = || std::fs::read(&table).unwrap().windows(VALUE.len()).any(|bytes| bytes == VALUE);

    CIPHER.set(Some(Cipher::Aes));
    let node = Node::rocks(dir.path());
    assert!(is_readable());
    Keyring::of(&table).unwrap().rewrite(&table, |_| ()).unwrap();
    assert!(!is_readable());
    assert_eq!(rows(&node).len(), 200);

    let copied = crashed(dir.path());
    flip(&copied.path().join("db").join(table.file_name().unwrap()), 100);
    let read = Node::rocks(copied.path()).engine.get(Family::Log, &[0]);
    assert!(matches!(read, Err(StorageError::Corrupt { .. })), "{read:?}");
}
