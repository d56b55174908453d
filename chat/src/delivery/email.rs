//! Applies `Command::Email`, and lists a shard's emails. From version 7 on they wait in `session/outgoing`, and before
//! that in `earlier/email_queue.rs`.
//! Invariant: a shard has emails in only one of the two.

pub use crate::earlier::email_queue::EmailProgress;
pub(crate) use crate::earlier::email_queue::{EmailKey, Emails};

use crate::apply::Shard;
use crate::limits::{EMAIL_ADDRESS_BYTES_MAX, TRANSCRIPTS_PER_HOUR_MAX, TRANSCRIPTS_UNLIMITED_MAX};
use crate::outcome::{ApplyError, Rejection, Reply};
use crate::state::rows::Rows;
use proto::ids::SessionId;
use proto::model::email::{Email, EmailChange};
use proto::model::reader::Reader;
use proto::version::Feature;

const HOUR_MS: u64 = 3_600_000;

struct TranscriptRequest {
    id: u128,
    to: String,
    /// `None` for the whole session.
    seqs: Option<(u64, u64)>,
    is_limited: bool,
}

impl Shard {
    pub(crate) fn email_change(&mut self, rows: &dyn Rows, change: EmailChange) -> Result<Reply, ApplyError> {
        let has_outbox = self.work.has(Feature::Outbox);
        if !has_outbox {
            self.emails.load(rows, self.work.tick)?;
        }
        match change {
            EmailChange::Step(_) if has_outbox => Ok(Reply::Rejected(Rejection::Changed)),
            EmailChange::Step(step) => self.email_step(rows, *step),
            EmailChange::Results(results) => {
                for result in results {
                    if has_outbox {
                        self.record_late_result(rows, result)?;
                    } else {
                        self.record_email_result(rows, result)?;
                    }
                }
                Ok(Reply::Done)
            }
            EmailChange::RequestTranscript { session, id, to, limited } => {
                self.request_transcript(rows, session, TranscriptRequest { id, to, seqs: None, is_limited: limited })
            }
            EmailChange::RequestPartialTranscript { session, id, to, limited, first, upto } => {
                let request = TranscriptRequest { id, to, seqs: Some((first, upto)), is_limited: limited };
                self.request_transcript(rows, session, request)
            }
            EmailChange::Unsubscribe { session, secret } => {
                let mut settings = self.emails.settings(rows, session)?;
                if !settings.is_unsubscribe_key(&secret) {
                    return Ok(Reply::Rejected(Rejection::TargetInvalid));
                }
                settings.preferences.unsubscribed = true;
                self.put_preferences(session, settings);
                self.pass_on_unsubscribe(rows, session)?;
                Ok(Reply::Done)
            }
            EmailChange::Confirm { session, address, proof } => {
                if !self.is_email_signature(rows, session, &address, &proof)? {
                    return Ok(Reply::Rejected(Rejection::TargetInvalid));
                }
                // From version 7 on, storing the address releases its emails.
                if !has_outbox {
                    self.release_confirmed_emails(session);
                }
                Ok(Reply::Done)
            }
            EmailChange::Retry { session, number } if has_outbox => self.retry_failed_email(rows, session, number),
            EmailChange::Retry { session, number } => self.resolve_dead_email(rows, session, number, true),
            EmailChange::Discard { session, number } if has_outbox => self.discard_failed_email(rows, session, number),
            EmailChange::Discard { session, number } => self.resolve_dead_email(rows, session, number, false),
            EmailChange::Bounced(bounced) if has_outbox => self.record_bounce(rows, *bounced),
            EmailChange::Bounced(bounced) => self.email_bounced(rows, *bounced),
        }
    }

    fn request_transcript(
        &mut self,
        rows: &dyn Rows,
        session: SessionId,
        request: TranscriptRequest,
    ) -> Result<Reply, ApplyError> {
        let TranscriptRequest { id, to, seqs, is_limited } = request;
        let found = self.with_session(rows, session, |session| (session.site, session.log.head()))?;
        let Some((site, head)) = found else { return Ok(Reply::Rejected(Rejection::UnknownSession)) };
        if to.len() > EMAIL_ADDRESS_BYTES_MAX || to.chars().any(char::is_control) {
            return Ok(Reply::Rejected(Rejection::RulesInvalid("an e-mail address")));
        }
        let mut settings = self.emails.settings(rows, session)?;
        let recent_requests = &mut settings.preferences.asked;
        if recent_requests.iter().any(|(_, known)| *known == id) {
            return Ok(Reply::Done);
        }
        let now_ms = self.work.clock_ms;
        recent_requests.retain(|(at_ms, _)| now_ms.saturating_sub(*at_ms) < HOUR_MS);
        let max = if is_limited { TRANSCRIPTS_PER_HOUR_MAX } else { TRANSCRIPTS_UNLIMITED_MAX };
        if recent_requests.len() >= max || self.emails.is_full(site) || self.work.email_queues.is_full(site, session) {
            return Ok(Reply::Rejected(Rejection::LimitReached("transcripts by e-mail")));
        }
        let (first, upto) = seqs.unwrap_or((1, head));
        if first == 0 || first > upto || upto > head {
            return Ok(Reply::Rejected(Rejection::TargetInvalid));
        }
        recent_requests.push((now_ms, id));
        self.put_preferences(session, settings);
        if self.work.has(Feature::Outbox) {
            self.queue_transcript(rows, session, to, (first, upto))?;
        } else {
            self.queue_earlier_transcript(rows, site, session, to, (first, upto))?;
        }
        Ok(Reply::Done)
    }

    /// Returns up to `limit` emails of a site, including failed ones, and the site's total count.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn emails(
        &mut self,
        rows: &dyn Rows,
        reader: impl Into<Reader>,
        limit: usize,
    ) -> Result<(Vec<Email>, u64), ApplyError> {
        let reader: Reader = reader.into();
        if self.work.has(Feature::Outbox) {
            return self.list_outgoing(rows, reader, limit);
        }
        self.emails.load(rows, self.work.tick)?;
        Ok(self.earlier_emails(reader.site(), limit))
    }

    /// Returns the number of pending emails and the number of failed ones, without the replies of tickets.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn emails_count(&mut self, rows: &dyn Rows) -> Result<(usize, usize), ApplyError> {
        if self.work.has(Feature::Outbox) {
            return Ok(self.count_outgoing());
        }
        self.emails.load(rows, self.work.tick)?;
        Ok(self.count_earlier_emails())
    }
}
