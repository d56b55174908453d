//! Runs one replica: its Raft instance, log, state table and state machine.
//! Invariant: `Leadership::serving` is set only after the leader has applied its own blank entry.

use super::answers::ResponseTimes;
use super::divergence::LastCommit;
use super::log_floor::{LogFloor, find_floor};
use super::log_store::LogStore;
use super::network::NetworkFactory;
use super::progress::LAG_MAX;
use super::snapshot_limits::SnapshotLimits;
use super::snapshot_sender::SnapshotSender;
use super::spare::Followers;
use super::types::{Applied, Callback, Data, LogId, TypeConfig, Vote};
use crate::config::RaftTimings;
use crate::raft::state_machine::{ReplicaCore, StateMachine};
use crate::raft::timers::GRID;
use crate::transport::Transport;
use bytes::Bytes;
use openraft::async_runtime::watch::WatchReceiver;
use openraft::error::ClientWriteError;
use openraft::raft::ClientWriteResult;
use openraft::storage::RaftStateMachine;
use openraft::{Config, Instant as _, Raft, SnapshotPolicy};
use parking_lot::Mutex;
use proto::ids::{Epoch, NodeId, ReplicaId, ShardId};
use proto::testing::mutants::Mutant;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use storage::RaftLog;
use tokio::sync::watch;
use tokio::time::Instant;
use tokio_util::task::TaskTracker;

/// What a replica needs to start.
pub struct GroupConfig {
    pub shard: ShardId,
    pub replica: ReplicaId,
    pub timings: RaftTimings,
    pub limits: Arc<SnapshotLimits>,
    pub from_snapshot: bool,
}

/// Maximum number of quorum rounds for one read. A round is repeated if only answers to earlier calls arrived.
const READ_ROUNDS_MAX: usize = 5;

const DIVERGED_TEXT: &str = "it has acknowledged writes that its leader lacks, because another node was started from a disk snapshot without --from-snapshot. Only this data directory still has them, so keep a copy of it, which `everdesk recover` can read. Then move its `db` directory away and start the node";

/// The leadership of a group, as seen by one replica.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Leadership {
    pub leader: Option<(u64, NodeId)>,
    pub epoch: Epoch,
    /// True when this replica leads and has applied its own first entry.
    pub serving: bool,
}

/// Why a proposal has no result.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ProposeError {
    /// Nothing was logged.
    NotLeader,
    /// The command may or may not have been logged.
    Unknown,
}

/// One replica of a raft group, running on this node.
pub struct Group {
    pub shard: ShardId,
    pub replica: ReplicaId,
    pub raft: Raft<TypeConfig, StateMachine>,
    pub core: Arc<ReplicaCore>,
    pub log: Arc<RaftLog>,
    pub snapshots: Arc<SnapshotSender>,
    pub(super) limits: Arc<SnapshotLimits>,
    pub(super) floor: Arc<LogFloor>,
    pub(super) last_commit: Mutex<LastCommit>,
    has_diverged: AtomicBool,
    answers: Arc<ResponseTimes>,
    leadership: watch::Receiver<Leadership>,
}

