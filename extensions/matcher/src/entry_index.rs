//! Finds the words of a question in the titles, phrasings and passages of entries.
//!
//! Answers are indexed instead of trained on, because long answers make the classifier worse.
//! Invariant: an entry that is not selected for a search has no effect on its result.

use std::collections::HashMap;
use std::ops::Range;

use xxhash_rust::xxh3::xxh3_64;

use crate::document::{Document, passage_hash, without_addresses};
use crate::terms::{Form, Term, answer_terms, correct, terms, words};
use crate::text;

/// In an answer with this many terms, a term that occurs once has half of a title's strength.
const ANSWER_TERMS_TYPICAL: f32 = 100.0;
/// BM25's `k1` and `b`.
const SATURATION: f32 = 1.2;
const LENGTH_EFFECT: f32 = 0.6;
/// How many uses in each of the entry's passages a term of its heading, or of its page's titles, counts as.
const HEADING_USES: f32 = 2.0;
const CONTEXT_USES: f32 = 1.0;
/// The weight of a word such as "work" or "thing", against other words that are as rare.
const VAGUE_WEIGHT: f32 = 0.3;
/// BM25 scores this many of a question's terms, the rarest first, which limits the time of a long question.
const SCORED_TERMS_MAX: usize = 48;
/// The values of [`Posting::part`] for the name and phrasings, and for the titles and keywords.
const HEADING: u8 = u8::MAX;
const CONTEXT: u8 = u8::MAX - 1;

/// An inverted index. Entries have the positions in which they were added.
#[derive(Default)]
pub struct EntryIndex {
    pub(crate) entries: Vec<IndexedEntry>,
    pub(crate) positions: HashMap<String, usize>,
    pub(crate) passages: Vec<IndexedPassage>,
    /// Sorted by term, position and part.
    postings: Vec<Posting>,
}

/// A term in one part of an entry. The largest knowledge base has 11 million of these, so they are kept small.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Posting {
    term: u32,
    position: u16,
    /// The number of the passage, `HEADING` or `CONTEXT`.
    part: u8,
    uses: u8,
}

pub(crate) struct IndexedEntry {
    pub name: String,
    /// The words of each phrasing.
    pub phrasings: Vec<Vec<u32>>,
    /// The terms of the titles and keywords, sorted.
    pub context: Vec<u32>,
    /// Whether it is a section of a page or a document, instead of an entry of an FAQ.
    pub is_section: bool,
    pub page: Box<str>,
    /// The words of its page's subject, sorted.
    pub subject: Vec<u32>,
    pub answer_hash: u64,
    /// The positions of its passages.
    pub passages: Range<usize>,
    pub answer_terms: f32,
}

pub(crate) struct IndexedPassage {
    pub entry: usize,
    /// Its bytes in the answer.
    pub range: Range<usize>,
    pub hash: u64,
    terms: f32,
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

/// A question's distinct terms, and the entries in which to find them.
pub(crate) struct Query<'a> {
    pub index: &'a EntryIndex,
    pub selected: &'a [bool],
    pub terms: Vec<Term>,
    vague_weight: f32,
}

