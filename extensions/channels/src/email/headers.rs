//! Makes addresses and names safe for the header of an email.

use lettre::Address;

/// Longest name, in characters.
const LINE_CHARS_MAX: usize = 120;
/// Longest subject, in bytes.
pub(super) const SUBJECT_BYTES_MAX: usize = 1_024;
/// Longest address. Source: RFC 5321, section 4.5.3.1.3, less the brackets.
const ADDRESS_BYTES_MAX: usize = 254;

/// Parses an email address. Only ASCII is accepted, because other addresses need a server that supports them.
pub fn address(text: &str) -> Option<Address> {
    let text = text.trim();
    let is_plain = text.len() <= ADDRESS_BYTES_MAX && text.bytes().all(|byte| byte.is_ascii_graphic());
    // Quoted addresses are legal, but in practice they are used only to mislead.
    let is_usual = is_plain && !text.contains(['"', '\\', '<', '>', ',', ';', '(', ')', ':']);
    let address: Address = text.parse().ok().filter(|_| is_usual)?;
    address.domain().contains('.').then_some(address)
}

/// Makes a name safe: one line, not too long, and without characters that change the direction of reading.
pub fn one_line(text: &str) -> String {
    subject_line(text).chars().take(LINE_CHARS_MAX).collect()
}

/// Like [`one_line`], with room for a long subject.
pub fn subject_line(text: &str) -> String {
    let spaced: String =
        text.chars().map(|c| if c.is_control() { ' ' } else { c }).filter(|c| !is_bidi_control(*c)).collect();
    let words: Vec<&str> = spaced.split_whitespace().collect();
    // "=?" begins an encoded word (RFC 2047). Mail programs would decode it, which could produce arbitrary text.
    let mut line = words.join(" ").replace("=?", "= ?");
    line.truncate(line.floor_char_boundary(SUBJECT_BYTES_MAX));
    line
}

/// Whether a character changes the direction in which others are read.
fn is_bidi_control(c: char) -> bool {
    matches!(c, '\u{61c}' | '\u{200e}' | '\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
}
