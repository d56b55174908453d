//! Batches waiting commands and proposes each batch as one log entry.
//! Invariant: commands are logged in the order in which they were pushed, only in the epoch in which they were pushed,
//! and each is answered once.

use super::super::config::{ENTRIES_IN_FLIGHT_MAX, OVERLOADED_RETRY_MS, PROPOSALS_WAITING_MAX};
use super::Shard;
use super::command_queue::{CommandQueue, Waiting};
use super::pace::BatchPacer;
use super::read_barrier::ReadBarrier;
use super::round::Round;
use crate::raft::Group;
use crate::raft::group::ProposeError;
use crate::raft::types::Applied;
use crate::router::ReplyTo;
use bytes::Bytes;
use chat::Effect;
use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use proto::ids::{Epoch, NodeId};
use proto::log::command::Command;
use proto::peer::ShardReply;
use proto::testing::failpoints::FailPoint;
use proto::testing::mutants::Mutant;
use std::sync::{Arc, Weak};
use std::time::{Instant, SystemTime, UNIX_EPOCH};
use tokio::sync::{Notify, Semaphore};

/// For pacing, this many commands that are not urgent, such as receipts and mail acknowledgments, count as one. A few
/// of them do not make a shard busy.
const NON_URGENT_PER_COMMAND: usize = 4;

#[derive(Default)]
struct Queue {
    /// Everything in `waiting` was pushed in this epoch.
    epoch: Option<Epoch>,
    waiting: CommandQueue,
}

/// Queues the commands of one shard. Commands that arrive while entries are in flight go into the next entry.
pub struct Proposer {
    group: Arc<Group>,
    shard: Weak<Shard>,
    queue: Mutex<Queue>,
    wake: Notify,
    round: Arc<Round>,
}

