//! Tests of archiving by a leader, with a real shard and a directory as the archive.

use super::cleanup::Deletions;
use super::files::FileMoves;
use super::mover::{ArchivePass, Rules};
use super::{Archive, ArchiveError, Lookup, MARKER, pack};
#[expect(clippy::disallowed_types, reason = "tests inspect the state")]
use chat::UnguardedReads;
use chat::{Archived, HistoryRange, ObjectContent, ObjectReference};
use cluster::node::ClusterNode;
use cluster::shard::Shard;
use futures_util::future::BoxFuture;
use node_base::bare_node::{self, TestArchive};
use openraft::Vote;
use openraft::raft::AppendEntriesRequest;
use proto::ids::{AttachmentId, SessionId, ShardId, SiteId, VisitorId};
use proto::log::command::{Command, EventBody, Party, SecretBytes};
use proto::model::archive::{ArchiveChange, ArchivedObject, ArchivedRange, FILE_OBJECT_BYTES};
use proto::model::attachment::{Attachment, CHUNK_BYTES_MAX, UrlSecret, Variant};
use proto::peer::{ShardCall, ShardReply};
use proto::version::SERVED_MIN;
use sha2::{Digest, Sha256};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Barrier;

const ONE: ShardId = ShardId(1);
const SITE: SiteId = SiteId(1);
const SESSION: SessionId = SessionId(1);
const DAY: Duration = Duration::from_secs(86_400);
/// Much longer than a loaded machine needs.
const DEADLINE: Duration = Duration::from_secs(30);

struct RealArchive(Arc<Archive>);

impl TestArchive for RealArchive {
    fn fetch(&self, object: ArchivedObject) -> BoxFuture<'static, Option<Archived>> {
        let archive = self.0.clone();
        Box::pin(async move { archive.fetched(object).await })
    }

    fn report_lost(&self, object: &str) {
        self.0.report_lost(object);
    }
}

/// A node with one session and an empty archive.
struct Node {
    cluster: Arc<ClusterNode>,
    archive: Arc<Archive>,
    _data: [tempfile::TempDir; 2],
}

impl Node {
    async fn start() -> Node {
        let place = tempfile::tempdir().unwrap();
        std::fs::write(place.path().join(MARKER), "").unwrap();
        let (archive, data) = (Archive::open(place.path().to_str()).unwrap(), tempfile::tempdir().unwrap());
        let cluster = bare_node::start_without_actors(data.path(), RealArchive(archive.clone())).await;
        let node = Node { cluster, archive, _data: [data, place] };
        wait_until(|| node.cluster.version() >= SERVED_MIN).await;
        let (session, site, visitor) = (SESSION, SITE, VisitorId(1));
        node.propose(Command::OpenSession { session, site, visitor, token: [9; 32] }).await;
        node
    }

    async fn propose(&self, command: Command) {
        let call = self.cluster.router.call(ONE, ShardCall::Propose(command));
        let reply = tokio::time::timeout(DEADLINE, call).await.unwrap();
        let is_done = matches!(reply, ShardReply::Done | ShardReply::Sent { .. });
        assert!(is_done, "{reply:?}");
    }

    async fn send_message(&self, text: &str, attachments: Vec<AttachmentId>) {
        let (session, from, device, cid) = (SESSION, Party::Visitor, "d".into(), text.into());
        let text = text.into();
        self.propose(Command::Send { session, from, device, n: 0, cid, text, reply_to: None, attachments }).await;
    }

    /// If `is_intact` is false, the stored chunks do not match the attachment's SHA-256.
    async fn upload(&self, id: AttachmentId, is_intact: bool) {
        self.upload_bytes(id, &[id.0 as u8; 100], is_intact).await;
    }

    async fn upload_bytes(&self, id: AttachmentId, bytes: &[u8], is_intact: bool) {
        let (by, variant) = (Party::Visitor, Variant::Whole);
        let sha256 = if is_intact { Sha256::digest(bytes).into() } else { [7; 32] };
        let attachment = Attachment {
            id,
            name: "bill.pdf".into(),
            media: "application/pdf".into(),
            bytes: bytes.len() as u64,
            width: 0,
            height: 0,
            thumbnail: 0,
            secret: UrlSecret([5; 16]),
        };
        let session = SESSION;
        for (number, chunk) in (0..).zip(bytes.chunks(CHUNK_BYTES_MAX)) {
            let bytes = SecretBytes(chunk.to_vec());
            self.propose(Command::AttachmentChunk { session, attachment: id, by, variant, number, bytes }).await;
        }
        self.propose(Command::AttachmentDone { session, by, attachment, source: [1; 32], sha256 }).await;
    }

