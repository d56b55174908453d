//! The email queue of format 6: one for each shard, which its leader fills by scanning the feed.
//! Invariant: each feed event is checked once. An email is kept until it is delivered, becomes unnecessary or has
//! failed permanently (is dead). Messages are added to an email until it is finalized (sealed), and its content does
//! not change after that.

use super::OldFeature;
use crate::apply::{Shard, Work};
use crate::limits::{EMAIL_CANDIDATES_MAX, EMAILS_MAX, EMAILS_OVERFLOW_MAX, EMAILS_PER_SITE_MAX};
use crate::outcome::{ApplyError, Rejection, Reply};
use crate::session::channels::outgoing::sanitize_reason;
use crate::state::cache::{MemorySize, Table};
use crate::state::checkpointed::{Checkpoint, TableRow, checkpointed};
use crate::state::keys;
use crate::state::rows::{self, EmailKeyRow, EmailProgressRow, EmailRow, LegacyEmailRow, Rows};
use crate::state::state_hash::Note;
use proto::ids::{SessionId, SiteId};
use proto::model::email::{
    AWAITING_CONFIRMATION_TEXT, Email, EmailCandidate, EmailKind, EmailOutcome, EmailResult, EmailStage, EmailStep,
};
use std::collections::BTreeMap;

const OVERFLOW_REASON: &str = "the email queue was full";
pub(super) const UNDELIVERABLE_RETENTION_MS: u64 = 7 * 86_400_000;

/// The session, kind and number of an email.
pub(crate) type EmailKey = (SessionId, EmailKind, u64);

/// How far a shard has scanned its feed for events to email.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct EmailProgress {
    /// The number of the last step and its position in the feed, or `None` before the first step.
    pub position: Option<(u64, u64)>,
    /// The number of the feed's last entry.
    pub head: u64,
    /// The total of events that expired before they were checked, and of messages that found the queue full.
    pub missed: u64,
}

impl MemorySize for EmailRow {
    fn bytes(&self) -> usize {
        size_of::<EmailRow>() + self.email.to.len() + self.email.reason.len()
    }
}

impl MemorySize for EmailProgressRow {
    fn bytes(&self) -> usize {
        size_of::<EmailProgressRow>()
    }
}

/// The visitors' email settings, and the queue of format 6. Pending emails are few, so all are loaded on first use.
pub(crate) struct Emails {
    waiting: Table<EmailKey, Option<EmailRow>>,
    pub(crate) settings: Table<SessionId, Option<EmailKeyRow>>,
    pub(crate) legacy: Table<(), LegacyEmailRow>,
    progress: Table<(), EmailProgressRow>,
    is_loaded: bool,
    /// The number of emails by site.
    counts: BTreeMap<SiteId, usize>,
    /// The total number of emails. It is cached because every new email is checked against the limit.
    count: usize,
}

checkpointed!(Emails { tables: [waiting, settings, legacy, progress], other: [is_loaded, counts, count] });

impl TableRow<EmailKey> for Option<EmailRow> {
    const IS_EVICTABLE: bool = false;

    fn write(&mut self, key: EmailKey, checkpoint: &mut Checkpoint) {
        checkpoint.put(keys::email(key), self.as_ref());
    }
}

impl TableRow<SessionId> for Option<EmailKeyRow> {
    fn write(&mut self, session: SessionId, checkpoint: &mut Checkpoint) {
        checkpoint.changes.push((keys::email_preferences(session), self.as_ref().map(EmailKeyRow::encode)));
    }
}

impl TableRow<()> for LegacyEmailRow {
    const IS_EVICTABLE: bool = false;

    fn write(&mut self, (): (), checkpoint: &mut Checkpoint) {
        checkpoint.put(keys::EMAIL_LEGACY.to_vec(), Some(self));
    }
}

impl TableRow<()> for EmailProgressRow {
    const IS_EVICTABLE: bool = false;

    fn write(&mut self, (): (), checkpoint: &mut Checkpoint) {
        checkpoint.put(keys::EMAIL_PROGRESS.to_vec(), Some(self));
    }
}

impl Emails {
    pub(crate) fn new() -> Emails {
        Emails {
            waiting: Table::new(),
            settings: Table::new(),
            legacy: Table::new(),
            progress: Table::new(),
            is_loaded: false,
            counts: BTreeMap::new(),
            count: 0,
        }
    }

