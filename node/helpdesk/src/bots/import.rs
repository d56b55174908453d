//! Imports a file into the knowledge base. Invariant: a file that does not fit is refused before anything is stored.

use super::entries::{EntryView, store};
use super::import_visibility;
use super::{actions, busy, current_base, read_file, run, settings, work_with_permit};
use actix_web::HttpRequest;
use actix_web::web::{Data, Json, Payload, Query, ReqData};
use bots::KnowledgeBase;
use chat::text::is_same;
use knowledge::merge::{Entries, File, Merged, file_origin, keep_new_fields, merge_file, set_file_origin};
use knowledge::{Content, ImportOptions, Imported, Parsed, Visibility};
use node_base::http::problem::Problem;
use node_bots::entry_writes::to_items;
use node_bots::{Bots, document_parser};
use node_services::app::App;
use node_services::auth::access::{Access, Caller, Scope};
use node_services::http::changes;
use node_services::http::extractors::Answer;
use node_services::http::route::Route;
use proto::log::command::AgentRole;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, HashMap};
use url::Url;
use utoipa::{IntoParams, ToSchema};

const PREVIEW_MAX: usize = 20;
const MERGE_WARNINGS_MAX: usize = 100;

pub fn routes() -> Vec<Route<Access>> {
    let write = Access::new(AgentRole::Admin, Scope::WriteDesk);
    vec![
        Route::put("/v1/knowledge", write, "knowledge import", "Import entries (send the file as the body)", import)
            .audited()
            .takes_file()
            .once(),
    ]
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum ImportMode {
    Replace,
    Merge,
}

#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
pub struct ImportQuery {
    /// The file's name. Its extension helps to detect the format.
    #[param(max_length = 256, nullable = false, example = "faq.xlsx")]
    file: Option<String>,
    /// Set to true to see the result without changing anything.
    #[param(nullable = false)]
    dry_run: Option<bool>,
    /// Restricts the imported entries to this bot.
    #[param(max_length = 64, nullable = false)]
    bot: Option<String>,
    /// `merge` (default) keeps edits, and what the file has no column for. `replace` overwrites entries with the same
    /// name.
    #[param(inline, nullable = false)]
    mode: Option<ImportMode>,
    /// Whether a heading that is not a question becomes the phrasing of its section. Default: true.
    #[param(nullable = false)]
    headings: Option<bool>,
    /// The document's web address, against which relative links are resolved.
    #[param(max_length = 512, nullable = false, example = "https://shop.example/help/")]
    base_url: Option<String>,
    /// The visibility of all entries in the file. If omitted, existing entries keep theirs, and bots use new ones
    /// unless the file was internal before.
    #[param(inline, nullable = false)]
    visibility: Option<Visibility>,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct ImportResult {
    /// The number of entries in the file.
    pub entries: usize,
    pub added: usize,
    /// The number of existing entries that the file replaces with different content.
    pub changed: usize,
    /// The parts of the file that were skipped or shortened.
    pub warnings: Vec<String>,
    /// The first 20 entries.
    pub preview: Vec<EntryView>,
}

async fn import(
    app: Data<App>,
    bots: Data<Bots>,
    caller: ReqData<Caller>,
    query: Query<ImportQuery>,
    request: HttpRequest,
    body: Payload,
) -> Answer<ImportResult> {
    let Caller { site, who, .. } = caller.into_inner();
    let ImportQuery { file, dry_run, bot, mode, headings, base_url, visibility } = query.into_inner();
    let all = settings::all(&app, &bots, site).await;
    let find = |name: String| all.iter().find(|bot| is_same(&bot.name, &name)).map(|bot| bot.name.clone());
    let bot = bot.map(|name| find(name).ok_or_else(|| Problem::refused("bot: no such bot"))).transpose()?;
    let (file_name, headings) = (file.unwrap_or_default(), headings.unwrap_or(true));
    let base_url = base_url.as_deref().map(checked_base_url).transpose()?.unwrap_or_default();
    let options = ImportOptions { file_name, headings, base_url, ..ImportOptions::default() };
    let bytes = read_file(&request, body, knowledge::FILE_BYTES_MAX).await?;
    let permit = bots.batch_permit(site).await.ok_or_else(busy)?;
    let Parsed { content, imported: Imported { mut entries, mut warnings }, cleared } =
        document_parser::parse(&options, &bytes).await?;
    let base = current_base(&app, &bots, site).await?;
    let is_merged = mode != Some(ImportMode::Replace) && content != Content::Export;
    let stored = base.clone();
    let prepare = move || {
        if let Some(bot) = bot {
            entries.iter_mut().for_each(|(_, entry)| entry.bots = vec![bot.clone()]);
        }
        let (count, is_separate) = (entries.len(), headings && content == Content::Document);
        let mut merged = match is_merged {
            true => {
                merge_file(&stored.entries, &File { name: &options.file_name, is_separate, cleared: &cleared }, entries)
            }
            false => {
                let file = Some(options.file_name.as_str()).filter(|_| content != Content::Export);
                replace(&stored, entries, &cleared, file)?
            }
        };
        match visibility {
            Some(visibility) => import_visibility::set(&stored, &mut merged, visibility)?,
            None if content == Content::Export => {}
            None => import_visibility::inherit(&stored, &mut merged, &options.file_name),
        }
        if visibility != Some(Visibility::Public) {
            import_visibility::warn_of_publishing(&stored, &mut merged);
        }
        merged.entries.iter().try_for_each(|(name, entry)| actions::check_call(&who, &stored, name, entry))?;
        let items = to_items(&stored, merged.entries.iter().map(|(name, entry)| (name, entry)))?;
        let Merged { entries, added, changed, warnings: more, .. } = merged;
        let omitted = more.len().saturating_sub(MERGE_WARNINGS_MAX);
        warnings.extend(more.into_iter().take(MERGE_WARNINGS_MAX));
        warnings.extend((omitted > 0).then(|| format!("further entries that were skipped or keep an edit: {omitted}")));
        let preview = entries.into_iter().take(PREVIEW_MAX).map(|(name, entry)| EntryView { name, entry }).collect();
        Ok::<_, Problem>((items, ImportResult { entries: count, added, changed, warnings, preview }))
    };
    let (items, result) = work_with_permit(permit, prepare).await??;
    if dry_run != Some(true) {
        if is_merged {
            run(&app, &bots, site, |bots, site| async move { Some(bots.replace_entries(site.id, &base, items).await) })
                .await??;
            current_base(&app, &bots, site).await?;
        } else {
            store(&app, &bots, site, items).await?;
        }
        changes::record(&(), &serde_json::json!({ "added": result.added, "changed": result.changed }));
    }
    Ok(Json(result))
}

fn checked_base_url(text: &str) -> Result<String, Problem> {
    let url = Url::parse(text).ok().filter(|url| matches!(url.scheme(), "http" | "https")).map(String::from);
    url.filter(|url| url.len() <= knowledge::PAGE_BYTES_MAX)
        .ok_or_else(|| Problem::bad_request("base_url must be an http or https URL of at most 512 bytes"))
}

/// Lets each entry replace the stored one with its name. With a `file` name, entries record it as their origin.
fn replace(
    base: &KnowledgeBase,
    mut entries: Entries,
    cleared: &BTreeMap<String, Vec<String>>,
    file: Option<&str>,
) -> Result<Merged, Problem> {
    let stored: HashMap<String, _> = base.entries.iter().map(|known| (known.0.to_lowercase(), known)).collect();
    let (mut added, mut changed) = (0, 0);
    for (name, entry) in &mut entries {
        let origin = file.map(|file| file_origin(file, name, entry));
        entry.source.take_if(|_| origin.is_some());
        match stored.get(&name.to_lowercase()).copied() {
            Some((spelling, old)) => {
                keep_new_fields(old, entry, cleared.get(name.as_str()).map_or(&[][..], Vec::as_slice));
                name.clone_from(spelling);
                changed += usize::from(*old != *entry);
            }
            None => added += 1,
        }
        origin.into_iter().for_each(|origin| set_file_origin(entry, origin));
        entry.validate().map_err(|reason| Problem::refused(format!("{name}: {reason}")))?;
    }
    Ok(Merged { entries, added, changed, ..Merged::default() })
}
