//! An entry as it is searched, and its passages.

use std::ops::Range;

use xxhash_rust::xxh3::xxh3_64;

use crate::text;

/// A passage ends with the sentence that reaches the first number of words, or else after the second.
const PASSAGE_WORDS: usize = 50;
const PASSAGE_WORDS_MAX: usize = 90;
/// Two Han characters count as one word.
const HALVES_PER_WORD: usize = 2;
/// The last passage has the rest of a longer answer. An answer of 16 KiB has fewer.
pub(crate) const PASSAGES_MAX: usize = 250;

#[derive(Default)]
pub struct Document<'a> {
    pub name: &'a str,
    pub phrasings: &'a [String],
    /// In Markdown.
    pub answer: &'a str,
    /// Whether the entry is a section of a page or a document, instead of an entry of an FAQ.
    pub is_section: bool,
    /// The address of the page, or the name of the file, that the entry comes from.
    pub page: &'a str,
    /// What that page is about, such as a product's name.
    pub subject: &'a str,
    /// The title of that page, and the headings above the entry.
    pub titles: Vec<&'a str>,
    /// More text that says what the entry is about, such as the path of its page. It is matched only by words.
    pub keywords: String,
}

impl<'a> From<(&'a str, &'a [String], &'a str)> for Document<'a> {
    fn from((name, phrasings, answer): (&'a str, &'a [String], &'a str)) -> Self {
        Document { name, phrasings, answer, ..Document::default() }
    }
}

impl Document<'_> {
    /// The byte ranges of the answer's passages. There is at least one.
    pub(crate) fn passages(&self) -> Vec<Range<usize>> {
        let mut passages = Vec::new();
        let mut start = 0;
        let mut halves = 0;
        let mut previous = ' ';
        for (at, c) in self.answer.char_indices() {
            let is_han = text::is_han_or_kana(c);
            let starts_word = previous.is_whitespace() && !c.is_whitespace() && !is_han;
            halves += usize::from(is_han) + HALVES_PER_WORD * usize::from(starts_word);
            let ends_sentence = "\n。！？；".contains(c) || c == ' ' && ".!?".contains(previous);
            let is_full = halves >= HALVES_PER_WORD * if ends_sentence { PASSAGE_WORDS } else { PASSAGE_WORDS_MAX };
            if is_full && (ends_sentence || is_han || c == ' ') && passages.len() + 1 < PASSAGES_MAX {
                passages.push(start..at + c.len_utf8());
                (start, halves) = (at + c.len_utf8(), 0);
            }
            previous = c;
        }
        match passages.last_mut() {
            // A few words mean little on their own.
            Some(last) if halves < PASSAGE_WORDS / 2 => last.end = self.answer.len(),
            _ => passages.push(start..self.answer.len()),
        }
        passages
    }

    /// A passage with its titles, as the encoder reads it.
    pub(crate) fn titled(&self, passage: Range<usize>) -> String {
        let heading = self.phrasings.first().map_or(self.name, String::as_str);
        let body = without_addresses(&self.answer[passage]).replace(['*', '[', '`', '\\'], "");
        [&self.titles[..], &[heading, &body]].concat().join("\n")
    }
}

/// Identifies a passage's vector, also in another revision of the knowledge base.
pub(crate) fn passage_hash(titled: &str) -> u64 {
    xxh3_64(titled.as_bytes())
}

/// Removes the targets of Markdown links.
pub(crate) fn without_addresses(markdown: &str) -> String {
    let mut pieces = markdown.split("](");
    let first = pieces.next().unwrap_or_default();
    std::iter::once(first).chain(pieces.map(|piece| piece.split_once(')').map_or(piece, |(_, rest)| rest))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn passages(answer: &str) -> Vec<&str> {
        Document { answer, ..Document::default() }.passages().into_iter().map(|range| &answer[range]).collect()
    }

    #[test]
    fn passages_end_with_a_sentence_and_cover_the_answer() {
        for (sentence, count) in
            [("Ten words make up each one of these short sentences. ", 4), ("退货需要在七天之内申请。", 2)]
        {
            let answer = sentence.repeat(21);
            let passages = passages(&answer);
            assert_eq!((passages.len(), passages.concat()), (count, answer.clone()));
            assert!(passages.iter().all(|passage| passage.ends_with(sentence)));
        }
        assert_eq!(passages(""), [""]);
        assert_eq!(passages(&"word ".repeat(100_000)).len(), PASSAGES_MAX);
    }

    #[test]
    fn encoder_reads_the_titles_and_no_markup() {
        let answer = "**See** [the form](https://shop.example/form).";
        let document = Document { name: "Returns", answer, titles: vec!["Tent"], ..Document::default() };
        assert_eq!(document.titled(0..answer.len()), "Tent\nReturns\nSee the form.");
    }
}
