//! A site's account on a messaging platform. Invariant: secrets are separate from settings, and an account has no
//! `Debug` output.

use crate::Platform;
use crate::menu::MenuItem;
use proto::ids::SiteId;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// A mailbox's field that only nodes of release 0.5.0 and earlier read.
const THREADING: &str = "threading";

/// The part of an account that is not secret, as the meta group stores it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Settings {
    pub platform: String,
    pub on: bool,
    /// The name that teammates see, if it is not empty.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub display_name: String,
    /// Replaces the platform's API origin, if it is not empty.
    pub base_url: String,
    /// Whether requests go through the operator's proxy.
    pub use_proxy: bool,
    /// Sent when a bot hands off.
    pub handoff_text: String,
    /// Sent to a visitor who writes outside business hours.
    pub away_text: String,
    /// Sent to a user who follows the account or opens its chat.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub welcome_text: String,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub menu: Vec<MenuItem>,
    /// Sent with the scores when a conversation closes. If it is empty, no rating is requested.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub rating_text: String,
    /// When the account was added, in milliseconds since 1970.
    pub created_ms: u64,
    /// Set if the account was added at format version 5 or later. Older ones keep the keys of their queued messages.
    pub allows_timed_keys: bool,
    /// When an admin last signed in at a mailbox's OAuth provider, in milliseconds since 1970.
    pub authorized_ms: u64,
    /// An admin's newest request to import a mailbox's earlier emails.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub backlog: Option<crate::email::backlog::BacklogRequest>,
    /// Set in the mailbox that an admin has chosen for the site's own emails.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub sends_site_emails: bool,
    /// The ID of the agent who last saved the account's servers or credentials, and so can read what it sends.
    /// `None`: an API key or an earlier release did.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub servers_saved_by: Option<u64>,
    pub fields: BTreeMap<String, String>,
}

impl Settings {
    /// The settings of an account that is added now.
    pub fn new(platform: &dyn Platform, created_ms: u64) -> Settings {
        let spec = platform.spec();
        let initial = spec.fields.iter().filter_map(|field| Some((field.name.to_owned(), field.initial?.to_owned())));
        Settings { platform: spec.name.into(), on: true, created_ms, fields: initial.collect(), ..Settings::default() }
    }

    /// The JSON to store.
    pub fn encode(&self) -> String {
        let mut stored = self.clone();
        if self.platform == "email" {
            // Without this, a node of release 0.5.0 puts all emails of a sender into one conversation.
            stored.fields.insert(THREADING.into(), "threads".into());
        }
        serde_json::to_string(&stored).expect("settings are plain data")
    }

    /// `None`: the JSON is not valid.
    pub fn decode(json: &str) -> Option<Settings> {
        let mut settings: Settings = serde_json::from_str(json).ok()?;
        settings.fields.remove(THREADING);
        Some(settings)
    }
}

#[derive(Clone)]
pub struct Account {
    pub site: SiteId,
    pub name: String,
    pub platform: &'static dyn Platform,
    pub settings: Settings,
    pub secrets: BTreeMap<String, String>,
}

impl Account {
    /// The value of a setting or a secret. Empty if it is not set.
    pub fn get(&self, field: &str) -> &str {
        self.settings.fields.get(field).or(self.secrets.get(field)).map_or("", String::as_str)
    }

    /// The first required field without a value. After a restore, all secrets are missing.
    pub fn missing_field(&self) -> Option<&'static str> {
        let required = self.platform.spec().fields.iter().filter(|field| field.is_required);
        required.map(|field| field.name).find(|name| self.get(name).is_empty())
    }

    /// Whether keys must not repeat even without a restore. These platforms remember the keys of an earlier
    /// installation, and their admins cannot reset them.
    pub fn needs_timed_keys(&self) -> bool {
        self.settings.allows_timed_keys && matches!(self.platform.spec().name, "wecom" | "feishu")
    }

    /// Whether requests go to the platform's own API, whose address no user controls.
    pub fn has_built_in_host(&self) -> bool {
        let spec = self.platform.spec();
        match self.settings.base_url.trim_end_matches('/') {
            "" => !spec.base_url.is_empty(),
            own => own == spec.base_url || (spec.name, own) == ("feishu", "https://open.larksuite.com"),
        }
    }

    /// The URL of an API path, which starts with a slash.
    pub fn url(&self, path: &str) -> String {
        let own = self.settings.base_url.trim_end_matches('/');
        format!("{}{path}", if own.is_empty() { self.platform.spec().base_url } else { own })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::email::Mailbox;

    #[test]
    fn stored_mailbox_loses_threading_and_gains_no_default() {
        let stored = r#"{"platform":"email","on":true,"fields":{"address":"a@shop.example","threading":"sender"}}"#;
        let settings = Settings::decode(stored).unwrap();
        assert_eq!(settings.fields.keys().collect::<Vec<_>>(), ["address"]);
        assert!(settings.encode().ends_with(r#""fields":{"address":"a@shop.example","threading":"threads"}}"#));
    }

    #[test]
    fn new_mailbox_stores_its_defaults_for_older_nodes() {
        let fields = r#""fields":{"acknowledgment":"on","folders":"on","quoting":"on","threading":"threads"}}"#;
        assert!(Settings::new(&Mailbox, 1).encode().ends_with(fields));
    }
}
