//! Stores what a platform delivers in the visitor's session.
//! Invariant: only a temporary failure is an error, so that one bad message never blocks the others. Storing an event
//! again changes nothing.

use crate::admission::{Written, add_note, admit, leave_out, visitor_of};
use crate::context::Referred;
use crate::customer;
use crate::describe::shortened;
pub use crate::event::{Content, Context, Inbound, InboundEvent, Media, Page, Rejected, Sender};
use crate::held::{hold, keep_holding};
use crate::message::{all_cids, hand_off, send_text, send_with_handoff, surplus_cid};
pub(crate) use crate::message::{derive_cid, part_cid, propose, text_cid};
use crate::recall::recall;
use crate::review::{add_file_note, is_for_review, leave_out_for_review};
use crate::successor::{self, Delivered};
use crate::wire::one_line;
use crate::{Account, Client, Failure, LeftOut, Reason, Reference, user_link, window};
use futures_util::future::{Either, select};
use host::{Error, Host};
use proto::client::limits::{FACT_BYTES_MAX, TEXT_BYTES_MAX};
use proto::ids::{SessionId, SiteId, VisitorId};
use proto::log::command::{Command, Party};
use proto::model::channel::{ChannelChange, DEVICE, DEVICE_WITHOUT_BOTS, Download};
use proto::model::customer::SenderAddress;
use proto::model::notice::SystemNote;
use proto::peer::ShardReply;
use sha2::{Digest, Sha256};
use std::pin::pin;
use std::time::Duration;

/// A file that takes longer is copied in the background. Feishu waits 3 s for a callback's response.
const INLINE_DOWNLOAD_TIMEOUT: Duration = Duration::from_millis(1_500);
/// After this time, the callback of a reaction whose sender is still unknown fails, and the platform repeats it.
const USER_LOOKUP_TIMEOUT: Duration = Duration::from_millis(2_500);
/// Maximum number of files that are stored per message.
pub(crate) const FILES_MAX: usize = 10;

/// The result of storing an event.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Outcome {
    /// A new message of the visitor.
    Stored(SessionId),
    /// A new message that must get no automatic reply, such as an email from a group.
    StoredWithoutReply,
    Duplicate,
    /// The message waits in its session, and is stored later.
    Held,
    /// An edit, a recall, an echo, a remark, a note or a receipt.
    Applied,
    /// One of the site's messages was not delivered.
    Undelivered {
        session: SessionId,
        seq: u64,
        detail: String,
    },
    /// A message was not stored, for example because the visitor is blocked.
    LeftOut(LeftOut),
    /// An event that is not a message was refused, such as a receipt for an unknown visitor.
    Refused(String),
}

/// Derives the visitor ID for a user of the account's platform. It never collides with a web visitor's ID. The hashed
/// text must never change.
pub fn derive_visitor_id(account: &Account, user: &str) -> VisitorId {
    let (platform, app) = (account.platform.spec().name, account.platform.app_id(account));
    let hash = Sha256::digest(format!("channel\n{}\n{platform}\n{app}\n{user}", account.site));
    VisitorId(u128::from_be_bytes(hash[..16].try_into().expect("a SHA-256 hash has 32 bytes")))
}

/// Creates the sender's session if necessary, and sets where replies go.
/// # Errors
/// The shard has no leader, or the sender's id is too long.
pub async fn open(host: &impl Host, account: &Account, from: &Sender) -> Result<SessionId, Error> {
    if from.user.is_empty() {
        return Err(Error::new(422, "the message has no sender"));
    }
    let visitor = derive_visitor_id(account, &from.user);
    let facts = from.facts.iter().map(|(name, value)| ((*name).to_owned(), one_line(value, FACT_BYTES_MAX)));
    let facts = facts.filter(|(_, value)| !value.is_empty()).collect();
    let channel = account.platform.spec().name.parse().expect("a platform has the name of a channel");
    let session = chat::session_of(account.site, visitor);
    change(host, account, session, ChannelChange::Open { visitor, channel, to: from.to.clone(), facts }).await?;
    Ok(session)
}

/// Proposes a change to the session's link.
/// # Errors
/// The session is not linked to the account, or its shard has no leader.
pub async fn change(
    host: &impl Host,
    account: &Account,
    session: SessionId,
    change: ChannelChange,
) -> Result<ShardReply, Error> {
    let (site, account, change) = (account.site, account.name.clone(), Box::new(change));
    propose(host, session, Command::Channel { session, site, account, change }).await
}

