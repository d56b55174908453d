//! Outgoing data of a shard: mail to other shards, the event feed, emails and webhooks.

pub(crate) mod email;
pub(crate) mod email_keys;
pub(crate) mod feed;
pub(crate) mod outbox;
mod receive;
pub mod webhook_delivery;
pub(crate) mod webhook_progress;
