//! Checks the fields of a line. The command and the node apply the same checks.
//! Invariant: an error message names the field but never quotes its value, because these messages are stored.

use crate::format::{Agent, Conversation, Customer, FILES_DIR, FORMAT, Headers, Line, Message};
use chat::RESERVED_ATTRIBUTES;
use chat::limits::{ATTRIBUTE_BYTES_MAX, ATTRIBUTE_NAME_BYTES_MAX, COMMENT_BYTES_MAX, LABEL_BYTES_MAX, LABELS_MAX};
use proto::model::desk::Channel;
use proto::model::import::IMPORT_NUMBER_MAX;
use proto::model::thread::EMAIL_ADDRESSES_MAX;
use std::collections::BTreeMap;

const ID_BYTES_MAX: usize = 256;
const SOURCE_BYTES_MAX: usize = 64;
/// The maximum length of a subject or a Message-ID.
pub const HEADER_BYTES_MAX: usize = 998;
const HEADERS_BYTES_MAX: usize = 24 << 10;
const FILES_MAX: usize = 100;
/// As seconds, these are the years 2001 to 2286. As milliseconds, they are in 1970, which retention would erase.
const TIMES_IN_SECONDS: std::ops::Range<u64> = 1_000_000_000..10_000_000_000;
/// A conversation needs two more, for its subject and its priority.
pub const CONVERSATION_ATTRIBUTES_MAX: usize = chat::limits::ATTRIBUTES_MAX - 2;
pub const DETAILS: [&str; 4] = ["user", "name", "email", "phone"];

/// Why a line is invalid.
pub type Checked = Result<(), String>;

pub fn line(line: &Line) -> Checked {
    match line {
        Line::Header(header) => require(header.format == FORMAT, "format: must be 1").and(source(&header.source)),
        Line::Agent(one) => agent(one),
        Line::Label(label) => text("name", &label.name, LABEL_BYTES_MAX),
        Line::Canned(canned) => text("shortcut", &canned.shortcut, LABEL_BYTES_MAX),
        Line::Customer(one) => customer(one),
        Line::Conversation(one) => conversation(one),
        Line::Message(one) => message(one),
    }
}

pub fn source(name: &str) -> Checked {
    let is_plain = name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte));
    require(is_plain && (1..=SOURCE_BYTES_MAX).contains(&name.len()), "source: must be 1 to 64 letters, digits or -_.")
}

pub fn agent(agent: &Agent) -> Checked {
    text("id", &agent.id, ID_BYTES_MAX)?;
    text("name", &agent.name, ATTRIBUTE_BYTES_MAX)?;
    optional("email", &agent.email, ATTRIBUTE_BYTES_MAX)?;
    optional("username", &agent.username, ATTRIBUTE_BYTES_MAX)
}

pub fn customer(customer: &Customer) -> Checked {
    text("id", &customer.id, ID_BYTES_MAX)?;
    attributes(&customer.attributes, &DETAILS)?;
    require(customer.emails.iter().all(|email| is_address(email)), "emails: must be email addresses")?;
    require(customer.unsubscribed.iter().all(|email| is_address(email)), "unsubscribed: must be email addresses")?;
    require(customer.unsubscribed.len() <= chat::limits::ATTRIBUTES_MAX, "unsubscribed: must have at most 32 entries")?;
    let details = customer.details();
    require(details.len() <= chat::limits::ATTRIBUTES_MAX, "a customer can have 32 details and attributes")?;
    details.iter().try_for_each(|(name, value)| text(name, value, ATTRIBUTE_BYTES_MAX))
}

