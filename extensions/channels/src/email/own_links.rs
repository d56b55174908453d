//! Recognizes the links of our emails in a quotation. They contain credentials.

/// The query parameter of the link to a visitor's page. It opens the widget (`web/loader/loader.ts`).
pub const OPEN_CHAT_PARAMETER: &str = "everdesk_chat=open";
/// Paths of the links in our emails.
const LINK_PATHS: [&str; 2] = ["/v1/unsubscribe/", "/v1/files/"];
/// Minimum length of the last line of a wrapped link, in bytes. A shorter line could be an answer.
const LINK_TAIL_BYTES_MIN: usize = 8;
/// Hexadecimal digits of the key or signature at the end of a link.
const CREDENTIAL_DIGITS_MIN: usize = 2 * chat::EMAIL_SIGNATURE_BYTES;
const CREDENTIAL_DIGITS_MAX: usize = 32;
/// Replaces one of our links.
const PLACEHOLDER: &str = "[link]";

/// Whether the text has one of our links, which may be wrapped inside the session id.
pub(super) fn is_own_link(text: &str, session: &str) -> bool {
    text.contains(session)
        || text.contains(OPEN_CHAT_PARAMETER)
        || LINK_PATHS.iter().filter_map(|path| text.split_once(path)).any(|(_, rest)| session.starts_with(rest))
}

/// Whether a line can be the end of one of our links: hexadecimal digits and parameter names, but not just a number or
/// a word.
pub(super) fn is_wrapped_link_tail(text: &str) -> bool {
    text.len() >= LINK_TAIL_BYTES_MIN
        && text.bytes().all(|byte| b"0123456789abcdef?&=/kyuntilsgx".contains(&byte))
        && !text.bytes().all(|byte| byte.is_ascii_digit())
        && text.contains(|c: char| c.is_ascii_digit() || matches!(c, '=' | 'x'))
}

/// A text without what mail clients change when they quote it: spaces, emphasis, link targets, and our own links.
pub(super) fn normalized(text: &str, session: &str) -> String {
    let mut out = String::with_capacity(text.len());
    for piece in text.split_whitespace().flat_map(|word| word.split_inclusive('>')) {
        let target = ["<http", "<mailto:", "<tel:"].iter().filter_map(|start| piece.find(start)).min();
        let piece = &piece[..target.unwrap_or(piece.len())];
        let link = piece.find("http").filter(|_| is_own_link(piece, session));
        out.extend(piece[..link.unwrap_or(piece.len())].chars().filter(|c| !matches!(c, '*' | ',' | '>' | '\u{200b}')));
    }
    out
}

/// Whether `normalized` drops more of this text than formatting and our own links.
pub(super) fn has_ignored_text(text: &str, session: &str) -> bool {
    let letters = |text: &str| text.replace(|c: char| c.is_whitespace() || "*,<>\u{200b}".contains(c), "");
    letters(&replace_own_links(text, session, "")) != letters(&normalized(text, session))
}

/// The text with a placeholder for each of our links.
pub(super) fn without_own_links(text: &str, session: &str) -> String {
    replace_own_links(text, session, PLACEHOLDER)
}

/// The text that follows a link's credential, or the end of a link to a page. `None`: the link is incomplete.
pub(super) fn after_credential(link: &str) -> Option<&str> {
    if let Some((_, rest)) = link.split_once(OPEN_CHAT_PARAMETER) {
        return Some(if rest.starts_with('#') { "" } else { rest });
    }
    link.rmatch_indices('=').find_map(|(at, _)| {
        let value = &link[at + 1..];
        // Redacted digits are `x`.
        let digits =
            value.bytes().take(CREDENTIAL_DIGITS_MAX).take_while(|byte| byte.is_ascii_hexdigit() || *byte == b'x');
        let count = digits.count();
        (count >= CREDENTIAL_DIGITS_MIN).then_some(&value[count..])
    })
}

fn replace_own_links(text: &str, session: &str, placeholder: &str) -> String {
    let ends_link = |c: char| !c.is_ascii_graphic() || "<>()[]\"*,".contains(c);
    let mut out = String::with_capacity(text.len());
    for piece in text.split_inclusive(ends_link) {
        let word = piece.trim_end_matches(ends_link);
        if is_own_link(word, session) {
            let before = &word[..word.find("http").filter(|at| is_own_link(&word[*at..], session)).unwrap_or(0)];
            out.extend([before, placeholder, after_credential(word).unwrap_or_default(), &piece[word.len()..]]);
        } else {
            out.push_str(piece);
        }
    }
    out
}
