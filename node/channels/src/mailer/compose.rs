//! Composes the headers, plain text and HTML of emails.
//! Invariant: user content adds no markup beyond the Markdown subset. No name can add a header, and composing the same
//! email again gives the same result.

use super::chat_page::ChatPage;
pub use crate::site::Site;
use crate::site::file_label;
pub use crate::site::sender_name;
use channels::email::reply_address::{self, epoch_day};
use channels::email::{address, one_line};
use chat::{EmailKey, identifier_hash, is_from_api_key};
use cluster::meta::OutgoingIds;
use knowledge::html::escape;
use lettre::message::header::{HeaderName, HeaderValue};
use lettre::message::{Mailbox, MultiPart};
use lettre::{Address, Message};
use node_services::transcript::texts;
use node_services::transcript::{Line, Locale, Transcript, document};
use node_sockets::attachment_urls::{for_email, preview_for_email};
use proto::ids::{SessionId, SiteId};
use proto::log::command::{Event, EventBody, Party};
use proto::model::action::Whose;
use proto::model::directory::IdentifierKind;
use proto::model::email::{Email, EmailKind, EmailRules};

/// The maximum messages in one email, and their total characters. A longer transcript keeps the newest.
pub const MESSAGES_MAX: usize = 2_000;
const CHARS_MAX: usize = 200_000;
/// Days for which a confirmation link is valid after the day on which it was sent.
const CONFIRM_DAYS: u16 = 7;

/// The shard's data about the conversation of an email.
pub struct EmailContext {
    pub events: Vec<Event>,
    /// Whether there are earlier messages that are not in `events`.
    pub cut: bool,
    /// The last seq that the visitor has read.
    pub read: u64,
    pub attributes: Vec<(Whose, String, String)>,
    /// Facts that the visitor's page reported.
    pub facts: Vec<(String, String)>,
    /// Signs the links and the reply address.
    pub key: Option<EmailKey>,
    pub ids: OutgoingIds,
    /// The time from which the expiry of the links and the reply address is counted, in milliseconds since 1970.
    pub now_ms: u64,
    pub chat: ChatPage,
    /// `None` before version 7.
    pub sealed: Option<Sealed>,
}

/// How an email of version 7 is addressed.
pub struct Sealed {
    /// The recipient of missed replies or of a confirmation request.
    pub visitor: Option<Address>,
    /// In milliseconds since 1970. 0 if the email was sealed before version 7, so that its Message-ID stays unsigned.
    pub at_ms: u64,
    /// The mailbox that gets the answers, if they do not go to a signed address.
    pub mailbox: Option<Address>,
}

impl EmailContext {
    /// Adds the signature by which a mailbox recognizes an answer from `to`.
    fn sign_message_id(&self, id: String, session: SessionId, to: &Address) -> String {
        let sealed = self.sealed.as_ref().filter(|sealed| sealed.at_ms > 0).zip(self.key.as_ref());
        match sealed.and_then(|(sealed, key)| reply_address::tag(session, key, to, sealed.at_ms)) {
            Some(tag) => format!("{id}+{tag}"),
            None => id,
        }
    }

    /// The part of a Message-ID before the `@`. Email numbers repeat after a restore, so it also depends on the time of
    /// the newest event.
    fn message_id(&self, site: SiteId, email: &Email, kind: &str) -> String {
        let Email { session, first, number, upto, .. } = email;
        let newest_ms = self.events.iter().rfind(|event| event.seq <= *upto).map_or(0, |event| event.ts_ms);
        format!("{site}.{session}.{first}.{number}{}.{kind}", self.ids.suffix(newest_ms))
    }

    fn attribute(&self, name: &str) -> Option<&str> {
        let known = self.attributes.iter().find(|(whose, known, _)| *whose == Whose::Visitor && known == name);
        known.map(|(_, _, value)| value.as_str())
    }

    fn fact(&self, name: &str) -> Option<&str> {
        self.facts.iter().find(|(known, _)| known == name).map(|(_, value)| value.as_str())
    }

