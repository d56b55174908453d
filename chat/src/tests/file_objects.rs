//! Tests of archived files. The objects themselves are not needed.

use super::attachments::{all_bytes, chunk, done, file, read, send, upload, upload_small, with_session};
use super::world::*;
use crate::earlier::OldFeature;
use crate::limits::RECALL_WINDOW_MS;
use crate::{LocalFile, Rejection, Reply, Shard};
use proto::ids::AttachmentId;
use proto::log::command::{Command, Party, SecretBytes};
use proto::model::action::Act;
use proto::model::archive::{ArchiveChange, FILE_OBJECT_BYTES, FILE_PART_BYTES, FileObject};
use proto::model::attachment::{Attachment, CHUNK_BYTES_MAX, Variant};

const CHANGED: Reply = Reply::Rejected(Rejection::Changed);

fn change(session_id: u128, change: ArchiveChange) -> Command {
    Command::Archive { session: session(session_id), change: Box::new(change) }
}

fn begin(session_id: u128, file: u128, names: &[&str]) -> Command {
    let objects = names.iter().map(|name| (*name).to_owned()).collect();
    change(session_id, ArchiveChange::BeginFile { file: AttachmentId(file), objects })
}

fn object(name: &str, bytes: u64) -> FileObject {
    let parts = vec![[7; 32]; bytes.div_ceil(FILE_PART_BYTES as u64) as usize];
    FileObject { name: name.into(), bytes: bytes as u32, parts }
}

fn moved(session_id: u128, file: u128, objects: &[FileObject]) -> Command {
    change(session_id, ArchiveChange::FileMoved { file: AttachmentId(file), objects: objects.to_vec() })
}

fn local_file_ids(world: &World) -> Vec<u128> {
    let found = world.shard.local_files(&world.rows, SITE, u64::MAX, 100).unwrap();
    found.into_iter().map(|local| local.file.0).collect()
}

fn objects_of(world: &World, session_id: u128, id: u128) -> Option<Vec<FileObject>> {
    let found = world.shard.attachment(&world.rows, session(session_id), AttachmentId(id)).unwrap();
    found.map(|state| state.objects)
}

/// Returns the names of the orphan objects, and whether each must be deleted.
fn orphans(world: &World) -> Vec<(String, bool)> {
    let found = world.shard.orphan_objects(&world.rows, 100).unwrap();
    let mut found: Vec<_> = found.into_iter().map(|object| (object.name, object.is_dropped)).collect();
    found.sort();
    found
}

fn dropped(names: &[&str]) -> Vec<(String, bool)> {
    names.iter().map(|name| ((*name).to_owned(), true)).collect()
}

fn recall(seq: u64) -> Command {
    let (device, cid) = ("d".into(), format!("recall {seq}").into());
    Command::Act { session: session(1), site: None, from: Party::Visitor, device, n: 0, cid, act: Act::Recall { seq } }
}

/// Session 1 has a message with file 7, whose bytes are in one object.
fn with_moved() -> World {
    let mut world = with_session();
    upload(&mut world, 1, 7, Party::Visitor);
    world.apply(send(1, Party::Visitor, "a", "", &[7]));
    assert_eq!(world.reply(begin(1, 7, &["f7"])), Reply::Done);
    assert_eq!(world.reply(moved(1, 7, &[object("f7", all_bytes())])), Reply::Done);
    world
}

