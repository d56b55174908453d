//! The routes for a site's appearance.

use actix_web::http::header;
use actix_web::web::Data;
use actix_web::{HttpRequest, HttpResponse};
use node_base::http::problem::Problem;
use node_helpdesk::names::Named;
use node_helpdesk::tenant::Tenant;
use node_services::app::App;
use node_services::appearance::{Appearance, ITEM, check_unchanged, of_site};
use node_services::auth::access::{Access, Scope};
use node_services::http::patch::Patch;
use node_services::http::route::Route;
use node_services::resources;
use proto::log::command::AgentRole;
use proto::model::resources::ItemKind;

pub(crate) fn routes() -> Vec<Route<Access>> {
    vec![
        Route::get(
            "/v1/appearance",
            Access::new(AgentRole::Admin, Scope::ReadDesk),
            "appearance show",
            "Get the widget's appearance and allowed origins",
            show,
        )
        .answers::<Appearance>(200),
        Route::put(
            "/v1/appearance",
            Access::new(AgentRole::Admin, Scope::WriteDesk),
            "appearance set",
            "Set the widget's appearance",
            set,
        )
        .answers::<Appearance>(200)
        .also(&[412])
        .audited(),
    ]
}

pub fn respond(appearance: &Appearance) -> HttpResponse {
    HttpResponse::Ok().insert_header((header::ETAG, appearance.tag())).json(appearance)
}

async fn show(app: Data<App>, Tenant(site): Tenant) -> Result<HttpResponse, Problem> {
    Ok(respond(&of_site(&app, site).await?))
}

/// Updates the appearance. With `If-Match`, only if it still has that `ETag`.
async fn set(
    app: Data<App>,
    Tenant(site): Tenant,
    request: HttpRequest,
    Named(patch): Named<Patch<Appearance>>,
) -> Result<HttpResponse, Problem> {
    let patch = patch.ignoring(&["logo"]);
    let change = async |stored: Option<Appearance>| -> Result<Appearance, Problem> {
        let stored = stored.unwrap_or_default();
        let appearance = patch.apply(Some(&stored))?.checked()?;
        check_unchanged(&request, &stored.tag(), "the appearance")?;
        appearance.for_version(app.cluster.version())
    };
    let logo = of_site(&app, site).await?.logo;
    let (_, appearance) = Box::pin(resources::update(&app, site, ItemKind::Appearance, ITEM, change)).await?;
    app.public_sites.reload(&app, site).await;
    Ok(respond(&Appearance { logo, ..appearance }))
}
