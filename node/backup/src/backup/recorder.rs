//! Keeps the erasure lists at the backup locations up to date.
//! Invariant: every node that can reach a location writes its own list there, so the list outlives the node that made
//! the backup. No list is written to an empty mount point, where a restore would not find it.

use super::erasures::{self, CurrentState};
use super::{BackupError, BackupLocation, manifest, schedule, shared};
use cluster::meta::BACKUP_LOCATIONS_MAX;
use cluster::node::ClusterNode;
use cluster::shard::now_ms;
use node_base::{isolation, unrecorded};
use parking_lot::Mutex;
use proto::ids::{ClusterId, SessionId};
use proto::log::command::MetaCommand;
use proto::model::restore_record::RestoreRecord;
use proto::peer::MetaReply;
use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::time::Duration;
use tokio::sync::Semaphore;
use tokio::time::{Instant, timeout};

/// A file in the data directory that lists locations, one per line, until the meta group has them.
const LOCATIONS_FILE: &str = "backup-places";
/// The maximum interval between checks for changes, and the delay before a failed write is retried.
const POLL_INTERVAL: Duration = Duration::from_secs(5);
/// The minimum interval between checks. Each one copies the erasures and roles, and every login changes the meta state.
const CHECK_PAUSE: Duration = Duration::from_millis(200);
/// An unchanged list is written again after this time, so that its age shows when the cluster last maintained it.
const REFRESH_INTERVAL: Duration = Duration::from_secs(15 * 60);
/// The delay before a node tries again to reach another node's location, which is often on that node's own disk.
const SEARCH_INTERVAL: Duration = Duration::from_secs(60);
/// Time limit for finding the lists at another node's location.
const SEARCH_TIMEOUT: Duration = Duration::from_secs(5);
/// Time limit for a call to the meta group. A list is written even if the group has no leader.
const META_TIMEOUT: Duration = Duration::from_millis(500);

/// Updates must not overlap, or the older state could be written last.
static WRITER: Semaphore = Semaphore::const_new(1);
/// The last attempt at each location.
static ATTEMPTS: Mutex<BTreeMap<String, Attempt>> = Mutex::new(BTreeMap::new());

struct Attempt {
    at: Instant,
    /// `None` if the attempt failed.
    written: Option<Arc<CurrentState>>,
}

/// Updates the lists after every change, until the node stops.
pub async fn watch(node: Weak<ClusterNode>) {
    while let Some(node) = node.upgrade() {
        let mut changes = node.watch_meta();
        if let Some(changes) = &mut changes {
            changes.mark_unchanged();
        }
        update(&node, None, REFRESH_INTERVAL).await;
        propose_unrecorded(&node).await;
        drop(node);
        match changes {
            Some(mut changes) => {
                tokio::time::sleep(CHECK_PAUSE).await;
                tokio::select! {
                    _ = timeout(POLL_INTERVAL, changes.changed()) => {}
                    () = unrecorded::pushed() => {}
                }
            }
            None => tokio::time::sleep(POLL_INTERVAL).await,
        }
    }
}

/// Proposes the changes to visitors that the meta group lacks, until one fails.
async fn propose_unrecorded(node: &ClusterNode) {
    for change in unrecorded::all() {
        let command = MetaCommand::RecordForRestore { record: change.record() };
        if Box::pin(node.meta_propose(command, POLL_INTERVAL)).await != MetaReply::Done {
            return;
        }
        unrecorded::remove(change);
    }
}

/// Writes the session's sign-outs and blocks that the meta group lacks to the lists. Returns whether a list has them.
pub async fn list_unrecorded(node: &ClusterNode, session: SessionId) -> bool {
    if !is_listed(session) {
        Box::pin(update(node, None, REFRESH_INTERVAL)).await;
    }
    is_listed(session)
}

fn is_listed(session: SessionId) -> bool {
    let lists: Vec<Arc<CurrentState>> = ATTEMPTS.lock().values().filter_map(|last| last.written.clone()).collect();
    let mut waiting = unrecorded::all();
    waiting.retain(|change| change.amendment.is_none());
    waiting.iter().all(|change| change.session != session || lists.iter().any(|list| list.includes(change)))
}

/// Updates the lists once more before the node stops.
pub async fn flush(node: &ClusterNode) {
    update(node, None, Duration::ZERO).await;
}

/// Remembers a location where this node makes a backup, and writes the list there.
pub(super) async fn remember(node: &ClusterNode, location: &str) {
    update(node, Some(location), REFRESH_INTERVAL).await;
}

