//! AES-256-GCM and SM4-GCM behind one interface.
//! Invariant: callers never use a nonce twice with the same key.

use aes_gcm::aead::consts::U12;
use aes_gcm::{AeadInOut, AesGcm, KeyInit};
use ring::aead::{AES_256_GCM, Aad, LessSafeKey, Nonce, UnboundKey};

/// The length of a nonce.
pub const NONCE_BYTES: usize = 12;
/// The length of an authentication tag.
pub const TAG_BYTES: usize = 16;

/// A key that is ready for use.
pub struct Key(Inner);

enum Inner {
    Aes(Box<LessSafeKey>),
    Sm4(Box<AesGcm<sm4::Sm4, U12>>),
}

impl Key {
    /// A key for AES-256-GCM.
    pub fn aes(key: &[u8; 32]) -> Key {
        let key = UnboundKey::new(&AES_256_GCM, key).expect("the key has 32 bytes");
        Key(Inner::Aes(Box::new(LessSafeKey::new(key))))
    }

    /// A key for SM4-GCM.
    pub fn sm4(key: &[u8; 16]) -> Key {
        Key(Inner::Sm4(Box::new(AesGcm::new(key.into()))))
    }

    /// Encrypts `data` in place, and returns the tag that authenticates it together with `aad`.
    pub fn seal(&self, nonce: &[u8; NONCE_BYTES], aad: &[u8], data: &mut [u8]) -> [u8; TAG_BYTES] {
        let tag = match &self.0 {
            Inner::Aes(key) => key
                .seal_in_place_separate_tag(Nonce::assume_unique_for_key(*nonce), Aad::from(aad), data)
                .ok()
                .and_then(|tag| tag.as_ref().try_into().ok()),
            Inner::Sm4(key) => key.encrypt_inout_detached(nonce.into(), aad, data.into()).ok().map(Into::into),
        };
        tag.expect("the data is shorter than GCM's limit of 64 GiB")
    }

    /// Decrypts ciphertext followed by its tag in place. Returns the plaintext, or `None` if it is not authentic.
    pub fn open<'a>(&self, nonce: &[u8; NONCE_BYTES], aad: &[u8], sealed: &'a mut [u8]) -> Option<&'a mut [u8]> {
        match &self.0 {
            Inner::Aes(key) => key.open_in_place(Nonce::assume_unique_for_key(*nonce), Aad::from(aad), sealed).ok(),
            Inner::Sm4(key) => {
                let (data, tag) = sealed.split_last_chunk_mut::<TAG_BYTES>()?;
                key.decrypt_inout_detached(nonce.into(), aad, (&mut *data).into(), (&*tag).into()).ok()?;
                Some(data)
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn bytes<T: TryFrom<Vec<u8>>>(digits: &str) -> T {
        hex::decode(digits).ok().and_then(|bytes| bytes.try_into().ok()).expect("hex digits of the right length")
    }

    #[test]
    fn sm4_gcm_matches_appendix_a_of_rfc_8998() {
        let key = Key::sm4(&bytes("0123456789ABCDEFFEDCBA9876543210"));
        let aad: Vec<u8> = bytes("FEEDFACEDEADBEEFFEEDFACEDEADBEEFABADDAD2");
        let mut data = [0xAA, 0xBB, 0xCC, 0xDD, 0xEE, 0xFF, 0xEE, 0xAA].map(|byte| [byte; 8]).concat();
        let tag = key.seal(&bytes("00001234567800000000ABCD"), &aad, &mut data);
        assert_eq!(
            hex::encode_upper(data),
            "17F399F08C67D5EE19D0DC9969C4BB7D5FD46FD3756489069157B282BB200735\
             D82710CA5C22F0CCFA7CBF93D496AC15A56834CBCF98C397B4024A2691233B8D"
        );
        assert_eq!(hex::encode_upper(tag), "83DE3541E4C2B58177E065A9BF7B62EC");
    }

    #[test]
    fn any_change_is_detected() {
        for key in [Key::aes(&[1; 32]), Key::sm4(&[1; 16])] {
            let mut sealed = b"hello".to_vec();
            let tag = key.seal(&[2; 12], b"aad", &mut sealed);
            sealed.extend(tag);
            for at in 0..sealed.len() {
                let mut changed = sealed.clone();
                changed[at] ^= 1;
                assert!(key.open(&[2; 12], b"aad", &mut changed).is_none());
                assert!(key.open(&[2; 12], b"aad", &mut sealed.clone()[..at]).is_none());
            }
            assert!(key.open(&[3; 12], b"aad", &mut sealed.clone()).is_none());
            assert!(key.open(&[2; 12], b"other", &mut sealed.clone()).is_none());
            assert_eq!(key.open(&[2; 12], b"aad", &mut sealed).as_deref(), Some(&b"hello"[..]));
        }
    }
}
