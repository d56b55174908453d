//! Limits the memory of training, which is about 60 bytes for each character of the phrasings.
//! Invariant: classes that fit in the limit give the same model as without it.

use crate::model::exact_hash;
use crate::train::{check_counts, distinct_phrasings};
use crate::{Class, Embedder, Error, MODEL_BYTES_MAX, Model, text};

/// What a phrasing costs besides its text, in characters.
const PHRASING_CHARS: usize = 8;

/// The size of the classes, as it counts toward a limit on training.
pub fn training_chars(classes: &[Class]) -> usize {
    classes.iter().flat_map(|class| &class.phrasings).map(|phrasing| phrasing.chars().count() + PHRASING_CHARS).sum()
}

/// The first phrasings of each class, up to `chars_max` characters in all.
pub fn first_phrasings(classes: &[Class], chars_max: usize) -> Vec<Class> {
    let mut kept: Vec<Class> =
        classes.iter().map(|it| Class { name: it.name.clone(), phrasings: Vec::new() }).collect();
    let mut chars = 0;
    for position in 0..classes.iter().map(|class| class.phrasings.len()).max().unwrap_or(0) {
        for (number, class) in classes.iter().enumerate() {
            let Some(phrasing) = class.phrasings.get(position) else { continue };
            // Normalizing can make a text many times longer.
            chars += phrasing.chars().count().max(text::key(phrasing).chars().count()) + PHRASING_CHARS;
            if chars > chars_max {
                return kept;
            }
            kept[number].phrasings.push(phrasing.clone());
        }
    }
    kept
}

impl Model {
    /// Trains on [`first_phrasings`]. The other phrasings still match a question that equals them.
    pub fn train_within(classes: &[Class], embed: Option<&dyn Embedder>, chars_max: usize) -> Result<Self, Error> {
        check_counts(classes)?;
        let mut model = Model::train(&first_phrasings(classes, chars_max), embed)?;
        model.exact.clear();
        for (number, class) in (0..).zip(classes) {
            model.exact.extend(distinct_phrasings(class).map(|(_, key)| (exact_hash(&key), number)));
        }
        model.exact.sort_unstable();
        if model.to_bytes().len() > MODEL_BYTES_MAX { Err(Error::ModelTooLarge) } else { Ok(model) }
    }

    /// The approximate memory that the model holds.
    pub fn memory_bytes(&self) -> usize {
        let words = &self.words;
        let names: usize = self.classes.iter().map(|name| size_of::<String>() + name.len()).sum();
        let vectors = self.vectors.as_ref().map_or(0, |head| head.weights.len());
        // Each feature has a start, a hash and an IDF.
        let features = 3 * size_of_val(&words.starts[..]);
        names + vectors + features + size_of_val(&words.weights[..]) + size_of_val(&self.exact[..])
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn classes() -> [Class; 2] {
        [("Returns", ["return policy", "money back"]), ("Shipping", ["delivery time", "postage"])]
            .map(|(name, phrasings)| Class { name: name.into(), phrasings: phrasings.map(String::from).into() })
    }

    #[test]
    fn limit_that_fits_changes_nothing() {
        let model = Model::train_within(&classes(), None, training_chars(&classes())).unwrap();
        assert_eq!(model, Model::train(&classes(), None).unwrap());
    }

    #[test]
    fn every_class_keeps_its_first_phrasing_and_the_rest_match_exactly() {
        assert!(first_phrasings(&classes(), 45).iter().all(|class| class.phrasings.len() == 1));
        let model = Model::train_within(&classes(), None, 45).unwrap();
        for question in ["what is the delivery time?", "Postage?"] {
            assert_eq!(model.rank(question, 0.3, None).answer(0.3).unwrap().name, "Shipping");
        }
    }
}
