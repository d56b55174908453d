//! What a socket remembers of a send until its ack.
//! Invariant: the text is not copied for this: the socket shares the call with the router, which keeps it for repeats.

use proto::ids::SessionId;
use proto::log::command::{Command, EventBody};
use proto::model::action::Act;
use proto::peer::ShardCall;
use std::sync::Arc;
use std::time::Instant;

/// A send that waits for its ack.
pub struct Sent {
    /// The id of the client's frame.
    pub id: u64,
    pub session: SessionId,
    /// Proposes a `Send`, an `Act` or a `Bar`.
    pub call: Arc<ShardCall>,
    /// False for an act.
    pub is_message: bool,
    pub started: Instant,
}

impl Sent {
    pub fn cid(&self) -> &str {
        match self.call.as_ref() {
            ShardCall::Propose(Command::Send { cid, .. } | Command::Act { cid, .. } | Command::Bar { cid, .. }) => cid,
            _ => unreachable!("a send is one of these commands"),
        }
    }

    /// The event that this send created, for the other sockets of this node.
    /// `None` if only the leader knows it: the details of attachments, how the conversation spells a label, and whether an edit or a recall
    /// is of a note and therefore private.
    pub fn body(&self) -> Option<EventBody> {
        let ShardCall::Propose(command) = self.call.as_ref() else { return None };
        match command.clone() {
            Command::Send { from, device, n, cid, text, reply_to, attachments, .. } if attachments.is_empty() => {
                Some(EventBody::Message { from, device, n, cid, text, reply_to, attachments: Vec::new() })
            }
            Command::Act { act: Act::Label { .. } | Act::Edit { .. } | Act::Recall { .. }, .. } => None,
            Command::Act { from, device, n, cid, act, .. } => Some(EventBody::Act { from, device, n, cid, act }),
            _ => None,
        }
    }
}
