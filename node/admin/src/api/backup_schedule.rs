//! The routes that show, set and remove the backup schedule, and the advice about it.
//! Invariant: a schedule is stored only after every node that is not dead has proved that it shares the location.

use actix_web::HttpResponse;
use actix_web::web::{Data, Json};
use cluster::meta::{BackupResult, BackupsRow, check_backup_plan};
use cluster::shard::now_ms;
use futures_util::future::join_all;
use node_backup::backup::{BackupError, BackupLocation, schedule, shared};
use node_base::http::problem::Problem;
use node_base::isolation;
use node_base::peer_request::PeerRequest;
use node_base::util::time::format_time;
use node_services::app::App;
use node_services::http::extractors::Answer;
use node_services::http::patch::Patch;
use node_services::http::route::Route;
use node_sockets::calls::ask::ask_within;
use node_sockets::calls::meta::{catch_up, propose, read_meta};
use proto::ids::NodeId;
use proto::log::command::MetaCommand;
use proto::log::command::Role::{Admin, Monitor};
use proto::model::backup::{BackupChange, BackupPlan};
use serde::{Deserialize, Serialize};
use std::path::Path;
use std::time::Duration;
use utoipa::ToSchema;

/// The time in which a node must find the probe.
const PROBE_TIMEOUT: Duration = Duration::from_secs(20);

