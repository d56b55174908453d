//! Receives and serves the files that are attached to messages. The session's shard stores them.
//! Invariant: a browser may display only images that were re-encoded here. Audio and video may be played. Every other
//! file can only be downloaded, except for the sanitized HTML of an email.

// Uploads.
mod admission;
mod body;
mod cpu_budget;
mod form;
mod portrait;
mod store;
mod upload;

// Downloads.
mod email_html;
mod range;
mod serve;

pub use admission::{Sender, Uploads};
pub use body::file_bytes_max;
pub use email_html::read_email_html;
pub use form::is_form;
pub use portrait::{article_image, logo, portrait, read_picture};
pub use serve::{read_file, read_preview, stream_file};
pub use upload::{UploadQuery, Uploaded, agent_routes, from_channel, moderate};

use crate::app::App;
use crate::http::registry::register_public;
use crate::http::route::{Open, Route};
use actix_web::ResponseError;
use actix_web::http::header::{self, HeaderMap};
use actix_web::web::{self, ServiceConfig};
use node_base::http::problem::Problem;
use node_sockets::calls::shards::{done, read_shard};
use proto::ids::{AttachmentId, SessionId};
use proto::log::command::{Target, TokenHash};
use proto::model::attachment::AttachmentState;
use proto::model::reader::Reader;
use proto::peer::{ConversationRead, Refused, ShardReply};

/// The media types in which images are stored.
const IMAGES: &[&str] = &["image/png", "image/jpeg", "image/gif"];

/// The routes for visitors and browsers.
pub fn open_routes() -> Vec<Route<Open>> {
    let image = "/v1/images/{session}/{attachment}";
    vec![
        Route::post(
            "/v1/attachments",
            Open::Visitors,
            "attachments upload",
            "Upload an attachment as a visitor",
            upload::from_visitor,
        )
        .takes_file()
        .once()
        .refuses(&[400, 401, 403, 404, 409, 413, 422, 429, 503, 507]),
        Route::get(image, Open::Readers, "attachments image", "Get an image", serve::image)
            .sends(IMAGES)
            .refuses(&[400, 401, 403, 404, 503]),
        Route::get(
            "/v1/images/{session}/{attachment}/thumbnail",
            Open::Readers,
            "attachments thumbnail",
            "Get an image thumbnail",
            serve::thumbnail,
        )
        .sends(IMAGES)
        .refuses(&[400, 401, 403, 404, 503]),
        Route::get(
            "/v1/files/{session}/{attachment}",
            Open::Readers,
            "attachments file",
            "Download a file",
            serve::file,
        )
        .sends(&["application/octet-stream", "audio/*", "video/*"])
        .refuses(&[400, 401, 403, 404, 416, 503]),
        Route::get(
            "/v1/emails/{session}/{attachment}",
            Open::Signed,
            "attachments html",
            "Get an email's HTML",
            email_html::show,
        )
        .sends(&["text/html"])
        .refuses(&[400, 401, 404, 503]),
    ]
}

/// Adds the routes for visitors and browsers to the client listener.
pub fn configure(config: &mut ServiceConfig) {
    let refuse = |method: &'static str| move || async move { only(method) };
    let (_, _, query, path) = crate::http::extractors::limits();
    for route in open_routes() {
        let resource = web::resource(route.path).app_data(query.clone()).app_data(path.clone());
        let resource = resource.wrap(actix_web::middleware::from_fn(crate::http::cors::allow));
        let other_methods = web::to(refuse(route.method.name()));
        register_public(config, resource.route((route.handler)()).default_service(other_methods));
    }
}

pub fn only(method: &'static str) -> actix_web::HttpResponse {
    let status = actix_web::http::StatusCode::METHOD_NOT_ALLOWED;
    let mut response = Problem::new(status, format!("use {method}")).error_response();
    response.headers_mut().insert(header::ALLOW, header::HeaderValue::from_static(method));
    response
}

/// The token of an `Authorization: Bearer` header.
pub fn bearer(headers: &HeaderMap) -> Option<&str> {
    node_base::util::secrets::credential(headers, "Bearer")
}

pub(crate) fn unauthorized() -> Problem {
    let detail = "a valid bearer token or an unexpired signed URL is required";
    Problem::new(actix_web::http::StatusCode::UNAUTHORIZED, detail)
}

fn unknown() -> Problem {
    Problem::not_found("no such attachment")
}

/// Fetches a finished attachment from the session's leader, or `None` if there is none. If a token is given, it must be
/// the visitor's.
/// # Errors
/// The token is not the visitor's, or the leader is unavailable.
pub async fn find_attachment(
    app: &App,
    reader: Reader,
    session: SessionId,
    attachment: AttachmentId,
    token: Option<TokenHash>,
) -> Result<Option<AttachmentState>, Problem> {
    let shard = app.cluster.router.shard_of(Target::Session(session));
    match read_shard(&app.cluster, shard, reader, ConversationRead::Attachment { session, attachment, token }).await {
        ShardReply::Attachment(state) => Ok(Some(*state)),
        ShardReply::Refused(Refused::AttachmentInvalid) => Ok(None),
        ShardReply::Refused(Refused::BadToken | Refused::UnknownSession) if token.is_some() => Err(unauthorized()),
        ShardReply::Refused(Refused::UnknownSession) => Ok(None),
        other => done(other).and(Err(node_sockets::calls::meta::unexpected())),
    }
}
