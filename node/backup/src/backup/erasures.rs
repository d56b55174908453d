//! Reads and writes the erasure lists next to the backups: erased sessions and sites, signed-out visitors, agents'
//! access, and the fingerprints of all grants. A restore reapplies them. No names are written.
//! Invariant: an erased session stays on a list, even after the cluster has forgotten it. No list grows with the number
//! of past erasures.

use super::grants::Grants;
use super::{BackupError, BackupLocation, Manifest};
use cluster::meta::{AccountRow, MetaState};
use cluster::offline::Erasure;
use cluster::shard::now_ms;
use node_base::roles::Role;
use node_base::unrecorded::{self, UNRECORDED_MAX, VisitorChange};
use proto::ids::{AgentId, ClusterId, SessionId, SiteId};
use proto::model::restore_record::Amendment;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use std::collections::{BTreeMap, BTreeSet};

/// The maximum size of one list, in bytes. Earlier releases stopped updating a list once it exceeded 64 MiB.
const BYTES_MAX: u64 = 256 << 20;
/// Sessions that the cluster has forgotten move to a list of their own once there are this many.
const SESSIONS_PER_PART: usize = 50_000;
/// The format that this build writes, and the newest that it can read. Older builds ignore the fields that they do not
/// know.
const FORMAT: u16 = 1;
/// A sign-out is recorded before its token is revoked. This exceeds the time between the two, in milliseconds.
const SIGN_OUT_MARGIN_MS: u64 = 5 * 60_000;

#[derive(Debug, Default, Serialize, Deserialize)]
struct Erasures {
    format: u16,
    sessions: BTreeSet<SessionId>,
    /// When each session was last erased, in milliseconds since 1970. Older builds did not write this.
    #[serde(default)]
    erased_ms: BTreeMap<SessionId, u64>,
    /// `None` if the list was written by a build that did not record agents.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    agents: Option<AgentAccess>,
    /// Older builds did not write this.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    snapshot: Option<Snapshot>,
    /// Changes to visitors that the writing node made, but that the meta group has not recorded yet.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    unrecorded: BTreeSet<VisitorChange>,
}

/// The access rights at one position in the meta group's log.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Snapshot {
    /// When the cluster was restored or recovered, or 0. Log indexes are comparable only if this is equal.
    lineage_ms: u64,
    index: u64,
    /// When the writer last confirmed that it had every change, in milliseconds since 1970.
    confirmed_ms: u64,
    pub access: Access,
}

/// Times are in milliseconds since 1970.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Access {
    pub grants: Grants,
    pub erased_sites: BTreeMap<SiteId, u64>,
    /// When each visitor was last signed out, and until when they are blocked.
    pub visitors: BTreeMap<SessionId, (u64, u64)>,
    pub visitors_dropped_until_ms: u64,
    /// The recalls, edits and merges in ascending order, each with the time of its record.
    #[serde(default)]
    pub amendments: Vec<((SessionId, Amendment), u64)>,
    /// The audit chains that were pruned.
    #[serde(default)]
    pub pruned_audits: BTreeSet<SiteId>,
}

impl Access {
    fn includes(&self, change: &VisitorChange) -> bool {
        if let Some(amendment) = change.amendment {
            let found = self.amendments.binary_search_by_key(&(change.session, amendment), |(id, _)| *id);
            return found.is_ok_and(|at| self.amendments[at].1 >= change.at_ms);
        }
        let (signed_out_ms, blocked_until_ms) = self.visitors.get(&change.session).copied().unwrap_or_default();
        change.blocked_until_ms.map_or(signed_out_ms >= change.at_ms, |until_ms| blocked_until_ms >= until_ms)
    }
}

/// The agents' access rights at a point in time.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct AgentAccess {
    /// That time, in milliseconds since 1970.
    at_ms: u64,
    pub removed: BTreeSet<AgentId>,
    pub suspended: BTreeSet<AgentId>,
    /// Older builds did not write this.
    #[serde(default)]
    pub roles: BTreeMap<AgentId, Role>,
}