#[test]
fn archived_file_keeps_its_metadata_and_leaves_no_chunks() {
    let mut world = with_session();
    upload(&mut world, 1, 7, Party::Visitor);
    upload_small(&mut world, 1, 8, Party::Visitor);
    world.apply(send(1, Party::Visitor, "a", "", &[7, 8]));
    world.checkpoint_and_evict();
    let before = world.shard.attachment(&world.rows, session(1), AttachmentId(7)).unwrap().unwrap();
    let usage = world.shard.attachment_usage(&world.rows, SITE).unwrap();
    assert!(!world.shard.has_archived(&world.rows).unwrap());
    world.apply(begin(1, 7, &["f7"]));
    assert_eq!(orphans(&world), [("f7".to_owned(), false)]);
    assert_eq!(world.reply(moved(1, 7, &[object("f7", all_bytes())])), Reply::Done);
    for _ in 0..2 {
        let now = world.shard.attachment(&world.rows, session(1), AttachmentId(7)).unwrap().unwrap();
        assert_eq!(now.objects, [object("f7", all_bytes())]);
        assert_eq!(proto::model::attachment::AttachmentState { objects: Vec::new(), ..now }, before);
        for number in 0..4 {
            let piece =
                world.shard.read_attachment_chunk(&world.rows, session(1), AttachmentId(7), Variant::Whole, number);
            assert_eq!(piece.unwrap(), None);
        }
        assert_eq!(read(&world, 1, 8), Some(vec![9; 9]), "the other file stays local");
        assert_eq!(local_file_ids(&world), [8]);
        assert_eq!(orphans(&world), []);
        assert_eq!(
            world.shard.attachment_usage(&world.rows, SITE).unwrap(),
            usage,
            "archived files still count toward the site's usage"
        );
        assert!(world.shard.has_archived(&world.rows).unwrap());
        world.checkpoint_and_evict();
        world.shard = Shard::open(ONE, 1, &world.rows).unwrap();
    }
    assert_eq!((world.rows.count(b'N'), world.rows.count(b'n')), (1, 1));
    let again = Command::AttachmentDone {
        session: session(1),
        by: Party::Visitor,
        attachment: file(7, all_bytes()),
        source: [1; 32],
        sha256: [2; 32],
    };
    assert_eq!(world.reply(again), Reply::Done, "a late retry of the upload succeeds");
}

#[test]
fn sent_files_are_listed_for_archiving_in_send_order() {
    let mut world = with_session();
    for id in [9, 7, 8] {
        upload_small(&mut world, 1, id, Party::Visitor);
    }
    upload_small(&mut world, 2, 6, Party::Visitor);
    assert_eq!(local_file_ids(&world), [], "no file was sent yet");
    assert_eq!(world.reply(begin(1, 7, &["f7"])), CHANGED);
    for (session_id, id) in [(1, 8), (2, 6), (1, 9)] {
        world.now_ms += 1_000;
        world.apply(send(session_id, Party::Visitor, &format!("c{id}"), "", &[id]));
    }
    let upto = |world: &World, upto_ms: u64, limit: usize| {
        let found = world.shard.local_files(&world.rows, SITE, upto_ms, limit).unwrap();
        found.into_iter().map(|local| local.file.0).collect::<Vec<_>>()
    };
    for _ in 0..2 {
        assert_eq!(local_file_ids(&world), [8, 6, 9]);
        assert_eq!(upto(&world, world.now_ms - 1_000, 9), [8, 6]);
        assert_eq!(upto(&world, world.now_ms, 2), [8, 6]);
        assert_eq!(upto(&world, world.now_ms - 3_000, 9), [] as [u128; 0]);
        let first = world.shard.local_files(&world.rows, SITE, u64::MAX, 1).unwrap();
        let sent_ms = world.now_ms - 2_002;
        assert_eq!(first, [LocalFile { session: session(1), file: AttachmentId(8), bytes: 9, sent_ms }]);
        world.checkpoint_and_evict();
    }
    // Changes that are not in rows yet count too.
    world.apply(begin(1, 8, &["f8"]));
    world.apply(moved(1, 8, &[object("f8", 9)]));
    world.now_ms += 1_000;
    world.apply(send(1, Party::Visitor, "c7", "", &[7]));
    assert_eq!((local_file_ids(&world), upto(&world, u64::MAX, 2)), (vec![6, 9, 7], vec![6, 9]));
    assert_eq!(world.shard.cached_bytes(), world.shard.recount_bytes());
}

