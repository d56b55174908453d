//! Downloads a model's files from huggingface.co or a mirror, and resumes interrupted downloads.

use std::fs::File;
use std::io::{Read, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use ureq::config::RedirectAuthHeaders;
use ureq::http::{Response, StatusCode, Uri};
use ureq::tls::{RootCerts, TlsConfig};
use ureq::{Agent, Body, Proxy};

use crate::Error;
use crate::convert::Source;
use crate::progress::Progress;

pub const DEFAULT_ENDPOINT: &str = "https://huggingface.co";
const CONNECT_TIMEOUT: Duration = Duration::from_secs(20);
/// The longest silence within a response. Mirrors can take this long to fetch a file that they have not cached.
const READ_TIMEOUT: Duration = Duration::from_secs(120);
/// The limit for all files together. It allows the default model at 35 KB/s.
const TOTAL_TIMEOUT: Duration = Duration::from_secs(4 * 3600);
/// Attempts per file, not counting those that resume and make progress.
const ATTEMPTS_MAX: usize = 3;
const NAME_BYTES_MAX: usize = 200;

pub struct Hub {
    agent: Agent,
    /// The address to which a file's name is appended.
    base: String,
    token: Option<String>,
    dir: PathBuf,
    deadline: Instant,
    progress: Progress,
}

enum Failure {
    NotFound,
    Retry(String),
    Fatal(Error),
}

/// Returns the `owner/name` in a command line argument, which can also be the address of the model's page.
pub fn repository(argument: &str) -> Result<&str, Error> {
    let name = argument.strip_prefix("https://huggingface.co/").map_or(argument, |name| name.trim_end_matches('/'));
    let is_part = |part: &str| {
        part.starts_with(|c: char| c.is_ascii_alphanumeric())
            && part.chars().all(|c| c.is_ascii_alphanumeric() || "-_.".contains(c))
    };
    if name.len() <= NAME_BYTES_MAX && name.split('/').count() <= 2 && name.split('/').all(is_part) {
        return Ok(name);
    }
    Err(Error::Unsupported(format!(
        "{argument:?} is neither a folder nor a model name such as sentence-transformers/all-MiniLM-L6-v2"
    )))
}

impl Hub {
    /// Prepares to download the files of `repository` into `dir`.
    pub fn new(
        endpoint: &str,
        proxy: Option<Proxy>,
        repository: &str,
        token: Option<&str>,
        dir: PathBuf,
        progress: Progress,
    ) -> Result<Hub, Error> {
        let endpoint =
            Some(endpoint.trim().trim_end_matches('/')).filter(|e| !e.is_empty()).unwrap_or(DEFAULT_ENDPOINT);
        let scheme = endpoint.parse::<Uri>().ok().and_then(|uri| uri.scheme_str().map(str::to_owned));
        if !matches!(scheme.as_deref(), Some("http" | "https")) {
            return Err(Error::Unsupported("--hub and HF_ENDPOINT must be a URL that starts with https://".to_owned()));
        }
        let tls = TlsConfig::builder()
            .root_certs(RootCerts::PlatformVerifier)
            .unversioned_rustls_crypto_provider(Arc::new(rustls::crypto::ring::default_provider()));
        let config = Agent::config_builder()
            .tls_config(tls.build())
            .proxy(proxy)
            .https_only(scheme.as_deref() == Some("https"))
            .http_status_as_error(false)
            .user_agent(concat!("everdesk/", env!("CARGO_PKG_VERSION")))
            // Large files redirect to a CDN, which must not receive the token.
            .redirect_auth_headers(RedirectAuthHeaders::SameHost)
            .timeout_resolve(Some(CONNECT_TIMEOUT))
            .timeout_connect(Some(CONNECT_TIMEOUT))
            .timeout_per_read(Some(READ_TIMEOUT));
        Ok(Hub {
            agent: config.build().into(),
            base: format!("{endpoint}/{repository}/resolve/main"),
            token: token.map(str::trim).filter(|token| !token.is_empty()).map(str::to_owned),
            dir,
            deadline: Instant::now() + TOTAL_TIMEOUT,
            progress,
        })
    }

    /// Downloads the part of a file after `received` bytes, and updates that number.
    fn download(&self, file: &str, path: &Path, bytes_max: u64, received: &mut u64) -> Result<(), Failure> {
        let response = self.request(file, *received)?;
        if response.status() != StatusCode::PARTIAL_CONTENT {
            *received = 0;
        }
        let too_large = || Failure::Fatal(Error::TooLarge { file: file.to_owned(), bytes_max });
        let total = response.body().content_length().map(|len| len.saturating_add(*received));
        if total > Some(bytes_max) {
            return Err(too_large());
        }
        let cannot_write = |cause| Failure::Fatal(Error::io("write", path)(cause));
        let mut out = File::options().create(true).append(true).open(path).map_err(cannot_write)?;
        out.set_len(*received).map_err(cannot_write)?;
        let mut step = self.progress.step(&format!("Downloading {file}"), total);
        step.advance(*received);
        let (mut body, mut buffer) = (response.into_body().into_reader(), vec![0; 64 << 10]);
        loop {
            let len = body.read(&mut buffer).map_err(|error| Failure::Retry(error.to_string()))?;
            if len == 0 {
                return Ok(());
            }
            *received += len as u64;
            if *received > bytes_max {
                return Err(too_large());
            }
            out.write_all(&buffer[..len]).map_err(cannot_write)?;
            step.advance(len as u64);
        }
    }

    fn request(&self, file: &str, offset: u64) -> Result<Response<Body>, Failure> {
        let time_left = self.deadline.saturating_duration_since(Instant::now());
        let mut request =
            self.agent.get(format!("{}/{file}", self.base)).config().timeout_global(Some(time_left)).build();
        if let Some(token) = &self.token {
            request = request.header("authorization", format!("Bearer {token}"));
        }
        if offset > 0 {
            request = request.header("range", format!("bytes={offset}-"));
        }
        let response = request.call().map_err(|error| Failure::Retry(error.to_string()))?;
        let header = |name| response.headers().get(name).and_then(|value| value.to_str().ok()).unwrap_or_default();
        let fatal = |reason: String| Err(Failure::Fatal(Error::Download { file: file.to_owned(), reason }));
        match response.status().as_u16() {
            200 if header("content-type").starts_with("text/html") => {
                fatal("the server returned a web page; check HF_ENDPOINT and your proxy".to_owned())
            }
            200 => Ok(response),
            206 if header("content-range").starts_with(&format!("bytes {offset}-")) => Ok(response),
            404 => Err(Failure::NotFound),
            status @ (401 | 403) => fatal(format!(
                "access was denied (HTTP {status}); check the model's name, and set HF_TOKEN if the model is private or gated"
            )),
            status => Err(Failure::Retry(format!("the server returned HTTP {status}"))),
        }
    }
}

impl Source for Hub {
    fn fetch(&self, file: &str, bytes_max: u64) -> Result<Option<PathBuf>, Error> {
        let path = self.dir.join(file.replace('/', "-"));
        let (mut received, mut furthest, mut attempts) = (0, 0, 0);
        loop {
            let reason = match self.download(file, &path, bytes_max, &mut received) {
                Ok(()) => return Ok(Some(path)),
                Err(Failure::NotFound) => return Ok(None),
                Err(Failure::Fatal(error)) => return Err(error),
                Err(Failure::Retry(reason)) => reason,
            };
            attempts += usize::from(received <= furthest);
            furthest = furthest.max(received);
            if attempts == ATTEMPTS_MAX {
                let advice = "check your connection, set HF_ENDPOINT to a mirror, or install from a folder";
                return Err(Error::Download { file: file.to_owned(), reason: format!("{reason}; {advice}") });
            }
        }
    }
}
