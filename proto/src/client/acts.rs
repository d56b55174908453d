//! Reads and writes the JSON of acts (actions such as notes and reactions), in `send` requests and in events.
//! The rules in `chat` decide who may perform them.
//! Invariant: equal acts encode to equal bytes.

use serde::Serialize;
use serde::ser::{SerializeMap, SerializeStruct};
use std::borrow::Cow;

use super::code::ErrorCode;
use super::parse::{need, once};
use super::reader::{ParseError, Reader};
use crate::ids::{AgentId, AttachmentId};
use crate::model::action::{Act, Whose};
use crate::model::end_to_end::Envelope;

/// The content of a send.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Content<'a> {
    /// A message.
    Text {
        /// 1 byte to 16 KiB; with attachments it may be empty.
        text: Cow<'a, str>,
        /// The seq of the message that this one replies to.
        reply_to: Option<u64>,
        /// The ids of uploads.
        attachments: Vec<AttachmentId>,
    },
    /// Something other than a message.
    Act(Act),
    /// An end-to-end encrypted message or note.
    Encrypted {
        /// The ciphertext.
        envelope: Box<Envelope>,
        /// The ids of encrypted uploads.
        attachments: Vec<AttachmentId>,
    },
}

/// The names of the acts that a client can send. Attributes and invitations use the HTTP API, which checks the
/// attributes' types. Sessions are merged when a visitor's identity is verified.
pub(super) const ACTS: [&str; 9] = ["note", "edit", "recall", "react", "label", "snooze", "reopen", "rate", "decline"];

/// The field of a send that holds this act.
pub(super) fn name(act: &Act) -> &'static str {
    match act {
        Act::Note { .. } => "note",
        Act::Edit { .. } => "edit",
        Act::Recall { .. } => "recall",
        Act::React { .. } => "react",
        Act::Label { .. } => "label",
        Act::Snooze { .. } => "snooze",
        Act::Reopen { .. } => "reopen",
        Act::Rate { .. } => "rate",
        Act::Attribute { .. } => "attribute",
        Act::Merge { .. } => "merge",
        Act::Prompt { .. } => "prompt",
        Act::Invite { .. } => "invite",
        Act::Decline { .. } => "decline",
        Act::Ask { .. } => "ask",
    }
}

/// The `kind` of the event that reports this act.
pub fn kind(act: &Act) -> &'static str {
    match act {
        Act::Note { .. } => "note",
        Act::Edit { .. } => "edited",
        Act::Recall { .. } => "recalled",
        Act::React { .. } => "reaction",
        Act::Label { .. } => "label",
        Act::Snooze { .. } => "snoozed",
        Act::Reopen { .. } => "reopened",
        Act::Rate { .. } => "rated",
        Act::Attribute { .. } => "attribute",
        Act::Merge { .. } => "merged",
        Act::Prompt { .. } => "prompt",
        Act::Invite { .. } => "invited",
        Act::Decline { .. } => "declined",
        // Clients that do not support choices show the question as a message.
        Act::Ask { .. } => "message",
    }
}

/// Writes the fields of an act, which are the same in a send and in an event.
pub(super) fn fields<M: SerializeMap>(act: &Act, map: &mut M) -> Result<(), M::Error> {
    match act {
        Act::Note { text, mentions } => {
            map.serialize_entry("text", text)?;
            if !mentions.is_empty() {
                map.serialize_entry("mentions", mentions)?;
            }
            Ok(())
        }
        Act::Edit { seq, text } => {
            map.serialize_entry("of", seq)?;
            map.serialize_entry("text", text)
        }
        Act::Recall { seq } | Act::Decline { seq } => map.serialize_entry("of", seq),
        Act::Prompt { trigger, name, text } => {
            map.serialize_entry("trigger", trigger)?;
            if let Some(name) = name {
                map.serialize_entry("name", name)?;
            }
            map.serialize_entry("text", text)
        }
        Act::Invite { text, until_ms } => {
            map.serialize_entry("text", text)?;
            map.serialize_entry("until", until_ms)
        }
        Act::Ask { text, choices } => {
            map.serialize_entry("text", text)?;
            map.serialize_entry("choices", choices)
        }
        Act::React { seq, emoji, on } => {
            map.serialize_entry("of", seq)?;
            map.serialize_entry("emoji", emoji)?;
            map.serialize_entry("on", on)
        }
        Act::Label { label, on } => {
            map.serialize_entry("label", label)?;
            map.serialize_entry("on", on)
        }
        Act::Snooze { conversation, until_ms } => {
            map.serialize_entry("conversation", conversation)?;
            map.serialize_entry("until", until_ms)
        }
        Act::Reopen { conversation } => map.serialize_entry("conversation", conversation),
        Act::Rate { conversation, score, comment } => {
            map.serialize_entry("conversation", conversation)?;
            map.serialize_entry("score", score)?;
            if comment.is_empty() { Ok(()) } else { map.serialize_entry("comment", comment) }
        }
        Act::Attribute { whose, name, value } => {
            map.serialize_entry("whose", whose)?;
            map.serialize_entry("name", name)?;
            value.as_ref().map_or(Ok(()), |value| map.serialize_entry("value", value))
        }
        Act::Merge { session, upto } => {
            map.serialize_entry("earlier", &session.to_string())?;
            map.serialize_entry("upto", upto)
        }
    }
}

