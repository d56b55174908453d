//! Parses addresses and networks in their common notations.
//! Invariant: an error describes the expected format.

use ipnet::IpNet;
use serde::{Deserialize, Deserializer};
use std::net::{IpAddr, Ipv4Addr, SocketAddr};

/// Parses an address to listen on. `localhost` means loopback, and `*` or an empty host means all addresses.
/// # Errors
/// The text is not a valid address.
pub fn listen_address(text: &str) -> Result<SocketAddr, String> {
    let text = text.trim();
    let from_host_name = || {
        let (host, port) = text.rsplit_once(':')?;
        let ip = match host {
            "localhost" => Ipv4Addr::LOCALHOST,
            "" | "*" => Ipv4Addr::UNSPECIFIED,
            _ => return None,
        };
        Some(SocketAddr::from((ip, port.parse::<u16>().ok()?)))
    };
    let address = text.parse::<SocketAddr>().ok().or_else(from_host_name);
    address.ok_or_else(|| {
        "use IP:PORT, e.g. 127.0.0.1:8080 for this machine only, or 0.0.0.0:8080 for all addresses".to_owned()
    })
}

/// Parses a network. An address without a mask means that single address.
/// # Errors
/// The text is not a valid network.
pub fn network(text: &str) -> Result<IpNet, String> {
    let text = text.trim();
    let address = || text.parse::<IpAddr>().ok().map(IpNet::from);
    let network = text.parse::<IpNet>().ok().or_else(address);
    network.ok_or_else(|| "use an address or a network, e.g. 10.0.0.7 or 10.0.0.0/8".to_owned())
}

/// Deserializes a network from a field of a JSON body.
/// # Errors
/// Those of [`network`].
pub fn deserialize_network<'de, D: Deserializer<'de>>(from: D) -> Result<IpNet, D::Error> {
    network(&String::deserialize(from)?).map_err(serde::de::Error::custom)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn common_address_notations_are_accepted() {
        for (input, expected) in [
            ("127.0.0.1:8080", "127.0.0.1:8080"),
            ("[::1]:80", "[::1]:80"),
            (" localhost:8080", "127.0.0.1:8080"),
            (":8080", "0.0.0.0:8080"),
            ("*:0", "0.0.0.0:0"),
        ] {
            assert_eq!(listen_address(input).unwrap().to_string(), expected, "{input}");
        }
        for wrong in ["8080", "127.0.0.1", "everywhere:80", "localhost:http", ":70000", ""] {
            assert!(listen_address(wrong).unwrap_err().contains("IP:PORT"), "{wrong}");
        }
        for (input, expected) in [("127.0.0.1", "127.0.0.1/32"), (" 10.0.0.0/8", "10.0.0.0/8"), ("::1", "::1/128")] {
            assert_eq!(network(input).unwrap().to_string(), expected, "{input}");
        }
        for wrong in ["", "10.0.0", "10.0.0.0/33", "proxy.example"] {
            assert!(network(wrong).unwrap_err().contains("10.0.0.0/8"), "{wrong}");
        }
    }
}
