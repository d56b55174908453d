//! Tests of RocksDB files that were copied from a running node, emptied or shortened.

use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::time::Instant;

use at_rest::{KEYS_FILE, Keyring, MasterKeys};
use storage::{Batch, Durability, Family, NotCached, RocksEngine, RocksOptions, StateTable};

use crate::support::{DEADLINE, LogExt, Node, REPLICA, amnesia, entries, intact, rows_of};

pub fn db_files(dir: &Path, extension: &str) -> Vec<PathBuf> {
    let files = std::fs::read_dir(dir.join("db")).unwrap().map(|file| file.unwrap().path());
    files.filter(|path| path.extension().is_some_and(|found| found == extension)).collect()
}

pub fn wal_files(dir: &Path) -> Vec<PathBuf> {
    db_files(dir, "log")
}

fn populated() -> tempfile::TempDir {
    let dir = tempfile::tempdir().unwrap();
    let node = Node::rocks(dir.path());
    let log = node.log();
    log.vote_wait(b"vote").unwrap();
    for index in 0..50 {
        log.append_wait(entries(index..index + 1, 1)).unwrap();
    }
    node.writer.stop();
    dir
}

/// Copies the files of a running node, which is what a crash would leave.
pub fn crashed(from: &Path) -> tempfile::TempDir {
    let copied = tempfile::tempdir().unwrap();
    let to = copied.path();
    std::fs::create_dir_all(to.join("db")).unwrap();
    // Copy the marks first: the database may be newer than the marks, as in normal operation.
    std::fs::copy(from.join("watermarks"), to.join("watermarks")).unwrap();
    for file in std::fs::read_dir(from.join("db")).unwrap() {
        let file = file.unwrap();
        std::fs::copy(file.path(), to.join("db").join(file.file_name())).unwrap();
    }
    if let Some(keyring) = Keyring::of(from) {
        std::fs::copy(from.join(KEYS_FILE), to.join(KEYS_FILE)).unwrap();
        Keyring::unlock(to, &MasterKeys(vec![keyring.master()])).unwrap();
    }
    copied
}

#[test]
#[cfg(target_os = "linux")]
fn rocksdb_uses_our_checksum_functions() {
    let dir = populated();
    assert!(std::fs::read_to_string(dir.path().join("db/LOG")).unwrap().contains("by crc-fast"));
}

#[test]
pub fn closed_node_reopens() {
    let dir = populated();
    let log = Node::rocks(dir.path()).log();
    assert_eq!((log.all().len(), log.vote().as_deref()), (50, Some(&b"vote"[..])));
}

#[test]
pub fn killed_node_keeps_all_acknowledged_writes() {
    let dir = tempfile::tempdir().unwrap();
    let node = Node::rocks(dir.path());
    let log = node.log();
    log.append_wait(entries(0..30, 1)).unwrap();
    log.truncate_wait(Some(19)).unwrap();
    log.append_wait(entries(20..22, 2)).unwrap();
    log.vote_wait(b"vote").unwrap();
    let copied = crashed(dir.path());
    let found = Node::rocks(copied.path()).log();
    assert_eq!((found.all(), found.vote()), (log.all(), log.vote()));
}

#[test]
pub fn emptied_write_ahead_log_is_detected() {
    let dir = populated();
    for file in wal_files(dir.path()) {
        std::fs::File::options().write(true).open(file).unwrap().set_len(0).unwrap();
    }
    assert_eq!(amnesia(Node::rocks(dir.path()).open(REPLICA)), "there is a watermark but no row");
}

#[test]
pub fn deleted_write_ahead_log_is_detected() {
    let dir = populated();
    for file in wal_files(dir.path()) {
        std::fs::remove_file(file).unwrap();
    }
    amnesia(Node::rocks(dir.path()).open(REPLICA));
}

