//! Finds the secrets that a restore did not bring back. A backup lists the names of the secrets that it leaves out.
//! Invariant: a secret is reported until it is set again, its owner is deleted, or an operator ignores the list.

use super::rows::SettingRow;
use super::state::MetaState;
use proto::codec;
use proto::ids::SiteId;
use proto::log::command::{IdentityMode, MetaCommand};
use proto::model::connector::ConnectorKind;
use proto::model::sign_in::SignInOwner;
use std::collections::BTreeSet;

/// A hidden setting with one name per line. Only backups and restored clusters have it.
const OMITTED: &str = "restore.omitted_secrets";
const IDENTITY_KEYS: &str = "identity keys";

/// A setting or connector that can have a secret.
struct Slot {
    name: String,
    is_set: bool,
    /// Whether the secret is assumed to have been set when a backup has no list of omitted secrets.
    is_usually_set: bool,
}

impl MetaState {
    /// The names of the missing secrets, such as `shop: secrets of the channel support`.
    pub fn missing_secrets(&self) -> Vec<String> {
        let Some(omitted) = self.setting(OMITTED) else { return Vec::new() };
        let omitted: BTreeSet<&str> = omitted.lines().collect();
        // A site whose last identity key was deleted has an empty row, which a restore never has.
        let deleted: BTreeSet<String> =
            self.identity_keys.keys().filter_map(|site| self.slot_name(*site, IDENTITY_KEYS)).collect();
        let empty = self.secret_slots().into_iter().filter(|slot| !slot.is_set).map(|slot| slot.name);
        empty.filter(|name| omitted.contains(name.as_str()) && !deleted.contains(name)).collect()
    }

    /// The command that stops reporting the secrets that are missing now.
    pub fn ignore_missing_secrets() -> MetaCommand {
        MetaCommand::SetSetting { name: OMITTED.into(), value: None }
    }

    /// The key and value of the row that a backup stores instead of the secrets.
    pub fn omitted_secrets_row(&self) -> (Vec<u8>, Vec<u8>) {
        let set = self.secret_slots().into_iter().filter(|slot| slot.is_set).map(|slot| slot.name);
        let value = set.chain(self.missing_secrets()).collect::<Vec<_>>().join("\n");
        ([&b"G"[..], OMITTED.as_bytes()].concat(), codec::encode(&SettingRow { value }))
    }

    /// Backups of older releases have no list.
    pub(super) fn guess_omitted_secrets(&mut self) {
        let usual = self.secret_slots().into_iter().filter(|slot| slot.is_usually_set).map(|slot| slot.name);
        let value = usual.collect::<Vec<_>>().join("\n");
        self.settings.entry(OMITTED.into()).or_insert(SettingRow { value });
    }

    /// `None`: the site is closed, so it needs no secrets.
    fn slot_name(&self, site: SiteId, what: &str) -> Option<String> {
        self.sites.get(&site).filter(|_| !self.is_closed(site)).map(|row| format!("{}: {what}", row.name))
    }

    fn secret_slots(&self) -> Vec<Slot> {
        let mut slots = Vec::new();
        let mut add = |site: SiteId, what: &str, is_set: bool, is_usually_set: bool| {
            slots.extend(self.slot_name(site, what).map(|name| Slot { name, is_set, is_usually_set }));
        };
        for (id, row) in &self.webhooks {
            add(row.site, &format!("secret of the webhook {}", row.name), self.webhook_secrets.contains_key(id), true);
        }
        for key in self.connectors.keys() {
            let what = match key.kind {
                ConnectorKind::Channel => "secrets of the channel",
                ConnectorKind::Llm => "key of the LLM connector",
                ConnectorKind::Plugin => "secrets of the plug-in",
                ConnectorKind::Action => "headers of the bot action",
                // Alert targets have a warning of their own.
                ConnectorKind::Bot | ConnectorKind::Experiment | ConnectorKind::Alert | ConnectorKind::Source => {
                    continue;
                }
            };
            add(key.site, &format!("{what} {}", key.name), self.connector_secrets.contains_key(key), true);
        }
        for site in self.sites.keys().copied() {
            let has_key = self.identity_keys.get(&site).is_some_and(|row| !row.keys.is_empty());
            let is_required = self.site_configs.get(&site).is_some_and(|row| row.identity == IdentityMode::Required);
            add(site, IDENTITY_KEYS, has_key, is_required);
            let owner = SignInOwner::Site(site);
            if self.sign_ins.get(&owner).is_some_and(|row| row.record.contains("\"issuer\"")) {
                add(site, "client secret of single sign-on", self.sign_in_secrets.contains_key(&owner), true);
            }
        }
        slots
    }
}

#[cfg(test)]
mod tests {
    use super::super::restore::tests::{founded, params};
    use super::*;
    use crate::meta::{IdentityKeysRow, NewClusterParams, is_backed_up};
    use proto::log::command::SecretBytes;
    use proto::model::connector::ConnectorKey;

    const CHANNEL: &str = "demo: secrets of the channel support";
    const IDENTITY: &str = "demo: identity keys";

    fn put(state: &mut MetaState, kind: ConnectorKind, name: &str, secret: &[u8]) {
        let key = ConnectorKey { site: SiteId(1), kind, name: name.into() };
        let secret = Some(SecretBytes(secret.to_vec()));
        state.apply(1, MetaCommand::PutConnector { key, settings: "{}".into(), secret });
    }

    fn original() -> MetaState {
        let mut state = founded();
        put(&mut state, ConnectorKind::Channel, "support", b"secret");
        put(&mut state, ConnectorKind::Llm, "keyless", b"");
        let keys = vec![("main".to_owned(), SecretBytes(vec![1; 32]))];
        state.identity_keys.insert(SiteId(1), IdentityKeysRow { keys });
        state
    }

    fn restore(from: &MetaState, has_list: bool) -> MetaState {
        let rows = from.rows().into_iter().map(|(key, row)| (key, row.unwrap()));
        let rows = rows.filter(|(key, _)| is_backed_up(key));
        let mut state = MetaState::default();
        for (key, value) in rows.chain(has_list.then(|| from.omitted_secrets_row())) {
            state.load(&key, &value).unwrap();
        }
        state.reset_for_restore(&NewClusterParams { restored: true, ..params(8) }).unwrap();
        state
    }

    #[test]
    fn omitted_secrets_are_missing_until_they_are_set_or_ignored() {
        assert!(original().missing_secrets().is_empty());
        let mut state = restore(&original(), true);
        assert_eq!(state.missing_secrets(), [CHANNEL, IDENTITY]);
        assert_eq!(restore(&state, true).missing_secrets(), [CHANNEL, IDENTITY]);
        put(&mut state, ConnectorKind::Channel, "support", b"secret");
        assert_eq!(state.missing_secrets(), [IDENTITY]);
        state.apply(9, MetaState::ignore_missing_secrets());
        assert!(state.missing_secrets().is_empty());
    }

    #[test]
    fn a_backup_without_a_list_reports_every_connector() {
        let missing = restore(&original(), false).missing_secrets();
        assert_eq!(missing, ["demo: key of the LLM connector keyless", CHANNEL]);
    }
}
