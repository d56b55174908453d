//! Tests that rows removed from a stopped in-memory node are detected.

use storage::{Batch, Durability, Engine, Family, MemEngine, Opened, Watermarks};

use crate::support::{LogExt, Node, REPLICA, amnesia, entries};

fn log_key(index: u64) -> Vec<u8> {
    [&REPLICA.0.to_be_bytes()[..], &index.to_be_bytes()].concat()
}

fn vote_key() -> Vec<u8> {
    [&REPLICA.0.to_be_bytes()[..], &[2]].concat()
}

/// Returns the storage of a stopped node that saved two votes and the entries 0..10, and purged up to index 2.
fn populated() -> std::sync::Arc<MemEngine> {
    let engine = MemEngine::new();
    let node = Node::mem(&engine);
    let log = node.log();
    log.vote_wait(b"one").unwrap();
    log.append_wait(entries(0..10, 1)).unwrap();
    log.purge_wait((2, 1)).unwrap();
    log.vote_wait(b"two").unwrap();
    node.writer.stop();
    engine.restart()
}

fn delete(engine: &MemEngine, family: Family, key: &[u8]) {
    let mut batch = Batch::new();
    batch.delete(family, key);
    engine.write(batch, Durability::Synced).unwrap();
}

fn reason(engine: &std::sync::Arc<MemEngine>) -> String {
    amnesia(Node::mem(engine).open(REPLICA))
}

#[test]
fn stopped_node_reopens() {
    assert!(matches!(Node::mem(&populated()).open(REPLICA), Opened::Intact(_)));
}

#[test]
fn lost_last_entry_is_detected() {
    let engine = populated();
    delete(&engine, Family::Log, &log_key(9));
    assert_eq!(reason(&engine), "the log ends at 8, but the watermark records 9");
}

#[test]
fn lost_middle_entry_is_detected() {
    for index in [3, 6] {
        let engine = populated();
        delete(&engine, Family::Log, &log_key(index));
        assert_eq!(reason(&engine), format!("log row {index} is missing"));
    }
}

#[test]
fn lost_first_entry_of_an_unpurged_log_is_detected() {
    let engine = MemEngine::new();
    let node = Node::mem(&engine);
    node.log().append_wait(entries(0..3, 1)).unwrap();
    node.writer.stop();
    let engine = engine.restart();
    delete(&engine, Family::Log, &log_key(0));
    assert_eq!(reason(&engine), "log row 1: running hash");
}

#[test]
fn flipped_bit_in_a_body_is_detected_at_open_and_at_a_later_read() {
    let engine = populated();
    assert!(engine.flip_bit(Family::Log, &log_key(5)));
    assert_eq!(reason(&engine), "log row 5: running hash");

    let engine = populated();
    let log = Node::mem(&engine).small_tail();
    assert!(engine.flip_bit(Family::Log, &log_key(5)));
    assert!(log.read(5..6, usize::MAX).is_err() && log.read(3..10, usize::MAX).is_err());
    assert_eq!(log.read(3..5, usize::MAX).unwrap().len(), 2);
}

#[test]
fn lost_vote_is_detected() {
    let engine = populated();
    delete(&engine, Family::Meta, &vote_key());
    assert_eq!(reason(&engine), "0 votes are stored, but the watermark records 2");
    let engine = populated();
    assert!(engine.flip_bit(Family::Meta, &vote_key()));
    assert_eq!(reason(&engine), "vote row: checksum");
}

#[test]
fn emptied_database_is_detected() {
    let engine = populated();
    engine.wipe_rows();
    assert_eq!(reason(&engine), "there is a watermark but no row");
}

#[test]
fn new_replica_that_lost_its_rows_is_detected() {
    let engine = MemEngine::new();
    Node::mem(&engine).log();
    engine.wipe_rows();
    assert_eq!(reason(&engine), "there is a watermark but no row");
}

#[test]
fn rows_without_watermarks_are_detected() {
    let engine = populated();
    let foreign = Watermarks::in_memory(&MemEngine::new());
    let node = Node::start(engine, foreign);
    assert_eq!(amnesia(node.open(REPLICA)), "there are rows but no watermark");
}

#[test]
fn rows_and_watermarks_of_different_incarnations_are_detected() {
    let first = populated();
    let node = Node::start(first, Watermarks::in_memory(&populated()));
    assert_eq!(amnesia(node.open(REPLICA)), "the watermark belongs to another incarnation");
}

#[test]
fn lost_purge_point_of_an_installed_snapshot_is_detected() {
    let engine = MemEngine::new();
    let node = Node::mem(&engine);
    let log = node.log();
    log.append_wait(entries(0..3, 1)).unwrap();
    log.purge_wait((50, 2)).unwrap();
    node.writer.stop();
    let engine = engine.restart();
    delete(&engine, Family::Meta, &[&REPLICA.0.to_be_bytes()[..], &[4]].concat());
    assert_eq!(reason(&engine), "the log ends at nothing, but the watermark records 50");
}
