//! Collects a session's waiting messages into one email, and writes it as a reply in the visitor's thread.
//! Invariant: the same messages always give the same Message-ID, so mail systems can drop the duplicate after a
//! failover.

use super::answered::reply_to;
use super::body_reference;
use super::bounce::missed_recipients;
use super::erased_recipients::is_erased_since;
use super::headers::{address, one_line};
use super::outgoing_files::{self, FILES_BYTES_MAX, link_label, split_by_size};
use super::quote::Quote;
use super::safe_html::escape;
use super::thread::{Thread, reply_subject};
use crate::outbound::{content_of, trim_keeping_indent};
use crate::{Account, Body, Failure, OutboundFile, Part};
use chat::{AutomaticText, ChannelWork, ReplyHeaders};
use host::Host;
use knowledge::markdown::{Mode, to_html_with, to_plain_with};
use lettre::address::Envelope;
use lettre::message::header::{HeaderName, HeaderValue};
use lettre::message::{Mailbox, MessageBuilder, MultiPart, SinglePart};
use lettre::{Address, Message};
use proto::ids::SessionId;
use proto::log::command::{Event, EventBody, Party};
use proto::model::attachment::Attachment;
use proto::model::channel::{FailureReason, QueuedSend, ReplyAddress};
use proto::model::thread::EMAIL_WAIT_MS;
use sha2::{Digest, Sha256};

/// Repeats our Message-ID for bounces, because Amazon SES replaces it.
pub(super) const ID_HEADER: &str = "X-Everdesk-ID";

/// The messages of one email.
#[derive(Debug)]
pub struct Batch {
    /// The first message.
    pub queued_send: QueuedSend,
    pub completes: u32,
    /// The choices of the last message that is not a rule's, which are sent as numbered lines.
    pub choices: Vec<String>,
    /// The files that are attached.
    pub files: Vec<Attachment>,
    /// The files that do not fit into the email.
    linked: Vec<Attachment>,
    /// The label and the URL of each of them.
    links: Vec<(String, String)>,
    /// The agent whose signature the caller must set, because the messages have none.
    pub signer: Option<Party>,
    /// Markdown. May be empty.
    pub signature: String,
    texts: Vec<String>,
    /// `None` if the session has no mailbox.
    html: Option<String>,
    quote: Option<Quote>,
    is_automatic: bool,
    is_thread: bool,
    /// `None` if the session has no mailbox.
    headers: Option<ReplyHeaders>,
    /// If not empty, a resent email is delivered only to these of its recipients.
    missed: Vec<String>,
}

impl Batch {
    /// `None`: further messages may still join. `work` must have a message.
    /// # Errors
    /// The first message cannot be sent.
    pub(crate) fn next(account: &Account, work: &ChannelWork, now_ms: u64) -> Result<Option<Batch>, Failure> {
        let queued_send = work.messages[0].0;
        if now_ms < queued_send.since_ms + EMAIL_WAIT_MS {
            return Ok(None);
        }
        let headers = headers_at(work, 0);
        let composed = headers.as_ref().and_then(|headers| headers.signature.clone());
        let mut batch = Batch {
            queued_send,
            completes: 0,
            choices: vec![],
            files: vec![],
            linked: vec![],
            links: vec![],
            signer: None,
            signature: composed.clone().unwrap_or_default(),
            texts: vec![],
            html: headers.is_some().then(String::new),
            quote: None,
            is_automatic: true,
            is_thread: work.email.as_ref().is_some_and(|email| email.is_thread),
            headers,
            missed: vec![],
        };
        let has_several = batch.headers.as_ref().is_some_and(|headers| recipients_of(headers).count() > 1);
        let due = work.messages.iter().take_while(|(queued, _)| queued.since_ms < queued_send.since_ms + EMAIL_WAIT_MS);
        for (at, event) in due.map_while(|(_, event)| event.as_deref()).enumerate() {
            // `rating::must_skip` sees only the first message.
            if batch.completes > 0 && crate::rating::is_request(event) {
                break;
            }
            let content @ (_, choices, files) = &content_of(account, event);
            let is_full = batch.files.iter().chain(*files).map(|file| file.bytes).sum::<u64>() > FILES_BYTES_MAX;
            let differs = composed.is_some() || headers_at(work, at) != batch.headers;
            // A resent message may go to only some of the recipients.
            let is_apart = has_several && (queued_send.attempt > 0 || work.messages[at].0.attempt > 0);
            if at > 0 && (is_full || differs || is_apart || !batch.linked.is_empty()) {
                break;
            }
            let plain = text_with_choices(content.clone());
            if let Some(html) = batch.html.as_mut().filter(|_| !plain.is_empty()) {
                html.push_str(&html_of(event, &plain));
            }
            batch.texts.extend(Some(plain).filter(|text| !text.is_empty()));
            let (attached, linked) = split_by_size(files);
            batch.files.extend(attached);
            batch.linked.extend(linked);
            if let EventBody::Message { from: from @ Party::Agent(_), .. } = &event.body {
                batch.is_automatic = false;
                batch.signer = composed.is_none().then_some(*from);
            }
            if !choices.is_empty() || AutomaticText::of(&event.body) != Some(AutomaticText::Rule) {
                batch.choices = choices.to_vec();
            }
            batch.completes += 1;
        }
        if batch.completes == 0 {
            return Err(Failure::Refused(FailureReason::Expired, "the message is in the archive".into()));
        }
        Ok(Some(batch))
    }

