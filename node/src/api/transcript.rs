//! Makes transcripts of sessions, to keep or to print.
//! Invariant: what people wrote appears as plain text, and notes between agents only on request.

use super::conversations::{SessionPath, call_session, own};
use crate::app::App;
use crate::calls::meta::read_meta;
use crate::calls::sessions::SessionView;
use crate::http::problem::Problem;
use crate::http::tenant::Tenant;
use crate::site::site_clock::SiteClock;
use actix_web::HttpResponse;
use actix_web::http::header;
use actix_web::web::{Data, Path, Query};
use base64ct::{Base64, Encoding};
use jiff::Timestamp;
use proto::client::limits::HISTORY_LIMIT_MAX;
use proto::ids::{SessionId, SiteId};
use proto::log::command::{Event, EventBody, Party};
use proto::model::action::Act;
use proto::peer::{Page, ShardCall, ShardReply};
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use std::collections::BTreeMap;
use utoipa::{IntoParams, ToSchema};

/// Most events in one transcript. Of a longer session, it holds the newest.
const EVENTS_MAX: u64 = 20_000;
/// How a time is written, e.g. `18 December 2026, 23:39`.
pub const TIME_FORM: &str = "%-d %B %Y, %H:%M";
/// Approximate limit for the size of these events, in bytes.
const BYTES_MAX: usize = 4 << 20;
/// The complete style sheet of the page. The response header allows no other.
const STYLE: &str = "body{font:16px/1.5 system-ui,sans-serif;max-width:44rem;margin:2rem auto;padding:0 1rem;color:#1a1a1a}\
h1{font-size:1.25rem}ol{list-style:none;padding:0}li{margin:0 0 1rem}b{margin-right:.5rem}time{color:#666;font-size:.875rem}\
p{margin:.125rem 0;white-space:pre-wrap;overflow-wrap:anywhere}.note{background:#fff6d6;padding:.25rem .5rem}\
@media print{body{margin:0;max-width:none}li{break-inside:avoid}}";

#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum Format {
    /// A printable web page.
    Html,
    Json,
}

#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
pub struct TranscriptQuery {
    /// Format of the transcript: `html` (the default) or `json`.
    #[param(inline, nullable = false)]
    format: Option<Format>,
    /// Set to true to include private notes.
    #[param(nullable = false)]
    notes: Option<bool>,
}

/// The transcript of a session.
#[derive(Debug, PartialEq, Eq, Serialize, ToSchema)]
pub struct Transcript {
    /// Name of the site.
    pub site: String,
    #[schema(value_type = String)]
    pub session: SessionId,
    /// Whether older messages were omitted because the session is too long.
    pub cut: bool,
    pub lines: Vec<Line>,
}

#[derive(Debug, PartialEq, Eq, Serialize, ToSchema)]
pub struct Line {
    pub seq: u64,
    /// When it was written (RFC 3339).
    pub at: String,
    /// The author: an agent's name, `visitor` or `system`.
    pub from: String,
    /// The text after the last edit, or null if the message was unsent.
    pub text: Option<String>,
    /// The names of the attached files.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub files: Vec<String>,
    /// Whether this is a private note.
    pub note: bool,
    /// The name of the bot that wrote the message. Its text is Markdown.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub bot: Option<String>,
}

impl Line {
    /// The name to show for the author.
    pub fn author(&self) -> &str {
        self.bot.as_deref().unwrap_or(&self.from)
    }

