//! Writes the headers, the plain text and the HTML of emails.
//! Invariant: whatever people wrote appears as plain text. No name can add a header, and writing the same email again gives the same result.

use super::texts::{self, Texts, language_of};
use crate::api::transcript::{Line, Transcript, escaped, lines};
use crate::site::site_clock::SiteClock;
use channels::email::reply_address::{self, day_of};
use channels::email::{SentText, address, one_line};
use chat::EmailKey;
use lettre::message::header::{HeaderName, HeaderValue};
use lettre::message::{Mailbox, MultiPart};
use lettre::{Address, Message};
use proto::ids::{SessionId, SiteId};
use proto::log::command::{Event, EventBody, Party};
use proto::model::action::Whose;
use proto::model::email::{Email, EmailKind, EmailLanguage, EmailRules};

/// Characters of a sender name that the site chose. The site's own name follows it.
const SENDER_CHARS_MAX: usize = 60;
/// Messages in one email, and characters of them all. A transcript with more keeps the newest.
pub const MESSAGES_MAX: usize = 2_000;
const CHARS_MAX: usize = 200_000;
/// Days for which a confirmation link is valid after the day on which it was sent.
const CONFIRM_DAYS: u16 = 7;

/// What the shard knows about the conversation of an email.
pub struct Facts {
    pub events: Vec<Event>,
    /// There are earlier messages that are not in `events`.
    pub cut: bool,
    /// The last seq that the visitor has read.
    pub read: u64,
    pub attributes: Vec<(Whose, String, String)>,
    /// Facts that the visitor's page reported.
    pub facts: Vec<(String, String)>,
    /// Signs the links and the reply address.
    pub key: Option<EmailKey>,
    /// The time from which they expire, in milliseconds since 1970.
    pub now_ms: u64,
}

impl Facts {
    fn attribute(&self, name: &str) -> Option<&str> {
        let known = self.attributes.iter().find(|(whose, known, _)| *whose == Whose::Visitor && known == name);
        known.map(|(_, _, value)| value.as_str())
    }

    fn fact(&self, name: &str) -> Option<&str> {
        self.facts.iter().find(|(known, _)| known == name).map(|(_, value)| value.as_str())
    }

    /// Whether agents or the site have set the visitor's address. One that only the page reported is not proved.
    fn is_verified(&self) -> bool {
        self.attribute("email").and_then(address).is_some()
    }

    /// The visitor's address. One that agents or the site have set is used before one that the page reported.
    pub fn address(&self) -> Option<Address> {
        self.attribute("email").and_then(address).or_else(|| self.fact("email").and_then(address))
    }

    /// The names of a message's files, each with a download link if the site has a public URL.
    fn files(&self, site: &Site<'_>, session: SessionId, seq: u64) -> Vec<(String, Option<String>)> {
        let event = self.events.binary_search_by_key(&seq, |event| event.seq).map(|at| &self.events[at].body);
        let Ok(EventBody::Message { attachments, .. }) = event else { return Vec::new() };
        let base = Some(site.rules.base_url.trim_end_matches('/')).filter(|base| !base.is_empty());
        let url =
            |file| base.map(|base| format!("{base}{}", crate::attachments::for_email(session, file, self.now_ms)));
        attachments.iter().map(|file| (file_label(&file.name), url(file))).collect()
    }

    /// The address to which `visitor` can reply, if the site takes replies.
    fn reply_to(&self, site: &Site<'_>, session: SessionId, visitor: &Address) -> Option<Address> {
        reply_address::signed(site.replies_to?, session, self.key.as_ref()?, visitor, self.now_ms)
    }

    fn name(&self) -> Option<&str> {
        self.attribute("name").or_else(|| self.fact("name"))
    }
}

/// A site, as its emails present it.
pub struct Site<'a> {
    pub id: SiteId,
    pub name: &'a str,
    pub rules: &'a EmailRules,
    pub clock: &'a SiteClock,
    /// The address to which visitors answer, without a signature. `None`: answers do not reach the conversation.
    pub replies_to: Option<&'a Address>,
}

impl Site<'_> {
    pub fn sender(&self) -> String {
        one_line(if self.rules.sender.is_empty() { self.name } else { &self.rules.sender })
    }

    /// The sender's name in mail programs. All sites use the same address, so a chosen name is followed by the site's own name.
    fn sender_name(&self) -> String {
        let (chosen, own) = (self.sender(), one_line(self.name));
        if chosen.to_lowercase() == own.to_lowercase() {
            return chosen;
        }
        format!("{} ({own})", chosen.chars().take(SENDER_CHARS_MAX).collect::<String>())
    }
}

/// The parts of an email.
struct Parts {
    to: Mailbox,
    reply_to: Option<Address>,
    subject: String,
    text: String,
    html: String,
    unsubscribe: Option<String>,
}

