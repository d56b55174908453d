//! The cluster's certificate authority: creates its key, signs the certificates of nodes, and computes the pin by which
//! a joining machine recognises the cluster.
//! Invariant: only the public key of a request is copied into the certificate.

use base64ct::{Base64UrlUnpadded, Encoding};
use bincode::{Decode, Encode};
use proto::ids::ClusterId;
use rcgen::{
    BasicConstraints, CertificateParams, CertificateSigningRequestParams, DnType, ExtendedKeyUsagePurpose, IsCa,
    Issuer, KeyPair, KeyUsagePurpose, date_time_ymd,
};
use rustls::pki_types::CertificateDer;
use sha2::{Digest, Sha256};
use std::fmt;
use std::str::FromStr;

/// Why a certificate or a request cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum TlsError {
    #[error("certificate: {0}")]
    Certificate(#[from] rcgen::Error),
    #[error("TLS: {0}")]
    Tls(#[from] rustls::Error),
    #[error("not a certificate of this cluster: {0}")]
    NotFromCluster(String),
}

/// A certificate authority of the cluster. The meta group stores it, so that any node can sign the certificate of a
/// joining machine.
#[derive(Clone, PartialEq, Eq, Encode, Decode)]
pub struct Authority {
    /// X.509, DER.
    pub certificate: Vec<u8>,
    /// PKCS#8, DER.
    pub key: Vec<u8>,
}

impl fmt::Debug for Authority {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Authority({:?})", Pin::of(&self.certificate))
    }
}

impl Authority {
    /// Creates a new authority with an ECDSA key (P-256).
    /// # Errors
    /// The system's random number generator failed.
    pub fn generate_authority(cluster: ClusterId) -> Result<Authority, TlsError> {
        let key = KeyPair::generate()?;
        let mut params = CertificateParams::default();
        params.distinguished_name.push(DnType::CommonName, format!("everdesk cluster {cluster}"));
        params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
        params.key_usages = vec![KeyUsagePurpose::KeyCertSign];
        set_unlimited_validity(&mut params);
        let certificate = params.self_signed(&key)?.der().to_vec();
        Ok(Authority { certificate, key: key.serialize_der() })
    }

    /// Signs a request. Regardless of what the request asks for, the certificate has the name `name` and is valid for
    /// both ends of a link.
    /// # Errors
    /// The request is not a PKCS#10 request signed by its own key.
    pub fn sign(&self, request: &[u8], name: &str) -> Result<Vec<u8>, TlsError> {
        let request = CertificateSigningRequestParams::from_der(&request.to_vec().into())?;
        let mut params = CertificateParams::new(vec![name.to_owned()])?;
        params.distinguished_name.push(DnType::CommonName, name);
        params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
        params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth];
        params.use_authority_key_identifier_extension = true;
        set_unlimited_validity(&mut params);
        let key = KeyPair::try_from(self.key.as_slice())?;
        let issuer = Issuer::from_ca_cert_der(&CertificateDer::from(self.certificate.as_slice()), key)?;
        Ok(params.signed_by(&request.public_key, &issuer)?.der().to_vec())
    }

    pub fn pin(&self) -> Pin {
        Pin::of(&self.certificate)
    }
}

/// Makes a certificate valid from 1970 with no expiry (RFC 5280, 4.1.2.5), so that a cluster never stops because of a
/// date or a wrong clock. At each handshake, the member list decides which nodes may connect.
fn set_unlimited_validity(params: &mut CertificateParams) {
    params.not_before = date_time_ymd(1970, 1, 1);
    params.not_after = date_time_ymd(9999, 12, 31);
}

/// Creates a key: PKCS#8, DER.
/// # Errors
/// The system's random number generator failed.
pub fn new_key() -> Result<Vec<u8>, TlsError> {
    Ok(KeyPair::generate()?.serialize_der())
}

/// Creates the request to certify a key: PKCS#10, DER.
/// # Errors
/// The bytes are not a key.
pub fn request(key: &[u8]) -> Result<Vec<u8>, TlsError> {
    let request = CertificateParams::default().serialize_request(&KeyPair::try_from(key)?)?;
    Ok(request.der().to_vec())
}

/// Checks that the bytes are a request signed by its own key.
/// # Errors
/// They are not such a request.
pub fn check_request(request: &[u8]) -> Result<(), TlsError> {
    CertificateSigningRequestParams::from_der(&request.to_vec().into())?;
    Ok(())
}

/// SHA-256 of an authority's public key (SubjectPublicKeyInfo, DER). Text form: base64url.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Pin([u8; 32]);

impl Pin {
    /// The pin of a certificate's key. For bytes that are not a certificate, a pin that matches nothing.
    pub fn of(certificate: &[u8]) -> Pin {
        let certificate = CertificateDer::from(certificate);
        let key = webpki::EndEntityCert::try_from(&certificate).map(|parsed| parsed.subject_public_key_info().to_vec());
        Pin(key.map_or([0; 32], |key| Sha256::digest(key).into()))
    }
}

impl fmt::Display for Pin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&Base64UrlUnpadded::encode_string(&self.0))
    }
}

impl fmt::Debug for Pin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl FromStr for Pin {
    type Err = &'static str;
    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let mut bytes = [0; 32];
        match Base64UrlUnpadded::decode(text, &mut bytes) {
            Ok(read) if read.len() == 32 => Ok(Pin(bytes)),
            _ => Err("invalid key pin: expected 43 base64url characters"),
        }
    }
}
