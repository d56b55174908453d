//! Sends HTTP requests to addresses that users chose, such as webhooks and the push services of browsers.
//! Invariant: it connects only to validated addresses, even if a name resolves differently later or a receiver
//! redirects. For requests through the operator's proxy, see `proxy`.

mod proxy;
mod redirects;
mod tunnel;

pub use proxy::{OutboundProxy, with_outbound_proxy};
pub use redirects::Redirects;

use crate::isolation;
use actix_web::http::header::HttpDate;
use host::FetchError;
use ipnet::IpNet;
use proxy::ProxyClients;
use redirects::{REDIRECTS_MAX, keeps_origin};
use reqwest::dns::{Addrs, Name, Resolve, Resolving};
use reqwest::header::{HeaderMap, RETRY_AFTER};
use reqwest::redirect::Policy;
use reqwest::{Body, Client, StatusCode, Url};
use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::sync::{Arc, LazyLock};
use std::time::{Duration, Instant, SystemTime};
use url::Host;

/// The connect timeout.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);
/// The connect timeout with a proxy, which includes its own connection to the receiver.
const PROXY_CONNECT_TIMEOUT: Duration = Duration::from_secs(6);
/// The timeout for a complete response. It is the shortest that Standard Webhooks allows.
pub const EGRESS_TIMEOUT: Duration = Duration::from_secs(15);
/// At most this many bytes of a response are read, so that the connection can be reused. The content is ignored.
const ANSWER_BYTES_MAX: usize = 64 << 10;
/// The maximum number of idle connections per receiver.
const IDLE_MAX: usize = 8;
/// The longest pause that a receiver may ask for.
const WAIT_MAX: Duration = Duration::from_secs(3_600);

/// Networks that are not public, in addition to all IPv6 addresses outside 2000::/3.
/// Source: IANA's registries of special-purpose addresses, November 2026.
const BLOCKED: [&str; 24] = [
    "0.0.0.0/8",
    "10.0.0.0/8",
    "100.64.0.0/10",
    "127.0.0.0/8",
    "169.254.0.0/16",
    "172.16.0.0/12",
    "192.0.0.0/24",
    "192.0.2.0/24",
    "192.31.196.0/24",
    "192.52.193.0/24",
    "192.88.99.0/24",
    "192.168.0.0/16",
    "192.175.48.0/24",
    "198.18.0.0/15",
    "198.51.100.0/24",
    "203.0.113.0/24",
    "224.0.0.0/3",
    // Azure serves machine metadata here, in addition to 169.254.169.254.
    "168.63.129.16/32",
    "2001::/23",
    "2001:db8::/32",
    // Teredo (in 2001::/23) and 6to4 addresses contain an IPv4 address to which a gateway would forward.
    "2002::/16",
    "2620:4f:8000::/48",
    "3fff::/20",
    "5f00::/16",
];

static BLOCKED_NETS: LazyLock<Vec<IpNet>> =
    LazyLock::new(|| BLOCKED.iter().map(|net| net.parse().expect("the list holds networks")).collect());

/// A private network that webhooks may call: `10.1.0.0/16` for all sites, `shop=10.1.0.0/16` for one.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AllowedNet {
    site: Option<String>,
    net: IpNet,
}

impl std::str::FromStr for AllowedNet {
    type Err = String;

    fn from_str(text: &str) -> Result<AllowedNet, String> {
        let text = text.trim();
        let (site, net) = text.split_once('=').map_or((None, text), |(site, net)| (Some(site.to_owned()), net));
        let net = crate::util::addresses::network(net);
        let net = net.map_err(|_| "use NETWORK or SITE=NETWORK, e.g. 10.1.0.0/16 or shop=10.1.0.0/16".to_owned())?;
        Ok(AllowedNet { site, net })
    }
}

/// The private networks that may be called: those for all sites, and those for individual sites.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Allowed(Vec<IpNet>, Vec<AllowedNet>);

/// The addresses of a host that may be called.
#[derive(Debug)]
pub struct CheckedAddresses {
    pub addresses: Vec<SocketAddr>,
    /// Whether all of them are in private networks, which only the operator can allow.
    pub allows_plain_text: bool,
}

