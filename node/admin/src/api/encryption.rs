//! The admin routes for encryption at rest.
//! Invariant: no node changes to a master key before every node has loaded it.

use actix_web::web::{Data, Json};
use cluster::shard::now_ms;
use node_backup::encryption::requests::Request;
use node_backup::encryption::source::COMMAND_TIMEOUT;
use node_backup::encryption::status::{EncryptionState, EncryptionView, Report};
use node_base::http::problem::Problem;
use node_services::app::App;
use node_services::http::extractors::Answer;
use node_services::http::route::Route;
use node_sockets::calls::ask::{ask_within, members};
use proto::log::command::Role::{Admin, Monitor};
use std::time::Duration;

const RESPONSE_TIMEOUT: Duration = Duration::from_secs(3);

pub fn routes() -> Vec<Route> {
    vec![
        Route::get(
            "/admin/v1/encryption",
            Monitor,
            "encryption status",
            "Get the state of encryption at rest on each node",
            status,
        ),
        Route::post(
            "/admin/v1/encryption/rotate",
            Admin,
            "encryption rotate",
            "Load the master keys again on every node, and change to the first one",
            rotate,
        )
        .audited(),
        Route::post(
            "/admin/v1/encryption/rewrite",
            Admin,
            "encryption rewrite",
            "Start encrypting all existing files and the archive with new data keys",
            rewrite,
        )
        .audited(),
    ]
}

async fn status(app: Data<App>) -> Answer<EncryptionView> {
    Ok(Json(EncryptionView::of(ask_members(&app, Request::Status).await)))
}

async fn rotate(app: Data<App>) -> Answer<EncryptionView> {
    let loaded = on_every_node(&app, Request::Reload).await?;
    let master_key = shared_key(&loaded, |report| &report.first_key)?;
    if loaded.iter().all(|report| report.status.master_key == report.first_key) {
        let advice = "to change it, put the new key on the first line of the key file";
        return Err(Problem::conflict(format!("every node already uses the master key {master_key}: {advice}")));
    }
    // Refuse overlapping rotations: two nodes could move the archive's keys in opposite directions and delete both
    // copies.
    let is_rotating = |report: &Report| {
        report.status.state == EncryptionState::Rotating && report.status.master_key != report.first_key
    };
    if loaded.iter().any(is_rotating) {
        return Err(Problem::conflict(
            "the previous rotation has not finished: see `everdesk admin encryption status`",
        ));
    }
    Ok(Json(EncryptionView::of(on_every_node(&app, Request::Rotate { master_key }).await?)))
}

async fn rewrite(app: Data<App>) -> Answer<EncryptionView> {
    let reports = on_every_node(&app, Request::Status).await?;
    shared_key(&reports, |report| &report.status.master_key)?;
    // Another node's clock may be ahead.
    let before_ms =
        reports.iter().flat_map(|report| &report.keys).map(|key| key.created_ms + 1).fold(now_ms(), u64::max);
    Ok(Json(EncryptionView::of(on_every_node(&app, Request::Rewrite { before_ms }).await?)))
}

fn shared_key(reports: &[Report], key: impl Fn(&Report) -> &Option<String>) -> Result<String, Problem> {
    let first = reports.first().map(&key).filter(|first| reports.iter().all(|report| key(report) == *first));
    first.cloned().flatten().ok_or_else(|| {
        let describe =
            |report: &Report| format!("{} has {}", report.status.node, key(report).as_deref().unwrap_or("none"));
        let keys = reports.iter().map(describe).collect::<Vec<_>>().join(", ");
        Problem::conflict(format!("every node needs the same master key on the first line of its key file, but {keys}"))
    })
}

async fn on_every_node(app: &App, request: Request) -> Result<Vec<Report>, Problem> {
    let reports = ask_members(app, request).await;
    match reports.iter().find(|report| report.status.state == EncryptionState::Unknown) {
        Some(failed) => Err(Problem::conflict(failed.status.error.clone().unwrap_or_default())),
        None => Ok(reports),
    }
}

async fn ask_members(app: &App, request: Request) -> Vec<Report> {
    let command_timeout = if matches!(request, Request::Status) { Duration::ZERO } else { COMMAND_TIMEOUT };
    let request_ref = &request;
    let responses = members(&app.cluster).into_iter().map(|node| async move {
        if node != app.cluster.me && !app.cluster.is_reachable(node) {
            let error = format!("{node} is not responding: start it, or remove it from the cluster");
            return Report::empty(node, EncryptionState::Unknown, Some(error));
        }
        let report = ask_within(app, node, request_ref, RESPONSE_TIMEOUT + command_timeout).await;
        report.unwrap_or_else(|problem| Report::empty(node, EncryptionState::Unknown, Some(problem.detail)))
    });
    futures_util::future::join_all(responses).await
}