    pub(crate) fn load(&mut self, rows: &dyn Rows, tick: u64) -> Result<(), ApplyError> {
        if self.is_loaded {
            return Ok(());
        }
        let mut failure = None;
        rows.scan(keys::EMAILS, None, false, &mut |key, value| {
            if keys::read_email_queue(key).is_some() {
                return true;
            }
            match rows::decode::<EmailRow>("email", value) {
                Ok(row) => {
                    let key = (row.email.session, row.email.kind, row.email.number);
                    self.waiting.fill(key, tick, Some(row));
                }
                Err(error) => failure = Some(error),
            }
            failure.is_none()
        })?;
        let mut counts = BTreeMap::new();
        self.live().for_each(|email| *counts.entry(email.site).or_default() += 1);
        self.count = counts.values().sum();
        self.counts = counts;
        self.is_loaded = failure.is_none();
        failure.map_or(Ok(()), Err)
    }

    pub(super) fn live(&self) -> impl Iterator<Item = &Email> {
        let from = (SessionId(0), EmailKind::Missed, 0);
        self.waiting.range(from).filter_map(|(_, row)| row.as_ref().map(|row| &row.email))
    }

    pub(crate) fn for_session(&self, session: SessionId) -> impl Iterator<Item = &Email> {
        let rows = self.waiting.range((session, EmailKind::Missed, 0)).take_while(move |(key, _)| key.0 == session);
        rows.filter_map(|(_, row)| row.as_ref().map(|row| &row.email))
    }

    fn put(&mut self, tick: u64, email: Email) {
        let key = (email.session, email.kind, email.number);
        if self.waiting.peek(&key).is_none_or(Option::is_none) {
            *self.counts.entry(email.site).or_default() += 1;
            self.count += 1;
        }
        self.waiting.put(key, tick, Some(EmailRow { email }));
    }

    fn remove(&mut self, tick: u64, key: EmailKey) {
        let known = self.waiting.peek(&key).and_then(Option::as_ref).map(|row| row.email.site);
        if let Some(site) = known {
            let count = self.counts.entry(site).or_default();
            *count = count.saturating_sub(1);
            if *count == 0 {
                self.counts.remove(&site);
            }
            self.count = self.count.saturating_sub(1);
            self.waiting.put(key, tick, None);
        }
    }

    /// True if the site cannot queue another email. The per-site limit leaves room for other sites.
    pub(crate) fn is_full(&self, site: SiteId) -> bool {
        self.is_over_limit_by(site, 0)
    }

    fn is_over_limit_by(&self, site: SiteId, extra: usize) -> bool {
        let site_count = self.counts.get(&site).copied().unwrap_or(0);
        site_count >= EMAILS_PER_SITE_MAX + extra || self.count >= EMAILS_MAX + extra
    }

    pub(crate) fn progress(&self, rows: &dyn Rows) -> Result<Option<EmailProgressRow>, ApplyError> {
        if let Some(known) = self.progress.peek(&()) {
            return Ok(Some(*known));
        }
        let row: Option<EmailProgressRow> = rows::read(rows, "email course", keys::EMAIL_PROGRESS)?;
        let counters = row.map_or([0; 4], |row| [row.version, row.after, row.numbers, row.missed]);
        rows::check_counters("email course", &counters)?;
        Ok(row)
    }

    pub(crate) fn settings(&self, rows: &dyn Rows, session: SessionId) -> Result<EmailKeyRow, ApplyError> {
        if let Some(known) = self.settings.peek(&session) {
            return Ok(known.clone().unwrap_or_default());
        }
        rows.get(&keys::email_preferences(session))?
            .map_or(Ok(EmailKeyRow::default()), |bytes| EmailKeyRow::decode(&bytes))
    }

    /// Deletes the visitor's emails and settings.
    pub(crate) fn forget(&mut self, rows: &dyn Rows, work: &mut Work, session: SessionId) -> Result<(), ApplyError> {
        work.forget_emails(session);
        self.load(rows, work.tick)?;
        let keys: Vec<EmailKey> = self.for_session(session).map(|email| (session, email.kind, email.number)).collect();
        for key in keys {
            work.journal.note_session(Note::Email, session, &[key.2]);
            self.remove(work.tick, key);
        }
        if self.settings(rows, session)? != EmailKeyRow::default() {
            self.settings.put(session, work.tick, None);
        }
        Ok(())
    }
}

impl Shard {
    pub(crate) fn put_email(&mut self, email: Email) {
        self.work.journal.note_bytes(Note::Email, email.number, &proto::codec::encode_bare(&email));
        self.emails.put(self.work.tick, email);
    }

    pub(crate) fn remove_email(&mut self, key: EmailKey) {
        self.work.journal.note_session(Note::Email, key.0, &[key.2]);
        self.emails.remove(self.work.tick, key);
    }

