//! Chooses the keys with which a visitor and an agent read and write in a session.
//! Invariant: an agent reads and replies with a second conversation key only after the caller has accepted it.

use crate::keys::verify_published;
use crate::messages::{MessageKey, Nonces, sender_and_envelope};
use crate::suite::{self, Secret, derive, fields};
use crate::{Error, Plaintext, PublishedKey, SiteSecrets, Suite};
use proto::client::{Content, Event};
use proto::ids::{AgentId, SessionId};
use proto::model::end_to_end::{Binary, Envelope};
use serde::{Deserialize, Serialize};

/// A visitor's keys. Serialize them to keep the history readable between runs, and store them as a secret.
#[derive(Serialize, Deserialize)]
pub struct VisitorSession {
    session: SessionId,
    site_fingerprint: String,
    /// One for each conversation, oldest first.
    keys: Vec<MessageKey>,
    #[serde(skip)]
    nonces: Nonces,
}

impl VisitorSession {
    /// Build the site fingerprint into your app. Never take it from a node.
    pub fn new(session: SessionId, site_fingerprint: &str) -> VisitorSession {
        VisitorSession {
            session,
            site_fingerprint: site_fingerprint.to_owned(),
            keys: Vec::new(),
            nonces: Nonces::new(),
        }
    }

    /// Verifies the site's key, and generates the key for the next conversation.
    pub fn start_conversation(&mut self, site: &PublishedKey) -> Result<(), Error> {
        verify_published(site, &self.site_fingerprint)?;
        let (suite, session, number) = (site.suite, self.session, site.number);
        if self.keys.last().is_some_and(|last| number < last.number) {
            return Err(Error::UntrustedKey);
        }
        let secret = Secret(suite::random());
        let wrapped = suite::wrap(suite, &site.public_key, &wrap_label(suite, number, session), &secret)
            .ok_or(Error::UntrustedKey)?;
        self.keys.push(MessageKey { suite, session, number, wrapped, secret });
        Ok(())
    }

    pub fn encrypt(&self, message: &Plaintext) -> Result<Content<'static>, Error> {
        Ok(self.keys.last().ok_or(Error::MissingKey)?.encrypt(None, message, Vec::new()))
    }

    pub fn decrypt(&mut self, event: &Event<'_>) -> Result<Plaintext, Error> {
        let (_, envelope) = sender_and_envelope(event)?;
        let key = self.keys.iter().find(|key| key.wrapped == envelope.wrapped).ok_or(Error::MissingKey)?;
        key.decrypt(event, &mut self.nonces)
    }
}

/// What an agent has learned from the events of one session. Drop it when you are done with the session.
pub struct AgentSession {
    session: SessionId,
    /// The wrapped key of the first decrypted message, and those that the caller accepted.
    accepted: Vec<Binary>,
    /// The seq and key of the visitor's latest message.
    latest: Option<(u64, MessageKey)>,
    nonces: Nonces,
}

impl AgentSession {
    pub fn new(session: SessionId) -> AgentSession {
        AgentSession { session, accepted: Vec::new(), latest: None, nonces: Nonces::new() }
    }

    /// Decrypts a message or a note. The first conversation key is trusted, so start with the oldest event.
    pub fn decrypt(&mut self, secrets: &SiteSecrets, event: &Event<'_>) -> Result<Plaintext, Error> {
        let (sender, envelope) = sender_and_envelope(event)?;
        let key = if envelope.note {
            self.note_key(secrets, envelope.key)?
        } else {
            self.conversation_key(secrets, envelope)?
        };
        let plain = key.decrypt(event, &mut self.nonces)?;
        if !envelope.note && !self.accepted.contains(&key.wrapped) {
            if !self.accepted.is_empty() {
                return Err(Error::KeyChanged);
            }
            self.accept_key(event);
        }
        if sender.is_none() && self.latest.as_ref().is_none_or(|(seq, _)| *seq < event.seq) {
            self.latest = Some((event.seq, key));
        }
        Ok(plain)
    }

    /// Encrypts a reply. Decrypt the visitor's latest message first.
    pub fn encrypt(&self, secrets: &SiteSecrets, message: &Plaintext) -> Result<Content<'static>, Error> {
        let (_, key) = self.latest.as_ref().ok_or(Error::MissingKey)?;
        Ok(key.encrypt(Some(secrets.agent), message, Vec::new()))
    }

    /// Trusts this event's key.
    /// A new key means a new conversation, another device, or a node that poses as the visitor.
    pub fn accept_key(&mut self, event: &Event<'_>) {
        self.accepted.extend(event.encrypted().map(|envelope| envelope.wrapped.clone()));
    }

    /// Encrypts a private note, with a key that the visitor never has.
    pub fn encrypt_note(
        &self,
        secrets: &SiteSecrets,
        note: &Plaintext,
        mentions: Vec<AgentId>,
    ) -> Result<Content<'static>, Error> {
        Ok(self.note_key(secrets, secrets.newest())?.encrypt(Some(secrets.agent), note, mentions))
    }

    fn conversation_key(&self, secrets: &SiteSecrets, envelope: &Envelope) -> Result<MessageKey, Error> {
        let (suite, session, number, wrapped) = (secrets.suite, self.session, envelope.key, envelope.wrapped.clone());
        let secret = suite::unwrap(suite, secrets.get(number)?, &wrap_label(suite, number, session), &wrapped)
            .ok_or(Error::NotAuthentic)?;
        Ok(MessageKey { suite, session, number, wrapped, secret })
    }

    fn note_key(&self, secrets: &SiteSecrets, number: u64) -> Result<MessageKey, Error> {
        let (suite, session) = (secrets.suite, self.session);
        let secret = derive(suite, "note key", &[&secrets.get(number)?.0, session.to_string().as_bytes()]);
        Ok(MessageKey { suite, session, number, wrapped: Binary::default(), secret })
    }
}

fn wrap_label(suite: Suite, number: u64, session: SessionId) -> Vec<u8> {
    fields(suite, "conversation key", &[number.to_string().as_bytes(), session.to_string().as_bytes()])
}
