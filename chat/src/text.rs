//! Normalizes text for searching, so that `Café`, `CAFE` and `ｃａｆｅ` all match.
//! Invariant: only reads use this module. Unicode tables can differ between builds, so replicated state must not depend
//! on it.

use icu_normalizer::{ComposingNormalizerBorrowed, DecomposingNormalizerBorrowed};
use std::borrow::Cow;

/// NFKD: separates letters from their accents, and replaces compatibility forms such as full-width letters.
const NFKD: DecomposingNormalizerBorrowed<'static> = DecomposingNormalizerBorrowed::new_nfkd();

/// NFKC: joins letters with their accents, and replaces compatibility forms such as full-width letters.
const NFKC: ComposingNormalizerBorrowed<'static> = ComposingNormalizerBorrowed::new_nfkc();

/// Normalizes the text to NFKC, which keeps accents: `ｃａｆé` becomes `café`.
pub fn normalized(text: &str) -> Cow<'_, str> {
    NFKC.normalize(text)
}

/// Normalizes the text, converts it to lower case, and removes accents.
pub fn folded(text: &str) -> String {
    if text.is_ascii() {
        return text.to_ascii_lowercase();
    }
    let mut out = String::with_capacity(text.len());
    for c in NFKD.normalize_iter(text.chars()).flat_map(char::to_lowercase) {
        match c {
            // In Cyrillic, й is a separate letter, but ё is usually written as е.
            '\u{306}' if out.ends_with('и') => out.push(c),
            _ if is_accent(c) => {}
            'ß' => out.push_str("ss"),
            'æ' => out.push_str("ae"),
            'œ' => out.push_str("oe"),
            'þ' => out.push_str("th"),
            'ø' => out.push('o'),
            'đ' | 'ð' => out.push('d'),
            'ł' => out.push('l'),
            'ı' => out.push('i'),
            'ς' => out.push('σ'),
            _ => out.push(c),
        }
    }
    out
}

/// Compares two names or labels case-insensitively.
pub fn is_same(one: &str, other: &str) -> bool {
    one == other || caseless(one).eq(caseless(other))
}

/// Converts to lower case, with one form of the Greek sigma, so that the result does not depend on a letter's position.
pub fn caseless(text: &str) -> impl Iterator<Item = char> + '_ {
    text.chars().flat_map(char::to_lowercase).map(|c| if c == 'ς' { 'σ' } else { c })
}

/// Finds `name` in `names`, ignoring case. An exact match wins, because earlier releases allowed names that differ only
/// in case.
pub fn find_name<'a>(names: impl Iterator<Item = &'a str> + Clone, name: &str) -> Option<&'a str> {
    names
        .clone()
        .find(|candidate| *candidate == name)
        .or_else(|| names.clone().find(|candidate| is_same(candidate, name)))
}

/// Like `folded`, but also removes separators inside numbers: `+49 170-12 34` becomes `+491701234`.
pub fn folded_with_whole_numbers(text: &str) -> String {
    let folded = folded(text);
    let mut out = String::with_capacity(folded.len());
    let mut rest = folded.as_str();
    while let Some(c) = rest.chars().next() {
        out.push(c);
        rest = &rest[c.len_utf8()..];
        let after = rest.trim_start_matches(is_inside_number);
        if c.is_ascii_digit() && after.starts_with(|next: char| next.is_ascii_digit()) {
            rest = after;
        }
    }
    out
}

/// Whether this character is commonly used to group the digits of a number.
pub fn is_inside_number(c: char) -> bool {
    matches!(
        c,
        ' ' | '\u{a0}' | '\u{2009}' | '\u{202f}' | '-' | '\u{2010}'..='\u{2013}' | '.' | ',' | '\'' | '/' | '(' | ')'
    )
}

/// Whether a character modifies the preceding letter, like an accent or a joiner in Persian or Hindi.
pub fn is_part_of_letter(c: char) -> bool {
    // The virama and the nukta have the same offset in the Unicode block of each Indic script.
    let is_indic = matches!(c, '\u{900}'..='\u{dff}') && matches!(c as u32 & 0x7f, 0x3c | 0x4d);
    is_accent(c) || is_indic || c == '\u{dca}'
}

/// Whether a character is ignored in comparisons: accents, Arabic and Hebrew vowel points, and invisible characters.
fn is_accent(c: char) -> bool {
    matches!(
        c,
        '\u{300}'..='\u{36f}'
            | '\u{1ab0}'..='\u{1aff}'
            | '\u{1dc0}'..='\u{1dff}'
            | '\u{20d0}'..='\u{20ff}'
            | '\u{fe20}'..='\u{fe2f}'
            | '\u{591}'..='\u{5bd}' | '\u{5bf}' | '\u{5c1}' | '\u{5c2}' | '\u{5c4}' | '\u{5c5}' | '\u{5c7}'
            | '\u{610}'..='\u{61a}' | '\u{640}' | '\u{64b}'..='\u{65f}' | '\u{670}'
            | '\u{ad}' | '\u{200b}'..='\u{200d}' | '\u{2060}' | '\u{feff}'
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn spelling_variants_fold_to_the_same_text() {
        for (folded_form, written) in [
            ("cafe", &["café", "CAFÉ", "cafe\u{301}", "Cafe", "ｃａｆé", "ＣＡＦＥ"][..]),
            ("strasse", &["Straße", "STRASSE", "STRAẞE"]),
            ("istanbul", &["İstanbul", "istanbul", "ISTANBUL"]),
            ("елка", &["ёлка", "Елка"]),
            ("οδοσ", &["οδός", "ΟΔΟΣ"]),
            ("محمد", &["مُحَمَّد", "محمـــد"]),
            ("退款", &["退款"]),
        ] {
            for text in written {
                assert_eq!(folded(text), folded_form, "{text}");
            }
        }
        assert_eq!(folded("мой"), folded("мои\u{306}"));
        assert_ne!(folded("мой"), folded("мои"));
    }

    #[test]
    fn find_name_ignores_case_and_prefers_an_exact_match() {
        let names = ["vip", "Refund", "refund"];
        let found = |name: &str| find_name(names.into_iter(), name);
        assert_eq!((found("VIP"), found("refund"), found("REFUND")), (Some("vip"), Some("refund"), Some("Refund")));
        assert_eq!(found("vips"), None);
    }

    #[test]
    fn names_compare_case_insensitively() {
        assert!(is_same("VIP", "vip") && is_same("Größe", "GRÖßE") && is_same("退款", "退款"));
        assert!(is_same("οδος", "ΟΔΟΣ") && is_same("οδος", "οδοσ"));
        assert!(!is_same("vip", "vi") && !is_same("café", "cafe"));
    }

    #[test]
    fn folding_removes_separators_inside_numbers() {
        for text in ["+49 170 12-34", "+49 (170) 1234", "+49 170/1234", "+４９ １７０ １２３４"] {
            assert_eq!(folded_with_whole_numbers(text), "+491701234", "{text}");
        }
        assert_eq!(folded_with_whole_numbers("Room 5 - B 6\n7"), "room 5 - b 6\n7");
    }
}
