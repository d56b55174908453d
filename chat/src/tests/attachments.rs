//! Tests of attachments: uploads, who may send them, limits and deletion.

use super::world::*;
use crate::limits::{
    ATTACHMENT_BYTES_MAX, ATTACHMENT_DAY_BYTES_MAX, ATTACHMENT_DAY_FILES_MAX, ATTACHMENT_SITE_BYTES_MAX,
    ATTACHMENT_SITE_FILES_MAX, ATTACHMENT_UNSENT_MS, ATTACHMENTS_PER_MESSAGE_MAX, LEGACY_ATTACHMENT_DAY_BYTES_MAX,
    RECALL_WINDOW_MS, UNSENT_PER_COMMAND_MAX,
};
use crate::state::keys;
use crate::state::rows::{DailyUsageRow, UsageRow};
use crate::{HistoryRange, Rejection, Reply};
use proto::ids::{AgentId, AttachmentId};
use proto::log::command::{Command, EventBody, Party, SecretBytes};
use proto::model::action::Act;
use proto::model::attachment::{Attachment, CHUNK_BYTES_MAX, LARGE_FILE_BYTES_MAX, UrlSecret, Variant};

const INVALID: Reply = Reply::Rejected(Rejection::AttachmentInvalid);
const MIB: usize = 1 << 20;

/// A chunk of attachment `id` in session `session_id`.
pub(crate) fn chunk(session_id: u128, id: u128, by: Party, number: u32, bytes: Vec<u8>) -> Command {
    let (attachment, variant, bytes) = (AttachmentId(id), Variant::Whole, SecretBytes(bytes));
    Command::AttachmentChunk { session: session(session_id), attachment, by, variant, number, bytes }
}

pub(crate) fn file(id: u128, bytes: u64) -> Attachment {
    Attachment {
        id: AttachmentId(id),
        name: "bill.pdf".into(),
        media: "application/pdf".into(),
        bytes,
        width: 0,
        height: 0,
        thumbnail: 0,
        secret: UrlSecret([5; 16]),
    }
}

pub(crate) fn done(session_id: u128, id: u128, by: Party, bytes: u64) -> Command {
    let (source, sha256) = ([1; 32], [2; 32]);
    Command::AttachmentDone { session: session(session_id), by, attachment: file(id, bytes), source, sha256 }
}

pub(crate) fn send(session_id: u128, from: Party, cid: &str, text: &str, ids: &[u128]) -> Command {
    let (device, cid, text) = ("d".into(), cid.into(), text.into());
    let attachments = ids.iter().map(|id| AttachmentId(*id)).collect();
    Command::Send { session: session(session_id), from, device, n: 0, cid, text, reply_to: None, attachments }
}

/// The three chunks of a file.
fn pieces() -> Vec<Vec<u8>> {
    vec![vec![1; CHUNK_BYTES_MAX], vec![2; CHUNK_BYTES_MAX], vec![3; 77]]
}

pub(crate) fn all_bytes() -> u64 {
    pieces().iter().map(|piece| piece.len() as u64).sum()
}

pub(crate) fn upload(world: &mut World, session_id: u128, id: u128, by: Party) {
    for (number, piece) in (0..).zip(pieces()) {
        assert_eq!(world.reply(chunk(session_id, id, by, number, piece)), Reply::Done);
    }
    assert_eq!(world.reply(done(session_id, id, by, all_bytes())), Reply::Done);
}

pub(crate) fn upload_small(world: &mut World, session_id: u128, id: u128, by: Party) {
    assert_eq!(world.reply(chunk(session_id, id, by, 0, vec![9; 9])), Reply::Done);
    assert_eq!(world.reply(done(session_id, id, by, 9)), Reply::Done);
}

pub(crate) fn with_session() -> World {
    let mut world = World::single_shard();
    world.apply(open(1));
    world.apply(open(2));
    world
}

