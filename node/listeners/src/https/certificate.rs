//! Turns a certificate chain and its key in PEM format into a TLS configuration.
//! Invariant: an error names its cause and what to do.

use super::family::Family;
use node_base::util::saved_text;
use rustls::ServerConfig;
use rustls::crypto::ring::Ticketer;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::sign::{CertifiedKey, SigningKey, SingleCertAndKey};
use std::borrow::Cow;
use std::sync::Arc;
use x509_parser::extensions::GeneralName;

/// The name of HTTP/2 in a TLS handshake.
pub const ALPN_HTTP2: &[u8] = b"h2";
/// The first byte of DER and of PKCS#12.
const DER_SEQUENCE: u8 = 0x30;

/// A certificate with its key, ready to be served.
pub struct Certificate {
    pub family: Family,
    pub config: Arc<ServerConfig>,
    /// The node's own certificate, followed by the intermediate ones.
    pub chain: Vec<CertificateDer<'static>>,
    /// The domains that it is valid for.
    pub names: Vec<String>,
    /// The validity period, in milliseconds since 1970.
    pub starts_ms: u64,
    pub expires_ms: u64,
}

/// Identifies the invalid input: the chain or the key. The caller prefixes the message with the input's name.
#[derive(Debug, thiserror::Error)]
pub enum CertificateError {
    #[error("{0}")]
    Chain(String),
    #[error("{0}")]
    Key(String),
}

impl Certificate {
    /// Reads a chain and its key. The caller checks the validity period.
    /// # Errors
    /// An input has the wrong format, or the key belongs to another certificate.
    pub fn parse(family: Family, chain: &[u8], key: &[u8]) -> Result<Certificate, CertificateError> {
        let chain = parse_chain(chain).map_err(|reason| CertificateError::Chain(reason.to_owned()))?;
        let key = parse_key(family, key).map_err(|reason| CertificateError::Key(reason.to_owned()))?;
        let (_, leaf) = x509_parser::parse_x509_certificate(&chain[0])
            .map_err(|_| CertificateError::Chain("contains a damaged certificate: copy the file again".into()))?;
        check_match(&chain, &key)?;
        let alternatives = leaf.subject_alternative_name().ok().flatten();
        let names = alternatives.iter().flat_map(|list| &list.value.general_names).filter_map(|name| match name {
            GeneralName::DNSName(name) => Some((*name).to_owned()),
            _ => None,
        });
        let to_ms = |seconds: i64| u64::try_from(seconds).unwrap_or(0).saturating_mul(1_000);
        let unusable = |error: rustls::Error| CertificateError::Chain(format!("cannot be used for TLS: {error}"));
        let certified = CertifiedKey::new(chain.clone(), key);
        let mut config = server_config(family, certified, &[ALPN_HTTP2, b"http/1.1", b"http/1.0"]);
        // A session ticket would encrypt an SM session's secrets with a non-SM cipher, so SM sessions use the in-memory
        // cache.
        if family == Family::Standard {
            config.ticketer = Ticketer::new().map_err(unusable)?;
        }
        Ok(Certificate {
            family,
            config: Arc::new(config),
            chain: chain.clone(),
            names: names.collect(),
            starts_ms: to_ms(leaf.validity().not_before.timestamp()),
            expires_ms: to_ms(leaf.validity().not_after.timestamp()),
        })
    }

    /// The time at which `1 / parts` of the validity period is left, in milliseconds since 1970.
    pub fn final_fraction_start_ms(&self, parts: u64) -> u64 {
        self.expires_ms - self.expires_ms.saturating_sub(self.starts_ms) / parts
    }
}

/// Builds a TLS configuration without early data (0-RTT). `protocols` lists the ALPN names in order of preference.
pub fn server_config(family: Family, certified: CertifiedKey, protocols: &[&[u8]]) -> ServerConfig {
    let (provider, versions) = family.provider_and_versions();
    let mut config = ServerConfig::builder_with_provider(Arc::new(provider))
        .with_protocol_versions(&versions)
        .expect("each family has cipher suites for its versions")
        .with_no_client_auth()
        .with_cert_resolver(Arc::new(SingleCertAndKey::from(certified)));
    config.alpn_protocols = protocols.iter().map(|name| name.to_vec()).collect();
    config
}

/// Returns at least one certificate.
fn parse_chain(bytes: &[u8]) -> Result<Vec<CertificateDer<'static>>, &'static str> {
    let text = text_of(bytes);
    match CertificateDer::pem_slice_iter(text.as_bytes()).collect::<Result<Vec<_>, _>>() {
        Ok(chain) if !chain.is_empty() => Ok(chain),
        Err(_) => Err("is incomplete or damaged: copy the file again"),
        Ok(_) if text.contains("CERTIFICATE REQUEST-----") => {
            Err("contains a certificate signing request: use the certificate that your CA issued for it")
        }
        Ok(_) if text.contains("PRIVATE KEY-----") => {
            Err("contains a private key but no certificate: check that the two files are not swapped")
        }
        Ok(_) if is_der(bytes) => Err(
            "is in DER or PKCS#12 format: convert it to PEM with `openssl x509 -inform der` or `openssl pkcs12 -nodes`",
        ),
        Ok(_) => Err("contains no certificate: use a PEM file with a line -----BEGIN CERTIFICATE-----"),
    }
}

fn parse_key(family: Family, bytes: &[u8]) -> Result<Arc<dyn SigningKey>, &'static str> {
    let text = text_of(bytes);
    if text.contains("BEGIN ENCRYPTED PRIVATE KEY") || text.contains("Proc-Type: 4,ENCRYPTED") {
        return Err("is protected by a passphrase: remove it with `openssl pkey`");
    }
    // OpenSSL has its own label for SM2 keys in SEC1 format.
    let text = text.replace("SM2 PRIVATE KEY-----", "EC PRIVATE KEY-----");
    match PrivateKeyDer::from_pem_slice(text.as_bytes()) {
        Ok(key) => family.signing_key(&key),
        Err(rustls::pki_types::pem::Error::NoItemsFound) if is_der(bytes) => Err(
            "is in DER or PKCS#12 format: convert it to PEM with `openssl pkey -inform der` or `openssl pkcs12 -nodes`",
        ),
        Err(rustls::pki_types::pem::Error::NoItemsFound) => {
            Err("contains no private key: use a PEM file with a line -----BEGIN PRIVATE KEY-----")
        }
        Err(_) => Err("is incomplete or damaged: copy the file again"),
    }
}

fn check_match(chain: &[CertificateDer<'static>], key: &Arc<dyn SigningKey>) -> Result<(), CertificateError> {
    let check =
        |certificate: &CertificateDer<'static>| CertifiedKey::new(vec![certificate.clone()], key.clone()).keys_match();
    match check(&chain[0]) {
        Ok(()) => Ok(()),
        Err(_) if chain.iter().any(|other| check(other).is_ok()) => Err(CertificateError::Chain(
            "has its certificates in the wrong order: put your own first, and the intermediate ones after it".into(),
        )),
        Err(rustls::Error::InconsistentKeys(_)) => Err(CertificateError::Key(
            "does not match the certificate: use the key that the certificate was issued for".into(),
        )),
        Err(error) => {
            Err(CertificateError::Chain(format!("cannot be used ({error}): use an X.509 version 3 certificate")))
        }
    }
}

/// Decodes a PEM file without failing, because the comments around its sections can be in any encoding.
fn text_of(bytes: &[u8]) -> Cow<'_, str> {
    saved_text::decoded_lossy(bytes)
}

fn is_der(bytes: &[u8]) -> bool {
    bytes.first() == Some(&DER_SEQUENCE)
}
