//! The routes for a site's labels.

use actix_web::web;
use node_helpdesk::content::labels;
use node_services::auth::access::{Access, Scope};
use node_services::http::route::Route;
use proto::log::command::AgentRole::{Supervisor, Viewer};

pub(crate) fn label_routes() -> Vec<Route<Access>> {
    let write = Access::new(Supervisor, Scope::WriteDesk);
    vec![
        Route::get(
            "/v1/labels",
            Access::new(Viewer, Scope::ReadDesk),
            "labels list",
            "List the site's labels and their colors",
            || web::get().to(labels::list),
        )
        .answers::<labels::Labels>(200),
        Route::put("/v1/labels/{label}", write, "labels set", "Create or update a label", || {
            web::put().to(labels::set)
        })
        .audited()
        .takes::<labels::SiteLabel>()
        .answers::<labels::LabelView>(200),
        Route::delete(
            "/v1/labels/{label}",
            write,
            "labels remove",
            "Remove a label from the list (conversations keep it)",
            || web::delete().to(labels::remove),
        )
        .audited(),
    ]
}
