//! Lists the background tasks of a node, in the order in which they start.
//! Invariant: a task that starts with the hooks waits for the node, which is attached to the hub only after the cluster
//! has started.

use super::founding;
use crate::peer_requests;
use crate::startup::setup_link_watch::revoke_after_first_owner;
use actix_web::rt::spawn;
use actix_web::web::Data;
use cluster::hooks::Hooks;
use cluster::node::ClusterNode;
use node_actors::agent;
use node_actors::hooks::{HookDependencies, NodeHooks};
use node_admin::api;
use node_backup::archive;
use node_backup::archive::retention::{self, RetentionConfig};
use node_backup::{backup, encryption};
use node_base::supervisor::{self, supervise};
use node_base::util::egress::Allowed;
use node_base::{telemetry, util};
use node_bots::Bots;
use node_search::Indexes;
use node_services::activity::{RecentActivity, leader_history, recent_metrics};
use node_services::app::App;
use node_services::smtp::Mailer;
use node_services::{automation, health, webhooks};
use node_sockets::push::{self, Hub};
use node_sockets::reads::customer_activity;
use node_sockets::{notices, rate_limits, site, sla, triggers};
use std::path::PathBuf;
use std::sync::{Arc, Weak};
use std::time::Duration;

/// The parts of a node that its background tasks and its request handlers share.
pub struct Services {
    /// The addresses to which webhooks and notices may be sent.
    pub allowed: Arc<Allowed>,
    /// `None` if this node sends no emails.
    pub mailer: Option<Arc<Mailer>>,
    pub aging: RetentionConfig,
    pub bots: Arc<Bots>,
    pub activity: Arc<RecentActivity>,
}

impl Services {
    /// For the simulation: nothing is sent anywhere.
    #[cfg(feature = "sim")]
    pub fn offline() -> Services {
        let bots = Bots::new(None, Arc::default());
        let aging = RetentionConfig::new(retention::DAY, None).expect("there is no archive location to validate");
        Services { allowed: Default::default(), mailer: None, aging, bots, activity: Arc::default() }
    }
}

/// Returns the function that `ClusterNode::start` calls on the cluster's runtime, before any replica runs.
/// It creates the hooks and starts the tasks that every node has, including simulated nodes.
pub fn start_with_hooks(
    hub: Arc<Hub>,
    allow_drills: bool,
    services: Services,
    indexes: Arc<Indexes>,
) -> impl FnOnce(Weak<ClusterNode>) -> Arc<dyn Hooks> {
    move |node| {
        let Services { allowed, mailer, aging: RetentionConfig { day, archive }, bots, activity } = services;
        let plugins = bots.plugins.clone();
        let deliveries = activity.deliveries.clone();
        let parts =
            HookDependencies { hub: hub.clone(), activity, archive: archive.clone(), indexes: indexes.clone(), bots };
        let has_mailer = mailer.is_some();
        let hooks = NodeHooks::new(node, parts, move |local, request| {
            Box::pin(async move { peer_requests::answer(&local, allow_drills, has_mailer, &request).await })
        });
        let weak_hub = || Arc::downgrade(&hub);
        let handle = || Arc::downgrade(&hub.handle);
        hub.watch_positions();
        hub.watch_inboxes();
        hub.supervise("seat-access", handle(), agent::follow_accounts);
        hub.supervise("socket-access", weak_hub(), push::watch_accounts);
        hub.supervise("business-hours", handle(), site::business_hours::watch);
        hub.supervise("site-lists", weak_hub(), site::site_lists::watch);
        hub.supervise("sla", handle(), sla::watch);
        hub.supervise("triggers", weak_hub(), triggers::watch);
        let subscribers = hooks.subscribers();
        let activity = retention::Activity {
            is_connected: Arc::new(move |session| !subscribers.of_session(session).is_empty()),
            confirm: |node, site, candidate| Box::pin(customer_activity::confirm(node, site, candidate)),
        };
        hub.supervise("retention", handle(), move |handle| retention::watch(handle, day, activity.clone()));
        let archiving = (handle(), archive);
        hub.supervise("archive", archiving.clone(), move |(handle, archive)| archive::watch(handle, archive, day));
        hub.supervise("archive-files", archiving, move |(handle, archive)| archive::watch_files(handle, archive, day));
        hub.supervise("webhooks", (weak_hub(), allowed.clone()), move |(hub, allowed)| {
            webhooks::watch(hub, allowed, plugins.clone(), deliveries.clone())
        });
        hub.supervise("rule-catalog", weak_hub(), automation::watch);
        hub.supervise("notification-recipients", weak_hub(), notices::poll_recipients);
        let contact = contact(mailer.as_deref());
        hub.supervise("notifications", weak_hub(), move |hub| notices::watch(hub, allowed.clone(), contact.clone()));
        hub.supervise("search", handle(), move |handle| node_search::watch(handle, indexes.clone(), day));
        hooks
    }
}

