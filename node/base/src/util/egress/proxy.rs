//! The operator's proxy for all outbound HTTP.
//! Invariant: for a URL that a user chose, the proxy gets an IP address that this node has checked. It resolves only the
//! names of the messaging platforms and those that the operator has listed.

use super::tunnel::{TunnelClient, system_lookup};
use super::{Allowed, PROXY_CONNECT_TIMEOUT, client_builder, reason};
use host::FetchError;
use ipnet::IpNet;
use reqwest::redirect::Policy;
use reqwest::{Client, ClientBuilder, NoProxy, Request, Response, Url};
use rustls::ClientConfig;
use rustls_platform_verifier::ConfigVerifierExt;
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

/// A proxy takes the `Host` header of a plain request from its URL, so the URL cannot hold the checked address.
const NEEDS_HTTPS: &str = "with --outbound-proxy, the URL must use https, or its host must be in --outbound-no-proxy";

/// The only reason given for a failed tunnel to a listed name. The real one could show an internal server's ports or
/// certificate.
const NO_TUNNEL: &str = "the proxy did not reach a server with a valid certificate for this name";

static CONFIGURED: OnceLock<Arc<OutboundProxy>> = OnceLock::new();

/// An HTTP proxy, and the hosts that bypass it. It has no `Debug` output, because its URL can hold a password.
pub struct OutboundProxy {
    url: Url,
    direct_networks: Vec<IpNet>,
    /// Each includes its subdomains.
    direct_domains: Vec<String>,
    /// The domains whose names the proxy resolves. Each includes its subdomains, and `*` stands for all.
    resolved_domains: Vec<String>,
}

impl OutboundProxy {
    /// `direct` lists the domains and networks that bypass the proxy, and `resolved` the domains that it resolves.
    /// # Errors
    /// What is wrong, beginning with the flag's name.
    pub fn new(url: &str, direct: &[String], resolved: &[String]) -> Result<OutboundProxy, String> {
        let url = parse_url(url).map_err(|why| format!("--outbound-proxy {why}"))?;
        let mut proxy = OutboundProxy {
            url,
            direct_networks: Vec::new(),
            direct_domains: Vec::new(),
            resolved_domains: Vec::new(),
        };
        for entry in direct.iter().map(|entry| entry.trim()).filter(|entry| !entry.is_empty()) {
            match (crate::util::addresses::network(entry), Host::parse(entry.trim_start_matches('.'))) {
                (Ok(network), _) => proxy.direct_networks.push(network),
                (_, Ok(Host::Domain(name))) if !name.contains('*') => proxy.direct_domains.push(name),
                _ => return Err("--outbound-no-proxy must list domains and networks, such as 10.0.0.0/8".into()),
            }
        }
        for entry in resolved.iter().map(|entry| entry.trim()).filter(|entry| !entry.is_empty()) {
            match Host::parse(entry.trim_start_matches('.')) {
                _ if entry == "*" => proxy.resolved_domains.push(entry.to_owned()),
                Ok(Host::Domain(name)) if !name.contains('*') => proxy.resolved_domains.push(name),
                _ => return Err("--outbound-proxy-resolves must list domains, such as example.com, or be *".into()),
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
            Some(Host::Domain(name)) => self.direct_domains.iter().any(|domain| is_in_domain(name, domain)),
            Some(Host::Ipv4(address)) => is_listed(address.into()),
            Some(Host::Ipv6(address)) => is_listed(address.into()),
            None => false,
        }
    }
}

/// Sends requests for URLs that users chose through the proxy.
pub(super) struct ProxyClients {
    pub(super) proxy: Arc<OutboundProxy>,
    /// Passes the URL's host to the proxy unchanged.
    by_host: Client,
    by_address: TunnelClient,
}

impl ProxyClients {
    pub(super) fn new(proxy: Arc<OutboundProxy>, allowed: Arc<Allowed>) -> Result<ProxyClients, String> {
        let builder = client_builder().connect_timeout(PROXY_CONNECT_TIMEOUT).redirect(Policy::none());
        let by_host = proxy.clone().apply(builder).build().map_err(|error| reason(&error))?;
        let tls = ClientConfig::with_platform_verifier().map_err(|error| error.to_string())?;
        let by_address = TunnelClient::new(&proxy.url, allowed, tls, system_lookup)?;
        Ok(ProxyClients { proxy, by_host, by_address })
    }

    /// The URL must have passed `Allowed::check`, which covers IP addresses, and must not bypass the proxy.
    pub(super) async fn execute(&self, request: Request) -> Result<Response, FetchError> {
        let name = request.url().domain();
        if name.is_some() && request.url().scheme() != "https" {
            return Err(FetchError::Refused(NEEDS_HTTPS.into()));
        }
        let is_fixed = name.is_none_or(|name| BUILT_IN_HOSTS.contains(&name));
        let covers = |domain: &String| domain == "*" || name.is_some_and(|name| is_in_domain(name, domain));
        let is_listed = self.proxy.resolved_domains.iter().any(covers);
        if !is_fixed && !is_listed {
            return self.by_address.execute(request).await.map_err(FetchError::Failed);
        }
        self.by_host.execute(request).await.map_err(|error| {
            FetchError::Failed(if !is_fixed && error.is_connect() { NO_TUNNEL.to_owned() } else { reason(&error) })
        })
    }
}

/// Adds the operator's proxy, or else the environment's, to a client for addresses that the operator chose.
pub fn with_outbound_proxy(builder: ClientBuilder) -> ClientBuilder {
    match OutboundProxy::installed() {
        Some(proxy) => proxy.apply(builder),
        None => with_environment_proxy(builder, |name| std::env::var(name).ok()),
    }
}

/// Reads the same variables as reqwest, which would also send requests for loopback addresses to the proxy.
fn with_environment_proxy(builder: ClientBuilder, variable: impl Fn(&str) -> Option<String>) -> ClientBuilder {
    let read = |name: &str| variable(name).or_else(|| variable(&name.to_lowercase()));
    let direct = format!("localhost,127.0.0.0/8,::1,0.0.0.0,{}", read("NO_PROXY").unwrap_or_default());
    let proxies = [
        read("HTTP_PROXY").map(reqwest::Proxy::http),
        read("HTTPS_PROXY").map(reqwest::Proxy::https),
        read("ALL_PROXY").map(reqwest::Proxy::all),
    ];
    let proxies = proxies.into_iter().flatten().filter_map(Result::ok);
    proxies.fold(builder.no_proxy(), |builder, proxy| builder.proxy(proxy.no_proxy(NoProxy::from_string(&direct))))
}

pub(super) fn parse_url(url: &str) -> Result<Url, &'static str> {
    let url = Url::parse(url).ok().filter(|url| matches!(url.scheme(), "http" | "https"));
    url.ok_or("must be a URL such as http://10.0.0.9:3128")
}

fn is_in_domain(name: &str, domain: &str) -> bool {
    name.strip_suffix(domain).is_some_and(|rest| rest.is_empty() || rest.ends_with('.'))
}

#[cfg(test)]
mod tests;
