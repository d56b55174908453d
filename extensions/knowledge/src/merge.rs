//! Merges imported entries into a knowledge base. An entry's [`Origin`] has hashes of what was last imported, so a
//! value that matches none of them is an admin's edit.
//! Invariant: such a value is never replaced, and no entry is deleted.

mod copies;
mod internal;
#[cfg(test)]
mod tests;

use crate::{Entry, NAME_BYTES_MAX, Origin, PAGE_BYTES_MAX};
use internal::Internal;
use serde_json::Value;
use std::collections::{BTreeMap, HashMap, HashSet};

/// A shorter answer, such as "Yes", does not show that two headings ask the same.
const TELLING_ANSWER_BYTES_MIN: usize = 40;

pub type Entries = Vec<(String, Entry)>;

/// The result of a merge.
#[derive(Debug, Default)]
pub struct Merged {
    /// The entries to store, including unchanged ones.
    pub entries: Entries,
    pub added: usize,
    pub changed: usize,
    pub turned_off: usize,
    pub warnings: Vec<String>,
    /// The pages that share a text with others. Read them in every run, in case the other pages change.
    pub pages_with_copies: HashSet<String>,
}

/// An uploaded file.
pub struct File<'a> {
    pub name: &'a str,
    /// Whether an entry that another file has under the same name is a different entry.
    pub is_separate: bool,
    /// See [`crate::Parsed::cleared`]. Only `public` applies, because the other fields may hold edits.
    pub cleared: &'a BTreeMap<String, Vec<String>>,
}

/// A page that a source lists.
#[derive(Default)]
pub struct Page {
    pub address: String,
    /// `None` if the page is unchanged or could not be read, so that its entries stay as they are.
    pub entries: Option<Entries>,
}

/// What to do with the entries that no page has.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Missing {
    /// The run was incomplete, so they may still exist.
    Keep,
    /// Turn them off, unless they are more than half of the source's entries.
    TurnOffFew,
    TurnOffAll,
}

/// More than half of a source's entries are gone, so nothing may change.
#[derive(Debug, PartialEq, Eq)]
pub struct MostlyGone {
    pub gone: usize,
    pub total: usize,
}

/// Identifies an imported entry within its page, even after an admin has renamed it.
pub fn key(name: &str) -> u32 {
    hash("name", &name.to_lowercase())
}

/// Identifies a section within its page after its heading has changed. `None` if the answer is too short for that.
pub fn answer_key(entry: &Entry) -> Option<u32> {
    (entry.answer.len() >= TELLING_ANSWER_BYTES_MIN).then(|| answer_hash(entry))
}

/// The [`answer_key`] that an entry of a source had before any edit. A source sets no other field.
pub fn imported_answer_key(origin: &Origin) -> Option<u32> {
    let defaults = hashes("", &Entry::default());
    origin.hashes.iter().skip(1).copied().find(|hash| !defaults.contains(hash))
}

/// Gives an entry that replaces `stored` the new fields that it omits. See [`crate::Parsed::cleared`].
pub fn keep_new_fields(stored: &Entry, entry: &mut Entry, cleared: &[String]) {
    let mut fields = entry.fields();
    let kept = stored.fields().into_iter().filter(|(field, _)| !cleared.contains(field));
    for (field, value) in kept {
        fields.entry(field).or_insert(value);
    }
    *entry = serde_json::from_value(Value::Object(fields)).expect("the fields come from two entries");
    entry.public &= !entry.agents_only;
}

/// The origin of an entry from an uploaded file, by which a later merge recognizes edits.
pub fn file_origin(file: &str, name: &str, entry: &Entry) -> Origin {
    origin("", page_of_file(file).as_str(), name, entry)
}

/// Gives an entry its origin, unless it belongs to a source, or has no room for one.
pub fn set_file_origin(entry: &mut Entry, origin: Origin) {
    if entry.source.as_ref().is_none_or(|old| old.name.is_empty()) {
        entry.source = Some(origin);
        entry.fit_source();
    }
}

pub fn merge_file(stored: &BTreeMap<String, Entry>, file: &File<'_>, entries: Entries) -> Merged {
    let page = page_of_file(file.name);
    let page = page.as_str();
    let mut merger = Merger::new(stored, "");
    let known: Vec<_> = entries.iter().map(|(name, _)| merger.claim_imported(page, name)).collect();
    for ((name, entry), known) in entries.into_iter().zip(known) {
        let is_other = |name: &str| stored[name].source.as_ref().is_some_and(|origin| origin.page != page);
        let namesake = || merger.names.get(&name.to_lowercase()).copied().flatten();
        let found = known
            .or_else(|| namesake().filter(|it| !(merger.claimed.contains(it) || file.is_separate && is_other(it))));
        merger.claimed.extend(found);
        let is_private = file.cleared.get(&name).is_some_and(|fields| fields.iter().any(|field| field == "public"));
        merger.add(found, (page, &name), entry, is_private);
    }
    merger.merged
}

