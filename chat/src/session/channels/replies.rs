//! Determines and stores the headers of email replies, and decides whether a waiting reply can be undone.
//! Invariant: a reply keeps the recipients and subject that it had when it was written. It is either started or undone,
//! never both.

use crate::apply::{Shard, Work};
use crate::earlier::OldFeature;
use crate::limits::EMAIL_HEADERS_BYTES_MAX;
use crate::outcome::{ApplyError, Rejection, Reply};
use crate::session::actions::Author;
use crate::session::channels::audience::{Audience, addresses};
use crate::session::log::message::{SendContent, Sender};
use crate::session::{self, Session};
use crate::state::rows::Rows;
use crate::state::timers::TimerQueue;
use bincode::{Decode, Encode};
use proto::codec::encode_bare;
use proto::ids::SessionId;
use proto::log::command::{Event, EventBody};
use proto::model::channel::QueuedSend;
use proto::model::thread::{EMAIL_WAIT_MS, EmailHeaders, EmailSend, HeadersEvent};
use std::sync::Arc;

/// How many events after a visitor's message are searched for its headers.
const HEADERS_SCAN_MAX: u64 = 16;
/// How many events after an agent's reply are searched for its headers. Only a failed delivery and the removal of
/// `$undelivered` can come before its headers.
pub(in crate::session) const OWN_HEADERS_SCAN_MAX: u64 = 4;

/// What a session knows about its queued emails.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub(crate) struct ReplyState {
    /// The messages that a leader may have given to a mail server.
    started: Vec<QueuedSend>,
    /// Oldest first.
    earlier: Vec<EarlierDefaults>,
    /// The seq of the email whose recipients and subject become the defaults when it starts, or 0.
    next_defaults: u64,
}

/// The earlier default headers, which still apply to the queued messages up to a seq.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
struct EarlierDefaults {
    upto: u64,
    thread: String,
    cc: Vec<String>,
}

/// The headers of one queued message.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ReplyHeaders {
    pub to: Vec<String>,
    pub cc: Vec<String>,
    pub bcc: Vec<String>,
    /// The subject and the references, as in `ReplyAddress::thread`.
    pub thread: String,
    /// Set if the author chose these headers. The message is then an email by itself.
    pub signature: Option<String>,
    /// Set for an acknowledgment, which must not show its unverified recipient anything that the sender wrote.
    pub omits_subject: bool,
}

/// What the leader needs to send the queued messages of a mailbox's session.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EmailWork {
    pub is_thread: bool,
    /// Whether a leader has logged `Start` for the first message.
    pub has_started: bool,
    /// Whether the contact is neither verified nor answered.
    pub is_unverified: bool,
    /// Whether the contact's address was removed from their user.
    pub is_address_removed: bool,
    /// Whether the author of the first message chose to quote the email that it answers. `None`: the mailbox decides.
    pub quote: Option<bool>,
    /// One entry for each of `ChannelWork::messages`. Its `to` is empty while it needs a `ChannelChange::Address`.
    pub headers: Vec<ReplyHeaders>,
}

impl ReplyState {
    pub(crate) fn bytes(&self) -> usize {
        let bytes =
            |one: &EarlierDefaults| 56 + one.thread.len() + one.cc.iter().map(|cc| 24 + cc.len()).sum::<usize>();
        size_of_val(&*self.started) + self.earlier.iter().map(bytes).sum::<usize>()
    }

    pub(in crate::session) fn forget_defaults(&mut self) {
        self.earlier.clear();
    }
}

