//! Finds sites and agents by name. The index is held in memory only, and is rebuilt when the rows are loaded.
//! Invariant: every site and agent is in the index. Rows are never deleted, and only a site's erasure changes names.

use super::rows::{AgentRow, SiteRow};
use super::state::MetaState;
use super::stored::agent_key;
use proto::ids::{AgentId, SiteId};
use std::collections::{BTreeMap, BTreeSet};

/// IDs by lowercase name.
#[derive(Debug, Default, Clone)]
pub(super) struct NameIndex {
    sites: BTreeSet<(String, SiteId)>,
    agents: BTreeMap<SiteId, BTreeSet<(String, AgentId)>>,
}

impl MetaState {
    /// Finds a site by a name that a user entered. Letter case is ignored, unless two sites differ only in case.
    pub fn site_by_name(&self, name: &str) -> Option<(SiteId, &SiteRow)> {
        self.exact_site(name).or_else(|| self.sites_named(name).next())
    }

    /// Finds a site by its exact name. Commands in the log use this, because their outcome must not change.
    pub(super) fn exact_site(&self, name: &str) -> Option<(SiteId, &SiteRow)> {
        self.sites_named(name).find(|(_, row)| row.name == name)
    }

    /// Finds an agent of a site by name. Letter case is ignored, unless two old accounts differ only in case.
    pub fn agent_by_name(&self, site: SiteId, name: &str) -> Option<(AgentId, &AgentRow)> {
        let current = || self.agents_named(site, name).filter(|(agent, _)| !self.is_removed(*agent));
        current().find(|(_, row)| row.name == name).or_else(|| current().next())
    }

    /// The agents of a site, including removed ones.
    pub fn agents_of(&self, site: SiteId) -> impl ExactSizeIterator<Item = AgentId> {
        self.names.agents.get(&site).map(BTreeSet::iter).unwrap_or_default().map(|(_, agent)| *agent)
    }

    /// The agents of a site with this name in any letter case, oldest first. Includes removed ones.
    pub(super) fn agents_named(
        &self,
        site: SiteId,
        name: &str,
    ) -> impl Iterator<Item = (AgentId, &AgentRow)> + use<'_> {
        let range = (name.to_lowercase(), AgentId(0))..=(name.to_lowercase(), AgentId(u64::MAX));
        let found = self.names.agents.get(&site).map(|agents| agents.range(range)).unwrap_or_default();
        found.map(|(_, agent)| (*agent, &self.agents[agent]))
    }

    fn sites_named(&self, name: &str) -> impl Iterator<Item = (SiteId, &SiteRow)> + use<'_> {
        let range = (name.to_lowercase(), SiteId(0))..=(name.to_lowercase(), SiteId(u32::MAX));
        self.names.sites.range(range).map(|(_, site)| (*site, &self.sites[site]))
    }

    pub(super) fn insert_site(&mut self, site: SiteId, row: SiteRow) {
        self.names.sites.insert((row.name.to_lowercase(), site));
        self.sites.insert(site, row);
    }

    /// Returns the row that was replaced.
    pub(super) fn insert_agent(&mut self, agent: AgentId, row: AgentRow) -> Option<AgentRow> {
        self.names.agents.entry(row.site).or_default().insert((row.name.to_lowercase(), agent));
        self.agents.insert(agent, row)
    }

    /// Replaces an agent's name with their ID.
    pub(super) fn erase_agent_name(&mut self, agent: AgentId) {
        let Some(row) = self.agents.get_mut(&agent) else { return };
        let index = self.names.agents.entry(row.site).or_default();
        index.remove(&(row.name.to_lowercase(), agent));
        row.name = agent.to_string();
        index.insert((row.name.to_lowercase(), agent));
        self.dirty.insert(agent_key(agent));
    }
}