/// `is_deleted` tells whether an admin has deleted or detached the entry with this page and [`key`].
pub fn merge_pages<'a>(
    stored: &'a BTreeMap<String, Entry>,
    source: &'a str,
    pages: &'a [Page],
    missing: Missing,
    is_deleted: impl Fn(&str, u32) -> bool,
) -> Result<Merged, MostlyGone> {
    let mut merger = Merger::new(stored, source);
    let kept: HashSet<&str> = pages.iter().filter(|it| it.entries.is_none()).map(|it| it.address.as_str()).collect();
    let mut imported = Vec::new();
    for page in pages {
        for (name, entry) in page.entries.iter().flatten() {
            let found = merger.claim_imported(&page.address, name);
            let is_deleted = found.is_none() && is_deleted(&page.address, key(name));
            imported.push(Candidate { page: &page.address, name, entry: entry.clone(), found, is_deleted });
        }
    }
    let own = || stored.iter().filter_map(|(name, it)| Some((name.as_str(), it, origin_in(it, source)?)));
    let is_lost = |name: &str, origin: &Origin, claimed: &HashSet<&str>| {
        missing != Missing::Keep && !claimed.contains(name) && !kept.contains(origin.page.as_str())
    };
    let unread = own().filter(|(_, _, origin)| kept.contains(origin.page.as_str()) && !origin.gone);
    let copies = copies::remove(&mut imported, stored, unread.map(|(name, _, _)| name));
    // Even an incomplete run shows that a page that it read has lost an entry.
    let read: HashSet<&str> = pages.iter().filter(|it| it.entries.is_some()).map(|it| it.address.as_str()).collect();
    let lost = own().filter(|(name, _, origin)| {
        is_lost(name, origin, &merger.claimed) || read.contains(origin.page.as_str()) && !merger.claimed.contains(name)
    });
    let lost: Vec<_> = lost.map(|(name, _, origin)| (name, origin)).collect();
    merger.add_pages(imported, &lost);
    let live = || own().filter(|(_, entry, origin)| entry.on && !origin.gone);
    let mut gone: Vec<_> = live().filter(|(name, _, origin)| is_lost(name, origin, &merger.claimed)).collect();
    // Earlier releases imported cards and forms, without a title. One that is in use may still be on its page.
    let has_title = |page: &&Page| page.entries.iter().flatten().any(|(_, entry)| has_context(entry));
    let titled: HashSet<&str> = pages.iter().filter(has_title).map(|page| page.address.as_str()).collect();
    let is_spared = |entry: &Entry, origin: &Origin| {
        !origin.has_context() && titled.contains(origin.page.as_str()) && is_in_use(entry, origin)
    };
    for (name, _, _) in gone.extract_if(.., |(_, entry, origin)| is_spared(entry, origin)) {
        let warning = format!("\"{name}\" was not found on its page, but stays on because it is edited or published");
        merger.merged.warnings.push(warning);
    }
    if missing == Missing::TurnOffFew && 2 * gone.len() > live().count() {
        return Err(MostlyGone { gone: gone.len(), total: live().count() });
    }
    gone.extend(live().filter(|(name, _, _)| copies.stored.contains(name)));
    // The warning repeats, because a scheduled run replaces the last one's warnings before anybody has read them.
    let still_gone = own().filter(|(name, entry, origin)| origin.gone && !entry.on && !merger.claimed.contains(name));
    let offline = gone.iter().copied().chain(still_gone).filter(|(_, entry, _)| entry.public);
    merger.merged.warnings.extend(offline_warning(offline.map(|(name, _, _)| name)));
    (merger.merged.turned_off, merger.merged.pages_with_copies) = (gone.len(), copies.pages);
    for (name, entry, origin) in gone {
        let source = Some(Origin { gone: true, ..origin.clone() });
        merger.merged.entries.push((name.to_owned(), Entry { on: false, source, ..entry.clone() }));
    }
    Ok(merger.merged)
}

/// The names come last, because a run shortens a long warning.
fn offline_warning<'a>(articles: impl Iterator<Item = &'a str>) -> Option<String> {
    let names: Vec<String> = articles.map(|name| format!("\"{name}\"")).collect();
    (!names.is_empty()).then(|| {
        format!(
            "published articles are offline, because the website no longer has their heading or their text; publish any \
             rewritten sections, and delete these entries: {}",
            names.join(", ")
        )
    })
}