    fn shard(&self) -> Arc<Shard> {
        self.cluster.router.local(ONE).unwrap()
    }

    /// Another replica takes the lead, and then this node wins it back in a later epoch.
    async fn interrupt_leadership(&self) {
        let shard = self.shard();
        let term = shard.serving().unwrap().0 + 1;
        let vote = Vote::new_committed(term, 99);
        let heartbeat = AppendEntriesRequest { vote, prev_log_id: None, entries: Vec::new(), leader_commit: None };
        shard.group.raft.append_entries(heartbeat).await.unwrap();
        shard.group.raft.trigger().elect(false).await.unwrap();
        wait_until(|| shard.serving().is_some_and(|epoch| epoch.0 > term)).await;
    }

    fn lost(&self) -> usize {
        self.archive.lost.lock().len()
    }
}

async fn wait_until(is_done: impl Fn() -> bool) {
    let done = async {
        while !is_done() {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    };
    tokio::time::timeout(DEADLINE, done).await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn damaged_file_is_skipped_and_the_others_are_archived() {
    let node = Node::start().await;
    let (damaged, good) = (AttachmentId(1), AttachmentId(2));
    node.upload(damaged, false).await;
    node.upload(good, true).await;
    node.send_message("both", vec![damaged, good]).await;
    let shard = node.shard();
    let mut rules: BTreeMap<SiteId, Rules> = BTreeMap::new();
    rules.entry(SITE).or_default().files = Some(Duration::ZERO);
    let mut progress = FileMoves::default();
    let pass = ArchivePass::new(&node.archive, &node.cluster, DAY);
    for _ in 0..3 {
        assert!(pass.files(&shard, &rules, &mut progress).await.unwrap());
        let orphans = shard.peek(|state, rows| state.orphan_objects(rows, 9)).unwrap();
        assert!(orphans.is_empty(), "no upload should have started: {orphans:?}");
        assert_eq!(progress.stuck.len(), 1);
        let local = shard.peek(|state, rows| state.local_files(rows, SITE, u64::MAX, 9)).unwrap();
        assert_eq!(local.iter().map(|local| local.file).collect::<Vec<_>>(), [damaged]);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn late_write_is_deleted_even_if_its_writer_is_gone() {
    let node = Node::start().await;
    node.upload(AttachmentId(1), true).await;
    node.send_message("bill", vec![AttachmentId(1)]).await;
    node.propose(Command::Close { session: SESSION, by: Party::Visitor }).await;
    let (shard, mut pass) = (node.shard(), ArchivePass::new(&node.archive, &node.cluster, DAY));
    let rules = BTreeMap::from([(SITE, Rules { files: Some(Duration::ZERO), ..Rules::default() })]);
    pass.files(&shard, &rules, &mut FileMoves::default()).await.unwrap();
    node.propose(Command::Erase { session: SESSION, upto: 9, forget: true }).await;
    let recorded = || shard.peek(|state, rows| state.orphan_objects(rows, 9)).unwrap();
    let name = recorded().pop().unwrap().name;
    let exists = async || node.archive.get(&name, 999).await.is_ok();
    assert!(exists().await);

    // The second time, a new leader takes over.
    let mut progress = [Deletions::default(), Deletions::default()];
    for leader_progress in &mut progress {
        pass.clear(&shard, leader_progress).await;
        assert!(!exists().await, "the first deletion does not wait");
        node.archive.put(&name, b"late".to_vec()).await.unwrap();
        pass.clear(&shard, leader_progress).await;
        assert!(exists().await && recorded().len() == 1, "the second deletion waits");
    }
    pass.orphan_after = Duration::ZERO;
    pass.clear(&shard, &mut progress[1]).await;
    assert!(!exists().await && recorded().is_empty());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn large_file_is_moved_in_objects_only_if_its_hash_matches() {
    let node = Node::start().await;
    let shard = node.shard();
    let (damaged, good, bytes) = (AttachmentId(1), AttachmentId(2), vec![3; FILE_OBJECT_BYTES as usize + 9]);
    node.upload_bytes(damaged, &bytes, false).await;
    node.upload_bytes(good, &bytes, true).await;
    node.send_message("both", vec![damaged, good]).await;
    let rules = BTreeMap::from([(SITE, Rules { files: Some(Duration::ZERO), ..Rules::default() })]);
    let (pass, mut progress) = (ArchivePass::new(&node.archive, &node.cluster, DAY), FileMoves::default());
    assert!(pass.files(&shard, &rules, &mut progress).await.unwrap());
    let sizes = |id| {
        let state = shard.peek(|state, rows| state.attachment(rows, SESSION, id)).unwrap().unwrap();
        state.objects.iter().map(|object| u64::from(object.bytes)).collect::<Vec<_>>()
    };
    assert_eq!((sizes(damaged), sizes(good)), (vec![], vec![FILE_OBJECT_BYTES, 9]));
    let orphans = shard.peek(|state, rows| state.orphan_objects(rows, 9)).unwrap();
    assert!(orphans.len() == 1 && orphans[0].is_dropped, "the damaged file's first object is dropped: {orphans:?}");
    assert!(progress.due_ms.contains_key(&SITE), "the damaged file still waits");
}

#[test]
fn sites_take_turns_when_there_are_many() {
    let all = || (1..=450).map(|site| (SiteId(site), ()));
    let mut progress = FileMoves::default();
    let mut next_batch = |all: &mut dyn Iterator<Item = (SiteId, ())>| {
        let sites = progress.sites(all);
        (sites.len(), sites.first().map(|(site, ())| site.0), sites.last().map(|(site, ())| site.0))
    };
    for _ in 0..2 {
        assert_eq!(next_batch(&mut all()), (200, Some(1), Some(200)));
        assert_eq!(next_batch(&mut all()), (200, Some(201), Some(400)));
        assert_eq!(next_batch(&mut all()), (50, Some(401), Some(450)));
    }
    assert_eq!(next_batch(&mut all()).0, 200);
    assert_eq!(next_batch(&mut all().take(150)), (0, None, None), "the remaining sites were deleted");
    assert_eq!(next_batch(&mut all().take(150)), (150, Some(1), Some(150)));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn object_is_reported_lost_only_while_still_referenced() {
    let node = Node::start().await;
    node.send_message("hello", Vec::new()).await;
    node.propose(Command::Close { session: SESSION, by: Party::Visitor }).await;
    let shard = node.shard();
    let read = |state: &mut chat::Shard, rows: &dyn chat::Rows| {
        state.history(rows, SESSION, HistoryRange::After(0), 9, usize::MAX)
    };
    let events = shard.peek(|state, rows| read(state, rows)).unwrap().unwrap().events;
    let name = "c/1/s/never-written".to_owned();
    let object = ArchivedObject { name: name.clone(), sha256: [3; 32], bytes: 10, plain_bytes: 20 };
    let range = ArchivedRange { object: Some(object), ..chat::archived_range(&events).unwrap() };
    let change = |change| Command::Archive { session: SESSION, change: Box::new(change) };
    node.propose(change(ArchiveChange::Begin { objects: vec![name] })).await;
    node.propose(change(ArchiveChange::Moved { ranges: vec![range] })).await;
    // Simulates an erasure during the request to the archive.
    let once = || {
        let mut is_first = true;
        move |state: &mut chat::Shard, rows: &dyn chat::Rows| match std::mem::take(&mut is_first) {
            true => read(state, rows).map(|_| ()),
            false => Ok(()),
        }
    };
    assert_eq!(shard.peek_with_archive(once()).await, Ok(()));
    assert!(matches!(shard.peek_reporting_loss(once()), Ok(((), false))));
    assert_eq!(node.lost(), 0);
    let result = shard.peek_with_archive(read).await.map(drop);
    assert_eq!(result, Err(ShardReply::Refused(proto::peer::Refused::ArchiveUnavailable)));
    assert_eq!(node.lost(), 1);
    let left = shard.peek_skipping_lost(read).await.unwrap().unwrap().events;
    assert!(left.iter().all(|event| event.body == EventBody::Gone), "{left:?}");
    let (found, is_lost) = shard.peek_reporting_loss(read).unwrap();
    assert!(is_lost && found.is_some_and(|page| page.events.len() == events.len()));
    assert_eq!(node.lost(), 1, "the loss is reported once");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_object_that_a_late_rewrite_brings_back_is_deleted_again() {
    let node = Node::start().await;
    node.send_message("hello", Vec::new()).await;
    node.propose(Command::Close { session: SESSION, by: Party::Visitor }).await;
    let page = node.shard().peek(|state, rows| state.history(rows, SESSION, HistoryRange::After(0), 9, usize::MAX));
    let events = page.unwrap().unwrap().events;
    let name = format!("c/1/{SESSION}/1-2-0");
    let object = ArchivedObject { name: name.clone(), sha256: [3; 32], bytes: 10, plain_bytes: 20 };
    let range = ArchivedRange { object: Some(object), ..chat::archived_range(&events).unwrap() };
    let change = |change| Command::Archive { session: SESSION, change: Box::new(change) };
    for (command, is_kept) in [
        (change(ArchiveChange::Begin { objects: vec![name.clone()] }), true),
        (change(ArchiveChange::Moved { ranges: vec![range] }), true),
        (Command::Erase { session: SESSION, upto: 9, forget: true }, false),
        (change(ArchiveChange::Deleted { object: name.clone() }), false),
    ] {
        node.archive.put(&name, b"old".to_vec()).await.unwrap();
        let (place, gate) = (node.archive.place().unwrap(), Arc::new(Barrier::new(2)));
        *place.gate.lock() = Some(gate.clone());
        let during_the_write = Box::pin(async {
            gate.wait().await;
            node.interrupt_leadership().await;
            node.propose(command.clone()).await;
            if !is_kept {
                // Another leader does not wait for this node's lock.
                place.delete(std::iter::once(name.clone())).await.unwrap();
            }
            gate.wait().await;
        });
        let rewrite = Box::pin(node.archive.rewrite(&node.cluster, ONE, &name));
        let both = futures_util::future::join(rewrite, during_the_write);
        let (written, ()) = tokio::time::timeout(DEADLINE, both).await.unwrap();
        assert!(written.unwrap().is_some_and(|bytes| bytes > 0));
        assert_eq!(node.archive.get(&name, 99).await.is_ok(), is_kept, "after {command:?}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn backup_distinguishes_lost_truncated_and_erased_objects() {
    let node = Node::start().await;
    node.send_message("hello", Vec::new()).await;
    node.propose(Command::Close { session: SESSION, by: Party::Visitor }).await;
    let page = node.shard().peek(|state, rows| state.history(rows, SESSION, HistoryRange::After(0), 9, usize::MAX));
    let events = page.unwrap().unwrap().events;
    let folder = ArchivePass::new(&node.archive, &node.cluster, DAY).folder(&node.shard()).unwrap();
    let [whole, rest] = [0, 1].map(|skipped| pack::pack(&folder, SESSION, 7, &events[skipped..]).remove(0));
    let change = |change| Command::Archive { session: SESSION, change: Box::new(change) };
    for packed in [&whole, &rest] {
        node.propose(change(ArchiveChange::Begin { objects: vec![packed.object.name.clone()] })).await;
        node.archive.put(&packed.object.name, packed.bytes.clone()).await.unwrap();
    }
    node.propose(change(ArchiveChange::Moved { ranges: vec![whole.range.clone()] })).await;
    let content = ObjectContent::Events { first: 1, last: whole.range.last, sha256: whole.object.sha256 };
    let reference = ObjectReference { session: SESSION, name: whole.object.name.clone(), content };
    let look_up = || Box::pin(node.archive.look_up(&node.cluster, ONE, &reference));
    assert!(matches!(look_up().await, Ok(Lookup::Found(bytes)) if bytes == whole.bytes));

    node.archive.delete(&reference.name).await.unwrap();
    assert!(matches!(look_up().await, Err(ArchiveError::Missing)));
    node.propose(change(ArchiveChange::Truncated { range: rest.range.clone() })).await;
    let Ok(Lookup::Truncated { name, bytes }) = look_up().await else { panic!("the successor was not found") };
    assert_eq!(pack::range_in(&name, &bytes).unwrap(), rest.range);
    node.propose(Command::Erase { session: SESSION, upto: 9, forget: true }).await;
    assert!(matches!(look_up().await, Ok(Lookup::Deleted)));
    node.archive.delete(MARKER).await.unwrap();
    assert!(
        matches!(look_up().await, Err(ArchiveError::WrongLocation)),
        "a missing marker must not count as a deletion"
    );
}

#[test]
fn largest_file_object_fits_through_2_mbit_s_before_it_counts_as_abandoned() {
    let needed_s = 2 * FILE_OBJECT_BYTES / 250_000;
    let allowed_s = super::store_timeout(FILE_OBJECT_BYTES).as_secs();
    assert!((2 * needed_s..15 * 60).contains(&allowed_s), "{allowed_s}");
}