/// The locations that this node knows, each with whether the node failed to write its list there.
pub fn list_failures(node: &ClusterNode) -> BTreeMap<String, bool> {
    let shared = node.with_meta(|state| state.backup_locations().to_vec()).unwrap_or_default();
    let mut failures: BTreeMap<String, bool> = shared.into_iter().map(|(location, _)| (location, false)).collect();
    failures.extend(ATTEMPTS.lock().iter().map(|(location, attempt)| (location.clone(), attempt.written.is_none())));
    failures
}

/// Writes the lists that have changed or are older than `age_max`. `new` is the location of a backup that begins.
async fn update(node: &ClusterNode, new: Option<&str>, age_max: Duration) {
    if isolation::is_active() {
        return;
    }
    let _permit = WRITER.acquire().await;
    let local = local_locations(node, new);
    let shared = node.with_meta(|state| state.backup_locations().to_vec()).unwrap_or_default();
    let mut locations: BTreeMap<String, bool> =
        shared.into_iter().map(|(location, owner)| (location, owner == node.me)).collect();
    locations.extend(local.iter().map(|location| (location.clone(), true)));
    ATTEMPTS.lock().retain(|location, _| locations.contains_key(location) && new != Some(location.as_str()));
    // A node's own locations come first, so that searching for others does not delay them.
    let mut locations: Vec<(String, bool)> = locations.into_iter().collect();
    locations.sort_by_key(|(_, is_own)| !is_own);
    for (location, is_own) in &locations {
        if is_due(node, location, *is_own, age_max) || Box::pin(has_vanished(node, location, *is_own)).await {
            attempt(node, location, *is_own, new == Some(location.as_str())).await;
        }
    }
    if !local.is_empty() {
        share(node, local).await;
    }
}

fn is_due(node: &ClusterNode, location: &str, is_own: bool, age_max: Duration) -> bool {
    let last = ATTEMPTS.lock().get(location).map(|attempt| (attempt.at.elapsed(), attempt.written.clone()));
    match last {
        None => true,
        Some((age, None)) => age >= if is_own { POLL_INTERVAL.min(age_max) } else { SEARCH_INTERVAL },
        Some((age, Some(written))) => age >= age_max || node.with_meta(CurrentState::of).as_ref() != Some(&*written),
    }
}

/// Whether a directory was unmounted or deleted since the last write. The status then warns before the next change.
async fn has_vanished(node: &ClusterNode, location: &str, is_own: bool) -> bool {
    let was_written = ATTEMPTS.lock().get(location).is_some_and(|last| last.written.is_some());
    was_written && !location.starts_with("s3://") && Box::pin(open(node, location, is_own)).await.is_err()
}

async fn attempt(node: &ClusterNode, location: &str, is_own: bool, is_new: bool) {
    let written = match Box::pin(write(node, location, is_own, is_new)).await {
        Ok(written) => Some(Arc::new(written)),
        Err(error) => {
            if is_own {
                tracing::warn!(place = location, %error, "cannot write the erasure list to the backup location");
            } else {
                tracing::debug!(place = location, %error, "cannot reach another node's backup location");
            }
            None
        }
    };
    ATTEMPTS.lock().insert(location.to_owned(), Attempt { at: Instant::now(), written });
}

fn not_ready() -> BackupError {
    BackupError::Busy("this node has not loaded the cluster's state yet".into())
}

fn cluster_name(node: &ClusterNode) -> Result<ClusterId, BackupError> {
    node.with_meta(|state| state.name()).flatten().ok_or_else(not_ready)
}

/// Opens a location where a backup was made earlier.
async fn open(node: &ClusterNode, location: &str, is_own: bool) -> Result<BackupLocation, BackupError> {
    let name = cluster_name(node)?;
    let is_scheduled = schedule::current(node).plan.is_some_and(|plan| plan.location == location);
    let opening = Box::pin(async {
        if is_scheduled { shared::open(location).await } else { open_manual(location, name, is_own).await }
    });
    if is_own {
        return opening.await;
    }
    timeout(SEARCH_TIMEOUT, opening).await.map_err(|_| BackupError::Busy("the location does not respond".into()))?
}

/// The path may now be an empty mount point, and another node's path may be a different directory on this machine.
async fn open_manual(location: &str, name: ClusterId, is_own: bool) -> Result<BackupLocation, BackupError> {
    let place = BackupLocation::open(location, false)?;
    let has_lists = !Box::pin(erasures::list_paths(&place, name)).await?.is_empty();
    if has_lists || is_own && !Box::pin(manifest::ids(&place)).await?.is_empty() {
        return Ok(place);
    }
    Err(BackupError::Invalid("the cluster's backups were not found there".into()))
}

