//! What a crawl needs from the node: its turn, the network and the document parser.

use crate::{Bots, document_parser};
use host::{FetchError, Response};
use http::header::IF_NONE_MATCH;
use knowledge::{FILE_BYTES_MAX, ImportOptions, Parsed};
use node_base::http::problem::Problem;
use node_base::util::egress;
use proto::ids::SiteId;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::SemaphorePermit;
use tokio::time::Instant;
use url::Url;

const RESPONSE_TIMEOUT: Duration = Duration::from_secs(60);

/// Tests implement this with a website in memory.
pub trait Client {
    /// Waits until `at`, and then until the node has room for another page.
    fn turn(&self, at: Instant) -> impl Future<Output = Option<SemaphorePermit<'_>>> + Send;
    /// Sends one request, and follows no redirect.
    fn get(&self, url: &Url, etag: Option<&str>) -> impl Future<Output = Result<Response, FetchError>> + Send;
    fn parse(&self, options: &ImportOptions, bytes: &[u8]) -> impl Future<Output = Result<Parsed, Problem>> + Send;
}

pub struct NodeClient {
    pub bots: Arc<Bots>,
    pub site: SiteId,
}

impl Client for NodeClient {
    async fn turn(&self, at: Instant) -> Option<SemaphorePermit<'_>> {
        tokio::time::sleep_until(at).await;
        self.bots.source_pages.acquire().await.ok()
    }

    async fn get(&self, url: &Url, etag: Option<&str>) -> Result<Response, FetchError> {
        let request =
            etag.into_iter().fold(http::Request::get(url.as_str()), |it, etag| it.header(IF_NONE_MATCH, etag));
        let request = request.body(Vec::new()).map_err(|_| FetchError::Refused("the URL is invalid".into()))?;
        let attempt = self.bots.source_outbound.admit(&self.bots.site_name(self.site), request)?;
        egress::read_body(attempt.send(RESPONSE_TIMEOUT).await?, FILE_BYTES_MAX).await.map_err(|error| match error {
            FetchError::Refused(_) => FetchError::Refused(format!(
                "the file exceeds {} MiB: split it into smaller files, or remove its images",
                FILE_BYTES_MAX >> 20
            )),
            error => error,
        })
    }

    async fn parse(&self, options: &ImportOptions, bytes: &[u8]) -> Result<Parsed, Problem> {
        let permit = self.bots.batch_permit(self.site).await;
        let _permit = permit.ok_or_else(|| Problem::unavailable("the node was busy with other imports"))?;
        document_parser::parse(options, bytes).await
    }
}
