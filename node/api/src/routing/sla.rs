//! Reads and sets a site's response time targets.

use super::desk::desk_of;
use crate::tenant::Tenant;
use actix_web::web::{Data, Json};
use node_base::http::problem::Problem;
use node_services::app::App;
use node_services::http::extractors::Answer;
use node_services::resources;
use node_sockets::site::hours::HoursView;
use node_sockets::sla::publisher::publish;
use node_sockets::sla::settings::{RESOURCE_NAME, SlaSettings};
use proto::model::resources::ItemKind;

pub async fn show(app: Data<App>, Tenant(site): Tenant) -> Answer<SlaSettings> {
    // Nodes of earlier versions do not support this resource kind.
    if app.cluster.version() < ItemKind::Sla.version() {
        return Ok(Json(SlaSettings::default()));
    }
    let stored = resources::all::<SlaSettings>(&app, site, ItemKind::Sla).await?.pop();
    let mut settings = stored.map(|(_, settings)| settings).unwrap_or_default();
    if !settings.teams.is_empty() {
        let teams = desk_of(&app, site).await?.teams;
        settings.teams.retain(|entry| teams.iter().any(|known| known.team == entry.team));
    }
    Ok(Json(settings))
}

pub async fn set(app: Data<App>, Tenant(site): Tenant, Json(settings): Json<SlaSettings>) -> Answer<SlaSettings> {
    let desk = desk_of(&app, site).await?;
    settings.validate(|team| desk.teams.iter().any(|known| known.team == team)).map_err(Problem::refused)?;
    resources::put(&app, site, ItemKind::Sla, RESOURCE_NAME.to_owned(), Some(&settings)).await?;
    // Publishing here lets the caller's next request see the change. If it fails, the desk's leader does it moments
    // later.
    let hours = desk.rules.hours.and_then(|hours| HoursView::hours(hours).ok());
    let (router, schedule) = (app.cluster.router.clone(), settings.schedule(hours.as_ref(), cluster::shard::now_ms()));
    app.on_cluster_runtime(async move { publish(&router, site, schedule).await }).await;
    Ok(Json(settings))
}
