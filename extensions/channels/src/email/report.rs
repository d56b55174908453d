//! Recognizes a mail system's report, and reads which of our emails failed, for whom and why.
//! Invariant: delay notices, receipts, complaints and automatic replies fail nothing. Source: RFC 3464, RFC 6522, and
//! the free-form reports of servers that predate them.

use super::headers::address;
use super::html_text::html_to_text;
use super::mime::Part;
use super::outgoing::ID_HEADER;
use super::reply::{automatic, automatic_reply_or_bulk, is_separator};
use crate::{Reference, wire};
use proto::ids::SessionId;

/// Parts of a report that are examined, and bytes of each.
const PARTS_READ_MAX: usize = 8;
const PART_BYTES_MAX: usize = 64 << 10;
/// Bytes of the recipients, and of the reason, that agents see.
const DETAIL_BYTES_MAX: usize = 256;
/// Recipients of a report that are examined.
const RECIPIENTS_READ_MAX: usize = 50;
const FAILED_HEADER: &str = "X-Failed-Recipients";
/// Words in the subject of a bounce.
const FAILURE_SUBJECTS: &str = "undeliver|fail|returned|not deliver|not be deliver|non-delivery|delivery status|\
    delivery notification|delivery report|error|bounce|unzustellbar|non remis|退信|无法|エラー|配信";
/// Words in the subject of a delay notice or a receipt.
const NOTICE_SUBJECTS: &str = "delay|warning|return receipt|(relay)|(success)|successful mail|延迟|遅延";
/// Phrases in the text of a delay notice.
const NOTICE_PHRASES: &str = "will be retried|will retry|still being retried|will keep trying|warning only|\
    warning message only|not yet been delivered|has been delayed";
/// Fields with which the quoted email can begin.
const QUOTE_FIELDS: [&str; 6] = ["Received", "Return-Path", "Message-ID", ID_HEADER, "DKIM-Signature", "From"];

/// An email from a mail system. It opens no conversation.
#[derive(Debug, Clone)]
pub(super) enum Report {
    Bounce(Bounce),
    /// A failure that names no email.
    Unmatched,
    /// A delay notice, a receipt or a complaint.
    Notice,
}

/// A report that an email was not delivered.
#[derive(Debug, Clone)]
pub(super) struct Bounce {
    /// `None`: Everdesk did not send the email, but a mail program may have.
    pub session: Option<SessionId>,
    /// The email's Message-ID, without brackets.
    pub message_id: String,
    /// Separated by commas. Empty if the report names none.
    pub recipients: String,
    /// The first address in the To of the quoted email, or empty. An alias can make it differ from `recipients`.
    pub to: String,
    pub reason: String,
}

impl Report {
    /// `None`: a person or an ordinary program wrote the email.
    pub fn read(email: &Part<'_>, raw: &[u8]) -> Option<Report> {
        let from = header(email, "From").unwrap_or_default().to_ascii_lowercase();
        let is_from = |name: &str| {
            words(&from).any(|word| word.split('@').next().is_some_and(|one| one.replace(['-', '_', '.'], "") == name))
        };
        let is_structured = email.media_type() == ("multipart", "report");
        let is_daemon = is_from("mailerdaemon") || header(email, FAILED_HEADER).is_some();
        // A person can write from these addresses too.
        let (is_postmaster, is_marked) = (is_from("postmaster") || from == "<>", automatic(email).is_some());
        if !is_daemon && !is_postmaster && !is_marked {
            return None;
        }
        if email.parameter("report-type").is_some_and(|kind| !kind.eq_ignore_ascii_case("delivery-status")) {
            return Some(Report::Notice);
        }
        let (body, subject) = (Body::read(raw), subject_start(email));
        let (quoted_id, has_failure_subject) = (body.quoted_id(), has_any(&subject, FAILURE_SUBJECTS));
        let has_failed_action = body.has_action(&["failed", "failure", "expired"]);
        let has_error = has_failed_action || has_failure_subject || is_postmaster && body.error_line().is_some();
        let is_report = is_daemon
            || is_structured
            || is_postmaster && (is_marked || has_failure_subject)
            || has_error && quoted_id.is_some() && (is_postmaster || automatic_reply_or_bulk(email).is_some());
        if !is_report {
            return None;
        }
        let notice = body.notice().split_whitespace().collect::<Vec<_>>().join(" ").to_lowercase();
        let is_notice = body.has_action(&["delayed", "delivered", "deliverable", "relayed", "expanded"])
            || has_any(&subject, NOTICE_SUBJECTS)
            || has_any(&notice, NOTICE_PHRASES);
        if !has_failed_action && (is_notice || !is_daemon && !has_error) {
            return Some(Report::Notice);
        }
        let parent = header(email, "In-Reply-To").or_else(|| last_reference(email));
        let ours = quoted_id.or_else(|| body.mentioned_id()).or_else(|| our_id(parent.as_deref()?));
        let other = body.values("Message-ID").chain(parent.as_deref()).find_map(first_id);
        let found = ours.map(|(session, id)| (Some(session), id)).or(other.map(|id| (None, id)));
        Some(found.map_or(Report::Unmatched, |(session, message_id)| {
            let to = addresses(body.values("To").take(1).flat_map(words)).into_iter().next().unwrap_or_default();
            Report::Bounce(Bounce {
                session,
                message_id,
                recipients: body.recipients(email),
                to,
                reason: body.reason(),
            })
        }))
    }
}