/// Starts the tasks that need a running cluster, on its runtime.
pub(super) fn start_watchers(app: &Data<App>, day: Duration) {
    node_channels::start(app, day);
    let hub = &app.hub;
    let node = || Arc::downgrade(&app.cluster);
    hub.supervise("erasure-lists", node(), backup::watch);
    let with_archive = (node(), app.archive.clone());
    hub.supervise("encryption", with_archive.clone(), |(node, archive)| encryption::maintain(node, archive));
    hub.supervise("backup-schedule", with_archive.clone(), |(node, archive)| backup::schedule::watch(node, archive));
    hub.supervise("member-keys", with_archive, |(node, archive)| encryption::member_keys::watch(node, archive));
    hub.supervise("peer-health", node(), health::peer_watch::watch);
    hub.supervise("disk-health", node(), health::disk_watch::watch);
    hub.supervise("rate-limits", Arc::downgrade(hub), rate_limits::follow_settings);
    hub.supervise("disk-guard", Arc::downgrade(hub), site::disk_guard::watch);
    hub.supervise("storage-quotas", Arc::downgrade(hub), site::storage_quota::watch);
    let activity = app.activity.clone();
    hub.supervise("leader-history", node(), move |node| leader_history::watch_meta(node, activity.clone()));
}

/// Starts the tasks of the main thread. Call it inside the actix system.
pub(super) fn start_on_main_thread(app: &Data<App>, data_dir: PathBuf, load_shedding: String) {
    spawn(supervise("load", app.clone(), move |app| health::load_watch::watch(app, load_shedding.clone())));
    spawn(supervise("alerts", app.clone(), node_admin::alerts::watch));
    spawn(supervise("removed-agents", app.clone(), node_api::members::leftovers::watch));
    spawn(supervise("directory", app.clone(), node_helpdesk::customers::directory::tasks::watch));
    spawn(supervise("overview", app.clone(), node_helpdesk::overview::watch));
    spawn(supervise("log-filter", app.clone(), api::settings::watch_log_filter));
    let with_dir = (app.clone(), data_dir);
    spawn(supervise("setup-link", with_dir.clone(), |(app, dir)| revoke_after_first_owner(app, dir)));
    spawn(supervise("local-credential", with_dir, |(app, dir)| founding::watch_credential(app, dir)));
    spawn(supervise("geoip", Arc::downgrade(&app.geo), util::geo::watch));
    // Not on the cluster's runtime: each check makes hundreds of system calls, which would delay messages.
    spawn(supervise("tcp-health", Arc::downgrade(&app.cluster), health::tcp_watch::watch));
    spawn(supervise("telemetry", (), |()| update_telemetry()));
    spawn(supervise("recent-metrics", app.clone(), recent_metrics::follow));
}

/// Reports log lines that were suppressed as repeats, and ends the warning about old panics.
async fn update_telemetry() {
    loop {
        actix_web::rt::time::sleep(Duration::from_secs(5)).await;
        telemetry::repeated_lines::report();
        supervisor::update_warning();
    }
}

/// The contact address for operators of push services, which is the sender of this cluster's emails. Some services
/// reject notifications without one.
fn contact(mailer: Option<&Mailer>) -> String {
    mailer.map_or_else(|| "mailto:everdesk@example.com".to_owned(), |mailer| format!("mailto:{}", mailer.from()))
}
