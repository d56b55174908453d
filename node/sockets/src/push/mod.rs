//! Delivers events to the sockets that follow them: leaders push to the subscribed nodes, and each node's hub pushes to
//! its sockets.
//! Invariant: a lost or reordered push causes a history read, never a lost event.

mod accounts;
mod admission;
mod attach_queue;
mod hub;
mod inbox;
pub(crate) mod inbox_filter;
mod queue_position;
mod repair;
mod replay;
pub mod replying;
mod retry;
mod subscribe;
pub mod subscriptions;
mod visitors;

pub use accounts::watch_accounts;
pub use admission::SocketLimits;
pub use attach_queue::AttachQueue;
pub use hub::{Hub, SOCKETS_MAX};
pub use inbox::OverviewFollower;
pub use retry::Missed;
pub use subscriptions::Subscribers;
