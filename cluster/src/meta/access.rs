//! The rules for the admin API: tokens, settings and idempotency keys. Pure and deterministic.
//! Invariant: every map has a maximum size, and stored answers to writes are deleted after a day.

use super::earlier::OldFeature;
use super::kinds::Kind;
use super::rows::{ApiTokenRow, IdempotencyRow, SettingRow};
use super::state::{MetaState, is_valid_name, refused};
use super::stored::agent_key;
use proto::ids::{AgentId, SiteId};
use proto::log::command::{AgentRole, IdempotencyState, IdempotentResponse, TokenHash};
use proto::peer::MetaReply;
use std::cmp::Reverse;
use std::collections::BTreeMap;

/// Maximum number of admin API tokens.
const API_TOKENS_MAX: usize = 1_000;
/// Maximum number of stored settings, not counting the quotas of sites.
const SETTINGS_MAX: usize = 256;
/// A storage quota is stored as a setting whose name is this prefix followed by the site's ID.
pub const QUOTA_SETTING_PREFIX: &str = "storage_quota_mib.";
/// Longest name and value of a setting, in bytes.
const SETTING_BYTES_MAX: usize = 256;
/// Maximum number of stored idempotency keys. At the limit, the site with the most keys loses its oldest finished one.
const IDEMPOTENCY_KEYS_MAX: usize = 10_000;
/// How long the answer to a write is stored, in milliseconds.
const IDEMPOTENCY_TTL_MS: u64 = 24 * 60 * 60 * 1_000;
/// A request that is not answered within this time, in milliseconds, is abandoned, because its node has probably
/// failed.
const IDEMPOTENCY_LOCK_MS: u64 = 60_000;
/// Longest answer that is stored, in bytes.
pub const IDEMPOTENCY_BODY_BYTES_MAX: usize = 8 << 10;

impl MetaState {
    /// The value of a setting; `None` when it was never set.
    pub fn setting(&self, name: &str) -> Option<&str> {
        self.settings.get(name).map(|row| row.value.as_str())
    }

    pub(super) fn set_agent_role(&mut self, agent: AgentId, role: AgentRole) -> MetaReply {
        let Some(row) = self.agents.get_mut(&agent) else { return refused("no such agent") };
        row.role = role;
        self.revoke_orphaned_api_keys(agent);
        self.dirty.insert(agent_key(agent));
        MetaReply::Done
    }

    pub(super) fn create_api_token(&mut self, token: TokenHash, row: ApiTokenRow) -> MetaReply {
        if self.api_tokens.contains_key(&token) {
            return MetaReply::Done;
        }
        if !is_valid_name(&row.name) {
            return refused("the token name must be 1 to 64 letters, digits or -_.@");
        }
        if self.api_tokens.values().any(|known| known.name == row.name) {
            return refused("a token with this name already exists: revoke it first, or choose another name");
        }
        if self.api_tokens.len() >= API_TOKENS_MAX {
            return refused("the token limit has been reached: revoke unused tokens");
        }
        self.api_tokens.insert(token, row);
        self.changed(Kind::ApiToken, &token);
        MetaReply::Done
    }

    pub(super) fn revoke_api_token(&mut self, name: &str) -> MetaReply {
        let found: Vec<TokenHash> =
            self.api_tokens.iter().filter(|(_, row)| row.name == name).map(|(hash, _)| *hash).collect();
        for hash in found {
            self.api_tokens.remove(&hash);
            self.changed(Kind::ApiToken, &hash);
        }
        MetaReply::Done
    }

    pub(super) fn set_setting(&mut self, name: String, value: Option<String>) -> MetaReply {
        let too_long =
            name.len() > SETTING_BYTES_MAX || value.as_ref().is_some_and(|text| text.len() > SETTING_BYTES_MAX);
        let is_new = value.is_some() && !self.settings.contains_key(&name);
        let is_full = || self.settings.keys().filter(|known| self.is_counted(known)).count() >= SETTINGS_MAX;
        if too_long || is_new && self.is_counted(&name) && is_full() {
            return refused("a setting must be at most 256 bytes, and the cluster can have at most 256 settings");
        }
        self.changed(Kind::Setting, name.as_bytes());
        match value {
            Some(value) => drop(self.settings.insert(name, SettingRow { value })),
            None => drop(self.settings.remove(&name)),
        }
        MetaReply::Done
    }