impl AgentAccess {
    fn of(state: &MetaState) -> AgentAccess {
        let agents_where = |predicate: fn(&AccountRow) -> bool| {
            state.accounts.iter().filter(|(_, account)| predicate(account)).map(|(agent, _)| *agent).collect()
        };
        let suspended = agents_where(|account| account.suspended && !account.removed);
        let current = state.agents.iter().filter(|(agent, _)| !state.is_removed(**agent));
        let roles = current.map(|(agent, row)| (*agent, row.role.into())).collect();
        AgentAccess { at_ms: 0, removed: agents_where(|account| account.removed), suspended, roles }
    }
}

/// The position of a backup in its cluster's history.
pub struct BackupPoint {
    pub name: ClusterId,
    pub started_ms: u64,
    pub lineage_ms: u64,
    /// The last entry of the meta group's log that the backup includes.
    pub index: u64,
}

impl BackupPoint {
    /// Whether the shards may still have the token of a sign-out that was recorded at this time. 0 means never.
    pub fn may_lack_sign_out(&self, at_ms: u64) -> bool {
        at_ms > 0 && at_ms >= self.started_ms.saturating_sub(SIGN_OUT_MARGIN_MS)
    }

    fn may_lack(&self, change: &VisitorChange) -> bool {
        match (change.amendment, change.blocked_until_ms) {
            (None, None) => self.may_lack_sign_out(change.at_ms),
            _ => change.at_ms >= self.started_ms,
        }
    }
}

/// The changes since a backup was made, as recorded at its location.
#[derive(Debug, Default)]
pub struct ChangesSinceBackup {
    /// The erased sessions, each with the time of its last erasure if a list has it.
    pub erased: BTreeMap<SessionId, Option<u64>>,
    /// The newest lists of agents from after the backup.
    pub agents: Vec<AgentAccess>,
    /// The newest snapshot from after the backup, of the backup's cluster and of each one that was restored later.
    /// All of them apply, so a test copy cannot hide a revocation in the original.
    pub snapshots: Vec<Snapshot>,
    /// The changes to visitors that the meta group did not record.
    pub unrecorded: Vec<VisitorChange>,
    /// The number of lists that were found.
    pub lists: usize,
    /// When a list was last known to be complete, in milliseconds since 1970, or 0.
    pub updated_ms: u64,
    /// Whether the newest list has no snapshot.
    pub is_from_older_build: bool,
}

/// Determines when an erasure happened relative to a backup. `listed_ms` is its time in the lists, and `state` is the
/// meta group of the backup.
pub fn erasure_of(session: SessionId, listed_ms: Option<u64>, manifest: &Manifest, state: &MetaState) -> Erasure {
    match listed_ms.max(state.erasures.get(&session).map(|row| row.at_ms)) {
        Some(at_ms) if at_ms < manifest.started_ms => Erasure::Before(at_ms),
        Some(at_ms) if at_ms <= manifest.finished_ms => Erasure::During(at_ms),
        None if state.erasures_may_be_incomplete() => Erasure::Unknown,
        // The meta group is read last, so an erasure that it lacks happened after every shard was read.
        Some(_) | None => Erasure::After,
    }
}

pub fn lineage_ms(state: &MetaState) -> u64 {
    state.lineage.as_ref().map_or(0, |row| row.at_ms)
}

/// The paths of all lists of the cluster `name`.
pub async fn list_paths(place: &BackupLocation, name: ClusterId) -> Result<Vec<String>, BackupError> {
    let objects = place.list("erasures/").await?.into_iter();
    let own = objects.filter(|object| object.starts_with(&name.to_string()) && object.ends_with(".json"));
    Ok(own.map(|object| format!("erasures/{object}")).collect())
}

async fn read(place: &BackupLocation, path: &str) -> Result<Erasures, BackupError> {
    let Some(bytes) = place.get(path, BYTES_MAX).await? else { return Ok(Erasures::default()) };
    let damaged = |reason: String| BackupError::Damaged(format!("the erasure list {path} {reason}"));
    let parsed = blocking(move || serde_json::from_slice::<Erasures>(&bytes)).await?;
    let list = parsed.map_err(|error| damaged(format!("is damaged: {error}")))?;
    if list.format > FORMAT {
        return Err(damaged(format!("has format {}: use a newer version of Everdesk", list.format)));
    }
    Ok(list)
}

