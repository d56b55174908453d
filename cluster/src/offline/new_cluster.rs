//! Writes a data directory that holds a cluster of one node.
//! Invariant: `identity` is written last, when everything else is on the disk. No node starts without it.

use super::OfflineError;
use super::revocations::{self, MergeOutcome};
use super::shard_builder::{EMPTY_SHARD_POSITION, ShardBuilder};
use crate::meta::{MetaState, NewClusterParams, RevokedCredentials};
use crate::node::{Identity, UNFINISHED, mark_directory};
use crate::shard::TableRows;
use chat::{Reconciled, Reconciliation};
use proto::codec;
use proto::ids::{AgentId, ClusterId, META_SHARD, NodeId, ReplicaId, SessionId, ShardId};
use proto::log::command::MetaCommand;
use proto::log::command::Target;
use proto::model::audit::{AuditAction, AuditPhase, OPERATORS};
use proto::peer::MetaReply;
use proto::peer::{AppliedRow, LogPoint, MembershipRow, VoteRow};
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::{Arc, mpsc};
use storage::{
    Done, Engine, LogOptions, LogWriter, Opened, RaftLog, RocksEngine, RocksOptions, StateTable, StorageError,
    Watermarks, WriterOptions,
};

/// Maximum number of changed rows that are written at once while shards are reconciled.
const WRITE_BATCH_ROWS: usize = 10_000;

/// A new cluster that is being written.
pub struct ClusterBuilder {
    dir: PathBuf,
    engine: Arc<dyn Engine>,
    writer: Arc<LogWriter>,
    meta: MetaState,
    meta_at: LogPoint,
    cluster: u128,
    /// The entry for the audit log.
    act: AuditAction,
    at_ms: u64,
    shards: u32,
    node: NodeId,
    replicas: BTreeMap<ShardId, ReplicaId>,
    revokes_credentials: bool,
    skipped_numbers: u32,
    filled: BTreeMap<ShardId, (Arc<StateTable>, LogPoint)>,
    /// The sessions whose erasure was repeated.
    erased: BTreeSet<SessionId>,
}

/// The result of a restore or recovery.
#[derive(Debug, Clone)]
pub struct RestoreSummary {
    pub cluster: ClusterId,
    /// The name that operators use for the cluster.
    pub name: ClusterId,
    pub node: NodeId,
    pub reconciled: Reconciled,
    /// Old credentials that are no longer valid.
    pub revoked: RevokedCredentials,
    /// Sites that accept only visitors with a signed identity, and whose keys for that were lost with the old cluster.
    pub without_identity_keys: Vec<String>,
    /// The names of the secrets that must be set again.
    pub missing_secrets: Vec<String>,
    /// Whether any site has a webhook.
    pub has_webhooks: bool,
    /// Agents that appear in a shard but have no account, because the meta group's data was older. They cannot log in.
    pub unknown_agents: Vec<AgentId>,
}

impl ClusterBuilder {
    /// Starts a new cluster in `dir`, which must be new or empty. `meta` is the state of the old cluster, as of
    /// `meta_at`.
    /// # Errors
    /// `Refused` when the directory is not empty or `meta` contains no cluster; `Storage`.
    pub fn begin(
        dir: &Path,
        mut meta: MetaState,
        meta_at: LogPoint,
        params: &NewClusterParams,
    ) -> Result<ClusterBuilder, OfflineError> {
        check_empty(dir)?;
        let (node, replicas) = meta.reset_for_restore(params).map_err(OfflineError::Refused)?;
        let shards = replicas.len() as u32 - 1;
        let watermarks = Watermarks::open(dir)?;
        let engine = RocksEngine::open(&dir.join("db"), RocksOptions::default())?;
        // Every write here is awaited, and an error aborts the operation.
        let fatal: Arc<dyn Fn(&StorageError) + Send + Sync> = Arc::new(|_| ());
        let writer = LogWriter::start(engine.clone(), watermarks, WriterOptions::default(), fatal);
        Ok(ClusterBuilder {
            dir: dir.to_owned(),
            engine,
            writer,
            meta,
            meta_at,
            cluster: params.cluster,
            act: audit_entry(params),
            at_ms: params.at_ms,
            shards,
            node,
            replicas,
            revokes_credentials: params.revokes_credentials,
            skipped_numbers: params.skipped_numbers,
            filled: BTreeMap::new(),
            erased: BTreeSet::new(),
        })
    }

    pub fn data_shards(&self) -> impl Iterator<Item = ShardId> + use<> {
        (1..=self.shards).map(ShardId)
    }

    /// Opens an empty data shard, ready to be filled.
    /// # Errors
    /// `Refused` when the shard does not exist; `Storage`.
    pub fn shard(&self, id: ShardId) -> Result<ShardBuilder, OfflineError> {
        let replica = self.replicas.get(&id).filter(|_| id != META_SHARD);
        let replica = replica.ok_or_else(|| OfflineError::Refused(format!("the cluster has no data shard {id}")))?;
        let (table, _) = StateTable::open(self.engine.clone(), *replica)?;
        Ok(ShardBuilder::new(id, self.shards, table))
    }

