//! Turns a text into the terms of the index: content words, Han characters and pairs of Han characters.

use std::borrow::Cow;
use std::collections::{HashMap, HashSet};
use std::ops::RangeInclusive;
use std::sync::LazyLock;

use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

use crate::text::{self, Role, Unit};

/// Words are cut to this many letters, so that most derived forms match.
const STEM_CHARS: usize = 6;
/// A word with more digits is probably an order or phone number, so it does not matter if no entry has it.
const WORD_DIGITS_MAX: usize = 3;
/// Typing mistakes are corrected in this many words of a question, of these lengths.
const CORRECTED_WORDS_MAX: usize = 5;
const CORRECTED_LETTERS: RangeInclusive<usize> = 6..=20;

/// For each word or pair of units in a line of the list, the term that stands for the whole line.
static SYNONYMS: LazyLock<HashMap<u32, u32>> = LazyLock::new(|| {
    let key = |item: &str| match &text::units(item)[..] {
        [first, second] => pair_hash(first.text, second.text),
        _ => hash(&stem(item)),
    };
    let lines = include_str!("../data/synonyms.txt").lines();
    lines.flat_map(|line| line.split(", ").map(move |item| (key(item), hash(line)))).collect()
});

/// Words of everyday speech. A website rarely has them, which would make them seem important.
static VAGUE: LazyLock<HashSet<u32>> = LazyLock::new(|| {
    include_str!("../data/vague-words.txt").trim().split([',', '\n']).map(|word| hash(&stem(word.trim()))).collect()
});

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Term {
    pub hash: u32,
    /// False for a pair of Han characters and for a long number.
    pub is_word: bool,
    pub form: Form,
}

/// A word with synonyms has two terms, and a search uses one of them.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Form {
    Only,
    Literal,
    Synonym,
}

impl Term {
    pub fn is_vague(&self) -> bool {
        VAGUE.contains(&self.hash)
    }
}

/// Replaces each unknown English word by the most frequent word that is one typing mistake away, if there is one.
/// `frequency` counts the entries that have a term.
pub(crate) fn correct(normalized: &str, frequency: impl Fn(u32) -> usize) -> String {
    let frequency = |word: &str| {
        let own = hash(&stem(word));
        frequency(SYNONYMS.get(&own).copied().unwrap_or(own))
    };
    let is_long =
        |word: &str| CORRECTED_LETTERS.contains(&word.len()) && word.bytes().all(|it| it.is_ascii_lowercase());
    let is_unknown = |word: &str| terms(word).iter().any(|term| !term.is_vague()) && frequency(word) == 0;
    let mut words: Vec<String> = normalized.split(' ').map(str::to_owned).collect();
    for word in words.iter_mut().filter(|word| is_long(word) && is_unknown(word)).take(CORRECTED_WORDS_MAX) {
        let known =
            mistypings(word).into_iter().map(|other| (frequency(&other), other)).filter(|(count, _)| *count > 0);
        if let Some((_, other)) = known.max() {
            *word = other;
        }
    }
    words.join(" ")
}

/// The words with a letter added, two swapped, a double one made single, or another vowel in a long word.
/// The first letter is rarely wrong.
fn mistypings(word: &str) -> Vec<String> {
    let mut all = Vec::new();
    for at in 1..word.len() {
        let (start, rest) = word.split_at(at);
        let (letter, end) = rest.split_at(1);
        all.extend(('a'..='z').map(|added| format!("{start}{added}{rest}")));
        all.extend(end.split_at_checked(1).map(|(next, end)| format!("{start}{next}{letter}{end}")));
        all.extend(start.ends_with(letter).then(|| format!("{start}{end}")));
        if "aeiou".contains(letter) && word.len() > STEM_CHARS {
            all.extend("aeiou".chars().map(|vowel| format!("{start}{vowel}{end}")));
        }
    }
    all
}

/// The distinct words among sorted terms, without those of the form `except`.
pub(crate) fn words(terms: &[Term], except: Form) -> Vec<u32> {
    let mut words: Vec<u32> = terms.iter().filter(|it| it.is_word && it.form != except).map(|it| it.hash).collect();
    words.dedup();
    words.shrink_to_fit();
    words
}

/// The terms of a text without its function and courtesy words, sorted and with repetitions.
pub(crate) fn terms(normalized: &str) -> Vec<Term> {
    let is_han = |unit: &Unit<'_>| unit.role == Role::Content && unit.text.starts_with(text::is_han_or_kana);
    let form = |is_replaced: bool| if is_replaced { Form::Literal } else { Form::Only };
    let units = text::units(normalized);
    let mut terms = Vec::new();
    for (at, unit) in units.iter().enumerate() {
        let mut synonym = None;
        if let Some(previous) = units[..at].last() {
            let hash = pair_hash(previous.text, unit.text);
            synonym = SYNONYMS.get(&hash);
            if is_han(previous) && is_han(unit) {
                terms.push(Term { hash, is_word: false, form: form(synonym.is_some()) });
            }
        }
        if unit.role == Role::Content {
            let is_number = unit.text.bytes().filter(u8::is_ascii_digit).count() > WORD_DIGITS_MAX;
            let hash = if is_number { hash(unit.text) } else { hash(&stem(unit.text)) };
            synonym = synonym.or(SYNONYMS.get(&hash));
            // The second word of "how much" adds nothing, but a Han character also matches by itself.
            terms.push(Term { hash, is_word: !is_number, form: form(synonym.is_some() && !is_han(unit)) });
        }
        terms.extend(synonym.map(|&hash| Term { hash, is_word: !is_han(unit), form: Form::Synonym }));
    }
    terms.sort_unstable();
    terms
}

/// The terms of an answer. Each amount of money counts as a synonym of "price", which a price list rarely contains.
pub(crate) fn answer_terms(text: &str) -> Vec<Term> {
    let is_amount = |(one, next): &(char, char)| {
        "$€£¥￥".contains(*one) && next.is_ascii_digit() || one.is_ascii_digit() && "€元円".contains(*next)
    };
    let price = Term { hash: SYNONYMS[&hash(&stem("price"))], is_word: true, form: Form::Synonym };
    let mut terms = terms(&text::normalize(text));
    terms.extend(text.chars().zip(text.chars().skip(1)).filter(is_amount).map(|_| price));
    terms.sort_unstable();
    terms
}

fn hash(text: &str) -> u32 {
    xxh3_64(text.as_bytes()) as u32
}

fn pair_hash(first: &str, second: &str) -> u32 {
    xxh3_64_with_seed(second.as_bytes(), xxh3_64(first.as_bytes())) as u32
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
    fn synonyms_and_amounts_share_a_term() {
        let has = |text: &str, word: &str| {
            let word = words(&terms(word), Form::Literal)[0];
            answer_terms(text).iter().any(|term| term.hash == word)
        };
        for text in ["How much?", "costs", "多少钱", "$19", "19元"] {
            assert!(has(text, "price"), "{text}");
        }
        assert!(has("postage", "ship") && !has("元旦", "price") && !has("much", "price"));
    }

    #[test]
    fn inflected_words_share_a_stem() {
        assert_eq!(["ship", "ships", "shipped", "shipping"].map(stem), ["ship"; 4]);
        assert_eq!(["price", "prices", "pricing"].map(stem), ["pric"; 3]);
        assert_eq!(["policy", "policies", "apply", "applied"].map(stem), ["polici", "polici", "appli", "appli"]);
        assert_eq!(["bed", "gas", "退", "доставка"].map(stem), ["bed", "gas", "退", "достав"]);
    }
}