/// An entry that a page has now.
struct Candidate<'a> {
    page: &'a str,
    name: &'a str,
    entry: Entry,
    /// The name of the stored entry that it continues.
    found: Option<&'a str>,
    /// Whether an admin has deleted or detached it.
    is_deleted: bool,
}

struct Merger<'a> {
    stored: &'a BTreeMap<String, Entry>,
    /// The name of the source. Empty for a file.
    source: &'a str,
    /// The names in use, in lower case, with their spelling if they are stored.
    names: HashMap<String, Option<&'a str>>,
    /// The names of the source's entries, by page and key.
    imported: HashMap<(String, u32), &'a str>,
    /// The stored entries that an imported one continues.
    claimed: HashSet<&'a str>,
    merged: Merged,
}

impl<'a> Merger<'a> {
    fn new(stored: &'a BTreeMap<String, Entry>, source: &'a str) -> Self {
        let imported = stored.iter().filter_map(|(name, entry)| {
            let origin = origin_in(entry, source)?;
            Some(((origin.page.clone(), *origin.hashes.first()?), name.as_str()))
        });
        let names = stored.keys().map(|name| (name.to_lowercase(), Some(name.as_str()))).collect();
        Self { stored, source, names, imported: imported.collect(), claimed: HashSet::new(), merged: Merged::default() }
    }

    /// Returns the name of the entry that an earlier import of this page created.
    fn claim_imported(&mut self, page: &str, name: &str) -> Option<&'a str> {
        let found = self.imported.remove(&(page.to_owned(), key(name)));
        self.claimed.extend(found);
        found
    }

    /// Adds the entries of pages. A new one continues a `lost` one that had its answer on the same page, or else its
    /// heading on any page, so that edits and article URLs stay.
    fn add_pages(&mut self, imported: Vec<Candidate<'a>>, lost: &[(&'a str, &'a Origin)]) {
        let mut by_key = HashMap::new();
        let mut by_hash = HashMap::new();
        // An entry that is still on comes last, and wins.
        for (name, origin) in lost.iter().filter(|it| it.1.gone).chain(lost.iter().filter(|it| !it.1.gone)) {
            by_key.extend(origin.hashes.first().map(|key| (*key, *name)));
            let page = Some(origin.page.as_str()).filter(|_| !origin.repeated);
            by_hash.extend(origin.hashes.iter().map(|hash| ((page, *hash), *name)));
        }
        let internal = Internal::new(self.stored, self.source, lost);
        for Candidate { page, name, mut entry, found, .. } in imported.into_iter().filter(|it| !it.is_deleted) {
            let answer = answer_key(&entry);
            let by_answer = |page| by_hash.get(&(page, answer?));
            let earlier = [by_answer(Some(page)), by_answer(None), by_key.get(&key(name))];
            let found = found.or_else(|| earlier.into_iter().flatten().copied().find(|it| !self.claimed.contains(it)));
            self.claimed.extend(found);
            if let Some(like) = internal.resembled(page, &entry).filter(|_| found.is_none()) {
                entry.agents_only = true;
                self.merged.warnings.push(format!("\"{name}\" is for agents only, like {like}"));
            }
            self.add(found, (page, name), entry, false);
        }
    }

    /// Adds an imported entry, or updates the stored one that was `found` for it.
    fn add(&mut self, found: Option<&str>, (page, name): (&str, &str), imported: Entry, is_private: bool) {
        let origin = origin(self.source, page, name, &imported);
        let stored = self.stored;
        let old = found.map(|found| &stored[found]);
        let name = found.map_or_else(|| self.unused_name(name, page), str::to_owned);
        let mut entry = match old {
            Some(old) => self.update(&name, old, imported),
            None => Entry { source: None, ..imported },
        };
        entry.public &= !is_private && !entry.agents_only;
        let is_changed = old.is_some_and(|old| *old != entry);
        // If a file changes an entry of a website, that counts as an edit.
        if entry.source.as_ref().is_none_or(|old| old.name == self.source) {
            let stays_internal = entry.source.as_ref().is_some_and(|old| old.stays_internal);
            entry.source = Some(Origin { stays_internal, ..origin });
            entry.fit_source();
        }
        if let Err(error) = entry.validate() {
            return self.merged.warnings.push(format!("\"{name}\" was skipped, because {error}"));
        }
        self.merged.added += usize::from(old.is_none());
        self.merged.changed += usize::from(is_changed);
        self.merged.entries.push((name, entry));
    }

    /// Applies what has changed since the last import. Fields that the import does not set stay as they are.
    fn update(&mut self, name: &str, old: &Entry, imported: Entry) -> Entry {
        let origin = origin_in(old, self.source);
        let was_imported = |field: &str, value: &str| origin.is_some_and(|it| it.hashes.contains(&hash(field, value)));
        let (mut fields, defaults) = (old.fields(), Entry::default().fields());
        for (field, value) in imported.fields() {
            let is_set = defaults.get(&field) != Some(&value) || field == "on" && origin.is_some();
            let is_new = fields.get(&field) != Some(&value) && !was_imported(&field, &value.to_string());
            if !is_set || !is_new || matches!(field.as_str(), "questions" | "source") {
                continue;
            }
            // Without a record of an import, every value but the default may be an admin's.
            let is_edit = |current: &Value| match &old.source {
                Some(source) => !source.hashes.contains(&hash(&field, &current.to_string())),
                None => defaults.get(&field) != Some(current),
            };
            // The answer decides which results of an action visitors see, so a website must not change it.
            let is_protected = field == "answer" && !old.call.is_empty() && !self.source.is_empty();
            if is_protected || fields.get(&field).is_some_and(is_edit) {
                self.merged
                    .warnings
                    .push(format!("\"{name}\" keeps your edit of `{field}`, although the import differs"));
            } else {
                fields.insert(field, value);
            }
        }
        let mut entry: Entry = serde_json::from_value(Value::Object(fields)).expect("the fields come from two entries");
        entry.on |= origin.is_some_and(|origin| origin.gone);
        entry.questions.retain(|it| !was_imported("question", it) || imported.questions.contains(it));
        let mut seen: HashSet<String> = entry.questions.iter().map(|it| it.to_lowercase()).collect();
        let new = imported.questions.into_iter().filter(|it| !was_imported("question", it));
        entry.questions.extend(new.filter(|it| seen.insert(it.to_lowercase())));
        entry
    }

    /// Qualifies a name that is in use by its page, and then by a number.
    fn unused_name(&mut self, name: &str, page: &str) -> String {
        let file = page.split(['?', '#']).next().unwrap_or_default().trim_end_matches('/');
        let file = file.rsplit(['/', '\\']).next().unwrap_or_default();
        let stem = file.rsplit_once('.').map_or(file, |(stem, _)| stem);
        let stem = &stem[..stem.floor_char_boundary(NAME_BYTES_MAX / 3)];
        let (mut candidate, mut number) = (name.to_owned(), 1);
        while self.names.contains_key(&candidate.to_lowercase()) {
            let suffix = if number == 1 { stem.to_owned() } else { format!("{stem} {number}") };
            let suffix = format!(" ({})", suffix.trim());
            candidate = format!("{}{suffix}", &name[..name.floor_char_boundary(NAME_BYTES_MAX - suffix.len())]);
            number += 1;
        }
        self.names.insert(candidate.to_lowercase(), None);
        candidate
    }
}