pub(super) fn routes() -> Vec<Route> {
    let path = "/admin/v1/backups/schedule";
    vec![
        Route::get(path, Monitor, "backups schedule", "Get the backup schedule and the last results", show),
        Route::put(path, Admin, "backups set-schedule", "Set the backup schedule", set).audited(),
        Route::delete(path, Admin, "backups remove-schedule", "Remove the backup schedule", remove).audited(),
    ]
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct BackupSchedule {
    /// A directory that all nodes share, or `s3://BUCKET/PREFIX`.
    location: String,
    /// The interval between backups, in seconds. A new schedule runs daily by default.
    #[serde(default = "daily")]
    #[schema(minimum = 60, maximum = 2678400)]
    every_s: u32,
    /// The number of scheduled backups to keep. A new schedule keeps 7 by default.
    #[serde(default = "keep_default")]
    #[schema(minimum = 1, maximum = 1000)]
    keep: u32,
}

fn daily() -> u32 {
    86_400
}

fn keep_default() -> u32 {
    7
}

#[derive(Debug, Serialize, ToSchema)]
struct BackupScheduleView {
    schedule: Option<BackupSchedule>,
    /// When the next scheduled backup starts, in milliseconds since 1970.
    next_ms: Option<u64>,
    /// The node that is running a scheduled backup.
    #[schema(value_type = Option<String>, example = "n1")]
    running_on: Option<NodeId>,
    /// The last scheduled or manual backup that succeeded.
    last_success: Option<BackupResultView>,
    /// The last scheduled or manual backup that failed.
    last_failure: Option<BackupResultView>,
    /// True if no backup has made up for `last_failure`.
    has_failed: bool,
    /// True if the schedule has gone too long without a verified backup.
    is_overdue: bool,
}

#[derive(Debug, Serialize, ToSchema)]
struct BackupResultView {
    id: String,
    location: String,
    /// When the backup ended, in milliseconds since 1970.
    at_ms: u64,
    error: Option<String>,
}

impl From<BackupResult> for BackupResultView {
    fn from(BackupResult { id, location, at_ms, error }: BackupResult) -> BackupResultView {
        BackupResultView { id, location, at_ms, error }
    }
}

async fn show(app: Data<App>) -> Answer<BackupScheduleView> {
    let row = read_meta(&app, |state| state.backups.clone())?.unwrap_or_default();
    let has_failed = row.current_failure().is_some();
    let is_overdue = row.is_overdue(now_ms());
    let next_ms = row.plan.is_some().then_some(row.next_ms);
    Ok(Json(BackupScheduleView {
        schedule: row.plan.map(|BackupPlan { location, every_s, keep }| BackupSchedule { location, every_s, keep }),
        next_ms,
        running_on: row.running.map(|(_, node)| node),
        last_success: row.last_success.map(BackupResultView::from),
        last_failure: row.last_failure.map(BackupResultView::from),
        has_failed,
        is_overdue,
    }))
}

async fn set(app: Data<App>, patch: Json<Patch<BackupSchedule>>) -> Answer<BackupScheduleView> {
    catch_up(&app).await;
    let stored = show(app.clone()).await?.into_inner().schedule;
    let BackupSchedule { location, every_s, keep } = patch.apply(stored.as_ref())?;
    let mut plan = BackupPlan { location, every_s, keep };
    check_backup_plan(&plan).map_err(Problem::refused)?;
    isolation::check().map_err(Problem::conflict)?;
    if is_inside(&plan.location, app.cluster.data_dir()) {
        return Err(Problem::refused(
            "location must be outside the data directory, or a lost disk loses the backups too",
        ));
    }
    // Another spelling would count as a new location, and the existing backups would never be pruned.
    plan.location = Box::pin(resolve_location(&app, plan.location)).await?;
    Box::pin(check_shared(&app, &plan.location)).await?;
    propose(&app, MetaCommand::ChangeBackups { change: BackupChange::Plan { plan: Some(plan) } }).await?;
    show(app).await
}

/// Returns the schedule's own spelling if `location` is the schedule's, and otherwise `location`.
/// # Errors
/// 422: it is the schedule's location, but is not mounted.
pub(super) async fn resolve_location(app: &App, location: String) -> Result<String, Problem> {
    let current = schedule::current(&app.cluster).plan.filter(|plan| as_path(&plan.location) == as_path(&location));
    let Some(current) = current else { return Ok(location) };
    Box::pin(shared::open(&current.location)).await.map_err(refusal)?;
    Ok(current.location)
}

/// The backups stay at the location.
async fn remove(app: Data<App>) -> Result<HttpResponse, Problem> {
    propose(&app, MetaCommand::ChangeBackups { change: BackupChange::Plan { plan: None } }).await?;
    Ok(HttpResponse::NoContent().finish())
}

fn is_inside(location: &str, dir: &Path) -> bool {
    std::path::absolute(dir).is_ok_and(|dir| as_path(location).starts_with(dir))
}

/// Paths are compared by their components, so a trailing slash makes no difference.
fn as_path(location: &str) -> &Path {
    Path::new(location.strip_prefix("file://").unwrap_or(location))
}

/// Any node can become the meta leader, so each must be able to continue the schedule.
async fn check_shared(app: &App, location: &str) -> Result<(), Problem> {
    let nodes: Vec<NodeId> =
        read_meta(app, |state| state.members().filter(|(_, row)| !row.dead).map(|(node, _)| node).collect())?;
    let place = BackupLocation::open(location, true).map_err(refusal)?;
    let request = BackupProbeRequest { location: location.to_owned(), probe: now_ms() };
    shared::write_probe(&place, request.probe).await.map_err(refusal)?;
    let responses = join_all(nodes.iter().map(|node| ask_within(app, *node, &request, PROBE_TIMEOUT))).await;
    shared::remove_probe(&place, request.probe).await.map_err(refusal)?;
    for (node, response) in nodes.iter().zip(responses) {
        if let Some(reason) = response? {
            return Err(Problem::refused(format!(
                "{node} cannot use this location ({reason}): use S3 or a directory that all nodes share"
            )));
        }
    }
    shared::mark(&place).await.map_err(refusal)
}

fn refusal(error: BackupError) -> Problem {
    Problem::refused(report(&error))
}

/// Logs the whole error, and returns the part that may be shown.
fn report(error: &BackupError) -> String {
    tracing::warn!(%error, "cannot use a location for scheduled backups");
    schedule::summarize(error)
}

/// Asks a node to find a probe at a backup location. The response is the reason why it cannot.
#[derive(Debug, Serialize, Deserialize)]
pub struct BackupProbeRequest {
    location: String,
    probe: u64,
}

impl PeerRequest for BackupProbeRequest {
    const NAME: &str = "backup_probe";
    type Response = Option<String>;
}

pub async fn find_probe(request: BackupProbeRequest) -> Option<String> {
    let found = Box::pin(shared::check_probe(&request.location, request.probe)).await;
    found.err().map(|error| report(&error))
}

pub(super) fn is_failing(app: &App) -> bool {
    schedule::is_failing(&schedule::current(&app.cluster), now_ms())
}

/// The advice for the status. There is none while a schedule would be refused.
pub(super) fn advice(app: &App) -> Vec<String> {
    if isolation::is_active() {
        return Vec::new();
    }
    advise(&schedule::current(&app.cluster), now_ms())
}

fn advise(row: &BackupsRow, now_ms: u64) -> Vec<String> {
    let mut advice = Vec::new();
    if let Some(BackupResult { at_ms, error: Some(error), .. }) = row.current_failure() {
        advice.push(format!("A backup failed on {}: {}.", format_time(*at_ms), error.trim_end_matches('.')));
    }
    if row.is_overdue(now_ms) {
        advice.push("The scheduled backup is overdue: see `everdesk backup schedule`.".to_owned());
    }
    if row.plan.is_none() {
        advice.push("No backups are scheduled: run `everdesk backup schedule LOCATION`.".to_owned());
    }
    advice
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn location_in_the_data_directory_is_recognized() {
        let locations = ["/data/backups", "file:///data", "/data-backups", "s3://data/backups"];
        assert_eq!(locations.map(|location| is_inside(location, Path::new("/data"))), [true, true, false, false]);
    }

    #[test]
    fn advice_names_a_missing_failed_or_overdue_backup() {
        let mut row = BackupsRow::default();
        assert!(advise(&row, 0)[0].starts_with("No backups are scheduled"));
        row.plan = Some(BackupPlan { location: "/a".into(), every_s: 86_400, keep: 7 });
        assert!(advise(&row, 36 * 3_600_000).is_empty());
        assert!(advise(&row, 37 * 3_600_000)[0].contains("overdue"));
        let error = Some("the disk is full".to_owned());
        row.last_failure = Some(BackupResult { id: "a".into(), location: "/a".into(), at_ms: 1, error });
        assert_eq!(advise(&row, 1), ["A backup failed on 1970-01-01 00:00 UTC: the disk is full."]);
    }
}
