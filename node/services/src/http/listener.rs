//! Sets up a node's two HTTP listeners: how many connections they accept, and the security headers of each response.
//! Invariant: when the node is full, new clients get an "overloaded" error, and the admin listener still responds.

use actix_web::body::MessageBody;
use actix_web::dev::{ServiceRequest, ServiceResponse};
use actix_web::http::header::{self, HeaderMap, HeaderName, HeaderValue};
use actix_web::middleware::Next;
use node_sockets::push::SOCKETS_MAX;
use std::net::{SocketAddr, TcpListener};
use std::time::Duration;

/// How long an idle connection stays open. It exceeds the 60 s of nginx and of cloud load balancers, because the proxy
/// must close first. Otherwise a request that the proxy sends as the connection closes gets a 502.
pub const KEEP_ALIVE: Duration = Duration::from_secs(75);
/// The maximum connections besides sockets: requests, and connections that proxies keep open.
const REQUESTS_MAX: usize = 16_384;
/// Open files that are reserved for databases, search indexes, peers and administration.
const RESERVED_FILES_MAX: u64 = 8_192;

/// How many clients a node accepts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Capacity {
    /// The maximum connections on the client listener. Further ones wait in the kernel without a response.
    pub connections: usize,
    /// The maximum WebSockets among them. It is lower, so that a full node still has connections left to send an error.
    pub sockets: usize,
}

impl Capacity {
    /// Computes the capacity. `files`: how many files this process may open.
    pub fn of(files: u64) -> Capacity {
        let free = usize::try_from(files - RESERVED_FILES_MAX.min(files / 4)).unwrap_or(usize::MAX);
        let connections = free.min(SOCKETS_MAX + REQUESTS_MAX);
        Capacity { connections, sockets: SOCKETS_MAX.min(connections - connections / 16) }
    }

    /// The connections per thread, for this number of threads.
    pub fn per_worker(self, workers: usize) -> usize {
        self.connections.div_ceil(workers.max(1))
    }
}

/// The default Content-Security-Policy. A browser may display the response, and do nothing else.
const POLICY: &str = "default-src 'none'; frame-ancestors 'none'";

/// Pages below this path are embedded in frames on customers' sites. Their own policy lists the sites that may frame
/// them.
const EMBEDDABLE_PATH: &str = "/widget";

/// Adds the security headers that a response does not set itself. It wraps all routes of both listeners.
/// # Errors
/// Any error from the route.
pub async fn security_headers<B: MessageBody>(
    request: ServiceRequest,
    next: Next<B>,
) -> Result<ServiceResponse<B>, actix_web::Error> {
    let is_below =
        |path: &str| request.path().strip_prefix(path).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'));
    let may_be_framed = is_below(EMBEDDABLE_PATH);
    let mut response = next.call(request).await?;
    add_security_headers(response.headers_mut(), may_be_framed);
    Ok(response)
}

fn add_security_headers(headers: &mut HeaderMap, may_be_framed: bool) {
    let defaults: [(HeaderName, &'static str); 4] = [
        // Browsers must not guess the type of user content.
        (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
        // Tokens and conversations must not stay in caches.
        (header::CACHE_CONTROL, "no-store"),
        (header::REFERRER_POLICY, "no-referrer"),
        (header::CONTENT_SECURITY_POLICY, POLICY),
    ];
    for (name, value) in defaults {
        if !headers.contains_key(&name) {
            headers.insert(name, HeaderValue::from_static(value));
        }
    }
    let policy = headers.get(header::CONTENT_SECURITY_POLICY).and_then(|value| value.to_str().ok()).unwrap_or_default();
    if !may_be_framed
        && !policy.contains("frame-ancestors")
        && let Ok(full_policy) = HeaderValue::from_str(&format!("{policy}; frame-ancestors 'none'"))
    {
        headers.insert(header::CONTENT_SECURITY_POLICY, full_policy);
    }
}

/// Opens a port.
/// # Errors
/// The address is in use or not allowed.
pub fn bind(address: SocketAddr) -> anyhow::Result<TcpListener> {
    cluster::transport::listen(address).map_err(|error| {
        let is_denied = error.kind() == std::io::ErrorKind::PermissionDenied;
        let hint = if is_denied { " (ports below 1024 require the capability CAP_NET_BIND_SERVICE)" } else { "" };
        anyhow::Error::new(error).context(format!("cannot listen on {address}{hint}"))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn response_keeps_its_own_headers_and_gets_the_missing_ones() {
        let value_of = |headers: &HeaderMap, name: HeaderName| headers.get(name).unwrap().to_str().unwrap().to_owned();
        let mut headers = HeaderMap::new();
        add_security_headers(&mut headers, false);
        assert_eq!((headers.len(), value_of(&headers, header::CACHE_CONTROL).as_str()), (4, "no-store"));
        for (policy, may_be_framed, full_policy) in [
            ("sandbox", false, "sandbox; frame-ancestors 'none'"),
            ("default-src 'self'", true, "default-src 'self'"),
            ("frame-ancestors https://shop.example", false, "frame-ancestors https://shop.example"),
        ] {
            let mut headers = HeaderMap::new();
            headers.insert(header::CACHE_CONTROL, HeaderValue::from_static("private, max-age=3600"));
            headers.insert(header::CONTENT_SECURITY_POLICY, HeaderValue::from_static(policy));
            add_security_headers(&mut headers, may_be_framed);
            assert_eq!(value_of(&headers, header::CONTENT_SECURITY_POLICY), full_policy);
            assert_eq!(value_of(&headers, header::CACHE_CONTROL), "private, max-age=3600");
        }
    }

    #[test]
    fn full_node_has_spare_connections_for_error_responses() {
        for files in [256, 1_024, 65_536, 1 << 20, u64::MAX] {
            let Capacity { connections, sockets } = Capacity::of(files);
            assert!(sockets < connections && (connections as u64) < files, "{files}: {sockets} of {connections}");
        }
        assert_eq!(Capacity::of(1 << 20).sockets, SOCKETS_MAX, "the node's design limit");
        assert!(Capacity::of(1 << 20).per_worker(2) * 2 > SOCKETS_MAX, "the limit also holds with few cores");
    }
}
