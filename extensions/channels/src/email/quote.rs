//! Quotes the answered email below a reply, as a mail program does.
//! Invariant: a quote is read when the reply leaves and is never stored, so a recalled or erased email is not quoted.

use super::answered::{Answered, reply_to};
use super::context::history_page;
use super::erased_recipients::is_erased_since;
use super::safe_html::escape;
use crate::Account;
use crate::outbound::content_of;
use host::{Error, Host};
use mail_parser::DateTime;
use proto::ids::SessionId;
use proto::log::command::{Event, EventBody, Party};
use proto::model::thread::HeadersEvent;
use proto::peer::Page;

#[derive(Debug)]
pub(super) struct Quote {
    pub email: Box<HeadersEvent>,
    heading: String,
    text: String,
}

impl Quote {
    /// The email in the reply's `reply_to`, or else the newest one that arrived before the reply.
    pub async fn find(
        host: &impl Host,
        account: &Account,
        session: SessionId,
        reply: &Event,
    ) -> Result<Option<Quote>, Error> {
        let answered = match reply_to(reply) {
            Some(seq) => Answered::find(host, account, session, seq).await?,
            None => newest_before(host, account, session, reply.seq).await?,
        };
        let Answered::Email(email, at_ms) = answered else { return Ok(None) };
        if is_erased_since(host, account, &email.headers.author, at_ms).await? {
            return Ok(None);
        }
        let page = Page::After(email.of.saturating_sub(1));
        let events = history_page(host, account, session, page, email.last - email.of + 1).await?;
        let text = text_of(account, &email, &events);
        Ok((!text.is_empty()).then(|| Quote { heading: heading(&email, at_ms), text, email }))
    }

    pub fn plain(&self) -> String {
        let lines =
            self.text.lines().map(|line| if line.is_empty() { ">\n".to_owned() } else { format!("> {line}\n") });
        format!("{}\n{}", self.heading, lines.collect::<String>())
    }

    /// Mail programs collapse a quotation by this class or this type.
    pub fn html(&self) -> String {
        let style = "margin: 0 0 0 0.8ex; border-left: 1px solid #ccc; padding-left: 1ex";
        let heading = escape(&self.heading);
        let text = escape(&self.text).replace('\n', "<br>");
        let quotation = format!(r#"<blockquote type="cite" style="{style}">{text}</blockquote>"#);
        format!(r#"<div class="gmail_quote"><p>{heading}</p>{quotation}</div>"#)
    }
}

/// The headings and texts with which our replies may have quoted the emails among `events`.
pub(super) fn possible_quotes(account: &Account, events: &[Event]) -> Vec<String> {
    let quote = |event: &Event| match &event.body {
        EventBody::Headers(email) => vec![heading(email, event.ts_ms), text_of(account, email, events)],
        _ => Vec::new(),
    };
    events.iter().flat_map(quote).filter(|text| !text.is_empty()).collect()
}

/// Reads the archive only if no email has arrived since.
async fn newest_before(host: &impl Host, account: &Account, session: SessionId, seq: u64) -> Result<Answered, Error> {
    let state = host.find_message(session, "").await?;
    let unarchived = state.unarchived.saturating_sub(state.head.saturating_sub(seq) + 1);
    for limit in [unarchived, u64::MAX] {
        for event in history_page(host, account, session, Page::Before(seq), limit).await?.into_iter().rev() {
            if let EventBody::Headers(email) = event.body
                && email.from == Party::Visitor
            {
                return Ok(Answered::Email(email, event.ts_ms));
            }
        }
    }
    Ok(Answered::Missing)
}

/// It has no words, because the recipients' language is unknown.
fn heading(email: &HeadersEvent, stored_ms: u64) -> String {
    let at_ms = email.headers.date_ms(stored_ms);
    let author = &email.headers.author;
    let sender = email.headers.addresses().find(|one| one.address == *author);
    let name = sender.map_or("", |one| one.name.as_str());
    let DateTime { year, month, day, hour, minute, .. } = DateTime::from_timestamp((at_ms / 1_000) as i64);
    let time = format!("{year}-{month:02}-{day:02} {hour:02}:{minute:02} UTC");
    format!("{time}, {}:", format!("{name} <{author}>").trim_start())
}

/// Empty if the email's first message was recalled.
fn text_of(account: &Account, email: &HeadersEvent, events: &[Event]) -> String {
    let parts = events.iter().filter(|event| (email.of..=email.last).contains(&event.seq));
    let messages = parts.filter(|event| matches!(event.body, EventBody::Message { .. }));
    let mut texts: Vec<String> = messages.map(|event| content_of(account, event).0).collect();
    if texts.first().is_some_and(String::is_empty) {
        return String::new();
    }
    texts.retain(|text| !text.is_empty());
    texts.join("\n")
}
