//! Suggests questions for a text that the visitor is still typing.

use crate::model::SUGGESTIONS_MAX;
use crate::{Class, Match, Model, features, text};

/// The shortest text that gets suggestions: three letters or one Han character.
const TYPED_BYTES_MIN: usize = 3;

pub struct Suggester {
    model: Model,
    /// The normalized phrasings of each class.
    keys: Vec<Vec<String>>,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Suggestion {
    pub class: usize,
    /// The index of the class's phrasing that is closest to the text, and so usually in its language.
    pub phrasing: usize,
    pub score: f32,
}

impl Suggester {
    /// `model` must be trained on `classes`, whose names must differ.
    pub fn new(model: Model, classes: &[Class]) -> Self {
        let keys = |class: &Class| class.phrasings.iter().map(|phrasing| text::key(phrasing)).collect();
        Self { model, keys: classes.iter().map(keys).collect() }
    }

    /// Returns up to three matches in the model's order: those that are plausible, or have a phrasing that contains the
    /// text.
    pub fn suggest(&self, typed: &str) -> Vec<Suggestion> {
        let typed = text::key(typed);
        if typed.len() < TYPED_BYTES_MIN {
            return Vec::new();
        }
        let completed = [&typed, self.rest_of_word(&typed)].concat();
        let ranking = self.model.rank(&completed, 0.0, None);
        let vocabulary = &self.model.words.vocabulary;
        let vector = vocabulary.vectorize(&completed);
        let suggestion = |(place, found): (usize, &Match)| {
            let class = self.model.classes.iter().position(|name| *name == found.name)?;
            let closeness = self.keys[class].iter().map(|key| {
                (text_after(key, &typed).is_some(), features::similarity(&vector, &vocabulary.vectorize(key)))
            });
            let (phrasing, (has_text, _)) = closeness.enumerate().reduce(|a, b| if b.1 > a.1 { b } else { a })?;
            (has_text || place < ranking.plausible_matches().len()).then_some(Suggestion {
                class,
                phrasing,
                score: found.score,
            })
        };
        ranking.matches.iter().enumerate().filter_map(suggestion).take(SUGGESTIONS_MAX).collect()
    }

    /// Returns the fewest letters that complete the last word, preferably from a phrasing that has the whole text.
    fn rest_of_word(&self, typed: &str) -> &str {
        let shortest = |start: &str| {
            let rests = self.keys.iter().flatten().filter_map(|key| text_after(key, start)?.split(is_boundary).next());
            rests.min_by_key(|rest| rest.len())
        };
        let word = typed.rsplit(is_boundary).next().unwrap_or_default();
        let rest = match word.len() {
            0 => None,
            1..TYPED_BYTES_MIN => shortest(typed),
            _ => shortest(typed).or_else(|| shortest(word)),
        };
        rest.unwrap_or_default()
    }
}

/// Finds `start` at the beginning of a unit of `key`, and returns what follows it.
fn text_after<'a>(key: &'a str, start: &str) -> Option<&'a str> {
    let mut follows_boundary = true;
    key.char_indices().find_map(|(at, c)| {
        let starts_unit = std::mem::replace(&mut follows_boundary, is_boundary(c)) || text::is_single_char_unit(c);
        if starts_unit { key[at..].strip_prefix(start) } else { None }
    })
}

fn is_boundary(c: char) -> bool {
    c == ' ' || text::is_single_char_unit(c)
}
