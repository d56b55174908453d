//! Records a bounce, or an SMTP server's refusal. One that names only some of an email's recipients marks only those.
//! Invariant: a bounce adds no recipient, and a repeated one changes nothing.

use crate::apply::Work;
use crate::outcome::ApplyError;
use crate::session::Session;
use crate::session::channels::channel::delivery;
use crate::state::rows::Rows;
use proto::log::command::EventBody;
use proto::model::channel::{Delivery, DeliveryState, FailureReason};
use proto::version::Feature;

/// How many of the newest events are searched for an earlier bounce of the same email.
const EARLIER_SCAN_MAX: u64 = 1_024;

impl Session {
    /// Applies `ChannelChange::Bounced`. If that is news, it returns all who missed the email, separated by commas.
    pub(in crate::session) fn record_bounce(
        &mut self,
        rows: &dyn Rows,
        work: &mut Work,
        send: (u64, u32),
        recipients: String,
        mut detail: String,
    ) -> Result<Option<String>, ApplyError> {
        let id = self.id;
        let seq = send.0;
        if !work.has(Feature::EmailDetails) {
            return Ok(self.fail_send(id, work, send, FailureReason::Unreachable, detail).then_some(recipients));
        }
        let mut missed: Vec<&str> = recipients.split(',').map(str::trim).filter(|one| !one.is_empty()).collect();
        let earlier = self.partial_failure(rows, send)?;
        if let Some((known, causes)) = earlier.as_ref().and_then(Delivery::missed) {
            if !missed.is_empty() {
                missed.retain(|one| !known.contains(one));
                if missed.is_empty() {
                    return Ok(None);
                }
                missed = [known, missed].concat();
            }
            detail = format!("{causes}\n{detail}");
        }
        let names = missed.join(", ");
        let (reason, detail) = if self.has_other_recipients(rows, seq, &missed)? {
            (FailureReason::SomeRecipients, format!("{names}\n{detail}"))
        } else {
            (FailureReason::Unreachable, detail)
        };
        if earlier.is_none() {
            return Ok(self.fail_send(id, work, send, reason, detail).then_some(names));
        }
        let failed = Delivery { reason: Some(reason), detail, ..delivery(seq, DeliveryState::Failed) };
        self.append_delivery(id, work, failed);
        Ok(Some(names))
    }

    /// Applies `ChannelChange::SentToSome`: the email was sent, and has bounced at once for `recipients`.
    pub(in crate::session) fn record_sent_to_some(
        &mut self,
        rows: &dyn Rows,
        work: &mut Work,
        completes: u32,
        platform_id: String,
        recipients: &str,
        detail: &str,
    ) -> Result<(), ApplyError> {
        let id = self.id;
        if !work.has(Feature::EmailDetails) {
            self.record_sent(id, work, completes, Some(platform_id), detail);
            return Ok(());
        }
        let queue = self.link.get().into_iter().flat_map(|link| &link.queue).take(completes as usize);
        let sends: Vec<(u64, u32)> = queue.map(|queued| (queued.seq, queued.attempt)).collect();
        self.record_sent(id, work, completes, Some(platform_id), "");
        for send in sends {
            self.record_bounce(rows, work, send, recipients.to_owned(), detail.to_owned())?;
        }
        Ok(())
    }

    /// The event by which this attempt has failed for some recipients, unless the email was resent since.
    pub(in crate::session) fn partial_failure(
        &self,
        rows: &dyn Rows,
        (seq, attempt): (u64, u32),
    ) -> Result<Option<Delivery>, ApplyError> {
        let mut failures = self.link.get().into_iter().flat_map(|link| &link.failures);
        if !failures.any(|known| known.seq == seq && known.attempt == attempt && !known.is_resent) {
            return Ok(None);
        }
        let head = self.log.head();
        for at in (seq.max(head.saturating_sub(EARLIER_SCAN_MAX))..=head).rev() {
            if let Some(event) = self.log.find_unarchived(rows, self.id, at)?
                && let EventBody::Delivery(found) = &event.body
                && found.of == seq
            {
                return Ok(found.missed().is_some().then(|| Delivery::clone(found)));
            }
        }
        Ok(None)
    }

    /// Whether the email went to all of `missed`, and to someone else. A bounce from behind an alias names an address
    /// that is not on the email, so it may be about any recipient.
    fn has_other_recipients(&self, rows: &dyn Rows, seq: u64, missed: &[&str]) -> Result<bool, ApplyError> {
        if missed.is_empty() || !self.has_mailbox() || seq > self.log.head() {
            return Ok(false);
        }
        let Some(event) = self.log.find_unarchived(rows, self.id, seq)? else { return Ok(false) };
        let headers = self.reply_headers(rows, self.id, seq, Some(&event))?;
        let all: Vec<&str> = headers.to.iter().chain(&headers.cc).chain(&headers.bcc).map(String::as_str).collect();
        Ok(missed.iter().all(|one| all.contains(one)) && all.iter().any(|one| !missed.contains(one)))
    }
}