    /// All attributes and facts, one per line. A value that differs from the visitor's attribute of the same name is
    /// prefixed with its source.
    fn details(&self) -> String {
        let attributes = self.attributes.iter().map(|(_, name, value)| ("conversation.", name, value));
        let facts = self.facts.iter().map(|(name, value)| ("form.", name, value));
        let lines = attributes.chain(facts).map(|(source, name, value)| {
            let source = if self.attribute(name).is_some_and(|known| known != value.as_str()) { source } else { "" };
            format!("{source}{}: {}", one_line(name), one_line(value))
        });
        lines.collect::<Vec<_>>().join("\n")
    }

    /// Whether agents or the site have set the visitor's address. An address that only the page reported is unverified.
    fn is_verified(&self) -> bool {
        self.attribute("email").and_then(address).is_some()
    }

    /// The visitor's address. One that agents or the site have set takes precedence over one that the page reported.
    pub fn address(&self) -> Option<Address> {
        self.attribute("email").and_then(address).or_else(|| self.fact("email").and_then(address))
    }

    fn reader(&self, site: &Site<'_>) -> Locale {
        Locale::new(self.fact("language"), self.fact("timezone"), site.rules.language)
    }

    /// The address to which `visitor` can reply, if the site accepts replies.
    fn reply_to(&self, site: &Site<'_>, session: SessionId, visitor: &Address) -> Option<Address> {
        let signed = || reply_address::signed(site.replies_to?, session, self.key.as_ref()?, visitor, self.now_ms);
        let mailbox = self.sealed.as_ref().and_then(|sealed| sealed.mailbox.clone());
        mailbox.or_else(signed).filter(|_| !self.chat.is_encrypted)
    }

    fn name(&self) -> Option<&str> {
        self.attribute("name").or_else(|| self.fact("name"))
    }
}

/// The parts of an email.
pub(super) struct EmailParts {
    pub to: Mailbox,
    pub reply_to: Option<Address>,
    pub subject: String,
    pub text: String,
    pub html: String,
    pub unsubscribe: Option<String>,
}

/// Composes an email. Returns `None` if it is no longer needed or there is no address.
pub fn write(from: &Address, site: &Site<'_>, email: &Email, facts: &EmailContext) -> Option<Result<Message, String>> {
    let (parts, kind) = match email.kind {
        EmailKind::Missed => (missed(site, email, facts)?, "missed"),
        EmailKind::Confirmation => (confirmation_request(site, email, facts)?, "ask"),
        EmailKind::Form => (form(site, email, facts)?, "form"),
        EmailKind::Transcript => (transcript(site, email, facts)?, "transcript"),
        // A mailbox composes its own replies.
        EmailKind::Reply => return None,
    };
    let id = facts.sign_message_id(facts.message_id(site.id, email, kind), email.session, &parts.to.email);
    Some(message(from, &site.sender_name(), &id, parts))
}

/// Composes a test email.
/// # Errors
/// The email cannot be composed.
pub fn test(
    from: &Address,
    (site, name): (SiteId, &str),
    rules: &EmailRules,
    to: Address,
    id: u128,
) -> Result<Message, String> {
    let (subject, text) = texts::test_email_texts(rules.language);
    let (subject, html) = (format!("{subject}: {}", one_line(name)), page("en", &paragraph(text)));
    let to = Mailbox::new(None, to);
    let parts = EmailParts { to, reply_to: None, subject, text: format!("{text}\n"), html, unsubscribe: None };
    message(from, &sender_name(name, &rules.sender), &format!("{site}.{id:032x}.test"), parts)
}

