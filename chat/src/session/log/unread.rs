//! Finds the replies in a chat that its visitor has not read, so that the site can notify them.
//! Invariant: only the newest reply reports them, so a series of replies causes one notification.

use crate::apply::Shard;
use crate::archive::is_message;
use crate::outcome::ApplyError;
use crate::session::Session;
use crate::state::rows::Rows;
use proto::ids::SessionId;
use proto::log::command::{Event, EventBody, Party};
use proto::model::action::Act;

/// The replies that a visitor has neither read nor answered, without recalled ones.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UnreadReplies {
    pub newest: Event,
    /// At least 1. Only the last `PRECONDITION_SCAN_MAX` events are counted.
    pub count: u64,
}

/// Whether an agent or a bot wrote this to the visitor. It may have been recalled since.
pub fn is_reply(body: &EventBody) -> bool {
    matches!(body.message_author(), Some(Party::Agent(_) | Party::Bot(_)))
        || matches!(body.act(), Some((Party::Bot(_), Act::Ask { .. })))
}

impl Shard {
    /// Returns the unread replies, unless there is a newer reply than the one at `seq`.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub(crate) fn unread_replies(
        &self,
        rows: &dyn Rows,
        id: SessionId,
        seq: u64,
    ) -> Result<Option<UnreadReplies>, ApplyError> {
        self.with_session(rows, id, |session| session.unread_replies(rows, seq))?.unwrap_or(Ok(None))
    }
}

impl Session {
    fn unread_replies(&self, rows: &dyn Rows, seq: u64) -> Result<Option<UnreadReplies>, ApplyError> {
        let read = self.visitor_cursor.read;
        // A channel notifies its users itself. The visitor of a merged session has moved to another one.
        if seq <= read || self.link.get().is_some() || self.merged_into.is_some() {
            return Ok(None);
        }
        let mut unread: Option<UnreadReplies> = None;
        self.find_last(rows, self.id, self.log.head(), |event| {
            // A visitor who writes has read the earlier messages, even if their page closed before it reported that.
            if event.seq <= read || event.body.message_author() == Some(Party::Visitor) {
                return true;
            }
            if is_reply(&event.body) && event.seq > seq {
                return true;
            }
            if is_reply(&event.body) && is_message(&event.body) {
                unread.get_or_insert_with(|| UnreadReplies { newest: event.clone(), count: 0 }).count += 1;
            }
            false
        })?;
        Ok(unread)
    }
}