/// Writes an email. `None`: it is no longer needed, or there is no address.
pub fn write(from: &Address, site: &Site<'_>, email: &Email, facts: &Facts) -> Option<Result<Message, String>> {
    let parts = match email.kind {
        EmailKind::Missed => missed(site, email, facts)?,
        EmailKind::Form => form(site, email, facts)?,
        EmailKind::Transcript => transcript(site, email, facts)?,
    };
    let kind = match email.kind {
        EmailKind::Missed => "missed",
        EmailKind::Form => "form",
        EmailKind::Transcript => "transcript",
    };
    let Email { session, first, number, .. } = email;
    let id = format!("{}.{session}.{first}.{number}.{kind}", site.id);
    Some(message(from, &site.sender_name(), &id, parts))
}

/// An email that tests whether emails arrive.
/// # Errors
/// The email cannot be written.
pub fn test(from: &Address, site: &Site<'_>, to: Address, id: u128) -> Result<Message, String> {
    let (subject, text) = texts::of_test(site.rules.language);
    let (subject, html) = (format!("{subject}: {}", one_line(site.name)), page("en", &paragraph(text)));
    let to = Mailbox::new(None, to);
    let parts = Parts { to, reply_to: None, subject, text: format!("{text}\n"), html, unsubscribe: None };
    message(from, &site.sender_name(), &format!("{}.{id:032x}.test", site.id), parts)
}

fn message(from: &Address, sender: &str, id: &str, parts: Parts) -> Result<Message, String> {
    let Parts { to, reply_to, subject, text, html, unsubscribe } = parts;
    let header = |name: &'static str, value: String| HeaderValue::new(HeaderName::new_from_ascii_str(name), value);
    let mut builder = Message::builder()
        .from(Mailbox::new((!sender.is_empty()).then(|| sender.to_owned()), from.clone()))
        .to(to)
        .subject(one_line(&subject))
        .message_id(Some(format!("<{id}@{}>", from.domain())))
        .raw_header(header("Auto-Submitted", "auto-generated".to_owned()))
        // Exchange ignores `Auto-Submitted`.
        .raw_header(header("X-Auto-Response-Suppress", "All".to_owned()));
    if let Some(address) = reply_to {
        builder = builder.reply_to(Mailbox::new(None, address));
    }
    if let Some(url) = unsubscribe {
        // Source: RFC 8058.
        let folded = HeaderValue::dangerous_new_pre_encoded(
            HeaderName::new_from_ascii_str("List-Unsubscribe"),
            format!("<{url}>"),
            format!("<{url}>"),
        );
        builder = builder.raw_header(folded);
        // One-click unsubscribing needs https: RFC 8058, section 3.1.
        if url.starts_with("https:") {
            builder = builder.raw_header(header("List-Unsubscribe-Post", "List-Unsubscribe=One-Click".to_owned()));
        }
    }
    builder.multipart(MultiPart::alternative_plain_html(text, html)).map_err(|error| error.to_string())
}

/// The path of the link with which a visitor unsubscribes.
fn unsubscribe_path(key: &EmailKey, session: SessionId) -> String {
    format!("/v1/unsubscribe/{session}?key={}", hex::encode(key.unsubscribe_key()))
}

/// The text that a confirmation link signs. Legacy links have no last day.
pub fn confirmation(address: &str, last_day: Option<u16>) -> String {
    last_day.map_or_else(|| address.to_owned(), |day| format!("confirm {address} {day}"))
}

fn file_label(name: &str) -> String {
    format!("[{}]", one_line(name))
}

/// Everything that an email about these events can contain, in any language, so that it can be recognised in a reply.
pub fn sent_text(from: Option<&Address>, site: &Site<'_>, session: SessionId, events: &[Event]) -> SentText {
    let (name, mut paragraphs, mut subjects) = (site.sender(), texts::EARLIER.map(str::to_owned).to_vec(), Vec::new());
    for texts in [EmailLanguage::English, EmailLanguage::Chinese].map(texts::of) {
        subjects.extend([texts.missed, texts.transcript].map(|start| format!("{start} {name}")));
        paragraphs.extend([texts.missed_about, texts.answer, texts.unsubscribe, texts.cut].map(str::to_owned));
        paragraphs.extend(lines(events, false, names(&name, texts.visitor)).iter().map(|line| {
            let (time, body) = (site.clock.written(&line.at, texts.time_form), plain_text(line, texts));
            let files: String = line.files.iter().map(|name| file_label(name)).collect();
            format!("{} {time}\n{body}\n{files}", line.author())
        }));
    }
    let address = from.map(|from| from.to_string().to_ascii_lowercase()).unwrap_or_default();
    SentText { address, name, session: session.to_string(), paragraphs, subjects }
}

