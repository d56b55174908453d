//! The resources of a site, in the shard of its desk: canned replies, macros, triggers and more.
//! Invariant: the number and size of a site's resources of one kind are limited, per agent for personal ones.
//!
//! From version 5 on, an agent's own resources are stored under a personal kind, with the agent's ID as a key prefix.
//! Older ones move there when the site next stores a resource of their kind. Each name is in only one of the two.

use super::personal::{check_personal_limits, item_bytes, resource_owner};
use crate::apply::Shard;
use crate::earlier::OldFeature;
use crate::lifecycle::Erase;
use crate::limits::{
    AGENT_EMAILS_BYTES_MAX, AGENT_RESOURCES_MAX, ARTICLE_IMAGE_BYTES_MAX, ARTICLE_IMAGES_BYTES_MAX, BLOCKLIST_MAX,
    BOT_MODEL_PIECE_BYTES_MAX, BOT_MODELS_BYTES_MAX, KNOWLEDGE_MAX, RESOURCE_BYTES_MAX, RESOURCE_ITEM_BYTES_MAX,
    RESOURCE_ITEMS_MAX, RESOURCE_NAME_BYTES_MAX, RESOURCE_PAGE_BYTES, RESOURCE_PICTURE_BYTES_MAX, RULES_MAX,
};
use crate::outcome::{ApplyError, Rejection, Reply};
use crate::state::cache::MemorySize;
use crate::state::keys;
use crate::state::kinds::item_lifecycle;
use crate::state::rows::{self, ItemRow, ResourceUsageRow, Rows};
use crate::state::state_hash::Note;
use proto::ids::{AgentId, SiteId};
use proto::model::bot::ResourcePage;
use proto::model::resources::{Item, ItemKind};
use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use xxhash_rust::xxh3::{xxh3_64, xxh3_128};

/// The total size of a site's agent pictures, in bytes.
const PICTURES_BYTES_MAX_BEFORE_VERSION_5: u64 = 48 << 20;

/// The site, the kind, and the hash of the resource's name.
pub(crate) type ItemKey = (SiteId, ItemKind, u128);

impl MemorySize for ItemRow {
    fn bytes(&self) -> usize {
        size_of::<ItemRow>() + self.item.name.len() + self.item.text.len()
    }
}

impl MemorySize for ResourceUsageRow {
    fn bytes(&self) -> usize {
        size_of::<ResourceUsageRow>()
    }
}

fn key_of(site: SiteId, kind: ItemKind, name: &str) -> ItemKey {
    let hash = xxh3_128(name.as_bytes());
    match resource_owner(kind, name).filter(|_| kind.is_personal()) {
        Some(agent) => (site, kind, *hashes_of(agent).start() | (hash >> 64)),
        None => (site, kind, hash),
    }
}

/// The hashes of an agent's resources of a personal kind.
fn hashes_of(agent: AgentId) -> RangeInclusive<u128> {
    let first = u128::from(agent.0) << 64;
    first..=(first | u128::from(u64::MAX))
}

/// Parses a resource that holds a pair of numbers, such as how often a trigger fired and was answered.
pub(super) fn counts_of(text: &str) -> (u64, u64) {
    let mut numbers = text.trim_matches(['[', ']']).split(',').map(|number| number.parse().unwrap_or(0));
    (numbers.next().unwrap_or(0), numbers.next().unwrap_or(0))
}