impl Shard {
    /// Appends an agent's or an integration's email with its headers. An empty subject selects the default.
    pub(in crate::session) fn send_reply_email(
        &mut self,
        rows: &dyn Rows,
        id: SessionId,
        EmailSend { from, device, mut parts, mut headers, reply_to, opening, .. }: EmailSend,
    ) -> Result<Reply, ApplyError> {
        let Some(part) = parts.pop().filter(|_| parts.is_empty() && !headers.to.is_empty()) else {
            return Ok(Reply::Rejected(Rejection::ActInvalid));
        };
        if encode_bare(&headers).len() > EMAIL_HEADERS_BYTES_MAX {
            return Ok(Reply::Rejected(Rejection::TextTooLarge));
        }
        let sender = Sender { from, site: None, device: device.into(), n: 0, cid: part.cid.into() };
        let content = SendContent::Message { text: part.text.into(), reply_to, attachments: part.attachments, opening };
        let recipients: Vec<String> = addresses(&headers.to).chain(addresses(&headers.cc)).cloned().collect();
        let reply = self.append_send(rows, id, sender, content, Some(&recipients))?;
        let Reply::Sent { seq, dup: false, .. } = reply else { return Ok(reply) };
        if let Some(mut guard) = session::hold(&mut self.sessions, rows, id, self.work.tick)? {
            let session = guard.change();
            let thread = session.default_headers(rows, id, seq, reply_to)?.thread;
            let mut lines = thread.split('\n').map(str::to_owned);
            let subject = lines.next().unwrap_or_default();
            if headers.subject.is_empty() {
                headers.subject = subject;
            }
            headers.references = lines.collect();
            // An email to others must not change the subject or Cc of the next one to the customer.
            if session.people(&recipients).has_customer || !self.work.has(OldFeature::Audiences) {
                session.keep_defaults();
                let email = session.link.change_email();
                email.replies.next_defaults = seq;
                // A removed recipient is gone at once. An added one waits for `Start`, so that an undo leaves no trace.
                if let Some(thread) = &mut email.thread {
                    thread.cc.retain(|known| recipients.contains(known));
                }
            }
        }
        let event = HeadersEvent { from, of: seq, last: seq, headers, files: Vec::new(), preview: String::new() };
        self.append_headers_event(rows, id, event)?;
        Ok(reply)
    }
}

impl Session {
    /// Call this before the subject, references or recipients of the next reply change.
    pub(in crate::session) fn keep_defaults(&mut self) {
        let Some(link) = self.link.get() else { return };
        let seqs = || link.queue.iter().map(|queued| queued.seq);
        let Some((oldest, upto)) = seqs().min().zip(seqs().max()) else { return };
        let cc = self.link.thread().map(|thread| thread.cc.clone()).unwrap_or_default();
        let defaults = EarlierDefaults { upto, thread: link.to.thread.clone(), cc };
        let replies = &mut self.link.change_email().replies;
        replies.next_defaults = 0;
        replies.earlier.retain(|earlier| earlier.upto >= oldest);
        if replies.earlier.last().is_none_or(|last| last.upto < upto) {
            replies.earlier.push(defaults);
        }
    }

    /// Applies `ChannelChange::Start`.
    pub(in crate::session) fn start_email(
        &mut self,
        rows: &dyn Rows,
        id: SessionId,
        work: &Work,
        sends: Vec<QueuedSend>,
    ) -> Result<Option<Rejection>, ApplyError> {
        let is_next = self.has_mailbox() && self.link.get().is_some_and(|link| link.queue.starts_with(&sends));
        let Some(seq) = sends.first().filter(|_| is_next).map(|first| first.seq) else {
            return Ok(Some(Rejection::Changed));
        };
        if work.has(OldFeature::AutomaticGate) {
            for queued in &sends {
                let event = self.log.find_unarchived(rows, id, queued.seq)?;
                if self.queued_refusal(work, queued, event.as_deref()).is_some() {
                    return Ok(Some(Rejection::Changed));
                }
            }
        }
        self.link.change_email().replies.started = sends;
        if let Some(headers) = self.headers_of(rows, id, seq, OWN_HEADERS_SCAN_MAX)? {
            self.add_recipients(work, seq, &headers);
        }
        Ok(None)
    }