    /// Adds a link to each file that does not fit. `path_of` returns its signed path below `base_url`.
    /// # Errors
    /// There is such a file, and `base_url` is empty.
    pub fn add_links(&mut self, base_url: &str, path_of: impl Fn(&Attachment) -> String) -> Result<(), Failure> {
        if base_url.is_empty() && !self.linked.is_empty() {
            let detail = format!(
                "the files of one email must not exceed {} MiB; to send larger ones as links, enter the Everdesk URL \
                 in the email settings",
                FILES_BYTES_MAX >> 20
            );
            return Err(Failure::Refused(FailureReason::Unsupported, detail));
        }
        let base_url = base_url.trim_end_matches('/');
        self.links =
            self.linked.iter().map(|file| (link_label(file), format!("{base_url}{}", path_of(file)))).collect();
        Ok(())
    }

    /// Leaves out the recipients who already have a resent email. Its header still names them. Call this before
    /// [`Batch::remove_erased`].
    /// # Errors
    /// The session's shard has no leader.
    pub async fn limit_to_missed(
        &mut self,
        host: &impl Host,
        account: &Account,
        session: SessionId,
    ) -> Result<(), Failure> {
        let Some(headers) = self.headers.as_ref().filter(|_| self.queued_send.attempt > 0) else { return Ok(()) };
        let missed = missed_recipients(host, account, session, self.queued_send.seq).await;
        let missed = missed.map_err(|error| Failure::retry(error.detail))?;
        // Otherwise an address was corrected since, and any recipient may be the one who missed the email.
        if missed.iter().all(|one| recipients_of(headers).any(|known| known == one)) {
            self.missed = missed;
        }
        Ok(())
    }

    /// Removes the erased people from the recipients. Returns those whom the author had chosen, each as
    /// `address: reason`.
    /// # Errors
    /// The first recipient was erased, the customer's address was removed, or a shard has no leader.
    pub async fn remove_erased(
        &mut self,
        host: &impl Host,
        account: &Account,
        work: &ChannelWork,
    ) -> Result<Vec<String>, Failure> {
        let Some(headers) = &mut self.headers else { return Ok(Vec::new()) };
        let is_removed = work.email.as_ref().is_some_and(|email| email.is_address_removed);
        if is_removed && recipients_of(headers).any(|one| *one == work.link.to.address) {
            let detail = "this address was removed from the customer: give them an address, and resend the email";
            return Err(Failure::Refused(FailureReason::Other, detail.into()));
        }
        let chosen_ms = work.messages[0].1.as_ref().filter(|_| headers.signature.is_some()).map(|event| event.ts_ms);
        // A quoted email may be older than an erasure.
        let has_quote = work.messages[0].1.as_deref().and_then(reply_to).is_some();
        let default_ms = if has_quote { 0 } else { work.link.inbound_ms };
        let mut erased = Vec::new();
        for one in recipients_of(headers) {
            // The contact is filled in by default, so their address does not show that the author chose them again.
            let named_ms = if *one == work.link.to.address { 0 } else { chosen_ms.unwrap_or(default_ms) };
            if is_erased_since(host, account, one, named_ms).await.map_err(|error| Failure::retry(error.detail))? {
                erased.push(one.clone());
            }
        }
        if headers.to.first().is_some_and(|first| erased.contains(first)) {
            let detail = "the recipient was erased: to write to them again, start a new email";
            return Err(Failure::Refused(FailureReason::Unreachable, detail.into()));
        }
        for list in [&mut headers.to, &mut headers.cc, &mut headers.bcc] {
            list.retain(|one| !erased.contains(one));
        }
        if chosen_ms.is_none() {
            erased.clear();
        }
        Ok(erased.iter().map(|address| format!("{address}: this person was erased")).collect())
    }

