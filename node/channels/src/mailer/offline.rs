//! Copies to each shard which sites have `forms_to`, so that a visitor's message on any other site queues nothing.
//! Invariant: each leader compares its shard with the settings, so all shards end up with the same list.

use super::settings;
use crate::proposals::propose;
use cluster::meta::MetaState;
use futures_util::future::join_all;
use node_services::app::App;
use proto::ids::SiteId;
use proto::log::command::Command;
use proto::version::Feature;
use std::time::Duration;

/// The maximum wait for the latest state of the meta group.
const META_TIMEOUT: Duration = Duration::from_secs(3);

/// The sites that email offline messages, in ascending order.
pub fn offline_sites(app: &App) -> Vec<SiteId> {
    let read = |state: &MetaState| -> Vec<SiteId> {
        state.site_emails.iter().filter(|(_, row)| !row.rules.forms_to.is_empty()).map(|(site, _)| *site).collect()
    };
    let mut sites = app.cluster.with_meta(read).unwrap_or_default();
    sites.retain(|site| settings::of(app, *site).is_some_and(|(_, rules)| rules.on));
    sites
}

/// Logs the list in every shard if it is no longer `before`. A shard without a leader gets it from its next one.
pub async fn publish_offline_sites(app: &App, before: &[SiteId]) {
    let sites = offline_sites(app);
    if sites != before && app.cluster.has(Feature::Outbox) {
        let command = Command::SetOfflineSites { sites };
        join_all(app.cluster.router.shards().into_iter().map(|shard| propose(&app.cluster, shard, command.clone())))
            .await;
    }
}

pub(super) async fn update_led_shards(app: &App) {
    let led =
        app.cluster.router.led().filter(|shard| shard.serving().is_some() && Feature::Outbox.is_in(shard.version()));
    let known = Some(offline_sites(app));
    let outdated: Vec<_> = led.filter(|shard| shard.peek(|state, _| state.offline_sites()) != known).collect();
    // This node's settings may be older than the shard's list.
    if outdated.is_empty() || !app.cluster.meta_catch_up(META_TIMEOUT).await {
        return;
    }
    let command = Command::SetOfflineSites { sites: offline_sites(app) };
    join_all(outdated.iter().map(|shard| propose(&app.cluster, shard.id, command.clone()))).await;
}
