//! Stores a reply as a message of the visitor, and adds a note for the agent if something was left out or refused.
//! Invariant: the body of an email is parsed only after its reply address is verified. An email that is delivered again
//! is stored once.

use super::comparison::{Verdict, find_recalled};
use super::headers::{address, one_line};
use super::identity::{Candidate, REMOVED_TEXT, UNSURE_TEXT, identify, short_hash};
use super::reply::Reply;
use super::reply_address::{epoch_day, is_same_mailbox};
use super::reply_body::{Content, TRIMMED_HEADING};
use super::reply_text::SentText;
use crate::admission::{Written, admit, parts, unless_final};
use crate::inbound::derive_cid;
use host::{Error, File, Host, Visitor};
use lettre::Address;
use proto::client::limits::{ATTACHMENTS_PER_MESSAGE_MAX, TEXT_BYTES_MAX};
use proto::ids::{AttachmentId, SessionId, SiteId, VisitorId};
use proto::log::command::{Command, Event, Party, Target};
use proto::model::action::Act;
use proto::model::channel::{self, DEVICE_EMAIL, InboundState};
use proto::model::notice::{Notice, SystemNote};
use proto::model::thread::{EmailPart, EmailSend, ThreadChange, ThreadOrigin, Verification};
use proto::peer::{ShardCall, ShardReply};

/// The device name of replies by email.
pub const DEVICE: &str = DEVICE_EMAIL;
/// The name of the attachment with the original email.
pub(super) const ORIGINAL_NAME: &str = chat::ORIGINAL_EMAIL_NAME;
/// The name of the attachment with the trimmed lines of an email that was stored before version 5.
pub(super) const TRIMMED_NAME: &str = "trimmed-content.txt";
/// Replaces an empty text whose original was not kept.
pub(super) const NO_TEXT: &str = "[This email has no new text]";
const TRIMMED_REFUSED: &str = "The trimmed lines were not kept, because they did not pass the message filters.";
const HTML_NAME: &str = "email.html";
/// Bytes that two parts of an original share when they are filtered, so that no card number is cut in both.
const OVERLAP_BYTES: usize = 256;

/// The session in which an answered chat continues.
#[derive(Debug, Clone)]
pub struct Conversation {
    pub site: SiteId,
    pub session: SessionId,
    pub visitor: VisitorId,
    /// The visitor's current email address.
    pub address: Option<Address>,
    /// That of the session whose email was answered. It can differ after a sign-in.
    pub earlier_address: Option<Address>,
    /// The addresses from which the site sends.
    pub own_addresses: Vec<String>,
    /// The mailbox's `trusted_authserv`, or empty.
    pub authserv: String,
}

/// The message that a reply became.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Stored {
    pub seq: u64,
    /// True if an earlier delivery stored it.
    pub dup: bool,
}

/// Stores a reply. `sent` is the text that the reply may quote; it is awaited only for a valid reply address.
/// # Errors
/// The reply address is not valid, or the site refuses the message. After a temporary error, deliver the email again.
pub async fn deliver(
    host: &impl Host,
    to: &Conversation,
    mut reply: Reply,
    sent: impl Future<Output = Result<SentText, Error>>,
) -> Result<Stored, Error> {
    let refusal = check_answer(host, to, &reply).await?;
    // A note names the others.
    reply.recipients.retain(|one| !to.own_addresses.iter().any(|own| is_same_mailbox(own, one)));
    let from = one_line(&reply.from);
    let stored = match refusal {
        None => async { Box::pin(store_reply(host, to, reply, sent.await?)).await }.await,
        Some(reason) => {
            let reason = Error::new(403, reason);
            if unless_final(Box::pin(note_refused(host, to, reply, sent, &reason.detail)).await)?.is_some() {
                return Err(reason);
            }
            Err(reason)
        }
    };
    if let Err(error) = &stored
        && !error.is_temporary()
    {
        // Some providers drop a refused email without a bounce. One note a day for each reason is enough to alert the
        // agent.
        let cid = derive_cid(&format!("refused {} {}", epoch_day(host.now_ms()), error.detail));
        let text = format!("An email reply from {from} was refused: {}.", error.detail);
        add_note_or(Notice::EmailReplyRefused, host, (to.site, to.session), cid, text).await?;
    }
    stored
}

