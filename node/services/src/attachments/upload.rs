//! Handles an upload: checks its sender and its limits, and then streams or buffers its file.
//! Invariant: a request that can be refused by its headers is refused before its body is read.

use super::admission::Sender;
use super::body::{Body, check_size, file_bytes_max};
use super::store::{PAUSE, STORE_TIMEOUT, Upload, random_id, source_hash};
use super::{bearer, find_attachment, form, unauthorized};
use crate::app::App;
use crate::auth::access::{Access, Caller, Scope};
use crate::auth::visitor_login;
use crate::http::extractors::{Answer, content_length};
use crate::http::route::Route;
use crate::http::{body_budget, idempotency};
use actix_web::HttpRequest;
use actix_web::http::StatusCode;
use actix_web::web::{self, Data, Json, Path, Query, ReqData};
use node_base::http::problem::Problem;
use node_base::rate_limit_rules::Limit;
use node_base::shedding::{self, Work};
use node_base::util::client_address;
use node_media::name;
use node_sockets::attachment_urls;
use node_sockets::calls::sessions::{SessionPath, read_session, read_site_session};
use node_sockets::connection::WayIn;
use node_sockets::site::{disk_guard, storage_quota};
use proto::client;
use proto::client::limits::ATTACHMENT_BYTES_MAX;
use proto::ids::{AttachmentId, SessionId, SiteId};
use proto::log::command::{AgentRole, Party, TokenHash};
use proto::model::attachment::AttachmentState;
use proto::model::reader::Reader;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use std::net::IpAddr;
use std::time::Instant;
use utoipa::{IntoParams, ToSchema};

pub fn agent_routes() -> Vec<Route<Access>> {
    let write = Access::new(AgentRole::Agent, Scope::WriteMessages);
    vec![
        Route::post(
            "/v1/conversations/{session}/attachments",
            write,
            "conversations upload",
            "Upload an attachment (send the file as the body)",
            from_agent,
        )
        .takes_file()
        .unaudited()
        .once(),
    ]
}

/// Parameters of an upload. The body is the file itself, or a form with the file.
#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
pub struct UploadQuery {
    /// The file's name, percent-encoded. Default: the name in the form.
    #[param(nullable = false)]
    name: Option<String>,
}

impl UploadQuery {
    fn name(self) -> Option<String> {
        self.name.filter(|name| !name.is_empty()).map(|name| name::clean(&name))
    }
}

/// An uploaded file. A message can now refer to it by its id.
#[derive(Debug, Serialize, ToSchema)]
pub struct Uploaded {
    #[schema(value_type = String)]
    pub id: AttachmentId,
    pub name: String,
    /// The media type, detected from the file's content.
    #[serde(rename = "type")]
    pub media: String,
    /// The size of the stored file in bytes. Images are re-encoded, so it can differ from the size of the upload.
    pub bytes: u64,
    /// Width of an image, in pixels.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub width: Option<u32>,
    /// Height of an image, in pixels.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub height: Option<u32>,
    /// A download URL that needs no token. It is valid for one to two hours.
    pub url: String,
    /// The URL of the image's thumbnail.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub thumbnail: Option<String>,
}

impl From<client::Attachment<'_>> for Uploaded {
    fn from(attachment: client::Attachment<'_>) -> Uploaded {
        Uploaded {
            id: attachment.id,
            name: attachment.name.into_owned(),
            media: attachment.media.into_owned(),
            bytes: attachment.bytes,
            width: attachment.width,
            height: attachment.height,
            url: attachment.url.into_owned(),
            thumbnail: attachment.thumbnail.map(|url| url.into_owned()),
        }
    }
}

/// `POST /v1/attachments`: uploads a visitor's file.
pub async fn from_visitor(
    app: Data<App>,
    request: HttpRequest,
    query: Query<UploadQuery>,
    body: web::Payload,
) -> Answer<Uploaded> {
    let token = bearer(request.headers()).ok_or_else(unauthorized)?;
    let (session, hash) = visitor_login::resolve_token(&app, token).await?.ok_or_else(unauthorized)?;
    let id = id_of(&request, session, Party::Visitor, &hash)?;
    let known = find_attachment(&app, Reader::visitor(session), session, id, Some(hash)).await?;
    let name = query.into_inner().name();
    let address = client_address::of(&request, &app.trusted_proxies);
    let site = check_visitor(&app, address, session, name.as_deref().unwrap_or_default()).await?;
    let body = Body::new(&app, &request, body, file_bytes_max(&app, site, Party::Visitor))?;
    if known.is_none() {
        admit(&app, site, session)?;
        count_upload(&app, &body, session, address)?;
    }
    body_budget::set_sender(&request, body_budget::Sender::Visitor, Some(site));
    let sender = Sender::Visitor { session, address };
    let upload = Upload { app: &app, site, session, by: Party::Visitor, sender, id, name };
    receive(upload, known, body).await
}

