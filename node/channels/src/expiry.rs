//! Cleans up a channel's status page, which lists errors and messages that were not stored or not delivered. An entry
//! is removed when it is older than the site's retention period, or when its visitor has been erased. This is needed
//! because expiry and restores erase a visitor only in the visitor's own shard.

use super::accounts;
use super::status::{ChannelError, KIND, Statuses};
use actix_web::web::Data;
use cluster::shard::now_ms;
use host::Host;
use node_base::http::problem::Problem;
use node_services::app::App;
use node_services::extensions::NodeHost;
use node_services::resources::write_many;
use proto::ids::SiteId;
use proto::log::command::Target;
use std::collections::BTreeSet;
use std::sync::Weak;
use std::time::Duration;

const INTERVAL_MIN: Duration = Duration::from_secs(1);

/// Checks the sites whose desks this node leads, 24 times a day. `day` is the length of a day.
pub async fn watch(weak: Weak<App>, day: Duration) {
    let day_ms = u64::try_from(day.as_millis()).unwrap_or(u64::MAX);
    loop {
        tokio::time::sleep(INTERVAL_MIN.max(day / 24)).await;
        let Some(app) = weak.upgrade() else { return };
        let app: Data<App> = app.into();
        let router = &app.cluster.router;
        let led: BTreeSet<_> = router.led().filter(|shard| shard.serving().is_some()).map(|shard| shard.id).collect();
        for shard in &led {
            if let Err(problem) = Box::pin(super::email::filtered::expire(&app, *shard, day_ms)).await {
                tracing::warn!(%shard, reason = problem.detail, "failed to expire filtered emails");
            }
        }
        let mut sites: BTreeSet<SiteId> = accounts::keys(&app).into_iter().map(|key| key.site).collect();
        sites.retain(|site| led.contains(&router.shard_of(Target::Desk(*site))));
        for site in sites {
            if let Err(problem) = Box::pin(expire(&app, site, day_ms)).await {
                tracing::warn!(%site, reason = problem.detail, "failed to expire the entries of a site's channels");
            }
        }
    }
}

async fn expire(app: &Data<App>, site: SiteId, day_ms: u64) -> Result<(), Problem> {
    let days = app.cluster.with_meta(|state| state.retention_days(site, now_ms(), day_ms)).unwrap_or(0);
    let before_ms = if days == 0 { 0 } else { now_ms().saturating_sub(day_ms.saturating_mul(u64::from(days))) };
    let statuses = Statuses::read(app, site).await?;
    let mut entries = Vec::new();
    entries.extend(statuses.left_out("").into_iter().map(|(name, one)| (name.to_owned(), one.at_ms, one.session)));
    entries
        .extend(statuses.failures("").into_iter().map(|(name, one)| (name.to_owned(), one.at_ms, Some(one.session))));
    let errors = statuses.list("", "/error", |error: &ChannelError| error.at_ms);
    entries.extend(errors.into_iter().map(|(name, one)| (name.to_owned(), one.at_ms, None)));
    let (host, mut changes) = (NodeHost(app.clone()), Vec::new());
    for (name, at_ms, session) in entries {
        let is_expired = match session {
            _ if at_ms < before_ms => true,
            // A session loses its link to the channel only when the visitor is erased.
            Some(session) => host.find_message(session, "").await.is_ok_and(|state| !state.is_linked),
            None => false,
        };
        if is_expired {
            changes.push((name, None));
        }
    }
    write_many(app, site, KIND, changes).await
}