/// The bytes of the whole file.
pub(crate) fn read(world: &World, session_id: u128, id: u128) -> Option<Vec<u8>> {
    let (session_id, id) = (session(session_id), AttachmentId(id));
    let state = world.shard.attachment(&world.rows, session_id, id).unwrap()?;
    let mut found = Vec::new();
    for number in 0.. {
        let piece = world.shard.read_attachment_chunk(&world.rows, session_id, id, Variant::Whole, number).unwrap();
        let Some(piece) = piece else { break };
        found.extend(piece);
    }
    assert_eq!(found.len() as u64, state.attachment.bytes);
    Some(found)
}

/// The attachments of each message in a session.
fn attachments_by_message(world: &World, session_id: u128) -> Vec<Vec<Attachment>> {
    let page = world.shard.history(&world.rows, session(session_id), HistoryRange::After(0), 99, MIB).unwrap().unwrap();
    let message_attachments = |event: &std::sync::Arc<proto::log::command::Event>| match &event.body {
        EventBody::Message { attachments, .. } => Some(attachments.clone()),
        _ => None,
    };
    page.events.iter().filter_map(message_attachments).collect()
}

fn attachment_rows(world: &World) -> usize {
    world.rows.count(b'M') + world.rows.count(b'N')
}

#[test]
fn chunks_can_arrive_in_any_order_and_be_retried() {
    for order in [[0, 1, 2], [2, 0, 1], [1, 2, 0]] {
        for evict_at in 0..6 {
            let mut world = with_session();
            for (at, number) in order.into_iter().enumerate() {
                let piece = chunk(1, 7, Party::Visitor, number as u32, pieces()[number].clone());
                assert_eq!(world.reply(piece.clone()), Reply::Done);
                if evict_at == at {
                    world.checkpoint_and_evict();
                }
                assert_eq!(world.reply(piece), Reply::Done, "a retry changes nothing");
                assert_eq!(read(&world, 1, 7), None, "it is not finished");
            }
            assert_eq!(world.reply(done(1, 7, Party::Visitor, all_bytes())), Reply::Done);
            if evict_at == 3 {
                world.checkpoint_and_evict();
            }
            assert_eq!(world.reply(done(1, 7, Party::Visitor, all_bytes())), Reply::Done);
            assert_eq!(read(&world, 1, 7), Some(pieces().concat()));
            let again = chunk(1, 7, Party::Visitor, 1, pieces()[1].clone());
            assert_eq!(world.reply(again), Reply::Done, "a late retry succeeds");
            if evict_at == 4 {
                world.checkpoint_and_evict();
                world.shard = crate::Shard::open(ONE, 1, &world.rows).unwrap();
            }
            assert_eq!(read(&world, 1, 7), Some(pieces().concat()));
        }
    }
}

#[test]
fn conflicting_or_wrongly_sized_chunks_are_rejected() {
    let mut world = with_session();
    world.apply(chunk(1, 7, Party::Visitor, 0, pieces()[0].clone()));
    let refused = [
        ("other bytes", chunk(1, 7, Party::Visitor, 0, vec![9; CHUNK_BYTES_MAX])),
        ("another sender's chunk", chunk(1, 7, Party::System, 1, pieces()[1].clone())),
        ("empty chunk", chunk(1, 7, Party::Visitor, 1, Vec::new())),
        ("too large", chunk(1, 8, Party::Visitor, 0, vec![0; CHUNK_BYTES_MAX + 1])),
        ("a piece is missing", done(1, 7, Party::Visitor, all_bytes())),
        ("no chunk was uploaded", done(1, 9, Party::Visitor, 5)),
        ("another sender finishes it", done(1, 7, Party::System, CHUNK_BYTES_MAX as u64)),
    ];
    for (why, command) in refused {
        assert_eq!(world.reply(command), INVALID, "{why}");
    }
    let unknown_session = chunk(3, 7, Party::Visitor, 0, vec![1]);
    assert_eq!(world.reply(unknown_session), Reply::Rejected(Rejection::UnknownSession));
    world.apply(done(1, 7, Party::Visitor, CHUNK_BYTES_MAX as u64));
    assert_eq!(world.reply(chunk(1, 7, Party::Visitor, 1, vec![1])), INVALID, "it is finished");
    assert_eq!(world.reply(done(1, 7, Party::Visitor, 9)), INVALID, "it was already finished with another size");
    // A chunk in the middle is too short, although the total size is right.
    world.apply(chunk(1, 10, Party::Visitor, 0, vec![1; 5]));
    world.apply(chunk(1, 10, Party::Visitor, 1, vec![1; 5]));
    assert_eq!(world.reply(done(1, 10, Party::Visitor, 10)), INVALID);
    // The last chunk would make the file too large.
    let full = ATTACHMENT_BYTES_MAX as usize / CHUNK_BYTES_MAX;
    for number in 0..full as u32 {
        assert_eq!(world.reply(chunk(1, 11, Party::Visitor, number, vec![1; CHUNK_BYTES_MAX])), Reply::Done);
    }
    assert_eq!(world.reply(chunk(1, 11, Party::Visitor, full as u32, vec![1])), INVALID);
    assert_eq!(world.reply(done(1, 11, Party::Visitor, ATTACHMENT_BYTES_MAX)), Reply::Done);
}

