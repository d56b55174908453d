//! The routes that list, read and change the entries of the knowledge base.
//! Invariant: names that differ only in letter case are the same entry.

use super::{NamePath, actions, current_base, reports, run, sources};
use crate::names::Named;
use crate::tenant::Tenant;
use actix_web::HttpResponse;
use actix_web::web::{Data, Json, Path, Query, ReqData};
use bots::KnowledgeBase;
use chat::text::is_same;
use knowledge::Entry;
use matcher::normalize;
use node_base::http::problem::Problem;
use node_base::util::background;
use node_bots::Bots;
use node_bots::entry_writes::to_items;
use node_services::app::App;
use node_services::auth::access::{Access, Caller, Scope};
use node_services::http::changes;
use node_services::http::extractors::Answer;
use node_services::http::patch::Patch;
use node_services::http::route::Route;
use node_services::http::updates::{conflict, retry_on_conflict};
use node_services::resources::write_many;
use proto::ids::SiteId;
use proto::log::command::AgentRole;
use proto::model::resources::ItemKind;
use proto::version::Feature;
use serde::{Deserialize, Serialize};
use serde_json::json;
use std::collections::BTreeSet;
use std::sync::Arc;
use utoipa::{IntoParams, ToSchema};

const PAGE_DEFAULT: u32 = 50;
const PAGE_MAX: u32 = 200;
/// Maximum number of a source's pages in a response.
const SOURCE_PAGES_MAX: usize = 1_000;

pub fn routes() -> Vec<Route<Access>> {
    let read = Access::new(AgentRole::Viewer, Scope::ReadDesk);
    let write = Access::new(AgentRole::Admin, Scope::WriteDesk);
    vec![
        Route::get("/v1/knowledge", read, "knowledge list", "List or search knowledge base entries", list),
        Route::get("/v1/knowledge/{name}", read, "knowledge get", "Get an entry", get_entry),
        Route::put("/v1/knowledge/{name}", write, "knowledge set", "Create or update an entry", set).audited(),
        Route::delete("/v1/knowledge/{name}", write, "knowledge remove", "Delete an entry", remove).audited(),
    ]
}

#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
pub struct EntriesQuery {
    /// Returns only entries whose name, phrasings or answer contain all of these words.
    #[param(max_length = 256, nullable = false)]
    q: Option<String>,
    /// Returns only entries of this category.
    #[param(nullable = false)]
    category: Option<String>,
    /// Returns only the entries for the help center, or only the others.
    #[param(nullable = false)]
    public: Option<bool>,
    /// Returns only the entries that are for agents only, or only the others.
    #[param(nullable = false)]
    agents_only: Option<bool>,
    /// Returns only the entries that the source with this name imported.
    #[param(nullable = false)]
    source: Option<String>,
    /// Returns only the entries whose `source.page` is this address or file name.
    #[param(nullable = false)]
    page: Option<String>,
    /// The pagination cursor: the `next` value of the previous page.
    #[param(max_length = 100, nullable = false)]
    after: Option<String>,
    #[param(minimum = 1, maximum = 200, nullable = false)]
    limit: Option<u32>,
}

#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
pub struct RenameQuery {
    /// Renames the entry. Its old address in the help center redirects to the new one, and buttons follow it.
    #[param(max_length = 100, nullable = false)]
    rename_to: Option<String>,
}

#[derive(Debug, Serialize, ToSchema)]
#[schema(as = NamedEntry)]
pub struct EntryView {
    pub name: String,
    #[serde(flatten)]
    pub entry: Entry,
}

