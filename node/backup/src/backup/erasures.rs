//! Records erased sessions with their times, removed and suspended agents, and agent roles next to the backups. A
//! restore reapplies them. No names are written.
//! Invariant: an erased session stays on the list, even after the cluster has forgotten it.
//!
//! Each node writes its own object, `erasures/CLUSTER-NODE.json`, to every location where it has made a backup.

use super::{BackupError, BackupLocation, Manifest};
use cluster::meta::{AccountRow, MetaState};
use cluster::node::ClusterNode;
use cluster::offline::Erasure;
use cluster::shard::now_ms;
use node_base::roles::Role;
use proto::ids::{AgentId, ClusterId, SessionId};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Weak;
use std::time::Duration;

/// A file in the data directory that lists the locations of this node's backups, one per line.
const LOCATIONS_FILE: &str = "backup-places";
/// The maximum number of remembered locations. The oldest is dropped first.
const LOCATIONS_MAX: usize = 16;
/// The maximum interval between checks for new erasures, and the delay before a failed write is retried.
const POLL_INTERVAL: Duration = Duration::from_secs(5);
/// The minimum interval between checks. Each one copies the erasures and roles, and every login changes the meta state.
const CHECK_PAUSE: Duration = Duration::from_millis(200);
/// The maximum size of a list, in bytes. This is enough for half a million people.
const BYTES_MAX: u64 = 64 << 20;
/// The format that this build writes, and the newest that it can read. Older builds ignore the fields that they do not
/// know.
const FORMAT: u16 = 1;

#[derive(Debug, Serialize, Deserialize)]
struct Erasures {
    format: u16,
    sessions: BTreeSet<SessionId>,
    /// When each session was last erased, in milliseconds since 1970. Older builds did not write this.
    #[serde(default)]
    erased_ms: BTreeMap<SessionId, u64>,
    /// `None` if the list was written by a build that did not record agents.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    agents: Option<AgentAccess>,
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

    fn is_same(&self, other: &AgentAccess) -> bool {
        self.removed == other.removed && self.suspended == other.suspended && self.roles == other.roles
    }
}

/// The changes since a backup was made, as recorded at its location.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct ChangesSinceBackup {
    /// The erased sessions, each with the time of its last erasure if a list has it.
    pub erased: BTreeMap<SessionId, Option<u64>>,
    /// The newest list of agents, if it is from after the backup.
    pub agents: AgentAccess,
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

fn list_path(cluster: ClusterId, node: &str) -> String {
    format!("erasures/{cluster}-{node}.json")
}

async fn read(place: &BackupLocation, path: &str) -> Result<Erasures, BackupError> {
    let Some(bytes) = place.get(path, BYTES_MAX).await? else {
        return Ok(Erasures { format: FORMAT, sessions: BTreeSet::new(), erased_ms: BTreeMap::new(), agents: None });
    };
    let damaged = |reason: String| BackupError::Damaged(format!("the erasure list {path} {reason}"));
    let list: Erasures = serde_json::from_slice(&bytes).map_err(|error| damaged(format!("is damaged: {error}")))?;
    if list.format > FORMAT {
        return Err(damaged(format!("has format {}: use a newer version of Everdesk", list.format)));
    }
    Ok(list)
}

/// Reads the erased sessions of the cluster `name`, and the newest list of agents if it is newer than the backup.
/// # Errors
/// `Location`, `Damaged`.
pub async fn since(place: &BackupLocation, name: ClusterId, backup_ms: u64) -> Result<ChangesSinceBackup, BackupError> {
    let (mut since, mut lists) = (ChangesSinceBackup::default(), Vec::new());
    for object in place.list("erasures/").await? {
        if object.starts_with(&name.to_string()) && object.ends_with(".json") {
            let list = read(place, &format!("erasures/{object}")).await?;
            for session in list.sessions {
                let at_ms = since.erased.entry(session).or_default();
                *at_ms = list.erased_ms.get(&session).copied().max(*at_ms);
            }
            lists.extend(list.agents.filter(|agents| agents.at_ms > backup_ms));
        }
    }
    lists.sort_by_key(|agents| agents.at_ms);
    // The newest list has no roles if an older build wrote it.
    let roles = lists.iter().flat_map(|agents| agents.roles.clone()).collect();
    since.agents = AgentAccess { roles, ..lists.pop().unwrap_or_default() };
    Ok(since)
}

/// Updates this node's list at a backup location.
async fn write(node: &ClusterNode, place: &BackupLocation, now: &CurrentState) -> Result<(), BackupError> {
    // The last update before a stop must not overlap with another, or the older state could be written last.
    static WRITER: tokio::sync::Semaphore = tokio::sync::Semaphore::const_new(1);
    let _permit = WRITER.acquire().await;
    let Some(name) = node.with_meta(|state| state.name()).flatten() else { return Ok(()) };
    let path = list_path(name, &node.me.to_string());
    let Erasures { mut sessions, mut erased_ms, agents, .. } = read(place, &path).await?;
    let is_listed = now.erased.iter().all(|(session, at_ms)| erased_ms.get(session) == Some(at_ms));
    if is_listed && agents.is_some_and(|agents| agents.is_same(&now.agents)) {
        return Ok(());
    }
    sessions.extend(now.erased.keys());
    erased_ms.extend(&now.erased);
    let agents = Some(AgentAccess { at_ms: now_ms(), ..now.agents.clone() });
    let list = Erasures { format: FORMAT, sessions, erased_ms, agents };
    place.put(&path, serde_json::to_vec(&list).expect("the list is plain data")).await
}

