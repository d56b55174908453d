//! Sends the answer of a call back to its caller.
//! Invariant: each call is answered once.

use super::{Lane, Router};
use crate::config::OVERLOADED_RETRY_MS;
use crate::transport::{Caller, Lane as LinkLane, MessageKind};
use proto::codec;
use proto::ids::{NodeId, ShardId};
use proto::peer::ShardReply;
use std::sync::{Arc, Weak};
use tokio::sync::oneshot;

/// Receives the answers to many calls. It runs on a raft or link task and must not block.
pub trait ReplySink: Send + Sync {
    fn reply(&self, key: u64, reply: ShardReply);
}

/// The recipient of the answer to a call.
pub enum ReplyTo {
    /// A future on this node.
    Oneshot(oneshot::Sender<ShardReply>),
    /// A call of this node's own lane, served by this node.
    Lane { router: Weak<Router>, lane: Arc<Lane>, call: u64 },
    /// A call that a peer sent over a link.
    Peer { caller: Caller, shard: ShardId, call: u64 },
    /// One of many calls of a socket, identified by `key`.
    Sink { sink: Arc<dyn ReplySink>, key: u64 },
    /// The answer is discarded.
    Nobody,
}

/// Answers `Overloaded` if it is dropped unanswered, for example because its holder panicked or a mailbox was dropped.
/// That answer is correct only while nothing was logged for the call, so code that proposes a command takes the
/// `ReplyTo` out first.
pub struct ReplyGuard(Option<ReplyTo>);

impl ReplyGuard {
    pub fn new(reply: ReplyTo) -> Self {
        ReplyGuard(Some(reply))
    }

    pub fn send(self, reply: ShardReply) {
        self.into_inner().send(reply);
    }

    pub fn into_inner(mut self) -> ReplyTo {
        self.0.take().expect("taken only by the calls that consume it")
    }
}

impl Drop for ReplyGuard {
    fn drop(&mut self) {
        if let Some(reply) = self.0.take() {
            reply.send(ShardReply::Overloaded { retry_after_ms: OVERLOADED_RETRY_MS });
        }
    }
}

impl ReplyTo {
    /// The node whose call this answers.
    pub fn caller(&self) -> Option<NodeId> {
        match self {
            ReplyTo::Lane { router, .. } => router.upgrade().map(|router| router.me),
            ReplyTo::Peer { caller, .. } => Some(caller.peer.node),
            ReplyTo::Oneshot(_) | ReplyTo::Sink { .. } | ReplyTo::Nobody => None,
        }
    }

    pub fn send(self, reply: ShardReply) {
        match self {
            // A caller that gave up needs no answer.
            ReplyTo::Oneshot(waiter) => drop(waiter.send(reply)),
            ReplyTo::Lane { router, lane, call } => {
                if let Some(router) = router.upgrade() {
                    lane.answered(&router, router.me, call, reply);
                }
            }
            ReplyTo::Peer { caller, shard, call } => {
                // The caller retries the call when the link breaks. If the link's queue is full, it retries after a
                // timeout.
                caller.answer(LinkLane::App, MessageKind::ShardReply, shard.0, call, |out| {
                    codec::encode_into(&reply, out);
                });
            }
            ReplyTo::Sink { sink, key } => sink.reply(key, reply),
            ReplyTo::Nobody => {}
        }
    }
}
