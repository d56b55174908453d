//! The subject and references that put a reply into the visitor's thread.
//! Invariant: the stored form has less than 4 KiB, and nothing in it can add a header.

use super::headers::subject_line;
use super::mime::Part;
use mail_parser::HeaderValue;
use mail_parser::parsers::MessageStream;

/// The Message-IDs that are kept: the first of the thread, and the newest.
const REFERENCES_MAX: usize = 10;
const ID_BYTES_MAX: usize = 250;
/// What mail clients put before the subject of a reply.
const PREFIXES: [&str; 5] = ["re", "aw", "回复", "回覆", "答复"];
/// What they put before the subject of a forward.
const FORWARD_PREFIXES: [&str; 6] = ["fwd", "fw", "wg", "tr", "转发", "轉寄"];

#[derive(Debug, Clone, Default)]
pub(super) struct Thread {
    /// Without `Re:`.
    pub subject: String,
    /// Message-IDs without brackets. The last one is that of the visitor's email.
    pub references: Vec<String>,
}

impl Thread {
    /// Source: RFC 5322, section 3.6.4.
    pub fn from_email(email: &Part<'_>) -> Thread {
        let headers = &email.headers;
        let earlier = ids(email, "References", headers.references())
            .or_else(|| ids(email, "In-Reply-To", headers.in_reply_to()))
            .unwrap_or_default();
        let all = earlier.iter().map(String::as_str).chain(headers.message_id());
        let mut references: Vec<String> = all.filter(|id| is_message_id(id)).map(str::to_owned).collect();
        if references.len() > REFERENCES_MAX {
            references.drain(1..=references.len() - REFERENCES_MAX);
        }
        Thread { subject: without_prefixes(headers.subject().unwrap_or_default()), references }
    }

    /// Reads `ReplyAddress::thread`.
    pub fn parse(stored: &str) -> Thread {
        let mut lines = stored.split('\n').map(str::to_owned);
        Thread { subject: lines.next().unwrap_or_default(), references: lines.collect() }
    }

    /// The form for `ReplyAddress::thread`. It is stored, so it must stay readable.
    pub fn stored(&self) -> String {
        self.references.iter().fold(self.subject.clone(), |all, id| format!("{all}\n{id}"))
    }
}

/// Whether the text can be a Message-ID, without brackets, in a header that we write.
pub(super) fn is_message_id(id: &str) -> bool {
    let is_safe = |byte: u8| byte.is_ascii_graphic() && !b"<>".contains(&byte);
    (1..=ID_BYTES_MAX).contains(&id.len()) && id.bytes().all(is_safe) && !id.contains("=?")
}

/// The subject without `Re:`.
pub fn without_prefixes(subject: &str) -> String {
    without(subject, &PREFIXES)
}

/// The subject of a reply: one `Re:` replaces all prefixes, also those of a forward, which the recipient may never have
/// seen. Mail clients ignore both kinds when they group a thread.
pub(super) fn reply_subject(subject: &str) -> String {
    format!("Re: {}", topic_of(subject)).trim_end().to_owned()
}

/// The subject without reply and forward prefixes, also after the tags of gateways and lists, such as `[EXT]`.
fn topic_of(subject: &str) -> String {
    let topic = without(subject, &[PREFIXES.as_slice(), FORWARD_PREFIXES.as_slice()].concat());
    if topic.starts_with('[')
        && let Some((tag, rest)) = topic.split_once(']')
    {
        let inner = topic_of(rest);
        if inner != rest.trim() {
            return format!("{tag}] {inner}");
        }
    }
    topic
}

fn without(mut subject: &str, prefixes: &[&str]) -> String {
    while let Some((prefix, rest)) = subject.split_once([':', '：'])
        && prefixes.iter().any(|known| prefix.trim().eq_ignore_ascii_case(known))
    {
        subject = rest;
    }
    subject_line(subject)
}

/// The Message-IDs in a header. Some mail libraries fold IDs that are as long as ours into encoded words (RFC 2047).
fn ids(email: &Part<'_>, name: &str, parsed: &HeaderValue<'_>) -> Option<Vec<String>> {
    let Some((_, raw)) = email.fields().find(|(field, raw)| field.eq_ignore_ascii_case(name) && raw.contains("=?"))
    else {
        return Some(parsed.as_text_list()?.iter().map(ToString::to_string).collect());
    };
    let line = format!("{raw}\n");
    let decoded = MessageStream::new(line.as_bytes()).parse_unstructured().into_text()?;
    Some(decoded.split('<').filter_map(|piece| Some(piece.split_once('>')?.0.to_owned())).collect())
}
