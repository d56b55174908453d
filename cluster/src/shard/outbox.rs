//! Delivers the durable mail of this shard to other shards. Mail is written by the same apply that caused it.
//! Invariant: the target shard applies mail exactly once and in order, and a mail's row is deleted only after that.

use super::Shard;
use crate::router::Router;
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use proto::ids::ShardId;
use proto::log::command::{Command, Mail};
use proto::peer::{Refused, ShardCall, ShardReply};
use proto::testing::failpoints::FailPoint;
use proto::testing::mutants::Mutant;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Weak};
use std::time::Duration;
use tokio::sync::Notify;
use tokio_util::task::TaskTracker;

/// Maximum number of mails in flight to one target.
const WINDOW: usize = 64;
/// Pause after a failed delivery.
const RETRY_AFTER: Duration = Duration::from_millis(50);
/// The shortest time between two acknowledgments for one target. Each takes a log entry, and no delivery waits for it.
const ACK_INTERVAL: Duration = Duration::from_secs(1);
/// A bug that tests inject sends a mail a second time after this delay.
const DUPLICATE_AFTER: Duration = Duration::from_millis(400);

pub struct Outbox {
    wake: Arc<Notify>,
}

impl Drop for Outbox {
    fn drop(&mut self) {
        // This lets the task notice that its shard was dropped, and end.
        self.wake.notify_one();
    }
}

impl Outbox {
    pub(super) fn start(shard: Weak<Shard>, router: Weak<Router>, tasks: &TaskTracker) -> Self {
        let wake = Arc::new(Notify::new());
        tasks.spawn(crate::vital::vital(run(wake.clone(), shard, router)));
        Outbox { wake }
    }

    pub(super) fn wake(&self) {
        self.wake.notify_one();
    }
}

/// Delivers to each target independently: a target without a leader does not delay the others.
async fn run(wake: Arc<Notify>, shard: Weak<Shard>, router: Weak<Router>) {
    let (mut deliveries, mut acks) = (FuturesUnordered::new(), FuturesUnordered::new());
    let (mut busy, mut acking) = (BTreeSet::new(), BTreeSet::new());
    // The last mail that each target has applied. Without an entry, all stored mails are sent again.
    let mut delivered = BTreeMap::<ShardId, u64>::new();
    let mut last_epoch = 0;
    loop {
        tokio::select! {
            () = wake.notified() => {}
            Some((target, upto)) = deliveries.next() => {
                busy.remove(&target);
                match upto {
                    Some(upto) => delivered.insert(target, upto),
                    None => delivered.remove(&target),
                };
            }
            Some(target) = acks.next() => {
                acking.remove(&target);
            }
        }
        let (Some(shard), Some(router)) = (shard.upgrade(), router.upgrade()) else { return };
        let Some(epoch) = shard.serving() else { continue };
        if Mutant::OutboxLostAtTransfer.is_on() && std::mem::replace(&mut last_epoch, epoch.0) != epoch.0 {
            for (to, _, upto) in shard.peek(|state, _| state.outbox_targets()) {
                router.call(shard.id, ShardCall::Propose(Command::OutboxAcked { to, upto })).await;
            }
        }
        for (target, lowest, head) in shard.peek(|state, _| state.outbox_targets()) {
            tracing::debug!(shard = %shard.id, %target, lowest, head, busy = busy.contains(&target), "mail is pending");
            let next = delivered.get(&target).map_or(lowest, |upto| lowest.max(upto + 1));
            if next > lowest && acking.insert(target) {
                acks.push(acknowledge(shard.id, router.clone(), target, next - 1));
            }
            if next <= head && busy.insert(target) {
                let (shard, router) = (shard.clone(), router.clone());
                deliveries.push(async move {
                    let upto = deliver_to(&shard, &router, target, next).await;
                    if upto.is_none() {
                        tokio::time::sleep(RETRY_AFTER).await;
                    }
                    (target, upto)
                });
            }
        }
    }
}

/// Deletes the rows of delivered mails. Returns `to` once the next acknowledgment is allowed. That one also covers a
/// failed attempt.
async fn acknowledge(shard: ShardId, router: Arc<Router>, to: ShardId, upto: u64) -> ShardId {
    FailPoint::BeforeMailAcked.pass();
    router.call(shard, ShardCall::Propose(Command::OutboxAcked { to, upto })).await;
    FailPoint::AfterMailAcked.pass();
    drop(router);
    tokio::time::sleep(ACK_INTERVAL).await;
    to
}

/// Sends up to `WINDOW` mails to one target, starting at `lowest`. Returns the last one that the target has applied.
async fn deliver_to(shard: &Arc<Shard>, router: &Arc<Router>, to: ShardId, lowest: u64) -> Option<u64> {
    let mails: Vec<(u64, Mail)> = match shard.peek(|state, rows| state.outbox(rows, to, lowest - 1, WINDOW)) {
        Ok(mails) => mails,
        Err(error) => {
            shard.halt(&error.to_string());
            return None;
        }
    };
    FailPoint::BeforeMail.pass();
    let duplicate = mails.last().cloned().filter(|_| Mutant::OutboxTwice.is_on());
    let calls: Vec<_> = mails
        .into_iter()
        .map(|(seq, message)| {
            (seq, router.call(to, ShardCall::Propose(Command::DeliverMail { from: shard.id, seq, message })))
        })
        .collect();
    let mut upto = None;
    for (seq, reply) in calls {
        match reply.await {
            ShardReply::Done | ShardReply::Sent { .. } => upto = Some(seq),
            // The target has already applied more than this leader knows: the acknowledgement was lost with the old
            // leader.
            ShardReply::Refused(Refused::InboxGap { expected }) => {
                tracing::debug!(shard = %shard.id, %to, seq, expected, "the target expects a different mail seq");
                upto = expected.checked_sub(1).filter(|seen| *seen >= lowest).or(upto);
                break;
            }
            reply => {
                tracing::debug!(shard = %shard.id, %to, seq, ?reply, "mail not delivered");
                break;
            }
        }
    }
    tracing::debug!(shard = %shard.id, %to, upto, "mail delivered");
    if let Some((seq, message)) = duplicate.filter(|_| upto.is_some()) {
        tokio::time::sleep(DUPLICATE_AFTER).await;
        router.call(to, ShardCall::Propose(Command::DeliverMail { from: shard.id, seq, message })).await;
    }
    upto
}