/// Stores an event.
/// # Errors
/// A temporary failure: the platform must deliver the event again.
pub async fn store(host: &impl Host, client: &Client<'_>, mut event: InboundEvent) -> Result<Outcome, Error> {
    if event.from.user.is_empty() && event.context.reaction.is_some() {
        let describe = |failure: Failure| format!("the message of a reaction could not be looked up: {failure}");
        match Box::pin(find_user(host, client, &event.context.quoted)).await {
            Ok(user) => event.from.user = user,
            // It is not a 503, because other messages can be stored.
            Err(failure @ Failure::Retry(..)) => return Err(Error::new(500, describe(failure))),
            Err(failure) => {
                return Ok(Outcome::LeftOut(LeftOut::new(&derive_cid(&event.id), Reason::Other, describe(failure))));
            }
        }
    }
    store_event(host, client, event, false).await
}

async fn find_user(host: &impl Host, client: &Client<'_>, message_id: &str) -> Result<String, Failure> {
    match select(pin!(client.user_of_message(message_id)), pin!(host.sleep(USER_LOOKUP_TIMEOUT))).await {
        Either::Left((found, _)) => found,
        Either::Right(_) => Err(Failure::retry("the platform did not answer in time")),
    }
}

pub(crate) async fn store_event(
    host: &impl Host,
    client: &Client<'_>,
    mut event: InboundEvent,
    is_held: bool,
) -> Result<Outcome, Error> {
    if host.takeover(visitor_of(client.account, &event.from.user).session).has_erased(event.at_ms) {
        return Ok(Outcome::Duplicate);
    }
    if matches!(&event.content, Content::Message { text, files } if text.trim().is_empty() && files.is_empty()) {
        event.content = Content::Unsupported("message".into());
    }
    let written = match &event.content {
        Content::Message { text, files } => {
            let names = files.iter().map(|file| format!("\n{}", file.name)).collect();
            Some(Written { text: text.clone(), names, is_edit: false })
        }
        Content::Described(text) => Some(Written { text: text.clone(), ..Written::default() }),
        Content::Unsupported(_) | Content::Remark(_) => Some(Written::default()),
        Content::Edit { text, .. } => Some(Written { text: text.clone(), names: String::new(), is_edit: true }),
        // Staff wrote it, so the limits of visitors do not apply.
        Content::Echo(_) => None,
        Content::Skipped(_)
        | Content::Recall { .. }
        | Content::Note { .. }
        | Content::Successor { .. }
        | Content::Receipt { .. }
        | Content::Failed { .. } => {
            return match Box::pin(try_store(host, client, event, None)).await {
                Err(error) if !error.is_temporary() => Ok(Outcome::Refused(error.detail)),
                result => result,
            };
        }
    };
    Box::pin(store_message(host, client, event, written, is_held)).await
}

