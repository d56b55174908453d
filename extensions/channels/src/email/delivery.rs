//! Stores a reply as a message of the visitor, and adds a note for the agent if something was left out or refused.
//! Invariant: the body of an email is parsed only after its reply address is verified. An email that is delivered again
//! is stored once.

use super::headers::{address, one_line};
use super::reply::Reply;
use super::reply_address::{epoch_day, is_same_mailbox};
use super::reply_body::Content;
use super::reply_text::SentText;
use crate::admission::{Written, admit};
use crate::inbound::derive_cid;
use host::{Error, File, Host, Visitor};
use lettre::Address;
use proto::client::limits::{ATTACHMENTS_PER_MESSAGE_MAX, TEXT_BYTES_MAX};
use proto::ids::{AttachmentId, SessionId, SiteId, VisitorId};
use proto::log::command::{Command, Party, Target};
use proto::model::channel::{DEVICE_EMAIL, InboundState};
use proto::model::notice::{Notice, SystemNote};
use proto::peer::{ShardCall, ShardReply};

/// The device name of replies by email.
pub const DEVICE: &str = DEVICE_EMAIL;
/// The name of the attachment with the original email.
const ORIGINAL_NAME: &str = "original-email.eml";
/// Bytes that two parts of an original share when they are filtered, so that no card number is cut in both.
const OVERLAP_BYTES: usize = 256;

/// The session that a reply address names.
#[derive(Debug, Clone)]
pub struct Conversation {
    pub site: SiteId,
    pub session: SessionId,
    pub visitor: VisitorId,
    /// The session that replaced this one when the visitor signed in.
    pub merged_into: Option<SessionId>,
    /// The visitor's current email address.
    pub address: Option<Address>,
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
    reply: Reply,
    sent: impl Future<Output = Result<SentText, Error>>,
) -> Result<Stored, Error> {
    let recipient = verified_recipient(host, to, &reply).await?;
    let from = one_line(&reply.from);
    let stored = async {
        check_still_valid(to, &reply, &recipient, host.now_ms())?;
        let (id, sent) = (reply.id.clone(), sent.await?);
        let mut content = host.parse(move || reply.content(&sent)).await??;
        let visitor = Visitor { site: to.site, session: to.session, id: to.visitor, is_on_platform: false };
        let state = host.find_message(to.session, &message_cid(&id, 0)).await?;
        if !Box::pin(admit_email(host, visitor, &state, "", &mut content)).await? {
            return Ok(Stored { seq: state.earlier.map_or(0, |(_, seq)| seq), dup: true });
        }
        Box::pin(store(host, (to.site, to.session, DEVICE), &id, content)).await
    };
    let stored = stored.await;
    if let Err(error) = &stored
        && !error.is_temporary()
    {
        // Some providers drop a refused email without a bounce. One note a day for each reason is enough to alert the
        // agent.
        let key = format!("refused {} {}", epoch_day(host.now_ms()), error.detail);
        let text = format!("An email reply from {from} was refused: {}.", error.detail);
        add_note_or(Notice::EmailReplyRefused, host, (to.site, to.merged_into.unwrap_or(to.session)), &key, text)
            .await?;
    }
    stored
}

/// Tells agents that an automatic email to a genuine reply address was ignored, once a day.
/// # Errors
/// The reply address is not genuine. After a temporary error, deliver the email again.
pub async fn note_automatic(host: &impl Host, to: &Conversation, reply: &Reply, reason: &str) -> Result<(), Error> {
    verified_recipient(host, to, reply).await?;
    let key = format!("ignored {} {reason}", epoch_day(host.now_ms()));
    let text = format!("An email reply from {} was ignored: {reason}.", one_line(&reply.from));
    add_note_or(Notice::EmailReplyRefused, host, (to.site, to.merged_into.unwrap_or(to.session)), &key, text).await
}

/// The address that the reply address was signed for: the visitor's current one, or else the sender's.
async fn verified_recipient(host: &impl Host, to: &Conversation, reply: &Reply) -> Result<String, Error> {
    let current = to.address.as_ref().map(Address::to_string);
    let sender = address(&reply.from).map(|address| address.to_string());
    let sender = sender.filter(|sender| current.as_ref().is_none_or(|current| !current.eq_ignore_ascii_case(sender)));
    for recipient in current.into_iter().chain(sender) {
        let check = Command::Email { change: reply.to.check(&recipient) };
        match host.call(Target::Session(to.session), ShardCall::Propose(check)).await {
            Ok(_) => return Ok(recipient),
            Err(error) if error.is_temporary() => return Err(error),
            Err(_) => {}
        }
    }
    Err(Error::new(403, "the reply address was not given to this sender, or is no longer valid"))
}