/// Verifies a reply's signature, and returns why the reply may not join its conversation.
/// # Errors
/// The signature is not genuine. After a temporary error, deliver the email again.
pub async fn check_answer(host: &impl Host, to: &Conversation, reply: &Reply) -> Result<Option<&'static str>, Error> {
    let recipient = verified_recipient(host, to, reply).await?;
    Ok(refusal(to, reply, &recipient, host.now_ms()))
}

/// Links the ticket that has a reply to the conversation that it may not join. Only the ticket waits for an answer.
/// # Errors
/// A temporary failure: deliver the email again.
pub async fn link_ticket(
    host: &impl Host,
    to: &Conversation,
    reply: &Reply,
    ticket: SessionId,
    stored: Stored,
    reason: &str,
) -> Result<(), Error> {
    // A linked ticket is erased with the chat, so an older one that the reply has joined must not become one.
    if stored.seq == 1 {
        let change = Box::new(ThreadChange::Link(ThreadOrigin { original: to.session, is_side: false, owner: None }));
        let link = Command::Thread { session: ticket, site: to.site, change };
        unless_final(host.call(Target::Session(ticket), ShardCall::Propose(link)).await)?;
    }
    let cid = derive_cid(&format!("redirected {ticket}"));
    let text = format!("An email reply from {} is in a separate ticket: {reason}.", one_line(&reply.from));
    add_note_or(Notice::EmailReplyRefused, host, (to.site, to.session), cid, text).await
}

/// Stores a reply that may not join its conversation as private notes, which alert its agents.
/// Its sender gets no access to it.
async fn note_refused(
    host: &impl Host,
    to: &Conversation,
    reply: Reply,
    sent: impl Future<Output = Result<SentText, Error>>,
    reason: &str,
) -> Result<(), Error> {
    let session = to.session;
    let visitor = Visitor { site: to.site, session, id: to.visitor, is_on_platform: false };
    let from = one_line(&reply.from);
    let device = if reply.is_invited { chat::DEVICE_REFUSED_REPLY } else { chat::DEVICE_CONFIRMATION_ANSWER };
    let sent = sent.await?;
    let (content, reply) = host.parse(move || (reply.content(&sent), reply)).await?;
    let mut content = content?;
    // A different email may reuse a Message-ID.
    let id = format!("refused\n{from}\n{}\n{}", reply.id, short_hash(content.text.as_bytes()));
    let state = host.find_message(session, &message_cid(&id, 0)).await?;
    if Box::pin(admit_email(host, visitor, &state, "", &mut content)).await? {
        let heading = format!(
            "An email reply from {from} was refused: {reason}. Replies in this chat go only to its visitor, who may be \
             someone else."
        );
        Box::pin(store_as_notes(host, (visitor, device), &id, &heading, content)).await?;
    }
    Ok(())
}

/// There is no Filtered list for replies, so one that may be a duplicate becomes a note.
async fn store_reply(host: &impl Host, to: &Conversation, reply: Reply, sent: SentText) -> Result<Stored, Error> {
    let sender = Visitor { site: to.site, session: to.session, id: to.visitor, is_on_platform: false };
    let candidate = Candidate {
        sender,
        key: short_hash(format!("reply\n{}\n{}", to.session, reply.id).as_bytes()),
        thread_pins: Vec::new(),
        later_pins: Vec::new(),
        id: reply.id.clone(),
        subject: String::new(),
        raw: reply.raw.clone(),
        original: reply.raw.clone(),
        received_ms: 0,
        is_released: false,
    };
    let identity = Box::pin(identify(host, &candidate, |_: SessionId, _: &[Event]| sent.clone())).await?;
    let id = identity.id.as_str();
    let mut content = host.parse(move || reply.content(&sent)).await??;
    let state = host.find_message(to.session, &message_cid(id, 0)).await?;
    if identity.verdict == Verdict::Removed {
        let cid = derive_cid(&format!("{id}\nremoved"));
        let text = format!("An email reply was left out: {REMOVED_TEXT}.");
        add_note_or(Notice::EmailReplyRefused, host, (to.site, to.session), cid, text).await?;
    }
    if identity.verdict == Verdict::Removed || !Box::pin(admit_email(host, sender, &state, "", &mut content)).await? {
        return Ok(Stored { seq: state.earlier.map_or(0, |(_, seq)| seq), dup: true });
    }
    if identity.verdict == Verdict::Unsure {
        let heading = format!("An email reply was left out: {UNSURE_TEXT}.");
        Box::pin(store_as_notes(host, (sender, DEVICE), id, &heading, content)).await?;
        let first = host.find_message(to.session, &message_cid(&candidate.id, 0)).await?.earlier;
        return Ok(Stored { seq: first.map_or(0, |(_, seq)| seq), dup: true });
    }
    Box::pin(store(host, (to.site, to.session, DEVICE), id, content, None)).await
}

