//! Verifies and decrypts the callbacks of WeChat and WeCom.
//! Invariant: nothing is decrypted before its signature is verified, so errors reveal nothing about the padding.

use super::document;
use crate::wire::{is_recent, is_same_secret, query};
use crate::{Account, Rejected};
use aes::cipher::block_padding::NoPadding;
use aes::cipher::{BlockDecryptMut, KeyIvInit};
use base64ct::{Base64, Encoding};
use host::Request;
use ring::digest::{SHA1_FOR_LEGACY_USE_ONLY, digest};
use serde_json::Value;

pub const MALFORMED: Rejected = Rejected("the body is not plain XML or JSON");

/// Checks the format of `aes_key`, if it is set.
pub fn validate(account: &Account) -> Result<(), String> {
    if account.get("aes_key").is_empty() || key(account).is_some() {
        return Ok(());
    }
    Err("aes_key must be the 43 letters and digits of the EncodingAESKey".into())
}

/// Checks the signature in the query's `parameter`. It covers the token, the time, the nonce and `signed`.
pub fn verify(
    account: &Account,
    request: &Request,
    parameter: &str,
    signed: &str,
    now_ms: u64,
) -> Result<(), Rejected> {
    let (timestamp, nonce) = (query(request, "timestamp"), query(request, "nonce"));
    let mut parts = [account.get("token"), timestamp.as_str(), nonce.as_str(), signed];
    parts.sort_unstable();
    let expected = hex::encode(digest(&SHA1_FOR_LEGACY_USE_ONLY, parts.concat().as_bytes()));
    if !is_same_secret(&query(request, parameter), &expected) {
        return Err(Rejected("the signature is wrong: check the Token"));
    }
    is_recent(&timestamp, now_ms).then_some(()).ok_or(Rejected("the timestamp is not recent: check the node's clock"))
}

/// The message in an encrypted body. `Null`: it is authentic, but cannot be parsed.
pub fn open_body(account: &Account, request: &Request, receiver: &str, now_ms: u64) -> Result<Value, Rejected> {
    let envelope = document::parse(request.body()).ok_or(MALFORMED)?;
    let plain = Rejected("the message is not encrypted: choose safe mode on the platform");
    let message = open(account, request, envelope["Encrypt"].as_str().ok_or(plain)?, receiver, now_ms)?;
    Ok(document::parse(&message).unwrap_or_default())
}

/// Verifies and decrypts a text, which must be addressed to `receiver`.
pub fn open(
    account: &Account,
    request: &Request,
    encrypted: &str,
    receiver: &str,
    now_ms: u64,
) -> Result<Vec<u8>, Rejected> {
    verify(account, request, "msg_signature", encrypted, now_ms)?;
    let (message, id) = decrypt(account, encrypted).ok_or(Rejected("decryption failed: check the EncodingAESKey"))?;
    let other = Rejected("the message is for another account: check the app ID or corp ID");
    (id == receiver.as_bytes()).then_some(message).ok_or(other)
}

/// The plaintext is 16 random bytes, the message's length, the message, the receiver's id, and up to 32 bytes of
/// padding.
fn decrypt(account: &Account, encrypted: &str) -> Option<(Vec<u8>, Vec<u8>)> {
    let key = key(account)?;
    let cipher = cbc::Decryptor::<aes::Aes256>::new_from_slices(&key, &key[..16]).ok()?;
    let padded = cipher.decrypt_padded_vec_mut::<NoPadding>(&Base64::decode_vec(encrypted).ok()?).ok()?;
    let padding = usize::from(*padded.last().filter(|count| (1..=32).contains(*count))?);
    let (length, rest) = padded.get(16..padded.len().checked_sub(padding)?)?.split_first_chunk::<4>()?;
    let (message, id) = rest.split_at_checked(u32::from_be_bytes(*length) as usize)?;
    Some((message.to_vec(), id.to_vec()))
}

/// The 43 characters hold two bits more than the key, which strict Base64 rejects. A 44th character moves them into a
/// spare byte.
fn key(account: &Account) -> Option<[u8; 32]> {
    let bytes = Base64::decode_vec(&format!("{}A", account.get("aes_key"))).ok()?;
    bytes.split_last()?.1.try_into().ok()
}
