//! A site's knowledge base in memory, at one revision.

use crate::TextIndex;
use knowledge::Entry;
use matcher::{Class, Ranking};
use proto::model::resources::Item;
use std::collections::BTreeMap;
use xxhash_rust::xxh3::Xxh3;

/// Maximum number of entries that an LLM gets for one question, and how many of them may be passages.
const SOURCES_MAX: usize = 10;
const PASSAGES_MAX: usize = 5;
/// Phrasings that are at least this similar are near-duplicates.
const DUPLICATE_SIMILARITY_MIN: f32 = 0.8;
/// Maximum number of near-duplicates that are reported for one entry.
const DUPLICATES_MAX: usize = 10;

#[derive(Default)]
pub struct KnowledgeBase {
    pub revision: u64,
    pub entries: BTreeMap<String, Entry>,
    /// The size of all stored entries, as counted against the size limit.
    pub bytes: usize,
    /// The names of the passages, in the order of their index.
    passages: Vec<String>,
    passage_index: TextIndex,
}

/// The phrasings that a model is trained on.
pub struct TrainingSet {
    pub classes: Vec<Class>,
    /// Equal sets have equal hashes, so changing only an answer does not retrain the model.
    pub hash: u128,
}

fn applies_to_bot(entry: &Entry, bot: Option<&str>) -> bool {
    entry.on
        && (entry.bots.is_empty()
            || bot.is_none_or(|bot| entry.bots.iter().any(|name| name.to_lowercase() == bot.to_lowercase())))
}

impl KnowledgeBase {
    /// Entries that this build cannot read are left out.
    pub fn new(revision: u64, items: Vec<Item>) -> KnowledgeBase {
        let bytes = items.iter().map(|item| item.name.len() + item.text.len()).sum();
        let read = |Item { name, text }| Some((name, serde_json::from_str::<Entry>(&text).ok()?));
        let entries: BTreeMap<String, Entry> = items.into_iter().filter_map(read).collect();
        let passages = || entries.iter().filter(|(_, entry)| entry.on && entry.questions.is_empty());
        let passage_index = TextIndex::new(passages().map(|(name, entry)| format!("{name}\n{}", entry.answer)));
        let passages = passages().map(|(name, _)| name.clone()).collect();
        KnowledgeBase { revision, entries, bytes, passages, passage_index }
    }

    /// The entry with this name, if `bot` may send its answer. Without a bot, the entries of all bots count.
    pub fn answer(&self, name: &str, bot: Option<&str>) -> Option<&Entry> {
        self.entries.get(name).filter(|entry| applies_to_bot(entry, bot) && !entry.questions.is_empty())
    }

    pub fn training_set(&self, bot: Option<&str>) -> TrainingSet {
        let entries =
            self.entries.iter().filter(|(_, entry)| applies_to_bot(entry, bot) && !entry.questions.is_empty());
        let class = |(name, entry): (&String, &Entry)| Class { name: name.clone(), phrasings: entry.questions.clone() };
        let (classes, mut hash) = (entries.map(class).collect::<Vec<_>>(), Xxh3::new());
        classes.iter().for_each(|class| hash.update(&proto::codec::encode_bare(&(&class.name, &class.phrasings))));
        TrainingSet { classes, hash: hash.digest128() }
    }

    /// The entries and passages that an LLM gets for a question: all of them if the knowledge base is small, otherwise
    /// the closest.
    pub fn sources(&self, question: &str, ranking: &Ranking, bot: Option<&str>) -> Vec<llm::Source> {
        let passages = self.passage_index.search(question, 10 * PASSAGES_MAX);
        let is_usable = |name: &&String| self.entries.get(*name).is_some_and(|entry| applies_to_bot(entry, bot));
        let usable = self.entries.iter().filter(|(_, entry)| applies_to_bot(entry, bot)).map(|(name, _)| name);
        let names: Vec<&String> = if usable.clone().nth(SOURCES_MAX).is_none() {
            usable.collect()
        } else {
            let mut passages = passages.iter().map(|(number, _)| &self.passages[*number]).filter(is_usable);
            let first: Vec<&String> = passages.by_ref().take(PASSAGES_MAX).collect();
            let matches = ranking.matches.iter().map(|found| &found.name).filter(is_usable);
            first.into_iter().chain(matches).chain(passages).take(SOURCES_MAX).collect()
        };
        let source = |name: &String| {
            let Entry { questions, answer, .. } = &self.entries[name];
            let text = questions.first().map_or_else(|| answer.clone(), |question| format!("{question}\n{answer}"));
            llm::Source { name: name.clone(), text }
        };
        names.into_iter().map(source).collect()
    }

    /// The phrasings of other entries that are nearly the same as one of `questions`, each with its entry's name.
    pub fn near_duplicates(&self, name: &str, questions: &[String]) -> Vec<(String, String)> {
        let others = self.entries.iter().filter(|(other, _)| *other != name);
        let phrasings: Vec<(&String, &String)> =
            others.flat_map(|(name, entry)| entry.questions.iter().map(move |question| (name, question))).collect();
        let index = TextIndex::new(phrasings.iter().map(|(_, question)| question));
        let found = questions.iter().flat_map(|question| index.search(question, 1));
        let found = found.filter(|(_, score)| *score >= DUPLICATE_SIMILARITY_MIN).map(|(number, _)| phrasings[number]);
        let by_entry: BTreeMap<&String, &String> = found.collect();
        by_entry.into_iter().take(DUPLICATES_MAX).map(|(name, question)| (name.clone(), question.clone())).collect()
    }
}
