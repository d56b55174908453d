//! Verifies passkeys (WebAuthn Level 3, sections 7.1 and 7.2) without attestation. Browsers provide the public key as DER, so no CBOR is parsed.
//! Invariant: a passkey works only on the origin where it was created.

use crate::{decode, sha256};
use rustls_pki_types::SubjectPublicKeyInfoDer;
use serde::{Deserialize, Serialize};
use url::Url;
use utoipa::ToSchema;
use webpki::RawPublicKeyEntity;
use webpki::ring::{ECDSA_P256_SHA256, ED25519, RSA_PKCS1_2048_8192_SHA256};

const USER_PRESENT: u8 = 1;
const USER_VERIFIED: u8 = 1 << 2;
const BACKUP_ELIGIBLE: u8 = 1 << 3;
const BACKED_UP: u8 = 1 << 4;
const ATTESTED: u8 = 1 << 6;
/// The longest ID that WebAuthn allows has 1,023 bytes, and an RSA key with 8,192 bits has 1,062.
const FIELD_BYTES_MAX: usize = 1_100;
const ORIGIN_BYTES_MAX: usize = 300;
const NAME_CHARS_MAX: usize = 64;

/// A stored passkey.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Passkey {
    pub id: String,
    pub name: String,
    pub origin: String,
    pub created_ms: u64,
    pub used_ms: Option<u64>,
    public_key: String,
    counter: u32,
    /// Whether the passkey was created without user verification. Anyone who finds such a security key can set a PIN on
    /// it, so later verification proves nothing.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    needs_first_step: bool,
}

/// The result of `navigator.credentials.create()`. All values are base64url.
#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct PasskeyRegistration {
    pub id: String,
    pub client_data: String,
    /// From `getAuthenticatorData()`.
    pub authenticator_data: String,
    /// From `getPublicKey()`. The algorithm must be ES256, Ed25519 or RS256.
    pub public_key: String,
}

/// The result of `navigator.credentials.get()`. All values are base64url.
#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct PasskeyAssertion {
    pub id: String,
    pub client_data: String,
    pub authenticator_data: String,
    pub signature: String,
    /// Identifies the account. Required without a ticket.
    #[serde(default)]
    pub user_handle: Option<String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum Invalid {
    #[error("the passkey could not be verified")]
    Response,
    #[error("the passkey's name must have 1 to 64 characters")]
    Name,
    #[error("passkeys require HTTPS and a domain name")]
    Insecure,
    #[error("this passkey was created for another address")]
    Origin,
    #[error("this passkey was added or used without a PIN, fingerprint or face: sign in with your password first")]
    Unverified,
    #[error("this passkey may have been copied: remove it and add it again")]
    Cloned,
}

#[derive(Deserialize)]
struct ClientData {
    #[serde(rename = "type")]
    kind: String,
    challenge: String,
    origin: String,
    #[serde(default, rename = "crossOrigin")]
    cross_origin: bool,
}

/// What registrations and assertions have in common.
struct Ceremony {
    origin: String,
    challenge: Vec<u8>,
    flags: u8,
    counter: u32,
    /// The bytes that an assertion signs.
    message: Vec<u8>,
}

impl Ceremony {
    fn parse(kind: &str, client_data: &str, authenticator_data: &str) -> Result<Ceremony, Invalid> {
        let (json, data) = decode(client_data).zip(decode(authenticator_data)).ok_or(Invalid::Response)?;
        let client: ClientData = serde_json::from_slice(&json).map_err(|_| Invalid::Response)?;
        let (domain_hash, rest) = data.split_first_chunk::<32>().ok_or(Invalid::Response)?;
        let [flags, counter @ ..] = *rest.first_chunk::<5>().ok_or(Invalid::Response)?;
        let are_flags_valid = flags & USER_PRESENT != 0 && flags & (BACKUP_ELIGIBLE | BACKED_UP) != BACKED_UP;
        if client.kind != kind || client.cross_origin || !are_flags_valid {
            return Err(Invalid::Response);
        }
        let url = Url::parse(&client.origin).ok().filter(|_| client.origin.len() <= ORIGIN_BYTES_MAX);
        let url = url.filter(|url| url.origin().ascii_serialization() == client.origin).ok_or(Invalid::Response)?;
        let domain = url.domain().filter(|domain| url.scheme() == "https" || *domain == "localhost");
        if sha256(domain.ok_or(Invalid::Insecure)?).as_ref() != domain_hash {
            return Err(Invalid::Origin);
        }
        Ok(Ceremony {
            origin: client.origin,
            challenge: decode(&client.challenge).ok_or(Invalid::Response)?,
            flags,
            counter: u32::from_be_bytes(counter),
            message: [&data, sha256(&json).as_ref()].concat(),
        })
    }
}