impl EntryIndex {
    /// There is room for more entries than a model can have.
    pub fn new<'a>(documents: impl IntoIterator<Item = impl Into<Document<'a>>>) -> Self {
        let mut index = Self::default();
        for (position, document) in (0..=u16::MAX).zip(documents) {
            index.add(position, &document.into());
        }
        index.postings.sort_unstable();
        index.postings.shrink_to_fit();
        index
    }

    /// The names of up to `limit` selected entries that share a term with `text`, best first.
    pub fn search(&self, text: &str, limit: usize, is_selected: impl Fn(&str) -> bool) -> Vec<&str> {
        let selected = self.select(is_selected);
        let query = self.query(text, &selected);
        let cover = query.cover().scores;
        let passages = query.bm25();
        let scores: Vec<f32> = cover.iter().zip(self.best_of(&passages)).map(|(cover, best)| cover + best).collect();
        best_first(&scores, limit).into_iter().map(|position| self.entries[position].name.as_str()).collect()
    }

    /// Whether each entry is selected, by its position.
    fn select(&self, is_selected: impl Fn(&str) -> bool) -> Vec<bool> {
        self.entries.iter().map(|entry| is_selected(&entry.name)).collect()
    }

    /// A query for the words as they were typed.
    pub(crate) fn literal_query<'a>(&'a self, text: &str, selected: &'a [bool]) -> Query<'a> {
        let terms = distinct_terms(&text::key(text), Form::Synonym);
        Query { index: self, selected, terms, vague_weight: 1.0 }
    }

    /// A query that corrects typing mistakes, knows synonyms, and gives little weight to vague words.
    pub(crate) fn query<'a>(&'a self, text: &str, selected: &'a [bool]) -> Query<'a> {
        let frequency = |term| self.postings(term).iter().filter(|it| selected[usize::from(it.position)]).count();
        let terms = distinct_terms(&correct(&text::key(text), frequency), Form::Literal);
        Query { index: self, selected, terms, vague_weight: VAGUE_WEIGHT }
    }

    /// The best score among each entry's passages.
    pub(crate) fn best_of(&self, by_passage: &[f32]) -> Vec<f32> {
        self.entries.iter().map(|it| by_passage[it.passages.clone()].iter().copied().fold(0.0, f32::max)).collect()
    }

    fn add(&mut self, position: u16, document: &Document<'_>) {
        let phrasings: Vec<Vec<Term>> = document.phrasings.iter().map(|it| terms(&text::key(it))).collect();
        // A section's name repeats the headings above it.
        let name = if document.is_section && !phrasings.is_empty() { "" } else { document.name };
        let mut heading = [terms(&text::key(name)), phrasings.concat()].concat();
        let mut context = terms(&text::normalize(&[&document.titles[..], &[&document.keywords]].concat().join(" / ")));
        heading.sort_unstable();
        heading.dedup();
        context.dedup();
        self.add_postings(position, HEADING, &heading);
        self.add_postings(position, CONTEXT, &context);
        let first = self.passages.len();
        for (part, range) in (0..CONTEXT).zip(document.passages()) {
            let terms = answer_terms(&without_addresses(&document.answer[range.clone()]));
            self.add_postings(position, part, &terms);
            let hash = passage_hash(&document.titled(range.clone()));
            let terms = terms.iter().filter(|term| term.form != Form::Synonym).count() as f32;
            self.passages.push(IndexedPassage { entry: position.into(), range, hash, terms });
        }
        self.positions.insert(document.name.to_owned(), usize::from(position));
        self.entries.push(IndexedEntry {
            name: document.name.to_owned(),
            phrasings: phrasings.iter().map(|terms| words(terms, Form::Synonym)).collect(),
            context: context.iter().map(|term| term.hash).collect(),
            is_section: document.is_section,
            page: document.page.into(),
            subject: words(&terms(&text::key(document.subject)), Form::Literal),
            answer_hash: xxh3_64(document.answer.as_bytes()),
            passages: first..self.passages.len(),
            answer_terms: self.passages[first..].iter().map(|passage| passage.terms).sum(),
        });
    }

    fn add_postings(&mut self, position: u16, part: u8, sorted: &[Term]) {
        for same in sorted.chunk_by(|a, b| a.hash == b.hash) {
            let uses = u8::try_from(same.len()).unwrap_or(u8::MAX);
            self.postings.push(Posting { term: same[0].hash, position, part, uses });
        }
    }

    fn postings(&self, term: u32) -> &[Posting] {
        let from = &self.postings[self.postings.partition_point(|posting| posting.term < term)..];
        &from[..from.partition_point(|posting| posting.term == term)]
    }
}

