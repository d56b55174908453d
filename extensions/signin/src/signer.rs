//! Signs short-lived tokens, so that any node can continue a sign-in that another node began. Their content is not secret.
//! Invariant: a token is valid for one purpose only.

use crate::{decode, encode, random};
use ring::hmac;
use serde::Serialize;
use serde::de::DeserializeOwned;

const TOKEN_BYTES_MAX: usize = 1_024;
const MINUTE_MS: u64 = 60_000;

/// The content of a token.
pub trait Signed: Serialize + DeserializeOwned {
    /// The first word of the token.
    const PURPOSE: &'static str;
    const VALID_MINUTES: u64;
    const VALID_MS: u64 = Self::VALID_MINUTES * MINUTE_MS;
}

/// The cluster's key for these tokens.
pub struct Signer(hmac::Key);

impl Signer {
    pub fn new(key: &[u8]) -> Signer {
        Signer(hmac::Key::new(hmac::HMAC_SHA256, key))
    }

    /// Returns `PURPOSE.CONTENT.SIGNATURE`. No two tokens are equal.
    pub fn sign<T: Signed>(&self, content: &T, now_ms: u64) -> String {
        let fields = serde_json::json!([content, now_ms + T::VALID_MS, encode(&random()[..16])]);
        let signed = format!("{}.{}", T::PURPOSE, encode(fields.to_string()));
        format!("{signed}.{}", encode(hmac::sign(&self.0, signed.as_bytes())))
    }

    /// Returns `None` if the token is forged, has another purpose or has expired.
    pub fn verify<T: Signed>(&self, token: &str, now_ms: u64) -> Option<T> {
        let (signed, signature) = token.rsplit_once('.').filter(|_| token.len() <= TOKEN_BYTES_MAX)?;
        hmac::verify(&self.0, signed.as_bytes(), &decode(signature)?).ok()?;
        let fields = decode(signed.strip_prefix(T::PURPOSE)?.strip_prefix('.')?)?;
        let (content, until_ms, _): (T, u64, String) = serde_json::from_slice(&fields).ok()?;
        (now_ms < until_ms).then_some(content)
    }

    /// Derives 32 secret bytes from a token. Its holder cannot compute them.
    pub fn derive(&self, name: &str, token: &str) -> Vec<u8> {
        // A signed text has no line break, so this is never a valid signature.
        hmac::sign(&self.0, format!("{name}\n{token}").as_bytes()).as_ref().to_vec()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde::Deserialize;

    #[derive(Debug, PartialEq, Serialize, Deserialize)]
    struct TestPayload<const KIND: usize>(u32);

    impl<const KIND: usize> Signed for TestPayload<KIND> {
        const PURPOSE: &'static str = ["ticket", "flow"][KIND];
        const VALID_MINUTES: u64 = 1;
    }

    #[test]
    fn token_is_rejected_if_modified_expired_or_wrong_purpose() {
        let signer = Signer::new(b"key");
        let token = signer.sign(&TestPayload::<0>(7), 0);
        assert_eq!(signer.verify(&token, 59_999), Some(TestPayload::<0>(7)));
        assert_eq!(signer.verify::<TestPayload<0>>(&token, 60_000), None);
        assert_eq!(signer.verify::<TestPayload<1>>(&token, 0), None);
        assert_eq!(Signer::new(b"other").verify::<TestPayload<0>>(&token, 0), None);
        for at in 0..token.len() {
            let mut changed = token.clone();
            changed.replace_range(at..=at, if &token[at..=at] == "A" { "B" } else { "A" });
            assert_eq!(signer.verify::<TestPayload<0>>(&changed, 0), None, "{changed}");
        }
        assert_ne!(token, signer.sign(&TestPayload::<0>(7), 0));
    }
}