#[derive(Debug, Serialize, ToSchema)]
#[schema(as = CountedEntry)]
pub struct EntryWithStats {
    #[serde(flatten)]
    pub entry: EntryView,
    /// How often bots answered with this entry in the last 30 days.
    pub answered: u64,
    /// How often it was a bot's last answer before a handoff, in the last 30 days.
    pub handed_off: u64,
    /// How often visitors chose "That helped" in the last 30 days.
    pub helped: u64,
    /// How often visitors chose "That didn't help" in the last 30 days.
    pub not_helped: u64,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct EntryPage {
    /// The entries, sorted by name.
    pub entries: Vec<EntryWithStats>,
    /// The number of matching entries on all pages.
    pub total: usize,
    /// Pass this as `after` to get the next page. Null on the last page.
    pub next: Option<String>,
    /// The categories of all entries, sorted.
    pub categories: Vec<String>,
    /// The names of the sources of all entries, sorted.
    pub sources: Vec<String>,
    /// Up to 1,000 pages from which the request's `source` has entries, sorted.
    pub pages: Vec<String>,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct SavedEntry {
    #[serde(flatten)]
    pub entry: EntryView,
    /// Phrasings of other entries that are nearly the same. A bot cannot tell such entries apart.
    pub similar: Vec<SimilarPhrasing>,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct SimilarPhrasing {
    pub entry: String,
    pub question: String,
}

fn failed() -> Problem {
    Problem::fault("the knowledge base could not be searched")
}

async fn list(app: Data<App>, bots: Data<Bots>, Tenant(site): Tenant, query: Query<EntriesQuery>) -> Answer<EntryPage> {
    let EntriesQuery { q, category, public, agents_only, source, page, after, limit } = query.into_inner();
    let (limit, q) = (limit.unwrap_or(PAGE_DEFAULT), q.unwrap_or_default());
    if !(1..=PAGE_MAX).contains(&limit) || q.chars().count() > 256 {
        return Err(Problem::bad_request("limit must be 1 to 200, and q at most 256 characters"));
    }
    let (base, words) = (current_base(&app, &bots, site).await?, normalize(&q));
    let search = move || {
        let has_words = |(name, entry): &(&String, &Entry)| {
            let text = normalize(&format!("{name}\n{}\n{}", entry.questions.join("\n"), entry.answer));
            words.split_whitespace().all(|word| text.contains(word))
        };
        let is_selected = |(_, entry): &(&String, &Entry)| {
            category.as_ref().is_none_or(|it| *it == entry.category)
                && public.is_none_or(|it| it == entry.public)
                && agents_only.is_none_or(|it| it == entry.agents_only)
                && source.as_ref().is_none_or(|it| entry.source.as_ref().is_some_and(|origin| origin.name == *it))
                && page.as_ref().is_none_or(|it| entry.source.as_ref().is_some_and(|origin| origin.page == *it))
        };
        let origins = || base.entries.values().filter_map(|entry| entry.source.as_ref());
        let mut pages = distinct(origins().filter(|it| Some(&it.name) == source.as_ref()).map(|it| &it.page));
        pages.truncate(SOURCE_PAGES_MAX);
        let categories = distinct(base.entries.values().map(|entry| &entry.category));
        let choices = [categories, distinct(origins().map(|it| &it.name)), pages];
        let found: Vec<_> =
            base.entries.iter().filter(is_selected).filter(|entry| words.is_empty() || has_words(entry)).collect();
        let rest = &found[found.partition_point(|(name, _)| Some(*name) <= after.as_ref())..];
        let page = rest
            .iter()
            .take(limit as usize)
            .map(|(name, entry)| EntryView { name: (*name).clone(), entry: (*entry).clone() });
        (page.collect::<Vec<_>>(), found.len(), rest.len() > limit as usize, choices)
    };
    let (page, total, has_more, [categories, sources, pages]) = background::run(search).await.ok_or_else(failed)?;
    let next = page.last().filter(|_| has_more).map(|last| last.name.clone());
    let counts = reports::entry_stats(&app, site).await;
    let counted = |entry: EntryView| {
        let (answered, handed_off, (helped, not_helped)) =
            counts.get(&chat::label_id(&entry.name)).copied().unwrap_or_default();
        EntryWithStats { entry, answered, handed_off, helped, not_helped }
    };
    Ok(Json(EntryPage { entries: page.into_iter().map(counted).collect(), total, next, categories, sources, pages }))
}

/// Returns the values that are not empty, sorted and without duplicates.
fn distinct<'a>(values: impl Iterator<Item = &'a String>) -> Vec<String> {
    values.filter(|value| !value.is_empty()).collect::<BTreeSet<_>>().into_iter().cloned().collect()
}

/// Returns the name from a path with the spelling that the knowledge base stores.
pub(super) fn stored_name(base: &KnowledgeBase, name: &str) -> Result<String, Problem> {
    let name = knowledge::check_name(name).map_err(Problem::refused)?;
    Ok(chat::text::find_name(base.entries.keys().map(String::as_str), name).unwrap_or(name).to_owned())
}

async fn get_entry(app: Data<App>, bots: Data<Bots>, Tenant(site): Tenant, path: Path<NamePath>) -> Answer<EntryView> {
    let base = current_base(&app, &bots, site).await?;
    let found = stored_name(&base, &path.name).ok().and_then(|name| base.entries.get_key_value(&name));
    let (name, entry) = found.ok_or_else(|| Problem::not_found("no such entry"))?;
    Ok(Json(EntryView { name: name.clone(), entry: entry.clone() }))
}

async fn set(
    app: Data<App>,
    bots: Data<Bots>,
    Tenant(site): Tenant,
    caller: ReqData<Caller>,
    path: Path<NamePath>,
    query: Query<RenameQuery>,
    Named(patch): Named<Patch<Entry>>,
) -> Answer<SavedEntry> {
    retry_on_conflict(|| try_set(&app, &bots, site, &caller, &path, &query, &patch)).await
}

async fn try_set(
    app: &App,
    bots: &Data<Bots>,
    site: SiteId,
    caller: &Caller,
    path: &NamePath,
    query: &RenameQuery,
    patch: &Patch<Entry>,
) -> Answer<SavedEntry> {
    let base = current_base(app, bots, site).await?;
    let name = stored_name(&base, &path.name);
    let mut entry: Entry = patch.apply(name.as_ref().ok().and_then(|name| base.entries.get(name)))?;
    entry.validate().map_err(Problem::refused)?;
    let mut name = name?;
    actions::check_call(&caller.who, &base, &name, &entry)?;
    // `base` has the entry under this name.
    let entry_name = name.clone();
    let new_name = query.rename_to.as_deref().map(knowledge::check_name).transpose().map_err(Problem::refused)?;
    if let Some(new_name) = new_name.filter(|new_name| *new_name != name) {
        if app.cluster.has(Feature::ConditionalUpdates) {
            entry.record_rename(&name, new_name);
        }
        let items = renaming_items(&base, &name, new_name, &mut entry)?;
        store(app, bots, site, items).await?;
        name = new_name.to_owned();
    } else {
        let items = to_items(&base, [(&name, &entry)].into_iter())?;
        let items = sources::record_deletions(app, bots, site, items).await?;
        replace(app, bots, site, &base, items).await?;
    }
    let questions = entry.questions.clone();
    let similar = background::run(move || base.near_duplicates(&entry_name, &questions)).await.ok_or_else(failed)?;
    let similar = similar.into_iter().map(|(entry, question)| SimilarPhrasing { entry, question }).collect();
    Ok(Json(SavedEntry { entry: EntryView { name, entry }, similar }))
}

/// Stores `entry` under the name `new`, removes it under `old`, and updates the buttons that lead to it. The new entry
/// comes first, so that a refusal loses nothing.
fn renaming_items(
    base: &KnowledgeBase,
    old: &str,
    new: &str,
    entry: &mut Entry,
) -> Result<Vec<(String, Option<String>)>, Problem> {
    if !base.entries.contains_key(old) {
        return Err(Problem::not_found("no such entry"));
    }
    if base.entries.keys().any(|name| name != old && is_same(name, new)) {
        return Err(Problem::refused("another entry has this name: choose a different one"));
    }
    let follow = |entry: &mut Entry| {
        for button in entry.buttons.iter_mut().filter(|button| is_same(button.entry.trim(), old)) {
            new.clone_into(&mut button.entry);
        }
        entry.validate().map_err(Problem::refused)
    };
    follow(entry)?;
    let mut changed = vec![(new.to_owned(), entry.clone())];
    for (name, other) in &base.entries {
        if name != old && other.buttons.iter().any(|button| is_same(button.entry.trim(), old)) {
            let mut other = other.clone();
            follow(&mut other)?;
            changed.push((name.clone(), other));
        }
    }
    let mut items = to_items(base, changed.iter().map(|(name, entry)| (name, entry)))?;
    items.insert(1, (old.to_owned(), None));
    Ok(items)
}

/// Refuses former names until the upgrade is finalized, because the previous release cannot read such an entry.
fn check_format(app: &App, items: &[(String, Option<String>)]) -> Result<(), Problem> {
    // Quotes inside a text are escaped, so this matches only the field.
    if items.iter().filter_map(|(_, text)| text.as_ref()).any(|text| text.contains(r#","former_names":["#)) {
        app.cluster.require(Feature::ConditionalUpdates).map_err(Problem::refused)?;
    }
    Ok(())
}

/// Succeeds even if there is no such entry.
async fn remove(
    app: Data<App>,
    bots: Data<Bots>,
    Tenant(site): Tenant,
    path: Path<NamePath>,
) -> Result<HttpResponse, Problem> {
    let base = current_base(&app, &bots, site).await?;
    let name = stored_name(&base, &path.name)?;
    changes::record_removal(&base.entries.get(&name));
    drop(base);
    store(&app, &bots, site, vec![(name, None)]).await?;
    Ok(HttpResponse::NoContent().finish())
}

/// Like [`store`] for new and changed entries, but returns [`conflict`] unless they are still as they are in `base`.
pub(super) async fn replace(
    app: &App,
    bots: &Data<Bots>,
    site: SiteId,
    base: &Arc<KnowledgeBase>,
    items: Vec<(String, Option<String>)>,
) -> Result<(), Problem> {
    check_format(app, &items)?;
    let read = base.clone();
    let changes = items.clone();
    let result =
        run(app, bots, site, |bots, site| async move { Some(bots.replace_entries(site.id, &read, changes).await) })
            .await?;
    if result.as_ref().is_err_and(|problem| problem.status == 409) {
        let current = current_base(app, bots, site).await?;
        if items.iter().any(|(name, _)| json!(current.entries.get(name)) != json!(base.entries.get(name))) {
            return Err(conflict());
        }
        // The entries are unchanged, but their stored text differs from this build's encoding of them.
        write_many(app, site, ItemKind::Knowledge, items).await?;
    } else {
        result?;
    }
    current_base(app, bots, site).await.map(drop)
}

/// Stores entries, and starts training on this node. Other nodes notice the change within a second.
pub(super) async fn store(
    app: &App,
    bots: &Data<Bots>,
    site: SiteId,
    items: Vec<(String, Option<String>)>,
) -> Result<(), Problem> {
    check_format(app, &items)?;
    let items = sources::record_deletions(app, bots, site, items).await?;
    write_many(app, site, ItemKind::Knowledge, items).await?;
    current_base(app, bots, site).await.map(drop)
}
