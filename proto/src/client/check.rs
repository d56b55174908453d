//! Checks a client's frame against the limits, whichever format it came in.
//! Invariant: both parsers return only frames that passed these checks.

use super::limits::*;
use super::reader::ParseError;
use super::{About, Act, Content, ErrorCode, FrameError, SeatState, Send, Verb, Visit, acts};

pub(super) const BAD_SEAT_STATE: &str = "seat.state: must be online, busy or away";

/// Checks a frame before it is parsed.
pub(super) fn frame_size(bytes: &[u8]) -> Result<(), FrameError> {
    ensure(bytes.len() <= FRAME_BYTES_MAX, "the frame is larger than 65536 bytes")
        .map_err(|fault| ParseError { code: ErrorCode::FrameTooLarge, ..fault }.with_id(None))
}

pub(super) fn verb(verb: &Verb<'_>) -> Result<(), ParseError> {
    let within = |limit: Option<u64>, max| limit.is_none_or(|limit| (1..=max).contains(&limit));
    match verb {
        Verb::Hello(hello) => {
            entries(hello.resume.len(), "hello.resume", RESUME_SESSIONS_MAX)?;
            ensure((1..=TOKEN_BYTES_MAX).contains(&hello.token.len()), "hello.token: must have 1 to 256 bytes")?;
            name(&hello.device, "hello.device:", DEVICE_BYTES_MAX)
        }
        Verb::Send(body) => send(body),
        Verb::History(history) => ensure(within(history.limit, HISTORY_LIMIT_MAX), "history.limit: must be 1 to 200"),
        Verb::Cursor(cursor) => {
            ensure(cursor.received.or(cursor.read).is_some(), "cursor: received or read is required")
        }
        Verb::Typing(typing) => size(typing.draft.as_deref().unwrap_or_default(), "typing.draft", DRAFT_BYTES_MAX),
        Verb::Close(close) => line(close.reason.as_deref().unwrap_or_default(), "close.reason:", REASON_BYTES_MAX),
        Verb::Ping(ping) => entries(ping.heads.len(), "ping.heads", HEADS_MAX),
        Verb::Seat(seat) => {
            ensure(matches!(seat.state, SeatState::Online | SeatState::Busy | SeatState::Away), BAD_SEAT_STATE)
        }
        Verb::Queue(queue) => ensure(within(queue.limit, QUEUE_LIMIT_MAX), "queue.limit: must be 1 to 200"),
        Verb::About(body) => about(body),
        Verb::Visit(body) => visit(body),
        Verb::Trigger(body) => line(&body.trigger, "trigger.trigger:", TRIGGER_BYTES_MAX),
        Verb::Accept(_) | Verb::Decline(_) | Verb::Take(_) | Verb::Transfer(_) => Ok(()),
        Verb::Dismiss(_) | Verb::Watch(_) | Verb::Inbox(_) | Verb::Handoff(_) => Ok(()),
    }
}

fn send(send: &Send<'_>) -> Result<(), ParseError> {
    name(&send.cid, "send.cid:", CID_BYTES_MAX).map_err(|fault| ParseError { code: ErrorCode::BadCid, ..fault })?;
    match &send.content {
        Content::Text { text, attachments, .. } => {
            entries(attachments.len(), "send.attachments", ATTACHMENTS_PER_MESSAGE_MAX)?;
            if attachments.is_empty() || !text.is_empty() {
                message_text(text, "send.text")?;
            }
        }
        Content::Encrypted { envelope, attachments } => {
            entries(attachments.len(), "send.attachments", ATTACHMENTS_PER_MESSAGE_MAX)?;
            envelope.fault().map_or(Ok(()), |fault| Err(ParseError::bad(fault)))?;
        }
        Content::Act(body) => act(body).map_err(|fault| acts::field_error(acts::name(body), fault))?,
    }
    ensure(send.n != Some(0), "send.n: must be at least 1")
}

