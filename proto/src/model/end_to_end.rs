//! End-to-end encrypted messages, and the keys that nodes store for clients. See `docs/reference/end-to-end.md`.
//! Since version 4.
//! Invariant: nothing here lets a node decrypt. Enums grow only at their end, structs never change.

use crate::client::limits::MENTIONS_MAX;
use crate::ids::{AgentId, AttachmentId};
use crate::log::command::Party;
use crate::model::attachment::Attachment;
use crate::text::Text;
use base64ct::{Base64, Encoding};
use bincode::{Decode, Encode};
use serde::{Deserialize, Serialize};

/// Shown wherever the text of an encrypted message would be.
pub const PLACEHOLDER: &str = "🔒";
/// Why an encrypted conversation is closed when its site has no keys any more.
pub const KEYS_DELETED_REASON: &str = "The encryption keys were deleted.";
/// The first bytes of an encrypted file.
pub const FILE_MAGIC: &[u8] = b"EDE1";
/// Largest ciphertext of a message. Its Base64 fits in a frame.
pub const DATA_BYTES_MAX: usize = 32 << 10;
/// Largest key, wrapped key or signature.
pub const KEY_BYTES_MAX: usize = 192;

/// Bytes, as Base64 with padding.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema), schema(value_type = String))]
#[serde(into = "String", try_from = "String")]
pub struct Binary(pub Vec<u8>);

impl Binary {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

impl From<Binary> for String {
    fn from(bytes: Binary) -> String {
        Base64::encode_string(&bytes.0)
    }
}

impl std::str::FromStr for Binary {
    type Err = base64ct::Error;
    fn from_str(text: &str) -> Result<Binary, base64ct::Error> {
        Base64::decode_vec(text).map(Binary)
    }
}

impl TryFrom<String> for Binary {
    type Error = base64ct::Error;
    fn try_from(text: String) -> Result<Binary, base64ct::Error> {
        text.parse()
    }
}

/// An end-to-end encrypted message or note.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct Envelope {
    /// The number of the site key.
    pub key: u64,
    /// The conversation key, encrypted to the site key. Notes have none.
    #[serde(default, skip_serializing_if = "Binary::is_empty")]
    pub wrapped: Binary,
    /// The ciphertext, up to 32 KiB. It is empty after a recall.
    pub data: Binary,
    /// Whether this is a private note.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub note: bool,
    /// The agents to notify about a note.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[cfg_attr(feature = "openapi", schema(value_type = Vec<String>, max_items = 16))]
    pub mentions: Vec<AgentId>,
}

impl Envelope {
    /// Why this cannot be sent.
    pub fn fault(&self) -> Option<&'static str> {
        let (wrapped_bytes, mentions_max) = if self.note { (0..=0, MENTIONS_MAX) } else { (1..=KEY_BYTES_MAX, 0) };
        Some(match () {
            () if self.key == 0 => "encrypted.key: must be at least 1",
            () if !(1..=DATA_BYTES_MAX).contains(&self.data.0.len()) => "encrypted.data: must have 1 to 32768 bytes",
            () if !wrapped_bytes.contains(&self.wrapped.0.len()) => {
                "encrypted.wrapped: must have 1 to 192 bytes in a message, and none in a note"
            }
            () if self.mentions.len() > mentions_max => "encrypted.mentions: a note can have 16, and a message none",
            () => return None,
        })
    }

    /// The text for readers without the key. It is empty after a recall, like a plain text.
    pub fn placeholder(&self) -> &'static str {
        if self.data.is_empty() { "" } else { PLACEHOLDER }
    }
}

/// The content of `Command::SendEncrypted`.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct EncryptedContent {
    pub envelope: Envelope,
    pub attachments: Vec<AttachmentId>,
    /// Whether the site has encryption on and the key is its newest.
    /// The shard's leader sets it, because replicas cannot read the meta group.
    pub is_current: bool,
}

/// An encrypted message or note, as it is stored.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct EncryptedEvent {
    pub from: Party,
    pub device: Text,
    pub n: u64,
    pub cid: Text,
    pub envelope: Envelope,
    pub attachments: Vec<Attachment>,
}

/// The algorithms that a site uses.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(rename_all = "lowercase")]
pub enum Suite {
    /// HPKE and ECDSA with P-256, SHA-256 and AES-256-GCM.
    P256,
    /// SM2, SM3 and SM4-GCM.
    Sm,
}

/// A key to which visitors encrypt their conversation keys.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct SiteKey {
    /// Counts the site's keys from 1.
    pub number: u64,
    pub public_key: Binary,
    pub signature: Binary,
    /// The private key, encrypted with the recovery code.
    pub recovery: Binary,
    /// The previous private key, encrypted with this one. Empty for key 1.
    pub previous: Binary,
}

/// The next key of a site.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct NewSiteKey {
    pub suite: Suite,
    pub signing_key: Binary,
    pub key: SiteKey,
}

/// A browser or app in which an agent reads encrypted conversations.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct AgentDevice {
    pub device: u64,
    #[cfg_attr(feature = "openapi", schema(value_type = String, example = "a17"))]
    pub agent: AgentId,
    pub name: String,
    pub public_key: Binary,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub approval: Option<Approval>,
}

/// A private site key, encrypted to a device and signed by an owner.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct Approval {
    /// The number of the site key.
    pub number: u64,
    pub wrapped: Binary,
    pub signature: Binary,
}

/// A site's end-to-end encryption settings, keys and devices.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct Keyring {
    /// Whether new conversations must be encrypted.
    pub enabled: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub suite: Option<Suite>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub signing_key: Option<Binary>,
    /// Whether a removed device has the newest key.
    pub rotation_needed: bool,
    /// Oldest first.
    pub keys: Vec<SiteKey>,
    pub devices: Vec<AgentDevice>,
}

impl Keyring {
    /// The number of the newest key, or 0.
    pub fn newest(&self) -> u64 {
        self.keys.len() as u64
    }

    /// The key for new conversations, while encryption is on.
    pub fn published(&self) -> Option<PublishedKey> {
        let SiteKey { number, public_key, signature, .. } = self.keys.last().filter(|_| self.enabled)?.clone();
        Some(PublishedKey { suite: self.suite?, signing_key: self.signing_key.clone()?, number, public_key, signature })
    }
}

/// The site key for a visitor's next conversation.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct PublishedKey {
    pub suite: Suite,
    pub signing_key: Binary,
    pub number: u64,
    pub public_key: Binary,
    pub signature: Binary,
}

/// A site's row in the meta group.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub struct KeyringRow {
    pub keyring: Keyring,
    /// The number of the newest device. Numbers are never reused.
    pub last_device: u64,
}

/// A change of a site's keyring. Each is idempotent.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub enum KeyringChange {
    AddKey(NewSiteKey),
    Enable(bool),
    /// Deletes all keys and devices.
    Reset,
    AddDevice {
        agent: AgentId,
        name: String,
        public_key: Binary,
    },
    Approve {
        device: u64,
        approval: Approval,
    },
    RemoveDevice {
        device: u64,
    },
}

crate::frozen!(KeyringRow = 227);
