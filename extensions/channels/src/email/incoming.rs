//! Reads the header of an email to a mailbox: its sender, its thread, and whether it is automatic or a bounce.

use super::authentication::Authentication;
use super::body_reference;
use super::contact::{self, Contact};
use super::envelope::Envelope;
use super::headers::address;
use super::mime::Part;
use super::outgoing::ID_HEADER;
use super::placement::session_in;
use super::reply::{automatic, automatic_reply_or_bulk, recipient_mailboxes, reply_address};
use super::reply_address::Signed;
use super::report::Report;
use super::thread::Thread;
use bytes::Bytes;
use host::Error;
use mail_parser::DateTime;
use proto::ids::SessionId;
use proto::model::thread::Verification;
use sha2::{Digest, Sha256};

/// Bytes of a header that are read if the whole email cannot be.
const PARTIAL_BYTES_MAX: usize = 64 << 10;
const ABSENCE_SUBJECTS: [&str; 5] = ["auto:", "out of the office", "out of office", "automatic reply", "自动回复"];
const SOURCE_HEADER: &str = "X-MS-Exchange-Generated-Message-Source";
const SUPPRESS_HEADER: &str = "X-Auto-Response-Suppress";

/// An email whose text and files have not been read yet.
#[derive(Debug, Clone)]
pub struct Incoming {
    /// Whether a recipient is a signed reply address.
    pub has_reply_address: bool,
    /// Why the body is missing, if it was not fetched.
    pub skip_reason: Option<String>,
    /// When the mailbox received it, in milliseconds since 1970. 0: unknown.
    pub received_ms: u64,
    /// The time in its topmost `Received` header, or else its `Date`, in milliseconds since 1970. 0: unknown.
    pub(super) header_ms: u64,
    /// Whether a group or a program sent the email. It then gets no automatic reply.
    pub is_relayed: bool,
    /// Whether it is in the mailbox's Junk folder. It then goes to the Filtered list, unless it continues a thread.
    pub is_junk: bool,
    /// Whether an agent has released it from the Filtered list. Only message filters can then refuse it.
    pub(super) is_released: bool,
    /// The HTTP status with which the inbound route refuses an email that exceeds one of its limits.
    pub refusal: Option<u16>,
    /// The addresses of the site's mailboxes, which never get our replies.
    pub mailboxes: Vec<String>,
    /// The address in `From`, in lower case. `None`: nobody can reply to it.
    pub(super) from: Option<String>,
    /// The address under which the text is kept if there is no contact. `None` for reports and for Everdesk's own
    /// emails, because erasing their customer would miss such a copy.
    pub(super) forwarder: Option<String>,
    /// Best first.
    pub(super) contacts: Vec<Contact>,
    /// Whether the email has the header with which Everdesk marks its notifications, and is no message of a ticket.
    pub(super) is_notification: bool,
    /// Stays the same when the email is delivered again.
    pub(super) id: String,
    pub(super) thread: Thread,
    /// The header that marks the email as an automatic reply, a report or bulk mail.
    pub(super) automatic: Option<&'static str>,
    pub(super) report: Option<Report>,
    pub(super) envelope: Envelope,
    pub(super) authentication: Authentication,
    pub(super) raw: Bytes,
    /// The whole email. Empty if it was too large.
    pub(super) original: Bytes,
}

