//! Finds out whether an event began a conversation. No event records that, so it is derived from the history.
//! Invariant: a conversation that is reopened, or that continues in another session, does not begin again.

use crate::apply::Shard;
use crate::limits::PRECONDITION_SCAN_MAX;
use crate::outcome::ApplyError;
use crate::session::Session;
use crate::session::log::history::{self, HistoryRange};
use crate::session::tickets::preconditions::is_open_after;
use crate::state::rows::Rows;
use proto::ids::SessionId;
use proto::log::command::{Event, EventBody, Party};
use proto::model::action::Act;

/// Whether an event can begin a conversation. It needs no session, so most events are ruled out without a read.
pub fn can_begin_conversation(body: &EventBody) -> bool {
    body.message_author() == Some(Party::Visitor) || matches!(body.act(), Some((_, Act::Reopen { conversation: 0 })))
}

impl Shard {
    /// Whether this event of the session began a conversation. Side conversations do not count.
    /// # Errors
    /// `ApplyError` when rows cannot be read. It reads the archive only for an archived event.
    pub fn began_conversation(&self, rows: &dyn Rows, id: SessionId, event: &Event) -> Result<bool, ApplyError> {
        if !can_begin_conversation(&event.body) {
            return Ok(false);
        }
        self.with_session(rows, id, |session| session.began_with(rows, event))?.unwrap_or(Ok(false))
    }
}

impl Session {
    fn began_with(&self, rows: &dyn Rows, event: &Event) -> Result<bool, ApplyError> {
        // Most events are newer than the latest opening.
        if self.is_side() || (1..event.ts_ms).contains(&self.stats.row().opened_ms) {
            return Ok(false);
        }
        let archived = Some(self.log.archived.last()).filter(|last| *last < event.seq).unwrap_or(0);
        let oldest = archived.max(self.erased).max(event.seq.saturating_sub(PRECONDITION_SCAN_MAX));
        let shows_state = |event: &Event| is_open_after(&event.body).is_some();
        match self.find_last_between(rows, self.id, oldest, event.seq - 1, shows_state)?.as_deref() {
            Some(&Event { body: EventBody::Closed { conversation, .. }, .. }) => {
                Ok(self.conversations > conversation && !self.is_closed_again(rows, conversation, event.seq)?)
            }
            Some(_) => Ok(false),
            // Archived and erased conversations were closed. An email thread reopens its last one.
            None => Ok(oldest == 0 || self.link.thread().is_none()),
        }
    }

    /// Whether the conversation is closed once more after `seq`, so that it must have been reopened.
    fn is_closed_again(&self, rows: &dyn Rows, number: u64, seq: u64) -> Result<bool, ApplyError> {
        let limit = PRECONDITION_SCAN_MAX as usize;
        let page = history::read(rows, self.id, &self.log, HistoryRange::After(seq), limit, usize::MAX)?;
        let closes =
            |body: &EventBody| matches!(body, EventBody::Closed { conversation, .. } if *conversation == number);
        Ok(page.events.iter().any(|event| closes(&event.body)))
    }
}