async fn write(node: &ClusterNode, location: &str, is_own: bool, is_new: bool) -> Result<CurrentState, BackupError> {
    let name = cluster_name(node)?;
    let place =
        if is_new { BackupLocation::open(location, false)? } else { Box::pin(open(node, location, is_own)).await? };
    let started_ms = now_ms();
    let is_current = timeout(META_TIMEOUT, node.meta_catch_up(META_TIMEOUT)).await.unwrap_or(false);
    let now = node.with_meta(CurrentState::of).ok_or_else(not_ready)?;
    // Lists of a restored cluster get new names, because it can reuse the node IDs of the cluster that it replaces.
    let suffix = if now.is_descendant() { format!("-{}", node.cluster) } else { String::new() };
    let path = format!("erasures/{name}-{}{suffix}.json", node.me);
    erasures::write(&place, &path, &now, node.meta_index(), is_current.then_some(started_ms)).await?;
    Ok(now)
}

/// Reads the locations that the meta group does not have yet, and adds `new` to them.
fn local_locations(node: &ClusterNode, new: Option<&str>) -> Vec<String> {
    let text = std::fs::read_to_string(node.data_dir().join(LOCATIONS_FILE)).unwrap_or_default();
    let mut known: Vec<String> = text.lines().filter(|known| Some(*known) != new).map(str::to_owned).collect();
    let Some(new) = new else { return known };
    known.push(new.to_owned());
    known.drain(..known.len().saturating_sub(BACKUP_LOCATIONS_MAX));
    save_local_locations(node, &known);
    known
}

fn save_local_locations(node: &ClusterNode, locations: &[String]) {
    let text: String = locations.iter().flat_map(|location| [location.as_str(), "\n"]).collect();
    if let Err(error) = cluster::atomic_file::replace(node.data_dir(), LOCATIONS_FILE, &[text.as_bytes()]) {
        tracing::error!(%error, "cannot save the backup locations in the data directory");
    }
}

/// Moves this node's locations to the meta group. If that fails, the next update tries again.
async fn share(node: &ClusterNode, locations: Vec<String>) {
    for location in locations {
        let record = RestoreRecord::Location { location, node: node.me };
        if Box::pin(node.meta_propose(MetaCommand::RecordForRestore { record }, POLL_INTERVAL)).await != MetaReply::Done
        {
            return;
        }
    }
    save_local_locations(node, &[]);
}

#[cfg(test)]
mod tests {
    use super::*;
    use cluster::meta::MetaState;
    use node_base::unrecorded::VisitorChange;

    fn finish_attempt(is_written: bool) {
        let written = is_written.then(|| Arc::new(CurrentState::of(&MetaState::default())));
        ATTEMPTS.lock().insert("/backups".into(), Attempt { at: Instant::now(), written });
    }

    #[tokio::test]
    async fn location_without_backups_gets_no_list() {
        let (dir, name) = (tempfile::tempdir().unwrap(), ClusterId(7));
        let path = dir.path().join("backups");
        let location = path.to_str().unwrap();
        let opens = async |is_own| open_manual(location, name, is_own).await.is_ok();
        assert!(!opens(true).await && !path.exists(), "a missing directory must not be created");
        let place = BackupLocation::open(location, true).unwrap();
        assert!(!opens(true).await, "an empty mount point");
        place.put("manifests/first.json", b"{}".to_vec()).await.unwrap();
        assert!(opens(true).await && !opens(false).await, "only the node that made the backup replaces a lost list");
        place.put(&format!("erasures/{name}-n1.json"), b"{}".to_vec()).await.unwrap();
        assert!(opens(false).await);
    }

    #[test]
    fn sign_out_is_durable_only_once_in_an_erasure_list_or_the_meta_group() {
        let (session, other) = (SessionId(1), SessionId(2));
        let sign_out = |at_ms| VisitorChange { at_ms, session, blocked_until_ms: None, amendment: None };
        finish_attempt(true);
        assert!(unrecorded::push(sign_out(10)));
        assert!(!is_listed(session) && is_listed(other), "the list is older than the sign-out");
        finish_attempt(false);
        assert!(!is_listed(session));
        finish_attempt(true);
        assert!(is_listed(session));
        assert!(unrecorded::push(sign_out(20)));
        assert!(!is_listed(session));
        unrecorded::remove(sign_out(20));
        assert!(is_listed(session));
    }
}