fn plain_text(line: &Line, texts: &Texts) -> String {
    let text = line.text.as_deref().unwrap_or(texts.taken_back);
    if line.bot.is_some() { knowledge::markdown::to_plain(text) } else { text.to_owned() }
}

fn paragraph(text: &str) -> String {
    format!("<p dir=\"auto\" style=\"white-space:pre-wrap\">{}</p>\n", escaped(text))
}

fn link(about: &str, url: &str) -> String {
    let url = escaped(url);
    format!("<p>{} <a href=\"{url}\">{url}</a></p>\n", escaped(about))
}

/// A whole HTML page. `body` must be escaped already.
pub fn page(lang: &str, body: &str) -> String {
    format!(
        "<!doctype html>\n<html lang=\"{lang}\"><head><meta charset=\"utf-8\"></head>\n<body>\n{body}</body></html>\n"
    )
}

/// The messages as plain text and as HTML, newest last. If there are too many, the oldest are left out.
fn render_messages(lines: &[Line], texts: &Texts, site: &Site<'_>, email: &Email, facts: &Facts) -> (String, String) {
    let files = |line: &Line| facts.files(site, email.session, line.seq);
    let mut room = CHARS_MAX;
    let mut kept = 0;
    for line in lines.iter().rev().take(MESSAGES_MAX) {
        let links: usize = files(line).iter().map(|(name, url)| name.len() + url.as_ref().map_or(0, String::len)).sum();
        let chars = links + line.text.as_deref().map_or(0, |text| text.chars().count());
        if chars > room {
            break;
        }
        (room, kept) = (room - chars, kept + 1);
    }
    let cut = kept < lines.len() || facts.cut && email.kind == EmailKind::Transcript;
    let (mut text, mut html) = (String::new(), String::new());
    if cut {
        text.push_str(&format!("{}\n\n", texts.cut));
        html.push_str(&paragraph(texts.cut));
    }
    for line in &lines[lines.len() - kept..] {
        let body = &plain_text(line, texts);
        let time = site.clock.written(&line.at, texts.time_form);
        text.push_str(&format!("{}, {time}\n{body}\n", line.author()));
        html.push_str(&format!("<p><b dir=\"auto\">{}</b> {}</p>\n", escaped(line.author()), escaped(&time)));
        html.push_str(&line.markdown_html().unwrap_or_else(|| paragraph(body)));
        for (name, url) in files(line) {
            text.push_str(&url.as_ref().map_or_else(|| format!("{name}\n"), |url| format!("{name} {url}\n")));
            html.push_str(&url.map_or_else(|| paragraph(&name), |url| link(&name, &url)));
        }
        text.push('\n');
    }
    (text, html)
}

/// The messages of one side among the events of an email, without recalled ones.
fn messages(email: &Email, facts: &Facts, of_agents: bool, name: impl Fn(Party) -> String) -> Vec<Line> {
    let is_theirs = |event: &&Event| match event.body.sent_by() {
        Some((Party::Agent(_) | Party::Bot(_), _, _)) => of_agents,
        Some((Party::Visitor, _, _)) => !of_agents,
        _ => false,
    };
    let seqs: Vec<u64> = facts.events.iter().filter(is_theirs).map(|event| event.seq).collect();
    let wanted = |line: &Line| {
        (email.first..=email.upto).contains(&line.seq) && seqs.binary_search(&line.seq).is_ok() && line.text.is_some()
    };
    lines(&facts.events, false, name).into_iter().filter(wanted).collect()
}

/// Writes an email that asks the receiver to confirm the address. This is needed when only the visitor's page reported the address,
/// because anybody can be a visitor. It contains none of the messages.
/// `None`: the address is proved already, or there is nothing to send.
pub fn ask(from: &Address, site: &Site<'_>, email: &Email, facts: &Facts) -> Option<Result<Message, String>> {
    let missed = missed(site, email, facts).filter(|_| !facts.is_verified())?;
    let texts = texts::of(language_of(facts.fact("language"), site.rules.language));
    let address = missed.to.email.to_string();
    let key = facts.key.as_ref()?;
    let last_day = matches!(key, EmailKey::Signing(_)).then(|| day_of(facts.now_ms).saturating_add(CONFIRM_DAYS));
    let proof = hex::encode(key.sign(&confirmation(&address, last_day)));
    let until = last_day.map(|day| format!("&until={day}")).unwrap_or_default();
    let base = site.rules.base_url.trim_end_matches('/');
    let at = url::form_urlencoded::byte_serialize(address.as_bytes()).collect::<String>();
    let url = format!("{base}/v1/confirm/{}?key={proof}{until}&address={at}", email.session);
    let text = format!("{}\n\n{}: {url}\n", texts.confirm_about, texts.confirm);
    let html = page(texts.lang, &format!("{}{}", paragraph(texts.confirm_about), link(texts.confirm, &url)));
    let id = format!("{}.{}.{}.{}.ask", site.id, email.session, email.first, email.number);
    Some(message(from, &site.sender_name(), &id, Parts { text, html, reply_to: None, ..missed }))
}

