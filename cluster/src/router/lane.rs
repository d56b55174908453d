//! Sends this node's calls for one shard to its leader and retries them until they are answered.
//! Invariant: after a leader change or an unknown outcome, all unanswered calls are resent in order (go-back-N) before
//! any new call. Deduplication in `chat` makes the retries harmless.

use super::{Pending, ReplyTo, Router};
use crate::config::OVERLOADED_RETRY_MS;
use crate::transport::{Lane as LinkLane, MessageKind};
use parking_lot::{Mutex, ReentrantMutex};
use proto::codec;
use proto::ids::{Epoch, NodeId, ShardId};
use proto::peer::{ShardCall, ShardReply};
use std::sync::Arc;
use std::time::{Duration, Instant};

/// Maximum number of unanswered calls per lane. Further calls get `Overloaded`.
const CALLS_MAX: usize = 16 << 10;
/// A call that is unanswered after this time is answered `Unknown`: it may or may not have been applied.
const CALL_TIMEOUT: Duration = Duration::from_secs(10);
/// After this long without any answer from the leader, all unanswered calls are sent again.
const RESEND_AFTER: Duration = Duration::from_millis(1500);
/// Pause before calls are repeated after a node refused one because it is not the leader, or answered `Unknown`.
const RETRY_AFTER: Duration = Duration::from_millis(10);

/// The queue of unanswered calls from this node to one shard.
pub struct Lane {
    pub shard: ShardId,
    /// Held while a call is chosen and handed over, so that a new call can't overtake a repeated one when this node is
    /// the leader. Reentrant, because a refusal may come back at once and cause another call. Always taken before
    /// `state`.
    order: ReentrantMutex<()>,
    state: Mutex<State>,
    call_seconds: metrics::Histogram,
}

#[derive(Default)]
struct State {
    leader: Option<NodeId>,
    calls: Pending<Call>,
    /// The first call that was not yet sent to the current leader. Set while sending is stopped.
    blocked_from: Option<u64>,
    /// While sending is stopped: the earliest time of the next try.
    retry_at: Option<Instant>,
    last_answer: Option<Instant>,
}

struct Call {
    call: Arc<ShardCall>,
    reply: ReplyTo,
    sent_at: Instant,
}

impl Lane {
    pub(super) fn new(shard: ShardId) -> Self {
        Lane {
            shard,
            order: ReentrantMutex::new(()),
            state: Mutex::default(),
            call_seconds: metrics::histogram!("chat_router_call_seconds"),
        }
    }

    pub(super) fn is_idle(&self) -> bool {
        self.state.lock().calls.is_empty()
    }

    pub fn leader(&self) -> Option<NodeId> {
        self.state.lock().leader
    }

    pub(super) fn submit(self: &Arc<Self>, router: &Arc<Router>, call: Arc<ShardCall>, reply: ReplyTo) {
        let _order = self.order.lock();
        let local = {
            let mut state = self.state.lock();
            if state.calls.len() >= CALLS_MAX {
                drop(state);
                return reply.send(ShardReply::Overloaded { retry_after_ms: OVERLOADED_RETRY_MS });
            }
            let id = state.calls.push(Call { call: call.clone(), reply, sent_at: Instant::now() });
            if state.blocked_from.is_some() {
                return;
            }
            self.dispatch(router, &mut state, id, call)
        };
        if let Some((id, call)) = local {
            self.serve_locally(router, id, call);
        }
    }

    /// Sends one call to the leader. Returns the call when this node is the leader, so that it is served after the lock
    /// is released.
    fn dispatch(
        &self,
        router: &Arc<Router>,
        state: &mut State,
        id: u64,
        call: Arc<ShardCall>,
    ) -> Option<(u64, Arc<ShardCall>)> {
        let block = |state: &mut State| state.blocked_from = Some(id);
        match state.leader {
            None => block(state),
            Some(node) if node == router.me => return Some((id, call)),
            Some(node) => {
                let sent = router.transport.peer(node).is_some_and(|peer| {
                    let encode = |out: &mut Vec<u8>| codec::encode_into(call.as_ref(), out);
                    peer.send(LinkLane::App, MessageKind::ShardCall, self.shard.0, id, encode).is_ok()
                });
                if !sent {
                    block(state);
                }
            }
        }
        None
    }

