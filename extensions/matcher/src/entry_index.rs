//! Finds the words of a question in the names, phrasings and answers of entries.
//!
//! Answers are indexed instead of trained on, because long answers make the classifier worse.
//! Invariant: an entry that is not selected for a search has no effect on its result.

use std::borrow::Cow;
use std::collections::HashMap;

use xxhash_rust::xxh3::xxh3_64;

use crate::text::{self, Role};

/// Words are cut to this many letters, so that most derived forms match.
const STEM_CHARS: usize = 6;
/// In an answer with this many terms, a term that occurs once has half of a title's strength.
const ANSWER_TERMS_TYPICAL: f32 = 100.0;
/// A word with more digits is probably an order or phone number, so it does not matter if no entry has it.
const WORD_DIGITS_MAX: usize = 3;

/// An inverted index over content words, Han characters and pairs of Han characters.
#[derive(Default)]
pub struct EntryIndex {
    pub(crate) entries: Vec<IndexedEntry>,
    pub(crate) positions: HashMap<String, usize>,
    /// Sorted by term.
    postings: Vec<Posting>,
}

/// A term in one entry. The largest knowledge base has 11 million of these, so they are kept small.
struct Posting {
    term: u32,
    position: u16,
    /// From 0 to `u16::MAX`.
    strength: u16,
}

impl Posting {
    fn strength(&self) -> f32 {
        f32::from(self.strength) / f32::from(u16::MAX)
    }
}

pub(crate) struct IndexedEntry {
    name: String,
    /// The words of each phrasing.
    pub phrasings: Vec<Vec<u32>>,
}

/// How much of a question the selected entries contain.
pub(crate) struct Cover {
    /// From 0 to 1, by the entry's position.
    pub scores: Vec<f32>,
    /// The question's words, sorted.
    pub words: Vec<u32>,
    /// The share of these words that no entry has.
    pub unknown: f32,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Term {
    hash: u32,
    /// False for a pair of Han characters and for a long number.
    is_word: bool,
}

impl EntryIndex {
    /// Indexes each entry's name, phrasings and answer. There is room for more entries than a model can have.
    pub fn new<'a>(entries: impl IntoIterator<Item = (&'a str, &'a [String], &'a str)>) -> Self {
        let mut index = Self::default();
        for (position, (name, phrasings, answer)) in (0..=u16::MAX).zip(entries) {
            let phrasings: Vec<Vec<Term>> = phrasings.iter().map(|phrasing| terms(&text::key(phrasing))).collect();
            let in_answer = terms(&text::normalize(answer));
            let mut strengths = HashMap::new();
            for same in in_answer.chunk_by(|a, b| a.hash == b.hash) {
                let uses = same.len() as f32;
                strengths.insert(same[0].hash, uses / (uses + in_answer.len() as f32 / ANSWER_TERMS_TYPICAL));
            }
            strengths.extend(terms(&text::key(name)).iter().map(|term| (term.hash, 1.0)));
            strengths.extend(phrasings.iter().flatten().map(|term| (term.hash, 1.0)));
            for (term, strength) in strengths {
                index.postings.push(Posting { term, position, strength: (strength * f32::from(u16::MAX)) as u16 });
            }
            index.positions.insert(name.to_owned(), usize::from(position));
            let phrasings = phrasings.iter().map(|terms| words(terms)).collect();
            index.entries.push(IndexedEntry { name: name.to_owned(), phrasings });
        }
        index.postings.sort_unstable_by_key(|posting| (posting.term, posting.position));
        index.postings.shrink_to_fit();
        index
    }

    /// The names of up to `limit` selected entries that share a term with `text`, best first.
    pub fn search(&self, text: &str, limit: usize, is_selected: impl Fn(&str) -> bool) -> Vec<&str> {
        let selected: Vec<bool> = self.entries.iter().map(|entry| is_selected(&entry.name)).collect();
        let scores = self.cover(&text::key(text), &selected).scores;
        let mut found: Vec<usize> = (0..scores.len()).filter(|&position| scores[position] > 0.0).collect();
        found.sort_by(|&a, &b| scores[b].total_cmp(&scores[a]));
        found.into_iter().take(limit).map(|position| self.entries[position].name.as_str()).collect()
    }

    /// An entry's score is the mean strength of the question's terms in it. Rare terms weigh more.
    pub(crate) fn cover(&self, normalized: &str, selected: &[bool]) -> Cover {
        let mut terms = terms(normalized);
        terms.dedup();
        let entries = selected.iter().filter(|is_selected| **is_selected).count() as f32;
        let (mut scores, mut weights, mut unknown) = (vec![0.0_f32; self.entries.len()], 0.0_f32, 0_usize);
        for term in &terms {
            let from = &self.postings[self.postings.partition_point(|posting| posting.term < term.hash)..];
            let postings = &from[..from.partition_point(|posting| posting.term == term.hash)];
            let postings = postings.iter().filter(|posting| selected[usize::from(posting.position)]);
            let strength: f32 = postings.clone().map(Posting::strength).sum();
            let weight = (entries / strength.max(1.0)).ln_1p();
            postings.for_each(|posting| scores[usize::from(posting.position)] += weight * posting.strength());
            weights += weight;
            unknown += usize::from(term.is_word && strength <= 0.0);
        }
        scores.iter_mut().for_each(|score| *score /= weights.max(f32::MIN_POSITIVE));
        let words = words(&terms);
        Cover { scores, unknown: unknown as f32 / words.len().max(1) as f32, words }
    }
}

