//! Answers questions about a site's blocklist and labels without reading the whole list each time.
//! Invariant: an answer equals the result of reading the list.

use crate::apply::Shard;
use crate::outcome::ApplyError;
use crate::state::rows::Rows;
use crate::text::{caseless, find_name};
use proto::ids::SiteId;
use proto::model::resources::{Item, ItemKind};
use std::collections::{BTreeMap, BTreeSet};
use xxhash_rust::xxh3::xxh3_64;

/// The number of sites whose blocklist names are kept.
const NAMED_SITES_MAX: usize = 8;

#[derive(Default)]
pub(crate) struct ListSummaries {
    digests: BTreeMap<(SiteId, ItemKind), u64>,
    /// The names of blocklist entries, in lowercase and as stored.
    blocked_names: BTreeMap<SiteId, BTreeSet<(String, String)>>,
}

impl ListSummaries {
    /// Records that `item` replaces `before`.
    pub(super) fn update(&mut self, site: SiteId, kind: ItemKind, before: Option<&Item>, item: Option<&Item>) {
        self.digests.remove(&(site, kind));
        if kind == ItemKind::Blocked
            && let Some(names) = self.blocked_names.get_mut(&site)
        {
            if let Some(before) = before {
                names.remove(&name_entry(before));
            }
            names.extend(item.map(name_entry));
        }
    }

    pub(crate) fn evict_names(&mut self) {
        self.blocked_names.clear();
    }
}

/// The hash of the resources that [`Shard::items`] returns.
pub fn list_digest(items: &[Item]) -> u64 {
    xxh3_64(&proto::codec::encode_bare(&items))
}

impl Shard {
    /// The [`list_digest`] of a site's resources of a kind that agents cannot own.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn list_digest(&mut self, rows: &dyn Rows, site: SiteId, kind: ItemKind) -> Result<u64, ApplyError> {
        if let Some(known) = self.read_cache.lists.digests.get(&(site, kind)) {
            return Ok(*known);
        }
        let digest = list_digest(&self.items(rows, site, kind)?);
        self.read_cache.lists.digests.insert((site, kind), digest);
        Ok(digest)
    }

    /// Finds the stored name of a blocklist entry, as [`find_name`] does.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn blocked_name(&mut self, rows: &dyn Rows, site: SiteId, name: &str) -> Result<Option<String>, ApplyError> {
        if !self.read_cache.lists.blocked_names.contains_key(&site) {
            let names = self.items(rows, site, ItemKind::Blocked)?.iter().map(name_entry).collect();
            let sites = &mut self.read_cache.lists.blocked_names;
            if sites.len() >= NAMED_SITES_MAX {
                sites.pop_first();
            }
            sites.insert(site, names);
        }
        let wanted: String = caseless(name).collect();
        let from_wanted = self.read_cache.lists.blocked_names[&site].range((wanted.clone(), String::new())..);
        let candidates = from_wanted.take_while(|(lower, _)| *lower == wanted).map(|(_, stored)| stored.as_str());
        Ok(find_name(candidates, name).map(str::to_owned))
    }
}

fn name_entry(item: &Item) -> (String, String) {
    (caseless(&item.name).collect(), item.name.clone())
}
