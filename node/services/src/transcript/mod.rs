//! Builds transcripts of sessions, for saving or printing. The routes are in `node/api`.
//! Invariant: user content adds no markup beyond the Markdown subset, and private notes appear only on request.

pub(crate) mod downloads;
mod earlier;
mod page;
pub mod reader;
pub mod texts;

pub use earlier::{Earlier, add_earlier};
pub use page::document;
pub use reader::{DisplayNames, Locale, clock_and_names, fact, visitor_name};

use crate::app::App;
use actix_web::HttpResponse;
use actix_web::web::Data;
use jiff::Timestamp;
use knowledge::markdown::{Mode, to_html_with, to_plain_with};
use node_base::http::problem::Problem;
use node_sockets::calls::sessions::SessionView;
use node_sockets::calls::shards::read_history;
use node_sockets::site::site_clock::SiteClock;
use proto::ids::SessionId;
use proto::log::command::{Event, EventBody, Party};
use proto::model::action::Act;
use proto::model::attachment::Attachment;
use proto::model::reader::Reader;
use proto::peer::Page;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use utoipa::ToSchema;

/// The maximum number of events in one transcript. A longer session keeps the newest.
const EVENTS_MAX: u64 = 20_000;
/// Approximate limit for the size of these events, in bytes.
const BYTES_MAX: usize = 4 << 20;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum Format {
    /// A printable web page.
    Html,
    Json,
}

/// The transcript of a session.
#[derive(Debug, PartialEq, Eq, Serialize, ToSchema)]
pub struct Transcript {
    /// Name of the site.
    pub site: String,
    /// The site's name as visitors see it.
    pub name: String,
    #[schema(value_type = String)]
    pub session: SessionId,
    /// Whether older messages were omitted because the session is too long.
    pub cut: bool,
    pub lines: Vec<Line>,
}

#[derive(Debug, PartialEq, Eq, Serialize, ToSchema)]
pub struct Line {
    /// Messages from before the visitor signed in have the seq of the `merged` event.
    pub seq: u64,
    /// When it was written (RFC 3339).
    pub at: String,
    /// The author: an agent's name, `visitor` or `system`.
    pub from: String,
    /// The name to show for the author.
    pub name: String,
    /// The text after the last edit, or null if the message was unsent. A question's choices follow it as a list.
    pub text: Option<String>,
    /// The names of the attached files.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub files: Vec<String>,
    /// Whether this is a private note.
    pub note: bool,
    /// Whether the customer was not on this email. Omitted if they were.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub third_party: bool,
    /// The name of the bot that wrote the message. Its text is Markdown.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub bot: Option<String>,
    /// Whether the text is Markdown, as it is for agents and bots.
    pub markdown: bool,
    #[serde(skip)]
    pub party: Party,
    #[serde(skip)]
    pub attachments: Vec<Attachment>,
}

impl Line {
    /// The text as HTML, if it is Markdown.
    pub fn markdown_html(&self) -> Option<String> {
        let text = self.text.as_deref().filter(|_| self.markdown)?;
        Some(format!("<div dir=\"auto\">{}</div>\n", to_html_with(text, self.mode())))
    }

    /// The text without formatting. `None` if the message was unsent.
    pub fn plain_text(&self) -> Option<String> {
        let text = self.text.as_deref()?;
        Some(if self.markdown { to_plain_with(text, self.mode()) } else { text.to_owned() })
    }

    fn mode(&self) -> Mode {
        if self.bot.is_some() { Mode::Standard } else { Mode::Typed }
    }
}

