//! Fixes the messages and the recipient of an email.
//! Invariant: a typed address gets one confirmation request and no reply, and a reply goes to an address once.

use super::{RETENTION_MS, UnreadReply, sealed};
use crate::apply::{Shard, Work};
use crate::limits::OUTGOING_EMAILS_PER_SITE_MAX;
use crate::outcome::{ApplyError, Rejection, Reply};
use crate::recipient::recipient;
use crate::session::{self, Session};
use crate::state::rows::Rows;
use proto::ids::SessionId;
use proto::model::channel::{DeliveryState, FailureReason};
use proto::model::claim::{Basis, Claim};
use proto::model::outbox::{Outcome, Outgoing, Purpose, Seal, State};

const FULL_TEXT: &str = "too many of the site's emails are waiting";

impl Shard {
    /// Applies `OutboxChange::Seal`.
    pub(super) fn seal_email(&mut self, rows: &dyn Rows, id: SessionId, seal: Seal) -> Result<Reply, ApplyError> {
        let Seal { number, rechecks, linked, secret, since_ms } = seal;
        let now_ms = self.work.clock_ms;
        let is_unchanged = |email: &&Outgoing| email.rechecks == rechecks && email.lease_ms <= now_ms;
        let Some(email) = self.work.email_queues.find(id, number).filter(is_unchanged).cloned() else {
            return Ok(Reply::Rejected(Rejection::Changed));
        };
        self.choose_recipient(rows, id, email, &linked, since_ms)?;
        // An unused key would push out a former one, whose confirmation link may still be needed.
        if self.work.email_queues.emails(id).iter().any(|email| email.state == State::Sealed) {
            self.offer_email_key(rows, id, secret)?;
        }
        Ok(Reply::Done)
    }

    fn choose_recipient(
        &mut self,
        rows: &dyn Rows,
        id: SessionId,
        mut email: Outgoing,
        linked: &[Claim],
        since_ms: u64,
    ) -> Result<(), ApplyError> {
        let number = email.number;
        let work = &mut self.work;
        let Some(mut guard) = session::hold(&mut self.sessions, rows, id, work.tick)? else { return Ok(()) };
        if email.state != State::Waiting && email.rechecks == 0 {
            return Ok(());
        }
        if !email.is_about_replies() {
            work.put_outgoing(guard.site, id, sealed(email, String::new(), work.clock_ms));
            return Ok(());
        }
        let site = guard.site;
        let is_new = email.state == State::Waiting;
        let mut is_retried = false;
        match recipient(&guard.claims(), guard.is_anonymous(), linked) {
            Some(to) if !is_addressed_to(&email, &to) => {
                // The leader can read a linked address before its `Recheck` arrives. That would be too late for the
                // earlier replies, because an address gets only those after the last one that it has.
                if linked.contains(&to) {
                    let replies = guard.replies_for_new_address(rows, work, work.email_queues.upgraded_ms())?;
                    email.seqs.0 = replies.iter().map(|reply| reply.seq).fold(email.seqs.0, u64::min);
                }
                is_retried = guard.change().seal_replies(rows, work, &email, &to, since_ms)?;
            }
            None if email.state != State::Failed => work.remove_outgoing(id, number),
            _ => work.put_outgoing(guard.site, id, Outgoing { rechecks: 0, ..email }),
        }
        drop(guard);
        if is_retried {
            self.on_missed_email_retried(rows, id)?;
        }
        if is_new && self.work.email_queues.count(site) > OUTGOING_EMAILS_PER_SITE_MAX {
            let outcome = Outcome::Failed { reason: FailureReason::Other, detail: FULL_TEXT.to_owned() };
            self.record_outcome(rows, id, number, 0, outcome)?;
            self.discard_failed_email(rows, id, number)?;
        }
        Ok(())
    }
}

