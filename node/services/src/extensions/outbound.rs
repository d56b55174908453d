//! Sends the HTTP requests of extensions, with a circuit breaker for each site and receiver.

use host::{FetchError, NoSecret, Request, Response, SizedTimeout, ViaProxy};
use lru::LruCache;
use node_base::util::circuit_breaker::{Breaker, State};
use node_base::util::egress::{self, Allowed, EGRESS_TIMEOUT, Egress, EgressClients, Redirects};
use parking_lot::Mutex;
use std::num::NonZeroUsize;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::time::timeout;

/// The maximum number of receivers whose failures are tracked.
const BREAKERS_MAX: NonZeroUsize = NonZeroUsize::new(1_024).expect("not zero");
/// The maximum size of a response body, in bytes. It fits a file that a platform delivers.
const RESPONSE_BYTES_MAX: usize = proto::client::limits::ATTACHMENT_BYTES_MAX;
/// The slowest transfer of a file that does not time out: about half a Mbit/s.
const TRANSFER_BYTES_PER_S_MIN: u64 = 64 << 10;

/// The addresses that this node may call, and its clients for them.
pub struct Outbound {
    allowed: Arc<Allowed>,
    senders: Mutex<EgressClients>,
    senders_without_secret: Mutex<EgressClients>,
    proxy: Option<Arc<Egress>>,
    response_bytes_max: usize,
    /// By site name and origin.
    breakers: Mutex<LruCache<(String, String), Breaker>>,
}

/// A request that the circuit breaker has let through.
pub struct Attempt {
    egress: Arc<Egress>,
    request: reqwest::Request,
    key: (String, String),
    is_trial: bool,
}

impl Attempt {
    /// Sends the request. `within` also limits the reading of the response.
    pub async fn send(&self, within: Duration) -> Result<reqwest::Response, FetchError> {
        let mut request = self.request.try_clone().expect("the body is in memory");
        *request.timeout_mut() = Some(within);
        self.egress.send(request).await
    }

    /// Sends the request and reads the response, each within the time that its size needs.
    async fn transfer(&self, sent_bytes: u64, response_bytes_max: usize) -> Result<Response, FetchError> {
        let (timed_out, bytes_max) =
            (|| FetchError::Failed("the transfer timed out".into()), response_bytes_max as u64);
        let upload = transfer_timeout(sent_bytes);
        let head =
            timeout(upload, self.send(upload + transfer_timeout(bytes_max))).await.map_err(|_| timed_out())??;
        let download = transfer_timeout(head.content_length().unwrap_or(bytes_max).min(bytes_max));
        timeout(download, egress::read_body(head, response_bytes_max)).await.map_err(|_| timed_out())?
    }
}

fn transfer_timeout(bytes: u64) -> Duration {
    EGRESS_TIMEOUT + Duration::from_secs(bytes / TRANSFER_BYTES_PER_S_MIN)
}

impl Outbound {
    pub fn new(allowed: Arc<Allowed>) -> Outbound {
        Outbound {
            allowed,
            senders: Mutex::default(),
            senders_without_secret: Mutex::new(EgressClients::new(Redirects::AnyOrigin)),
            proxy: None,
            response_bytes_max: RESPONSE_BYTES_MAX,
            breakers: Mutex::new(LruCache::new(BREAKERS_MAX)),
        }
    }

    /// Plug-ins get smaller responses, and follow no redirect to a host that they do not list.
    pub fn for_plugins(allowed: Arc<Allowed>) -> Outbound {
        let senders = Mutex::new(EgressClients::new(Redirects::Never));
        Outbound { senders, response_bytes_max: plugins::RESPONSE_BYTES_MAX, ..Outbound::new(allowed) }
    }

    /// Sets the proxy for the requests that ask for one.
    /// # Errors
    /// The URL is not that of a proxy.
    pub fn with_proxy(self, url: Option<&str>) -> Result<Outbound, String> {
        Ok(Outbound { proxy: url.map(Egress::through_proxy).transpose()?.map(Arc::new), ..self })
    }