#[test]
fn invalid_attachment_metadata_is_rejected() {
    let mut world = with_session();
    world.apply(chunk(1, 7, Party::Visitor, 0, vec![1; 9]));
    let finish = |attachment: Attachment| Command::AttachmentDone {
        session: session(1),
        by: Party::Visitor,
        attachment,
        source: [1; 32],
        sha256: [2; 32],
    };
    for wrong in [
        Attachment { name: String::new(), ..file(7, 9) },
        Attachment { name: "a\r\nb".into(), ..file(7, 9) },
        Attachment { name: "n".repeat(256), ..file(7, 9) },
        Attachment { media: String::new(), ..file(7, 9) },
        Attachment { width: 5, ..file(7, 9) },
        Attachment { thumbnail: 3, ..file(7, 9) },
    ] {
        assert_eq!(world.reply(finish(wrong.clone())), INVALID, "{wrong:?}");
    }
    assert_eq!(world.reply(finish(file(7, 9))), Reply::Done);
    // A repeated upload has a new secret, but the first one stays.
    assert_eq!(world.reply(finish(Attachment { secret: UrlSecret([6; 16]), ..file(7, 9) })), Reply::Done);
    let known = world.shard.attachment(&world.rows, session(1), AttachmentId(7)).unwrap().unwrap();
    assert_eq!(known.attachment, file(7, 9));
}

#[test]
fn message_can_attach_only_the_senders_finished_unsent_uploads() {
    let mut world = with_session();
    let ada = Party::Agent(AgentId(4));
    world.apply(login(4));
    world.apply(presence(4, true));
    world.apply(say(1, Party::Visitor, 1, "hello"));
    world.deliver_all();
    upload_small(&mut world, 1, 7, Party::Visitor);
    upload_small(&mut world, 1, 8, Party::Visitor);
    upload_small(&mut world, 1, 9, ada);
    upload_small(&mut world, 2, 10, Party::Visitor);
    world.apply(chunk(1, 11, Party::Visitor, 0, vec![1]));
    let visitor_send = |cid: &str, ids: &[u128]| send(1, Party::Visitor, cid, "look", ids);
    let many: Vec<u128> = (100..101 + ATTACHMENTS_PER_MESSAGE_MAX as u128).collect();
    many.iter().for_each(|id| upload_small(&mut world, 1, *id, Party::Visitor));
    for (cid, ids) in [
        ("unknown", &[99][..]),
        ("from another session", &[10]),
        ("unfinished", &[7, 11]),
        ("from another sender", &[9]),
        ("listed twice", &[7, 7]),
        ("too many", &many),
    ] {
        assert_eq!(world.reply(visitor_send(cid, ids)), INVALID, "{cid}");
        world.checkpoint_and_evict();
        // A refused send stays refused, even if it would be allowed now.
        assert_eq!(world.reply(visitor_send(cid, &[8])), INVALID, "{cid}");
    }
    assert_eq!(world.reply(visitor_send("no text", &[])), sent(3, world.now_ms, false));
    assert_eq!(world.reply(send(1, Party::Visitor, "empty", "", &[])), Reply::Rejected(Rejection::TextEmpty));
    assert_eq!(world.reply(send(1, Party::Visitor, "files only", "", &[7, 8])), sent(4, world.now_ms, false));
    let first_ms = world.now_ms;
    assert_eq!(world.reply(send(1, Party::Visitor, "files only", "", &[7, 8])), sent(4, first_ms, true));
    assert_eq!(world.reply(visitor_send("again", &[8])), INVALID);
    assert_eq!(world.reply(send(1, ada, "agent", "mine", &[9])), sent(5, world.now_ms, false));
    world.checkpoint_and_evict();
    assert_eq!(attachments_by_message(&world, 1)[2..], [vec![file(7, 9), file(8, 9)], vec![file(9, 9)]]);
    let state = world.shard.attachment(&world.rows, session(1), AttachmentId(9)).unwrap().unwrap();
    assert_eq!((state.seq, state.by), (Some(5), ada));
}

