//! Lists the background tasks of a node, in the order in which they start.
//! Invariant: a task that starts with the hooks waits for the node, which is attached to the hub only after the cluster
//! has started.

use super::founding;
use crate::peer_requests;
use crate::startup::setup_link_watch::revoke_after_first_owner;
use actix_web::web::Data;
use cluster::hooks::Hooks;
use cluster::node::ClusterNode;
use node_actors::agent;
use node_actors::hooks::{HookDependencies, NodeHooks};
use node_admin::api;
use node_backup::archive;
use node_backup::archive::retention::{self, RetentionConfig};
use node_backup::backup;
use node_base::util::egress::Allowed;
use node_base::{telemetry, util};
use node_bots::bots::Bots;
use node_search::Indexes;
use node_services::activity::RecentActivity;
use node_services::app::App;
use node_services::email::{self, Mailer};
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
        let hooks = NodeHooks::new(node, parts, move |local, request| {
            Box::pin(async move { peer_requests::answer(&local, allow_drills, &request).await })
        });
        let (weak_hub, handle) = (|| Arc::downgrade(&hub), || Arc::downgrade(&hub.handle));
        hub.watch_positions();
        hub.watch_inboxes();
        hub.spawn(agent::follow_accounts(handle()));
        hub.spawn(push::watch_accounts(weak_hub()));
        hub.spawn(site::business_hours::watch(handle()));
        hub.spawn(site::site_lists::watch(weak_hub()));
        hub.spawn(sla::watch(handle()));
        hub.spawn(triggers::watch(weak_hub()));
        let subscribers = hooks.subscribers();
        let activity = retention::Activity {
            is_connected: Arc::new(move |session| !subscribers.of_session(session).is_empty()),
            of_customer: |node, site, session, since_ms| {
                Box::pin(customer_activity::find(node, site, session, since_ms))
            },
        };
        hub.spawn(retention::watch(handle(), day, activity));
        hub.spawn(archive::watch(handle(), archive.clone(), day));
        hub.spawn(archive::watch_files(handle(), archive, day));
        hub.spawn(webhooks::watch(weak_hub(), allowed.clone(), plugins, deliveries));
        hub.spawn(automation::watch(weak_hub()));
        hub.spawn(notices::poll_recipients(weak_hub()));
        hub.spawn(notices::watch(weak_hub(), allowed, contact(mailer.as_deref())));
        hub.spawn(email::watch(weak_hub(), mailer));
        hub.spawn(node_search::watch(handle(), indexes, day));
        hooks
    }
}

/// Starts the tasks that need a running cluster, on its runtime.
pub(super) fn start_watchers(app: &Data<App>, day: Duration) {
    node_channels::channels::start(app, day);
    app.runtime.spawn(backup::watch(Arc::downgrade(&app.cluster)));
    app.runtime.spawn(node_backup::encryption::maintain(Arc::downgrade(&app.cluster), app.archive.clone()));
    app.runtime.spawn(node_backup::encryption::member_keys::watch(Arc::downgrade(&app.cluster), app.archive.clone()));
    app.runtime.spawn(health::peer_watch::watch(Arc::downgrade(&app.cluster)));
    app.runtime.spawn(health::disk_watch::watch(Arc::downgrade(&app.cluster)));
    app.runtime.spawn(rate_limits::follow_settings(Arc::downgrade(&app.hub)));
    app.runtime.spawn(site::disk_guard::watch(Arc::downgrade(&app.hub)));
    app.runtime.spawn(site::storage_quota::watch(Arc::downgrade(&app.hub)));
    app.runtime
        .spawn(node_services::activity::leader_history::watch_meta(Arc::downgrade(&app.cluster), app.activity.clone()));
}

/// Starts the tasks of the main thread. Call it inside the actix system.
pub(super) fn start_on_main_thread(app: &Data<App>, data_dir: PathBuf, load_shedding: String) {
    actix_web::rt::spawn(node_services::health::load_watch::watch(app.clone(), load_shedding));
    actix_web::rt::spawn(node_admin::alerts::watch(app.clone()));
    actix_web::rt::spawn(node_api::members::leftovers::watch(app.clone()));
    actix_web::rt::spawn(node_helpdesk::customers::directory::tasks::watch(app.clone()));
    actix_web::rt::spawn(api::settings::watch_log_filter(app.clone()));
    actix_web::rt::spawn(revoke_after_first_owner(app.clone(), data_dir.clone()));
    actix_web::rt::spawn(founding::watch_credential(app.clone(), data_dir));
    actix_web::rt::spawn(util::geo::watch(Arc::downgrade(&app.geo)));
    // Not on the cluster's runtime: each check makes hundreds of system calls, which would delay messages.
    actix_web::rt::spawn(health::tcp_watch::watch(Arc::downgrade(&app.cluster)));
    actix_web::rt::spawn(report_repeated_lines());
    actix_web::rt::spawn(node_services::activity::recent_metrics::follow(app.clone()));
}

/// Reports log lines that were suppressed as repeats.
async fn report_repeated_lines() {
    loop {
        actix_web::rt::time::sleep(Duration::from_secs(5)).await;
        telemetry::repeated_lines::report();
    }
}

/// The contact address for operators of push services, which is the sender of this cluster's emails. Some services
/// reject notifications without one.
fn contact(mailer: Option<&Mailer>) -> String {
    mailer.map_or_else(|| "mailto:everdesk@example.com".to_owned(), |mailer| format!("mailto:{}", mailer.from()))
}