fn missed(site: &Site<'_>, email: &Email, facts: &Facts) -> Option<Parts> {
    let to = Mailbox::new(None, facts.address()?);
    let texts = texts::of(language_of(facts.fact("language"), site.rules.language));
    let sender = site.sender();
    let mut messages = messages(email, facts, true, |_| sender.clone());
    messages.retain(|line| line.seq > facts.read);
    if messages.is_empty() {
        return None;
    }
    let key = facts.key.as_ref()?;
    let base = site.rules.base_url.trim_end_matches('/');
    let unsubscribe = format!("{base}{}", unsubscribe_path(key, email.session));
    let reply_to = facts.reply_to(site, email.session, &to.email);
    let (answer_text, answer_html) = match reply_to {
        Some(_) => (format!("{}\n\n", texts.answer), paragraph(texts.answer)),
        None => (String::new(), String::new()),
    };
    let (said_text, said_html) = render_messages(&messages, texts, site, email, facts);
    let text = format!("{}\n\n{said_text}{answer_text}{} {unsubscribe}\n", texts.missed_about, texts.unsubscribe);
    let stop_html = link(texts.unsubscribe, &unsubscribe);
    let body = format!("{}{said_html}{answer_html}{stop_html}", paragraph(texts.missed_about));
    let subject = format!("{} {sender}", texts.missed);
    let html = page(texts.lang, &body);
    Some(Parts { to, reply_to, subject, text, html, unsubscribe: Some(unsubscribe) })
}

fn form(site: &Site<'_>, email: &Email, facts: &Facts) -> Option<Parts> {
    let to = Mailbox::new(None, address(&site.rules.forms_to)?);
    let texts = texts::of(site.rules.language);
    let name = one_line(facts.name().unwrap_or(texts.visitor));
    let messages = messages(email, facts, false, |_| name.clone());
    if messages.is_empty() {
        return None;
    }
    let (said_text, said_html) = render_messages(&messages, texts, site, email, facts);
    let own = facts.attributes.iter().map(|(_, name, value)| (name, value));
    let known = own.chain(facts.facts.iter().map(|(name, value)| (name, value)));
    let known: Vec<String> = known.map(|(name, value)| format!("{}: {}", one_line(name), one_line(value))).collect();
    let known = known.join("\n");
    let text = format!("{}\n\n{said_text}{}\n{known}\n\n{}\n", texts.form_about, texts.known, email.session);
    let body = format!(
        "{}{said_html}{}{}{}",
        paragraph(texts.form_about),
        paragraph(texts.known),
        paragraph(&known),
        paragraph(&email.session.to_string())
    );
    let subject = format!("{} {name}", texts.form);
    Some(Parts { to, reply_to: facts.address(), subject, text, html: page(texts.lang, &body), unsubscribe: None })
}

fn transcript(site: &Site<'_>, email: &Email, facts: &Facts) -> Option<Parts> {
    let given = address(&email.to);
    let to = Mailbox::new(None, given.or_else(|| facts.address().filter(|_| email.to.is_empty()))?);
    let texts = texts::of(language_of(facts.fact("language"), site.rules.language));
    let sender = site.sender();
    let all = lines(&facts.events, false, names(&sender, texts.visitor));
    let whole: Vec<Line> = all.into_iter().filter(|line| line.seq <= email.upto).collect();
    let (text, body) = render_messages(&whole, texts, site, email, facts);
    let subject = format!("{} {sender}", texts.transcript);
    // Anybody else who gets a transcript must not be able to write as the visitor.
    let own = facts.address().filter(|own| to.email.to_string().eq_ignore_ascii_case(own.as_ref()));
    let reply_to = own.and_then(|own| facts.reply_to(site, email.session, &own));
    Some(Parts { to, reply_to, subject, text, html: page(texts.lang, &body), unsubscribe: None })
}

/// The names that a visitor sees: agents appear under the site's name.
fn names<'a>(sender: &'a str, visitor: &'a str) -> impl Fn(Party) -> String + 'a {
    move |party| if party == Party::Visitor { visitor.to_owned() } else { sender.to_owned() }
}

/// A transcript as the visitor may read it.
pub fn of_visitor(site: &Site<'_>, session: SessionId, events: &[Event], cut: bool) -> Transcript {
    let sender = site.sender();
    let texts = texts::of(site.rules.language);
    Transcript { site: sender.clone(), session, cut, lines: lines(events, false, names(&sender, texts.visitor)) }
}

#[cfg(test)]
#[path = "compose_tests.rs"]
mod tests;
