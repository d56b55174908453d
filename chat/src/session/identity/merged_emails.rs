//! Connects the emails of a merged session with the session in which its visitor continues.
//! Invariant: reading there cancels an email, and a failure returns the conversation there. No address travels.

use crate::apply::{Shard, Work};
use crate::earlier::OldFeature;
use crate::outcome::ApplyError;
use crate::session::identity::merge::EMAIL;
use crate::session::{self, Session};
use crate::state::rows::Rows;
use proto::ids::SessionId;
use proto::log::command::Party;
use proto::model::action::Act;
use proto::model::ticket_move::TicketMessage;

impl Session {
    pub(crate) fn has_address(&self, address: &str) -> bool {
        let is_same = |own: String| own.trim_ascii().eq_ignore_ascii_case(address.trim_ascii());
        !address.is_empty() && self.detail(EMAIL).is_some_and(is_same)
    }

    /// The visitor has read or answered the events after `before`, up to `last`. Tells each session that was merged
    /// among them that its replies need no email.
    pub(in crate::session) fn report_merges_read(
        &self,
        rows: &dyn Rows,
        work: &mut Work,
        before: u64,
        last: u64,
    ) -> Result<(), ApplyError> {
        // Only a verified visitor is shown the earlier messages.
        if self.merged.is_empty() || self.proofs.is_empty() || !work.has(OldFeature::MergedEmails) {
            return Ok(());
        }
        for seq in (self.first_recent_seq().max(before + 1)..=last).rev() {
            let Some(event) = self.log.find(rows, self.id, seq)? else { break };
            if let Some((_, &Act::Merge { session, upto })) = event.body.act() {
                self.send_ticket_message(work, session, TicketMessage::Read { upto });
            } else if event.body.message_author() == Some(Party::Visitor) {
                // That message has reported the merges before it.
                break;
            }
        }
        Ok(())
    }
}

impl Shard {
    /// Applies `TicketMessage::Read`.
    pub(in crate::session) fn read_after_merge(
        &mut self,
        rows: &dyn Rows,
        id: SessionId,
        from: SessionId,
        upto: u64,
    ) -> Result<(), ApplyError> {
        if self.with_session(rows, id, |session| session.merged_into)?.flatten() == Some(from) {
            self.cursor(rows, id, Party::Visitor, upto, upto)?;
        }
        Ok(())
    }

    /// Applies `TicketMessage::Unemailed`. The chat that continues here returns to agents.
    pub(in crate::session) fn return_after_merge(
        &mut self,
        rows: &dyn Rows,
        id: SessionId,
        from: SessionId,
        address: &str,
        reason: Option<String>,
    ) -> Result<(), ApplyError> {
        let is_target =
            |one: &Session| one.merged.contains(&from) && one.merged_into.is_none() && one.is_served(&self.work);
        if self.with_session(rows, id, is_target)? != Some(true)
            || self.redirect_failed_reply(rows, id, from, address)?
        {
            return Ok(());
        }
        let work = &mut self.work;
        let Some(mut guard) = session::hold(&mut self.sessions, rows, id, work.tick)? else { return Ok(()) };
        let session = guard.change();
        // The chat was resolved before the sign-in, and the visitor has not written since.
        if session.conversations == 0 {
            session.begin(id, work, session.log.head(), None, &Default::default());
        }
        if let Some(reason) = reason {
            let note = format!("An earlier reply could not be emailed to {address}: {reason}");
            session.return_with_note(work, &mut self.timers, address, note);
        } else {
            session.set_undelivered(id, work, Some(address.to_owned()));
        }
        Ok(())
    }

    /// Removes `$undelivered`, also from the session in which the chat continues.
    pub(crate) fn on_missed_email_retried(&mut self, rows: &dyn Rows, id: SessionId) -> Result<(), ApplyError> {
        self.clear_failure(rows, id)?;
        self.tell_target(rows, id, |_| Some(TicketMessage::Retried))
    }

    pub(crate) fn clear_failure(&mut self, rows: &dyn Rows, id: SessionId) -> Result<(), ApplyError> {
        let session = session::hold(&mut self.sessions, rows, id, self.work.tick)?;
        if let Some(mut session) = session.filter(|session| session.undelivered().is_some()) {
            session.change().clear_unemailed(&mut self.work);
        }
        Ok(())
    }

    /// Mails the session that this one was merged into, if there is one.
    pub(crate) fn tell_target(
        &mut self,
        rows: &dyn Rows,
        id: SessionId,
        message: impl Fn(&Session) -> Option<TicketMessage>,
    ) -> Result<(), ApplyError> {
        let work = &mut self.work;
        if work.has(OldFeature::MergedEmails)
            && let Some(session) = session::hold(&mut self.sessions, rows, id, work.tick)?
            && let Some((into, message)) = session.merged_into.zip(message(&session))
        {
            session.send_ticket_message(work, into, message);
        }
        Ok(())
    }
}