    /// Whether a setting counts toward `SETTINGS_MAX`.
    fn is_counted(&self, name: &str) -> bool {
        let site = name.strip_prefix(QUOTA_SETTING_PREFIX).and_then(|id| id.parse::<SiteId>().ok());
        !OldFeature::QuotasExempt.is_in(self.version()) || site.is_none_or(|site| !self.sites.contains_key(&site))
    }

    /// Whether a write with this idempotency key is stored.
    pub fn has_idempotency_key(&self, key: &TokenHash) -> bool {
        self.idempotency_keys.contains_key(key)
    }

    /// The holder of a key whose request has no answer yet.
    pub fn idempotency_holder(&self, key: &TokenHash) -> Option<u128> {
        self.idempotency_keys.get(key).filter(|row| row.answer.is_none()).map(|row| row.holder)
    }

    /// Begins a request with an idempotency key. The same holder may call this again when its first answer was lost.
    pub(super) fn begin_idempotent_request(
        &mut self,
        now_ms: u64,
        key: TokenHash,
        request: TokenHash,
        holder: u128,
    ) -> MetaReply {
        self.remove_expired_keys(now_ms);
        if let Some(row) = self.idempotency_keys.get(&key) {
            let is_abandoned = row.at_ms.saturating_add(IDEMPOTENCY_LOCK_MS) <= now_ms;
            match &row.answer {
                _ if row.request != request => return MetaReply::Idempotency(IdempotencyState::RequestMismatch),
                Some(answer) => return MetaReply::Idempotency(IdempotencyState::Completed(answer.clone())),
                None if row.holder != holder && !is_abandoned => {
                    return MetaReply::Idempotency(IdempotencyState::InProgress);
                }
                None => {}
            }
        } else if self.has_used_its_share(now_ms, &key) {
            return refused("too many requests with an idempotency key are in progress");
        } else if self.idempotency_keys.len() >= IDEMPOTENCY_KEYS_MAX {
            let Some(oldest) = self.key_to_evict(now_ms) else {
                return refused("too many requests with an idempotency key are in progress");
            };
            self.idempotency_keys.remove(&oldest);
            self.changed(Kind::Idempotency, &oldest);
        }
        self.idempotency_keys.insert(key, IdempotencyRow { request, holder, at_ms: now_ms, answer: None });
        self.changed(Kind::Idempotency, &key);
        MetaReply::Idempotency(IdempotencyState::New)
    }

    /// Whether the requests in progress for the site of `key` use half of the key limit while other sites exist. The
    /// keys of such requests cannot be evicted.
    fn has_used_its_share(&self, now_ms: u64, key: &TokenHash) -> bool {
        let own =
            self.idempotency_keys.iter().filter(|(other, row)| other[..4] == key[..4] && !is_finished(row, now_ms));
        OldFeature::SiteShares.is_in(self.version()) && self.sites.len() > 1 && own.count() >= IDEMPOTENCY_KEYS_MAX / 2
    }

    /// Returns the oldest key whose request was answered or abandoned. Keys of requests in progress must stay, or those
    /// requests could run twice.
    /// Since version 2, a key begins with its site. The evicted key belongs to the site with the most keys, so that a
    /// busy site does not affect the others.
    fn key_to_evict(&self, now_ms: u64) -> Option<TokenHash> {
        let finished = || self.idempotency_keys.iter().filter(|(_, row)| is_finished(row, now_ms));
        let mut counts: BTreeMap<&[u8], usize> = BTreeMap::new();
        if OldFeature::SiteIdempotencyKeys.is_in(self.version()) {
            finished().for_each(|(key, _)| *counts.entry(&key[..4]).or_default() += 1);
        }
        let count = |key: &TokenHash| counts.get(&key[..4]).copied().unwrap_or_default();
        finished().min_by_key(|(key, row)| (Reverse(count(key)), row.at_ms)).map(|(key, _)| *key)
    }