#[test]
fn thumbnail_is_archived_in_its_own_object() {
    let mut world = with_session();
    for variant in [Variant::Whole, Variant::Thumbnail] {
        let (attachment, bytes) = (AttachmentId(7), SecretBytes(vec![variant as u8; 50]));
        let (session, by) = (session(1), Party::Visitor);
        world.apply(Command::AttachmentChunk { session, attachment, by, variant, number: 0, bytes });
    }
    let attachment = Attachment { width: 640, height: 480, thumbnail: 50, ..file(7, 50) };
    let (session, by, hash) = (session(1), Party::Visitor, [1; 32]);
    assert_eq!(
        world.reply(Command::AttachmentDone { session, by, attachment, source: hash, sha256: hash }),
        Reply::Done
    );
    world.apply(send(1, Party::Visitor, "a", "", &[7]));
    world.apply(begin(1, 7, &["whole", "small"]));
    let both = [object("whole", 50), object("small", 50)];
    assert_eq!(world.reply(moved(1, 7, &both[..1])), CHANGED, "the thumbnail would have no object");
    assert_eq!(world.reply(moved(1, 7, &[both[0].clone(), both[0].clone()])), CHANGED);
    assert_eq!(world.reply(moved(1, 7, &both)), Reply::Done);
    assert_eq!(objects_of(&world, 1, 7), Some(both.to_vec()));
    world.apply(recall(1));
    world.checkpoint_and_evict();
    assert_eq!(orphans(&world), dropped(&["small", "whole"]));
    assert_eq!(world.rows.count(b'N'), 0);
}

#[test]
fn late_or_mismatched_file_move_changes_nothing() {
    let right = [object("f7", all_bytes())];
    let mut world = with_session();
    upload(&mut world, 1, 7, Party::Visitor);
    world.apply(send(1, Party::Visitor, "a", "", &[7]));
    assert_eq!(world.reply(moved(1, 7, &right)), CHANGED, "the object was not announced");
    assert_eq!(world.reply(begin(1, 9, &["f9"])), CHANGED, "there is no such file");
    assert_eq!(world.reply(begin(2, 7, &["f7"])), CHANGED, "it is in another session");
    assert_eq!(world.reply(begin(1, 7, &[])), CHANGED);
    world.apply(begin(1, 7, &["f7", "late", "dropped"]));
    world.apply(change(1, ArchiveChange::Dropped { object: "dropped".into() }));
    let part = FileObject { parts: vec![[7; 32]; 2], ..right[0].clone() };
    for wrong in [vec![], vec![object("f7", all_bytes() - 1)], vec![part], vec![object("dropped", all_bytes())]] {
        assert_eq!(world.reply(moved(1, 7, &wrong)), CHANGED, "{wrong:?}");
    }
    assert!(read(&world, 1, 7).is_some(), "the file is still stored locally");
    // The session of the file has an open conversation, which continues during the move.
    world.apply(send(1, Party::Visitor, "b", "hello?", &[]));
    assert_eq!(world.reply(moved(1, 7, &right)), Reply::Done);
    assert_eq!(world.reply(moved(1, 7, &[object("late", all_bytes())])), CHANGED, "the file was already moved");
    assert_eq!(world.reply(begin(1, 7, &["f7"])), CHANGED, "an object in use cannot be announced again");
    world.apply(change(1, ArchiveChange::Dropped { object: "f7".into() }));
    assert_eq!(orphans(&world), [("dropped".to_owned(), true), ("late".to_owned(), false)]);
    assert_eq!(objects_of(&world, 1, 7), Some(right.to_vec()));
    // Another file is recalled while its object is being written.
    upload_small(&mut world, 1, 8, Party::Visitor);
    world.apply(send(1, Party::Visitor, "c", "", &[8]));
    world.apply(begin(1, 8, &["f8"]));
    world.apply(recall(3));
    assert_eq!(world.reply(moved(1, 8, &[object("f8", 9)])), CHANGED);
    world.apply(change(1, ArchiveChange::Dropped { object: "f8".into() }));
    world.checkpoint_and_evict();
    assert_eq!(objects_of(&world, 1, 8), None);
    assert_eq!(orphans(&world), [("dropped".to_owned(), true), ("f8".to_owned(), true), ("late".to_owned(), false)]);
}

