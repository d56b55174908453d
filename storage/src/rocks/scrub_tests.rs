//! Tests of scrubs on RocksDB. Compression is off, so that the files can be searched.

use std::cell::Cell;
use std::sync::Arc;
use std::time::{Duration, Instant};

use proto::ids::ReplicaId;
use rocksdb::DB;

use super::*;
use crate::batch::Batch;
use crate::engine::{Durability, View};
use crate::keys::{log_key, state_prefix};
use crate::rocks_options::{RocksOptions, db_options};
use crate::scrub::{Erasure, Scrub, ScrubMark};
use crate::state_table::StateTable;

const REPLICA: ReplicaId = ReplicaId(7);

fn open(dir: &tempfile::TempDir) -> Arc<RocksEngine> {
    let options = db_options(dir.path(), &RocksOptions::default());
    let db = DB::open_cf(&options, dir.path(), Family::ALL.map(name)).unwrap();
    let engine = RocksEngine::new(db, RocksOptions::default());
    for family in Family::ALL {
        let options = [("compression", "kNoCompression".into()), ("target_file_size_base", "131072".into())];
        engine.set_options(family, &options).unwrap();
    }
    Arc::new(engine)
}

fn is_on_disk(engine: &RocksEngine, text: &str) -> bool {
    std::fs::read_dir(engine.db.path()).unwrap().any(|entry| {
        let bytes = std::fs::read(entry.unwrap().path()).unwrap_or_default();
        bytes.windows(text.len()).any(|window| window == text.as_bytes())
    })
}

/// RocksDB deletes replaced files in the background.
fn wait_until_gone(engine: &RocksEngine, text: &str) {
    let deadline = Instant::now() + Duration::from_secs(30);
    while is_on_disk(engine, text) {
        assert!(Instant::now() < deadline, "{text} is still in a file");
        std::thread::park_timeout(Duration::from_millis(10));
    }
}

fn put(engine: &RocksEngine, family: Family, key: &[u8], value: &str) {
    let mut batch = Batch::new();
    batch.put(family, key, value.as_bytes());
    engine.write(batch, Durability::Logged).unwrap();
}

fn delete(engine: &RocksEngine, family: Family, key: &[u8]) {
    let mut batch = Batch::new();
    batch.delete_range(family, key, &prefix_end(key));
    engine.write(batch, Durability::Logged).unwrap();
}

fn begin(engine: &RocksEngine) -> Option<Scrub> {
    Scrub::begin(engine, ScrubMark::list(engine).unwrap()).unwrap()
}

#[test]
fn scrub_removes_old_values_from_every_kind_of_file() {
    for place in ["write-ahead log", "flushed table", "last level", "last level under a view", "blob file"] {
        for (family, whole_bytes_max) in [(Family::Log, 0), (Family::State, 0), (Family::State, WHOLE_BYTES_MAX)] {
            let dir = tempfile::tempdir().unwrap();
            let engine = open(&dir);
            engine.set_options(family, &[("enable_blob_files", (place == "blob file").to_string())]).unwrap();
            for (key, value) in [(b"a", "kept-text"), (b"b", "erased-text"), (b"c", "kept-text")] {
                put(&engine, family, key, value);
            }
            match place {
                "write-ahead log" => {}
                "last level" => engine.compact(family, None, BottommostLevelCompaction::Force),
                _ => engine.flush_all().unwrap(),
            }
            let view = (place == "last level under a view").then(|| engine.view());
            delete(&engine, family, b"b");
            if view.is_some() {
                engine.compact(family, None, BottommostLevelCompaction::Force);
            }
            assert!(is_on_disk(&engine, "erased-text"), "{place}");
            drop(view);
            engine.scrub_files(&[b"b".to_vec()], whole_bytes_max, &|_| Ok(())).unwrap();
            wait_until_gone(&engine, "erased-text");
            assert_eq!(engine.get(family, b"c").unwrap().as_deref(), Some(&b"kept-text"[..]), "{place}");
        }
    }
}