    fn serve_locally(self: &Arc<Self>, router: &Arc<Router>, id: u64, call: Arc<ShardCall>) {
        let reply = ReplyTo::Lane { router: Arc::downgrade(router), lane: self.clone(), call: id };
        router.serve(router.me, self.shard, call, reply);
    }

    /// Sends all unanswered calls again, in order.
    pub(super) fn resend(self: &Arc<Self>, router: &Arc<Router>) {
        let _order = self.order.lock();
        let mut local_calls = Vec::new();
        {
            let mut state = self.state.lock();
            state.blocked_from = None;
            state.retry_at = None;
            state.last_answer = Some(Instant::now());
            let waiting: Vec<(u64, Arc<ShardCall>)> =
                state.calls.iter().map(|(id, call)| (id, call.call.clone())).collect();
            for (id, call) in waiting {
                if state.blocked_from.is_some() {
                    break;
                }
                if let Some(call) = self.dispatch(router, &mut state, id, call) {
                    local_calls.push(call);
                }
            }
        }
        for (id, call) in local_calls {
            self.serve_locally(router, id, call);
        }
    }

    pub(super) fn set_leader(self: &Arc<Self>, router: &Arc<Router>, leader: Option<NodeId>) {
        {
            let mut state = self.state.lock();
            if state.leader == leader {
                return;
            }
            state.leader = leader;
            if leader.is_none() {
                // Keep the calls: the old leader may still answer them.
                return;
            }
        }
        self.resend(router);
    }

    pub(super) fn answered(self: &Arc<Self>, router: &Arc<Router>, from: NodeId, id: u64, reply: ShardReply) {
        match reply {
            ShardReply::NotLeader { hint } => self.not_leader(router, from, hint),
            ShardReply::Unknown => {
                let mut state = self.state.lock();
                if state.calls.contains(id) {
                    self.block_all(&mut state);
                }
            }
            reply => {
                let now = Instant::now();
                let call = {
                    let mut state = self.state.lock();
                    state.last_answer = Some(now);
                    state.calls.remove(id)
                };
                if let Some(call) = call {
                    self.call_seconds.record(now.duration_since(call.sent_at).as_secs_f64());
                    call.reply.send(reply);
                }
            }
        }
    }

    /// Stops sending until the next tick has repeated all unanswered calls.
    fn block_all(&self, state: &mut State) {
        state.blocked_from = Some(state.calls.first_number());
        if state.retry_at.is_none() {
            state.retry_at = Some(Instant::now() + RETRY_AFTER);
        }
    }

    fn not_leader(self: &Arc<Self>, router: &Arc<Router>, from: NodeId, hint: Option<NodeId>) {
        let changed = {
            let mut state = self.state.lock();
            // This refusal is stale: the calls have since been sent to another node.
            if state.leader.is_some_and(|leader| leader != from) {
                return;
            }
            self.block_all(&mut state);
            // A node that is not the leader must not name itself as the leader.
            let new_leader = hint.filter(|hint| *hint != from);
            if let Some(new_leader) = new_leader {
                state.leader = Some(new_leader);
            }
            new_leader
        };
        if let Some(leader) = changed {
            router.notify_leader(self.shard, leader, Epoch(0));
        }
    }

    /// Answers overdue calls with `Unknown`, and sends the others again when sending is stopped or the leader is
    /// silent.
    pub(super) fn tick(self: &Arc<Self>, router: &Arc<Router>) {
        let now = Instant::now();
        let mut overdue = Vec::new();
        let should_resend = {
            let mut state = self.state.lock();
            if state.calls.is_empty() {
                state.blocked_from = None;
                state.retry_at = None;
                state.calls.shrink_to_fit();
                return;
            }
            let late: Vec<u64> = state
                .calls
                .iter()
                .take_while(|(_, call)| call.sent_at + CALL_TIMEOUT <= now)
                .map(|(id, _)| id)
                .collect();
            overdue.extend(late.into_iter().filter_map(|id| state.calls.remove(id)));
            let blocked = state.blocked_from.is_some() && state.retry_at.is_none_or(|at| at <= now);
            let oldest = state.calls.iter().next().map(|(_, call)| call.sent_at);
            let last_activity = state.last_answer.max(oldest);
            let silent = last_activity.is_some_and(|last_activity| now.duration_since(last_activity) > RESEND_AFTER);
            !state.calls.is_empty() && state.leader.is_some() && (blocked || silent)
        };
        for call in overdue {
            call.reply.send(ShardReply::Unknown);
        }
        if should_resend {
            self.resend(router);
        }
    }
}
