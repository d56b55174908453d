//! Repeats an email's Message-ID in its HTML, so that a reply which quotes it finds its thread without `References`.
//! Invariant: the reference is an attribute, so no reader sees it and no reply's text contains it. It grants exactly
//! what citing that Message-ID in a header does.

use super::mime::Part;
use super::placement::session_in;
use super::thread::is_message_id;

/// Gmail and Outlook keep the `id` of a quoted element, and put their own prefix before it.
const PREFIX: &str = "everdesk-ref-";
/// Bytes of each HTML part that are searched.
const SEARCHED_BYTES_MAX: usize = 512 << 10;

/// Wraps the HTML of the email with this Message-ID. Hexadecimal digits pass every rewriting of addresses and links.
pub(super) fn add(html: &str, message_id: &str) -> String {
    format!("<div id=\"{PREFIX}{}\">\n{html}\n</div>", hex::encode(message_id))
}

/// The Message-ID of the first of our emails that this one quotes, which is the newest. Attached emails do not count.
pub(super) fn find(raw: &[u8]) -> Option<String> {
    let parts = Part::parse_email_header(raw).ok()?.leaves().ok()?;
    parts.iter().filter(|part| part.is_html() && part.is_text()).find_map(|part| {
        let html = part.decoded();
        let html = &html[..html.len().min(SEARCHED_BYTES_MAX)];
        memchr::memmem::find_iter(html, PREFIX).find_map(|at| decode(&html[at + PREFIX.len()..]))
    })
}

fn decode(rest: &[u8]) -> Option<String> {
    let digits = rest.split(|byte| !byte.is_ascii_hexdigit()).next()?;
    let id = String::from_utf8(hex::decode(digits).ok()?).ok()?;
    (is_message_id(&id) && session_in(&id).is_some()).then_some(id)
}