/// A list can have over 10 MB, and parsing or encoding it on a Raft thread would delay messages and heartbeats.
async fn blocking<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> Result<T, BackupError> {
    cluster::blocking(work).await.map_err(|error| BackupError::Busy(error.to_string()))
}

/// Merges the lists of all nodes.
/// # Errors
/// `Location`, `Damaged`.
pub async fn since(place: &BackupLocation, backup: &BackupPoint) -> Result<ChangesSinceBackup, BackupError> {
    merge(place, backup, || list_paths(place, backup.name)).await
}

async fn merge<P: Future<Output = Result<Vec<String>, BackupError>>>(
    place: &BackupLocation,
    backup: &BackupPoint,
    paths: impl Fn() -> P,
) -> Result<ChangesSinceBackup, BackupError> {
    let (mut since, mut older, mut snapshot_written_ms) = (ChangesSinceBackup::default(), Vec::new(), None::<u64>);
    let mut newest: BTreeMap<u64, (Snapshot, AgentAccess)> = BTreeMap::new();
    // A running node may move sessions to a new part meanwhile, so the folder is listed again after each read.
    let mut seen = BTreeSet::new();
    while let Some(path) = paths().await?.into_iter().find(|path| seen.insert(path.clone())) {
        let list = read(place, &path).await?;
        since.lists += 1;
        since.unrecorded.extend(list.unrecorded.iter().filter(|change| backup.may_lack(change)));
        for session in list.sessions {
            let at_ms = since.erased.entry(session).or_default();
            *at_ms = list.erased_ms.get(&session).copied().max(*at_ms);
        }
        let agents = list.agents.unwrap_or_default();
        let Some(snapshot) = list.snapshot else {
            since.updated_ms = since.updated_ms.max(agents.at_ms);
            older.push(agents);
            continue;
        };
        since.updated_ms = since.updated_ms.max(snapshot.confirmed_ms);
        snapshot_written_ms = snapshot_written_ms.max(Some(agents.at_ms));
        // A node that is behind can write last, so the log decides which list is the newest.
        if (snapshot.lineage_ms, snapshot.index) > (backup.lineage_ms, backup.index)
            && newest.get(&snapshot.lineage_ms).is_none_or(|(known, _)| known.index < snapshot.index)
        {
            newest.insert(snapshot.lineage_ms, (snapshot, agents));
        }
    }
    (since.snapshots, since.agents) = newest.into_values().unzip();
    older.retain(|agents| Some(agents.at_ms) > snapshot_written_ms);
    since.is_from_older_build = !older.is_empty();
    older.retain(|agents| agents.at_ms > backup.started_ms);
    older.sort_by_key(|agents| agents.at_ms);
    // The first releases wrote no roles.
    let roles = older.iter().flat_map(|agents| agents.roles.clone()).collect();
    since.agents.extend(older.pop().map(|agents| AgentAccess { roles, ..agents }));
    Ok(since)
}

/// Updates the list at `path` with the state at `index` of the meta group's log. `confirmed_ms` is `None` if the state
/// may be outdated.
pub async fn write(
    place: &BackupLocation,
    path: &str,
    now: &CurrentState,
    index: u64,
    confirmed_ms: Option<u64>,
) -> Result<(), BackupError> {
    let (old, now) = (read(place, path).await?, now.clone());
    let (parts, list) = blocking(move || encode_update(old, &now, index, confirmed_ms)).await?;
    // A part is stored before its sessions leave the list, so a failure in between only duplicates them.
    for (hash, part) in parts {
        place.put(&format!("{}-{hash}.json", path.trim_end_matches(".json")), part).await?;
    }
    place.put(path, list).await
}

/// A part of a list with its hash. Its name includes the hash, so it never replaces a different part.
type Part = (String, Vec<u8>);

