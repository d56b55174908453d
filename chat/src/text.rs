//! Normalizes text for searching, so that `Café`, `CAFE` and `ｃａｆｅ` all match.
//! Invariant: only reads use this module. Unicode tables can differ between builds, so replicated state must not depend
//! on it.

use icu_normalizer::{ComposingNormalizerBorrowed, DecomposingNormalizerBorrowed};
use std::borrow::Cow;

/// NFKD: separates letters from their accents, and replaces compatibility forms such as full-width letters.
const NFKD: DecomposingNormalizerBorrowed<'static> = DecomposingNormalizerBorrowed::new_nfkd();

/// NFKC: joins letters with their accents, and replaces compatibility forms such as full-width letters.
const NFKC: ComposingNormalizerBorrowed<'static> = ComposingNormalizerBorrowed::new_nfkc();

/// The fewest digits of a phone number, without its prefixes.
const PHONE_DIGITS_MIN: usize = 6;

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

/// Like `folded`, but also removes the separators inside numbers, and the punctuation that people vary in names and
/// IDs: `+49 170-12 34` becomes `+491701234`, and `O’Brien` becomes `obrien`.
pub fn folded_without_separators(text: &str) -> String {
    let folded = folded(text);
    let mut out = String::with_capacity(folded.len());
    let mut rest = folded.as_str();
    while let Some(c) = rest.chars().next() {
        if !is_inside_name(c) && !matches!(c, ',' | '#' | '_' | '<' | '>' | '(' | ')' | '"') {
            out.push(c);
        }
        rest = &rest[c.len_utf8()..];
        if c.is_ascii_digit() {
            let after = rest.trim_start_matches(is_inside_number);
            if after.starts_with(|next: char| next.is_ascii_digit()) {
                rest = after;
            }
        }
    }
    out
}

/// Splits a search for customers into its terms. A phone number loses its prefix, so that it matches with any other.
pub fn search_terms(text: &str) -> Vec<String> {
    let term = |word: &str| {
        let word = word.to_lowercase();
        let word = word.strip_prefix("mailto:").or(word.strip_prefix("tel:")).unwrap_or(&word);
        phone_term(word).unwrap_or_else(|| word.to_owned())
    };
    phone_term(text.trim()).map_or_else(|| text.split_whitespace().map(term).collect(), |phone| vec![phone])
}

fn phone_term(text: &str) -> Option<String> {
    let text = folded_without_separators(text);
    let digits = text.trim_start_matches('+').trim_start();
    let has_plus = text.starts_with('+');
    let local = digits.strip_prefix('0').filter(|local| is_phone_number(local));
    national_number(digits, has_plus).or(local).map(str::to_owned)
}

/// Returns an international phone number without its country code and trunk prefix: `1701234567` for `+491701234567`
/// or `00491701234567`. `digits` is what follows the plus sign.
pub fn national_number(digits: &str, has_plus: bool) -> Option<&str> {
    let digits = if has_plus { digits } else { digits.strip_prefix("00")? };
    // No country code of ITU-T E.164 begins with another one, so its first two digits give its length.
    let code_length = match digits.get(..2)?.parse::<u8>().ok()? {
        0..=9 => return None,
        10..=19 | 70..=79 => 1,
        20 | 27 | 30..=34 | 36 | 39..=41 | 43..=49 | 51..=58 | 60..=66 | 81 | 82 | 84 | 86 | 90..=95 | 98 => 2,
        _ => 3,
    };
    Some(digits.get(code_length..)?.trim_start_matches('0')).filter(|number| is_phone_number(number))
}

fn is_phone_number(digits: &str) -> bool {
    digits.len() >= PHONE_DIGITS_MIN && digits.bytes().all(|byte| byte.is_ascii_digit())
}

/// Whether this character is a hyphen or an apostrophe, as in `Anne-Marie O’Brien`.
pub fn is_inside_name(c: char) -> bool {
    matches!(c, '-' | '\u{2010}'..='\u{2013}' | '\'' | '’' | 'ʼ')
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
            assert_eq!(folded_without_separators(text), "+491701234", "{text}");
        }
        assert_eq!(folded_without_separators("Room 5 - B 6\n7"), "room 5  b 6\n7");
    }

    #[test]
    fn details_match_however_they_are_typed() {
        let matches = |details: &str, typed: &str| {
            let details = folded_without_separators(details);
            search_terms(typed).iter().all(|term| details.contains(&folded_without_separators(term)))
        };
        for (details, typed) in [
            ("+44 20 7946 0999", &["02079460999", "020 7946 0999", "0044 20 7946 0999", "+44 (0)20 7946 0999"][..]),
            ("0171 7654321", &["+49 171 7654321", "(0171) 765-4321", "tel:+491717654321"]),
            ("13900139000", &["+8613900139000", "（＋８６）139 0013 9000", "9000", "00139000"]),
            ("(202) 555-0147", &["+1 202 555 0147"]),
            ("087 123 4567", &["+353 87 123 4567"]),
            ("Sean O’Brien", &["O'Brien", "obrien", "O'Brien, Sean"]),
            ("Anne-Marie", &["annemarie", "anne marie"]),
            ("mia@home.example", &["<Mia@home.example>", "mailto:mia@home.example"]),
            ("AB-10442", &["ab10442", "#AB_10442", "10442", "0442"]),
        ] {
            for typed in typed {
                assert!(matches(details, typed), "{details}: {typed}");
            }
        }
        assert!(!matches("13900139000", "+86 138 0013 9000") && !matches("Ryan Adams", "ana"));
        assert!(!matches("user 7", "007"));
    }
}
