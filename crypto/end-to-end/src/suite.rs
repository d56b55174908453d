//! The primitives of both suites.
//! Invariant: everything that is hashed, signed or authenticated is labeled by [`fields`].

use crate::{Error, Suite};
use aeads::NONCE_BYTES;
use hpke::aead::AesGcm256;
use hpke::kdf::HkdfSha256;
use hpke::kem::DhP256HkdfSha256 as Dhkem;
use hpke::{Deserializable, Kem, OpModeR, OpModeS, Serializable};
use proto::model::end_to_end::Binary;
use ring::signature::{ECDSA_P256_SHA256_FIXED, ECDSA_P256_SHA256_FIXED_SIGNING, EcdsaKeyPair, UnparsedPublicKey};
use serde::{Deserialize, Serialize};
use sm2::dsa::signature::{Signer, Verifier};
use sm2::elliptic_curve::common::getrandom::SysRng;
use sm2::elliptic_curve::sec1::ToSec1Point;
use sm2::pke::{DecryptingKey, EncryptingKey, Mode};
use sm3::{Digest, Sm3};
use zeroize::{Zeroize, Zeroizing};

/// The default signer ID of GB/T 35276.
const SM2_ID: &str = "1234567812345678";
const POINT_BYTES: usize = 65;
/// A point, the checksum, the secret and the hash of its label.
const SM2_WRAPPED_BYTES: usize = POINT_BYTES + 3 * 32;

/// A private or symmetric key.
#[derive(Clone, Serialize, Deserialize)]
pub struct Secret(pub [u8; 32]);

impl Secret {
    pub fn from_slice(bytes: &[u8]) -> Result<Secret, Error> {
        bytes.try_into().map(Secret).map_err(|_| Error::NotAuthentic)
    }
}

impl Drop for Secret {
    fn drop(&mut self) {
        self.0.zeroize();
    }
}

pub fn random<const N: usize>() -> [u8; N] {
    let mut bytes = [0; N];
    getrandom::fill(&mut bytes).expect("the operating system provides random bytes");
    bytes
}

/// Joins values so that no other label or values give the same bytes.
pub fn fields(suite: Suite, label: &str, values: &[&[u8]]) -> Vec<u8> {
    let name = match suite {
        Suite::P256 => "p256",
        Suite::Sm => "sm",
    };
    let mut joined = Vec::with_capacity(512);
    for field in ["everdesk-e2e-1", name, label].map(str::as_bytes).iter().chain(values) {
        joined.extend((field.len() as u32).to_be_bytes());
        joined.extend_from_slice(field);
    }
    joined
}

pub fn hash(suite: Suite, data: &[u8]) -> [u8; 32] {
    match suite {
        Suite::P256 => {
            ring::digest::digest(&ring::digest::SHA256, data).as_ref().try_into().expect("SHA-256 has 32 bytes")
        }
        Suite::Sm => Sm3::digest(data).into(),
    }
}

/// Derives a symmetric key from values that include a uniformly random secret.
pub fn derive(suite: Suite, label: &str, values: &[&[u8]]) -> Secret {
    Secret(hash(suite, &Zeroizing::new(fields(suite, label, values))))
}

/// Generates a private and a public key.
pub fn key_pair(suite: Suite) -> (Secret, Binary) {
    // About one in 2^32 values is not a valid scalar.
    loop {
        let private = Secret(random());
        if let Some(public) = public_key(suite, &private) {
            return (private, public);
        }
    }
}

pub fn public_key(suite: Suite, private: &Secret) -> Option<Binary> {
    Some(Binary(match suite {
        Suite::P256 => Dhkem::sk_to_pk(&Deserializable::from_bytes(&private.0).ok()?).to_bytes().to_vec(),
        Suite::Sm => sm2::SecretKey::from_slice(&private.0).ok()?.public_key().to_sec1_point(false).as_bytes().to_vec(),
    }))
}

pub fn sign(suite: Suite, private: &Secret, data: &[u8]) -> Option<Binary> {
    Some(Binary(match suite {
        Suite::P256 => {
            let (public, rng) = (public_key(suite, private)?, ring::rand::SystemRandom::new());
            let pair = EcdsaKeyPair::from_private_key_and_public_key(
                &ECDSA_P256_SHA256_FIXED_SIGNING,
                &private.0,
                &public.0,
                &rng,
            );
            pair.ok()?.sign(&rng, data).ok()?.as_ref().to_vec()
        }
        Suite::Sm => {
            let key = sm2::dsa::SigningKey::from_slice(SM2_ID, &private.0).ok()?;
            Signer::<sm2::dsa::Signature>::try_sign(&key, data).ok()?.to_vec()
        }
    }))
}

