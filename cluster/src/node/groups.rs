//! Starts and stops replicas on this node, and writes their checkpoints. The reconciler decides which replicas run.
//! Invariant: a replica that lost its log never starts again under its ID.

use super::{ClusterNode, Running, StartError};
use crate::meta::MetaMachine;
use crate::raft::types::log_id;
use crate::raft::{Group, GroupConfig, Machine, ReplicaCore};
use crate::shard::{ClusterVersion, Shard, ShardMachine};
use proto::codec;
use proto::ids::{META_SHARD, ReplicaId, ShardId};
use proto::peer::{LogPoint, VoteRow};
use proto::testing::failpoints::FailPoint;
use proto::testing::mutants::Mutant;
use proto::version::SERVED_MIN;
use std::sync::Arc;
use std::time::Instant;
use storage::{LogOptions, Opened, RaftLog, StateTable, StorageError};

/// With this many changed bytes, a shard does not wait for the next regular checkpoint. Apply blocks while rows are
/// collected, and the log blocks while they are written, so small checkpoints keep those pauses short.
const DIRTY_BYTES_MAX: usize = 1 << 20;
/// Checkpoints are staggered over this many turns. Running them all at once would delay messages for their combined
/// duration.
const CHECKPOINT_SLOTS: u32 = 8;

impl ClusterNode {
    /// Opens and starts one replica, unless it already runs. A lost log is recorded in `replicas_with_lost_log` and is
    /// not an error.
    pub(crate) async fn start_replica(
        self: &Arc<Self>,
        replica: ReplicaId,
        shard: ShardId,
        founder: bool,
    ) -> Result<(), StartError> {
        self.shutdown_on_panic(self.open_replica(replica, shard, founder)).await
    }

    async fn open_replica(
        self: &Arc<Self>,
        replica: ReplicaId,
        shard: ShardId,
        founder: bool,
    ) -> Result<(), StartError> {
        let known_lost = self.replicas_with_lost_log.lock().iter().any(|(lost, _, _)| *lost == replica);
        // A stopping node removes its replicas from `running` before they have stopped. The reconciler must not start
        // them again.
        if known_lost || self.running.read().contains_key(&replica) || self.stop.is_cancelled() {
            return Ok(());
        }
        FailPoint::BeforeReplicaStart.pass();
        let (engine, writer) = (self.engine.clone(), self.writer.clone());
        let open = move || -> Result<_, StorageError> {
            let mut log = RaftLog::open(engine.clone(), writer.clone(), replica, LogOptions::default())?;
            if Mutant::ReplicaIdReused.is_on() && matches!(log, Opened::Amnesia { .. }) {
                RaftLog::destroy(engine.as_ref(), replica)?;
                StateTable::destroy(engine.as_ref(), replica)?;
                writer.watermarks().retire(replica)?;
                log = RaftLog::open(engine.clone(), writer, replica, LogOptions::default())?;
            }
            Ok((log, StateTable::open(engine, replica)?))
        };
        let opened = crate::blocking(open).await.map_err(|error| StartError::Invalid(error.to_string()))?;
        let opened = opened.inspect_err(|error| self.writer.handle_error(error));
        let (log, (table, header)) = opened?;
        let log = match log {
            Opened::Intact(log) => log,
            Opened::Amnesia { reason } => {
                tracing::error!(%shard, %replica, reason, "replica lost its log and will not vote again");
                self.replicas_with_lost_log.lock().push((replica, shard, reason));
                return Ok(());
            }
        };
        let invalid = |error: crate::raft::Halt| StartError::Invalid(format!("{shard}: {error}"));
        let mut meta = None;
        let mut data = None;
        let machine: Arc<dyn Machine> = if shard == META_SHARD {
            let machine = MetaMachine::open(table.clone()).map_err(invalid)?;
            meta = Some(machine.clone());
            machine
        } else {
            let machine = ShardMachine::open(shard, self.shards, table.clone()).map_err(invalid)?;
            data = Some(machine.clone());
            machine
        };
        let core = ReplicaCore::new(machine, self.engine.clone(), table, header.as_deref()).map_err(invalid)?;
        if let Err(reason) = check_consistency(&log, &core) {
            tracing::error!(%shard, %replica, reason, "replica lost its state or its vote and will not vote again");
            self.replicas_with_lost_log.lock().push((replica, shard, reason));
            return Ok(());
        }
        let (timings, limits) = (self.timings.clone(), self.snapshot_limits.clone());
        let from_snapshot = self.from_snapshot || self.is_unverified_copy();
        let config = GroupConfig { shard, replica, timings, limits, from_snapshot };
        let group = Group::start(config, log, core, self.transport.clone(), &self.tasks)
            .await
            .map_err(|error| StartError::Invalid(format!("{shard}: {error}")))?;
        let shard_part = data.map(|machine| self.start_shard(group.clone(), machine));
        if let Some(shard) = &shard_part {
            self.router.add_local(shard.clone());
        }
        if let Some(machine) = meta {
            *self.meta.write() = Some(machine);
        }
        self.running.write().insert(replica, Running { group: group.clone(), shard: shard_part });
        self.tasks.spawn(self.clone().follow_leader(group.clone()));
        if founder {
            group.initialize(self.me).await.map_err(StartError::Invalid)?;
        }
        tracing::info!(%shard, %replica, "replica started");
        Ok(())
    }