/// The title and headings come from the entry as it was imported.
fn origin(source: &str, page: &str, name: &str, imported: &Entry) -> Origin {
    let context = imported.source.clone().unwrap_or_default();
    Origin { name: source.into(), page: page.into(), hashes: hashes(name, imported), gone: false, ..context }
}

fn has_context(entry: &Entry) -> bool {
    entry.source.as_ref().is_some_and(Origin::has_context)
}

/// Whether an admin has edited or published an entry since its import.
fn is_in_use(entry: &Entry, origin: &Origin) -> bool {
    hashes("", &Entry { agents_only: false, ..entry.clone() })[1..].iter().any(|hash| !origin.hashes.contains(hash))
}

fn page_of_file(name: &str) -> String {
    let page = name.replace(char::is_control, "");
    page[..page.floor_char_boundary(PAGE_BYTES_MAX)].trim().to_owned()
}

fn origin_in<'a>(entry: &'a Entry, source: &str) -> Option<&'a Origin> {
    entry.source.as_ref().filter(|origin| origin.name == source)
}

/// The key comes first. The other hashes are those of each field and each phrasing.
fn hashes(name: &str, entry: &Entry) -> Vec<u32> {
    let fields = entry.fields().into_iter().filter(|(field, _)| !matches!(field.as_str(), "questions" | "source"));
    let fields = fields.map(|(field, value)| hash(&field, &value.to_string()));
    [key(name)].into_iter().chain(fields).chain(entry.questions.iter().map(|it| hash("question", it))).collect()
}

fn answer_hash(entry: &Entry) -> u32 {
    hash("answer", &Value::from(entry.answer.as_str()).to_string())
}

fn hash(field: &str, value: &str) -> u32 {
    crc32fast::hash(format!("{field}={value}").as_bytes())
}