/// Returns the limits of a kind: the bytes per resource, the number of resources, and their total bytes.
fn limits_of(kind: ItemKind, version: u16) -> (usize, u64, u64) {
    let is_raised = OldFeature::LargeTeams.is_in(version);
    match kind {
        _ if kind.is_personal() => (RESOURCE_ITEM_BYTES_MAX, u64::MAX, u64::MAX),
        ItemKind::Picture if is_raised => (RESOURCE_PICTURE_BYTES_MAX, AGENT_RESOURCES_MAX.0, AGENT_RESOURCES_MAX.1),
        ItemKind::Picture => (RESOURCE_PICTURE_BYTES_MAX, RESOURCE_ITEMS_MAX, PICTURES_BYTES_MAX_BEFORE_VERSION_5),
        ItemKind::AgentEmail if is_raised => (RESOURCE_ITEM_BYTES_MAX, AGENT_RESOURCES_MAX.0, AGENT_EMAILS_BYTES_MAX),
        ItemKind::Blocked if is_raised => (RESOURCE_ITEM_BYTES_MAX, BLOCKLIST_MAX.0, BLOCKLIST_MAX.1),
        ItemKind::Knowledge => (RESOURCE_ITEM_BYTES_MAX, KNOWLEDGE_MAX.0, KNOWLEDGE_MAX.1),
        // The ETags of 20 sources with 500 pages each leave room for two knowledge bases of deleted entries.
        ItemKind::SourcePage => (RESOURCE_ITEM_BYTES_MAX, 3 * KNOWLEDGE_MAX.0, KNOWLEDGE_MAX.1),
        ItemKind::Rule => (RESOURCE_ITEM_BYTES_MAX, RULES_MAX as u64, RESOURCE_BYTES_MAX),
        ItemKind::ArticleImage => (ARTICLE_IMAGE_BYTES_MAX / 3 * 4, RESOURCE_ITEMS_MAX, ARTICLE_IMAGES_BYTES_MAX),
        ItemKind::BotModel => (BOT_MODEL_PIECE_BYTES_MAX, RESOURCE_ITEMS_MAX, BOT_MODELS_BYTES_MAX),
        _ => (RESOURCE_ITEM_BYTES_MAX, RESOURCE_ITEMS_MAX, RESOURCE_BYTES_MAX),
    }
}

impl Shard {
    /// Stores a resource; `None` deletes it.
    pub(crate) fn put_resource(
        &mut self,
        rows: &dyn Rows,
        site: SiteId,
        kind: ItemKind,
        name: String,
        text: Option<String>,
    ) -> Result<Reply, ApplyError> {
        let is_name = (1..=RESOURCE_NAME_BYTES_MAX).contains(&name.len()) && !name.chars().any(char::is_control);
        let owner = resource_owner(kind, &name);
        let is_too_long = text.as_ref().is_some_and(|text| text.len() > limits_of(kind, self.work.version).0);
        if !is_name || is_too_long || (kind.is_personal() && owner.is_none()) {
            return Ok(Reply::Rejected(Rejection::RulesInvalid("a site resource")));
        }
        if text.is_some() {
            self.move_personal_resources(rows, site, kind)?;
        }
        let key = self.locate_item(rows, site, kind, &name)?;
        let before = self.item(rows, key)?;
        let item = text.map(|text| Item { name, text });
        if before == item {
            return Ok(Reply::Done);
        }
        let usage = self.usage_after(rows, key, before.as_ref(), item.as_ref())?;
        let (_, items_max, all_bytes_max) = limits_of(key.1, self.work.version);
        if item.is_some() && (usage.items > items_max || usage.bytes > all_bytes_max) {
            return Ok(Reply::Rejected(Rejection::LimitReached("site resources")));
        }
        // Before version 5, shards did not limit an agent's subscriptions.
        let is_limited = self.work.has(OldFeature::PersonalLimits) && key.1 != ItemKind::PushSubscription;
        if is_limited && let (Some(item), Some(agent)) = (&item, owner) {
            let stored = self.scan_items(rows, site, key.1, key.1.is_personal().then_some(agent))?;
            if let Err(reason) = check_personal_limits(self.work.version, kind, &stored, item) {
                return Ok(Reply::Rejected(Rejection::LimitReached(reason)));
            }
        }
        if item.is_none() && item_lifecycle(kind).erase != Erase::Never {
            self.work.erased.add_site(site);
        }
        self.read_cache.lists.update(site, kind, before.as_ref(), item.as_ref());
        self.store_item(key, item, usage);
        if kind == ItemKind::Knowledge {
            self.raise_revision(rows, site)?;
        }
        Ok(Reply::Done)
    }

    /// The kind in which this shard stores the agents' own resources of `kind`, if it keeps them apart.
    fn personal_kind(&self, kind: ItemKind) -> Option<ItemKind> {
        kind.personal().filter(|_| self.work.has(OldFeature::LargeTeams))
    }

    /// The key at which a resource is stored, or would be.
    fn locate_item(&self, rows: &dyn Rows, site: SiteId, kind: ItemKind, name: &str) -> Result<ItemKey, ApplyError> {
        let key = key_of(site, kind, name);
        match self.personal_kind(kind).filter(|_| resource_owner(kind, name).is_some()) {
            Some(personal) if self.item(rows, key)?.is_none() => Ok(key_of(site, personal, name)),
            _ => Ok(key),
        }
    }