    pub(super) fn finish_idempotent_request(
        &mut self,
        key: TokenHash,
        holder: u128,
        answer: Option<IdempotentResponse>,
    ) -> MetaReply {
        // Another request may have taken over the key in the meantime. In that case, only the new holder's answer is
        // stored.
        let Some(row) = self.idempotency_keys.get_mut(&key).filter(|row| row.holder == holder) else {
            return MetaReply::Done;
        };
        match answer {
            Some(IdempotentResponse { body: Some(body), .. }) if body.len() > IDEMPOTENCY_BODY_BYTES_MAX => {
                return refused("the response is too large to store");
            }
            Some(answer) => row.answer = Some(answer),
            None => drop(self.idempotency_keys.remove(&key)),
        }
        self.changed(Kind::Idempotency, &key);
        MetaReply::Done
    }

    /// Empties the bodies of a site's stored responses, so that none outlives its erasure. The keys are kept, so that a
    /// retry still runs only once.
    pub(super) fn clear_stored_responses(&mut self, site: SiteId) {
        if !OldFeature::ResponsesCleared.is_in(self.version()) {
            return;
        }
        let mut cleared = Vec::new();
        for (key, row) in self.idempotency_keys.iter_mut().filter(|(key, _)| key.starts_with(&site.0.to_be_bytes())) {
            if let Some(body) = row.answer.as_mut().and_then(|answer| answer.body.as_mut()) {
                body.clear();
                cleared.push(*key);
            }
        }
        cleared.iter().for_each(|key| self.changed(Kind::Idempotency, key));
    }

    fn remove_expired_keys(&mut self, now_ms: u64) {
        let old = |row: &IdempotencyRow| row.at_ms.saturating_add(IDEMPOTENCY_TTL_MS) <= now_ms;
        let expired: Vec<TokenHash> =
            self.idempotency_keys.iter().filter(|(_, row)| old(row)).map(|(key, _)| *key).collect();
        for key in expired {
            self.idempotency_keys.remove(&key);
            self.changed(Kind::Idempotency, &key);
        }
    }
}

/// Whether the request was answered or abandoned.
fn is_finished(row: &IdempotencyRow, now_ms: u64) -> bool {
    row.answer.is_some() || row.at_ms.saturating_add(IDEMPOTENCY_LOCK_MS) <= now_ms
}

#[cfg(test)]
mod tests {
    use super::*;
    use proto::log::command::{MetaCommand, Role};

    const KEY: TokenHash = [1; 32];
    const REQUEST: TokenHash = [2; 32];

    fn begin(state: &mut MetaState, now_ms: u64, request: TokenHash, holder: u128) -> MetaReply {
        state.apply(now_ms, MetaCommand::BeginIdempotent { key: KEY, request, holder })
    }

    #[test]
    fn retried_write_gets_the_stored_answer_and_others_are_refused() {
        let mut state = MetaState::default();
        assert_eq!(begin(&mut state, 0, REQUEST, 1), MetaReply::Idempotency(IdempotencyState::New));
        assert_eq!(
            begin(&mut state, 0, REQUEST, 1),
            MetaReply::Idempotency(IdempotencyState::New),
            "a retry by the same holder"
        );
        assert_eq!(begin(&mut state, 0, REQUEST, 2), MetaReply::Idempotency(IdempotencyState::InProgress));
        assert_eq!(begin(&mut state, 0, [3; 32], 2), MetaReply::Idempotency(IdempotencyState::RequestMismatch));
        let answer = IdempotentResponse { status: 200, body: Some("{}".into()) };
        let end = MetaCommand::EndIdempotent { key: KEY, holder: 1, answer: Some(answer.clone()) };
        assert_eq!(state.apply(1, end), MetaReply::Done);
        assert_eq!(begin(&mut state, 2, REQUEST, 3), MetaReply::Idempotency(IdempotencyState::Completed(answer)));
        assert_eq!(
            begin(&mut state, IDEMPOTENCY_TTL_MS, REQUEST, 3),
            MetaReply::Idempotency(IdempotencyState::New),
            "the key has expired"
        );
    }

