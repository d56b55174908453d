//! The state that a socket keeps for a send until its ack.
//! Invariant: the text is not copied. The socket shares the call with the router, which keeps it for retries.

use super::socket::error_of;
use node_base::shedding::message_size;
use parking_lot::Mutex;
use proto::client::{ErrorCode, ErrorInfo};
use proto::ids::SessionId;
use proto::log::command::{Command, EventBody};
use proto::model::action::Act;
use proto::model::end_to_end::EncryptedEvent;
use proto::peer::{Refused, ShardCall, ShardReply};
use std::sync::Arc;
use std::time::Instant;
use tokio::sync::oneshot;

/// A send that waits for its ack.
pub struct Sent {
    /// The id of the client's frame.
    pub id: u64,
    pub session: SessionId,
    /// Proposes a `Send`, a `SendEncrypted`, an `Act` or a `RejectSend`.
    pub call: Arc<ShardCall>,
    /// False for an act.
    pub is_message: bool,
    /// True if the `RejectSend` replaces a text that exceeds the `message_bytes_max` setting.
    pub is_too_large: bool,
    pub started: Instant,
    /// The requests that wait for this message's seq. A rejection drops them.
    pub waiters: Mutex<Vec<oneshot::Sender<u64>>>,
}

impl Sent {
    pub fn cid(&self) -> &str {
        match self.call.as_ref() {
            ShardCall::Propose(
                Command::Send { cid, .. } | Command::Act { cid, .. } | Command::RejectSend { cid, .. },
            ) => cid,
            ShardCall::Propose(Command::SendEncrypted { cid, .. }) => cid,
            _ => unreachable!("a send is one of these commands"),
        }
    }

    /// Returns the error for a reply that is not an ack.
    pub fn error(&self, reply: &ShardReply) -> ErrorInfo<'static> {
        match reply {
            ShardReply::Refused(Refused::Blocked) if self.is_too_large => {
                ErrorInfo::new(ErrorCode::TooLarge, message_size::error_text())
            }
            _ => error_of(reply),
        }
    }

    /// The event that this send created, for the other sockets of this node.
    /// Returns `None` if only the leader knows it: attachment details, the conversation's spelling of a label, and
    /// whether an edit or a recall targets a note and is therefore private.
    pub fn body(&self) -> Option<EventBody> {
        let ShardCall::Propose(command) = self.call.as_ref() else { return None };
        event_body(command)
    }
}

/// The event that a command creates if it is stored as sent. Returns `None` if only the leader knows it.
pub fn event_body(command: &Command) -> Option<EventBody> {
    match command.clone() {
        Command::Send { from, device, n, cid, text, reply_to, attachments, .. } if attachments.is_empty() => {
            Some(EventBody::Message { from, device, n, cid, text, reply_to, attachments: Vec::new() })
        }
        Command::Act { act: Act::Label { .. } | Act::Edit { .. } | Act::Recall { .. }, .. } => None,
        Command::Act { from, device, n, cid, act, .. } => Some(EventBody::Act { from, device, n, cid, act }),
        Command::SendEncrypted { from, device, n, cid, content, .. } if content.attachments.is_empty() => {
            let (envelope, attachments) = (content.envelope, Vec::new());
            Some(EventBody::Encrypted(Box::new(EncryptedEvent { from, device, n, cid, envelope, attachments })))
        }
        _ => None,
    }
}