    /// Moves the resources that earlier versions stored with the shared ones, even those over today's limits.
    fn move_personal_resources(&mut self, rows: &dyn Rows, site: SiteId, kind: ItemKind) -> Result<(), ApplyError> {
        let Some(personal) = self.personal_kind(kind) else { return Ok(()) };
        let stored = self.scan_items(rows, site, kind, None)?;
        for item in stored.into_iter().filter(|item| resource_owner(kind, &item.name).is_some()) {
            let (from, to) = (key_of(site, kind, &item.name), key_of(site, personal, &item.name));
            let usage = self.usage_after(rows, from, Some(&item), None)?;
            self.store_item(from, None, usage);
            let usage = self.usage_after(rows, to, None, Some(&item))?;
            self.store_item(to, Some(item), usage);
        }
        Ok(())
    }

    /// The usage of the key's kind once `item` has replaced `before`.
    fn usage_after(
        &self,
        rows: &dyn Rows,
        (site, kind, _): ItemKey,
        before: Option<&Item>,
        item: Option<&Item>,
    ) -> Result<ResourceUsageRow, ApplyError> {
        let usage = self.resource_usage(rows, site, kind)?;
        Ok(ResourceUsageRow {
            items: usage.items + u64::from(item.is_some()) - u64::from(before.is_some()),
            bytes: usage.bytes + item.map_or(0, item_bytes) - before.map_or(0, item_bytes),
        })
    }

    fn store_item(&mut self, key: ItemKey, item: Option<Item>, usage: ResourceUsageRow) {
        let (site, kind, hash) = key;
        let noted = proto::codec::encode_bare(&(kind, hash, &item));
        self.work.journal.note_bytes(Note::Resources, u64::from(site.0), &noted);
        self.read_cache.changes.add_settings(site);
        self.resource_usage.put((site, kind), self.work.tick, usage);
        self.items.put(key, self.work.tick, item.map(|item| ItemRow { item }));
    }

    pub(crate) fn put_resources(
        &mut self,
        rows: &dyn Rows,
        site: SiteId,
        kind: ItemKind,
        items: Vec<(String, Option<String>)>,
    ) -> Result<Reply, ApplyError> {
        for (name, text) in items {
            if let refusal @ Reply::Rejected(_) = self.put_resource(rows, site, kind, name, text)? {
                return Ok(refusal);
            }
        }
        Ok(Reply::Done)
    }

    pub(crate) fn replace_resources(
        &mut self,
        rows: &dyn Rows,
        site: SiteId,
        kind: ItemKind,
        items: Vec<(String, Option<u64>, String)>,
    ) -> Result<Reply, ApplyError> {
        for (name, expected, text) in &items {
            let stored = self.item_of(rows, site, kind, name)?.map(|item| item.text);
            if stored.as_ref() != Some(text) && stored.map(|text| xxh3_64(text.as_bytes())) != *expected {
                return Ok(Reply::Rejected(Rejection::Changed));
            }
        }
        self.put_resources(rows, site, kind, items.into_iter().map(|(name, _, text)| (name, Some(text))).collect())
    }

    /// Increments a trigger's count of prompts or answers. Removed triggers are not counted.
    pub(crate) fn count_prompt(
        &mut self,
        rows: &dyn Rows,
        site: SiteId,
        trigger: String,
        answered: bool,
    ) -> Result<(), ApplyError> {
        if self.item(rows, key_of(site, ItemKind::Trigger, &trigger))?.is_none() {
            return Ok(());
        }
        let known = self.item(rows, key_of(site, ItemKind::TriggerCount, &trigger))?;
        let (fired, answers) = known.map_or((0, 0), |item| counts_of(&item.text));
        let text = format!("[{},{}]", fired + u64::from(!answered), answers + u64::from(answered));
        self.put_resource(rows, site, ItemKind::TriggerCount, trigger, Some(text)).map(drop)
    }

    fn item(&self, rows: &dyn Rows, key: ItemKey) -> Result<Option<Item>, ApplyError> {
        match self.items.peek(&key) {
            Some(known) => Ok(known.as_ref().map(|row| row.item.clone())),
            None => Ok(rows::read::<ItemRow>(rows, "item", &keys::item(key))?.map(|row| row.item)),
        }
    }

    pub(super) fn resource_usage(
        &self,
        rows: &dyn Rows,
        site: SiteId,
        kind: ItemKind,
    ) -> Result<ResourceUsageRow, ApplyError> {
        if let Some(known) = self.resource_usage.peek(&(site, kind)) {
            return Ok(*known);
        }
        let row: ResourceUsageRow =
            rows::read(rows, "resource usage", &keys::resource_usage(site, kind))?.unwrap_or_default();
        rows::check_counters("resource usage", &[row.items, row.bytes])?;
        Ok(row)
    }

