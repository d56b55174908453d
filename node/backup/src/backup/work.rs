//! Keeps a marker file at a backup location while a backup or a deletion is running there, so that other nodes notice.
//! Invariant: chunks are deleted only while no backup to that location is running. A backup may rely on a chunk that no
//! manifest refers to yet.

use super::{BackupError, BackupLocation, Manifest, new_id};
use parking_lot::Mutex;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

/// An older marker is ignored, because its process has died.
const MARKER_AGE_MAX: Duration = Duration::from_secs(24 * 3600);
/// How often a running backup writes its marker again.
const RENEW_INTERVAL: Duration = Duration::from_secs(3600);
/// A backup stops if it could not renew its marker for this long.
const UNRENEWED_MAX: Duration = Duration::from_secs(12 * 3600);
/// The maximum size of a marker, in bytes.
const MARKER_BYTES_MAX: u64 = 64;

/// The kinds of work at a backup location.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum JobKind {
    Backup,
    Prune,
}

impl JobKind {
    fn name(self) -> &'static str {
        match self {
            JobKind::Backup => "backup",
            JobKind::Prune => "prune",
        }
    }
}

/// Writes a marker for this job, and then looks for other jobs' markers. Both sides write first, so if two begin at the
/// same time, at least one sees the other.
/// # Errors
/// `Busy`, `Location`. In that case the marker is removed again, if the location is writable.
pub async fn mark(place: &BackupLocation, work: JobKind, id: &str, now_ms: u64) -> Result<(), BackupError> {
    let path = format!("running/{}-{id}", work.name());
    match place.put(&path, now_ms.to_string().into_bytes()).await {
        // A full volume can still create an empty file. The ID then gives the marker's age.
        Err(_) if work == JobKind::Prune && is_younger(id, UNRENEWED_MAX, now_ms)? => {
            Box::pin(place.put(&path, Vec::new())).await?;
        }
        written => written?,
    }
    let free = check_for_conflicts(place, work, &path, now_ms).await;
    if free.is_err() {
        let _ = remove_marker(place, work, id).await;
    }
    free
}

async fn check_for_conflicts(
    place: &BackupLocation,
    work: JobKind,
    path: &str,
    now_ms: u64,
) -> Result<(), BackupError> {
    for other in place.list("running/").await? {
        // Backups do not conflict with each other.
        let conflicts = other.starts_with(JobKind::Prune.name()) || work == JobKind::Prune;
        if !conflicts || path.ends_with(&other) {
            continue;
        }
        let Some(content) = place.get(&format!("running/{other}"), MARKER_BYTES_MAX).await? else { continue };
        let is_running = match other.split_once('-') {
            Some((_, id)) if content.is_empty() => is_younger(id, MARKER_AGE_MAX, now_ms)?,
            _ => String::from_utf8_lossy(&content)
                .parse::<u64>()
                .is_ok_and(|at_ms| Duration::from_millis(now_ms.saturating_sub(at_ms)) < MARKER_AGE_MAX),
        };
        if is_running {
            return Err(BackupError::Busy(format!(
                "{other} is in progress at {}; if its process has died, delete running/{other} there",
                place.text()
            )));
        }
    }
    Ok(())
}

/// Whether the job `id` began less than `age` ago. IDs sort by their time.
fn is_younger(id: &str, age: Duration, now_ms: u64) -> Result<bool, BackupError> {
    let oldest = new_id(now_ms.saturating_sub(age.as_secs() * 1_000))?;
    Ok(id > oldest.as_str())
}

/// Renews the marker of a running backup, which was written at `marked_ms`. Returns only when the backup must stop,
/// because its marker will expire and a prune could then delete its chunks.
pub async fn keep_marked(place: &BackupLocation, id: &str, mut marked_ms: u64) -> BackupError {
    loop {
        tokio::time::sleep(RENEW_INTERVAL).await;
        if let Err(error) = Box::pin(renew(place, id, &mut marked_ms, cluster::shard::now_ms())).await {
            return error;
        }
    }
}

async fn renew(place: &BackupLocation, id: &str, marked_ms: &mut u64, now_ms: u64) -> Result<(), BackupError> {
    if Duration::from_millis(now_ms.saturating_sub(*marked_ms)) >= UNRENEWED_MAX {
        return Err(BackupError::Busy("the backup could not renew its marker for 12 hours".into()));
    }
    let path = format!("running/{}-{id}", JobKind::Backup.name());
    match place.put(&path, now_ms.to_string().into_bytes()).await {
        Ok(()) => *marked_ms = now_ms,
        Err(error) => tracing::warn!(%error, "failed to renew the marker of a backup"),
    }
    Ok(())
}

/// Removes the marker.
/// # Errors
/// `Location`: the marker stays, and is ignored after a day.
pub async fn remove_marker(place: &BackupLocation, work: JobKind, id: &str) -> Result<(), BackupError> {
    place.delete([format!("running/{}-{id}", work.name())].into_iter()).await
}

/// Removes the markers that the backups `ids`, and the prunes after them, have left behind.
/// # Errors
/// `Location`.
pub async fn remove_markers(place: &BackupLocation, ids: &[&str]) -> Result<(), BackupError> {
    let mut paths = place.list_paths("running/").await?;
    paths.retain(|path| path.split_once('-').is_some_and(|(_, id)| ids.contains(&id)));
    place.delete(paths.into_iter()).await
}

