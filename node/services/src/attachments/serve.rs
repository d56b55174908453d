//! Serves attachments to browsers and API clients.
//! Invariant: nothing about an attachment is revealed before a token or signature has been checked. A file that was not
//! re-encoded is never displayed as a document: it is downloaded or played.

use super::range::{self, RequestedRange};
use super::{bearer, find_attachment, unauthorized, unknown};
use crate::app::App;
use crate::auth::access::{Access, Scope};
use crate::auth::caller::caller_of;
use crate::auth::visitor_login;
use crate::http::request_budget::{Pool, set_pool};
use actix_web::http::{StatusCode, header};
use actix_web::web::{Bytes, Data, Path, Query};
use actix_web::{HttpRequest, HttpResponse, HttpResponseBuilder, ResponseError};
use futures_util::TryStreamExt;
use futures_util::stream::{self, LocalBoxStream};
use node_backup::archive::ArchiveError;
use node_base::http::problem::Problem;
use node_media::{file_type, name, picture};
use node_sockets::attachment_urls;
use node_sockets::calls::shards::call_shard;
use proto::ids::{AttachmentId, SessionId};
use proto::log::command::{AgentRole, Party, SecretBytes, Target};
use proto::model::archive::{FILE_OBJECT_BYTES, FILE_PART_BYTES, FileObject};
use proto::model::attachment::{Attachment, AttachmentState, CHUNK_BYTES_MAX, Variant};
use proto::model::reader::Reader;
use proto::peer::{Refused, ShardCall, ShardReply};
use serde::Deserialize;
use utoipa::IntoParams;

/// How many times a chunk is requested while its shard has no leader.
const TRIES_MAX: u32 = 5;

/// The parameters in the path.
#[derive(Debug, Deserialize)]
pub struct AttachmentPath {
    session: String,
    attachment: String,
}

/// The signature of a signed URL, which can be used instead of a token.
#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
pub struct UrlSignature {
    /// When the URL expires, as a Unix timestamp in seconds.
    #[param(nullable = false)]
    until: Option<u64>,
    #[param(nullable = false)]
    sign: Option<String>,
}

/// The attachment that a request asks for.
struct AttachmentRequest {
    session: SessionId,
    id: AttachmentId,
    /// True to display it inline, false to download it.
    as_image: bool,
    variant: Variant,
}

impl AttachmentRequest {
    fn of(path: &AttachmentPath, as_image: bool, variant: Variant) -> Result<AttachmentRequest, Problem> {
        let session = path.session.parse().map_err(|_| unknown())?;
        let id = path.attachment.parse().map_err(|_| unknown())?;
        Ok(AttachmentRequest { session, id, as_image, variant })
    }
}

/// `GET /v1/images/{session}/{attachment}`: displays an image.
pub async fn image(
    app: Data<App>,
    request: HttpRequest,
    path: Path<AttachmentPath>,
    signed: Query<UrlSignature>,
) -> Result<HttpResponse, Problem> {
    let wanted = AttachmentRequest::of(&path, true, Variant::Whole)?;
    serve(app, &request, wanted, signed.into_inner()).await
}

/// `GET /v1/images/{session}/{attachment}/thumbnail`: displays an image's thumbnail.
pub async fn thumbnail(
    app: Data<App>,
    request: HttpRequest,
    path: Path<AttachmentPath>,
    signed: Query<UrlSignature>,
) -> Result<HttpResponse, Problem> {
    let wanted = AttachmentRequest::of(&path, true, Variant::Thumbnail)?;
    serve(app, &request, wanted, signed.into_inner()).await
}

/// `GET /v1/files/{session}/{attachment}`: downloads a file.
pub async fn file(
    app: Data<App>,
    request: HttpRequest,
    path: Path<AttachmentPath>,
    signed: Query<UrlSignature>,
) -> Result<HttpResponse, Problem> {
    let wanted = AttachmentRequest::of(&path, false, Variant::Whole)?;
    serve(app, &request, wanted, signed.into_inner()).await
}