    /// Lets the recipients of an email that starts answer it, except those in Bcc.
    fn add_recipients(&mut self, work: &Work, seq: u64, headers: &EmailHeaders) {
        let is_newest = self.link.thread().is_some() && self.link.change_email().replies.next_defaults == seq;
        if is_newest {
            self.keep_defaults();
            let stored = &mut self.link.change_or_create().to.thread;
            let end = stored.find('\n').unwrap_or(stored.len());
            stored.replace_range(..end, &headers.subject);
        }
        let recipients = || addresses(&headers.to).chain(addresses(&headers.cc));
        for address in recipients() {
            self.add_participant(work, address, true);
        }
        if let Some(thread) = self.link.change_email().thread.as_mut().filter(|_| is_newest) {
            thread.cc = recipients()
                .filter(|address| thread.participants.iter().skip(1).any(|known| known == *address))
                .cloned()
                .collect();
        }
    }

    /// Allows an author to undo an email that has not started, whoever has the conversation by now.
    pub(in crate::session) fn check_undo(
        &self,
        rows: &dyn Rows,
        id: SessionId,
        author: Author,
        seq: u64,
    ) -> Result<Option<Rejection>, ApplyError> {
        if let Some(refusal) = self.check_site(author) {
            return Ok(Some(refusal));
        }
        if let Some(refusal) = self.check_own(rows, id, author, seq, EMAIL_WAIT_MS)? {
            return Ok(Some(refusal));
        }
        let queue = self.link.get().map_or(&[][..], |link| link.queue.as_slice());
        // A leader that began an email before the upgrade to version 5 has logged no `Start`.
        let due_ms = queue.first().map_or(0, |first| first.since_ms + EMAIL_WAIT_MS);
        // An email with its own headers was written after that upgrade.
        let needs_start = OldFeature::MailboxOutages.is_in(author.version)
            && self.headers_of(rows, id, seq, OWN_HEADERS_SCAN_MAX)?.is_some();
        let is_due = |queued: &QueuedSend| !needs_start && queued.since_ms < due_ms && due_ms <= author.now_ms;
        let is_waiting = queue
            .iter()
            .any(|queued| (queued.seq, queued.attempt) == (seq, 0) && !self.has_started(queued) && !is_due(queued));
        Ok((!is_waiting).then_some(Rejection::TooLate))
    }

    /// Removes a recalled message from the queue, if it is there.
    pub(in crate::session) fn dequeue(&mut self, id: SessionId, work: &Work, timers: &mut TimerQueue, seq: u64) {
        if self.link.get().is_some_and(|link| link.queue.iter().any(|queued| queued.seq == seq)) {
            self.link.change_or_create().queue.retain(|queued| queued.seq != seq);
            self.track_pending_work(id, work, timers);
        }
    }

    /// Reads the headers of `messages`. After a `Start`, it keeps only the messages of that email, so that a new leader
    /// sends the same email with the same Message-ID.
    pub(in crate::session) fn email_work(
        &self,
        rows: &dyn Rows,
        id: SessionId,
        messages: &mut Vec<(QueuedSend, Option<Arc<Event>>)>,
    ) -> Result<EmailWork, ApplyError> {
        let started = messages.iter().take_while(|(queued, _)| self.has_started(queued)).count();
        if started > 0 {
            messages.truncate(started);
        }
        let headers = messages.iter().map(|(queued, event)| self.reply_headers(rows, id, queued.seq, event.as_deref()));
        let headers = headers.collect::<Result<_, _>>()?;
        let quote = messages.first().and_then(|(queued, _)| self.link.ticket()?.quotes.get(&queued.seq).copied());
        Ok(EmailWork {
            is_unverified: self.is_unverified_address(),
            is_address_removed: self.is_address_removed(),
            is_thread: self.link.thread().is_some(),
            has_started: started > 0,
            quote,
            headers,
        })
    }

    /// Applies `ChannelChange::Quote`.
    pub(in crate::session) fn choose_quote(&mut self, work: &Work, seq: u64, on: bool) {
        if let Some(ticket) = self.change_ticket(work) {
            ticket.quotes.insert(seq, on);
            if ticket.quotes.len() > crate::limits::CHANNEL_QUEUE_MAX {
                ticket.quotes.pop_first();
            }
        }
    }

