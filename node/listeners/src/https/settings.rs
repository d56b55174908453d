//! The flags of `everdesk start` for HTTPS.
//! Invariant: HTTPS is off unless a flag names the source of its certificate.

use super::HTTPS_PORT;
use super::family::Family;
use super::files::Files;
use node_base::util::addresses::listen_address;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::PathBuf;

/// The maximum number of domains in one certificate, the same as at Let's Encrypt.
const DOMAINS_MAX: usize = 100;
const DOMAIN_BYTES_MAX: usize = 253;

#[derive(Debug, Clone, clap::Args)]
pub struct HttpsSettings {
    /// Domain to get an HTTPS certificate for, e.g. chat.example.com. The cluster orders and renews it with ACME, and accepts the certificate
    /// authority's terms of service for you. Use the same value on every node.
    #[arg(long, env = "EVERDESK_DOMAIN", value_name = "NAME", value_parser = domain, value_delimiter = ',')]
    pub domain: Vec<String>,
    /// Contact address for your account at the certificate authority.
    #[arg(long, env = "EVERDESK_ACME_EMAIL", value_name = "ADDRESS")]
    pub acme_email: Option<String>,
    /// Directory URL of the ACME certificate authority.
    #[arg(long, env = "EVERDESK_ACME_DIRECTORY", value_name = "URL", value_parser = directory, default_value = "https://acme-v02.api.letsencrypt.org/directory")]
    pub acme_directory: String,
    /// PEM file with the root certificates to trust for --acme-directory. Default: the system's root certificates.
    #[arg(long, env = "EVERDESK_ACME_ROOT_CERT", value_name = "FILE")]
    pub acme_root_cert: Option<PathBuf>,
    /// PEM file with the HTTPS certificate, followed by its intermediate certificates. Reloaded when it changes.
    #[arg(long, env = "EVERDESK_TLS_CERT", value_name = "FILE")]
    pub tls_cert: Option<PathBuf>,
    /// PEM file with the certificate's private key, without a passphrase. Reloaded when it changes.
    #[arg(long, env = "EVERDESK_TLS_KEY", value_name = "FILE")]
    pub tls_key: Option<PathBuf>,
    /// PEM file with an SM2 certificate and its intermediate certificates, for clients that offer the SM ciphers (RFC 8998). Reloaded when it changes.
    #[arg(long, env = "EVERDESK_SM_CERT", value_name = "FILE")]
    pub sm_cert: Option<PathBuf>,
    /// PEM file with the SM2 certificate's private key, without a passphrase. Reloaded when it changes.
    #[arg(long, env = "EVERDESK_SM_KEY", value_name = "FILE")]
    pub sm_key: Option<PathBuf>,
    /// Refuse HTTPS clients that do not offer the SM ciphers, which includes the usual browsers.
    #[arg(long, env = "EVERDESK_SM_ONLY")]
    pub sm_only: bool,
    /// Address to listen on for HTTPS clients. Default: 0.0.0.0:443 if --domain, --tls-cert or --sm-cert is set.
    #[arg(long, env = "EVERDESK_HTTPS_LISTEN", value_name = "IP:PORT", value_parser = listen_address)]
    pub https_listen: Option<SocketAddr>,
    /// Address on which plain HTTP requests are redirected to HTTPS. Default: port 80 if HTTPS uses port 443.
    #[arg(long, env = "EVERDESK_REDIRECT_LISTEN", value_name = "IP:PORT", value_parser = listen_address)]
    pub redirect_listen: Option<SocketAddr>,
    /// Expect a PROXY protocol header on HTTPS connections from --trusted-proxy, and take the client's address from it.
    #[arg(long, env = "EVERDESK_PROXY_PROTOCOL", requires = "trusted_proxy")]
    pub proxy_protocol: bool,
}

impl HttpsSettings {
    /// Checks that the flags are consistent.
    /// # Errors
    /// Names the flag to add or remove.
    pub fn validate(&self) -> Result<(), String> {
        if self.tls_cert.is_some() != self.tls_key.is_some() {
            return Err("--tls-cert and --tls-key must be set together; they can name the same file".into());
        }
        if self.sm_cert.is_some() != self.sm_key.is_some() {
            return Err("--sm-cert and --sm-key must be set together; they can name the same file".into());
        }
        if self.sm_only && self.sm_cert.is_none() {
            return Err("--sm-only requires an SM2 certificate: add --sm-cert and --sm-key".into());
        }
        if self.tls_cert.is_some() && !self.domain.is_empty() {
            return Err(
                "--domain orders a certificate, so it cannot be combined with --tls-cert: remove one of them".into()
            );
        }
        if self.domain.len() > DOMAINS_MAX {
            return Err(format!("--domain accepts at most {DOMAINS_MAX} names"));
        }
        for (flag, address) in [("--https-listen", self.https_listen), ("--redirect-listen", self.redirect_listen)] {
            if address.is_some() && self.address().is_none() {
                return Err(format!("{flag} requires a certificate: add --domain, or --tls-cert and --tls-key"));
            }
        }
        Ok(())
    }

    /// # Errors
    /// A node would not start with these certificate files.
    pub fn check_files(&self) -> Result<(), String> {
        self.files().iter().try_for_each(|files| files.load().map(drop))
    }

    /// The address of the HTTPS listener. `None` if HTTPS is off.
    pub fn address(&self) -> Option<SocketAddr> {
        let is_on = self.has_standard_certificate() || self.sm_cert.is_some();
        is_on.then(|| self.https_listen.unwrap_or(SocketAddr::from((Ipv4Addr::UNSPECIFIED, HTTPS_PORT))))
    }

    /// Whether only clients with the SM ciphers can connect.
    pub(super) fn is_sm_only(&self) -> bool {
        self.sm_only || !self.has_standard_certificate()
    }

    fn has_standard_certificate(&self) -> bool {
        self.tls_cert.is_some() || !self.domain.is_empty()
    }

    pub(super) fn files(&self) -> Vec<Files> {
        [(Family::Standard, &self.tls_cert, &self.tls_key), (Family::Sm, &self.sm_cert, &self.sm_key)]
            .into_iter()
            .filter_map(|(family, chain, key)| Some(Files { family, chain: chain.clone()?, key: key.clone()? }))
            .collect()
    }
}

/// Returns the name in lowercase ASCII.
fn domain(text: &str) -> Result<String, &'static str> {
    if text.contains('*') {
        return Err("wildcards are not supported: list each name, or use --tls-cert");
    }
    let is_label =
        |label: &str| !label.is_empty() && label.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-');
    match url::Host::parse(text.trim().trim_end_matches('.')) {
        Ok(url::Host::Domain(name)) if name.len() <= DOMAIN_BYTES_MAX && name.split('.').all(is_label) => Ok(name),
        _ => Err("use a domain name without a scheme, port or path, e.g. chat.example.com"),
    }
}

fn directory(text: &str) -> Result<String, &'static str> {
    let url =
        url::Url::parse(text).ok().filter(|url| url.scheme() == "https" && url.as_str().parse::<http::Uri>().is_ok());
    url.map(String::from).ok_or("use an https:// URL")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn domains_are_normalized_and_other_names_are_rejected() {
        assert_eq!(domain(" Chat.Example.com. ").as_deref(), Ok("chat.example.com"));
        assert_eq!(domain("bücher.example").as_deref(), Ok("xn--bcher-kva.example"));
        for name in
            ["", "*.example.com", "https://example.com", "example.com:443", "192.0.2.1", "a..example", "a_b.example"]
        {
            assert!(domain(name).is_err(), "{name}");
        }
        assert!(directory("http://ca.example/directory").is_err());
    }
}