    /// Accepts a completely filled shard. Its rows include the log up to `at`, which is `None` when the shard is empty.
    /// # Errors
    /// `Storage`, `Shard`.
    pub fn filled(&mut self, mut shard: ShardBuilder, at: Option<LogPoint>) -> Result<(), OfflineError> {
        shard.flush()?;
        self.erased.extend(&shard.erased);
        self.filled.insert(shard.id, (shard.table, at.unwrap_or(EMPTY_SHARD_POSITION)));
        Ok(())
    }

    /// Merges the first session of each pair into the second. Call it when all shards are filled.
    /// # Errors
    /// `Storage`, `Shard`.
    pub fn merge(&mut self, pairs: &[(SessionId, SessionId)]) -> Result<Vec<MergeOutcome>, OfflineError> {
        self.check_filled()?;
        let mut builders = self.reopen();
        let outcomes = pairs.iter().map(|pair| revocations::merge(&mut builders, *pair, self.at_ms));
        let outcomes = outcomes.collect::<Result<Vec<_>, _>>()?;
        builders.iter_mut().try_for_each(ShardBuilder::flush)?;
        Ok(outcomes)
    }

    /// Undoes the merge of the first session of each pair into the second. Call it when all shards are filled. Returns
    /// the sessions that stay merged, because the backup is from before version 7.
    /// # Errors
    /// `Storage`, `Shard`.
    pub fn unmerge(&mut self, pairs: &[(SessionId, SessionId)]) -> Result<Vec<SessionId>, OfflineError> {
        self.check_filled()?;
        let mut builders = self.reopen();
        let mut merged = Vec::new();
        for &pair in pairs {
            if !revocations::unmerge(&mut builders, pair, self.at_ms)? {
                merged.push(pair.0);
            }
        }
        builders.iter_mut().try_for_each(ShardBuilder::flush)?;
        Ok(merged)
    }

    fn reopen(&self) -> Vec<ShardBuilder> {
        self.filled.iter().map(|(id, (table, _))| ShardBuilder::new(*id, self.shards, table.clone())).collect()
    }

    fn check_filled(&self) -> Result<(), OfflineError> {
        match self.data_shards().find(|shard| !self.filled.contains_key(shard)) {
            Some(missing) => Err(OfflineError::of(missing, "no data was written for this shard")),
            None => Ok(()),
        }
    }

    /// Reconciles the shards and writes the remaining files. This takes seconds per GiB.
    /// # Errors
    /// `Shard` when a shard was not filled or cannot be read; `Storage`, `Identity`.
    pub fn finish(mut self) -> Result<RestoreSummary, OfflineError> {
        self.check_filled()?;
        let is_listed = |id: SessionId| self.erased.contains(&id) || self.meta.erasures.contains_key(&id);
        super::merged_erasures::complete(&mut self.reopen(), is_listed, self.at_ms)?;
        revocations::review_erasures(&mut self.reopen(), &self.erased, self.at_ms)?;
        let (reconciled, unknown_agents) = self.reconcile()?;
        let without_identity_keys = self.meta.without_identity_keys();
        let mut revoked = RevokedCredentials::default();
        if self.revokes_credentials {
            revoked = RevokedCredentials { agents: reconciled.logins, ..self.meta.revoke_credentials() };
        }
        let meta_replica = self.replicas[&META_SHARD];
        let (table, _) = StateTable::open(self.engine.clone(), meta_replica)?;
        table.checkpoint(self.meta.rows(), Vec::new())?;
        self.filled.insert(META_SHARD, (table, self.meta_at));
        for (shard, (table, at)) in &self.filled {
            table.checkpoint(Vec::new(), self.header(self.replicas[shard], *at))?;
        }
        // Flush the state first, because a log may be purged only up to state that is on the disk.
        self.engine.flush_state()?;
        for (shard, (_, at)) in &self.filled {
            self.write_log(self.replicas[shard], *at)?;
        }
        self.writer.stop();
        let identity = Identity {
            cluster: self.cluster,
            node: self.node,
            shards: self.shards,
            meta_replica: Some(meta_replica),
            founder: false,
            incarnation: 0,
            peers: Vec::new(),
        };
        // The first start must write data in the active version.
        mark_directory(&self.dir, self.meta.version())?;
        identity.save(&self.dir)?;
        let name = self.meta.name().expect("reset_for_restore() found a cluster");
        Ok(RestoreSummary {
            cluster: ClusterId(self.cluster),
            name,
            node: self.node,
            reconciled,
            revoked,
            without_identity_keys,
            missing_secrets: self.meta.missing_secrets(),
            has_webhooks: !self.meta.webhooks.is_empty(),
            unknown_agents,
        })
    }

