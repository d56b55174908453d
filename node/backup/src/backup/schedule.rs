//! Runs the backup schedule on the meta leader: creates a backup, verifies it, and then prunes older ones.
//! Invariant: a backup is pruned only if the meta group has recorded that those which stay are intact.

use super::create::{BackupOptions, create};
use super::prune::prune_listed;
use super::verify::verify_since;
use super::work::{Job, remove_markers};
use super::{BackupError, BackupLocation, manifest, new_id, shared};
use crate::archive::Archive;
use crate::encryption::Encryption;
use cluster::meta::{BACKUP_RETRY_MS_MIN, BackupsRow};
use cluster::node::ClusterNode;
use cluster::shard::now_ms;
use node_base::isolation;
use node_base::supervisor::next_turn;
use proto::ids::META_SHARD;
use proto::log::command::MetaCommand;
use proto::model::backup::BackupChange;
use proto::peer::MetaReply;
use std::io::ErrorKind;
use std::sync::{Arc, Weak};
use std::time::Duration;

const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// A leader that cannot reach a majority for this long stops its backup, before its successor retries.
const MAJORITY_TIMEOUT: Duration = Duration::from_millis(BACKUP_RETRY_MS_MIN / 2);
const META_TIMEOUT: Duration = Duration::from_secs(10);
/// The maximum length of a stored error, in bytes.
const ERROR_BYTES_MAX: usize = 500;
const FULL_HINT: &str = "; lower the schedule's `--keep`, run `everdesk backup prune`, or add space";

/// What the meta leader does next.
#[derive(Debug, PartialEq, Eq)]
enum Step {
    Wait,
    Start { location: String },
    Record(BackupChange),
}

/// Follows the schedule until the node stops.
pub async fn watch(node: Weak<ClusterNode>, archive: Arc<Archive>) {
    while let Some(node) = next_turn(&node, CHECK_INTERVAL).await {
        Box::pin(step(&node, &archive, now_ms())).await;
    }
}

/// The schedule and the last results, as this node knows them.
pub fn current(node: &ClusterNode) -> BackupsRow {
    node.with_meta(|state| state.backups.clone()).flatten().unwrap_or_default()
}

/// Whether the last scheduled backup has failed, or the next one is overdue.
pub fn is_failing(row: &BackupsRow, now_ms: u64) -> bool {
    row.failures > 0 || row.is_overdue(now_ms)
}

/// Stores the result of a backup that an operator started.
pub async fn record_manual(node: &ClusterNode, job: &Job, error: Option<String>) {
    let change = BackupChange::Manual { id: job.id.clone(), location: job.to.clone(), error };
    if !record(node, change).await {
        tracing::warn!(id = job.id, "cannot store the result of a backup");
    }
}

/// Describes an error for the status. A store's response and address may contain credentials, so they are left out.
pub fn summarize(error: &BackupError) -> String {
    let mut text = match error {
        BackupError::Location { what, path, cause, hint } => {
            let io = std::error::Error::source(&**cause).and_then(|source| source.downcast_ref::<std::io::Error>());
            let is_full = io.is_some_and(|io| matches!(io.kind(), ErrorKind::StorageFull | ErrorKind::QuotaExceeded));
            let hint = if is_full { FULL_HINT } else { *hint };
            let kind = io.map_or_else(|| cause.kind().to_string(), |io| io.kind().to_string());
            format!("cannot {what} {path} ({kind}; see the node's log){hint}")
        }
        other => other.to_string(),
    };
    text.truncate(text.floor_char_boundary(ERROR_BYTES_MAX));
    text
}

/// A backup runs within one step, so one that is running between steps has lost its leader or its task.
fn next_step(row: &BackupsRow, now_ms: u64) -> Step {
    match &row.running {
        Some((id, node)) => {
            let error = Some(format!("the backup was interrupted on {node}"));
            Step::Record(BackupChange::Finished { id: id.clone(), deleted: Vec::new(), error })
        }
        None if row.is_due(now_ms) => Step::Start { location: row.location.clone() },
        None => Step::Wait,
    }
}

async fn step(node: &Arc<ClusterNode>, archive: &Arc<Archive>, now_ms: u64) {
    let row = current(node);
    update_gauges(&row, now_ms);
    if !is_leader(node) || isolation::is_active() {
        return;
    }
    match next_step(&row, now_ms) {
        Step::Wait => {}
        Step::Start { location } => Box::pin(attempt(node, archive, location, now_ms)).await,
        Step::Record(change) => {
            record(node, change).await;
        }
    }
}

