//! Tests of reading a stopped node's disk.

use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};

use storage::{SalvagedReplica, StoppedNode};

use crate::support::{LogExt, Node, REPLICA, entries};

/// A stopped node with a log of 20 entries, purged up to 4, and one state row if `state` is true.
fn stopped(state: bool) -> tempfile::TempDir {
    let dir = tempfile::tempdir().unwrap();
    let node = Node::rocks(dir.path());
    let log = node.log();
    log.vote_wait(b"vote").unwrap();
    log.save_committed(b"committed".to_vec().into());
    log.append_wait(entries(0..20, 1)).unwrap();
    if state {
        let (table, _) = node.table();
        table.checkpoint(vec![(b"key".to_vec(), Some(b"value".to_vec()))], b"header".to_vec()).unwrap();
        node.engine.flush_state().unwrap();
    }
    log.purge_wait((4, 1)).unwrap();
    node.writer.stop();
    dir
}

fn survey(dir: &Path) -> (StoppedNode, SalvagedReplica, Vec<u64>) {
    let disk = StoppedNode::open(dir).unwrap();
    assert_eq!(disk.replicas().unwrap(), [REPLICA]);
    let mut seen = Vec::new();
    let found = disk.survey(REPLICA, &mut |index, _, _| seen.push(index)).unwrap();
    (disk, found, seen)
}

fn image(dir: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let files = |dir: PathBuf| std::fs::read_dir(dir).unwrap().map(|file| file.unwrap().path());
    let all = files(dir.to_owned()).chain(files(dir.join("db"))).filter(|path| path.is_file());
    all.map(|path| (path.clone(), std::fs::read(path).unwrap())).collect()
}

#[test]
fn survey_reads_everything_and_changes_no_file() {
    let dir = stopped(true);
    let before = image(dir.path());
    let (disk, found, seen) = survey(dir.path());
    assert_eq!((found.purged, found.last, &found.damage), (Some((4, 1)), Some((19, 1)), &None));
    assert_eq!(seen, (5..20).collect::<Vec<_>>());
    assert_eq!((found.committed.as_deref(), found.header.as_deref()), (Some(&b"committed"[..]), Some(&b"header"[..])));
    let mut rows = Vec::new();
    disk.rows(&found, &mut |key, value| {
        rows.push((key.to_vec(), value.to_vec()));
        ControlFlow::Continue(())
    })
    .unwrap();
    assert_eq!(rows, [(b"key".to_vec(), b"value".to_vec())]);
    let mut read = Vec::new();
    let mut take = |entry| {
        read.push(entry);
        ControlFlow::Continue(())
    };
    disk.entries(&found, 10, &mut take).unwrap();
    assert_eq!(read, entries(10..20, 1));
    drop(disk);
    assert_eq!(image(dir.path()), before);
}

#[test]
fn truncated_log_is_reported_as_damaged() {
    // Without a state row nothing is flushed at the end, so the entries are only in the write-ahead log.
    let dir = stopped(false);
    for file in image(dir.path()).into_keys().filter(|path| path.extension().is_some_and(|end| end == "log")) {
        let len = file.metadata().unwrap().len();
        std::fs::File::options().write(true).open(&file).unwrap().set_len(len.saturating_sub(len / 3)).unwrap();
    }
    let (_, found, _) = survey(dir.path());
    let damage = found.damage.expect("the end of the log is gone");
    assert!(damage.contains("the watermark records"), "{damage}");
}

#[test]
fn replica_with_only_a_watermark_is_reported() {
    let dir = stopped(true);
    std::fs::remove_dir_all(dir.path().join("db")).unwrap();
    drop(storage::RocksEngine::open(&dir.path().join("db"), storage::RocksOptions::default()).unwrap());
    let (_, found, _) = survey(dir.path());
    assert_eq!((found.last, found.damage.as_deref()), (None, Some("there is a watermark but no row")));
}