pub(super) fn message(from: &Address, sender: &str, id: &str, parts: EmailParts) -> Result<Message, String> {
    let EmailParts { to, reply_to, subject, text, html, unsubscribe } = parts;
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

/// The path of the link with which a visitor unsubscribes. From version 7 on, it has the hash of their address.
fn unsubscribe_path(key: &EmailKey, session: SessionId, address: Option<u128>) -> String {
    let Some(address) = address else {
        return format!("/v1/unsubscribe/{session}?key={}", hex::encode(key.unsubscribe_key()));
    };
    format!("/v1/unsubscribe/{session}?key={}&address={address:032x}", hex::encode(key.sign(&unsubscription(address))))
}

/// The text that an unsubscribe link signs for the address with this hash.
pub fn unsubscription(address: u128) -> String {
    format!("unsubscribe {address:032x}")
}

/// The text that a confirmation link signs. Legacy links have no last day.
pub fn confirmation(address: &str, last_day: Option<u16>) -> String {
    last_day.map_or_else(|| address.to_owned(), |day| format!("confirm {address} {day}"))
}

pub(super) fn paragraph(text: &str) -> String {
    format!("<p dir=\"auto\" style=\"white-space:pre-wrap\">{}</p>\n", escape(text))
}

/// A link whose text is the label that precedes the URL in plain text.
pub fn link(label: &str, url: &str) -> String {
    format!("<p><a href=\"{}\">{}</a></p>\n", escape(url), escape(label.trim_end_matches([':', '：']).trim_end()))
}

/// An email's HTML, in which long words wrap. `body` must be escaped already.
pub(super) fn page(lang: &str, body: &str) -> String {
    document(lang, "", &format!("<div style=\"overflow-wrap:anywhere\">\n{body}</div>\n"))
}

/// A message's files as plain text and as HTML. They have links and previews if the site has a public URL.
fn render_files(line: &Line, site: &Site<'_>, session: SessionId, now_ms: u64) -> (String, String) {
    let base = site.rules.base_url.trim_end_matches('/');
    let (mut text, mut html) = (String::new(), String::new());
    for file in &line.attachments {
        let label = file_label(&file.name);
        if base.is_empty() {
            text.push_str(&format!("{label}\n"));
            html.push_str(&paragraph(&label));
            continue;
        }
        if let Some(preview) = preview_for_email(session, file, now_ms) {
            let source = escape(&format!("{base}{preview}"));
            html.push_str(&format!("<p><img src=\"{source}\" alt=\"\" style=\"max-width:100%\"></p>\n"));
        }
        let url = format!("{base}{}", for_email(session, file, now_ms));
        text.push_str(&format!("{label} {url}\n"));
        html.push_str(&link(&label, &url));
    }
    (text, html)
}

/// The messages as plain text and as HTML, newest last. If there are too many, the oldest are left out.
fn render_messages(
    lines: &[Line],
    reader: &Locale,
    site: &Site<'_>,
    email: &Email,
    facts: &EmailContext,
) -> (String, String) {
    let texts = reader.texts;
    let files = |line: &Line| render_files(line, site, email.session, facts.now_ms);
    let mut chars_left = CHARS_MAX;
    let mut kept = 0;
    for line in lines.iter().rev().take(MESSAGES_MAX) {
        let chars = files(line).0.len() + line.text.as_deref().map_or(0, |text| text.chars().count());
        if chars > chars_left {
            break;
        }
        (chars_left, kept) = (chars_left - chars, kept + 1);
    }
    let cut = kept < lines.len() || facts.cut && email.kind == EmailKind::Transcript;
    let (mut text, mut html) = (String::new(), String::new());
    if cut {
        text.push_str(&format!("{}\n\n", texts.cut));
        html.push_str(&paragraph(texts.cut));
    }
    for line in &lines[lines.len() - kept..] {
        let body = line.plain_text().unwrap_or_else(|| texts.recalled.to_owned());
        let (time, (files_text, files_html)) = (reader.time(line, site.clock), files(line));
        text.push_str(&format!("{}, {time}\n{body}\n{files_text}\n", line.name));
        html.push_str(&format!("<p><b dir=\"auto\">{}</b> {}</p>\n", escape(&line.name), escape(&time)));
        let keep_spaces = |markup: String| format!("<div style=\"white-space:pre-wrap\">{}</div>\n", markup.trim_end());
        html.push_str(&line.markdown_html().map_or_else(|| paragraph(&body), keep_spaces));
        html.push_str(&files_html);
    }
    (text, html)
}

/// The messages of one side among the events of an email, without recalled ones.
fn messages(site: &Site<'_>, email: &Email, facts: &EmailContext, reader: &Locale, from_agents: bool) -> Vec<Line> {
    let is_by_key = |seq: u64| facts.events.iter().any(|event| event.seq == seq && is_from_api_key(&event.body));
    let is_theirs = |line: &Line| match line.party {
        Party::Agent(_) | Party::Bot(_) => from_agents,
        Party::Visitor => !from_agents,
        Party::System => from_agents && is_by_key(line.seq),
    };
    let mut lines = site.lines(&facts.events, reader, facts.name());
    lines.retain(|line| (email.first..=email.upto).contains(&line.seq) && is_theirs(line) && line.text.is_some());
    lines
}

/// The visitor's last message before the reply at `seq`, in the same conversation.
fn question(site: &Site<'_>, facts: &EmailContext, reader: &Locale, seq: u64) -> Option<Line> {
    if facts.chat.is_encrypted {
        return None;
    }
    let closed = facts.events.iter().rfind(|event| event.seq < seq && matches!(event.body, EventBody::Closed { .. }));
    let seqs = closed.map_or(0, |event| event.seq)..seq;
    let lines = site.lines(&facts.events, reader, facts.name());
    lines.into_iter().rfind(|line| line.party == Party::Visitor && seqs.contains(&line.seq) && line.text.is_some())
}

/// Composes the confirmation request of format 6. Returns `None` if the address is already verified or there is nothing
/// to send.
pub fn ask(from: &Address, site: &Site<'_>, email: &Email, facts: &EmailContext) -> Option<Result<Message, String>> {
    if facts.is_verified() {
        return None;
    }
    write(from, site, &Email { kind: EmailKind::Confirmation, ..email.clone() }, facts)
}

/// Asks the recipient to confirm a typed address, because anyone can be a visitor. It contains none of the messages.
fn confirmation_request(site: &Site<'_>, email: &Email, facts: &EmailContext) -> Option<EmailParts> {
    let missed = missed(site, email, facts)?;
    let texts = facts.reader(site).texts;
    let address = missed.to.email.to_string();
    let key = facts.key.as_ref()?;
    let last_day = matches!(key, EmailKey::Signing(_)).then(|| epoch_day(facts.now_ms).saturating_add(CONFIRM_DAYS));
    let proof = hex::encode(key.sign(&confirmation(&address, last_day)));
    let until = last_day.map(|day| format!("&until={day}")).unwrap_or_default();
    let base = site.rules.base_url.trim_end_matches('/');
    let at = url::form_urlencoded::byte_serialize(address.as_bytes()).collect::<String>();
    let url = format!("{base}/v1/confirm/{}?key={proof}{until}&address={at}", email.session);
    let text = format!("{}\n\n{}: {url}\n", texts.confirm_intro, texts.confirm);
    let html = page(texts.lang, &format!("{}{}", paragraph(texts.confirm_intro), link(texts.confirm, &url)));
    Some(EmailParts { text, html, reply_to: None, ..missed })
}

fn missed(site: &Site<'_>, email: &Email, facts: &EmailContext) -> Option<EmailParts> {
    let to =
        Mailbox::new(None, facts.sealed.as_ref().map_or_else(|| facts.address(), |sealed| sealed.visitor.clone())?);
    let (reader, sender) = (facts.reader(site), site.sender());
    let texts = reader.texts;
    let mut messages = messages(site, email, facts, &reader, true);
    messages.retain(|line| line.seq > facts.read);
    let first = messages.first()?.seq;
    let key = facts.key.as_ref()?;
    let base = site.rules.base_url.trim_end_matches('/');
    let hash = facts.sealed.as_ref().and_then(|_| identifier_hash(site.id, IdentifierKind::Email, to.email.as_ref()));
    let unsubscribe = format!("{base}{}", unsubscribe_path(key, email.session, hash));
    let reply_to = facts.reply_to(site, email.session, &to.email);
    let (messages_text, messages_html) = render_messages(&messages, &reader, site, email, facts);
    let mut text = format!("{}\n\n{messages_text}", texts.missed_intro);
    let mut body = format!("{}{messages_html}", paragraph(texts.missed_intro));
    // A linked address may be someone else's, so it learns neither what the visitor wrote nor where.
    let is_own = facts.attribute("email").is_some_and(|own| own.eq_ignore_ascii_case(to.email.as_ref()));
    if is_own && let Some(question) = question(site, facts, &reader, first) {
        let (question_text, question_html) = render_messages(&[question], &reader, site, email, facts);
        text.push_str(&format!("{}\n\n{question_text}", texts.question));
        body.push_str(&format!("<div style=\"color:#555\">\n{}{question_html}</div>\n", paragraph(texts.question)));
    }
    let answer = if facts.chat.is_encrypted { Some(texts.open_chat) } else { reply_to.as_ref().map(|_| texts.answer) };
    if let Some(answer) = answer {
        text.push_str(&format!("{answer}\n\n"));
        body.push_str(&paragraph(answer));
    }
    if is_own && let Some(url) = &facts.chat.url {
        text.push_str(&format!("{} {url}\n\n", texts.view_chat));
        body.push_str(&link(texts.view_chat, url));
    }
    text.push_str(&format!("{} {unsubscribe}\n", texts.unsubscribe));
    body.push_str(&link(texts.unsubscribe, &unsubscribe));
    let subject = format!("{} {sender}", texts.missed);
    let html = page(texts.lang, &body);
    Some(EmailParts { to, reply_to, subject, text, html, unsubscribe: Some(unsubscribe) })
}

fn form(site: &Site<'_>, email: &Email, facts: &EmailContext) -> Option<EmailParts> {
    let to = Mailbox::new(None, address(&site.rules.forms_to)?);
    let reader = Locale::new(None, None, site.rules.language);
    let (texts, [subject, about, details]) = (reader.texts, texts::form_email_texts(site.rules.language));
    let name = one_line(facts.name().unwrap_or(texts.visitor));
    let messages = messages(site, email, facts, &reader, false);
    if messages.is_empty() {
        return None;
    }
    let (messages_text, messages_html) = render_messages(&messages, &reader, site, email, facts);
    let known = facts.details();
    let text = format!("{about}\n\n{messages_text}{details}\n{known}\n\n{}\n", email.session);
    let session = paragraph(&email.session.to_string());
    let body = [paragraph(about), messages_html, paragraph(details), paragraph(&known), session].concat();
    let subject = format!("{subject} {name}");
    Some(EmailParts { to, reply_to: facts.address(), subject, text, html: page(texts.lang, &body), unsubscribe: None })
}

fn transcript(site: &Site<'_>, email: &Email, facts: &EmailContext) -> Option<EmailParts> {
    let given = address(&email.to);
    let to = Mailbox::new(None, given.or_else(|| facts.address().filter(|_| email.to.is_empty()))?);
    let (reader, sender) = (facts.reader(site), site.sender());
    let texts = reader.texts;
    let all = site.lines(&facts.events, &reader, facts.name());
    let whole: Vec<Line> = all.into_iter().filter(|line| line.seq <= email.upto).collect();
    let (text, body) = render_messages(&whole, &reader, site, email, facts);
    let subject = format!("{} {sender}", texts.transcript);
    // Anyone else who gets a transcript must not be able to write as the visitor.
    let own = facts.address().filter(|own| to.email.to_string().eq_ignore_ascii_case(own.as_ref()));
    let reply_to = own.and_then(|own| facts.reply_to(site, email.session, &own));
    Some(EmailParts { to, reply_to, subject, text, html: page(texts.lang, &body), unsubscribe: None })
}

/// A transcript as the visitor may read it.
pub fn visitor_transcript(
    site: &Site<'_>,
    (session, events): (SessionId, &[Event]),
    cut: bool,
    (reader, visitor): (&Locale, Option<&str>),
) -> Transcript {
    // The sender's name is better than the site's ID.
    let name = site.names.site.clone().filter(|name| name.as_str() != site.name).unwrap_or_else(|| site.sender());
    Transcript { site: site.sender(), name, session, cut, lines: site.lines(events, reader, visitor) }
}

#[cfg(test)]
#[path = "compose_tests.rs"]
mod tests;
