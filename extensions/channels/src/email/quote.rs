//! Quotes the answered email, and the ones before it, below a reply, as a mail program does.
//! Invariant: a quote is read when the reply leaves and is never stored, so a recalled or erased email is not quoted.
//! An earlier email is quoted only if every recipient was on it.

use super::answered::{Answered, reply_to};
use super::context::history_page;
use super::erased_recipients::is_erased_since;
use super::safe_html::escape;
use crate::Account;
use crate::outbound::content_of;
use chat::AutomaticText;
use host::{Error, Host};
use mail_parser::DateTime;
use proto::ids::SessionId;
use proto::log::command::{Event, EventBody, Party};
use proto::model::channel::{DeliveryState, InboundState};
use proto::model::thread::{EmailHeaders, HeadersEvent};
use proto::peer::Page;

/// The size of the earlier emails in one quote.
const EARLIER_BYTES_MAX: usize = 16 << 10;

#[derive(Debug)]
pub(super) struct Quote {
    answered: Passage,
    /// Newest first.
    earlier: Vec<Passage>,
}

/// One email, as a quote shows it.
#[derive(Debug)]
struct Passage {
    /// The seq of its first message.
    seq: u64,
    /// When it was stored, in milliseconds since 1970.
    stored_ms: u64,
    /// Empty for a reply that has none.
    headers: EmailHeaders,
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
        let answered = Passage::of_email(account, &email, at_ms, &events);
        Ok((!answered.text.is_empty()).then_some(Quote { answered, earlier: Vec::new() }))
    }

    /// Whether all these addresses were on the answered email.
    pub fn is_known_to(&self, recipients: &[&str]) -> bool {
        self.answered.is_known_to(recipients)
    }

    /// Adds the emails before the answered one. Archived ones are skipped, because intake would not recognize them when
    /// the recipient quotes them again.
    pub async fn add_earlier(
        &mut self,
        host: &impl Host,
        account: &Account,
        session: SessionId,
        reply_seq: u64,
        recipients: &[&str],
    ) -> Result<(), Error> {
        let state = host.find_message(session, "").await?;
        let limit = unarchived_before(&state, reply_seq);
        let events = history_page(host, account, session, Page::Before(reply_seq), limit).await?;
        let customer = state.email.as_ref().map_or("", |email| email.contact.as_str());
        let mut bytes = 0;
        for passage in passages(account, &events).into_iter().rev() {
            let is_known = passage.is_known_to(recipients)
                || default_recipient(&events, passage.seq, customer).is_some_and(|one| recipients == [one]);
            if passage.seq >= self.answered.seq || !is_known || has_failed(&events, passage.seq) {
                continue;
            }
            bytes += passage.heading.len() + passage.text.len();
            if bytes > EARLIER_BYTES_MAX {
                break;
            }
            if !is_erased_since(host, account, &passage.headers.author, passage.stored_ms).await? {
                self.earlier.push(passage);
            }
        }
        Ok(())
    }

    pub fn plain(&self) -> String {
        self.passages().map(Passage::plain).collect::<Vec<_>>().join("\n")
    }

    /// Mail programs collapse a quotation by this class.
    pub fn html(&self) -> String {
        format!(r#"<div class="gmail_quote">{}</div>"#, self.passages().map(Passage::html).collect::<String>())
    }

    fn passages(&self) -> impl Iterator<Item = &Passage> {
        std::iter::once(&self.answered).chain(&self.earlier)
    }
}

impl Passage {
    fn new(account: &Account, seq: u64, stored_ms: u64, headers: EmailHeaders, text: String) -> Passage {
        Passage { seq, stored_ms, heading: heading(account, &headers, stored_ms), headers, text }
    }

    fn of_email(account: &Account, email: &HeadersEvent, stored_ms: u64, events: &[Event]) -> Passage {
        Passage::new(account, email.of, stored_ms, email.headers.clone(), text_of(account, email, events))
    }

    fn is_known_to(&self, recipients: &[&str]) -> bool {
        recipients.iter().all(|one| chat::is_on_email(&self.headers, one))
    }

    fn plain(&self) -> String {
        let lines =
            self.text.lines().map(|line| if line.is_empty() { ">\n".to_owned() } else { format!("> {line}\n") });
        format!("{}\n{}", self.heading, lines.collect::<String>())
    }

