//! Records what became of an email, and shows it on its replies.
//! Invariant: a failure returns the chat to agents once. Bounces add at most one email to a session, and change no
//! other session, because its visitor could forge them.

use super::index::due_of;
use super::{QUEUED_AGE_MS_MAX, RETENTION_MS, failed, sanitize_reason};
use crate::apply::{Shard, Work};
use crate::outcome::{ApplyError, Rejection, Reply};
use crate::session::{self, Session};
use crate::state::rows::Rows;
use crate::state::timers::TimerQueue;
use proto::ids::{SessionId, SiteId};
use proto::model::channel::{ChannelChange, Delivery, DeliveryState, FailureReason};
use proto::model::claim::is_same_address;
use proto::model::email::{AWAITING_CONFIRMATION_TEXT, BouncedEmail};
use proto::model::outbox::{Outcome, Outgoing, Purpose, State};
use proto::testing::mutants::Mutant;

impl Shard {
    /// Applies `OutboxChange::Start`.
    pub(super) fn start_attempt(
        &mut self,
        id: SessionId,
        site: SiteId,
        number: u64,
        tries: u32,
        lease_ms: u64,
    ) -> Reply {
        let now_ms = self.work.clock_ms;
        let is_ready = |email: &&Outgoing| {
            let is_free = email.lease_ms <= now_ms || email.lease_ms == lease_ms;
            email.state == State::Sealed && email.tries == tries && email.rechecks == 0 && is_free
        };
        let Some(email) = self.work.email_queues.find(id, number).filter(is_ready).cloned() else {
            return Reply::Rejected(Rejection::Changed);
        };
        self.work.put_outgoing(site, id, Outgoing { lease_ms, ..email });
        Reply::Done
    }

    /// Applies `OutboxChange::Record`.
    pub(crate) fn record_outcome(
        &mut self,
        rows: &dyn Rows,
        id: SessionId,
        number: u64,
        tries: u32,
        outcome: Outcome,
    ) -> Result<(), ApplyError> {
        let work = &mut self.work;
        // Otherwise another leader, a bounce or an admin has already handled this attempt.
        let email = work.email_queues.find(id, number).filter(|email| email.tries == tries).cloned();
        let Some(email) = email else { return Ok(()) };
        let Some(mut guard) = session::hold(&mut self.sessions, rows, id, work.tick)? else { return Ok(()) };
        let site = guard.site;
        let is_sealed = email.state == State::Sealed;
        match outcome {
            Outcome::Dropped { upto } if upto >= email.seqs.1 => work.remove_outgoing(id, number),
            Outcome::Postponed { due_ms } if is_sealed || email.state == State::Waiting => {
                work.put_outgoing(site, id, Outgoing { due_ms, lease_ms: 0, ..email });
                work.renew_blocked_emails(id);
            }
            Outcome::Dropped { .. } | Outcome::Postponed { .. } => {}
            _ if !is_sealed => {}
            Outcome::Renewed { lease_ms } => work.put_outgoing(site, id, Outgoing { lease_ms, ..email }),
            Outcome::Sent => guard.change().on_email_sent(rows, work, email)?,
            Outcome::Withheld(reason) => {
                work.remove_outgoing(id, number);
                if email.is_about_replies() {
                    let email = Outgoing { reason: String::new(), ..email };
                    guard.change().show_state(rows, work, &email, DeliveryState::Failed, Some(reason))?;
                }
            }
            Outcome::Retry { detail, due_ms } => {
                let failing_since_ms = if email.failing_since_ms == 0 { work.clock_ms } else { email.failing_since_ms };
                let reason = sanitize_reason(detail);
                let tries = tries.saturating_add(1);
                work.put_outgoing(site, id, Outgoing { due_ms, lease_ms: 0, failing_since_ms, tries, reason, ..email });
            }
            Outcome::AccountRefused { detail, due_ms } => {
                let reason = sanitize_reason(detail);
                let tries = tries.saturating_add(1);
                work.put_outgoing(site, id, Outgoing { due_ms, lease_ms: 0, tries, reason, ..email });
                work.renew_blocked_emails(id);
            }
            Outcome::Failed { reason, detail } => {
                let email = failed(email, detail, work.clock_ms);
                guard.change().on_email_failed(rows, work, &mut self.timers, email, reason)?;
            }
        }
        Ok(())
    }

