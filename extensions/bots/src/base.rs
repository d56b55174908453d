//! A site's knowledge base in memory, at one revision.

use crate::TextIndex;
use crate::help_center::HelpCenter;
use knowledge::Entry;
use matcher::{Class, EntryIndex, Ranking};
use proto::model::resources::Item;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use xxhash_rust::xxh3::Xxh3;

/// How many entries an LLM gets for each search, if the knowledge base is too large to send.
const SOURCES_PER_SEARCH: usize = 10;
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
}

/// The context that a follow-up question such as "how many days?" refers to.
#[derive(Debug, Clone, Default)]
pub struct LastTurn {
    /// The visitor's message before the question.
    pub question: String,
    /// The entries of the bot's last answer.
    pub entries: Vec<String>,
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
fn applies_to_bot(entry: &Entry, bot: Option<&str>) -> bool {
    let Some(bot) = bot else { return entry.on };
    let is_named = |name: &String| name.to_lowercase() == bot.to_lowercase();
    entry.is_for_bots() && (entry.bots.is_empty() || entry.bots.iter().any(is_named))
}

/// What an LLM reads instead of a flow's answer, which is only a template.
fn describe_flow(entry: &Entry) -> String {
    let mut text = String::from("This is a procedure that the system runs.");
    for item in &entry.ask {
        text += &format!("\nValue \"{}\": {} {}", item.attribute, item.prompt, item.choices.join(" / "));
    }
    text
}

impl KnowledgeBase {
    /// Entries that this build cannot read are left out.
    pub fn new(revision: u64, items: Vec<Item>) -> KnowledgeBase {
        let bytes = items.iter().map(|item| item.name.len() + item.text.len()).sum();
        let read = |Item { name, text }| Some((name, serde_json::from_str::<Entry>(&text).ok()?));
        let entries: BTreeMap<String, Entry> = items.into_iter().filter_map(read).collect();
        let on = entries.iter().filter(|(_, entry)| entry.on);
        let index = EntryIndex::new(on.map(|(name, it)| (name.as_str(), &it.questions[..], it.answer.as_str())));
        let index = Arc::new(index);
        let help_center = HelpCenter::new(&entries, index.clone());
        KnowledgeBase { revision, entries, bytes, index, help_center }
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

    /// The entries and passages that an LLM gets for a question, best first: all of them if they fit its budget.
    /// Otherwise it gets the closest to the question, and for a follow-up, those of the conversation's last turn.
    pub fn sources(&self, question: &str, ranking: &Ranking, last: &LastTurn, bot: Option<&str>) -> Vec<llm::Source> {
        // An agent's draft is written for the visitor too, so it gets no entry that is for agents only.
        let is_usable = |name: &str| {
            let entry = self.entries.get(name).filter(|entry| entry.is_for_bots());
            entry.is_some_and(|entry| applies_to_bot(entry, bot) && (bot.is_some() || !entry.is_flow()))
        };
        let searches: [Vec<&str>; 4] = [
            self.index.search(question, SOURCES_PER_SEARCH, is_usable),
            ranking.matches.iter().map(|found| found.name.as_str()).collect(),
            last.entries.iter().map(String::as_str).collect(),
            self.index.search(&last.question, SOURCES_PER_SEARCH, is_usable),
        ];
        // The searches take turns, so that the long entries of one cannot use up the budget.
        let closest =
            (0..SOURCES_PER_SEARCH).flat_map(|at| searches.iter().filter_map(move |names| names.get(at).copied()));
        let source = |name: &str| {
            let entry = &self.entries[name];
            let procedure = entry.is_flow().then(|| describe_flow(entry));
            let (questions, answer) = (&entry.questions, procedure.as_ref().unwrap_or(&entry.answer));
            let text = questions.first().map_or_else(|| answer.clone(), |question| format!("{question}\n{answer}"));
            llm::Source { name: name.to_owned(), text }
        };
        let all = || self.entries.keys().map(String::as_str).filter(|name| is_usable(name));
        let rest = llm::Source::all_fit(all().map(source)).then(all).into_iter().flatten();
        let mut seen = BTreeSet::new();
        closest.chain(rest).filter(|name| is_usable(name) && seen.insert(*name)).map(source).collect()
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