/// Stores the text and files of an email as private notes, which reach no bot. Returns the seq of the first note.
pub(super) async fn store_as_notes(
    host: &impl Host,
    (from, device): (Visitor, &str),
    id: &str,
    heading: &str,
    mut content: Content,
) -> Result<u64, Error> {
    mask(host, from, &mut content).await?;
    let (site, session, id) = (from.site, from.session, format!("{id}\nunsure"));
    let (files, has_original) = Box::pin(store_files(host, (site, session, Party::System), &id, &mut content)).await?;
    let rest = if has_original { "" } else { content.overflow.as_str() };
    let text = format!("{heading}\n\n{}{rest}{}", content.text, content.remarks());
    let mut first: Option<u64> = None;
    for (number, part) in parts(&text).into_iter().enumerate() {
        let cid = derive_cid(&format!("{id} text {number}"));
        let is_listed = number == 0 && [chat::DEVICE_REFUSED_REPLY, chat::DEVICE_CONFIRMATION_ANSWER].contains(&device);
        let note = Command::Act {
            session,
            site: Some(site),
            from: Party::System,
            device: device.into(),
            n: 0,
            cid: if is_listed { chat::refused_note_cid(&cid) } else { cid }.into(),
            act: Act::Note { text: part.to_owned(), mentions: Vec::new() },
        };
        first = first.or(Some(append(host, session, note).await?.seq));
    }
    for (number, group) in files.chunks(ATTACHMENTS_PER_MESSAGE_MAX).enumerate() {
        let note = Command::NoteWithFiles {
            session,
            site,
            from: Party::System,
            device: device.into(),
            cid: derive_cid(&format!("{id} files {number}")).into(),
            text: String::new(),
            mentions: Vec::new(),
            attachments: group.to_vec(),
        };
        append(host, session, note).await?;
    }
    Ok(first.unwrap_or(0))
}

/// Tells agents that an automatic email to a genuine reply address was ignored, once a day.
/// # Errors
/// The reply address is not genuine. After a temporary error, deliver the email again.
pub async fn note_automatic(host: &impl Host, to: &Conversation, reply: &Reply, reason: &str) -> Result<(), Error> {
    verified_recipient(host, to, reply).await?;
    let cid = derive_cid(&format!("ignored {} {reason}", epoch_day(host.now_ms())));
    let text = format!("An email reply from {} was ignored: {reason}.", one_line(&reply.from));
    add_note_or(Notice::EmailReplyRefused, host, (to.site, to.session), cid, text).await
}

/// The address that the reply's signature was made for: one of the visitor's, or else the sender's.
async fn verified_recipient(host: &impl Host, to: &Conversation, reply: &Reply) -> Result<String, Error> {
    let sender = address(&reply.from);
    let known = [&to.address, &to.earlier_address, &sender].into_iter().flatten();
    let mut candidates: Vec<String> = known.map(|address| address.to_string().to_lowercase()).collect();
    candidates.dedup();
    for recipient in candidates {
        let check = Command::Email { change: reply.to.check(&recipient) };
        match host.call(Target::Session(reply.to.session), ShardCall::Propose(check)).await {
            Ok(_) => return Ok(recipient),
            Err(error) if error.is_temporary() => return Err(error),
            Err(_) => {}
        }
    }
    Err(Error::new(403, "the reply address was not given to this sender, or is no longer valid"))
}