    /// The text as HTML, if it is a bot's Markdown.
    pub fn markdown_html(&self) -> Option<String> {
        let text = self.text.as_deref().filter(|_| self.bot.is_some() && !self.note)?;
        Some(format!("<div dir=\"auto\">{}</div>\n", knowledge::markdown::to_html(text)))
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
        let (from, text, files, note): (_, &str, _, _) = match &event.body {
            EventBody::Message { from, text, attachments, .. } => (*from, text, attachments.as_slice(), false),
            EventBody::Act {
                from,
                act: Act::Prompt { text, .. } | Act::Invite { text, .. } | Act::Ask { text, .. },
                ..
            } => (*from, text, &[][..], false),
            EventBody::Act { from, act: Act::Note { text, .. }, .. } if with_notes => (*from, text, &[][..], true),
            _ => return None,
        };
        let files: Vec<String> = files.iter().map(|file| file.name.clone()).collect();
        // A recalled message has an empty text. Its edits no longer count.
        let text = (!text.is_empty() || !files.is_empty())
            .then(|| edits.get(&event.seq).map_or(text, |edited| *edited).to_owned());
        let at = i64::try_from(event.ts_ms).ok().and_then(|ms| Timestamp::from_millisecond(ms).ok());
        let at = at.map(|at| at.to_string()).unwrap_or_default();
        let bot = event.body.sent_by().filter(|_| matches!(from, Party::Bot(_))).map(|(_, name, _)| name.to_owned());
        Some(Line { seq: event.seq, at, from: name(from), text, files, note, bot })
    };
    events.iter().filter_map(line).collect()
}

/// The first and last event of a conversation. `wanted` counts within the session from 1; without it, the last conversation is found. `None` when
/// there is no such conversation.
pub fn conversation(events: &[Event], wanted: Option<u64>) -> Option<(u64, u64)> {
    let mut parts: Vec<(u64, u64, u64)> = Vec::new();
    // A message after the end begins the next conversation. Other acts there, such as a rating, belong to the one that ended.
    let mut open: Option<(u64, u64)> = None;
    for event in events {
        match (&event.body, open, parts.last_mut()) {
            (EventBody::Closed { conversation, .. }, first, _) => {
                parts.push((*conversation, first.map_or(event.seq, |(_, first)| first), event.seq));
                open = None;
            }
            (_, Some(_), _) => {}
            (EventBody::Message { .. }, None, last) => open = Some((last.map_or(1, |last| last.0 + 1), event.seq)),
            (_, None, Some(last)) => last.2 = event.seq,
            (_, None, None) => {}
        }
    }
    if let (Some((number, first)), Some(last)) = (open, events.last()) {
        parts.push((number, first, last.seq));
    }
    let found = match wanted {
        Some(number) => parts.iter().find(|(of, _, _)| *of == number),
        None => parts.last(),
    };
    found.map(|(_, first, upto)| (*first, *upto))
}

pub fn escaped(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    for c in text.chars() {
        match c {
            '&' => out.push_str("&amp;"),
            '<' => out.push_str("&lt;"),
            '>' => out.push_str("&gt;"),
            '"' => out.push_str("&quot;"),
            '\'' => out.push_str("&#39;"),
            // In the text of an element, no other characters have a meaning. Control characters are not allowed in a page.
            c if c.is_control() && !matches!(c, '\n' | '\t') => out.push('\u{fffd}'),
            c => out.push(c),
        }
    }
    out
}

impl Transcript {
    /// The page. Its times are those of the site's clock.
    pub fn html(&self, clock: &SiteClock) -> String {
        let line = |line: &Line| {
            let text = line.text.as_deref().map_or_else(
                || "<p><i>This message was unsent.</i></p>".to_owned(),
                |text| {
                    format!("<p dir=\"auto\"{}>{}</p>", if line.note { " class=\"note\"" } else { "" }, escaped(text))
                },
            );
            let text = line.markdown_html().unwrap_or(text);
            let (from, at) = (escaped(line.author()), escaped(&line.at));
            let time = escaped(&clock.written(&line.at, TIME_FORM));
            let file = |name: &String| format!("<p dir=\"auto\" class=\"file\">[{}]</p>", escaped(name));
            let files: String = line.files.iter().map(file).collect();
            format!("<li><b dir=\"auto\">{from}</b><time datetime=\"{at}\">{time}</time>{text}{files}</li>\n")
        };
        let title = escaped(&format!("{} {}", self.site, self.session));
        let lines: String = self.lines.iter().map(line).collect();
        let cut = if self.cut { "<p>Earlier messages are not included.</p>\n" } else { "" };
        format!(
            "<!doctype html>\n<html><head><meta charset=\"utf-8\"><title>{title}</title><style>{STYLE}</style></head>\n<body><h1>{title}</h1>\n{cut}<ol>\n{lines}</ol></body></html>\n"
        )
    }
}

