//! Chooses the data to keep when a quorum is permanently lost: the replica with the newest log of each group.
//! Invariant: a damaged log is never used unless the operator accepted it for that shard.
//!
//! The newest log is the best one, whether or not its replica is a voter: of two logs, the one whose last entry has the
//! higher (term, index) contains every committed entry that the other one contains. Source: Raft dissertation, sections
//! 3.5 and 3.6.

use super::OfflineError;
use crate::meta::{MetaState, NewClusterParams};
use crate::node::Identity;
use crate::offline::new_cluster::{ClusterBuilder, RestoreSummary};
use proto::codec::{self, Frozen};
use proto::ids::{ClusterId, META_SHARD, NodeId, ReplicaId, ShardId};
use proto::log::command::{Batch, MetaBatch};
use proto::peer::{AppliedRow, LogPoint, MembershipRow};
use std::collections::BTreeSet;
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use storage::{SalvagedReplica, StoppedNode};

/// The losses that the operator accepts.
#[derive(Debug, Clone, Default)]
pub struct AcceptedLosses {
    /// Shards that may start empty because no replica is left.
    pub empty: BTreeSet<ShardId>,
    /// Groups whose damaged log may be used as far as it can be read.
    pub damaged: BTreeSet<ShardId>,
}

/// The replica from which a group continues.
#[derive(Debug, Clone)]
pub struct ChosenReplica {
    pub node: NodeId,
    pub replica: ReplicaId,
    /// The last entry of its log.
    pub last: LogPoint,
    /// The last entry that the replica knew to be committed. The value may be outdated.
    pub committed: Option<LogPoint>,
    /// When its last command was logged, in milliseconds since 1970 by the leader's clock.
    pub last_ms: Option<u64>,
    pub is_voter: bool,
    /// The number of voters in the group, and how many of them are in none of the given directories.
    pub voters: usize,
    pub missing: usize,
    /// Why its log is incomplete.
    pub damage: Option<String>,
    from: usize,
    survey: SalvagedReplica,
    applied: Option<LogPoint>,
}

struct Survivor {
    dir: PathBuf,
    identity: Identity,
    disk: StoppedNode,
    meta: Option<MetaState>,
    replicas: Vec<SurvivingReplica>,
}

/// One replica in the data directory of a surviving node.
struct SurvivingReplica {
    survey: SalvagedReplica,
    applied: Option<LogPoint>,
    membership: MembershipRow,
    last_ms: Option<u64>,
}

/// The data directories of one cluster's nodes, none of which is running.
pub struct Survivors {
    survivors: Vec<Survivor>,
    pub name: ClusterId,
    shards: u32,
}

impl Survivors {
    /// Reads the directories. This takes about a second per GiB of log.
    /// # Errors
    /// `Refused` when the directories belong to different clusters or hold no replica of the meta group; `Storage`,
    /// `Identity`.
    pub fn read(dirs: &[PathBuf]) -> Result<Survivors, OfflineError> {
        let mut survivors: Vec<Survivor> = Vec::new();
        for dir in dirs {
            let found = Survivor::read(dir)?;
            if let Some(other) = survivors.iter().find(|known| known.identity.cluster != found.identity.cluster) {
                let (a, b) = (other.dir.display(), dir.display());
                return Err(OfflineError::Refused(format!(
                    "{a} and {b} belong to different clusters: pass directories from one cluster only"
                )));
            }
            if let Some(other) = survivors.iter().find(|known| known.identity.node == found.identity.node) {
                let (node, a, b) = (found.identity.node, other.dir.display(), dir.display());
                return Err(OfflineError::Refused(format!(
                    "{a} and {b} both belong to {node}: pass only the newer one"
                )));
            }
            survivors.push(found);
        }
        let no_meta = || {
            OfflineError::Refused(
                "no directory has a readable replica of the meta group: add the directory of another node".into(),
            )
        };
        let first = survivors.first().ok_or_else(|| OfflineError::Refused("no directory was specified".into()))?;
        let (shards, cluster) = (first.identity.shards, first.identity.cluster);
        let mut names = survivors.iter().filter_map(|known| known.meta.as_ref()?.name());
        let name = names.next_back().ok_or_else(no_meta)?;
        tracing::debug!(%name, cluster = %ClusterId(cluster), "read the surviving data directories");
        Ok(Survivors { survivors, name, shards })
    }

    /// The meta group and every data shard.
    pub fn groups(&self) -> impl Iterator<Item = ShardId> + use<> {
        (0..=self.shards).map(ShardId)
    }

