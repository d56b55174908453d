//! Serves the HTML of an email for a sandboxed frame.
//! Invariant: the HTML is sanitized on every read, and its Content Security Policy independently forbids scripts, forms
//! and requests.

use super::{find_attachment, read_file, unauthorized, unknown};
use crate::app::App;
use crate::extensions::NodeHost;
use actix_web::HttpResponse;
use actix_web::http::header;
use actix_web::web::{Data, Path, Query};
use base64ct::{Base64, Encoding};
use channels::email::safe_html::{inline_images, sanitize};
use host::Host;
use node_base::http::problem::Problem;
use node_sockets::attachment_urls;
use proto::ids::{AttachmentId, SessionId};
use proto::model::attachment::Attachment;
use proto::model::reader::Reader;
use serde::Deserialize;
use std::collections::BTreeMap;
use utoipa::IntoParams;

const POLICY: &str = "sandbox allow-popups allow-popups-to-escape-sandbox; default-src 'none'; \
    style-src 'unsafe-inline'; form-action 'none'; base-uri 'none'; frame-ancestors 'self'; img-src data:";
/// The maximum number and total size of attached images that are shown inline.
const INLINE_IMAGES_MAX: usize = 64;
const INLINE_IMAGES_BYTES_MAX: u64 = 8 << 20;

#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
pub struct HtmlQuery {
    /// When the URL expires, as a Unix timestamp in seconds.
    #[param(nullable = false)]
    until: Option<u64>,
    #[param(nullable = false)]
    sign: Option<String>,
    /// Whether to load remote images, which can show the sender that the email was read. Default: false.
    #[param(nullable = false)]
    images: Option<bool>,
}

/// `GET /v1/emails/{session}/{attachment}`.
#[expect(clippy::disallowed_methods, reason = "a signed URL or an export has granted access to the email")]
pub async fn show(
    app: Data<App>,
    path: Path<(String, String)>,
    query: Query<HtmlQuery>,
) -> Result<HttpResponse, Problem> {
    let session: SessionId = path.0.parse().map_err(|_| unknown())?;
    let id: AttachmentId = path.1.parse().map_err(|_| unknown())?;
    let signature = query.until.zip(query.sign.as_deref()).ok_or_else(unauthorized)?;
    let (signed_path, now_ms) = (attachment_urls::html_path(session, id), cluster::shard::now_ms());
    let file = find_attachment(&app, Reader::system(None), session, id, None).await?.map(|state| state.attachment);
    let file = file.filter(|file| attachment_urls::is_valid(file.secret, &signed_path, signature, now_ms));
    let file = file.ok_or_else(unauthorized)?;
    let has_remote = query.images == Some(true);
    let page = Box::pin(read_email_html(&app, session, &file, has_remote)).await?;
    let policy = if has_remote { format!("{POLICY} https:") } else { POLICY.to_owned() };
    Ok(HttpResponse::Ok()
        .content_type("text/html; charset=utf-8")
        .insert_header((header::CONTENT_SECURITY_POLICY, policy))
        .insert_header((header::X_DNS_PREFETCH_CONTROL, "off"))
        .body(page))
}

/// Reads an email's HTML as a sanitized page with its inline images, for a caller who may read the session.
/// # Errors
/// It was deleted, or cannot be read now.
#[expect(clippy::disallowed_methods, reason = "a signed URL or an export has granted access to the email")]
pub async fn read_email_html(
    app: &Data<App>,
    session: SessionId,
    file: &Attachment,
    has_remote: bool,
) -> Result<String, Problem> {
    let html = String::from_utf8_lossy(&Box::pin(read_file(app, session, file)).await?).into_owned();
    let (mut inline, mut room) = (BTreeMap::new(), INLINE_IMAGES_BYTES_MAX);
    for id in inline_images(&html).into_iter().take(INLINE_IMAGES_MAX) {
        let image = find_attachment(app, Reader::system(None), session, id, None).await?.map(|state| state.attachment);
        if let Some(image) = image.filter(|image| image.is_image() && image.bytes <= room) {
            room -= image.bytes;
            let bytes = Box::pin(read_file(app, session, &image)).await?;
            inline.insert(id, format!("data:{};base64,{}", image.media, Base64::encode_string(&bytes)));
        }
    }
    Ok(NodeHost(app.clone()).parse(move || sanitize(&html, &inline, has_remote)).await?)
}