async fn attempt(node: &Arc<ClusterNode>, archive: &Arc<Archive>, location: String, now_ms: u64) {
    let Ok(id) = new_id(now_ms) else { return };
    if !record(node, BackupChange::Started { id: id.clone(), location: location.clone(), node: node.me }).await {
        return;
    }
    let job = Arc::new(Job::new(id.clone(), location));
    let outcome = tokio::select! {
        result = Box::pin(run(node, archive, &job)) => Some(result),
        () = Box::pin(wait_until_replaced(node, &job.id)) => None,
    };
    let change = match outcome {
        Some(Ok(deleted)) => {
            tracing::info!(id, pruned = deleted.len(), "scheduled backup finished");
            BackupChange::Finished { id, deleted, error: None }
        }
        Some(Err(error)) => {
            tracing::error!(id, %error, "scheduled backup failed");
            BackupChange::Finished { id, deleted: Vec::new(), error: Some(summarize(&error)) }
        }
        None => {
            tracing::warn!(id, "scheduled backup stopped, because the schedule or the meta leader changed");
            if let Ok(place) = BackupLocation::open(&job.to, false) {
                // If this fails, the next attempt removes the markers, or they expire.
                let _ = Box::pin(remove_markers(&place, &[id.as_str()])).await;
            }
            return;
        }
    };
    // If this fails, the next step records an interruption.
    record(node, change).await;
}

/// Returns when this node must stop the backup `id`.
async fn wait_until_replaced(node: &ClusterNode, id: &str) {
    loop {
        tokio::time::sleep(CHECK_INTERVAL).await;
        let has_majority = Box::pin(node.meta_catch_up(MAJORITY_TIMEOUT)).await;
        let row = current(node);
        update_gauges(&row, now_ms());
        if !has_majority || !is_leader(node) || !row.is_running(id) {
            return;
        }
    }
}

/// Returns the IDs of the pruned backups.
async fn run(node: &Arc<ClusterNode>, archive: &Arc<Archive>, job: &Arc<Job>) -> Result<Vec<String>, BackupError> {
    let place = Box::pin(shared::open(&job.to)).await?;
    let before = current(node);
    // The markers of an interrupted attempt would block backups or pruning for a day.
    let owned: Vec<&str> = before.owned.iter().map(|(id, _)| id.as_str()).collect();
    Box::pin(remove_markers(&place, &owned)).await?;
    Box::pin(make_room(&place, &before, &job.id)).await;
    let previous = before.owned.iter().rfind(|(_, is_verified)| *is_verified).map(|(id, _)| id.as_str());
    Box::pin(create_verified(node, archive, &place, job, previous)).await?;
    if !record(node, BackupChange::Verified { id: job.id.clone() }).await {
        return Err(BackupError::Busy("the meta group did not record the backup".into()));
    }
    let stored = Box::pin(manifest::ids(&place)).await?;
    let mut surplus = current(node).surplus(&stored);
    // This node's replica may not show yet that the new backup is verified.
    surplus.retain(|id| *id != job.id);
    if surplus.is_empty() {
        return Ok(surplus);
    }
    match Box::pin(prune_listed(&place, &surplus, &job.id, now_ms())).await {
        Ok(_) => Ok(surplus),
        Err(BackupError::Busy(reason)) => {
            tracing::warn!(reason, "old backups are kept until the next scheduled backup");
            Ok(Vec::new())
        }
        Err(error) => {
            tracing::error!(%error, "cannot prune old backups");
            let cause = summarize(&error);
            Err(BackupError::Invalid(format!("the new backup is intact, but old ones cannot be pruned: {cause}")))
        }
    }
}

/// Prunes the backups that are already beyond `keep`, because the next one may need their space. The meta group learns
/// of it from the prune after the next success, which lists them again.
async fn make_room(place: &BackupLocation, row: &BackupsRow, id: &str) {
    let prune = async {
        let stored = Box::pin(manifest::ids(place)).await?;
        let mut surplus = row.surplus(&stored);
        // Without a backup to delete, the chunks of an interrupted attempt stay for this one.
        surplus.retain(|old| stored.contains(old));
        if !surplus.is_empty() {
            Box::pin(prune_listed(place, &surplus, id, now_ms())).await?;
        }
        Ok::<(), BackupError>(())
    };
    if let Err(error) = prune.await {
        tracing::warn!(%error, "cannot prune old backups before the next one");
    }
}

