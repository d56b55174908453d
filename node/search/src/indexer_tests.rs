//! Tests of an indexer that follows a running replica.

mod deferred_commits;
mod emails;

use super::index::{Index, Progress};
use super::tests::{SITE, found};
use crate::background_thread::BackgroundThread;
use crate::indexer::{ReplicaIndexer, Turn};
use crate::throttle::Load;
#[expect(clippy::disallowed_types, reason = "tests inspect the state")]
use chat::UnguardedReads;
use chat::{Archived, HistoryRange, archived_range};
use cluster::node::ClusterNode;
use cluster::shard::Shard;
use futures_util::future::BoxFuture;
use node_base::bare_node::{self, TestArchive};
use proto::ids::{AttachmentId, SessionId, ShardId, SiteId, VisitorId};
use proto::log::command::{Command, Party, SecretBytes};
use proto::model::action::Act;
use proto::model::archive::{ArchiveChange, ArchivedObject, ArchivedRange};
use proto::model::attachment::{Attachment, UrlSecret, Variant};
use proto::model::channel::DEVICE_EMAIL;
use proto::peer::{ShardCall, ShardReply};
use proto::version::SERVED_MIN;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

const OTHER: SiteId = SiteId(2);
const DEADLINE: Duration = Duration::from_secs(60);

/// An archive that reports every object as lost once it is available.
struct EmptyArchive {
    is_available: Arc<AtomicBool>,
}

impl TestArchive for EmptyArchive {
    fn fetch(&self, _: ArchivedObject) -> BoxFuture<'static, Option<Archived>> {
        Box::pin(std::future::ready(self.is_available.load(Ordering::Relaxed).then_some(Archived::Lost)))
    }
}

struct Node {
    cluster: Arc<ClusterNode>,
    data: tempfile::TempDir,
}

impl Node {
    async fn start() -> Node {
        Self::start_with(()).await
    }

    async fn start_with(archive: impl TestArchive) -> Node {
        let data = tempfile::tempdir().unwrap();
        let cluster = bare_node::start_without_actors(data.path(), archive).await;
        let node = Node { cluster, data };
        for (id, site) in [(1, SITE), (2, OTHER)] {
            let (session, visitor) = (SessionId(id), VisitorId(id));
            node.propose(Command::OpenSession { session, site, visitor, token: [9; 32] }).await;
        }
        node
    }

    async fn propose(&self, command: Command) {
        let call = self.cluster.router.call(ShardId(1), ShardCall::Propose(command));
        let reply = tokio::time::timeout(DEADLINE, call).await.unwrap();
        assert!(matches!(reply, ShardReply::Done | ShardReply::Sent { .. }), "{reply:?}");
    }

    async fn send_message(&self, session: u128, n: u64, text: &str) {
        let (device, cid, text) = ("d".into(), format!("c{n}").into(), text.into());
        let (session, from) = (SessionId(session), Party::Visitor);
        self.propose(Command::Send { session, from, device, n, cid, text, reply_to: None, attachments: Vec::new() })
            .await;
    }

    async fn act(&self, n: u64, act: Act) {
        let (session, device, cid) = (SessionId(1), "d".into(), format!("c{n}").into());
        self.propose(Command::Act { session, site: None, from: Party::Visitor, device, n, cid, act }).await;
    }

    fn shard(&self) -> Arc<Shard> {
        self.cluster.router.local(ShardId(1)).unwrap()
    }

    fn dir(&self) -> PathBuf {
        self.data.path().join("search").join("test")
    }

    fn indexer(&self) -> ReplicaIndexer {
        ReplicaIndexer::new(self.shard(), self.dir(), "test".into(), BackgroundThread::start())
    }
}

/// Runs the indexer until all events are searchable.
fn catch_up(indexer: &mut ReplicaIndexer) -> Arc<Index> {
    let mut now = Instant::now();
    for _ in 0..100 {
        // Simulates time passing, for the next commit and for the next attempt after a failure.
        now += Duration::from_secs(5);
        indexer.turn(now);
        if let Some((index, known)) = indexer.searchable().index()
            && known > 0
            && indexer.searchable().behind() == 0
        {
            return index;
        }
    }
    panic!("the index does not catch up");
}

