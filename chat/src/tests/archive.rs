//! Tests of archived events. The objects are kept in memory.

use super::attachments::{send, upload_small};
use super::world::*;
use crate::limits::{ARCHIVE_EVENTS_MAX, WINDOW_EVENTS};
use crate::{
    ApplyError, Archived, HistoryRange, ObjectScan, Rejection, Reply, WithObjects, archived_range, is_worth_archiving,
};
use proto::ids::{AgentId, AttachmentId};
use proto::log::command::{Command, Event, EventBody, Party};
use proto::model::action::Act;
use proto::model::archive::{ArchiveChange, ArchivedObject, ArchivedRange, FileObject};
use std::collections::BTreeMap;
use std::sync::Arc;

const ADA: Party = Party::Agent(AgentId(4));
const FAR_FUTURE_MS: u64 = u64::MAX / 2;

type Objects = BTreeMap<String, Archived>;

/// A closed conversation with this many messages.
fn with_conversation(messages: u64) -> World {
    let mut world = World::single_shard();
    for command in [open(1), login(4), presence(4, true)] {
        world.apply(command);
    }
    for n in 1..=messages {
        world.apply(say(1, Party::Visitor, n, &format!("message {n}")));
        if n % 40 == 0 {
            world.checkpoint();
        }
    }
    world.deliver_all();
    world.apply(close(1, ADA));
    world.deliver_all();
    world
}

fn change(change: ArchiveChange) -> Command {
    Command::Archive { session: session(1), change: Box::new(change) }
}

fn begin(names: &[&str]) -> Command {
    change(ArchiveChange::Begin { objects: names.iter().map(|name| (*name).to_owned()).collect() })
}

fn range_in_object(name: &str, events: &[Arc<Event>]) -> ArchivedRange {
    let object = ArchivedObject { name: name.to_owned(), sha256: [3; 32], bytes: 10, plain_bytes: 20 };
    ArchivedRange { object: Some(object), ..archived_range(events).unwrap() }
}

/// Archives everything that can be moved, in objects of `size` events.
fn archive(world: &mut World, objects: &mut Objects, size: usize) -> Reply {
    let archivable =
        world.shard.movable(&world.rows, session(1), FAR_FUTURE_MS, 10_000).unwrap().expect("something can be moved");
    let mut events = Vec::new();
    // Each page has only a few events.
    for step in 0.. {
        let seq = events.last().map_or(archivable.after, |event: &Arc<Event>| event.seq);
        if seq == archivable.upto {
            break;
        }
        let page = world.shard.archivable_page(
            &world.rows,
            session(1),
            archivable,
            seq,
            if step % 2 == 0 { 1 } else { 5_000 },
        );
        events.extend(page.unwrap().expect("the session is unchanged").0);
    }
    assert!(is_worth_archiving(&events));
    let ranges: Vec<ArchivedRange> =
        events.chunks(size).map(|part| range_in_object(&format!("o{}", part[0].seq), part)).collect();
    let names: Vec<String> = ranges.iter().map(|range| range.object.clone().unwrap().name).collect();
    assert_eq!(world.reply(change(ArchiveChange::Begin { objects: names.clone() })), Reply::Done);
    objects.extend(names.into_iter().zip(events.chunks(size).map(|part| Archived::Events(Arc::new(part.to_vec())))));
    world.reply(change(ArchiveChange::Moved { ranges }))
}

fn page(world: &World, objects: &Objects, range: HistoryRange, limit: usize) -> Result<Vec<Arc<Event>>, ApplyError> {
    let rows = WithObjects::new(&world.rows.map, objects);
    Ok(world.shard.history(&rows, session(1), range, limit, usize::MAX)?.unwrap().events)
}

fn all(world: &World, objects: &Objects) -> Vec<Arc<Event>> {
    page(world, objects, HistoryRange::After(0), usize::MAX).unwrap()
}

/// Returns the names of the orphan objects, and whether each must be deleted.
fn orphans(world: &World) -> Vec<(String, bool)> {
    let found = world.shard.orphan_objects(&world.rows, 100).unwrap();
    found.into_iter().map(|object| (object.name, object.is_dropped)).collect()
}

fn dropped(names: &[&str]) -> Vec<(String, bool)> {
    names.iter().map(|name| ((*name).to_owned(), true)).collect()
}

fn sorted(mut names: Vec<(String, bool)>) -> Vec<(String, bool)> {
    names.sort();
    names
}