impl Allowed {
    /// Allows the internet and these networks.
    pub fn new(also: Vec<AllowedNet>) -> Arc<Allowed> {
        let (by_site, for_all_sites): (Vec<_>, Vec<_>) = also.into_iter().partition(|one| one.site.is_some());
        Arc::new(Allowed(for_all_sites.into_iter().map(|one| one.net).collect(), by_site))
    }

    /// The networks that one site's webhooks may call. Returns `None` if the site has no networks of its own.
    pub fn of_site(&self, site: &str) -> Option<Arc<Allowed>> {
        let own = self.1.iter().filter(|one| one.site.as_deref() == Some(site)).map(|one| one.net);
        let all: Vec<IpNet> = self.0.iter().copied().chain(own).collect();
        (all.len() > self.0.len()).then(|| Arc::new(Allowed(all, Vec::new())))
    }

    fn has(&self, address: IpAddr) -> bool {
        let address = plain(address);
        self.0.iter().any(|net| net.contains(&address)) || is_public(address)
    }

    /// Resolves a host, for protocols other than HTTP. Connect to the result, because the name may resolve differently
    /// later.
    /// # Errors
    /// The host has no address that may be called.
    pub async fn resolve(&self, host: &str, port: u16) -> Result<CheckedAddresses, &'static str> {
        isolation::check()?;
        let found = tokio::time::timeout(EGRESS_TIMEOUT, tokio::net::lookup_host((host, port))).await;
        let found = found.ok().and_then(Result::ok).ok_or(NOT_RESOLVED)?;
        let addresses: Vec<SocketAddr> = found.filter(|address| self.has(address.ip())).collect();
        let allows_plain_text = addresses.iter().all(|address| !is_public(plain(address.ip())));
        if addresses.is_empty() { Err(NOT_ALLOWED) } else { Ok(CheckedAddresses { addresses, allows_plain_text }) }
    }

    /// Checks a URL, without resolving its name.
    /// # Errors
    /// Why the URL is rejected, as a phrase for an error message.
    pub fn check(&self, url: &Url) -> Result<(), &'static str> {
        if !matches!(url.scheme(), "http" | "https") {
            return Err("the URL must use http or https");
        }
        if !url.username().is_empty() || url.password().is_some() {
            return Err("the URL must not contain a user name or password");
        }
        let address = match url.host() {
            None => return Err("the URL must include a host"),
            Some(Host::Domain(_)) => return Ok(()),
            Some(Host::Ipv4(address)) => IpAddr::V4(address),
            Some(Host::Ipv6(address)) => IpAddr::V6(address),
        };
        if self.has(address) { Ok(()) } else { Err(NOT_ALLOWED) }
    }

    /// Like `check`, but requires HTTPS unless the host is an IP address in a network that the operator allowed.
    /// # Errors
    /// Those of `check`.
    pub fn check_secure(&self, url: &Url) -> Result<(), &'static str> {
        self.check(url)?;
        let address = match url.host() {
            Some(Host::Ipv4(address)) => Some(IpAddr::V4(address)),
            Some(Host::Ipv6(address)) => Some(IpAddr::V6(address)),
            _ => None,
        };
        let is_in_allowed_network =
            address.is_some_and(|address| self.0.iter().any(|net| net.contains(&plain(address))));
        if url.scheme() == "https" || is_in_allowed_network { Ok(()) } else { Err("the URL must use https") }
    }
}

/// Extracts the IPv4 address embedded in an IPv6 one, if any. On IPv6-only hosts, DNS64 maps every IPv4 receiver this
/// way.
/// Source: RFC 6052, section 2.1, the well-known prefix `64:ff9b::/96`.
fn plain(address: IpAddr) -> IpAddr {
    match address.to_canonical() {
        IpAddr::V6(v6) if v6.segments()[..6] == [0x64, 0xff9b, 0, 0, 0, 0] => {
            IpAddr::V4(Ipv4Addr::from_bits(v6.to_bits() as u32))
        }
        plain => plain,
    }
}

