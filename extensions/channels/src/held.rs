//! Holds a message that must wait for a rate limit or a filter, if its platform will not deliver it again. It waits in
//! its session's queue of downloads, so it is replicated, encrypted and erased with the session.
//! Invariant: nobody can read a held message before it has passed the same admission as a new one. The sender's
//! later messages wait behind it.

use crate::admission::{MAYBE_ERASED_TEXT, add_note, unless_final, visitor_of};
use crate::inbound::{Outcome, change, derive_cid, open, store_event, store_file};
use crate::{Account, Client, Content, Context, InboundEvent, LeftOut, Media, Sender};
use host::{Error, Host, Visitor};
use proto::ids::{SessionId, SiteId};
use proto::model::channel::{ChannelChange, DEVICE_LEFT_OUT, Download, InboundState};
use serde::{Deserialize, Serialize};

/// With this many held messages, one on which a filter keeps failing is left out. It is half of a session's queue, so
/// that the messages that arrive before the next attempt still fit.
const CROWDED: usize = 16;

/// This is stored as JSON, so its fields must never change.
#[derive(Serialize, Deserialize)]
struct Held {
    id: String,
    user: String,
    at_ms: u64,
    content: HeldContent,
    #[serde(default, skip_serializing_if = "Context::is_empty")]
    context: Context,
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum HeldContent {
    /// Each file has its id and its name.
    Message {
        text: String,
        files: Vec<(String, String)>,
    },
    Described(String),
    Unsupported(String),
    Remark(String),
    Edit {
        target: String,
        text: String,
    },
}

/// Returns false if the message is too long or its session's queue is full.
/// # Errors
/// A temporary failure.
pub(crate) async fn hold(host: &impl Host, account: &Account, event: InboundEvent) -> Result<bool, Error> {
    let InboundEvent { id, from, at_ms, content, context } = event;
    let content = match content {
        Content::Message { text, files } => {
            HeldContent::Message { text, files: files.into_iter().map(|file| (file.id, file.name)).collect() }
        }
        Content::Described(text) => HeldContent::Described(text),
        Content::Unsupported(what) => HeldContent::Unsupported(what),
        Content::Remark(text) => HeldContent::Remark(text),
        Content::Edit { target, text } => HeldContent::Edit { target, text },
        // The visitor's limits do not apply to these events.
        Content::Skipped(_)
        | Content::Recall { .. }
        | Content::Echo(_)
        | Content::Note { .. }
        | Content::Successor { .. }
        | Content::Receipt { .. }
        | Content::Failed { .. } => return Ok(false),
    };
    let (cid, held) = (derive_cid(&id), Held { id, user: from.user.clone(), at_ms, content, context });
    let id = serde_json::to_string(&held).expect("a message is plain data");
    let entry = Download { cid: Download::held_cid(&cid), id, name: String::new(), since_ms: host.now_ms() };
    let Some(session) = unless_final(open(host, account, &from).await)? else { return Ok(false) };
    match change(host, account, session, ChannelChange::QueueDownload(entry)).await {
        Ok(_) => Ok(true),
        Err(error) if error.is_outage() => Err(error),
        Err(_) => Ok(false),
    }
}

/// Stores a held message, or leaves it out. Repeating this changes nothing.
/// # Errors
/// The message must stay in the queue.
pub async fn release(
    host: &impl Host,
    client: &Client<'_>,
    session: SessionId,
    entry: &Download,
) -> Result<Outcome, Error> {
    let Ok(Held { id, user, at_ms, content, context }) = serde_json::from_str(&entry.id) else {
        return Err(Error::new(500, "a held message cannot be read"));
    };
    if visitor_of(client.account, &user).session != session {
        let why = "the channel was connected to another app";
        return Box::pin(give_up(host, client.account.site, session, entry, why)).await.map(|()| Outcome::Applied);
    }
    let content = match content {
        HeldContent::Message { text, files } => {
            Content::Message { text, files: files.into_iter().map(|(id, name)| Media { id, name }).collect() }
        }
        HeldContent::Described(text) => Content::Described(text),
        HeldContent::Unsupported(what) => Content::Unsupported(what),
        HeldContent::Remark(text) => Content::Remark(text),
        HeldContent::Edit { target, text } => Content::Edit { target, text },
    };
    store_event(host, client, InboundEvent { id, from: Sender::new(user), at_ms, content, context }, true).await
}

/// Keeps a message on which a filter has failed for an hour while the queue has room, and tells the agents about it.
/// # Errors
/// The message must stay in the queue.
pub(crate) async fn keep_holding(
    host: &impl Host,
    from: Visitor,
    state: &InboundState,
    LeftOut { cid, reason, .. }: &LeftOut,
) -> Result<(), Error> {
    if state.held >= CROWDED {
        return Ok(());
    }
    let (key, text) = (format!("{cid}\nwaiting"), format!("A message is waiting: {reason}."));
    unless_final(add_note(host, from.site, from.session, (DEVICE_LEFT_OUT, &key), text).await)?;
    Err(Error::new(503, reason.as_str()))
}

/// Stores a placeholder for a held message or a file whose account is gone. If the session refuses the placeholder, for
/// example because a filter fails on it, agents get a note. A message that may have been erased gets only that note,
/// because a placeholder opens a conversation and can have a file's name.
/// # Errors
/// The entry must stay in the queue.
pub async fn give_up(
    host: &impl Host,
    site: SiteId,
    session: SessionId,
    entry: &Download,
    why: &str,
) -> Result<(), Error> {
    let at_ms = serde_json::from_str::<Held>(&entry.id).map_or(entry.since_ms, |held| held.at_ms);
    let (stored, why) = match host.takeover(session).may_lack_erasure(at_ms) {
        true => (Err(Error::new(422, MAYBE_ERASED_TEXT)), format!("{why}, and {MAYBE_ERASED_TEXT}")),
        false => (store_file(host, site, session, entry, Err(why.to_owned())).await, why.to_owned()),
    };
    // Only erasure removes the link.
    if stored.as_ref().is_err_and(|error| !error.is_outage()) && host.find_message(session, &entry.cid).await?.is_linked
    {
        let (key, text) = (format!("{}\ngiven up", entry.cid), format!("A message could not be stored: {why}."));
        unless_final(add_note(host, site, session, (DEVICE_LEFT_OUT, &key), text).await)?;
    }
    unless_final(stored).map(drop)
}

#[cfg(test)]
#[path = "held_tests.rs"]
mod tests;