    /// The best replica of a group; `None` when no directory has a readable one.
    pub fn choose(&self, shard: ShardId) -> Option<ChosenReplica> {
        let mut all: Vec<ChosenReplica> = Vec::new();
        let mut present = BTreeSet::new();
        for (from, survivor) in self.survivors.iter().enumerate() {
            for surviving in &survivor.replicas {
                present.insert(u64::from(surviving.survey.replica.0));
                if self.shard_of(surviving.survey.replica, survivor) == Some(shard) {
                    all.extend(surviving.choice(from, survivor.identity.node));
                }
            }
        }
        let rank =
            |choice: &ChosenReplica| (choice.damage.is_none(), choice.last.term, choice.last.index, choice.is_voter);
        let mut best = all.into_iter().max_by_key(rank)?;
        let surviving =
            self.survivors[best.from].replicas.iter().find(|surviving| surviving.survey.replica == best.replica)?;
        let voters: BTreeSet<u64> = surviving.membership.configs.iter().flatten().copied().collect();
        best.voters = voters.len();
        best.missing = voters.difference(&present).count();
        Some(best)
    }

    /// The group of a replica. Replica IDs are never reused, so every meta state that knows the replica gives the same
    /// answer.
    fn shard_of(&self, replica: ReplicaId, survivor: &Survivor) -> Option<ShardId> {
        if survivor.identity.meta_replica == Some(replica) {
            return Some(META_SHARD);
        }
        let mut metas = self.survivors.iter().filter_map(|other| other.meta.as_ref());
        metas.find_map(|meta| meta.replicas.get(&replica).map(|row| row.shard))
    }

    /// Checks that the given directories and the accepted losses are enough.
    /// # Errors
    /// `Refused` or `Shard` for the first group that cannot be recovered.
    pub fn check(&self, accepted: &AcceptedLosses) -> Result<(), OfflineError> {
        for shard in self.groups() {
            match self.choose(shard) {
                None if shard != META_SHARD && accepted.empty.contains(&shard) => {}
                None if shard == META_SHARD => {
                    return Err(OfflineError::Refused(
                        "no replica of the meta group can be read: add the directory of another node".into(),
                    ));
                }
                None => {
                    let text = "no directory has a replica of this shard: add one that does, or accept the loss of its conversations with";
                    return Err(OfflineError::of(shard, format!("{text} --accept-empty {shard}")));
                }
                Some(ChosenReplica { node, damage: Some(damage), .. }) if !accepted.damaged.contains(&shard) => {
                    let text = format!("its newest log, on {node}, is damaged ({damage})");
                    let text =
                        format!("{text}: add the directory of another replica, or recover the readable part with");
                    return Err(OfflineError::of(shard, format!("{text} --accept-damaged {shard}")));
                }
                Some(_) => {}
            }
        }
        Ok(())
    }

    /// Creates a cluster of one node in `into` from the best replica of each group. The given directories are not
    /// changed.
    /// # Errors
    /// The errors of [`Survivors::check`]; `Refused` when `into` is not empty; `Storage`, `Shard`.
    pub fn recover(
        &self,
        into: &Path,
        accepted: &AcceptedLosses,
        params: &NewClusterParams,
    ) -> Result<RestoreSummary, OfflineError> {
        self.check(accepted)?;
        let meta = self.choose(META_SHARD).ok_or_else(|| OfflineError::Refused("no meta group".into()))?;
        let disk = &self.survivors[meta.from].disk;
        let state = read_meta(disk, &meta.survey, meta.applied)?;
        let mut draft = ClusterBuilder::begin(into, state, meta.last, params)?;
        for shard in draft.data_shards() {
            let mut shard_builder = draft.shard(shard)?;
            let Some(best) = self.choose(shard) else {
                draft.filled(shard_builder, None)?;
                continue;
            };
            let disk = &self.survivors[best.from].disk;
            let mut failed = None;
            disk.rows(&best.survey, &mut |key, value| until_error(&mut failed, shard_builder.put(key, value)))?;
            failed.take().map_or(Ok(()), Err)?;
            let first = next_index(best.applied);
            disk.entries(&best.survey, first, &mut |entry| {
                until_error(&mut failed, shard_builder.replay(&entry.body))
            })?;
            failed.map_or(Ok(()), Err)?;
            draft.filled(shard_builder, Some(best.last))?;
        }
        draft.finish()
    }
}

