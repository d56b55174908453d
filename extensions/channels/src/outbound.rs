//! Decides what to send to a platform next: splits texts, turns choices into buttons or lines, and applies the reply
//! window and the quota.
//! Invariant: a message always gives the same parts with the same keys, so that a new leader continues where the old
//! one stopped.

use crate::{Account, Spec, rating, templates};
use chat::ChannelWork;
use knowledge::markdown::{Mode, to_plain_with};
use proto::ids::SessionId;
use proto::log::command::{Command, Event, EventBody, Party};
use proto::model::action::Act;
use proto::model::attachment::Attachment;
use proto::model::channel::{ChannelLink, FailureReason, QueuedSend};
use sha2::{Digest, Sha256};

/// The device name of messages that represent the account's template.
pub(crate) const TEMPLATE_DEVICE: &str = "channel-template";
/// How much of a quoted message a reply repeats, in bytes.
const QUOTE_BYTES_MAX: usize = 160;
const DAY_MS: u64 = 86_400_000;

/// The part of a message that is sent in one request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Part {
    pub session: SessionId,
    /// An idempotency key of at most 32 characters of `[0-9a-f_]`.
    pub key: String,
    pub body: Body,
    /// The text of a file. It is empty unless `Spec::has_caption` accepted it.
    pub caption: String,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Body {
    /// Plain text within the platform's limit. There are choices only if `Spec::has_buttons` accepted them.
    Text {
        text: String,
        choices: Vec<String>,
    },
    File(OutboundFile),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OutboundFile {
    pub name: String,
    /// The media type, detected from the bytes.
    pub media: String,
    pub bytes: Vec<u8>,
}

impl Part {
    pub fn new(session: SessionId, queued_send: &QueuedSend, body: Body) -> Part {
        let key = format!(
            "{:012x}_{:x}_{:x}_{:x}",
            session.0 >> 80,
            queued_send.seq,
            queued_send.attempt,
            queued_send.parts_sent
        );
        Part { session, key, body, caption: String::new() }
    }

    /// Like [`Part::new`], with a key that also depends on when the message was queued. A restored or reinstalled
    /// cluster reuses seqs, and platforms drop a message whose key they know.
    pub fn timed(session: SessionId, queued_send: &QueuedSend, body: Body) -> Part {
        let mut part = Part::new(session, queued_send, body);
        let hash = Sha256::digest(format!("{session} {}", queued_send.since_ms));
        part.key.replace_range(..12, &hex::encode(&hash[..6]));
        part
    }

    /// The key with the whole session id, for platforms that echo arbitrary text in their status callbacks.
    pub fn reference(&self) -> String {
        format!("{}.{}", self.session, self.key)
    }
}

/// The message that a platform's status is about.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Reference {
    /// `None`: the session of the event's sender.
    pub session: Option<SessionId>,
    pub seq: u64,
    pub attempt: u32,
}

impl Reference {
    /// Reads a part's key or reference. `None`: Everdesk did not send the message.
    pub fn parse(text: &str) -> Option<Reference> {
        let (session, key) = match text.split_once('.') {
            Some((session, key)) => (Some(session.parse().ok()?), key),
            None => (None, text),
        };
        let [prefix, seq, attempt, _] = key.splitn(4, '_').collect::<Vec<_>>()[..] else { return None };
        let (seq, attempt) = (u64::from_str_radix(seq, 16).ok()?, u32::from_str_radix(attempt, 16).ok()?);
        (prefix.len() == 12).then_some(Reference { session, seq, attempt })
    }
}

/// What to do with the first message of the queue.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Step {
    Send {
        piece: Piece,
        /// How many messages are complete after this part.
        completes: u32,
        /// The choices, if they are sent as numbered lines.
        numbered: Vec<String>,
    },
    /// The message is empty or was erased.
    Skip,
    Fail(FailureReason, &'static str),
}

/// A [`Body`] before its file is read.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Piece {
    Text {
        text: String,
        choices: Vec<String>,
    },
    File(Attachment),
    /// A whole message of one text and one file.
    Captioned {
        text: String,
        file: Attachment,
    },
    /// The account's approved message, which may be sent outside the reply window.
    Template,
    /// The content of a template message whose variables an agent has filled in.
    FilledTemplate(serde_json::Value),
}

/// The message that sends the account's template, if it has one. Platforms charge for templates, so the cid is the
/// date, which allows one template per day.
pub fn template_message(account: &Account, session: SessionId, now_ms: u64) -> Option<Command> {
    let name = Some(account.get("template_name")).filter(|name| !name.is_empty())?;
    let (device, cid) = (TEMPLATE_DEVICE.into(), (now_ms / DAY_MS).to_string().into());
    let (from, text) = (Party::System, format!("[Template: {name}]").into());
    Some(Command::Send { session, from, device, n: 0, cid, text, reply_to: None, attachments: Vec::new() })
}

