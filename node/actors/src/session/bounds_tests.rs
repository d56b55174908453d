//! Tests the limits on session actors and calls, and what happens when they are exceeded.

use super::tests::{DEADLINE, Node, ONE, TARGET, history, send};
use super::{ACTORS_MAX, CALLS_MAX, Sessions};
use cluster::router::ReplyTo;
use cluster::shard::Shard;
use proto::ids::{NodeId, SessionId};
use proto::peer::{ShardCall, ShardReply};
use std::sync::Arc;
use tokio::runtime::Handle;
use tokio::sync::oneshot;

/// Session actors for one test, over the shard of a running node.
struct Fixture {
    sessions: Arc<Sessions>,
    shard: Arc<Shard>,
    node: Node,
}

impl Fixture {
    async fn start() -> Fixture {
        let node = Node::start().await;
        let shard = node.cluster.router.local(ONE).unwrap();
        let sessions = Sessions::start(
            Arc::default(),
            node_bots::Bots::new(None, Arc::default()),
            Arc::downgrade(&node.cluster),
            &Handle::current(),
        );
        Fixture { sessions, shard, node }
    }

    fn deliver(&self, call: ShardCall) -> oneshot::Receiver<ShardReply> {
        let (tx, reply) = oneshot::channel();
        self.sessions.deliver(TARGET, &self.shard, NodeId(1), Arc::new(call), ReplyTo::Oneshot(tx));
        reply
    }

    async fn call(&self, call: ShardCall) -> ShardReply {
        answer(self.deliver(call)).await
    }
}

async fn answer(reply: oneshot::Receiver<ShardReply>) -> ShardReply {
    tokio::time::timeout(DEADLINE, reply).await.unwrap().unwrap()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn passivated_session_drains_its_mailbox_and_reactivates() {
    let fixture = Fixture::start().await;
    let waiting: Vec<_> = (2..=21).map(|n| fixture.deliver(send(TARGET, n))).collect();
    fixture.sessions.left(ONE);
    assert_eq!(fixture.sessions.actors.count(), 0);
    for (n, reply) in (2..).zip(waiting) {
        let reply = answer(reply).await;
        assert!(matches!(reply, ShardReply::Sent { seq, .. } if seq == n), "send {n}: {reply:?}");
    }
    let reply = fixture.call(send(TARGET, 22)).await;
    assert!(matches!(reply, ShardReply::Sent { seq: 22, .. }), "{reply:?}");
    assert_eq!(fixture.sessions.actors.count(), 1);
    fixture.node.cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn longest_idle_sessions_are_evicted_at_the_actor_limit() {
    let fixture = Fixture::start().await;
    let id = |number: usize| SessionId(1_000 + number as u128);
    let last = ACTORS_MAX + 10;
    for number in 0..=last {
        assert!(fixture.sessions.activate(id(number), &fixture.shard).is_some());
    }
    fixture.sessions.sweep();
    let actors = &fixture.sessions.actors;
    assert!(actors.count() <= ACTORS_MAX && actors.count() >= ACTORS_MAX - 10, "{}", actors.count());
    assert!(!actors.contains(id(0)) && actors.contains(id(last)));
    fixture.node.cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn node_with_full_mailboxes_replies_overloaded_at_once() {
    let fixture = Fixture::start().await;
    let all = fixture.sessions.permits.clone().try_acquire_many_owned(CALLS_MAX as u32).unwrap();
    let reply = fixture.call(history(TARGET, 10)).await;
    assert!(matches!(reply, ShardReply::Overloaded { .. }), "{reply:?}");
    assert_eq!(fixture.sessions.actors.count(), 0, "the rejected call must not start an actor");
    drop(all);
    let reply = fixture.call(history(TARGET, 10)).await;
    assert!(matches!(reply, ShardReply::History { head: 1, .. }), "{reply:?}");
    fixture.node.cluster.stop().await;
}