/// Checks that the node and the disks have room for a new upload.
fn admit(app: &App, site: SiteId, session: SessionId) -> Result<(), Problem> {
    shedding::admit(Work::Uploads)?;
    disk_guard::check(&app.hub, &app.cluster, session)?;
    storage_quota::check_quota(&app.hub, &app.cluster, site)
}

/// Applies the rate limits to a visitor's upload, before its body is read.
fn count_upload(app: &App, body: &Body<'_>, session: SessionId, address: Option<IpAddr>) -> Result<(), Problem> {
    let limits = &app.hub.rate_limits;
    limits.take(Limit::VisitorUploads, session.into(), 1)?;
    if let Some(network) = address.and_then(client_address::public_network) {
        let bytes = content_length(body.request).unwrap_or(u64::MAX).min(body.file_bytes_max);
        limits.take(Limit::AddressUploads, network.into(), 1)?;
        limits.take(Limit::AddressUploadBytes, network.into(), bytes.div_ceil(1 << 20) as u32)?;
    }
    Ok(())
}

/// Checks that this text or file name would be accepted from the visitor over a socket. Returns the visitor's site.
/// # Errors
/// The site is closed, or its moderation rules reject the visitor or the text.
async fn check_visitor(
    app: &Data<App>,
    address: Option<IpAddr>,
    session: SessionId,
    name: &str,
) -> Result<SiteId, Problem> {
    let started = Instant::now();
    let view = loop {
        match read_session(app, Reader::visitor(session), session).await {
            Err(problem) if problem.status == 503 && started.elapsed() < STORE_TIMEOUT => {
                tokio::time::sleep(PAUSE).await;
            }
            found => break found?,
        }
    };
    let (site, is_identified) = (view.site, view.identified || view.link.is_some());
    let way = WayIn::Visitor { site, session, is_identified, address };
    moderate(app, (site, way), view.blocked_until_ms, name).await.map(|()| site)
}

/// Applies the site's moderation to a visitor's text that did not arrive over a socket.
/// # Errors
/// The site is closed, or its moderation rules reject the visitor or the text.
pub async fn moderate(
    app: &Data<App>,
    (site, way): (SiteId, WayIn),
    blocked_until_ms: Option<u64>,
    text: &str,
) -> Result<(), Problem> {
    if app.cluster.with_meta(|state| state.is_closed(site)) == Some(true) {
        return Err(Problem::new(StatusCode::FORBIDDEN, "this site is closed"));
    }
    // This node may not have the site's blocklist yet if the visitor's socket is on another node.
    let (hub, cluster) = (app.hub.clone(), app.cluster.clone());
    app.on_cluster_runtime(async move { drop(hub.blocklists.ensure(&cluster, site).await) }).await;
    let is_blocked = blocked_until_ms.is_some_and(|until_ms| cluster::shard::now_ms() < until_ms);
    if is_blocked || !way.passes_moderation(&app.hub, text) {
        let reason = "the visitor is blocked or not verified, or the text contains a blocked word";
        return Err(Problem::new(StatusCode::FORBIDDEN, reason));
    }
    Ok(())
}

/// `POST /v1/conversations/{session}/attachments`: uploads the file of an agent or API key.
async fn from_agent(
    app: Data<App>,
    caller: ReqData<Caller>,
    path: Path<SessionPath>,
    request: HttpRequest,
    query: Query<UploadQuery>,
    body: web::Payload,
) -> Answer<Uploaded> {
    let session = read_site_session(&app, caller.reader(), &path.session).await?.session;
    let id = id_of(&request, session, caller.party(), &caller.hash)?;
    let known = find_attachment(&app, caller.reader(), session, id, None).await?;
    let body = Body::new(&app, &request, body, file_bytes_max(&app, caller.site, caller.party()))?;
    if known.is_none() {
        admit(&app, caller.site, session)?;
    }
    let name = query.into_inner().name();
    let sender = Sender::Agent { credential: caller.hash };
    let upload = Upload { app: &app, site: caller.site, session, by: caller.party(), sender, id, name };
    receive(upload, known, body).await
}