#[test]
fn recalling_a_message_deletes_its_attachments() {
    for evict_at in 0..3 {
        let mut world = with_session();
        upload(&mut world, 1, 7, Party::Visitor);
        upload_small(&mut world, 1, 8, Party::Visitor);
        let evict = |world: &mut World, at| {
            if evict_at == at {
                world.checkpoint_and_evict();
            }
        };
        evict(&mut world, 0);
        world.apply(send(1, Party::Visitor, "a", "", &[7]));
        world.apply(send(1, Party::Visitor, "b", "kept", &[8]));
        evict(&mut world, 1);
        let act = Act::Recall { seq: 1 };
        let (device, cid) = ("d".into(), "recall".into());
        let recall = Command::Act { session: session(1), site: None, from: Party::Visitor, device, n: 0, cid, act };
        assert!(matches!(world.reply(recall.clone()), Reply::Sent { seq: 3, .. }));
        evict(&mut world, 2);
        assert_eq!((read(&world, 1, 7), read(&world, 1, 8)), (None, Some(vec![9; 9])));
        world.checkpoint_and_evict();
        assert_eq!((read(&world, 1, 7), read(&world, 1, 8)), (None, Some(vec![9; 9])));
        assert_eq!(attachments_by_message(&world, 1), [vec![], vec![file(8, 9)]]);
        assert_eq!(attachment_rows(&world), 2);
        assert_eq!(world.reply(send(1, Party::Visitor, "c", "", &[7])), INVALID);
        // A message that had only files can be recalled only once.
        let Command::Act { session, site, from, device, n, act, .. } = recall else { panic!("an act") };
        let again = Command::Act { session, site, from, device, n, cid: "more".into(), act };
        assert_eq!(world.reply(again), Reply::Rejected(Rejection::TargetInvalid));
    }
}

#[test]
fn erasing_a_message_deletes_its_attachments() {
    for is_evicted in [false, true] {
        let mut world = with_session();
        upload(&mut world, 1, 7, Party::Visitor);
        upload_small(&mut world, 1, 8, Party::Visitor);
        world.apply(send(1, Party::Visitor, "a", "old", &[7]));
        world.apply(close(1, Party::Visitor));
        world.apply(send(1, Party::Visitor, "b", "new", &[8]));
        world.apply(close(1, Party::Visitor));
        if is_evicted {
            world.checkpoint_and_evict();
        }
        world.apply(Command::Erase { session: session(1), upto: 2, forget: false });
        world.checkpoint_and_evict();
        assert_eq!((read(&world, 1, 7), read(&world, 1, 8)), (None, Some(vec![9; 9])));
        world.apply(Command::Erase { session: session(1), upto: u64::MAX, forget: true });
        world.checkpoint_and_evict();
        assert_eq!((read(&world, 1, 8), attachment_rows(&world)), (None, 0));
    }
}