async fn store_message(
    host: &impl Host,
    client: &Client<'_>,
    event: InboundEvent,
    written: Option<Written>,
    is_held: bool,
) -> Result<Outcome, Error> {
    let (account, from, cid) = (client.account, event.from.clone(), derive_cid(&event.id));
    let (visitor, age_ms) = (visitor_of(account, &from.user), host.now_ms().saturating_sub(event.at_ms));
    let last_delivery_ms = account.platform.spec().last_delivery_ms.filter(|_| !is_held);
    let to_hold = last_delivery_ms.map(|_| event.clone());
    let (takeover, at_ms) = (host.takeover(visitor.session), event.at_ms);
    let mut state = host.find_message(visitor.session, &cid).await?;
    // Only erasure removes the link of a held message.
    if is_held && !state.is_linked {
        return Ok(Outcome::Duplicate);
    }
    // A remark creates no customer, so it cannot bring back one who was erased.
    if matches!(event.content, Content::Remark(_)) && !state.is_linked {
        let reason = "it is a reaction or a notice from an unknown user";
        return Ok(Outcome::LeftOut(LeftOut::new(&cid, Reason::UnknownUser, reason)));
    }
    // An edit that arrived before its original is stored under the original's cid.
    if let (Content::Edit { target, .. }, false) = (&event.content, state.is_linked) {
        state.is_erased |= host.find_message(visitor.session, &derive_cid(target)).await?.is_erased;
    }
    if let Some((_, phone)) = from.facts.iter().find(|(name, _)| *name == "phone")
        && account.platform.spec().name == "whatsapp"
    {
        let block = Box::pin(customer::blocked_until_ms(host, visitor, SenderAddress::Phone(phone.clone())));
        state.blocked_until_ms = state.blocked_until_ms.max(customer::if_available(host, block).await.flatten());
    }
    let is_behind = state.held > 0 && written.is_some() && state.earlier.is_none() && !state.is_erased;
    let must_hold = last_delivery_ms.is_some_and(|last_ms| is_behind || age_ms >= last_ms);
    let stored = async {
        if is_behind && must_hold {
            return Err(Error::new(429, "earlier messages of this sender are still waiting"));
        }
        let is_admitted = match &written {
            Some(written) => admit(host, visitor, &state, written).await?,
            None => !state.is_erased,
        };
        if !is_admitted {
            return Ok(Outcome::Duplicate);
        }
        // A message can be held before it gets here, or before a restore, so its release is checked too.
        if state.earlier.is_none() && takeover.may_lack_erasure(at_ms) {
            return Box::pin(leave_out_for_review(host, client, &state, &event)).await.map(Outcome::LeftOut);
        }
        if !is_held {
            open(host, account, &from).await?;
        }
        if written.is_some() && state.earlier.is_none() {
            Box::pin(user_link::link(host, account, &from.user)).await?;
            customer::if_available(host, Box::pin(customer::route_message(host, visitor, &state))).await;
        }
        let earlier = state.earlier.as_ref().map(|(device, _)| device.as_str());
        let late = window::is_late(host, account, at_ms).then(|| all_cids(&event.id));
        let outcome = Box::pin(try_store(host, client, event, earlier)).await?;
        if let (Outcome::Stored(session), Some(cids)) = (&outcome, late) {
            Box::pin(window::backdate(host, (account, *session), &state, cids, at_ms)).await?;
        }
        Ok(outcome)
    };
    let stored: Result<Outcome, Error> = stored.await;
    let error = match stored {
        Ok(Outcome::Stored(_)) if takeover.follows(at_ms) => return Ok(Outcome::StoredWithoutReply),
        Err(error) if !error.is_temporary() || must_hold && !error.is_outage() => error,
        result => return result,
    };
    let left_out = LeftOut::refused(&cid, &error);
    let has_filter_failed = left_out.code == Reason::FilterFailed;
    if let Some(event) = to_hold.filter(|_| error.is_temporary() || has_filter_failed)
        && Box::pin(hold(host, account, event)).await?
    {
        return Ok(Outcome::Held);
    }
    if is_held && host.find_message(visitor.session, &cid).await?.is_erased {
        return Ok(Outcome::Duplicate);
    }
    if is_held && has_filter_failed {
        Box::pin(keep_holding(host, visitor, &state, &left_out)).await?;
    }
    leave_out(host, (account, &from), &state, left_out, None).await.map(Outcome::LeftOut)
}