/// How many bytes of an error response are kept.
const ERROR_BODY_BYTES_MAX: usize = 512;

const NOT_ALLOWED: &str = "the address is not public and is not allowed by --webhook-allow";
const NOT_RESOLVED: &str = "the server's name could not be resolved";
const TIMED_OUT: &str = "it did not answer in time";
const USER_AGENT: &str = concat!("Everdesk/", env!("CARGO_PKG_VERSION"));

fn is_public(address: IpAddr) -> bool {
    let is_routed = match address {
        IpAddr::V4(address) => address != Ipv4Addr::BROADCAST,
        IpAddr::V6(address) => Ipv6Addr::segments(&address)[0] & 0xe000 == 0x2000,
    };
    is_routed && !BLOCKED_NETS.iter().any(|net| net.contains(&address))
}

/// Resolves names, and returns only addresses that may be called.
struct GuardedResolver(Arc<Allowed>);

impl Resolve for GuardedResolver {
    fn resolve(&self, name: Name) -> Resolving {
        let allowed = self.0.clone();
        Box::pin(async move {
            let found: Vec<SocketAddr> = tokio::net::lookup_host((name.as_str(), 0)).await?.collect();
            let permitted: Vec<SocketAddr> = found.into_iter().filter(|address| allowed.has(address.ip())).collect();
            if permitted.is_empty() {
                return Err(NOT_ALLOWED.into());
            }
            Ok(Box::new(permitted.into_iter()) as Addrs)
        })
    }
}

/// Sends requests to receivers outside of the cluster.
pub struct Egress {
    client: Client,
    allowed: Arc<Allowed>,
    redirects: Redirects,
    /// The clients for the hosts that do not bypass the operator's proxy.
    proxied: Option<ProxyClients>,
}

/// Why a request failed, and whether and when to retry it.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Failed {
    /// A human-readable reason. It is constant except for numbers and names of the receiver.
    pub why: String,
    /// The retry delay that the receiver requested.
    pub wait: Duration,
    /// The receiver is permanently gone (410), and nothing should be sent again.
    pub is_gone: bool,
    /// The status of the answer, if there was one.
    pub status: Option<u16>,
    /// The start of the response body, as the receiver sent it.
    pub body: String,
}

/// The HTTP clients for user-supplied URLs. A site with its own allowed networks has its own client.
#[derive(Default)]
pub struct EgressClients {
    shared: Option<Arc<Egress>>,
    by_site: BTreeMap<String, Arc<Egress>>,
    redirects: Redirects,
}

impl EgressClients {
    pub fn new(redirects: Redirects) -> EgressClients {
        EgressClients { redirects, ..EgressClients::default() }
    }

    /// Returns the site's client, or `None` if it could not be created.
    pub fn of_site(&mut self, site: &str, allowed: &Arc<Allowed>) -> Option<Arc<Egress>> {
        let own = allowed.of_site(site);
        let known = if own.is_some() { self.by_site.get(site) } else { self.shared.as_ref() };
        if let Some(known) = known {
            return Some(known.clone());
        }
        let is_own = own.is_some();
        let allowed = own.unwrap_or_else(|| allowed.clone());
        match Egress::new(allowed, self.redirects).map(Arc::new) {
            Ok(created) if is_own => Some(self.by_site.entry(site.to_owned()).or_insert(created).clone()),
            Ok(created) => Some(self.shared.insert(created).clone()),
            Err(error) => {
                tracing::error!(error, "webhooks and push services cannot be called from this node");
                None
            }
        }
    }
}

impl Egress {
    /// Creates the HTTP client.
    /// # Errors
    /// The machine's root certificates cannot be read.
    pub fn new(allowed: Arc<Allowed>, redirects: Redirects) -> Result<Egress, String> {
        Egress::with_proxy(allowed, redirects, OutboundProxy::installed())
    }