    #[test]
    fn abandoned_key_is_taken_over_and_a_late_answer_is_ignored() {
        let mut state = MetaState::default();
        begin(&mut state, 0, REQUEST, 1);
        assert_eq!(begin(&mut state, IDEMPOTENCY_LOCK_MS, REQUEST, 2), MetaReply::Idempotency(IdempotencyState::New));
        let late = Some(IdempotentResponse { status: 200, body: None });
        state.apply(IDEMPOTENCY_LOCK_MS, MetaCommand::EndIdempotent { key: KEY, holder: 1, answer: late });
        assert_eq!(
            begin(&mut state, IDEMPOTENCY_LOCK_MS, REQUEST, 3),
            MetaReply::Idempotency(IdempotencyState::InProgress)
        );
        state.apply(IDEMPOTENCY_LOCK_MS, MetaCommand::EndIdempotent { key: KEY, holder: 2, answer: None });
        assert_eq!(
            begin(&mut state, IDEMPOTENCY_LOCK_MS, REQUEST, 3),
            MetaReply::Idempotency(IdempotencyState::New),
            "a failed request releases its key"
        );
    }

    #[test]
    fn oldest_finished_key_is_evicted_at_the_limit() {
        let mut state = MetaState::default();
        let key = |n: u64| {
            let mut key = [0; 32];
            key[..8].copy_from_slice(&n.to_be_bytes());
            key
        };
        let begin = |n: u64| MetaCommand::BeginIdempotent { key: key(n), request: REQUEST, holder: 1 };
        for n in 0..IDEMPOTENCY_KEYS_MAX as u64 {
            assert_eq!(state.apply(n, begin(n)), MetaReply::Idempotency(IdempotencyState::New));
        }
        // While all requests are in progress, no key is removed, because its request could run twice.
        let next = IDEMPOTENCY_KEYS_MAX as u64;
        assert!(matches!(state.apply(next, begin(next)), MetaReply::Refused { .. }));
        for n in [7, 0] {
            let answer = Some(IdempotentResponse { status: 200, body: None });
            state.apply(next, MetaCommand::EndIdempotent { key: key(n), holder: 1, answer });
        }
        assert_eq!(state.apply(next, begin(next)), MetaReply::Idempotency(IdempotencyState::New));
        assert_eq!(state.idempotency_keys.len(), IDEMPOTENCY_KEYS_MAX);
        assert!(!state.idempotency_keys.contains_key(&key(0)) && state.idempotency_keys.contains_key(&key(7)));
    }

    #[test]
    fn requests_in_progress_leave_keys_for_other_sites() {
        let key = |site: u8, n: usize| {
            let mut key = [site; 32];
            key[4..12].copy_from_slice(&(n as u64).to_be_bytes());
            key
        };
        for (version, second_site, is_accepted) in [(4, "other", true), (5, "demo", true), (5, "other", false)] {
            let mut state = super::super::state::tests::cluster();
            state.cluster.as_mut().unwrap().version = version;
            state.apply(1, MetaCommand::AddSite { name: second_site.into() });
            let row = || IdempotencyRow { request: REQUEST, holder: 1, at_ms: 1, answer: None };
            state.idempotency_keys.extend((1..=IDEMPOTENCY_KEYS_MAX / 2).map(|n| (key(1, n), row())));
            let new = MetaReply::Idempotency(IdempotencyState::New);
            let accepted = [1, 2].map(|site| state.begin_idempotent_request(2, key(site, 0), REQUEST, 1) == new);
            assert_eq!(accepted, [is_accepted, true], "version {version} with {second_site}");
        }
    }

