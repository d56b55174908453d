//! Copies addresses and unsubscriptions between a merged session and its target, as format 6 does.
//! Invariant: a sign-in sends a reply to another address only if the given one has failed, because the person who signs
//! in on a shared computer may be someone else.

use super::OldFeature;
use crate::apply::Shard;
use crate::outcome::ApplyError;
use crate::session::identity::merge::EMAIL;
use crate::session::{self, Session};
use crate::state::rows::Rows;
use proto::ids::{SessionId, SiteId};
use proto::log::command::Party;
use proto::model::action::{Act, Whose};
use proto::model::ticket_move::{AddressChange, TicketMessage};
use proto::version::Feature;

impl Session {
    /// Whether this session's address may get the replies of one that was merged into it. An anonymous visitor might be
    /// impersonating that customer.
    fn may_get_merged_replies(&self) -> bool {
        self.is_identified() || self.tokens.is_empty()
    }
}

impl Shard {
    /// Before version 6, a supervisor's merge invalidates the links and reply addresses of the merged session.
    pub(crate) fn revoke_keys_for_merge(&mut self, rows: &dyn Rows, id: SessionId) -> Result<(), ApplyError> {
        if self.work.has(OldFeature::MergedEmails) { Ok(()) } else { self.revoke_email_keys(rows, id) }
    }

    /// Applies `TicketMessage::NoAddress`. The supervisor has vouched that both customers are the same person, and an
    /// address that was only typed may be wrong.
    pub(crate) fn offer_address(&mut self, rows: &dyn Rows, id: SessionId, from: SessionId) -> Result<(), ApplyError> {
        if self.with_session(rows, id, Session::may_get_merged_replies)? == Some(true) {
            self.share_address(rows, id, Some(from), "", true)?;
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
        let is_shared = self.work.has(OldFeature::MergedEmails) && !self.work.has(Feature::Outbox);
        let work = &mut self.work;
        let session = session::hold(&mut self.sessions, rows, id, work.tick)?;
        let Some(session) = session.filter(|_| is_shared) else { return Ok(()) };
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
    pub(crate) fn adopt_address(
        &mut self,
        rows: &dyn Rows,
        id: SessionId,
        from: SessionId,
        AddressChange { before, after }: AddressChange,
        is_by_agent: bool,
    ) -> Result<(), ApplyError> {
        if self.work.has(Feature::Outbox) {
            return self.on_late_address(rows, id, after);
        }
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
        if self.work.has(Feature::Outbox) {
            return self.convert_email_settings(rows, id);
        }
        self.tell_target(rows, id, |session| Some(TicketMessage::Unsubscribed { address: session.detail(EMAIL)? }))
    }

    /// Applies `TicketMessage::Unsubscribed`.
    pub(crate) fn unsubscribe_after_merge(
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

    /// Sends a merged session's failed reply to this session's address instead. Returns false if it has no other one.
    pub(crate) fn redirect_failed_reply(
        &mut self,
        rows: &dyn Rows,
        id: SessionId,
        from: SessionId,
        address: &str,
    ) -> Result<bool, ApplyError> {
        let has_other =
            |one: &Session| one.attribute(EMAIL).is_some() && !one.has_address(address) && one.may_get_merged_replies();
        if self.work.has(Feature::Outbox)
            || self.with_session(rows, id, has_other)? != Some(true)
            || self.emails.settings(rows, id)?.preferences.unsubscribed
        {
            return Ok(false);
        }
        self.share_address(rows, id, Some(from), address, false).map(|()| true)
    }
}
