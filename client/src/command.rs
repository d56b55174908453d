//! The commands that a client's handles send to its driver.

use proto::client::{Content, Verb};
use proto::ids::SessionId;
use tokio::sync::oneshot;

use super::outbox::AckReply;
use super::requests::RequestReply;

pub(super) enum Command {
    Send {
        session: SessionId,
        content: Content<'static>,
        reply: AckReply,
    },
    Request {
        verb: Verb<'static>,
        reply: RequestReply,
    },
    /// The node has confirmed a request to start or stop watching a session.
    Watched {
        session: SessionId,
        on: bool,
    },
    /// Asks for the seq of the visitor's last unacked message. `reply` is dropped if there is none, or it is refused.
    PendingSeq {
        session: SessionId,
        reply: oneshot::Sender<u64>,
    },
    /// Closes the connection and connects to the next node.
    Hop,
}
