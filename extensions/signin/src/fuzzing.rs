//! The body and seeds of the fuzz target `passkey`.

use crate::passkey::{Invalid, PasskeyAssertion, PasskeyRegistration};
use crate::{encode, sha256};
use ring::signature::{Ed25519KeyPair, KeyPair};
use std::sync::LazyLock;

const DOMAIN: &str = "chat.example";
const CHALLENGE: &str = "challenge";
/// The DER that precedes the 32 bytes of an Ed25519 public key (RFC 8410).
const KEY_PREFIX: &[u8] = b"\x30\x2a\x30\x05\x06\x03\x2b\x65\x70\x03\x21\x00";

static KEY: LazyLock<Ed25519KeyPair> =
    LazyLock::new(|| Ed25519KeyPair::from_seed_unchecked(&[1; 32]).expect("any 32 bytes are a seed"));

/// The first byte selects a field of a valid registration or assertion, and the rest replaces it.
/// # Panics
/// A changed assertion is accepted without a new signature, an assertion can be replayed, or a passkey cannot be stored.
pub fn run(bytes: &[u8]) {
    let Some((number, value)) = bytes.split_first() else { return };
    let mut fields = valid_fields();
    let at = usize::from(*number) % fields.len();
    let is_changed = fields[at] != value;
    fields[at] = value.to_vec();
    let [create_client, create_data, public_key, get_client, get_data, signature] = fields;

    let registration = PasskeyRegistration {
        id: encode("id"),
        client_data: encode(create_client),
        authenticator_data: encode(create_data),
        public_key: encode(public_key),
    };
    let added = registration.verify(CHALLENGE.as_bytes(), "Laptop", 0);
    assert!(added.is_ok() || is_changed, "the valid registration is accepted");
    let Ok(passkey) = added else { return };
    let stored = serde_json::to_vec(&passkey).expect("a passkey is plain data");
    assert_eq!(serde_json::from_slice(&stored).ok(), Some(passkey.clone()), "a passkey survives a round trip");

    let assertion = |signature: &[u8]| PasskeyAssertion {
        id: encode("id"),
        client_data: encode(&get_client),
        authenticator_data: encode(&get_data),
        signature: encode(signature),
        user_handle: None,
    };
    let is_accepted = assertion(&signature).verify(&mut [passkey.clone()], true, 0).is_ok();
    let is_in_assertion = at >= 3;
    if is_in_assertion {
        assert_eq!(is_accepted, !is_changed, "only the signed assertion is accepted");
        // A new signature lets the changed field reach the checks after it.
        let signed = assertion(&sign(&get_client, &get_data));
        let mut passkeys = [passkey];
        if signed.verify(&mut passkeys, true, 0).is_ok() {
            assert_eq!(signed.verify(&mut passkeys, true, 0), Err(Invalid::Cloned), "a replay is refused");
        }
    }
}

/// Returns each valid field after the byte that selects it.
pub fn seeds() -> Vec<Vec<u8>> {
    (0_u8..).zip(valid_fields()).map(|(number, field)| [vec![number], field].concat()).collect()
}

/// The three fields of a registration with the counter 1, and the three of an assertion with the counter 2.
fn valid_fields() -> [Vec<u8>; 6] {
    let client = |kind: &str| {
        format!(r#"{{"type":"{kind}","challenge":"{}","origin":"https://{DOMAIN}"}}"#, encode(CHALLENGE)).into_bytes()
    };
    // The flags mean that the user is present and verified, and in the registration that a credential follows.
    let create_data = [sha256(DOMAIN).as_ref(), &[0x45, 0, 0, 0, 1], &[0; 16], b"\x00\x02id\xa0"].concat();
    let get_data = [sha256(DOMAIN).as_ref(), &[0x05, 0, 0, 0, 2]].concat();
    let public_key = [KEY_PREFIX, KEY.public_key().as_ref()].concat();
    let signature = sign(&client("webauthn.get"), &get_data);
    [client("webauthn.create"), create_data, public_key, client("webauthn.get"), get_data, signature]
}

fn sign(client_data: &[u8], authenticator_data: &[u8]) -> Vec<u8> {
    KEY.sign(&[authenticator_data, sha256(client_data).as_ref()].concat()).as_ref().to_vec()
}