    fn with_proxy(
        allowed: Arc<Allowed>,
        redirects: Redirects,
        proxy: Option<Arc<OutboundProxy>>,
    ) -> Result<Egress, String> {
        // With a proxy, a redirect may need another client, so `execute` follows it.
        let policy = if proxy.is_some() { Policy::none() } else { redirects.policy(allowed.clone()) };
        let builder = client_builder().dns_resolver(Arc::new(GuardedResolver(allowed.clone()))).redirect(policy);
        let client = builder.build().map_err(|error| reason(&error))?;
        let proxied = proxy.map(|proxy| ProxyClients::new(proxy, allowed.clone())).transpose()?;
        Ok(Egress { client, allowed, redirects, proxied })
    }

    /// Creates a client that sends everything to an HTTP proxy. The proxy resolves names, so use it only for URLs that
    /// no user chose.
    /// # Errors
    /// The proxy's URL is invalid.
    pub fn through_proxy(url: &str) -> Result<Egress, String> {
        let proxy = reqwest::Proxy::all(proxy::parse_url(url)?).map_err(|error| reason(&error))?;
        let client = client_builder().proxy(proxy).redirect(Policy::none()).build().map_err(|error| reason(&error))?;
        Ok(Egress { client, allowed: Arc::default(), redirects: Redirects::Never, proxied: None })
    }

    /// Checks that this URL may be called and uses HTTPS.
    /// # Errors
    /// Those of `Allowed::check_secure`.
    pub fn check_secure(&self, url: &Url) -> Result<(), &'static str> {
        self.allowed.check_secure(url)
    }

    /// Sends any request, and returns once the response's headers have arrived.
    /// # Errors
    /// See `FetchError`.
    pub async fn send(&self, request: reqwest::Request) -> Result<reqwest::Response, FetchError> {
        self.allowed.check(request.url()).map_err(|why| FetchError::Refused(why.to_owned()))?;
        isolation::check().map_err(|why| FetchError::Failed(why.to_owned()))?;
        self.execute(request).await
    }

    /// The request's URL must have passed `Allowed::check`.
    async fn execute(&self, mut request: reqwest::Request) -> Result<reqwest::Response, FetchError> {
        let failed = |error: reqwest::Error| FetchError::Failed(reason(&error));
        let Some(proxied) = &self.proxied else {
            return self.client.execute(request).await.map_err(failed);
        };
        // The timeout covers all redirects.
        let (deadline, mut previous) = (Instant::now() + *request.timeout().unwrap_or(&EGRESS_TIMEOUT), Vec::new());
        loop {
            previous.push(request.url().clone());
            *request.timeout_mut() = Some(deadline.saturating_duration_since(Instant::now()));
            let copy = request.try_clone();
            let response = if proxied.proxy.is_direct(request.url()) {
                self.client.execute(request).await.map_err(failed)?
            } else {
                Box::pin(proxied.execute(request)).await?
            };
            let Some(copy) = copy else { return Ok(response) };
            match self.redirects.next_request(&self.allowed, &previous, copy, &response) {
                Ok(Some(next)) => request = next,
                Ok(None) => return Ok(response),
                Err(why) => return Err(FetchError::Failed(why.to_owned())),
            }
        }
    }

    /// Posts a body. Only a success status counts as delivered.
    /// # Errors
    /// `Failed`.
    pub async fn post(&self, url: Url, headers: HeaderMap, body: impl Into<Body>) -> Result<(), Failed> {
        let failed = |why: String| Failed { why, ..Failed::default() };
        self.allowed.check(&url).and_then(|()| isolation::check()).map_err(|why| failed(why.to_owned()))?;
        let request = self.client.post(url).headers(headers).body(body).build();
        let request = request.map_err(|error| failed(reason(&error)))?;
        let mut answer = Box::pin(self.execute(request)).await.map_err(|error| match error {
            FetchError::Refused(why) | FetchError::Failed(why) => failed(why),
            FetchError::Paused(wait) => Failed { wait, ..failed("the receiver has failed repeatedly".into()) },
        })?;
        let status = answer.status();
        let wait = retry_after_of(status, answer.headers(), SystemTime::now());
        let (mut read, mut start) = (0, Vec::new());
        while let Ok(Some(part)) = answer.chunk().await {
            start.extend(part.iter().take(ERROR_BODY_BYTES_MAX - start.len()));
            read += part.len();
            if read > ANSWER_BYTES_MAX {
                break;
            }
        }
        if status.is_success() {
            return Ok(());
        }
        let (why, is_gone) = (format!("status {}", status.as_u16()), status == StatusCode::GONE);
        Err(Failed {
            why,
            wait,
            is_gone,
            status: Some(status.as_u16()),
            body: String::from_utf8_lossy(&start).into_owned(),
        })
    }
}