    fn start_shard(self: &Arc<Self>, group: Arc<Group>, machine: Arc<ShardMachine>) -> Arc<Shard> {
        let node = Arc::downgrade(self);
        let version: ClusterVersion = Box::new(move || node.upgrade().map_or(SERVED_MIN, |node| node.version()));
        let router = Arc::downgrade(&self.router);
        Shard::start(group, machine, self.hooks.clone(), (router, version), self.round.clone(), &self.tasks)
    }

    /// The replicas on this node that lost data they had confirmed, each with the reason. They wait until the meta
    /// group replaces them.
    pub fn lost_replicas(&self) -> Vec<(ReplicaId, String)> {
        self.replicas_with_lost_log.lock().iter().map(|(replica, _, reason)| (*replica, reason.clone())).collect()
    }

    /// Stops a replica that the meta group retired, and deletes its rows. Does nothing while they may be the only copy
    /// of acknowledged writes.
    pub(crate) async fn stop_replica(&self, replica: ReplicaId) {
        let Some(group) = self.running.read().get(&replica).map(|running| running.group.clone()) else { return };
        if !self.may_delete(&group).await {
            return;
        }
        let Some(running) = self.running.write().remove(&replica) else { return };
        self.router.remove_local(running.group.shard, replica);
        // An error means that raft has already stopped.
        let _ = running.group.raft.shutdown().await;
        self.feeds.lock().retain(|(_, to), _| *to != replica);
        // An error means that the node is stopping.
        let _ = crate::blocking(move || group.core.end_checkpoints()).await;
        self.destroy_rows(replica).await;
        tracing::info!(shard = %running.group.shard, %replica, "replica removed");
    }

    /// Compares a retired replica with the others of its shard, because no leader sends it entries any more. Halts it
    /// if it has diverged.
    async fn may_delete(&self, group: &Group) -> bool {
        let others = self.with_meta(|state| {
            state.live(group.shard).map(|(_, row)| row.node).filter(|node| *node != self.me).collect::<Vec<_>>()
        });
        // A replica of the meta group has learned of its retirement from its leader.
        let others = others.filter(|_| group.shard != META_SHARD).unwrap_or_default();
        // The reconciler must not wait for a hung node in every round.
        let requests: Vec<_> = (others.iter().filter(|node| self.is_reachable(**node)))
            .map(|node| self.hooks.replica_report(*node, group.shard))
            .collect();
        let reports: Vec<_> = futures_util::future::join_all(requests).await.into_iter().flatten().collect();
        let has_diverged = (reports.iter().flat_map(|report| &report.term_starts))
            .any(|&(index, term)| group.core.contradicts(&log_id(LogPoint { term, index })));
        if has_diverged || group.has_diverged() {
            group.halt_as_diverged().await;
            return false;
        }
        !reports.is_empty() || others.is_empty()
    }

    pub(crate) async fn destroy_rows(&self, replica: ReplicaId) {
        let (engine, writer) = (self.engine.clone(), self.writer.clone());
        let destroy = move || -> Result<(), StorageError> {
            FailPoint::BeforeRowsDestroyed.pass();
            RaftLog::destroy(engine.as_ref(), replica)?;
            StateTable::destroy(engine.as_ref(), replica)?;
            writer.watermarks().retire(replica)?;
            FailPoint::AfterRowsDestroyed.pass();
            Ok(())
        };
        match crate::blocking(destroy).await {
            Ok(Ok(())) => {}
            Ok(Err(error)) => {
                tracing::warn!(%replica, %error, "failed to delete the rows of an old replica");
                self.writer.handle_error(&error);
            }
            Err(error) => tracing::warn!(%replica, %error, "failed to delete the rows of an old replica"),
        }
    }