#[test]
fn a_thousand_erasures_rewrite_each_file_at_most_twice() {
    for whole_bytes_max in [0, WHOLE_BYTES_MAX] {
        let dir = tempfile::tempdir().unwrap();
        let engine = open(&dir);
        let key = |row: u32| row.to_be_bytes().to_vec();
        for row in 0..20_000 {
            let text = if row % 20 == 0 { "erased-text" } else { "kept-text--" };
            put(&engine, Family::State, &key(row), &text.repeat(20));
        }
        engine.compact(Family::State, None, BottommostLevelCompaction::Force);
        // Files are numbered consecutively.
        let number = |file: &LiveFile| file.name.trim_matches(|c: char| !c.is_ascii_digit()).parse::<usize>().unwrap();
        let newest = || engine.state_files().unwrap().iter().map(number).max().unwrap();
        let (files, newest_before) = (engine.state_files().unwrap().len(), newest());
        let erased: Vec<Vec<u8>> = (0..20_000).step_by(20).map(key).collect();
        erased.iter().for_each(|key| engine.db.delete_cf(engine.handle(Family::State), key).unwrap());
        engine.scrub_files(&erased, whole_bytes_max, &|_| Ok(())).unwrap();
        wait_until_gone(&engine, "erased-text");
        let written = newest() - newest_before;
        assert!(files >= 10 && written <= 2 * files, "{written} files were written to scrub {files}");
    }
}

#[test]
fn a_mark_survives_a_restart_and_waits_for_the_log_and_for_views() {
    let dir = tempfile::tempdir().unwrap();
    let engine = open(&dir);
    let (table, _) = StateTable::open(engine.clone(), REPLICA).unwrap();
    put(&engine, Family::Log, &log_key(REPLICA, 4), "erased-text");
    table.checkpoint(vec![(b"k".to_vec(), Some(b"erased-text".to_vec()))], Vec::new()).unwrap();
    engine.flush_all().unwrap();
    let erasure = Erasure { at_ms: 9, log_end: 5, can_wait: true };
    table.checkpoint_erasing(vec![(b"k".to_vec(), None)], Vec::new(), &[(erasure, vec![b"k".to_vec()])]).unwrap();
    engine.flush_state().unwrap();
    drop((table, engine));

    let engine = open(&dir);
    let marks = ScrubMark::list(&*engine).unwrap();
    assert_eq!(marks.iter().map(|mark| (mark.replica, mark.erasure)).collect::<Vec<_>>(), [(REPLICA, erasure)]);
    assert!(begin(&engine).is_none(), "the log still has the entry");
    let old_view = engine.view();
    delete(&engine, Family::Log, &log_key(REPLICA, 4));
    let (scrub, _new_view) = (begin(&engine).unwrap(), engine.view());
    assert!(scrub.is_blocked(&*engine));
    drop(old_view);
    assert!(!scrub.is_blocked(&*engine));
    scrub.run(&*engine, &|_| Ok(())).unwrap();
    wait_until_gone(&engine, "erased-text");
    assert!(ScrubMark::list(&*engine).unwrap().is_empty());
}

#[test]
fn rows_that_were_erased_without_a_mark_are_scrubbed_once() {
    let dir = tempfile::tempdir().unwrap();
    let engine = open(&dir);
    let (table, _) = StateTable::open(engine.clone(), REPLICA).unwrap();
    table.checkpoint(vec![(b"k".to_vec(), Some(b"erased-text".to_vec()))], Vec::new()).unwrap();
    engine.flush_all().unwrap();
    table.checkpoint(vec![(b"k".to_vec(), None)], Vec::new()).unwrap();
    let replicas = [(REPLICA, Erasure::default())];
    ScrubMark::add_initial(&*engine, &replicas).unwrap();
    begin(&engine).unwrap().run(&*engine, &|_| Ok(())).unwrap();
    wait_until_gone(&engine, "erased-text");
    ScrubMark::add_initial(&*engine, &replicas).unwrap();
    assert!(ScrubMark::list(&*engine).unwrap().is_empty());
}