    /// One resource of a site.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn item_of(
        &self,
        rows: &dyn Rows,
        site: SiteId,
        kind: ItemKind,
        name: &str,
    ) -> Result<Option<Item>, ApplyError> {
        self.item(rows, self.locate_item(rows, site, kind, name)?)
    }

    /// The resources of one kind whose names have a hash of at least `from`, up to about [`RESOURCE_PAGE_BYTES`].
    /// Those that are stored per agent are in the pages of the personal kind.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn resource_page(
        &self,
        rows: &dyn Rows,
        site: SiteId,
        kind: ItemKind,
        from: u128,
    ) -> Result<ResourcePage, ApplyError> {
        let (mut found, mut bytes, mut next, mut failed) = (BTreeMap::new(), 0, None, None);
        rows.scan(&keys::items(site, kind), Some(&keys::item((site, kind, from))), false, &mut |_, value| {
            match rows::decode::<ItemRow>("item", value) {
                Ok(row) if bytes >= RESOURCE_PAGE_BYTES => next = Some(key_of(site, kind, &row.item.name).2),
                Ok(row) => {
                    bytes += value.len();
                    found.insert(key_of(site, kind, &row.item.name).2, row.item);
                }
                Err(error) => failed = Some(error),
            }
            next.is_none() && failed.is_none()
        })?;
        failed.map_or(Ok(()), Err)?;
        bytes = 0;
        for (&(key_site, key_kind, hash), row) in self.items.range((site, kind, from)) {
            if (key_site, key_kind) != (site, kind) || next.is_some_and(|next| hash >= next) {
                break;
            }
            if bytes >= RESOURCE_PAGE_BYTES {
                next = Some(hash);
                found.split_off(&hash);
                break;
            }
            match row {
                Some(row) => {
                    bytes += row.item.text.len();
                    found.insert(hash, row.item.clone());
                }
                None => drop(found.remove(&hash)),
            }
        }
        Ok(ResourcePage { items: found.into_values().collect(), next })
    }

    /// All resources of a site of one kind, including those of every agent, sorted by name.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn items(&self, rows: &dyn Rows, site: SiteId, kind: ItemKind) -> Result<Vec<Item>, ApplyError> {
        let mut items = self.scan_items(rows, site, kind, None)?;
        if let Some(personal) = self.personal_kind(kind) {
            items.extend(self.scan_items(rows, site, personal, None)?);
        }
        items.sort_by(|one, other| one.name.cmp(&other.name));
        Ok(items)
    }

    /// The shared resources of one kind and those of `agent`, sorted by name. Other agents' resources are included as
    /// long as they have not moved to the personal kind, so the caller must filter.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn items_for(
        &self,
        rows: &dyn Rows,
        site: SiteId,
        kind: ItemKind,
        agent: Option<AgentId>,
    ) -> Result<Vec<Item>, ApplyError> {
        let mut items = self.scan_items(rows, site, kind, None)?;
        if let Some(personal) = self.personal_kind(kind).filter(|_| agent.is_some()) {
            items.extend(self.scan_items(rows, site, personal, agent)?);
        }
        items.sort_by(|one, other| one.name.cmp(&other.name));
        Ok(items)
    }

    /// The resources that are stored under exactly this kind. Pass an agent only with a personal kind.
    fn scan_items(
        &self,
        rows: &dyn Rows,
        site: SiteId,
        kind: ItemKind,
        agent: Option<AgentId>,
    ) -> Result<Vec<Item>, ApplyError> {
        let (prefix, hashes) = match agent {
            Some(agent) => (keys::personal_items(site, kind, agent), hashes_of(agent)),
            None => (keys::items(site, kind), 0..=u128::MAX),
        };
        let mut found: BTreeMap<ItemKey, Item> = BTreeMap::new();
        let rows_max = usize::try_from(limits_of(kind, OldFeature::LargeTeams.since()).1).unwrap_or(usize::MAX);
        rows::each(rows, "item", &prefix, rows_max, |_, row: ItemRow| {
            found.insert(key_of(site, kind, &row.item.name), row.item);
            Ok(())
        })?;
        let last = (site, kind, *hashes.end());
        for (key, row) in self.items.range((site, kind, *hashes.start())).take_while(|(key, _)| **key <= last) {
            match row {
                Some(row) => drop(found.insert(*key, row.item.clone())),
                None => drop(found.remove(key)),
            }
        }
        Ok(found.into_values().collect())
    }
}