    /// Notifies the router whenever this replica learns of a leader.
    async fn follow_leader(self: Arc<Self>, group: Arc<Group>) {
        let mut leadership = group.watch_leadership();
        let mut has_seen_leader = false;
        loop {
            let now = *leadership.borrow_and_update();
            if group.shard != META_SHARD {
                let leader = now.leader.map(|(_, node)| (node, now.epoch));
                // A replica that has just started knows no leader, so the announcements of peers remain valid.
                has_seen_leader |= leader.is_some();
                // This node is reported as the leader only once it is serving.
                if has_seen_leader && leader.is_none_or(|(node, _)| node != self.me || now.serving) {
                    self.router.set_leader(group.shard, leader);
                }
                if now.serving {
                    self.announce_to_all(group.shard, now.epoch);
                }
            }
            let has_stopped = tokio::select! {
                changed = leadership.changed() => changed.is_err(),
                () = self.stop.cancelled() => return,
            };
            if !self.running.read().contains_key(&group.replica) {
                // The replica was removed. From now on, the router learns the leader from its announcements.
                return;
            }
            if has_stopped {
                return self.check_halt(&group);
            }
        }
    }

    /// Stops the process when a replica has halted by itself, so that it is not mistaken for a working one. The service
    /// manager restarts the process.
    fn check_halt(&self, group: &Group) {
        if let Some(reason) = group.halted() {
            self.request_shutdown(&format!("replica {} of {} has halted: {reason}", group.replica, group.shard));
        }
    }

    /// Stops the process when a replica cannot be started. Otherwise its group would silently run with one replica
    /// fewer.
    pub(super) fn fail_replica_start(&self, replica: ReplicaId, shard: ShardId, error: &StartError) {
        // A start that was in progress when the node began to stop finds the log writer stopped. That is not a failure.
        if self.stop.is_cancelled() {
            return;
        }
        self.request_shutdown(&format!(
            "replica {replica} of {shard} failed to start: {error}. If this persists after a restart, rejoin the node with an empty data directory"
        ));
    }

    /// Writes checkpoints regularly, and flushes them less often so that the log below them can be purged.
    pub(crate) async fn checkpoint_loop(self: Arc<Self>) {
        let (mut flushed_at, mut adapted_at) = (Instant::now(), Instant::now());
        let mut flushed_index = std::collections::BTreeMap::<ReplicaId, u64>::new();
        for turn in (0..CHECKPOINT_SLOTS).cycle() {
            let pause = tokio::time::sleep(self.compaction.checkpoint_every / CHECKPOINT_SLOTS);
            tokio::select! {
                () = pause => {}
                () = self.stop.cancelled() => return,
            }
            let running = self.running();
            running.iter().for_each(|replica| replica.group.store_commit_when_idle());
            if turn == 0 {
                self.backup_snapshots.drop_unused();
                let engine = self.engine.clone();
                self.maintain("extending the write-ahead log", move || engine.extend_wal()).await;
                let (engine, round, elapsed) = (self.engine.clone(), self.round.clone(), adapted_at.elapsed());
                adapted_at += elapsed;
                let adapt = move || {
                    round.backpressure.record(engine.write_pressure());
                    engine.adapt_to_load(elapsed)
                };
                self.maintain("adapting the database to the load", adapt).await;
            }
            for replica in &running {
                let core = replica.group.core.clone();
                let is_due = replica.group.shard.0 % CHECKPOINT_SLOTS == turn;
                if !is_due && core.machine.dirty_bytes() < DIRTY_BYTES_MAX {
                    continue;
                }
                let work = move || {
                    let written = core.checkpoint();
                    core.machine.drop_idle();
                    written
                };
                self.maintain("checkpoint", work).await;
            }
            if flushed_at.elapsed() < self.compaction.flush_every {
                continue;
            }
            flushed_at = Instant::now();
            for replica in &running {
                let index = replica.group.core.checkpoint_index();
                let last = flushed_index.entry(replica.group.replica).or_insert(0);
                if index >= *last + self.compaction.flush_entries_min {
                    *last = index;
                    replica.group.core.reuse_checkpoint();
                    // This builds a snapshot, which is a flushed checkpoint. The log below it may then be purged.
                    let _ = replica.group.raft.trigger().snapshot().await;
                }
            }
        }
    }
}

/// Checks that state, vote and log are consistent. An error names the lost part, and the replica is then treated as if
/// it had lost its log.
fn check_consistency(log: &RaftLog, core: &ReplicaCore) -> Result<(), String> {
    let known = log.state();
    let purged = known.purged.map(|(index, _)| index);
    if !core.covers_purged_log(purged) {
        return Err(format!("state at {} is behind the purged log at {purged:?}", core.applied_index()));
    }
    let vote: Option<VoteRow> =
        log.vote().map(|row| codec::decode(&row)).transpose().map_err(|error| error.to_string())?;
    let (stored, needed) = (vote.map_or(0, |vote| vote.term), known.last.map_or(0, |(_, term)| term));
    // A vote is stored before any entry of its term.
    if stored < needed {
        return Err(format!("the stored vote is for term {stored}, but the log has term {needed}"));
    }
    Ok(())
}

#[cfg(test)]
#[path = "groups_tests.rs"]
mod tests;
