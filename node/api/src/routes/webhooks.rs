//! The routes for webhooks.

use crate::integrations::webhook_deliveries::{self, Deliveries};
use crate::integrations::webhooks;
use actix_web::web;
use node_services::auth::access::{Access, Scope};
use node_services::http::route::Route;
use proto::log::command::AgentRole::Admin;

pub(super) fn webhook_routes() -> Vec<Route<Access>> {
    let read = Access::new(Admin, Scope::ReadWebhooks);
    let write = Access::new(Admin, Scope::WriteWebhooks);
    vec![
        Route::get("/v1/webhooks", read, "webhooks list", "List webhooks", || web::get().to(webhooks::list))
            .answers::<webhooks::Webhooks>(200),
        Route::get("/v1/webhooks/{name}", read, "webhooks show", "Get a webhook and its delivery status", || {
            web::get().to(webhooks::show)
        })
        .answers::<webhooks::WebhookStatus>(200),
        Route::put("/v1/webhooks/{name}", write, "webhooks set", "Create or update a webhook", || {
            web::put().to(webhooks::set)
        })
        .audited()
        .takes::<webhooks::Webhook>()
        .answers::<webhooks::CreatedWebhook>(200)
        .secret(),
        Route::delete("/v1/webhooks/{name}", write, "webhooks remove", "Remove a webhook", || {
            web::delete().to(webhooks::remove)
        })
        .audited(),
        Route::post(
            "/v1/webhooks/{name}/secret",
            write,
            "webhooks rotate",
            "Rotate the signing secret (the old one stays valid for a day)",
            || web::post().to(webhooks::rotate),
        )
        .audited()
        .answers::<webhooks::WebhookSecret>(200)
        .secret(),
        Route::get(
            "/v1/webhooks/{name}/dead",
            read,
            "webhooks dead",
            "List dead letters (events that could not be delivered)",
            || web::get().to(webhooks::dead),
        )
        .answers::<webhooks::DeadLetters>(200),
        Route::get(
            "/v1/webhooks/{name}/deliveries",
            read,
            "webhooks deliveries",
            "List recent deliveries and their responses",
            || web::get().to(webhook_deliveries::list),
        )
        .answers::<Deliveries>(200),
        Route::post("/v1/webhooks/{name}/replay", write, "webhooks replay", "Replay one or all dead letters", || {
            web::post().to(webhooks::replay)
        })
        .audited()
        .takes::<webhooks::ReplayBody>(),
        Route::delete("/v1/webhooks/{name}/dead/{letter}", write, "webhooks forget", "Discard a dead letter", || {
            web::delete().to(webhooks::forget)
        })
        .audited(),
    ]
}
