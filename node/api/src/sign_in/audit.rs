//! Records the steps of a sign-in in the site's audit log. The sign-in routes have no authenticated caller yet, so no
//! guard audits them.

use super::gate::{Denied, internal_error};
use actix_web::HttpRequest;
use node_base::http::problem::Problem;
use node_base::util::client_address;
use node_services::app::App;
use node_services::audit::{address_text, new_action_id};
use node_services::auth::access::role_name;
use node_sockets::calls::meta::read_meta;
use proto::client::{ErrorCode, ErrorInfo};
use proto::ids::{AgentId, SiteId};
use proto::model::audit::{AuditAction, AuditPhase};
use std::time::Duration;

pub(super) const SIGNED_IN: AuditPhase = AuditPhase::Single { status: 200 };
/// The retry delay if the audit log cannot record a step.
const RETRY_AFTER: Duration = Duration::from_millis(500);

pub(super) struct Step {
    site: SiteId,
    entry: AuditAction,
}

impl Step {
    /// `target` is the route's path. It may include a query string that describes the step.
    pub fn new(app: &App, request: &HttpRequest, agent: AgentId, target: &str) -> Result<Step, Denied> {
        let account = read_meta(app, |state| state.agents.get(&agent).map(|row| (row.site, row.role)))?;
        let (site, role) = account.ok_or_else(internal_error)?;
        let entry = AuditAction {
            act: new_action_id().map_err(|_| internal_error())?,
            phase: AuditPhase::Begun,
            who: format!("agent:{agent}"),
            role: role_name(role).to_owned(),
            address: address_text(client_address::of(request, &app.trusted_proxies)),
            node: app.cluster.me.to_string(),
            method: "POST".into(),
            route: target.split_once('?').map_or(target, |(path, _)| path).to_owned(),
            target: target.to_owned(),
            body: None,
        };
        Ok(Step { site, entry })
    }

    /// Writes one entry, and returns its seq.
    pub async fn record(&self, app: &App, phase: AuditPhase) -> Result<u64, Denied> {
        let (cluster, site, entry) = (app.cluster.clone(), self.site, AuditAction { phase, ..self.entry.clone() });
        let written = app.on_cluster_runtime(Box::pin(async move { cluster.write_audit(site, entry).await })).await;
        let detail = "the audit log is temporarily unavailable";
        let unavailable = |_| Denied::Error(ErrorInfo::retry(ErrorCode::Unavailable, detail, RETRY_AFTER));
        written.ok_or_else(internal_error)?.map_err(unavailable)
    }

    /// Runs `change` and writes an audit entry before and after it. The change starts only once the first entry is
    /// stored.
    pub async fn run<T>(&self, app: &App, change: impl Future<Output = Result<T, Problem>>) -> Result<T, Denied> {
        let begun = self.record(app, AuditPhase::Begun).await?;
        let result = change.await;
        let status = result.as_ref().map_or_else(|problem| problem.status, |_| 200);
        if self.record(app, AuditPhase::Done { begun, status }).await.is_err() {
            tracing::warn!(who = self.entry.who, route = self.entry.route, status, "failed to audit a result");
        }
        Ok(result?)
    }
}
