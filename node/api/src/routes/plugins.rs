//! The routes for plug-ins.

use crate::integrations::{plugins, webhooks};
use actix_web::web;
use node_services::auth::access::{Access, Scope};
use node_services::http::route::Route;
use proto::log::command::AgentRole::Admin;

pub(super) fn plugin_routes() -> Vec<Route<Access>> {
    let (read, write) = (Access::new(Admin, Scope::ReadPlugins), Access::new(Admin, Scope::WritePlugins));
    let (plugin, module) = ("/v1/plugins/{name}", "/v1/plugins/{name}/module");
    vec![
        Route::get("/v1/plugins", read, "plugins list", "List plug-ins", || web::get().to(plugins::list))
            .answers::<plugins::PluginList>(200),
        Route::put(module, write, "plugins upload", "Upload a plug-in's module (send the file as the body)", || {
            web::put().to(plugins::set_module)
        })
        .audited()
        .takes_file()
        .once()
        .answers::<plugins::PluginView>(200),
        Route::get(plugin, read, "plugins show", "Get a plug-in with its state and errors", || {
            web::get().to(plugins::show)
        })
        .answers::<plugins::PluginStatus>(200),
        Route::put(plugin, write, "plugins set", "Update a plug-in's settings", || web::put().to(plugins::set))
            .audited()
            .takes::<plugins::PluginBody>()
            .answers::<plugins::PluginView>(200),
        Route::delete(plugin, write, "plugins remove", "Delete a plug-in", || web::delete().to(plugins::remove))
            .audited(),
        Route::get("/v1/plugins/{name}/dead", read, "plugins dead", "List a plug-in's dead letters", || {
            web::get().to(plugins::dead)
        })
        .answers::<webhooks::DeadLetters>(200),
        Route::post("/v1/plugins/{name}/replay", write, "plugins replay", "Replay a plug-in's dead letters", || {
            web::post().to(plugins::replay)
        })
        .audited()
        .takes::<webhooks::ReplayBody>(),
        Route::delete("/v1/plugins/{name}/dead/{letter}", write, "plugins forget", "Discard a dead letter", || {
            web::delete().to(plugins::forget)
        })
        .audited(),
    ]
}
