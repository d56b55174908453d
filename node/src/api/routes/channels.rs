//! The routes for messaging channels.

use crate::api::access::{Access, Scope};
use crate::api::channel_accounts::{self as accounts, ChannelAccount, ChannelAccountBody, ChannelTestBody};
use crate::http::route::Route;
use actix_web::web;
use proto::log::command::AgentRole::{Admin, Agent};

pub fn channel_routes() -> Vec<Route<Access>> {
    let (read, write) = (Access::new(Admin, Scope::ReadWebhooks), Access::new(Admin, Scope::WriteWebhooks));
    let (all, one, test) = ("/v1/channel-accounts", "/v1/channel-accounts/{name}", "/v1/channel-accounts/{name}/test");
    let reply = Access::new(Agent, Scope::WriteConversations);
    vec![
        Route::get(all, read, "channels list", "List channel accounts", || web::get().to(accounts::list))
            .answers::<accounts::ChannelAccounts>(200),
        Route::put(one, write, "channels set", "Create or update a channel account", || web::put().to(accounts::set))
            .audited()
            .takes::<ChannelAccountBody>()
            .answers::<ChannelAccount>(200),
        Route::delete(one, write, "channels remove", "Delete a channel account", || web::delete().to(accounts::remove))
            .audited(),
        Route::post(test, write, "channels test", "Test a channel account's connection", || {
            web::post().to(accounts::test)
        })
        .audited()
        .once()
        .takes::<ChannelTestBody>()
        .answers::<accounts::ChannelTest>(200),
        Route::post(
            "/v1/conversations/{session}/resend",
            reply,
            "conversations resend",
            "Resend a message that a channel did not deliver",
            || web::post().to(accounts::resend),
        )
        .daily()
        .takes::<accounts::ResendBody>(),
    ]
}