async fn serve(
    app: Data<App>,
    request: &HttpRequest,
    wanted: AttachmentRequest,
    signed: UrlSignature,
) -> Result<HttpResponse, Problem> {
    let state = authorize(&app, request, &wanted, signed).await?;
    set_pool(request, Pool::Downloads);
    let bytes = match wanted.variant {
        Variant::Whole => state.attachment.bytes,
        Variant::Thumbnail => u64::from(state.attachment.thumbnail),
    };
    if bytes == 0 || wanted.as_image && !state.attachment.is_image() {
        return Err(unknown());
    }
    let mut response = HttpResponse::Ok();
    set_headers(&mut response, &wanted, &state);
    let range = match range::requested(request.headers(), bytes) {
        RequestedRange::Whole => 0..bytes,
        RequestedRange::Part(range) => {
            response.status(StatusCode::PARTIAL_CONTENT);
            response.insert_header((header::CONTENT_RANGE, format!("bytes {}-{}/{bytes}", range.start, range.end - 1)));
            range
        }
        RequestedRange::Unsatisfiable => return Ok(range_not_satisfiable(bytes)),
    };
    let mut reader = FileReader { app, wanted, end: range.end, at: range.start, objects: Vec::new() };
    reader.objects = reader.objects_of(state);
    // Read the first part before the response begins, because the archive may not be available.
    let first = reader.next().await?;
    metrics::counter!("chat_attachments_read_total").increment(1);
    Ok(response.no_chunking(range.end - range.start).streaming(parts(first, reader).map_err(actix_web::Error::from)))
}

fn range_not_satisfiable(bytes: u64) -> HttpResponse {
    let detail = format!("the range must start within the file, which has {bytes} bytes");
    let mut response = Problem::new(StatusCode::RANGE_NOT_SATISFIABLE, detail).error_response();
    let size = header::HeaderValue::from_str(&format!("bytes */{bytes}")).expect("the text is ASCII");
    response.headers_mut().insert(header::CONTENT_RANGE, size);
    response
}

/// Reads an image's preview and its media type, for a caller who may read the session. `None`: it is too large or
/// cannot be read now.
pub async fn read_preview<'a>(
    app: &Data<App>,
    session: SessionId,
    image: &'a Attachment,
    bytes_max: u64,
) -> Option<(&'a str, Vec<u8>)> {
    let variant = attachment_urls::preview_variant(image);
    let (media, end) = match variant {
        Variant::Whole => (image.media.as_str(), image.bytes),
        Variant::Thumbnail => (picture::thumbnail_media(&image.media), u64::from(image.thumbnail)),
    };
    if end > bytes_max {
        return None;
    }
    let wanted = AttachmentRequest { session, id: image.id, as_image: true, variant };
    Some((media, read_all(app, wanted, end).await.ok()?))
}

/// Reads a whole attachment, for a caller who may read the session.
/// # Errors
/// It was deleted, or cannot be read now.
pub async fn read_file(app: &Data<App>, session: SessionId, file: &Attachment) -> Result<Vec<u8>, Problem> {
    read_all(app, AttachmentRequest { session, id: file.id, as_image: false, variant: Variant::Whole }, file.bytes)
        .await
}

/// Like [`read_file`], but reads each part after the previous one was taken.
/// # Errors
/// It was deleted, or its first part cannot be read now.
pub async fn stream_file(
    app: &Data<App>,
    session: SessionId,
    file: &Attachment,
) -> Result<LocalBoxStream<'static, Result<Bytes, Problem>>, Problem> {
    let wanted = AttachmentRequest { session, id: file.id, as_image: false, variant: Variant::Whole };
    let mut reader = FileReader { app: app.clone(), wanted, end: file.bytes, at: 0, objects: Vec::new() };
    let first = reader.next().await?;
    Ok(Box::pin(parts(first, reader)))
}

async fn read_all(app: &Data<App>, wanted: AttachmentRequest, end: u64) -> Result<Vec<u8>, Problem> {
    let (mut reader, mut bytes) =
        (FileReader { app: app.clone(), wanted, end, at: 0, objects: Vec::new() }, Vec::new());
    while reader.at < end {
        bytes.extend_from_slice(&reader.next().await?);
    }
    Ok(bytes)
}

