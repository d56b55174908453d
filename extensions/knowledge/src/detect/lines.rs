//! Classifies lines that are not questions, such as "hi", "ok" and "thanks, bye", by a list of phrases.
//! Invariant: a line that has more than a word or two beside its phrases stays a question.

use super::intents::clauses;
use super::is_han;
use serde::{Deserialize, Serialize};
use std::collections::HashMap;
use std::sync::LazyLock;
use utoipa::ToSchema;

/// Longer lines are always questions. Unit: bytes.
const LINE_BYTES_MAX: usize = 200;
/// A shorter phrase overlaps another by chance.
const OVERLAPPING_WORDS_MIN: usize = 3;
/// Words that begin a question.
const AUXILIARIES: [&str; 12] =
    ["is", "are", "do", "does", "did", "can", "could", "will", "would", "should", "may", "any"];
const QUESTION_WORDS: [&str; 17] = [
    "how", "what", "whats", "when", "where", "wheres", "why", "which", "who", "吗", "呢", "么", "怎", "哪", "几", "啥",
    "少",
];
const EMOJIS: [(&str, &str); 4] = [("👍👌🆗✅🙂😊😀😁❤", " ok "), ("🙏", " thanks "), ("👎", " no "), ("👋", " hi ")];

/// The class of a line that is not a question. If a line has several, the last in this list wins.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum LineClass {
    Yes,
    Opener,
    No,
    Thanks,
    Goodbye,
    Person,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Classified {
    pub class: LineClass,
    /// The content words outside the phrases. If they match an entry, the line is a question after all.
    pub rest: String,
}

/// A site's own phrases, which take priority over the built-in ones.
#[derive(Debug, Default)]
pub struct Phrases {
    /// The keys are words, joined by spaces.
    kinds: HashMap<String, Kind>,
    words_max: usize,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Kind {
    Class(LineClass),
    /// A `No` that polite words do not outweigh.
    Unhelpful,
    Filler,
    /// Shows that the line is a question or a request.
    Question,
}

static BUILT_IN: LazyLock<Phrases> = LazyLock::new(|| {
    let (mut phrases, mut kind) = (Phrases::default(), Kind::Filler);
    for line in include_str!("phrases.txt").lines().filter(|line| !line.starts_with('#')) {
        match line {
            "[opener]" => kind = Kind::Class(LineClass::Opener),
            "[yes]" => kind = Kind::Class(LineClass::Yes),
            "[no]" => kind = Kind::Class(LineClass::No),
            "[thanks]" => kind = Kind::Class(LineClass::Thanks),
            "[goodbye]" => kind = Kind::Class(LineClass::Goodbye),
            "[unhelpful]" => kind = Kind::Unhelpful,
            "[filler]" => kind = Kind::Filler,
            "[question]" => kind = Kind::Question,
            _ => line.split('|').for_each(|phrase| _ = phrases.insert(phrase, kind)),
        }
    }
    phrases
});

impl Phrases {
    /// Returns false if the phrase has no words.
    pub fn add(&mut self, phrase: &str, class: LineClass) -> bool {
        self.insert(phrase, Kind::Class(class))
    }

    fn insert(&mut self, phrase: &str, kind: Kind) -> bool {
        let words = words(phrase);
        self.words_max = self.words_max.max(words.len());
        self.kinds.insert(words.join(" "), kind);
        !words.is_empty()
    }

