//! Sends alerts about load shedding, dead nodes, open circuit breakers, full disks and failing backups.
//! Invariant: only the meta leader sends them. An alert describes the current state, so nothing is queued.

mod delivery;
mod schedule;
mod targets;

pub(crate) use targets::{missing_url_warning, routes};

use actix_web::web::Data;
use futures_util::future::join_all;
use node_backup::backup::schedule as backup_schedule;
use node_base::peer_request::PeerRequest;
use node_base::shedding;
use node_base::telemetry::warnings::is_disk_almost_full;
use node_base::util::circuit_breaker;
use node_services::app::App;
use node_sockets::calls::ask::ask_responsive;
use proto::ids::{META_SHARD, NodeId};
use schedule::Schedule;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::time::{Duration, Instant};
use targets::Target;

const CHECK_INTERVAL: Duration = Duration::from_secs(1);
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(2);

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
enum Topic {
    LoadShedding,
    DeadNodes,
    CircuitBreakers,
    DiskSpace,
    Backups,
    Test,
}

struct Alert {
    topic: Topic,
    /// One for each affected node. Empty when the problem is resolved.
    problems: Vec<String>,
}

/// What a node reports to the meta leader.
#[derive(Serialize, Deserialize)]
pub struct Report {
    level: u8,
    open_breakers: Vec<String>,
    is_disk_full: bool,
}

pub fn local_report() -> Report {
    Report { level: shedding::level(), open_breakers: circuit_breaker::failing(), is_disk_full: is_disk_almost_full() }
}

/// Runs until the process ends.
pub async fn watch(app: Data<App>) {
    let (mut reports, mut schedules) = (BTreeMap::new(), BTreeMap::<Target, Schedule>::new());
    loop {
        tokio::time::sleep(CHECK_INTERVAL).await;
        let targets = app.cluster.with_meta(targets::usable).unwrap_or_default();
        schedules.retain(|known, _| targets.contains(known));
        let Some(leader) = app.cluster.leader_of(META_SHARD).filter(|_| !targets.is_empty()) else { continue };
        if leader != app.cluster.me {
            reports.clear();
            schedules.values_mut().for_each(Schedule::forget_deliveries);
            continue;
        }
        for target in targets {
            schedules.entry(target).or_default();
        }
        let alerts = collect(&app, &mut reports).await;
        join_all(schedules.iter_mut().map(|(target, schedule)| send_due(&app, target, schedule, &alerts))).await;
    }
}

/// Builds the alerts from all nodes' reports. An unresponsive node's last report is kept until the node is declared
/// dead, because silence does not mean recovery.
async fn collect(app: &App, reports: &mut BTreeMap<NodeId, Report>) -> [Alert; 5] {
    reports.extend(ask_responsive(app, &AlertReportRequest, RESPONSE_TIMEOUT).await);
    let is_dead: BTreeMap<NodeId, bool> = app
        .cluster
        .with_meta(|state| state.members().map(|(node, row)| (node, row.dead)).collect())
        .unwrap_or_default();
    reports.retain(|node, _| is_dead.get(node) == Some(&false));
    let (mut levels, mut breakers, mut disks) = (Vec::new(), Vec::new(), Vec::new());
    for (node, Report { level, open_breakers, is_disk_full }) in reports.iter() {
        disks.extend(is_disk_full.then(|| format!("the disk of {node} is almost full")));
        levels.extend((*level > 0).then(|| format!("{node} sheds load at level {level}")));
        if !open_breakers.is_empty() {
            breakers.push(format!("{node} has open circuit breakers for {}", open_breakers.join(", ")));
        }
    }
    let dead = is_dead.iter().filter(|(_, is_dead)| **is_dead).map(|(node, _)| format!("{node} is dead")).collect();
    let is_failing = backup_schedule::is_failing(&backup_schedule::current(&app.cluster), cluster::shard::now_ms());
    let backups = is_failing.then(|| "the scheduled backup has failed or is overdue".to_owned());
    [
        (Topic::LoadShedding, levels),
        (Topic::DeadNodes, dead),
        (Topic::CircuitBreakers, breakers),
        (Topic::DiskSpace, disks),
        (Topic::Backups, Vec::from_iter(backups)),
    ]
    .map(|(topic, problems)| Alert { topic, problems })
}

async fn send_due(app: &App, target: &Target, schedule: &mut Schedule, alerts: &[Alert]) {
    for alert in alerts {
        if schedule.begin(alert, Instant::now()) {
            match delivery::send(app, target, alert).await {
                Ok(()) => schedule.delivered(alert),
                Err(error) => tracing::warn!(name = target.name, error, "failed to send an alert"),
            }
        }
    }
}

/// Requests a node's problems that cause alerts.
#[derive(Debug, Serialize, Deserialize)]
pub struct AlertReportRequest;

impl PeerRequest for AlertReportRequest {
    const NAME: &str = "alert_report";
    type Response = Report;
}
