//! Tests that a fault in one session does not affect the others. The actors run on a cluster of one node.

use crate::test_node;
#[expect(clippy::disallowed_types, reason = "tests inspect the state")]
use chat::UnguardedReads;
use cluster::node::ClusterNode;
use cluster::router::ReplyTo;
use proto::ids::{SessionId, ShardId, SiteId, VisitorId};
use proto::log::command::{Command, Party, SecretBytes};
use proto::model::desk::About;
use proto::model::email::EmailChange;
use proto::model::expiry::ExpiryKind;
use proto::peer::{Page, Refused, ShardCall, ShardReply};
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::oneshot;

pub(super) const ONE: ShardId = ShardId(1);
pub(super) const TARGET: SessionId = SessionId(1);
const OTHER: SessionId = SessionId(2);
/// The timeout for each wait. It is much longer than even a busy machine needs.
pub(super) const DEADLINE: Duration = Duration::from_secs(30);
/// A page size that no client asks for: it causes the panic.
const PANIC_LIMIT: u32 = u32::MAX;

/// Where in the actor's work a panic is caused.
pub enum PanicStage {
    Actor,
    Read,
}

/// Panics on calls that no real client makes: typing as the system, and a page of `PANIC_LIMIT` events.
pub fn panic_on_test_call(call: &ShardCall, stage: PanicStage) {
    let is_requested = match stage {
        PanicStage::Actor => matches!(call, ShardCall::Typing { party: Party::System, .. }),
        PanicStage::Read => matches!(call, ShardCall::History { limit: PANIC_LIMIT, .. }),
    };
    assert!(!is_requested, "panic injected by the test");
}

fn panic_in_actor(session: SessionId) -> ShardCall {
    ShardCall::Typing { session, party: Party::System, on: true, draft: String::new() }
}

pub(super) fn history(session: SessionId, limit: u32) -> ShardCall {
    ShardCall::History { session, page: Page::Latest, limit, site: None }
}

pub(super) fn send(session: SessionId, n: u64) -> ShardCall {
    let (device, cid, text) = ("d".into(), format!("c{n}").into(), "hello".into());
    ShardCall::Propose(Command::Send {
        session,
        from: Party::Visitor,
        device,
        n,
        cid,
        text,
        reply_to: None,
        attachments: Vec::new(),
    })
}

pub(super) struct Node {
    pub(super) cluster: Arc<ClusterNode>,
    _data: tempfile::TempDir,
}

impl Node {
    pub(super) async fn start() -> Node {
        // All sessions are in the same shard, which must keep running.
        let (cluster, data) = test_node::start_single_node().await;
        let node = Node { cluster, _data: data };
        for session in [TARGET, OTHER] {
            let (site, visitor) = (SiteId(1), VisitorId(session.0));
            let open = Command::OpenSession { session, site, visitor, token: [9; 32] };
            assert_eq!(node.call(ShardCall::Propose(open)).await, ShardReply::Done);
            assert_eq!(node.seq_of(send(session, 1)).await, Some(1));
        }
        node
    }

    async fn call(&self, call: ShardCall) -> ShardReply {
        tokio::time::timeout(DEADLINE, self.cluster.router.call(ONE, call)).await.unwrap()
    }

    async fn seq_of(&self, call: ShardCall) -> Option<u64> {
        match self.call(call).await {
            ShardReply::Sent { seq, .. } => Some(seq),
            _ => None,
        }
    }

