//! A site's knowledge base in memory, at one revision.

use crate::TextIndex;
use crate::help_center::HelpCenter;
use crate::pages::{self, Pages};
use knowledge::Entry;
use matcher::{Class, Document, EntryIndex};
use proto::model::resources::Item;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use xxhash_rust::xxh3::Xxh3;

/// Phrasings that are at least this similar are near-duplicates.
const DUPLICATE_SIMILARITY_MIN: f32 = 0.8;
/// Maximum number of near-duplicates that are reported for one entry.
const DUPLICATES_MAX: usize = 10;
/// How much of other entries' phrasings is searched for near-duplicates, starting with the closest entries.
const COMPARED_BYTES_MAX: usize = 256 << 10;

#[derive(Default)]
pub struct KnowledgeBase {
    pub revision: u64,
    pub entries: BTreeMap<String, Entry>,
    /// The size of all stored entries, as counted against the size limit.
    pub bytes: usize,
    /// The word index of the enabled entries and passages.
    pub index: Arc<EntryIndex>,
    /// The public entries. Public routes read nothing else.
    pub help_center: HelpCenter,
    pub(crate) pages: Pages,
}

/// The phrasings that a model is trained on.
pub struct TrainingSet {
    pub classes: Vec<Class>,
    /// Equal sets have equal hashes, so changing only an answer does not retrain the model.
    pub hash: u128,
    /// See [`matcher::training_chars`].
    pub chars: usize,
}

/// Without a bot, returns whether agents get the entry.
pub(crate) fn applies_to_bot(entry: &Entry, bot: Option<&str>) -> bool {
    let Some(bot) = bot else { return entry.on };
    let is_named = |name: &String| name.to_lowercase() == bot.to_lowercase();
    entry.is_for_bots() && (entry.bots.is_empty() || entry.bots.iter().any(is_named))
}

/// The entries that are on, in the order of their names.
fn documents(entries: &BTreeMap<String, Entry>) -> impl Iterator<Item = Document<'_>> {
    let titles = pages::titles(entries);
    entries.iter().filter(|(_, entry)| entry.on).map(move |(name, entry)| {
        let mut document = Document::from((name.as_str(), &entry.questions[..], entry.answer.as_str()));
        if let Some(origin) = &entry.source {
            document.is_section = !origin.title.is_empty() || origin.repeated;
            document.page = pages::key(&origin.page);
            document.subject = if origin.repeated { "" } else { pages::short_title(origin) };
            document.titles = [&origin.title].into_iter().chain(&origin.headings).map(String::as_str).collect();
            document.titles.retain(|title| !title.is_empty());
            document.keywords = pages::keywords(origin, &titles);
        }
        document
    })
}

impl KnowledgeBase {
    /// Entries that this build cannot read are left out.
    pub fn new(revision: u64, items: Vec<Item>) -> KnowledgeBase {
        let bytes = items.iter().map(|item| item.name.len() + item.text.len()).sum();
        let read = |Item { name, text }| Some((name, serde_json::from_str::<Entry>(&text).ok()?));
        let entries: BTreeMap<String, Entry> = items.into_iter().filter_map(read).collect();
        let index = Arc::new(EntryIndex::new(documents(&entries)));
        let help_center = HelpCenter::new(&entries, index.clone());
        KnowledgeBase { revision, pages: Pages::new(&entries), entries, bytes, index, help_center }
    }

    /// The entry with this name, if `bot` may send its answer. Without a bot, all entries that agents get count.
    pub fn answer(&self, name: &str, bot: Option<&str>) -> Option<&Entry> {
        self.entries.get(name).filter(|entry| applies_to_bot(entry, bot) && !entry.questions.is_empty())
    }

    pub fn training_set(&self, bot: Option<&str>) -> TrainingSet {
        let entries =
            self.entries.iter().filter(|(_, entry)| applies_to_bot(entry, bot) && !entry.questions.is_empty());
        let class = |(name, entry): (&String, &Entry)| Class { name: name.clone(), phrasings: entry.questions.clone() };
        let (classes, mut hash) = (entries.map(class).collect::<Vec<_>>(), Xxh3::new());
        classes.iter().for_each(|class| hash.update(&proto::codec::encode_bare(&(&class.name, &class.phrasings))));
        TrainingSet { chars: matcher::training_chars(&classes), classes, hash: hash.digest128() }
    }

    /// Which entries of the index `bot` may use. Without a bot, those that agents get.
    pub fn selection(&self, bot: Option<&str>) -> Vec<bool> {
        self.entries.values().filter(|entry| entry.on).map(|entry| applies_to_bot(entry, bot)).collect()
    }

    /// The texts that the encoder reads for [`matcher::PassageVectors`].
    pub fn passage_texts(&self) -> Vec<String> {
        matcher::PassageVectors::texts(documents(&self.entries))
    }

    /// The phrasings of other entries that are nearly the same as one of `questions`, each with its entry's name.
    pub fn near_duplicates(&self, name: &str, questions: &[String]) -> Vec<(String, String)> {
        let closest =
            questions.iter().flat_map(|question| self.index.search(question, DUPLICATES_MAX, |it| it != name));
        let others = closest.filter_map(|other| self.entries.get_key_value(other)).chain(&self.entries);
        let mut seen = BTreeSet::from([name]);
        let mut phrasings: Vec<(&String, &String)> = Vec::new();
        let mut bytes = 0;
        for (other, entry) in others.filter(|(other, _)| seen.insert(other.as_str())) {
            phrasings.extend(entry.questions.iter().map(|question| (other, question)));
            bytes += entry.questions.iter().map(String::len).sum::<usize>();
            if bytes > COMPARED_BYTES_MAX {
                break;
            }
        }
        let index = TextIndex::new(phrasings.iter().map(|(_, question)| question));
        let found = questions.iter().flat_map(|question| index.search(question, 1));
        let found = found.filter(|(_, score)| *score >= DUPLICATE_SIMILARITY_MIN).map(|(number, _)| phrasings[number]);
        let by_entry: BTreeMap<&String, &String> = found.collect();
        by_entry.into_iter().take(DUPLICATES_MAX).map(|(name, question)| (name.clone(), question.clone())).collect()
    }
}
