//! A visitor's email settings, and the keys that sign the links and reply addresses in their emails.
//! Invariant: from version 4 on, no email contains the key that signs it. Revoking the keys invalidates every link and
//! reply address of the session.

use crate::apply::Shard;
use crate::earlier::OldFeature;
use crate::limits::{EMAIL_SECRET_BYTES, TRANSCRIPTS_UNLIMITED_MAX};
use crate::outcome::ApplyError;
use crate::session::identity::merge::EMAIL;
use crate::state::cache::MemorySize;
use crate::state::keys;
use crate::state::rows::{self, EmailKeyRow, EmailKeyRowV4, EmailPreferencesRow, LegacyEmailRow, Rows, corrupt};
use crate::state::state_hash::Note;
use proto::codec::{self, Frozen};
use proto::ids::SessionId;
use proto::log::command::SecretBytes;
use proto::model::email::EmailChange;
use proto::version::Feature;
use sha2::{Digest, Sha256};

/// The length of a signature in bytes. A reply address has room for 14 bytes in addition to its expiry date.
pub const EMAIL_SIGNATURE_BYTES: usize = 14;
/// How long the links and reply addresses of older versions stay valid once version 4 is active.
const LEGACY_VALID_MS: u64 = 30 * 86_400_000;
/// How many previous addresses of a visitor can still answer.
const FORMER_KEYS_MAX: usize = 8;
/// The text that an unsubscribe link signs.
const UNSUBSCRIBE: &str = "unsubscribe";
/// The start of the text that a confirmation link signs. A former key does not validate such a link.
const CONFIRMATION_PREFIX: &str = "confirm ";

/// A visitor's email settings.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct EmailPreferences {
    pub unsubscribed: bool,
    /// The key for new emails. If it is `None`, the next email must create one.
    pub key: Option<EmailKey>,
}

/// The key that signs the links and reply addresses of a session.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum EmailKey {
    /// A key from version 3 or earlier. Its signatures do not expire, and the unsubscribe link contains the key.
    Legacy(SecretBytes),
    Signing(SecretBytes),
}

impl EmailKey {
    pub fn sign(&self, text: &str) -> Vec<u8> {
        let (key, bytes) = match self {
            EmailKey::Legacy(key) => (key, EMAIL_SECRET_BYTES),
            EmailKey::Signing(key) => (key, EMAIL_SIGNATURE_BYTES),
        };
        Sha256::new_with_prefix(b"everdesk address").chain_update(&key.0).chain_update(text).finalize()[..bytes]
            .to_vec()
    }

    /// The key in an unsubscribe link.
    pub fn unsubscribe_key(&self) -> Vec<u8> {
        match self {
            EmailKey::Legacy(key) => key.0.clone(),
            EmailKey::Signing(_) => self.sign(UNSUBSCRIBE),
        }
    }
}

impl EmailKeyRow {
    /// Decodes the row of any version.
    pub(crate) fn decode(bytes: &[u8]) -> Result<EmailKeyRow, ApplyError> {
        let row = match bytes.first().copied() {
            Some(EmailKeyRow::TAG) => rows::decode("email stand", bytes)?,
            Some(EmailKeyRowV4::TAG) => {
                let EmailKeyRowV4 { preferences, key } = rows::decode("email stand", bytes)?;
                EmailKeyRow { preferences, key, former_keys: Vec::new() }
            }
            _ => EmailKeyRow { preferences: rows::decode("email stand", bytes)?, key: None, former_keys: Vec::new() },
        };
        if row.preferences.asked.len() > TRANSCRIPTS_UNLIMITED_MAX {
            return Err(corrupt("email stand", "the request count exceeds the limit"));
        }
        Ok(row)
    }

    /// Encodes the row. It has the oldest format that can hold it.
    pub(crate) fn encode(&self) -> Vec<u8> {
        if !self.former_keys.is_empty() {
            codec::encode(self)
        } else if self.key.is_some() {
            codec::encode(&EmailKeyRowV4 { preferences: self.preferences.clone(), key: self.key.clone() })
        } else {
            codec::encode(&self.preferences)
        }
    }

