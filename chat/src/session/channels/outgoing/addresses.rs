//! Makes a chat's unread replies follow a changed address, and keeps the chat's copy of its unsubscription.
//! Invariant: a change only marks the emails. Sealing chooses their recipient, so order and repetition do not matter.

use super::{QUEUED_AGE_MS_MAX, UnreadReply};
use crate::apply::{Shard, Work};
use crate::directory::identifier_hash;
use crate::outcome::ApplyError;
use crate::recipient::{may_use_linked, recipient};
use crate::session::channels::unemailed::REPLY_AGE_MS_MAX;
use crate::session::identity::merge::EMAIL;
use crate::session::{self, Session};
use crate::state::rows::Rows;
use proto::ids::SessionId;
use proto::log::command::Mail;
use proto::model::action::Whose;
use proto::model::claim::{Basis, Claim};
use proto::model::directory::IdentifierKind;
use proto::model::outbox::Purpose;
use proto::model::ticket_move::{AddressChange, TicketMessage};
use proto::testing::mutants::Mutant;
use proto::version::Feature;

impl Shard {
    /// Called after a command has changed the session's email claims. `before` was its own recipient.
    pub(crate) fn on_address_changed(
        &mut self,
        rows: &dyn Rows,
        id: SessionId,
        before: Option<String>,
    ) -> Result<(), ApplyError> {
        let found = self.with_session(rows, id, |one| (one.own_recipient(), one.is_forgotten()))?;
        let Some((own, is_forgotten)) = found.filter(|_| self.work.has(Feature::Outbox)) else { return Ok(()) };
        let is_same = own.as_ref().zip(before.as_deref()).is_some_and(|(own, before)| own.is_address(before));
        if let Some(before) = before.filter(|_| !is_same) {
            self.report_unsubscribed(rows, id, &before)?;
            if !is_forgotten {
                self.retire_email_key(rows, id)?;
            }
        }
        if let Some(own) = own.filter(|own| own.basis == Basis::Confirmed && Mutant::ConfirmationTravels.is_on()) {
            let change = AddressChange { before: String::new(), after: own.text };
            self.tell_target(rows, id, |_| {
                Some(TicketMessage::Confirmed { change: change.clone(), is_by_agent: false })
            })?;
        }
        let work = &mut self.work;
        let Some(session) = session::hold(&mut self.sessions, rows, id, work.tick)? else { return Ok(()) };
        // A new address also gets the replies from before the upgrade, which may have gone to a mistyped one.
        let since_ms = if is_same { work.email_queues.upgraded_ms() } else { 0 };
        session.requeue_replies(rows, work, since_ms)
    }

    /// Applies `Mail::Recheck`: an address or a link of the session's customer has changed.
    pub(crate) fn recheck(&mut self, rows: &dyn Rows, id: SessionId) -> Result<(), ApplyError> {
        // The scan may not have reached the session, whose customer may have the same address.
        self.convert_email_settings(rows, id)?;
        let work = &mut self.work;
        // Its own address may be removed later, so that does not matter for the mark.
        let is_chat =
            |one: &Session| may_use_linked(&[], one.is_anonymous()) && !one.is_unused() && !one.is_forgotten();
        let session = session::hold(&mut self.sessions, rows, id, work.tick)?;
        let Some(session) = session.filter(|one| work.has(Feature::Outbox) && is_chat(one)) else { return Ok(()) };
        if session.merged_into.is_none() {
            let mut queue = work.email_queue(session.site, id);
            queue.is_linked = true;
            work.put_email_queue(id, queue);
        }
        if !session.may_use_linked() {
            return Ok(());
        }
        let since_ms = work.email_queues.upgraded_ms();
        session.requeue_replies(rows, work, since_ms)
    }

    /// Applies a `TicketMessage::Confirmed` that was sent before the upgrade. Sealing reads the address at its source.
    pub(crate) fn on_late_address(
        &mut self,
        rows: &dyn Rows,
        id: SessionId,
        address: String,
    ) -> Result<(), ApplyError> {
        if Mutant::ConfirmationTravels.is_on()
            && let Some(mut session) = session::hold(&mut self.sessions, rows, id, self.work.tick)?
        {
            session.change().set_attribute(Whose::Visitor, EMAIL.to_owned(), Some(address));
        }
        self.recheck(rows, id)
    }

