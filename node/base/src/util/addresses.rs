//! Reads addresses and networks in the ways in which people write them.
//! Invariant: an error says what to type.

use ipnet::IpNet;
use serde::{Deserialize, Deserializer};
use std::net::{IpAddr, Ipv4Addr, SocketAddr};

/// Reads an address to listen on. `localhost` is this machine; `*` or no host means all addresses.
/// # Errors
/// What to type.
pub fn listen_address(text: &str) -> Result<SocketAddr, String> {
    let text = text.trim();
    let of_host = || {
        let (host, port) = text.rsplit_once(':')?;
        let ip = match host {
            "localhost" => Ipv4Addr::LOCALHOST,
            "" | "*" => Ipv4Addr::UNSPECIFIED,
            _ => return None,
        };
        Some(SocketAddr::from((ip, port.parse::<u16>().ok()?)))
    };
    let address = text.parse::<SocketAddr>().ok().or_else(of_host);
    address.ok_or_else(|| {
        "use IP:PORT, e.g. 127.0.0.1:8080 for this machine only, or 0.0.0.0:8080 for all addresses".to_owned()
    })
}

/// Reads a network. An address without a mask is that one address.
/// # Errors
/// What to type.
pub fn network(text: &str) -> Result<IpNet, String> {
    let text = text.trim();
    let address = || text.parse::<IpAddr>().ok().map(IpNet::from);
    let network = text.parse::<IpNet>().ok().or_else(address);
    network.ok_or_else(|| "use an address or a network, e.g. 10.0.0.7 or 10.0.0.0/8".to_owned())
}

/// Reads a network in a field of a JSON body.
/// # Errors
/// Those of [`network`].
pub fn deserialize_network<'de, D: Deserializer<'de>>(from: D) -> Result<IpNet, D::Error> {
    network(&String::deserialize(from)?).map_err(serde::de::Error::custom)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ordinary_spellings_of_addresses_are_taken() {
        for (written, meant) in [
            ("127.0.0.1:8080", "127.0.0.1:8080"),
            ("[::1]:80", "[::1]:80"),
            (" localhost:8080", "127.0.0.1:8080"),
            (":8080", "0.0.0.0:8080"),
            ("*:0", "0.0.0.0:0"),
        ] {
            assert_eq!(listen_address(written).unwrap().to_string(), meant, "{written}");
        }
        for wrong in ["8080", "127.0.0.1", "everywhere:80", "localhost:http", ":70000", ""] {
            assert!(listen_address(wrong).unwrap_err().contains("IP:PORT"), "{wrong}");
        }
        for (written, meant) in [("127.0.0.1", "127.0.0.1/32"), (" 10.0.0.0/8", "10.0.0.0/8"), ("::1", "::1/128")] {
            assert_eq!(network(written).unwrap().to_string(), meant, "{written}");
        }
        for wrong in ["", "10.0.0", "10.0.0.0/33", "proxy.example"] {
            assert!(network(wrong).unwrap_err().contains("10.0.0.0/8"), "{wrong}");
        }
    }
}