#[test]
pub fn shortened_write_ahead_log_is_detected() {
    let dir = populated();
    let longest = wal_files(dir.path()).into_iter().max_by_key(|file| file.metadata().unwrap().len()).unwrap();
    let len = longest.metadata().unwrap().len();
    std::fs::File::options().write(true).open(longest).unwrap().set_len(len * 3 / 4).unwrap();
    let reason = amnesia(Node::rocks(dir.path()).open(REPLICA));
    assert!(reason.starts_with("the log ends at ") && reason.ends_with(", but the watermark records 49"), "{reason}");
}

#[test]
fn deleted_watermark_file_is_detected() {
    let dir = populated();
    std::fs::remove_file(dir.path().join("watermarks")).unwrap();
    assert_eq!(amnesia(Node::rocks(dir.path()).open(REPLICA)), "there are rows but no watermark");
}

#[test]
pub fn buffered_state_is_lost_unless_flushed_and_the_log_is_not() {
    let dir = tempfile::tempdir().unwrap();
    let node = Node::rocks(dir.path());
    let log = node.log();
    log.append_wait(entries(0..3, 1)).unwrap();
    let (table, _) = node.table();
    table.checkpoint(vec![(b"flushed".to_vec(), Some(b"1".to_vec()))], b"one".to_vec()).unwrap();
    node.engine.flush_state().unwrap();
    table.checkpoint(vec![(b"buffered".to_vec(), Some(b"2".to_vec()))], b"two".to_vec()).unwrap();
    log.append_wait(entries(3..6, 1)).unwrap();
    let copied = crashed(dir.path());
    let copy = Node::rocks(copied.path());
    let (table, header) = StateTable::open(copy.engine.clone(), REPLICA).unwrap();
    assert_eq!((rows_of(&table, b"").len(), header), (1, Some(b"one".to_vec())));
    assert_eq!(intact(copy.open(REPLICA)).all().len(), 6);
}

pub fn wal_bytes(dir: &Path) -> u64 {
    wal_files(dir).iter().map(|file| file.metadata().unwrap().len()).sum()
}

#[test]
pub fn release_memory_flushes_many_rows_but_not_a_few() {
    let dir = tempfile::tempdir().unwrap();
    let node = Node::rocks(dir.path());
    let log = node.log();
    log.vote_wait(b"vote").unwrap();
    log.append_wait(entries(0..3, 1)).unwrap();
    let (table, _) = node.table();
    table.checkpoint(vec![(b"buffered".to_vec(), Some(b"1".to_vec()))], b"one".to_vec()).unwrap();
    let few = wal_bytes(dir.path());
    node.engine.release_memory().unwrap();
    assert!(few > 0 && wal_bytes(dir.path()) == few);

    log.append_wait(entries(3..20_000, 1)).unwrap();
    node.engine.release_memory().unwrap();
    // RocksDB deletes the old write-ahead log on a thread of its own.
    let deadline = Instant::now() + DEADLINE;
    while wal_files(dir.path()).len() > 1 {
        assert!(Instant::now() < deadline, "the old write-ahead log was not deleted");
        std::thread::yield_now();
    }
    assert_eq!(wal_bytes(dir.path()), 0);
    log.append_wait(entries(20_000..20_001, 1)).unwrap();
    let copied = crashed(dir.path());
    let copy = Node::rocks(copied.path());
    assert_eq!(copy.table().1, Some(b"one".to_vec()));
    let log = intact(copy.open(REPLICA));
    assert_eq!((log.all().len(), log.vote()), (20_001, Some("vote".into())));
}