    /// Reports the session's unsubscription to the directory. The session keeps it, because the mail may be delayed.
    pub(crate) fn convert_email_settings(&mut self, rows: &dyn Rows, id: SessionId) -> Result<(), ApplyError> {
        if !self.work.has(Feature::Outbox) || !self.emails.settings(rows, id)?.preferences.unsubscribed {
            return Ok(());
        }
        match self.with_session(rows, id, Session::own_recipient)?.flatten() {
            Some(own) => self.report_unsubscribed(rows, id, &own.text),
            None => Ok(()),
        }
    }

    fn report_unsubscribed(&mut self, rows: &dyn Rows, id: SessionId, address: &str) -> Result<(), ApplyError> {
        if self.emails.settings(rows, id)?.preferences.unsubscribed
            && let Some(site) = self.with_session(rows, id, |session| session.site)?
            && let Some(address) = identifier_hash(site, IdentifierKind::Email, address)
        {
            self.work.mail(Mail::Unsubscribed { site, address });
        }
        Ok(())
    }

    /// Applies `OutboxChange::Subscription`. The copy is only ever about the session's own address.
    pub(super) fn show_subscription(
        &mut self,
        rows: &dyn Rows,
        id: SessionId,
        address: u128,
        is_unsubscribed: bool,
    ) -> Result<(), ApplyError> {
        let upgraded_ms = self.work.email_queues.upgraded_ms();
        let last_email = |one: &Session| (one.site, one.last_visitor_email(rows, upgraded_ms));
        if is_unsubscribed
            && let Some((site, seq)) = self.with_session(rows, id, last_email)?
            && let Some(seq) = seq?
        {
            let mut queue = self.work.email_queue(site, id);
            queue.unsubscribed_after = seq;
            self.work.put_email_queue(id, queue);
        }
        let own = |one: &Session| identifier_hash(one.site, IdentifierKind::Email, &one.own_recipient()?.text);
        let mut settings = self.emails.settings(rows, id)?;
        if settings.preferences.unsubscribed != is_unsubscribed
            && self.with_session(rows, id, own)? == Some(Some(address))
        {
            settings.preferences.unsubscribed = is_unsubscribed;
            self.put_preferences(id, settings);
        }
        Ok(())
    }
}

impl Session {
    pub(super) fn own_recipient(&self) -> Option<Claim> {
        recipient(&self.claims(), self.is_anonymous(), &[])
    }

    pub(super) fn may_use_linked(&self) -> bool {
        may_use_linked(&self.claims(), self.is_anonymous())
    }

    /// The unread replies that a new address gets. They begin with the team's first one since this time.
    pub(super) fn replies_for_new_address(
        &self,
        rows: &dyn Rows,
        work: &Work,
        since_ms: u64,
    ) -> Result<Vec<UnreadReply>, ApplyError> {
        if !self.is_served(work) || !self.may_have_address(work) {
            return Ok(Vec::new());
        }
        let since_ms = since_ms.max(work.clock_ms.saturating_sub(REPLY_AGE_MS_MAX));
        let replies = self.find_unread(rows, 0)?.replies.into_iter();
        Ok(replies.skip_while(|reply| !reply.is_by_team || reply.ts_ms < since_ms).collect())
    }

    /// Queues the agents' unread replies since this time, and has every email about replies sealed again.
    fn requeue_replies(&self, rows: &dyn Rows, work: &mut Work, since_ms: u64) -> Result<(), ApplyError> {
        let replies = self.replies_for_new_address(rows, work, since_ms)?;
        if let Some((oldest, newest)) = replies.first().zip(replies.last()) {
            let queued_ms = oldest.ts_ms.max(work.clock_ms.saturating_sub(QUEUED_AGE_MS_MAX));
            self.add_waiting(work, Purpose::Missed, (oldest.seq, newest.seq), queued_ms);
        }
        work.change_emails(self.id, |emails| {
            for email in emails.iter_mut().filter(|email| email.is_about_replies()) {
                email.rechecks = email.rechecks.saturating_add(1);
            }
        });
        Ok(())
    }
}
