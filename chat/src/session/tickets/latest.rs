//! Reads which conversation of a session has the newest ticket number. The number itself is at the desk.

use crate::apply::Shard;
use crate::earlier::OldFeature;
use crate::outcome::ApplyError;
use crate::session::Session;
use crate::state::rows::Rows;
use proto::ids::SessionId;

/// The open or last conversation of a session.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LatestConversation {
    pub session: SessionId,
    /// Counts the conversations of the session from 1.
    pub conversation: u64,
    /// Milliseconds since 1970.
    pub opened_ms: u64,
    /// Whether the desk has numbered it, or will when the session's mail arrives.
    pub expects_number: bool,
}

impl Shard {
    /// `None`: the session has no conversation, or there are no numbers yet.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub(crate) fn latest_conversation(
        &self,
        rows: &dyn Rows,
        id: SessionId,
    ) -> Result<Option<LatestConversation>, ApplyError> {
        let read = |session: &Session| LatestConversation {
            session: id,
            conversation: session.conversations,
            opened_ms: session.stats.row().opened_ms,
            expects_number: session.bot.active().is_none() && (session.open.is_some() || session.last_agent.is_some()),
        };
        let latest = self.with_session(rows, id, read)?;
        Ok(latest.filter(|latest| latest.conversation > 0 && self.work.has(OldFeature::Tickets)))
    }
}
