//! Shows proactive messages (triggers) to visitors: sends each page its pending triggers, and sends the message when
//! one fires.
//! The rules are stored at the site's desk. The visitor's session decides how often a trigger may be shown (ADR 0026).
//! Invariant: a page receives only the triggers whose server-side conditions match. All conditions are
//! checked again before the message is sent.

mod earlier;
mod rule;
mod speak;

pub use earlier::replacement;
pub use rule::{Availability, Page, Rule, VisitorData};
pub use speak::{NotFired, PageTriggers, evaluate_triggers, speak};

use crate::calls::ask::ask_leader;
use crate::push::Hub;
use crate::site::desk::{DeskRequest, DeskView, State};
use cluster::node::ClusterNode;
use node_base::supervisor::next_turn;
use parking_lot::RwLock;
use proto::ids::SiteId;
use proto::log::command::Target;
use proto::model::resources::{Item, ItemKind};
use proto::peer::{ShardCall, ShardReply};
use std::cmp::Reverse;
use std::collections::HashMap;
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

/// How often the triggers are refreshed, which is also the longest delay until a change takes effect.
const CHECK_INTERVAL: Duration = Duration::from_secs(3);
/// A site's triggers are evicted after this many refreshes without a visitor.
const UNUSED_REFRESHES_MAX: u32 = 40;
/// The maximum number of sites whose triggers a node caches. For other sites, they are read at each visit.
const SITES_MAX: usize = 10_000;

/// The triggers of a site, and which of its agents are online.
#[derive(Debug, Default)]
pub struct SiteTriggers {
    /// The enabled triggers, highest priority first.
    pub rules: Vec<(String, Rule)>,
    pub staff: Availability,
}

struct CacheEntry {
    site_triggers: Arc<SiteTriggers>,
    unused: AtomicU32,
}

/// The triggers of the sites whose visitors are connected to this node.
#[derive(Default)]
pub struct Triggers {
    sites: RwLock<HashMap<SiteId, CacheEntry>>,
}

impl Triggers {
    fn get(&self, site: SiteId) -> Option<Arc<SiteTriggers>> {
        let sites = self.sites.read();
        let entry = sites.get(&site)?;
        entry.unused.store(0, Ordering::Relaxed);
        Some(entry.site_triggers.clone())
    }

    /// The triggers of a site, read from its desk if necessary. Empty when the desk cannot be read.
    async fn ensure(&self, node: &Arc<ClusterNode>, site: SiteId) -> Arc<SiteTriggers> {
        if let Some(entry) = self.get(site) {
            return entry;
        }
        let Some(site_triggers) = fetch(node, site).await else { return Arc::default() };
        self.put(site, site_triggers)
    }

    fn put(&self, site: SiteId, site_triggers: SiteTriggers) -> Arc<SiteTriggers> {
        let site_triggers = Arc::new(site_triggers);
        let mut sites = self.sites.write();
        let has_room = sites.len() < SITES_MAX;
        match sites.get_mut(&site) {
            Some(entry) => entry.site_triggers = site_triggers.clone(),
            None if has_room => {
                drop(sites.insert(site, CacheEntry { site_triggers: site_triggers.clone(), unused: AtomicU32::new(0) }))
            }
            None => {}
        }
        site_triggers
    }

    /// Returns the sites whose triggers were used recently, and evicts the others.
    fn used(&self) -> Vec<SiteId> {
        let mut sites = self.sites.write();
        sites.retain(|_, entry| entry.unused.fetch_add(1, Ordering::Relaxed) < UNUSED_REFRESHES_MAX);
        sites.keys().copied().collect()
    }
}

async fn fetch(node: &Arc<ClusterNode>, site: SiteId) -> Option<SiteTriggers> {
    let (shard, kind) = (node.router.shard_of(Target::Desk(site)), ItemKind::Trigger);
    let ShardReply::Resources(items) = node.router.call(shard, ShardCall::Resources { site, kind }).await else {
        return None;
    };
    // Triggers that this build cannot parse are left out.
    let read = |Item { name, text }: Item| serde_json::from_str(&text).ok().map(|rule: Rule| (name, rule));
    let mut rules: Vec<(String, Rule)> = items.into_iter().filter_map(read).filter(|(_, rule)| rule.enabled).collect();
    rules.sort_by(|(name_a, a), (name_b, b)| (Reverse(a.priority), name_a).cmp(&(Reverse(b.priority), name_b)));
    let needs_staff = rules.iter().any(|(_, rule)| rule.needs_availability());
    let staff = if needs_staff { load_availability(node, site).await? } else { Availability::default() };
    Some(SiteTriggers { rules, staff })
}

async fn load_availability(node: &Arc<ClusterNode>, site: SiteId) -> Option<Availability> {
    let desk: DeskView =
        ask_leader(node, node.router.shard_of(Target::Desk(site)), &DeskRequest { site, only_seat: None }).await?;
    let online_seats = || desk.seats.iter().filter(|seat| matches!(seat.state, State::Online));
    Some(Availability {
        is_open: desk.closed_until_ms.is_none(),
        has_online_agent: online_seats().next().is_some(),
        teams: online_seats().flat_map(|seat| seat.rules.teams.iter().copied()).collect(),
    })
}

/// Refreshes the triggers of recently used sites, until the node stops.
pub async fn watch(hub: Weak<Hub>) {
    while let Some(hub) = next_turn(&hub, CHECK_INTERVAL).await {
        let Some(node) = hub.node() else { continue };
        for site in hub.triggers.used() {
            if let Some(site_triggers) = fetch(&node, site).await {
                hub.triggers.put(site, site_triggers);
            }
        }
    }
}
