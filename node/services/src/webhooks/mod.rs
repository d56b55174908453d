//! Delivers a site's events to webhooks and plug-ins. `chat::delivery::webhook_delivery` decides from the replicated
//! state which event is sent next.
//! Invariant: each webhook has one delivery task per shard, on the shard's leader, and one more for `missed`.

mod delivery;
pub mod delivery_log;
mod details;
mod lag;
mod outgoing;
mod payload;
mod send;
mod signature;
mod subscription;
mod test_delivery;
mod wakeups;

pub(crate) use delivery_log::DeliveryLog;
pub use payload::WebhookPayload;
pub use signature::{SECRET_BYTES, secret_text, sign};
pub use subscription::{MISSED_KIND, OPENED_KIND, Subscription, is_subscribed, missed_cursor, session_kinds};
pub use test_delivery::{WebhookTest, send_test};

use crate::plugins::{Plugin, Plugins};
use cluster::meta::WebhookRow;
use cluster::node::ClusterNode;
use cluster::router::ReplyTo;
use cluster::shard::Shard;
use node_base::leader_tasks::LeaderTasks;
use node_base::supervisor::next_turn;
use node_base::util::circuit_breaker::Breaker;
use node_base::util::egress::{Allowed, Egress, EgressClients, Redirects};
use node_sockets::push::Hub;
use parking_lot::Mutex;
use proto::ids::{Epoch, SessionId, ShardId, WebhookId};
use proto::log::command::Command;
use proto::model::automation::RULES_CURSOR;
use proto::model::reader::Reader;
use proto::model::webhook::{WebhookChange, WebhookRules};
use proto::peer::ShardReply;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};
use tokio::sync::Semaphore;
use wakeups::Wakeups;

/// Time between two checks of the webhooks and of the shards that this node leads.
const CHECK_INTERVAL: Duration = Duration::from_millis(500);
/// The maximum concurrent deliveries from this node to one webhook.
const IN_FLIGHT_MAX: usize = 8;
/// How long to wait for the newest state of the meta group before a webhook counts as removed.
const META_TIMEOUT: Duration = Duration::from_secs(3);

/// A webhook or a plug-in, shared by the delivery tasks of all shards on this node.
struct Target {
    id: WebhookId,
    /// The ID under which the shards store the progress: `id`, or its `missed_cursor`.
    cursor: WebhookId,
    row: WebhookRow,
    subscription: Subscription,
    site: String,
    /// Gives access to the current secrets.
    node: Weak<ClusterNode>,
    /// Set for a plug-in.
    plugins: Option<(Arc<Plugins>, Weak<Hub>)>,
    breaker: Arc<Mutex<Breaker>>,
    in_flight: Semaphore,
    egress: Arc<Egress>,
    log: Arc<DeliveryLog>,
    wakeups: Arc<Wakeups>,
    /// The sessions and seqs of the last confirmed `opened` events, so that a retry of their message does not repeat
    /// them.
    opened: Mutex<VecDeque<(SessionId, u64)>>,
}

impl Target {
    fn reader(&self) -> Reader {
        Reader::webhook(self.row.site, self.id)
    }

    fn is_for_missed(&self) -> bool {
        self.cursor != self.id
    }
}

/// A webhook or a plug-in that has subscribed to events.
#[derive(Clone)]
struct Subscriber {
    id: WebhookId,
    row: WebhookRow,
    site: String,
    is_active: bool,
    plugin: Option<Arc<Plugin>>,
}

/// Returns the subscribers by their cursors.
fn subscribers(node: &ClusterNode, plugins: &Plugins) -> Option<BTreeMap<WebhookId, Subscriber>> {
    let mut all: BTreeMap<_, _> = node.with_meta(|state| {
        let subscriber = |(id, row): (&WebhookId, &WebhookRow)| {
            let site = state.sites.get(&row.site)?.name.clone();
            let is_active = row.rules.on && state.webhook_secrets.contains_key(id);
            Some((*id, Subscriber { id: *id, row: row.clone(), site, is_active, plugin: None }))
        };
        state.webhooks.iter().filter_map(subscriber).collect()
    })?;
    let for_missed = all.values().filter(|known| Subscription::of(&known.row.rules).names(MISSED_KIND));
    let for_missed: Vec<_> = for_missed.map(|known| (missed_cursor(known.id), known.clone())).collect();
    all.extend(for_missed);
    for plugin in plugins.refresh(node).into_iter().filter(|plugin| !plugin.settings.events.is_empty()) {
        let plugins::Settings { on, give_up_s, ref events, .. } = plugin.settings;
        let rules = WebhookRules { url: String::new(), kinds: events.clone(), give_up_s, on };
        let row = WebhookRow { site: plugin.key.site, name: plugin.key.name.clone(), rules };
        let id = plugin.row.id;
        all.insert(id, Subscriber { id, row, site: plugin.site_name.clone(), is_active: on, plugin: Some(plugin) });
    }
    Some(all)
}

