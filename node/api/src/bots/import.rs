//! Imports a file into the knowledge base. Invariant: a file that does not fit is refused before anything is stored.

use super::entries::{EntryView, store, to_items};
use super::{busy, current_base, read_file, settings, work_with_permit};
use crate::tenant::Tenant;
use actix_web::HttpRequest;
use actix_web::web::{Data, Json, Payload, Query};
use chat::text::is_same;
use node_base::http::problem::Problem;
use node_services::app::App;
use node_services::bots::{Bots, document_parser};
use node_services::http::extractors::Answer;
use serde::{Deserialize, Serialize};
use std::collections::HashMap;
use utoipa::{IntoParams, ToSchema};

const PREVIEW_MAX: usize = 20;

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

pub async fn import(
    app: Data<App>,
    bots: Data<Bots>,
    Tenant(site): Tenant,
    query: Query<ImportQuery>,
    request: HttpRequest,
    body: Payload,
) -> Answer<ImportResult> {
    let ImportQuery { file, dry_run, bot } = query.into_inner();
    let all = settings::all(&app, &bots, site).await;
    let find = |name: String| all.iter().find(|bot| is_same(&bot.name, &name)).map(|bot| bot.name.clone());
    let bot = bot.map(|name| find(name).ok_or_else(|| Problem::refused("bot: no such bot"))).transpose()?;
    let bytes = read_file(&request, body, knowledge::FILE_BYTES_MAX).await?;
    let base = current_base(&app, &bots, site).await?;
    let permit = bots.batch_permit(site).await.ok_or_else(busy)?;
    let knowledge::Imported { mut entries, warnings } =
        document_parser::parse(&file.unwrap_or_default(), &bytes).await?;
    let version = app.cluster.version();
    let prepare = move || {
        let stored: HashMap<String, &String> = base.entries.keys().map(|name| (name.to_lowercase(), name)).collect();
        for (name, entry) in &mut entries {
            if let Some(stored) = stored.get(&name.to_lowercase()) {
                name.clone_from(stored);
            }
            if let Some(bot) = &bot {
                entry.bots = vec![bot.clone()];
                entry.validate().map_err(|reason| Problem::refused(format!("{name}: {reason}")))?;
            }
        }
        let items = to_items(version, &base, entries.iter().map(|(name, entry)| (name, entry)))?;
        let changed = items.iter().filter(|(name, _)| base.entries.contains_key(name)).count();
        let (count, added) = (entries.len(), items.len() - changed);
        let preview = entries.into_iter().take(PREVIEW_MAX).map(|(name, entry)| EntryView { name, entry }).collect();
        Ok::<_, Problem>((items, ImportResult { entries: count, added, changed, warnings, preview }))
    };
    let (items, result) = work_with_permit(permit, prepare).await??;
    if dry_run != Some(true) {
        store(&app, &bots, site, items).await?;
    }
    Ok(Json(result))
}