/// The erasures and access rights that this node currently knows.
#[derive(PartialEq, Eq)]
struct CurrentState {
    erased: BTreeMap<SessionId, u64>,
    agents: AgentAccess,
}

impl CurrentState {
    fn of(state: &MetaState) -> CurrentState {
        let erased = state.erasures.iter().map(|(session, row)| (*session, row.at_ms)).collect();
        CurrentState { erased, agents: AgentAccess::of(state) }
    }
}

fn known_locations(node: &ClusterNode) -> Vec<String> {
    let text = std::fs::read_to_string(node.data_dir().join(LOCATIONS_FILE)).unwrap_or_default();
    text.lines().map(str::to_owned).collect()
}

/// Remembers a location where this node has made a backup. The node then also writes its list of erasures there.
pub fn remember(node: &ClusterNode, place: &str) {
    let mut known = known_locations(node);
    known.retain(|known| known != place);
    known.push(place.to_owned());
    let surplus = known.len().saturating_sub(LOCATIONS_MAX);
    let text: String = known[surplus..].iter().map(|place| format!("{place}\n")).collect();
    if let Err(error) = cluster::atomic_file::replace(node.data_dir(), LOCATIONS_FILE, &[text.as_bytes()]) {
        tracing::error!(%error, "cannot save the backup location; future erasures will not be recorded with this node's backups");
    }
}

/// The state and the locations of the last successful update.
type Written = (CurrentState, Vec<String>);

/// Updates the lists at all of this node's backup locations, unless nothing changed since `written`. Returns false if a
/// write failed.
async fn update(node: &ClusterNode, written: &mut Option<Written>) -> bool {
    let known_locations = known_locations(node);
    let Some(now) = (!known_locations.is_empty()).then(|| node.with_meta(CurrentState::of)).flatten() else {
        return true;
    };
    if written.as_ref().is_some_and(|(known, locations)| *known == now && *locations == known_locations) {
        return true;
    }
    let mut is_done = true;
    for text in &known_locations {
        if let Err(error) = async { write(node, &BackupLocation::open(text, true)?, &now).await }.await {
            is_done = false;
            tracing::warn!(place = text, %error, "cannot write the erasure list to the backup location");
        }
    }
    *written = is_done.then_some((now, known_locations));
    is_done
}

/// Updates the lists once more before the node stops.
pub async fn flush(node: &ClusterNode) {
    update(node, &mut None).await;
}

/// Updates the lists after every change, until the node stops.
pub async fn watch(node: Weak<ClusterNode>) {
    let mut written = None;
    while let Some(node) = node.upgrade() {
        let mut changes = node.watch_meta();
        if let Some(changes) = &mut changes {
            changes.mark_unchanged();
        }
        let is_done = update(&node, &mut written).await;
        drop(node);
        match changes.filter(|_| is_done) {
            Some(mut changes) => {
                tokio::time::sleep(CHECK_PAUSE).await;
                let _ = tokio::time::timeout(POLL_INTERVAL, changes.changed()).await;
            }
            None => tokio::time::sleep(POLL_INTERVAL).await,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn erasure_lists_of_all_nodes_of_a_cluster_are_merged() {
        let dir = tempfile::tempdir().unwrap();
        let place = BackupLocation::open(dir.path().to_str().unwrap(), true).unwrap();
        let (mine, other) = (ClusterId(7), ClusterId(8));
        for (cluster, node, id) in [(mine, "n1", 1), (mine, "n2", 2), (other, "n1", 3)] {
            // Only the first node has a build that lists times and roles.
            let roles = (id == 1).then_some((AgentId(5), Role::Viewer)).into_iter().collect();
            let erased_ms = (id == 1).then_some((SessionId(1), 9)).into_iter().collect();
            let agents =
                AgentAccess { at_ms: id as u64, removed: [AgentId(id as u64)].into(), suspended: [].into(), roles };
            let sessions = [SessionId(1), SessionId(id)].into();
            let list = Erasures { format: FORMAT, sessions, erased_ms, agents: Some(agents) };
            place.put(&list_path(cluster, node), serde_json::to_vec(&list).unwrap()).await.unwrap();
        }
        let changes = since(&place, mine, 0).await.unwrap();
        assert_eq!(changes.erased, [(SessionId(1), Some(9)), (SessionId(2), None)].into());
        assert_eq!(
            (changes.agents.removed, changes.agents.roles),
            ([AgentId(2)].into(), [(AgentId(5), Role::Viewer)].into())
        );
        let changes = since(&place, mine, 2).await.unwrap();
        assert_eq!(
            (changes.erased.len(), changes.agents),
            (2, AgentAccess::default()),
            "the backup is not older than the lists"
        );
        place.put(&list_path(mine, "n3"), b"{".to_vec()).await.unwrap();
        assert!(
            matches!(since(&place, mine, 0).await, Err(BackupError::Damaged(_))),
            "a damaged list must not undo erasures"
        );
    }
}
