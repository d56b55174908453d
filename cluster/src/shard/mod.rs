//! Runs this node's replica of one data shard: proposals, reads, timers and mail to other shards.
//! Invariant: a call is answered only by the serving leader, and only after apply. A leader serves only once its shard
//! has reached `SERVED_MIN`.

mod archive;
mod backpressure;
mod batch_interval;
mod command_queue;
pub(crate) mod election;
mod latency;
mod machine;
mod migration;
#[cfg(feature = "next")]
mod next_version;
mod outbox;
mod pace;
mod proposer;
mod read_barrier;
mod round;
mod timers;

pub use archive::ObjectEvents;
pub use election::fast_election;
pub(crate) use machine::TableRows;
pub use machine::{RowsView, ShardMachine};
pub use proposer::{Proposer, now_ms};
pub use round::Round;

use crate::hooks::Hooks;
use crate::raft::Group;
use crate::router::{ReplyTo, Router};
#[expect(clippy::disallowed_types, reason = "delivery: an injected bug pushes an event early")]
use chat::UnguardedReads;
use chat::{ApplyError, Effect, HistoryRange};
use futures_util::future::BoxFuture;
use proto::client::limits::HISTORY_BYTES_MAX;
use proto::ids::{Epoch, NodeId, SessionId, ShardId};
use proto::log::command::{Command, Event, EventBody};
use proto::model::reader::Reader;
use proto::peer::{Page, Refused, ShardReply};
use proto::testing::failpoints::FailPoint;
use proto::testing::mutants::Mutant;
use proto::version::SERVED_MIN;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Weak};
use tokio_util::sync::{CancellationToken, DropGuard};
use tokio_util::task::TaskTracker;

/// The retry delay for a command that needs a version that the shard has not reached yet.
const VERSION_RETRY_MS: u32 = 300;

/// This node's replica of one data shard.
pub struct Shard {
    pub id: ShardId,
    pub group: Arc<Group>,
    machine: Arc<ShardMachine>,
    proposer: Arc<Proposer>,
    reads: Arc<read_barrier::ReadBarrier>,
    outbox: outbox::Outbox,
    hooks: Arc<dyn Hooks>,
    /// The cluster's active version, as far as this node knows.
    cluster_version: ClusterVersion,
    /// The epoch in which this node serves as leader; 0 while it does not.
    serving: AtomicU64,
    /// Ends the tasks of `proposer` and `reads`, which would keep a removed replica in memory.
    _tasks: DropGuard,
}

/// Reads the cluster's active version.
pub type ClusterVersion = Box<dyn Fn() -> u16 + Send + Sync>;

