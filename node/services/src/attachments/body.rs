//! Reads the body of an upload piece by piece, up to the file's size limit.
//! Invariant: bytes count toward the memory budgets from their arrival until they are released, and a declared length
//! is checked as soon as the limit is known.

use super::admission::UploadPermit;
use super::form;
use crate::app::App;
use crate::auth::credentials::Permit;
use crate::http::body_budget;
use crate::http::extractors::content_length;
use actix_web::http::StatusCode;
use actix_web::web::{Bytes, Payload};
use actix_web::{HttpMessage, HttpRequest};
use futures_util::StreamExt;
use node_base::http::problem::Problem;
use node_media::streamed;
use proto::client::limits::ATTACHMENT_BYTES_MAX;
use proto::ids::SiteId;
use proto::log::command::Party;
use proto::model::attachment::{CHUNK_BYTES_MAX, LARGE_FILE_BYTES_MAX};
use proto::model::end_to_end::FILE_MAGIC;

/// The maximum size of an image or a form. Both are buffered and processed as a whole.
const BUFFERED_BYTES_MAX: u64 = 32 << 20;

/// The size of the largest file that this sender can upload, in bytes.
pub fn file_bytes_max(app: &App, site: SiteId, by: Party) -> u64 {
    if by != Party::Visitor {
        return LARGE_FILE_BYTES_MAX;
    }
    app.cluster.with_meta(|state| u64::from(state.file_mib_max(site)) << 20).unwrap_or(ATTACHMENT_BYTES_MAX as u64)
}

pub(super) struct Body<'r> {
    app: &'r App,
    pub request: &'r HttpRequest,
    /// The access of an agent or API key, until it is checked at the end of the body.
    access: Option<Permit>,
    payload: Payload,
    /// Bytes that have arrived, but were not read yet.
    unread: Bytes,
    received: u64,
    /// The size limit of the file, without its form.
    pub file_bytes_max: u64,
}

impl<'r> Body<'r> {
    /// # Errors
    /// 413: the declared length is above the limit.
    pub fn new(
        app: &'r App,
        request: &'r HttpRequest,
        payload: Payload,
        file_bytes_max: u64,
    ) -> Result<Body<'r>, Problem> {
        let access = request.extensions().get::<Permit>().copied();
        let mut body = Body { app, request, access, payload, unread: Bytes::new(), received: 0, file_bytes_max };
        body.limit(if form::is_form(request) { BUFFERED_BYTES_MAX } else { file_bytes_max })?;
        body_budget::begin_upload(request);
        Ok(body)
    }

    /// Applies the limit of the kind of file that begins with `head`. Returns whether it can be stored as it arrives.
    /// # Errors
    /// 413: the file is too large for its kind.
    pub fn classify(&mut self, head: &[u8]) -> Result<bool, Problem> {
        if head.len() < CHUNK_BYTES_MAX || form::is_form(self.request) {
            return Ok(false);
        }
        if streamed::is_image(head) {
            return self.limit(BUFFERED_BYTES_MAX).map(|()| false);
        }
        // Clients decrypt a file as a whole.
        if head.starts_with(FILE_MAGIC) {
            self.limit(ATTACHMENT_BYTES_MAX as u64)?;
        }
        let is_small = content_length(self.request).is_some_and(|bytes| bytes <= ATTACHMENT_BYTES_MAX as u64);
        Ok(!(is_small && streamed::is_compound(head)))
    }

    /// Reads the next chunk. It is short or empty only at the end of the body.
    /// # Errors
    /// The body is too large or incomplete, there is no memory for it, or its sender has lost access.
    pub async fn chunk(&mut self, permit: &mut UploadPermit<'_>) -> Result<Vec<u8>, Problem> {
        self.fill(Vec::new(), CHUNK_BYTES_MAX, permit).await
    }

    /// Appends the rest of the body to its first chunk.
    /// # Errors
    /// As [`Body::chunk`].
    pub async fn whole(&mut self, mut head: Vec<u8>, permit: &mut UploadPermit<'_>) -> Result<Vec<u8>, Problem> {
        // Allocating up front avoids copies, and memory pages become resident only when they are written.
        head.reserve_exact((content_length(self.request).unwrap_or(0) as usize).saturating_sub(head.len()));
        self.fill(head, usize::MAX, permit).await
    }

    /// Releases a chunk's bytes from the memory budgets once the chunk has been stored.
    pub fn release(&self, bytes: usize, permit: &mut UploadPermit<'_>) {
        permit.release_bytes(bytes);
        body_budget::release(self.request, bytes);
    }

    async fn fill(
        &mut self,
        mut bytes: Vec<u8>,
        upto: usize,
        permit: &mut UploadPermit<'_>,
    ) -> Result<Vec<u8>, Problem> {
        let incomplete = || Problem::bad_request("the request body is incomplete");
        while bytes.len() < upto {
            if self.unread.is_empty() {
                self.unread = match self.payload.next().await {
                    Some(part) => part.map_err(|_| incomplete())?,
                    None if content_length(self.request) > Some(self.received) => return Err(incomplete()),
                    None => break,
                };
                self.received += self.unread.len() as u64;
                self.check_length()?;
                permit.reserve_bytes(self.unread.len() as u32)?;
            }
            let count = self.unread.len().min(upto - bytes.len());
            bytes.extend_from_slice(&self.unread.split_to(count));
        }
        if bytes.len() < upto {
            self.check_access().await?;
        }
        Ok(bytes)
    }

    /// An upload can take an hour, and its credential may have been revoked in that time.
    async fn check_access(&mut self) -> Result<(), Problem> {
        let Some(mut access) = self.access.take() else { return Ok(()) };
        if Box::pin(access.is_still_valid(self.app)).await {
            return Ok(());
        }
        Err(Problem::new(StatusCode::FORBIDDEN, "the token or API key lost its access during the upload"))
    }

    fn limit(&mut self, bytes_max: u64) -> Result<(), Problem> {
        self.file_bytes_max = self.file_bytes_max.min(bytes_max);
        self.check_length()
    }

    fn check_length(&self) -> Result<(), Problem> {
        let form_bytes = if form::is_form(self.request) { form::FORM_BYTES_MAX as u64 } else { 0 };
        let bytes = content_length(self.request).unwrap_or(0).max(self.received);
        if bytes > self.file_bytes_max + form_bytes { Err(too_large(self.file_bytes_max)) } else { Ok(()) }
    }
}

/// # Errors
/// The file is empty or too large.
pub(super) fn check_size(file: &[u8], bytes_max: u64) -> Result<(), Problem> {
    match file.len() as u64 {
        0 => Err(Problem::bad_request("the file is empty: send its bytes as the body, or a form with the file")),
        len if len > bytes_max => Err(too_large(bytes_max)),
        _ => Ok(()),
    }
}

fn too_large(bytes_max: u64) -> Problem {
    Problem::new(StatusCode::PAYLOAD_TOO_LARGE, format!("a file must have at most {bytes_max} bytes"))
}
