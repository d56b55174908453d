//! The models of a site's bots. The most recently used ones are in memory, and the others only on this node's disk.
//! Invariant: a site's models in memory fit in `LOADED_BYTES_MAX`, however many bots it has.

use matcher::{Model, PassageVectors};
use std::collections::BTreeMap;
use std::sync::Arc;

/// This is room for two model files of the largest size.
const LOADED_BYTES_MAX: usize = 128 << 20;

#[derive(Default)]
pub(super) struct Models {
    /// By the name of the bot. The model without a name covers all entries and suggests replies to agents.
    pub by_bot: BTreeMap<Option<String>, ModelState>,
    /// For each round of training, the hash of the plan that it last completed.
    pub plans: [u128; 2],
    /// The vectors of the knowledge base's passages, and the hash of what they were made from.
    pub passages: Option<(u128, Arc<PassageVectors>)>,
    /// The most recently used one is first.
    loaded: Vec<Loaded>,
}

/// What is known about a model, also while it is not in memory.
#[derive(Clone, Default)]
pub struct ModelState {
    /// Identifies what the model was made from. It is also the name of its file.
    pub(super) key: u128,
    /// 0: there are no entries with phrasings, or the model failed.
    pub(super) classes: usize,
    pub(super) encoder_hash: Option<String>,
    /// Whether it was trained on only the first phrasings of each entry.
    pub(super) is_partial: bool,
    pub(super) error: Option<String>,
}

struct Loaded {
    key: u128,
    bytes: usize,
    model: Arc<Model>,
}

impl ModelState {
    pub(super) fn of(key: u128, model: &Model) -> ModelState {
        let encoder_hash = model.encoder_hash().map(str::to_owned);
        ModelState { key, classes: model.classes().len(), encoder_hash, ..ModelState::default() }
    }
}

impl Models {
    /// Returns a model if it is in memory, and marks it as used.
    pub fn get(&mut self, key: u128) -> Option<Arc<Model>> {
        let position = self.loaded.iter().position(|loaded| loaded.key == key)?;
        self.loaded[..=position].rotate_right(1);
        Some(self.loaded[0].model.clone())
    }

    pub fn keep(&mut self, key: u128, model: Arc<Model>) {
        self.loaded.retain(|loaded| loaded.key != key);
        self.loaded.insert(0, Loaded { key, bytes: model.memory_bytes(), model });
        self.evict();
    }

    /// Drops the models that no bot uses, and the least recently used ones beyond the budget.
    pub fn evict(&mut self) {
        self.loaded.retain(|loaded| self.by_bot.values().any(|state| state.key == loaded.key));
        let mut bytes = 0;
        self.loaded.retain(|loaded| {
            bytes += loaded.bytes;
            bytes <= LOADED_BYTES_MAX
        });
    }

    /// Lets the next round of training make a model again.
    pub fn forget(&mut self, key: u128) {
        self.by_bot.retain(|_, state| state.key != key);
        self.plans = [0; 2];
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use matcher::Class;

    #[test]
    fn least_recently_used_and_replaced_models_leave_the_memory() {
        let class = Class { name: "x".repeat(LOADED_BYTES_MAX / 3), phrasings: vec!["returns".into()] };
        let model = Arc::new(Model::train(&[class], None).unwrap());
        let mut models = Models::default();
        let add = |models: &mut Models, bot: &str, key: u128| {
            models.by_bot.insert(Some(bot.into()), ModelState::of(key, &model));
            models.keep(key, model.clone());
            models.loaded.iter().map(|loaded| loaded.key).collect::<Vec<_>>()
        };
        add(&mut models, "a", 1);
        assert_eq!(add(&mut models, "b", 2), [2, 1]);
        assert!(models.get(1).is_some());
        assert_eq!(add(&mut models, "c", 3), [3, 1]);
        assert_eq!(add(&mut models, "c", 4), [4, 1]);
    }
}