impl Shard {
    pub fn start(
        group: Arc<Group>,
        machine: Arc<ShardMachine>,
        hooks: Arc<dyn Hooks>,
        (router, cluster_version): (Weak<Router>, ClusterVersion),
        round: Arc<Round>,
        tasks: &TaskTracker,
    ) -> Arc<Shard> {
        #[cfg(feature = "next")]
        let for_next = router.clone();
        let dropped = CancellationToken::new();
        let spawn = |task: BoxFuture<'static, ()>| {
            tasks.spawn(crate::vital::vital(dropped.clone().run_until_cancelled_owned(task)));
        };
        let shard = Arc::new_cyclic(|me: &Weak<Shard>| {
            machine.attach(me.clone());
            let reads = read_barrier::ReadBarrier::start(group.clone(), round.clone(), spawn);
            Shard {
                id: group.shard,
                proposer: Proposer::start(group.clone(), me.clone(), round, reads.clone(), spawn),
                reads,
                outbox: outbox::Outbox::start(me.clone(), router, tasks),
                group: group.clone(),
                machine,
                hooks,
                cluster_version,
                serving: AtomicU64::new(0),
                _tasks: dropped.clone().drop_guard(),
            }
        });
        tasks.spawn(crate::vital::vital(follow(shard.clone())));
        tasks.spawn(crate::vital::vital(timers::run(Arc::downgrade(&shard))));
        #[cfg(feature = "next")]
        tasks.spawn(next_version::run(Arc::downgrade(&shard), for_next));
        shard
    }

    /// The epoch in which this node serves the shard as leader, if it does.
    pub fn serving(&self) -> Option<Epoch> {
        match self.serving.load(Ordering::Acquire) {
            0 => None,
            epoch => Some(Epoch(epoch)),
        }
    }

    /// Logs the command and answers `reply` once, after apply. A full queue is answered at once.
    pub fn propose(self: &Arc<Self>, command: &Command, reply: ReplyTo) {
        // Refuse it here: once logged, a command for another shard would halt every replica. Only a faulty or hostile
        // peer sends one.
        if command.target().is_some_and(|target| target.shard(self.machine.shards()) != self.id) {
            tracing::error!(shard = %self.id, "a command for another shard was refused");
            return reply.send(ShardReply::Refused(Refused::UnknownSession));
        }
        let Some(epoch) = self.serving() else { return reply.send(self.not_leader()) };
        let needed = self.version_for(command);
        if needed > SERVED_MIN
            && needed > self.version()
            && let Some(refusal) = self.raise_version(epoch, needed)
        {
            return reply.send(refusal);
        }
        if Mutant::PushBeforeApply.is_on() {
            self.push_early(epoch, command);
        }
        self.proposer.push(epoch, command, reply);
    }

    /// Like [`Shard::propose`], but the future returns the reply. `Unknown`: the command may or may not have been
    /// applied.
    pub fn propose_and_wait(self: &Arc<Self>, command: &Command) -> impl Future<Output = ShardReply> + Send + use<> {
        let (tx, rx) = tokio::sync::oneshot::channel();
        self.propose(command, ReplyTo::Oneshot(tx));
        async move { rx.await.unwrap_or(ShardReply::Unknown) }
    }

    /// The version that the shard needs before this command. The upgrade to `DeskDefaults` changes the capacity of
    /// existing seats, so it must not follow a command that sets one in an upgraded cluster.
    fn version_for(&self, command: &Command) -> u16 {
        match command {
            Command::PutSeat { .. } => command.version().max((self.cluster_version)()),
            _ => command.version(),
        }
    }

    /// Proposes an upgrade of the shard to the cluster's version, ahead of a command that needs it. The reconciler does
    /// this too, but in a new cluster its rounds take seconds. Returns the reply for the command if it must not be
    /// proposed.
    fn raise_version(&self, epoch: Epoch, needed: u16) -> Option<ShardReply> {
        let version = (self.cluster_version)();
        if needed > version {
            return Some(ShardReply::Overloaded { retry_after_ms: VERSION_RETRY_MS });
        }
        // The push fails at the moment when this node starts or stops leading. The router then retries.
        let is_queued = self.proposer.push(epoch, &Command::SetShardVersion { version }, ReplyTo::Nobody);
        (!is_queued).then(|| self.not_leader())
    }

    /// Implements a bug that tests inject: it pushes a message to subscribers before it is logged.
    fn push_early(self: &Arc<Self>, epoch: Epoch, command: &Command) {
        let Command::Send { session, from, device, n, cid, text, reply_to, .. } = command.clone() else { return };
        let head = self.peek(|state, rows| state.session(rows, session));
        let Ok(Some(view)) = head else { return };
        let body = EventBody::Message { from, device, n, cid, text, reply_to, attachments: Vec::new() };
        let event = Arc::new(Event { seq: view.head + 1, ts_ms: now_ms(), body });
        self.hooks.effects(self, epoch, None, vec![(None, Effect::Event { session, event })]);
    }

    pub fn not_leader(&self) -> ShardReply {
        ShardReply::NotLeader { hint: self.group.leadership().leader.map(|(_, node)| node) }
    }

    /// Runs `read` on a state that includes every change that was acknowledged before this call.
    /// # Errors
    /// A `ShardReply` for the caller when this node could not prove that it leads.
    pub async fn read<T>(&self, read: impl FnOnce(&mut chat::Shard, &dyn chat::Rows) -> T) -> Result<T, ShardReply> {
        self.confirm_leadership().await?;
        Ok(self.peek(read))
    }

    /// Like [`Shard::read`], for a long scan. Only `copy` delays apply. `scan` gets the rows of the same moment.
    /// # Errors
    /// As for [`Shard::read`].
    pub async fn read_detached<C, T>(
        &self,
        copy: impl FnOnce(&chat::Shard) -> C,
        scan: impl FnOnce(C, &dyn chat::Rows) -> T,
    ) -> Result<T, ShardReply> {
        self.confirm_leadership().await?;
        Ok(crate::blocking::in_place(|| {
            let (copied, rows) = self.detach(copy);
            scan(copied, &rows)
        }))
    }

    async fn confirm_leadership(&self) -> Result<(), ShardReply> {
        let Some(epoch) = self.serving() else { return Err(self.not_leader()) };
        let has_quorum = Mutant::ReadWithoutBarrier.is_on() || self.reads.barrier().await;
        if !has_quorum || self.serving() != Some(epoch) {
            return Err(self.not_leader());
        }
        Ok(())
    }

    /// Answers a call with a [`Shard::read`], or with [`Shard::halt`] if a row is unreadable. `reply` runs after the
    /// state is unlocked.
    pub async fn read_or_halt<T>(
        &self,
        read: impl FnOnce(&mut chat::Shard, &dyn chat::Rows) -> Result<T, ApplyError>,
        reply: impl FnOnce(T) -> ShardReply,
    ) -> ShardReply {
        match self.read(read).await {
            Ok(Ok(found)) => reply(found),
            Ok(Err(error)) => self.halt(&error.to_string()),
            Err(not_leader) => not_leader,
        }
    }

    /// Runs `read` on this replica's current state, which may be behind the leader's. Never call it on an HTTP thread:
    /// it may read from the disk.
    pub fn peek<T>(&self, read: impl FnOnce(&mut chat::Shard, &dyn chat::Rows) -> T) -> T {
        self.machine.peek(read)
    }

    /// Copies something from this replica's state, and returns it with the rows of the same moment. Scanning those rows
    /// does not delay apply. Call it on a thread for blocking work.
    pub fn detach<T>(&self, copy: impl FnOnce(&chat::Shard) -> T) -> (T, RowsView) {
        self.machine.detach(copy)
    }

    /// This replica's active version. Unlike [`Shard::peek`], it reads no row, so HTTP threads may call it.
    pub fn version(&self) -> u16 {
        self.machine.with_state(|state, _| state.version())
    }

    /// The number of this replica's last event. Like [`Shard::version`], it reads no row.
    pub fn feed_head(&self) -> u64 {
        self.machine.with_state(|state, _| state.feed_head())
    }

    /// A linearizable page of the history of a session that the reader may see.
    pub async fn history(&self, reader: Reader, session: SessionId, page: Page, limit: usize) -> ShardReply {
        let range = match page {
            Page::After(seq) => HistoryRange::After(seq),
            Page::Before(seq) => HistoryRange::Before(seq),
            Page::Latest => HistoryRange::Latest,
        };
        let read = self.read_with_archive(|state, rows| {
            let sessions = state.seen_by(reader);
            match sessions.history(rows, session, range, limit, HISTORY_BYTES_MAX)? {
                Some(page) => Ok(Ok(page)),
                None => sessions.refusal(rows, session).map(Err),
            }
        });
        match read.await {
            Err(reply) => reply,
            Ok(Err(refused)) => ShardReply::Refused(refused),
            Ok(Ok(page)) => ShardReply::History {
                events: page.events.iter().map(|event| event.as_ref().clone()).collect(),
                head: page.head,
            },
        }
    }

    /// Logs that a row could not be read. The answer `Unknown` lets the caller find another replica.
    pub fn halt(&self, reason: &str) -> ShardReply {
        tracing::error!(shard = %self.id, reason, "state cannot be read");
        ShardReply::Unknown
    }

    /// Like [`Shard::halt`], for callers that retry by themselves. Logs nothing when only the archive is unavailable,
    /// because the `node` crate logs that.
    pub fn unreadable(&self, error: &ApplyError) {
        if !matches!(error, ApplyError::Archived(_)) {
            self.halt(&error.to_string());
        }
    }

    /// Passes the effects of applied commands to the `node` crate, if this node serves the shard.
    pub(crate) fn publish_effects(self: &Arc<Self>, index: Option<u64>, effects: Vec<(Option<NodeId>, Effect)>) {
        if effects.is_empty() {
            return;
        }
        if effects.iter().any(|(_, effect)| matches!(effect, Effect::Outbox { .. })) {
            tracing::debug!(shard = %self.id, index, "new mail");
            self.wake_outbox();
        }
        if let Some(epoch) = self.serving() {
            self.hooks.effects(self, epoch, index, effects);
        }
    }

    /// Starts a delivery, because new mail may be waiting in the outbox.
    pub fn wake_outbox(&self) {
        self.outbox.wake();
    }
}

