//! Reads the part of a conversation that a bot gets.

use crate::{ApplyError, HistoryRange, Rows, SessionView, Shard};
use proto::ids::SessionId;
use proto::log::command::Event;
use std::sync::Arc;

impl Shard {
    /// Returns a session with the newest `count` events of its open conversation, or `None` if it has none open.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn bot_input(
        &self,
        rows: &dyn Rows,
        id: SessionId,
        count: u64,
    ) -> Result<Option<(SessionView, Vec<Event>)>, ApplyError> {
        let Some(view) = self.session(rows, id)? else { return Ok(None) };
        let Some(open) = view.open else { return Ok(None) };
        // After a handoff, `first_seq` is the event that queued the conversation.
        let from = if view.bot.is_some() { open.first_seq - 1 } else { view.erased };
        let range = HistoryRange::After(from.max(view.head.saturating_sub(count)));
        let events = self.history(rows, id, range, count as usize, usize::MAX)?.map(|page| page.events);
        Ok(Some((view, events.into_iter().flatten().map(Arc::unwrap_or_clone).collect())))
    }
}
