//! Collects a session's waiting messages into one email, and writes it as a reply in the visitor's thread.
//! Invariant: the same messages always give the same Message-ID, so mail systems can drop the duplicate after a
//! failover.

use super::headers::{address, one_line};
use super::thread::Thread;
use crate::outbound::{content_of, trim_keeping_indent};
use crate::{Account, Body, Failure, OutboundFile, Part};
use chat::ChannelWork;
use lettre::message::header::ContentTransferEncoding::Base64;
use lettre::message::header::{ContentType, HeaderName, HeaderValue};
use lettre::message::{Mailbox, MultiPart, SinglePart};
use lettre::{Address, Message};
use proto::ids::SessionId;
use proto::log::command::{Event, EventBody, Party};
use proto::model::attachment::Attachment;
use proto::model::channel::{FailureReason, QueuedSend, ReplyAddress};
use sha2::{Digest, Sha256};

/// Repeats our Message-ID for bounces, because Amazon SES replaces it.
pub(super) const ID_HEADER: &str = "X-Everdesk-ID";
/// For how long further messages may join an email, in milliseconds.
const BATCH_MS: u64 = 30_000;
/// Maximum total size of the files in one email, in bytes. Encoded, they stay below the usual limit of 25 MB.
const FILES_BYTES_MAX: u64 = 17 << 20;

/// The messages of one email.
#[derive(Debug)]
pub struct Batch {
    /// The first message.
    pub queued_send: QueuedSend,
    pub completes: u32,
    /// The choices of the last message, which are sent as numbered lines.
    pub choices: Vec<String>,
    pub files: Vec<Attachment>,
    texts: Vec<String>,
    is_automatic: bool,
    /// The other recipients. `None`: the session is not a thread.
    cc: Option<Vec<String>>,
}

impl Batch {
    /// `None`: further messages may still join. `work` must have a message.
    /// # Errors
    /// The first message cannot be sent.
    pub fn next(account: &Account, work: &ChannelWork, now_ms: u64) -> Result<Option<Batch>, Failure> {
        let queued_send = work.messages[0].0;
        if now_ms < queued_send.since_ms + BATCH_MS {
            return Ok(None);
        }
        let (mut cc, is_for_all) = (work.thread_cc.clone(), work.messages[0].1.as_deref().is_some_and(is_reply));
        let has_cc = cc.as_ref().is_some_and(|cc| !cc.is_empty());
        // Automatic texts go only to the contact.
        cc.iter_mut().filter(|_| !is_for_all).for_each(Vec::clear);
        let mut batch =
            Batch { queued_send, completes: 0, choices: vec![], files: vec![], texts: vec![], is_automatic: true, cc };
        let due = work.messages.iter().take_while(|(queued, _)| queued.since_ms < queued_send.since_ms + BATCH_MS);
        for event in due.map_while(|(_, event)| event.as_deref()) {
            // `rating::must_skip` sees only the first message.
            if batch.completes > 0 && crate::rating::is_request(event) {
                break;
            }
            let content @ (_, choices, files) = &content_of(account, event);
            if batch.files.iter().chain(*files).map(|file| file.bytes).sum::<u64>() > FILES_BYTES_MAX
                || has_cc && is_reply(event) != is_for_all
            {
                break;
            }
            batch.texts.extend(Some(text_with_choices(content.clone())).filter(|text| !text.is_empty()));
            batch.files.extend_from_slice(files);
            batch.is_automatic &= !matches!(event.body, EventBody::Message { from: Party::Agent(_), .. });
            (batch.choices, batch.completes) = (choices.to_vec(), batch.completes + 1);
        }
        match (batch.completes, &work.messages[0].1) {
            (0, None) => Err(Failure::Refused(FailureReason::Expired, "the message is in the archive".into())),
            (0, Some(_)) => {
                let detail = format!("the files of one email must not exceed {} MiB", FILES_BYTES_MAX >> 20);
                Err(Failure::Refused(FailureReason::Unsupported, detail))
            }
            _ => Ok(Some(batch)),
        }
    }

    pub fn is_empty(&self) -> bool {
        self.texts.is_empty() && self.files.is_empty()
    }

    /// Returns the email and its Message-ID without brackets. If `from` is not the mailbox, the mailbox is in
    /// `Reply-To`.
    /// # Errors
    /// An address is not valid.
    pub fn compose(
        &self,
        account: &Account,
        (session, to): (SessionId, &ReplyAddress),
        (name, from): (&str, &Address),
        files: Vec<OutboundFile>,
    ) -> Result<(Message, String), Failure> {
        let invalid = || Failure::Refused(FailureReason::Unreachable, "an email address is not valid".into());
        let (mailbox, recipient) = address(account.get("address")).zip(address(&to.address)).ok_or_else(invalid)?;
        let (text, thread, name) = (self.texts.join("\n\n") + "\n", Thread::parse(&to.thread), one_line(name));
        let reference =
            Part::new(session, &self.queued_send, Body::Text { text: String::new(), choices: vec![] }).reference();
        let hash = Sha256::digest(format!("{} {} {text}", self.queued_send.since_ms, self.completes));
        let id = format!("{reference}.{}@{}", hex::encode(&hash[..8]), from.domain());
        let header = |name, value: &str| HeaderValue::new(HeaderName::new_from_ascii_str(name), value.to_owned());
        // An email that starts a new thread gets no `Re:` prefix.
        let prefix = if thread.references.is_empty() { "" } else { "Re: " };
        let mut builder = Message::builder()
            .from(Mailbox::new(Some(name.clone()).filter(|name| !name.is_empty()), from.clone()))
            .to(Mailbox::new(None, recipient))
            .subject(format!("{prefix}{}", if thread.subject.is_empty() { &name } else { &thread.subject }))
            .message_id(Some(format!("<{id}>")))
            .raw_header(header(ID_HEADER, &id));
        if *from != mailbox {
            builder = builder.reply_to(Mailbox::new(None, mailbox));
        }
        for other in self.cc.iter().flatten().filter_map(|other| address(other)) {
            builder = builder.cc(Mailbox::new(None, other));
        }
        let mut references: Vec<String> = thread.references.iter().map(|id| format!("<{id}>")).collect();
        if let Some(last) = references.last() {
            builder = builder.in_reply_to(last.clone());
        }
        // Amazon SES replaces the Message-ID, and answers must still find the thread.
        references.extend(self.cc.is_some().then(|| format!("<{id}>")));
        if !references.is_empty() {
            builder = builder.references(references.join(" "));
        }
        if self.is_automatic {
            // Exchange ignores `Auto-Submitted`.
            builder = builder.raw_header(header("Auto-Submitted", "auto-replied"));
            builder = builder.raw_header(header("X-Auto-Response-Suppress", "All"));
        }
        let attach = |all: MultiPart, file: OutboundFile| {
            let media = ContentType::parse(&file.media).unwrap_or(ContentType::TEXT_PLAIN);
            // Any other encoding could change the line breaks of a text file.
            let body =
                lettre::message::Body::new_with_encoding(file.bytes, Base64).unwrap_or_else(lettre::message::Body::new);
            all.singlepart(lettre::message::Attachment::new(one_line(&file.name)).body(body, media))
        };
        let message = match files.is_empty() {
            true => builder.singlepart(SinglePart::plain(text)),
            false => builder
                .multipart(files.into_iter().fold(MultiPart::mixed().singlepart(SinglePart::plain(text)), attach)),
        };
        Ok((message.map_err(|_| invalid())?, id))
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
