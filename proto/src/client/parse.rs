//! Parses a client's frame from JSON. Every refusal has a code, a message and, if it can be read, the frame's id.
//! Invariant: a returned frame is within every limit of `limits`. Strings without escapes are borrowed.

use std::borrow::Cow;
use std::collections::BTreeMap;

use super::acts::{self, ACTS, Content};
use super::check;
use super::code::ErrorCode;
use super::inbox::InboxWatch;
use super::limits::FACTS_MAX;
use super::party::SessionSeq;
use super::reader::{ParseError, Reader};
use super::reply::{ErrorInfo, Reply, ServerFrame};
use super::request::*;
use super::visit;
use crate::ids::{AttachmentId, SessionId};
use crate::model::desk::SeatState;

/// A frame that was refused.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{code}: {message}")]
pub struct FrameError {
    /// The frame's id, if it could be read in spite of the error.
    pub id: Option<u64>,
    /// The error code. It also decides whether the socket is closed.
    pub code: ErrorCode,
    /// A message for the developer of the client.
    pub message: Cow<'static, str>,
}

impl FrameError {
    /// The error frame to answer with.
    pub fn into_reply(self) -> ServerFrame<'static> {
        ServerFrame { id: self.id, body: Reply::Error(ErrorInfo::new(self.code, self.message)) }
    }
}

/// Reads one client frame.
/// # Errors
/// `FrameError`: answer with [`FrameError::into_reply`], and close the socket if its code says so.
pub fn parse(bytes: &[u8]) -> Result<ClientFrame<'_>, FrameError> {
    check::frame_size(bytes)?;
    let Ok(text) = simdutf8::basic::from_utf8(bytes) else {
        let message = Cow::Borrowed("the frame is not UTF-8");
        return Err(FrameError { id: None, code: ErrorCode::Malformed, message });
    };
    frame(text).map_err(|fault| fault.with_id(find_id(text)))
}

fn frame(text: &str) -> Result<ClientFrame<'_>, ParseError> {
    let mut reader = Reader::new(text);
    let mut id = None;
    let mut verb: Option<(&'static str, Verb<'_>)> = None;
    reader.object("frame", |reader, key| {
        if key == "id" {
            return once(&mut id, "id", reader.u64("id")?);
        }
        let name = VERBS.iter().copied().find(|name| *name == key).ok_or_else(|| unknown_verb(key))?;
        match &verb {
            Some((first, _)) if *first == name => return Err(ParseError::bad(format!("{name}: given twice"))),
            Some((first, _)) => return Err(ParseError::bad(format!("more than one verb: {first} and {name}"))),
            None => {}
        }
        let (_, body) = verb.insert((name, body(reader, name)?));
        check::verb(body)?;
        Ok(true)
    })?;
    reader.end()?;
    let (_, verb) = verb.ok_or(ParseError::bad("the frame has no verb"))?;
    let id = id.ok_or(ParseError::bad("id: missing"))?;
    Ok(ClientFrame { id, verb })
}

fn body<'a>(reader: &mut Reader<'a>, name: &str) -> Result<Verb<'a>, ParseError> {
    match name {
        "hello" => hello(reader),
        "send" => send(reader),
        "history" => history(reader),
        "cursor" => cursor(reader),
        "typing" => typing(reader),
        "close" => close(reader),
        "accept" => offer(reader, ["accept", "accept.session", "accept.offer"]).map(Verb::Accept),
        "decline" => offer(reader, ["decline", "decline.session", "decline.offer"]).map(Verb::Decline),
        "take" => take(reader),
        "seat" => seat(reader),
        "queue" => queue(reader),
        "transfer" => transfer(reader),
        "about" => about(reader),
        "visit" => visit::visit(reader),
        "trigger" => visit::trigger(reader),
        "dismiss" => dismiss(reader),
        "handoff" => handoff(reader),
        "watch" => watch(reader),
        "inbox" => inbox(reader),
        _ => ping(reader),
    }
}

fn hello<'a>(reader: &mut Reader<'a>) -> Result<Verb<'a>, ParseError> {
    let (mut token, mut device, mut resume) = (None, None, None);
    reader.object("hello", |reader, key| match key {
        "token" => once(&mut token, "hello.token", reader.string("hello.token")?),
        "device" => once(&mut device, "hello.device", reader.string("hello.device")?),
        "resume" => {
            let list = session_seqs(reader, "hello.resume")?;
            once(&mut resume, "hello.resume", list)
        }
        _ => Ok(false),
    })?;
    let token = need(token, "hello.token")?;
    let device = need(device, "hello.device")?;
    Ok(Verb::Hello(Hello { token, device, resume: resume.unwrap_or_default() }))
}

