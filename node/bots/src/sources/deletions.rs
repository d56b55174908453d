//! Records the entries of sources that admins delete or detach, so that no run adds them again.
//! Invariant: a record is stored before its entry changes, and a run reads the records after the entries.

use knowledge::merge::{self, Page};
use knowledge::{Entry, Origin};
use std::collections::{BTreeMap, BTreeSet};
use xxhash_rust::xxh3::xxh3_64;

/// The text of a record without an answer's key. Records are `SourcePage` resources that do not parse as a page's state.
const TEXT: &str = "true";

/// The texts of records by their names. `None` deletes one.
type Writes = Vec<(String, Option<String>)>;

/// The records to store before `changes`. An entry needs none if a renamed copy stays, or its source is gone.
pub fn records(stored: &BTreeMap<String, Entry>, changes: &[(String, Option<String>)], sources: &[String]) -> Writes {
    let origins = changes.iter().filter_map(|(name, _)| stored.get(name)?.source.as_ref());
    let origins = origins.filter(|origin| sources.contains(&origin.name));
    let mut lost: BTreeMap<String, &Origin> = origins.filter_map(|origin| Some((name_of(origin)?, origin))).collect();
    if lost.is_empty() {
        return Vec::new();
    }
    let record_of = |entry: &Entry| name_of(entry.source.as_ref()?);
    let changed: BTreeSet<&String> = changes.iter().map(|(name, _)| name).collect();
    let kept = stored.iter().filter(|(name, _)| !changed.contains(name)).filter_map(|(_, entry)| record_of(entry));
    let written = changes.iter().filter_map(|(_, text)| serde_json::from_str::<Entry>(text.as_deref()?).ok());
    for name in kept.chain(written.filter_map(|entry| record_of(&entry))) {
        lost.remove(&name);
    }
    lost.into_iter().map(|(name, origin)| (name, Some(text_of(merge::imported_answer_key(origin))))).collect()
}

/// Updates the `records` of the sections whose heading or text has changed, and returns the writes, in their order.
pub(super) fn follow_pages(
    records: &mut BTreeMap<String, String>,
    stored: &BTreeMap<String, Entry>,
    source: &str,
    pages: &[Page],
) -> Writes {
    let in_use: BTreeSet<String> = stored.values().filter_map(|entry| name_of(entry.source.as_ref()?)).collect();
    let mut writes = Writes::new();
    for page in pages {
        let section = |(name, entry): &(String, Entry)| {
            (record_name(source, &page.address, merge::key(name)), merge::answer_key(entry))
        };
        let sections: BTreeMap<String, Option<u32>> = page.entries.iter().flatten().map(section).collect();
        let own = records.range(record_name(source, &page.address, 0)..=record_name(source, &page.address, u32::MAX));
        let missing = own.filter(|(name, _)| !sections.contains_key(*name) && !in_use.contains(*name));
        let mut missing: BTreeMap<u32, &String> =
            missing.filter_map(|(name, text)| Some((text.parse().ok()?, name))).collect();
        for (name, answer) in sections.into_iter().filter(|(name, _)| !in_use.contains(name)) {
            let text = text_of(answer);
            if let Some(old) = records.get(&name) {
                writes.extend((*old != text).then_some((name, Some(text))));
            } else if let Some(reworded) = answer.and_then(|answer| missing.remove(&answer)) {
                writes.extend([(name, Some(text)), (reworded.clone(), None)]);
            }
        }
    }
    for (name, text) in &writes {
        records.remove(name);
        records.extend(text.clone().map(|text| (name.clone(), text)));
    }
    writes
}

/// `key` is the entry's [`merge::key`].
pub(super) fn record_name(source: &str, page: &str, key: u32) -> String {
    format!("{source}/{:016x}/{key:08x}", xxh3_64(page.as_bytes()))
}

fn name_of(origin: &Origin) -> Option<String> {
    Some(record_name(&origin.name, &origin.page, *origin.hashes.first()?))
}

/// A record has its section's [`merge::answer_key`], by which a run recognizes the section under another heading.
fn text_of(answer: Option<u32>) -> String {
    answer.map_or_else(|| TEXT.to_owned(), |key| key.to_string())
}