/// The decoded parts of a report, including the email that it quotes.
struct Body {
    text: String,
    /// Each unfolded line, split at its first colon. A line without one has no name.
    fields: Vec<(String, String)>,
}

impl Body {
    fn read(raw: &[u8]) -> Body {
        let start = |bytes: &[u8]| String::from_utf8_lossy(&bytes[..bytes.len().min(PART_BYTES_MAX)]).into_owned();
        let text_of = |part: &Part<'_>| {
            let text = start(&part.decoded());
            if part.is_html() { html_to_text(&text) } else { text }
        };
        let text = Part::parse_email_header(raw).map(|email| {
            let whole = start(email.body);
            email
                .leaves()
                .map_or(whole, |parts| parts.iter().take(PARTS_READ_MAX).map(text_of).collect::<Vec<_>>().join("\n\n"))
        });
        let text = text.unwrap_or_default().replace('\r', "");
        let mut fields: Vec<(String, String)> = Vec::new();
        for line in text.lines() {
            let field = line.trim_start_matches([' ', '\t', '>']).split_once(':');
            let field = field.filter(|(name, _)| name.bytes().all(|byte| byte.is_ascii_alphabetic() || byte == b'-'));
            let is_folded = line.strip_prefix("> ").unwrap_or(line).starts_with([' ', '\t']);
            match (field, fields.last_mut()) {
                (None, Some((_, value))) if is_folded => value.extend([" ", line.trim()]),
                _ => {
                    let (name, value) = field.unwrap_or(("", line));
                    fields.push((name.to_owned(), value.trim().to_owned()));
                }
            }
        }
        Body { text, fields }
    }

    fn values(&self, wanted: &'static str) -> impl Iterator<Item = &str> {
        self.fields.iter().filter(move |(name, _)| name.eq_ignore_ascii_case(wanted)).map(|(_, value)| value.as_str())
    }

    fn has_action(&self, actions: &[&str]) -> bool {
        self.values("Action").any(|value| is_one_of(words(value).next().unwrap_or_default(), actions))
    }

    /// The mail system's own text, which precedes the quoted email.
    fn notice(&self) -> &str {
        let is_quote = |line: &str| {
            let field = line.trim_start_matches([' ', '\t', '>']).split_once(':');
            field.is_some_and(|(name, _)| is_one_of(name, &QUOTE_FIELDS))
        };
        let bytes: usize = self.text.split_inclusive('\n').take_while(|line| !is_quote(line)).map(str::len).sum();
        &self.text[..bytes]
    }

    /// The first line with a permanent SMTP error code, from that code on.
    fn error_line(&self) -> Option<&str> {
        let is_code = |word: &&str| matches!(word.as_bytes(), [b'5', b'0'..=b'7', b'0'..=b'9']);
        self.notice().lines().find_map(|line| line.get(line.find(words(line).find(is_code)?)?..))
    }

    fn quoted_id(&self) -> Option<(SessionId, String)> {
        self.values(ID_HEADER).chain(self.values("Message-ID")).find_map(our_id)
    }

    /// Our ID anywhere else. The references of a quoted email name earlier emails, which did arrive.
    fn mentioned_id(&self) -> Option<(SessionId, String)> {
        let mut others = self.fields.iter().filter(|(name, _)| !is_one_of(name, &["References", "In-Reply-To"]));
        others.find_map(|(_, value)| our_id(value))
    }

    fn recipients(&self, email: &Part<'_>) -> String {
        let mut listed: Vec<&str> = Vec::new();
        // Each recipient has a paragraph, whose fields can be in any order.
        for group in self.fields.split(|(name, value)| name.is_empty() && value.is_empty()) {
            let field = |wanted: &str| {
                group.iter().find(|(name, _)| name.eq_ignore_ascii_case(wanted)).map(|(_, value)| value.as_str())
            };
            if field("Action").is_some_and(|action| has_any(&action.to_ascii_lowercase(), "fail|expired")) {
                listed.extend(field("Original-Recipient").or_else(|| field("Final-Recipient")));
            }
        }
        let (notice, marked) = (self.notice().to_ascii_lowercase(), header(email, FAILED_HEADER).unwrap_or_default());
        let quoted = self.values("To").chain(self.values("Cc")).flat_map(words);
        let candidates = [
            addresses(listed.into_iter().flat_map(words)),
            addresses(words(&marked)),
            // qmail and its descendants write `<address>:`.
            addresses(notice.lines().filter_map(|line| Some(line.trim().strip_prefix('<')?.split_once(">:")?.0))),
            addresses(quoted).into_iter().filter(|one| words(&notice).any(|word| word == one)).collect(),
        ];
        let found = candidates.into_iter().find(|found| !found.is_empty()).unwrap_or_default();
        wire::one_line(&found.join(", "), DETAIL_BYTES_MAX)
    }

    fn reason(&self) -> String {
        let reason = self.values("Diagnostic-Code").next().or_else(|| self.error_line());
        let reason = reason.or_else(|| self.values("Status").next()).unwrap_or("no reason was given");
        wire::one_line(reason.trim_start_matches("smtp;"), DETAIL_BYTES_MAX)
    }
}

