//! The routes that connect a site to other systems: API keys, webhooks, plug-ins, channels and email.

pub(crate) mod channel_accounts;
pub(crate) mod channel_outreach;
pub(crate) mod channel_setup;
pub(crate) mod channel_templates;
pub(crate) mod keys;
pub(crate) mod mail;
pub(crate) mod mail_queue;
pub(crate) mod mail_replies;
pub(crate) mod mailbox_oauth;
pub mod plugins;
mod transcript_recipient;
pub mod webhook_deliveries;
pub mod webhooks;

use node_channels::accounts::encode_secrets;