/// The session of a message's sender must be open. `earlier` is the device of an earlier delivery, because a session
/// recognizes a duplicate only on the same device.
async fn try_store(
    host: &impl Host,
    client: &Client<'_>,
    event: InboundEvent,
    earlier: Option<&str>,
) -> Result<Outcome, Error> {
    let (account, InboundEvent { id, from, at_ms, content, context }) = (client.account, event);
    let (site, session) = (account.site, visitor_of(account, &from.user).session);
    let is_old = host.takeover(session).follows(at_ms) || predates(account, at_ms);
    let device = earlier.unwrap_or(if is_old { DEVICE_WITHOUT_BOTS } else { DEVICE });
    match content {
        content @ (Content::Message { .. } | Content::Described(_) | Content::Unsupported(_)) => {
            let has_quote = !context.quoted.is_empty();
            let referred = Box::pin(Referred::find(host, (site, session), &id, context)).await?;
            let message = NewMessage { session, device, id: &id, at_ms, has_quote, reply_to: referred.seq };
            let is_new = Box::pin(store_content(host, client, message, content)).await?;
            Box::pin(referred.add_note(host, visitor_of(account, &from.user), &id)).await?;
            Ok(if is_new { Outcome::Stored(session) } else { Outcome::Duplicate })
        }
        Content::Remark(text) => {
            let referred = Box::pin(Referred::find(host, (site, session), &id, context)).await?;
            if !Box::pin(referred.react(host, &id)).await? {
                let text = shortened(format!("{text}\n{}", referred.note(false)).trim_end(), TEXT_BYTES_MAX);
                add_note(host, site, session, (DEVICE, &id), text).await?;
            }
            Ok(Outcome::Applied)
        }
        Content::Skipped(reason) => Ok(Outcome::LeftOut(LeftOut::new(&id, Reason::Group, reason))),
        Content::Edit { target, text } => {
            let edit =
                ChannelChange::Amend { target: derive_cid(&target), cid: derive_cid(&id), text: Some(text.clone()) };
            match change(host, account, session, edit).await {
                // The edit arrived before the original and replaces it, or the original can no longer be changed.
                Err(error) if !error.is_temporary() => {
                    let is_stored = host.find_message(session, &derive_cid(&target)).await?.earlier.is_some();
                    if is_stored || !send_text(host, session, (Party::Visitor, device), &target, &text, None).await? {
                        let text = format!("[Edit of an earlier message] {text}");
                        send_text(host, session, (Party::Visitor, DEVICE_WITHOUT_BOTS), &id, &text, None).await?;
                    }
                    Ok(Outcome::Stored(session))
                }
                result => result.map(|_| Outcome::Applied),
            }
        }
        Content::Recall { target } => {
            Box::pin(recall(host, account, &from.user, &target, &id)).await.map(|()| Outcome::Applied)
        }
        Content::Echo(text) => {
            let is_new = send_text(host, session, (Party::System, DEVICE), &id, &text, None).await?;
            // Staff answered before the account was added. An import is in order, so a later question opens a new one.
            if is_new && predates(account, at_ms) && account.platform.spec().poll_interval.is_some() {
                propose(host, session, Command::Close { session, by: Party::System }).await?;
            }
            Ok(Outcome::Applied)
        }
        Content::Note { session, text, notice } => {
            // The session refuses a note from another site.
            let (device, cid) = (DEVICE.into(), derive_cid(&id));
            host::add_note(host, SystemNote { site, session, device, cid, text, notice })
                .await
                .map(|_| Outcome::Applied)
        }
        Content::Receipt { target, is_read } => {
            let delivered = Delivered { session: target.session.unwrap_or(session), seq: target.seq, id: &id };
            Box::pin(store_receipt(host, account, &from, delivered, is_read)).await
        }
        Content::Successor { previous } => {
            let parent = visitor_of(account, &previous).session;
            Box::pin(successor::join(host, (account, &from), parent, false)).await.map(|()| Outcome::Applied)
        }
        Content::Failed { target: Reference { session: named, seq, attempt }, reason, detail } => {
            let (session, detail) = (named.unwrap_or(session), one_line(&detail, 300));
            change(host, account, session, ChannelChange::Failed { seq, attempt, reason, detail: detail.clone() })
                .await?;
            Ok(Outcome::Undelivered { session, seq, detail })
        }
    }
}

async fn store_receipt(
    host: &impl Host,
    account: &Account,
    from: &Sender,
    message: Delivered<'_>,
    is_read: bool,
) -> Result<Outcome, Error> {
    change(host, account, message.session, ChannelChange::Receipt { seq: message.seq, is_read }).await?;
    successor::join(host, (account, from), message.session, true).await?;
    successor::copy_template(host, account, from, message).await.map(|()| Outcome::Applied)
}

/// The identity of a visitor's message, and the seq that it quotes.
#[derive(Clone, Copy)]
struct NewMessage<'a> {
    session: SessionId,
    device: &'a str,
    id: &'a str,
    at_ms: u64,
    /// Unlike `reply_to`, this is the same in every delivery.
    has_quote: bool,
    reply_to: Option<u64>,
}