fn act(act: &Act) -> Result<(), ParseError> {
    match act {
        Act::Note { text, mentions } => {
            message_text(text, "text")?;
            entries(mentions.len(), "mentions", MENTIONS_MAX)
        }
        Act::Edit { text, .. } => message_text(text, "text"),
        Act::React { emoji, .. } => name(emoji, "emoji:", EMOJI_BYTES_MAX),
        Act::Label { label, .. } => name(label, "label:", LABEL_BYTES_MAX),
        Act::Rate { score, comment, .. } => {
            ensure((1..=SCORE_MAX).contains(score), "score: must be 1 to 5")?;
            size(comment, "comment", COMMENT_BYTES_MAX)
        }
        Act::Recall { .. } | Act::Snooze { .. } | Act::Reopen { .. } | Act::Decline { .. } => Ok(()),
        Act::Attribute { .. } | Act::Merge { .. } | Act::Prompt { .. } | Act::Invite { .. } | Act::Ask { .. } => {
            Err(ParseError::bad("clients cannot send this action"))
        }
    }
}

fn about(about: &About<'_>) -> Result<(), ParseError> {
    entries(about.facts.len(), "about.facts", FACTS_MAX)?;
    for (key, value) in &about.facts {
        name(key, "about.facts: a name", FACT_NAME_BYTES_MAX)?;
        line(value, "about.facts: a value", FACT_BYTES_MAX)?;
    }
    ensure(about.channel.is_visitor_selectable(), "about.channel: expected web or app")
}

fn visit(visit: &Visit<'_>) -> Result<(), ParseError> {
    ensure(!visit.trail.is_empty(), "visit.trail: must not be empty")?;
    entries(visit.trail.len(), "visit.trail", TRAIL_MAX)?;
    for page in &visit.trail {
        line(&page.title, "visit.trail.title:", PAGE_TITLE_BYTES_MAX)?;
        page_url(&page.url, "visit.trail.url:")?;
    }
    visit.referrer.as_ref().map_or(Ok(()), |url| page_url(url, "visit.referrer:"))
}

/// Agents see these URLs as links, so schemes that run a script must not get through.
fn page_url(url: &str, subject: &str) -> Result<(), ParseError> {
    line(url, subject, PAGE_URL_BYTES_MAX)?;
    let starts = |scheme: &str| url.get(..scheme.len()).is_some_and(|start| start.eq_ignore_ascii_case(scheme));
    ensure_with(starts("https://") || starts("http://"), || format!("{subject} must be an http or https URL"))
}

fn message_text(text: &str, field: &str) -> Result<(), ParseError> {
    ensure_with(!text.is_empty(), || format!("{field}: must not be empty"))?;
    size(text, field, TEXT_BYTES_MAX).map_err(|fault| ParseError { code: ErrorCode::TooLarge, ..fault })
}

fn name(text: &str, subject: &str, bytes_max: usize) -> Result<(), ParseError> {
    let is_valid = (1..=bytes_max).contains(&text.len()) && !has_control(text);
    ensure_with(is_valid, || format!("{subject} must have 1 to {bytes_max} bytes and no control characters"))
}

fn line(text: &str, subject: &str, bytes_max: usize) -> Result<(), ParseError> {
    let is_valid = text.len() <= bytes_max && !has_control(text);
    ensure_with(is_valid, || format!("{subject} must have at most {bytes_max} bytes and no control characters"))
}

fn size(text: &str, field: &str, bytes_max: usize) -> Result<(), ParseError> {
    ensure_with(text.len() <= bytes_max, || format!("{field}: is larger than {bytes_max} bytes"))
}

pub(super) fn entries(len: usize, field: &str, len_max: usize) -> Result<(), ParseError> {
    ensure_with(len <= len_max, || format!("{field}: has more than {len_max} entries"))
}

fn has_control(text: &str) -> bool {
    text.bytes().any(|byte| byte < 0x20 || byte == 0x7f)
}

fn ensure(holds: bool, message: &'static str) -> Result<(), ParseError> {
    if holds { Ok(()) } else { Err(ParseError::bad(message)) }
}

fn ensure_with(holds: bool, message: impl FnOnce() -> String) -> Result<(), ParseError> {
    if holds { Ok(()) } else { Err(ParseError::bad(message())) }
}