/// Writes an act as a JSON object.
pub(super) struct Body<'a>(pub &'a Act);

impl Serialize for Body<'_> {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut map = serializer.serialize_map(None)?;
        fields(self.0, &mut map)?;
        map.end()
    }
}

impl Content<'_> {
    /// A plain message that is not a reply.
    pub fn text(text: impl Into<String>) -> Content<'static> {
        Content::Text { text: Cow::Owned(text.into()), reply_to: None, attachments: Vec::new() }
    }

    /// Whether this is a plain or an encrypted message.
    pub fn is_message(&self) -> bool {
        match self {
            Content::Text { .. } => true,
            Content::Act(_) => false,
            Content::Encrypted { envelope, .. } => !envelope.note,
        }
    }

    /// A copy that no longer borrows from the frame.
    pub fn into_owned(self) -> Content<'static> {
        match self {
            Content::Text { text, reply_to, attachments } => {
                Content::Text { text: Cow::Owned(text.into_owned()), reply_to, attachments }
            }
            Content::Act(act) => Content::Act(act),
            Content::Encrypted { envelope, attachments } => Content::Encrypted { envelope, attachments },
        }
    }

    /// Writes the content as fields of a send.
    pub(super) fn write<S: SerializeStruct>(&self, out: &mut S) -> Result<(), S::Error> {
        match self {
            Content::Text { text, reply_to, attachments } => {
                out.serialize_field("text", text)?;
                if !attachments.is_empty() {
                    out.serialize_field("attachments", attachments)?;
                }
                reply_to.map_or(Ok(()), |seq| out.serialize_field("reply_to", &seq))
            }
            Content::Act(act) => out.serialize_field(name(act), &Body(act)),
            Content::Encrypted { envelope, attachments } => {
                out.serialize_field("encrypted", envelope)?;
                if attachments.is_empty() { Ok(()) } else { out.serialize_field("attachments", attachments) }
            }
        }
    }
}

/// The fields of all acts together.
#[derive(Default)]
pub(super) struct AnyAct<'a> {
    pub of: Option<u64>,
    pub text: Option<Cow<'a, str>>,
    pub mentions: Option<Vec<AgentId>>,
    pub emoji: Option<Cow<'a, str>>,
    pub label: Option<Cow<'a, str>>,
    pub on: Option<bool>,
    pub conversation: Option<u64>,
    pub until: Option<u64>,
    pub score: Option<u8>,
    pub comment: Option<Cow<'a, str>>,
    pub whose: Option<Whose>,
    pub name: Option<Cow<'a, str>>,
    pub value: Option<Cow<'a, str>>,
    pub earlier: Option<Cow<'a, str>>,
    pub upto: Option<u64>,
    pub trigger: Option<Cow<'a, str>>,
}

/// Reads the act that a send holds in the field `name`.
pub(super) fn parse(reader: &mut Reader<'_>, name: &'static str) -> Result<Act, ParseError> {
    read(reader, name).map_err(|fault| field_error(name, fault))
}

/// Adds the act's name to an error in one of its fields.
pub(super) fn field_error(name: &str, fault: ParseError) -> ParseError {
    match fault.code {
        ErrorCode::Malformed => fault,
        code => ParseError { code, message: Cow::Owned(format!("send.{name}: {}", fault.message)) },
    }
}

fn read(reader: &mut Reader<'_>, name: &'static str) -> Result<Act, ParseError> {
    let mut any = AnyAct::default();
    reader.object(name, |reader, key| match key {
        "of" => once(&mut any.of, "of", reader.u64("of")?),
        "text" => once(&mut any.text, "text", reader.string("text")?),
        "mentions" => {
            let agents = mentions(reader)?;
            once(&mut any.mentions, "mentions", agents)
        }
        "emoji" => once(&mut any.emoji, "emoji", reader.string("emoji")?),
        "label" => once(&mut any.label, "label", reader.string("label")?),
        "on" => once(&mut any.on, "on", reader.bool("on")?),
        "conversation" => once(&mut any.conversation, "conversation", reader.u64("conversation")?),
        "until" => once(&mut any.until, "until", reader.u64("until")?),
        "score" => once(&mut any.score, "score", reader.u64("score")?.try_into().unwrap_or(u8::MAX)),
        "comment" => once(&mut any.comment, "comment", reader.string("comment")?),
        _ => Ok(false),
    })?;
    any.act(name)
}

