//! A self-signed certificate for measurements over HTTPS, and connections that trust it.

use std::io::Write;
use std::sync::{Arc, LazyLock};

use anyhow::Context;
use harness::cluster::Node;
use rcgen::{CertifiedKey, KeyPair};
use tempfile::NamedTempFile;
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;
use tokio_rustls::rustls::crypto::ring::default_provider;
use tokio_rustls::rustls::{ClientConfig, RootCertStore};

/// The prefix of an address that needs TLS.
pub const SCHEME: &str = "https://";
const NAME: &str = "bench.example";

static CERTIFICATE: LazyLock<CertifiedKey<KeyPair>> =
    LazyLock::new(|| rcgen::generate_simple_self_signed([NAME.to_owned()]).expect("the name is valid"));

/// Adds the flags that turn HTTPS on. Keep the file while the nodes run.
/// # Errors
/// The file cannot be written.
pub fn add_flags(flags: &mut Vec<String>) -> anyhow::Result<NamedTempFile> {
    let mut file = NamedTempFile::new()?;
    write!(file, "{}{}", CERTIFICATE.cert.pem(), CERTIFICATE.signing_key.serialize_pem())?;
    let path = file.path().display();
    flags.extend(["--https-listen=127.0.0.1:0".into(), format!("--tls-cert={path}"), format!("--tls-key={path}")]);
    Ok(file)
}

/// The address for a node's sockets: its HTTPS address if it has one, and otherwise its client address.
pub fn socket_address(node: &Node) -> String {
    let log = std::fs::read_to_string(&node.log).unwrap_or_default();
    let https = log.lines().rev().find_map(|line| line.strip_prefix("HTTPS on "));
    https.map_or_else(|| node.client.clone(), |address| format!("{SCHEME}{address}"))
}

/// # Errors
/// The handshake fails.
pub async fn connect(stream: TcpStream) -> anyhow::Result<TlsStream<TcpStream>> {
    let mut roots = RootCertStore::empty();
    roots.add(CERTIFICATE.cert.der().clone())?;
    let config = ClientConfig::builder_with_provider(Arc::new(default_provider()))
        .with_safe_default_protocol_versions()?
        .with_root_certificates(roots)
        .with_no_client_auth();
    TlsConnector::from(Arc::new(config)).connect(NAME.try_into()?, stream).await.context("use --https for HTTPS")
}
