//! Handles an upload: reads it up to the size limit, re-encodes it if it is an image, and stores it in the session's
//! shard in chunks.
//! Invariant: an acknowledged upload is complete and on the disks of a quorum. Retries with the same idempotency key
//! store it once.

use super::admission::{Sender, UploadPermit};
use super::{bearer, find_attachment, form, unauthorized};
use crate::app::App;
use crate::auth::access::Caller;
use crate::auth::visitor_login;
use crate::http::extractors::{Answer, content_length, read_body};
use crate::http::{body_budget, idempotency};
use actix_web::HttpRequest;
use actix_web::http::StatusCode;
use actix_web::web::{self, Data, Json, Path, Query, ReqData};
use node_base::http::problem::Problem;
use node_base::rate_limit_rules::Limit;
use node_base::shedding::{self, Work};
use node_base::telemetry::cpu_time;
use node_base::util::{background, client_address};
use node_media::name;
use node_media::picture::{self, Prepared};
use node_sockets::attachment_urls;
use node_sockets::calls::sessions::{SessionPath, of, own};
use node_sockets::calls::shards::{call_shard, done};
use node_sockets::connection::WayIn;
use node_sockets::site::storage_quota;
use proto::client;
use proto::client::limits::ATTACHMENT_BYTES_MAX;
use proto::ids::{AttachmentId, SessionId, SiteId};
use proto::log::command::{Command, Party, SecretBytes, Target, TokenHash};
use proto::model::attachment::{Attachment, AttachmentState, CHUNK_BYTES_MAX, UrlSecret, Variant};
use proto::peer::{Refused, ShardCall, ShardReply};
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use std::net::IpAddr;
use std::time::{Duration, Instant};
use tokio::sync::SemaphorePermit;
use utoipa::{IntoParams, ToSchema};

/// Time limit for receiving the bytes of an upload.
const BODY_TIMEOUT: Duration = Duration::from_secs(60);
/// How long a chunk is retried while its shard has no leader.
const STORE_TIMEOUT: Duration = Duration::from_secs(20);
/// Time between two attempts.
pub(super) const PAUSE: Duration = Duration::from_millis(200);
/// After each chunk, an upload pauses this many times as long as the chunk took, up to a maximum. Messages share the
/// log and the disk with it.
const CHUNK_PAUSE_FACTOR: u32 = 3;
const CHUNK_PAUSE_MAX: Duration = Duration::from_millis(10);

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

/// An upload, with its session and its sender.
struct Upload<'a> {
    app: &'a Data<App>,
    site: SiteId,
    session: SessionId,
    by: Party,
    sender: Sender,
    id: AttachmentId,
    /// `None`: the body may name the file.
    name: Option<String>,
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
    let known = find_attachment(&app, session, id, Some(hash)).await?;
    let name = query.into_inner().name();
    let address = client_address::of(&request, &app.trusted_proxies);
    let site = check_visitor(&app, address, session, name.as_deref().unwrap_or_default()).await?;
    if known.is_none() {
        shedding::admit(Work::Uploads)?;
        storage_quota::check_room(&app.hub, &app.cluster, site)?;
        count_upload(&app, &request, session, address)?;
    }
    body_budget::set_sender(&request, body_budget::Sender::Visitor, Some(site));
    let sender = Sender::Visitor { session, address };
    let upload = Upload { app: &app, site, session, by: Party::Visitor, sender, id, name };
    upload.receive(&request, known, body).await
}