/// Creates an index with this progress, as an earlier run would have left it.
fn create_index_with(dir: &Path, progress: Progress) {
    let (index, _) = Index::open(dir, "test").unwrap();
    index.writer().unwrap().commit(progress).unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn file_names_are_found_until_their_message_is_recalled() {
    let node = Node::start().await;
    let session = SessionId(1);
    let by = Party::Visitor;
    for (n, name, text) in [(1_u64, "invoice_4711.pdf", ""), (2, "receipt.pdf", "see")] {
        let id = AttachmentId(u128::from(n));
        let bytes = SecretBytes(vec![9]);
        let variant = Variant::Whole;
        node.propose(Command::AttachmentChunk { session, attachment: id, by, variant, number: 0, bytes }).await;
        let media = "application/pdf".into();
        let secret = UrlSecret([5; 16]);
        let attachment =
            Attachment { id, name: name.into(), media, bytes: 1, width: 0, height: 0, thumbnail: 0, secret };
        node.propose(Command::AttachmentDone { session, by, attachment, source: [1; 32], sha256: [2; 32] }).await;
        let cid = format!("c{n}").into();
        let text = text.into();
        let attachments = vec![id];
        node.propose(Command::Send {
            session,
            from: by,
            device: "d".into(),
            n,
            cid,
            text,
            reply_to: None,
            attachments,
        })
        .await;
    }
    let mut indexer = node.indexer();
    assert_eq!(found(&catch_up(&mut indexer), SITE, "invoice 4711"), [1]);
    node.act(3, Act::Edit { seq: 2, text: "look".into() }).await;
    node.act(4, Act::Recall { seq: 1 }).await;
    let index = catch_up(&mut indexer);
    assert_eq!((found(&index, SITE, "look receipt.pdf"), found(&index, SITE, "invoice")), (vec![2], vec![]));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn index_follows_messages_edits_and_recalls() {
    let node = Node::start().await;
    node.send_message(1, 1, "我想申请退款").await;
    node.send_message(2, 1, "foreign parcel").await;
    let mut indexer = node.indexer();
    let index = catch_up(&mut indexer);
    assert_eq!((found(&index, SITE, "退款"), found(&index, SITE, "parcel")), (vec![1], vec![]));
    assert_eq!(found(&index, OTHER, "parcel"), [1]);
    assert_eq!(indexer.turn(Instant::now()), Turn::Idle, "nothing more to do");

    node.send_message(1, 2, "wrong words").await;
    node.send_message(1, 3, "never mind").await;
    node.act(4, Act::Edit { seq: 2, text: "right words".into() }).await;
    let index = catch_up(&mut indexer);
    assert_eq!((found(&index, SITE, "wrong"), found(&index, SITE, "right")), (vec![], vec![2]));
    node.act(5, Act::Edit { seq: 2, text: "last words".into() }).await;
    node.act(6, Act::Recall { seq: 3 }).await;
    // Simulates a process that ends between two commits.
    indexer.turn(Instant::now());
    drop((indexer, index));
    let mut indexer = node.indexer();
    let index = catch_up(&mut indexer);
    assert_eq!(found(&index, SITE, "words"), [2]);
    for removed in ["wrong", "right", "never"] {
        assert_eq!(found(&index, SITE, removed), [0; 0], "{removed}");
    }
    assert_eq!(index.documents(), 3, "the message, the edited one, and that of the other site");
    drop((indexer, index));
    node.cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn indexer_is_idle_only_when_nothing_is_left_to_do() {
    let node = Node::start().await;
    let mut indexer = node.indexer();
    assert!(!indexer.is_idle(), "the index is not open");
    let mut now = Instant::now();
    // Runs the indexer as the node does, and returns the number of searchable documents.
    let mut index_pending = |indexer: &mut ReplicaIndexer| {
        for _ in 0..100 {
            if indexer.is_idle() {
                return indexer.searchable().index().unwrap().0.documents();
            }
            now += Duration::from_secs(20);
            indexer.turn(now);
        }
        panic!("the indexer did not become idle");
    };
    node.send_message(1, 1, "a parcel").await;
    assert_eq!(index_pending(&mut indexer), 1);
    node.send_message(1, 2, "another parcel").await;
    assert_eq!(index_pending(&mut indexer), 2);
    node.act(3, Act::Recall { seq: 1 }).await;
    assert_eq!(index_pending(&mut indexer), 1);
    assert!(indexer.searchable().index().unwrap().0.segments_to_purge().unwrap().is_empty());
    indexer.searchable().mark_damaged();
    assert!(!indexer.is_idle(), "the index is damaged");
    drop(indexer);
    node.cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_small_index_is_ready_as_soon_as_it_was_read() {
    let node = Node::start().await;
    for n in 1..=70 {
        node.send_message(1, n, "a parcel").await;
    }
    let (mut indexer, now) = (node.indexer(), Instant::now());
    while indexer.turn(now) == Turn::Busy {}
    let (index, _) = indexer.searchable().index().unwrap();
    assert_eq!((index.documents(), indexer.searchable().behind()), (70, 0));
    drop((indexer, index));
    node.cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn erased_messages_leave_the_index_and_later_ones_stay() {
    let node = Node::start().await;
    let (session, by) = (SessionId(1), Party::Visitor);
    node.send_message(1, 1, "old parcel").await;
    node.propose(Command::Close { session, by }).await;
    node.send_message(1, 2, "new parcel").await;
    node.propose(Command::Close { session, by }).await;
    let mut indexer = node.indexer();
    assert_eq!(found(&catch_up(&mut indexer), SITE, "parcel").len(), 2);
    node.propose(Command::Erase { session, upto: 2, forget: false }).await;
    let index = catch_up(&mut indexer);
    assert_eq!((found(&index, SITE, "old"), found(&index, SITE, "new")), (vec![], vec![3]));
    node.propose(Command::Erase { session, upto: u64::MAX, forget: true }).await;
    let index = catch_up(&mut indexer);
    assert_eq!((found(&index, SITE, "parcel"), index.documents()), (vec![], 0));
    node.send_message(1, 3, "another parcel").await;
    assert_eq!(found(&catch_up(&mut indexer), SITE, "parcel").len(), 1);
    drop((indexer, index));
    node.cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn index_switches_from_histories_to_feed_without_duplicates() {
    let node = Node::start().await;
    for n in 1..=150 {
        node.send_message(1, n, &format!("parcel {n}")).await;
        node.send_message(2, n, "foreign parcel").await;
    }
    node.act(151, Act::Edit { seq: 150, text: "letter 150".into() }).await;
    node.act(152, Act::Recall { seq: 149 }).await;
    // The build began when the feed was at 100. Later events are in the histories and in the feed.
    create_index_with(&node.dir(), Progress::Walk { after: None, from: 100, seen: 100, known: 0 });
    let mut indexer = node.indexer();
    let index = catch_up(&mut indexer);
    assert_eq!(index.documents(), 149 + 150);
    assert_eq!(found(&index, SITE, "parcel").len(), 100, "the search limit");
    assert_eq!((found(&index, SITE, "letter"), found(&index, SITE, "149")), (vec![150], vec![]));
    assert_eq!((found(&index, SITE, "\"parcel 7\""), found(&index, SITE, "foreign")), (vec![7], vec![]));
    drop((indexer, index));
    node.cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn index_behind_the_feed_stays_searchable_and_catches_up() {
    let node = Node::start().await;
    for (n, text) in (1..).zip(["early parcel", "wrong words", "never mind"]) {
        node.send_message(1, n, text).await;
    }
    node.send_message(2, 1, "erased parcel").await;
    let start = || {
        let mut indexer = node.indexer();
        indexer.feed_lag_max = 10;
        indexer
    };
    let mut indexer = start();
    let index = catch_up(&mut indexer);
    node.act(4, Act::Edit { seq: 2, text: "right words".into() }).await;
    node.act(5, Act::Recall { seq: 3 }).await;
    node.propose(Command::Close { session: SessionId(2), by: Party::Visitor }).await;
    node.propose(Command::Erase { session: SessionId(2), upto: u64::MAX, forget: true }).await;
    for n in 6..156 {
        node.send_message(1, n, "late parcel").await;
    }

    // A turn that began a second ago reads only one slice.
    for _ in 0..3 {
        assert_eq!(indexer.turn(Instant::now() - Duration::from_secs(1)), Turn::Busy);
        assert!(Arc::ptr_eq(&index, &indexer.searchable().index().unwrap().0), "the index is kept");
        assert_eq!(found(&index, SITE, "early"), [1]);
        assert!(indexer.searchable().behind() > 0);
    }
    // The process ends after a commit in the middle of a session.
    let commit_due = Instant::now() + Duration::from_secs(1);
    tokio::time::sleep_until((commit_due + Duration::from_millis(100)).into()).await;
    indexer.turn(commit_due);
    assert!((50..150).contains(&index.documents()), "{}", index.documents());
    drop((indexer, index));
    assert!(matches!(Index::open(&node.dir(), "test").unwrap().1, Some(Progress::Walk { known: 50.., .. })));

    // This message is in the history and in the feed.
    node.send_message(1, 156, "last parcel").await;
    let index = catch_up(&mut start());
    assert_eq!(index.documents(), 2 + 150 + 1);
    assert_eq!((found(&index, SITE, "right"), found(&index, SITE, "last")), (vec![2], vec![156]));
    for (site, removed) in [(SITE, "wrong"), (SITE, "never"), (OTHER, "erased")] {
        assert_eq!(found(&index, site, removed), [0; 0], "{removed}");
    }
    node.cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn recall_removes_the_note_that_quotes_the_email() {
    let node = Node::start().await;
    let note = |of| {
        let (session, site, device, cid) =
            (SessionId(1), Some(SITE), DEVICE_EMAIL.into(), chat::omission_note_cid(of).into());
        let act = Act::Note { text: "signature".into(), mentions: Vec::new() };
        Command::Act { session, site, from: Party::System, device, n: 0, cid, act }
    };
    node.propose(Command::SetShardVersion { version: SERVED_MIN }).await;
    node.send_message(1, 1, "first email").await;
    node.send_message(1, 2, "second email").await;
    node.propose(note(1)).await;
    let mut indexer = node.indexer();
    assert_eq!(found(&catch_up(&mut indexer), SITE, "signature"), [3]);
    node.act(3, Act::Recall { seq: 1 }).await;
    node.act(4, Act::Recall { seq: 2 }).await;
    node.propose(note(2)).await;
    assert!(found(&catch_up(&mut indexer), SITE, "signature").is_empty());
    drop(indexer);
    node.cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_due_purge_does_not_wait_for_the_end_of_an_overload() {
    let node = Node::start().await;
    node.send_message(1, 1, "a parcel").await;
    node.send_message(1, 2, "never mind").await;
    let mut indexer = node.indexer();
    assert!(!indexer.can_wait(Instant::now()), "the index is not open");
    let index = catch_up(&mut indexer);
    node.act(3, Act::Recall { seq: 2 }).await;
    let recalled = Instant::now() + Duration::from_secs(1_000);
    indexer.turn(recalled);
    assert!(indexer.can_wait(recalled) && index.holds(SITE, "never"));
    let due = recalled + indexer.purge_after;
    assert!(!indexer.can_wait(due));
    indexer.turn(due);
    assert!(indexer.can_wait(due) && !index.holds(SITE, "never"));
    drop((indexer, index));
    node.cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn erased_text_leaves_the_files_of_an_index_that_is_behind() {
    let node = Node::start().await;
    node.send_message(1, 1, "kept parcel").await;
    node.send_message(2, 1, "secret parcel").await;
    drop(catch_up(&mut node.indexer()));
    for n in 2..30 {
        node.send_message(1, n, "late parcel").await;
    }
    node.propose(Command::Close { session: SessionId(2), by: Party::Visitor }).await;
    node.propose(Command::Erase { session: SessionId(2), upto: u64::MAX, forget: true }).await;

    // On a saturated node, a turn that began seconds ago reads only eight events.
    let worker = BackgroundThread::start();
    worker.pace.record_load(Load::Saturated, Duration::ZERO);
    let mut indexer = ReplicaIndexer::new(node.shard(), node.dir(), "test".into(), worker);
    indexer.purge_after = Duration::from_secs(1);
    let opened = Instant::now() - Duration::from_secs(5);
    assert_eq!(indexer.turn(opened), Turn::Busy);
    let (index, _) = indexer.searchable().index().unwrap();
    assert!(indexer.can_wait(opened) && index.holds(OTHER, "secret"));
    let due = opened + 2 * indexer.purge_after;
    assert!(!indexer.can_wait(due));
    assert_eq!(indexer.turn(due), Turn::Busy);
    assert!(!index.holds(OTHER, "secret") && index.holds(SITE, "kept"));
    assert_eq!(catch_up(&mut indexer).documents(), 29);
    drop((indexer, index));
    node.cluster.stop().await;
}

#[test]
fn history_scan_from_a_released_build_is_resumed() {
    let progress: Progress = serde_json::from_str(r#"{"walk":{"after":7,"from":8,"seen":9}}"#).unwrap();
    assert_eq!(progress, Progress::Walk { after: Some(7), from: 8, seen: 9, known: 0 });
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn events_read_before_an_archive_failure_are_indexed_once() {
    let is_available = Arc::new(AtomicBool::new(false));
    let node = Node::start_with(EmptyArchive { is_available: is_available.clone() }).await;
    node.send_message(1, 1, "one parcel").await;
    node.send_message(2, 1, "an archived parcel").await;
    let archived = SessionId(2);
    node.propose(Command::Close { session: archived, by: Party::Visitor }).await;
    let page = node.shard().peek(|state, rows| state.history(rows, archived, HistoryRange::After(0), 9, usize::MAX));
    let name = "c/1/s/object".to_owned();
    let object = ArchivedObject { name: name.clone(), sha256: [3; 32], bytes: 10, plain_bytes: 20 };
    let range = ArchivedRange { object: Some(object), ..archived_range(&page.unwrap().unwrap().events).unwrap() };
    for change in [ArchiveChange::Begin { objects: vec![name] }, ArchiveChange::Moved { ranges: vec![range] }] {
        node.propose(Command::Archive { session: archived, change: Box::new(change) }).await;
    }
    let head = node.shard().feed_head();
    create_index_with(&node.dir(), Progress::Walk { after: None, from: head, seen: head, known: 0 });

    let (mut indexer, now) = (node.indexer(), Instant::now());
    assert_eq!(indexer.turn(now), Turn::Idle);
    assert!(indexer.searchable().index().is_some_and(|(_, known)| known == 0), "it waits for the archive");
    is_available.store(true, Ordering::Relaxed);
    assert_eq!(found(&catch_up(&mut indexer), SITE, "parcel"), [1]);
    drop(indexer);
    node.cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn index_that_is_ahead_or_damaged_is_rebuilt() {
    let node = Node::start().await;
    node.send_message(1, 1, "我想申请退款").await;
    create_index_with(&node.dir(), Progress::Feed { after: 10_000, again: 0 });
    let mut indexer = node.indexer();
    indexer.turn(Instant::now());
    assert!(indexer.searchable().index().is_none(), "the index is closed until it is rebuilt");
    assert_eq!(found(&catch_up(&mut indexer), SITE, "退款"), [1]);
    indexer.searchable().mark_damaged();
    assert_eq!(indexer.turn(Instant::now()), Turn::Idle);
    assert!(indexer.searchable().index().is_none(), "a search marked the index as damaged");
    assert_eq!(found(&catch_up(&mut indexer), SITE, "退款"), [1]);
    drop(indexer);
    for file in std::fs::read_dir(node.dir()).unwrap().flatten() {
        if file.path().extension().is_some_and(|end| end == "term") {
            std::fs::write(file.path(), "x").unwrap();
        }
    }
    assert_eq!(found(&catch_up(&mut node.indexer()), SITE, "退款"), [1]);
    // If the directory is not writable, the shard continues without an index.
    std::fs::remove_dir_all(node.dir()).unwrap();
    std::fs::write(node.dir(), "a file").unwrap();
    let mut indexer = node.indexer();
    assert_eq!(indexer.turn(Instant::now()), Turn::Idle);
    node.send_message(1, 2, "still here").await;
    std::fs::remove_file(node.dir()).unwrap();
    assert_eq!(found(&catch_up(&mut indexer), SITE, "here"), [2]);
    drop(indexer);
    node.cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn index_stays_searchable_while_it_cannot_be_written() {
    let node = Node::start().await;
    node.send_message(1, 1, "early parcel").await;
    node.send_message(1, 2, "never mind").await;
    let (mut indexer, mut now) = (node.indexer(), Instant::now());
    catch_up(&mut indexer);
    // Each commit fails at its last step and leaves its files behind, as on a full disk.
    let obstacle = node.dir().join("meta.json.new");
    std::fs::create_dir(&obstacle).unwrap();
    node.act(3, Act::Recall { seq: 2 }).await;
    node.send_message(1, 4, "late parcel").await;
    let mut retry = |indexer: &mut ReplicaIndexer| {
        now += Duration::from_secs(600);
        indexer.turn(now);
        let (index, known) = indexer.searchable().index().unwrap();
        assert!(known > 0);
        (found(&index, SITE, "parcel"), indexer.searchable().behind() > 0)
    };
    for _ in 0..5 {
        assert_eq!(retry(&mut indexer), (vec![1], true));
    }
    indexer = node.indexer();
    assert_eq!(retry(&mut indexer), (vec![1], true), "after a restart");
    std::fs::remove_dir(&obstacle).expect("the index was not deleted");
    assert_eq!(retry(&mut indexer), (vec![4, 1], false));
    drop(indexer);
    node.cluster.stop().await;
}
