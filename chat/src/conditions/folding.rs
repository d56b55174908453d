//! Reduces a text to what a person reads, so that a condition does not depend on how it was typed or wrapped.
//! Invariant: the only Unicode data is `folding.txt`, so every build gets the same result.

use crate::limits::NAME_BYTES_MAX;
use std::borrow::Cow;
use std::sync::LazyLock;

/// `scripts/folding-table.mjs` generates it.
const TABLE_TEXT: &str = include_str!("folding.txt");

/// The characters beyond ASCII that change, and the combining marks, in ascending order.
static TABLE: LazyLock<Vec<Entry>> = LazyLock::new(|| {
    let lines = TABLE_TEXT.lines().filter(|line| !line.starts_with('#'));
    lines.map(|line| Entry::parse(line).expect("the table is generated")).collect()
});

struct Entry {
    character: char,
    lowercase: String,
    /// In lower case, without accents, and with compatibility forms such as full-width letters replaced.
    folded: String,
    /// The place of a combining mark among those of one letter, or 0 for other characters.
    rank: u8,
}

/// How a comparison reduces its texts.
#[derive(Debug, Clone, Copy)]
pub(super) enum Folding {
    Lowercase,
    Wording,
}

impl Folding {
    /// Tests the reduced text. It allocates nothing for a text that is already reduced, or for a line of ASCII that fits
    /// in a condition.
    pub(super) fn test(self, text: &str, test: impl FnOnce(&str) -> bool) -> bool {
        if text.len() <= NAME_BYTES_MAX && has_capitals(text) && is_plain_ascii(text) {
            let mut buffer = [0_u8; NAME_BYTES_MAX];
            let copy = &mut buffer[..text.len()];
            copy.copy_from_slice(text.as_bytes());
            copy.make_ascii_lowercase();
            return test(std::str::from_utf8(copy).expect("ASCII is UTF-8"));
        }
        let reduced = match self {
            Folding::Lowercase => lowercase(text),
            Folding::Wording => wording(text),
        };
        test(reduced.as_ref())
    }
}

/// The text in lower case, without accents and invisible characters, with plain quotes and hyphens, and with one space
/// for each run of white space. Scripts that do not separate their words get no space, because a line can wrap anywhere
/// in them.
pub(crate) fn wording(text: &str) -> Cow<'_, str> {
    if is_plain_ascii(text) {
        return if has_capitals(text) { Cow::Owned(text.to_ascii_lowercase()) } else { Cow::Borrowed(text) };
    }
    if is_wording(text) {
        return Cow::Borrowed(text);
    }
    let mut out = String::with_capacity(text.len());
    let mut has_gap = false;
    for c in folded(text) {
        if is_space(c) {
            has_gap = !out.ends_with(is_unspaced);
            continue;
        }
        if has_gap && !is_unspaced(c) {
            out.push(' ');
        }
        has_gap = false;
        out.push(c);
    }
    if has_gap {
        out.push(' ');
    }
    Cow::Owned(out)
}

/// Whether only its capitals differ from its wording.
fn is_plain_ascii(text: &str) -> bool {
    text.bytes().all(|byte| matches!(byte, b' '..=b'_' | b'a'..=b'~')) && !text.contains("  ")
}

fn has_capitals(text: &str) -> bool {
    text.bytes().any(|byte| byte.is_ascii_uppercase())
}

/// If it is true, the text is its own wording.
fn is_wording(text: &str) -> bool {
    let changes = |c: char| {
        let is_replaced = c.is_ascii_uppercase() || matches!(c, '\u{ac00}'..='\u{d7a3}') || entry_of(c).is_some();
        is_replaced || plain_form(c) != Some(c) || (c != ' ' && is_space(c))
    };
    let may_lose_spaces = text.contains("  ") || (text.contains(' ') && text.contains(is_unspaced));
    !may_lose_spaces && !text.contains(changes)
}

fn lowercase(text: &str) -> Cow<'_, str> {
    if !has_capitals(text) && text.chars().all(|c| entry_of(c).is_none()) {
        return Cow::Borrowed(text);
    }
    let mut out = String::with_capacity(text.len());
    for c in text.chars() {
        match entry_of(c) {
            Some(entry) => out.push_str(&entry.lowercase),
            None => out.push(c.to_ascii_lowercase()),
        }
    }
    Cow::Owned(out)
}

/// Unicode's property `White_Space`.
pub(super) fn is_space(c: char) -> bool {
    matches!(c, '\t'..='\r' | ' ' | '\u{85}' | '\u{a0}' | '\u{1680}' | '\u{2000}'..='\u{200a}')
        || matches!(c, '\u{2028}' | '\u{2029}' | '\u{202f}' | '\u{205f}' | '\u{3000}')
}

fn folded(text: &str) -> Vec<char> {
    let mut out: Vec<char> = Vec::with_capacity(text.len());
    for c in text.chars().filter_map(plain_form) {
        match (c, entry_of(c)) {
            // In Cyrillic, й is a separate letter.
            ('\u{306}', _) if out.last() == Some(&'и') => out.push(c),
            ('\u{ac00}'..='\u{d7a3}', _) => out.extend(hangul_letters(c)),
            (_, Some(entry)) => out.extend(entry.folded.chars()),
            (_, None) => out.push(c.to_ascii_lowercase()),
        }
    }
    // The marks on one letter can be typed in any order, as in Thai. No mark below U+0483 is left.
    let rank = |c: &char| if *c < '\u{483}' { 0 } else { entry_of(*c).map_or(0, |entry| entry.rank) };
    for marks in out.chunk_by_mut(|one, next| rank(one) > 0 && rank(next) > 0).filter(|run| run.len() > 1) {
        marks.sort_by_key(rank);
    }
    out
}