impl Group {
    /// Starts the replica from what is on its disk.
    /// # Errors
    /// Returns openraft's error message, for example when the log contradicts the state.
    pub async fn start(
        config: GroupConfig,
        log: Arc<RaftLog>,
        core: Arc<ReplicaCore>,
        transport: Arc<Transport>,
        tasks: &TaskTracker,
    ) -> Result<Arc<Group>, String> {
        let raft_config = Arc::new(raft_config(&config).validate().map_err(|error| error.to_string())?);
        let answers = Arc::new(ResponseTimes::default());
        let applied = core.clone();
        let followers = Followers::new(move || applied.applied_index());
        let GroupConfig { shard, replica, limits, from_snapshot, .. } = config;
        let floor = Arc::new(LogFloor::new(from_snapshot));
        let snapshots = Arc::new(SnapshotSender::new(shard, core.clone(), log.clone(), limits.clone()));
        let networks = NetworkFactory {
            shard,
            transport: transport.clone(),
            floor: floor.clone(),
            answers: answers.clone(),
            followers,
            snapshots: snapshots.clone(),
        };
        let mut store = LogStore::new(log.clone());
        let mut machine = StateMachine::new(core.clone());
        let (last_applied, _) = machine.applied_state().await.map_err(|error| error.to_string())?;
        store.purge_if_behind(last_applied).await.map_err(|error| error.to_string())?;
        let raft = Raft::new(u64::from(replica.0), raft_config, networks, store, machine)
            .await
            .map_err(|error| error.to_string())?;
        let has_diverged = AtomicBool::new(false);
        let (tx, leadership) = watch::channel(Leadership::default());
        let group = Arc::new(Group {
            shard,
            replica,
            raft,
            core,
            log,
            snapshots,
            limits,
            floor,
            last_commit: Mutex::default(),
            has_diverged,
            answers,
            leadership,
        });
        if from_snapshot {
            tasks.spawn(find_floor(group.clone(), transport));
        }
        let follow = follow_leadership(group.raft.clone(), group.core.clone(), u64::from(replica.0), tx);
        tasks.spawn(crate::vital::vital(follow));
        Ok(group)
    }

    /// Makes this replica the only voter of a new group. Idempotent.
    /// # Errors
    /// The group exists already with other members, or storage failed.
    pub async fn initialize(&self, node: NodeId) -> Result<(), String> {
        let members = BTreeMap::from([(u64::from(self.replica.0), node)]);
        match self.raft.initialize(members).await {
            Ok(()) => Ok(()),
            Err(_) if self.raft.is_initialized().await.unwrap_or(false) => Ok(()),
            Err(error) => Err(error.to_string()),
        }
    }

    pub fn leadership(&self) -> Leadership {
        *self.leadership.borrow()
    }

    pub fn watch_leadership(&self) -> watch::Receiver<Leadership> {
        self.leadership.clone()
    }

    /// Logs `body` if this replica still leads in `epoch`. Calls `done` once, after apply or failure.
    pub async fn propose(
        &self,
        epoch: Epoch,
        body: Bytes,
        done: impl FnOnce(Result<(u64, Applied), ProposeError>) + Send + 'static,
    ) {
        let callback = Callback::new(move |result: Option<ClientWriteResult<TypeConfig>>| {
            done(match result {
                Some(Ok(response)) => {
                    let term = response.log_id.committed_leader_id().term;
                    assert_eq!(term, epoch.0, "an entry was logged in another epoch than it was queued in");
                    Ok((response.log_id.index, response.data))
                }
                Some(Err(ClientWriteError::ForwardToLeader(_))) => Err(ProposeError::NotLeader),
                Some(Err(_)) | None => Err(ProposeError::Unknown),
            });
        });
        // A stopped raft drops the callback, which answers `Unknown`.
        let write = self.raft.write(Data(body));
        let write = if Mutant::NoEpochFence.is_on() { write } else { write.with_leader(epoch.0) };
        let _ = write.responder(callback).await;
    }

    /// Why this replica's raft stopped by itself, e.g. because a checkpoint could not be written. `None` while it runs,
    /// or after a requested shutdown.
    pub fn halted(&self) -> Option<String> {
        if self.has_diverged() {
            return Some(DIVERGED_TEXT.to_owned());
        }
        let metrics = self.raft.metrics();
        let state = metrics.borrow_watched().running_state.clone();
        match state {
            Err(openraft::error::Fatal::Stopped) | Ok(()) => None,
            Err(fatal) => Some(fatal.to_string()),
        }
    }

    pub(crate) fn has_diverged(&self) -> bool {
        self.has_diverged.load(Ordering::Acquire)
    }

    /// Stops this replica because it has applied entries that its leader lacks. Its data stays on the disk.
    pub(crate) async fn halt_as_diverged(&self) {
        self.has_diverged.store(true, Ordering::Release);
        // An error means that Raft has already stopped.
        let _ = self.raft.shutdown().await;
    }

