//! Brings a chat back to agents when their reply cannot be emailed to its visitor.
//! Invariant: only a reply of an agent or an API key that the visitor has neither read nor answered does this.

use crate::apply::Work;
use crate::earlier::OldFeature;
use crate::outcome::ApplyError;
use crate::session::Session;
use crate::session::automatic::is_from_api_key;
use crate::session::tickets::turn::Turn;
use crate::state::rows::Rows;
use crate::state::timers::TimerQueue;
use proto::log::command::Party;
use proto::model::action::Act;
use proto::model::ticket::SPAM;
use proto::model::ticket_move::TicketMessage;
use proto::version::Feature;

/// How many of the newest events are searched for an unread reply.
const SCAN_MAX: u64 = 200;
/// An older reply is neither emailed to a new address, nor reported as undelivered.
pub(in crate::session) const REPLY_AGE_MS_MAX: u64 = 7 * 86_400_000;

impl Session {
    /// Whether this is a chat whose visitor agents still serve.
    pub(in crate::session) fn is_served(&self, work: &Work) -> bool {
        let is_blocked = self.check_visitor(Party::Visitor, work.clock_ms).is_some();
        self.link.get().is_none() && !self.has_status(SPAM) && !is_blocked
    }

    /// Where a search among the newest events begins.
    pub(in crate::session) fn first_recent_seq(&self) -> u64 {
        self.log.archived.last().max(self.log.head().saturating_sub(SCAN_MAX)) + 1
    }

    /// The seq of the oldest recent reply of the team, from `first` on, that waits for a visitor whom agents still serve.
    pub(crate) fn unread_reply(&self, rows: &dyn Rows, work: &Work, first: u64) -> Result<Option<u64>, ApplyError> {
        if !self.is_served(work) {
            return Ok(None);
        }
        let first = first.max(self.visitor_cursor.read + 1).max(self.first_recent_seq());
        let mut oldest = None;
        for seq in (first..=self.log.head()).rev() {
            let Some(event) = self.log.find(rows, self.id, seq)? else { break };
            match event.body.message_author() {
                _ if event.ts_ms + REPLY_AGE_MS_MAX < work.clock_ms => break,
                Some(Party::Agent(_)) => oldest = Some(seq),
                Some(Party::System) if work.has(Feature::Outbox) && is_from_api_key(&event.body) => oldest = Some(seq),
                Some(Party::Visitor) => break,
                _ => {}
            }
        }
        Ok(oldest)
    }

    /// Cancels the email, and removes `$undelivered`, once the visitor has read the reply in the chat.
    pub(in crate::session) fn on_visitor_read(&mut self, rows: &dyn Rows, work: &mut Work) -> Result<(), ApplyError> {
        work.cancel_missed_email(self.id, self.visitor_cursor.read);
        if self.undelivered().is_some() && self.unread_reply(rows, work, 0)?.is_none() {
            self.clear_unemailed(work);
        }
        Ok(())
    }

    /// Returns the chat to agents, here or in the session in which it continues.
    pub(crate) fn return_unemailed(&mut self, work: &mut Work, timers: &mut TimerQueue, address: String, reason: &str) {
        if let Some(into) = self.merged_into {
            self.send_ticket_message(work, into, TicketMessage::Unemailed { address, reason: Some(reason.to_owned()) });
        } else {
            self.return_with_note(work, timers, &address, format!("The reply could not be emailed: {reason}"));
        }
    }

    /// Reopens the chat, in which the visitor then waits for an answer again.
    pub(in crate::session) fn return_with_note(
        &mut self,
        work: &mut Work,
        timers: &mut TimerQueue,
        address: &str,
        text: String,
    ) {
        self.return_undelivered(self.id, work, timers, address);
        if !self.is_encrypted {
            self.log_act(self.id, work, Party::System, Act::Note { text, mentions: Vec::new() });
        }
        if self.open.is_some() && self.turn() == Turn::Theirs {
            self.owe_from_now(work);
            self.report_load(work);
        }
    }

    /// Removes `$undelivered` from a chat. On a channel, the queue does that.
    pub(crate) fn clear_unemailed(&mut self, work: &mut Work) {
        if self.link.get().is_none() && work.has(OldFeature::ChatBounces) {
            self.set_undelivered(self.id, work, None);
        }
    }
}
