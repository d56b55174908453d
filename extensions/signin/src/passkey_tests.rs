//! Tests passkeys with a software authenticator. The browser tests use Chromium's.

use super::*;
use crate::encode;
use ring::signature::{Ed25519KeyPair, KeyPair};

const ORIGIN: &str = "https://chat.example";
/// The DER that precedes the 32 bytes of an Ed25519 public key (RFC 8410).
const KEY_PREFIX: &[u8] = b"\x30\x2a\x30\x05\x06\x03\x2b\x65\x70\x03\x21\x00";
const VERIFIED: u8 = USER_PRESENT | USER_VERIFIED;
const CREDENTIAL: &[u8] = b"\x00\x02id\xa0";

fn key(seed: u8) -> Ed25519KeyPair {
    Ed25519KeyPair::from_seed_unchecked(&[seed; 32]).unwrap()
}

fn data(kind: &str, origin: &str, flags: u8, counter: u32) -> (String, Vec<u8>) {
    let client = serde_json::json!({ "type": kind, "challenge": encode("challenge"), "origin": origin });
    let domain = sha256(Url::parse(origin).unwrap().host_str().unwrap());
    (client.to_string(), [domain.as_ref(), &[flags], &counter.to_be_bytes()].concat())
}

/// `credential` is the ID's length, the ID and the COSE key.
fn created(origin: &str, flags: u8, credential: &[u8]) -> PasskeyRegistration {
    let (client, head) = data("webauthn.create", origin, flags, 1);
    let authenticator = [head.as_slice(), &[0; 16], credential].concat();
    let public_key = encode([KEY_PREFIX, key(1).public_key().as_ref()].concat());
    let (client_data, authenticator_data) = (encode(client), encode(authenticator));
    PasskeyRegistration { id: encode("id"), client_data, authenticator_data, public_key }
}

fn registration(origin: &str) -> PasskeyRegistration {
    created(origin, VERIFIED | ATTESTED, CREDENTIAL)
}

fn assertion(seed: u8, (client, authenticator): (String, Vec<u8>)) -> PasskeyAssertion {
    let signature = encode(key(seed).sign(&[&authenticator, sha256(&client).as_ref()].concat()));
    let (client_data, authenticator_data) = (encode(client), encode(authenticator));
    PasskeyAssertion { id: encode("id"), client_data, authenticator_data, signature, user_handle: None }
}

fn verify(assertion: &PasskeyAssertion, is_alone: bool) -> Result<String, Invalid> {
    assertion.verify(&mut [registration(ORIGIN).verify(b"challenge", "Laptop", 0).unwrap()], is_alone, 0)
}

#[test]
fn a_passkey_of_another_origin_is_refused() {
    let from = |origin| verify(&assertion(1, data("webauthn.get", origin, VERIFIED, 2)), true);
    assert_eq!(from(ORIGIN).as_deref(), Ok("challenge"));
    for origin in ["https://chat.example.net", "https://shop.chat.example", "https://chat.example:8443"] {
        assert_eq!(from(origin), Err(Invalid::Origin), "{origin}");
    }
}

#[test]
fn assertion_requires_key_user_presence_and_higher_counter() {
    for (seed, kind, flags, counter, is_alone, expected) in [
        (2, "webauthn.get", VERIFIED, 2, true, Some(Invalid::Response)),
        (1, "webauthn.create", VERIFIED, 2, true, Some(Invalid::Response)),
        (1, "webauthn.get", USER_VERIFIED, 2, false, Some(Invalid::Response)),
        (1, "webauthn.get", USER_PRESENT, 2, true, Some(Invalid::Unverified)),
        (1, "webauthn.get", USER_PRESENT, 2, false, None),
        (1, "webauthn.get", VERIFIED | BACKED_UP, 2, true, Some(Invalid::Response)),
        (1, "webauthn.get", VERIFIED | BACKED_UP | BACKUP_ELIGIBLE, 2, true, None),
        (1, "webauthn.get", VERIFIED, 1, true, Some(Invalid::Cloned)),
    ] {
        assert_eq!(verify(&assertion(seed, data(kind, ORIGIN, flags, counter)), is_alone).err(), expected);
    }
}

#[test]
fn a_registration_needs_its_challenge_a_name_and_a_secure_origin() {
    assert_eq!(registration(ORIGIN).verify(b"other", "Laptop", 0), Err(Invalid::Response));
    assert_eq!(registration(ORIGIN).verify(b"challenge", " ", 0), Err(Invalid::Name));
    for origin in ["http://chat.example", "https://192.0.2.1"] {
        assert_eq!(registration(origin).verify(b"challenge", "Laptop", 0), Err(Invalid::Insecure));
    }
    assert!(registration("http://localhost:8080").verify(b"challenge", "Laptop", 0).is_ok());
    let disguised = registration("https://chat.example:1@other.example");
    assert_eq!(disguised.verify(b"challenge", "Laptop", 0), Err(Invalid::Response));
}

#[test]
fn a_registration_must_attest_its_id() {
    let flags = VERIFIED | ATTESTED;
    let cut = (0..CREDENTIAL.len()).map(|length| created(ORIGIN, flags, &CREDENTIAL[..length]));
    for refused in cut.chain([created(ORIGIN, VERIFIED, CREDENTIAL), created(ORIGIN, flags, b"\x00\x02no\xa0")]) {
        assert_eq!(refused.verify(b"challenge", "Laptop", 0), Err(Invalid::Response), "{refused:?}");
    }
}

#[test]
fn key_with_pin_added_later_still_requires_password() {
    let added = created(ORIGIN, USER_PRESENT | ATTESTED, CREDENTIAL).verify(b"challenge", "Key", 0);
    let mut stored = [serde_json::from_value(serde_json::json!(added.unwrap())).unwrap()];
    let with_pin = assertion(1, data("webauthn.get", ORIGIN, VERIFIED, 2));
    assert_eq!(with_pin.verify(&mut stored, true, 0), Err(Invalid::Unverified));
    assert!(with_pin.verify(&mut stored, false, 0).is_ok());
}

#[test]
fn a_key_of_an_unsupported_algorithm_is_not_added() {
    let ed448_prefix = b"\x30\x43\x30\x05\x06\x03\x2b\x65\x71\x03\x3a\x00";
    let public_key = encode([ed448_prefix.as_slice(), &[1; 57]].concat());
    let added = PasskeyRegistration { public_key, ..registration(ORIGIN) }.verify(b"challenge", "Key", 0);
    assert_eq!(added, Err(Invalid::Response));
}

#[test]
fn damaged_assertions_are_refused() {
    let mut random = fastrand::Rng::with_seed(1);
    for _ in 0..2_000 {
        let mut damaged = assertion(1, data("webauthn.get", ORIGIN, VERIFIED, 2));
        let fields = [&mut damaged.client_data, &mut damaged.authenticator_data, &mut damaged.signature];
        let field = random.choice(fields).unwrap();
        let mut bytes = decode(field).unwrap();
        let at = random.usize(..bytes.len());
        if random.bool() {
            bytes[at] ^= random.u8(1..);
        } else {
            bytes.truncate(at);
        }
        *field = encode(bytes);
        assert!(verify(&damaged, false).is_err(), "{damaged:?}");
    }
}