fn header(email: &Part<'_>, wanted: &str) -> Option<String> {
    email.fields().find(|(name, _)| name.eq_ignore_ascii_case(wanted)).map(|(_, value)| value.trim().to_owned())
}

fn last_reference(email: &Part<'_>) -> Option<String> {
    words(&header(email, "References")?).last().map(str::to_owned)
}

/// The subject in lower case, without our own subject, which many systems append after a colon.
fn subject_start(email: &Part<'_>) -> String {
    let mut subject = email.headers.subject().unwrap_or_default().trim().to_lowercase();
    if !subject.starts_with("delivery status notification:") && !subject.starts_with("delivery notification:") {
        subject.truncate(subject.find([':', '：']).unwrap_or(subject.len()));
    }
    subject
}

/// The first Message-ID in the text that has our form, with its session.
fn our_id(text: &str) -> Option<(SessionId, String)> {
    words(text).find_map(|word| {
        let session = Reference::parse(word.split_once('@')?.0.rsplit_once('.')?.0)?.session?;
        Some((session, word.to_owned()))
    })
}

/// The first Message-ID in the value of a field, without brackets.
fn first_id(value: &str) -> Option<String> {
    value.split(['<', '>', ' ', '\t']).find(|word| word.contains('@')).map(str::to_owned)
}

/// The distinct addresses among the words, in lower case.
fn addresses<'a>(words: impl Iterator<Item = &'a str>) -> Vec<String> {
    let valid = words.filter(|word| address(word).is_some()).take(RECIPIENTS_READ_MAX);
    let mut found: Vec<String> = valid.map(str::to_ascii_lowercase).collect();
    found.sort();
    found.dedup();
    found
}

fn words(text: &str) -> impl Iterator<Item = &str> {
    let words = text.split(|c: char| is_separator(c) || "()[]".contains(c));
    words.map(|word| word.trim_end_matches('.')).filter(|word| !word.is_empty())
}

/// `phrases` are separated by `|`.
fn has_any(text: &str, phrases: &str) -> bool {
    phrases.split('|').any(|phrase| text.contains(phrase))
}

fn is_one_of(name: &str, names: &[&str]) -> bool {
    names.iter().any(|one| name.eq_ignore_ascii_case(one))
}
