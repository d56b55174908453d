//! Creates a new setup link for the first owner, in case the link that was printed at the first start has expired.

use actix_web::web::{Data, Json};
use node_base::http::problem::Problem;
use node_base::setup_link::{SetupLink, has_owner};
use node_services::app::App;
use node_services::http::extractors::Answer;
use node_services::http::route::Route;
use node_sockets::calls::meta::{catch_up, propose, read_meta};
use proto::log::command::Role;
use serde::Serialize;
use utoipa::ToSchema;

pub(crate) fn routes() -> Vec<Route> {
    vec![
        Route::post(
            "/admin/v1/setup-links",
            Role::Admin,
            "setup-links create",
            "Create a setup link for the cluster's first owner",
            create,
        )
        .audited()
        .secret(),
    ]
}

#[derive(Debug, Serialize, ToSchema)]
#[schema(as = MadeSetupLink)]
pub struct CreatedSetupLink {
    /// Open this link in a browser to create your site and account. It can be used once, on any node.
    #[schema(example = "http://127.0.0.1:8080/admin/#start=setup....")]
    pub link: String,
    /// When the link expires, in milliseconds since 1970.
    pub until_ms: u64,
}

async fn create(app: Data<App>) -> Answer<CreatedSetupLink> {
    catch_up(&app).await;
    if read_meta(&app, has_owner)? {
        return Err(Problem::refused(
            "this cluster already has an owner: ask an owner to add teammates in /admin, or add an agent to any site with `everdesk agent add`",
        ));
    }
    let me = app.cluster.me;
    let client = read_meta(&app, |state| state.nodes.get(&me).map(|row| row.address.client.clone()))?;
    let client = client.ok_or_else(|| Problem::unavailable("this node was removed: use another node"))?;
    let link = SetupLink::new().map_err(|_| Problem::fault("cannot generate random numbers"))?;
    propose(&app, link.command()).await?;
    Ok(Json(CreatedSetupLink { link: link.address(&client), until_ms: link.until_ms }))
}