    /// Confirms leadership with a quorum, then waits until reads here include everything that was acknowledged before
    /// the call.
    /// # Errors
    /// This replica does not lead, or lost its quorum.
    pub async fn read_barrier(&self) -> Result<(), String> {
        let since = Instant::now();
        for _ in 0..READ_ROUNDS_MAX {
            // ReadIndex, never the lease: an election after a broken link may overlap the old leader's lease (ADR
            // 0005).
            let linearizer = self.raft.get_read_linearizer(openraft::ReadPolicy::ReadIndex).await;
            let linearizer = linearizer.map_err(|error| error.to_string())?;
            if self.answers.has_quorum_since(since, u64::from(self.replica.0), &self.voter_sets()) {
                return linearizer.await_ready(&self.raft).await.map(|_| ()).map_err(|error| error.to_string());
            }
        }
        Err("a majority acknowledged only earlier requests".to_owned())
    }

    /// The current voters, and all members with their nodes. Includes a membership change that is not committed yet.
    pub fn members(&self) -> (BTreeSet<u64>, BTreeMap<u64, NodeId>) {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        let membership = metrics.membership_config.membership();
        (membership.voter_ids().collect(), membership.nodes().map(|(id, node)| (*id, *node)).collect())
    }

    /// The sets of voters: two during a membership change, otherwise one. Each set needs a majority.
    pub fn voter_sets(&self) -> Vec<BTreeSet<u64>> {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        metrics
            .membership_config
            .membership()
            .get_joint_config()
            .iter()
            .map(|set| set.iter().copied().collect())
            .collect()
    }

    /// Whether this replica has applied the last change of the members, and has a single set of voters.
    pub fn is_membership_settled(&self) -> bool {
        let stored = self.raft.metrics().borrow_watched().membership_config.clone();
        let is_applied = stored.log_id().as_ref().is_some_and(|id| id.index <= self.core.applied_index());
        is_applied && stored.membership().get_joint_config().len() == 1
    }

    /// Whether a majority has answered this leader within the given time; `false` for a replica that does not lead. A
    /// partitioned leader learns of its successor late, and commits nothing until then.
    pub fn has_recent_quorum(&self, within: Duration) -> bool {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        if metrics.state != openraft::ServerState::Leader {
            return false;
        }
        // The only voter needs no answers.
        let is_alone = metrics.membership_config.membership().voter_ids().all(|id| id == u64::from(self.replica.0));
        let acked = || metrics.last_quorum_acked.is_some_and(|at| at.into_inner().elapsed() <= within);
        is_alone || acked()
    }

    /// For a leader: the index up to which each member's log is known to match. `None` before the member has confirmed
    /// an entry.
    pub fn matched(&self) -> BTreeMap<u64, Option<u64>> {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        metrics.replication.iter().flatten().map(|(id, matched)| (*id, matched.map(|log| log.index))).collect()
    }

    /// For a leader: the members that answer, and have stored what was committed [`LAG_MAX`] ago.
    pub fn in_sync(&self) -> BTreeSet<u64> {
        let (me, due) = (u64::from(self.replica.0), self.core.history.applied_before(LAG_MAX));
        let keeps_up = |id: u64, matched: Option<u64>| matched >= Some(due) && self.answers.has_answered(id, LAG_MAX);
        self.matched()
            .into_iter()
            .filter(|(id, matched)| *id == me || keeps_up(*id, *matched))
            .map(|(id, _)| id)
            .collect()
    }

    /// The last index of the flushed state. The log may be purged up to here.
    pub fn flushed_index(&self) -> Option<u64> {
        self.raft.metrics().borrow_watched().snapshot.map(|id| id.index)
    }

    /// The last index whose purge is on the disk.
    pub fn purged_index(&self) -> Option<u64> {
        self.raft.metrics().borrow_watched().purged.map(|id| id.index)
    }

    /// The vote of the leader that this replica follows, if it has one.
    pub fn leader_vote(&self) -> Option<Vote> {
        let metrics = self.raft.server_metrics();
        let vote = metrics.borrow_watched().vote;
        vote.is_committed().then_some(vote)
    }

