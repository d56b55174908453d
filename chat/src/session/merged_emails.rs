//! Connects the emails of a merged session with the session in which its visitor continues.
//! Invariant: a reply is emailed only to the address that was given in its own session, because the person who signs in
//! on a shared computer may be someone else.

use crate::apply::{Shard, Work};
use crate::outcome::ApplyError;
use crate::session::merge::EMAIL;
use crate::session::{self, Session};
use crate::state::rows::Rows;
use proto::ids::{SessionId, SiteId};
use proto::log::command::Party;
use proto::model::action::Act;
use proto::model::ticket_move::TicketMessage;
use proto::version::Feature;

impl Session {
    /// Tells each session whose merge the visitor has just read past that its replies need no email.
    pub(super) fn report_merges_read(&self, rows: &dyn Rows, work: &mut Work, before: u64) -> Result<(), ApplyError> {
        if self.merged.is_empty() || !work.has(Feature::MergedEmails) {
            return Ok(());
        }
        for seq in self.first_recent_seq().max(before + 1)..=self.visitor_cursor.read {
            let event = self.log.find(rows, self.id, seq)?;
            if let Some((_, &Act::Merge { session, upto })) = event.as_ref().and_then(|event| event.body.act()) {
                self.send_ticket_message(work, session, TicketMessage::Read { upto });
            }
        }
        Ok(())
    }
}

impl Shard {
    /// Applies `TicketMessage::Read`.
    pub(super) fn read_after_merge(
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

    /// Applies `TicketMessage::Unemailed`.
    pub(super) fn return_after_merge(
        &mut self,
        rows: &dyn Rows,
        id: SessionId,
        from: SessionId,
        address: &str,
        reason: &str,
    ) -> Result<(), ApplyError> {
        let work = &mut self.work;
        let is_target = |one: &Session| one.merged.contains(&from) && one.merged_into.is_none() && one.is_served(work);
        let guard = session::hold(&mut self.sessions, rows, id, work.tick)?;
        let Some(mut guard) = guard.filter(|one| is_target(one)) else { return Ok(()) };
        let session = guard.change();
        // The chat was resolved before the sign-in, and the visitor has not written since.
        if session.conversations == 0 {
            session.begin(id, work, session.log.head(), None, &Default::default());
        }
        let note = format!("An earlier reply could not be emailed to {address}: {reason}");
        session.return_with_note(work, &mut self.timers, address, note);
        Ok(())
    }

    /// If the session is merged, its visitor also wants no emails to this address from the other session.
    pub(crate) fn pass_on_unsubscribe(&mut self, rows: &dyn Rows, id: SessionId) -> Result<(), ApplyError> {
        let work = &mut self.work;
        if let Some(session) = session::hold(&mut self.sessions, rows, id, work.tick)?
            && let Some((into, address)) = session.merged_into.zip(session.detail(EMAIL))
            && work.has(Feature::MergedEmails)
        {
            session.send_ticket_message(work, into, TicketMessage::Unsubscribed { address });
        }
        Ok(())
    }

    /// Applies `TicketMessage::Unsubscribed`.
    pub(super) fn unsubscribe_after_merge(
        &mut self,
        rows: &dyn Rows,
        id: SessionId,
        site: SiteId,
        address: &str,
    ) -> Result<(), ApplyError> {
        let is_same = |known: String| known.trim().eq_ignore_ascii_case(address.trim());
        let has_address = |session: &Session| session.site == site && session.detail(EMAIL).is_some_and(is_same);
        if self.with_session(rows, id, has_address)? == Some(true) {
            let mut settings = self.emails.settings(rows, id)?;
            settings.preferences.unsubscribed = true;
            self.put_preferences(id, settings);
        }
        Ok(())
    }
}
