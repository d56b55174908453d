//! Rules that classify a visitor's message in English and Chinese, and extract entities from it.
//! Invariant: time is linear in the message. The built-in expressions are compiled on first use.

mod entities;
mod intents;
mod lines;
#[cfg(test)]
mod tests;

pub use entities::{Pattern, entities};
pub use intents::{is_upset, requests_human};
pub use lines::{Classified, LineClass, Phrases, has_question_mark, is_question, words};

/// Compiles the built-in expressions, so that the first question does not wait for them.
pub fn warm_up() {
    let _ = (requests_human("a"), is_upset("a"), Phrases::default().classify("a"), entities("1", &[]));
}

/// Whether the text is mainly Chinese. Product names and numbers in it do not count against that.
pub fn is_chinese(text: &str) -> bool {
    let han = text.chars().filter(|c| is_han(*c)).count();
    let kana_or_hangul = text.chars().filter(|c| matches!(c, 'ぁ'..='ヺ' | '가'..='힣')).count();
    let words = text.split(|c: char| is_han(c) || c.is_whitespace());
    let latin_words = words.filter(|word| word.contains(|c: char| c.is_ascii_alphabetic())).count();
    han > 0 && han >= latin_words && kana_or_hangul * 5 < han
}

/// Only detects the language, so it need not match the ranges of the encoder's tokenizer or the search index.
pub(crate) fn is_han(c: char) -> bool {
    matches!(c, '\u{3400}'..='\u{9fff}' | '\u{f900}'..='\u{faff}' | '\u{20000}'..='\u{323af}')
}

/// Maps full-width letters, digits, punctuation and spaces to ASCII.
pub(crate) fn half_width(c: char) -> char {
    match c {
        '！'..='～' => char::from_u32(u32::from(c) - 0xfee0).unwrap_or(c),
        '\u{3000}' | '\u{a0}' => ' ',
        _ => c,
    }
}

fn builtin(pattern: &str) -> regex::Regex {
    // ASCII word boundaries keep the fast engine on Chinese text, and also separate a number from a Chinese word.
    regex::Regex::new(&pattern.replace(r"\b", r"(?-u:\b)")).expect("tests compile every built-in expression")
}
