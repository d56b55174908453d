//! Escapes what Markdown would change in text that was not written as Markdown, such as the cell of a spreadsheet.
//! Bold text, lists, links and code still work there.

use super::text::regex;
use crate::markdown::{is_fence, numbered_item};
use regex::{Captures, Regex};
use std::sync::LazyLock;

/// Returns Markdown that shows the backslashes and the numbers of lines as they were typed.
pub fn escape(text: &str) -> String {
    let mut is_code = false;
    // The number of the list item above, or 0.
    let mut last = 0;
    let escape_number = |line: &str| {
        is_code ^= is_fence(line);
        if line.is_empty() || line.starts_with(char::is_whitespace) {
            return line.to_owned();
        }
        let digits = line.split('.').next().filter(|_| !is_code && numbered_item(line).is_some());
        let number: u32 = digits.and_then(|digits| digits.parse().ok()).unwrap_or(0);
        // A list counts by itself, so it would show another number. It may be numbered with only ones.
        let is_next = number == last + 1 || (last, number) == (1, 1);
        let is_renumbered = last > 0 && digits.is_some() && !is_next;
        last = if is_next { number } else { 0 };
        if is_renumbered { line.replacen('.', "\\.", 1) } else { line.to_owned() }
    };
    escape_backslashes(text).split('\n').map(escape_number).collect::<Vec<_>>().join("\n")
}

pub fn escape_backslashes(text: &str) -> String {
    // Code and URLs match too, because they have no escapes.
    static TOKEN: LazyLock<Regex> = LazyLock::new(|| regex(r"```(?s:.*?)```|`[^`\n]+`|https?://[!-~]+|\\+"));
    let escaped = TOKEN.replace_all(text, |found: &Captures<'_>| {
        let token = &found[0];
        let rest = &text[found.get_match().end()..];
        let ends_line = rest.trim_start_matches([' ', '\t']).starts_with('\n');
        let is_markup = token.len() > 1 || ends_line || rest.starts_with(|c: char| c.is_ascii_punctuation());
        token.repeat(if token.starts_with('\\') && is_markup { 2 } else { 1 })
    });
    escaped.into_owned()
}
