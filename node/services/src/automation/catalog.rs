//! Keeps the rules of all sites on this node. It sends one request per leader, and reads only the rules that changed.
//! Invariant: the catalog is empty until every shard has reported, so an unknown rule is never taken for a missing one.

use super::rule::prepare;
use super::settings::StoredAutomation;
use crate::resources;
use chat::automation::Rule;
use cluster::node::ClusterNode;
use node_base::http::problem::Problem;
use node_base::peer_request::PeerRequest;
use node_sockets::calls::ask::ask_node_within;
use parking_lot::Mutex;
use proto::ids::{NodeId, ShardId, SiteId};
use proto::log::command::Target;
use proto::model::resources::{Item, ItemKind};
use proto::peer::{ShardCall, ShardReply};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

const RESPONSE_TIMEOUT: Duration = Duration::from_secs(2);

/// The sites that have rules.
pub(super) type Sites = BTreeMap<SiteId, Arc<SiteRules>>;

pub(super) struct SiteRules {
    /// The hash of the stored rules.
    pub digest: u64,
    /// The enabled rules that are triggered by an event, in the order in which they run.
    pub on_events: Vec<Rule>,
    /// The enabled rules that are triggered by elapsed time, in the order in which they run.
    pub on_time: Vec<Rule>,
}

impl SiteRules {
    fn of(items: Vec<Item>) -> SiteRules {
        let digest = chat::list_digest(&items);
        let stored = resources::parse::<StoredAutomation>(items).into_iter().filter(|(_, stored)| stored.settings.on);
        let mut rules: Vec<Rule> = stored.filter_map(|(name, stored)| prepare(name, stored)).collect();
        // The items are sorted by name, and this sort is stable.
        rules.sort_by_key(|rule| rule.order);
        let (on_time, on_events): (Vec<Rule>, Vec<Rule>) = rules.into_iter().partition(|rule| rule.trigger.is_timed());
        SiteRules { digest, on_events, on_time }
    }
}

#[derive(Default)]
pub(super) struct Catalog {
    /// By the shard of each site's desk.
    shards: Mutex<BTreeMap<ShardId, Sites>>,
    all: Mutex<Option<Arc<Sites>>>,
}

impl Catalog {
    /// Returns `None` until the rules of all sites are known.
    pub fn sites(&self) -> Option<Arc<Sites>> {
        self.all.lock().clone()
    }

    /// A shard without a leader keeps the rules that it last reported.
    pub async fn refresh(&self, node: &ClusterNode) {
        let shards = node.router.shards();
        let leaders: BTreeSet<NodeId> = shards.iter().filter_map(|shard| node.leader_of(*shard)).collect();
        for leader in leaders {
            let reported = ask_node_within(node, leader, &RuleDigestsRequest, RESPONSE_TIMEOUT).await;
            for (shard, digests) in reported.unwrap_or_default() {
                let before = self.shards.lock().get(&shard).cloned().unwrap_or_default();
                if let Some(sites) = read_changed(node, shard, digests, &before).await {
                    self.shards.lock().insert(shard, sites);
                }
            }
        }
        let known = self.shards.lock().clone();
        if shards.iter().all(|shard| known.contains_key(shard)) {
            *self.all.lock() = Some(Arc::new(known.into_values().flatten().collect()));
        }
    }
}

async fn read_changed(
    node: &ClusterNode,
    shard: ShardId,
    digests: Vec<(SiteId, u64)>,
    before: &Sites,
) -> Option<Sites> {
    let mut sites = Sites::new();
    for (site, digest) in digests {
        let rules = match before.get(&site).filter(|known| known.digest == digest).cloned() {
            Some(known) => known,
            None => match node.router.call(shard, ShardCall::Resources { site, kind: ItemKind::Rule }).await {
                ShardReply::Resources(items) => Arc::new(SiteRules::of(items)),
                _ => return None,
            },
        };
        sites.insert(site, rules);
    }
    Some(sites)
}

/// The shards that a node leads, each with the sites that have rules there, and the hash of those rules.
type Digests = Vec<(ShardId, Vec<(SiteId, u64)>)>;

#[derive(Debug, Serialize, Deserialize)]
pub struct RuleDigestsRequest;

impl PeerRequest for RuleDigestsRequest {
    const NAME: &str = "rule_digests";
    type Response = Digests;
}

/// # Errors
/// The node is starting, or rows cannot be read.
pub fn local_digests(node: &ClusterNode) -> Result<Digests, Problem> {
    let unavailable = || Problem::unavailable("the automation rules cannot be read: try again");
    let sites: Vec<SiteId> = node.with_meta(|state| state.sites.keys().copied().collect()).ok_or_else(unavailable)?;
    let (without_rules, mut all) = (chat::list_digest(&[]), Digests::new());
    for shard in node.router.led().filter(|shard| shard.serving().is_some()) {
        let mut digests = Vec::new();
        for site in sites.iter().copied().filter(|site| node.router.shard_of(Target::Desk(*site)) == shard.id) {
            let digest = shard.peek(|state, rows| state.list_digest(rows, site, ItemKind::Rule));
            digests.push((site, digest.map_err(|_| unavailable())?));
        }
        digests.retain(|(_, digest)| *digest != without_rules);
        all.push((shard.id, digests));
    }
    Ok(all)
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn enabled_rules_are_sorted_by_order_and_then_by_name() {
        let item = |name: &str, trigger: &str, order: u32, on: bool, include_existing: bool| {
            let settings = json!({ "trigger": trigger, "order": order, "on": on, "include_existing": include_existing,
                "actions": [{ "label": "a" }] });
            Item { name: name.to_owned(), text: json!({ "settings": settings, "since_ms": 7 }).to_string() }
        };
        let rules = SiteRules::of(vec![
            item("a", "rated", 2, true, false),
            item("b", "rated", 1, true, false),
            item("c", "rated", 1, true, false),
            item("d", "rated", 0, false, false),
            item("e", "sla_breached", 0, true, false),
            item("f", "sla_breached", 0, true, true),
        ]);
        assert_eq!(rules.on_events.iter().map(|rule| rule.name.as_str()).collect::<Vec<_>>(), ["b", "c", "a"]);
        // Only a rule that includes existing conversations accepts anchors from before it was saved.
        assert_eq!(rules.on_time.iter().map(|rule| rule.since_ms).collect::<Vec<_>>(), [7, 0]);
    }
}
