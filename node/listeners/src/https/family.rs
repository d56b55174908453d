//! The two kinds of certificates that a node can serve side by side, and how they differ.

use node_base::telemetry::warnings::Warning;
use rustls::crypto::{CryptoProvider, ring};
use rustls::pki_types::PrivateKeyDer;
use rustls::sign::SigningKey;
use rustls::{DEFAULT_VERSIONS, SupportedProtocolVersion};
use std::sync::Arc;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Family {
    /// The algorithms that browsers support.
    Standard,
    /// SM2, SM3 and SM4, as in RFC 8998.
    Sm,
}

impl Family {
    /// The flags for the certificate and for its key.
    pub fn flags(self) -> (&'static str, &'static str) {
        match self {
            Family::Standard => ("--tls-cert", "--tls-key"),
            Family::Sm => ("--sm-cert", "--sm-key"),
        }
    }

    pub fn provider_and_versions(self) -> (CryptoProvider, Vec<&'static SupportedProtocolVersion>) {
        match self {
            Family::Standard => (ring::default_provider(), DEFAULT_VERSIONS.to_vec()),
            Family::Sm => (sm_tls::provider(), vec![&rustls::version::TLS13]),
        }
    }

    /// # Errors
    /// The key's algorithm does not belong to this family. The caller prefixes the message with the file's name.
    pub fn signing_key(self, der: &PrivateKeyDer<'_>) -> Result<Arc<dyn SigningKey>, &'static str> {
        match self {
            Family::Standard => ring::sign::any_supported_type(der).map_err(|_| match sm_tls::signing_key(der) {
                Some(_) => "contains an SM2 key: use --sm-cert and --sm-key for it",
                None => "contains an unsupported key: use ECDSA P-256 or P-384, Ed25519, or RSA with 2048 to 4096 bits",
            }),
            Family::Sm => {
                sm_tls::signing_key(der).ok_or("contains no SM2 key: use --tls-cert and --tls-key for other keys")
            }
        }
    }

    pub fn files_warning(self, why: String) -> Warning {
        match self {
            Family::Standard => Warning::HttpsFiles { why },
            Family::Sm => Warning::SmFiles { why },
        }
    }

    pub fn is_files_warning(self, warning: &Warning) -> bool {
        matches!(
            (self, warning),
            (Family::Standard, Warning::HttpsFiles { .. }) | (Family::Sm, Warning::SmFiles { .. })
        )
    }
}
