//! The routes for the websites and documents that the knowledge base follows.

use super::entries::EntryView;
use super::{NamePath, change_connector, current_base, run};
use crate::tenant::Tenant;
use actix_web::HttpResponse;
use actix_web::web::{Data, Json, Path, Query};
use chat::text::is_same;
use knowledge::{Entry, Visibility};
use node_base::http::problem::Problem;
use node_base::util::background;
use node_bots::Bots;
use node_bots::entry_writes::to_items;
use node_bots::sources::{Crawl, Read, Source, SourceRun, SourceSettings, StoredRun, deletions};
use node_services::app::App;
use node_services::auth::access::{Access, Scope};
use node_services::http::changes;
use node_services::http::extractors::Answer;
use node_services::http::patch::Patch;
use node_services::http::route::Route;
use node_services::http::updates::{ConnectorSnapshot, retry_on_conflict};
use node_services::resources::{checked_name, remove_where, write_many};
use node_sockets::calls::meta::{catch_up, read_meta};
use proto::ids::SiteId;
use proto::log::command::{AgentRole, MetaCommand};
use proto::model::connector::{ConnectorKey, ConnectorKind};
use proto::model::resources::ItemKind;
use serde::{Deserialize, Serialize};
use std::time::Duration;
use utoipa::{IntoParams, ToSchema};

/// A preview reads this many pages, and returns this many of their entries.
const PREVIEW_PAGES: usize = 3;
const PREVIEW_ENTRIES: usize = 20;
const PREVIEW_TIMEOUT: Duration = Duration::from_secs(90);

pub fn routes() -> Vec<Route<Access>> {
    let read = Access::new(AgentRole::Supervisor, Scope::ReadSources);
    let write = Access::new(AgentRole::Admin, Scope::WriteSources);
    vec![
        Route::get("/v1/knowledge-sources", read, "sources list", "List knowledge sources", list),
        Route::put(
            "/v1/knowledge-sources/{name}",
            write,
            "sources set",
            "Create, update or refresh a knowledge source",
            set,
        )
        .audited(),
        Route::delete("/v1/knowledge-sources/{name}", write, "sources remove", "Delete a knowledge source", remove)
            .audited(),
    ]
}

