//! Compresses history pages and transcripts for clients that accept it.
//! Invariant: a response is compressed only if its handler opts in. The compressed size of a secret next to a visitor's
//! text would reveal the secret.

use actix_web::body::{BoxBody, MessageBody};
use actix_web::http::header::{self, HeaderValue};
use actix_web::{HttpRequest, HttpResponse};
use node_base::util::background;
use proto::client::Event;
use std::io::Write;
use tokio::sync::Semaphore;

/// Bodies below this size are not compressed, because they already fit in one packet.
const BYTES_MIN: usize = 1 << 10;
/// Bodies above this size are compressed on a background thread.
const INLINE_BYTES_MAX: usize = 16 << 10;
const ZSTD_LEVEL: i32 = 3;

/// While all of these threads are busy, large bodies are sent uncompressed.
static THREADS: Semaphore = Semaphore::const_new(4);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Compression {
    Zstd,
    Gzip,
}

impl Compression {
    /// Picks from a list in the syntax of `Accept-Encoding` (RFC 9110, section 12.5.3). zstd wins a tie, but `*` stands
    /// only for gzip.
    pub fn negotiate(accepted: &str) -> Option<Compression> {
        let weight = |name: &str| {
            let mut entries = accepted.split(',').map(|entry| entry.split_once(';').unwrap_or((entry, "q=1")));
            let (_, weight) = entries.find(|(coding, _)| coding.trim().eq_ignore_ascii_case(name))?;
            weight.split_once('=')?.1.trim().parse::<f32>().ok()
        };
        let (zstd, gzip) = (weight("zstd").unwrap_or(0.0), weight("gzip").or_else(|| weight("*")).unwrap_or(0.0));
        if zstd > 0.0 && zstd >= gzip { Some(Compression::Zstd) } else { (gzip > 0.0).then_some(Compression::Gzip) }
    }

    /// Returns `None` if the bytes should be sent as they are.
    pub async fn compress(self, plain: &[u8]) -> Option<Vec<u8>> {
        let packed = match plain.len() {
            ..BYTES_MIN => None,
            BYTES_MIN..=INLINE_BYTES_MAX => self.pack(plain),
            _ => {
                let (permit, plain) = (THREADS.try_acquire().ok()?, plain.to_vec());
                // The thread holds the permit, because it outlives a canceled request.
                background::run(move || (self.pack(&plain), permit)).await?.0
            }
        };
        packed.filter(|packed| packed.len() < plain.len())
    }

    fn pack(self, plain: &[u8]) -> Option<Vec<u8>> {
        match self {
            Compression::Zstd => {
                let mut buffer = vec![0; zstd_safe::compress_bound(plain.len())];
                let len = zstd_safe::compress(&mut buffer[..], plain, ZSTD_LEVEL).ok()?;
                // Copy the result to drop the spare capacity, which the size limit of a socket's queue would not count.
                Some(buffer[..len].to_vec())
            }
            Compression::Gzip => {
                let mut encoder = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::default());
                encoder.write_all(plain).ok()?;
                encoder.finish().ok()
            }
        }
    }

    fn name(self) -> &'static str {
        match self {
            Compression::Zstd => "zstd",
            Compression::Gzip => "gzip",
        }
    }
}

/// Whether a history page must stay uncompressed: the signed URLs of attachments are credentials.
pub fn has_secrets(events: &[Event<'_>]) -> bool {
    events.iter().any(|event| !event.attachments().is_empty())
}

/// Compresses a response that holds no secret, if the client accepts compression. Streamed bodies are not compressed.
pub async fn compressed(request: &HttpRequest, mut response: HttpResponse) -> HttpResponse {
    response.headers_mut().append(header::VARY, HeaderValue::from_static("accept-encoding"));
    let accepted = request.headers().get(header::ACCEPT_ENCODING).and_then(|value| value.to_str().ok());
    let Some(compression) = accepted.and_then(Compression::negotiate) else { return response };
    let (mut head, body) = response.into_parts();
    let plain = match body.try_into_bytes() {
        Ok(plain) => plain,
        Err(stream) => return head.set_body(stream),
    };
    let Some(packed) = compression.compress(&plain).await else { return head.set_body(BoxBody::new(plain)) };
    head.headers_mut().insert(header::CONTENT_ENCODING, HeaderValue::from_static(compression.name()));
    head.set_body(BoxBody::new(packed))
}
