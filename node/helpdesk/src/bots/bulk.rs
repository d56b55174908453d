//! The route that changes or deletes many entries of the knowledge base.
//! Invariant: nothing is written unless every changed entry is valid.

use super::current_base;
use super::entries::{replace, store, stored_name};
use crate::tenant::Tenant;
use actix_web::web::{Data, Json};
use knowledge::Entry;
use node_base::http::problem::Problem;
use node_base::util::background;
use node_bots::Bots;
use node_bots::entry_writes::to_items;
use node_services::app::App;
use node_services::auth::access::{Access, Scope};
use node_services::http::extractors::Answer;
use node_services::http::route::Route;
use node_services::http::updates::retry_on_conflict;
use proto::ids::SiteId;
use proto::log::command::AgentRole;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use utoipa::ToSchema;

const NAMES_MAX: usize = 200;

pub fn routes() -> Vec<Route<Access>> {
    let write = Access::new(AgentRole::Admin, Scope::WriteDesk);
    vec![Route::post("/v1/knowledge", write, "knowledge change", "Change or delete many entries", change).audited()]
}

/// Omitted fields keep their values.
#[derive(Debug, Clone, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct EntryChanges {
    /// The entries to change.
    #[schema(max_items = 200, example = json!(["Returns"]))]
    names: Vec<String>,
    on: Option<bool>,
    public: Option<bool>,
    agents_only: Option<bool>,
    /// An empty text removes the category.
    category: Option<String>,
    /// Set to true to delete the entries instead.
    #[serde(default)]
    delete: bool,
}

#[derive(Debug, Default, Serialize, ToSchema)]
pub struct ChangedEntries {
    /// The names to which the change was applied.
    changed: Vec<String>,
    /// The names that no entry has.
    missing: Vec<String>,
}

async fn change(
    app: Data<App>,
    bots: Data<Bots>,
    Tenant(site): Tenant,
    body: Json<EntryChanges>,
) -> Answer<ChangedEntries> {
    retry_on_conflict(|| try_change(&app, &bots, site, body.0.clone())).await
}

async fn try_change(app: &App, bots: &Data<Bots>, site: SiteId, body: EntryChanges) -> Answer<ChangedEntries> {
    let EntryChanges { names, on, public, agents_only, category, delete } = body;
    if !(1..=NAMES_MAX).contains(&names.len()) {
        return Err(Problem::refused("names must have 1 to 200 items"));
    }
    if delete == (on.is_some() || public.is_some() || agents_only.is_some() || category.is_some()) {
        return Err(Problem::refused("send either delete, or at least one of on, public, agents_only and category"));
    }
    knowledge::check_category(category.as_deref().unwrap_or_default()).map_err(Problem::refused)?;
    let base = current_base(app, bots, site).await?;
    let prepare = move || {
        let (mut result, mut entries) = (ChangedEntries::default(), BTreeMap::<String, Entry>::new());
        for name in names {
            let stored = stored_name(&base, &name)?;
            let Some(mut entry) = base.entries.get(&stored).cloned() else {
                result.missing.push(name);
                continue;
            };
            if !delete {
                entry.on = on.unwrap_or(entry.on);
                entry.public = public.unwrap_or(entry.public);
                entry.agents_only = agents_only.unwrap_or(entry.agents_only);
                if let Some(category) = &category {
                    entry.category.clone_from(category);
                }
                entry.validate().map_err(|reason| Problem::refused(format!("{stored}: {reason}")))?;
            }
            entries.insert(stored, entry);
            result.changed.push(name);
        }
        let items: Vec<(String, Option<String>)> = if delete {
            entries.into_keys().map(|name| (name, None)).collect()
        } else {
            to_items(&base, entries.iter())?
        };
        Ok::<_, Problem>((base, items, result))
    };
    let (base, items, result) = background::run(prepare).await.ok_or_else(|| Problem::fault("the change failed"))??;
    if delete {
        store(app, bots, site, items).await?;
    } else {
        // Writing an outdated copy could undo an edit, or publish an entry that was just made private.
        replace(app, bots, site, &base, items).await?;
    }
    Ok(Json(result))
}
