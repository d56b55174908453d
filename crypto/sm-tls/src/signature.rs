//! Signs handshakes with SM2, and verifies handshakes and certificates.
//! An SM2 signature covers an identifier of the signer, and RFC 8998 prescribes a different one for each of the two
//! uses.

use crate::SM2SIG_SM3;
use rustls::crypto::{KeyProvider, WebPkiSupportedAlgorithms};
use rustls::pki_types::{
    AlgorithmIdentifier, InvalidSignature, PrivateKeyDer, SignatureVerificationAlgorithm, SubjectPublicKeyInfoDer,
};
use rustls::sign::{Signer, SigningKey, public_key_to_spki};
use rustls::{Error, SignatureAlgorithm, SignatureScheme};
use sm2::dsa::signature::{Signer as _, Verifier as _};
use sm2::dsa::{Signature, VerifyingKey};
use std::sync::Arc;

const HANDSHAKE_ID: &str = "TLSv1.3+GM+Cipher+Suite";
const CERTIFICATE_ID: &str = "1234567812345678";

/// The OIDs 1.2.840.10045.2.1 (elliptic curve key) and 1.2.156.10197.1.301 (the SM2 curve) in DER.
const SM2_KEY: AlgorithmIdentifier =
    AlgorithmIdentifier::from_slice(b"\x06\x07\x2a\x86\x48\xce\x3d\x02\x01\x06\x08\x2a\x81\x1c\xcf\x55\x01\x82\x2d");
/// The OID 1.2.156.10197.1.501 in DER.
const SM2_WITH_SM3: AlgorithmIdentifier = AlgorithmIdentifier::from_slice(b"\x06\x08\x2a\x81\x1c\xcf\x55\x01\x83\x75");

pub static ALGORITHMS: WebPkiSupportedAlgorithms = WebPkiSupportedAlgorithms {
    all: &[&Verifier { id: CERTIFICATE_ID }],
    mapping: &[(SM2SIG_SM3, &[&Verifier { id: HANDSHAKE_ID }])],
};

/// Reads a private key in PKCS#8 or SEC1 format. Returns `None` if it is not an SM2 key.
pub fn signing_key(der: &PrivateKeyDer<'_>) -> Option<Arc<dyn SigningKey>> {
    let secret = sm2::SecretKey::from_der(der.secret_der()).ok()?;
    Some(Arc::new(Key(Arc::new(sm2::dsa::SigningKey::new(HANDSHAKE_ID, &secret).ok()?))))
}

#[derive(Debug)]
pub struct KeyLoader;

impl KeyProvider for KeyLoader {
    fn load_private_key(&self, der: PrivateKeyDer<'static>) -> Result<Arc<dyn SigningKey>, Error> {
        signing_key(&der).ok_or_else(|| Error::General("the private key is not an SM2 key".into()))
    }
}

/// Shared, so that a handshake leaves no copy of the secret on the heap.
#[derive(Debug, Clone)]
struct Key(Arc<sm2::dsa::SigningKey>);

impl SigningKey for Key {
    fn choose_scheme(&self, offered: &[SignatureScheme]) -> Option<Box<dyn Signer>> {
        offered.contains(&SM2SIG_SM3).then(|| Box::new(self.clone()) as Box<dyn Signer>)
    }

    fn public_key(&self) -> Option<SubjectPublicKeyInfoDer<'_>> {
        Some(public_key_to_spki(&SM2_KEY, self.0.verifying_key().to_sec1_bytes()))
    }

    /// Only TLS 1.2 uses this algorithm number, and TLS 1.2 defines no number for SM2.
    fn algorithm(&self) -> SignatureAlgorithm {
        SignatureAlgorithm::Unknown(u8::MAX)
    }
}

impl Signer for Key {
    fn sign(&self, message: &[u8]) -> Result<Vec<u8>, Error> {
        let signature: Signature = self.0.try_sign(message).map_err(|error| Error::General(error.to_string()))?;
        Ok(signature.to_der().to_vec())
    }

    fn scheme(&self) -> SignatureScheme {
        SM2SIG_SM3
    }
}

#[derive(Debug)]
struct Verifier {
    id: &'static str,
}

impl SignatureVerificationAlgorithm for Verifier {
    fn verify_signature(&self, public_key: &[u8], message: &[u8], signature: &[u8]) -> Result<(), InvalidSignature> {
        VerifyingKey::from_sec1_bytes(self.id, public_key)
            .and_then(|key| key.verify(message, &Signature::from_der(signature)?))
            .map_err(|_| InvalidSignature)
    }

    fn public_key_alg_id(&self) -> AlgorithmIdentifier {
        SM2_KEY
    }

    fn signature_alg_id(&self) -> AlgorithmIdentifier {
        SM2_WITH_SM3
    }
}