impl PasskeyRegistration {
    /// The caller must check that the passkey's `origin` is one of its own.
    /// # Errors
    /// The response is malformed, or answers another challenge.
    pub fn verify(&self, challenge: &[u8], name: &str, now_ms: u64) -> Result<Passkey, Invalid> {
        let name = name.trim();
        if !(1..=NAME_CHARS_MAX).contains(&name.chars().count()) || name.contains(char::is_control) {
            return Err(Invalid::Name);
        }
        let ceremony = Ceremony::parse("webauthn.create", &self.client_data, &self.authenticator_data)?;
        let field = |text: &str| decode(text).filter(|bytes| (1..=FIELD_BYTES_MAX).contains(&bytes.len()));
        let (id, key) = field(&self.id).zip(field(&self.public_key)).ok_or(Invalid::Response)?;
        let is_attested =
            decode(&self.authenticator_data).is_some_and(|data| attested_id(&data) == Some(id.as_slice()));
        if !is_attested || ceremony.challenge != challenge || check_signature(&key, &[], &[]).is_none() {
            return Err(Invalid::Response);
        }
        Ok(Passkey {
            id: self.id.clone(),
            name: name.to_owned(),
            origin: ceremony.origin,
            created_ms: now_ms,
            used_ms: None,
            public_key: self.public_key.clone(),
            counter: ceremony.counter,
            needs_first_step: ceremony.flags & USER_VERIFIED == 0,
        })
    }
}

impl PasskeyAssertion {
    /// The user handle as text.
    pub fn user(&self) -> Option<String> {
        String::from_utf8(decode(self.user_handle.as_ref()?)?).ok()
    }

    /// Checks the signature and updates the passkey. Returns the signed challenge, which the caller must check and use up.
    /// `is_alone`: no password was entered, so the authenticator must have verified its user.
    /// # Errors
    /// See [`Invalid`].
    pub fn verify(&self, passkeys: &mut [Passkey], is_alone: bool, now_ms: u64) -> Result<String, Invalid> {
        let passkey = passkeys.iter_mut().find(|passkey| passkey.id == self.id).ok_or(Invalid::Response)?;
        let ceremony = Ceremony::parse("webauthn.get", &self.client_data, &self.authenticator_data)?;
        let (key, signature) = decode(&passkey.public_key).zip(decode(&self.signature)).ok_or(Invalid::Response)?;
        if check_signature(&key, &ceremony.message, &signature) != Some(true) {
            return Err(Invalid::Response);
        }
        if ceremony.origin != passkey.origin {
            return Err(Invalid::Origin);
        }
        if is_alone && (passkey.needs_first_step || ceremony.flags & USER_VERIFIED == 0) {
            return Err(Invalid::Unverified);
        }
        // Passkeys that are synchronized between devices always report 0.
        if passkey.counter > 0 && ceremony.counter <= passkey.counter {
            return Err(Invalid::Cloned);
        }
        (passkey.counter, passkey.used_ms) = (ceremony.counter, Some(now_ms));
        String::from_utf8(ceremony.challenge).map_err(|_| Invalid::Response)
    }
}

/// The ID of the credential that the authenticator created (section 6.5.1).
fn attested_id(data: &[u8]) -> Option<&[u8]> {
    // The ID's length follows the domain's hash (32 bytes), the flags (1), the counter (4) and the AAGUID (16).
    let (length, rest) = data.get(53..)?.split_first_chunk::<2>()?;
    let (id, key) = rest.split_at_checked(usize::from(u16::from_be_bytes(*length)))?;
    (data[32] & ATTESTED != 0 && !key.is_empty()).then_some(id)
}

/// Whether the signature is valid. The key's own type selects the algorithm; `None` if that type is not supported.
fn check_signature(key: &[u8], message: &[u8], signature: &[u8]) -> Option<bool> {
    let key = SubjectPublicKeyInfoDer::from(key);
    let key = RawPublicKeyEntity::try_from(&key).ok()?;
    [ECDSA_P256_SHA256, ED25519, RSA_PKCS1_2048_8192_SHA256].into_iter().find_map(|algorithm| {
        match key.verify_signature(algorithm, message, signature) {
            Ok(()) => Some(true),
            Err(webpki::Error::InvalidSignatureForPublicKey) => Some(false),
            Err(_) => None,
        }
    })
}

#[cfg(test)]
#[path = "passkey_tests.rs"]
mod tests;