/// Returns the new parts, and the updated list without their sessions.
fn encode_update(old: Erasures, now: &CurrentState, index: u64, confirmed_ms: Option<u64>) -> (Vec<Part>, Vec<u8>) {
    let Erasures { mut sessions, mut erased_ms, snapshot, mut unrecorded, .. } = old;
    // The node's queue is empty after a restart, so the list keeps what it had.
    unrecorded.extend(&now.unrecorded);
    let unrecorded = unrecorded.into_iter().rev().filter(|change| !now.access.includes(change));
    let unrecorded = unrecorded.take(UNRECORDED_MAX).collect();
    sessions.extend(now.erased.keys());
    erased_ms.extend(&now.erased);
    let mut parts = Vec::new();
    let forgotten: Vec<SessionId> = sessions.iter().filter(|id| !now.erased.contains_key(*id)).copied().collect();
    for ids in forgotten.chunks_exact(SESSIONS_PER_PART) {
        let mut part = Erasures { format: FORMAT, ..Erasures::default() };
        for id in ids {
            part.sessions.extend(sessions.take(id));
            part.erased_ms.extend(erased_ms.remove_entry(id));
        }
        let bytes = serde_json::to_vec(&part).expect("the list is plain data");
        let hash = hex::encode(&Sha256::digest(&bytes)[..16]);
        parts.push((hash, bytes));
    }
    let agents = Some(AgentAccess { at_ms: now_ms(), ..now.agents.clone() });
    let confirmed_ms = confirmed_ms.or(snapshot.map(|snapshot| snapshot.confirmed_ms)).unwrap_or(0);
    let snapshot = Some(Snapshot { lineage_ms: now.lineage_ms, index, confirmed_ms, access: now.access.clone() });
    let list = Erasures { format: FORMAT, sessions, erased_ms, agents, snapshot, unrecorded };
    (parts, serde_json::to_vec(&list).expect("the list is plain data"))
}

/// The erasures and access rights that a node currently knows.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct CurrentState {
    lineage_ms: u64,
    erased: BTreeMap<SessionId, u64>,
    agents: AgentAccess,
    access: Access,
    unrecorded: Vec<VisitorChange>,
}

impl CurrentState {
    pub fn of(state: &MetaState) -> CurrentState {
        let visitors = state.visitor_access.iter().map(|(id, row)| (*id, (row.signed_out_ms, row.blocked_until_ms)));
        let access = Access {
            grants: Grants::of(state),
            erased_sites: state.erased_sites.iter().map(|(site, row)| (*site, row.at_ms)).collect(),
            visitors: visitors.collect(),
            visitors_dropped_until_ms: state.visitors_dropped_until_ms(),
            amendments: state.amendments.iter().map(|(id, row)| (*id, row.at_ms)).collect(),
            pruned_audits: state.pruned_audits.keys().copied().collect(),
        };
        let erased = state.erasures.iter().map(|(session, row)| (*session, row.at_ms)).collect();
        CurrentState {
            lineage_ms: lineage_ms(state),
            erased,
            agents: AgentAccess::of(state),
            access,
            unrecorded: unrecorded::all(),
        }
    }

    /// Whether a restore would reapply `change` if this state were written to the erasure list.
    pub fn includes(&self, change: &VisitorChange) -> bool {
        self.unrecorded.contains(change) || self.access.includes(change)
    }

