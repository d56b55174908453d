//! Chooses the proxy of a request from the environment, for this client and for the command line.
//! Invariant: a request to a loopback address uses no proxy, and a plain HTTP request does not use `HTTPS_PROXY`.

use std::net::IpAddr;
use ureq::http::{Request, Response, Uri};
use ureq::middleware::MiddlewareNext;
use ureq::{Body, Proxy, ProxyProtocol, RequestExt, SendBody};

/// The first variable that names an HTTP proxy wins.
const HTTPS_VARIABLES: [&str; 6] = ["ALL_PROXY", "all_proxy", "HTTPS_PROXY", "https_proxy", "HTTP_PROXY", "http_proxy"];
const HTTP_VARIABLES: [&str; 4] = ["ALL_PROXY", "all_proxy", "HTTP_PROXY", "http_proxy"];

/// Sets the proxy of each request of an agent. Without it, ureq sends every request to the first proxy that it finds.
/// # Errors
/// Those of the request.
pub fn middleware(request: Request<SendBody<'_>>, next: MiddlewareNext<'_>) -> Result<Response<Body>, ureq::Error> {
    let proxy = for_uri(request.uri());
    let config = request.middleware_config().expect("ureq attaches the agent before it calls middleware");
    next.handle(config.proxy(proxy).build())
}

/// Returns the proxy for a request and its redirects. A host that must be reached directly is in its bypass list.
pub fn for_uri(uri: &Uri) -> Option<Proxy> {
    choose(uri, |name| std::env::var(name).ok())
}

fn choose(uri: &Uri, variable: impl Fn(&str) -> Option<String>) -> Option<Proxy> {
    let is_supported = |proxy: &Proxy| matches!(proxy.protocol(), ProxyProtocol::Http | ProxyProtocol::Https);
    let first = |names: &[&str]| names.iter().filter_map(|name| Proxy::new(&variable(name)?).ok()).find(is_supported);
    let proxy = first(if uri.scheme_str() == Some("http") { &HTTP_VARIABLES[..] } else { &HTTPS_VARIABLES[..] });
    let direct_host = uri.host().filter(|host| proxy.is_none() || is_loopback(host));
    // A server that is reached directly can redirect a download to a host that needs the proxy.
    let proxy = proxy.or_else(|| first(&HTTPS_VARIABLES))?;

    let mut builder = Proxy::builder(proxy.protocol()).host(proxy.host()).port(proxy.port());
    if let Some(username) = proxy.username() {
        builder = builder.username(username);
    }
    if let Some(password) = proxy.password() {
        builder = builder.password(password);
    }
    let listed = variable("NO_PROXY").or_else(|| variable("no_proxy")).unwrap_or_default();
    let bypassed = listed.split(',').map(str::trim).chain(["localhost", "127.0.0.1", "[::1]"]).chain(direct_host);
    bypassed.fold(builder, |builder, host| builder.no_proxy(host)).build().ok()
}

/// Also true for an unspecified address such as `0.0.0.0`, which connects to this machine.
fn is_loopback(host: &str) -> bool {
    match host.trim_matches(['[', ']']).parse::<IpAddr>() {
        Ok(address) => address.to_canonical().is_loopback() || address.is_unspecified(),
        Err(_) => {
            host.trim_end_matches('.').rsplit('.').next().is_some_and(|last| last.eq_ignore_ascii_case("localhost"))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn chosen(url: &str, variables: &[(&str, &str)]) -> Option<Proxy> {
        let variable = |name: &str| variables.iter().find(|(key, _)| *key == name).map(|(_, value)| value.to_string());
        choose(&url.parse().unwrap(), variable)
    }

    /// Returns the port of the proxy that a request would use. Nothing is sent.
    fn proxy_port(url: &str, variables: &[(&str, &str)]) -> Option<u16> {
        chosen(url, variables).filter(|proxy| !proxy.is_no_proxy(&url.parse().unwrap())).map(|proxy| proxy.port())
    }

    #[test]
    fn loopback_addresses_use_no_proxy() {
        for host in ["127.0.0.1", "127.8.0.2", "[::1]", "[::ffff:127.0.0.1]", "0.0.0.0", "LocalHost", "a.localhost."] {
            for name in HTTPS_VARIABLES {
                for scheme in ["http", "https"] {
                    let url = format!("{scheme}://{host}:9080/");
                    assert_eq!(proxy_port(&url, &[(name, "proxy.test:1")]), None, "{url} {name}");
                }
            }
        }
    }

    #[test]
    fn remote_addresses_use_the_proxy_for_their_scheme() {
        let (https, http) = (("HTTPS_PROXY", "proxy.test:1"), ("http_proxy", "proxy.test:2"));
        let ports = |variables: &[(&str, &str)]| {
            ["http://localhost.shop.test", "https://localhost.shop.test"].map(|url| proxy_port(url, variables))
        };
        assert_eq!(ports(&[https]), [None, Some(1)]);
        assert_eq!(ports(&[https, http]), [Some(2), Some(1)]);
        assert_eq!(ports(&[http]), [Some(2), Some(2)]);
        assert_eq!(ports(&[https, ("ALL_PROXY", "proxy.test:3")]), [Some(3), Some(3)]);
        assert_eq!(ports(&[https, http, ("NO_PROXY", "other.test, .shop.test")]), [None, None]);
        assert_eq!(ports(&[("ALL_PROXY", "socks5://proxy.test:4")]), [None, None]);
    }

    #[test]
    fn redirect_from_loopback_to_a_remote_host_uses_the_proxy() {
        let proxy = chosen("http://127.0.0.1:3000", &[("HTTPS_PROXY", "http://ann:p%40ss@proxy.test:1")]).unwrap();
        assert!(!proxy.is_no_proxy(&"https://files.test/a".parse().unwrap()));
        assert_eq!((proxy.host(), proxy.username(), proxy.password()), ("proxy.test", Some("ann"), Some("p@ss")));
    }
}
