//! Chooses the cipher of the links between nodes.
//! Invariant: every node accepts both ciphers, so nodes can connect even while they disagree about the setting.

use rustls::SupportedCipherSuite;
use rustls::crypto::{CryptoProvider, ring};
use sm_tls::TLS_SM4_GCM_SM3;
use std::sync::Arc;

/// The name of the cluster setting.
pub const PEER_CIPHER: &str = "peer_cipher";

/// A link uses SM4 if both ends support it and at least one prefers it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PeerCipher {
    Aes,
    Sm4,
}

impl PeerCipher {
    /// Its name in the setting, the log and the metrics.
    pub const fn name(self) -> &'static str {
        match self {
            PeerCipher::Aes => "aes",
            PeerCipher::Sm4 => "sm4",
        }
    }

    pub(crate) fn from_setting(value: Option<&str>) -> PeerCipher {
        if value == Some(PeerCipher::Sm4.name()) { PeerCipher::Sm4 } else { PeerCipher::Aes }
    }

    pub(crate) fn from_suite(suite: Option<SupportedCipherSuite>) -> PeerCipher {
        if suite == Some(TLS_SM4_GCM_SM3) { PeerCipher::Sm4 } else { PeerCipher::Aes }
    }

    /// A provider with both ciphers, this one first.
    pub(super) fn provider(self) -> Arc<CryptoProvider> {
        let mut provider = ring::default_provider();
        match self {
            PeerCipher::Aes => provider.cipher_suites.push(TLS_SM4_GCM_SM3),
            PeerCipher::Sm4 => provider.cipher_suites.insert(0, TLS_SM4_GCM_SM3),
        }
        Arc::new(provider)
    }
}
