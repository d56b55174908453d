//! Records the entries of sources that admins delete or detach, so that no run adds them again.
//! Invariant: a record is stored before its entry changes, and a run reads the records after the entries.

use knowledge::Entry;
use std::collections::{BTreeMap, BTreeSet};
use xxhash_rust::xxh3::xxh3_64;

/// The text of a record. Records are `SourcePage` resources that do not parse as a page's state.
const TEXT: &str = "true";

/// The records to store before `changes`. An entry needs none if a renamed copy stays, or its source is gone.
pub fn records(
    stored: &BTreeMap<String, Entry>,
    changes: &[(String, Option<String>)],
    sources: &[String],
) -> Vec<(String, Option<String>)> {
    let record_of = |entry: &Entry| {
        let origin = entry.source.as_ref().filter(|origin| sources.contains(&origin.name))?;
        Some(record_name(&origin.name, &origin.page, *origin.hashes.first()?))
    };
    let mut lost: BTreeSet<String> = changes.iter().filter_map(|(name, _)| record_of(stored.get(name)?)).collect();
    if lost.is_empty() {
        return Vec::new();
    }
    let changed: BTreeSet<&String> = changes.iter().map(|(name, _)| name).collect();
    let kept = stored.iter().filter(|(name, _)| !changed.contains(name)).filter_map(|(_, entry)| record_of(entry));
    let written = changes.iter().filter_map(|(_, text)| serde_json::from_str::<Entry>(text.as_deref()?).ok());
    for name in kept.chain(written.filter_map(|entry| record_of(&entry))) {
        lost.remove(&name);
    }
    lost.into_iter().map(|name| (name, Some(TEXT.to_owned()))).collect()
}

/// `key` is the entry's [`knowledge::merge::key`].
pub(super) fn record_name(source: &str, page: &str, key: u32) -> String {
    format!("{source}/{:016x}/{key:08x}", xxh3_64(page.as_bytes()))
}
