//! SM3 for the handshake transcript, and HMAC-SM3 for the key schedule.

use hmac::{KeyInit, Mac};
use rustls::crypto::hash::{Context, Hash, HashAlgorithm, Output};
use rustls::crypto::hmac::{Hmac, Key, Tag};
use sm3::Digest;

const HASH_BYTES: usize = 32;

pub struct Sm3;

impl Hash for Sm3 {
    fn start(&self) -> Box<dyn Context> {
        Box::new(Transcript(sm3::Sm3::new()))
    }

    fn hash(&self, data: &[u8]) -> Output {
        Output::new(&sm3::Sm3::digest(data))
    }

    fn output_len(&self) -> usize {
        HASH_BYTES
    }

    /// This number is never sent. It only has to differ from those of other hashes.
    fn algorithm(&self) -> HashAlgorithm {
        HashAlgorithm::Unknown(7)
    }
}

impl Hmac for Sm3 {
    fn with_key(&self, key: &[u8]) -> Box<dyn Key> {
        Box::new(HmacKey(KeyInit::new_from_slice(key).expect("HMAC accepts keys of any length")))
    }

    fn hash_output_len(&self) -> usize {
        HASH_BYTES
    }
}

struct Transcript(sm3::Sm3);

impl Context for Transcript {
    fn fork_finish(&self) -> Output {
        self.fork().finish()
    }

    fn fork(&self) -> Box<dyn Context> {
        Box::new(Transcript(self.0.clone()))
    }

    fn finish(self: Box<Self>) -> Output {
        Output::new(&self.0.finalize())
    }

    fn update(&mut self, data: &[u8]) {
        self.0.update(data);
    }
}

struct HmacKey(hmac::Hmac<sm3::Sm3>);

impl Key for HmacKey {
    fn sign_concat(&self, first: &[u8], middle: &[&[u8]], last: &[u8]) -> Tag {
        let mac = middle.iter().fold(self.0.clone().chain_update(first), |mac, part| mac.chain_update(part));
        Tag::new(&mac.chain_update(last).finalize().into_bytes())
    }

    fn tag_len(&self) -> usize {
        HASH_BYTES
    }
}
