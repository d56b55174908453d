//! Converts the codes that WeChat puts in a visitor's text: emoji, and the placeholder of a sticker.

use crate::Content;
use std::cmp::Reverse;
use std::sync::LazyLock;

/// The text that replaces a sticker, in the visitor's language and without its brackets.
const STICKERS: [&str; 3] =
    ["收到不支持的消息类型，暂无法显示", "收到不支援的訊息類型，無法顯示", "Unsupported Message"];

/// Codes and their replacements, longest code first.
/// A line of the file has the closest emoji, or a name if there is none, and then its codes.
static CODES: LazyLock<Vec<(&str, &str)>> = LazyLock::new(|| {
    let rows = include_str!("emoji.tsv").lines().filter_map(|line| line.split_once('\t'));
    let mut all: Vec<_> = rows.flat_map(|(emoji, codes)| codes.split('\t').map(move |code| (code, emoji))).collect();
    all.sort_by_key(|(code, _)| Reverse(code.len()));
    all
});

/// The content of a text message.
pub fn content(text: &str) -> Content {
    let inner = text.strip_prefix(['[', '【']).and_then(|rest| rest.strip_suffix([']', '】']));
    if inner.is_some_and(|inner| STICKERS.iter().any(|sticker| sticker.eq_ignore_ascii_case(inner))) {
        return Content::Unsupported("sticker".into());
    }
    Content::text(with_emoji(text))
}

pub fn with_emoji(mut rest: &str) -> String {
    let mut text = String::with_capacity(rest.len());
    while let Some(at) = rest.find(['/', '[']) {
        let (before, from) = rest.split_at(at);
        let known = CODES.iter().find(|(code, _)| starts_with_code(from, code));
        let (length, replacement) = known.map_or((1, &from[..1]), |(code, emoji)| (code.len(), *emoji));
        text.extend([before, replacement]);
        rest = &from[length..];
    }
    text + rest
}

/// One line for each value that is not empty, such as the title and the URL of a link.
pub fn lines(values: &[String]) -> Content {
    let filled: Vec<&str> = values.iter().map(|value| value.trim()).filter(|value| !value.is_empty()).collect();
    Content::text(filled.join("\n"))
}

/// A code that is a word must be the whole word, so that `/:v` does not match in `/api/:version`.
fn starts_with_code(text: &str, code: &str) -> bool {
    let is_word = |text: &str| text.starts_with(|char: char| char.is_ascii_lowercase());
    text.strip_prefix(code).is_some_and(|after| !(code.strip_prefix("/:").is_some_and(is_word) && is_word(after)))
}