fn entry_of(c: char) -> Option<&'static Entry> {
    if c.is_ascii() || is_ideograph(c) {
        return None;
    }
    let table: &'static [Entry] = &TABLE;
    table.binary_search_by_key(&c, |entry| entry.character).ok().map(|at| &table[at])
}

impl Entry {
    fn parse(line: &str) -> Option<Entry> {
        let text = |field: &str| -> Option<String> {
            field.split_ascii_whitespace().map(|code| char::from_u32(u32::from_str_radix(code, 16).ok()?)).collect()
        };
        let mut fields = line.split(';');
        Some(Entry {
            character: text(fields.next()?)?.chars().next()?,
            lowercase: text(fields.next()?)?,
            folded: text(fields.next()?)?,
            rank: fields.next()?.parse().ok()?,
        })
    }
}

/// Splits a Korean syllable into its letters. Source: the Unicode Standard, section 3.12.
fn hangul_letters(syllable: char) -> impl Iterator<Item = char> {
    let index = u32::from(syllable) - 0xac00;
    let last = Some(index % 28).filter(|last| *last > 0).map(|last| 0x11a7 + last);
    [0x1100 + index / 588, 0x1161 + index % 588 / 28].into_iter().chain(last).filter_map(char::from_u32)
}

/// `None`: the character is invisible. The table removes the zero-width ones and the soft hyphen.
fn plain_form(c: char) -> Option<char> {
    match c {
        '`' | '\u{b4}' | '\u{2bc}' | '\u{2018}'..='\u{201b}' | '\u{2032}' => Some('\''),
        '\u{ab}' | '\u{bb}' | '\u{201c}'..='\u{201f}' | '\u{2033}' | '\u{300c}'..='\u{300f}' => Some('"'),
        '\u{2010}'..='\u{2015}' | '\u{2212}' => Some('-'),
        // Marks for the direction of text.
        '\u{61c}' | '\u{200e}' | '\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}' => None,
        // Variation selectors, tags and invisible operators.
        '\u{180b}'..='\u{180f}' | '\u{2061}'..='\u{2064}' | '\u{fe00}'..='\u{fe0f}' | '\u{e0000}'..='\u{e01ef}' => None,
        '\0'..='\u{1f}' | '\u{7f}'..='\u{9f}' if !is_space(c) => None,
        _ => Some(c),
    }
}

/// Whether the character is a common Chinese one. These never change.
fn is_ideograph(c: char) -> bool {
    matches!(c, '\u{4e00}'..='\u{9fff}')
}

/// Whether the character is Thai, Chinese or Japanese.
fn is_unspaced(c: char) -> bool {
    matches!(c, '\u{e00}'..='\u{e7f}' | '\u{3001}'..='\u{30ff}' | '\u{3400}'..='\u{9fff}' | '\u{20000}'..='\u{3ffff}')
}

#[cfg(test)]
mod tests {
    use super::*;
    use sha2::{Digest, Sha256};

    #[test]
    fn table_of_format_version_7_is_frozen() {
        let hash = "9fcd2fecd399b1fb913e15549d2bc414b9f69d14f04dde50e97e3d247bf7ced1";
        assert_eq!(hex::encode(Sha256::digest(TABLE_TEXT)), hash, "replicas would route differently");
    }

    #[test]
    fn table_folds_like_the_search() {
        let listed = TABLE.iter().map(|entry| entry.character);
        let all = listed.chain('\0'..='\u{52f}').chain('\u{ac00}'..='\u{d7a3}').filter(|c| plain_form(*c) == Some(*c));
        // The Thai words have the same two marks in both orders.
        let words = ["ป\u{e39}\u{e48}", "ป\u{e48}\u{e39}", "мои\u{306}"].map(str::to_owned);
        for text in all.map(String::from).chain(words) {
            assert_eq!(String::from_iter(folded(&text)), crate::text::folded(&text), "{text:?}");
            assert_eq!(lowercase(&text), String::from_iter(crate::text::caseless(&text)), "{text:?}");
        }
    }

    #[test]
    fn reduced_texts_are_not_copied() {
        for text in ["cancel my order", "退款", "订单123", "где заказ"] {
            assert!(matches!(wording(text), Cow::Borrowed(_)), "{text}");
            assert!(matches!(lowercase(text), Cow::Borrowed(_)), "{text}");
        }
        assert_eq!(wording("订单 123"), "订单123");
        assert!(Folding::Wording.test("VIP Order", |reduced| reduced == "vip order"));
    }

    #[test]
    fn texts_that_read_the_same_have_the_same_wording() {
        for (expected, written) in [
            ("cancel my order", "Cancel\u{a0}my  ORDER"),
            ("cancel my order", "cancel my \r\n\torder"),
            ("cancel my order", "ｃａｎｃｅｌ\u{3000}my \u{200b} order"),
            ("cancel my order", "can\u{ad}cel \u{200e}my\u{202c} order"),
            ("resume", "Re\u{301}sumé"),
            ("can't", "can\u{2019}t"),
            ("can't", "can\u{b4}t"),
            ("\"e-mail\"", "\u{201e}E\u{2011}Mail\u{201c}"),
            ("申请退款", "申请退\r\n款"),
            ("订单123,谢谢", "订单 １２３，\n谢谢"),
            ("\u{2764}", "\u{2764}\u{fe0f}"),
            (" vip ", "\n VIP  "),
        ] {
            assert_eq!(wording(written), expected, "{written:?}");
        }
        assert_ne!(wording("now here"), wording("nowhere"));
    }
}
