//! Holds the root certificates with which sockets and HTTP requests verify a node.
//! Invariant: verification cannot be turned off.

use std::error::Error;
use std::sync::{Arc, LazyLock};

use rustls::crypto::ring::default_provider;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use rustls::{CertificateError, ClientConfig, ConfigBuilder, RootCertStore, WantsVerifier};
use rustls_platform_verifier::BuilderVerifierExt;
use ureq::tls::{Certificate, RootCerts, TlsConfig};

use super::address::Address;

/// Without system roots, plain HTTP still works, and every certificate has an unknown issuer.
static SYSTEM_CONFIG: LazyLock<Arc<ClientConfig>> = LazyLock::new(|| {
    let builder = config_builder().with_platform_verifier();
    let builder = builder.unwrap_or_else(|_| config_builder().with_root_certificates(RootCertStore::empty()));
    Arc::new(builder.with_no_client_auth())
});

/// Signs in and starts clients with a choice of root certificates. It is cheap to clone.
/// The default trusts the operating system's roots, as do [`crate::ChatClient::start`] and the free functions.
#[derive(Clone, Default)]
pub struct Connector {
    private_ca: Option<PrivateCa>,
}

/// The same roots in two forms, because ureq does not accept a rustls configuration.
#[derive(Clone)]
struct PrivateCa {
    rustls: Arc<ClientConfig>,
    ureq: RootCerts,
}

/// The argument of [`Connector::with_ca`] is not a list of PEM certificates.
#[derive(Debug, thiserror::Error)]
#[error("the CA must be one or more certificates in PEM format: {0}")]
pub struct InvalidCa(String);

impl Connector {
    /// Trusts only the certificate authorities in `pem`, instead of the operating system's.
    /// # Errors
    /// `pem` contains no certificate, or a malformed one.
    pub fn with_ca(pem: &[u8]) -> Result<Connector, InvalidCa> {
        let mut roots = RootCertStore::empty();
        let mut certificates = Vec::new();
        for certificate in CertificateDer::pem_slice_iter(pem) {
            let certificate = certificate.map_err(|error| InvalidCa(error.to_string()))?;
            certificates.push(Certificate::from_der(&certificate).to_owned());
            roots.add(certificate).map_err(|_| InvalidCa("a certificate is malformed".to_owned()))?;
        }
        if roots.is_empty() {
            return Err(InvalidCa("no certificate was found".to_owned()));
        }
        let rustls = Arc::new(config_builder().with_root_certificates(roots).with_no_client_auth());
        Ok(Connector { private_ca: Some(PrivateCa { rustls, ureq: RootCerts::new_with_certs(&certificates) }) })
    }

    pub(crate) async fn rustls_config(&self) -> std::io::Result<Arc<ClientConfig>> {
        match &self.private_ca {
            Some(ca) => Ok(ca.rustls.clone()),
            // The first use reads the roots from disk.
            None => Ok(tokio::task::spawn_blocking(|| SYSTEM_CONFIG.clone()).await?),
        }
    }

    pub(crate) fn ureq_config(&self) -> TlsConfig {
        let roots = self.private_ca.as_ref().map_or(RootCerts::PlatformVerifier, |ca| ca.ureq.clone());
        TlsConfig::builder().root_certs(roots).unversioned_rustls_crypto_provider(default_provider().into()).build()
    }
}

/// Returns a message for the application if a rejected certificate caused `error`.
pub(crate) fn certificate_error(address: &Address, error: &(dyn Error + 'static)) -> Option<String> {
    let mut causes = std::iter::successors(Some(error), |&error| match error.downcast_ref::<std::io::Error>() {
        // The `source` of an I/O error skips the error that it wraps.
        Some(error) => error.get_ref().map(|inner| inner as &(dyn Error + 'static)),
        None => error.source(),
    });
    let reason = match causes.find_map(|cause| cause.downcast_ref::<rustls::Error>())? {
        rustls::Error::InvalidCertificate(CertificateError::UnknownIssuer) => "its issuer is not trusted".to_owned(),
        rustls::Error::InvalidCertificate(reason) => reason.to_string(),
        _ => return None,
    };
    Some(format!("cannot verify the certificate of {}: {reason}", address.host_and_port))
}

/// Names the provider, so that the client neither needs nor changes the program's default.
fn config_builder() -> ConfigBuilder<ClientConfig, WantsVerifier> {
    let builder = ClientConfig::builder_with_provider(default_provider().into());
    builder.with_safe_default_protocol_versions().expect("ring supports TLS 1.2 and 1.3")
}
