//! The keys of owners and of agents' devices.
//! Invariant: a site key is encrypted only to a device whose fingerprint the caller supplied.

use crate::suite::{self, Secret, derive, fields, hash};
use crate::{Error, Keyring, PublishedKey, Suite};
use proto::ids::AgentId;
use proto::model::end_to_end::{AgentDevice, Approval, Binary, NewSiteKey, SiteKey};
use serde::{Deserialize, Serialize};
use zeroize::Zeroizing;

/// The signing key of a site, which its owners keep.
pub struct SigningKey {
    suite: Suite,
    private: Secret,
    public: Binary,
}

impl SigningKey {
    pub fn generate(suite: Suite) -> SigningKey {
        let (private, public) = suite::key_pair(suite);
        SigningKey { suite, private, public }
    }

    /// Restores the key from its recovery code.
    pub fn recover(suite: Suite, code: &str) -> Result<SigningKey, Error> {
        let mut private = Secret([0; 32]);
        hex::decode_to_slice(digits(code), &mut private.0).map_err(|_| Error::UntrustedKey)?;
        let public = suite::public_key(suite, &private).ok_or(Error::UntrustedKey)?;
        Ok(SigningKey { suite, private, public })
    }

    /// Anyone with this code and the keyring can decrypt all conversations of the site.
    pub fn recovery_code(&self) -> String {
        hex::encode(self.private.0)
    }

    /// The site fingerprint, which visitors' clients are configured with.
    pub fn fingerprint(&self) -> String {
        site_fingerprint(self.suite, &self.public)
    }

    /// Generates the site's first or next key.
    pub fn next_site_key(&self, keyring: &Keyring) -> Result<NewSiteKey, Error> {
        let (suite, number) = (self.suite, keyring.newest() + 1);
        let (private, public_key) = suite::key_pair(suite);
        let previous = match number - 1 {
            0 => Binary::default(),
            before => suite::seal(
                suite,
                &previous_key(suite, &private),
                &secret_label(suite, before),
                &self.newest_secret(keyring)?.0,
            ),
        };
        let signature = self.sign(&site_key_statement(suite, number, &public_key))?;
        let recovery = suite::seal(suite, &self.recovery_key(), &secret_label(suite, number), &private.0);
        let key = SiteKey { number, public_key, signature, recovery, previous };
        Ok(NewSiteKey { suite, signing_key: self.public.clone(), key })
    }

    /// Approves the device with this fingerprint for the newest key, and returns its number.
    /// Get the fingerprint from the agent, never from a node.
    pub fn approve(&self, keyring: &Keyring, fingerprint: &str) -> Result<(u64, Approval), Error> {
        let (suite, number, wanted) = (self.suite, keyring.newest(), digits(fingerprint));
        let matches =
            |device: &&AgentDevice| device_fingerprint(suite, &self.public, device.agent, &device.public_key) == wanted;
        let device = keyring.devices.iter().find(matches).ok_or(Error::UntrustedKey)?;
        let wrapped =
            suite::wrap(suite, &device.public_key, &secret_label(suite, number), &self.newest_secret(keyring)?)
                .ok_or(Error::UntrustedKey)?;
        let signature = self.sign(&approval_statement(suite, number, device, &wrapped))?;
        Ok((device.device, Approval { number, wrapped, signature }))
    }

    fn newest_secret(&self, keyring: &Keyring) -> Result<Secret, Error> {
        let key = keyring.keys.last().ok_or(Error::MissingKey)?;
        open_secret(self.suite, &self.recovery_key(), keyring.newest(), &key.recovery)
    }

    fn recovery_key(&self) -> Secret {
        derive(self.suite, "recovery key", &[&self.private.0])
    }

    fn sign(&self, statement: &[u8]) -> Result<Binary, Error> {
        suite::sign(self.suite, &self.private, statement).ok_or(Error::UntrustedKey)
    }
}

/// The key of an agent's device. Serialize it to keep it between runs, and store it as a secret.
#[derive(Serialize, Deserialize)]
pub struct DeviceKey {
    suite: Suite,
    signing_key: Binary,
    agent: AgentId,
    private: Secret,
    public: Binary,
    /// The highest key number that this device has unlocked.
    newest: u64,
}

impl DeviceKey {
    /// Generates a key that trusts only the site's current signing key.
    pub fn generate(keyring: &Keyring, agent: AgentId) -> Result<DeviceKey, Error> {
        let (suite, signing_key) = keyring.suite.zip(keyring.signing_key.clone()).ok_or(Error::MissingKey)?;
        let (private, public) = suite::key_pair(suite);
        Ok(DeviceKey { suite, signing_key, agent, private, public, newest: 0 })
    }