/// Starts and ends the delivery tasks of all webhooks, until the node stops.
pub async fn watch(hub: Weak<Hub>, allowed: Arc<Allowed>, plugins: Arc<Plugins>, deliveries: Arc<DeliveryLog>) {
    let mut targets: BTreeMap<WebhookId, (Arc<Target>, LeaderTasks)> = BTreeMap::new();
    // A delivery carries a signature, but not the secret.
    let mut senders = EgressClients::new(Redirects::AnyOrigin);
    let mut cleaned_up = None;
    let mut lag_checked = Instant::now();
    let wakeups = Arc::new(Wakeups::default());
    let mut feed_readers = None;
    // The meta index and the epochs of the last check that left nothing to do. The tasks depend only on those.
    let mut settled = None;
    while let Some(hub) = next_turn(&hub, CHECK_INTERVAL).await {
        let Some(node) = hub.node() else { continue };
        if lag_checked.elapsed() >= lag::CHECK_INTERVAL && !node_base::isolation::is_active() {
            lag::check(&node, targets.values().map(|(target, _)| &**target));
            lag_checked = Instant::now();
        }
        let inputs = (node.meta_index(), epochs(&node));
        if settled.as_ref() == Some(&inputs) {
            continue;
        }
        settled = None;
        let Some(known) = subscribers(&node, &plugins) else { continue };
        deliveries.keep(|id| known.contains_key(id));
        // Reading the shards' webhook state is expensive, so it is done only after a change.
        let now: CleanupKey = (known.keys().copied().collect(), inputs.1.clone());
        if cleaned_up.as_ref() != Some(&now) {
            cleaned_up = clean_up_deleted(&node, &plugins, &now.0).await.then_some(now);
        }
        targets.retain(|id, (target, _)| known.get(id).is_some_and(|known| known.row == target.row && known.is_active));
        let active_count = known.values().filter(|known| known.is_active).count();
        for (cursor, Subscriber { id, row, site, is_active, plugin }) in known {
            if is_active && !targets.contains_key(&cursor) {
                let new_breaker = || Arc::new(Mutex::new(Breaker::default().named("webhooks")));
                let breaker = plugin.as_ref().map_or_else(new_breaker, |plugin| plugin.health.events.clone());
                let Some(egress) = senders.of_site(&site, &allowed) else { continue };
                let target = Target {
                    id,
                    cursor,
                    subscription: Subscription::of(&row.rules),
                    row,
                    site,
                    node: Arc::downgrade(&node),
                    plugins: plugin.map(|_| (plugins.clone(), Arc::downgrade(&hub))),
                    breaker,
                    in_flight: Semaphore::new(IN_FLIGHT_MAX),
                    egress,
                    log: deliveries.clone(),
                    wakeups: wakeups.clone(),
                    opened: Mutex::default(),
                };
                targets.insert(cursor, (Arc::new(target), LeaderTasks::new("webhook-delivery")));
            }
        }
        if node_base::isolation::is_active() {
            continue;
        }
        if targets.is_empty() {
            feed_readers = None;
        } else {
            feed_readers.get_or_insert_with(|| LeaderTasks::new("webhook-feed")).update(&hub, &wakeups, wakeups::run);
        }
        for (target, tasks) in targets.values_mut() {
            tasks.update(&hub, target, |target, shard, epoch| delivery::run(shard, epoch, target));
        }
        let is_complete = cleaned_up.is_some() && targets.len() == active_count && inputs.1 == epochs(&node);
        settled = is_complete.then_some(inputs);
    }
}

fn epochs(node: &ClusterNode) -> Epochs {
    node.router.led().map(|shard| (shard.id, shard.serving())).collect()
}

/// Returns how far a shard has delivered its events to a webhook. The result reflects every change that was
/// acknowledged before the call.
pub async fn state(shard: &Arc<Shard>, webhook: WebhookId) -> ShardReply {
    let reply = |(state, head)| ShardReply::Webhook { state, head };
    shard.read_or_halt(|state, rows| state.webhook(rows, webhook), reply).await
}

/// The shards that this node leads, each with the epoch in which it serves.
type Epochs = BTreeMap<ShardId, Option<Epoch>>;
type CleanupKey = (BTreeSet<WebhookId>, Epochs);

/// Removes the state of deleted webhooks from the shards. Returns true if there was nothing to remove.
async fn clean_up_deleted(node: &ClusterNode, plugins: &Plugins, known: &BTreeSet<WebhookId>) -> bool {
    let (mut removed, mut is_clear) = (Vec::new(), true);
    for shard in node.router.led() {
        match shard.peek(|state, rows| state.webhooks(rows)) {
            Ok(stored) => {
                let unknown = stored.into_iter().filter(|id| !known.contains(id) && *id != RULES_CURSOR);
                removed.extend(unknown.map(|id| (shard.clone(), id)));
            }
            Err(_) => is_clear = false,
        }
    }
    // A webhook that is not known here may be new.
    if removed.is_empty() || !node.meta_catch_up(META_TIMEOUT).await {
        return is_clear && removed.is_empty();
    }
    let Some(known) = subscribers(node, plugins) else { return false };
    for (shard, webhook) in removed {
        if !known.contains_key(&webhook) {
            shard.propose(&Command::Webhook { webhook, change: WebhookChange::End }, ReplyTo::Nobody);
        }
    }
    // The next check shows whether the shards have removed it.
    false
}