#[test]
pub fn cached_read_returns_the_current_value_or_a_miss() {
    let dir = tempfile::tempdir().unwrap();
    let key = |number: u32| number.to_be_bytes().to_vec();
    let value = |number: u32| Some(number.to_string().repeat(100).into_bytes());
    let node = Node::rocks(dir.path());
    let (table, _) = node.table();
    let even = (0..1_000).step_by(2).map(|number| (key(number), value(number)));
    table.checkpoint(even.collect(), b"one".to_vec()).unwrap();
    assert_eq!((table.get_cached(&key(2)), table.get_cached(&key(3))), (Ok(value(2)), Ok(None)));
    node.engine.flush_state().unwrap();
    // A newer file deletes one row and changes another. The old values must not be returned, even when only the older
    // file's blocks are cached.
    assert_eq!(table.get(&key(0)).unwrap(), value(0));
    table.checkpoint(vec![(key(0), None), (key(2), value(7))], b"two".to_vec()).unwrap();
    node.engine.flush_state().unwrap();
    assert_eq!(table.get_cached(&key(0)), Err(NotCached));

    let mut misses = 0;
    for number in 0..1_000 {
        let cached = table.get_cached(&key(number));
        let stored = table.get(&key(number)).unwrap();
        match cached {
            Ok(found) => assert_eq!(found, stored, "row {number}"),
            Err(NotCached) => misses += 1,
        }
    }
    // There is one miss for each block.
    assert!((10..100).contains(&misses), "{misses}");
}

#[test]
fn a_view_outlives_its_engine_and_does_not_change() {
    let dir = tempfile::tempdir().unwrap();
    let engine = RocksEngine::open(dir.path(), RocksOptions::default()).unwrap();
    let put = |key: &[u8]| {
        let mut batch = Batch::new();
        batch.put(Family::State, key, b"v");
        engine.write(batch, Durability::Buffered).unwrap();
    };
    put(b"a");
    put(b"b");
    let view = engine.view();
    put(b"c");
    drop(engine);
    let mut seen = Vec::new();
    view.scan_back(Family::State, b"a", b"z", &mut |key, _| {
        seen.push(key.to_vec());
        ControlFlow::Continue(())
    })
    .unwrap();
    assert_eq!(seen, [b"b", b"a"]);
    assert_eq!(view.get(Family::State, b"c"), Ok(None));
    assert!(
        RocksEngine::open(dir.path(), RocksOptions::default()).is_err(),
        "the view keeps the database open and locked"
    );
    drop(view);
    assert!(RocksEngine::open(dir.path(), RocksOptions::default()).is_ok());
}

#[cfg(target_os = "linux")]
#[test]
fn compactions_have_a_lower_priority_and_flushes_do_not() {
    let dir = tempfile::tempdir().unwrap();
    let _engine = RocksEngine::open(dir.path(), RocksOptions::default()).unwrap();
    let nice_of = |name: &str| -> Vec<i32> {
        let threads = std::fs::read_dir("/proc/self/task").unwrap().flatten();
        let stats = threads.filter_map(|thread| std::fs::read_to_string(thread.path().join("stat")).ok());
        // Source: proc_pid_stat(5), field 19.
        let nice = |stat: String| stat.split_once(name)?.1.split_whitespace().nth(16)?.parse().ok();
        stats.filter_map(nice).collect()
    };
    let own = rustix::process::getpriority_process(None).unwrap();
    assert_eq!(nice_of("(rocksdb:high)"), [own]);
    assert_eq!(nice_of("(rocksdb:low)"), [(own + storage::BACKGROUND_NICE).min(19)]);
}

#[test]
fn recycled_record_type_does_not_hang_startup() {
    for kind in [5, 6, 7, 8, 11, 131] {
        let dir = populated();
        let file = wal_files(dir.path()).into_iter().max().unwrap();
        let mut bytes = std::fs::read(&file).unwrap();
        let tenth = (0..10).fold(0, |at, _| at + 7 + usize::from(u16::from_le_bytes([bytes[at + 4], bytes[at + 5]])));
        assert_eq!(std::mem::replace(&mut bytes[tenth + 6], kind), 1);
        std::fs::write(&file, bytes).unwrap();
        let refused = RocksEngine::open_read_only(&dir.path().join("db")).err().unwrap().to_string();
        assert!(refused.contains(".log at byte") && refused.contains("start the node once"), "{refused}");
        assert_eq!(Node::rocks(dir.path()).log().all().len(), 50, "type {kind}");
    }
}
