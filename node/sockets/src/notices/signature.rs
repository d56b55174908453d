//! Identifies the sender of a notification to push services. Each site has one key pair, which is created when its
//! first agent enables notifications.
//! Invariant: a browser accepts notifications only from the key that its page subscribed with. Source: RFC 8292
//! (VAPID).

use base64ct::{Base64UrlUnpadded, Encoding};
use lru::LruCache;
use parking_lot::Mutex;
use reqwest::Url;
use ring::rand::SystemRandom;
use ring::signature::{ECDSA_P256_SHA256_FIXED_SIGNING, EcdsaKeyPair, KeyPair};
use std::num::NonZeroUsize;

/// How long a signature is valid, in seconds. Push services refuse more than a day.
const VALID_S: u64 = 12 * 3_600;
/// How long a token is reused, in milliseconds. Apple asks for at most one new token an hour.
const REUSE_MS: u64 = 6 * 3_600_000;
const TOKENS_MAX: NonZeroUsize = NonZeroUsize::new(4_096).expect("not zero");
const DEFAULT_CONTACT: &str = "mailto:everdesk@example.com";
/// Top-level domains that do not exist on the internet. Apple rejects a contact in them.
const PRIVATE_DOMAINS: [&str; 6] = ["localhost", "local", "localdomain", "internal", "invalid", "test"];

/// Returns the `mailto:` contact, or a default if push services would reject it.
pub fn usable_contact(contact: String) -> String {
    let top_level = contact.rsplit(['.', '@']).next().unwrap_or_default();
    let is_private = PRIVATE_DOMAINS.iter().any(|domain| domain.eq_ignore_ascii_case(top_level));
    if is_private { DEFAULT_CONTACT.to_owned() } else { contact }
}

/// Signed `Authorization` values with the time of signing, by public key and push service.
pub struct Tokens(Mutex<LruCache<(String, url::Origin), (u64, String)>>);

impl Default for Tokens {
    fn default() -> Tokens {
        Tokens(Mutex::new(LruCache::sparse(TOKENS_MAX)))
    }
}

impl Tokens {
    /// Like [`SiteKey::authorization`], but reuses a recent value.
    pub fn get(&self, key: &SiteKey, service: &Url, contact: &str, now_ms: u64) -> Option<String> {
        let (mut tokens, id) = (self.0.lock(), (key.public(), service.origin()));
        if let Some((_, token)) = tokens.get(&id).filter(|(signed_ms, _)| now_ms.abs_diff(*signed_ms) < REUSE_MS) {
            return Some(token.clone());
        }
        let token = key.authorization(service, contact, now_ms)?;
        tokens.put(id, (now_ms, token.clone()));
        Some(token)
    }
}

/// The key pair of a site.
pub struct SiteKey {
    pair: EcdsaKeyPair,
}

impl SiteKey {
    /// Generates a key pair in its stored text form. Returns `None` if the system cannot generate random bytes.
    pub fn generate_encoded() -> Option<String> {
        let pkcs8 = EcdsaKeyPair::generate_pkcs8(&ECDSA_P256_SHA256_FIXED_SIGNING, &SystemRandom::new()).ok()?;
        Some(Base64UrlUnpadded::encode_string(pkcs8.as_ref()))
    }

    /// Parses the text that `generate_encoded` returns.
    pub fn parse(text: &str) -> Option<SiteKey> {
        let bytes = Base64UrlUnpadded::decode_vec(text).ok()?;
        let pair = EcdsaKeyPair::from_pkcs8(&ECDSA_P256_SHA256_FIXED_SIGNING, &bytes, &SystemRandom::new()).ok()?;
        Some(SiteKey { pair })
    }

    /// The public key, in the format that `PushManager.subscribe` expects.
    pub fn public(&self) -> String {
        Base64UrlUnpadded::encode_string(self.pair.public_key().as_ref())
    }

    /// The `Authorization` header value for this push service. The service's operators can reach the sender at
    /// `contact`.
    pub fn authorization(&self, service: &Url, contact: &str, now_ms: u64) -> Option<String> {
        let audience = service.origin().ascii_serialization();
        let claims = serde_json::json!({ "aud": audience, "exp": now_ms / 1_000 + VALID_S, "sub": contact });
        let part = |json: &str| Base64UrlUnpadded::encode_string(json.as_bytes());
        let signed = format!("{}.{}", part(r#"{"typ":"JWT","alg":"ES256"}"#), part(&claims.to_string()));
        let signature = self.pair.sign(&SystemRandom::new(), signed.as_bytes()).ok()?;
        let signature = Base64UrlUnpadded::encode_string(signature.as_ref());
        Some(format!("vapid t={signed}.{signature}, k={}", self.public()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use ring::signature::{ECDSA_P256_SHA256_FIXED, UnparsedPublicKey};

    #[test]
    fn a_token_is_reused_for_the_same_key_and_service() {
        let [key, other] = [(); 2].map(|()| SiteKey::parse(&SiteKey::generate_encoded().unwrap()).unwrap());
        let tokens = Tokens::default();
        let get = |key, url: &str, now_ms| tokens.get(key, &url.parse().unwrap(), DEFAULT_CONTACT, now_ms).unwrap();
        let first = get(&key, "https://push.example.com/a", 0);
        assert_eq!(get(&key, "https://push.example.com/b", 3_600_000), first);
        assert_ne!(get(&key, "https://other.example.com/a", 0), first);
        assert_ne!(get(&other, "https://push.example.com/a", 0), first);
        assert_ne!(get(&key, "https://push.example.com/a", REUSE_MS), first);
    }

    #[test]
    fn a_contact_in_a_private_domain_is_replaced() {
        for private in ["mailto:chat@localhost", "mailto:chat@shop.LOCAL"] {
            assert_eq!(usable_contact(private.into()), DEFAULT_CONTACT);
        }
        assert_eq!(usable_contact("mailto:local@shop.com".into()), "mailto:local@shop.com");
    }

    #[test]
    fn push_service_can_verify_the_sender_and_audience() {
        let text = SiteKey::generate_encoded().unwrap();
        let key = SiteKey::parse(&text).unwrap();
        let service: Url = "https://push.example.com:8443/send/abc?d=e".parse().unwrap();
        let header = key.authorization(&service, "mailto:chat@example.com", 1_000_000).unwrap();
        let (token, public) = header.strip_prefix("vapid t=").unwrap().split_once(", k=").unwrap();
        let (signed, signature) = token.rsplit_once('.').unwrap();
        let bytes = |text: &str| Base64UrlUnpadded::decode_vec(text).unwrap();
        let public = UnparsedPublicKey::new(&ECDSA_P256_SHA256_FIXED, bytes(public));
        public.verify(signed.as_bytes(), &bytes(signature)).unwrap();
        let claims: serde_json::Value = serde_json::from_slice(&bytes(signed.split_once('.').unwrap().1)).unwrap();
        let expected = serde_json::json!({
            "aud": "https://push.example.com:8443", "exp": 1_000 + VALID_S, "sub": "mailto:chat@example.com"
        });
        assert_eq!(claims, expected);
        assert_eq!(SiteKey::parse(&text).unwrap().public(), key.public(), "the key survives a restart");
        assert!(SiteKey::parse("").is_none() && SiteKey::parse("AAAA").is_none());
    }
}
