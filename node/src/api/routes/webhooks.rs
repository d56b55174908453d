//! The routes for webhooks.

use crate::api::access::{Access, Scope};
use crate::api::webhooks;
use crate::http::route::Route;
use crate::webhooks::delivery_log;
use actix_web::web;
use proto::log::command::AgentRole::Admin;

pub(super) fn of_webhooks() -> Vec<Route<Access>> {
    let read = Access::new(Admin, Scope::ReadWebhooks);
    let write = Access::new(Admin, Scope::WriteWebhooks);
    vec![
        Route::get("/v1/webhooks", read, "webhooks list", "Every webhook", || web::get().to(webhooks::list))
            .answers::<webhooks::Webhooks>(200),
        Route::get(
            "/v1/webhooks/{name}",
            read,
            "webhooks show",
            "One webhook, and how far its deliveries have come",
            || web::get().to(webhooks::show),
        )
        .answers::<webhooks::WebhookStanding>(200),
        Route::put("/v1/webhooks/{name}", write, "webhooks set", "Make a webhook, or change it", || {
            web::put().to(webhooks::set)
        })
        .audited()
        .takes::<webhooks::Webhook>()
        .answers::<webhooks::MadeWebhook>(200)
        .secret(),
        Route::delete("/v1/webhooks/{name}", write, "webhooks remove", "Remove a webhook", || {
            web::delete().to(webhooks::remove)
        })
        .audited(),
        Route::post(
            "/v1/webhooks/{name}/secret",
            write,
            "webhooks rotate",
            "Draw a new secret; the one before signs, too, for a day",
            || web::post().to(webhooks::rotate),
        )
        .audited()
        .answers::<webhooks::WebhookSecret>(200)
        .secret(),
        Route::get("/v1/webhooks/{name}/dead", read, "webhooks dead", "Events that could not be delivered", || {
            web::get().to(webhooks::dead)
        })
        .answers::<webhooks::DeadLetters>(200),
        Route::get(
            "/v1/webhooks/{name}/deliveries",
            read,
            "webhooks deliveries",
            "The last deliveries, and how the receiver answered",
            || web::get().to(delivery_log::list),
        )
        .answers::<delivery_log::Deliveries>(200),
        Route::post(
            "/v1/webhooks/{name}/replay",
            write,
            "webhooks replay",
            "Deliver a dead letter after all, or all of them",
            || web::post().to(webhooks::replay),
        )
        .audited()
        .takes::<webhooks::ReplayBody>(),
        Route::delete("/v1/webhooks/{name}/dead/{letter}", write, "webhooks forget", "Drop a dead letter", || {
            web::delete().to(webhooks::forget)
        })
        .audited(),
    ]
}