/// Why a reply with a genuine signature for `recipient` may not continue the chat.
fn refusal(to: &Conversation, reply: &Reply, recipient: &str, now_ms: u64) -> Option<&'static str> {
    let is_current = to.address.as_ref().is_some_and(|current| is_same_mailbox(current.as_ref(), recipient));
    let is_other = |one: &String| !to.own_addresses.iter().chain([&reply.from]).any(|own| is_same_mailbox(own, one));
    let verification = reply.authentication.verify(Some(&reply.from.to_ascii_lowercase()), &to.authserv);
    Some(match () {
        () if !is_same_mailbox(&reply.from, recipient) => "the reply address was not given to this sender",
        () if !reply.is_invited => "it answers a confirmation request",
        () if !is_current => "the visitor has a different email address now",
        () if reply.to.is_expired(now_ms) => "the reply address has expired",
        () if verification == Verification::Failed => "it did not pass DMARC",
        () if reply.recipients.iter().any(is_other) => "it was also sent to other people",
        () => return None,
    })
}

/// Like [`admit`]. It also removes the original if a filter would change it, because a file cannot be masked.
pub(super) async fn admit_email(
    host: &impl Host,
    from: Visitor,
    state: &InboundState,
    subject: &str,
    content: &mut Content,
) -> Result<bool, Error> {
    let files: String = content.files.iter().map(|file| format!("\n{}", file.name)).collect();
    let (text, names) = (format!("{}{}", content.text, content.overflow), format!("{files}\n{subject}"));
    if !admit(host, from, state, &Written { text, names, is_edit: false }).await? {
        return Ok(false);
    }
    drop_unfiltered(host, from, content).await.map(|()| true)
}

/// Filters the trimmed lines as the visitor's text. Removes the original and the HTML if a filter would change them.
pub(super) async fn drop_unfiltered(host: &impl Host, from: Visitor, content: &mut Content) -> Result<(), Error> {
    let trimmed = std::mem::take(&mut content.trimmed);
    if !trimmed.is_empty() {
        let filtered = unless_final(host.filter(from, &trimmed, false).await)?;
        match filtered {
            Some(masked) => content.trimmed = masked.unwrap_or(trimmed),
            None => content.omissions.push(TRIMMED_REFUSED.to_owned()),
        }
    }
    let has_copy = content.original.is_some() || content.html.is_some();
    if !has_copy || passes_filters(host, from, content.original_text.as_deref()).await? {
        return Ok(());
    }
    content.html = None;
    if content.original.take().is_some() {
        content.omissions.push("The original was not kept, because it did not pass the message filters.".to_owned());
        if content.text.is_empty() && content.files.is_empty() {
            content.text = NO_TEXT.to_owned();
        }
    }
    Ok(())
}

/// Whether the site's filters leave the text unchanged. `None` is a text that is too long for them.
pub(super) async fn passes_filters(host: &impl Host, from: Visitor, text: Option<&str>) -> Result<bool, Error> {
    let mut rest = text.unwrap_or(ORIGINAL_NAME);
    loop {
        let part = &rest[..rest.floor_char_boundary(TEXT_BYTES_MAX)];
        match host.filter(from, part, false).await {
            Ok(None) => return Ok(true),
            Ok(Some(filtered)) if filtered == part && text.is_some() => {}
            Err(error) if error.is_temporary() => return Err(error),
            _ => return Ok(false),
        }
        if part.len() == rest.len() {
            return Ok(true);
        }
        rest = &rest[rest.floor_char_boundary(part.len() - OVERLAP_BYTES)..];
    }
}

/// The cid of one of the messages that the email with this id becomes. It is stored, so it must never change.
pub(super) fn message_cid(id: &str, number: usize) -> String {
    derive_cid(&format!("{id}\n{number}"))
}

/// Applies the site's filters to the text. The shard's leader does not filter `Command::SendEmail`.
pub(super) async fn mask(host: &impl Host, from: Visitor, content: &mut Content) -> Result<(), Error> {
    let mut all = String::new();
    for part in parts(&content.text).into_iter().chain(parts(&content.overflow)) {
        let Some(filtered) = host.filter(from, part, false).await? else { return Ok(()) };
        all.push_str(&filtered);
    }
    content.overflow = all.split_off(all.floor_char_boundary(TEXT_BYTES_MAX));
    content.text = all;
    Ok(())
}