    pub fn has_proxy(&self) -> bool {
        self.proxy.is_some()
    }

    /// The addresses that a site may call.
    pub fn allowed_for(&self, site: &str) -> Arc<Allowed> {
        self.allowed.of_site(site).unwrap_or_else(|| self.allowed.clone())
    }

    /// A client that treats addresses and redirects like those of webhooks. It has no circuit breaker.
    pub fn webhook_client(&self, site: &str) -> Option<Arc<Egress>> {
        self.senders_without_secret.lock().of_site(site, &self.allowed)
    }

    pub async fn fetch(&self, site: &str, request: Request) -> Result<Response, FetchError> {
        self.fetch_within(site, request, EGRESS_TIMEOUT).await
    }

    pub async fn fetch_within(&self, site: &str, request: Request, within: Duration) -> Result<Response, FetchError> {
        let sent_bytes = request.extensions().get::<SizedTimeout>().map(|_| request.body().len() as u64);
        let attempt = self.admit(site, request)?;
        let response = match sent_bytes {
            Some(bytes) => Box::pin(attempt.transfer(bytes, self.response_bytes_max)).await,
            None => async { egress::read_body(attempt.send(within).await?, self.response_bytes_max).await }.await,
        };
        let is_healthy = match &response {
            Ok(response) => !response.status().is_server_error(),
            Err(error) => matches!(error, FetchError::Refused(_)),
        };
        self.record(&attempt, is_healthy);
        response
    }

    /// Checks the receiver's circuit breaker. Callers that stream the response use this, and then [`Outbound::record`].
    pub fn admit(&self, site: &str, request: Request) -> Result<Attempt, FetchError> {
        let has_secret = request.extensions().get::<NoSecret>().is_none();
        let senders = if has_secret { &self.senders } else { &self.senders_without_secret };
        let egress = match request.extensions().get::<ViaProxy>() {
            Some(_) => self.proxy.clone().ok_or("this node was started without --channel-proxy"),
            None => senders.lock().of_site(site, &self.allowed).ok_or("this node has no HTTP client"),
        };
        let egress = egress.map_err(|why| FetchError::Failed(why.into()))?;
        let request =
            reqwest::Request::try_from(request).map_err(|_| FetchError::Refused("the URL is invalid".into()))?;
        let key = (site.to_owned(), request.url().origin().ascii_serialization());
        let is_trial = self.with_breaker(&key, |breaker, now| match breaker.state(now) {
            State::Open(pause) => Err(FetchError::Paused(pause)),
            State::Trial => Ok(breaker.try_once(now, EGRESS_TIMEOUT)),
            State::Closed => Ok(false),
        })?;
        Ok(Attempt { egress, request, key, is_trial })
    }

    pub fn record(&self, attempt: &Attempt, is_healthy: bool) {
        self.with_breaker(&attempt.key, |breaker, now| breaker.record_result(now, is_healthy, attempt.is_trial));
    }

    fn with_breaker<T>(&self, key: &(String, String), work: impl FnOnce(&mut Breaker, Instant) -> T) -> T {
        let new = || Breaker::default().named("external APIs");
        work(self.breakers.lock().get_or_insert_mut_ref(key, new), Instant::now())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};

    async fn receiver(status: u16, body_bytes: usize) -> impl Fn() -> Request {
        serve(format!("{status} X"), body_bytes).await
    }

