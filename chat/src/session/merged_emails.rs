//! Connects the emails of a merged session with the session in which its visitor continues.
//! Invariant: a sign-in sends a reply to another address only if the given one has failed, because the person who signs
//! in on a shared computer may be someone else.

use crate::apply::{Shard, Work};
use crate::earlier::OldFeature;
use crate::outcome::ApplyError;
use crate::session::merge::EMAIL;
use crate::session::{self, Session};
use crate::state::rows::Rows;
use proto::ids::{SessionId, SiteId};
use proto::log::command::Party;
use proto::model::action::{Act, Whose};
use proto::model::ticket_move::{AddressChange, TicketMessage};

impl Session {
    pub(super) fn has_address(&self, address: &str) -> bool {
        let is_same = |own: String| own.trim_ascii().eq_ignore_ascii_case(address.trim_ascii());
        !address.is_empty() && self.detail(EMAIL).is_some_and(is_same)
    }

    /// Whether this session's address may get the replies of one that was merged into it. An anonymous visitor might be
    /// impersonating that customer.
    fn may_get_merged_replies(&self) -> bool {
        self.is_identified() || self.tokens.is_empty()
    }

    /// The visitor has read or answered the events after `before`, up to `last`. Tells each session that was merged
    /// among them that its replies need no email.
    pub(super) fn report_merges_read(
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
    /// Before version 6, a supervisor's merge invalidates the links and reply addresses of the merged session.
    pub(super) fn revoke_keys_for_merge(&mut self, rows: &dyn Rows, id: SessionId) -> Result<(), ApplyError> {
        if self.work.has(OldFeature::MergedEmails) { Ok(()) } else { self.revoke_email_keys(rows, id) }
    }

    /// Applies `TicketMessage::NoAddress`. The supervisor has vouched that both customers are the same person, and an
    /// address that was only typed may be wrong.
    pub(super) fn offer_address(&mut self, rows: &dyn Rows, id: SessionId, from: SessionId) -> Result<(), ApplyError> {
        if self.with_session(rows, id, Session::may_get_merged_replies)? == Some(true) {
            self.share_address(rows, id, Some(from), "", true)?;
        }
        Ok(())
    }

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

    /// Applies `TicketMessage::Unemailed`. The reply goes to this session's address, or else the chat returns to agents.
    pub(super) fn return_after_merge(
        &mut self,
        rows: &dyn Rows,
        id: SessionId,
        from: SessionId,
        address: &str,
        reason: Option<String>,
    ) -> Result<(), ApplyError> {
        let is_unsubscribed = self.emails.settings(rows, id)?.preferences.unsubscribed;
        let work = &mut self.work;
        let is_target = |one: &Session| one.merged.contains(&from) && one.merged_into.is_none() && one.is_served(work);
        let guard = session::hold(&mut self.sessions, rows, id, work.tick)?;
        let Some(mut guard) = guard.filter(|one| is_target(one)) else { return Ok(()) };
        let has_other = guard.attribute(EMAIL).is_some() && !guard.has_address(address);
        if has_other && guard.may_get_merged_replies() && !is_unsubscribed {
            drop(guard);
            return self.share_address(rows, id, Some(from), address, false);
        }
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

    /// Tells the merged sessions, or only the one that is given, the confirmed address of this one. `before` is the
    /// confirmed address that it replaces.
    pub(crate) fn share_address(
        &mut self,
        rows: &dyn Rows,
        id: SessionId,
        only: Option<SessionId>,
        before: &str,
        is_by_agent: bool,
    ) -> Result<(), ApplyError> {
        let is_unsubscribed = self.emails.settings(rows, id)?.preferences.unsubscribed;
        let work = &mut self.work;
        let session = session::hold(&mut self.sessions, rows, id, work.tick)?;
        let Some(session) = session.filter(|_| work.has(OldFeature::MergedEmails)) else { return Ok(()) };
        let is_confirmed = session.attribute(EMAIL).is_some() || session.has_mailbox();
        let Some(address) = session.detail(EMAIL).filter(|_| is_confirmed) else { return Ok(()) };
        let message = match is_unsubscribed {
            true => TicketMessage::Unsubscribed { address },
            false => {
                let change = AddressChange { before: before.to_owned(), after: address };
                TicketMessage::Confirmed { change, is_by_agent }
            }
        };
        for &merged in session.merged.iter().filter(|merged| only.is_none_or(|only| only == **merged)) {
            session.send_ticket_message(work, merged, message.clone());
        }
        Ok(())
    }

    /// Applies `TicketMessage::Confirmed`. As in any session, a newly confirmed address gets the unread replies.
    pub(super) fn adopt_address(
        &mut self,
        rows: &dyn Rows,
        id: SessionId,
        from: SessionId,
        AddressChange { before, after }: AddressChange,
        is_by_agent: bool,
    ) -> Result<(), ApplyError> {
        let has_failed = self.has_dead_missed_email(rows, id)?;
        let work = &mut self.work;
        let guard = session::hold(&mut self.sessions, rows, id, work.tick)?;
        let Some(mut guard) = guard.filter(|one| one.merged_into == Some(from)) else { return Ok(()) };
        let is_confirmed = guard.attribute(EMAIL).is_some();
        let is_same = guard.has_address(&after);
        let is_corrected = guard.has_address(&before) || is_by_agent && (has_failed || !is_confirmed);
        let is_adopted = if is_same { !is_confirmed } else { is_corrected };
        if !is_adopted || guard.unread_reply(rows, work, 0)?.is_none() {
            return Ok(());
        }
        let session = guard.change();
        session.set_attribute(Whose::Visitor, EMAIL.to_owned(), Some(after.clone()));
        let act = Act::Attribute { whose: Whose::Visitor, name: EMAIL.to_owned(), value: Some(after) };
        session.log_act(id, work, Party::System, act);
        drop(guard);
        if is_same { Ok(()) } else { self.rotate_email_key(rows, id) }
    }

    /// If the session is merged, its visitor also wants no emails to this address from the other session.
    pub(crate) fn pass_on_unsubscribe(&mut self, rows: &dyn Rows, id: SessionId) -> Result<(), ApplyError> {
        self.tell_target(rows, id, |session| Some(TicketMessage::Unsubscribed { address: session.detail(EMAIL)? }))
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

    /// Applies `TicketMessage::Unsubscribed`.
    pub(super) fn unsubscribe_after_merge(
        &mut self,
        rows: &dyn Rows,
        id: SessionId,
        site: SiteId,
        address: &str,
    ) -> Result<(), ApplyError> {
        let has_address = |session: &Session| session.site == site && session.has_address(address);
        let mut settings = self.emails.settings(rows, id)?;
        if !settings.preferences.unsubscribed && self.with_session(rows, id, has_address)? == Some(true) {
            settings.preferences.unsubscribed = true;
            self.put_preferences(id, settings);
            self.pass_on_unsubscribe(rows, id)?;
        }
        Ok(())
    }
}