pub fn verify(suite: Suite, public: &Binary, data: &[u8], signature: &Binary) -> Result<(), Error> {
    let is_valid = match suite {
        Suite::P256 => UnparsedPublicKey::new(&ECDSA_P256_SHA256_FIXED, &public.0).verify(data, &signature.0).is_ok(),
        Suite::Sm => sm2::dsa::VerifyingKey::from_sec1_bytes(SM2_ID, &public.0)
            .and_then(|key| key.verify(data, &sm2::dsa::Signature::from_slice(&signature.0)?))
            .is_ok(),
    };
    is_valid.then_some(()).ok_or(Error::UntrustedKey)
}

pub fn seal(suite: Suite, key: &Secret, aad: &[u8], data: &[u8]) -> Binary {
    let nonce: [u8; NONCE_BYTES] = random();
    let mut sealed = [&nonce, data].concat();
    let tag = cipher(suite, key).seal(&nonce, aad, &mut sealed[NONCE_BYTES..]);
    sealed.extend(tag);
    Binary(sealed)
}

pub fn open(suite: Suite, key: &Secret, aad: &[u8], sealed: &[u8]) -> Result<Vec<u8>, Error> {
    let (nonce, rest) = sealed.split_first_chunk().ok_or(Error::NotAuthentic)?;
    let mut data = rest.to_vec();
    let bytes = cipher(suite, key).open(nonce, aad, &mut data).ok_or(Error::NotAuthentic)?.len();
    data.truncate(bytes);
    Ok(data)
}

/// Encrypts a secret to a public key. `None`: the key is not a point of the curve.
pub fn wrap(suite: Suite, public: &Binary, info: &[u8], secret: &Secret) -> Option<Binary> {
    Some(Binary(match suite {
        Suite::P256 => {
            let public = Deserializable::from_bytes(&public.0).ok()?;
            let (point, sealed) =
                hpke::single_shot_seal::<AesGcm256, HkdfSha256, Dhkem>(&OpModeS::Base, &public, info, &secret.0, &[])
                    .ok()?;
            [&point.to_bytes()[..], &sealed].concat()
        }
        Suite::Sm => {
            let key = EncryptingKey::new_with_mode(sm2::PublicKey::from_sec1_bytes(&public.0).ok()?, Mode::C1C3C2);
            // SM2 encryption has no associated data, so the label goes into the plaintext.
            key.encrypt(&mut SysRng, &Zeroizing::new([secret.0, hash(suite, info)].concat())).ok()?
        }
    }))
}

pub fn unwrap(suite: Suite, private: &Secret, info: &[u8], wrapped: &Binary) -> Option<Secret> {
    match suite {
        Suite::P256 => {
            let (point, sealed) = wrapped.0.split_at_checked(POINT_BYTES)?;
            let (private, point) =
                (Deserializable::from_bytes(&private.0).ok()?, Deserializable::from_bytes(point).ok()?);
            let secret = hpke::single_shot_open::<AesGcm256, HkdfSha256, Dhkem>(
                &OpModeR::Base,
                &private,
                &point,
                info,
                sealed,
                &[],
            );
            Secret::from_slice(&Zeroizing::new(secret.ok()?)).ok()
        }
        // 4 marks an uncompressed point.
        Suite::Sm if wrapped.0.len() != SM2_WRAPPED_BYTES || wrapped.0[0] != 4 => None,
        Suite::Sm => {
            let scalar = sm2::SecretKey::from_slice(&private.0).ok()?.to_nonzero_scalar();
            let plain = Zeroizing::new(DecryptingKey::new_with_mode(scalar, Mode::C1C3C2).decrypt(&wrapped.0).ok()?);
            Secret::from_slice(plain.strip_suffix(&hash(suite, info))?).ok()
        }
    }
}

fn cipher(suite: Suite, key: &Secret) -> aeads::Key {
    match suite {
        Suite::P256 => aeads::Key::aes(&key.0),
        Suite::Sm => aeads::Key::sm4(key.0.first_chunk().expect("a secret has 32 bytes")),
    }
}
