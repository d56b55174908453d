//! Turns events into changes of an index.

use super::index::{Change, IndexError};
use super::schema::IndexedMessage;
#[expect(clippy::disallowed_types, reason = "indexing")]
use chat::UnguardedReads;
use chat::limits::{EMAIL_PARTS_MAX, ERASE_EVENTS_MAX};
use chat::{ApplyError, Rows};
use cluster::shard::Shard;
use proto::ids::{SessionId, SiteId};
use proto::log::command::{Event, EventBody, Party};
use proto::model::action::Act;
use proto::model::attachment::Attachment;
use proto::model::channel::{DEVICE, DEVICE_EMAIL};
use proto::model::thread::HeadersEvent;
use proto::peer::search::{SaidBy, SearchPosition};
use std::sync::Arc;

/// How many events after an email's first message can hold its headers.
const HEADERS_SCAN_MAX: u64 = EMAIL_PARTS_MAX as u64 + 4;

/// Appends the changes for an event that is newer than all indexed texts of its session.
pub fn push_changes(
    changes: &mut Vec<Change>,
    shard: &Shard,
    site: SiteId,
    session: SessionId,
    event: &Event,
) -> Result<(), IndexError> {
    let put = |place: SearchPosition, by, text: &str, replaces_existing| {
        let text = text.to_owned().into();
        let message = IndexedMessage { site, place, text_seq: event.seq, by, text, email_body: String::new() };
        Change::Put { message, replaces_existing }
    };
    let place = SearchPosition { ts_ms: event.ts_ms, session, seq: event.seq };
    let change = match &event.body {
        // The message was recalled later.
        body @ EventBody::Message { .. } if chat::is_recalled(body) => Change::Remove { session, seq: event.seq },
        body @ EventBody::Message { from, text, .. } => {
            put(place, author_of(*from), &with_file_names(text, body), false)
        }
        EventBody::Act { from, act: Act::Ask { text, .. }, .. } => put(place, author_of(*from), text, false),
        // Nearly every email reply has trimmed lines, with the same names and subjects. A signature is worth finding.
        body if chat::trimmed_note_target(body).is_some() && !has_signature(body) => return Ok(()),
        // A note that is stored after the recall of its email is emptied at once.
        body if chat::quoted_email(body).is_some() => read_again(shard, site, session, event.seq)?,
        // The note was deleted later.
        EventBody::Act { act: Act::Note { text, .. }, .. } if text.is_empty() => return Ok(()),
        EventBody::Act { act: Act::Note { text, .. }, .. } => put(place, SaidBy::Note, text, false),
        EventBody::Private(private) => {
            // An edit or a deletion has rewritten the note itself, and an erasure an email's headers.
            let seq = if let Act::Edit { seq, .. } | Act::Recall { seq } = private.act { seq } else { event.seq };
            read_again(shard, site, session, seq)?
        }
        EventBody::Act { from, act: Act::Recall { seq }, .. } => {
            push_also_recalled(changes, shard, site, session, *from, *seq)?;
            Change::Remove { session, seq: *seq }
        }
        EventBody::Act { from, act: Act::Edit { seq, text }, .. } => {
            let edited = shard.peek_blocking(|state, rows| state.event(rows, session, *seq)).map_err(unreadable)?;
            let is_kept =
                |event: &Arc<Event>| matches!(event.body, EventBody::Message { .. }) && !chat::is_recalled(&event.body);
            match edited.filter(is_kept).filter(|_| !text.is_empty()) {
                Some(edited) => {
                    let place = SearchPosition { ts_ms: edited.ts_ms, session, seq: *seq };
                    put(place, author_of(*from), &with_file_names(text, &edited.body), true)
                }
                None => Change::Remove { session, seq: *seq },
            }
        }
        // Filtered emails are not searched.
        EventBody::Headers(email) if email.of > 0 => {
            let Some(message) = indexed_headers(shard, site, place, email)? else { return Ok(()) };
            Change::Put { message, replaces_existing: false }
        }
        EventBody::Gone => Change::Remove { session, seq: event.seq },
        // All events before this one were erased.
        EventBody::Erased { upto } if upto + 1 == event.seq => Change::RemoveSession { session },
        EventBody::Erased { upto } => {
            for seq in upto.saturating_sub(ERASE_EVENTS_MAX as u64) + 1..=*upto {
                changes.push(Change::Remove { session, seq });
            }
            return Ok(());
        }
        EventBody::Act { .. }
        | EventBody::Assigned { .. }
        | EventBody::Delivery(_)
        | EventBody::Headers(_)
        | EventBody::Encrypted(_)
        | EventBody::BotRecord { .. }
        | EventBody::BotTurn(_)
        | EventBody::Closed { .. }
        | EventBody::Queued { .. } => return Ok(()),
    };
    changes.push(change);
    Ok(())
}

/// The text of a message or note, followed by the names of its files, one per line.
pub(crate) fn with_file_names(text: &str, body: &EventBody) -> String {
    let files: &[Attachment] = match body {
        EventBody::Message { attachments, .. } => attachments,
        EventBody::Private(private) => &private.attachments,
        _ => &[],
    };
    let lines = Some(text).filter(|text| !text.is_empty()).into_iter().chain(files.iter().map(|file| &*file.name));
    lines.collect::<Vec<_>>().join("\n")
}