impl Incoming {
    /// # Errors
    /// 422: the header exceeds its limit.
    pub fn read(raw: Bytes) -> Result<Incoming, Error> {
        let email = Part::parse_email_header(&raw)?;
        let sender = email.headers.from().and_then(|from| from.first());
        let from = sender.and_then(|from| address(from.address()?)).map(|from| from.to_string().to_ascii_lowercase());
        let is_marked = automatic(&email).is_some();
        let report = Report::read(&email, &raw);
        // A report quotes an email to a customer, so it must not be stored under another sender.
        let is_report = report.is_some();
        let suppresses_replies = email.fields().any(|(name, _)| name.eq_ignore_ascii_case(SUPPRESS_HEADER));
        let has_own_id = email.fields().any(|(name, _)| name.eq_ignore_ascii_case(ID_HEADER));
        let is_ours = suppresses_replies && is_marked || has_own_id;
        let mut thread = Thread::from_email(&email);
        // Some mail programs and gateways drop or rewrite the references. Those that are left are tried first.
        if !is_report && thread.references.iter().all(|id| session_in(id).is_none()) {
            thread.references = body_reference::find(&raw).into_iter().chain(thread.references).collect();
        }
        // Ticket systems mark a person's answer in the same way, so the subject must show an absence too.
        let subject = thread.subject.to_lowercase();
        // Exchange translates the subject, but always names the source.
        let is_absence = ABSENCE_SUBJECTS.iter().any(|words| subject.contains(words))
            || email
                .fields()
                .any(|(name, value)| name.eq_ignore_ascii_case(SOURCE_HEADER) && value.contains("Mailbox Rules Agent"));
        let answers_us = email.headers.in_reply_to().as_text().and_then(session_in).is_some();
        let generated_answer =
            automatic(&email).filter(|header| answers_us && is_absence && *header == "Auto-Submitted");
        Ok(Incoming {
            has_reply_address: reply_address(&email).is_some(),
            skip_reason: None,
            received_ms: 0,
            header_ms: header_ms(&email).unwrap_or(0),
            is_junk: false,
            is_released: false,
            refusal: None,
            mailboxes: Vec::new(),
            is_relayed: is_marked || contact::is_from_group(&email),
            forwarder: from.clone().filter(|from| !is_report && !is_ours && Signed::parse(from).is_none()),
            from,
            contacts: if is_report { Vec::new() } else { contact::candidates(&email) },
            is_notification: suppresses_replies && !has_own_id,
            id: email.headers.message_id().map_or_else(|| hex::encode(Sha256::digest(&raw)), str::to_owned),
            envelope: Envelope::read(&email, &thread),
            authentication: Authentication::read(&email),
            thread,
            automatic: automatic_reply_or_bulk(&email).or(generated_answer).or(is_report.then_some("From")),
            report,
            raw: raw.clone(),
            original: raw.clone(),
        })
    }

    /// Like [`Incoming::read`], but reads only the start of a header that exceeds its limit. `size_limit`: the limit
    /// that the email exceeds, in bytes, if `raw` is only its start.
    /// # Errors
    /// None in practice, because the start of a header is within the limit.
    pub fn read_leniently(raw: Bytes, size_limit: Option<usize>) -> Result<Incoming, Error> {
        let raw = super::password_links::redacted(raw);
        let mut email = Incoming::read(raw.clone()).or_else(|error| {
            let start = &raw[..raw.len().min(PARTIAL_BYTES_MAX)];
            let end = start.iter().rposition(|byte| *byte == b'\n').map_or(0, |at| at + 1);
            let mut email = Incoming::read(raw.slice(..end))?;
            if email.envelope.headers.message_id.is_empty() {
                email.id = hex::encode(Sha256::digest(&raw));
            }
            Ok::<_, Error>(Incoming {
                refusal: Some(error.status),
                skip_reason: Some(error.detail),
                original: raw.clone(),
                ..email
            })
        })?;
        if let Some(bytes) = size_limit {
            email.mark_missing(format!("it is larger than {} MiB", bytes >> 20));
        }
        Ok(email)
    }

    /// Sets when the mailbox received the email, in milliseconds since 1970, which is also its date.
    pub fn set_received_ms(&mut self, received_ms: u64) {
        self.received_ms = received_ms;
        self.set_date_ms(received_ms);
    }

    /// Sets the time that lists, cards and quotations show, in milliseconds since 1970. 0: the time of storing.
    pub fn set_date_ms(&mut self, date_ms: u64) {
        self.envelope.headers.set_received_ms(date_ms);
    }

