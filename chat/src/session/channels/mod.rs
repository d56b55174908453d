//! Conversations by email and on messaging platforms: who is on a thread, and what is sent to them.

pub(crate) mod audience;
pub(super) mod bounces;
pub(crate) mod channel;
pub(crate) mod channel_rating;
pub(super) mod channel_work;
pub(super) mod echo;
pub(super) mod filtered;
pub(super) mod new_address;
pub(crate) mod open_thread;
pub(crate) mod outgoing;
pub(super) mod participants;
pub(crate) mod replies;
pub(super) mod resend;
pub(crate) mod thread;
pub(super) mod undelivered;
pub(super) mod unemailed;
