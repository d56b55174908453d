//! The routes that connect a site to other systems: API keys, webhooks, plug-ins, channels and email.

pub(crate) mod channel_accounts;
pub(crate) mod channel_outreach;
pub(crate) mod keys;
pub(crate) mod mail;
pub(crate) mod mail_replies;
pub mod plugins;
mod transcript_recipient;
pub mod webhook_deliveries;
pub mod webhooks;

use proto::log::command::SecretBytes;
use std::collections::BTreeMap;

/// Encodes the secrets of a channel or a plug-in. Without any, nothing is stored, so a restore does not ask for them.
fn encode_secrets(secrets: &BTreeMap<String, String>) -> SecretBytes {
    if secrets.is_empty() {
        return SecretBytes(Vec::new());
    }
    SecretBytes(serde_json::to_vec(secrets).expect("secrets are plain data"))
}