    /// Whether the cluster was restored or recovered.
    pub fn is_descendant(&self) -> bool {
        self.lineage_ms > 0
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use node_base::telemetry::cpu_time::thread_time;

    const MINE: ClusterId = ClusterId(7);

    fn backup(started_ms: u64, lineage_ms: u64, index: u64) -> BackupPoint {
        BackupPoint { name: MINE, started_ms, lineage_ms, index }
    }

    fn list_path(cluster: ClusterId, node: &str) -> String {
        format!("erasures/{cluster}-{node}.json")
    }

    #[tokio::test]
    async fn erasure_lists_of_older_builds_are_merged() {
        let dir = tempfile::tempdir().unwrap();
        let place = BackupLocation::open(dir.path().to_str().unwrap(), true).unwrap();
        for (cluster, node, id) in [(MINE, "n1", 1), (MINE, "n2", 2), (ClusterId(8), "n1", 3)] {
            // Only the first node has a build that lists times and roles.
            let roles = (id == 1).then_some((AgentId(5), Role::Viewer)).into_iter().collect();
            let erased_ms = (id == 1).then_some((SessionId(1), 9)).into_iter().collect();
            let agents =
                AgentAccess { at_ms: id as u64, removed: [AgentId(id as u64)].into(), suspended: [].into(), roles };
            let sessions = [SessionId(1), SessionId(id)].into();
            let list = Erasures { format: FORMAT, sessions, erased_ms, agents: Some(agents), ..Erasures::default() };
            place.put(&list_path(cluster, node), serde_json::to_vec(&list).unwrap()).await.unwrap();
        }
        let changes = since(&place, &backup(0, 0, 0)).await.unwrap();
        assert_eq!(changes.erased, [(SessionId(1), Some(9)), (SessionId(2), None)].into());
        assert_eq!(changes.agents[0].removed, BTreeSet::from([AgentId(2)]));
        assert_eq!(changes.agents[0].roles, BTreeMap::from([(AgentId(5), Role::Viewer)]));
        assert_eq!((changes.lists, changes.updated_ms, changes.is_from_older_build), (2, 2, true));
        let changes = since(&place, &backup(2, 0, 0)).await.unwrap();
        assert_eq!((changes.erased.len(), changes.agents.len()), (2, 0), "the backup is not older than the lists");
        place.put(&list_path(MINE, "n3"), b"{".to_vec()).await.unwrap();
        assert!(
            matches!(since(&place, &backup(0, 0, 0)).await, Err(BackupError::Damaged(_))),
            "a damaged list must not undo erasures"
        );
    }

    #[tokio::test]
    async fn a_full_list_is_split_and_keeps_every_erasure() {
        let dir = tempfile::tempdir().unwrap();
        let place = BackupLocation::open(dir.path().to_str().unwrap(), true).unwrap();
        let (path, count) = (list_path(MINE, "n1"), 2 * SESSIONS_PER_PART as u128 + 1);
        // An earlier release wrote this list. It has no time for the first session.
        let sessions = (0..count).map(SessionId).collect();
        let erased_ms = (1..count).map(|id| (SessionId(id), 9)).collect();
        let mut full =
            serde_json::to_vec(&Erasures { format: FORMAT, sessions, erased_ms, ..Erasures::default() }).unwrap();
        let now = CurrentState { erased: [(SessionId(count), 20)].into(), ..CurrentState::default() };
        // The second round retries a write that failed after storing the parts.
        for padding in [0, 64 << 20] {
            full.extend(vec![b' '; padding]);
            place.put(&path, full.clone()).await.unwrap();
            write(&place, &path, &now, 5, Some(30)).await.unwrap();
            assert_eq!(read(&place, &path).await.unwrap().sessions, [SessionId(count - 1), SessionId(count)].into());
        }
        // A session in a part is erased again.
        let now = CurrentState { erased: [(SessionId(1), 40)].into(), ..CurrentState::default() };
        write(&place, &path, &now, 6, Some(50)).await.unwrap();
        let changes = since(&place, &backup(0, 0, 0)).await.unwrap();
        assert!(changes.erased.keys().copied().eq((0..=count).map(SessionId)));
        let times = [0, 1, 2, count].map(|id| changes.erased[&SessionId(id)]);
        assert_eq!(times, [None, Some(40), Some(9), Some(20)]);
        assert_eq!((changes.lists, changes.snapshots.len(), changes.updated_ms), (3, 1, 50));
        assert!(!changes.is_from_older_build);
    }

    #[tokio::test]
    async fn updating_a_large_list_does_not_block_the_async_thread() {
        let dir = tempfile::tempdir().unwrap();
        let place = BackupLocation::open(dir.path().to_str().unwrap(), true).unwrap();
        let (path, erased) = (list_path(MINE, "n1"), (0..100_000).map(|id| (SessionId(id), 9)).collect());
        let mut now = CurrentState { erased, ..CurrentState::default() };
        write(&place, &path, &now, 5, None).await.unwrap();
        now.access.amendments.push(((SessionId(1), Amendment::Edited { seq: 1, sent_ms: 1 }), 20));
        let before = thread_time();
        write(&place, &path, &now, 6, None).await.unwrap();
        let updating = thread_time() - before;
        let bytes = std::fs::read(dir.path().join(&path)).unwrap();
        let before = thread_time();
        let list: Erasures = serde_json::from_slice(&bytes).unwrap();
        let parsing = thread_time() - before;
        assert!(updating < parsing, "the update used this thread for {updating:?}, and parsing takes {parsing:?}");
        assert!(list.erased_ms == now.erased && list.snapshot.unwrap().access == now.access);
    }

    #[tokio::test]
    async fn a_split_during_a_restore_loses_no_erasure() {
        let dir = tempfile::tempdir().unwrap();
        let place = &BackupLocation::open(dir.path().to_str().unwrap(), true).unwrap();
        let sessions = (0..SESSIONS_PER_PART as u128).map(SessionId).collect();
        let full = Erasures { format: FORMAT, sessions, ..Erasures::default() };
        place.put(&list_path(MINE, "n1"), serde_json::to_vec(&full).unwrap()).await.unwrap();
        // The node splits its list after the restore has listed the folder, and before it reads the list.
        let outdated_paths = move || async move {
            let paths = list_paths(place, MINE).await;
            write(place, &list_path(MINE, "n1"), &CurrentState::default(), 5, None).await.unwrap();
            paths
        };
        let changes = Box::pin(merge(place, &backup(0, 0, 0), outdated_paths)).await.unwrap();
        assert_eq!((changes.lists, changes.erased.len()), (2, SESSIONS_PER_PART));
    }

    #[tokio::test]
    async fn unrecorded_sign_out_stays_listed_until_the_meta_group_has_it() {
        let dir = tempfile::tempdir().unwrap();
        let place = BackupLocation::open(dir.path().to_str().unwrap(), true).unwrap();
        let change = VisitorChange { at_ms: 20, session: SessionId(1), blocked_until_ms: None, amendment: None };
        // Without a quorum, then after a restart, and then with the record.
        for (unrecorded, signed_out_ms, listed) in
            [(vec![change], 10, vec![change]), (vec![], 10, vec![change]), (vec![], 30, vec![])]
        {
            let access = Access { visitors: [(SessionId(1), (signed_out_ms, 0))].into(), ..Access::default() };
            let now = CurrentState { access, unrecorded, ..CurrentState::default() };
            write(&place, &list_path(MINE, "n1"), &now, 5, None).await.unwrap();
            for started_ms in [15, 25] {
                assert_eq!(since(&place, &backup(started_ms, 0, 5)).await.unwrap().unrecorded, listed);
            }
            let later = since(&place, &backup(25 + SIGN_OUT_MARGIN_MS, 0, 5)).await.unwrap();
            assert!(later.unrecorded.is_empty(), "the backup has it");
        }
    }

    #[tokio::test]
    async fn neither_a_lagging_node_nor_a_copy_hides_a_removal() {
        let dir = tempfile::tempdir().unwrap();
        let place = BackupLocation::open(dir.path().to_str().unwrap(), true).unwrap();
        for (node, lineage_ms, index, confirmed_ms) in
            [("n1", 0, 9, Some(50)), ("n2", 0, 8, None), ("n3", 40, 20, None)]
        {
            let agents = AgentAccess { removed: [AgentId(index)].into(), ..AgentAccess::default() };
            let access = Access {
                erased_sites: [(SiteId(2), 30)].into(),
                pruned_audits: [SiteId(0)].into(),
                ..Access::default()
            };
            let now = CurrentState { lineage_ms, agents, access, ..CurrentState::default() };
            write(&place, &list_path(MINE, node), &now, index, confirmed_ms).await.unwrap();
        }
        for (lineage_ms, index, removed) in [(0, 5, vec![9_u64, 20]), (0, 9, vec![20]), (40, 20, vec![])] {
            let changes = since(&place, &backup(0, lineage_ms, index)).await.unwrap();
            let found: Vec<u64> = changes.agents.iter().flat_map(|agents| &agents.removed).map(|id| id.0).collect();
            assert_eq!((found, changes.updated_ms, changes.is_from_older_build), (removed, 50, false));
        }
    }
}