/// The newest events of a session, oldest first, and whether older ones are missing.
pub async fn newest(app: &App, view: &SessionView) -> Result<(Vec<Event>, bool), Problem> {
    let (session, site) = (view.session, Some(view.site));
    let (mut before, mut bytes, mut pages) = (view.head + 1, 0, Vec::new());
    let lowest = view.head.saturating_sub(EVENTS_MAX);
    while before > lowest + 1 && bytes < BYTES_MAX {
        let call = ShardCall::History { session, page: Page::Before(before), limit: HISTORY_LIMIT_MAX as u32, site };
        let ShardReply::History { events, .. } = call_session(app, session, call).await? else {
            return Err(crate::calls::meta::unexpected());
        };
        let Some(first) = events.first() else { break };
        before = first.seq;
        bytes += proto::codec::encode_bare(&events).len();
        pages.push(events);
    }
    Ok((pages.into_iter().rev().flatten().collect(), before > 1))
}

pub async fn transcript(
    app: Data<App>,
    Tenant(site): Tenant,
    path: Path<SessionPath>,
    query: Query<TranscriptQuery>,
) -> Result<HttpResponse, Problem> {
    let view = own(&app, site, &path.session).await?;
    let (events, cut) = newest(&app, &view).await?;
    let clock = clock_of(&app, site).await;
    let (site, lines) = read_meta(&app, |state| {
        let name = |party| match party {
            Party::Visitor => "visitor".to_owned(),
            Party::System | Party::Bot(_) => "system".to_owned(),
            Party::Agent(agent) => state.agents.get(&agent).map_or(agent.to_string(), |row| row.name.clone()),
        };
        let site = state.sites.get(&site).map(|row| row.name.clone()).unwrap_or_default();
        (site, lines(&events, query.notes.unwrap_or(false), name))
    })?;
    let transcript = Transcript { site, session: view.session, cut, lines };
    Ok(answer(&transcript, &clock, query.format.unwrap_or(Format::Html)))
}

/// The clock of a site, for callers on the threads of HTTP.
pub async fn clock_of(app: &App, site: SiteId) -> SiteClock {
    let node = app.cluster.clone();
    app.on_raft(async move { SiteClock::of(&node, site).await }).await.unwrap_or_default()
}

/// The response in the format that was asked for. The page can be saved and printed, and runs no scripts.
pub fn answer(transcript: &Transcript, clock: &SiteClock, format: Format) -> HttpResponse {
    if format == Format::Json {
        return HttpResponse::Ok().json(transcript);
    }
    let style = Base64::encode_string(&Sha256::digest(STYLE.as_bytes()));
    let policy = format!("default-src 'none'; style-src 'sha256-{style}'; sandbox");
    let file = format!("attachment; filename=\"transcript-{}.html\"", transcript.session);
    HttpResponse::Ok()
        .content_type("text/html; charset=utf-8")
        .insert_header((header::CONTENT_SECURITY_POLICY, policy))
        .insert_header((header::CONTENT_DISPOSITION, file))
        .insert_header((header::X_CONTENT_TYPE_OPTIONS, "nosniff"))
        .body(transcript.html(clock))
}

#[cfg(test)]
mod tests {
    use super::*;
    use proto::ids::AgentId;

    fn said(seq: u64, body: EventBody) -> Event {
        Event { seq, ts_ms: 1_795_420_800_000 + seq, body }
    }

    fn message(seq: u64, from: Party, text: &str) -> Event {
        let (device, cid) = ("".into(), "".into());
        said(
            seq,
            EventBody::Message { from, device, n: 0, cid, text: text.into(), reply_to: None, attachments: Vec::new() },
        )
    }