    /// Returns `None` for a question.
    pub fn classify(&self, text: &str) -> Option<Classified> {
        if text.len() > LINE_BYTES_MAX || text.trim().is_empty() {
            return None;
        }
        let words = words(text);
        // Telegram sends `/start` when a visitor opens the chat, and a lone "?" asks for attention.
        if words.is_empty() || text.split_whitespace().next() == Some("/start") {
            return Some(Classified { class: LineClass::Opener, rest: String::new() });
        }
        let (mut class, mut rest, mut at) = (None::<LineClass>, Vec::<&str>::new(), 0);
        let (mut is_unhelpful, mut has_filler, mut has_long_phrase) = (false, false, false);
        let phrases: Vec<_> = (0..words.len()).map(|at| self.longest(&words[at..])).collect();
        while at < words.len() {
            let (length, kind) = phrase_at(&phrases, at);
            let word = words[at].as_str();
            match kind {
                // This particle asks about the noun before it. Without one, it only softens the tone.
                Some(Kind::Question) if word == "呢" && rest.is_empty() => has_filler = true,
                Some(Kind::Question) => return None,
                Some(Kind::Filler) | None if at == 0 && AUXILIARIES.contains(&word) => return None,
                Some(Kind::Filler) => has_filler = true,
                Some(Kind::Unhelpful) => (class, is_unhelpful) = (class.max(Some(LineClass::No)), true),
                Some(Kind::Class(found)) => {
                    class = class.max(Some(found));
                    has_long_phrase |= length > 1 || !word.starts_with(is_han);
                }
                None if word.contains(char::is_numeric) => return None,
                None => rest.push(word),
            }
            at += length;
        }
        let class =
            class.map(|class| if is_unhelpful && class != LineClass::Person { LineClass::No } else { class })?;
        // The unit is half a word, which is what a Han character counts.
        let size: usize = rest.iter().map(|word| if word.starts_with(is_han) { 1 } else { 2 }).sum();
        let size_max = match class {
            // A single character is often part of another word, and a handoff cannot be undone.
            _ if !has_long_phrase => 0,
            LineClass::Person => 0,
            // Lines such as "wrong size" and "收到的坏了" describe a problem.
            LineClass::No => 0,
            LineClass::Yes if size == rest.len() => 0,
            LineClass::Thanks | LineClass::Goodbye => 4,
            LineClass::Yes | LineClass::Opener => 2,
        };
        let is_greeting = matches!(class, LineClass::Opener | LineClass::Person);
        let is_asked = has_question_mark(text) && (size > 0 || has_filler && !is_greeting);
        let separator = if size == rest.len() { "" } else { " " };
        (size <= size_max && !is_asked).then(|| Classified { class, rest: rest.join(separator) })
    }

    /// The length and kind of the longest phrase that the words begin with. An unlisted word has the length 1.
    fn longest(&self, words: &[String]) -> (usize, Option<Kind>) {
        let find = |key: &str| self.kinds.get(key).or_else(|| BUILT_IN.kinds.get(key)).copied();
        for length in (1..=words.len().min(self.words_max.max(BUILT_IN.words_max))).rev() {
            if let Some(kind) = find(&words[..length].join(" ")) {
                return (length, Some(kind));
            }
        }
        // Visitors stretch words, as in "hiii" and "okkk".
        let mut letters: Vec<char> = words[0].chars().collect();
        letters.dedup();
        (1, find(&String::from_iter(letters)).filter(|kind| matches!(kind, Kind::Class(_))))
    }
}

/// The phrase that begins at a word, or the rest of a closing phrase that overlaps the previous one.
/// In "that's all I need", "that's all" must not hide "all I need".
fn phrase_at(phrases: &[(usize, Option<Kind>)], at: usize) -> (usize, Option<Kind>) {
    if !matches!(phrases[at].1, None | Some(Kind::Question)) {
        return phrases[at];
    }
    let overlapping = phrases[..at].iter().enumerate().find_map(|(start, &(length, kind))| {
        let is_closing = matches!(kind, Some(Kind::Class(LineClass::Thanks | LineClass::Goodbye)));
        (is_closing && length >= OVERLAPPING_WORDS_MIN && start + length > at).then(|| (start + length - at, kind))
    });
    overlapping.unwrap_or(phrases[at])
}

pub fn has_question_mark(text: &str) -> bool {
    text.contains(['?', '？', '؟'])
}

/// Whether the text has the form of a question.
pub fn is_question(text: &str) -> bool {
    let words = words(text);
    has_question_mark(text)
        || words.first().is_some_and(|word| AUXILIARIES.contains(&word.as_str()))
        || words.iter().any(|word| QUESTION_WORDS.contains(&word.as_str()))
}

/// The words of a text, in lower case and without punctuation. Each Han character is a word.
pub fn words(text: &str) -> Vec<String> {
    let mut plain = String::with_capacity(text.len());
    for c in text.chars() {
        match EMOJIS.iter().find(|(emojis, _)| !c.is_ascii() && emojis.contains(c)) {
            Some((_, word)) => plain.push_str(word),
            None => plain.extend(c.to_lowercase()),
        }
    }
    let mut spaced = String::with_capacity(plain.len());
    for c in clauses(&plain).chars() {
        if is_han(c) { spaced.extend([' ', c, ' ']) } else { spaced.push(c) }
    }
    spaced.split_whitespace().map(str::to_owned).collect()
}
