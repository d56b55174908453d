//! The routes for what visitors see: the site's appearance and its agents' profiles.

use crate::members::profile;
use crate::settings::embedding_pages::{self, EmbeddingPagesView};
use actix_web::web;
use node_services::appearance;
use node_services::appearance::widget_view::ProfileView;
use node_services::auth::access::{Access, Scope};
use node_services::http::route::Route;
use proto::log::command::AgentRole::{Admin, Agent, Viewer};

pub fn appearance_routes() -> Vec<Route<Access>> {
    let mut table = site_routes();
    table.extend(agent_routes());
    table
}

fn site_routes() -> Vec<Route<Access>> {
    vec![
        Route::get(
            "/v1/appearance",
            Access::new(Admin, Scope::ReadDesk),
            "appearance show",
            "Get the widget's appearance and allowed origins",
            || web::get().to(crate::settings::appearance::show),
        )
        .answers::<appearance::Appearance>(200),
        Route::put(
            "/v1/appearance",
            Access::new(Admin, Scope::WriteDesk),
            "appearance set",
            "Set the widget's appearance",
            || web::put().to(crate::settings::appearance::set),
        )
        .takes::<appearance::Appearance>()
        .answers::<appearance::Appearance>(200)
        .also(&[412])
        .audited(),
        Route::put(
            "/v1/appearance/logo",
            Access::new(Admin, Scope::WriteDesk),
            "appearance set-logo",
            "Set the logo (send an image of up to 5 MiB, or an empty body to remove it)",
            || web::put().to(crate::settings::logo::set),
        )
        .takes_file()
        .audited()
        .answers::<crate::settings::logo::LogoView>(200),
        Route::get(
            "/v1/appearance/pages",
            Access::new(Admin, Scope::ReadDesk),
            "appearance pages",
            "List the pages that recently loaded the widget",
            || web::get().to(embedding_pages::list),
        )
        .answers::<EmbeddingPagesView>(200),
    ]
}

fn agent_routes() -> Vec<Route<Access>> {
    let own = Access::new(Agent, Scope::Nothing);
    let write = Access::new(Admin, Scope::WritePeople);
    vec![
        Route::get("/v1/me/profile", own, "me profile", "Get your display name and picture", || {
            web::get().to(profile::get_own_profile)
        })
        .answers::<ProfileView>(200),
        Route::put("/v1/me/profile", own, "me set-profile", "Set your display name", || {
            web::put().to(profile::set_mine)
        })
        .unaudited()
        .takes::<profile::ProfileBody>()
        .answers::<ProfileView>(200),
        Route::put(
            "/v1/me/picture",
            own,
            "me set-picture",
            "Set your picture (send an image, or an empty body to remove it)",
            || web::put().to(profile::set_my_picture),
        )
        .takes_file()
        .unaudited()
        .answers::<ProfileView>(200),
        Route::get(
            "/v1/agents/{agent}/profile",
            Access::new(Viewer, Scope::ReadPeople),
            "agents profile",
            "Get an agent's display name and picture",
            || web::get().to(profile::show),
        )
        .answers::<ProfileView>(200),
        Route::put("/v1/agents/{agent}/profile", write, "agents set-profile", "Set an agent's display name", || {
            web::put().to(profile::set)
        })
        .audited()
        .takes::<profile::ProfileBody>()
        .answers::<ProfileView>(200),
        Route::put(
            "/v1/agents/{agent}/picture",
            write,
            "agents set-picture",
            "Set an agent's picture (send an image of up to 5 MiB, or an empty body to remove it)",
            || web::put().to(profile::set_picture),
        )
        .takes_file()
        .audited()
        .answers::<ProfileView>(200),
    ]
}