/// Stores a message's text and files. Returns whether any of them is new.
async fn store_content(
    host: &impl Host,
    client: &Client<'_>,
    NewMessage { session, device, id, at_ms, has_quote, reply_to }: NewMessage<'_>,
    content: Content,
) -> Result<bool, Error> {
    let (text, files, is_for_people) = match content {
        Content::Message { text, files } if !text.trim().is_empty() => (text, files, false),
        // A file may be stored much later, so a text carries its quote.
        Content::Message { files, .. } if has_quote => ("[Reply with a file]".to_owned(), files, true),
        Content::Message { files, .. } => (String::new(), files, false),
        Content::Described(text) => (text, Vec::new(), true),
        Content::Unsupported(what) => (format!("[Unsupported {}]", one_line(&what, 64)), Vec::new(), true),
        _ => return Ok(false),
    };
    if is_for_people {
        hand_off(host, session).await?;
    }
    let device = if is_for_people { DEVICE_WITHOUT_BOTS } else { device };
    let mut is_new = send_text(host, session, (Party::Visitor, device), id, &text, reply_to).await?;
    let surplus = files.len().saturating_sub(FILES_MAX);
    let since_ms = if window::is_late(host, client.account, at_ms) { at_ms } else { host.now_ms() };
    for (number, media) in (usize::from(!text.is_empty())..).zip(files.into_iter().take(FILES_MAX)) {
        let file = Download { cid: part_cid(id, number), id: media.id, name: one_line(&media.name, 255), since_ms };
        is_new |= copy_or_defer(host, client, session, file).await?;
    }
    if surplus > 0 {
        let text = format!("[{surplus} more files could not be stored: a message can have {FILES_MAX}]");
        send_with_handoff(host, session, surplus_cid(id), text, Vec::new()).await?;
    }
    Ok(is_new)
}

/// The first poll returns days of history, which nobody expects a bot to answer. The margin allows for the platform's
/// clock.
fn predates(account: &Account, at_ms: u64) -> bool {
    at_ms > 0 && at_ms.saturating_add(60_000) < account.settings.created_ms
}

/// Copies a file now, or queues it for a later download. Returns whether a new message was stored.
pub(crate) async fn copy_or_defer(
    host: &impl Host,
    client: &Client<'_>,
    session: SessionId,
    file: Download,
) -> Result<bool, Error> {
    let media = Media { id: file.id.clone(), name: file.name.clone() };
    let downloaded = match select(pin!(client.download(&media)), pin!(host.sleep(INLINE_DOWNLOAD_TIMEOUT))).await {
        Either::Left((downloaded, _)) => downloaded,
        Either::Right(_) => Err(Failure::retry("the download is slow")),
    };
    let (account, site) = (client.account, client.account.site);
    // The platform keeps a file that cannot be stored yet, for example while the disk is almost full.
    let deferred = match downloaded {
        Ok(bytes) => match store_file(host, site, session, &file, Ok(bytes)).await {
            Err(error) if error.is_temporary() && !error.is_outage() => Some(error),
            result => return result,
        },
        Err(failure @ Failure::Refused(..)) => {
            return store_file(host, site, session, &file, Err(failure.to_string())).await;
        }
        Err(_) => None,
    };
    match change(host, account, session, ChannelChange::QueueDownload(file.clone())).await {
        Err(full) if !full.is_temporary() => match deferred {
            Some(error) => Err(error),
            None => store_file(host, site, session, &file, Err(full.detail)).await,
        },
        Err(error) => Err(error),
        Ok(_) => Ok(false),
    }
}

/// Stores a file as a message, or a placeholder that says why it is missing. Returns whether the message is new.
/// The file of a message that waits for review becomes a private note.
/// # Errors
/// The session refuses the message, or its shard has no leader.
pub async fn store_file(
    host: &impl Host,
    site: SiteId,
    session: SessionId,
    file: &Download,
    downloaded: Result<host::File, String>,
) -> Result<bool, Error> {
    // The sender may have been erased during the download, and may even have written again since.
    let (state, is_note) = (host.find_message(session, &file.cid).await?, is_for_review(file));
    if state.is_erased || is_note && !state.is_linked {
        return Ok(false);
    }
    let by = if is_note { Party::System } else { Party::Visitor };
    let stored = match downloaded {
        Ok(bytes) => host.store_file(site, session, by, &file.cid, bytes).await,
        Err(why) => Err(Error::new(422, why)),
    };
    let (text, attachments) = match stored {
        Ok(attachment) => (String::new(), vec![attachment]),
        Err(error) if error.is_temporary() => return Err(error),
        Err(error) if file.is_held() => (format!("[A message could not be stored: {}]", error.detail), Vec::new()),
        Err(error) => (format!("[The file {} could not be stored: {}]", file.name, error.detail), Vec::new()),
    };
    let sent = if is_note {
        Box::pin(add_file_note(host, (site, session), &file.cid, text, attachments)).await
    } else {
        send_with_handoff(host, session, file.cid.clone(), text, attachments).await
    };
    // A file that the session refuses because of an erasure must not be listed as left out.
    if sent.is_err() && host.find_message(session, &file.cid).await?.is_erased {
        return Ok(false);
    }
    sent
}

#[cfg(test)]
#[path = "inbound_tests.rs"]
mod tests;