#[test]
fn recall_or_erasure_marks_the_file_object_for_deletion() {
    let mut recalled = with_moved();
    recalled.now_ms += RECALL_WINDOW_MS / 2;
    assert!(matches!(recalled.reply(recall(1)), Reply::Sent { .. }));
    let mut erased = with_moved();
    erased.apply(login(4));
    erased.apply(presence(4, true));
    erased.deliver_all();
    erased.apply(close(1, Party::System));
    erased.deliver_all();
    assert!(matches!(erased.reply(Command::Erase { session: session(1), upto: 9, forget: true }), Reply::Sent { .. }));
    for mut world in [recalled, erased] {
        for _ in 0..2 {
            assert_eq!(orphans(&world), dropped(&["f7"]));
            assert_eq!((objects_of(&world, 1, 7), local_file_ids(&world)), (None, vec![]));
            assert_eq!(world.shard.attachment_usage(&world.rows, SITE).unwrap(), (0, 0));
            world.checkpoint_and_evict();
        }
        assert!(world.shard.has_archived(&world.rows).unwrap(), "the object may still exist");
        world.apply(change(1, ArchiveChange::Deleted { object: "f7".into() }));
        world.checkpoint_and_evict();
        assert_eq!((orphans(&world), world.rows.count(b'h')), (vec![], 0));
        assert!(!world.shard.has_archived(&world.rows).unwrap());
    }
}

/// Session 1 has a message with file 7, which needs two objects. A leader has announced the first one as "old".
fn with_interrupted_move() -> World {
    let mut world = with_session();
    world.apply(Command::SetShardVersion { version: OldFeature::LargeFiles.since() });
    let full = (FILE_OBJECT_BYTES / CHUNK_BYTES_MAX as u64) as u32;
    for number in 0..=full {
        world.apply(chunk(1, 7, Party::Visitor, number, vec![1; if number < full { CHUNK_BYTES_MAX } else { 9 }]));
    }
    assert_eq!(world.reply(done(1, 7, Party::Visitor, FILE_OBJECT_BYTES + 9)), Reply::Done);
    world.apply(send(1, Party::Visitor, "a", "", &[7]));
    assert_eq!(world.reply(begin(1, 7, &["old"])), Reply::Done);
    world
}

#[test]
fn next_leader_moves_a_large_file_to_new_objects() {
    let mut world = with_interrupted_move();
    world.checkpoint_and_evict();
    assert!(read(&world, 1, 7).is_some(), "the chunks remain");
    world.apply(begin(1, 7, &["a", "b"]));
    let right = [object("a", FILE_OBJECT_BYTES), object("b", 9)];
    let swapped = [right[1].clone(), right[0].clone()];
    for wrong in [&right[..1], &swapped[..], &[object("a", FILE_OBJECT_BYTES + 9)][..]] {
        assert_eq!(world.reply(moved(1, 7, wrong)), CHANGED);
    }
    assert_eq!(world.reply(moved(1, 7, &right)), Reply::Done);
    assert_eq!(orphans(&world), [("old".to_owned(), false)]);
    world.apply(recall(1));
    assert_eq!(orphans(&world)[..2], dropped(&["a", "b"]));
}

#[test]
fn erasure_during_a_move_refuses_it_and_keeps_track_of_its_objects() {
    let mut world = with_interrupted_move();
    world.apply(begin(1, 7, &["last"]));
    world.apply(close(1, Party::System));
    assert!(matches!(world.reply(Command::Erase { session: session(1), upto: 9, forget: true }), Reply::Sent { .. }));
    assert_eq!(world.reply(begin(1, 7, &["more"])), CHANGED);
    assert_eq!(world.reply(moved(1, 7, &[object("old", FILE_OBJECT_BYTES), object("last", 9)])), CHANGED);
    world.checkpoint_and_evict();
    assert_eq!(orphans(&world), [("last".to_owned(), false), ("old".to_owned(), false)]);
    assert_eq!(world.rows.count(b'M') + world.rows.count(b'N'), 0);
}
