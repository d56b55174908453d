//! The routes that start a backup, report its progress and forget its location, and the warning about erasure lists.
//! Invariant: a node runs one manual backup at a time.

use actix_web::HttpResponse;
use actix_web::web::{Data, Json};
use cluster::shard::now_ms;
use node_backup::backup::{self, BackupError, BackupLocation, BackupOptions, JobState};
use node_base::http::problem::Problem;
use node_base::peer_request::PeerRequest;
use node_base::telemetry::warnings::Warning;
use node_services::app::App;
use node_services::http::extractors::Answer;
use node_services::http::route::Route;
use node_sockets::calls::ask::ask_responsive;
use node_sockets::calls::meta::{catch_up, propose, read_meta};
use proto::log::command::{MetaCommand, Role};
use proto::model::restore_record::RestoreRecord;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use utoipa::ToSchema;

pub(crate) fn routes() -> Vec<Route> {
    vec![
        Route::get("/admin/v1/backups", Role::Monitor, "backups last", "Get this node's most recent backup", last),
        Route::post("/admin/v1/backups", Role::Admin, "backups create", "Start a backup", create)
            .audited()
            .answers::<StartedBackup>(202),
        Route::post("/admin/v1/backups/forget", Role::Admin, "backups forget", "Forget a backup location", forget)
            .audited(),
    ]
}

#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct NewBackup {
    /// Backup location: a directory on this node, or `s3://BUCKET/PREFIX`.
    to: String,
    #[serde(default)]
    full: bool,
    /// Leave out archived conversations and files.
    #[serde(default)]
    without_archive: bool,
    /// Maximum read rate, in MiB per second.
    #[serde(default)]
    #[schema(minimum = 1)]
    rate_mib_s: Option<u32>,
}

#[derive(Debug, Serialize, ToSchema)]
#[schema(as = Begun)]
pub struct StartedBackup {
    pub id: String,
}

/// Starts a backup and responds without waiting for it.
async fn create(app: Data<App>, body: Json<NewBackup>) -> Result<HttpResponse, Problem> {
    let NewBackup { to, full, without_archive, rate_mib_s } = body.into_inner();
    if rate_mib_s == Some(0) {
        return Err(Problem::refused("rate_mib_s must be at least 1"));
    }
    node_base::isolation::check().map_err(Problem::conflict)?;
    let to = Box::pin(super::backup_schedule::resolve_location(&app, to)).await?;
    let opened = BackupLocation::open(&to, true).and_then(|place| Ok((place, backup::new_id(now_ms())?)));
    let (place, id) = opened.map_err(|error| Problem::refused(error_chain(&error)))?;
    let Some(job) = app.backups.begin(id, to) else {
        return Err(Problem::conflict("a backup is already running on this node: wait for it to finish"));
    };
    let options =
        BackupOptions { full, without_archive, bytes_per_s_max: rate_mib_s.map(|rate| u64::from(rate) << 20) };
    let (node, archive, running) = (app.cluster.clone(), app.archive.clone(), job.clone());
    app.cluster.spawn(async move {
        let result = Box::pin(backup::create(node.clone(), archive, place, options, running.clone())).await;
        let failure = result.as_ref().err().map(backup::schedule::summarize);
        *running.state.lock() = match result {
            Ok(manifest) => {
                tracing::info!(id = running.id, bytes = manifest.bytes(), "backup created");
                JobState::Done(Box::new(manifest))
            }
            Err(error) => {
                let error = error_chain(&error);
                tracing::error!(id = running.id, error, "backup failed");
                JobState::Failed(error)
            }
        };
        Box::pin(backup::schedule::record_manual(&node, &running, failure)).await;
    });
    Ok(HttpResponse::Accepted().json(StartedBackup { id: job.id.clone() }))
}

#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ForgottenLocation {
    /// The backup location, exactly as it was given when the backup was created.
    location: String,
}

