//! The rules for connectors: a site's bots and external services.
//! Invariant: a secret exists only while its connector does.

use super::kinds::Kind;
use super::revisions::STALE_REVISION;
use super::rows::{ConnectorRow, ConnectorSecretRow};
use super::state::{MetaState, is_valid_name, refused};
use proto::ids::SiteId;
use proto::log::command::SecretBytes;
use proto::model::audit::OPERATORS;
use proto::model::connector::{ConnectorKey, ConnectorKind};
use proto::peer::MetaReply;

/// Maximum number of bots, LLMs or channels per site.
const PER_SITE_MAX: usize = 50;
const PLUGINS_MAX: usize = 16;
/// The number of experiments is limited because all their variants are logged with each conversation's first message.
const EXPERIMENTS_MAX: usize = 8;
const SOURCES_MAX: usize = 20;
const ALERT_TARGETS_MAX: usize = 8;
/// Maximum number of connectors per cluster.
const CONNECTORS_MAX: usize = 5_000;
const SETTINGS_BYTES_MAX: usize = 16 << 10;
const SECRET_BYTES_MAX: usize = 4 << 10;

impl MetaState {
    /// The names and settings of a site's connectors of one kind, by name.
    pub fn connectors_of(&self, site: SiteId, kind: ConnectorKind) -> impl Iterator<Item = (&ConnectorKey, &str)> {
        let all = self.connectors.range(ConnectorKey { site, kind, name: String::new() }..);
        all.take_while(move |(key, _)| (key.site, key.kind) == (site, kind)).map(|(key, row)| (key, &*row.settings))
    }

    pub(super) fn put_connector(
        &mut self,
        key: ConnectorKey,
        settings: String,
        secret: Option<SecretBytes>,
    ) -> MetaReply {
        let is_alert = key.kind == ConnectorKind::Alert;
        let has_owner = if is_alert { key.site == OPERATORS } else { self.sites.contains_key(&key.site) };
        if !has_owner {
            return refused("no such site");
        }
        if !is_valid_name(&key.name) {
            return refused("the name must be 1 to 64 letters, digits or -_.@");
        }
        if settings.len() > SETTINGS_BYTES_MAX || secret.as_ref().is_some_and(|key| key.0.len() > SECRET_BYTES_MAX) {
            return refused("the settings must be at most 16 KiB, and the key at most 4 KiB");
        }
        let (limit, what) = match key.kind {
            ConnectorKind::Bot => (PER_SITE_MAX, "bots"),
            ConnectorKind::Llm => (PER_SITE_MAX, "LLMs"),
            ConnectorKind::Channel => (PER_SITE_MAX, "channels"),
            ConnectorKind::Plugin => (PLUGINS_MAX, "plug-ins"),
            ConnectorKind::Experiment => (EXPERIMENTS_MAX, "experiments"),
            ConnectorKind::Alert => (ALERT_TARGETS_MAX, "alert targets"),
            ConnectorKind::Source => (SOURCES_MAX, "knowledge sources"),
            ConnectorKind::Action => (PER_SITE_MAX, "bot actions"),
        };
        let is_full =
            self.connectors_of(key.site, key.kind).count() >= limit || self.connectors.len() >= CONNECTORS_MAX;
        if is_full && !self.connectors.contains_key(&key) {
            let owner = if is_alert { "operators" } else { "a site" };
            return refused(&format!(
                "{owner} can have at most {limit} {what}, and a cluster 5,000 connectors: remove unused ones"
            ));
        }
        match secret {
            Some(secret) if secret.0.is_empty() => drop(self.connector_secrets.remove(&key)),
            Some(secret) => drop(self.connector_secrets.insert(key.clone(), ConnectorSecretRow { secret })),
            None => {}
        }
        self.connector_changed(&key);
        self.connectors.insert(key, ConnectorRow { settings });
        MetaReply::Done
    }

    pub(super) fn put_connector_if_unchanged(
        &mut self,
        key: ConnectorKey,
        settings: String,
        secret: Option<SecretBytes>,
        before: Option<&(String, Option<SecretBytes>)>,
    ) -> MetaReply {
        let stored_secret = self.connector_secrets.get(&key).map(|row| &row.secret);
        let stored = self.connectors.get(&key).map(|row| (&row.settings, stored_secret));
        let new_secret = secret.as_ref().or(stored_secret).filter(|secret| !secret.0.is_empty());
        let is_repeated = stored == Some((&settings, new_secret));
        if stored != before.map(|(settings, secret)| (settings, secret.as_ref())) && !is_repeated {
            return refused(STALE_REVISION);
        }
        self.put_connector(key, settings, secret)
    }

