//! Master keys and data keys. Invariant: no error or debug output contains a key.

use crate::format::{Header, encrypt};
use ring::{hkdf, hmac};
use serde::{Deserialize, Serialize};
use std::{fmt, io};
use zeroize::Zeroizing;

/// A key is missing, wrong or malformed. Trying again does not help.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct KeyError(pub String);

impl From<KeyError> for io::Error {
    fn from(error: KeyError) -> io::Error {
        io::Error::other(error)
    }
}

/// The numbers are stored in file headers.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Cipher {
    #[default]
    Aes = 1,
    Sm4 = 2,
}

/// The fingerprint of a key. It is not secret.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
pub struct KeyId(pub [u8; 8]);

impl fmt::Display for KeyId {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(&hex::encode(self.0))
    }
}

impl From<KeyId> for String {
    fn from(id: KeyId) -> String {
        id.to_string()
    }
}

impl TryFrom<String> for KeyId {
    type Error = hex::FromHexError;

    fn try_from(digits: String) -> Result<KeyId, Self::Error> {
        hex::FromHex::from_hex(digits).map(KeyId)
    }
}

/// 256 secret bits, from which other keys are derived.
#[derive(Clone, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
pub struct Key {
    secret: Zeroizing<[u8; 32]>,
    id: KeyId,
}

impl Key {
    /// A random key.
    pub fn generate() -> Key {
        Key::new(random())
    }

    fn new(secret: [u8; 32]) -> Key {
        let mut key = Key { secret: Zeroizing::new(secret), id: KeyId([0; 8]) };
        let derived = key.derive(&[], "everdesk key id");
        key.id.0.copy_from_slice(&derived[..8]);
        key
    }

    pub fn id(&self) -> KeyId {
        self.id
    }

    /// HKDF-SHA256.
    pub(crate) fn derive(&self, salt: &[u8], info: &str) -> Zeroizing<[u8; 32]> {
        let mut derived = Zeroizing::new([0; 32]);
        let extracted = hkdf::Salt::new(hkdf::HKDF_SHA256, salt).extract(&*self.secret);
        let filled = extracted.expand(&[info.as_bytes()], hkdf::HKDF_SHA256).and_then(|key| key.fill(&mut *derived));
        filled.expect("SHA-256 gives 32 bytes");
        derived
    }

    /// The HMAC-SHA256 of `data` as hex digits, under a key that is derived for `purpose`.
    pub fn mac(&self, purpose: &str, data: &[u8]) -> String {
        hex::encode(hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, &*self.derive(&[], purpose)), data))
    }
}

impl fmt::Debug for Key {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "Key({})", self.id)
    }
}

impl From<Key> for String {
    fn from(key: Key) -> String {
        hex::encode(key.secret.as_slice())
    }
}

impl TryFrom<String> for Key {
    type Error = KeyError;

    fn try_from(digits: String) -> Result<Key, KeyError> {
        let digits = Zeroizing::new(digits);
        hex::FromHex::from_hex(&digits).map(Key::new).map_err(|_| match digits.chars().count() {
            64 => KeyError("has a character that is not a hex digit".into()),
            count => KeyError(format!("has {count} characters, but a key is 64 hex digits")),
        })
    }
}

pub(crate) fn random<const N: usize>() -> [u8; N] {
    let mut bytes = [0; N];
    getrandom::fill(&mut bytes).expect("the operating system provides random numbers");
    bytes
}

/// A key that encrypts files, and is itself stored under a master key.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct DataKey {
    pub key: Key,
    pub cipher: Cipher,
    pub created_ms: u64,
}

impl DataKey {
    /// Encrypts a whole file or object.
    pub fn encrypt(&self, name: &str, plain: &[u8]) -> Vec<u8> {
        encrypt(&self.key, self.cipher, name, plain)
    }
}

/// The keys that the operator supplies, newest first. The default has none.
#[derive(Debug, Clone, Default)]
pub struct MasterKeys(pub Vec<Key>);

impl MasterKeys {
    /// Reads one key per line, skipping blank lines and comments.
    /// # Errors
    /// A line is not a key, or there is no key.
    pub fn parse(text: &str) -> Result<MasterKeys, KeyError> {
        let text = Zeroizing::new(text.replace("\r\n", "\n"));
        let lines = text.split(['\r', '\n']).map(str::trim).zip(1..);
        let keys = lines.filter(|(line, _)| !line.is_empty() && !line.starts_with('#')).map(|(line, number)| {
            Key::try_from(line.to_owned()).map_err(|error| KeyError(format!("line {number} {error}")))
        });
        let keys: Vec<Key> = keys.collect::<Result<_, _>>()?;
        if keys.is_empty() { Err(KeyError("no key was found".into())) } else { Ok(MasterKeys(keys)) }
    }

    /// The key with this fingerprint. `what` names the encrypted data for the error.
    /// # Errors
    /// It was not supplied.
    pub fn find(&self, id: KeyId, what: &str) -> Result<&Key, KeyError> {
        self.0.iter().find(|key| key.id == id).ok_or_else(|| {
            let given: Vec<String> = self.0.iter().map(|key| key.id.to_string()).collect();
            let given = if given.is_empty() { String::new() } else { format!(", not with {}", given.join(" or ")) };
            KeyError(format!(
                "{what} is encrypted with the master key {id}{given}: pass that key with --encryption-key-file or --encryption-key-command"
            ))
        })
    }

    /// Decrypts an object that is encrypted directly with one of these keys. Also returns that key.
    /// # Errors
    /// A `KeyError` about `what`, or the object is damaged.
    pub fn decrypt(&self, name: &str, bytes: Vec<u8>, what: &str) -> io::Result<(&Key, Zeroizing<Vec<u8>>)> {
        let header = Header::parse(&bytes, name).ok_or_else(crate::format::damaged)?;
        let key = self.find(header.key, what)?;
        Ok((key, Zeroizing::new(header.decryptor(key).whole(bytes)?)))
    }
}