fn send<'a>(reader: &mut Reader<'a>) -> Result<Verb<'a>, ParseError> {
    let (mut session, mut cid, mut text, mut n, mut reply_to) = (None, None, None, None, None);
    let (mut act, mut files, mut encrypted) = (None, None, None);
    reader.object("send", |reader, key| match key {
        "session" => once(&mut session, "send.session", session_id(reader, "send.session")?),
        "cid" => once(&mut cid, "send.cid", reader.string("send.cid")?),
        "text" => once(&mut text, "send.text", reader.string("send.text")?),
        "n" => once(&mut n, "send.n", reader.u64("send.n")?),
        "reply_to" => once(&mut reply_to, "send.reply_to", reader.u64("send.reply_to")?),
        "attachments" => once(&mut files, "send.attachments", acts::attachments(reader)?),
        "encrypted" => once(&mut encrypted, "send.encrypted", acts::envelope(reader)?),
        key => match ACTS.iter().find(|name| **name == key) {
            Some(name) if act.is_none() => {
                act = Some(acts::parse(reader, name)?);
                Ok(true)
            }
            Some(_) => Err(ParseError::bad("send: must contain only one message or action")),
            None => Ok(false),
        },
    })?;
    let session = need(session, "send.session")?;
    let cid = need(cid, "send.cid")?;
    let has_text = text.is_some() || reply_to.is_some();
    let content = match (act, encrypted) {
        (None, None) => message(text, reply_to, files.unwrap_or_default())?,
        (Some(act), None) if !has_text && files.is_none() => Content::Act(act),
        (None, Some(envelope)) if !has_text => Content::Encrypted { envelope, attachments: files.unwrap_or_default() },
        _ => return Err(ParseError::bad("send: must contain only one message or action")),
    };
    Ok(Verb::Send(Send { session, cid, content, n }))
}

fn message<'a>(
    text: Option<Cow<'a, str>>,
    reply_to: Option<u64>,
    attachments: Vec<AttachmentId>,
) -> Result<Content<'a>, ParseError> {
    let text = if attachments.is_empty() { need(text, "send.text")? } else { text.unwrap_or_default() };
    Ok(Content::Text { text, reply_to, attachments })
}

fn history<'a>(reader: &mut Reader<'a>) -> Result<Verb<'a>, ParseError> {
    let (mut session, mut after, mut before, mut limit) = (None, None, None, None);
    reader.object("history", |reader, key| match key {
        "session" => once(&mut session, "history.session", session_id(reader, "history.session")?),
        "after" => once(&mut after, "history.after", reader.u64("history.after")?),
        "before" => once(&mut before, "history.before", reader.u64("history.before")?),
        "limit" => once(&mut limit, "history.limit", reader.u64("history.limit")?),
        _ => Ok(false),
    })?;
    let session = need(session, "history.session")?;
    let from = match (after, before) {
        (Some(_), Some(_)) => return Err(ParseError::bad("history: after and before are mutually exclusive")),
        (Some(seq), None) => HistoryFrom::After(seq),
        (None, Some(seq)) => HistoryFrom::Before(seq),
        (None, None) => HistoryFrom::Latest,
    };
    Ok(Verb::History(History { session, from, limit }))
}

fn cursor<'a>(reader: &mut Reader<'a>) -> Result<Verb<'a>, ParseError> {
    let (mut session, mut received, mut read) = (None, None, None);
    reader.object("cursor", |reader, key| match key {
        "session" => once(&mut session, "cursor.session", session_id(reader, "cursor.session")?),
        "received" => once(&mut received, "cursor.received", reader.u64("cursor.received")?),
        "read" => once(&mut read, "cursor.read", reader.u64("cursor.read")?),
        _ => Ok(false),
    })?;
    let session = need(session, "cursor.session")?;
    Ok(Verb::Cursor(Cursor { session, received, read }))
}

fn typing<'a>(reader: &mut Reader<'a>) -> Result<Verb<'a>, ParseError> {
    let (mut session, mut on, mut draft) = (None, None, None);
    reader.object("typing", |reader, key| match key {
        "session" => once(&mut session, "typing.session", session_id(reader, "typing.session")?),
        "on" => once(&mut on, "typing.on", reader.bool("typing.on")?),
        "draft" => once(&mut draft, "typing.draft", reader.string("typing.draft")?),
        _ => Ok(false),
    })?;
    Ok(Verb::Typing(Typing { session: need(session, "typing.session")?, on: on.unwrap_or(true), draft }))
}

fn close<'a>(reader: &mut Reader<'a>) -> Result<Verb<'a>, ParseError> {
    let (mut session, mut seen, mut reason) = (None, None, None);
    reader.object("close", |reader, key| match key {
        "session" => once(&mut session, "close.session", session_id(reader, "close.session")?),
        "seen" => once(&mut seen, "close.seen", reader.u64("close.seen")?),
        "reason" => once(&mut reason, "close.reason", reader.string("close.reason")?),
        _ => Ok(false),
    })?;
    Ok(Verb::Close(Close { session: need(session, "close.session")?, seen, reason }))
}

