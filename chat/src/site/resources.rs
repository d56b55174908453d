//! The resources of a site, in the shard of its desk: canned replies, macros, triggers and more.
//! Invariant: the number and size of a site's resources of one kind are limited.

use crate::apply::Shard;
use crate::lifecycle::Erase;
use crate::limits::{
    ALL_PERSONAL_RESOURCES_MAX, BOT_MODEL_PIECE_BYTES_MAX, BOT_MODELS_BYTES_MAX, KNOWLEDGE_MAX, PERSONAL_RESOURCES_MAX,
    RESOURCE_BYTES_MAX, RESOURCE_ITEM_BYTES_MAX, RESOURCE_ITEMS_MAX, RESOURCE_NAME_BYTES_MAX, RESOURCE_PAGE_BYTES,
    RESOURCE_PICTURE_BYTES_MAX, RESOURCE_PICTURES_BYTES_MAX,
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
use xxhash_rust::xxh3::xxh3_128;

/// From this version on, shards enforce the limits of personal resources. Nodes check them in every version.
const PERSONAL_LIMITS_SINCE: u16 = 4;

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
    (site, kind, xxh3_128(name.as_bytes()))
}

/// Parses a resource that holds a pair of numbers, such as how often a trigger fired and was answered.
pub(super) fn counts_of(text: &str) -> (u64, u64) {
    let mut numbers = text.trim_matches(['[', ']']).split(',').map(|number| number.parse().unwrap_or(0));
    (numbers.next().unwrap_or(0), numbers.next().unwrap_or(0))
}

/// Returns the limits of a kind: the bytes per resource, the number of resources, and their total bytes.
fn limits_of(kind: ItemKind) -> (usize, u64, u64) {
    match kind {
        ItemKind::Picture => (RESOURCE_PICTURE_BYTES_MAX, RESOURCE_ITEMS_MAX, RESOURCE_PICTURES_BYTES_MAX),
        ItemKind::Knowledge => (RESOURCE_ITEM_BYTES_MAX, KNOWLEDGE_MAX.0, KNOWLEDGE_MAX.1),
        ItemKind::BotModel => (BOT_MODEL_PIECE_BYTES_MAX, RESOURCE_ITEMS_MAX, BOT_MODELS_BYTES_MAX),
        _ => (RESOURCE_ITEM_BYTES_MAX, RESOURCE_ITEMS_MAX, RESOURCE_BYTES_MAX),
    }
}

fn item_bytes(item: &Item) -> u64 {
    (item.name.len() + item.text.len()) as u64
}

/// The agent who owns a personal canned reply or view. Their names have the form `AGENT/NAME`.
pub fn resource_owner(kind: ItemKind, name: &str) -> Option<AgentId> {
    let (owner, _) = name.split_once('/').filter(|_| matches!(kind, ItemKind::Canned | ItemKind::View))?;
    owner.parse().ok()
}

/// Checks that `item` fits in addition to the `stored` resources of its kind. An agent who is over the limit can still
/// shorten a resource.
/// # Errors
/// The reason for the refusal.
pub fn check_personal_limits(kind: ItemKind, stored: &[Item], item: &Item) -> Result<(), &'static str> {
    let Some(agent) = resource_owner(kind, &item.name) else { return Ok(()) };
    if stored.iter().any(|old| old.name == item.name && old.text.len() >= item.text.len()) {
        return Ok(());
    }
    let exceeds = |counts: &dyn Fn(AgentId) -> bool, (items_max, bytes_max): (usize, u64)| {
        let others = stored.iter().filter(|old| old.name != item.name);
        let items = others.filter(|old| resource_owner(kind, &old.name).is_some_and(counts)).chain([item]);
        items.clone().count() > items_max || items.map(item_bytes).sum::<u64>() > bytes_max
    };
    if exceeds(&|owner| owner == agent, PERSONAL_RESOURCES_MAX) {
        return Err("you can have at most 200 personal entries, 128 KiB in total: delete some first");
    }
    if exceeds(&|_| true, ALL_PERSONAL_RESOURCES_MAX) {
        return Err("the site has reached its limit of personal entries: delete some, or use a shared one");
    }
    Ok(())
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
        let (item_bytes_max, items_max, all_bytes_max) = limits_of(kind);
        if !is_name || text.as_ref().is_some_and(|text| text.len() > item_bytes_max) {
            return Ok(Reply::Rejected(Rejection::RulesInvalid("a site resource")));
        }
        let key = key_of(site, kind, &name);
        let before = self.item(rows, key)?;
        let usage = self.resource_usage(rows, site, kind)?;
        let item = text.map(|text| Item { name, text });
        if before == item {
            return Ok(Reply::Done);
        }
        let count = usage.items + u64::from(item.is_some()) - u64::from(before.is_some());
        let bytes = usage.bytes + item.as_ref().map_or(0, item_bytes) - before.as_ref().map_or(0, item_bytes);
        if item.is_some() && (count > items_max || bytes > all_bytes_max) {
            return Ok(Reply::Rejected(Rejection::LimitReached("site resources")));
        }
        if self.work.version >= PERSONAL_LIMITS_SINCE
            && let Some(item) = item.as_ref().filter(|item| resource_owner(kind, &item.name).is_some())
            && let Err(reason) = check_personal_limits(kind, &self.items(rows, site, kind)?, item)
        {
            return Ok(Reply::Rejected(Rejection::LimitReached(reason)));
        }
        self.work.journal.note_bytes(
            Note::Resources,
            u64::from(site.0),
            &proto::codec::encode_bare(&(kind, key.2, &item)),
        );
        if item.is_none() && item_lifecycle(kind).erase != Erase::Never {
            self.work.erased.add_site(site);
        }
        let tick = self.work.tick;
        self.resource_usage.put((site, kind), tick, ResourceUsageRow { items: count, bytes });
        self.items.put(key, tick, item.map(|item| ItemRow { item }));
        if kind == ItemKind::Knowledge {
            self.raise_revision(rows, site)?;
        }
        Ok(Reply::Done)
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
        self.item(rows, key_of(site, kind, name))
    }

    /// The resources of one kind whose names have a hash of at least `from`, up to about [`RESOURCE_PAGE_BYTES`].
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

    /// All resources of a site of one kind, sorted by name.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn items(&self, rows: &dyn Rows, site: SiteId, kind: ItemKind) -> Result<Vec<Item>, ApplyError> {
        let mut found: BTreeMap<ItemKey, Item> = BTreeMap::new();
        rows::each(rows, "item", &keys::items(site, kind), limits_of(kind).1 as usize, |_, row: ItemRow| {
            found.insert(key_of(site, kind, &row.item.name), row.item);
            Ok(())
        })?;
        let cached = self
            .items
            .range((site, kind, 0))
            .take_while(|((key_site, key_kind, _), _)| (*key_site, *key_kind) == (site, kind));
        for (key, row) in cached {
            match row {
                Some(row) => drop(found.insert(*key, row.item.clone())),
                None => drop(found.remove(key)),
            }
        }
        let mut items: Vec<Item> = found.into_values().collect();
        items.sort_by(|one, other| one.name.cmp(&other.name));
        Ok(items)
    }
}
