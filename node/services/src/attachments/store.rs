//! Stores an uploaded file in the session's shard in chunks, and re-encodes it first if it is an image.
//! Invariant: an acknowledged upload is complete and on the disks of a quorum. Retries with the same idempotency key
//! store it once.

use super::admission::{Sender, UploadPermit};
use super::body::Body;
use super::find_attachment;
use crate::app::App;
use actix_web::web::Data;
use node_base::http::problem::Problem;
use node_base::telemetry::cpu_time;
use node_base::util::background;
use node_media::name;
use node_media::picture::{self, Prepared};
use node_media::streamed::TypeDetector;
use node_sockets::calls::shards::{call_shard, done};
use node_sockets::site::disk_guard;
use proto::ids::{AttachmentId, SessionId, SiteId};
use proto::log::command::{Command, Party, SecretBytes, Target, TokenHash};
use proto::model::attachment::{Attachment, AttachmentState, CHUNK_BYTES_MAX, UrlSecret, Variant};
use proto::model::reader::Reader;
use proto::peer::{Refused, ShardCall, ShardReply};
use sha2::{Digest, Sha256};
use std::time::{Duration, Instant};
use tokio::sync::SemaphorePermit;

/// How long a chunk is retried while its shard has no leader.
pub(super) const STORE_TIMEOUT: Duration = Duration::from_secs(20);
/// Time between two attempts.
pub(super) const PAUSE: Duration = Duration::from_millis(200);
/// After each full chunk, an upload pauses this many times as long as the chunk took, up to a maximum. Messages share the
/// log and the disk with it.
const CHUNK_PAUSE_FACTOR: u32 = 3;
const CHUNK_PAUSE_MAX: Duration = Duration::from_millis(10);

/// An upload, with its session and its sender.
pub(super) struct Upload<'a> {
    pub app: &'a Data<App>,
    pub site: SiteId,
    pub session: SessionId,
    pub by: Party,
    pub sender: Sender,
    pub id: AttachmentId,
    /// `None`: the body may name the file.
    pub name: Option<String>,
}

impl Upload<'_> {
    /// Stores a file while it arrives, unless it is `known`. `head` is its first chunk. Returns the hash of the body,
    /// and the file's state in the shard.
    pub async fn stream(
        &self,
        permit: &mut UploadPermit<'_>,
        known: Option<AttachmentState>,
        head: Vec<u8>,
        body: &mut Body<'_>,
    ) -> Result<(TokenHash, AttachmentState), Problem> {
        let (mut hasher, mut detector) = (Sha256::new(), TypeDetector::new(&head));
        let (mut chunk, mut number, mut bytes) = (head, 0, 0);
        while !chunk.is_empty() {
            let (len, turn) = (chunk.len(), permit.turn().await?);
            // One chunk takes so little time that another thread is not worth it.
            hasher.update(&chunk);
            detector.update(&chunk);
            if known.is_none() {
                // A disk can fill up during a long upload.
                disk_guard::check(&self.app.hub, &self.app.cluster, self.session)?;
                self.put_chunk(Variant::Whole, number, chunk).await?;
            }
            drop(turn);
            body.release(len, permit);
            number += 1;
            bytes += len as u64;
            chunk = body.chunk(permit).await?;
        }
        let sha256: TokenHash = hasher.finalize().into();
        if let Some(state) = known {
            return Ok((sha256, state));
        }
        let attachment = Attachment {
            id: self.id,
            name: self.name(),
            media: detector.media().to_owned(),
            bytes,
            width: 0,
            height: 0,
            thumbnail: 0,
            secret: UrlSecret(random_id()?),
        };
        Ok((sha256, self.finish(attachment, (sha256, sha256), Instant::now()).await?))
    }

    /// Processes the file and stores it in the shard. Returns its state there.
    pub async fn process_and_store(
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
        self.finish(attachment, (source, sha256), started).await
    }

    fn name(&self) -> String {
        self.name.clone().unwrap_or_else(|| name::clean(""))
    }

    /// Completes the upload after its last chunk. `started` is when its last byte arrived.
    #[expect(clippy::disallowed_methods, reason = "it reads the file that it has just stored")]
    async fn finish(
        &self,
        attachment: Attachment,
        (source, sha256): (TokenHash, TokenHash),
        started: Instant,
    ) -> Result<AttachmentState, Problem> {
        let (session, by) = (self.session, self.by);
        self.propose(Command::AttachmentDone { session, by, attachment, source, sha256 }).await?;
        metrics::counter!("chat_attachments_kept_total").increment(1);
        metrics::histogram!("chat_attachment_keep_seconds").record(started.elapsed().as_secs_f64());
        // If the upload was retried in the meantime, this returns the attachment that finished first.
        find_attachment(self.app, Reader::system(None), session, self.id, None)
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
        let name = self.name();
        if picture::is_picture(&bytes) {
            let owner = (self.site, if let Party::Agent(agent) = self.by { Some(agent) } else { None });
            let is_small = picture::is_small(&bytes);
            let reencode = move || cpu_time::measure(owner, || picture::reencode(name, bytes));
            let image = permit.encode(self.site, is_small, reencode).await?;
            return Ok((image, permit.turn().await?));
        }
        let turn = permit.turn().await?;
        Ok((in_background(move || picture::as_file(name, bytes)).await?, turn))
    }

    /// Stores the file in chunks, so that it never delays the shard's messages for long.
    async fn put(&self, variant: Variant, bytes: &[u8]) -> Result<(), Problem> {
        for (number, chunk) in (0..).zip(bytes.chunks(CHUNK_BYTES_MAX)) {
            self.put_chunk(variant, number, chunk.to_vec()).await?;
        }
        Ok(())
    }

    async fn put_chunk(&self, variant: Variant, number: u32, bytes: Vec<u8>) -> Result<(), Problem> {
        let is_full = bytes.len() == CHUNK_BYTES_MAX;
        let (session, attachment, by, bytes) = (self.session, self.id, self.by, SecretBytes(bytes));
        let started = Instant::now();
        self.propose(Command::AttachmentChunk { session, attachment, by, variant, number, bytes }).await?;
        if is_full {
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

pub(super) fn random_id() -> Result<[u8; 16], Problem> {
    let mut bytes = [0; 16];
    getrandom::fill(&mut bytes).map_err(|_| Problem::fault("failed to generate random bytes"))?;
    Ok(bytes)
}

/// Hashes a file as it was uploaded. The permit limits the number of threads.
pub(super) async fn source_hash(permit: &UploadPermit<'_>, bytes: Vec<u8>) -> Result<(TokenHash, Vec<u8>), Problem> {
    let _turn = permit.turn().await?;
    with_hash(bytes).await
}

/// Returns the file with its SHA-256 hash.
async fn with_hash(bytes: Vec<u8>) -> Result<(TokenHash, Vec<u8>), Problem> {
    // Hashing one chunk takes less time than waiting for another thread.
    if bytes.len() <= CHUNK_BYTES_MAX {
        return Ok((Sha256::digest(&bytes).into(), bytes));
    }
    in_background(move || (Sha256::digest(&bytes).into(), bytes)).await
}

/// Processing a large file takes milliseconds, which must not block the sockets of an HTTP thread.
async fn in_background<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> Result<T, Problem> {
    background::run(work).await.ok_or_else(|| Problem::unavailable("the file could not be processed: try again"))
}
