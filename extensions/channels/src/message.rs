//! Proposes the messages that a platform's event becomes, and derives their cids.
//! Invariant: a cid depends only on the platform's id of the event, so that a session recognizes a repeated one.

use crate::admission::parts;
use crate::inbound::FILES_MAX;
use host::{Error, Host};
use proto::ids::{AttachmentId, SessionId};
use proto::log::command::{Command, Party, Target};
use proto::model::bot::HandoffReason;
use proto::model::channel::DEVICE_WITHOUT_BOTS;
use proto::peer::{ShardCall, ShardReply};
use sha2::{Digest, Sha256};

/// Stores a text, as several messages if it is long. Returns whether any of them is new.
pub(crate) async fn send_text(
    host: &impl Host,
    session: SessionId,
    (from, device): (Party, &str),
    id: &str,
    text: &str,
    mut reply_to: Option<u64>,
) -> Result<bool, Error> {
    let is_numbered = from == Party::Visitor;
    let (mut rest, mut is_new) = (text.len(), false);
    for (number, part) in parts(text).into_iter().enumerate() {
        let mut cid = if number == 0 { derive_cid(id) } else { derive_cid(&format!("{id}\nrest {rest}")) };
        // A text that was stored before version 5 keeps the cids of its parts.
        if number > 0 && is_numbered && host.find_message(session, &cid).await?.earlier.is_none() {
            cid = text_cid(id, number);
            if host.find_message(session, &cid).await?.is_erased {
                break;
            }
        }
        is_new |= send(host, session, (from, device, cid), part.to_owned(), Vec::new(), reply_to.take()).await?;
        rest -= part.len();
    }
    Ok(is_new)
}

/// Stores a message that bots cannot read. If a bot is handling the conversation, it hands off first.
pub(crate) async fn send_with_handoff(
    host: &impl Host,
    session: SessionId,
    cid: String,
    text: String,
    attachments: Vec<AttachmentId>,
) -> Result<bool, Error> {
    hand_off(host, session).await?;
    send(host, session, (Party::Visitor, DEVICE_WITHOUT_BOTS, cid), text, attachments, None).await
}

pub(crate) async fn hand_off(host: &impl Host, session: SessionId) -> Result<(), Error> {
    let handoff = Command::Handoff { session, seen: u64::MAX, reason: HandoffReason::LowConfidence };
    propose(host, session, handoff).await.map(drop)
}

pub(crate) async fn send(
    host: &impl Host,
    session: SessionId,
    (from, device, cid): (Party, &str, String),
    text: String,
    attachments: Vec<AttachmentId>,
    reply_to: Option<u64>,
) -> Result<bool, Error> {
    let (device, cid, text) = (device.into(), cid.into(), text.into());
    let command = Command::Send { session, from, device, n: 0, cid, text, reply_to, attachments };
    Ok(matches!(propose(host, session, command).await?, ShardReply::Sent { dup: false, .. }))
}

pub(crate) async fn propose(host: &impl Host, session: SessionId, command: Command) -> Result<ShardReply, Error> {
    host.call(Target::Session(session), ShardCall::Propose(command)).await
}

/// The id by which a session recognizes a repeated event. It is stored, so it must never change.
pub(crate) fn derive_cid(key: &str) -> String {
    hex::encode(Sha256::digest(key))
}

/// The cid of a message's text or file. The first of them has the number 0.
pub(crate) fn part_cid(id: &str, number: usize) -> String {
    if number == 0 { derive_cid(id) } else { derive_cid(&format!("{id}\nfile {number}")) }
}

/// The cid of a later part of a long text. The second part has the number 1.
pub(crate) fn text_cid(id: &str, number: usize) -> String {
    derive_cid(&format!("{id}\ntext {number}"))
}

pub(crate) fn surplus_cid(id: &str) -> String {
    derive_cid(&format!("{id}\nsurplus"))
}

/// The cids that the parts of a message can have, unless its text is longer than a platform with a reply window allows.
pub(crate) fn all_cids(id: &str) -> Vec<String> {
    let (files, texts) =
        ((0..=FILES_MAX).map(|number| part_cid(id, number)), (1..=3).map(|number| text_cid(id, number)));
    files.chain(texts).chain([surplus_cid(id)]).collect()
}