/// Creates a client for an address that the operator chose. It uses the outbound proxy or else the system's, and
/// follows redirects only within an origin.
/// # Errors
/// The machine's root certificates cannot be read.
pub fn same_origin_client() -> Result<Client, String> {
    // An error means that the crypto provider is already installed.
    let _ = rustls::crypto::ring::default_provider().install_default();
    let policy = Policy::custom(|attempt| {
        let stays = attempt.previous().last().is_some_and(|from| keeps_origin(from, attempt.url()));
        if stays && attempt.previous().len() <= REDIRECTS_MAX { attempt.follow() } else { attempt.stop() }
    });
    with_outbound_proxy(Client::builder()).redirect(policy).build().map_err(|error| reason(&error))
}

fn client_builder() -> reqwest::ClientBuilder {
    // An error means that the crypto provider is already installed.
    let _ = rustls::crypto::ring::default_provider().install_default();
    Client::builder()
        .user_agent(USER_AGENT)
        .no_proxy()
        // A webhook's address may hold a secret, which must not reach the target of a redirect.
        .referer(false)
        .connect_timeout(CONNECT_TIMEOUT)
        .timeout(EGRESS_TIMEOUT)
        .pool_max_idle_per_host(IDLE_MAX)
}

/// The next part of a response's body.
/// # Errors
/// The connection broke or timed out.
pub async fn next_chunk(response: &mut reqwest::Response) -> Result<Option<bytes::Bytes>, FetchError> {
    response.chunk().await.map_err(|error| FetchError::Failed(reason(&error)))
}

/// Reads a response of up to `bytes_max` bytes.
/// # Errors
/// See `FetchError`.
pub async fn read_body(mut received: reqwest::Response, bytes_max: usize) -> Result<host::Response, FetchError> {
    let mut response = host::Response::default();
    (*response.status_mut(), *response.headers_mut()) = (received.status(), received.headers().clone());
    while let Some(part) = next_chunk(&mut received).await? {
        if response.body().len() + part.len() > bytes_max {
            return Err(FetchError::Refused(format!("the response exceeds {bytes_max} bytes")));
        }
        response.body_mut().extend_from_slice(&part);
    }
    Ok(response)
}

/// The retry delay that a busy receiver requests in `Retry-After`, as seconds or a date. Source: RFC 9110, section
/// 10.2.3.
fn retry_after_of(status: StatusCode, headers: &HeaderMap, now: SystemTime) -> Duration {
    let is_busy = matches!(status, StatusCode::TOO_MANY_REQUESTS | StatusCode::SERVICE_UNAVAILABLE);
    let text =
        headers.get(RETRY_AFTER).filter(|_| is_busy).and_then(|value| value.to_str().ok()).unwrap_or_default().trim();
    let wait = match (text.parse(), text.parse::<HttpDate>()) {
        (Ok(seconds), _) => Duration::from_secs(seconds),
        // A date in the past means no delay.
        (_, Ok(date)) => SystemTime::from(date).duration_since(now).unwrap_or_default(),
        _ => Duration::ZERO,
    };
    wait.min(WAIT_MAX)
}

/// The innermost reason. It leaves out the URL, which may hold a secret.
fn reason(error: &reqwest::Error) -> String {
    if error.is_timeout() { TIMED_OUT.to_owned() } else { innermost_reason(error) }
}

fn innermost_reason(error: &dyn std::error::Error) -> String {
    let mut inner = error.source();
    while let Some(deeper) = inner.and_then(std::error::Error::source) {
        inner = Some(deeper);
    }
    inner.map_or_else(|| "the request failed".to_owned(), ToString::to_string)
}

#[cfg(test)]
#[path = "egress_tests.rs"]
mod tests;
