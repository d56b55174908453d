//! Turns a text into the terms of the index: content words, Han characters and pairs of Han characters.

use std::borrow::Cow;
use std::collections::HashMap;
use std::sync::LazyLock;

use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

use crate::text::{self, Role, Unit};

/// Words are cut to this many letters, so that most derived forms match.
const STEM_CHARS: usize = 6;
/// A word with more digits is probably an order or phone number, so it does not matter if no entry has it.
const WORD_DIGITS_MAX: usize = 3;

/// For each word or pair of units in a line of the list, the term that stands for the whole line.
static SYNONYMS: LazyLock<HashMap<u32, u32>> = LazyLock::new(|| {
    let key = |item: &str| match &text::units(item)[..] {
        [first, second] => pair_hash(first.text, second.text),
        _ => hash(&stem(item)),
    };
    let lines = include_str!("../data/synonyms.txt").lines();
    lines.flat_map(|line| line.split(", ").map(move |item| (key(item), hash(line)))).collect()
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