/// The progress of a backup that this node makes.
#[derive(Debug, Default)]
pub struct Progress {
    pub rows: AtomicU64,
    pub bytes: AtomicU64,
    pub chunks: AtomicU64,
    pub chunks_new: AtomicU64,
    /// The archive objects that the rows refer to: those that the backup includes, and those that it leaves out.
    pub objects: AtomicU64,
    pub objects_omitted: AtomicU64,
    /// The objects that were copied, and their size.
    pub objects_new: AtomicU64,
    pub object_bytes: AtomicU64,
    /// The bytes of compressed chunks and of objects that were stored.
    pub bytes_stored: AtomicU64,
}

impl Progress {
    pub(super) fn add(counter: &AtomicU64, more: u64) {
        counter.fetch_add(more, Ordering::Relaxed);
    }
}

/// The state of a backup of this node.
#[derive(Debug, Clone)]
pub enum JobState {
    Running,
    Done(Box<Manifest>),
    Failed(String),
}

/// A backup that this node makes or has made.
#[derive(Debug)]
pub struct Job {
    pub id: String,
    pub to: String,
    pub progress: Progress,
    pub state: Mutex<JobState>,
}

impl Job {
    pub(super) fn new(id: String, to: String) -> Job {
        Job { id, to, progress: Progress::default(), state: Mutex::new(JobState::Running) }
    }
}

/// The manual backups of a node. One runs at a time, and only the last one is remembered.
#[derive(Debug, Default)]
pub struct Jobs {
    last: Mutex<Option<Arc<Job>>>,
}

impl Jobs {
    pub fn last(&self) -> Option<Arc<Job>> {
        self.last.lock().clone()
    }

    /// Starts a new backup; `None` while another one is running.
    pub fn begin(&self, id: String, to: String) -> Option<Arc<Job>> {
        let mut last = self.last.lock();
        let is_running = last.as_ref().is_some_and(|job| matches!(*job.state.lock(), JobState::Running));
        if is_running {
            return None;
        }
        let job = Arc::new(Job::new(id, to));
        *last = Some(job.clone());
        Some(job)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn renewed_marker_protects_a_backup_for_days() {
        const HOUR_MS: u64 = 3_600_000;
        let dir = tempfile::tempdir().unwrap();
        let place = BackupLocation::open(dir.path().to_str().unwrap(), true).unwrap();
        let mut marked_ms = 0;
        mark(&place, JobKind::Backup, "a", marked_ms).await.unwrap();
        for hour in [10, 20, 30, 40] {
            renew(&place, "a", &mut marked_ms, hour * HOUR_MS).await.unwrap();
        }
        assert!(matches!(mark(&place, JobKind::Prune, "b", 50 * HOUR_MS).await, Err(BackupError::Busy(_))));
        assert!(matches!(renew(&place, "a", &mut marked_ms, 52 * HOUR_MS).await, Err(BackupError::Busy(_))));
    }

    #[tokio::test]
    async fn only_the_markers_of_the_given_backups_are_removed() {
        let dir = tempfile::tempdir().unwrap();
        let place = BackupLocation::open(dir.path().to_str().unwrap(), true).unwrap();
        for id in ["1-a", "2-a"] {
            mark(&place, JobKind::Backup, id, 0).await.unwrap();
        }
        Box::pin(remove_markers(&place, &["1-a"])).await.unwrap();
        assert_eq!(place.list("running/").await.unwrap(), ["backup-2-a"]);
    }

    #[tokio::test]
    async fn backups_run_concurrently_but_prune_is_exclusive() {
        let dir = tempfile::tempdir().unwrap();
        let place = BackupLocation::open(dir.path().to_str().unwrap(), true).unwrap();
        mark(&place, JobKind::Backup, "a", 1_000).await.unwrap();
        mark(&place, JobKind::Backup, "b", 1_000).await.unwrap();
        assert!(matches!(mark(&place, JobKind::Prune, "c", 2_000).await, Err(BackupError::Busy(_))));
        remove_marker(&place, JobKind::Backup, "a").await.unwrap();
        remove_marker(&place, JobKind::Backup, "b").await.unwrap();
        mark(&place, JobKind::Prune, "c", 2_000).await.unwrap();
        assert!(matches!(mark(&place, JobKind::Backup, "d", 3_000).await, Err(BackupError::Busy(_))));
        let day_later = 2_000 + 25 * 3_600_000;
        mark(&place, JobKind::Backup, "e", day_later).await.unwrap();
    }

    #[tokio::test]
    async fn prune_on_a_full_volume_excludes_backups_for_a_day() {
        const DAY_MS: u64 = 86_400_000;
        let dir = tempfile::tempdir().unwrap();
        let mut place = BackupLocation::open(dir.path().to_str().unwrap(), true).unwrap();
        place.is_full = true;
        mark(&place, JobKind::Prune, &new_id(2 * DAY_MS).unwrap(), 2 * DAY_MS).await.unwrap();
        place.is_full = false;
        assert!(matches!(mark(&place, JobKind::Backup, "a", 3 * DAY_MS - 5_000).await, Err(BackupError::Busy(_))));
        mark(&place, JobKind::Backup, "a", 3 * DAY_MS + 5_000).await.unwrap();
    }
}