/// Returns the attachment if the caller may read it.
#[expect(clippy::disallowed_methods, reason = "a signed URL or `authorize` has granted access")]
async fn authorize(
    app: &Data<App>,
    request: &HttpRequest,
    wanted: &AttachmentRequest,
    signed: UrlSignature,
) -> Result<AttachmentState, Problem> {
    let AttachmentRequest { session, id, as_image, variant } = wanted;
    if let UrlSignature { until: Some(until_s), sign: Some(sign) } = signed {
        let path = attachment_urls::path(*session, *id, *as_image, *variant);
        let is_valid = |state: &AttachmentState| {
            let now_ms = cluster::shard::now_ms();
            attachment_urls::is_valid(state.attachment.secret, &path, (until_s, &sign), now_ms)
        };
        // Without a valid signature, a caller must not learn whether the attachment exists.
        return find_attachment(app, Reader::system(None), *session, *id, None)
            .await?
            .filter(is_valid)
            .ok_or_else(unauthorized);
    }
    let token = bearer(request.headers()).ok_or_else(unauthorized)?;
    if let Some((own, hash)) = visitor_login::resolve_token(app, token).await? {
        let found = find_attachment(app, Reader::visitor(own), own, *id, Some(hash)).await?.filter(|_| own == *session);
        return found.filter(|state| state.seq.is_some() || state.by == Party::Visitor).ok_or_else(unknown);
    }
    let caller = caller_of(app, token).await?;
    if !Access::new(AgentRole::Viewer, Scope::ReadConversations).allows(&caller.who) {
        let detail = "this API key is missing the required scope conversations:read";
        return Err(Problem::new(StatusCode::FORBIDDEN, detail));
    }
    find_attachment(app, caller.reader(), *session, *id, None).await?.ok_or_else(unknown)
}

fn set_headers(response: &mut HttpResponseBuilder, wanted: &AttachmentRequest, state: &AttachmentState) {
    let (disposition, media, policy) = match wanted.as_image {
        true => {
            let media = state.attachment.media.as_str();
            let is_small = wanted.variant == Variant::Thumbnail;
            ("inline", if is_small { picture::thumbnail_media(media) } else { media }, "cross-origin")
        }
        // Players ignore the disposition. Other files get a generic type, because a browser might display them
        // otherwise.
        false => match file_type::playable(&state.attachment.media) {
            Some(media) => ("attachment", media, "cross-origin"),
            None => ("attachment", "application/octet-stream", "same-origin"),
        },
    };
    response
        .insert_header((header::CONTENT_TYPE, media))
        .insert_header((header::ACCEPT_RANGES, "bytes"))
        .insert_header((header::CONTENT_DISPOSITION, name::disposition(disposition, &state.attachment.name)))
        .insert_header((header::X_CONTENT_TYPE_OPTIONS, "nosniff"))
        .insert_header((header::CONTENT_SECURITY_POLICY, "sandbox; default-src 'none'"))
        .insert_header(("cross-origin-resource-policy", policy))
        .insert_header((header::REFERRER_POLICY, "no-referrer"))
        // Cache for at most an hour, because the message may be recalled.
        .insert_header((header::CACHE_CONTROL, "private, max-age=3600, immutable"));
}

/// Streams the parts, reading each after the previous one was sent. If a part is missing, the stream ends with an
/// error, and the client notices that the body is shorter than announced.
fn parts(first: Bytes, reader: FileReader) -> impl stream::Stream<Item = Result<Bytes, Problem>> {
    stream::try_unfold((Some(first), reader), async |(first, mut reader)| match first {
        Some(first) => Ok(Some((first, (None, reader)))),
        None if reader.at == reader.end => Ok(None),
        None => Ok::<_, Problem>(Some((reader.next().await?, (None, reader)))),
    })
}

/// A read position in one variant of an attachment.
struct FileReader {
    app: Data<App>,
    wanted: AttachmentRequest,
    end: u64,
    at: u64,
    /// The variant's archive objects in order, if its bytes are no longer in the shard.
    objects: Vec<FileObject>,
}