impl Query<'_> {
    /// An entry's score is the mean strength of the question's terms in it. Rare terms weigh more.
    pub fn cover(&self) -> Cover {
        let entries = self.selected.iter().filter(|is_selected| **is_selected).count() as f32;
        let mut scores = vec![0.0_f32; self.index.entries.len()];
        let mut weights = 0.0_f32;
        let mut unknown = 0_usize;
        for term in &self.terms {
            let strength = |(position, postings): (usize, &[Posting])| (position, self.strength(position, postings));
            let strengths: Vec<(usize, f32)> = self.entries_with(term).map(strength).collect();
            let sum: f32 = strengths.iter().map(|(_, strength)| strength).sum();
            let weight = self.weight(term) * (entries / sum.max(1.0)).ln_1p();
            strengths.iter().for_each(|(position, strength)| scores[*position] += weight * strength);
            weights += weight;
            unknown += usize::from(term.is_word && strengths.is_empty());
        }
        scores.iter_mut().for_each(|score| *score /= weights.max(f32::MIN_POSITIVE));
        let words: Vec<u32> = self.terms.iter().filter(|term| term.is_word).map(|term| term.hash).collect();
        Cover { scores, unknown: unknown as f32 / words.len().max(1) as f32, words }
    }

    /// Each passage's BM25 score, as a share of the highest possible one.
    pub fn bm25(&self) -> Vec<f32> {
        let EntryIndex { entries, passages, .. } = self.index;
        let selected = passages.iter().filter(|passage| self.selected[passage.entry]);
        let (count, length) = selected.fold((0.0_f32, 0.0_f32), |(count, sum), it| (count + 1.0, sum + it.terms));
        let mean_length = (length / count.max(1.0)).max(1.0);
        let mut terms: Vec<&Term> = self.terms.iter().collect();
        if terms.len() > SCORED_TERMS_MAX {
            terms.sort_by_cached_key(|term| self.entries_with(term).count().wrapping_sub(1));
            terms.truncate(SCORED_TERMS_MAX);
        }
        let mut scores = vec![0.0_f32; passages.len()];
        let mut weights = 0.0_f32;
        let mut found = Vec::new();
        for term in terms {
            for (position, postings) in self.entries_with(term) {
                let mut uses = [0_u8; HEADING as usize + 1];
                postings.iter().for_each(|posting| uses[usize::from(posting.part)] = posting.uses);
                let uses = |part: usize| f32::from(uses[part]);
                let in_titles = HEADING_USES * uses(HEADING.into()) + CONTEXT_USES * uses(CONTEXT.into());
                for (part, at) in entries[position].passages.clone().enumerate() {
                    let length = 1.0 - LENGTH_EFFECT + LENGTH_EFFECT * passages[at].terms / mean_length;
                    let uses = in_titles + uses(part) / length;
                    found.extend((uses > 0.0).then_some((at, uses / (uses + SATURATION))));
                }
            }
            let containing = found.len().max(1) as f32;
            let weight = self.weight(term) * ((count - containing + 0.5).max(0.5) / (containing + 0.5)).ln_1p();
            found.drain(..).for_each(|(at, score)| scores[at] += weight * score);
            weights += weight;
        }
        scores.iter_mut().for_each(|score| *score /= weights.max(f32::MIN_POSITIVE));
        scores
    }

    /// The positions of the selected entries that have the term.
    pub fn positions_with(&self, term: &Term) -> Vec<usize> {
        self.entries_with(term).map(|(position, _)| position).collect()
    }

    /// The position of each selected entry that has the term, and its postings.
    fn entries_with(&self, term: &Term) -> impl Iterator<Item = (usize, &[Posting])> {
        let entries = self.index.postings(term.hash).chunk_by(|a, b| a.position == b.position);
        entries.map(|postings| (usize::from(postings[0].position), postings)).filter(|(at, _)| self.selected[*at])
    }

    fn weight(&self, term: &Term) -> f32 {
        if term.is_vague() { self.vague_weight } else { 1.0 }
    }

    /// From 0 to 1.
    fn strength(&self, position: usize, postings: &[Posting]) -> f32 {
        if postings.last().is_some_and(|last| last.part >= CONTEXT) {
            return 1.0;
        }
        let uses: f32 = postings.iter().map(|posting| f32::from(posting.uses)).sum();
        uses / (uses + self.index.entries[position].answer_terms / ANSWER_TERMS_TYPICAL)
    }
}

fn distinct_terms(normalized: &str, except: Form) -> Vec<Term> {
    let mut terms = terms(normalized);
    terms.retain(|term| term.form != except);
    terms.dedup_by_key(|term| term.hash);
    terms
}

/// The positions of up to `limit` scores above 0, highest first.
pub(crate) fn best_first(scores: &[f32], limit: usize) -> Vec<usize> {
    let mut found: Vec<usize> = (0..scores.len()).filter(|&position| scores[position] > 0.0).collect();
    let order = |a: &usize, b: &usize| scores[*b].total_cmp(&scores[*a]).then(a.cmp(b));
    if found.len() > limit {
        found.select_nth_unstable_by(limit, order);
        found.truncate(limit);
    }
    found.sort_unstable_by(order);
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn search_prefers_titles_and_skips_unselected_entries() {
        let none: &[String] = &[];
        let index = EntryIndex::new([("Care", none, "Dry your tent."), ("Tents", none, "防雨"), ("Pay", none, "Visa")]);
        assert_eq!(index.search("a tent?", 5, |_| true), ["Tents", "Care"]);
        assert_eq!(index.search("a tent?", 5, |name| name != "Tents"), ["Care"]);
        assert_eq!(index.search("帐篷防雨吗", 5, |_| true), ["Tents"]);
        assert!(index.search("can you?", 5, |_| true).is_empty());
    }

    #[test]
    fn search_knows_synonyms_and_corrects_words_only_to_selected_ones() {
        let none: &[String] = &[];
        let index =
            EntryIndex::new([("Login", none, "Reset your password."), ("Terms", none, "Shipping takes a day.")]);
        assert_eq!(index.search("postage?", 5, |_| true), ["Terms"]);
        for typed in ["pasword", "passwrod", "paassword"] {
            assert_eq!(index.search(typed, 5, |_| true), ["Login"], "{typed}");
            assert!(index.search(typed, 5, |name| name != "Login").is_empty());
        }
    }

    #[test]
    fn unselected_entries_change_no_score() {
        let none: &[String] = &[];
        let entries =
            [("A", none, "A tent and a stove."), ("B", none, "A tent."), ("Secret", none, "stove stove stove")];
        let scores = |count: usize, selected: &[bool]| {
            let index = EntryIndex::new(entries.into_iter().take(count));
            let query = index.query("tent stove", selected);
            [query.bm25()[..2].to_vec(), query.cover().scores[..2].to_vec()]
        };
        assert_eq!(scores(3, &[true, true, false]), scores(2, &[true, true]));
    }
}