    /// Returns the row without its keys.
    pub(crate) fn revoked(&self) -> EmailKeyRow {
        let preferences = EmailPreferencesRow { secret: SecretBytes(Vec::new()), ..self.preferences.clone() };
        EmailKeyRow { preferences, key: None, former_keys: Vec::new() }
    }

    fn legacy_key(&self) -> Option<EmailKey> {
        let secret = &self.preferences.secret;
        (secret.0.len() == EMAIL_SECRET_BYTES).then(|| EmailKey::Legacy(secret.clone()))
    }

    fn signing_key(&self) -> Option<EmailKey> {
        self.key.clone().map(EmailKey::Signing)
    }

    pub(crate) fn is_unsubscribe_key(&self, given: &SecretBytes) -> bool {
        self.signing_key().into_iter().chain(self.legacy_key()).any(|key| is_same(&key.unsubscribe_key(), given))
    }
}

impl MemorySize for EmailKeyRow {
    fn bytes(&self) -> usize {
        let keys = self.preferences.secret.0.len()
            + self.key.iter().chain(&self.former_keys).map(|key| key.0.len()).sum::<usize>();
        size_of::<EmailKeyRow>() + keys + self.preferences.asked.len() * 24
    }
}

impl MemorySize for LegacyEmailRow {
    fn bytes(&self) -> usize {
        size_of::<LegacyEmailRow>()
    }
}