impl FileReader {
    fn objects_of(&self, state: AttachmentState) -> Vec<FileObject> {
        let objects = state.attachment.object_ranges().into_iter().zip(state.objects);
        objects.filter(|((variant, _), _)| *variant == self.wanted.variant).map(|(_, object)| object).collect()
    }

    /// Reads the next bytes. Do not call this after the end.
    #[expect(clippy::disallowed_methods, reason = "a signed URL or `authorize` has granted access")]
    async fn next(&mut self) -> Result<Bytes, Problem> {
        let local = if self.objects.is_empty() { self.read_from_shard().await? } else { None };
        if local.is_none() && self.objects.is_empty() {
            // The file was moved to the archive while it was read, or was deleted.
            let state =
                find_attachment(&self.app, Reader::system(None), self.wanted.session, self.wanted.id, None).await?;
            self.objects = self.objects_of(state.ok_or_else(unknown)?);
        }
        let mut bytes = match local {
            Some(bytes) => bytes,
            None => self.read_from_archive().await?,
        };
        bytes.truncate(usize::try_from(self.end - self.at).unwrap_or(usize::MAX));
        if bytes.is_empty() {
            return Err(unknown());
        }
        self.at += bytes.len() as u64;
        Ok(bytes)
    }

    /// Reads the rest of the part that contains the next byte.
    async fn read_from_archive(&self) -> Result<Bytes, Problem> {
        let object = self.objects.get((self.at / FILE_OBJECT_BYTES) as usize).ok_or_else(unknown)?.clone();
        let at = (self.at % FILE_OBJECT_BYTES) as usize;
        let (archive, name) = (self.app.archive.clone(), object.name.clone());
        let fetched =
            self.app.on_cluster_runtime(async move { archive.fetch_part(&object, at / FILE_PART_BYTES).await }).await;
        match fetched {
            Some(Err(ArchiveError::Missing)) => Err(self.missing(&name).await),
            Some(Ok(bytes)) => Ok(bytes.slice((at % FILE_PART_BYTES).min(bytes.len())..)),
            Some(Err(_)) => Err(Problem::unavailable(Refused::ArchiveUnavailable.error_parts().2)),
            None => Err(Problem::unavailable("the node is stopping")),
        }
    }

    /// The error for a missing archive object: either the file was deleted in the meantime, or the object is lost.
    #[expect(clippy::disallowed_methods, reason = "a signed URL or `authorize` has granted access")]
    async fn missing(&self, object: &str) -> Problem {
        match find_attachment(&self.app, Reader::system(None), self.wanted.session, self.wanted.id, None).await {
            Ok(Some(state)) if state.objects.iter().any(|stored_object| stored_object.name == object) => {
                self.app.archive.report_lost(object);
                Problem::unavailable(Refused::ArchiveUnavailable.error_parts().2)
            }
            Ok(_) => unknown(),
            Err(problem) => problem,
        }
    }

    /// Reads the rest of the chunk that contains the next byte. Returns `None` if the file is no longer in the shard.
    async fn read_from_shard(&self) -> Result<Option<Bytes>, Problem> {
        let AttachmentRequest { session, id, variant, .. } = self.wanted;
        let number = (self.at / CHUNK_BYTES_MAX as u64) as u32;
        let shard = self.app.cluster.router.shard_of(Target::Session(session));
        let call = ShardCall::AttachmentChunk { session, attachment: id, variant, number };
        for _ in 0..TRIES_MAX {
            match call_shard(&self.app, shard, call.clone()).await {
                ShardReply::AttachmentChunk(SecretBytes(bytes)) => {
                    let skipped = (self.at % CHUNK_BYTES_MAX as u64) as usize;
                    let start = skipped.min(bytes.len());
                    return Ok(Some(Bytes::from(bytes).slice(start..)));
                }
                ShardReply::Refused(_) => return Ok(None),
                _ => tokio::time::sleep(super::store::PAUSE).await,
            }
        }
        Err(Problem::unavailable("the session's shard currently has no leader: try again"))
    }
}
