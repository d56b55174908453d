//! Handles the failure of an email about missed messages: the chat returns to agents, and the email is kept until its
//! address is corrected.
//! Invariant: bounces add at most one email to a session, because its visitor could forge them.

use super::email::{UNDELIVERABLE_RETENTION_MS, new, sanitize_reason};
use crate::apply::Shard;
use crate::outcome::{ApplyError, Rejection, Reply};
use crate::session;
use crate::state::rows::Rows;
use proto::ids::{SessionId, SiteId};
use proto::model::email::{Email, EmailKind, EmailStage};
use proto::version::Feature;

impl Shard {
    /// Applies `EmailChange::Bounced`.
    pub(super) fn email_bounced(
        &mut self,
        rows: &dyn Rows,
        site: SiteId,
        id: SessionId,
        first: u64,
        reason: String,
    ) -> Result<Reply, ApplyError> {
        let head = self.with_session(rows, id, |session| (session.site == site).then(|| session.log.head()))?;
        let Some(head) = head.flatten().filter(|head| (1..=*head).contains(&first)) else {
            return Ok(Reply::Rejected(Rejection::UnknownSession));
        };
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
        let is_unread = session.has_unread_reply(rows, work, first)?;
        if is_unread {
            session.change().return_unemailed(work, &mut self.timers, reason);
        }
        Ok(is_unread)
    }

    /// Sends the session's undeliverable emails about missed messages again.
    pub(crate) fn retry_missed_emails(&mut self, rows: &dyn Rows, id: SessionId) -> Result<(), ApplyError> {
        if !self.work.has(Feature::ChatBounces) {
            return Ok(());
        }
        self.emails.load(rows, self.work.tick)?;
        for number in self.missed_emails(id).map(|email| email.number).collect::<Vec<_>>() {
            self.resolve_dead_email(rows, id, number, true)?;
        }
        Ok(())
    }

    pub(super) fn on_missed_email_retried(&mut self, rows: &dyn Rows, id: SessionId) -> Result<(), ApplyError> {
        let session = session::hold(&mut self.sessions, rows, id, self.work.tick)?;
        if let Some(mut session) = session.filter(|session| session.undelivered().is_some()) {
            session.change().clear_unemailed(&mut self.work);
        }
        Ok(())
    }

    fn missed_emails(&self, id: SessionId) -> impl Iterator<Item = Email> {
        self.emails.for_session(id).filter(|email| email.kind == EmailKind::Missed).cloned()
    }
}