    /// Quotes the answered email if the author chose so, or if the mailbox quotes and every recipient was on it. The
    /// earlier emails that every recipient was on follow it.
    /// # Errors
    /// The author chose to quote an email that cannot be read now. Other replies do not wait for their quote.
    pub async fn add_quote(
        &mut self,
        host: &impl Host,
        account: &Account,
        session: SessionId,
        work: &ChannelWork,
    ) -> Result<(), Failure> {
        let choice = work.email.as_ref().and_then(|email| email.quote);
        let is_wanted = choice.unwrap_or_else(|| super::Mailbox::has_quoting(account));
        let reply = work.messages[0].1.as_deref().filter(|event| is_wanted && is_reply(event));
        let Some((reply, headers)) = reply.zip(self.headers.as_ref()) else { return Ok(()) };
        let quote = match Quote::find(host, account, session, reply).await {
            Err(error) if error.is_temporary() && choice.is_some() => return Err(Failure::retry(error.detail)),
            found => found.ok().flatten(),
        };
        let recipients: Vec<&str> = recipients_of(headers).map(String::as_str).collect();
        self.quote = quote.filter(|quote| choice.is_some() || quote.is_known_to(&recipients));
        if let Some(quote) = &mut self.quote {
            let earlier = quote.add_earlier(host, account, session, reply.seq, &recipients);
            // No reply waits for the earlier emails.
            Box::pin(earlier).await.ok();
        }
        Ok(())
    }

    pub fn is_empty(&self) -> bool {
        self.texts.is_empty() && self.files.is_empty() && self.linked.is_empty()
    }

    /// Returns the email and its Message-ID without brackets. If `from` is not the mailbox, the mailbox is in
    /// `Reply-To`.
    /// # Errors
    /// An address is not valid, or the email is to the mailbox itself.
    pub fn compose(
        &self,
        account: &Account,
        (session, to): (SessionId, &ReplyAddress),
        (name, from): (&str, &Address),
        files: Vec<OutboundFile>,
    ) -> Result<(Message, String), Failure> {
        let invalid = || Failure::Refused(FailureReason::Unreachable, "an email address is not valid".into());
        let mailbox = address(account.get("address")).ok_or_else(invalid)?;
        let usual = ReplyHeaders { to: vec![to.address.clone()], thread: to.thread.clone(), ..ReplyHeaders::default() };
        let headers = self.headers.as_ref().unwrap_or(&usual);
        if headers.to.iter().any(|to| [&mailbox, from].iter().any(|own| to.eq_ignore_ascii_case(own.as_ref()))) {
            let detail = "the recipient is the mailbox itself: change the customer, and write a new reply to them";
            return Err(Failure::Refused(FailureReason::Other, detail.into()));
        }
        let (text, thread, name) = (self.texts.join("\n\n") + "\n", Thread::parse(&headers.thread), one_line(name));
        let reference =
            Part::new(session, &self.queued_send, Body::Text { text: String::new(), choices: vec![] }).reference();
        let hash = Sha256::digest(format!("{} {} {text}", self.queued_send.since_ms, self.completes));
        let id = format!("{reference}.{}@{}", hex::encode(&hash[..8]), from.domain());
        let header = |name, value: &str| HeaderValue::new(HeaderName::new_from_ascii_str(name), value.to_owned());
        // An email that starts a new thread gets no `Re:` prefix.
        let subject = match (thread.references.is_empty(), thread.subject.as_str()) {
            _ if headers.omits_subject => name.clone(),
            (true, "") => name.clone(),
            (true, subject) => subject.to_owned(),
            (false, subject) => reply_subject(subject),
        };
        let mut builder = Message::builder()
            .from(Mailbox::new(Some(name.clone()).filter(|name| !name.is_empty()), from.clone()))
            .subject(subject)
            .message_id(Some(format!("<{id}>")))
            .raw_header(header(ID_HEADER, &id));
        if *from != mailbox {
            builder = builder.reply_to(Mailbox::new(None, mailbox));
        }
        for one in &headers.to {
            builder = builder.to(Mailbox::new(None, address(one).ok_or_else(invalid)?));
        }
        for one in headers.cc.iter().filter_map(|one| address(one)) {
            builder = builder.cc(Mailbox::new(None, one));
        }
        // The builder moves these to the envelope.
        for one in headers.bcc.iter().filter_map(|one| address(one)) {
            builder = builder.bcc(Mailbox::new(None, one));
        }
        if !self.missed.is_empty() {
            let missed = recipients_of(headers).filter(|one| self.missed.contains(one)).filter_map(|one| address(one));
            builder = builder.envelope(Envelope::new(Some(from.clone()), missed.collect()).map_err(|_| invalid())?);
        }
        let mut references: Vec<String> = thread.references.iter().map(|id| format!("<{id}>")).collect();
        if let Some(last) = references.last() {
            builder = builder.in_reply_to(last.clone());
        }
        // Amazon SES replaces the Message-ID, and answers must still find the thread.
        references.extend(self.is_thread.then(|| format!("<{id}>")));
        if !references.is_empty() {
            builder = builder.references(references.join(" "));
        }
        if self.is_automatic {
            // Exchange ignores `Auto-Submitted`.
            builder = builder.raw_header(header("Auto-Submitted", "auto-replied"));
            builder = builder.raw_header(header("X-Auto-Response-Suppress", "All"));
        }
        Ok((self.with_body(builder, &id, text, files).map_err(|_| invalid())?, id))
    }

