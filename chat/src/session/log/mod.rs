//! The events of a session: how they are appended, read, rewritten and erased.

pub(crate) mod beginning;
pub(crate) mod dedup;
pub(crate) mod disclosure;
pub(crate) mod encrypted;
pub(crate) mod erase;
pub(crate) mod event_log;
pub(crate) mod event_rewrite;
pub(crate) mod expiry;
pub(crate) mod history;
pub(crate) mod import;
pub(crate) mod message;
pub(crate) mod notes;
pub(super) mod restored;
pub(crate) mod unread;
