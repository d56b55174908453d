//! Tests of scrubs on RocksDB. Compression is off, so that the files can be searched.

use std::cell::RefCell;
use std::sync::Arc;

use rocksdb::{DB, WaitForCompactOptions};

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
        let newest = || engine.files(Family::State).unwrap().iter().map(number).max().unwrap();
        let (files, newest_before) = (engine.files(Family::State).unwrap().len(), newest());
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
        begin(&engine).is_some_and(|scrub| scrub.run(&*engine, &|_| Ok(())) == Ok(()))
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
    assert_eq!(begin(&engine).unwrap().run(&*engine, &|_| Ok(())), Ok(()));
    wait_until_gone(&engine, "erased-text");
}

const ROWS: u32 = 30_000;

/// The key of a row in [`large`]. Each of its ten replicas has a tenth of the rows.
fn row_key(row: u32) -> Vec<u8> {
    [(row / (ROWS / 10)).to_be_bytes(), row.to_be_bytes()].concat()
}

/// A database like one of many gigabytes: the family has about 50 tables, and flushed rows pass through several levels.
fn large(dir: &tempfile::TempDir, family: Family) -> Arc<RocksEngine> {
    let engine = open(dir);
    let options = [("max_bytes_for_level_base", "131072".into()), ("max_compaction_bytes", "524288".into())];
    engine.set_options(family, &options).unwrap();
    let mut batch = Batch::new();
    for row in 0..ROWS {
        let text = if row == 7 { "erased-text" } else { "kept-text--" };
        batch.put(family, &row_key(row), text.repeat(20).as_bytes());
    }
    engine.write(batch, Durability::Logged).unwrap();
    engine.compact(family, None, BottommostLevelCompaction::Force);
    engine.db.wait_for_compact(&WaitForCompactOptions::default()).unwrap();
    engine
}

fn tables(engine: &RocksEngine, family: Family) -> BTreeSet<String> {
    engine.files(family).unwrap().into_iter().map(|file| file.name).collect()
}

#[test]
fn a_scrub_rewrites_only_the_tables_near_the_erased_rows() {
    for (family, has_blobs) in [(Family::State, false), (Family::State, true), (Family::Log, false)] {
        let dir = tempfile::tempdir().unwrap();
        let engine = large(&dir, family);
        let before = tables(&engine, family);
        // A peak writes to all replicas, so one table and one blob file span the whole database.
        engine.set_options(family, &[("enable_blob_files", has_blobs.to_string())]).unwrap();
        for row in (7..ROWS).step_by(1_000) {
            put(&engine, family, &row_key(row), if row == 7 { "erased-text" } else { "newer-text" });
        }
        engine.flush_all().unwrap();
        assert_eq!(engine.blob_files(family).count > 0, has_blobs);
        delete(&engine, family, &row_key(7));
        engine.scrub_files(&[row_key(7)], 1 << 20, &|_| Ok(())).unwrap();
        wait_until_gone(&engine, "erased-text");
        let rewritten = before.difference(&tables(&engine, family)).count();
        assert!(before.len() >= 40 && rewritten <= before.len() / 3, "{family:?}: {rewritten} of {}", before.len());
        assert_eq!(engine.get(family, &row_key(20_007)).unwrap().as_deref(), Some(&b"newer-text"[..]));
    }
}

#[test]
fn the_estimate_counts_each_affected_table_once() {
    let dir = tempfile::tempdir().unwrap();
    let engine = large(&dir, Family::State);
    let all = engine.family_bytes(Family::State);
    let one = engine.affected_bytes(&[row_key(7)], 0).unwrap();
    assert!(one > 0 && one <= all / 3, "{one} of {all}");
    let scattered: Vec<Vec<u8>> = (0..ROWS).map(row_key).collect();
    assert_eq!(engine.affected_bytes(&scattered, 0), Ok(all));
    assert_eq!(engine.affected_bytes(&[row_key(ROWS)], 0), Ok(0));
    assert_eq!(engine.scrub_bytes(&[row_key(7)]), Ok(all), "a small family is compacted as a whole");
}

#[test]
fn hurry_adds_threads_and_fast_compression_until_it_ends() {
    let dir = tempfile::tempdir().unwrap();
    let engine = open(&dir);
    // RocksDB records each change of its options in a new file with a higher number.
    let has_option = |option: &str| {
        let paths = std::fs::read_dir(dir.path()).unwrap().map(|entry| entry.unwrap().path());
        let newest = paths.filter(|path| path.file_name().unwrap().to_string_lossy().starts_with("OPTIONS-")).max();
        std::fs::read_to_string(newest.unwrap()).unwrap().contains(option)
    };
    let (has_dictionary, has_one_thread) =
        (|| has_option("max_dict_bytes=16384"), || has_option("max_subcompactions=1\n"));
    let write_for_a_second = |bytes: usize| {
        engine.load.count(bytes);
        engine.adapt_to_load(Duration::from_secs(1)).unwrap();
    };
    engine.hurry_compactions(true).unwrap();
    write_for_a_second(1 << 30);
    write_for_a_second(0);
    assert!(!has_dictionary() && !has_one_thread());
    engine.hurry_compactions(false).unwrap();
    assert!(has_dictionary() && has_one_thread());
    write_for_a_second(1 << 30);
    assert!(!has_dictionary());
}

#[test]
fn a_scrub_of_all_replicas_frees_tables_step_by_step_and_lets_writes_in() {
    let dir = tempfile::tempdir().unwrap();
    let engine = large(&dir, Family::State);
    let (before, bytes) = (tables(&engine, Family::State), engine.family_bytes(Family::State));
    let remaining = RefCell::new(Vec::new());
    let before_step = |_: u64| -> Result<(), StorageError> {
        remaining.borrow_mut().push(before.intersection(&tables(&engine, Family::State)).count());
        assert!(engine.family_bytes(Family::State) < bytes + bytes / 10 && engine.write_pressure() <= 0.0);
        put(&engine, Family::Log, &log_key(REPLICA, 1), "message");
        put(&engine, Family::State, &row_key(ROWS), "checkpoint");
        Ok(())
    };
    let replicas: Vec<Vec<u8>> = (0..10_u32).map(|replica| replica.to_be_bytes().to_vec()).collect();
    engine.scrub_files(&replicas, 1 << 18, &before_step).unwrap();
    before_step(0).unwrap();
    let remaining = remaining.take();
    assert_eq!((remaining.first(), remaining.last()), (Some(&before.len()), Some(&0)));
    assert!(remaining.windows(2).all(|pair| pair[0] - pair[1] <= before.len() / 5), "{remaining:?}");
}

#[test]
fn blob_files_are_emptied_only_with_space_for_a_copy() {
    let dir = tempfile::tempdir().unwrap();
    let engine = open(&dir);
    engine.set_options(Family::State, &[("enable_blob_files", "true".into())]).unwrap();
    put(&engine, Family::State, b"a", &"kept-text".repeat(10_000));
    put(&engine, Family::State, b"b", "erased-text");
    engine.flush_all().unwrap();
    delete(&engine, Family::State, b"b");
    let full = StorageError::NoSpace { cause: String::new() };
    let scrub = |free_bytes: u64| {
        let before_step = |bytes: u64| if bytes > free_bytes { Err(full.clone()) } else { Ok(()) };
        engine.scrub(&[b"b".to_vec()], &before_step)
    };
    assert_eq!(scrub(150_000), Err(full.clone()));
    assert!(is_on_disk(&engine, "erased-text"));
    assert_eq!(scrub(300_000), Ok(()));
    wait_until_gone(&engine, "erased-text");
}