    fn put_progress(&mut self, progress: EmailProgressRow) {
        let EmailProgressRow { version, after, numbers, missed } = progress;
        self.work.journal.note(Note::Email, &[version, after, numbers, missed]);
        self.emails.progress.put((), self.work.tick, progress);
    }

    pub(crate) fn next_email_number(&mut self, rows: &dyn Rows) -> Result<u64, ApplyError> {
        let mut progress = self.emails.progress(rows)?.unwrap_or_default();
        progress.numbers += 1;
        self.put_progress(progress);
        Ok(progress.numbers)
    }

    pub(crate) fn email_step(&mut self, rows: &dyn Rows, step: EmailStep) -> Result<Reply, ApplyError> {
        let mut progress = self.emails.progress(rows)?.unwrap_or_default();
        let head = self.work.feed.head();
        if step.version != progress.version {
            return Ok(Reply::Rejected(Rejection::Changed));
        }
        let is_well_formed = (progress.after..=head).contains(&step.after)
            && step.missed <= head
            && step.found.len() <= EMAIL_CANDIDATES_MAX
            && step
                .found
                .iter()
                .all(|found| matches!(found.kind, EmailKind::Missed | EmailKind::Form) && found.seq > 0);
        if !is_well_formed {
            return Ok(Reply::Rejected(Rejection::RulesInvalid("an email change")));
        }
        progress.version += 1;
        progress.after = step.after;
        progress.missed += step.missed;
        for EmailCandidate { site, session, kind, seq, due_ms } in step.found {
            let is_collecting = |email: &&Email| email.kind == kind && email.stage == EmailStage::Collecting;
            let known = self.emails.for_session(session).find(is_collecting).cloned();
            if let Some(known) = known {
                self.put_email(Email { upto: known.upto.max(seq), ..known });
                continue;
            }
            if self.emails.is_full(site) {
                progress.missed += 1;
                if self.work.has(OldFeature::EmailOverflow) {
                    self.keep_overflow(&mut progress, site, session, kind, seq);
                }
                continue;
            }
            progress.numbers += 1;
            let stage = EmailStage::Collecting;
            self.put_email(Email { stage, due_ms, ..new(site, session, kind, progress.numbers, (seq, seq)) });
        }
        self.put_progress(progress);
        Ok(Reply::Done)
    }

    /// Keeps an email that the queue has no room for as undeliverable. Further messages are added to it.
    fn keep_overflow(
        &mut self,
        progress: &mut EmailProgressRow,
        site: SiteId,
        session: SessionId,
        kind: EmailKind,
        seq: u64,
    ) {
        let known = self.emails.for_session(session).find(|email| email.kind == kind && is_overflow(email)).cloned();
        if let Some(known) = known {
            self.put_email(Email { upto: known.upto.max(seq), ..known });
        } else if !self.emails.is_over_limit_by(site, EMAILS_OVERFLOW_MAX) {
            progress.numbers += 1;
            let (stage, reason) = (EmailStage::Dead, OVERFLOW_REASON.to_owned());
            let due_ms = self.work.clock_ms + UNDELIVERABLE_RETENTION_MS;
            self.put_email(Email { stage, reason, due_ms, ..new(site, session, kind, progress.numbers, (seq, seq)) });
        }
    }

    pub(crate) fn record_email_result(&mut self, rows: &dyn Rows, result: EmailResult) -> Result<(), ApplyError> {
        let key = (result.session, result.kind, result.number);
        let known = self.emails.waiting.peek(&key).cloned().flatten().map(|row| row.email);
        // Another leader or an operator has already handled this attempt.
        let Some(email) = known.filter(|email| email.tries == result.tries) else { return Ok(()) };
        let since_ms = if email.since_ms == 0 { self.work.clock_ms } else { email.since_ms };
        let (tries, sanitize) = (email.tries.saturating_add(1), sanitize_reason);
        match result.delivery_outcome {
            EmailOutcome::Finished => self.remove_email(key),
            EmailOutcome::Postponed { due_ms } => self.put_email(Email { due_ms, ..email }),
            EmailOutcome::Failed { reason, due_ms } => {
                self.put_email(Email { due_ms, since_ms, tries, reason: sanitize(reason), ..email });
            }
            EmailOutcome::Dead { reason, due_ms } => {
                let reason = sanitize(reason);
                if email.kind == EmailKind::Missed && self.work.has(OldFeature::ChatBounces) {
                    self.return_chat(rows, email.session, email.first, &reason)?;
                }
                self.put_email(Email { due_ms, since_ms, tries, reason, stage: EmailStage::Dead, ..email });
            }
            EmailOutcome::ConfirmationRequested { due_ms } => {
                let (stage, reason) = (EmailStage::Collecting, AWAITING_CONFIRMATION_TEXT.to_owned());
                self.put_email(Email { stage, due_ms, reason, ..email });
            }
            EmailOutcome::Sealed { secret } => {
                self.offer_email_key(rows, result.session, secret)?;
                if email.stage == EmailStage::Collecting {
                    self.put_email(Email { stage: EmailStage::Sealed, ..email });
                }
            }
        }
        Ok(())
    }