#[test]
fn replaced_and_removed_replicas_are_scrubbed() {
    for is_removed in [false, true] {
        let dir = tempfile::tempdir().unwrap();
        let engine = open(&dir);
        let (table, _) = StateTable::open(engine.clone(), REPLICA).unwrap();
        table.checkpoint(vec![(b"k".to_vec(), Some(b"erased-text".to_vec()))], Vec::new()).unwrap();
        engine.flush_all().unwrap();
        match is_removed {
            true => StateTable::destroy(&*engine, REPLICA).unwrap(),
            false => table.install().unwrap().finish(Vec::new()).unwrap(),
        }
        assert!(is_on_disk(&engine, "erased-text"));
        begin(&engine).unwrap().run(&*engine, &|_| Ok(())).unwrap();
        wait_until_gone(&engine, "erased-text");
    }
}

#[test]
fn a_rollback_repeats_the_initial_scrub_but_a_restart_does_not() {
    let dir = tempfile::tempdir().unwrap();
    let engine = open(&dir);
    let restart_and_scrub = || {
        StateTable::open(engine.clone(), REPLICA).unwrap();
        ScrubMark::add_initial(&*engine, &[(REPLICA, Erasure::default())]).unwrap();
        begin(&engine).is_some_and(|scrub| scrub.run(&*engine, &|_| Ok(())).unwrap())
    };
    let (table, _) = StateTable::open(engine.clone(), REPLICA).unwrap();
    table.install().unwrap().finish(b"first".to_vec()).unwrap();
    assert!(restart_and_scrub());
    assert!(!restart_and_scrub());
    table.checkpoint(Vec::new(), b"second".to_vec()).unwrap();
    assert!(!restart_and_scrub());
    put(&engine, Family::State, &state_prefix(REPLICA, table.generation()), "header of an earlier release");
    assert!(restart_and_scrub());
}

#[test]
fn a_scrub_without_space_rewrites_nothing_and_keeps_its_marks() {
    let dir = tempfile::tempdir().unwrap();
    let engine = open(&dir);
    let (table, _) = StateTable::open(engine.clone(), REPLICA).unwrap();
    table.checkpoint(vec![(b"k".to_vec(), Some(b"erased-text".to_vec()))], Vec::new()).unwrap();
    engine.flush_all().unwrap();
    StateTable::destroy(&*engine, REPLICA).unwrap();
    let full = StorageError::NoSpace { cause: String::new() };
    let before_step = |bytes: u64| if bytes > 0 { Err(full.clone()) } else { Ok(()) };
    assert_eq!(begin(&engine).unwrap().run(&*engine, &before_step), Err(full.clone()));
    assert!(is_on_disk(&engine, "erased-text"));
    assert_eq!(begin(&engine).unwrap().run(&*engine, &|_| Ok(())), Ok(true));
    wait_until_gone(&engine, "erased-text");
}

#[test]
fn blob_files_are_emptied_in_steps_and_not_again_at_once() {
    let dir = tempfile::tempdir().unwrap();
    let engine = open(&dir);
    let write_blobs = || {
        engine.set_options(Family::State, &[("enable_blob_files", "true".into())]).unwrap();
        for row in 0..40_000_u32 {
            put(&engine, Family::State, &row.to_be_bytes(), if row == 7 { "erased-text" } else { "kept-text" });
        }
        engine.compact(Family::State, None, BottommostLevelCompaction::Force);
    };
    write_blobs();
    let (erased, files) = ([7_u32.to_be_bytes().to_vec()], engine.state_files().unwrap().len());
    delete(&engine, Family::State, &erased[0]);
    let steps = Cell::new(0_usize);
    let count = |_: u64| -> Result<(), StorageError> {
        steps.set(steps.get() + 1);
        Ok(())
    };
    assert_eq!(engine.scrub_files(&erased, 0, &count), Ok(true));
    wait_until_gone(&engine, "erased-text");
    assert!(files > 1 && steps.get() > files, "{} steps for {files} files", steps.get());
    assert!(engine.blob_rest_until.lock().replace(Instant::now() + Duration::from_secs(3_600)).is_some());
    assert_eq!(engine.scrub_files(&erased, 0, &count), Ok(true), "there are no blob files");
    write_blobs();
    assert_eq!(engine.scrub_files(&erased, 0, &count), Ok(false));
}