/// Stores what fits of an admitted email as the visitor's messages, and lists what was left out in a note. With
/// `whole`, one command stores all messages and the headers.
pub(super) async fn store(
    host: &impl Host,
    (site, session, device): (SiteId, SessionId, &str),
    id: &str,
    mut content: Content,
    whole: Option<Box<EmailSend>>,
) -> Result<Stored, Error> {
    // A recall deletes the files, so a repeated delivery must not upload them again.
    let files = content.files.len() + usize::from(content.original.is_some());
    if let Some(seq) = Box::pin(find_recalled(host, (site, session), id, files)).await? {
        return Ok(Stored { seq, dup: true });
    }
    let by = whole.as_ref().map_or(Party::Visitor, |email| email.from);
    let (attachments, has_original) = Box::pin(store_files(host, (site, session, by), id, &mut content)).await?;
    if content.text.is_empty() && attachments.is_empty() {
        return Err(Error::new(422, "the email has no text, and its files exceed a storage limit"));
    }
    let mut groups = attachments.chunks(ATTACHMENTS_PER_MESSAGE_MAX);
    let part =
        |cid, text: &str, files: &[AttachmentId]| EmailPart { cid, text: text.to_owned(), attachments: files.to_vec() };
    let mut all = vec![part(message_cid(id, 0), &content.text, groups.next().unwrap_or_default())];
    all.extend((1..).zip(groups).map(|(number, files)| part(message_cid(id, number), "", files)));
    if !has_original && !content.overflow.is_empty() {
        let mut rest = content.overflow.len();
        for text in parts(&content.overflow) {
            all.push(part(message_cid(&format!("{id}\nrest {rest}"), 0), text, &[]));
            rest -= text.len();
        }
        content.omissions.push("The rest of the text was stored as further messages.".to_owned());
    }
    let stored = match whole {
        Some(mut email) => {
            email.parts = all;
            email.html = Box::pin(store_html(host, (site, session, by), id, content.html.take())).await?;
            append(host, session, Command::SendEmail { session, site, email }).await?
        }
        None => send_each(host, (session, device), all).await?,
    };
    if !content.trimmed.is_empty() {
        let noted = Box::pin(add_trimmed(host, (site, session), stored.seq, &content.trimmed)).await;
        if unless_final(noted)?.is_none() {
            // Filters skip this device. One that failed on the lines would also refuse any other note.
            let (key, text) = (format!("{id}\ntrimmed"), TRIMMED_REFUSED.to_owned());
            let sender = (channel::DEVICE_LEFT_OUT, key.as_str());
            unless_final(Box::pin(crate::admission::add_note(host, site, session, sender, text)).await)?;
        }
    }
    if !content.omissions.is_empty() {
        let hint = if has_original { format!(" See the attachment {ORIGINAL_NAME}.") } else { String::new() };
        let text = format!("The message above may not show the whole email.{hint}\n{}", content.omissions.join("\n"));
        // A recall of the message finds this note by its cid.
        let cid = chat::omission_note_cid(stored.seq);
        add_note_or(Notice::EmailIncomplete, host, (site, session), cid, text).await?;
    }
    Ok(stored)
}

/// Stores the trimmed lines of the message at `seq` as a private note, which the console shows inside that message.
async fn add_trimmed(
    host: &impl Host,
    (site, session): (SiteId, SessionId),
    seq: u64,
    lines: &str,
) -> Result<Stored, Error> {
    let act = Act::Note { text: format!("{TRIMMED_HEADING}{lines}"), mentions: Vec::new() };
    // A session refuses the notes of this device once it is erased.
    let (device, cid) = (channel::DEVICE.into(), chat::trimmed_note_cid(seq).into());
    append(host, session, Command::Act { session, site: Some(site), from: Party::System, device, n: 0, cid, act }).await
}