fn words(terms: &[Term]) -> Vec<u32> {
    let mut words: Vec<u32> = terms.iter().filter(|term| term.is_word).map(|term| term.hash).collect();
    words.dedup();
    words.shrink_to_fit();
    words
}

/// The terms of a text without its function and courtesy words, sorted and with repetitions.
fn terms(normalized: &str) -> Vec<Term> {
    let term = |text: &str, is_word: bool| Term { hash: xxh3_64(text.as_bytes()) as u32, is_word };
    let (mut terms, mut previous) = (Vec::new(), None::<&str>);
    for unit in text::units(normalized) {
        let is_content = unit.role == Role::Content;
        let han = (is_content && unit.text.starts_with(text::is_han_or_kana)).then_some(unit.text);
        if let (Some(first), Some(second)) = (previous, han) {
            terms.push(term(&[first, second].concat(), false));
        }
        previous = han;
        if is_content {
            let is_number = unit.text.bytes().filter(u8::is_ascii_digit).count() > WORD_DIGITS_MAX;
            terms.push(if is_number { term(unit.text, false) } else { term(&stem(unit.text), true) });
        }
    }
    terms.sort_unstable();
    terms
}

/// Removes English endings, so that "ships", "shipped" and "shipping" are one term.
fn stem(word: &str) -> Cow<'_, str> {
    let long = |rest: &&str| rest.len() >= 3;
    let word = word.strip_suffix('s').filter(|rest| long(rest) && !rest.ends_with('s')).unwrap_or(word);
    let word = ["ing", "ed", "e"].into_iter().find_map(|ending| word.strip_suffix(ending).filter(long)).unwrap_or(word);
    let word = match word.as_bytes() {
        [_, _, .., before, last] if before == last && last.is_ascii_alphabetic() => &word[..word.len() - 1],
        _ => word,
    };
    let word = word.char_indices().nth(STEM_CHARS).map_or(word, |(end, _)| &word[..end]);
    // "Policy" must match what remains of "policies".
    word.strip_suffix('y').map_or(Cow::Borrowed(word), |rest| Cow::Owned(format!("{rest}i")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn inflected_words_share_a_stem() {
        assert_eq!(["ship", "ships", "shipped", "shipping"].map(stem), ["ship"; 4]);
        assert_eq!(["price", "prices", "pricing"].map(stem), ["pric"; 3]);
        assert_eq!(["policy", "policies", "apply", "applied"].map(stem), ["polici", "polici", "appli", "appli"]);
        assert_eq!(["bed", "gas", "退", "доставка"].map(stem), ["bed", "gas", "退", "достав"]);
    }

    #[test]
    fn search_prefers_titles_and_skips_unselected_entries() {
        let none: &[String] = &[];
        let index = EntryIndex::new([("Care", none, "Dry your tent."), ("Tents", none, "防雨"), ("Pay", none, "Visa")]);
        assert_eq!(index.search("a tent?", 5, |_| true), ["Tents", "Care"]);
        assert_eq!(index.search("a tent?", 5, |name| name != "Tents"), ["Care"]);
        assert_eq!(index.search("帐篷防雨吗", 5, |_| true), ["Tents"]);
        assert!(index.search("can you?", 5, |_| true).is_empty());
    }
}
