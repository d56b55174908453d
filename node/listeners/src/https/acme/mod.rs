//! Gets the certificate for `--domain` with ACME (RFC 8555): the meta leader orders it, and every node serves it.
//! Invariant: each step of an order is stored in the meta group before the CA learns of it, so the next leader resumes
//! that order.

pub mod challenge;
mod client;
mod order;
mod renewal;
mod state;

use super::{HttpsSettings, served};
use client::CaClient;
use cluster::node::ClusterNode;
use cluster::shard::now_ms;
use node_base::supervisor::supervise;
use node_base::telemetry::warnings::{self, Warning};
use node_services::app::App;
use proto::ids::META_SHARD;
use renewal::Schedule;
use state::{DesiredCertificate, Failure, SaveError, Stored};
use std::sync::Arc;
use std::time::Duration;

const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// The timeout for one attempt to get a certificate.
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(600);
/// The pause after a write to the meta group has failed.
const META_RETRY: Duration = Duration::from_secs(5);

/// This node's settings and client for ordering the certificate.
pub struct Acme {
    wanted: DesiredCertificate,
    client: CaClient,
    /// Whether this node has a listener for HTTP-01 challenges.
    has_http: bool,
}

impl Acme {
    /// # Errors
    /// The root certificates for the CA cannot be loaded.
    pub fn new(settings: &HttpsSettings, has_http: bool) -> anyhow::Result<Acme> {
        let wanted = DesiredCertificate {
            directory: settings.acme_directory.clone(),
            email: settings.acme_email.clone(),
            domains: settings.domain.iter().cloned().collect(),
        };
        Ok(Acme { wanted, client: CaClient::new(settings.acme_root_cert.as_deref())?, has_http })
    }

    /// Starts the tasks. They end when the node stops.
    pub fn start(self, app: &App) {
        let _entered = app.runtime.enter();
        app.cluster.spawn(supervise("acme-certificate", app.cluster.clone(), serve_issued));
        let acme = Arc::new(self);
        app.cluster.spawn(supervise("acme-orders", app.cluster.clone(), move |node| acme.clone().run(node)));
    }

    async fn run(self: Arc<Self>, node: Arc<ClusterNode>) {
        while let Err(error) = self.announce(&node).await {
            tracing::warn!("cannot store --domain in the cluster yet: {error:#}");
            tokio::time::sleep(META_RETRY).await;
        }
        let mut schedule = Schedule::default();
        loop {
            tokio::time::sleep(POLL_INTERVAL).await;
            if !is_leader(&node) || node_base::isolation::is_active() {
                report(None);
                continue;
            }
            tokio::select! {
                () = leadership_lost(&node) => {}
                result = self.order_if_due(&node, &mut schedule) => if let Err(error) = result {
                    tracing::warn!("cannot store the state of the HTTPS certificate: {error:#}");
                    tokio::time::sleep(META_RETRY).await;
                }
            }
        }
    }

    /// Stores this node's flags. The node that started last wins, so a rolling restart with new domains orders one
    /// certificate.
    async fn announce(&self, node: &ClusterNode) -> anyhow::Result<()> {
        let mut stored = Stored::latest(node).await?;
        if stored.state.restart(&self.wanted) {
            stored.save(node).await?;
        }
        Ok(())
    }

    async fn order_if_due(&self, node: &ClusterNode, schedule: &mut Schedule) -> anyhow::Result<()> {
        let mut stored = Stored::local(node)?;
        report(stored.state.failure.as_ref());
        if !schedule.is_due(&stored.state, &self.client).await {
            return Ok(());
        }
        // A new leader may not have applied its predecessor's last step yet.
        if Stored::latest(node).await?.revision != stored.revision {
            return Ok(());
        }
        let attempt = order::Attempt { node, client: &self.client, stored: &mut stored, has_http: self.has_http };
        let result = tokio::time::timeout(ATTEMPT_TIMEOUT, Box::pin(attempt.run())).await;
        let error = match result {
            Ok(Err(error)) if !error.is::<SaveError>() => error,
            Ok(result) => return result,
            Err(_) => anyhow::anyhow!("the order did not finish in 10 minutes"),
        };
        stored.state.fail(&order::explain(&error), now_ms());
        stored.save(node).await
    }
}

/// Serves the certificate in this node's replica of the meta group, with or without a quorum.
async fn serve_issued(node: Arc<ClusterNode>) {
    let mut seen = None;
    loop {
        let revision = node.with_meta(|state| state.acme.as_ref().map(|row| row.revision)).flatten();
        if revision != std::mem::replace(&mut seen, revision) {
            let issued =
                Stored::local(&node).and_then(|stored| stored.state.issued.map(|issued| issued.parse()).transpose());
            match issued {
                Ok(certificate) => certificate.into_iter().for_each(served::replace),
                Err(error) => tracing::error!("cannot load the cluster's HTTPS certificate: {error:#}"),
            }
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// Sets or clears the warning about a failed order. Only the meta leader sets it, so that the cluster's status shows it
/// once.
fn report(failure: Option<&Failure>) {
    let warning =
        failure.map(|failure| Warning::HttpsOrder { why: failure.reason.clone(), retry_ms: failure.retry_ms });
    warnings::replace(warning, |known| matches!(known, Warning::HttpsOrder { .. }));
}

fn is_leader(node: &ClusterNode) -> bool {
    node.leader_of(META_SHARD) == Some(node.me)
}

async fn leadership_lost(node: &ClusterNode) {
    while is_leader(node) {
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}
