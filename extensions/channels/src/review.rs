//! Keeps a platform's message that may have been erased before a restore in private notes, for agents to review.
//! Invariant: the notes have its whole text and its files. They open no conversation and reach no bot.

use crate::admission::{MAYBE_ERASED_TEXT, add_note, leave_out, parts};
use crate::inbound::{FILES_MAX, copy_or_defer};
use crate::message::{derive_cid, part_cid, propose};
use crate::wire::one_line;
use crate::{Client, Content, InboundEvent, LeftOut, Media, Reason};
use host::{Error, Host};
use proto::client::limits::{CID_BYTES_MAX, TEXT_BYTES_MAX};
use proto::ids::{AttachmentId, SessionId, SiteId};
use proto::log::command::{Command, Party};
use proto::model::channel::{DEVICE, Download, InboundState};
use proto::peer::ShardReply;

/// The start of the cid of a file that becomes a note. It is stored, so it must never change.
const CID_PREFIX: &str = "review-";
/// Bytes of the first note that are reserved for the reason.
const HEADING_BYTES_MAX: usize = 256;

/// Leaves out the message, and stores its content as notes. Repeating this changes nothing.
/// # Errors
/// After a temporary error, the message must be delivered again.
pub(crate) async fn leave_out_for_review(
    host: &impl Host,
    client: &Client<'_>,
    state: &InboundState,
    event: &InboundEvent,
) -> Result<LeftOut, Error> {
    let (account, id) = (client.account, event.id.as_str());
    let files: &[Media] = if let Content::Message { files, .. } = &event.content { files } else { &[] };
    let mut text = match &event.content {
        Content::Message { text, .. }
        | Content::Described(text)
        | Content::Remark(text)
        | Content::Edit { text, .. } => text.clone(),
        Content::Echo(text) => format!("[Reply from staff] {text}"),
        _ => "[Unsupported message]".to_owned(),
    };
    if files.len() > FILES_MAX {
        let surplus = files.len() - FILES_MAX;
        text = format!("[{surplus} more files could not be stored: a message can have {FILES_MAX}]\n{text}");
    }
    let (first, rest) = text.split_at(text.floor_char_boundary(TEXT_BYTES_MAX - HEADING_BYTES_MAX));
    let left_out = LeftOut::new(&derive_cid(id), Reason::Other, MAYBE_ERASED_TEXT);
    let left_out = leave_out(host, (account, &event.from), state, left_out, Some(first)).await?;
    let Some(session) = left_out.session else { return Ok(left_out) };
    for (number, part) in parts(rest.trim_end()).into_iter().enumerate() {
        let key = format!("{id}\nreview {number}");
        add_note(host, account.site, session, (DEVICE, &key), part.to_owned()).await?;
    }
    for (number, media) in files.iter().take(FILES_MAX).enumerate() {
        let mut cid = format!("{CID_PREFIX}{}", part_cid(id, number));
        cid.truncate(CID_BYTES_MAX);
        let file = Download { cid, id: media.id.clone(), name: one_line(&media.name, 255), since_ms: host.now_ms() };
        Box::pin(copy_or_defer(host, client, session, file)).await?;
    }
    Ok(left_out)
}

/// Whether the file belongs to a message that waits for review.
pub(crate) fn is_for_review(file: &Download) -> bool {
    file.cid.starts_with(CID_PREFIX)
}

/// Adds a note with a file, or with the reason why it is missing. Returns whether the note is new.
pub(crate) async fn add_file_note(
    host: &impl Host,
    (site, session): (SiteId, SessionId),
    cid: &str,
    text: String,
    attachments: Vec<AttachmentId>,
) -> Result<bool, Error> {
    let (from, device, cid, mentions) = (Party::System, DEVICE.into(), cid.into(), Vec::new());
    let note = Command::NoteWithFiles { session, site, from, device, cid, text, mentions, attachments };
    Ok(matches!(propose(host, session, note).await?, ShardReply::Sent { dup: false, .. }))
}
