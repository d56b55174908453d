//! What leaves a shard: mails to other shards, the feed of events, e-mails and webhooks.

pub(crate) mod email;
pub(crate) mod email_keys;
pub(crate) mod feed;
pub(crate) mod outbox;
pub mod webhook_delivery;
pub(crate) mod webhook_progress;
