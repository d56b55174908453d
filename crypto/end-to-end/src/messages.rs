//! Encrypts and decrypts single messages, notes and files.
//! Invariant: a ciphertext is valid for one session, sender and kind.

use crate::suite::{self, Secret, fields};
use crate::{Error, Suite};
use aeads::NONCE_BYTES;
use proto::client::{Content, Event, EventKind, Party};
use proto::ids::{AgentId, AttachmentId, SessionId};
use proto::model::end_to_end::{Binary, Envelope, FILE_MAGIC};
use serde::{Deserialize, Serialize};
use std::collections::HashMap;

/// The content of a message or a note.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Plaintext {
    pub text: String,
    /// The seq of the message that this one answers.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reply_to: Option<u64>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub files: Vec<File>,
}

impl From<&str> for Plaintext {
    fn from(text: &str) -> Plaintext {
        Plaintext { text: text.to_owned(), ..Plaintext::default() }
    }
}

/// An encrypted upload. Its name and type come from the sender and are not verified.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct File {
    pub id: AttachmentId,
    pub name: String,
    #[serde(rename = "type")]
    pub media: String,
    pub bytes: u64,
    pub key: Binary,
}

impl File {
    /// Decrypts the downloaded file.
    pub fn decrypt(&self, suite: Suite, download: &[u8]) -> Result<Vec<u8>, Error> {
        let sealed = download.strip_prefix(FILE_MAGIC).ok_or(Error::NotAuthentic)?;
        suite::open(suite, &Secret::from_slice(&self.key.0)?, &fields(suite, "file", &[]), sealed)
    }
}

/// Returns the key for [`File::key`], and the bytes to upload.
pub fn encrypt_file(suite: Suite, content: &[u8]) -> (Binary, Vec<u8>) {
    let key = Secret(suite::random());
    let sealed = suite::seal(suite, &key, &fields(suite, "file", &[]), content);
    (Binary(key.0.to_vec()), [FILE_MAGIC, &sealed.0].concat())
}

/// The seq at which each nonce of a session was decrypted.
pub(crate) type Nonces = HashMap<[u8; NONCE_BYTES], u64>;

/// A conversation key, or the key of a session's notes if `wrapped` is empty.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct MessageKey {
    pub suite: Suite,
    pub session: SessionId,
    pub number: u64,
    pub wrapped: Binary,
    pub secret: Secret,
}

impl MessageKey {
    /// `sender` is `None` for the visitor.
    pub fn encrypt(&self, sender: Option<AgentId>, plain: &Plaintext, mentions: Vec<AgentId>) -> Content<'static> {
        let json = serde_json::to_vec(plain).expect("no field can fail to serialize");
        let note = self.wrapped.is_empty();
        let data = suite::seal(self.suite, &self.secret, &self.aad(note, sender), &json);
        let envelope = Box::new(Envelope { key: self.number, wrapped: self.wrapped.clone(), data, note, mentions });
        Content::Encrypted { envelope, attachments: plain.files.iter().map(|file| file.id).collect() }
    }

    pub fn decrypt(&self, event: &Event<'_>, nonces: &mut Nonces) -> Result<Plaintext, Error> {
        let (sender, envelope) = sender_and_envelope(event)?;
        let nonce =
            envelope.data.0.first_chunk().filter(|_| event.session == self.session).ok_or(Error::NotAuthentic)?;
        let json = suite::open(self.suite, &self.secret, &self.aad(envelope.note, sender), &envelope.data.0)?;
        if *nonces.entry(*nonce).or_insert(event.seq) != event.seq {
            return Err(Error::Replayed);
        }
        serde_json::from_slice(&json).map_err(|_| Error::NotAuthentic)
    }

    fn aad(&self, is_note: bool, sender: Option<AgentId>) -> Vec<u8> {
        let sender = sender.map_or_else(|| "visitor".to_owned(), |agent| agent.to_string());
        let kind = if is_note { "note" } else { "message" };
        fields(self.suite, kind, &[self.session.to_string().as_bytes(), sender.as_bytes()])
    }
}

pub(crate) fn sender_and_envelope<'a>(event: &'a Event<'_>) -> Result<(Option<AgentId>, &'a Envelope), Error> {
    let envelope = event.encrypted().filter(|envelope| !envelope.data.is_empty()).ok_or(Error::NotEncrypted)?;
    match (&event.kind, envelope.note) {
        (EventKind::Message { from: Party::Visitor(_), .. }, false) => Ok((None, envelope)),
        (EventKind::Message { from: Party::Agent(agent), .. }, false)
        | (EventKind::Act { from: Party::Agent(agent), .. }, true) => Ok((Some(*agent), envelope)),
        _ => Err(Error::NotAuthentic),
    }
}