    /// Makes the shards consistent with each other, because their data may be from different points in time.
    fn reconcile(&mut self) -> Result<(Reconciled, Vec<AgentId>), OfflineError> {
        let mut all = Reconciliation::new(self.shards);
        all.skip_numbers(self.skipped_numbers);
        if self.revokes_credentials {
            all.end_logins();
        }
        for (shard, (table, _)) in &self.filled {
            all.read(&TableRows(table)).map_err(|error| OfflineError::of(*shard, error))?;
        }
        // Entries that were waiting come before the one for this command, so that they keep their times.
        let queue = MetaCommand::QueueAudit { chain: OPERATORS, act: Box::new(self.act.clone()) };
        let has_queue = self.meta.queued_audit(OPERATORS).next().is_some();
        let is_queued = has_queue && self.meta.apply(self.at_ms, queue) == MetaReply::Done;
        let mut reconciled = Reconciled::default();
        for (shard, (table, _)) in &self.filled {
            let name = |id| self.meta.agents.get(&id).map(|row| row.name.clone());
            let changes = all.changes(*shard, &TableRows(table), &name);
            let (changes, shard_counts) = changes.map_err(|error| OfflineError::of(*shard, error))?;
            reconciled.sessions = shard_counts.sessions;
            reconciled.assigned += shard_counts.assigned;
            reconciled.waiting += shard_counts.waiting;
            reconciled.mails += shard_counts.mails;
            reconciled.logins += shard_counts.logins;
            let mut changes = changes.into_iter().peekable();
            while changes.peek().is_some() {
                table.checkpoint(changes.by_ref().take(WRITE_BATCH_ROWS).collect(), Vec::new())?;
            }
            if !is_queued && *shard == Target::Desk(OPERATORS).shard(self.shards) {
                let audit_rows = chat::audit_offline(&TableRows(table), OPERATORS, self.at_ms, self.act.clone());
                table.checkpoint(audit_rows.map_err(|error| OfflineError::of(*shard, error))?, Vec::new())?;
            }
        }
        let ids = all.ids();
        self.meta.advance_id_counters(ids.agent, ids.site);
        let unknown = all.agents().filter(|agent| !self.meta.agents.contains_key(agent)).collect();
        Ok((reconciled, unknown))
    }

    /// The header row of a group with one voter, this node.
    fn header(&self, replica: ReplicaId, at: LogPoint) -> Vec<u8> {
        let id = u64::from(replica.0);
        let membership = MembershipRow { configs: vec![vec![id]], members: vec![(id, self.node)] };
        codec::encode(&AppliedRow { applied: Some(at), membership_at: Some(at), membership })
    }

    /// Writes an empty log that was purged up to `at`, and a vote for that term.
    fn write_log(&self, replica: ReplicaId, at: LogPoint) -> Result<(), OfflineError> {
        let opened = RaftLog::open(self.engine.clone(), self.writer.clone(), replica, LogOptions::default())?;
        let log = match opened {
            Opened::Intact(log) => log,
            Opened::Amnesia { reason } => return Err(OfflineError::Refused(reason)),
        };
        let vote = VoteRow { term: at.term, replica: u64::from(replica.0), committed: false };
        wait(|done| log.save_vote(codec::encode(&vote).into(), done))?;
        wait(|done| log.purge((at.index, at.term), done))
    }
}

/// Builds the audit entry. It names no person, because anyone with write access to the directory can run the command.
fn audit_entry(params: &NewClusterParams) -> AuditAction {
    let command = if params.restored { "everdesk backup restore" } else { "everdesk recover" };
    AuditAction {
        act: params.cluster,
        phase: AuditPhase::Single { status: 200 },
        who: "command-line".into(),
        role: String::new(),
        address: String::new(),
        node: String::new(),
        method: String::new(),
        route: command.into(),
        target: format!("cluster {}", ClusterId(params.cluster)),
        body: None,
    }
}

fn wait(write: impl FnOnce(Done)) -> Result<(), OfflineError> {
    let (tx, rx) = mpsc::sync_channel(1);
    write(Box::new(move |result| {
        // This cannot fail, because the receiver is awaited below.
        let _ = tx.send(result);
    }));
    Ok(rx.recv().unwrap_or(Err(StorageError::Stopped))?)
}

/// The directory that a new file system has at its root.
pub const LOST_AND_FOUND: &str = "lost+found";

/// Checks that the directory is new, or contains only this process's lock file, its data keys, the `UNFINISHED`
/// marker, and the `lost+found` of a new volume.
fn check_empty(dir: &Path) -> Result<(), OfflineError> {
    let refused = |why: &str| Err(OfflineError::Refused(format!("{} {why}", dir.display())));
    let Ok(entries) = std::fs::read_dir(dir) else {
        return if dir.exists() { refused("is not a directory") } else { Ok(()) };
    };
    for entry in entries.flatten() {
        let allowed = ["everdesk.lock", UNFINISHED, at_rest::KEYS_FILE, LOST_AND_FOUND];
        if !allowed.iter().any(|name| entry.file_name() == *name) {
            return refused("is not empty: specify a new directory");
        }
    }
    Ok(())
}