/// Refuses a genuine reply address that this sender may not use, or that is no longer valid.
fn check_still_valid(to: &Conversation, reply: &Reply, recipient: &str, now_ms: u64) -> Result<(), Error> {
    let is_current = to.address.as_ref().is_none_or(|current| is_same_mailbox(current.as_ref(), recipient));
    let reason = match () {
        () if !is_same_mailbox(&reply.from, recipient) => "the reply address was not given to this sender",
        () if to.merged_into.is_some() => "the reply address ended when the visitor signed in",
        () if !is_current => "the visitor has a different email address now",
        () if reply.to.is_expired(now_ms) => "the reply address has expired",
        () => return Ok(()),
    };
    Err(Error::new(403, reason))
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
    if content.original.is_some() && !passes_filters(host, from, content.original_text.as_deref()).await? {
        content.original = None;
        content.omissions.push("The original was not kept, because it did not pass the message filters.".to_owned());
        if content.text.is_empty() && content.files.is_empty() {
            content.text = "[This email has no new text]".to_owned();
        }
    }
    Ok(true)
}

/// Whether the site's filters leave the text unchanged. `None` is a text that is too long for them.
async fn passes_filters(host: &impl Host, from: Visitor, text: Option<&str>) -> Result<bool, Error> {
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

/// Stores what fits of an admitted email as the visitor's message, and lists what was left out in a note.
pub(super) async fn store(
    host: &impl Host,
    (site, session, device): (SiteId, SessionId, &str),
    id: &str,
    mut content: Content,
) -> Result<Stored, Error> {
    // The original is stored first, so that it still fits when the files exhaust a quota.
    let original =
        content.original.take().map(|bytes| ("original".to_owned(), File { name: ORIGINAL_NAME.into(), bytes }));
    let files = std::mem::take(&mut content.files).into_iter().enumerate().map(|(at, file)| (at.to_string(), file));
    let (mut attachments, mut has_original) = (Vec::new(), false);
    for (key, file) in original.into_iter().chain(files) {
        let name = file.name.clone();
        match host.store_file(site, session, &format!("{id}\n{key}"), file).await {
            Ok(attachment) => {
                attachments.push(attachment);
                has_original |= key == "original";
            }
            Err(error) if error.is_temporary() => return Err(error),
            Err(error) => content.omit_file(&name, &error.detail),
        }
    }
    if content.text.is_empty() && attachments.is_empty() {
        return Err(Error::new(422, "the email has no text, and its files exceed a storage limit"));
    }
    attachments.rotate_left(usize::from(has_original));
    let stored = send(host, (session, device), id, content.text, &attachments).await?;
    if !has_original && !content.overflow.is_empty() {
        let mut rest = content.overflow.as_str();
        while !rest.is_empty() {
            let (text, after) = rest.split_at(rest.floor_char_boundary(TEXT_BYTES_MAX));
            send(host, (session, device), &format!("{id}\nrest {}", rest.len()), text.to_owned(), &[]).await?;
            rest = after;
        }
        content.omissions.push("The rest of the text was stored as further messages.".to_owned());
    }
    if !content.omissions.is_empty() {
        let hint = if has_original { format!(" See the attachment {ORIGINAL_NAME}.") } else { String::new() };
        let text = format!("The message above may not show the whole email.{hint}\n{}", content.omissions.join("\n"));
        add_note(host, site, session, &format!("{id}\nnote"), text).await?;
    }
    Ok(stored)
}

/// Sends the visitor's message. Files that do not fit into one message are sent in further ones.
async fn send(
    host: &impl Host,
    (session, device): (SessionId, &str),
    id: &str,
    text: String,
    attachments: &[AttachmentId],
) -> Result<Stored, Error> {
    let message = |number: usize, text: String, files: &[AttachmentId]| Command::Send {
        session,
        from: Party::Visitor,
        device: device.into(),
        n: 0,
        cid: message_cid(id, number).into(),
        text: text.into(),
        reply_to: None,
        attachments: files.to_vec(),
    };
    let mut groups = attachments.chunks(ATTACHMENTS_PER_MESSAGE_MAX);
    let mut stored = append(host, session, message(0, text, groups.next().unwrap_or_default())).await?;
    for (number, files) in (1..).zip(groups) {
        stored.dup = append(host, session, message(number, String::new(), files)).await?.dup;
    }
    Ok(stored)
}

/// Adds a note about a stored email, once for each `key`. Only a temporary failure is an error.
pub(super) async fn add_note(
    host: &impl Host,
    site: SiteId,
    session: SessionId,
    key: &str,
    text: String,
) -> Result<(), Error> {
    add_note_or(Notice::EmailIncomplete, host, (site, session), key, text).await
}

/// Like `add_note`. An end-to-end encrypted conversation gets `notice` instead of the text.
async fn add_note_or(
    notice: Notice,
    host: &impl Host,
    (site, session): (SiteId, SessionId),
    key: &str,
    mut text: String,
) -> Result<(), Error> {
    text.truncate(text.floor_char_boundary(TEXT_BYTES_MAX));
    let note = SystemNote { site, session, device: DEVICE.into(), cid: derive_cid(key), text, notice };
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