impl Survivor {
    fn read(dir: &Path) -> Result<Survivor, OfflineError> {
        let identity = Identity::load(dir)?;
        let identity = identity.ok_or_else(|| {
            OfflineError::Refused(format!(
                "{} is not the data directory of a node: it has no `identity` file",
                dir.display()
            ))
        })?;
        let disk = StoppedNode::open(dir)?;
        let mut replicas = Vec::new();
        let mut meta = None;
        for replica in disk.replicas()? {
            let surviving = SurvivingReplica::read(&disk, replica)?;
            if identity.meta_replica == Some(replica) && surviving.is_usable() {
                meta = Some(read_meta(&disk, &surviving.survey, surviving.applied)?);
            }
            replicas.push(surviving);
        }
        Ok(Survivor { dir: dir.to_owned(), identity, disk, meta, replicas })
    }
}

impl SurvivingReplica {
    fn read(disk: &StoppedNode, replica: ReplicaId) -> Result<SurvivingReplica, OfflineError> {
        let mut membership = None;
        let mut newest = Vec::new();
        let survey = disk.survey(replica, &mut |_, _, body| match body.first() {
            Some(&MembershipRow::TAG) => membership = codec::decode::<MembershipRow>(body).ok().or(membership.take()),
            Some(&(Batch::TAG | MetaBatch::TAG)) => {
                newest.clear();
                newest.extend_from_slice(body);
            }
            _ => {}
        })?;
        let header = survey.header.as_deref().map(codec::decode::<AppliedRow>).transpose();
        let header = header
            .map_err(|error| OfflineError::Refused(format!("the header of {replica} cannot be read: {error}")))?;
        let header = header.unwrap_or_default();
        let last_ms = match newest.first() {
            Some(&Batch::TAG) => codec::decode::<Batch>(&newest).ok().map(|batch| batch.now_ms),
            _ => codec::decode::<MetaBatch>(&newest).ok().map(|batch| batch.now_ms),
        };
        let membership = membership.unwrap_or(header.membership);
        Ok(SurvivingReplica { survey, applied: header.applied, membership, last_ms })
    }

    /// Whether the stored state includes all purged entries, so that the remaining log can be applied to it.
    fn is_usable(&self) -> bool {
        let purged = self.survey.purged.map_or(0, |(index, _)| index + 1);
        next_index(self.applied) >= purged && (self.applied.is_some() || self.survey.last.is_some())
    }

    fn choice(&self, from: usize, node: NodeId) -> Option<ChosenReplica> {
        if !self.is_usable() {
            return None;
        }
        let last_logged = self.survey.last.map(|(index, term)| LogPoint { term, index });
        // A damaged log may end before the last applied entry.
        let furthest = |a: LogPoint, b: LogPoint| if (b.term, b.index) > (a.term, a.index) { b } else { a };
        let last = match (last_logged, self.applied) {
            (Some(log), Some(applied)) => furthest(log, applied),
            (one, other) => one.or(other)?,
        };
        let replica = self.survey.replica;
        Some(ChosenReplica {
            node,
            replica,
            last,
            committed: self.survey.committed.as_deref().and_then(|bytes| codec::decode(bytes).ok()),
            last_ms: self.last_ms,
            is_voter: self.membership.configs.iter().flatten().any(|id| *id == u64::from(replica.0)),
            voters: 0,
            missing: 0,
            damage: self.survey.damage.clone(),
            from,
            survey: self.survey.clone(),
            applied: self.applied,
        })
    }
}

fn next_index(applied: Option<LogPoint>) -> u64 {
    applied.map_or(0, |at| at.index + 1)
}

fn until_error(failed: &mut Option<OfflineError>, done: Result<(), OfflineError>) -> ControlFlow<()> {
    *failed = done.err();
    if failed.is_some() { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
}

/// Reads the meta state and applies all log entries.
fn read_meta(
    disk: &StoppedNode,
    survey: &SalvagedReplica,
    applied: Option<LogPoint>,
) -> Result<MetaState, OfflineError> {
    let mut state = MetaState::default();
    let mut failed = None;
    disk.rows(survey, &mut |key, value| {
        let loaded = state.load(key, value).map_err(|error| OfflineError::of(META_SHARD, error));
        until_error(&mut failed, loaded)
    })?;
    failed.take().map_or(Ok(()), Err)?;
    disk.entries(survey, next_index(applied), &mut |entry| {
        if entry.body.first() != Some(&MetaBatch::TAG) {
            return ControlFlow::Continue(());
        }
        let applied = codec::decode::<MetaBatch>(&entry.body).map(|batch| {
            batch.commands.into_iter().for_each(|command| drop(state.apply(batch.now_ms, command)));
        });
        until_error(&mut failed, applied.map_err(|error| OfflineError::of(META_SHARD, error)))
    })?;
    failed.map_or(Ok(state), Err)
}
