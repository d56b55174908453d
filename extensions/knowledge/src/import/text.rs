//! Text helpers for all formats: cleaning, recognizing questions, and splitting long passages.

use crate::detect::half_width;
pub(super) use crate::markdown::regex;
use regex::Regex;
use std::sync::LazyLock;

/// Maximum size of a passage, in bytes. An LLM reads up to ten at once, so they are much shorter than the limit for an
/// entry.
const PASSAGE_BYTES_MAX: usize = 4_000;

/// Converts all line breaks to `\n`, and removes control characters and invisible marks.
pub fn clean(text: &str) -> String {
    // CR CR LF is what a program writes on Windows when it converts line breaks twice.
    let text = text.replace("\r\r\n", "\n").replace("\r\n", "\n");
    let convert = |c: char| match c {
        '\n' | '\r' | '\u{b}' | '\u{c}' | '\u{85}' | '\u{2028}' | '\u{2029}' => Some('\n'),
        '\u{feff}' | '\u{200b}' => None,
        _ => Some(c).filter(|c| *c == '\t' || !c.is_control()),
    };
    text.chars().filter_map(convert).collect()
}

/// Joins the words of the text with single spaces.
pub fn one_line(text: &str) -> String {
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

/// Returns the letters and digits in lower case, for comparisons that ignore spelling details.
pub fn key(text: &str) -> String {
    text.chars().map(half_width).filter(|c| c.is_alphanumeric()).flat_map(char::to_lowercase).collect()
}

/// Returns the first letters and digits of an answer, by which two renderings of it can be compared.
pub fn start_key(markdown: &str) -> String {
    key(&crate::markdown::to_plain(&markdown[..markdown.floor_char_boundary(1_000)])).chars().take(24).collect()
}

/// Whether the character can be the icon of an accordion, or a permalink.
pub fn is_icon(c: char) -> bool {
    "+＋−–×¶›»⌃⌄🔗".contains(c)
        || matches!(c, '\u{2190}'..='\u{21ff}' | '\u{25a0}'..='\u{25ff}' | '\u{2795}'..='\u{27bf}')
        || matches!(c, '\u{276e}' | '\u{276f}' | '\u{e000}'..='\u{f8ff}' | '\u{fe0f}')
}

/// Removes the icons around a title. Signs that can be part of a word, as in "C++", are only removed from a question.
pub fn without_icons(title: &str) -> &str {
    let question = title.trim_matches(|c| is_icon(c) || " -#>".contains(c));
    if ends_with_question_mark(question) {
        question
    } else {
        title.trim_matches(|c| c == ' ' || c != '+' && is_icon(c))
    }
}

/// Shortens the text to at most this many bytes, including an ellipsis.
pub fn shorten(text: &str, bytes_max: usize) -> String {
    match text.len() <= bytes_max {
        true => text.to_owned(),
        false => format!("{}…", text[..text.floor_char_boundary(bytes_max - '…'.len_utf8())].trim_end()),
    }
}

/// Quotes the start of a user's text for a warning.
pub fn quote(text: &str) -> String {
    format!("\"{}\"", one_line(&shorten(text, 80)))
}

pub fn ends_with_question_mark(text: &str) -> bool {
    text.trim_end().ends_with(['?', '？', '؟'])
}

/// Whether a heading or cell reads like something that a visitor would ask.
pub fn is_question(text: &str) -> bool {
    static WORDING: LazyLock<Regex> = LazyLock::new(|| {
        regex(concat!(
            "(?i)^(?:(?:how|what|where|when|why|who|which) (?:do|does|did|can|is|are|will|should|if|to|much|many|long|happens|not)(?:n?['’]t)? ",
            "|(?:can|could|do|does|is|are|will|should|may) (?:i|you|we|it|my|the|there|this) |(?:i|i'm|i’m|i've|my) )",
            "|[?？] *[(（]|如何|怎[么麼样樣]|什[么麼]|是否|能否|可否|能不能|可不可以|有[没沒]有|多久|多少|哪|[吗嗎呢]$"
        ))
    });
    text.len() <= crate::QUESTION_BYTES_MAX && (ends_with_question_mark(text) || WORDING.is_match(text))
}

/// Removes a number such as `3.`, `2.1`, `(4)` or `五、` from the start of a question.
pub fn without_number(text: &str) -> &str {
    static NUMBER: LazyLock<Regex> = LazyLock::new(|| {
        regex(
            r"^(?:(?:[0-9]{1,3}(?:\.[0-9]{1,3})*[.)]|[0-9]{1,3}[、．）]|[(（][0-9]{1,3}[)）]|[一二三四五六七八九十]{1,3}、)\s*|[0-9]{1,2}\.[0-9]{1,2} )([^0-9\s])",
        )
    });
    let rest = NUMBER.captures(text).and_then(|found| found.get(1)).map_or(text, |first| &text[first.start()..]);
    // "1.9 kg" is a quantity.
    if rest.starts_with(char::is_lowercase) && !text.contains(". ") { text } else { rest }
}

/// Splits a cell into phrasings, at line breaks and at `|`.
pub fn phrasings(cell: &str) -> impl Iterator<Item = &str> {
    cell.split(['\n', '|', '｜']).map(str::trim).filter(|phrasing| !phrasing.is_empty())
}

/// Splits a long text at the last paragraph, line, sentence or word that fits.
pub fn passages(mut text: &str) -> Vec<&str> {
    let mut passages = Vec::new();
    while text.len() > PASSAGE_BYTES_MAX {
        let head = &text[..text.floor_char_boundary(PASSAGE_BYTES_MAX)];
        let ends = ["\n\n", "\n", "。", ". ", " "].into_iter().filter_map(|it| Some(head.rfind(it)? + it.len()));
        let end = ends.into_iter().find(|end| *end > PASSAGE_BYTES_MAX / 4).unwrap_or(head.len());
        passages.push(text[..end].trim());
        text = text[end..].trim_start();
    }
    passages.push(text.trim());
    passages.retain(|passage| !passage.is_empty());
    passages
}
