//! What a source remembers of its pages between runs: their ETags, and the keys of their entries.
//! Invariant: a page has an ETag only while the stored entries match that version of it, wherever a run is interrupted.

#[cfg(test)]
mod tests;

use super::crawl::{PAGE_ENTRIES_MAX, Read};
use knowledge::Entry;
use knowledge::merge::{self, Missing, Page};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use xxhash_rust::xxh3::xxh3_64;

/// The states to store, by the name of their resource. `None` deletes one.
pub(super) type Writes = Vec<(String, Option<PageState>)>;

/// What was last read from a page.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct PageState {
    /// The request that had saved the source.
    request: u64,
    etag: Option<String>,
    keys: Vec<u32>,
}

/// The states during one run, by the name of their resource.
pub(super) struct PageStates {
    source: String,
    request: u64,
    stored: BTreeMap<String, PageState>,
    /// The pages that still exist, with a new state if their entries were read.
    listed: BTreeMap<String, Option<PageState>>,
}

impl PageStates {
    pub fn new(source: &str, request: u64, stored: BTreeMap<String, PageState>) -> PageStates {
        PageStates { source: source.to_owned(), request, stored, listed: BTreeMap::new() }
    }

    /// Adds the keys of the entries that an interrupted run stored, so that those stay away if an admin deletes them.
    pub fn before_reading(&mut self, entries: &BTreeMap<String, Entry>) -> Writes {
        let mut changed = BTreeMap::new();
        let origins = entries.values().filter_map(|entry| entry.source.as_ref());
        for origin in origins.filter(|origin| origin.name == self.source && !origin.gone) {
            let (name, Some(key)) = (self.name(&origin.page), origin.hashes.first()) else { continue };
            let stored = self.stored.get(&name);
            if stored.is_none_or(|state| !state.keys.contains(key)) {
                let state = changed.entry(name).or_insert_with(|| stored.cloned().unwrap_or_default());
                state.keys.insert(0, *key);
                state.keys.truncate(PAGE_ENTRIES_MAX);
            }
        }
        self.stored.extend(changed.clone());
        changed.into_iter().map(|(name, state)| (name, Some(state))).collect()
    }

    /// A new request reads all pages again, because its settings may give other entries.
    pub fn etag(&self, address: &str) -> Option<&str> {
        self.stored.get(&self.name(address)).filter(|state| state.request == self.request)?.etag.as_deref()
    }

    /// Records the result of reading a page. Returns the page to merge, unless it is gone.
    pub fn add(&mut self, address: &str, read: Read) -> Option<Page> {
        let (entries, state) = match read {
            Read::Gone => return None,
            Read::Entries(entries, etag) => {
                let keys = entries.iter().map(|(name, _)| merge::key(name)).collect();
                (Some(entries), Some(PageState { request: self.request, etag, keys }))
            }
            Read::Unchanged | Read::Unusable | Read::Failed => (None, None),
        };
        let name = self.name(address);
        let known = self.stored.get(&name).map(|state| state.keys.clone()).unwrap_or_default();
        self.listed.insert(name, state);
        Some(Page { address: address.to_owned(), entries, known })
    }

    /// Forgets what the merge is about to outdate: pages and keys that are gone, and the ETags of pages that were read.
    pub fn before_merging(&mut self, missing: Missing) -> Writes {
        let is_gone = |name: &String| missing != Missing::Keep && !self.listed.contains_key(name);
        let mut writes: Writes =
            self.stored.extract_if(.., |name, _| is_gone(name)).map(|(name, _)| (name, None)).collect();
        for (name, stored) in &mut self.stored {
            let Some(Some(read)) = self.listed.get(name) else { continue };
            let before = stored.clone();
            stored.keys.retain(|key| read.keys.contains(key));
            // The ETag of an earlier request is never sent.
            if stored.request == self.request {
                stored.etag = None;
            }
            if *stored != before {
                writes.push((name.clone(), Some(stored.clone())));
            }
        }
        writes
    }

    /// See [`merge::Merged::skipped`].
    pub fn after_merging(mut self, missing: Missing, skipped: &[(String, u32)]) -> Writes {
        // Otherwise these entries would count as deleted by an admin.
        for (address, key) in skipped {
            let name = self.name(address);
            if let Some(Some(state)) = self.listed.get_mut(&name) {
                state.keys.retain(|known| known != key);
            }
        }
        let mut writes = Writes::new();
        for (name, state) in self.listed {
            let Some(mut state) = state else { continue };
            // An incomplete run keeps the entries that a page has lost, so the next run must read that page again.
            if missing == Missing::Keep {
                state.etag = None;
            }
            if self.stored.get(&name) != Some(&state) {
                writes.push((name, Some(state)));
            }
        }
        writes
    }

    fn name(&self, address: &str) -> String {
        format!("{}/{:016x}", self.source, xxh3_64(address.as_bytes()))
    }
}