    /// Other mail programs collapse a quotation by this type.
    fn html(&self) -> String {
        let style = "margin: 0 0 0 0.8ex; border-left: 1px solid #ccc; padding-left: 1ex";
        let heading = escape(&self.heading);
        let text = escape(&self.text).replace('\n', "<br>");
        format!(r#"<p>{heading}</p><blockquote type="cite" style="{style}">{text}</blockquote>"#)
    }
}

/// The paragraphs with which our replies may have quoted the emails among `events`. A text also follows its heading,
/// because a short one is recognized only there.
pub(super) fn possible_quotes(account: &Account, events: &[Event]) -> Vec<String> {
    let paragraphs = |Passage { heading, text, .. }: Passage| [format!("{heading}\n{text}"), text];
    passages(account, events).into_iter().flat_map(paragraphs).collect()
}

/// The emails among `events`, oldest first, without notes, recalled messages, and the texts of rules.
fn passages(account: &Account, events: &[Event]) -> Vec<Passage> {
    let passage = |event: &Event| match &event.body {
        EventBody::Headers(email) => Some(Passage::of_email(account, email, event.ts_ms, events)),
        body @ EventBody::Message { from, .. } if *from != Party::Visitor && email_at(events, event.seq).is_none() => {
            let text = content_of(account, event).0;
            matches!(AutomaticText::of(body), None | Some(AutomaticText::Bot))
                .then(|| Passage::new(account, event.seq, event.ts_ms, EmailHeaders::default(), text))
        }
        _ => None,
    };
    events.iter().filter_map(passage).filter(|passage| !passage.text.is_empty()).collect()
}

/// The email to which the message at `seq` belongs.
fn email_at(events: &[Event], seq: u64) -> Option<&HeadersEvent> {
    events.iter().find_map(|event| match &event.body {
        EventBody::Headers(email) if (email.of..=email.last).contains(&seq) => Some(&**email),
        _ => None,
    })
}

/// Who has certainly got the reply at `seq`, if it has no headers. Its Cc is not recorded.
fn default_recipient<'a>(events: &'a [Event], seq: u64, customer: &'a str) -> Option<&'a str> {
    let reply = events.iter().find(|event| event.seq == seq).filter(|_| email_at(events, seq).is_none())?;
    match reply_to(reply) {
        _ if seq < chat::customer_since(events) => None,
        Some(quoted) => {
            let email = email_at(events, quoted).filter(|email| email.from == Party::Visitor)?;
            Some(email.headers.author.as_str())
        }
        None => Some(customer),
    }
}

fn has_failed(events: &[Event], seq: u64) -> bool {
    let state = events.iter().rev().find_map(|event| match &event.body {
        EventBody::Delivery(delivery) if delivery.of == seq => Some(delivery.state),
        _ => None,
    });
    state == Some(DeliveryState::Failed)
}

/// Skips teammates' emails, and those that were moved, recalled or erased. Reads the archive only if no email has
/// arrived since.
async fn newest_before(host: &impl Host, account: &Account, session: SessionId, seq: u64) -> Result<Answered, Error> {
    let state = host.find_message(session, "").await?;
    for limit in [unarchived_before(&state, seq), u64::MAX] {
        for event in history_page(host, account, session, Page::Before(seq), limit).await?.into_iter().rev() {
            if let EventBody::Headers(email) = event.body
                && email.from == Party::Visitor
                && !email.headers.is_cleared()
                && state.email.as_ref().is_none_or(|known| !known.open.is_from_teammate(&email.headers))
            {
                return Ok(Answered::Email(email, event.ts_ms));
            }
        }
    }
    Ok(Answered::Missing)
}

/// How many of the events before `seq` are not archived.
fn unarchived_before(state: &InboundState, seq: u64) -> u64 {
    state.unarchived.saturating_sub(state.head.saturating_sub(seq) + 1)
}

/// It has no words, because the recipients' language is unknown. Our own emails may name no author.
fn heading(account: &Account, headers: &EmailHeaders, stored_ms: u64) -> String {
    let at_ms = headers.date_ms(stored_ms);
    let author = if headers.author.is_empty() { account.get("address") } else { headers.author.as_str() };
    let sender = headers.addresses().find(|one| one.address == author);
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