impl Shard {
    /// Returns a visitor's email settings.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn email_preferences(&self, rows: &dyn Rows, session: SessionId) -> Result<EmailPreferences, ApplyError> {
        let row = self.emails.settings(rows, session)?;
        let key = if self.work.has(OldFeature::EmailKeys) { row.signing_key() } else { row.legacy_key() };
        Ok(EmailPreferences { unsubscribed: row.preferences.unsubscribed, key })
    }

    pub(crate) fn put_preferences(&mut self, session: SessionId, row: EmailKeyRow) {
        self.work.journal.note_session(Note::Email, session, &[0]);
        self.work.journal.note_bytes(Note::Email, 0, &codec::encode_bare(&row.preferences));
        for key in row.key.iter().chain(&row.former_keys) {
            self.work.journal.note_bytes(Note::Email, 0, &key.0);
        }
        self.emails.settings.put(session, self.work.tick, Some(row));
    }

    /// Stores this key for the session, unless it already has one.
    pub(crate) fn offer_email_key(
        &mut self,
        rows: &dyn Rows,
        id: SessionId,
        key: SecretBytes,
    ) -> Result<(), ApplyError> {
        let mut row = self.emails.settings(rows, id)?;
        match self.work.has(OldFeature::EmailKeys) {
            _ if key.0.len() != EMAIL_SECRET_BYTES => return Ok(()),
            true if row.key.is_none() => row.key = Some(key),
            false if row.preferences.secret.0.is_empty() => row.preferences.secret = key,
            _ => return Ok(()),
        }
        self.put_preferences(id, row);
        Ok(())
    }

    /// Invalidates all links and reply addresses of the session. The next email gets a new key.
    pub(crate) fn revoke_email_keys(&mut self, rows: &dyn Rows, id: SessionId) -> Result<(), ApplyError> {
        let row = self.emails.settings(rows, id)?;
        if self.work.has(OldFeature::EmailKeys) && row != row.revoked() {
            self.put_preferences(id, row.revoked());
        }
        Ok(())
    }

    /// Called when the visitor's address is replaced or removed. The previous recipient may be a stranger, so their
    /// unsubscription ends and they cannot repeat it. An answer from them is still recognized, so that it reaches agents.
    pub(crate) fn rotate_email_key(&mut self, rows: &dyn Rows, id: SessionId) -> Result<(), ApplyError> {
        // `on_address_changed` does this, after it has reported the unsubscription.
        if self.work.has(Feature::Outbox) { Ok(()) } else { self.retire_email_key(rows, id) }
    }

    pub(crate) fn retire_email_key(&mut self, rows: &dyn Rows, id: SessionId) -> Result<(), ApplyError> {
        if !self.work.has(OldFeature::FormerEmailKey) {
            return self.revoke_email_keys(rows, id);
        }
        let row = self.emails.settings(rows, id)?;
        let former_keys = row.key.iter().chain(&row.former_keys).take(FORMER_KEYS_MAX).cloned().collect();
        let mut rotated = EmailKeyRow { former_keys, ..row.revoked() };
        rotated.preferences.unsubscribed = false;
        if row != rotated {
            self.put_preferences(id, rotated);
        }
        Ok(())
    }

    /// Whether the change comes from a link that no valid key of its session has signed.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn is_forged_email_link(&self, rows: &dyn Rows, change: &EmailChange) -> Result<bool, ApplyError> {
        Ok(match change {
            EmailChange::Confirm { session, address, proof } => {
                !self.is_email_signature(rows, *session, address, proof)?
            }
            EmailChange::Unsubscribe { session, secret } => {
                !self.emails.settings(rows, *session)?.is_unsubscribe_key(secret)
            }
            _ => false,
        })
    }

    /// Whether a valid key of the session signed this text. The expiry date is part of the text, and nodes check it.
    pub(crate) fn is_email_signature(
        &self,
        rows: &dyn Rows,
        id: SessionId,
        text: &str,
        signature: &SecretBytes,
    ) -> Result<bool, ApplyError> {
        let legacy = match self.emails.legacy.peek(&()) {
            Some(row) => Some(*row),
            None => rows::read::<LegacyEmailRow>(rows, "legacy email", keys::EMAIL_LEGACY)?,
        };
        let accepts_legacy =
            !self.work.has(OldFeature::EmailKeys) || legacy.is_some_and(|row| self.work.clock_ms < row.until_ms);
        let row = self.emails.settings(rows, id)?;
        // Nodes compare the signed address with the current one. Without that, they would take it for the visitor's.
        let has_address = self.with_session(rows, id, |session| session.detail(EMAIL).is_some())? == Some(true);
        // A confirmation link is valid exactly while its address is the visitor's.
        let own = self.with_session(rows, id, |session| session.detail(EMAIL))?.flatten().unwrap_or_default();
        let is_own = |signed: &str| signed.split(' ').any(|word| word.eq_ignore_ascii_case(own.trim_ascii()));
        let is_revoked =
            self.work.has(Feature::Outbox) && text.strip_prefix(CONFIRMATION_PREFIX).is_some_and(|rest| !is_own(rest));
        let former = row.former_keys.iter().filter(|_| has_address && !is_revoked).cloned().map(EmailKey::Signing);
        let mut keys = row.signing_key().into_iter().chain(former).chain(row.legacy_key().filter(|_| accepts_legacy));
        Ok(keys.any(|key| is_same(&key.sign(text), signature)))
    }

    /// Starts the grace period for legacy signatures when `version` is the first one with signing keys.
    pub(crate) fn retire_legacy_email_keys(&mut self, rows: &dyn Rows, version: u16) -> Result<(), ApplyError> {
        if !self.work.has(OldFeature::EmailKeys)
            && OldFeature::EmailKeys.is_in(version)
            && self.emails.progress(rows)?.is_some()
        {
            let until_ms = self.work.clock_ms.saturating_add(LEGACY_VALID_MS);
            self.work.journal.note(Note::Email, &[until_ms]);
            self.emails.legacy.put((), self.work.tick, LegacyEmailRow { until_ms });
        }
        Ok(())
    }
}

/// Compares in constant time.
fn is_same(expected: &[u8], given: &SecretBytes) -> bool {
    let differing = expected.iter().zip(&given.0).fold(0, |differing, (a, b)| differing | (a ^ b));
    std::hint::black_box(differing) == 0 && expected.len() == given.0.len()
}
