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
use node_services::http::route::Route;
use node_services::resources;
use proto::log::command::AgentRole;
use proto::model::resources::ItemKind;
use proto::version::Feature;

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

/// Sets the appearance. With `If-Match`, only if it still has that `ETag`.
async fn set(
    app: Data<App>,
    Tenant(site): Tenant,
    request: HttpRequest,
    Named(body): Named<Appearance>,
) -> Result<HttpResponse, Problem> {
    let appearance = Appearance { logo: None, ..body }.checked()?;
    if appearance.is_extended() {
        app.cluster.require(Feature::ExtendedAppearance).map_err(Problem::refused)?;
    }
    let before = of_site(&app, site).await?;
    check_unchanged(&request, &before.tag(), "the appearance")?;
    let appearance = appearance.replacing(&before, app.cluster.version())?;
    resources::put(&app, site, ItemKind::Appearance, ITEM.to_owned(), Some(&appearance)).await?;
    app.public_sites.reload(&app, site).await;
    Ok(respond(&Appearance { logo: before.logo, ..appearance }))
}
