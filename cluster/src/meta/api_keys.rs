//! The rules for the keys with which other systems use a site's API.
//! Invariant: a key never moves to another site, and exists only while its creator could create it.

use super::kinds::Kind;
use super::rows::ApiKeyRow;
use super::state::{MetaState, is_valid_name, refused};
use proto::ids::{AgentId, SiteId};
use proto::log::command::{AgentRole, TokenHash};
use proto::peer::MetaReply;

/// Maximum number of keys per site.
const PER_SITE_MAX: usize = 100;
/// Maximum number of keys per cluster.
const KEYS_MAX: usize = 10_000;
/// Maximum number of scopes per key.
const SCOPES_MAX: usize = 32;
/// Longest name of a scope, in bytes.
const SCOPE_BYTES_MAX: usize = 64;

impl ApiKeyRow {
    /// The start of the entry in `scopes` that names the key's creator. It is stored from `Feature::KeyCreators` on.
    pub const CREATOR_PREFIX: &str = "-by:";

    /// The agent who created the key, if that is recorded.
    pub fn creator(&self) -> Option<AgentId> {
        self.scopes.iter().find_map(|scope| scope.strip_prefix(Self::CREATOR_PREFIX)?.parse().ok())
    }
}

impl MetaState {
    /// Finds an API key, unless its site is closed.
    pub fn api_key(&self, key: &TokenHash) -> Option<&ApiKeyRow> {
        self.api_keys.get(key).filter(|row| !self.is_closed(row.site))
    }

    pub(super) fn create_api_key(&mut self, key: TokenHash, row: ApiKeyRow) -> MetaReply {
        if self.api_keys.contains_key(&key) {
            return MetaReply::Done;
        }
        let is_scope = |scope: &String| (1..=SCOPE_BYTES_MAX).contains(&scope.len());
        if !is_valid_name(&row.name) {
            return refused("the key name must be 1 to 64 letters, digits or -_.@");
        }
        if row.scopes.len() > SCOPES_MAX || !row.scopes.iter().all(is_scope) {
            return refused("the key has too many scopes, or a scope that is empty or too long");
        }
        if !self.sites.contains_key(&row.site) {
            return refused("no such site");
        }
        if row.creator().is_some_and(|agent| !self.can_have_api_keys(agent)) {
            return refused("you no longer have access");
        }
        let site_keys = || self.api_keys.values().filter(|known| known.site == row.site);
        if site_keys().any(|known| known.name == row.name) {
            return refused("a key with this name already exists: revoke it first, or choose another name");
        }
        if site_keys().count() >= PER_SITE_MAX || self.api_keys.len() >= KEYS_MAX {
            return refused("the API key limit has been reached: revoke unused keys");
        }
        self.api_keys.insert(key, row);
        self.changed(Kind::ApiKey, &key);
        MetaReply::Done
    }

    pub(super) fn revoke_api_key(&mut self, site: SiteId, name: &str) -> MetaReply {
        let found = self.api_keys.iter().find(|(_, row)| row.site == site && row.name == name);
        if let Some(key) = found.map(|(key, _)| *key) {
            self.api_keys.remove(&key);
            self.changed(Kind::ApiKey, &key);
        }
        MetaReply::Done
    }

    /// Unlike `active_agent`, this ignores whether the site is closed: its keys work again when it reopens.
    fn can_have_api_keys(&self, agent: AgentId) -> bool {
        let is_disabled = self.accounts.get(&agent).is_some_and(|account| account.suspended || account.removed);
        !is_disabled && self.agents.get(&agent).is_some_and(|row| row.role >= AgentRole::Admin)
    }

    /// Revokes an agent's keys if the agent could no longer create them, because they may have kept a copy.
    pub(super) fn revoke_orphaned_api_keys(&mut self, agent: AgentId) {
        if self.can_have_api_keys(agent) {
            return;
        }
        let created = self.api_keys.iter().filter(|(_, row)| row.creator() == Some(agent));
        let keys: Vec<TokenHash> = created.map(|(key, _)| *key).collect();
        for key in &keys {
            self.api_keys.remove(key);
            self.changed(Kind::ApiKey, key);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::state::tests::cluster;
    use super::*;
    use proto::log::command::MetaCommand;

    const SITE: SiteId = SiteId(1);

    fn create(state: &mut MetaState, key: u16, site: SiteId, name: &str) -> MetaReply {
        let mut hash = [0; 32];
        hash[..2].copy_from_slice(&key.to_be_bytes());
        let scopes = vec!["conversations:read".into()];
        state.apply(5, MetaCommand::CreateApiKey { key: hash, site, name: name.into(), scopes, expires_ms: None })
    }

    #[test]
    fn key_names_are_unique_per_site_and_keys_are_limited() {
        let mut state = cluster();
        let MetaReply::Site { site: other } = state.apply(1, MetaCommand::AddSite { name: "shop".into() }) else {
            panic!("a site")
        };
        assert_eq!(create(&mut state, 1, SITE, "crm"), MetaReply::Done);
        assert_eq!(create(&mut state, 1, SITE, "crm"), MetaReply::Done, "a retry");
        assert!(matches!(create(&mut state, 2, SITE, "crm"), MetaReply::Refused { .. }));
        assert_eq!(create(&mut state, 2, other, "crm"), MetaReply::Done);
        assert!(matches!(create(&mut state, 3, SiteId(9), "crm"), MetaReply::Refused { .. }));
        assert!(matches!(create(&mut state, 3, SITE, "a b"), MetaReply::Refused { .. }));
        let mut reloaded = MetaState::default();
        for (key, row) in state.rows() {
            reloaded.load(&key, &row.unwrap()).unwrap();
        }
        assert_eq!(reloaded.api_keys, state.api_keys);
        state.apply(6, MetaCommand::RevokeApiKey { site: other, name: "crm".into() });
        assert_eq!(state.api_keys.values().map(|row| row.site).collect::<Vec<_>>(), [SITE]);
        for n in 1..PER_SITE_MAX {
            assert_eq!(create(&mut state, 100 + n as u16, SITE, &format!("k{n}")), MetaReply::Done);
        }
        assert!(matches!(create(&mut state, 999, SITE, "more"), MetaReply::Refused { .. }));
    }
}
