//! Tests of the log writer: order, merged writes, faults and stopping.

use std::sync::Arc;

use bytes::Bytes;
use parking_lot::Mutex;
use proto::ids::ReplicaId;
use storage::{LogEntry, MemEngine, StorageError, Watermarks, WriterOptions};

use crate::support::{LogExt, Node, REPLICA, entries, entry, intact, ticket};

#[test]
fn writes_of_a_replica_are_answered_in_order_and_share_syncs() {
    for (name, node, _dir) in crate::support::both() {
        let logs: Vec<_> = (1..=7).map(|number| intact(node.open(ReplicaId(number)))).collect();
        let order = Arc::new(Mutex::new(vec![Vec::new(); 7]));
        std::thread::scope(|scope| {
            for (number, log) in logs.iter().enumerate() {
                let order = order.clone();
                scope.spawn(move || {
                    for index in 0..300 {
                        let order = order.clone();
                        log.append(
                            entries(index..index + 1, 1),
                            Box::new(move |result| {
                                result.unwrap();
                                order.lock()[number].push(index);
                            }),
                        );
                    }
                    log.append_wait(entries(300..301, 1)).unwrap();
                });
            }
        });
        for answered in &*order.lock() {
            assert!(answered.iter().copied().eq(0..300), "{name}");
        }
        let fsyncs = node.writer.fsyncs();
        assert!(fsyncs < 7 * 301, "{name}: {fsyncs} syncs for {} appends", 7 * 301);
    }
}

#[test]
fn deferred_writer_wakes_for_votes_a_full_queue_and_stop() {
    let engine = MemEngine::new();
    let options = WriterOptions { queue_len_max: 4, ..WriterOptions::default() };
    let node = Node::with(engine.clone(), Watermarks::in_memory(&engine), options);
    let calls = Arc::new(Mutex::new(0));
    let counted = calls.clone();
    node.writer.defer_wakeups(Arc::new(move || *counted.lock() += 1));
    let log = node.log();
    let append = |index: u64| {
        let (done, ticket) = ticket();
        log.append(entries(index..index + 1, 1), done);
        ticket
    };
    let first = append(0);
    log.vote_wait(b"vote").unwrap();
    first.wait().unwrap();
    assert_eq!(*calls.lock(), 1, "only the append invokes the callback");
    let tickets: Vec<_> = (1..50).map(append).collect();
    node.writer.stop();
    assert!(tickets.into_iter().all(|ticket| ticket.wait().is_ok()));
}

#[test]
fn concurrent_appends_reach_the_disk_in_index_order() {
    let engine = MemEngine::new();
    let node = Node::mem(&engine);
    let log = node.log();
    std::thread::scope(|scope| {
        for _ in 0..4 {
            scope.spawn(|| {
                let mut appended = 0;
                while appended < 100 {
                    let next = log.state().last.map_or(0, |(index, _)| index + 1);
                    // Another thread may have been faster. Then the append is refused, and the next index is tried.
                    appended += u64::from(log.append_wait(vec![entry(next, 1)]).is_ok());
                }
            });
        }
    });
    assert_eq!(Node::mem(&engine.restart()).log().all().len(), 400);
}

#[test]
fn failed_sync_is_reported_once_and_stops_all_writes() {
    let engine = MemEngine::new();
    let node = Node::mem(&engine);
    let log = node.log();
    log.append_wait(entries(0..3, 1)).unwrap();
    // Restart with a long watermark interval, or a background write of the marks could hit the injected fault.
    node.writer.stop();
    let node = Node::with(
        engine.clone(),
        Watermarks::in_memory(&engine),
        WriterOptions { watermark_interval: std::time::Duration::from_secs(600), ..WriterOptions::default() },
    );
    let log = node.log();
    engine.fail_next_sync();
    let tickets: Vec<_> = (3..40)
        .map(|index| {
            let (done, ticket) = ticket();
            log.append(entries(index..index + 1, 1), done);
            ticket
        })
        .collect();
    for ticket in tickets {
        assert!(ticket.wait().is_err());
    }
    assert!(matches!(log.vote_wait(b"vote"), Err(StorageError::Poisoned { .. })));
    assert!(matches!(log.truncate_wait(Some(0)), Err(StorageError::Poisoned { .. })));
    let fatals = node.fatals.lock().clone();
    assert!(matches!(fatals[..], [StorageError::Io { what: "sync", .. }]), "{fatals:?}");
    assert_eq!(node.writer.fatal(), fatals.first().cloned());
    let log = Node::mem(&engine.restart()).log();
    assert_eq!((log.all().len(), log.vote()), (3, None));
}

