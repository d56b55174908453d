//! Removes the HTML comments of a Markdown document, except in code.
//! Invariant: every line keeps its number.

use crate::import::Collector;
use crate::import::text::regex;
use regex::{Captures, Regex};
use std::borrow::Cow;
use std::sync::LazyLock;

/// Replaces a line that had only comments. NUL is safe, because control characters were already removed.
pub const REMOVED: &str = "\0";

pub fn remove<'a>(text: &'a str, out: &mut Collector) -> Cow<'a, str> {
    // Code and escapes match too, so that no comment starts within them.
    static TOKEN: LazyLock<Regex> = LazyLock::new(|| {
        let fence = r"(?m:^(?:[^\S\n]*```+[^`\n]*|~~~+[^~\n]{0,16})$)";
        regex(&format!(r"{fence}(?s:.*?)(?:{fence}|\z)|``.*?``|`[^`\n]*`|\\[\\`<]|<!--(?s:.*?)(?:-->|\z)"))
    });
    if !text.contains("<!--") {
        return text.into();
    }
    let marked = TOKEN.replace_all(text, |found: &Captures<'_>| {
        let token = &found[0];
        if !token.starts_with("<!--") {
            return token.to_owned();
        }
        if !token.ends_with("-->") {
            let before = text[..found.get_match().start()].trim_end_matches([' ', '\t']);
            if !before.is_empty() && !before.ends_with('\n') {
                return token.to_owned();
            }
            let place = format!("line {}", before.matches('\n').count() + 1);
            out.warn(&place, "skipped the rest of the file, because a comment is not closed");
        }
        [REMOVED, &"\n\0".repeat(token.matches('\n').count())].concat()
    });
    let mut result = String::with_capacity(marked.len());
    for line in marked.lines() {
        if line.contains(REMOVED) {
            let rest = line.replace(" \0 ", " ").replace(REMOVED, "");
            result.push_str(if rest.trim().is_empty() { REMOVED } else { rest.trim_end() });
        } else {
            result.push_str(line);
        }
        result.push('\n');
    }
    result.into()
}