    /// Starts a server on loopback that answers every request alike. Returns a function that makes a request to it.
    /// `head` is the status, and optional header lines.
    async fn serve(head: String, body_bytes: usize) -> impl Fn() -> Request {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}/", listener.local_addr().unwrap());
        let head = format!("HTTP/1.1 {head}\r\nConnection: close\r\nContent-Length: {body_bytes}\r\n\r\n");
        let response = head + &"a".repeat(body_bytes);
        let mut server = tokio::task::JoinSet::new();
        server.spawn(async move {
            while let Ok((mut socket, _)) = listener.accept().await {
                let _ = socket.read(&mut [0; 4_096]).await;
                let _ = socket.write_all(response.as_bytes()).await;
            }
        });
        move || {
            assert!(!server.is_empty(), "the server runs as long as this function exists");
            let mut request = Request::default();
            *request.uri_mut() = url.parse().unwrap();
            request
        }
    }

    fn outbound() -> Outbound {
        Outbound::new(Allowed::new(vec!["shop=127.0.0.1/32".parse().unwrap()]))
    }

    #[tokio::test]
    async fn only_allowed_sites_can_call_an_address() {
        let request = receiver(404, 3).await;
        let response = outbound().fetch("shop", request()).await.unwrap();
        assert_eq!((response.status().as_u16(), response.body().as_slice()), (404, b"aaa".as_slice()));
        assert!(matches!(outbound().fetch("other", request()).await, Err(FetchError::Refused(_))));
    }

    #[tokio::test]
    async fn only_a_request_without_a_secret_follows_a_cross_origin_redirect() {
        let (outbound, elsewhere) = (outbound(), receiver(200, 0).await);
        for status in [307_u16, 308] {
            let redirected = serve(format!("{status} X\r\nLocation: {}", elsewhere().uri()), 0).await;
            assert_eq!(outbound.fetch("shop", redirected()).await.unwrap().status().as_u16(), status);
            let mut request = redirected();
            request.extensions_mut().insert(NoSecret);
            assert_eq!(outbound.fetch("shop", request).await.unwrap().status().as_u16(), 200);
        }
        let looping = serve("307 X\r\nLocation: /again".into(), 0).await;
        let followed = outbound.fetch("shop", looping()).await;
        assert!(matches!(followed, Err(FetchError::Failed(why)) if why == "too many redirects"));
    }

    #[tokio::test]
    async fn only_a_request_that_asks_for_it_uses_the_channel_proxy() {
        let (direct, proxy) = (receiver(200, 0).await, receiver(202, 0).await);
        let proxied = || {
            let mut request = direct();
            // This client accepts no private IP address.
            *request.uri_mut() = direct().uri().to_string().replace("127.0.0.1", "localhost").parse().unwrap();
            request.extensions_mut().insert(ViaProxy);
            request
        };
        assert!(matches!(outbound().fetch("shop", proxied()).await, Err(FetchError::Failed(_))));
        let outbound = outbound().with_proxy(Some(&proxy().uri().to_string())).unwrap();
        assert_eq!(outbound.fetch("shop", proxied()).await.unwrap().status().as_u16(), 202);
        assert_eq!(outbound.fetch("shop", direct()).await.unwrap().status().as_u16(), 200);
    }

    #[tokio::test]
    async fn a_response_over_the_limit_is_refused() {
        let request = receiver(200, RESPONSE_BYTES_MAX + 1).await;
        assert!(matches!(outbound().fetch("shop", request()).await, Err(FetchError::Refused(_))));
    }

    #[test]
    fn timeout_allows_the_largest_file_at_one_mbit_even_as_base64() {
        let needed = Duration::from_secs(RESPONSE_BYTES_MAX as u64 * 8 / 1_000_000);
        assert!(transfer_timeout(RESPONSE_BYTES_MAX as u64) > needed * 4 / 3);
        assert_eq!(transfer_timeout(1_000), EGRESS_TIMEOUT);
    }

    #[tokio::test]
    async fn a_failing_receiver_is_paused_and_others_are_not() {
        let (outbound, failing, healthy) = (outbound(), receiver(500, 0).await, receiver(200, 0).await);
        for _ in 0..8 {
            outbound.fetch("shop", failing()).await.unwrap();
        }
        assert!(matches!(outbound.fetch("shop", failing()).await, Err(FetchError::Paused(_))));
        assert!(outbound.fetch("shop", healthy()).await.is_ok());
    }
}
