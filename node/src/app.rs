//! The state that request handlers share.

use crate::archive::Archive;
use crate::email::Mailer;
use crate::gateway::LoginLimit;
use crate::http::body_budget::BodyBudget;
use crate::http::stream_limits::StreamLimits;
use crate::push::Hub;
use crate::util::geo::Geo;
use cluster::node::ClusterNode;
use parking_lot::Mutex;
use proto::log::command::TokenHash;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use tokio::runtime::Handle;

/// What every request handler can use.
pub struct App {
    pub cluster: Arc<ClusterNode>,
    pub hub: Arc<Hub>,
    pub runtime: Handle,
    pub draining: AtomicBool,
    /// Networks of proxies whose `X-Forwarded-For` is believed.
    pub trusted_proxies: Vec<ipnet::IpNet>,
    pub logins: LoginLimit,
    /// Hash of the last correct `Authorization: Basic` header, because checking a password is slow on purpose.
    pub password_seen: Mutex<Option<TokenHash>>,
    pub metrics: Arc<crate::telemetry::metric_recorder::Recorder>,
    /// Networks that may read the metrics at the clients' listener. Empty: everybody may.
    pub metrics_allow: Vec<ipnet::IpNet>,
    pub figures: crate::health::gauges::GaugeCache,
    /// Hash of this node's own admin token, which is in its data directory.
    pub local_token: Mutex<TokenHash>,
    /// Backups that this node is making.
    pub backups: crate::backup::Jobs,
    pub admin: crate::admin::Shared,
    pub(crate) outbound: crate::extensions::Outbound,
    pub audit: crate::audit::Audit,
    pub(crate) bodies: BodyBudget,
    pub(crate) streams: StreamLimits,
    pub uploads: crate::attachments::Uploads,
    pub geo: Arc<Geo>,
    /// `None` when this node sends no email.
    pub mailer: Option<Arc<Mailer>>,
    pub downloads: crate::email::Downloads,
    pub archive: Arc<Archive>,
}

impl App {
    /// Runs cluster work on the cluster's runtime, and waits for it without blocking the HTTP thread.
    /// # Errors
    /// `None`: the work panicked, or the node is stopping.
    pub async fn on_raft<T: Send + 'static>(&self, work: impl Future<Output = T> + Send + 'static) -> Option<T> {
        self.runtime.spawn(work).await.ok()
    }
}