impl Session {
    /// Replaces the email, and the others about replies that are not being sent, with one for this recipient. Returns
    /// true if that sends a failed reply again.
    fn seal_replies(
        &mut self,
        rows: &dyn Rows,
        work: &mut Work,
        email: &Outgoing,
        to: &Claim,
        since_ms: u64,
    ) -> Result<bool, ApplyError> {
        let is_replaced =
            |one: &Outgoing| one.number == email.number || one.is_about_replies() && one.state != State::Sealed;
        let replaced: Vec<Outgoing> =
            work.email_queues.emails(self.id).iter().filter(|one| is_replaced(one)).cloned().collect();
        let mut first = replaced.iter().map(|one| one.seqs.0).fold(email.seqs.0, u64::min);
        let upto = replaced.iter().map(|one| one.seqs.1).fold(email.seqs.1, u64::max);
        let mut unread = self.find_unread(rows, first)?;
        unread.replies.retain(|reply| reply.seq <= upto);
        // An email has consecutive replies, so it begins after the last one that this address has.
        if let Some(at) = unread.replies.iter().rposition(|reply| was_sent_to(reply, to, &replaced)) {
            unread.replies.drain(..=at);
            unread.is_cut = false;
        }
        if replaced.iter().all(|one| one.state == State::Waiting) {
            let upgraded_ms = work.email_queues.upgraded_ms();
            let since_ms = if since_ms == 0 { upgraded_ms } else { since_ms.min(upgraded_ms) };
            unread.is_cut &= email.queued_ms >= since_ms;
            unread.replies.retain(|reply| reply.ts_ms >= since_ms);
        }
        let current = replaced.iter().find(|one| is_addressed_to(one, to));
        let has_failed =
            |reply: &UnreadReply| current.is_some_and(|one| one.state == State::Failed && reply.seq <= one.seqs.1);
        if !unread.is_cut && unread.replies.iter().all(has_failed) {
            work.remove_outgoing(self.id, email.number);
            return Ok(false);
        }
        if let Some(oldest) = unread.replies.first().filter(|_| !unread.is_cut) {
            first = oldest.seq;
        }
        work.change_emails(self.id, |emails| emails.retain(|one| !is_replaced(one)));
        if let Some(asked) = current.filter(|one| one.state == State::AwaitingConfirmation) {
            let asked = Outgoing { seqs: (first, upto), rechecks: 0, ..asked.clone() };
            self.show_state(rows, work, &asked, DeliveryState::Queued, Some(FailureReason::Unconfirmed))?;
            work.put_outgoing(self.site, self.id, asked);
            return Ok(false);
        }
        // Another recipient needs another Message-ID, and no result of an earlier attempt may apply.
        let number = if email.state == State::Waiting { email.number } else { work.next_outgoing_number() };
        let purpose = if to.basis.receives_email() { Purpose::Missed } else { Purpose::Confirmation };
        let new = Outgoing::new(number, purpose, (first, upto), email.queued_ms);
        let new = sealed(new, to.text.trim_ascii().to_owned(), work.clock_ms);
        work.put_outgoing(self.site, self.id, new);
        Ok(replaced.iter().any(|one| one.state == State::Failed))
    }
}

/// Whether the email already has this recipient. An agent who enters a failed address again asks for another attempt.
fn is_addressed_to(email: &Outgoing, to: &Claim) -> bool {
    let failed_ms = email.due_ms.saturating_sub(RETENTION_MS);
    let is_entered_again = email.state == State::Failed && to.basis == Basis::Agent && to.at_ms > failed_ms;
    email.state != State::Waiting
        && to.is_address(&email.to)
        && email.is_unconfirmed() != to.basis.receives_email()
        && !is_entered_again
}

/// Whether the reply has ever gone to this address, unless one of `emails` is its bounce.
fn was_sent_to(reply: &UnreadReply, to: &Claim, emails: &[Outgoing]) -> bool {
    let is_bounce = |one: &Outgoing| {
        one.state == State::Failed && to.is_address(&one.to) && (one.seqs.0..=one.seqs.1).contains(&reply.seq)
    };
    reply.deliveries.iter().any(|one| one.state == DeliveryState::Sent && to.is_address(&one.detail))
        && !emails.iter().any(is_bounce)
}