impl AnyAct<'_> {
    /// Builds the act that a send holds in the field `name`.
    fn act(self, name: &str) -> Result<Act, ParseError> {
        let AnyAct { of, text, mentions, emoji, label, on, conversation, until, score, comment, .. } = self;
        let text = || need(text, "text").map(Cow::into_owned);
        Ok(match name {
            "note" => Act::Note { text: text()?, mentions: mentions.unwrap_or_default() },
            "edit" => Act::Edit { seq: need(of, "of")?, text: text()? },
            "recall" => Act::Recall { seq: need(of, "of")? },
            "decline" => Act::Decline { seq: need(of, "of")? },
            "react" => {
                let emoji = need(emoji, "emoji")?.into_owned();
                Act::React { seq: need(of, "of")?, emoji, on: on.unwrap_or(true) }
            }
            "label" => Act::Label { label: need(label, "label")?.into_owned(), on: on.unwrap_or(true) },
            "snooze" => {
                Act::Snooze { conversation: need(conversation, "conversation")?, until_ms: need(until, "until")? }
            }
            "rate" => {
                let comment = comment.map(Cow::into_owned).unwrap_or_default();
                Act::Rate { conversation: need(conversation, "conversation")?, score: need(score, "score")?, comment }
            }
            _ => Act::Reopen { conversation: need(conversation, "conversation")? },
        })
    }

    /// Builds the act of an event with that `kind`. Returns `None` if the event is not an act, or a field is missing.
    pub(super) fn of_event(self, kind: &str) -> Option<Act> {
        let AnyAct { of, text, mentions, emoji, label, on, conversation, until, .. } = self;
        let AnyAct { score, comment, whose, name, value, trigger, earlier, upto, .. } = self;
        Some(match kind {
            "note" => Act::Note { text: text?.into_owned(), mentions: mentions.unwrap_or_default() },
            "edited" => Act::Edit { seq: of?, text: text?.into_owned() },
            "recalled" => Act::Recall { seq: of? },
            "declined" => Act::Decline { seq: of? },
            "prompt" => Act::Prompt {
                trigger: trigger?.into_owned(),
                name: name.map(Cow::into_owned),
                text: text?.into_owned(),
            },
            "invited" => Act::Invite { text: text?.into_owned(), until_ms: until? },
            "reaction" => Act::React { seq: of?, emoji: emoji?.into_owned(), on: on? },
            "label" => Act::Label { label: label?.into_owned(), on: on? },
            "snoozed" => Act::Snooze { conversation: conversation?, until_ms: until? },
            "reopened" => Act::Reopen { conversation: conversation? },
            "rated" => {
                let comment = comment.map(Cow::into_owned).unwrap_or_default();
                Act::Rate { conversation: conversation?, score: score?, comment }
            }
            "attribute" => {
                Act::Attribute { whose: whose?, name: name?.into_owned(), value: value.map(Cow::into_owned) }
            }
            "merged" => Act::Merge { session: earlier?.parse().ok()?, upto: upto? },
            _ => return None,
        })
    }
}

/// Reads the field `encrypted` of a send.
pub(super) fn envelope(reader: &mut Reader<'_>) -> Result<Box<Envelope>, ParseError> {
    let (mut key, mut wrapped, mut data, mut note, mut agents) = (None, None, None, None, None);
    reader.object("send.encrypted", |reader, name| match name {
        "key" => once(&mut key, "encrypted.key", reader.u64("encrypted.key")?),
        "wrapped" => once(&mut wrapped, "encrypted.wrapped", reader.parsed("encrypted.wrapped", "Base64")?),
        "data" => once(&mut data, "encrypted.data", reader.parsed("encrypted.data", "Base64")?),
        "note" => once(&mut note, "encrypted.note", reader.bool("encrypted.note")?),
        "mentions" => once(&mut agents, "encrypted.mentions", mentions(reader)?),
        _ => Ok(false),
    })?;
    Ok(Box::new(Envelope {
        key: need(key, "encrypted.key")?,
        wrapped: wrapped.unwrap_or_default(),
        data: need(data, "encrypted.data")?,
        note: note.unwrap_or_default(),
        mentions: agents.unwrap_or_default(),
    }))
}

fn mentions(reader: &mut Reader<'_>) -> Result<Vec<AgentId>, ParseError> {
    let mut agents = Vec::new();
    reader.array("mentions", |reader| {
        agents.push(reader.parsed("mentions", "an agent id, e.g. a17")?);
        Ok(())
    })?;
    Ok(agents)
}

/// Reads the ids of the uploads that are attached to a message.
pub(super) fn attachments(reader: &mut Reader<'_>) -> Result<Vec<AttachmentId>, ParseError> {
    let mut ids = Vec::new();
    reader.array("send.attachments", |reader| {
        ids.push(reader.parsed("send.attachments", "an attachment id of 32 lower-case hex digits")?);
        Ok(())
    })?;
    Ok(ids)
}