    /// The last log ID on this replica, flushed or not.
    pub fn last_log(&self) -> Option<LogId> {
        let state = self.log.state();
        state.last.map(|(index, term)| super::types::log_id(proto::peer::LogPoint { term, index }))
    }
}

fn raft_config(config: &GroupConfig) -> Config {
    let ms = |duration: std::time::Duration| duration.as_millis() as u64;
    Config {
        cluster_name: config.shard.to_string(),
        // Subtract half a grid step. Otherwise, a heartbeat that was sent late in one tick would miss the tick that is
        // due one heartbeat later.
        heartbeat_interval: ms(config.timings.heartbeat.saturating_sub(GRID / 2)),
        election_timeout_min: ms(config.timings.election_min),
        election_timeout_max: ms(config.timings.election_max),
        enable_pre_vote: Some(true),
        // A leader that reaches some voters but no quorum regularly pauses its heartbeats. Otherwise they would keep
        // those voters from voting for a candidate that has a quorum. openraft refuses pauses shorter than two leases.
        quorum_loss_probe_interval: Some(2 * ms(config.timings.election_max)),
        max_payload_entries: 256,
        // Snapshots are triggered by the checkpointer, which knows what is flushed.
        snapshot_policy: SnapshotPolicy::Never,
        // Purges are triggered by `node::log_retention`, which knows what other members need.
        max_in_snapshot_log_to_keep: u64::MAX,
        replication_lag_threshold: u64::MAX / 2,
        install_snapshot_timeout: 300_000,
        // A restarted leader becomes a candidate like every other replica, so serving always begins with a new term's
        // blank entry.
        enable_leader_restore: Some(false),
        // Without this, a follower that was started from an older copy of its disk would never catch up.
        allow_log_reversion: Some(true),
        api_channel_size: Some(4096),
        notification_channel_size: Some(4096),
        ..Config::default()
    }
}

/// Publishes the leadership whenever raft's view or the last applied blank entry changes.
async fn follow_leadership(
    raft: Raft<TypeConfig, StateMachine>,
    core: Arc<ReplicaCore>,
    me: u64,
    leadership: watch::Sender<Leadership>,
) {
    let mut servers = raft.server_metrics();
    let mut blank = core.blank_term.subscribe();
    loop {
        let next = {
            let metrics = servers.borrow_watched();
            let vote = metrics.vote;
            let leader = metrics
                .current_leader
                .and_then(|id| metrics.membership_config.membership().get_node(&id).map(|node| (id, *node)));
            let term = vote.leader_id().term;
            let leads = metrics.state == openraft::ServerState::Leader && leader.is_some_and(|(id, _)| id == me);
            Leadership { leader, epoch: Epoch(term), serving: leads && *blank.borrow_and_update() == term }
        };
        if next.serving {
            core.catch_up.record(core.applied_index(), core.applied_index());
        }
        leadership.send_if_modified(|current| {
            let changed = *current != next;
            *current = next;
            changed
        });
        let has_stopped = tokio::select! {
            changed = servers.changed() => changed.is_err(),
            changed = blank.changed() => changed.is_err(),
        };
        if has_stopped {
            // A stopped Raft instance is not a leader, regardless of what it last reported.
            leadership.send_replace(Leadership::default());
            return;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn raft_accepts_the_timings_of_fast_and_slow_clusters() {
        for factor in [1, 10] {
            let RaftTimings { heartbeat, election_min, election_max } = RaftTimings::default();
            let timings = RaftTimings {
                heartbeat: heartbeat * factor,
                election_min: election_min * factor,
                election_max: election_max * factor,
            };
            let group = GroupConfig {
                shard: ShardId(0),
                replica: ReplicaId(1),
                timings,
                limits: Arc::default(),
                from_snapshot: false,
            };
            let config = raft_config(&group).validate().expect("openraft accepts the timings");
            let silence = config.quorum_loss_probe_interval.expect("a leader without a quorum pauses its heartbeats");
            assert!(
                silence >= 2 * config.election_timeout_max,
                "voters have no time to elect another leader: {silence} ms"
            );
        }
    }
}