    pub(in crate::session) fn reply_headers(
        &self,
        rows: &dyn Rows,
        id: SessionId,
        seq: u64,
        event: Option<&Event>,
    ) -> Result<ReplyHeaders, ApplyError> {
        let Some(own) = self.headers_of(rows, id, seq, OWN_HEADERS_SCAN_MAX)? else {
            let reply_to = match event {
                Some(Event { body: EventBody::Message { reply_to, .. }, .. }) => *reply_to,
                _ => None,
            };
            return self.default_headers(rows, id, seq, reply_to);
        };
        let [to, cc, bcc] = [&own.to, &own.cc, &own.bcc].map(|list| addresses(list).cloned().collect());
        let signature = Some(own.own_signature().to_owned());
        Ok(ReplyHeaders { to, cc, bcc, thread: thread_of(&own), signature, omits_subject: false })
    }

    pub(in crate::session) fn has_started(&self, queued: &QueuedSend) -> bool {
        self.link.email().is_some_and(|email| email.replies.started.contains(queued))
    }

    /// The headers of a message whose author chose none. A quote selects the email that it answers.
    fn default_headers(
        &self,
        rows: &dyn Rows,
        id: SessionId,
        seq: u64,
        reply_to: Option<u64>,
    ) -> Result<ReplyHeaders, ApplyError> {
        let Some(link) = self.link.get() else { return Ok(ReplyHeaders::default()) };
        let earlier = self.link.email().and_then(|email| email.replies.earlier.iter().find(|one| one.upto >= seq));
        let (mut thread, cc) = match earlier {
            Some(earlier) => (earlier.thread.clone(), earlier.cc.clone()),
            None => (link.to.thread.clone(), self.link.thread().map(|thread| thread.cc.clone()).unwrap_or_default()),
        };
        if let Some(quoted) = reply_to
            && let Some(headers) = self.headers_of(rows, id, quoted, HEADERS_SCAN_MAX)?
        {
            thread = thread_of(&headers);
        }
        if let Some(Audience { to, cc, .. }) = self.stored_audience(seq).cloned() {
            return Ok(ReplyHeaders { to, cc, thread, ..ReplyHeaders::default() });
        }
        Ok(ReplyHeaders { to: vec![link.to.address.clone()], cc, thread, ..ReplyHeaders::default() })
    }

    /// The headers of the message at `seq`, if they follow within `events` and the message is not archived or undone.
    fn headers_of(
        &self,
        rows: &dyn Rows,
        id: SessionId,
        seq: u64,
        events: u64,
    ) -> Result<Option<EmailHeaders>, ApplyError> {
        Ok(self.find_email(rows, id, seq, events)?.map(|email| email.headers))
    }

    /// The email to which the message at `seq` belongs.
    pub(in crate::session) fn email_at(&self, rows: &dyn Rows, seq: u64) -> Result<Option<HeadersEvent>, ApplyError> {
        self.find_email(rows, self.id, seq, HEADERS_SCAN_MAX)
    }

    fn find_email(
        &self,
        rows: &dyn Rows,
        id: SessionId,
        seq: u64,
        events: u64,
    ) -> Result<Option<HeadersEvent>, ApplyError> {
        if seq <= self.log.archived.last() {
            return Ok(None);
        }
        for next in seq + 1..=self.log.head().min(seq + events) {
            if let Some(event) = self.log.find(rows, id, next)?
                && let EventBody::Headers(found) = &event.body
            {
                let is_kept = (found.of..=found.last).contains(&seq) && found.headers != EmailHeaders::default();
                return Ok(is_kept.then(|| HeadersEvent::clone(found)));
            }
        }
        Ok(None)
    }
}

/// The subject and the references of an answer to this email.
fn thread_of(headers: &EmailHeaders) -> String {
    let ids = headers.references.iter().chain(Some(&headers.message_id).filter(|id| !id.is_empty()));
    ids.fold(headers.subject.clone(), |all, id| format!("{all}\n{id}"))
}