#[test]
fn unsent_uploads_expire_in_batches() {
    let mut world = with_session();
    upload(&mut world, 1, 7, Party::Visitor);
    world.apply(send(1, Party::Visitor, "a", "", &[7]));
    upload(&mut world, 1, 8, Party::Visitor);
    world.apply(chunk(1, 9, Party::Visitor, 0, vec![1; 30]));
    world.checkpoint_and_evict();
    let many = UNSENT_PER_COMMAND_MAX as u128 + 5;
    (100..100 + many).for_each(|id| upload_small(&mut world, 2, id, Party::Visitor));
    world.apply(Command::Tick);
    assert!(read(&world, 1, 8).is_some());
    world.checkpoint_and_evict();
    assert_eq!(attachment_rows(&world), 4 + 4 + 2 + 2 * many as usize);
    world.now_ms += ATTACHMENT_UNSENT_MS;
    world.apply(Command::Tick);
    assert_eq!((read(&world, 1, 7), read(&world, 1, 8)), (Some(pieces().concat()), None));
    assert!(read(&world, 2, 99 + many).is_some(), "the last upload expires in the next batch");
    world.apply(Command::Tick);
    world.checkpoint_and_evict();
    assert_eq!((attachment_rows(&world), world.rows.count(b'T')), (4, 0));
    assert_eq!(world.shard.next_due_ms(), None);
    // The same file can be uploaded again.
    upload(&mut world, 1, 8, Party::Visitor);
    world.now_ms += RECALL_WINDOW_MS;
    assert_eq!(world.reply(send(1, Party::Visitor, "b", "", &[8])), sent(2, world.now_ms, false));
}

#[test]
fn daily_session_limit_and_site_limit_are_enforced() {
    let mut world = with_session();
    for id in 0..u128::from(ATTACHMENT_DAY_FILES_MAX) {
        upload_small(&mut world, 1, id, Party::Visitor);
    }
    let full = Reply::Rejected(Rejection::DailyUploadLimit);
    assert_eq!(world.reply(chunk(1, 1_000, Party::Visitor, 0, vec![1])), full);
    world.checkpoint_and_evict();
    assert_eq!(world.reply(chunk(1, 1_000, Party::System, 0, vec![1])), full);
    upload_small(&mut world, 2, 1_000, Party::Visitor);
    // Deleting files does not free any of the day's limit.
    world.now_ms += ATTACHMENT_UNSENT_MS;
    world.apply(Command::Tick);
    upload_small(&mut world, 1, 1_000, Party::Visitor);
    assert_eq!(world.shard.attachment_usage(&world.rows, SITE).unwrap().0, ATTACHMENT_DAY_FILES_MAX - 31 + 1);
    (0..4).for_each(|_| drop(world.apply(Command::Tick)));
    assert_eq!(world.shard.attachment_usage(&world.rows, SITE).unwrap(), (1, 9));
    // Each shard has its share of the site's limit.
    let shards = (ATTACHMENT_SITE_BYTES_MAX / (3 * MIB as u64)) as u32;
    let id = (1..).find(|id| proto::log::command::Target::Session(session(*id)).shard(shards) == ONE).unwrap();
    let mut world = World::of(ONE, shards);
    world.apply(open(id));
    let mut replies = (0..13).map(|number| world.reply(chunk(id, 7, Party::Visitor, number, vec![1; CHUNK_BYTES_MAX])));
    assert!(replies.by_ref().take(12).all(|reply| reply == Reply::Done));
    assert_eq!(replies.next(), Some(Reply::Rejected(Rejection::SiteStorageFull)));
}

#[test]
fn site_has_no_file_limit_from_version_5() {
    for (files, bytes) in [(1, ATTACHMENT_SITE_BYTES_MAX), (ATTACHMENT_SITE_FILES_MAX, 1)] {
        let mut world = with_session();
        let usage = UsageRow { files, bytes, moved: 0 };
        world.rows.write(vec![(keys::attachment_usage(SITE), Some(proto::codec::encode(&usage)))]);
        for (version, reply) in [(4, Reply::Rejected(Rejection::SiteStorageFull)), (5, Reply::Done)] {
            world.apply(Command::SetShardVersion { version });
            assert_eq!(world.reply(chunk(1, 7, Party::Visitor, 0, vec![1])), reply);
        }
        assert_eq!(world.shard.attachment_usage(&world.rows, SITE).unwrap(), (files + 1, bytes + 1));
    }
}