pub fn conversation(one: &Conversation) -> Checked {
    text("id", &one.id, ID_BYTES_MAX)?;
    optional("customer", &one.customer, ID_BYTES_MAX)?;
    optional("agent", &one.agent, ID_BYTES_MAX)?;
    optional("subject", &one.subject, HEADER_BYTES_MAX)?;
    optional("reply_to", &one.reply_to, HEADER_BYTES_MAX)?;
    require(one.reply_to.is_empty() || is_address(&one.reply_to), "reply_to: must be an email address")?;
    optional("mailbox", &one.mailbox, HEADER_BYTES_MAX)?;
    require(one.mailbox.is_empty() || is_address(&one.mailbox), "mailbox: must be an email address")?;
    require(
        one.number.is_none_or(|number| (1..=IMPORT_NUMBER_MAX).contains(&number)),
        "number: must be 1 to 999999999999",
    )?;
    if !one.channel.is_empty() && one.channel.parse::<Channel>().is_err() {
        return Err(format!("channel: must be one of {}", Channel::NAMES.join(", ")));
    }
    require(one.labels.len() <= LABELS_MAX, "labels: must have at most 32 entries")?;
    one.labels.iter().try_for_each(|label| text("labels", label, LABEL_BYTES_MAX))?;
    require(one.attributes.len() <= CONVERSATION_ATTRIBUTES_MAX, "attributes: must have at most 30 entries")?;
    attributes(&one.attributes, &[&["subject"][..], &RESERVED_ATTRIBUTES[..]].concat())?;
    let is_rating = one
        .rating
        .as_ref()
        .is_none_or(|rating| (1..=5).contains(&rating.score) && rating.comment.len() <= COMMENT_BYTES_MAX);
    require(is_rating, "rating: needs a score of 1 to 5, and a comment of at most 2000 bytes")
}

fn message(one: &Message) -> Checked {
    text("id", &one.id, ID_BYTES_MAX)?;
    require(one.at_ms > 0, "at_ms: must be milliseconds since 1970")?;
    require(!TIMES_IN_SECONDS.contains(&one.at_ms), "at_ms: must be in milliseconds, not seconds")?;
    let is_author = matches!(one.from.as_str(), "customer" | "system") || one.agent().is_some();
    require(is_author, "from: must be customer, system or agent:ID")?;
    require(!one.private || one.from != "customer", "private: a customer cannot write notes")?;
    require(!one.text.is_empty() || !one.files.is_empty(), "a message needs a text or a file")?;
    require(one.files.len() <= FILES_MAX, "files: must have at most 100 entries")?;
    for file in &one.files {
        text("files.name", &file.name, HEADER_BYTES_MAX)?;
        text("files.path", &file.path, HEADER_BYTES_MAX)?;
        let is_inside = file.path.split_once('/').is_some_and(|(first, _)| first == FILES_DIR);
        require(is_inside && file.path.split('/').all(|part| part != ".."), "files.path: must be inside files/")?;
    }
    one.headers.as_deref().map_or(Ok(()), headers)
}

pub fn headers(one: &Headers) -> Checked {
    let addresses: Vec<&String> = one.to.iter().chain(&one.cc).chain(&one.bcc).collect();
    require(addresses.len() <= EMAIL_ADDRESSES_MAX, "headers: must have at most 50 recipients")?;
    let mut bytes = 0;
    let others = [&one.from, &one.from_name, &one.subject, &one.message_id];
    for value in addresses.into_iter().chain(others).chain(&one.references) {
        optional("headers", value, HEADER_BYTES_MAX)?;
        bytes += value.len() + 1;
    }
    require(bytes <= HEADERS_BYTES_MAX, "headers: must be at most 24 KiB in total")
}

pub fn is_address(text: &str) -> bool {
    text.split_once('@').is_some_and(|(user, domain)| !user.is_empty() && !domain.is_empty())
}

fn attributes(all: &BTreeMap<String, String>, reserved: &[&str]) -> Checked {
    all.iter().try_for_each(|(name, value)| {
        require(!reserved.contains(&name.as_str()), "attributes: a name is reserved")?;
        text("attributes", name, ATTRIBUTE_NAME_BYTES_MAX).and(text("attributes", value, ATTRIBUTE_BYTES_MAX))
    })
}

fn optional(field: &str, value: &str, bytes_max: usize) -> Checked {
    if value.is_empty() { Ok(()) } else { text(field, value, bytes_max) }
}

fn text(field: &str, value: &str, bytes_max: usize) -> Checked {
    let is_line = !value.trim().is_empty() && value.len() <= bytes_max && !value.chars().any(char::is_control);
    if is_line { Ok(()) } else { Err(format!("{field}: must be one line of 1 to {bytes_max} bytes")) }
}

pub fn require(holds: bool, cause: &str) -> Checked {
    if holds { Ok(()) } else { Err(cause.to_owned()) }
}

/// Makes a text one line of at most `bytes_max` bytes.
pub fn one_line(text: &str, bytes_max: usize) -> String {
    let spaced = text.replace(char::is_control, " ");
    let line = spaced.trim();
    line[..line.floor_char_boundary(bytes_max)].trim_end().to_owned()
}
