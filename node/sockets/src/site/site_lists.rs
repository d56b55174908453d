//! Caches per-site lists that a socket needs without waiting, such as blocked words and labels. They are stored at the
//! site's desk.
//! Invariant: a list stays cached while a socket holds it, and changes take effect within seconds.

use crate::calls::ask::ask_node_within;
use crate::push::Hub;
use crate::reads::lists::{ListDigestRequest, ListKind, RESPONSE_TIMEOUT};
use cluster::node::ClusterNode;
use node_base::supervisor::next_turn;
use parking_lot::RwLock;
use proto::ids::SiteId;
use proto::log::command::Target;
use proto::model::resources::Item;
use proto::peer::{ShardCall, ShardReply};
use std::collections::HashMap;
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

/// How often the lists are refreshed.
const CHECK_INTERVAL: Duration = Duration::from_secs(3);
/// A list that no socket holds is evicted after this many refreshes without use.
const UNUSED_REFRESHES_MAX: u32 = 40;
/// The maximum number of sites in the cache for one kind of list. For other sites, the list is read at each hello.
const SITES_MAX: usize = 10_000;

/// A list that is built from a site's resources of one kind.
pub trait SiteList {
    const KIND: ListKind;

    fn of(items: Vec<Item>) -> Self;
}

struct CacheEntry<T> {
    list: Arc<T>,
    /// The hash of the items from which the list was built.
    digest: u64,
    unused: AtomicU32,
    /// Each [`Hold`] has a clone of this.
    holds: Arc<()>,
}

/// Keeps a list cached.
pub struct Hold(#[allow(dead_code, reason = "its copies are counted")] Arc<()>);

impl<T> CacheEntry<T> {
    /// Call this once per refresh: it also counts the refreshes without use.
    fn is_needed(&self) -> bool {
        Arc::strong_count(&self.holds) > 1 || self.unused.fetch_add(1, Ordering::Relaxed) < UNUSED_REFRESHES_MAX
    }
}

/// The lists of one kind that this node has cached.
pub struct SiteLists<T> {
    sites: RwLock<HashMap<SiteId, CacheEntry<T>>>,
}

impl<T> Default for SiteLists<T> {
    fn default() -> SiteLists<T> {
        SiteLists { sites: RwLock::default() }
    }
}

impl<T: SiteList> SiteLists<T> {
    /// The list of a site, if it is cached.
    pub fn get(&self, site: SiteId) -> Option<Arc<T>> {
        let sites = self.sites.read();
        let known = sites.get(&site)?;
        known.unused.store(0, Ordering::Relaxed);
        Some(known.list.clone())
    }

    /// Returns a site's list, and reads it from the desk if needed. If the desk's shard has no leader, the list is
    /// empty until the next refresh, so that clients can still connect.
    pub async fn ensure(&self, node: &ClusterNode, site: SiteId) -> Arc<T> {
        match self.get(site) {
            Some(known) => known,
            None => self.put(site, fetch(node, site, T::KIND).await.unwrap_or_default()),
        }
    }

    /// Like `ensure`, for a socket that needs the list repeatedly.
    pub async fn hold(&self, node: &ClusterNode, site: SiteId) -> (Arc<T>, Option<Hold>) {
        let list = self.ensure(node, site).await;
        (list, self.sites.read().get(&site).map(|known| Hold(known.holds.clone())))
    }

    /// Builds the list only if its items have changed, because that costs more than reading them.
    fn put(&self, site: SiteId, items: Vec<Item>) -> Arc<T> {
        let digest = chat::list_digest(&items);
        let same = self.sites.read().get(&site).filter(|known| known.digest == digest).map(|known| known.list.clone());
        if let Some(list) = same {
            return list;
        }
        let list = Arc::new(T::of(items));
        let mut sites = self.sites.write();
        let has_room = sites.len() < SITES_MAX;
        match sites.get_mut(&site) {
            Some(known) => (known.list, known.digest) = (list.clone(), digest),
            None if has_room => {
                let (unused, holds) = (AtomicU32::new(0), Arc::default());
                sites.insert(site, CacheEntry { list: list.clone(), digest, unused, holds });
            }
            None => {}
        }
        list
    }

    /// Reads the changed lists among those that are held or were used recently, and evicts the unused ones.
    async fn refresh(&self, node: &ClusterNode) {
        let used: Vec<(SiteId, u64)> = {
            let mut sites = self.sites.write();
            sites.retain(|_, known| known.is_needed());
            sites.iter().map(|(site, known)| (*site, known.digest)).collect()
        };
        for (site, digest) in used {
            if current_digest(node, site, T::KIND).await != Some(digest)
                && let Some(items) = fetch(node, site, T::KIND).await
            {
                self.put(site, items);
            }
        }
    }
}

/// Returns `None` if the desk's leader does not respond, or runs a version that does not know the request.
async fn current_digest(node: &ClusterNode, site: SiteId, list: ListKind) -> Option<u64> {
    let leader = node.leader_of(node.router.shard_of(Target::Desk(site))).filter(|_| !node.is_desk_down(site))?;
    ask_node_within(node, leader, &ListDigestRequest { site, list }, RESPONSE_TIMEOUT).await
}

async fn fetch(node: &ClusterNode, site: SiteId, list: ListKind) -> Option<Vec<Item>> {
    let shard = node.router.shard_of(Target::Desk(site));
    // A call to a shard without a quorum would only time out, and hold up visitors of shards that work.
    if node.is_desk_down(site) {
        return None;
    }
    match node.router.call(shard, ShardCall::Resources { site, kind: list.item_kind() }).await {
        ShardReply::Resources(items) => Some(items),
        _ => None,
    }
}

/// Refreshes the cached lists every few seconds, until the node stops.
pub async fn watch(hub: Weak<Hub>) {
    while let Some(hub) = next_turn(&hub, CHECK_INTERVAL).await {
        let Some(node) = hub.node() else { continue };
        hub.blocklists.refresh(&node).await;
        hub.labels.refresh(&node).await;
        hub.typing_previews.refresh(&node).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::site::blocklist::Blocklist;

    #[test]
    fn a_list_is_rebuilt_only_when_its_items_change() {
        let (lists, site) = (SiteLists::<Blocklist>::default(), SiteId(1));
        let items = |word: &str| vec![Item { name: "spam".into(), text: format!(r#"{{"word":"{word}"}}"#) }];
        let first = lists.put(site, items("casino"));
        assert!(Arc::ptr_eq(&first, &lists.put(site, items("casino"))));
        for (word, is_blocked) in [("poker", false), ("casino", true)] {
            lists.put(site, items(word));
            assert_eq!(lists.get(site).unwrap().has_blocked_word("casino"), is_blocked);
        }
    }

    #[test]
    fn a_list_is_kept_while_a_socket_holds_it() {
        let known = CacheEntry { list: Arc::new(()), digest: 0, unused: AtomicU32::new(0), holds: Arc::default() };
        let reads = |count: u32| (0..count).filter(|_| known.is_needed()).count();
        let hold = Hold(known.holds.clone());
        assert_eq!(reads(1_000), 1_000);
        drop(hold);
        assert_eq!(reads(1_000), UNUSED_REFRESHES_MAX as usize);
    }
}