#[test]
fn archived_events_read_the_same_and_leave_no_block_rows() {
    let mut world = with_conversation(200);
    let mut objects = Objects::new();
    let before = all(&world, &objects);
    assert!(before.len() > 3 * WINDOW_EVENTS);
    assert_eq!(archive(&mut world, &mut objects, 64), Reply::Done);
    let check = |world: &World| {
        assert_eq!(all(world, &objects), before);
        for limit in [1, 7, 64, 65, 300] {
            for at in (0..=before.len() as u64 + 2).step_by(9) {
                let after: Vec<_> = before.iter().filter(|event| event.seq > at).take(limit).cloned().collect();
                assert_eq!(page(world, &objects, HistoryRange::After(at), limit).unwrap(), after);
                let older: Vec<_> = before.iter().filter(|event| event.seq < at).cloned().collect();
                let newest = older[older.len().saturating_sub(limit)..].to_vec();
                assert_eq!(page(world, &objects, HistoryRange::Before(at), limit).unwrap(), newest);
            }
        }
        let missing = page(world, &Objects::new(), HistoryRange::Latest, 5);
        assert!(matches!(missing, Err(ApplyError::Archived(object)) if object.name == "o193"));
    };
    check(&world);
    world.checkpoint_and_evict();
    assert_eq!(world.rows.count(b'E'), 0);
    assert_eq!(orphans(&world), []);
    check(&world);
}

#[test]
fn session_continues_after_archiving_without_loading_objects() {
    let mut world = with_conversation(100);
    let mut objects = Objects::new();
    let before = all(&world, &objects);
    archive(&mut world, &mut objects, 64);
    world.checkpoint_and_evict();
    let answer = Command::Send {
        session: session(1),
        from: Party::Visitor,
        device: "d".into(),
        n: 101,
        cid: "c101".into(),
        text: "again".into(),
        reply_to: Some(3),
        attachments: Vec::new(),
    };
    assert!(matches!(world.reply(answer), Reply::Sent { dup: false, .. }));
    assert!(
        matches!(world.reply(say(1, Party::Visitor, 7, "message 7")), Reply::Sent { seq, dup: true, .. } if seq < 20)
    );
    world.deliver_all();
    let act = |act| Command::Act {
        session: session(1),
        site: None,
        from: Party::Visitor,
        device: "d".into(),
        n: 0,
        cid: format!("{act:?}").into(),
        act,
    };
    for late in [Act::Edit { seq: 3, text: "other".into() }, Act::Recall { seq: 3 }] {
        assert_eq!(world.reply(act(late)), Reply::Rejected(Rejection::TooLate));
    }
    assert!(matches!(world.reply(act(Act::React { seq: 3, emoji: "👍".into(), on: true })), Reply::Sent { .. }));
    let not_a_message = Act::React { seq: before.len() as u64, emoji: "👍".into(), on: true };
    assert_eq!(
        world.reply(act(not_a_message)),
        Reply::Rejected(Rejection::TargetInvalid),
        "the last event is the close, not a message"
    );
    // A late retry of an old close does not end the new conversation.
    let seen = before.len() as u64 - 1;
    let late = Command::CloseIfUnchanged { session: session(1), by: ADA, seen, reason: String::new() };
    assert_eq!(world.reply(late), Reply::Closed { seq: None });
    world.checkpoint();
    let now = all(&world, &objects);
    assert_eq!(now[..before.len()], before);
    assert!(now.len() > before.len());
    let ahead = HistoryRange::After(before.len() as u64);
    assert_eq!(page(&world, &Objects::new(), ahead, 100).unwrap(), now[before.len()..], "new events need no object");
    // After the new conversation is closed, it can be archived too.
    world.apply(close(1, ADA));
    world.deliver_all();
    let now = all(&world, &objects);
    assert_eq!(archive(&mut world, &mut objects, 64), Reply::Done);
    world.checkpoint_and_evict();
    assert_eq!(all(&world, &objects), now);
}

