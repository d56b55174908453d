//! The routes for an agent's own seat: their status, offers and assigned conversations.
//! Invariant: API keys cannot use them, because agents act on their own behalf.

use crate::members::notices;
use actix_web::web;
use node_helpdesk::routing::seat;
use node_services::auth::access::{Access, Scope};
use node_services::http::route::Route;
use proto::log::command::AgentRole::Agent;

pub fn own_seat_routes() -> Vec<Route<Access>> {
    let own = Access::new(Agent, Scope::Nothing);
    vec![
        Route::get("/v1/me/seat", own, "me seat", "Get your status, conversations, offers and mentions", || {
            web::get().to(seat::show)
        })
        .answers::<seat::OwnSeat>(200),
        Route::put("/v1/me/seat", own, "me set-seat", "Set your status to online, busy or away", || {
            web::put().to(seat::set)
        })
        .unaudited()
        .takes::<seat::SeatBody>()
        .answers::<seat::OwnSeat>(200),
        Route::delete("/v1/me/mentions/{session}/{seq}", own, "me dismiss", "Dismiss a mention", || {
            web::delete().to(seat::dismiss)
        })
        .unaudited(),
        Route::post(
            "/v1/conversations/{session}/accept",
            own,
            "conversations accept",
            "Accept an offered conversation",
            || web::post().to(seat::accept),
        )
        .unaudited()
        .takes::<seat::OfferBody>()
        .answers::<node_sockets::calls::sessions::Conversation>(200),
        Route::post(
            "/v1/conversations/{session}/decline",
            own,
            "conversations decline",
            "Decline an offered conversation",
            || web::post().to(seat::decline),
        )
        .unaudited()
        .takes::<seat::OfferBody>()
        .answers::<node_sockets::calls::sessions::Conversation>(200),
        Route::post(
            "/v1/conversations/{session}/take",
            own,
            "conversations take",
            "Assign a queued conversation to yourself",
            || web::post().to(seat::take),
        )
        .unaudited()
        .takes::<seat::TakeBody>()
        .answers::<node_sockets::calls::sessions::Conversation>(200),
        Route::put("/v1/conversations/{session}/cursor", own, "conversations read", "Set your read position", || {
            web::put().to(seat::cursor)
        })
        .unaudited()
        .takes::<seat::CursorBody>()
        .answers::<seat::CursorBody>(200),
        Route::put(
            "/v1/conversations/{session}/typing",
            own,
            "conversations typing",
            "Set the typing indicator",
            || web::put().to(seat::typing),
        )
        .unaudited()
        .takes::<seat::TypingBody>(),
    ]
}

/// The routes for push notifications, which reach a browser without an open page.
pub fn notification_routes() -> Vec<Route<Access>> {
    let own = Access::new(Agent, Scope::Nothing);
    vec![
        Route::get("/v1/me/push", own, "me push", "Get the public key for push notifications", || {
            web::get().to(notices::show)
        })
        .answers::<notices::PushView>(200),
        Route::put("/v1/me/push", own, "me set-push", "Enable push notifications for this login", || {
            web::put().to(notices::set)
        })
        .unaudited()
        .takes::<notices::PushBody>()
        .answers::<notices::PushView>(200),
        Route::delete("/v1/me/push", own, "me remove-push", "Disable push notifications for this login", || {
            web::delete().to(notices::remove)
        })
        .unaudited(),
    ]
}