    pub(super) fn swap_connector(
        &mut self,
        key: ConnectorKey,
        old: &SecretBytes,
        secret: SecretBytes,
        settings: Option<String>,
    ) -> MetaReply {
        let Some(row) = self.connectors.get(&key) else { return refused("the connector was deleted") };
        let stored = self.connector_secrets.get(&key).map(|row| row.secret.0.as_slice()).unwrap_or_default();
        let settings = settings.unwrap_or_else(|| row.settings.clone());
        let is_repeated = stored == secret.0 && settings == row.settings;
        if stored != old.0 && !is_repeated {
            return refused("the secrets were changed meanwhile: try again");
        }
        self.put_connector(key, settings, Some(secret))
    }

    pub(super) fn remove_connector(&mut self, key: &ConnectorKey) -> MetaReply {
        self.connectors.remove(key);
        self.put_plugin(key, None);
        self.connector_secrets.remove(key);
        self.connector_changed(key);
        MetaReply::Done
    }

    fn connector_changed(&mut self, key: &ConnectorKey) {
        let id = super::stored::connector_id(key);
        self.changed(Kind::Connector, &id);
        self.changed(Kind::ConnectorSecret, &id);
    }
}

#[cfg(test)]
mod tests {
    use super::super::kinds::is_backed_up;
    use super::super::state::tests::cluster;
    use super::*;
    use proto::log::command::MetaCommand;

    fn key(name: &str) -> ConnectorKey {
        ConnectorKey { site: SiteId(1), kind: ConnectorKind::Llm, name: name.into() }
    }

    fn put(state: &mut MetaState, name: &str, secret: Option<&str>) -> MetaReply {
        let secret = secret.map(|secret| SecretBytes(secret.into()));
        state.apply(1, MetaCommand::PutConnector { key: key(name), settings: "{}".into(), secret })
    }

    #[test]
    fn stale_connector_updates_are_refused() {
        let mut state = cluster();
        let key = ConnectorKey { site: OPERATORS, kind: ConnectorKind::Alert, name: "pager".into() };
        let row = |(settings, secret): (&str, u8)| (settings.to_owned(), Some(SecretBytes(vec![secret])));
        for (new, before, is_stored) in [
            (("a", 1), None, true),
            (("a", 1), None, true),
            (("b", 1), None, false),
            (("a", 2), Some(("a", 1)), true),
            (("b", 1), Some(("a", 1)), false),
            (("b", 2), Some(("a", 2)), true),
            (("c", 2), Some(("a", 2)), false),
        ] {
            let (settings, secret) = row(new);
            let command =
                MetaCommand::PutConnectorIfUnchanged { key: key.clone(), settings, secret, before: before.map(row) };
            assert_eq!(state.apply(1, command), if is_stored { MetaReply::Done } else { refused(STALE_REVISION) });
        }
    }

    #[test]
    fn secret_survives_an_update_and_stays_out_of_backups() {
        let mut state = cluster();
        put(&mut state, "main", Some("sk-1"));
        put(&mut state, "main", None);
        let reload = |keep: &dyn Fn(u8) -> bool| {
            let mut reloaded = MetaState::default();
            for (key, row) in state.rows().into_iter().filter(|(key, _)| keep(key[0])) {
                reloaded.load(&key, &row.unwrap()).unwrap();
            }
            reloaded
        };
        assert_eq!(reload(&|_| true).connector_secrets[&key("main")].secret.0, b"sk-1");
        let restored = reload(&|kind| is_backed_up(&[kind]));
        assert_eq!((restored.connectors.len(), restored.connector_secrets.len()), (1, 0));
        state.apply(2, MetaCommand::RemoveConnector { key: key("main") });
        assert!(state.connectors.is_empty() && state.connector_secrets.is_empty());
    }

    #[test]
    fn swap_replaces_only_the_expected_secret() {
        let mut state = cluster();
        put(&mut state, "main", Some("r-1"));
        let mut swap = |name: &str, old: &str, secret: &str| {
            let (old, secret) = (SecretBytes(old.into()), SecretBytes(secret.into()));
            state.apply(2, MetaCommand::SwapConnector { key: key(name), old, new: secret, settings: None })
                == MetaReply::Done
        };
        assert!(swap("main", "r-1", "r-2") && swap("main", "r-1", "r-2"), "a repeated command succeeds");
        assert!(!swap("main", "r-1", "r-3") && !swap("deleted", "", "r-3"));
        assert_eq!(state.connector_secrets[&key("main")].secret.0, b"r-2");
    }

    #[test]
    fn site_at_the_limit_can_change_a_connector_but_not_add_one() {
        let mut state = cluster();
        (0..PER_SITE_MAX).for_each(|n| assert_eq!(put(&mut state, &format!("c{n}"), None), MetaReply::Done));
        assert!(matches!(put(&mut state, "more", None), MetaReply::Refused { .. }));
        assert_eq!(put(&mut state, "c0", Some("sk")), MetaReply::Done);
    }
}