    /// Applies `EmailChange::Bounced`.
    pub(crate) fn record_bounce(&mut self, rows: &dyn Rows, bounced: BouncedEmail) -> Result<Reply, ApplyError> {
        let id = bounced.session;
        let work = &mut self.work;
        let is_known = |one: &Session| one.site == bounced.site && (1..=one.log.head()).contains(&bounced.first);
        let Some(mut guard) = session::hold(&mut self.sessions, rows, id, work.tick)?.filter(|one| is_known(one))
        else {
            return Ok(Reply::Rejected(Rejection::UnknownSession));
        };
        let unread = guard.find_unread(rows, bounced.first)?.replies;
        let Some(oldest) = unread.first() else { return Ok(Reply::Done) };
        let Some(to) = guard.bounced_address(work, &bounced, oldest.deliveries.first()) else { return Ok(Reply::Done) };
        if guard.unread_reply(rows, work, bounced.first)?.is_none() {
            return Ok(Reply::Done);
        }
        // A reply that still waits for its own email is not part of the failure.
        let emails = work.email_queues.emails(id);
        let is_waiting = |one: &&Outgoing| one.is_about_replies() && one.state == State::Waiting;
        let later = emails.iter().find(is_waiting).map(|one| one.seqs.0).filter(|seq| *seq > bounced.first);
        let upto = later.map_or(guard.log.head(), |seq| seq - 1);
        let is_replaced = |one: &Outgoing| one.is_about_replies() && one.state != State::Waiting;
        let first = emails.iter().filter(|one| is_replaced(one)).map(|one| one.seqs.0).fold(bounced.first, u64::min);
        work.change_emails(id, |emails| emails.retain(|one| !is_replaced(one)));
        let purpose = if bounced.is_confirmation { Purpose::Confirmation } else { Purpose::Missed };
        let email = Outgoing::new(work.next_outgoing_number(), purpose, (first, upto), work.clock_ms);
        let email = failed(Outgoing { to, sealed_ms: work.clock_ms, ..email }, bounced.reason, work.clock_ms);
        guard.change().on_email_failed(rows, work, &mut self.timers, email, FailureReason::Unreachable)?;
        Ok(Reply::Done)
    }

    /// Applies `EmailChange::Retry`.
    pub(crate) fn retry_failed_email(
        &mut self,
        rows: &dyn Rows,
        id: SessionId,
        number: u64,
    ) -> Result<Reply, ApplyError> {
        if let Some(refusal) = self.check_failed(rows, id, number)? {
            return Ok(Reply::Rejected(refusal));
        }
        let email = self.work.email_queues.find(id, number).cloned();
        let found = self.with_session(rows, id, |one| (one.site, one.link.get().map(|link| link.account.clone())))?;
        let Some((email, (site, account))) = email.zip(found) else { return Ok(Reply::Done) };
        if email.purpose == Purpose::Reply {
            let resend = ChannelChange::Resend { seq: email.seqs.0 };
            return self.change_channel(rows, (id, site), account.unwrap_or_default(), resend);
        }
        let is_about_replies = email.is_about_replies();
        // The address may have changed since the failure.
        let rechecks = u32::from(is_about_replies);
        let due_ms = self.work.clock_ms;
        self.work.put_outgoing(
            site,
            id,
            Outgoing { state: State::Sealed, due_ms, failing_since_ms: 0, rechecks, ..email },
        );
        if is_about_replies {
            self.on_missed_email_retried(rows, id)?;
        }
        Ok(Reply::Done)
    }

    /// Applies `EmailChange::Discard`.
    pub(crate) fn discard_failed_email(
        &mut self,
        rows: &dyn Rows,
        id: SessionId,
        number: u64,
    ) -> Result<Reply, ApplyError> {
        if let Some(refusal) = self.check_failed(rows, id, number)? {
            return Ok(Reply::Rejected(refusal));
        }
        self.work.remove_outgoing(id, number);
        Ok(Reply::Done)
    }