#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
pub struct SourceQuery {
    /// Set to true to get a `preview` of the first pages without saving anything.
    #[param(nullable = false)]
    dry_run: Option<bool>,
    /// Set to true to let this run turn off missing entries even if they are more than half.
    #[param(nullable = false)]
    accept_removals: Option<bool>,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct SourceView {
    pub name: String,
    #[serde(flatten)]
    pub settings: SourceSettings,
    /// Whether a run is waiting or in progress.
    pub running: bool,
    /// The latest run. Null before the first.
    pub run: Option<SourceRun>,
    /// Null unless `dry_run` is set.
    pub preview: Option<SourcePreview>,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct SourcePreview {
    /// The number of pages that a run would read.
    pub pages: usize,
    /// Whether a run may discover more pages than that.
    pub more_pages: bool,
    /// Up to 20 entries from the first three pages.
    pub entries: Vec<EntryView>,
    pub errors: Vec<String>,
    pub warnings: Vec<String>,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct SourceList {
    pub sources: Vec<SourceView>,
}

async fn all(app: &App, site: SiteId) -> Result<Vec<(String, Source)>, Problem> {
    catch_up(app).await;
    read_meta(app, |state| {
        let all = state.connectors_of(site, ConnectorKind::Source);
        all.filter_map(|(key, json)| Some((key.name.clone(), serde_json::from_str(json).ok()?))).collect()
    })
}

async fn find(app: &App, site: SiteId, name: &str) -> Result<Option<(String, Source)>, Problem> {
    let name = checked_name(name)?;
    Ok(all(app, site).await?.into_iter().find(|(known, _)| is_same(known, name)))
}

/// Records which entries of sources these changes delete or detach. Returns the changes, to be stored next.
pub(super) async fn record_deletions(
    app: &App,
    bots: &Data<Bots>,
    site: SiteId,
    changes: Vec<(String, Option<String>)>,
) -> Result<Vec<(String, Option<String>)>, Problem> {
    let base = current_base(app, bots, site).await?;
    if !changes.iter().any(|(name, _)| base.entries.get(name).is_some_and(|entry| entry.source.is_some())) {
        return Ok(changes);
    }
    let sources: Vec<String> = all(app, site).await?.into_iter().map(|(name, _)| name).collect();
    let find = move || (deletions::records(&base.entries, &changes, &sources), changes);
    let (records, changes) = background::run(find).await.ok_or_else(|| Problem::fault("the change failed"))?;
    write_many(app, site, ItemKind::SourcePage, records).await?;
    Ok(changes)
}

fn view(name: String, source: Source, last: Option<StoredRun>) -> SourceView {
    let running = source.settings.on && last.as_ref().is_none_or(|last| source.due_ms(last) == 0);
    SourceView { name, settings: source.settings, running, run: last.map(|last| last.run), preview: None }
}

async fn list(app: Data<App>, bots: Data<Bots>, Tenant(site): Tenant) -> Answer<SourceList> {
    let sources = all(&app, site).await?;
    let mut runs = run(&app, &bots, site, |bots, site| async move { bots.source_runs(site.id).await }).await?;
    let with_run = |(name, source): (String, Source)| {
        let last = runs.remove(&name);
        view(name, source, last)
    };
    Ok(Json(SourceList { sources: sources.into_iter().map(with_run).collect() }))
}

/// Omitted fields keep their values. Every request starts a run.
async fn set(
    app: Data<App>,
    bots: Data<Bots>,
    Tenant(site): Tenant,
    path: Path<NamePath>,
    query: Query<SourceQuery>,
    Json(patch): Json<Patch<SourceSettings>>,
) -> Answer<SourceView> {
    retry_on_conflict(|| try_set(&app, &bots, site, &path, &query, patch.clone())).await
}

async fn try_set(
    app: &Data<App>,
    bots: &Data<Bots>,
    site: SiteId,
    path: &NamePath,
    query: &SourceQuery,
    patch: Patch<SourceSettings>,
) -> Answer<SourceView> {
    let snapshot = ConnectorSnapshot::read(app, site, ConnectorKind::Source).await?;
    let (name, old, previous) = match find(app, site, &path.name).await? {
        Some((name, source)) => (name, source.settings, source.request),
        None => (path.name.clone(), SourceSettings::initial(), 0),
    };
    let mut settings: SourceSettings = patch.ignoring(&["name", "running", "run", "preview"]).apply(Some(&old))?;
    settings.complete_url();
    let url = settings.validate().map_err(Problem::refused)?;
    let allowed = app.outbound.allowed_for(&bots.site_name(site));
    allowed.check(&url).map_err(|reason| Problem::refused(format!("url: {reason}")))?;
    if query.dry_run == Some(true) {
        let crawl = Crawl::new(bots.clone().into_inner(), site, settings.clone(), url).for_preview();
        let busy = || Problem::unavailable("other previews of this site are still running: try again in a moment");
        let turn = bots.site(site).source_previews.clone().try_acquire_owned().map_err(|_| busy())?;
        let read = Box::pin(preview(crawl, settings.discover));
        let read = Box::pin(async move { (tokio::time::timeout(PREVIEW_TIMEOUT, read).await.ok(), turn).0 });
        let preview = app.on_cluster_runtime(read).await.flatten();
        let preview = preview.ok_or_else(|| Problem::refused("the site responds too slowly for a preview"))?;
        return Ok(Json(SourceView { name, settings, running: false, run: None, preview: Some(preview) }));
    }
    // The entries change first, so that repeating a failed request completes it.
    if settings.visibility != old.visibility {
        set_visibility(app, bots, site, name.clone(), old.visibility, settings.visibility).await?;
    }
    let request = cluster::shard::now_ms().max(previous + 1);
    let source = Source { settings, request, accepts_removals: query.accept_removals == Some(true) };
    let key = ConnectorKey { site, kind: ConnectorKind::Source, name: name.clone() };
    let settings = serde_json::to_string(&source).expect("settings are plain data");
    snapshot.put(app, key, settings, None).await?;
    Ok(Json(view(name, source, None)))
}

/// Changes the visibility of the entries that a source has imported, except those that an admin has made internal.
async fn set_visibility(
    app: &App,
    bots: &Data<Bots>,
    site: SiteId,
    source: String,
    before: Visibility,
    visibility: Visibility,
) -> Result<(), Problem> {
    let base = current_base(app, bots, site).await?;
    let stored = base.clone();
    let prepare = move || {
        let is_own = |entry: &Entry| entry.source.as_ref().is_some_and(|origin| origin.name == source);
        let own = stored.entries.iter().filter(|(_, entry)| is_own(entry));
        let mut own: Vec<(&String, Entry)> = own.map(|(name, entry)| (name, entry.clone())).collect();
        own.iter_mut().for_each(|(_, entry)| entry.follow_source(before, visibility));
        to_items(&stored, own.iter().map(|(name, entry)| (*name, entry)))
    };
    let items = background::run(prepare).await.ok_or_else(|| Problem::fault("the change failed"))??;
    run(app, bots, site, |bots, site| async move { Some(bots.replace_entries(site.id, &base, items).await) }).await?
}

async fn preview(mut crawl: Crawl, discovers: bool) -> SourcePreview {
    let mut entries = Vec::new();
    crawl.list(None).await;
    for _ in 0..PREVIEW_PAGES {
        let Some(url) = crawl.next_page().await else { break };
        if let Read::Entries(found, _) = crawl.read(&url, None).await {
            // A long home page must leave room for the help pages that follow it.
            let share = PREVIEW_ENTRIES.div_ceil(crawl.pages().min(PREVIEW_PAGES));
            let count = if discovers { share } else { PREVIEW_ENTRIES };
            entries.extend(found.into_iter().take(count).map(|(name, entry)| EntryView { name, entry }));
            entries.truncate(PREVIEW_ENTRIES);
        }
    }
    if crawl.pages() <= PREVIEW_PAGES {
        // Only the end of a crawl shows that no page had text.
        crawl.next_page().await;
    }
    let errors = crawl.report.errors();
    let warnings = crawl.report.warnings();
    SourcePreview { pages: crawl.pages(), more_pages: crawl.may_find_more(), entries, errors, warnings }
}

/// Succeeds even if there is no such source. Its entries stay.
async fn remove(app: Data<App>, Tenant(site): Tenant, path: Path<NamePath>) -> Result<HttpResponse, Problem> {
    let found = find(&app, site, &path.name).await?;
    changes::record_removal(&found.as_ref().map(|(_, source)| &source.settings));
    let name = found.map_or_else(|| path.name.clone(), |(name, _)| name);
    let key = ConnectorKey { site, kind: ConnectorKind::Source, name: name.clone() };
    change_connector(&app, MetaCommand::RemoveConnector { key }).await?;
    for kind in [ItemKind::SourceRun, ItemKind::SourcePage] {
        remove_where(&app, site, kind, |item| item.split('/').next() == Some(name.as_str())).await?;
    }
    Ok(HttpResponse::NoContent().finish())
}