#[test]
fn move_is_rejected_if_the_session_changed_or_the_object_is_dropped() {
    let mut world = with_conversation(10);
    let events = all(&world, &Objects::new());
    let moved = |ranges: &[ArchivedRange]| change(ArchiveChange::Moved { ranges: ranges.to_vec() });
    let range = range_in_object("a", &events);
    assert_eq!(
        world.reply(moved(std::slice::from_ref(&range))),
        Reply::Rejected(Rejection::Changed),
        "the object was not announced"
    );
    assert_eq!(world.reply(begin(&["a"])), Reply::Done);
    assert_eq!(orphans(&world), [("a".to_owned(), false)]);
    for wrong in [
        vec![range_in_object("a", &events[1..])],
        vec![range_in_object("a", &events[..5])],
        vec![ArchivedRange { marks: vec![1], ..range.clone() }],
        vec![ArchivedRange { object: None, ..range.clone() }],
        vec![],
    ] {
        assert_eq!(world.reply(moved(&wrong)), Reply::Rejected(Rejection::Changed));
    }
    let archivable = world.shard.movable(&world.rows, session(1), FAR_FUTURE_MS, 10_000).unwrap().unwrap();
    assert!(world.shard.archivable_page(&world.rows, session(1), archivable, 3, 1).unwrap().is_some());
    assert!(
        world.shard.movable(&world.rows, session(1), FAR_FUTURE_MS, 5).unwrap().is_none(),
        "the session has more events than the limit"
    );
    world.apply(say(1, Party::Visitor, 11, "wait"));
    world.deliver_all();
    assert!(world.shard.archivable_page(&world.rows, session(1), archivable, 3, 1).unwrap().is_none());
    assert_eq!(world.reply(moved(std::slice::from_ref(&range))), Reply::Rejected(Rejection::Changed));
    assert!(
        world.shard.movable(&world.rows, session(1), FAR_FUTURE_MS, 10_000).unwrap().is_none(),
        "a conversation is open"
    );
    world.apply(close(1, ADA));
    world.deliver_all();
    assert_eq!(world.reply(change(ArchiveChange::Dropped { object: "a".into() })), Reply::Done);
    world.checkpoint_and_evict();
    assert_eq!(orphans(&world), dropped(&["a"]));
    let all_events = all(&world, &Objects::new());
    assert_eq!(world.reply(moved(&[range_in_object("a", &all_events)])), Reply::Rejected(Rejection::Changed));
    assert_eq!(
        world.reply(begin(&["a"])),
        Reply::Rejected(Rejection::Changed),
        "a dropped object may be deleted at any moment"
    );
    assert_eq!(world.reply(change(ArchiveChange::Deleted { object: "a".into() })), Reply::Done);
    assert_eq!(orphans(&world), []);
    assert_eq!(world.reply(begin(&["a"])), Reply::Done);
    assert_eq!(world.reply(moved(&[range_in_object("a", &all_events)])), Reply::Done);
    assert_eq!(world.reply(change(ArchiveChange::Dropped { object: "a".into() })), Reply::Done);
    assert_eq!(orphans(&world), [], "a referenced object must not be dropped");
    assert_eq!(world.reply(begin(&["a"])), Reply::Rejected(Rejection::Changed));
}

#[test]
fn lost_objects_read_as_placeholders() {
    let mut world = with_conversation(100);
    let mut objects = Objects::new();
    let before = all(&world, &objects);
    archive(&mut world, &mut objects, 40);
    world.checkpoint_and_evict();
    objects.insert("o41".to_owned(), Archived::Lost);
    for limit in [1, 30, 1_000] {
        let mut now: Vec<Arc<Event>> = Vec::new();
        while now.len() < before.len() {
            let after = HistoryRange::After(now.len() as u64);
            let rows = WithObjects::new(&world.rows.map, &objects);
            let page = world.shard.history(&rows, session(1), after, limit, usize::MAX).unwrap().unwrap().events;
            let touches_lost = page.iter().any(|event| (41..=80).contains(&event.seq));
            let lost = rows.into_lost().into_iter().collect::<Vec<_>>();
            assert_eq!(lost, ["o41"][..usize::from(touches_lost)], "a read reports the lost objects that it touched");
            now.extend(page);
        }
        for (old, new) in before.iter().zip(&now) {
            assert_eq!((old.seq, old.ts_ms), (new.seq, new.ts_ms));
            assert_eq!(new.body == old.body, !(41..=80).contains(&new.seq), "{new:?}");
        }
    }
}