/// Stops updating the erasure list at a location. The backups there are not deleted.
async fn forget(app: Data<App>, body: Json<ForgottenLocation>) -> Result<HttpResponse, Problem> {
    let location = body.into_inner().location;
    catch_up(&app).await;
    if !read_meta(&app, |state| state.backup_locations().iter().any(|(known, _)| *known == location))? {
        return Err(Problem::refused("location: the cluster has no backup location with this name"));
    }
    propose(&app, MetaCommand::RecordForRestore { record: RestoreRecord::ForgetLocation { location } }).await?;
    Ok(HttpResponse::NoContent().finish())
}

/// Requests the backup locations that a node knows, each with whether it failed to write its erasure list there.
#[derive(Debug, Serialize, Deserialize)]
pub struct ErasureListsRequest;

impl PeerRequest for ErasureListsRequest {
    const NAME: &str = "erasure_lists";
    type Response = BTreeMap<String, bool>;
}

/// Returns a warning that lists the backup locations where no running node can write an erasure list.
pub(super) async fn erasure_list_warning(app: &App, timeout: Duration) -> Option<Warning> {
    let mut all_failed: BTreeMap<String, bool> = BTreeMap::new();
    let responses = ask_responsive(app, &ErasureListsRequest, timeout).await;
    for (location, has_failed) in responses.into_iter().flat_map(|(_, failures)| failures) {
        *all_failed.entry(location).or_insert(true) &= has_failed;
    }
    all_failed.retain(|_, has_failed| *has_failed);
    (!all_failed.is_empty()).then(|| Warning::ErasureLists { locations: all_failed.into_keys().collect() })
}

/// Formats an error with its causes, which show the operator what to fix.
fn error_chain(error: &BackupError) -> String {
    error.to_string()
}

#[derive(Debug, Clone, Copy, Serialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum BackupState {
    Running,
    Done,
    Failed,
}

/// A backup and its progress.
#[derive(Debug, Serialize, ToSchema)]
pub struct BackupView {
    pub id: String,
    pub to: String,
    pub state: BackupState,
    pub rows: u64,
    pub bytes: u64,
    pub chunks: u64,
    pub chunks_new: u64,
    pub bytes_stored: u64,
    /// The archive objects that belong to the backup.
    pub objects: u64,
    /// The archive objects that were not at the location yet, and were copied.
    pub objects_new: u64,
    /// The archive objects that the backup refers to but leaves out.
    pub objects_omitted: u64,
    /// Why the backup failed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
    /// Duration of the backup in milliseconds, once it has finished.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub took_ms: Option<u64>,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct LastBackup {
    pub backup: Option<BackupView>,
}

/// This node's most recent backup, running or finished. Null if there has been none since the node started.
async fn last(app: Data<App>) -> Answer<LastBackup> {
    Ok(Json(LastBackup { backup: app.backups.last().map(|job| job_view(&job)) }))
}

fn job_view(job: &backup::Job) -> BackupView {
    let count = |counter: &AtomicU64| counter.load(Ordering::Relaxed);
    let progress = &job.progress;
    let (state, error, took_ms) = match &*job.state.lock() {
        JobState::Running => (BackupState::Running, None, None),
        JobState::Failed(error) => (BackupState::Failed, Some(error.clone()), None),
        JobState::Done(manifest) => {
            (BackupState::Done, None, Some(manifest.finished_ms.saturating_sub(manifest.started_ms)))
        }
    };
    BackupView {
        id: job.id.clone(),
        to: job.to.clone(),
        state,
        rows: count(&progress.rows),
        bytes: count(&progress.bytes),
        chunks: count(&progress.chunks),
        chunks_new: count(&progress.chunks_new),
        bytes_stored: count(&progress.bytes_stored),
        objects: count(&progress.objects),
        objects_new: count(&progress.objects_new),
        objects_omitted: count(&progress.objects_omitted),
        error,
        took_ms,
    }
}
