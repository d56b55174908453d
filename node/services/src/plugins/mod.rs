//! Runs the plug-ins of all sites on this node. The crate `plugins` has the sandbox.
//! Invariant: the meta group is authoritative. Each lookup checks the cached plug-in against it, so a run that starts after an upload uses
//! the new module.

mod activity;
mod events;
mod filter;
mod plugin;

pub use activity::{Activity, PluginError, one_line};
pub use events::act_of;
pub use filter::{FilterRequest, Filters};
pub use plugin::Plugin;

use crate::extensions::Outbound;
use cluster::meta::MetaState;
use cluster::node::ClusterNode;
use node_base::util::egress::Allowed;
use parking_lot::Mutex;
use proto::ids::{SiteId, WebhookId};
use proto::model::connector::{ConnectorKey, ConnectorKind};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The plug-ins that this node has loaded.
pub struct Plugins {
    outbound: Arc<Outbound>,
    loaded: Mutex<BTreeMap<WebhookId, Arc<Plugin>>>,
}

impl Plugins {
    pub fn new(allowed: Arc<Allowed>) -> Arc<Plugins> {
        Arc::new(Plugins { outbound: Arc::new(Outbound::for_plugins(allowed)), loaded: Mutex::default() })
    }

    /// A site's plug-ins, sorted by name.
    pub fn of_site(&self, node: &ClusterNode, site: SiteId) -> Vec<Arc<Plugin>> {
        let read = |state: &MetaState| {
            state.connectors_of(site, ConnectorKind::Plugin).filter_map(|(key, _)| self.load(state, key)).collect()
        };
        node.with_meta(read).unwrap_or_default()
    }

    pub fn named(&self, node: &ClusterNode, site: SiteId, name: &str) -> Option<Arc<Plugin>> {
        self.of_site(node, site).into_iter().find(|plugin| chat::text::is_same(&plugin.key.name, name))
    }

    /// The plug-ins of all sites. Removed ones are unloaded, and the errors of erased sessions are deleted.
    pub fn refresh(&self, node: &ClusterNode) -> Vec<Arc<Plugin>> {
        let read = |state: &MetaState| {
            self.loaded.lock().retain(|id, plugin| state.plugins.get(&plugin.key).is_some_and(|row| row.id == *id));
            let all: Vec<Arc<Plugin>> = state.plugins.keys().filter_map(|key| self.load(state, key)).collect();
            for plugin in &all {
                plugin.health.forget_erased(|session| state.erasures.get(&session).map(|row| row.at_ms));
            }
            all
        };
        node.with_meta(read).unwrap_or_default()
    }

    /// What a plug-in has done on this node. It first catches up with the meta group, so the node then has every
    /// acknowledged change.
    pub async fn activity(&self, node: &ClusterNode, site: SiteId, name: &str) -> Activity {
        node.meta_catch_up(std::time::Duration::from_secs(2)).await;
        self.refresh(node);
        self.named(node, site, name).map(|plugin| plugin.health.activity()).unwrap_or_default()
    }

    fn load(&self, state: &MetaState, key: &ConnectorKey) -> Option<Arc<Plugin>> {
        let (row, mut loaded) = (state.plugins.get(key)?, self.loaded.lock());
        let old = loaded.get(&row.id);
        if let Some(plugin) = old.filter(|plugin| plugin.is_current(state)) {
            return Some(plugin.clone());
        }
        let code = loaded.values().find(|other| other.row.module == row.module).map(|other| other.code.clone());
        let mut plugin = Plugin::new(state, key, code, self.outbound.clone())?;
        if let Some(old) = old {
            // The change may have fixed the failures, so the plug-in is no longer paused.
            old.health.close_breakers();
            plugin.health = old.health.clone();
        }
        if let Some(sibling) = loaded.values().find(|other| other.key.site == key.site) {
            plugin.thread_permits = sibling.thread_permits.clone();
        }
        Some(loaded.entry(row.id).insert_entry(Arc::new(plugin)).get().clone())
    }
}
