//! The flags of `everdesk start` for HTTPS. Invariant: HTTPS is off unless a flag names the source of its certificate.

use super::HTTPS_PORT;
use super::files::Files;
use crate::util::addresses::listen_address;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::PathBuf;

#[derive(Debug, Clone, clap::Args)]
pub struct HttpsSettings {
    /// PEM file with the HTTPS certificate, followed by its intermediate certificates. Reloaded when it changes.
    #[arg(long, env = "EVERDESK_TLS_CERT", value_name = "FILE")]
    pub tls_cert: Option<PathBuf>,
    /// PEM file with the certificate's private key, without a passphrase. Reloaded when it changes.
    #[arg(long, env = "EVERDESK_TLS_KEY", value_name = "FILE")]
    pub tls_key: Option<PathBuf>,
    /// Address to listen on for HTTPS clients. Default: 0.0.0.0:443 if the node has a source for its certificate.
    #[arg(long, env = "EVERDESK_HTTPS_LISTEN", value_name = "IP:PORT", value_parser = listen_address)]
    pub https_listen: Option<SocketAddr>,
    /// Address on which plain HTTP requests are redirected to HTTPS. Default: port 80 if HTTPS uses port 443.
    #[arg(long, env = "EVERDESK_REDIRECT_LISTEN", value_name = "IP:PORT", value_parser = listen_address)]
    pub redirect_listen: Option<SocketAddr>,
}

impl HttpsSettings {
    /// Checks that the flags fit together.
    /// # Errors
    /// Names the flag to add or remove.
    pub fn validate(&self) -> Result<(), String> {
        if self.tls_cert.is_some() != self.tls_key.is_some() {
            return Err("--tls-cert and --tls-key must be set together; they can name the same file".into());
        }
        for (flag, address) in [("--https-listen", self.https_listen), ("--redirect-listen", self.redirect_listen)] {
            if address.is_some() && self.address().is_none() {
                return Err(format!("{flag} requires a certificate: add --tls-cert and --tls-key"));
            }
        }
        Ok(())
    }

    /// The address of the HTTPS listener. `None` if HTTPS is off.
    pub fn address(&self) -> Option<SocketAddr> {
        let is_on = self.tls_cert.is_some();
        is_on.then(|| self.https_listen.unwrap_or(SocketAddr::from((Ipv4Addr::UNSPECIFIED, HTTPS_PORT))))
    }

    pub(super) fn files(&self) -> Option<Files> {
        Some(Files { chain: self.tls_cert.clone()?, key: self.tls_key.clone()? })
    }
}