#[test]
fn a_full_disk_is_fatal_and_keeps_what_was_acknowledged() {
    let engine = MemEngine::new();
    let node = Node::mem(&engine);
    let log = node.log();
    log.append_wait(entries(0..3, 1)).unwrap();
    engine.set_capacity(1000);
    let large = LogEntry { index: 3, term: 1, body: Bytes::from(vec![0; 2000]) };
    assert!(matches!(log.append_wait(vec![large]), Err(StorageError::NoSpace { .. })));
    assert!(log.append_wait(vec![entry(4, 1)]).is_err(), "nothing is retried even when it would fit");
    assert_eq!(node.fatals.lock().len(), 1);
    assert_eq!(Node::mem(&engine.restart()).log().all().len(), 3);
}

#[test]
fn a_failed_watermark_is_fatal_before_its_vote_is_answered() {
    for syncs in 0..4 {
        let engine = MemEngine::new();
        let node = Node::mem(&engine);
        let log = node.log();
        engine.power_off_after(syncs);
        let answers = [log.vote_wait(b"one"), log.vote_wait(b"two")];
        assert_eq!(node.fatals.lock().len(), usize::from(answers.iter().any(Result::is_err)), "{syncs}");
        node.writer.stop();
        let engine = engine.restart();
        let votes = answers.iter().filter(|answer| answer.is_ok()).count();
        assert_eq!(votes, usize::try_from(syncs).unwrap() / 2, "a vote takes two syncs");
        if votes == 0 {
            continue;
        }
        engine.wipe_rows();
        assert!(matches!(Node::mem(&engine).open(REPLICA), storage::Opened::Amnesia { .. }));
    }
}

#[test]
fn stopped_writer_completes_every_request() {
    let node = Node::mem(&MemEngine::new());
    let log = node.log();
    let (done, earlier) = ticket();
    log.append(entries(0..3, 1), done);
    node.writer.stop();
    assert_eq!(earlier.wait(), Ok(()));
    assert_eq!(log.append_wait(entries(3..4, 1)), Err(StorageError::Stopped));
    assert!(node.fatals.lock().is_empty());
}

#[test]
fn watermarks_follow_the_last_append_without_another_write() {
    let engine = MemEngine::new();
    let node = Node::mem(&engine);
    node.log().append_wait(entries(0..3, 1)).unwrap();
    // Three syncs are for the incarnation row, its mark and the append. The fourth is the background write of the mark.
    let deadline = std::time::Instant::now() + crate::support::DEADLINE;
    while engine.syncs() < 4 {
        assert!(std::time::Instant::now() < deadline);
        std::thread::yield_now();
    }
    let engine = engine.restart();
    let mut batch = storage::Batch::new();
    batch.delete(storage::Family::Log, &[&REPLICA.0.to_be_bytes()[..], &2u64.to_be_bytes()].concat());
    storage::Engine::write(&*engine, batch, storage::Durability::Synced).unwrap();
    let reason = crate::support::amnesia(Node::mem(&engine).open(REPLICA));
    assert_eq!(reason, "the log ends at 1, but the watermark records 2");
}

#[test]
fn fatal_error_prints_one_line_and_exits_with_code_75() {
    const CHILD: &str = "EVERDESK_STORAGE_TEST_CHILD";
    extern "C" fn crash_like_rocksdb() {
        std::process::abort();
    }
    if std::env::var_os(CHILD).is_some() {
        // SAFETY: the handler lives as long as the process.
        #[expect(unsafe_code, reason = "the standard library cannot register an exit handler")]
        let status = unsafe { libc::atexit(crash_like_rocksdb) };
        assert_eq!(status, 0);
        storage::exit_on_fatal(&StorageError::NoSpace { cause: "test".to_owned() });
    }
    let name = "writer::fatal_error_prints_one_line_and_exits_with_code_75";
    let child = std::process::Command::new(std::env::current_exe().unwrap())
        .args(["--exact", name, "--nocapture"])
        .env(CHILD, "1")
        .output()
        .unwrap();
    let stderr = String::from_utf8(child.stderr).unwrap();
    assert_eq!(child.status.code(), Some(75));
    assert!(stderr.trim_end().ends_with("no space left: test") && stderr.lines().count() == 1, "{stderr}");
}