    fn with_body(
        &self,
        builder: MessageBuilder,
        id: &str,
        mut text: String,
        files: Vec<OutboundFile>,
    ) -> Result<Message, lettre::error::Error> {
        let mut links = String::new();
        for (label, url) in &self.links {
            text = format!("{text}\n{label} <{url}>\n");
            links.push_str(&format!(r#"<p><a href="{}">{}</a></p>"#, escape(url), escape(label)));
        }
        if !self.signature.is_empty() {
            text = format!("{text}\n{}\n", to_plain_with(&self.signature, Mode::Typed));
        }
        if let Some(quote) = &self.quote {
            text = format!("{text}\n{}", quote.plain());
        }
        let Some(html) = &self.html else {
            if files.is_empty() {
                return builder.singlepart(SinglePart::plain(text));
            }
            let mixed = MultiPart::mixed().singlepart(SinglePart::plain(text));
            return builder
                .multipart(files.into_iter().map(outgoing_files::attachment).fold(mixed, MultiPart::singlepart));
        };
        let signature = to_html_with(&self.signature, Mode::Typed);
        // An image of ours must not take the place of one in the quoted email.
        let quote = self.quote.as_ref().map(Quote::html).unwrap_or_default().replace("[image: ", "&#91;image: ");
        let html = format!(r#"<div dir="auto" style="white-space: pre-wrap">{html}{links}{signature}{quote}</div>"#);
        builder.multipart(outgoing_files::multipart(text, body_reference::add(&html, id), files))
    }
}

fn recipients_of(headers: &ReplyHeaders) -> impl Iterator<Item = &String> {
    headers.to.iter().chain(&headers.cc).chain(&headers.bcc)
}

/// The headers of a queued message. Automatic texts go only to the contact.
fn headers_at(work: &ChannelWork, at: usize) -> Option<ReplyHeaders> {
    let mut headers = work.email.as_ref()?.headers.get(at)?.clone();
    if !work.messages[at].1.as_deref().is_some_and(is_reply) {
        headers.cc.clear();
    }
    Some(headers)
}

/// The HTML of a message whose text part is `plain`. Only an agent's formatting is kept.
fn html_of(event: &Event, plain: &str) -> String {
    match &event.body {
        EventBody::Message { from: Party::Agent(_), text, .. } => to_html_with(text, Mode::Typed),
        _ => format!("<p>{}</p>", escape(plain).replace('\n', "<br>")),
    }
}

/// Whether an agent or an API key wrote the message.
fn is_reply(event: &Event) -> bool {
    match &event.body {
        EventBody::Message { from: Party::System, device, .. } => device.starts_with("rest"),
        body => matches!(body, EventBody::Message { from: Party::Agent(_), .. }),
    }
}

/// A message's text with its choices as numbered lines.
pub(super) fn text_with_choices((text, choices, _): (String, &[String], &[Attachment])) -> String {
    let text = trim_keeping_indent(&text).to_owned();
    (1..).zip(choices).fold(text, |text, (number, choice)| format!("{text}\n{number}. {choice}"))
}