#[test]
fn erasure_drops_archive_objects_without_reading_them() {
    let mut world = with_conversation(100);
    let mut objects = Objects::new();
    let before = all(&world, &objects);
    archive(&mut world, &mut objects, 64);
    world.checkpoint_and_evict();
    let erase = Command::Erase { session: session(1), upto: before.len() as u64, forget: true };
    let last = before.len() as u64;
    // Each command erases one object.
    for expected in [64, last] {
        assert!(matches!(world.reply(erase.clone()), Reply::Sent { seq, .. } if seq == expected));
    }
    assert!(matches!(world.reply(erase), Reply::Sent { seq, .. } if seq >= last), "a retry has the same result");
    assert_eq!(sorted(orphans(&world)), dropped(&["o1", "o65"]));
    let check = |world: &World| {
        let now = all(world, &Objects::new());
        assert_eq!(now.len(), before.len() + 2);
        for (old, new) in before.iter().zip(&now) {
            assert_eq!((old.seq, old.ts_ms), (new.seq, new.ts_ms));
            assert_eq!(new.body, EventBody::Gone);
        }
        let markers: Vec<&EventBody> = now[before.len()..].iter().map(|event| &event.body).collect();
        assert_eq!(markers, [&EventBody::Erased { upto: 64 }, &EventBody::Erased { upto: last }]);
    };
    check(&world);
    world.checkpoint_and_evict();
    check(&world);
    for object in ["o1", "o65"] {
        world.apply(change(ArchiveChange::Deleted { object: object.to_owned() }));
    }
    world.checkpoint_and_evict();
    assert_eq!(orphans(&world), []);
    assert_eq!(world.rows.count(b'h'), 0);
}

#[test]
fn retention_erases_whole_objects_and_splits_partly_old_ones() {
    let mut world = with_conversation(100);
    let mut objects = Objects::new();
    let before = all(&world, &objects);
    archive(&mut world, &mut objects, 64);
    let at = |seq: usize| before[seq - 1].ts_ms;
    let query = |world: &World, before_ms| {
        let whole = world.shard.erasable(&world.rows, session(1), before_ms).unwrap();
        let part = world.shard.range_to_truncate(&world.rows, session(1), before_ms).unwrap();
        (whole, part.map(|(range, upto)| (range.first, upto)))
    };
    assert_eq!(query(&world, at(1)), (None, None));
    assert_eq!(query(&world, at(21)), (None, Some((1, 20))));
    assert_eq!(query(&world, at(65)), (Some(64), None));
    for (upto, name) in [(20, "rest 1"), (30, "rest 2")] {
        assert_eq!(query(&world, at(upto + 1)), (None, Some((if upto == 20 { 1 } else { 21 }, upto as u64))));
        let rest = &before[upto..64];
        let truncate = change(ArchiveChange::Truncated { range: range_in_object(name, rest) });
        assert_eq!(world.reply(truncate.clone()), Reply::Rejected(Rejection::Changed), "the object was not announced");
        world.apply(begin(&[name]));
        assert_eq!(world.reply(truncate), Reply::Done);
        objects.insert(name.to_owned(), Archived::Events(Arc::new(rest.to_vec())));
        world.checkpoint_and_evict();
        let now = all(&world, &objects);
        assert!(now[..upto].iter().all(|event| event.body == EventBody::Gone));
        assert!(now[..upto].iter().zip(&before).all(|(new, old)| new.ts_ms == old.ts_ms));
        assert_eq!(now[upto..before.len()], before[upto..]);
    }
    assert_eq!(sorted(orphans(&world)), dropped(&["o1", "rest 1"]));
    assert_eq!(world.shard.archived(&world.rows, session(1)).unwrap().len(), 3, "erased ranges are merged into one");
    assert_eq!(query(&world, at(65)), (Some(64), None));
    let erase = Command::Erase { session: session(1), upto: 64, forget: false };
    assert!(matches!(world.reply(erase), Reply::Sent { seq: 64, .. }));
    assert_eq!(sorted(orphans(&world)), dropped(&["o1", "rest 1", "rest 2"]));
    assert_eq!(all(&world, &objects)[64..before.len()], before[64..]);
}

#[test]
fn move_survives_a_concurrent_or_failed_checkpoint() {
    for (is_concurrent, should_fail) in [(true, false), (true, true), (false, true)] {
        let mut world = with_conversation(70);
        let mut objects = Objects::new();
        let before = all(&world, &objects);
        let first = is_concurrent.then(|| world.shard.begin_checkpoint());
        archive(&mut world, &mut objects, 50);
        assert_eq!(all(&world, &objects), before);
        if let Some(first) = first {
            if !should_fail {
                world.rows.write(first);
            }
            world.shard.end_checkpoint(!should_fail);
        }
        if should_fail {
            drop(world.shard.begin_checkpoint());
            world.shard.end_checkpoint(false);
        }
        assert_eq!(all(&world, &objects), before);
        world.checkpoint_and_evict();
        assert_eq!(world.rows.count(b'E'), 0);
        assert_eq!(all(&world, &objects), before);
        assert_eq!(world.shard.cached_bytes(), world.shard.recount_bytes());
    }
}

