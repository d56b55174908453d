//! Connects the nodes: one TLS connection per pair, with lanes for different kinds of messages, calls and their
//! answers.
//! Invariant: messages of one lane arrive in order. A message for a full lane is refused at once.

pub(crate) mod frame;
mod hello;
mod incarnation;
mod link;
mod peer;
mod socket;

pub use frame::{Lane, Message, MessageKind};
pub use hello::{HandshakeError, read_message, write_message};
pub(crate) use incarnation::Incarnation;
pub use link::{DUPLICATE_TEXT, Inbound, NOT_MEMBER_TEXT, Transport, TransportConfig, dial_join};
pub use peer::{CallError, Caller, Peer, PendingCall};
pub use socket::{Listener, Socket, listen, set_send_timeout};