    /// Refuses an email that is still waiting with `Changed`, and a number that is not listed with `UnknownSession`.
    fn check_failed(&self, rows: &dyn Rows, id: SessionId, number: u64) -> Result<Option<Rejection>, ApplyError> {
        if let Some(email) = self.work.email_queues.find(id, number) {
            return Ok((email.state != State::Failed).then_some(Rejection::Changed));
        }
        // A ticket's waiting reply is listed under its seq.
        let is_queued = |one: &Session| {
            one.has_mailbox() && one.link.get().is_some_and(|link| link.queue.iter().any(|send| send.seq == number))
        };
        let is_waiting = self.with_session(rows, id, is_queued)? == Some(true);
        Ok(Some(if is_waiting { Rejection::Changed } else { Rejection::UnknownSession }))
    }
}

impl Work {
    /// Keeps the emails behind a postponed one from expiring before their turn.
    fn renew_blocked_emails(&mut self, id: SessionId) {
        let oldest_ms = self.clock_ms.saturating_sub(QUEUED_AGE_MS_MAX);
        let queue = self.email_queues.emails(id).to_vec();
        self.change_emails(id, |emails| {
            for email in emails.iter_mut().filter(|email| due_of(&queue, email).is_none()) {
                email.queued_ms = email.queued_ms.max(oldest_ms);
                if email.due_ms > 0 {
                    email.due_ms = email.due_ms.max(oldest_ms);
                }
            }
        });
    }
}

impl Session {
    fn on_email_sent(&mut self, rows: &dyn Rows, work: &mut Work, email: Outgoing) -> Result<(), ApplyError> {
        work.remove_outgoing(self.id, email.number);
        if email.purpose == Purpose::Missed {
            self.show_state(rows, work, &email, DeliveryState::Sent, None)?;
        } else if email.purpose == Purpose::Confirmation {
            self.show_state(rows, work, &email, DeliveryState::Queued, Some(FailureReason::Unconfirmed))?;
            let awaiting = Outgoing {
                purpose: Purpose::Missed,
                state: State::AwaitingConfirmation,
                due_ms: work.clock_ms + RETENTION_MS,
                lease_ms: 0,
                reason: AWAITING_CONFIRMATION_TEXT.to_owned(),
                ..email
            };
            work.put_outgoing(self.site, self.id, awaiting);
        }
        Ok(())
    }

    fn on_email_failed(
        &mut self,
        rows: &dyn Rows,
        work: &mut Work,
        timers: &mut TimerQueue,
        email: Outgoing,
        reason: FailureReason,
    ) -> Result<(), ApplyError> {
        if email.is_about_replies() && !Mutant::FailureStaysQueued.is_on() {
            let needs_agent = self.unread_reply(rows, work, email.seqs.0)?.is_some();
            self.show_state(rows, work, &email, DeliveryState::Failed, Some(reason))?;
            if needs_agent {
                self.return_unemailed(work, timers, email.to.clone(), &email.reason);
            }
        }
        work.put_outgoing(self.site, self.id, email);
        Ok(())
    }

    /// The address that the bounce is about. `None` if the failure is known, or the reply has another recipient by now.
    /// `last` is the newest state of its first unread reply.
    fn bounced_address(&self, work: &Work, bounced: &BouncedEmail, last: Option<&Delivery>) -> Option<String> {
        let covers = |one: &&Outgoing| {
            one.is_about_replies() && one.state != State::Waiting && (one.seqs.0..=one.seqs.1).contains(&bounced.first)
        };
        let own = self.own_recipient();
        let (address, is_unconfirmed) = match (work.email_queues.emails(self.id).iter().find(covers), last) {
            (Some(email), _) if email.state == State::Failed => return None,
            (Some(email), _) => (email.to.clone(), email.is_unconfirmed()),
            (None, Some(last)) if last.state == DeliveryState::Failed => return None,
            (None, Some(last)) => (last.detail.clone(), last.state == DeliveryState::Queued),
            // The email was sent before version 7.
            (None, None) => own.as_ref().map(|own| (own.text.clone(), !own.basis.receives_email()))?,
        };
        let is_corrected = own.is_some_and(|own| {
            if own.basis.receives_email() {
                bounced.is_confirmation || !own.is_address(&address)
            } else {
                is_unconfirmed && !own.is_address(&address)
            }
        });
        let is_elsewhere = !bounced.to.is_empty() && !is_same_address(&bounced.to, &address);
        let is_outdated = is_corrected || is_elsewhere || bounced.is_confirmation && !is_unconfirmed;
        (!is_outdated).then_some(address)
    }
}
