//! The ETags of a source's pages between runs.
//! Invariant: a page has an ETag only while the stored entries match that version of it, wherever a run is interrupted.

#[cfg(test)]
mod tests;

use super::crawl::Read;
use knowledge::merge::{Missing, Page};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use xxhash_rust::xxh3::xxh3_64;

/// The states to store, by the name of their resource. `None` deletes one.
pub(super) type Writes = Vec<(String, Option<PageState>)>;

/// What was last read from a page.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) struct PageState {
    /// The request that had saved the source.
    request: u64,
    etag: Option<String>,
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

    /// A new request reads all pages again, because its settings may give other entries.
    pub fn etag(&self, address: &str) -> Option<&str> {
        self.stored.get(&self.name(address)).filter(|state| state.request == self.request)?.etag.as_deref()
    }

    /// Records the result of reading a page. Returns the page to merge, unless it is gone.
    pub fn add(&mut self, address: &str, read: Read) -> Option<Page> {
        let (entries, state) = match read {
            Read::Gone => return None,
            Read::Entries(entries, etag) => (Some(entries), Some(PageState { request: self.request, etag })),
            Read::Unchanged | Read::Unusable | Read::Failed => (None, None),
        };
        let name = self.name(address);
        self.listed.insert(name, state);
        Some(Page { address: address.to_owned(), entries })
    }

    /// Makes the next run read a page again.
    pub fn forget_etag(&mut self, address: &str) {
        let name = self.name(address);
        self.listed.get_mut(&name).into_iter().flatten().for_each(|state| state.etag = None);
    }

    /// Forgets the ETags that the merge is about to outdate: those of pages that are gone or were read.
    pub fn before_merging(&mut self, missing: Missing) -> Writes {
        let outdated = self.stored.extract_if(.., |name, stored| match self.listed.get(name) {
            None => missing != Missing::Keep,
            // The ETag of an earlier request is never sent.
            Some(read) => read.is_some() && stored.request == self.request,
        });
        outdated.map(|(name, _)| (name, None)).collect()
    }

    pub fn after_merging(self, missing: Missing) -> Writes {
        // An incomplete run keeps the entries that a page has lost, so the next run must read that page again.
        if missing == Missing::Keep {
            return Writes::new();
        }
        self.listed.into_iter().filter(|(_, state)| state.as_ref().is_some_and(|it| it.etag.is_some())).collect()
    }

    fn name(&self, address: &str) -> String {
        format!("{}/{:016x}", self.source, xxh3_64(address.as_bytes()))
    }
}
