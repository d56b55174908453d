//! Turns a search text into a query for the index.
//! Invariant: every condition contains the site, so that texts of other sites cannot be found.

use super::schema::Fields;
use super::words::{Word, ending_prefix, spellings, words_of_query};
use proto::ids::SiteId;
use std::ops::Bound;
use tantivy::Term;
use tantivy::query::{BooleanQuery, Occur, PhraseQuery, Query, RangeQuery, TermQuery};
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

/// A part matches a text that contains its phrase, one of its spellings, or a number with one of its endings.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Part {
    /// One word, or the words inside quotation marks, which must follow each other.
    phrase: Vec<Word>,
    /// The other spellings of the identifiers that contain the whole phrase.
    spellings: Vec<Word>,
    /// Prefixes of reversed numbers: for the word alone, and for the most groups of digits around it.
    endings: Vec<String>,
}

impl Part {
    /// Whether a word of a text matches the whole part, though it is not in the phrase.
    fn has_alternative(&self, word: &Word) -> bool {
        self.spellings.iter().any(|other| other.text == word.text)
            || self.endings.iter().any(|prefix| word.text.starts_with(prefix.as_str()))
    }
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
            let words = words_of_query(text);
            let others = spellings(text, &words);
            let length = if is_quoted { words.len().max(1) } else { 1 };
            for (start, phrase) in words.chunks(length).enumerate() {
                let covering = others.iter().filter(|it| it.parts.start <= start && start + length <= it.parts.end);
                let mut endings = Vec::new();
                if !is_quoted {
                    let grouped = covering.clone().filter(|it| it.parts.len() > 1);
                    let prefixes = grouped.filter_map(|it| ending_prefix(&words[it.parts.clone()]));
                    endings.extend(prefixes.max_by_key(String::len));
                    endings.extend(ending_prefix(phrase));
                }
                let spellings = covering.map(|it| it.word.clone()).collect();
                parts.push(Part { phrase: phrase.to_vec(), spellings, endings });
            }
            is_quoted = !is_quoted;
        }
        match parts.iter().map(|part| part.phrase.len()).sum() {
            0 => Err(QueryError::NoWords),
            1..=QUERY_WORDS_MAX => Ok(Some(ParsedQuery { parts })),
            _ => Err(QueryError::TooManyWords),
        }
    }

    /// Whether an email can match with some parts in its headers and the others in its body.
    pub(crate) fn has_several_parts(&self) -> bool {
        self.parts.len() > 1
    }

    /// Whether the words of a text include those of every part, in any order.
    pub(crate) fn has_words_in(&self, words: &[Word]) -> bool {
        let is_known = |word: &Word| words.iter().any(|known| known.text == word.text);
        self.parts
            .iter()
            .all(|part| part.phrase.iter().all(is_known) || words.iter().any(|word| part.has_alternative(word)))
    }

    /// Whether a word of a text matches any word of the search text.
    pub(crate) fn matches_word(&self, word: &Word) -> bool {
        self.parts.iter().any(|part| part.phrase.iter().any(|own| own.text == word.text) || part.has_alternative(word))
    }
}

/// Builds the query for a search text on one site. Without a text, it matches all documents of the site.
pub fn query(fields: &Fields, site: SiteId, wanted: Option<&ParsedQuery>) -> Box<dyn Query> {
    let Some(wanted) = wanted else {
        return Box::new(TermQuery::new(fields.site(site), IndexRecordOption::Basic));
    };
    let in_text = |part: &Part| part_query(part, &|word| fields.word(site, word));
    let whole_text = all_of(wanted.parts.iter().map(in_text).collect());
    if !wanted.has_several_parts() {
        return whole_text;
    }
    let in_body = |part: &Part| part_query(part, &|word| fields.email_body_word(site, word));
    let in_either = |part: &Part| any_of(vec![in_text(part), in_body(part)]);
    let across_email = BooleanQuery::new(vec![
        // This skips all documents that are not headers.
        (Occur::Must, any_of(wanted.parts.iter().map(in_body).collect())),
        (Occur::Must, all_of(wanted.parts.iter().map(in_either).collect())),
        // A body that has all parts is already found by its own document.
        (Occur::MustNot, all_of(wanted.parts.iter().map(in_body).collect())),
    ]);
    any_of(vec![whole_text, Box::new(across_email)])
}

fn part_query(part: &Part, term: &dyn Fn(&str) -> Term) -> Box<dyn Query> {
    let exact = phrase_query(&part.phrase, term);
    if part.spellings.is_empty() && part.endings.is_empty() {
        return exact;
    }
    let others = part.spellings.iter().map(|word| phrase_query(std::slice::from_ref(word), term));
    let endings = part.endings.iter().map(|prefix| ending_query(prefix, term));
    any_of(others.chain(endings).chain([exact]).collect())
}

/// Matches the reversed numbers of one site that begin with `prefix`.
fn ending_query(prefix: &str, term: &dyn Fn(&str) -> Term) -> Box<dyn Query> {
    // The tilde sorts after every digit.
    Box::new(RangeQuery::new(Bound::Included(term(prefix)), Bound::Excluded(term(&format!("{prefix}~")))))
}

fn any_of(parts: Vec<Box<dyn Query>>) -> Box<dyn Query> {
    Box::new(BooleanQuery::union(parts))
}

fn all_of(mut parts: Vec<Box<dyn Query>>) -> Box<dyn Query> {
    match parts.len() {
        1 => parts.swap_remove(0),
        _ => Box::new(BooleanQuery::intersection(parts)),
    }
}

fn phrase_query(phrase: &[Word], term: &dyn Fn(&str) -> Term) -> Box<dyn Query> {
    let (first, rest) = phrase.split_first().expect("a phrase has words");
    if rest.is_empty() {
        return Box::new(TermQuery::new(term(&first.text), IndexRecordOption::Basic));
    }
    let at = |word: &Word| (word.at - first.at, term(&word.text));
    Box::new(PhraseQuery::new_with_offset(phrase.iter().map(at).collect()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::words::words_of_text;

    fn phrases(text: &str) -> Vec<Vec<String>> {
        let wanted = ParsedQuery::read(text).unwrap().unwrap();
        let phrases = wanted.parts.into_iter().map(|part| part.phrase);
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
    fn text_that_has_lost_a_word_no_longer_matches() {
        let matches =
            |query: &str, text: &str| ParsedQuery::read(query).unwrap().unwrap().has_words_in(&words_of_text(text));
        assert!(matches("doors quill", "Door\nQuill mia@example.org"));
        assert!(!matches("doors quill", "Door\nKim kim@example.org"));
        assert!(matches("退款", "申请退款") && matches("0170 1234567", "call 01701234567"));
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