    /// Marks an email of which only the header could be fetched.
    pub fn mark_missing(&mut self, reason: String) {
        self.skip_reason = Some(reason);
        self.original = Bytes::new();
    }

    /// Marks the email as released. It belongs to `customer` if it names no other contact, as with a forward.
    pub fn release(&mut self, customer: Option<String>) {
        (self.is_released, self.is_relayed, self.report) = (true, true, None);
        self.contacts.extend(customer.map(|address| Contact { address, name: String::new() }));
    }

    /// Gives a released email its own ID if a placeholder may have taken the first. `code` is that of its entry.
    pub fn separate_from_placeholder(&mut self, code: &str) {
        if code == super::filtered::UNREADABLE {
            self.id.push_str("\nreleased");
        }
    }

    /// Whether the email exceeds a limit, or has neither a sender nor another way to place it.
    pub fn is_malformed(&self) -> bool {
        let is_anonymous = self.from.is_none() && self.automatic.is_none() && !self.has_reply_address;
        self.report.is_none() && (self.refusal.is_some() || is_anonymous)
    }

    /// The time to compare with an erasure, in milliseconds since 1970. 0: none applies.
    pub(super) fn arrived_ms(&self) -> u64 {
        if self.received_ms > 0 || self.is_released { self.received_ms } else { self.header_ms }
    }

    /// The cid of the email's first message.
    pub fn cid(&self) -> String {
        super::delivery::message_cid(&self.id, 0)
    }

    /// Leaves the email out if it is a notification from the cluster's own mailer, which has this address.
    pub fn ignore_notification_from(&mut self, mailer: &str) {
        if self.is_notification && self.from.as_ref().is_some_and(|from| from.eq_ignore_ascii_case(mailer)) {
            (self.automatic, self.contacts, self.forwarder) = (Some(SUPPRESS_HEADER), Vec::new(), None);
        }
    }

    /// The customer who wrote the email, and gets the replies. It is none of our `own` addresses.
    pub(super) fn contact(&self, own: [&str; 2]) -> Option<Contact> {
        let is_own = |contact: &Contact| own.iter().any(|own| own.eq_ignore_ascii_case(&contact.address));
        self.contacts.iter().find(|contact| !is_own(contact)).cloned()
    }

    /// The positions of the `mailboxes` that receive the email on the inbound route, in ascending order.
    pub fn find_recipient_mailboxes(&self, mailboxes: &[String]) -> Vec<usize> {
        let Ok(email) = Part::parse_email_header(&self.raw) else { return Vec::new() };
        recipient_mailboxes(&email, mailboxes).into_iter().collect()
    }

    /// The session whose email this one reports as undeliverable.
    pub fn bounced_session(&self) -> Option<SessionId> {
        if let Some(Report::Bounce(bounce)) = &self.report { bounce.session } else { None }
    }

    /// Whether it is the bounce of an email that Everdesk did not send.
    pub fn is_outside_bounce(&self) -> bool {
        matches!(&self.report, Some(Report::Bounce(bounce)) if bounce.session.is_none() && super::ChatBounce::of(bounce).is_none())
    }

    /// Whether DMARC confirms `author`. Only the address in `From` can pass.
    pub(super) fn verify(&self, author: &str, authserv: &str) -> Verification {
        self.authentication.verify(self.from.as_deref().filter(|from| *from == author), authserv)
    }
}

/// A `Received` header ends with a semicolon and a date. Source: RFC 5322, section 3.6.7.
fn header_ms(email: &Part<'_>) -> Option<u64> {
    let topmost = email.fields().find(|(name, _)| name.eq_ignore_ascii_case("Received"));
    let received = topmost.and_then(|(_, value)| DateTime::parse_rfc822(value.rsplit_once(';')?.1));
    let seconds = received.as_ref().or(email.headers.date()).filter(|date| date.is_valid())?.to_timestamp();
    Some(u64::try_from(seconds).ok()?.saturating_mul(1_000))
}