fn ping<'a>(reader: &mut Reader<'a>) -> Result<Verb<'a>, ParseError> {
    let mut heads = None;
    reader.object("ping", |reader, key| match key {
        "heads" => once(&mut heads, "ping.heads", session_seqs(reader, "ping.heads")?),
        _ => Ok(false),
    })?;
    Ok(Verb::Ping(Ping { heads: heads.unwrap_or_default() }))
}

fn offer(reader: &mut Reader<'_>, [verb, session_field, offer_field]: [&'static str; 3]) -> Result<Offer, ParseError> {
    let (mut session, mut offer) = (None, None);
    reader.object(verb, |reader, key| match key {
        "session" => once(&mut session, session_field, session_id(reader, session_field)?),
        "offer" => once(&mut offer, offer_field, reader.u64(offer_field)?),
        _ => Ok(false),
    })?;
    Ok(Offer { session: need(session, session_field)?, offer: need(offer, offer_field)? })
}

fn take<'a>(reader: &mut Reader<'a>) -> Result<Verb<'a>, ParseError> {
    let (mut session, mut conversation) = (None, None);
    reader.object("take", |reader, key| match key {
        "session" => once(&mut session, "take.session", session_id(reader, "take.session")?),
        "conversation" => once(&mut conversation, "take.conversation", reader.u64("take.conversation")?),
        _ => Ok(false),
    })?;
    let session = need(session, "take.session")?;
    Ok(Verb::Take(Take { session, conversation: need(conversation, "take.conversation")? }))
}

fn seat<'a>(reader: &mut Reader<'a>) -> Result<Verb<'a>, ParseError> {
    let mut state = None;
    reader.object("seat", |reader, key| match key {
        "state" => once(&mut state, "seat.state", reader.string("seat.state")?),
        _ => Ok(false),
    })?;
    let state = match &*need(state, "seat.state")? {
        "online" => SeatState::Online,
        "busy" => SeatState::Busy,
        "away" => SeatState::Away,
        _ => return Err(ParseError::bad(check::BAD_SEAT_STATE)),
    };
    Ok(Verb::Seat(SetSeatState { state }))
}

fn queue<'a>(reader: &mut Reader<'a>) -> Result<Verb<'a>, ParseError> {
    let mut limit = None;
    reader.object("queue", |reader, key| match key {
        "limit" => once(&mut limit, "queue.limit", reader.u64("queue.limit")?),
        _ => Ok(false),
    })?;
    Ok(Verb::Queue(QueueQuery { limit }))
}

fn transfer<'a>(reader: &mut Reader<'a>) -> Result<Verb<'a>, ParseError> {
    let (mut session, mut agent, mut team, mut seen) = (None, None, None, None);
    reader.object("transfer", |reader, key| match key {
        "session" => once(&mut session, "transfer.session", session_id(reader, "transfer.session")?),
        "agent" => once(&mut agent, "transfer.agent", reader.parsed("transfer.agent", "an agent id, e.g. a17")?),
        "team" => once(&mut team, "transfer.team", reader.parsed("transfer.team", "a team id, e.g. t2")?),
        "seen" => once(&mut seen, "transfer.seen", reader.u64("transfer.seen")?),
        _ => Ok(false),
    })?;
    let to = match (agent, team) {
        (Some(_), Some(_)) => return Err(ParseError::bad("transfer: agent and team are mutually exclusive")),
        (Some(agent), None) => TransferTo::Agent(agent),
        (None, Some(team)) => TransferTo::Team(team),
        (None, None) => TransferTo::Queue,
    };
    Ok(Verb::Transfer(Transfer { session: need(session, "transfer.session")?, to, seen }))
}

fn about<'a>(reader: &mut Reader<'a>) -> Result<Verb<'a>, ParseError> {
    let (mut session, mut team, mut facts, mut channel) = (None, None, None, None);
    let mut form = None;
    reader.object("about", |reader, key| match key {
        "session" => once(&mut session, "about.session", session_id(reader, "about.session")?),
        "team" => once(&mut team, "about.team", reader.parsed("about.team", "a team id, e.g. t2")?),
        "facts" => {
            let known = self::facts(reader)?;
            once(&mut facts, "about.facts", known)
        }
        "channel" => once(&mut channel, "about.channel", reader.parsed("about.channel", "web or app")?),
        "form" => once(&mut form, "about.form", reader.bool("about.form")?),
        _ => Ok(false),
    })?;
    let session = need(session, "about.session")?;
    Ok(Verb::About(About {
        session,
        team,
        facts: facts.unwrap_or_default(),
        channel: channel.unwrap_or_default(),
        form: form.unwrap_or_default(),
    }))
}

