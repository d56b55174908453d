//! The routes of a site's labels.

use crate::api::access::{Access, Scope};
use crate::api::labels;
use crate::http::route::Route;
use actix_web::web;
use proto::log::command::AgentRole::{Supervisor, Viewer};

pub(crate) fn of_labels() -> Vec<Route<Access>> {
    let write = Access::new(Supervisor, Scope::WriteDesk);
    vec![
        Route::get(
            "/v1/labels",
            Access::new(Viewer, Scope::ReadDesk),
            "labels list",
            "Labels that the site wants to be used, and their colours",
            || web::get().to(labels::list),
        )
        .answers::<labels::Labels>(200),
        Route::put("/v1/labels/{label}", write, "labels set", "Make a label, or change its colour", || {
            web::put().to(labels::set)
        })
        .audited()
        .takes::<labels::SiteLabel>()
        .answers::<labels::LabelView>(200),
        Route::delete(
            "/v1/labels/{label}",
            write,
            "labels remove",
            "Remove a label from the list; conversations keep it",
            || web::delete().to(labels::remove),
        )
        .audited(),
    ]
}