    #[test]
    fn token_name_is_unique_until_the_token_is_revoked() {
        let mut state = MetaState::default();
        let create = |token, name: &str| MetaCommand::CreateApiToken {
            token: [token; 32],
            name: name.into(),
            role: Role::Viewer,
            expires_ms: None,
        };
        assert_eq!(state.apply(5, create(1, "ci")), MetaReply::Done);
        assert_eq!(state.apply(6, create(1, "ci")), MetaReply::Done, "a retry");
        assert!(matches!(state.apply(7, create(2, "ci")), MetaReply::Refused { .. }));
        assert!(matches!(state.apply(7, create(2, "a b")), MetaReply::Refused { .. }));
        state.apply(8, MetaCommand::RevokeApiToken { name: "ci".into() });
        assert!(state.api_tokens.is_empty());
        assert_eq!(state.apply(9, create(2, "ci")), MetaReply::Done);
    }

    #[test]
    fn quotas_of_sites_do_not_count_as_settings_from_version_5() {
        for (version, quotas, others) in [(4, SETTINGS_MAX, 0), (5, 300, SETTINGS_MAX)] {
            let mut state = super::super::state::tests::cluster();
            state.cluster.as_mut().unwrap().version = version;
            for number in 0..300 {
                state.apply(1, MetaCommand::AddSite { name: format!("site{number}") });
            }
            let sites: Vec<SiteId> = state.sites.keys().copied().take(300).collect();
            let mut set = |name: String| state.set_setting(name, Some("1".into())) == MetaReply::Done;
            assert_eq!(sites.iter().filter(|site| set(format!("{QUOTA_SETTING_PREFIX}{site}"))).count(), quotas);
            assert_eq!((0..300).filter(|number| set(format!("other{number}"))).count(), others);
            assert!(!set(format!("{QUOTA_SETTING_PREFIX}{}", SiteId(9_999))), "there is no such site");
        }
    }

    #[test]
    fn settings_and_idempotency_keys_reload_from_rows() {
        let mut state = MetaState::default();
        state.apply(1, MetaCommand::SetSetting { name: "drain_over_s".into(), value: Some("9".into()) });
        begin(&mut state, 1, REQUEST, 1);
        let mut reloaded = MetaState::default();
        for (key, row) in state.take_changes() {
            reloaded.load(&key, &row.unwrap()).unwrap();
        }
        assert_eq!(
            (reloaded.settings, reloaded.idempotency_keys),
            (state.settings.clone(), state.idempotency_keys.clone())
        );
        state.apply(2, MetaCommand::SetSetting { name: "drain_over_s".into(), value: None });
        assert_eq!(state.take_changes(), vec![(b"Gdrain_over_s".to_vec(), None)]);
    }

    #[test]
    fn busy_site_does_not_evict_the_keys_of_other_sites() {
        let mut state = super::super::state::tests::cluster();
        state.cluster.as_mut().unwrap().version = 2;
        let key = |site: u32, n: u32| {
            let mut key = [0; 32];
            key[..4].copy_from_slice(&site.to_be_bytes());
            key[4..8].copy_from_slice(&n.to_be_bytes());
            key
        };
        let mut write = |site: u32, n: u32, at_ms: u64| {
            let key = key(site, n);
            assert_eq!(
                state.apply(at_ms, MetaCommand::BeginIdempotent { key, request: REQUEST, holder: 1 }),
                MetaReply::Idempotency(IdempotencyState::New)
            );
            let answer = Some(IdempotentResponse { status: 200, body: None });
            state.apply(at_ms, MetaCommand::EndIdempotent { key, holder: 1, answer });
        };
        write(2, 0, 0);
        for n in 0..IDEMPOTENCY_KEYS_MAX as u32 + 9 {
            write(1, n, 1 + u64::from(n));
        }
        assert!(state.has_idempotency_key(&key(2, 0)), "the other site's key stays although it is the oldest");
        assert!(!state.has_idempotency_key(&key(1, 9)) && state.has_idempotency_key(&key(1, 10)));
    }
}
