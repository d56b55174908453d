//! The routes for messaging channels.

use crate::integrations::channel_accounts::{ChannelAccount, ChannelAccountBody, ChannelTestBody};
use crate::integrations::channel_templates as templates;
use crate::integrations::{
    channel_accounts as accounts, channel_outreach as outreach, channel_setup as setup, mailbox_oauth,
};
use actix_web::web;
use node_services::auth::access::{Access, Scope};
use node_services::http::route::Route;
use proto::log::command::AgentRole::{Admin, Agent, Viewer};

pub fn channel_routes() -> Vec<Route<Access>> {
    let (read, write) = (Access::new(Admin, Scope::ReadChannels), Access::new(Admin, Scope::WriteChannels));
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
            "/v1/channel-accounts/{name}/authorize",
            write,
            "channels authorize",
            "Complete a mailbox's OAuth sign-in",
            || web::post().to(mailbox_oauth::authorize),
        )
        .audited()
        .once()
        .takes::<mailbox_oauth::MailboxAuthorizeBody>()
        .answers::<accounts::ChannelTest>(200),
        Route::post(
            "/v1/conversations/{session}/resend",
            reply,
            "conversations resend",
            "Resend a message that a channel did not deliver",
            || web::post().to(accounts::resend),
        )
        .unaudited()
        .takes::<accounts::ResendBody>(),
        Route::post(
            "/v1/conversations/{session}/template",
            reply,
            "conversations send-template",
            "Send the channel's message template, at most once a day",
            || web::post().to(outreach::send_template),
        )
        .unaudited(),
        Route::get("/v1/mailboxes", reply, "mailboxes list", "List the mailboxes of email channels", || {
            web::get().to(outreach::mailboxes)
        })
        .answers::<outreach::Mailboxes>(200),
        Route::post("/v1/mailboxes/{name}/sessions", reply, "mailboxes open", "Open a session for a new email", || {
            web::post().to(outreach::new_email)
        })
        .unaudited()
        .takes::<outreach::NewEmailBody>()
        .answers::<outreach::NewEmail>(200),
    ]
}

pub fn channel_setup_routes() -> Vec<Route<Access>> {
    let (read, write) = (Access::new(Viewer, Scope::ReadConversations), Access::new(Admin, Scope::WriteChannels));
    let menu = "/v1/channel-accounts/{name}/menu";
    vec![
        Route::get("/v1/channel-names", read, "channels names", "List the display names of channel accounts", || {
            web::get().to(setup::display_names)
        })
        .answers::<setup::ChannelDisplayNames>(200),
        Route::post(menu, write, "channels publish-menu", "Publish a WeChat account's saved menu", || {
            web::post().to(setup::publish_menu)
        })
        .audited()
        .answers::<accounts::ChannelTest>(200),
    ]
}

pub fn template_routes() -> Vec<Route<Access>> {
    let reply = Access::new(Agent, Scope::WriteConversations);
    let (all, sessions) = ("/v1/whatsapp-numbers/{name}/templates", "/v1/whatsapp-numbers/{name}/sessions");
    vec![
        Route::get("/v1/whatsapp-numbers", reply, "whatsapp list", "List the WhatsApp channels with templates", || {
            web::get().to(templates::numbers)
        })
        .answers::<templates::WhatsappNumbers>(200),
        Route::get(all, reply, "whatsapp templates", "List approved WhatsApp templates", || {
            web::get().to(templates::list)
        })
        .answers::<templates::WhatsappTemplates>(200),
        Route::post(sessions, reply, "whatsapp open", "Open a session for a phone number", || {
            web::post().to(templates::open)
        })
        .unaudited()
        .takes::<templates::WhatsappRecipientBody>()
        .answers::<templates::WhatsappSession>(200),
        Route::post(
            "/v1/conversations/{session}/templates",
            reply,
            "conversations fill-template",
            "Send a WhatsApp template with variables",
            || web::post().to(templates::send),
        )
        .unaudited()
        .takes::<templates::WhatsappTemplateBody>(),
    ]
}
