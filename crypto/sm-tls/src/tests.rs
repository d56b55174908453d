//! Checks the provider against the RFC's vectors and recorded results of OpenSSL.
//! The cluster tests cover whole handshakes.

use crate::hash::Sm3;
use crate::key_exchange::CurveSm2;
use crate::records::{Cipher, Mode};
use crate::signature::ALGORITHMS;
use rustls::PeerMisbehaved;
use rustls::crypto::SupportedKxGroup;
use rustls::crypto::hash::Hash;
use rustls::crypto::hmac::Hmac;

fn bytes(digits: &str) -> Vec<u8> {
    hex::decode(digits).unwrap()
}

#[test]
fn sm4_ccm_matches_appendix_a_of_rfc_8998() {
    let cipher = Cipher::new(&Mode::Ccm, &bytes("0123456789ABCDEFFEDCBA9876543210"));
    let nonce = bytes("00001234567800000000ABCD").try_into().unwrap();
    let aad = bytes("FEEDFACEDEADBEEFFEEDFACEDEADBEEFABADDAD2");
    let plain = [0xAA, 0xBB, 0xCC, 0xDD, 0xEE, 0xFF, 0xEE, 0xAA].map(|byte| [byte; 8]).concat();
    let mut sealed = plain.clone();
    let tag = cipher.seal(&nonce, &aad, &mut sealed).unwrap();
    sealed.extend(tag);
    assert_eq!(
        hex::encode_upper(&sealed),
        "48AF93501FA62ADBCD414CCE6034D895DDA1BF8F132F042098661572E7483094\
         FD12E518CE062C98ACEE28D95DF4416BED31A2F04476C18BB40C84A74B97DC5B\
         16842D4FA186F56AB33256971FA110F4"
    );
    for at in 0..sealed.len() {
        let mut changed = sealed.clone();
        changed[at] ^= 1;
        assert!(cipher.open(&nonce, &aad, &mut changed).is_none());
        assert!(cipher.open(&nonce, &aad, &mut sealed.clone()[..at]).is_none());
    }
    assert_eq!(cipher.open(&nonce, &aad, &mut sealed).unwrap(), plain);
}

#[test]
fn sm3_and_its_hmac_match_openssl() {
    assert_eq!(hex::encode(Sm3.hash(b"abc")), "66c7f0f462eeedd9d1f2d46bdc10e4e24167c4875cf2f7a2297da02b8f4ba8e0");
    let tag = Sm3.with_key(b"key").sign_concat(b"a", &[b"b"], b"c");
    assert_eq!(hex::encode(tag), "28e63256e7c5a087b1f073265dc53092163f7b82729735d06f28f10af9d52393");
}

#[test]
fn openssl_handshake_signature_is_valid_only_for_handshakes() {
    let key = bytes(
        "045fcfcbe3fa84b451b8c83848219887d6664dc33571de18cce832cdc976d8f287\
         678a5ba43296a6d293e371859445ed2628a02faa2d674a79184ed90fd370fd7c",
    );
    let signature = bytes(
        "3045022100f76ad9c19ffe4bd1f58aa44a0452a8da981a1207519b77dbdd48131da9befc\
         45022051d01c772365d8d2c7ab376116ececc0386d0745e564e72f58f92ade95071805",
    );
    let (handshakes, certificates) = (ALGORITHMS.mapping[0].1[0], ALGORITHMS.all[0]);
    assert!(handshakes.verify_signature(&key, b"abc", &signature).is_ok());
    assert!(handshakes.verify_signature(&key, b"abd", &signature).is_err());
    assert!(certificates.verify_signature(&key, b"abc", &signature).is_err());
}

#[test]
fn both_ends_derive_the_same_secret() {
    let (one, two) = (CurveSm2.start().unwrap(), CurveSm2.start().unwrap());
    let (first, second) = (one.pub_key().to_vec(), two.pub_key().to_vec());
    assert_ne!(first, second);
    assert_eq!(one.complete(&second).unwrap().secret_bytes(), two.complete(&first).unwrap().secret_bytes());
}

#[test]
fn a_point_off_the_curve_is_refused() {
    let valid = CurveSm2.start().unwrap().pub_key().to_vec();
    let mut off_curve = valid.clone();
    off_curve[64] ^= 1;
    let (compressed, origin) = ([&[2], &valid[1..33]].concat(), [&[4][..], &[0; 64]].concat());
    let (infinity, truncated) = (vec![0], valid[..64].to_vec());
    for share in [off_curve, compressed, origin, infinity, truncated, Vec::new()] {
        let error = CurveSm2.start().unwrap().complete(&share).err();
        assert_eq!(error, Some(PeerMisbehaved::InvalidKeyShare.into()), "{share:?}");
    }
}
