//! The routes of the article editor.

use actix_web::web;
use node_helpdesk::bots::articles;
use node_services::auth::access::{Access, Scope};
use node_services::http::route::Route;
use proto::log::command::AgentRole::{Admin, Agent, Viewer};

pub(crate) fn article_routes() -> Vec<Route<Access>> {
    let read = Access::new(Viewer, Scope::ReadDesk);
    let write = Access::new(Admin, Scope::WriteDesk);
    let preview = Access::new(Agent, Scope::ReadDesk);
    vec![
        Route::post(
            "/v1/article-images",
            write,
            "knowledge upload-image",
            "Upload an image for articles (send an image of up to 5 MiB)",
            || web::post().to(articles::upload_image),
        )
        .takes_file()
        .once()
        .audited()
        .answers::<articles::ArticleImage>(200),
        Route::get("/v1/article-images/{image}", read, "knowledge image", "Get an uploaded image", || {
            web::get().to(articles::image)
        })
        .sends(&["image/png", "image/jpeg"]),
        Route::post("/v1/article-preview", preview, "knowledge preview", "Preview an answer as an article", || {
            web::post().to(articles::preview)
        })
        .unaudited()
        .once()
        .takes::<articles::ArticlePreviewBody>()
        .answers::<articles::ArticlePreview>(200),
    ]
}