    /// Makes the emails due that waited for a confirmation.
    pub(crate) fn release_confirmed_emails(&mut self, session: SessionId) {
        let awaiting = self.emails.for_session(session).filter(|email| email.reason == AWAITING_CONFIRMATION_TEXT);
        let due_ms = self.work.clock_ms;
        for email in awaiting.cloned().collect::<Vec<_>>() {
            self.put_email(Email { due_ms, reason: String::new(), ..email });
        }
    }

    pub(crate) fn resolve_dead_email(
        &mut self,
        rows: &dyn Rows,
        session: SessionId,
        number: u64,
        retry: bool,
    ) -> Result<Reply, ApplyError> {
        let is_match = |email: &&Email| email.number == number && email.stage == EmailStage::Dead;
        let Some(email) = self.emails.for_session(session).find(is_match).cloned() else { return Ok(Reply::Done) };
        if retry {
            if email.kind == EmailKind::Missed && self.work.has(OldFeature::ChatBounces) {
                self.on_missed_email_retried(rows, session)?;
            }
            let due_ms = self.work.clock_ms;
            // Keep the attempt count, so that late results of earlier attempts are ignored.
            self.put_email(Email { stage: EmailStage::Sealed, due_ms, since_ms: 0, ..email });
        } else {
            self.remove_email((session, email.kind, number));
        }
        Ok(Reply::Done)
    }

    /// Returns up to `limit` emails whose next step is due, most overdue first.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn emails_due(&mut self, rows: &dyn Rows, now_ms: u64, limit: usize) -> Result<Vec<Email>, ApplyError> {
        self.emails.load(rows, self.work.tick)?;
        let mut due: Vec<&Email> = self.emails.live().filter(|email| email.due_ms <= now_ms).collect();
        due.sort_by_key(|email| (email.due_ms, email.number));
        Ok(due.into_iter().take(limit).cloned().collect())
    }

    /// How far the shard has scanned its feed for events to email.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn email_progress(&self, rows: &dyn Rows) -> Result<EmailProgress, ApplyError> {
        let row = self.emails.progress(rows)?;
        let position = row.filter(|row| row.version > 0).map(|row| (row.version, row.after));
        Ok(EmailProgress { position, head: self.work.feed.head(), missed: row.map_or(0, |row| row.missed) })
    }

    pub(crate) fn queue_earlier_transcript(
        &mut self,
        rows: &dyn Rows,
        site: SiteId,
        session: SessionId,
        to: String,
        seqs: (u64, u64),
    ) -> Result<(), ApplyError> {
        let mut progress = self.emails.progress(rows)?.unwrap_or_default();
        progress.numbers += 1;
        let email = new(site, session, EmailKind::Transcript, progress.numbers, seqs);
        self.put_email(Email { to, due_ms: self.work.clock_ms, ..email });
        // The version stays the same, because the feed was not read further.
        self.put_progress(progress);
        Ok(())
    }

    /// Emails that found the queue full are selected first, because the full queue would hide them.
    pub(crate) fn earlier_emails(&self, site: SiteId, limit: usize) -> (Vec<Email>, u64) {
        let mut all: Vec<&Email> = self.emails.live().filter(|email| email.site == site).collect();
        all.sort_by_key(|email| (!is_overflow(email), email.number));
        let mut listed: Vec<Email> = all.iter().take(limit).map(|email| (*email).clone()).collect();
        listed.sort_by_key(|email| email.number);
        (listed, all.len() as u64)
    }

    /// The number of pending emails and the number of dead ones.
    pub(crate) fn count_earlier_emails(&self) -> (usize, usize) {
        let dead = self.emails.live().filter(|email| email.stage == EmailStage::Dead).count();
        (self.emails.count - dead, dead)
    }
}

pub(super) fn new(site: SiteId, session: SessionId, kind: EmailKind, number: u64, (first, upto): (u64, u64)) -> Email {
    let (to, reason, stage) = (String::new(), String::new(), EmailStage::Sealed);
    Email { site, session, kind, number, first, upto, to, due_ms: 0, since_ms: 0, tries: 0, reason, stage }
}

fn is_overflow(email: &Email) -> bool {
    email.stage == EmailStage::Dead && email.reason == OVERFLOW_REASON
}
