//! Moves the emails of format 6 into their sessions when version 7 becomes active.
//! Invariant: each leaves once. A sealed one keeps its number and recipient, and so its Message-ID.

use crate::apply::Shard;
use crate::limits::LEASE_MS;
use crate::outcome::ApplyError;
use crate::session::automatic::is_from_api_key;
use crate::session::channels::outgoing::RETENTION_MS;
use crate::session::identity::merge::EMAIL;
use crate::session::{self, Session};
use crate::state::rows::Rows;
use proto::ids::SessionId;
use proto::model::channel::FailureReason;
use proto::model::email::{AWAITING_CONFIRMATION_TEXT, Email, EmailKind, EmailOutcome, EmailResult, EmailStage};
use proto::model::outbox::{Outcome, Outgoing, Purpose, State};
use proto::version::Feature;

/// How many of the newest feed entries are checked. A working leader logs its progress after at most 10,000.
const FEED_ENTRIES_MAX: u64 = 20_000;

impl Shard {
    /// Runs before `version` becomes active.
    pub(crate) fn convert_emails(&mut self, rows: &dyn Rows, version: u16) -> Result<(), ApplyError> {
        if self.work.has(Feature::Outbox) || !Feature::Outbox.is_in(version) {
            return Ok(());
        }
        let progress = self.emails.progress(rows)?.unwrap_or_default();
        let head = self.work.feed.head();
        if head == 0 && progress.numbers == 0 {
            return Ok(());
        }
        let now_ms = self.work.clock_ms;
        // Without a step, no node has ever sent this shard's emails.
        let was_scanned = progress.version > 0;
        self.work.change_email_shard(|row| {
            row.numbers = progress.numbers;
            row.upgraded_ms = now_ms;
            row.are_sites_unknown = was_scanned;
        });
        self.emails.load(rows, self.work.tick)?;
        let emails: Vec<Email> = self.emails.live().cloned().collect();
        for email in emails {
            self.remove_email((email.session, email.kind, email.number));
            if let Some(converted) = self.with_session(rows, email.session, |one| convert(&email, one, now_ms))?
                && !self.work.email_queues.emails(email.session).iter().any(|earlier| includes(earlier, &converted))
            {
                self.work.put_outgoing(email.site, email.session, converted);
            }
        }
        if was_scanned {
            let after = progress.after.max(head.saturating_sub(FEED_ENTRIES_MAX));
            for (id, first) in self.work.feed.first_seqs(rows, after)? {
                self.queue_unscanned(rows, id, first)?;
            }
        }
        Ok(())
    }

    /// Queues the events from the seq `first` on, unless a converted email has them. Format 6 emailed no API key's
    /// message, and logged its progress past them only rarely.
    fn queue_unscanned(&mut self, rows: &dyn Rows, id: SessionId, first: u64) -> Result<(), ApplyError> {
        let work = &mut self.work;
        let Some(session) = session::hold(&mut self.sessions, rows, id, work.tick)? else { return Ok(()) };
        let queued = work.email_queues.emails(id).iter().filter(|email| email.is_about_replies());
        let first = queued.map(|email| email.seqs.1 + 1).fold(first, u64::max);
        for seq in first..=session.log.head() {
            if let Some(event) = session.log.find_unarchived(rows, id, seq)?
                && !is_from_api_key(&event.body)
            {
                session.queue_event(work, &event);
            }
        }
        work.cancel_missed_email(id, session.visitor_cursor.read);
        Ok(())
    }

    /// Applies the result of an attempt that began before the upgrade.
    pub(crate) fn record_late_result(&mut self, rows: &dyn Rows, result: EmailResult) -> Result<(), ApplyError> {
        let EmailResult { session, number, tries, delivery_outcome, .. } = result;
        let is_converted = |email: &Outgoing| email.state == State::Sealed && email.sealed_ms == 0;
        if !self.work.email_queues.find(session, number).is_some_and(is_converted) {
            return Ok(());
        }
        let outcome = match delivery_outcome {
            EmailOutcome::Sealed { .. } => return Ok(()),
            // This also meant that the email was no longer needed, so its replies show no state.
            EmailOutcome::Finished => Outcome::Dropped { upto: u64::MAX },
            EmailOutcome::ConfirmationRequested { .. } => Outcome::Sent,
            EmailOutcome::Postponed { due_ms } => Outcome::Renewed { lease_ms: due_ms },
            EmailOutcome::Failed { reason, due_ms } => Outcome::Retry { detail: reason, due_ms },
            EmailOutcome::Dead { reason, .. } => Outcome::Failed { reason: FailureReason::Unreachable, detail: reason },
        };
        self.record_outcome(rows, session, number, tries, outcome)
    }
}

/// Whether `earlier` makes `email` unnecessary. Format 6 added replies to an email that had waited for a confirmation,
/// also if a later email had those in between.
fn includes(earlier: &Outgoing, email: &Outgoing) -> bool {
    [earlier, email].iter().all(|one| one.is_about_replies() && one.state != State::Failed)
        && (email.is_unconfirmed() || !earlier.is_unconfirmed())
        && earlier.seqs.0 <= email.seqs.0
        && email.seqs.1 <= earlier.seqs.1
}

fn convert(email: &Email, session: &Session, now_ms: u64) -> Outgoing {
    let state = match email.stage {
        EmailStage::Collecting if email.reason == AWAITING_CONFIRMATION_TEXT => State::AwaitingConfirmation,
        EmailStage::Collecting => State::Waiting,
        EmailStage::Sealed => State::Sealed,
        EmailStage::Dead => State::Failed,
    };
    let asks_first = matches!(state, State::Sealed | State::Failed) && session.attribute(EMAIL).is_none();
    let purpose = match email.kind {
        EmailKind::Missed if asks_first => Purpose::Confirmation,
        EmailKind::Missed | EmailKind::Confirmation | EmailKind::Reply => Purpose::Missed,
        EmailKind::Form => Purpose::Offline,
        EmailKind::Transcript => Purpose::Transcript,
    };
    let is_visitors = email.to.is_empty() && state != State::Waiting && purpose != Purpose::Offline;
    let to = if is_visitors { session.detail(EMAIL).unwrap_or_default() } else { email.to.clone() };
    Outgoing {
        state,
        to,
        // 0 would mean that the site's delay begins now.
        due_ms: email.due_ms.clamp(1, now_ms + RETENTION_MS),
        lease_ms: if state == State::Sealed { now_ms + LEASE_MS } else { 0 },
        failing_since_ms: email.since_ms,
        tries: email.tries,
        reason: email.reason.clone(),
        ..Outgoing::new(email.number, purpose, (email.first, email.upto), now_ms)
    }
}
