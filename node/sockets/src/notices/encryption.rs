//! Encrypts a notification so that only one browser can read it. The push service sees only its length.
//! Invariant: each notification has its own key, so a nonce is never reused.
//! Sources: RFC 8291, and RFC 8188 for the body format.

use base64ct::{Base64UrlUnpadded, Encoding};
use ring::aead;
use ring::agreement::{ECDH_P256, EphemeralPrivateKey, UnparsedPublicKey, agree_ephemeral};
use ring::error::Unspecified;
use ring::hmac::{HMAC_SHA256, Key, sign};
use ring::rand::{SecureRandom, SystemRandom};

/// An uncompressed point of the curve P-256.
const PUBLIC_KEY_BYTES: usize = 65;
const SECRET_BYTES: usize = 16;
const SALT_BYTES: usize = 16;
/// The record size that the body declares. A notification is always a single, shorter record.
const RECORD_BYTES: u32 = 4096;
/// Marks the end of the last record.
const LAST: u8 = 2;

/// The keys that a browser provided for encrypting its notifications.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BrowserKeys {
    public: Vec<u8>,
    secret: Vec<u8>,
}

impl BrowserKeys {
    /// Parses the two keys of a `PushSubscription`. Returns `None` if either one is malformed.
    pub fn parse(p256dh: &str, auth: &str) -> Option<BrowserKeys> {
        let public = Base64UrlUnpadded::decode_vec(p256dh.trim_end_matches('=')).ok()?;
        let secret = Base64UrlUnpadded::decode_vec(auth.trim_end_matches('=')).ok()?;
        let is_point = public.len() == PUBLIC_KEY_BYTES && public[0] == 4;
        (is_point && secret.len() == SECRET_BYTES).then_some(BrowserKeys { public, secret })
    }

    /// The body of a push, with `Content-Encoding: aes128gcm`.
    /// # Errors
    /// The browser's public key is not on the curve, or the system cannot generate random bytes.
    pub fn encrypt(&self, text: &[u8]) -> Result<Vec<u8>, Unspecified> {
        let random = SystemRandom::new();
        let mut salt = [0; SALT_BYTES];
        random.fill(&mut salt)?;
        let own = EphemeralPrivateKey::generate(&ECDH_P256, &random)?;
        let own_public = own.compute_public_key()?;
        let theirs = UnparsedPublicKey::new(&ECDH_P256, &self.public);
        agree_ephemeral(own, &theirs, |shared| self.seal(shared, own_public.as_ref(), salt, text))?
    }

    fn seal(
        &self,
        shared: &[u8],
        own_public: &[u8],
        salt: [u8; SALT_BYTES],
        text: &[u8],
    ) -> Result<Vec<u8>, Unspecified> {
        let (key, nonce) = record_key(&self.secret, shared, [&self.public, own_public], &salt)?;
        let mut sealed = [text, &[LAST]].concat();
        key.seal_in_place_append_tag(nonce, aead::Aad::empty(), &mut sealed)?;
        let length = [PUBLIC_KEY_BYTES as u8];
        Ok([salt.as_slice(), &RECORD_BYTES.to_be_bytes(), &length, own_public, &sealed].concat())
    }
}

/// Derives the key and nonce of the single record. `public` holds the browser's and the sender's public keys.
fn record_key(
    secret: &[u8],
    shared: &[u8],
    public: [&[u8]; 2],
    salt: &[u8],
) -> Result<(aead::LessSafeKey, aead::Nonce), Unspecified> {
    let info = [b"WebPush: info\0".as_slice(), public[0], public[1], &[1]].concat();
    let input = derive(&derive(secret, shared), &info);
    let pseudorandom = derive(salt, &input);
    let key = derive(&pseudorandom, b"Content-Encoding: aes128gcm\0\x01");
    let nonce = derive(&pseudorandom, b"Content-Encoding: nonce\0\x01");
    let key = aead::UnboundKey::new(&aead::AES_128_GCM, &key[..aead::AES_128_GCM.key_len()])?;
    let nonce = aead::Nonce::try_assume_unique_for_key(&nonce[..aead::NONCE_LEN])?;
    Ok((aead::LessSafeKey::new(key), nonce))
}

