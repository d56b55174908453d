//! The operator's proxy for all outbound HTTP.
//! Invariant: a URL that a user chose reaches the proxy only after this node has checked every address of its host.
//! The proxy resolves the name again, so a name needs HTTPS: a server at another address has no certificate for it.

use super::{Allowed, EGRESS_TIMEOUT, NOT_ALLOWED};
use host::FetchError;
use ipnet::IpNet;
use reqwest::{ClientBuilder, Url};
use std::net::IpAddr;
use std::sync::{Arc, OnceLock};
use url::Host;

/// The hosts of the messaging platforms. No user controls their addresses, and the local DNS may not know them.
const BUILT_IN_HOSTS: [&str; 7] = [
    "api.telegram.org",
    "api.weixin.qq.com",
    "graph.facebook.com",
    "lookaside.fbsbx.com",
    "open.feishu.cn",
    "open.larksuite.com",
    "qyapi.weixin.qq.com",
];

const NEEDS_HTTPS: &str = "with --outbound-proxy, the URL must use https, or its host must be in --outbound-no-proxy";

/// The only reason given for a failed tunnel. The real one could show an internal server's ports or certificate.
pub(super) const NO_TUNNEL: &str = "the proxy did not reach a server with a valid certificate for this name";

static CONFIGURED: OnceLock<Arc<OutboundProxy>> = OnceLock::new();

/// An HTTP proxy, and the hosts that bypass it. It has no `Debug` output, because its URL can hold a password.
pub struct OutboundProxy {
    url: Url,
    direct_networks: Vec<IpNet>,
    /// Each includes its subdomains.
    direct_domains: Vec<String>,
}

impl OutboundProxy {
    /// `direct` lists the domains and networks that bypass the proxy.
    /// # Errors
    /// What is wrong, beginning with the flag's name.
    pub fn new(url: &str, direct: &[String]) -> Result<OutboundProxy, String> {
        let url = parse_url(url).map_err(|why| format!("--outbound-proxy {why}"))?;
        let mut proxy = OutboundProxy { url, direct_networks: Vec::new(), direct_domains: Vec::new() };
        for entry in direct.iter().map(|entry| entry.trim()).filter(|entry| !entry.is_empty()) {
            match (crate::util::addresses::network(entry), Host::parse(entry.trim_start_matches('.'))) {
                (Ok(network), _) => proxy.direct_networks.push(network),
                (_, Ok(Host::Domain(name))) if !name.contains('*') => proxy.direct_domains.push(name),
                _ => return Err("--outbound-no-proxy must list domains and networks, such as 10.0.0.0/8".into()),
            }
        }
        Ok(proxy)
    }

    /// Sets the proxy of every client that the process creates from now on.
    pub fn install(proxy: Option<OutboundProxy>) {
        if let Some(proxy) = proxy {
            CONFIGURED.get_or_init(|| Arc::new(proxy));
        }
    }

    pub(super) fn installed() -> Option<Arc<OutboundProxy>> {
        CONFIGURED.get().cloned()
    }

    pub(super) fn apply(self: Arc<Self>, builder: ClientBuilder) -> ClientBuilder {
        builder.proxy(reqwest::Proxy::custom(move |to| (!self.is_direct(to)).then(|| self.url.clone())))
    }

    pub(super) fn is_direct(&self, url: &Url) -> bool {
        let is_listed = |address: IpAddr| self.direct_networks.iter().any(|network| network.contains(&address));
        match url.host() {
            Some(Host::Domain(name)) => self.direct_domains.iter().any(|domain| {
                name.strip_suffix(domain.as_str()).is_some_and(|rest| rest.is_empty() || rest.ends_with('.'))
            }),
            Some(Host::Ipv4(address)) => is_listed(address.into()),
            Some(Host::Ipv6(address)) => is_listed(address.into()),
            None => false,
        }
    }
}

/// Adds the operator's proxy, if there is one, to a client for addresses that the operator chose.
pub fn with_outbound_proxy(builder: ClientBuilder) -> ClientBuilder {
    match OutboundProxy::installed() {
        Some(proxy) => proxy.apply(builder),
        None => builder,
    }
}

pub(super) fn parse_url(url: &str) -> Result<Url, &'static str> {
    let url = Url::parse(url).ok().filter(|url| matches!(url.scheme(), "http" | "https"));
    url.ok_or("must be a URL such as http://10.0.0.9:3128")
}

/// Whether a user may control the address that the proxy finds for this URL. The HTTP client cannot open a tunnel to
/// the checked address and still ask for the name's certificate.
pub(super) fn may_change_address(url: &Url) -> bool {
    url.domain().is_some_and(|name| !BUILT_IN_HOSTS.contains(&name))
}

/// Checks a host name before the proxy gets it. `Allowed::check` covers IP addresses.
pub(super) async fn check_name(allowed: &Allowed, url: &Url) -> Result<(), FetchError> {
    let Some(Host::Domain(name)) = url.host() else { return Ok(()) };
    if url.scheme() != "https" {
        return Err(FetchError::Refused(NEEDS_HTTPS.into()));
    }
    if BUILT_IN_HOSTS.contains(&name) {
        return Ok(());
    }
    let found = tokio::time::timeout(EGRESS_TIMEOUT, tokio::net::lookup_host((name, 0))).await;
    let addresses: Vec<IpAddr> = found.into_iter().flatten().flatten().map(|address| address.ip()).collect();
    match () {
        () if addresses.is_empty() => Err(FetchError::Failed("the server's name could not be resolved".into())),
        // The proxy may pick any of them.
        () if addresses.into_iter().all(|address| allowed.has(address)) => Ok(()),
        () => Err(FetchError::Failed(NOT_ALLOWED.into())),
    }
}

#[cfg(test)]
mod tests;