    pub fn public_key(&self) -> &Binary {
        &self.public
    }

    /// Give this to an owner, who approves the device with it.
    pub fn fingerprint(&self) -> String {
        device_fingerprint(self.suite, &self.signing_key, self.agent, &self.public)
    }

    /// Decrypts the site key that this device is approved for, and all earlier ones.
    pub fn unlock(&mut self, keyring: &Keyring) -> Result<SiteSecrets, Error> {
        let suite = self.suite;
        let is_own = |device: &&AgentDevice| device.agent == self.agent && device.public_key == self.public;
        let device = keyring.devices.iter().find(is_own).ok_or(Error::MissingKey)?;
        let Approval { number, wrapped, signature } = device.approval.as_ref().ok_or(Error::MissingKey)?;
        suite::verify(suite, &self.signing_key, &approval_statement(suite, *number, device, wrapped), signature)?;
        if *number < self.newest {
            return Err(Error::UntrustedKey);
        }
        let newest = suite::unwrap(suite, &self.private, &secret_label(suite, *number), wrapped);
        let mut keys = vec![newest.ok_or(Error::NotAuthentic)?];
        for before in (1..*number).rev() {
            let next = keyring.keys.get(before as usize).ok_or(Error::MissingKey)?;
            keys.insert(0, open_secret(suite, &previous_key(suite, &keys[0]), before, &next.previous)?);
        }
        self.newest = *number;
        Ok(SiteSecrets { suite, agent: self.agent, keys })
    }
}

/// The private site keys that an agent's device has.
pub struct SiteSecrets {
    pub(crate) suite: Suite,
    pub(crate) agent: AgentId,
    /// In order, starting with key 1.
    keys: Vec<Secret>,
}

impl SiteSecrets {
    pub(crate) fn newest(&self) -> u64 {
        self.keys.len() as u64
    }

    pub(crate) fn get(&self, number: u64) -> Result<&Secret, Error> {
        number.checked_sub(1).and_then(|at| self.keys.get(at as usize)).ok_or(Error::MissingKey)
    }
}

/// Checks that the site with this fingerprint has signed the key.
pub(crate) fn verify_published(key: &PublishedKey, fingerprint: &str) -> Result<(), Error> {
    if site_fingerprint(key.suite, &key.signing_key) != digits(fingerprint) {
        return Err(Error::UntrustedKey);
    }
    suite::verify(
        key.suite,
        &key.signing_key,
        &site_key_statement(key.suite, key.number, &key.public_key),
        &key.signature,
    )
}

fn site_fingerprint(suite: Suite, signing_key: &Binary) -> String {
    hex::encode(hash(suite, &fields(suite, "site fingerprint", &[&signing_key.0])))
}

fn device_fingerprint(suite: Suite, signing_key: &Binary, agent: AgentId, public: &Binary) -> String {
    let data = fields(suite, "device fingerprint", &[&signing_key.0, agent.to_string().as_bytes(), &public.0]);
    hex::encode(&hash(suite, &data)[..16])
}

fn site_key_statement(suite: Suite, number: u64, public: &Binary) -> Vec<u8> {
    fields(suite, "site key", &[number.to_string().as_bytes(), &public.0])
}

fn approval_statement(suite: Suite, number: u64, device: &AgentDevice, wrapped: &Binary) -> Vec<u8> {
    let (number, agent) = (number.to_string(), device.agent.to_string());
    fields(suite, "approval", &[number.as_bytes(), agent.as_bytes(), &device.public_key.0, &wrapped.0])
}

fn secret_label(suite: Suite, number: u64) -> Vec<u8> {
    fields(suite, "site secret", &[number.to_string().as_bytes()])
}

fn previous_key(suite: Suite, private: &Secret) -> Secret {
    derive(suite, "previous key", &[&private.0])
}

fn open_secret(suite: Suite, key: &Secret, number: u64, sealed: &Binary) -> Result<Secret, Error> {
    Secret::from_slice(&Zeroizing::new(suite::open(suite, key, &secret_label(suite, number), &sealed.0)?))
}

/// Normalizes hex digits that a person typed: removes dashes and spaces, and converts to lower case.
fn digits(text: &str) -> String {
    text.replace(|char: char| char == '-' || char.is_whitespace(), "").to_ascii_lowercase()
}
