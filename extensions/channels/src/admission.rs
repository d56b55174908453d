//! Decides whether a message from a platform or a mail server is stored, before anything about its sender is written.
//! Invariant: a message is stored, held, refused temporarily, or left out with a reason. One that was erased stays
//! erased when it is delivered again.

use crate::inbound::{derive_cid, derive_visitor_id, open, propose};
use crate::{Account, LeftOut, Sender};
use host::{Error, Host, Visitor};
use proto::client::limits::TEXT_BYTES_MAX;
use proto::ids::{SessionId, SiteId};
use proto::log::command::{Command, Party};
use proto::model::action::Act;
use proto::model::channel::{DEVICE, DEVICE_LEFT_OUT, InboundState};
use proto::peer::ShardReply;

const DAY_MS: u64 = 86_400_000;
pub(crate) const MAYBE_ERASED_TEXT: &str =
    "it arrived before a restore, and may belong to a conversation that was erased (to delete it, erase its sender)";

/// The content of a visitor's message.
#[derive(Debug, Default)]
pub(crate) struct Written {
    pub text: String,
    /// File names and the subject, which are only checked for blocked words here.
    pub names: String,
    pub is_edit: bool,
}

/// The user of the account's platform with this id.
pub(crate) fn visitor_of(account: &Account, user: &str) -> Visitor {
    let (site, id) = (account.site, derive_visitor_id(account, user));
    Visitor { site, session: chat::session_of(site, id), id, is_on_platform: true }
}

/// Returns whether to store the message. That is also true for most duplicates, because an earlier delivery may have
/// stored only a part.
/// # Errors
/// After a temporary error, the message must be delivered again. After a final one, it must be left out.
pub(crate) async fn admit(
    host: &impl Host,
    from: Visitor,
    state: &InboundState,
    written: &Written,
) -> Result<bool, Error> {
    if state.is_erased {
        return Ok(false);
    }
    let moderated = host.moderate(from, state, &format!("{}{}", written.text, written.names)).await;
    if state.earlier.is_some() {
        return Ok(unless_final(moderated)?.is_some());
    }
    moderated?;
    // The session's leader replaces the text when it is sent. This run finds a rejection or a failure before any write.
    for part in parts(&written.text) {
        if host.filter(from, part, written.is_edit).await?.is_none() {
            break;
        }
    }
    Ok(true)
}

/// Records in the sender's session that a message was left out, without opening a conversation. Agents get a
/// note with `content`, or else one note a day for each reason.
/// # Errors
/// A temporary failure: the message must be delivered again.
pub(crate) async fn leave_out(
    host: &impl Host,
    (account, from): (&Account, &Sender),
    state: &InboundState,
    left_out: LeftOut,
    content: Option<&str>,
) -> Result<LeftOut, Error> {
    let left_out = remember_left_out(host, (account, from), state, left_out).await?;
    let (Some(session), LeftOut { cid, reason, .. }) = (left_out.session, &left_out) else {
        return Ok(left_out.clone());
    };
    let (key, mut text) = match content {
        Some(content) => {
            (format!("{cid}\nleft out\n{content}"), format!("A message was left out: {reason}.\n\n{content}"))
        }
        None => (format!("left out {} {reason}", host.now_ms() / DAY_MS), format!("A message was refused: {reason}.")),
    };
    if text.len() > TEXT_BYTES_MAX {
        text.truncate(text.floor_char_boundary(TEXT_BYTES_MAX - '…'.len_utf8()));
        text.push('…');
    }
    let device = if content.is_some() { DEVICE } else { DEVICE_LEFT_OUT };
    let seq = match unless_final(add_note(host, account.site, session, (device, &key), text).await)? {
        Some(ShardReply::Sent { seq, .. }) => Some(seq),
        _ => None,
    };
    Ok(LeftOut { seq, ..left_out })
}

/// Like [`leave_out`], without a note.
/// # Errors
/// A temporary failure: the message must be delivered again.
pub(crate) async fn remember_left_out(
    host: &impl Host,
    (account, from): (&Account, &Sender),
    state: &InboundState,
    left_out: LeftOut,
) -> Result<LeftOut, Error> {
    // The link lets a supervisor find and erase the sender. An existing one keeps its thread.
    if !state.is_linked && unless_final(open(host, account, from).await)?.is_none() {
        return Ok(left_out);
    }
    let session = visitor_of(account, &from.user).session;
    remember(host, session, DEVICE_LEFT_OUT, &left_out.cid).await?;
    Ok(LeftOut { session: Some(session), ..left_out })
}

/// Adds a private note, once for each `key`. It opens no conversation. Filters skip the notes of `DEVICE_LEFT_OUT`, so
/// those must have nothing that a visitor wrote.
/// # Errors
/// The session refuses the note, or its shard has no leader.
pub(crate) async fn add_note(
    host: &impl Host,
    site: SiteId,
    session: SessionId,
    (device, key): (&str, &str),
    text: String,
) -> Result<ShardReply, Error> {
    let (act, cid) = (Act::Note { text, mentions: Vec::new() }, derive_cid(key).into());
    let note = Command::Act { session, site: Some(site), from: Party::System, device: device.into(), n: 0, cid, act };
    propose(host, session, note).await
}

/// Makes the session remember a cid under this device, without storing a message.
/// # Errors
/// A temporary failure.
pub(crate) async fn remember(host: &impl Host, session: SessionId, device: &str, cid: &str) -> Result<(), Error> {
    let marker = Command::RejectSend { session, from: Party::Visitor, device: device.into(), n: 0, cid: cid.into() };
    unless_final(propose(host, session, marker).await).map(drop)
}

/// Splits a text into parts that each fit into one message.
pub(crate) fn parts(mut rest: &str) -> Vec<&str> {
    let mut parts = Vec::new();
    while !rest.is_empty() {
        let (part, after) = rest.split_at(rest.floor_char_boundary(TEXT_BYTES_MAX));
        parts.push(part);
        rest = after;
    }
    parts
}

/// Converts an error that is not retryable into `None`.
pub(crate) fn unless_final<T>(result: Result<T, Error>) -> Result<Option<T>, Error> {
    match result {
        Err(error) if !error.is_temporary() => Ok(None),
        result => result.map(Some),
    }
}