/// The messages among the events, oldest first. `name` gives the name of a party.
pub fn lines(events: &[Event], with_notes: bool, name: impl Fn(Party) -> String) -> Vec<Line> {
    let edits: BTreeMap<u64, &str> = events
        .iter()
        .filter_map(|event| match &event.body {
            EventBody::Act { act: Act::Edit { seq, text }, .. } => Some((*seq, text.as_str())),
            _ => None,
        })
        .collect();
    let line = |event: &Event| {
        let (party, text, note, shown_as): (_, &str, _, _) = match (&event.body, event.body.act()) {
            (EventBody::Message { from, text, .. }, _) => (*from, text, false, None),
            (EventBody::Encrypted(sent), _) if with_notes || !sent.envelope.note => {
                (sent.from, sent.envelope.placeholder(), sent.envelope.note, None)
            }
            (_, Some((from, Act::Prompt { text, name, .. }))) => (from, text, false, name.clone()),
            (_, Some((from, Act::Invite { text, .. } | Act::Ask { text, .. }))) => (from, text, false, None),
            (_, Some((from, Act::Note { text, .. }))) if with_notes => (from, text, true, None),
            _ => return None,
        };
        // Nobody could open an encrypted file from a transcript or an email.
        let is_encrypted = matches!(event.body, EventBody::Encrypted(_));
        let attachments = if is_encrypted { Vec::new() } else { event.body.attachments().to_vec() };
        let files: Vec<String> = attachments.iter().map(|file| file.name.clone()).collect();
        // A recalled message has an empty text. Its edits no longer count.
        let text = (!text.is_empty() || !files.is_empty())
            .then(|| with_choices(edits.get(&event.seq).map_or(text, |edited| *edited), &event.body));
        if note && text.is_none() {
            return None;
        }
        let at = i64::try_from(event.ts_ms).ok().and_then(|ms| Timestamp::from_millisecond(ms).ok());
        let at = at.map(|at| at.to_string()).unwrap_or_default();
        let bot = event.body.sent_by().filter(|_| matches!(party, Party::Bot(_))).map(|(_, name, _)| name.to_owned());
        let (from, markdown) = (name(party), matches!(party, Party::Agent(_)) || bot.is_some() && !note);
        let name = bot.clone().or(shown_as).unwrap_or_else(|| from.clone());
        Some(Line {
            seq: event.seq,
            at,
            from,
            name,
            text,
            files,
            note,
            third_party: false,
            bot,
            markdown,
            party,
            attachments,
        })
    };
    events.iter().filter_map(line).collect()
}

fn with_choices(text: &str, body: &EventBody) -> String {
    match body.act() {
        Some((_, Act::Ask { choices, .. })) if !choices.is_empty() => format!("{text}\n\n- {}", choices.join("\n- ")),
        _ => text.to_owned(),
    }
}

/// Returns the first and last seq of a conversation, or `None` if it does not exist. `wanted` counts from 1 within the
/// session, and defaults to the last conversation.
pub fn conversation(events: &[Event], wanted: Option<u64>) -> Option<(u64, u64)> {
    let mut parts: Vec<(u64, u64, u64)> = Vec::new();
    // A message after a close begins the next conversation. Other events after a close, such as a rating, belong to the
    // closed conversation.
    let mut open: Option<(u64, u64)> = None;
    for event in events {
        match (&event.body, open, parts.last_mut()) {
            (EventBody::Closed { conversation, .. }, first, _) => {
                parts.push((*conversation, first.map_or(event.seq, |(_, first)| first), event.seq));
                open = None;
            }
            (_, Some(_), _) => {}
            (body, None, last) if body.message_author().is_some() => {
                open = Some((last.map_or(1, |last| last.0 + 1), event.seq))
            }
            (_, None, Some(last)) => last.2 = event.seq,
            (_, None, None) => {}
        }
    }
    if let (Some((number, first)), Some(last)) = (open, events.last()) {
        parts.push((number, first, last.seq));
    }
    let found = match wanted {
        Some(number) => parts.iter().find(|(candidate, _, _)| *candidate == number),
        None => parts.last(),
    };
    found.map(|(_, first, upto)| (*first, *upto))
}

/// The newest events of a session, oldest first, and whether older ones are missing.
pub async fn newest(app: &App, view: &SessionView) -> Result<(Vec<Event>, bool), Problem> {
    let mut bytes = 0;
    read_back(app, view.reader, view.session, view.head, &mut bytes).await
}