/// When the reply window closes, in milliseconds since 1970, and how many parts may still be sent. `None`: no limit.
pub fn send_limits(spec: &Spec, link: &ChannelLink) -> (Option<u64>, Option<u32>) {
    let until_ms = spec.window_ms.map(|window_ms| link.inbound_ms.saturating_add(window_ms));
    (until_ms, spec.quota.map(|quota| quota.saturating_sub(link.quota_used)))
}

/// `work` must have a message.
pub(crate) fn next_step(account: &Account, work: &ChannelWork, now_ms: u64) -> Step {
    let (spec, (queued, event)) = (account.platform.spec(), &work.messages[0]);
    let Some(event) = event else { return Step::Fail(FailureReason::Expired, "the message is in the archive") };
    if matches!(&event.body, EventBody::Message { from: Party::System, device, .. } if *device == TEMPLATE_DEVICE) {
        return Step::Send { piece: Piece::Template, completes: 1, numbered: Vec::new() };
    }
    if let Some(step) = templates::step(event) {
        return step;
    }
    let (pieces, numbered) = split_into_pieces(account, event);
    let rest = pieces.get(queued.parts_sent as usize..).unwrap_or_default();
    let (until_ms, left) = send_limits(spec, &work.link);
    match rest {
        [] => Step::Skip,
        _ if until_ms.is_some_and(|until_ms| now_ms >= until_ms) => {
            Step::Fail(FailureReason::WindowClosed, "the reply window has closed: wait until the visitor writes again")
        }
        _ if left.is_some_and(|left| (left as usize) < rest.len()) => {
            Step::Fail(FailureReason::QuotaUsed, "the platform allows no more messages until the visitor writes again")
        }
        [Piece::Text { text, choices }] if left == Some(1) && spec.merges_texts && choices.is_empty() => {
            merge_remaining_texts(account, work, text.clone(), numbered)
        }
        // Platforms charge for each message. The numbers of the parts stay the same, because this completes the message.
        [Piece::Text { text, choices }, Piece::File(file)]
            if queued.parts_sent == 0 && choices.is_empty() && (spec.has_caption)(text, &file.media) =>
        {
            Step::Send { piece: Piece::Captioned { text: text.clone(), file: file.clone() }, completes: 1, numbered }
        }
        [piece, more @ ..] => Step::Send { piece: piece.clone(), completes: u32::from(more.is_empty()), numbered },
    }
}

/// The seq that the next part quotes, if the platform shows quotes. `work` must have a message.
pub fn quoted_seq(spec: &Spec, work: &ChannelWork) -> Option<u64> {
    let (queued, event) = &work.messages[0];
    let EventBody::Message { reply_to, .. } = &event.as_ref()?.body else { return None };
    reply_to.filter(|_| spec.quotes_replies && queued.parts_sent == 0)
}

/// Starts a piece with a line from the quoted message. Returns the line if the piece has no room for it, so that it is
/// sent just before. A native quote would need the platform's id of a visitor's message, which is not stored.
#[must_use]
pub fn add_quote(account: &Account, piece: &mut Piece, quoted: &Event) -> Option<String> {
    let (spec, (text, _, files)) = (account.platform.spec(), content_of(account, quoted));
    let source = files.first().filter(|_| text.is_empty()).map_or(&text, |file| &file.name);
    let start = Some(crate::wire::one_line(source, QUOTE_BYTES_MAX)).filter(|start| !start.is_empty())?;
    let line = format!("> {start}{}", if source.len() > QUOTE_BYTES_MAX { "…" } else { "" });
    let quoting = |text: &str| format!("{line}\n\n{text}");
    match piece {
        Piece::Text { text, .. } if spec.text_unit.length(&quoting(text)) <= spec.text_max => *text = quoting(text),
        Piece::Captioned { text, file } if (spec.has_caption)(&quoting(text), &file.media) => *text = quoting(text),
        Piece::File(file) if (spec.has_caption)(&line, &file.media) => {
            *piece = Piece::Captioned { text: line, file: file.clone() };
        }
        Piece::Text { .. } | Piece::Captioned { .. } | Piece::File(_) => return Some(line),
        // No other text may be sent outside the reply window.
        Piece::Template | Piece::FilledTemplate(_) => {}
    }
    None
}

