//! TLS 1.3 with the SM ciphers (RFC 8998), as a provider for rustls.
//! Invariant: all primitives come from libraries; this crate only connects them to rustls.

mod hash;
mod key_exchange;
mod records;
mod signature;
#[cfg(test)]
mod tests;

pub use signature::signing_key;

use records::Mode;
use rustls::crypto::tls13::HkdfUsingHmac;
use rustls::crypto::{CipherSuiteCommon, CryptoProvider};
use rustls::server::ClientHello;
use rustls::{CipherSuite, NamedGroup, SignatureScheme, SupportedCipherSuite, Tls13CipherSuite};

/// The key exchange group `curveSM2`.
pub const CURVE_SM2: NamedGroup = NamedGroup::Unknown(41);
/// The signature scheme `sm2sig_sm3`.
pub const SM2SIG_SM3: SignatureScheme = SignatureScheme::Unknown(0x0708);

/// Its keys are updated as often as those of AES-GCM, which has the same block size.
pub static TLS_SM4_GCM_SM3: SupportedCipherSuite = SupportedCipherSuite::Tls13(&suite(0x00C6, &Mode::Gcm, 1 << 24));
/// CCM uses the cipher twice for each block, so a key lasts half as long.
pub static TLS_SM4_CCM_SM3: SupportedCipherSuite = SupportedCipherSuite::Tls13(&suite(0x00C7, &Mode::Ccm, 1 << 23));

/// A provider for servers and clients that has only the algorithms of RFC 8998.
pub fn provider() -> CryptoProvider {
    CryptoProvider {
        cipher_suites: vec![TLS_SM4_GCM_SM3, TLS_SM4_CCM_SM3],
        kx_groups: vec![&key_exchange::CurveSm2],
        signature_verification_algorithms: signature::ALGORITHMS,
        secure_random: rustls::crypto::ring::default_provider().secure_random,
        key_provider: &signature::KeyLoader,
    }
}

/// Whether a client offers all that a handshake with [`provider`] needs: a suite, the group and the signature scheme.
pub fn is_offered(hello: &ClientHello<'_>) -> bool {
    [TLS_SM4_GCM_SM3, TLS_SM4_CCM_SM3].iter().any(|suite| hello.cipher_suites().contains(&suite.suite()))
        && hello.named_groups().is_some_and(|groups| groups.contains(&CURVE_SM2))
        && hello.signature_schemes().contains(&SM2SIG_SM3)
}

const fn suite(id: u16, mode: &'static Mode, records_per_key: u64) -> Tls13CipherSuite {
    Tls13CipherSuite {
        common: CipherSuiteCommon {
            suite: CipherSuite::Unknown(id),
            hash_provider: &hash::Sm3,
            confidentiality_limit: records_per_key,
        },
        hkdf_provider: &HkdfUsingHmac(&hash::Sm3),
        aead_alg: mode,
        quic: None,
    }
}