fn has_signature(body: &EventBody) -> bool {
    matches!(body.act(), Some((_, Act::Note { text, .. })) if text.contains("\n-- \n"))
}

/// The change for the private note or the headers at `seq`, as they are now.
fn read_again(shard: &Shard, site: SiteId, session: SessionId, seq: u64) -> Result<Change, IndexError> {
    let event = shard.peek_blocking(|state, rows| state.event(rows, session, seq)).map_err(unreadable)?;
    let Some(event) = event else { return Ok(Change::Remove { session, seq }) };
    let place = SearchPosition { ts_ms: event.ts_ms, session, seq };
    let message = match (&event.body, event.body.act()) {
        (EventBody::Headers(email), _) if email.of > 0 => indexed_headers(shard, site, place, email)?,
        (body, Some((_, Act::Note { text, .. }))) => {
            let text = with_file_names(text, body).into();
            Some(IndexedMessage { site, place, text_seq: seq, by: SaidBy::Note, text, email_body: String::new() })
        }
        _ => None,
    };
    Ok(match message.filter(|message| !message.text.is_empty()) {
        Some(message) => Change::Put { message, replaces_existing: true },
        None => Change::Remove { session, seq },
    })
}

/// The document of an email's headers, unless they were cleared or undone.
fn indexed_headers(
    shard: &Shard,
    site: SiteId,
    place: SearchPosition,
    email: &HeadersEvent,
) -> Result<Option<IndexedMessage<'static>>, IndexError> {
    let body = shard.peek_blocking(|state, rows| {
        if email.headers.is_cleared() || is_undone(state, rows, place.session, email)? {
            return Ok(None);
        }
        body_of(state, rows, place.session, email).map(Some)
    });
    let Some(email_body) = body.map_err(unreadable)? else { return Ok(None) };
    let text = email.headers.search_text().into();
    Ok(Some(IndexedMessage { site, place, text_seq: place.seq, by: author_of(email.from), text, email_body }))
}

/// The text and the file names of an email's first message. Empty if it was recalled or erased.
pub(crate) fn body_of(
    state: &chat::Shard,
    rows: &dyn Rows,
    session: SessionId,
    email: &HeadersEvent,
) -> Result<String, ApplyError> {
    let Some(event) = state.event(rows, session, email.of)? else { return Ok(String::new()) };
    let EventBody::Message { text, .. } = &event.body else { return Ok(String::new()) };
    Ok(with_file_names(text, &event.body))
}

/// Whether these are the headers of a reply that was recalled. A visitor's email can be empty anyway.
pub(crate) fn is_undone(
    state: &chat::Shard,
    rows: &dyn Rows,
    session: SessionId,
    email: &HeadersEvent,
) -> Result<bool, ApplyError> {
    if email.from == Party::Visitor {
        return Ok(false);
    }
    Ok(state.event(rows, session, email.of)?.is_some_and(|event| chat::is_recalled(&event.body)))
}

/// The seq of the event with the headers of the email that the message at `of` is a part of.
fn headers_seq(state: &chat::Shard, rows: &dyn Rows, session: SessionId, of: u64) -> Result<Option<u64>, ApplyError> {
    for seq in of + 1..=of + HEADERS_SCAN_MAX {
        let Some(event) = state.event(rows, session, seq)? else { break };
        if let EventBody::Headers(email) = &event.body {
            return Ok((email.of..=email.last).contains(&of).then_some(seq));
        }
    }
    Ok(None)
}

/// Appends the other changes for a recall of the message at `of`. Its headers lose its words, or are removed if they
/// were cleared. The notes that quote a visitor's email are removed.
fn push_also_recalled(
    changes: &mut Vec<Change>,
    shard: &Shard,
    site: SiteId,
    session: SessionId,
    from: Party,
    of: u64,
) -> Result<(), IndexError> {
    if let Some(seq) = shard.peek_blocking(|state, rows| headers_seq(state, rows, session, of)).map_err(unreadable)? {
        changes.push(read_again(shard, site, session, seq)?);
    }
    if from != Party::Visitor {
        return Ok(());
    }
    for (device, cid) in [(DEVICE_EMAIL, chat::omission_note_cid(of)), (DEVICE, chat::trimmed_note_cid(of))] {
        let note = shard.peek_blocking(|state, rows| state.find_sent(rows, session, Party::System, device, 0, &cid));
        changes.extend(note.map_err(unreadable)?.map(|(seq, _)| Change::Remove { session, seq }));
    }
    Ok(())
}

pub fn unreadable(error: ApplyError) -> IndexError {
    match error {
        ApplyError::Archived(_) => IndexError::ArchiveUnavailable,
        error => IndexError::Failed(error.to_string()),
    }
}

fn author_of(from: Party) -> SaidBy {
    match from {
        Party::Visitor => SaidBy::Visitor,
        Party::Agent(_) => SaidBy::Agent,
        Party::System | Party::Bot(_) => SaidBy::System,
    }
}