/// Adds the following texts to the last part that the quota allows.
fn merge_remaining_texts(account: &Account, work: &ChannelWork, mut text: String, mut numbered: Vec<String>) -> Step {
    let (spec, mut completes) = (account.platform.spec(), 1);
    let following = work.messages[1..].iter().map_while(|(_, event)| event.as_deref());
    for event in following.take_while(|event| !rating::is_request(event)) {
        let (pieces, choices) = split_into_pieces(account, event);
        let longer = match &pieces[..] {
            [] => text.clone(),
            [Piece::Text { text: next, choices }] if choices.is_empty() => format!("{text}\n\n{next}"),
            _ => break,
        };
        if spec.text_unit.length(&longer) > spec.text_max {
            break;
        }
        (text, numbered, completes) = (longer, choices, completes + 1);
    }
    Step::Send { piece: Piece::Text { text, choices: Vec::new() }, completes, numbered }
}

/// The plain text, the choices and the files of a queued event.
pub fn content_of<'a>(account: &Account, event: &'a Event) -> (String, &'a [String], &'a [Attachment]) {
    let (from, text, choices): (_, &str, &[String]) = match &event.body {
        EventBody::Message { from, text, .. } => (*from, text, &[]),
        EventBody::Act { from, act: Act::Ask { text, choices }, .. } => (*from, text, choices),
        EventBody::Act { from, act: Act::Invite { text, .. }, .. } => (*from, text, &[]),
        EventBody::Queued { .. } => (Party::System, &account.settings.handoff_text, &[]),
        EventBody::Closed { .. } if !account.settings.rating_text.is_empty() => {
            (Party::System, &account.settings.rating_text, &rating::CHOICES[..])
        }
        _ => return (String::new(), &[], &[]),
    };
    let text = match from {
        Party::Bot(_) => to_plain_with(text, Mode::Standard),
        Party::Agent(_) => to_plain_with(text, Mode::Typed),
        Party::System | Party::Visitor => text.to_owned(),
    };
    (text, choices, event.body.attachments())
}

/// The pieces of a message, and the choices that became numbered lines.
fn split_into_pieces(account: &Account, event: &Event) -> (Vec<Piece>, Vec<String>) {
    let (spec, (mut text, choices, files)) = (account.platform.spec(), content_of(account, event));
    let has_buttons = !choices.is_empty() && (spec.has_buttons)(&text, choices);
    let mut numbered = if has_buttons { &[] } else { choices };
    for (number, choice) in (1..).zip(numbered) {
        text += &format!("\n{number}. {choice}");
    }
    let mut pieces: Vec<Piece> = split(spec, &text).map(|text| Piece::Text { text, choices: Vec::new() }).collect();
    if let (true, Some(Piece::Text { choices: buttons, .. })) = (has_buttons, pieces.last_mut()) {
        *buttons = choices.to_vec();
    }
    // The session recognizes a rating by these, even if they are buttons.
    if rating::is_request(event) {
        numbered = choices;
    }
    pieces.extend(files.iter().cloned().map(Piece::File));
    (pieces, numbered.to_vec())
}

/// Splits a text at the platform's limit, preferably at the end of a line, a sentence or a word.
fn split(spec: &Spec, text: &str) -> impl Iterator<Item = String> {
    let mut rest = trim_keeping_indent(text);
    let parts = std::iter::from_fn(move || {
        let mut length = 0;
        let over = rest.char_indices().find(|(at, char)| {
            length += spec.text_unit.length(&rest[*at..at + char.len_utf8()]);
            length > spec.text_max
        });
        let end = over.map_or(rest.len(), |(limit, _)| {
            let after = |marks: &[char]| rest[..limit].rmatch_indices(marks).next().map(|(at, mark)| at + mark.len());
            // Each part uses quota, so a break must be near the limit.
            let breaks = [&['\n'][..], &['。', '！', '？'], &[' ']].into_iter().filter_map(after);
            breaks.into_iter().find(|end| *end > limit / 8 * 7).unwrap_or(limit)
        });
        let part = rest[..end].trim_end();
        let after = trim_keeping_indent(&rest[part.len()..]);
        // Spaces are indentation only at the start of a line.
        rest = if rest[..rest.len() - after.len()].ends_with('\n') { after } else { after.trim_start() };
        (end > 0).then(|| part.to_owned())
    });
    parts.filter(|part| !part.is_empty())
}

/// Removes the white space around a text, except for the indentation of its first line.
pub(crate) fn trim_keeping_indent(text: &str) -> &str {
    let blank = &text[..text.len() - text.trim_start().len()];
    text[blank.rfind('\n').map_or(0, |at| at + 1)..].trim_end()
}

#[cfg(test)]
#[path = "outbound_tests.rs"]
mod tests;