impl Proposer {
    pub(super) fn start(
        group: Arc<Group>,
        shard: Weak<Shard>,
        round: Arc<Round>,
        reads: Arc<ReadBarrier>,
        spawn: impl FnOnce(BoxFuture<'static, ()>),
    ) -> Arc<Self> {
        let proposer = Arc::new(Proposer { group, shard, queue: Mutex::default(), wake: Notify::new(), round });
        spawn(Box::pin(run(proposer.clone(), reads)));
        proposer
    }

    /// Queues a command for `epoch`. Answers at once, and returns `false`, when the queue is full or the epoch is over.
    pub fn push(&self, epoch: Epoch, command: &Command, reply: ReplyTo) -> bool {
        let refusal = {
            let mut queue = self.queue.lock();
            if queue.epoch != Some(epoch) {
                self.not_leader()
            } else if queue.waiting.len() >= PROPOSALS_WAITING_MAX {
                ShardReply::Overloaded { retry_after_ms: OVERLOADED_RETRY_MS }
            } else {
                queue.waiting.push(command, reply);
                self.wake.notify_one();
                self.round.command_queued();
                return true;
            }
        };
        reply.send(refusal);
        false
    }

    /// Handles a leadership change by answering the commands of another epoch with `NotLeader`.
    pub(super) fn epoch_changed(&self, epoch: Option<Epoch>) {
        let dropped = {
            let mut queue = self.queue.lock();
            if queue.epoch == epoch {
                return;
            }
            if Mutant::NoEpochFence.is_on() && !queue.waiting.is_empty() {
                return;
            }
            queue.epoch = epoch;
            std::mem::take(&mut queue.waiting)
        };
        let reply = self.not_leader();
        for caller in dropped.into_callers() {
            caller.send(reply.clone());
        }
    }

    fn not_leader(&self) -> ShardReply {
        let hint: Option<NodeId> = self.group.leadership().leader.map(|(_, node)| node);
        ShardReply::NotLeader { hint }
    }

    async fn has_commands(&self) {
        while self.queue.lock().waiting.is_empty() {
            self.wake.notified().await;
        }
    }

    async fn has_urgent_command(&self) {
        while !self.queue.lock().waiting.has_urgent() {
            self.wake.notified().await;
        }
    }

    /// Removes and returns the body of the next entry and its callers.
    fn take(&self) -> Option<(Epoch, Vec<u8>, Vec<Waiting>)> {
        let mut queue = self.queue.lock();
        let epoch = queue.epoch?;
        let (body, waiting) = queue.waiting.take_entry(now_ms())?;
        Some((epoch, body, waiting))
    }
}

async fn run(proposer: Arc<Proposer>, reads: Arc<ReadBarrier>) {
    let mut pace = BatchPacer::new(proposer.round.clone());
    let in_flight = Arc::new(Semaphore::new(ENTRIES_IN_FLIGHT_MAX));
    let proposed = metrics::histogram!("chat_stage_propose_seconds");
    let committed = metrics::histogram!("chat_stage_commit_seconds");
    let apply = metrics::histogram!("chat_stage_apply_seconds");
    let batched = metrics::histogram!("chat_proposer_entry_commands");
    loop {
        proposer.has_commands().await;
        pace.wait_for_urgent(proposer.has_urgent_command()).await;
        // A busy shard waits until its last entry is done. The callers that it answers then send again in time for the
        // next entry, which makes that one larger. This gave 5 to 10% more throughput than two entries in flight, with
        // 16 or more messages in flight.
        let permits = if pace.is_busy() { ENTRIES_IN_FLIGHT_MAX } else { 1 };
        let free = in_flight.clone().acquire_many_owned(permits as u32).await;
        let permit = free.expect("this semaphore is never closed").split(1).expect("there is at least one");
        pace.next_entry().await;
        // The epoch may have ended meanwhile, in which case these commands were already answered.
        let Some((epoch, body, taken)) = proposer.take() else { continue };
        // Once this entry is applied, so is every write that was acknowledged before these reads began.
        let confirmed_reads = proposer.round.interval_wait().map(|_| reads.take()).unwrap_or_default();
        let urgent = taken.iter().filter(|waiting| waiting.is_urgent).count();
        let in_round = pace.proposed(urgent + (taken.len() - urgent) / NON_URGENT_PER_COMMAND);
        let started = Instant::now();
        // Load shedding follows this latency, so it leaves out the intended wait of receipts.
        let oldest = taken.iter().find(|waiting| waiting.is_urgent).map_or(started, |waiting| waiting.since);
        let mut replies = Vec::with_capacity(taken.len());
        batched.record(taken.len() as f64);
        for waiting in taken {
            proposed.record(started.duration_since(waiting.since).as_secs_f64());
            replies.push(waiting.reply);
        }
        let owner = proposer.clone();
        let (committed, apply) = (committed.clone(), apply.clone());
        let done = move |result| {
            drop((permit, in_round));
            if let Ok((_, Applied::Shard { took, .. })) = &result {
                confirmed_reads.pass();
                let now = Instant::now();
                owner.round.latencies.record(replies.len(), now - oldest);
                if urgent > 0 {
                    owner.round.batch_interval.record(urgent as u32, now - oldest, now - started);
                }
                committed.record((now - started).saturating_sub(*took).as_secs_f64());
                apply.record(took.as_secs_f64());
            }
            let index = result.as_ref().ok().map(|(index, _)| *index);
            FailPoint::BeforeReplies.pass();
            let effects = answer(replies, result, || owner.not_leader());
            FailPoint::BeforePushes.pass();
            if let Some(shard) = owner.shard.upgrade() {
                shard.publish_effects(index, effects);
            }
            FailPoint::AfterPushes.pass();
        };
        FailPoint::BeforePropose.pass();
        let next_at = proposer.round.backpressure.charge(body.len());
        proposer.group.propose(epoch, Bytes::from(body), done).await;
        if let Some(next_at) = next_at {
            tokio::time::sleep_until(next_at).await;
        }
    }
}

/// Answers every caller. Returns the effects, each with the node that already gets it in its answer.
fn answer(
    replies: Vec<ReplyTo>,
    result: Result<(u64, Applied), ProposeError>,
    not_leader: impl Fn() -> ShardReply,
) -> Vec<(Option<NodeId>, Effect)> {
    let mut effects = Vec::new();
    match result {
        Ok((_, Applied::Shard { outcomes: applied, .. })) => {
            assert_eq!(replies.len(), applied.len(), "one reply per command");
            for (to, outcome) in replies.into_iter().zip(applied) {
                let caller = to.caller();
                // A `Sent` answer contains only the message's own event, not other events that the command caused.
                let is_in_reply = |effect: &Effect| match (effect, &outcome.reply) {
                    (Effect::Event { event, .. }, chat::Reply::Sent { seq, dup: false, .. }) => event.seq == *seq,
                    _ => false,
                };
                effects.extend(
                    outcome.effects.into_iter().map(|effect| (caller.filter(|_| is_in_reply(&effect)), effect)),
                );
                to.send(shard_reply(outcome.reply));
            }
        }
        Ok(_) | Err(ProposeError::Unknown) => replies.into_iter().for_each(|to| to.send(ShardReply::Unknown)),
        Err(ProposeError::NotLeader) => replies.into_iter().for_each(|to| to.send(not_leader())),
    }
    effects
}

fn shard_reply(reply: chat::Reply) -> ShardReply {
    match reply {
        chat::Reply::Sent { seq, ts_ms, dup } => ShardReply::Sent { seq, ts_ms, dup },
        chat::Reply::Audited { seq } => ShardReply::Audited { seq },
        chat::Reply::Cursor { received, read } => ShardReply::Cursor { received, read },
        chat::Reply::Rejected(refusal) => ShardReply::Refused(refusal.to_refused()),
        _ => ShardReply::Done,
    }
}

/// Milliseconds since 1970 by this machine's clock.
pub fn now_ms() -> u64 {
    SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |since| since.as_millis() as u64)
}
