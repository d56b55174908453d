//! Tests of a write-ahead log that was extended with zeros. Copying a running node's files simulates a crash.

use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use storage::{RaftLog, StoppedNode};

use crate::rocks::{crashed, wal_bytes, wal_files};
use crate::support::{LogExt, Node, REPLICA, amnesia, entries};

const EXTENDED: u64 = 32 << 20;

/// Starts a node with ten entries and extends its write-ahead log. Also returns the length before that.
fn extended_after_ten(dir: &Path) -> (Node, Arc<RaftLog>, u64) {
    let node = Node::rocks(dir);
    let log = node.log();
    log.append_wait(entries(0..10, 1)).unwrap();
    let written = wal_bytes(dir);
    node.engine.extend_wal().unwrap();
    (node, log, written)
}

fn newest_wal(dir: &Path) -> PathBuf {
    wal_files(dir).into_iter().max().unwrap()
}

/// Where the zeros at the end of a file begin.
fn written_len(file: &Path) -> u64 {
    std::fs::read(file).unwrap().iter().rposition(|byte| *byte != 0).map_or(0, |at| at as u64 + 1)
}

fn zero(file: &Path, range: std::ops::Range<u64>) {
    let zeros = vec![0; usize::try_from(range.end - range.start).unwrap()];
    std::fs::File::options().write(true).open(file).unwrap().write_all_at(&zeros, range.start).unwrap();
}

#[test]
pub fn appends_fill_the_zeros_and_survive_a_crash() {
    let dir = tempfile::tempdir().unwrap();
    let node = Node::rocks(dir.path());
    node.engine.extend_wal().unwrap();
    assert_eq!(wal_bytes(dir.path()), 0, "an empty file is left alone");
    let log = node.log();
    log.append_wait(entries(0..10, 1)).unwrap();
    node.engine.extend_wal().unwrap();
    log.append_wait(entries(10..5_000, 1)).unwrap();
    log.vote_wait(b"vote").unwrap();
    assert_eq!(wal_bytes(dir.path()), EXTENDED);

    let copied = crashed(dir.path());
    let found = StoppedNode::open(copied.path()).unwrap().survey(REPLICA, &mut |_, _, _| {}).unwrap();
    assert_eq!((found.last, found.damage), (Some((4_999, 1)), None));
    let found = Node::rocks(copied.path()).log();
    assert_eq!((found.all(), found.vote()), (log.all(), log.vote()));
}

#[test]
fn file_at_half_the_preallocated_size_is_not_extended() {
    let dir = tempfile::tempdir().unwrap();
    let node = Node::rocks(dir.path());
    node.log().append_wait(entries(0..10, 1)).unwrap();
    let wal = newest_wal(dir.path());
    std::fs::File::options().write(true).open(&wal).unwrap().set_len(EXTENDED / 2).unwrap();
    node.engine.extend_wal().unwrap();
    assert_eq!(wal.metadata().unwrap().len(), EXTENDED / 2);
}

#[test]
pub fn zeros_in_an_older_file_do_not_hide_a_newer_one() {
    let dir = tempfile::tempdir().unwrap();
    let node = Node::rocks(dir.path());
    let (log, (table, _)) = (node.log(), node.table());
    for round in 0..3 {
        table.checkpoint(vec![(b"row".to_vec(), Some(vec![1]))], b"header".to_vec()).unwrap();
        // This begins a new file. The old ones stay, because they hold the log.
        node.engine.flush_state().unwrap();
        log.append_wait(entries(round * 10..round * 10 + 10, 1)).unwrap();
        node.engine.extend_wal().unwrap();
        assert_eq!(newest_wal(dir.path()).metadata().unwrap().len(), EXTENDED);
    }
    let copied = crashed(dir.path());
    // RocksDB cuts the zeros off when it closes a file. A power cut may undo that.
    for file in wal_files(copied.path()) {
        std::fs::File::options().write(true).open(file).unwrap().set_len(EXTENDED).unwrap();
    }
    assert_eq!(Node::rocks(copied.path()).log().all(), log.all());
}

#[test]
pub fn a_torn_last_write_is_dropped_whichever_part_is_missing() {
    let dir = tempfile::tempdir().unwrap();
    let (_node, log, start) = extended_after_ten(dir.path());
    let marks = std::fs::read(dir.path().join("watermarks")).unwrap();
    log.append_wait(entries(10..5_000, 1)).unwrap();
    let end = written_len(&newest_wal(dir.path()));
    // RocksDB reads in blocks of 32 KiB.
    let (page, block) = (4 << 10, 32 << 10);
    assert!(start < page && end > 3 * block, "{start} {end}");
    for lost in [start..page, start..block, block..2 * block, block + page..block + 2 * page, 2 * block..end] {
        let copied = crashed(dir.path());
        std::fs::write(copied.path().join("watermarks"), &marks).unwrap();
        zero(&newest_wal(copied.path()), lost.clone());
        let node = Node::rocks(copied.path());
        let found = node.log();
        assert_eq!(found.all(), log.all()[..10], "{lost:?}");
        found.append_wait(entries(10..12, 2)).unwrap();
        let again = crashed(copied.path());
        assert_eq!(Node::rocks(again.path()).log().all(), found.all(), "{lost:?}");
    }
}

#[test]
pub fn acknowledged_entries_that_became_zeros_are_detected() {
    let dir = tempfile::tempdir().unwrap();
    let (node, log, start) = extended_after_ten(dir.path());
    log.append_wait(entries(10..20, 1)).unwrap();
    node.writer.stop();
    let copied = crashed(dir.path());
    let wal = newest_wal(copied.path());
    zero(&wal, start..written_len(&wal));
    assert_eq!(amnesia(Node::rocks(copied.path()).open(REPLICA)), "the log ends at 9, but the watermark records 19");
}