    fn act(seq: u64, act: Act) -> Event {
        let (from, device, cid) = (Party::Agent(AgentId(4)), "".into(), "".into());
        said(seq, EventBody::Act { from, device, n: 0, cid, act })
    }

    fn name(party: Party) -> String {
        format!("{party:?}")
    }

    #[test]
    fn a_transcript_has_what_was_said_last_and_notes_only_when_they_are_asked_for() {
        let agent = Party::Agent(AgentId(4));
        let events = [
            message(1, Party::Visitor, "helo"),
            act(2, Act::Note { text: "an old friend".into(), mentions: Vec::new() }),
            message(3, agent, "first"),
            act(4, Act::Edit { seq: 3, text: "second".into() }),
            act(5, Act::Edit { seq: 3, text: "third".into() }),
            message(6, Party::Visitor, ""),
            said(7, EventBody::Closed { by: agent, conversation: 1, reason: "between us".into() }),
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

    /// Texts of people who try to run something in the page.
    const CORPUS: [&str; 14] = [
        "<script>alert(1)</script>",
        "<img src=x onerror=alert(1)>",
        "</p></li></ol><svg/onload=alert(1)>",
        "\"><iframe src=javascript:alert(1)>",
        "'-alert(1)-'",
        "<!--<img src=\"--><img src=x onerror=alert(1)//\">",
        "&lt;script&gt;alert(1)&lt;/script&gt;",
        "<style>@import 'http://x'</style>",
        "</title><script>alert(1)</script>",
        "<math><mtext></p><mglyph><style><!--</style><img title=\"--&gt;&lt;img src=1 onerror=alert(1)&gt;\">",
        "\u{0}<\u{0}script>",
        "{{constructor.constructor('alert(1)')()}}",
        "javascript:alert(1)",
        "＜script＞alert(1)＜/script＞",
    ];

    #[test]
    fn times_are_those_of_the_sites_clock() {
        let lines = lines(&[message(1, Party::Visitor, "hello")], false, name);
        let page = Transcript { site: "shop".into(), session: SessionId(1), cut: false, lines };
        let page = page.html(&SiteClock::in_zone("Asia/Shanghai"));
        let time = "<time datetime=\"2026-11-23T08:00:00.001Z\">23 November 2026, 16:00</time>";
        assert!(page.contains(time), "{page}");
    }

    #[test]
    fn whatever_is_written_stands_in_a_transcript_as_text() {
        let plain = Line {
            seq: 1,
            at: "t".into(),
            from: "f".into(),
            text: Some("x".into()),
            files: vec!["n".into()],
            note: false,
            bot: None,
        };
        let page = |line: Line, site: &str| {
            Transcript { site: site.into(), session: SessionId(1), cut: false, lines: vec![line] }
                .html(&SiteClock::default())
        };
        let tags = |html: &str| (html.matches('<').count(), html.matches('>').count(), html.matches('"').count());
        let usual = tags(&page(Line { ..plain }, "site"));
        for hostile in CORPUS {
            let of = |from: &str, text: &str, file: &str| Line {
                seq: 1,
                at: "t".into(),
                from: from.into(),
                text: Some(text.into()),
                files: vec![file.into()],
                note: false,
                bot: None,
            };
            for html in [
                page(of("f", hostile, "n"), "s"),
                page(of(hostile, "x", "n"), "s"),
                page(of("f", "x", hostile), "s"),
                page(of("f", "x", "n"), hostile),
            ] {
                assert_eq!(tags(&html), usual, "{hostile}");
                assert!(!html.contains('\u{0}'));
            }
        }
        let kept = page(
            Line {
                seq: 1,
                at: "t".into(),
                from: "f".into(),
                text: Some("a < b && \"c\"\n你好 🙂".into()),
                files: Vec::new(),
                note: true,
                bot: None,
            },
            "s",
        );
        assert!(kept.contains("class=\"note\">a &lt; b &amp;&amp; &quot;c&quot;\n你好 🙂</p>"), "{kept}");
    }
}