/// Backups share chunks, so a damaged one would spoil all later backups. A second, full pass repairs it.
async fn create_verified(
    node: &Arc<ClusterNode>,
    archive: &Arc<Archive>,
    place: &BackupLocation,
    job: &Arc<Job>,
    previous: Option<&str>,
) -> Result<(), BackupError> {
    let mut damage = String::new();
    for full in [false, true] {
        let options = BackupOptions { full, ..BackupOptions::default() };
        Box::pin(create(node.clone(), archive.clone(), place.clone(), options, job.clone())).await?;
        let masters = Encryption::get().map(Encryption::masters).unwrap_or_default();
        let verified = Box::pin(verify_since(place, &job.id, previous, &masters)).await?;
        let Some(first) = verified.damage.into_iter().next() else { return Ok(()) };
        tracing::warn!(id = job.id, damage = first, "a scheduled backup is damaged");
        damage = first;
    }
    Err(BackupError::Damaged(damage))
}

fn is_leader(node: &ClusterNode) -> bool {
    node.leader_of(META_SHARD) == Some(node.me)
}

async fn record(node: &ClusterNode, change: BackupChange) -> bool {
    Box::pin(node.meta_propose(MetaCommand::ChangeBackups { change }, META_TIMEOUT)).await == MetaReply::Done
}

fn update_gauges(row: &BackupsRow, now_ms: u64) {
    let age_ms = row.last_success.as_ref().map_or(0, |success| now_ms.saturating_sub(success.at_ms));
    let every_s = row.plan.as_ref().map_or(0, |plan| plan.every_s);
    metrics::gauge!("chat_backup_age_seconds").set(age_ms as f64 / 1e3);
    metrics::gauge!("chat_backup_interval_seconds").set(f64::from(every_s));
    metrics::gauge!("chat_backup_failing").set(f64::from(u8::from(is_failing(row, now_ms))));
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::backup::prune::tests::backup;
    use proto::ids::NodeId;
    use proto::model::backup::BackupPlan;

    #[test]
    fn leader_ends_an_interrupted_backup_before_it_starts_the_next() {
        assert_eq!(next_step(&BackupsRow::default(), 5), Step::Wait);
        let plan = Some(BackupPlan { location: "/a".into(), every_s: 60, keep: 1 });
        let mut row = BackupsRow { plan, location: "/a".into(), next_ms: 5, ..BackupsRow::default() };
        assert_eq!(next_step(&row, 4), Step::Wait);
        assert_eq!(next_step(&row, 5), Step::Start { location: "/a".into() });
        row.running = Some(("old".into(), NodeId(2)));
        let error = Some("the backup was interrupted on n2".to_owned());
        let finished = BackupChange::Finished { id: "old".into(), deleted: Vec::new(), error };
        assert_eq!(next_step(&row, 5), Step::Record(finished));
    }

    #[tokio::test]
    async fn stored_error_names_the_problem_of_a_directory() {
        let dir = tempfile::tempdir().unwrap();
        let place = BackupLocation::open(dir.path().to_str().unwrap(), true).unwrap();
        std::fs::create_dir_all(dir.path().join("probe-1/taken")).unwrap();
        let text = summarize(&shared::write_probe(&place, 1).await.unwrap_err());
        assert!(text.contains("(is a directory;"), "{text}");
    }

    #[tokio::test]
    async fn lowering_keep_frees_a_full_volume_before_the_next_backup() {
        let dir = tempfile::tempdir().unwrap();
        let mut place = BackupLocation::open(dir.path().to_str().unwrap(), true).unwrap();
        let mut owned = Vec::new();
        for at_ms in [1_000, 2_000, 3_000] {
            owned.push((backup(&place, at_ms, &["same", &at_ms.to_string()]).await.id, true));
        }
        shared::mark(&place).await.unwrap();
        place.is_full = true;
        let error = summarize(&place.put("chunks/new", vec![1]).await.unwrap_err());
        assert!(error.contains("everdesk backup prune"), "{error}");
        // A change of the schedule makes these two writes.
        shared::write_probe(&place, 1).await.unwrap();
        shared::mark(&place).await.unwrap();
        let plan = Some(BackupPlan { location: "/a".into(), every_s: 60, keep: 1 });
        let row = BackupsRow { plan, owned, ..BackupsRow::default() };
        Box::pin(make_room(&place, &row, &new_id(now_ms()).unwrap())).await;
        assert_eq!(manifest::ids(&place).await.unwrap(), [row.owned[2].0.as_str()]);
    }

    #[test]
    fn stored_error_leaves_out_the_response_of_the_store() {
        let cause = Box::new(opendal::Error::new(opendal::ErrorKind::PermissionDenied, "bad key AKIA123"));
        let text = summarize(&BackupError::Location { what: "write", path: "a".into(), cause, hint: "" });
        assert!(text.starts_with("cannot write a (PermissionDenied") && !text.contains("AKIA"), "{text}");
    }
}