#[test]
fn feed_reads_archived_events_and_reports_a_missing_object() {
    let mut world = with_conversation(20);
    let mut objects = Objects::new();
    let before = world.shard.feed(&world.rows, SITE, 0, 1_000, usize::MAX).unwrap();
    archive(&mut world, &mut objects, ARCHIVE_EVENTS_MAX);
    world.checkpoint_and_evict();
    let missing = world.shard.feed(&world.rows, SITE, 0, 1_000, usize::MAX);
    assert!(matches!(missing, Err(ApplyError::Archived(object)) if object.name == "o1"));
    let rows = WithObjects::new(&world.rows.map, &objects);
    assert_eq!(world.shard.feed(&rows, SITE, 0, 1_000, usize::MAX).unwrap(), before);
}

#[test]
fn file_of_a_note_stays_hidden_from_the_visitor_when_archived() {
    let mut world = with_conversation(1);
    world.apply(Command::SetShardVersion { version: 4 });
    upload_small(&mut world, 1, 7, ADA);
    upload_small(&mut world, 1, 8, Party::System);
    world.apply(Command::NoteWithFiles {
        session: session(1),
        site: SITE,
        from: ADA,
        device: "d".into(),
        cid: "n".into(),
        text: "a scan".into(),
        mentions: Vec::new(),
        attachments: vec![AttachmentId(7)],
    });
    world.apply(send(1, Party::System, "m", "", &[8]));
    let hidden = |world: &World| {
        [7, 8].map(|id| {
            let file = world.shard.attachment(&world.rows, session(1), AttachmentId(id)).unwrap().unwrap();
            world.shard.is_internal_event(&world.rows, session(1), file.seq.unwrap()).unwrap()
        })
    };
    assert_eq!(hidden(&world), [true, false]);
    assert_eq!(archive(&mut world, &mut Objects::new(), 64), Reply::Done);
    world.checkpoint_and_evict();
    assert_eq!(hidden(&world), [true, false]);
}

#[test]
fn restore_reapplies_deletions_made_during_the_backup() {
    let mut world = with_conversation(100);
    upload_small(&mut world, 1, 8, Party::System);
    world.apply(send(1, Party::System, "m", "", &[8]));
    let (file, mut objects) = (AttachmentId(8), Objects::new());
    let bytes = world.shard.attachment(&world.rows, session(1), file).unwrap().unwrap().attachment.bytes as u32;
    world.apply(change(ArchiveChange::BeginFile { file, objects: vec!["file".into()] }));
    let object = FileObject { name: "file".into(), bytes, parts: vec![[1; 32]] };
    assert_eq!(world.reply(change(ArchiveChange::FileMoved { file, objects: vec![object] })), Reply::Done);
    let before = all(&world, &objects);
    assert_eq!(archive(&mut world, &mut objects, 40), Reply::Done);
    world.apply(say(1, Party::Visitor, 101, "the conversation is open in the backup"));
    let referenced = |world: &mut World| {
        world.checkpoint_and_evict();
        let (mut scan, mut names) = (ObjectScan::default(), Vec::new());
        while let Some(page) = scan.next_page(&world.rows).unwrap() {
            names.extend(page.into_iter().map(|object| object.name));
        }
        names
    };
    assert_eq!(referenced(&mut world), ["file", "o1", "o41", "o81"]);
    for (name, successor, left) in [
        ("file", None, vec!["o1", "o41", "o81"]),
        ("o41", Some(range_in_object("rest", &before[50..80])), vec!["rest", "o81"]),
        ("o1", None, vec!["rest", "o81"]),
        ("o81", None, vec![]),
    ] {
        world.shard.repeat_object_deletion(&world.rows, world.now_ms, session(1), name, successor).unwrap();
        assert_eq!(referenced(&mut world), left, "after {name}");
    }
}

#[test]
fn unfinished_import_continues_after_archiving() {
    use super::import::{import, part};
    let (mut world, mut objects) = (super::import::world(), Objects::new());
    assert_eq!(world.reply(import(part(&[10, 20], false))), Reply::Done);
    assert_eq!(archive(&mut world, &mut objects, 64), Reply::Done);
    world.checkpoint_and_evict();
    assert_eq!(world.reply(import(part(&[10, 20, 30], true))), Reply::Done);
    assert_eq!(all(&world, &objects).iter().map(|event| event.ts_ms).collect::<Vec<_>>(), [10, 20, 30, 30]);
}
