//! Normalizes text and splits it into units: words, Han characters and emoji.

use std::collections::HashMap;
use std::sync::LazyLock;

use crate::unicode;

/// Only this many characters of a question or phrasing are matched.
const TEXT_CHARS_MAX: usize = 1000;

const FUNCTION_WORDS: &str = include_str!("../data/function-words.txt");
const COURTESY_WORDS: &str = include_str!("../data/courtesy-words.txt");
/// The most units in an item of those lists.
const LISTED_UNITS_MAX: usize = 4;

static LISTED: LazyLock<HashMap<&str, Role>> = LazyLock::new(|| {
    let items = |list: &'static str, role| list.trim().split([',', '\n']).map(move |item| (item.trim(), role));
    items(FUNCTION_WORDS, Role::Function).chain(items(COURTESY_WORDS, Role::Courtesy)).collect()
});

/// Returns the text in NFKC and lower case, with one space in place of any punctuation and spacing.
///
/// Apostrophes, invisible characters and spaces next to Han characters are dropped.
/// Texts with the same result count as the same question.
pub fn normalize(text: &str) -> String {
    let mut normalized = String::with_capacity(text.len());
    let mut gap = false;
    for c in unicode::fold(text) {
        if matches!(c, '\'' | '’' | '\u{fe00}'..='\u{fe0f}') || unicode::is_invisible(c) {
            continue;
        }
        if !unicode::is_in_word(c) && !is_single_char_unit(c) {
            gap = true;
            continue;
        }
        if gap
            && !is_single_char_unit(c)
            && normalized.chars().next_back().is_some_and(|last| !is_single_char_unit(last))
        {
            normalized.push(' ');
        }
        gap = false;
        normalized.push(c);
    }
    normalized
}

pub(crate) fn truncate(text: &str) -> &str {
    text.char_indices().nth(TEXT_CHARS_MAX).map_or(text, |(end, _)| &text[..end])
}

/// The normalized form of the part of a text that is matched. NFKC can make a text longer, so it is cut twice.
pub(crate) fn key(text: &str) -> String {
    truncate(&normalize(truncate(text))).to_owned()
}

pub(crate) struct Unit<'a> {
    pub text: &'a str,
    pub role: Role,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Role {
    Content,
    /// Such as "the", "can" or "的".
    Function,
    /// Such as "hello", "please" or "请问".
    Courtesy,
}

pub(crate) fn units(normalized: &str) -> Vec<Unit<'_>> {
    let mut spans: Vec<(usize, usize)> = Vec::new();
    let mut in_word = false;
    for (at, c) in normalized.char_indices() {
        let is_letter = c != ' ' && !is_single_char_unit(c);
        match spans.last_mut() {
            Some(word) if in_word && is_letter => word.1 = at + c.len_utf8(),
            _ if c != ' ' => spans.push((at, at + c.len_utf8())),
            _ => {}
        }
        in_word = is_letter;
    }
    let mut units = Vec::with_capacity(spans.len());
    let mut rest = &spans[..];
    while !rest.is_empty() {
        let listed = (1..=rest.len().min(LISTED_UNITS_MAX))
            .rev()
            .find_map(|count| Some((count, *LISTED.get(&normalized[rest[0].0..rest[count - 1].1])?)));
        let (count, role) = listed.unwrap_or((1, Role::Content));
        units.extend(rest[..count].iter().map(|&(start, end)| Unit { text: &normalized[start..end], role }));
        rest = &rest[count..];
    }
    units
}

/// Whether the character is a unit by itself: kana, Han or emoji.
pub(crate) fn is_single_char_unit(c: char) -> bool {
    is_han_or_kana(c) || matches!(c, '\u{2600}'..='\u{27bf}' | '\u{1f300}'..='\u{1faff}')
}

pub(crate) fn is_han_or_kana(c: char) -> bool {
    matches!(c, '\u{3041}'..='\u{30fa}' | '\u{3400}'..='\u{9fff}' | '\u{f900}'..='\u{faff}' | '\u{20000}'..='\u{323af}')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn normalize_ignores_case_width_and_punctuation() {
        assert_eq!(normalize("  What’s  the ＰＲＩＣＥ?!\n(in-store) "), "whats the price in store");
        assert_eq!(normalize("你好， iPhone 15 有货吗？"), "你好iphone 15有货吗");
        assert_eq!(normalize("re\u{200b}fund cafe\u{301}"), "refund café");
        assert_eq!(normalize("???"), "");
    }

    #[test]
    fn normalize_keeps_emoji_and_combining_marks() {
        assert_eq!(normalize("❤\u{fe0f} !"), "❤");
        assert_eq!(normalize("नमस्ते"), "नमस्ते");
    }

    #[test]
    fn greetings_and_function_words_are_recognized() {
        let found: Vec<_> = units("good morning my sofa请问退货").iter().map(|unit| (unit.text, unit.role)).collect();
        let (courtesy, function) = (Role::Courtesy, Role::Function);
        let english = [("good", courtesy), ("morning", courtesy), ("my", function), ("sofa", Role::Content)];
        assert_eq!(
            found,
            [english, [("请", courtesy), ("问", courtesy), ("退", Role::Content), ("货", Role::Content)]].concat()
        );
    }

    #[test]
    fn listed_words_are_normalized() {
        for item in LISTED.keys() {
            assert_eq!(&normalize(item), item);
            assert!(units(item).len() <= LISTED_UNITS_MAX, "{item}");
        }
    }
}