/// Follows changes of leadership and notifies the `node` crate when this node starts or stops serving.
async fn follow(shard: Arc<Shard>) {
    let mut leadership = shard.group.watch_leadership();
    loop {
        let now = *leadership.borrow_and_update();
        if now.serving && !shard.peek(|state, _| state.can_serve()) {
            shard.migrate(now.epoch).await;
            if leadership.has_changed().is_err() {
                return shard.proposer.epoch_changed(None);
            }
            continue;
        }
        let epoch = if now.serving { now.epoch.0 } else { 0 };
        let before = shard.serving.load(Ordering::Acquire);
        if before != epoch {
            // Start collecting effects before the first call is accepted, and stop only after calls are refused.
            if epoch != 0 {
                FailPoint::BeforeServing.pass();
                shard.machine.set_leading(true);
            }
            shard.serving.store(epoch, Ordering::Release);
            if epoch == 0 {
                FailPoint::AfterServing.pass();
                shard.machine.set_leading(false);
            }
            tracing::info!(shard = %shard.id, epoch, "serving changed");
            shard.hooks.serving(&shard, now.serving.then_some(now.epoch));
            shard.wake_outbox();
        }
        shard.proposer.epoch_changed(now.serving.then_some(now.epoch));
        if leadership.changed().await.is_err() {
            // The replica was stopped, perhaps as a leader.
            shard.proposer.epoch_changed(None);
            if shard.serving.swap(0, Ordering::AcqRel) != 0 {
                shard.machine.set_leading(false);
                shard.hooks.serving(&shard, None);
            }
            return;
        }
    }
}
