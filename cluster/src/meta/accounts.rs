//! Changes agents' accounts: passwords, roles, suspension, and links to set a password. Pure and deterministic.
//! Invariant: nobody can change an agent with a higher role. Roles are checked when the command is applied.

use super::earlier::OldFeature;
use super::kinds::Kind;
use super::rows::{AccountRow, AgentRow};
use super::state::{MetaState, is_valid_name, refused};
use super::stored::agent_key;
use proto::ids::{AgentId, SiteId};
use proto::log::command::{AccountChange, AgentRole, ChangedBy, TokenHash};
use proto::peer::MetaReply;
use proto::version::Feature;
use std::collections::{BTreeMap, BTreeSet};

/// Maximum number of agents in a cluster. Before version 4, removed agents count too.
const AGENTS_MAX: usize = 100_000;
/// Maximum number of stored agents in a cluster, including removed ones, whose names conversations still show.
const AGENT_ROWS_MAX: usize = 500_000;
/// Maximum number of agents in a site. Operators can add more.
const SITE_AGENTS_MAX: usize = 10_000;
/// Maximum number of stored agents in a site, including removed ones. Operators can add more.
const SITE_AGENT_ROWS_MAX: usize = 20_000;

const HIGHER_ROLE_TEXT: &str = "that agent has a higher role than yours";
const LOWER_ROLE_ONLY_TEXT: &str = "you can set a password or create a link only for someone with a lower role";
const NO_AGENT: &str = "no such agent";

impl MetaState {
    /// Finds an agent, unless they are suspended or removed, or their site is closed.
    pub fn active_agent(&self, agent: AgentId) -> Option<&AgentRow> {
        let is_disabled = self.accounts.get(&agent).is_some_and(|account| account.suspended || account.removed);
        self.agents.get(&agent).filter(|row| !is_disabled && !self.is_closed(row.site))
    }

    /// Finds an agent if logins with this `AccountRow::generation` are still valid. For example, a new password ends
    /// all earlier logins.
    pub fn logged_in(&self, agent: AgentId, generation: u32) -> Option<&AgentRow> {
        self.active_agent(agent).filter(|_| self.generation(agent) == generation)
    }

    /// The generation that new logins of an agent get.
    pub fn generation(&self, agent: AgentId) -> u32 {
        self.accounts.get(&agent).map_or(0, |account| account.generation)
    }

    /// Whether the agent can be given conversations.
    pub fn is_assignable(&self, agent: AgentId) -> bool {
        self.active_agent(agent).is_some_and(|row| row.role > AgentRole::Viewer)
    }

    /// The highest role that the caller may change or assign, or `None` if the caller has lost access.
    fn rank(&self, by: ChangedBy) -> Option<AgentRole> {
        match by {
            ChangedBy::Operator => Some(AgentRole::Owner),
            ChangedBy::Key => Some(AgentRole::Supervisor),
            ChangedBy::Agent(agent) => self.active_agent(agent).map(|row| row.role),
        }
    }

    /// Adds an agent. It never changes an existing one.
    pub(super) fn new_agent(
        &mut self,
        site: SiteId,
        name: String,
        password: String,
        role: AgentRole,
        by: ChangedBy,
    ) -> MetaReply {
        if !self.sites.contains_key(&site) {
            return refused("no such site");
        }
        if self.rank(by).is_none_or(|rank| role > rank) {
            return refused(HIGHER_ROLE_TEXT);
        }
        if let Some((agent, row)) = self.agent_by_name(site, &name) {
            // The command is repeated because its first answer was lost.
            let is_retry = row.password == password && row.role == role && !password.is_empty();
            return if is_retry {
                MetaReply::Agent { agent }
            } else {
                refused("an agent with this name already exists in this site")
            };
        }
        let is_limited = by != ChangedBy::Operator && OldFeature::StrictAccounts.is_in(self.version());
        let has_room = if is_limited { self.check_site_limit(site) } else { Ok(()) };
        if let Err(reason) = self.check_new_agent(&name).and(has_room) {
            return refused(reason);
        }
        let Some(cluster) = &mut self.cluster else { return refused("the cluster is not set up yet") };
        let agent = AgentId(cluster.next_agent);
        cluster.next_agent += 1;
        self.insert_agent(agent, AgentRow { site, name, password, role });
        self.changed(Kind::Cluster, &[]);
        self.dirty.insert(agent_key(agent));
        MetaReply::Agent { agent }
    }

