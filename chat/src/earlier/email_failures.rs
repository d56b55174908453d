//! Handles the failure of an email about missed messages in format 6: the chat returns to agents, and a corrected
//! address gets the unread replies.
//! Invariant: bounces add at most one email to a session, because its visitor could forge them.

use super::email_queue::{UNDELIVERABLE_RETENTION_MS, new};
use crate::apply::Shard;
use crate::earlier::OldFeature;
use crate::outcome::{ApplyError, Rejection, Reply};
use crate::session::channels::outgoing::sanitize_reason;
use crate::session::identity::merge::EMAIL;
use crate::session::{self, Session};
use crate::state::rows::Rows;
use proto::ids::SessionId;
use proto::model::email::{AWAITING_CONFIRMATION_TEXT, BouncedEmail, Email, EmailKind, EmailStage};
use proto::version::Feature;

/// The leader finds a new reply after two seconds, and must still be able to add it to this email.
const CORRECTION_DELAY_MS: u64 = 5_000;

impl Shard {
    /// Applies `EmailChange::Bounced`.
    pub(crate) fn email_bounced(&mut self, rows: &dyn Rows, bounced: BouncedEmail) -> Result<Reply, ApplyError> {
        let BouncedEmail { session: id, site, first, to, is_confirmation, reason } = bounced;
        let read = |session: &Session| {
            let is_elsewhere =
                !to.is_empty() && session.detail(EMAIL).is_none_or(|known| !known.eq_ignore_ascii_case(&to));
            let is_outdated = is_elsewhere || is_confirmation && session.attribute(EMAIL).is_some();
            (session.site == site).then(|| (session.log.head(), is_outdated))
        };
        let found = self.with_session(rows, id, read)?.flatten();
        let Some((head, is_outdated)) = found.filter(|(head, _)| (1..=*head).contains(&first)) else {
            return Ok(Reply::Rejected(Rejection::UnknownSession));
        };
        // The address has been corrected, which has queued another email.
        if is_outdated {
            return Ok(Reply::Done);
        }
        let covers = |email: &Email| (email.first..=email.upto).contains(&first);
        let missed: Vec<Email> = self.missed_emails(id).collect();
        let dead = missed.iter().find(|email| email.stage == EmailStage::Dead);
        let is_known = missed.iter().any(|email| email.stage == EmailStage::Dead && covers(email));
        let reason = sanitize_reason(reason);
        if is_known || !self.return_chat(rows, id, first, &reason)? {
            return Ok(Reply::Done);
        }
        // The request to confirm an address leaves its email in the queue.
        let email = match missed.iter().find(|email| covers(email)).or(dead) {
            Some(known) => Email { first: known.first.min(first), upto: head, ..known.clone() },
            None if self.emails.is_full(site) => return Ok(Reply::Done),
            None => new(site, id, EmailKind::Missed, self.next_email_number(rows)?, (first, head)),
        };
        let due_ms = self.work.clock_ms + UNDELIVERABLE_RETENTION_MS;
        // A higher count makes the shard ignore the result of the attempt that bounced.
        let tries = email.tries.saturating_add(1);
        self.put_email(Email { stage: EmailStage::Dead, reason, due_ms, tries, ..email });
        Ok(Reply::Done)
    }

    /// Returns false if no agent's reply from the seq `first` on is unread, so that agents need not know.
    pub(super) fn return_chat(
        &mut self,
        rows: &dyn Rows,
        id: SessionId,
        first: u64,
        reason: &str,
    ) -> Result<bool, ApplyError> {
        let work = &mut self.work;
        let Some(mut session) = session::hold(&mut self.sessions, rows, id, work.tick)? else { return Ok(false) };
        let is_unread = session.unread_reply(rows, work, first)?.is_some();
        if is_unread {
            let address = session.detail(EMAIL).unwrap_or_default();
            session.change().return_unemailed(work, &mut self.timers, address, reason);
        }
        Ok(is_unread)
    }

    /// Replaces the session's emails about missed messages with one for its confirmed address. A new address gets it
    /// even if an email was sent, because that may have gone to a mistyped one.
    pub(crate) fn email_unread_replies(
        &mut self,
        rows: &dyn Rows,
        id: SessionId,
        is_new_address: bool,
    ) -> Result<(), ApplyError> {
        // Without progress, no node has ever sent this shard's emails, so none would take this one from the queue.
        if !self.has_earlier_bounces() || self.emails.progress(rows)?.is_none() {
            return Ok(());
        }
        let read = |one: &Session| Ok((one.site, one.unread_reply(rows, &self.work, 0)?, one.log.head()));
        let found: Option<Result<_, ApplyError>> = self.with_session(rows, id, read)?;
        let Some((site, Some(first), head)) = found.transpose()? else { return Ok(()) };
        self.emails.load(rows, self.work.tick)?;
        let missed: Vec<Email> = self.missed_emails(id).collect();
        let is_stuck = |email: &Email| email.stage == EmailStage::Dead || email.reason == AWAITING_CONFIRMATION_TEXT;
        if !is_new_address && !missed.iter().any(is_stuck) || missed.is_empty() && self.emails.is_full(site) {
            return Ok(());
        }
        let first = missed.iter().map(|email| email.first).fold(first, u64::min);
        // An email that still waits for the visitor to read the chat keeps its time.
        let waiting = missed.iter().find(|email| email.stage == EmailStage::Collecting && !is_stuck(email));
        let due_ms = waiting.map_or(self.work.clock_ms + CORRECTION_DELAY_MS, |email| email.due_ms);
        for email in missed {
            self.remove_email((id, email.kind, email.number));
        }
        let email = new(site, id, EmailKind::Missed, self.next_email_number(rows)?, (first, head));
        self.put_email(Email { stage: EmailStage::Collecting, due_ms, ..email });
        self.on_missed_email_retried(rows, id)
    }

    /// The visitor has typed another address. The next reply asks that one for a confirmation.
    pub(crate) fn end_confirmation_request(&mut self, rows: &dyn Rows, id: SessionId) -> Result<(), ApplyError> {
        if self.has_earlier_bounces() {
            self.emails.load(rows, self.work.tick)?;
            let awaiting = self.missed_emails(id).filter(|email| email.reason == AWAITING_CONFIRMATION_TEXT);
            for email in awaiting.collect::<Vec<_>>() {
                self.remove_email((id, email.kind, email.number));
            }
        }
        Ok(())
    }

    pub(crate) fn has_dead_missed_email(&mut self, rows: &dyn Rows, id: SessionId) -> Result<bool, ApplyError> {
        self.emails.load(rows, self.work.tick)?;
        Ok(self.missed_emails(id).any(|email| email.stage == EmailStage::Dead))
    }

    fn has_earlier_bounces(&self) -> bool {
        self.work.has(OldFeature::ChatBounces) && !self.work.has(Feature::Outbox)
    }

    fn missed_emails(&self, id: SessionId) -> impl Iterator<Item = Email> {
        self.emails.for_session(id).filter(|email| email.kind == EmailKind::Missed).cloned()
    }
}
