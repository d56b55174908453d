//! Parses the address of a node: `host:port`, or an `http` or `https` URL with an optional path prefix.
//! Invariant: a list of nodes uses HTTPS for all of them or for none, so a failover never drops the encryption.

use proto::client::{ErrorCode, ErrorInfo};
use reqwest::Url;
use rustls::pki_types::ServerName;

#[derive(Debug)]
pub(crate) struct Address {
    /// The text from the application.
    pub original: String,
    /// The URL to which the paths of routes are appended. It has no trailing slash.
    pub base_url: String,
    pub host_and_port: String,
    /// The name that the certificate must have, or `None` for plain HTTP.
    pub tls_name: Option<ServerName<'static>>,
}

impl Address {
    /// # Errors
    /// The URL is invalid. The message does not repeat it, because it may contain a password.
    pub fn parse(text: &str) -> Result<Address, ErrorInfo<'static>> {
        let original = text.to_owned();
        if !text.contains("://") {
            let base_url = format!("http://{text}");
            return Ok(Address { original, base_url, host_and_port: text.to_owned(), tls_name: None });
        }
        let url = Url::parse(text).map_err(|error| invalid(format!("the node's URL is invalid: {error}")))?;
        let ("http" | "https", Some(host), Some(port)) = (url.scheme(), url.host_str(), url.port_or_known_default())
        else {
            return Err(invalid("the node's URL must start with https:// or http://"));
        };
        if !url.username().is_empty() || url.password().is_some() || url.query().is_some() || url.fragment().is_some() {
            return Err(invalid("the node's URL must not contain a user name, password, query or fragment"));
        }
        let tls_name =
            (url.scheme() == "https").then(|| ServerName::try_from(host.trim_matches(['[', ']']).to_owned()));
        Ok(Address {
            original,
            base_url: url.as_str().trim_end_matches('/').to_owned(),
            host_and_port: format!("{host}:{port}"),
            tls_name: tls_name.transpose().map_err(|_| invalid("the node's URL has an invalid host name"))?,
        })
    }

    /// # Errors
    /// A URL is invalid, or only some of the nodes use HTTPS.
    pub fn parse_all(nodes: &[String]) -> Result<Vec<Address>, ErrorInfo<'static>> {
        let addresses = nodes.iter().map(|node| Address::parse(node)).collect::<Result<Vec<_>, _>>()?;
        if addresses.iter().any(Address::is_https) && !addresses.iter().all(Address::is_https) {
            return Err(invalid("if one node's address starts with https://, all of them must"));
        }
        Ok(addresses)
    }

    pub fn is_https(&self) -> bool {
        self.tls_name.is_some()
    }

    pub fn websocket_url(&self) -> String {
        // This also turns `https` into `wss`.
        format!("{}/v1/ws", self.base_url.replacen("http", "ws", 1))
    }
}

fn invalid(message: impl Into<String>) -> ErrorInfo<'static> {
    ErrorInfo::new(ErrorCode::BadRequest, message.into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_give_the_socket_the_url_and_the_certificate_name() {
        for (text, socket, url, name) in [
            ("n1:8080", "n1:8080", "ws://n1:8080/v1/ws", None),
            ("http://chat.test", "chat.test:80", "ws://chat.test/v1/ws", None),
            ("HTTPS://Chat.test/", "chat.test:443", "wss://chat.test/v1/ws", Some("chat.test")),
            ("https://shop.test:8443/desk/", "shop.test:8443", "wss://shop.test:8443/desk/v1/ws", Some("shop.test")),
            ("https://[::1]:8443", "[::1]:8443", "wss://[::1]:8443/v1/ws", Some("::1")),
        ] {
            let address = Address::parse(text).unwrap();
            assert_eq!(address.host_and_port, socket);
            assert_eq!(address.websocket_url(), url);
            assert_eq!(address.tls_name.as_ref().map(ServerName::to_str).as_deref(), name);
        }
    }

    #[test]
    fn invalid_urls_are_refused_without_repeating_them() {
        for text in ["https://", "wss://a.test", "https://ann:secret@a.test", "https://a.test/?secret", "http://a:b"] {
            let message = Address::parse(text).unwrap_err().message;
            assert!(message.starts_with("the node's URL") && !message.contains("secret"), "{text}: {message}");
        }
    }

    #[test]
    fn a_list_cannot_mix_https_and_plain_http() {
        let is_valid = |nodes: [&str; 2]| Address::parse_all(&nodes.map(str::to_owned)).is_ok();
        assert!(is_valid(["https://a.test", "https://b.test"]) && is_valid(["http://a.test", "b.test:80"]));
        assert!(!is_valid(["https://a.test", "http://b.test"]) && !is_valid(["a.test:443", "https://b.test"]));
    }
}