/// Applies the rate limits to a visitor's upload, before its body is read.
fn count_upload(app: &App, request: &HttpRequest, session: SessionId, address: Option<IpAddr>) -> Result<(), Problem> {
    let limits = &app.hub.rate_limits;
    limits.take(Limit::VisitorUploads, session.into(), 1)?;
    if let Some(network) = address.and_then(client_address::public_network) {
        let bytes = content_length(request).unwrap_or(u64::MAX).min(ATTACHMENT_BYTES_MAX as u64);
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
        match of(app, session).await {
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
pub async fn from_agent(
    app: Data<App>,
    caller: ReqData<Caller>,
    path: Path<SessionPath>,
    request: HttpRequest,
    query: Query<UploadQuery>,
    body: web::Payload,
) -> Answer<Uploaded> {
    let session = own(&app, caller.site, &path.session).await?.session;
    let id = id_of(&request, session, caller.party(), &caller.hash)?;
    let known = find_attachment(&app, session, id, None).await?;
    if known.is_none() {
        shedding::admit(Work::Uploads)?;
        storage_quota::check_room(&app.hub, &app.cluster, caller.site)?;
    }
    let name = query.into_inner().name();
    let sender = Sender::Agent { credential: caller.hash };
    let upload = Upload { app: &app, site: caller.site, session, by: caller.party(), sender, id, name };
    upload.receive(&request, known, body).await
}

/// Stores a file that a visitor sent through a channel, such as email. The same `key` always gives the same attachment.
/// # Errors
/// The file is too large, or cannot be stored now.
pub async fn from_channel(
    app: &Data<App>,
    site: SiteId,
    session: SessionId,
    key: &str,
    name: &str,
    bytes: Vec<u8>,
) -> Result<AttachmentId, Problem> {
    check_size(&bytes)?;
    // The prefix is part of stored ids, so it stays the same for every channel.
    let id = hashed(Sha256::new_with_prefix(b"email\n").chain_update(session.0.to_be_bytes()).chain_update(key));
    if find_attachment(app, session, id, None).await?.is_some() {
        return Ok(id);
    }
    // Unlike a visitor who uploads, the sender cannot try again, so the platform or mail server must keep the file.
    let later = |full: Problem| Problem::unavailable(full.detail).of_kind("storage-full");
    storage_quota::check_disk(&app.hub).map_err(later)?;
    storage_quota::check_quota(&app.hub, &app.cluster, site)?;
    let sender = Sender::Visitor { session, address: None };
    let mut permit = app.uploads.begin(site, sender)?;
    permit.reserve_bytes(bytes.len() as u32)?;
    let (source, bytes) = source_hash(&permit, bytes).await?;
    let upload = Upload { app, site, session, by: Party::Visitor, sender, id, name: Some(name::clean(name)) };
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

fn random_id() -> Result<[u8; 16], Problem> {
    let mut bytes = [0; 16];
    getrandom::fill(&mut bytes).map_err(|_| Problem::fault("failed to generate random bytes"))?;
    Ok(bytes)
}

impl Upload<'_> {
    async fn receive(
        mut self,
        request: &HttpRequest,
        known: Option<AttachmentState>,
        body: web::Payload,
    ) -> Answer<Uploaded> {
        let mut permit = self.app.uploads.begin(self.site, self.sender)?;
        let (named, bytes) = form::extract_file(request, read(request, body, &mut permit).await?).await?;
        check_size(&bytes)?;
        if self.name.is_none()
            && let Some(named) = named
        {
            let name = name::clean(&named);
            if let Sender::Visitor { session, address } = self.sender {
                check_visitor(self.app, address, session, &name).await?;
            }
            self.name = Some(name);
        }
        let (source, bytes) = source_hash(&permit, bytes).await?;
        let state = match known {
            Some(state) => state,
            None => self.process_and_store(&mut permit, bytes, source).await?,
        };
        if state.source != source || state.by != self.by {
            return Err(Problem::refused("the key was used for another file").of_kind("key-reused"));
        }
        Ok(Json(attachment_urls::for_client(self.session, &state.attachment, cluster::shard::now_ms()).into()))
    }

    /// Processes the file and stores it in the shard. Returns its state there.
    async fn process_and_store(
        &self,
        permit: &mut UploadPermit<'_>,
        bytes: Vec<u8>,
        source: TokenHash,
    ) -> Result<AttachmentState, Problem> {
        let started = Instant::now();
        let (prepared, _turn) = self.prepare(permit, bytes).await?;
        let Prepared { name, media, bytes, width, height, thumbnail } = prepared;
        let (sha256, bytes) = with_hash(bytes).await?;
        self.put(Variant::Whole, &bytes).await?;
        self.put(Variant::Thumbnail, &thumbnail).await?;
        let attachment = Attachment {
            id: self.id,
            name,
            media,
            bytes: bytes.len() as u64,
            width,
            height,
            thumbnail: thumbnail.len() as u32,
            secret: UrlSecret(random_id()?),
        };
        let (session, by) = (self.session, self.by);
        self.propose(Command::AttachmentDone { session, by, attachment, source, sha256 }).await?;
        metrics::counter!("chat_attachments_kept_total").increment(1);
        metrics::histogram!("chat_attachment_keep_seconds").record(started.elapsed().as_secs_f64());
        // If the upload was retried in the meantime, this returns the attachment that finished first.
        find_attachment(self.app, session, self.id, None)
            .await?
            .ok_or_else(|| Problem::conflict("the upload was deleted before it finished"))
    }

    /// Returns the file in its stored form, and the permit to store it. An image holds no permit while it waits for the
    /// encoder.
    async fn prepare<'r>(
        &self,
        permit: &mut UploadPermit<'r>,
        bytes: Vec<u8>,
    ) -> Result<(Prepared, SemaphorePermit<'r>), Problem> {
        let name = self.name.clone().unwrap_or_else(|| name::clean(""));
        if picture::is_picture(&bytes) {
            let owner = (self.site, if let Party::Agent(agent) = self.by { Some(agent) } else { None });
            let reencode = move || cpu_time::measure(owner, || picture::reencode(name, bytes));
            let image = permit.encode(self.site, reencode).await?;
            return Ok((image, permit.turn().await?));
        }
        let turn = permit.turn().await?;
        Ok((in_background(move || picture::as_file(name, bytes)).await?, turn))
    }

    /// Stores the file in chunks, so that it never delays the shard's messages for long.
    async fn put(&self, variant: Variant, bytes: &[u8]) -> Result<(), Problem> {
        for (number, chunk) in (0..).zip(bytes.chunks(CHUNK_BYTES_MAX)) {
            let (session, attachment, by) = (self.session, self.id, self.by);
            let bytes = SecretBytes(chunk.to_vec());
            let started = Instant::now();
            self.propose(Command::AttachmentChunk { session, attachment, by, variant, number, bytes }).await?;
            tokio::time::sleep((started.elapsed() * CHUNK_PAUSE_FACTOR).min(CHUNK_PAUSE_MAX)).await;
        }
        Ok(())
    }

    /// Retries the command until the shard accepts or refuses it. Every command here is idempotent.
    async fn propose(&self, command: Command) -> Result<(), Problem> {
        let shard = self.app.cluster.router.shard_of(Target::Session(self.session));
        let until = Instant::now() + STORE_TIMEOUT;
        loop {
            match call_shard(self.app, shard, ShardCall::Propose(command.clone())).await {
                ShardReply::Refused(Refused::AttachmentInvalid) => {
                    return Err(Problem::conflict("another file is being uploaded with this idempotency key")
                        .of_kind("key-reused"));
                }
                ShardReply::Done => return Ok(()),
                other @ ShardReply::Refused(_) => return done(other).map(drop),
                other if Instant::now() > until => return done(other).map(drop),
                _ => tokio::time::sleep(PAUSE).await,
            }
        }
    }
}

fn too_large() -> Problem {
    Problem::new(StatusCode::PAYLOAD_TOO_LARGE, format!("a file must have at most {ATTACHMENT_BYTES_MAX} bytes"))
}

fn check_size(file: &[u8]) -> Result<(), Problem> {
    match file.len() {
        0 => Err(Problem::bad_request("the file is empty: send its bytes as the body, or a form with the file")),
        len if len > ATTACHMENT_BYTES_MAX => Err(too_large()),
        _ => Ok(()),
    }
}

/// Reads the whole body, up to the size limit of a file and its form.
async fn read(request: &HttpRequest, body: web::Payload, permit: &mut UploadPermit<'_>) -> Result<Vec<u8>, Problem> {
    let bytes_max = ATTACHMENT_BYTES_MAX + if form::is_form(request) { form::FORM_BYTES_MAX } else { 0 };
    let reading = read_body(request, body, bytes_max, |bytes| permit.reserve_bytes(bytes as u32));
    let late = |_| Problem::bad_request(format!("the upload took longer than {} s", BODY_TIMEOUT.as_secs()));
    tokio::time::timeout(BODY_TIMEOUT, reading).await.map_err(late)??.ok_or_else(too_large)
}

/// Hashes a file as it was uploaded. The permit limits the number of threads.
async fn source_hash(permit: &UploadPermit<'_>, bytes: Vec<u8>) -> Result<(TokenHash, Vec<u8>), Problem> {
    let _turn = permit.turn().await?;
    with_hash(bytes).await
}

/// Returns the file with its SHA-256 hash.
async fn with_hash(bytes: Vec<u8>) -> Result<(TokenHash, Vec<u8>), Problem> {
    in_background(move || (Sha256::digest(&bytes).into(), bytes)).await
}

/// Processing a large file takes milliseconds, which must not block the sockets of an HTTP thread.
async fn in_background<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> Result<T, Problem> {
    background::run(work).await.ok_or_else(|| Problem::unavailable("the file could not be processed: try again"))
}