#[test]
fn daily_upload_limit_is_higher_from_version_5() {
    for (version, bytes_max) in [(4, LEGACY_ATTACHMENT_DAY_BYTES_MAX), (5, ATTACHMENT_DAY_BYTES_MAX)] {
        let mut world = with_session();
        world.apply(Command::SetShardVersion { version });
        let day = DailyUsageRow { day: 0, files: 1, bytes: bytes_max - 1 };
        world.rows.write(vec![(keys::attachment_day(session(1)), Some(proto::codec::encode(&day)))]);
        assert_eq!(world.reply(chunk(1, 7, Party::Visitor, 0, vec![1])), Reply::Done);
        assert_eq!(world.reply(chunk(1, 8, Party::Visitor, 0, vec![1])), Reply::Rejected(Rejection::DailyUploadLimit));
    }
}

#[test]
fn file_can_have_100_mib_from_version_5() {
    let mut world = with_session();
    world.apply(Command::SetShardVersion { version: 5 });
    let full = (LARGE_FILE_BYTES_MAX / CHUNK_BYTES_MAX as u64) as u32;
    for number in 0..full {
        assert_eq!(world.reply(chunk(1, 7, Party::Visitor, number, vec![1; CHUNK_BYTES_MAX])), Reply::Done);
    }
    assert_eq!(world.reply(chunk(1, 7, Party::Visitor, full, vec![1])), INVALID);
    assert_eq!(world.reply(done(1, 7, Party::Visitor, LARGE_FILE_BYTES_MAX)), Reply::Done);
}

#[test]
fn chunk_bytes_count_as_dirty_and_leave_memory_at_a_checkpoint() {
    let mut world = with_session();
    world.checkpoint();
    let before = (world.shard.cached_bytes(), world.shard.dirty_bytes());
    (0..20).for_each(|id| upload(&mut world, 1, id, Party::Visitor));
    let bytes = 20 * all_bytes() as usize;
    assert!(world.shard.cached_bytes() > before.0 + bytes && world.shard.dirty_bytes() > before.1 + bytes);
    let changes = world.shard.begin_checkpoint();
    assert_eq!(read(&world, 1, 3), Some(pieces().concat()), "the checkpoint is not written yet");
    world.shard.end_checkpoint(false);
    assert!(world.shard.dirty_bytes() > bytes, "the failed checkpoint's changes are dirty again");
    drop(changes);
    let changes = world.shard.begin_checkpoint();
    // One attachment is deleted during the checkpoint. The next checkpoint must delete its rows.
    world.apply(send(1, Party::Visitor, "a", "", &[5]));
    let act = Act::Recall { seq: 1 };
    let (device, cid) = ("d".into(), "recall".into());
    world.apply(Command::Act { session: session(1), site: None, from: Party::Visitor, device, n: 0, cid, act });
    world.rows.write(changes);
    world.shard.end_checkpoint(true);
    assert!(world.shard.cached_bytes() < before.0 + 64 * 1024, "{}", world.shard.cached_bytes());
    assert_eq!((read(&world, 1, 3), read(&world, 1, 5)), (Some(pieces().concat()), None));
    world.checkpoint();
    assert_eq!((read(&world, 1, 3), attachment_rows(&world)), (Some(pieces().concat()), 19 * 4));
    assert_eq!(world.shard.recount_bytes(), world.shard.cached_bytes());
}

#[test]
fn unsent_upload_still_expires_after_a_restore() {
    let mut world = with_session();
    upload(&mut world, 1, 7, Party::Visitor);
    upload_small(&mut world, 1, 8, Party::Visitor);
    world.apply(send(1, Party::Visitor, "a", "", &[8]));
    world.checkpoint();
    let mut all = crate::Reconciliation::new(1);
    all.read(&world.rows).unwrap();
    let (changes, _) = all.changes(ONE, &world.rows, &|_| None).unwrap();
    world.rows.write(changes);
    world.shard = crate::Shard::open(ONE, 1, &world.rows).unwrap();
    assert_eq!(read(&world, 1, 7), Some(pieces().concat()));
    world.now_ms += ATTACHMENT_UNSENT_MS;
    world.apply(Command::Tick);
    assert_eq!((read(&world, 1, 7), read(&world, 1, 8)), (None, Some(vec![9; 9])));
}
