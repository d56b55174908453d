//! Turns a search text into a query for the index.
//! Invariant: every condition contains the site, so that texts of other sites cannot be found.

use super::schema::Fields;
use super::words::{Word, numbers_of_query};
use proto::ids::SiteId;
use std::collections::BTreeSet;
use tantivy::query::{BooleanQuery, PhraseQuery, Query, TermQuery};
use tantivy::schema::IndexRecordOption;

/// The maximum length of a search text, in bytes.
pub const QUERY_BYTES_MAX: usize = 512;
/// The maximum number of words in a search text.
pub const QUERY_WORDS_MAX: usize = 32;

/// Why a search text is refused.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum QueryError {
    #[error("the search query must be at most 512 bytes long")]
    TooLong,
    #[error("the search query must have at most 32 words")]
    TooManyWords,
    #[error("the search query must contain at least one word or number")]
    NoWords,
}

/// A parsed search text. A result must contain all of its parts.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ParsedQuery {
    parts: Vec<Part>,
}

/// A part matches a text that contains all of its phrases. If the phrases are the digit groups of one number, the part
/// also matches that number without separators (`whole`).
#[derive(Debug, Clone, PartialEq, Eq)]
struct Part {
    /// Each phrase is one word, or the words inside quotation marks, which must follow each other.
    phrases: Vec<Vec<Word>>,
    whole: Option<Word>,
}

impl ParsedQuery {
    /// Parses a search text. Returns `None` for an empty text, which matches everything.
    /// # Errors
    /// `QueryError`, for a text that the user has to change.
    pub fn read(text: &str) -> Result<Option<ParsedQuery>, QueryError> {
        if text.trim().is_empty() {
            return Ok(None);
        }
        if text.len() > QUERY_BYTES_MAX {
            return Err(QueryError::TooLong);
        }
        let (mut parts, mut is_quoted) = (Vec::new(), false);
        for text in text.split(['"', '“', '”', '＂']) {
            let mut numbers = numbers_of_query(text);
            if is_quoted && !numbers.is_empty() {
                // A quoted number also matches however its digits are grouped.
                let whole = if numbers.len() == 1 { numbers[0].1.take() } else { None };
                let phrase = numbers.into_iter().flat_map(|(words, _)| words).collect();
                parts.push(Part { phrases: vec![phrase], whole });
            } else {
                let part = |(words, whole): (Vec<Word>, Option<Word>)| Part {
                    phrases: words.into_iter().map(|word| vec![word]).collect(),
                    whole,
                };
                parts.extend(numbers.into_iter().map(part));
            }
            is_quoted = !is_quoted;
        }
        match parts.iter().flat_map(|part| &part.phrases).map(Vec::len).sum() {
            0 => Err(QueryError::NoWords),
            1..=QUERY_WORDS_MAX => Ok(Some(ParsedQuery { parts })),
            _ => Err(QueryError::TooManyWords),
        }
    }

    /// All words of the search text.
    pub fn words(&self) -> BTreeSet<&str> {
        let words = self.parts.iter().flat_map(|part| part.phrases.iter().flatten().chain(&part.whole));
        words.map(|word| word.text.as_str()).collect()
    }
}

/// Builds the query for a search text on one site. Without a text, it matches all documents of the site.
pub fn query(fields: &Fields, site: SiteId, wanted: Option<&ParsedQuery>) -> Box<dyn Query> {
    let Some(wanted) = wanted else {
        return Box::new(TermQuery::new(fields.site(site), IndexRecordOption::Basic));
    };
    let mut seen = BTreeSet::new();
    let mut parts: Vec<Box<dyn Query>> = Vec::new();
    for Part { phrases, whole } in &wanted.parts {
        if let Some(whole) = whole {
            let grouped = phrases.iter().map(|phrase| phrase_query(fields, site, phrase)).collect();
            parts.push(Box::new(BooleanQuery::union(vec![
                all_of(grouped),
                phrase_query(fields, site, std::slice::from_ref(whole)),
            ])));
            continue;
        }
        for phrase in phrases {
            if phrase.len() > 1 || seen.insert(&phrase[0].text) {
                parts.push(phrase_query(fields, site, phrase));
            }
        }
    }
    all_of(parts)
}

fn all_of(mut parts: Vec<Box<dyn Query>>) -> Box<dyn Query> {
    match parts.len() {
        1 => parts.swap_remove(0),
        _ => Box::new(BooleanQuery::intersection(parts)),
    }
}

fn phrase_query(fields: &Fields, site: SiteId, phrase: &[Word]) -> Box<dyn Query> {
    let (first, rest) = phrase.split_first().expect("a phrase has words");
    if rest.is_empty() {
        return Box::new(TermQuery::new(fields.word(site, &first.text), IndexRecordOption::Basic));
    }
    let at = |word: &Word| (word.at - first.at, fields.word(site, &word.text));
    Box::new(PhraseQuery::new_with_offset(phrase.iter().map(at).collect()))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn phrases(text: &str) -> Vec<Vec<String>> {
        let wanted = ParsedQuery::read(text).unwrap().unwrap();
        let phrases = wanted.parts.into_iter().flat_map(|part| part.phrases);
        phrases.map(|words| words.into_iter().map(|word| word.text).collect()).collect()
    }

    #[test]
    fn words_match_separately_and_quoted_words_as_a_phrase() {
        assert_eq!(phrases("退款 parcels"), [["退款"], ["parcel"]]);
        assert_eq!(phrases("申请退款"), [["申请"], ["退款"]], "no phrase, though no space is between them");
        assert_eq!(phrases("\"申请退款\" now"), [vec!["申请", "退款"], vec!["now"]]);
        assert_eq!(
            phrases("now “lost parcel"),
            [vec!["now"], vec!["lost", "parcel"]],
            "an open quotation ends with the text"
        );
        assert_eq!(phrases("\"\" a"), [["a"]]);
    }

    #[test]
    fn invalid_queries_are_rejected_with_their_limit() {
        assert_eq!(ParsedQuery::read("  "), Ok(None));
        assert_eq!(ParsedQuery::read("?!，"), Err(QueryError::NoWords));
        assert_eq!(ParsedQuery::read(&"a".repeat(513)), Err(QueryError::TooLong));
        assert_eq!(ParsedQuery::read(&"a ".repeat(33)), Err(QueryError::TooManyWords));
        assert!(ParsedQuery::read(&"a ".repeat(32)).is_ok());
        let messages = [QueryError::TooLong.to_string(), QueryError::TooManyWords.to_string()];
        assert!(
            messages[0].contains(&QUERY_BYTES_MAX.to_string()) && messages[1].contains(&QUERY_WORDS_MAX.to_string())
        );
    }
}
