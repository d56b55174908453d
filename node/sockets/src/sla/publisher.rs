//! Copies the SLA schedules of a shard's desks to all shards, whenever the settings, the business hours or the date
//! change.
//! Invariant: a new leader sends every schedule again, so all shards end up with the same one.

use super::CHECK_INTERVAL;
use super::settings::{RESOURCE_NAME, SlaSettings};
use chat::ApplyError;
use cluster::router::Router;
use cluster::shard::{Shard, now_ms};
use futures_util::future::join_all;
use node_base::node_handle::NodeHandle;
use proto::ids::SiteId;
use proto::log::command::{Command, Target};
use proto::model::resources::ItemKind;
use proto::model::sla::SiteSla;
use proto::peer::{ShardCall, ShardReply};
use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::time::Duration;
use tokio::time::Instant;

/// An unchanged schedule is sent again after this time, in case a delayed command from an earlier leader has replaced
/// it.
const RESEND_AFTER: Duration = Duration::from_secs(600);

/// Sets a site's schedule in every shard. Returns false if a shard did not confirm it.
pub async fn publish(router: &Arc<Router>, site: SiteId, schedule: Option<SiteSla>) -> bool {
    let command = match schedule {
        Some(sla) if !sla.channels.is_empty() => Command::SetSiteSla { site, sla: Box::new(sla) },
        sla => Command::SetSla { site, schedule: sla.map(|sla| Box::new(sla.schedule)) },
    };
    let calls = router.shards().into_iter().map(|shard| router.call(shard, ShardCall::Propose(command.clone())));
    join_all(calls).await.iter().all(|reply| matches!(reply, ShardReply::Done))
}

pub(super) async fn run(handle: Weak<NodeHandle>, shard: Arc<Shard>) {
    let mut sent: BTreeMap<SiteId, (Option<SiteSla>, Instant)> = BTreeMap::new();
    loop {
        let Some(node) = handle.upgrade().and_then(|handle| handle.node()) else { return };
        let (router, sites) = (node.router.clone(), node.with_meta(|state| state.sites.keys().copied().collect()));
        drop(node);
        let sites: Vec<SiteId> = sites.unwrap_or_default();
        for site in sites.into_iter().filter(|site| router.shard_of(Target::Desk(*site)) == shard.id) {
            let Ok(found) = shard.peek(|state, rows| current_schedule(state, rows, site)) else { continue };
            // A site that never had settings needs no command. One whose settings were erased does.
            let Some(schedule) = found.or_else(|| sent.contains_key(&site).then_some(None)) else { continue };
            let is_sent = sent.get(&site).is_some_and(|(known, at)| *known == schedule && at.elapsed() < RESEND_AFTER);
            if !is_sent && publish(&router, site, schedule.clone()).await {
                sent.insert(site, (schedule, Instant::now()));
            }
        }
        drop(router);
        tokio::time::sleep(CHECK_INTERVAL).await;
    }
}

/// `None` if the site has no settings, `Some(None)` if they have no target.
fn current_schedule(
    state: &chat::Shard,
    rows: &dyn chat::Rows,
    site: SiteId,
) -> Result<Option<Option<SiteSla>>, ApplyError> {
    let item = state.item_of(rows, site, ItemKind::Sla, RESOURCE_NAME)?;
    let Some(settings) = item.and_then(|item| serde_json::from_str::<SlaSettings>(&item.text).ok()) else {
        return Ok(None);
    };
    let hours = state.hours(rows, site)?.map(|(hours, _)| hours);
    Ok(Some(settings.schedule(hours.as_ref(), now_ms())))
}