/// Returns the attachments, and whether the last one is the original.
async fn store_files(
    host: &impl Host,
    (site, session, by): (SiteId, SessionId, Party),
    id: &str,
    content: &mut Content,
) -> Result<(Vec<AttachmentId>, bool), Error> {
    // The original is stored first, so that it still fits when the files exhaust a quota.
    let original = content.original.take().map(|bytes| (None, File { name: ORIGINAL_NAME.into(), bytes }));
    let files = std::mem::take(&mut content.files).into_iter().enumerate().map(|(at, file)| (Some(at), file));
    let (mut attachments, mut has_original) = (Vec::new(), false);
    for (at, file) in original.into_iter().chain(files) {
        let (name, key) = (file.name.clone(), at.map_or_else(|| "original".to_owned(), |at| at.to_string()));
        match host.store_file(site, session, by, &format!("{id}\n{key}"), file).await {
            Ok(attachment) => {
                attachments.push(attachment);
                has_original |= at.is_none();
                let inline = content.content_ids.iter().find(|(known, _)| Some(*known) == at);
                if let (Some(html), Some((_, content_id))) = (&mut content.html, inline) {
                    for quote in ['"', '\''] {
                        *html = html.replace(&format!("cid:{content_id}{quote}"), &format!("cid:{attachment}{quote}"));
                    }
                }
            }
            Err(error) if error.is_temporary() => return Err(error),
            Err(error) => content.omit_file(&name, &error.detail),
        }
    }
    attachments.rotate_left(usize::from(has_original));
    Ok((attachments, has_original))
}

/// The messages have the same text, so an email does not wait for room for its HTML.
async fn store_html(
    host: &impl Host,
    (site, session, by): (SiteId, SessionId, Party),
    id: &str,
    html: Option<String>,
) -> Result<Option<AttachmentId>, Error> {
    let Some(html) = html else { return Ok(None) };
    // The comment keeps the content from being taken for another type of file.
    let file = File { name: HTML_NAME.into(), bytes: format!("<!-- -->{html}").into_bytes() };
    match host.store_file(site, session, by, &format!("{id}\nhtml"), file).await {
        Err(error) if error.is_outage() => Err(error),
        stored => Ok(stored.ok()),
    }
}

/// Sends each part as a plain message. The email is a duplicate if all of them are.
async fn send_each(
    host: &impl Host,
    (session, device): (SessionId, &str),
    all: Vec<EmailPart>,
) -> Result<Stored, Error> {
    let (mut seq, mut dup) = (None, true);
    for EmailPart { cid, text, attachments } in all {
        let (from, device, cid, text) = (Party::Visitor, device.into(), cid.into(), text.into());
        let send = Command::Send { session, from, device, n: 0, cid, text, reply_to: None, attachments };
        let stored = append(host, session, send).await.map_err(|error| match error.status {
            409 => Error::new(503, "the conversation has just changed: deliver the email again"),
            _ => error,
        })?;
        (seq, dup) = (seq.or(Some(stored.seq)), dup && stored.dup);
    }
    Ok(Stored { seq: seq.unwrap_or(0), dup })
}

/// Adds a note about a stored email, once for each `key`. Only a temporary failure is an error.
pub(super) async fn add_note(
    host: &impl Host,
    site: SiteId,
    session: SessionId,
    key: &str,
    text: String,
) -> Result<(), Error> {
    add_note_or(Notice::EmailIncomplete, host, (site, session), derive_cid(key), text).await
}

/// Like `add_note`, once for each `cid`. An end-to-end encrypted conversation gets `notice` instead of the text.
async fn add_note_or(
    notice: Notice,
    host: &impl Host,
    (site, session): (SiteId, SessionId),
    cid: String,
    mut text: String,
) -> Result<(), Error> {
    text.truncate(text.floor_char_boundary(TEXT_BYTES_MAX));
    let note = SystemNote { site, session, device: DEVICE.into(), cid, text, notice };
    host::add_note(host, note).await.err().filter(Error::is_temporary).map_or(Ok(()), Err)
}

async fn append(host: &impl Host, session: SessionId, command: Command) -> Result<Stored, Error> {
    match host.call(Target::Session(session), ShardCall::Propose(command)).await? {
        ShardReply::Sent { seq, dup, .. } => Ok(Stored { seq, dup }),
        _ => Err(Error::new(500, "the shard returned an unexpected reply")),
    }
}

#[cfg(test)]
#[path = "delivery_tests.rs"]
mod tests;
