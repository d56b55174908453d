//! The rules of signing in with more than a password: one-time codes, passkeys and OpenID Connect.
//! Invariant: nothing here stores or sends anything. The node does that.

pub mod factors;
pub mod fuzzing;
pub mod oidc;
pub mod passkey;
pub mod signer;

use base64ct::{Base64UrlUnpadded, Encoding};
use ring::rand::SystemRandom;

/// Encodes bytes as base64url without padding.
pub fn encode(bytes: impl AsRef<[u8]>) -> String {
    Base64UrlUnpadded::encode_string(bytes.as_ref())
}

fn decode(text: &str) -> Option<Vec<u8>> {
    Base64UrlUnpadded::decode_vec(text).ok()
}

fn sha256(bytes: impl AsRef<[u8]>) -> ring::digest::Digest {
    ring::digest::digest(&ring::digest::SHA256, bytes.as_ref())
}

/// Returns 32 random bytes.
/// # Panics
/// The operating system provides no random bytes.
pub fn random() -> [u8; 32] {
    ring::rand::generate(&SystemRandom::new()).expect("the operating system provides random bytes").expose()
}