fn dismiss<'a>(reader: &mut Reader<'a>) -> Result<Verb<'a>, ParseError> {
    let (mut session, mut seq) = (None, None);
    reader.object("dismiss", |reader, key| match key {
        "session" => once(&mut session, "dismiss.session", session_id(reader, "dismiss.session")?),
        "seq" => once(&mut seq, "dismiss.seq", reader.u64("dismiss.seq")?),
        _ => Ok(false),
    })?;
    Ok(Verb::Dismiss(Dismiss { session: need(session, "dismiss.session")?, seq: need(seq, "dismiss.seq")? }))
}

fn handoff<'a>(reader: &mut Reader<'a>) -> Result<Verb<'a>, ParseError> {
    let mut session = None;
    reader.object("handoff", |reader, key| match key {
        "session" => once(&mut session, "handoff.session", session_id(reader, "handoff.session")?),
        _ => Ok(false),
    })?;
    Ok(Verb::Handoff(super::Handoff { session: need(session, "handoff.session")? }))
}

fn watch<'a>(reader: &mut Reader<'a>) -> Result<Verb<'a>, ParseError> {
    let (mut session, mut on, mut seq) = (None, None, None);
    reader.object("watch", |reader, key| match key {
        "session" => once(&mut session, "watch.session", session_id(reader, "watch.session")?),
        "on" => once(&mut on, "watch.on", reader.bool("watch.on")?),
        "seq" => once(&mut seq, "watch.seq", reader.u64("watch.seq")?),
        _ => Ok(false),
    })?;
    Ok(Verb::Watch(Watch { session: need(session, "watch.session")?, on: on.unwrap_or(true), seq }))
}

fn inbox<'a>(reader: &mut Reader<'a>) -> Result<Verb<'a>, ParseError> {
    let mut on = None;
    reader.object("inbox", |reader, key| match key {
        "on" => once(&mut on, "inbox.on", reader.bool("inbox.on")?),
        _ => Ok(false),
    })?;
    Ok(Verb::Inbox(InboxWatch { on: on.unwrap_or(true) }))
}

fn facts<'a>(reader: &mut Reader<'a>) -> Result<BTreeMap<Cow<'a, str>, Cow<'a, str>>, ParseError> {
    let mut facts = BTreeMap::new();
    reader.object("about.facts", |reader, key| {
        // Stops early, because each entry costs an allocation.
        check::entries(facts.len() + 1, "about.facts", FACTS_MAX)?;
        let value = reader.string("about.facts")?;
        if facts.insert(Cow::Owned(key.to_owned()), value).is_some() {
            return Err(ParseError::bad("about.facts: a name is given twice"));
        }
        Ok(true)
    })?;
    Ok(facts)
}

fn session_seqs(reader: &mut Reader<'_>, field: &'static str) -> Result<Vec<SessionSeq>, ParseError> {
    let mut list = Vec::new();
    reader.array(field, |reader| {
        let (mut session, mut seq, mut watch) = (None, None, None);
        reader.object(field, |reader, key| match key {
            "session" => once(&mut session, field, session_id(reader, field)?),
            "seq" => once(&mut seq, field, reader.u64(field)?),
            "watch" => once(&mut watch, field, reader.bool(field)?),
            _ => Ok(false),
        })?;
        let watch = watch.unwrap_or(false);
        list.push(SessionSeq { session: need(session, field)?, seq: need(seq, field)?, watch });
        Ok(())
    })?;
    Ok(list)
}

pub(super) fn session_id(reader: &mut Reader<'_>, field: &'static str) -> Result<SessionId, ParseError> {
    reader.parsed(field, "a session id of 32 lower-case hex digits")
}

pub(super) fn once<T>(slot: &mut Option<T>, field: &'static str, value: T) -> Result<bool, ParseError> {
    if slot.replace(value).is_some() { Err(ParseError::bad(format!("{field}: given twice"))) } else { Ok(true) }
}

pub(super) fn need<T>(slot: Option<T>, field: &'static str) -> Result<T, ParseError> {
    slot.ok_or_else(|| ParseError::bad(format!("{field}: missing")))
}

fn unknown_verb(key: &str) -> ParseError {
    let shown: String = key.chars().take(32).collect();
    ParseError { code: ErrorCode::UnknownVerb, message: Cow::Owned(format!("unknown verb {shown:?}")) }
}

/// Reads a refused frame again to find its id, so that the client can match the error to its request.
/// This is off the hot path.
fn find_id(text: &str) -> Option<u64> {
    let mut id = None;
    let mut reader = Reader::new(text);
    // This pass can fail too, but any id before the error has been found by then.
    let _ = reader.object("frame", |reader, key| {
        if key == "id" && id.is_none() {
            id = Some(reader.u64("id")?);
            return Ok(true);
        }
        Ok(false)
    });
    id
}