/// Like [`newest`], with the messages from before the visitor signed in. An unverified visitor gets none, because
/// they might be impersonating the customer who was merged into them.
pub async fn newest_with_earlier(
    app: &App,
    view: &SessionView,
    wanted: Earlier,
) -> Result<(Vec<Event>, bool), Problem> {
    let (mut events, cut) = newest(app, view).await?;
    let is_earlier_cut = view.identified && Box::pin(add_earlier(app, view.reader, &mut events, wanted)).await?;
    Ok((events, cut || is_earlier_cut))
}

/// Reads a session's newest events up to the seq `upto`, until `bytes` has reached its limit.
async fn read_back(
    app: &App,
    reader: Reader,
    session: SessionId,
    upto: u64,
    bytes: &mut usize,
) -> Result<(Vec<Event>, bool), Problem> {
    let mut before = upto + 1;
    let mut pages = Vec::new();
    let lowest = upto.saturating_sub(EVENTS_MAX);
    while before > lowest + 1 && *bytes < BYTES_MAX {
        let events = read_history(app, reader, session, Page::Before(before)).await?;
        let Some(first) = events.first() else { break };
        before = first.seq;
        *bytes += proto::codec::encode_bare(&events).len();
        pages.push(events);
    }
    Ok((pages.into_iter().rev().flatten().collect(), before > 1))
}

/// Builds the response in the requested format.
pub async fn answer(
    app: &Data<App>,
    transcript: &Transcript,
    (reader, clock): (&Locale, &SiteClock),
    format: Option<Format>,
) -> HttpResponse {
    match format {
        Some(Format::Json) => HttpResponse::Ok().json(transcript),
        Some(Format::Html) | None => page::respond(app, transcript, reader, clock).await,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proto::ids::AgentId;

    pub fn event(seq: u64, body: EventBody) -> Event {
        Event { seq, ts_ms: 1_795_420_800_000 + seq, body }
    }

    pub fn message(seq: u64, from: Party, text: &str) -> Event {
        let (device, cid) = ("".into(), "".into());
        event(
            seq,
            EventBody::Message { from, device, n: 0, cid, text: text.into(), reply_to: None, attachments: Vec::new() },
        )
    }

    pub fn act(seq: u64, act: Act) -> Event {
        let (from, device, cid) = (Party::Agent(AgentId(4)), "".into(), "".into());
        event(seq, EventBody::Act { from, device, n: 0, cid, act })
    }

    fn name(party: Party) -> String {
        format!("{party:?}")
    }

    #[test]
    fn transcript_lists_the_choices_of_a_question() {
        let ask = Act::Ask { text: "Which one?".into(), choices: vec!["Returns".into(), "Rental".into()] };
        let lines = lines(&[act(1, ask)], false, name);
        assert_eq!(lines[0].text.as_deref(), Some("Which one?\n\n- Returns\n- Rental"));
    }

    #[test]
    fn transcript_has_latest_edits_and_notes_only_on_request() {
        let agent = Party::Agent(AgentId(4));
        let events = [
            message(1, Party::Visitor, "helo"),
            act(2, Act::Note { text: "an old friend".into(), mentions: Vec::new() }),
            message(3, agent, "first"),
            act(4, Act::Edit { seq: 3, text: "second".into() }),
            act(5, Act::Edit { seq: 3, text: "third".into() }),
            message(6, Party::Visitor, ""),
            event(7, EventBody::Closed { by: agent, conversation: 1, reason: "between us".into() }),
        ];
        let texts = |notes: bool| {
            let lines = lines(&events, notes, name);
            lines.into_iter().map(|line| (line.seq, line.text.unwrap_or_else(|| "-".into()))).collect::<Vec<_>>()
        };
        let without = [(1, "helo".to_owned()), (3, "third".to_owned()), (6, "-".to_owned())];
        assert_eq!(texts(false), without);
        assert_eq!(texts(true)[1], (2, "an old friend".to_owned()));
        let first = &lines(&events, false, name)[0];
        assert_eq!((first.at.as_str(), first.from.as_str()), ("2026-11-23T08:00:00.001Z", "Visitor"));
    }
}
