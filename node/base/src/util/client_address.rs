//! Finds the address of the client that sent a request.
//! Invariant: an `X-Forwarded-For` entry is trusted only if one of the operator's trusted proxies wrote it.

use actix_web::HttpRequest;
use actix_web::dev::RequestHead;
use ipnet::IpNet;
use std::net::{IpAddr, Ipv6Addr, SocketAddr};

/// The header in which proxies write the address of their client.
const FORWARDED: &str = "x-forwarded-for";

/// The client's address. `trusted` holds the networks of the operator's proxies.
pub fn of(request: &HttpRequest, trusted: &[IpNet]) -> Option<IpAddr> {
    of_head(request.head(), trusted)
}

/// The same as [`of`], for a request that has not reached the routes yet.
pub fn of_head(head: &RequestHead, trusted: &[IpNet]) -> Option<IpAddr> {
    let values = head.headers.get_all(FORWARDED).filter_map(|value| value.to_str().ok());
    let hops: Vec<&str> = values.flat_map(|value| value.split(',')).collect();
    Some(first_untrusted(head.peer_addr?.ip(), &hops, trusted))
}

/// Whether the request has a header in which a proxy names its client.
pub fn is_forwarded(request: &HttpRequest) -> bool {
    [FORWARDED, "forwarded", "x-real-ip"].into_iter().any(|name| request.headers().contains_key(name))
}

/// Returns the part of an address that limits apply to. For IPv6 this is the /64, because each subscriber has at least
/// that many addresses.
pub fn network_of(address: IpAddr) -> IpAddr {
    match address.to_canonical() {
        IpAddr::V6(v6) => IpAddr::V6(Ipv6Addr::from_bits(v6.to_bits() >> 64 << 64)),
        v4 => v4,
    }
}

/// The network by which a client is rate limited. Private addresses have none, because they are often a proxy that was
/// not configured as trusted.
pub fn public_network(address: IpAddr) -> Option<IpAddr> {
    crate::util::geo::is_public(address.to_canonical()).then(|| network_of(address))
}

/// The nearest address that is not a trusted proxy. `hops` holds the header's entries, with the nearest last.
fn first_untrusted(peer: IpAddr, hops: &[&str], trusted: &[IpNet]) -> IpAddr {
    let mut address = peer.to_canonical();
    for hop in hops.iter().rev() {
        let hop = hop.trim();
        let with_port = || hop.parse::<SocketAddr>().ok().map(|address| address.ip());
        let written = hop.parse::<IpAddr>().ok().or_else(with_port);
        match written.filter(|_| trusted.iter().any(|network| network.contains(&address))) {
            Some(before) => address = before.to_canonical(),
            None => break,
        }
    }
    address
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_in_one_client_network_count_as_one() {
        let network = |text: &str| network_of(text.parse().unwrap()).to_string();
        assert_eq!(network("2001:db8:1:2:3:4:5:6"), "2001:db8:1:2::");
        assert_eq!((network("::ffff:192.0.2.1"), network("192.0.2.2")), ("192.0.2.1".into(), "192.0.2.2".into()));
    }

    #[test]
    fn forwarded_header_is_trusted_only_from_trusted_proxies() {
        let trusted_proxies: Vec<IpNet> = vec!["10.0.0.0/8".parse().unwrap()];
        for (peer, hops, client) in [
            ("192.0.2.1", vec!["198.51.100.7"], "192.0.2.1"),
            ("10.0.0.1", vec!["198.51.100.7"], "198.51.100.7"),
            ("10.0.0.1", vec!["1.1.1.1", " 198.51.100.7 "], "198.51.100.7"),
            ("10.0.0.1", vec!["198.51.100.7", "10.0.0.2"], "198.51.100.7"),
            ("10.0.0.1", vec!["198.51.100.7:4711"], "198.51.100.7"),
            ("10.0.0.1", vec!["nonsense"], "10.0.0.1"),
            ("10.0.0.1", vec![], "10.0.0.1"),
            ("::ffff:192.0.2.1", vec![], "192.0.2.1"),
        ] {
            assert_eq!(
                first_untrusted(peer.parse().unwrap(), &hops, &trusted_proxies).to_string(),
                client,
                "{peer} {hops:?}"
            );
        }
    }
}