    /// Checks the name of a new agent, and that the cluster has room for one.
    pub(super) fn check_new_agent(&self, name: &str) -> Result<(), &'static str> {
        if !is_valid_name(name) {
            return Err("the agent name must be 1 to 64 letters, digits or -_.@");
        }
        let rows_max = if OldFeature::StrictAccounts.is_in(self.version()) { AGENT_ROWS_MAX } else { AGENTS_MAX };
        match self.is_full(self.agents.keys().copied(), AGENTS_MAX, rows_max) {
            true => Err("the cluster has reached its limit of agents"),
            false => Ok(()),
        }
    }

    /// Checks that a site's admins and API keys can add another agent.
    /// # Errors
    /// The reason for the refusal.
    pub fn check_site_limit(&self, site: SiteId) -> Result<(), &'static str> {
        match self.is_full(self.agents_of(site), SITE_AGENTS_MAX, SITE_AGENT_ROWS_MAX) {
            true => Err(
                "the site has reached its limit of 10000 agents, or 20000 including removed ones: contact the operator",
            ),
            false => Ok(()),
        }
    }

    fn is_full(&self, agents: impl ExactSizeIterator<Item = AgentId>, current_max: usize, rows_max: usize) -> bool {
        let rows = agents.len();
        rows >= rows_max
            || rows >= current_max && agents.filter(|agent| !self.is_removed(*agent)).count() >= current_max
    }

    /// Whether someone with this role may decide how the agent signs in. That requires a higher role, or the same role
    /// while the agent is only invited, because nobody uses the account yet.
    pub fn can_manage_sign_in(&self, role: AgentRole, agent: AgentId) -> bool {
        let is_unused = || Feature::PeerInvitations.is_in(self.version()) && self.is_invited(agent);
        self.agents.get(&agent).is_some_and(|row| row.role < role || row.role == role && is_unused())
    }

    /// Whether this change demotes another agent with the same role as `by`. That is refused, because `by` could then
    /// create a password link for them.
    pub fn demotes_peer(&self, agent: AgentId, by: ChangedBy, change: &AccountChange) -> bool {
        let (ChangedBy::Agent(caller), AccountChange::Role(role)) = (by, change) else { return false };
        let current = self.agents.get(&agent).map(|row| row.role);
        let is_peer = current == self.rank(by) && current.is_some_and(|rank| !self.can_manage_sign_in(rank, agent));
        caller != agent && is_peer && Some(*role) < current
    }

    pub(super) fn change_account(&mut self, agent: AgentId, by: ChangedBy, change: AccountChange) -> MetaReply {
        let Some(row) = self.agents.get(&agent).filter(|_| !self.is_removed(agent)) else { return refused(NO_AGENT) };
        let is_own = by == ChangedBy::Agent(agent);
        let Some(rank) = self.rank(by) else { return refused("you no longer have access") };
        // A caller who sets a password, or creates a link for one, could log in as that agent.
        let outranks = self.can_manage_sign_in(rank, agent) || by == ChangedBy::Operator;
        let is_allowed = match &change {
            AccountChange::Password(_) | AccountChange::Link { .. } => is_own || outranks && by != ChangedBy::Key,
            AccountChange::Role(role) => row.role <= rank && *role <= rank && by != ChangedBy::Key,
            AccountChange::Suspended(_) | AccountChange::Removed => !is_own && row.role <= rank,
            AccountChange::EndLogins => is_own || row.role <= rank,
        };
        if !is_allowed {
            return refused(match change {
                _ if is_own => "you cannot make this change to your own account",
                AccountChange::Password(_) | AccountChange::Link { .. } => LOWER_ROLE_ONLY_TEXT,
                _ => HIGHER_ROLE_TEXT,
            });
        }
        if OldFeature::StrictAccounts.is_in(self.version()) && self.demotes_peer(agent, by, &change) {
            return refused("you can demote only agents whose role is lower than yours");
        }
        self.apply_change(agent, change);
        MetaReply::Agent { agent }
    }

    fn apply_change(&mut self, agent: AgentId, change: AccountChange) {
        let (Some(row), account) = (self.agents.get_mut(&agent), self.accounts.entry(agent).or_default()) else {
            return;
        };
        match change {
            AccountChange::Password(password) if row.password == password => return,
            AccountChange::Password(password) => {
                row.password = password;
                account.link = None;
                account.generation += 1;
            }
            AccountChange::Role(role) => row.role = role,
            AccountChange::Suspended(suspended) if account.suspended == suspended => return,
            AccountChange::Suspended(suspended) => {
                account.suspended = suspended;
                account.generation += 1;
            }
            AccountChange::Removed => {
                account.removed = true;
                account.link = None;
                account.generation += 1;
                row.password = String::new();
                self.retire_sign_in(agent);
                self.remove_devices_of(agent);
            }
            AccountChange::EndLogins => account.generation += 1,
            AccountChange::Link { link, until_ms } => account.link = Some((link, until_ms)),
        }
        self.revoke_orphaned_api_keys(agent);
        self.dirty.insert(agent_key(agent));
        self.changed(Kind::Account, &agent.0.to_be_bytes());
    }

    /// Reapplies the suspensions and removals that happened after this state was saved. Returns the agents' names.
    pub fn reapply_suspensions(&mut self, removed: &BTreeSet<AgentId>, suspended: &BTreeSet<AgentId>) -> Vec<String> {
        let (mut names, version) = (Vec::new(), self.version());
        for agent in removed.union(suspended) {
            let known = self.accounts.get(agent).copied().unwrap_or_default();
            let is_removed = removed.contains(agent);
            let Some(row) = self.agents.get_mut(agent) else { continue };
            if known.removed || known.suspended && !is_removed {
                continue;
            }
            names.push(row.name.clone());
            if !OldFeature::Accounts.is_in(version) {
                // Version 1 has no other way to lock an agent out.
                row.password = String::new();
                continue;
            }
            let change = if is_removed { AccountChange::Removed } else { AccountChange::Suspended(true) };
            self.apply_change(*agent, change);
        }
        names
    }

    /// Reapplies the demotions that happened after this state was saved. Never raises a role. Returns the agents'
    /// names.
    pub fn lower_roles(&mut self, roles: &BTreeMap<AgentId, AgentRole>) -> Vec<String> {
        let mut names = Vec::new();
        for (agent, role) in roles {
            if let Some(row) = self.agents.get(agent).filter(|row| *role < row.role && !self.is_removed(*agent)) {
                names.push(row.name.clone());
                self.set_agent_role(*agent, *role);
            }
        }
        names
    }

    /// Revokes all password links, for a restore. Returns the names of the agents whose link had not expired.
    pub fn revoke_links(&mut self, now_ms: u64) -> Vec<String> {
        let links = self.accounts.iter_mut().filter_map(|(agent, account)| Some((agent, account.link.take()?)));
        let valid = links.filter(|(_, (_, until_ms))| now_ms < *until_ms);
        valid.filter_map(|(agent, _)| Some(self.agents.get(agent)?.name.clone())).collect()
    }

    /// When the agent's password link expires, in milliseconds since 1970; `None` when there is no link or it has
    /// expired.
    pub fn link_expires_ms(&self, now_ms: u64, agent: AgentId) -> Option<u64> {
        self.accounts.get(&agent)?.link.map(|(_, until_ms)| until_ms).filter(|until_ms| now_ms < *until_ms)
    }

    /// The agent for whom this link was created, unless it has expired or was used or revoked.
    pub fn agent_of_link(&self, now_ms: u64, link: &TokenHash) -> Option<AgentId> {
        let has_link =
            |account: &AccountRow| account.link.is_some_and(|(known, until)| known == *link && now_ms < until);
        self.accounts.iter().find(|(_, account)| has_link(account) && !account.removed).map(|(id, _)| *id)
    }

    /// Sets the password of the agent for whom the link was created. A link can be used once.
    pub(super) fn use_link(&mut self, now_ms: u64, link: TokenHash, password: String) -> MetaReply {
        let Some(agent) = self.agent_of_link(now_ms, &link) else {
            return refused("this link has expired or was already used: ask for a new one");
        };
        self.apply_change(agent, AccountChange::Password(password));
        MetaReply::Agent { agent }
    }

    /// Ends earlier logins when `AddAgent` has replaced the password of an existing agent.
    pub(super) fn password_changed(&mut self, agent: AgentId) {
        if OldFeature::Accounts.is_in(self.version()) {
            self.accounts.entry(agent).or_default().generation += 1;
            self.changed(Kind::Account, &agent.0.to_be_bytes());
        }
    }

    pub fn is_removed(&self, agent: AgentId) -> bool {
        self.accounts.get(&agent).is_some_and(|account| account.removed)
    }
}

#[cfg(test)]
#[path = "accounts_tests.rs"]
mod tests;
