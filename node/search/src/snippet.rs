//! Extracts the snippet of a text that shows the match. Invariant: its parts are plain text, in their original order.

use super::query::ParsedQuery;
use super::words::words_of_text;

/// The maximum length of a snippet, in characters.
const SNIPPET_CHARS_MAX: usize = 200;
/// The maximum number of characters before the first match.
const CHARS_BEFORE_MAX: usize = 40;
/// Marks where the text was truncated.
const ELLIPSIS: &str = "…";

/// A snippet around the first match, in parts. `true` marks a part that matches. Returns `None` if the text is empty or
/// lacks a word: an erasure rewrites headers in place, so the index may still have words that a text has lost.
pub fn snippet(text: &str, parsed: Option<&ParsedQuery>) -> Option<Vec<(String, bool)>> {
    snippet_beside(text, "", parsed)
}

/// Like `snippet`, but the text may lack the words that are in `headers`.
pub fn snippet_beside(text: &str, headers: &str, parsed: Option<&ParsedQuery>) -> Option<Vec<(String, bool)>> {
    if text.is_empty() {
        return None;
    }
    let found = match parsed {
        Some(parsed) => found(text, headers, parsed)?,
        None => Vec::new(),
    };
    let (from, to) = snippet_range(text, found.first().map_or(0, |(from, _)| *from));
    let mut parts = Parts::default();
    if from > 0 {
        parts.push(ELLIPSIS, false);
    }
    let mut at = from;
    for (first, end) in found {
        let (first, end) = (first.clamp(at, to), end.clamp(at, to));
        parts.push(&text[at..first], false);
        parts.push(&text[first..end], true);
        at = end;
    }
    parts.push(&text[at..to], false);
    if to < text.len() {
        parts.push(ELLIPSIS, false);
    }
    Some(parts.0)
}

#[derive(Default)]
struct Parts(Vec<(String, bool)>);

impl Parts {
    fn push(&mut self, text: &str, is_found: bool) {
        match self.0.last_mut() {
            _ if text.is_empty() => {}
            Some((last, kind)) if *kind == is_found => last.push_str(text),
            _ => self.0.push((text.to_owned(), is_found)),
        }
    }
}

/// The byte ranges of the matching words, in ascending order and without overlaps. `None`: both texts lack a word.
fn found(text: &str, headers: &str, parsed: &ParsedQuery) -> Option<Vec<(usize, usize)>> {
    let mut all = words_of_text(text);
    let own_len = all.len();
    all.extend(words_of_text(headers));
    if !parsed.has_words_in(&all) {
        return None;
    }
    all.truncate(own_len);
    let mut ranges: Vec<(usize, usize)> =
        all.into_iter().filter(|word| parsed.matches_word(word)).map(|word| (word.from, word.to)).collect();
    ranges.sort_unstable();
    let mut merged: Vec<(usize, usize)> = Vec::new();
    for (from, to) in ranges {
        match merged.last_mut() {
            Some(last) if from <= last.1 => last.1 = last.1.max(to),
            _ => merged.push((from, to)),
        }
    }
    Some(merged)
}

/// The byte range of the snippet that contains the byte `first`.
fn snippet_range(text: &str, first: usize) -> (usize, usize) {
    let before = text[..first].char_indices().rev().take(CHARS_BEFORE_MAX).last();
    let from = before.map_or(first, |(at, _)| at);
    let to = text[from..].char_indices().nth(SNIPPET_CHARS_MAX).map_or(text.len(), |(at, _)| from + at);
    (from, to)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn snippet_for(text: &str, query: &str) -> Vec<(String, bool)> {
        snippet(text, ParsedQuery::read(query).unwrap().as_ref()).unwrap()
    }

    fn part(text: &str, is_found: bool) -> (String, bool) {
        (text.to_owned(), is_found)
    }

    #[test]
    fn snippet_highlights_the_matches() {
        assert_eq!(
            snippet_for("我想申请退款, my Refunds", "退款 refund"),
            [part("我想申请", false), part("退款", true), part(", my ", false), part("Refunds", true)]
        );
        assert_eq!(snippet_for("申请退款", "\"申请退款\""), [part("申请退款", true)], "adjacent matches merge");
        assert_eq!(snippet_for("<b>退款</b>", "退款"), [part("<b>", false), part("退款", true), part("</b>", false)]);
        assert_eq!(snippet_for("call 13800138000", "8000"), [part("call ", false), part("13800138000", true)]);
        assert_eq!(snippet_for("whatever", ""), [part("whatever", false)]);
    }

    #[test]
    fn text_that_is_empty_or_lacks_a_word_has_no_snippet() {
        assert_eq!(snippet("", None), None);
        assert_eq!(snippet("a parcel", ParsedQuery::read("lost parcel").unwrap().as_ref()), None);
    }

    #[test]
    fn long_text_is_cut_around_the_match_at_character_boundaries() {
        let text = format!("{}退款{}", "好".repeat(300), "的".repeat(300));
        let parts = snippet_for(&text, "退款");
        assert_eq!(parts[0], part(&format!("…{}", "好".repeat(CHARS_BEFORE_MAX)), false));
        assert_eq!(parts[1], part("退款", true));
        let rest = SNIPPET_CHARS_MAX - CHARS_BEFORE_MAX - 2;
        assert_eq!(parts[2], part(&format!("{}…", "的".repeat(rest)), false));
        assert_eq!(snippet_for(&"好".repeat(300), ""), [part(&format!("{}…", "好".repeat(SNIPPET_CHARS_MAX)), false)]);
    }
}
