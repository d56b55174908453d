//! Compares one value of a fact with the texts of a condition.
//! Invariant: a value that matches as it is written always matches.

use super::folding::{Folding, is_space, wording};
use crate::host_names::{PUNYCODE, with_unicode_names};
use crate::percent;

/// A value of a fact. Its kind decides which differences a comparison ignores.
#[derive(Debug, Clone, Copy)]
pub enum Value<'a> {
    /// Case, accents, punctuation styles and spacing are ignored.
    Text(&'a str),
    /// A text that is already reduced to its wording, so that many conditions can test a long message.
    Wording(&'a str),
    /// Like a text, and its encoding is ignored too: browsers send `%E9%9E%8B` and `xn--` for `鞋` and `müller`.
    Url(&'a str),
    /// Only its encoding is ignored.
    ExactUrl(&'a str),
    /// Nothing is ignored.
    Exact(&'a str),
    /// A language tag or a country code. Only case is ignored.
    Code(&'a str),
    /// Only case is ignored, because an email address that only looks the same belongs to someone else.
    Address(&'a str),
}

/// How much of a value a text must cover.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Comparison {
    Whole,
    Start,
    Part,
    /// The whole value, where `*` stands for any text.
    Pattern,
}

impl<'a> Value<'a> {
    /// Recognizes the kind of a value that a page or an agent has set.
    pub fn of(text: &'a str) -> Value<'a> {
        match () {
            () if is_url(text) => Value::Url(text),
            () if text.contains('@') && is_one_word(text) => Value::Address(text),
            () => Value::Text(text),
        }
    }

    /// Like [`Self::of`], for automation rules and triggers. Their URLs match case, because a looser comparison would
    /// send the texts of stored ones to more customers.
    pub fn with_exact_url(text: &'a str) -> Value<'a> {
        if is_url(text) && is_one_word(text) { Value::ExactUrl(text) } else { Value::of(text) }
    }

    pub(super) fn text(self) -> &'a str {
        let (Value::Text(text)
        | Value::Wording(text)
        | Value::Url(text)
        | Value::ExactUrl(text)
        | Value::Exact(text)
        | Value::Code(text)
        | Value::Address(text)) = self;
        text
    }

    /// Whether one of the wanted texts matches.
    pub(super) fn meets(self, comparison: Comparison, wanted: &[String]) -> bool {
        let text = self.text();
        let as_written = || wanted.iter().any(|one| comparison.test(text, one));
        let as_decoded = || wanted.iter().any(|one| meets_decoded(comparison, text, one));
        let as_reduced = |value: &str, folding: Folding| {
            wanted.iter().any(|one| folding.test(one, |one| comparison.test_reduced(value, one)))
        };
        let as_folded = |value: &str, folding: Folding| folding.test(value, |value| as_reduced(value, folding));
        match self {
            Value::Wording(_) => as_reduced(text, Folding::Wording),
            Value::Text(_) => as_written() || as_folded(text, Folding::Wording),
            Value::Address(_) => as_written() || as_folded(text.trim_matches(is_space), Folding::Lowercase),
            Value::Exact(_) => as_written(),
            Value::Code(_) => Folding::Lowercase.test(text, |code| {
                wanted.iter().any(|one| Folding::Lowercase.test(one, |one| comparison.test(code, one)))
            }),
            Value::ExactUrl(_) if comparison == Comparison::Pattern => url_meets_pattern(text, wanted, matches_pattern),
            Value::ExactUrl(_) => as_written() || as_decoded(),
            Value::Url(_) if comparison == Comparison::Pattern => url_meets_pattern(text, wanted, reads_as_pattern),
            Value::Url(_) => {
                let as_readable = |one: &String| {
                    (is_encoded(text) || is_encoded(one))
                        && comparison.test_reduced(&wording(&readable(text)), &wording(&readable(one)))
                };
                as_written()
                    || as_folded(text, Folding::Wording)
                    || as_decoded()
                    || (is_one_word(text) && wanted.iter().any(as_readable))
            }
        }
    }
}

impl Comparison {
    fn test(self, value: &str, wanted: &str) -> bool {
        match self {
            Comparison::Whole => value == wanted,
            Comparison::Start => value.starts_with(wanted),
            Comparison::Part => value.contains(wanted),
            Comparison::Pattern => matches_pattern(value, wanted),
        }
    }

    /// Ignores spaces at the ends. A part of which nothing is left matches no value, instead of every one.
    fn test_reduced(self, value: &str, wanted: &str) -> bool {
        match self {
            Comparison::Whole | Comparison::Pattern => {
                self.test(value.trim_matches(is_space), wanted.trim_matches(is_space))
            }
            Comparison::Start => {
                let start = wanted.trim_start_matches(is_space);
                !start.is_empty() && self.test(value.trim_start_matches(is_space), start)
            }
            Comparison::Part => !wanted.is_empty() && self.test(value, wanted),
        }
    }
}

fn is_one_word(text: &str) -> bool {
    !text.trim_matches(is_space).contains(is_space)
}

pub(super) fn is_url(text: &str) -> bool {
    text.starts_with('/') || text.contains("://")
}

fn is_encoded(text: &str) -> bool {
    text.contains('%') || text.contains(PUNYCODE)
}

fn readable(url: &str) -> String {
    percent::text(&with_unicode_names(url)).into_owned()
}

/// Compares the bytes of a URL, which need not be UTF-8. It is false if neither side is encoded.
pub(super) fn meets_decoded(comparison: Comparison, url: &str, wanted: &str) -> bool {
    if !is_encoded(url) && !is_encoded(wanted) {
        return false;
    }
    let [url, wanted] = [url, wanted].map(|text| percent::decoded(&with_unicode_names(text)));
    match comparison {
        Comparison::Whole => url == wanted,
        Comparison::Start => url.starts_with(&wanted),
        Comparison::Part => !wanted.is_empty() && url.windows(wanted.len()).any(|part| part == wanted),
        Comparison::Pattern => false,
    }
}

/// Whether a URL matches a pattern: in full, without its fragment, or without its query too. A trailing slash is
/// optional.
fn url_meets_pattern(url: &str, patterns: &[String], test: fn(&str, &str) -> bool) -> bool {
    // The URL is cut before it is decoded, because its path can contain an encoded `?`.
    let before = |marks: &[char]| readable(url.split(marks).next().unwrap_or_default());
    let page = before(&['?', '#']);
    let toggled_slash = page.strip_suffix('/').map_or_else(|| format!("{page}/"), str::to_owned);
    let forms = [readable(url), before(&['#']), page];
    patterns.iter().map(|pattern| readable(pattern)).any(|pattern| {
        let is_match = |form: &String| test(form, &pattern);
        // `/shoes/*` means the pages below `/shoes`, so the added slash does not count for it.
        forms.iter().any(is_match) || (!pattern.ends_with('*') && !url.is_empty() && is_match(&toggled_slash))
    })
}

fn reads_as_pattern(text: &str, pattern: &str) -> bool {
    matches_pattern(text, pattern) || Comparison::Pattern.test_reduced(&wording(text), &wording(pattern))
}

fn matches_pattern(text: &str, pattern: &str) -> bool {
    let Some((first, rest)) = pattern.split_once('*') else { return text == pattern };
    let Some(mut text) = text.strip_prefix(first) else { return false };
    let (middle, last) = rest.rsplit_once('*').unwrap_or(("", rest));
    // Taking the earliest match for each part leaves the most text for the next.
    for part in middle.split('*') {
        let Some(at) = text.find(part) else { return false };
        text = &text[at + part.len()..];
    }
    text.ends_with(last)
}