    /// The shard's state of one session. The state of the whole shard is not comparable, because its desk also changes
    /// it.
    fn state_of(&self, session: SessionId) -> chat::SessionView {
        self.cluster.router.local(ONE).unwrap().peek(|state, rows| state.session(rows, session)).unwrap().unwrap()
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn visitor_who_connects_keeps_a_session_that_was_about_to_expire() {
    let node = Node::start().await;
    let [returning, absent] = [3, 4].map(SessionId);
    let propose = async |command| node.call(ShardCall::Propose(command)).await;
    let attach = async |session, token| node.call(ShardCall::Attach { session, token: Some(token), after: None }).await;
    for session in [returning, absent] {
        let (site, visitor) = (SiteId(1), VisitorId(session.0));
        assert_eq!(propose(Command::OpenSession { session, site, visitor, token: [9; 32] }).await, ShardReply::Done);
        assert_eq!(propose(Command::RecordUse { session, at_ms: 1 }).await, ShardReply::Done);
    }
    assert!(matches!(attach(returning, [9; 32]).await, ShardReply::Attached(_)));
    assert!(matches!(attach(absent, [8; 32]).await, ShardReply::Refused(_)), "a wrong token is refused");

    let expire = |session| Command::Expire { session, kind: ExpiryKind::EmptySession, before_ms: 2 };
    assert!(matches!(propose(expire(returning)).await, ShardReply::Refused(_)));
    assert_eq!(propose(expire(absent)).await, ShardReply::Done);
    node.cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn forged_email_links_stay_out_of_the_log() {
    let node = Node::start().await;
    let applied_index = || node.cluster.router.local(ONE).unwrap().group.core.applied_index();
    let (session, forged) = (TARGET, || SecretBytes(vec![1; 16]));
    let confirm = EmailChange::Confirm { session, address: "eve@example.com".into(), proof: forged() };
    for change in [confirm, EmailChange::Unsubscribe { session, secret: forged() }] {
        // The shard also logs its own work, but a logged link would advance the index in every attempt.
        let deadline = Instant::now() + DEADLINE;
        loop {
            let before = applied_index();
            let reply = node.call(ShardCall::Propose(Command::Email { change: change.clone() })).await;
            assert_eq!(reply, ShardReply::Refused(Refused::TargetInvalid));
            // A read waits until everything committed is applied.
            node.call(history(TARGET, 1)).await;
            if applied_index() == before {
                break;
            }
            assert!(Instant::now() < deadline, "{change:?} is logged");
        }
    }
    node.cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn facts_that_devices_report_at_the_same_time_all_stay() {
    let node = Node::start().await;
    let facts: Vec<_> = (0..8).map(|device| (format!("device{device}"), "seen".to_owned())).collect();
    let report = |fact: &(String, String)| {
        let about = About { facts: vec![fact.clone()], ..About::default() };
        node.cluster.router.call(ONE, ShardCall::Propose(Command::SetVisitorInfo { session: TARGET, about }))
    };
    let replies = futures_util::future::join_all(facts.iter().map(report));
    let replies = tokio::time::timeout(DEADLINE, replies).await.unwrap();
    assert!(replies.iter().all(|reply| *reply == ShardReply::Done), "{replies:?}");
    assert_eq!(node.state_of(TARGET).facts, facts);
    node.cluster.stop().await;
}

/// Waits until the counter of panics has this value.
async fn wait_for_panics(recorder: &node_base::telemetry::metric_recorder::Recorder, count: u64) {
    let expected = format!("\nchat_session_panics_total {count}\n");
    let counted = async {
        while !recorder.render().contains(&expected) {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    };
    tokio::time::timeout(DEADLINE, counted).await.unwrap_or_else(|_| panic!("not{expected}: {}", recorder.render()));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_panic_in_one_session_leaves_its_state_intact_and_the_others_untouched() {
    let recorder = node_base::telemetry::metrics::install().unwrap();
    let node = Node::start().await;
    let (before, is_retry) =
        (node.state_of(TARGET), |reply: &ShardReply| matches!(reply, ShardReply::Overloaded { .. }));

    let reply = node.call(panic_in_actor(TARGET)).await;
    assert!(is_retry(&reply), "{reply:?}");
    wait_for_panics(&recorder, 1).await;
    let reply = node.call(history(TARGET, PANIC_LIMIT)).await;
    assert!(is_retry(&reply), "{reply:?}");
    wait_for_panics(&recorder, 2).await;
    assert_eq!(node.state_of(TARGET), before, "nothing was logged");

    // The other session answers while this one panics, and the calls queued after the panic are answered too.
    let (tx, queued) = oneshot::channel();
    node.cluster.router.send(ONE, panic_in_actor(TARGET), ReplyTo::Nobody);
    node.cluster.router.send(ONE, send(TARGET, 2), ReplyTo::Oneshot(tx));
    assert_eq!(node.seq_of(send(OTHER, 2)).await, Some(2));
    let queued = tokio::time::timeout(DEADLINE, queued).await.unwrap().unwrap();
    assert!(is_retry(&queued) || matches!(queued, ShardReply::Sent { seq: 2, .. }), "{queued:?}");
    wait_for_panics(&recorder, 3).await;

    // Retry the same send. The session has a new actor, and no state was lost.
    assert_eq!(node.seq_of(send(TARGET, 2)).await, Some(2));
    let ShardReply::History { events, head } = node.call(history(TARGET, 10)).await else { panic!("no history") };
    assert_eq!((events.len(), head), (2, 2));
    assert!(node.cluster.router.local(ONE).unwrap().serving().is_some());
    node.cluster.stop().await;
}
