//! The state that request handlers share.

use crate::activity::RecentActivity;
use crate::appearance::public_sites::PublicSites;
use crate::auth::login_limit::LoginLimit;
use crate::http::body_budget::BodyBudget;
use crate::http::stream_limits::StreamLimits;
use crate::smtp::Mailer;
use crate::transcript::downloads::Downloads;
use node_backup::archive::Archive;
use node_base::util::geo::GeoIp;
use node_sockets::calls::client::ClusterClient;
use node_sockets::push::Hub;
use parking_lot::Mutex;
use proto::log::command::TokenHash;
use std::ops::Deref;
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, OnceLock, Weak};

/// The state that every request handler can use.
pub struct App {
    pub client: ClusterClient,
    pub hub: Arc<Hub>,
    pub activity: Arc<RecentActivity>,
    pub public_sites: PublicSites,
    pub draining: AtomicBool,
    /// Networks of proxies whose `X-Forwarded-For` is trusted.
    pub trusted_proxies: Vec<ipnet::IpNet>,
    pub logins: LoginLimit,
    /// Hash of the last correct `Authorization: Basic` header, because checking a password is slow on purpose.
    pub verified_password_hash: Mutex<Option<TokenHash>>,
    pub metrics: Arc<node_base::telemetry::metric_recorder::Recorder>,
    /// Networks that may read the metrics on the client listener. If empty, private addresses may, without a proxy.
    pub metrics_allow: Vec<ipnet::IpNet>,
    pub gauges: crate::health::gauges::GaugeCache,
    /// Hash of this node's own admin token, which is in its data directory.
    pub local_token: Mutex<TokenHash>,
    /// The backups that are running on this node.
    pub backups: node_backup::backup::Jobs,
    pub outbound: crate::extensions::Outbound,
    pub audit: crate::audit::Audit,
    pub bodies: BodyBudget,
    pub streams: StreamLimits,
    pub uploads: crate::attachments::Uploads,
    pub geo: Arc<GeoIp>,
    /// The built-in account of `--smtp-url`.
    pub mailer: Option<Arc<Mailer>>,
    /// Limits a site's own emails through its mailbox. Replies in tickets do not count.
    pub mailbox_limit: crate::smtp::HourlyLimit,
    pub downloads: Downloads,
    pub archive: Arc<Archive>,
    /// This `App`, for a background task that a function with only a reference starts.
    pub this: OnceLock<Weak<App>>,
}

impl Deref for App {
    type Target = ClusterClient;

    fn deref(&self) -> &ClusterClient {
        &self.client
    }
}
