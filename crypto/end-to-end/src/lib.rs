//! The cryptography of end-to-end encrypted conversations, for clients.
//! `docs/reference/end-to-end.md` defines the formats.
//! Invariant: a key from a node is used only after its signature was verified. This crate does no I/O.

mod keys;
mod messages;
mod sessions;
mod suite;
#[cfg(test)]
mod tests;

pub use keys::{DeviceKey, SigningKey, SiteSecrets};
pub use messages::{File, Plaintext, encrypt_file};
pub use proto::model::end_to_end::{Keyring, PublishedKey, Suite};
pub use sessions::{AgentSession, VisitorSession};

/// An encryption or decryption error. Never fall back to plain text.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// Stop: the node may have been tampered with, or the fingerprint or recovery code is wrong.
    #[error("the key does not match the fingerprint or signature, or is outdated")]
    UntrustedKey,
    /// Fetch the keys again, or wait for an owner's approval or the visitor's first message.
    #[error("the required key is not available")]
    MissingKey,
    /// Somebody else may be writing. To continue, call [`AgentSession::accept_key`] and decrypt again.
    #[error("the visitor's key has changed")]
    KeyChanged,
    /// Skip the event or file.
    #[error("the data is not authentic")]
    NotAuthentic,
    /// Skip the event.
    #[error("the event repeats an earlier one")]
    Replayed,
    /// The event is plain, or was recalled.
    #[error("the event has no encrypted content")]
    NotEncrypted,
}