/// Stores a file that a visitor sent through a channel, such as email. The same `key` always gives the same attachment.
/// # Errors
/// The file is too large, or cannot be stored now.
#[expect(clippy::disallowed_methods, reason = "delivery: a file from a channel is stored only once")]
pub async fn from_channel(
    app: &Data<App>,
    site: SiteId,
    session: SessionId,
    by: Party,
    key: &str,
    name: &str,
    bytes: Vec<u8>,
) -> Result<AttachmentId, Problem> {
    check_size(&bytes, ATTACHMENT_BYTES_MAX as u64)?;
    // The prefix is part of stored ids, so it stays the same for every channel.
    let id = hashed(Sha256::new_with_prefix(b"email\n").chain_update(session.0.to_be_bytes()).chain_update(key));
    if find_attachment(app, Reader::system(Some(site)), session, id, None).await?.is_some() {
        return Ok(id);
    }
    // Unlike a visitor who uploads, the sender cannot try again, so the platform or mail server must keep the file.
    let later = |full: Problem| Problem::unavailable(full.detail).of_kind("storage-full");
    disk_guard::check(&app.hub, &app.cluster, session).map_err(later)?;
    storage_quota::check_quota(&app.hub, &app.cluster, site)?;
    let sender = Sender::Visitor { session, address: None };
    let mut permit = app.uploads.begin(site, sender)?;
    permit.reserve_bytes(bytes.len() as u32)?;
    let (source, bytes) = source_hash(&permit, bytes).await?;
    let upload = Upload { app, site, session, by, sender, id, name: Some(name::clean(name)) };
    upload.process_and_store(&mut permit, bytes, source).await?;
    Ok(id)
}

/// The attachment's ID. It is derived from the credential and the idempotency key, or random if there is no key.
fn id_of(
    request: &HttpRequest,
    session: SessionId,
    by: Party,
    credential: &TokenHash,
) -> Result<AttachmentId, Problem> {
    let Some(key) = idempotency::key_of(request.headers())? else {
        return random_id().map(|bytes| AttachmentId(u128::from_be_bytes(bytes)));
    };
    let mut hash = Sha256::new_with_prefix(b"attachment\n");
    hash.update(session.0.to_be_bytes());
    hash.update(proto::codec::encode_bare(&by));
    hash.update(credential);
    hash.update(key);
    Ok(hashed(hash))
}

fn hashed(hasher: Sha256) -> AttachmentId {
    let hash: TokenHash = hasher.finalize().into();
    AttachmentId(hash.first_chunk().map_or(0, |bytes| u128::from_be_bytes(*bytes)))
}

/// Reads the body and stores its file. If the attachment is `known`, the body is only compared with it.
async fn receive(mut upload: Upload<'_>, known: Option<AttachmentState>, mut body: Body<'_>) -> Answer<Uploaded> {
    let app = upload.app;
    let mut permit = app.uploads.begin(upload.site, upload.sender)?;
    let head = body.chunk(&mut permit).await?;
    let (source, state) = if body.classify(&head)? {
        Box::pin(upload.stream(&mut permit, known, head, &mut body)).await?
    } else {
        let bytes = body.whole(head, &mut permit).await?;
        let (named, bytes) = form::extract_file(body.request, bytes).await?;
        check_size(&bytes, body.file_bytes_max)?;
        if upload.name.is_none()
            && let Some(named) = named
        {
            let name = name::clean(&named);
            if let Sender::Visitor { session, address } = upload.sender {
                check_visitor(app, address, session, &name).await?;
            }
            upload.name = Some(name);
        }
        let (source, bytes) = source_hash(&permit, bytes).await?;
        match known {
            Some(state) => (source, state),
            None => (source, Box::pin(upload.process_and_store(&mut permit, bytes, source)).await?),
        }
    };
    if state.source != source || state.by != upload.by {
        return Err(Problem::refused("the key was used for another file").of_kind("key-reused"));
    }
    Ok(Json(attachment_urls::for_client(upload.session, &state.attachment, cluster::shard::now_ms()).into()))
}
