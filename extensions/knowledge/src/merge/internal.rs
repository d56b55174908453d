//! Decides which new entries of a source must be for agents only, because they would reveal an entry that is.

use super::{TELLING_ANSWER_BYTES_MIN, answer_hash, origin_in};
use crate::{Entry, Origin};
use std::collections::{BTreeMap, HashMap, HashSet};

pub(super) struct Internal<'a> {
    /// The pages that have lost an internal entry. Its rewritten section looks like a new entry.
    rewritten: HashSet<&'a str>,
    /// Whether all entries of a page are internal.
    pages: HashMap<&'a str, bool>,
    /// The first phrasings of the internal entries of all sources and files, by the hashes of their answers.
    answers: HashMap<u32, Vec<Option<&'a String>>>,
}

impl<'a> Internal<'a> {
    /// `lost` are the entries that their pages no longer have.
    pub fn new(stored: &'a BTreeMap<String, Entry>, source: &str, lost: &[(&str, &'a Origin)]) -> Self {
        let lost = lost.iter().filter(|(name, origin)| stored[*name].agents_only && !origin.gone);
        let rewritten = lost.map(|(_, origin)| origin.page.as_str()).collect();
        let mut internal = Internal { rewritten, pages: HashMap::new(), answers: HashMap::new() };
        for entry in stored.values() {
            if let Some(origin) = origin_in(entry, source).filter(|origin| !origin.gone) {
                *internal.pages.entry(&origin.page).or_insert(true) &= entry.agents_only;
            }
            if entry.agents_only {
                internal.answers.entry(answer_hash(entry)).or_default().push(entry.questions.first());
            }
        }
        internal
    }

    /// Describes the internal entries that a new entry resembles, if there are any.
    pub fn resembled(&self, page: &str, entry: &Entry) -> Option<&'static str> {
        let is_telling = entry.answer.len() >= TELLING_ANSWER_BYTES_MIN;
        let same_answer = self.answers.get(&answer_hash(entry));
        match () {
            () if self.rewritten.contains(page) => Some("an entry that its page no longer has"),
            () if self.pages.get(page) == Some(&true) => Some("the other entries of its page"),
            () if same_answer.is_some_and(|all| is_telling || all.contains(&entry.questions.first())) => {
                Some("another entry with the same text")
            }
            () => None,
        }
    }
}
