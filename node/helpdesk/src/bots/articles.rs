//! The routes of the article editor: uploading and reading images, and the preview.
//! Invariant: an image is served only as the PNG or JPEG that the node has encoded.

use crate::tenant::Tenant;
use actix_web::http::header;
use actix_web::web::{Bytes, Data, Json, Path, Payload, ReqData};
use actix_web::{HttpRequest, HttpResponse, HttpResponseBuilder};
use knowledge::ENTRY_BYTES_MAX;
use knowledge::article::{IMAGE_SCHEME, to_chat, to_html};
use node_base::http::problem::Problem;
use node_bots::article_images;
use node_services::app::App;
use node_services::attachments::{Sender, article_image, read_picture};
use node_services::auth::access::{Access, Caller, Scope};
use node_services::http::extractors::Answer;
use node_services::http::route::Route;
use proto::log::command::AgentRole;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

pub fn routes() -> Vec<Route<Access>> {
    let write = Access::new(AgentRole::Admin, Scope::WriteDesk);
    let read = Access::new(AgentRole::Viewer, Scope::ReadDesk);
    vec![
        Route::post(
            "/v1/article-images",
            write,
            "knowledge upload-image",
            "Upload an image for articles (send an image of up to 5 MiB)",
            upload_image,
        )
        .takes_file()
        .once()
        .audited(),
        Route::get("/v1/article-images/{image}", read, "knowledge image", "Get an uploaded image", image)
            .sends(&["image/png", "image/jpeg"]),
        Route::post(
            "/v1/article-preview",
            Access::new(AgentRole::Agent, Scope::ReadDesk),
            "knowledge preview",
            "Preview an answer as an article",
            preview,
        )
        .unaudited()
        .once(),
    ]
}

#[derive(Debug, Serialize, ToSchema)]
pub struct ArticleImage {
    /// The image's URL for an answer, as in `![The menu](image:9f86d081884c7d65)`.
    #[schema(example = "image:9f86d081884c7d65")]
    pub url: String,
}

async fn upload_image(
    app: Data<App>,
    caller: ReqData<Caller>,
    request: HttpRequest,
    body: Payload,
) -> Answer<ArticleImage> {
    let mut permit = app.uploads.begin(caller.site, Sender::Agent { credential: caller.hash })?;
    let upload = read_picture(&request, body).await?;
    let image = article_image(&mut permit, caller.site, upload).await?;
    let id = article_images::store(&app, caller.site, &image).await?;
    Ok(Json(ArticleImage { url: format!("{IMAGE_SCHEME}{id}") }))
}

async fn image(app: Data<App>, Tenant(site): Tenant, id: Path<String>) -> Result<HttpResponse, Problem> {
    let image = article_images::read(&app, site, &id).await?;
    Ok(image_response(HttpResponse::Ok().insert_header((header::CACHE_CONTROL, "no-store")), image))
}

/// Completes a response with a stored image.
pub fn image_response(response: &mut HttpResponseBuilder, image: Bytes) -> HttpResponse {
    response
        .content_type(if image.starts_with(b"\x89PNG") { "image/png" } else { "image/jpeg" })
        .insert_header((header::X_CONTENT_TYPE_OPTIONS, "nosniff"))
        .insert_header((header::CONTENT_SECURITY_POLICY, "sandbox; default-src 'none'"))
        .insert_header(("cross-origin-resource-policy", "cross-origin"))
        .body(image)
}

#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ArticlePreviewBody {
    /// An entry's answer, in Markdown.
    #[schema(max_length = 16384)]
    pub answer: String,
}

/// Both fields are null if the answer has no heading, table or image. It is then shown and sent like a chat message.
#[derive(Debug, Serialize, ToSchema)]
pub struct ArticlePreview {
    /// The article as the help center shows it. Its images need your token.
    pub html: Option<String>,
    /// The Markdown that chat and channels get, without the link to the article.
    pub text: Option<String>,
}

async fn preview(Json(ArticlePreviewBody { answer }): Json<ArticlePreviewBody>) -> Answer<ArticlePreview> {
    if answer.len() > ENTRY_BYTES_MAX {
        return Err(Problem::refused(format!("answer must be at most {ENTRY_BYTES_MAX} bytes")));
    }
    let html = to_html(&answer, "/v1/article-images/");
    let text = html.is_some().then(|| to_chat(&answer).into_owned());
    Ok(Json(ArticlePreview { html, text }))
}
