//! Brings a chat back to agents when their reply cannot be emailed to its visitor.
//! Invariant: only an agent's reply that the visitor has neither read nor answered does this.

use crate::apply::Work;
use crate::outcome::ApplyError;
use crate::session::Session;
use crate::session::merge::EMAIL;
use crate::session::turn::Turn;
use crate::state::rows::Rows;
use crate::state::timers::TimerQueue;
use proto::log::command::Party;
use proto::model::action::Act;
use proto::model::ticket::SPAM;
use proto::version::Feature;

/// How many of the newest events are searched for an unread reply.
const SCAN_MAX: u64 = 200;
/// An older reply is neither emailed to a new address, nor reported as undelivered.
const REPLY_AGE_MS_MAX: u64 = 7 * 86_400_000;

impl Session {
    /// The seq of the oldest recent reply of an agent, from `first` on, that waits for a visitor whom agents still serve
    /// here.
    pub(crate) fn unread_reply(&self, rows: &dyn Rows, work: &Work, first: u64) -> Result<Option<u64>, ApplyError> {
        let is_blocked = self.check_visitor(Party::Visitor, work.clock_ms).is_some();
        if self.link.get().is_some() || self.merged_into.is_some() || self.has_status(SPAM) || is_blocked {
            return Ok(None);
        }
        let head = self.log.head();
        let after = self.visitor_cursor.read.max(self.log.archived.last()).max(head.saturating_sub(SCAN_MAX));
        let mut oldest = None;
        for seq in (first.max(after + 1)..=head).rev() {
            let Some(event) = self.log.find(rows, self.id, seq)? else { break };
            match event.body.message_author() {
                _ if event.ts_ms + REPLY_AGE_MS_MAX < work.clock_ms => break,
                Some(Party::Agent(_)) => oldest = Some(seq),
                Some(Party::Visitor) => break,
                _ => {}
            }
        }
        Ok(oldest)
    }

    /// Removes `$undelivered` once the visitor has read the reply in the chat.
    pub(super) fn on_visitor_read(&mut self, rows: &dyn Rows, work: &mut Work) -> Result<(), ApplyError> {
        if self.undelivered().is_some() && self.unread_reply(rows, work, 0)?.is_none() {
            self.clear_unemailed(work);
        }
        Ok(())
    }

    /// Reopens the chat, in which the visitor then waits for an answer again.
    pub(crate) fn return_unemailed(&mut self, work: &mut Work, timers: &mut TimerQueue, reason: &str) {
        let address = self.detail(EMAIL).unwrap_or_default();
        self.return_undelivered(self.id, work, timers, &address);
        if !self.is_encrypted {
            let text = format!("The reply could not be emailed: {reason}");
            self.log_act(self.id, work, Party::System, Act::Note { text, mentions: Vec::new() });
        }
        if self.open.is_some() && self.turn() == Turn::Theirs {
            self.owe_from_now(work);
            self.report_load(work);
        }
    }

    /// Removes `$undelivered` from a chat. On a channel, the queue does that.
    pub(crate) fn clear_unemailed(&mut self, work: &mut Work) {
        if self.link.get().is_none() && work.has(Feature::ChatBounces) {
            self.set_undelivered(self.id, work, None);
        }
    }
}