/// HMAC-SHA-256, which serves as HKDF-Extract, and as HKDF-Expand for up to 32 bytes. Source: RFC 5869.
fn derive(key: &[u8], input: &[u8]) -> Vec<u8> {
    sign(&Key::new(HMAC_SHA256, key), input).as_ref().to_vec()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn bytes(text: &str) -> Vec<u8> {
        Base64UrlUnpadded::decode_vec(text).unwrap()
    }

    /// Source: RFC 8291, appendix A.
    #[test]
    fn encryption_matches_the_rfc_example() {
        let public = "BCVxsr7N_eNgVRqvHtD0zTZsEc6-VV-JvLexhqUzORcxaOzi6-AYWXvTBHm4bjyPjs7Vd8pZGH6SRpkNtoIAiw4";
        let keys = BrowserKeys::parse(public, "BTBZMqHH6r4Tts7J_aSIgg").unwrap();
        let shared = bytes("kyrL1jIIOHEzg3sM2ZWRHDRB62YACZhhSlknJ672kSs");
        let own = bytes("BP4z9KsN6nGRTbVYI_c7VJSPQTBtkgcy27mlmlMoZIIgDll6e3vCYLocInmYWAmS6TlzAC8wEqKK6PBru3jl7A8");
        let salt = *bytes("DGv6ra1nlYgDCS1FRnbzlw").first_chunk().unwrap();
        let body = keys.seal(&shared, &own, salt, b"When I grow up, I want to be a watermelon").unwrap();
        let expected = "DGv6ra1nlYgDCS1FRnbzlwAAEABBBP4z9KsN6nGRTbVYI_c7VJSPQTBtkgcy27mlmlMoZIIgDll6e3vCYLocInmY\
                    WAmS6TlzAC8wEqKK6PBru3jl7A_yl95bQpu6cVPTpK4Mqgkf1CXztLVBSt2Ks3oZwbuwXPXLWyouBWLVWGNWQexSgSxsj_Qulcy4a-fN";
        assert_eq!(Base64UrlUnpadded::encode_string(&body), expected);
    }

    #[test]
    fn browser_can_decrypt_a_notification() {
        let random = SystemRandom::new();
        let browser = EphemeralPrivateKey::generate(&ECDH_P256, &random).unwrap();
        let public = browser.compute_public_key().unwrap().as_ref().to_vec();
        let keys = BrowserKeys { public: public.clone(), secret: vec![7; SECRET_BYTES] };
        let body = keys.encrypt("谢谢".as_bytes()).unwrap();
        let (salt, rest) = body.split_at(SALT_BYTES);
        let (own, sealed) = rest[5..].split_at(PUBLIC_KEY_BYTES);
        let theirs = UnparsedPublicKey::new(&ECDH_P256, own);
        let agreed = agree_ephemeral(browser, &theirs, |shared| record_key(&keys.secret, shared, [&public, own], salt));
        let (key, nonce) = agreed.unwrap().unwrap();
        let mut sealed = sealed.to_vec();
        let text = key.open_in_place(nonce, aead::Aad::empty(), &mut sealed).unwrap();
        assert_eq!(text, ["谢谢".as_bytes(), &[LAST]].concat());
    }

    #[test]
    fn malformed_browser_keys_are_refused() {
        let public = Base64UrlUnpadded::encode_string(&[4; PUBLIC_KEY_BYTES]);
        let secret = Base64UrlUnpadded::encode_string(&[1; SECRET_BYTES]);
        assert!(
            BrowserKeys::parse(&public, &secret).is_some_and(|keys| keys.encrypt(b"x").is_err()),
            "not on the curve"
        );
        for (p256dh, auth) in
            [("", secret.as_str()), (&public, ""), (&secret, &secret), (&public, "%%"), (&public, &public)]
        {
            assert_eq!(BrowserKeys::parse(p256dh, auth), None, "{p256dh} {auth}");
        }
    }
}
