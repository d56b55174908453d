//! Reads and sets a site's response time targets.

use super::desk::desk_of;
use crate::tenant::Tenant;
use actix_web::web::{Data, Json};
use node_base::http::problem::Problem;
use node_services::app::App;
use node_services::auth::access::{Access, Scope};
use node_services::http::extractors::Answer;
use node_services::http::patch::Patch;
use node_services::http::route::Route;
use node_services::resources;
use node_sockets::site::desk::TeamView;
use node_sockets::site::hours::HoursView;
use node_sockets::sla::publisher::publish;
use node_sockets::sla::settings::{RESOURCE_NAME, SlaSettings};
use proto::ids::SiteId;
use proto::log::command::AgentRole;
use proto::model::resources::ItemKind;

pub fn routes() -> Vec<Route<Access>> {
    vec![
        Route::get(
            "/v1/sla",
            Access::new(AgentRole::Viewer, Scope::ReadDesk),
            "sla show",
            "Get the response time targets",
            show,
        ),
        Route::put(
            "/v1/sla",
            Access::new(AgentRole::Supervisor, Scope::WriteDesk),
            "sla set",
            "Set the response time targets",
            set,
        )
        .audited(),
    ]
}

async fn stored(app: &App, site: SiteId) -> Result<SlaSettings, Problem> {
    let stored = resources::all::<SlaSettings>(app, site, ItemKind::Sla).await?.pop();
    Ok(stored.map(|(_, settings)| settings).unwrap_or_default())
}

async fn show(app: Data<App>, Tenant(site): Tenant) -> Answer<SlaSettings> {
    let mut settings = stored(&app, site).await?;
    if !settings.teams.is_empty() {
        drop_removed_teams(&mut settings, &desk_of(&app, site).await?.teams);
    }
    Ok(Json(settings))
}

fn drop_removed_teams(settings: &mut SlaSettings, teams: &[TeamView]) {
    settings.teams.retain(|entry| teams.iter().any(|known| known.team == entry.team));
}

async fn set(app: Data<App>, Tenant(site): Tenant, patch: Json<Patch<SlaSettings>>) -> Answer<SlaSettings> {
    let desk = desk_of(&app, site).await?;
    let change = async |stored: Option<SlaSettings>| -> Result<SlaSettings, Problem> {
        let mut stored = stored.unwrap_or_default();
        drop_removed_teams(&mut stored, &desk.teams);
        let mut settings = patch.apply(Some(&stored))?;
        // An empty list is omitted from responses.
        settings.channels.take_if(|channels| channels.is_empty());
        settings.validate(|team| desk.teams.iter().any(|known| known.team == team)).map_err(Problem::refused)?;
        Ok(settings)
    };
    let (_, settings) = resources::update(&app, site, ItemKind::Sla, RESOURCE_NAME, change).await?;
    // Publishing here lets the caller's next request see the change. If it fails, the desk's leader does it moments
    // later.
    let hours = desk.rules.hours.and_then(|hours| HoursView::hours(hours).ok());
    let (router, schedule) = (app.cluster.router.clone(), settings.schedule(hours.as_ref(), cluster::shard::now_ms()));
    app.on_cluster_runtime(async move { publish(&router, site, schedule).await }).await;
    Ok(Json(settings))
}
