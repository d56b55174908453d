//! Logs verified visitors in and out. A visitor logs in with an identity proof: a token that the site has signed. The
//! node checks the signature before it proposes the command, because only nodes have the site's keys.
//! Invariant: a proof can be used only once, even if several nodes receive it. Retries are the exception: they are
//! accepted for `PROOF_RETRY_MS`, or with a login token that is still valid.

use crate::apply::{Shard, Work};
use crate::limits::{ATTRIBUTE_BYTES_MAX, PROOF_RETRY_MS, PROOFS_MAX};
use crate::outcome::{ApplyError, Effect, Rejection, Reply};
use crate::session::{self, Session};
use crate::state::cache::DirtyState;
use crate::state::keys;
use crate::state::rows::{self, Changes, ProofRow, Rows};
use crate::state::state_hash::Note;
use bincode::{Decode, Encode};
use proto::codec::Frozen;
use proto::ids::{SessionId, SiteId, VisitorId};
use proto::log::command::TokenHash;
use proto::model::customer::CopiedAttributes;
use proto::model::identity::SignedIdentity;
use std::collections::BTreeMap;

/// The stored identity of a verified visitor. Added in format version 5.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub(crate) struct IdentityRow {
    pub identity: SignedIdentity,
}

/// Replaces `IdentityRow` in a session that uses any of its other fields. Added in format version 6.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub(crate) struct KnownSenderRow {
    /// `None` on a channel.
    pub identity: Option<SignedIdentity>,
    /// Whether the site has verified the email address of `identity`.
    pub is_email_verified: bool,
    pub copy: CopiedAttributes,
    /// The attributes that were set for the whole customer, who may be someone else than this user, by name.
    pub shared: BTreeMap<String, SharedWith>,
}

/// The address whose customer an attribute belongs to.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub(crate) enum SharedWith {
    CurrentAddress,
    /// The user has never verified it.
    EarlierAddress,
}

proto::frozen!(IdentityRow = 184, KnownSenderRow = 218,);

/// The values of the visitor's latest proof, and the attributes copied from their customer. They have their own row.
#[derive(Default)]
pub(crate) struct IdentityState {
    /// Boxed and optional, because most sessions have none.
    row: Option<Box<KnownSenderRow>>,
    dirty_state: DirtyState,
}

impl IdentityState {
    pub(crate) fn load(rows: &dyn Rows, session: SessionId) -> Result<IdentityState, ApplyError> {
        let Some(bytes) = rows.get(&keys::identity(session))? else { return Ok(IdentityState::default()) };
        let row = if bytes.first() == Some(&KnownSenderRow::TAG) {
            rows::decode("identity", &bytes)?
        } else {
            let IdentityRow { identity } = rows::decode("identity", &bytes)?;
            KnownSenderRow { identity: Some(identity), ..KnownSenderRow::default() }
        };
        Ok(IdentityState { row: Some(Box::new(row)), dirty_state: DirtyState::Clean })
    }

    pub(crate) fn save(&mut self, session: SessionId, out: &mut Changes) {
        let encode = |row: &KnownSenderRow| match &row.identity {
            Some(identity)
                if !row.is_email_verified && row.copy == CopiedAttributes::default() && row.shared.is_empty() =>
            {
                proto::codec::encode(&IdentityRow { identity: identity.clone() })
            }
            _ => proto::codec::encode(row),
        };
        if self.dirty_state.begin() {
            out.push((keys::identity(session), self.row.as_deref().map(encode)));
        }
    }

    fn signed(&self) -> Option<&SignedIdentity> {
        self.row.as_ref()?.identity.as_ref()
    }

    pub(in crate::session) fn signed_email(&self) -> Option<&str> {
        self.signed()?.get("email")
    }

    pub(in crate::session) fn is_email_verified(&self) -> bool {
        self.row.as_ref().is_some_and(|row| row.is_email_verified)
    }

    pub(in crate::session) fn copy(&self) -> Option<&CopiedAttributes> {
        self.row.as_ref().map(|row| &row.copy)
    }

    pub(in crate::session) fn shared_with(&self, name: &str) -> Option<SharedWith> {
        self.row.as_ref()?.shared.get(name).copied()
    }

    pub(in crate::session) fn set_shared(&mut self, name: &str, is_shared: bool) {
        if is_shared || self.shared_with(name).is_some() {
            self.change(|row| {
                if is_shared {
                    row.shared.insert(name.to_owned(), SharedWith::CurrentAddress);
                } else {
                    row.shared.remove(name);
                }
            });
        }
    }

    /// A row that becomes empty is deleted.
    pub(in crate::session) fn change(&mut self, change: impl FnOnce(&mut KnownSenderRow)) {
        let had_row = self.row.is_some();
        let mut row = self.row.take().unwrap_or_default();
        change(&mut row);
        self.row = Some(row).filter(|row| **row != KnownSenderRow::default());
        if had_row || self.row.is_some() {
            self.dirty_state.touch();
        }
    }

    pub(crate) fn saved(&mut self, written: bool) {
        self.dirty_state.end(written);
    }

    pub(crate) fn bytes(&self) -> usize {
        let Some(row) = &self.row else { return 0 };
        let signed: usize = row.identity.iter().flat_map(SignedIdentity::values).map(|(_, value)| value.len()).sum();
        let copied: usize = row.copy.attributes.iter().map(|(name, value)| 64 + name.len() + value.len()).sum();
        let shared: usize = row.shared.keys().map(|name| 32 + name.len()).sum();
        size_of::<KnownSenderRow>() + signed + copied + shared
    }

    pub(crate) fn forget(&mut self) {
        if self.row.take().is_some() {
            self.dirty_state.touch();
        }
    }
}

impl Shard {
    /// Opens the session of a verified visitor.
    pub(crate) fn identify(
        &mut self,
        rows: &dyn Rows,
        id: SessionId,
        (site, visitor, token): (SiteId, VisitorId, TokenHash),
        proof: TokenHash,
        until_ms: u64,
    ) -> Result<Reply, ApplyError> {
        let now_ms = self.work.clock_ms;
        let is_used = |session: &session::Session| {
            let used = session.proofs.iter().find(|row| row.proof == proof);
            used.is_some_and(|row| now_ms > row.used_ms + PROOF_RETRY_MS && !session.tokens.contains(&token))
        };
        if self.with_session(rows, id, is_used)? == Some(true) {
            return Ok(Reply::Rejected(Rejection::ProofUsed));
        }
        let reply = self.open_session(rows, id, site, visitor, token)?;
        let work = &mut self.work;
        if let (Reply::Opened { .. } | Reply::Done, Some(mut session)) =
            (&reply, session::hold(&mut self.sessions, rows, id, work.tick)?)
            && !session.proofs.iter().any(|row| row.proof == proof)
        {
            let proofs = &mut session.change().proofs;
            // Expired proofs are refused anyway, and need not be remembered.
            proofs.retain(|row| row.until_ms >= now_ms);
            if proofs.len() >= PROOFS_MAX {
                proofs.remove(0);
            }
            proofs.push(ProofRow { proof, used_ms: now_ms, until_ms });
            work.journal.note_session(Note::Proof, id, &[until_ms]);
        }
        Ok(reply)
    }

    /// Stores the identity that the site has signed. `token` must be a current login token of a verified session.
    pub(crate) fn set_identity(
        &mut self,
        rows: &dyn Rows,
        id: SessionId,
        token: TokenHash,
        identity: SignedIdentity,
    ) -> Result<Reply, ApplyError> {
        let work = &mut self.work;
        let Some(mut session) = session::hold(&mut self.sessions, rows, id, work.tick)? else {
            return Ok(Reply::Rejected(Rejection::UnknownSession));
        };
        if session.proofs.is_empty() || !session.tokens.contains(&token) {
            return Ok(Reply::Rejected(Rejection::NotYours));
        }
        if identity.values().any(|(_, value)| value.len() > ATTRIBUTE_BYTES_MAX) {
            return Ok(Reply::Rejected(Rejection::ActInvalid));
        }
        work.journal.note_bytes(Note::Identity, u64::from(session.site.0), &proto::codec::encode_bare(&identity));
        let is_same_address = session.identity.signed_email() == identity.get("email");
        session.change().identity.change(|row| {
            if !is_same_address && !row.is_email_verified {
                row.shared.values_mut().for_each(|with| *with = SharedWith::EarlierAddress);
            }
            row.is_email_verified &= is_same_address;
            row.identity = Some(identity);
        });
        Ok(Reply::Done)
    }

    /// Revokes every token of the visitor, and the links and reply addresses in their emails.
    pub(crate) fn end_visitor_logins(&mut self, rows: &dyn Rows, id: SessionId) -> Result<Reply, ApplyError> {
        let work = &mut self.work;
        let Some(mut session) = session::hold(&mut self.sessions, rows, id, work.tick)? else {
            return Ok(Reply::Rejected(Rejection::UnknownSession));
        };
        if !session.tokens.is_empty() {
            session.change().end_logins(id, work);
        }
        drop(session);
        self.revoke_email_keys(rows, id)?;
        Ok(Reply::Done)
    }

    /// Revokes one token of the visitor.
    pub(crate) fn logout(&mut self, rows: &dyn Rows, id: SessionId, token: TokenHash) -> Result<Reply, ApplyError> {
        let work = &mut self.work;
        let Some(mut session) = session::hold(&mut self.sessions, rows, id, work.tick)? else {
            return Ok(Reply::Rejected(Rejection::UnknownSession));
        };
        if let Some(at) = session.tokens.iter().position(|known| *known == token) {
            let gone = vec![session.change().tokens.remove(at)];
            work.journal.note_session(Note::Token, id, &[0]);
            work.effect(Effect::LoggedOut { session: id, gone });
        }
        Ok(Reply::Done)
    }
}

impl Session {
    /// The identity that the site has signed. Logins from before format version 5 did not store it, so only the user ID
    /// is returned for them. That ID is reliable, because the session's ID is derived from it. The name and email
    /// address are not, because agents can edit them.
    #[expect(clippy::disallowed_methods, reason = "a proof opened this session, whose ID is derived from the user")]
    pub(crate) fn signed_identity(&self) -> Option<SignedIdentity> {
        if let Some(identity) = self.identity.signed() {
            return Some(identity.clone());
        }
        let user = self.attribute("user").filter(|_| !self.proofs.is_empty())?;
        Some(SignedIdentity::from_proof(user.to_owned(), None, None))
    }

    /// Revokes all tokens of the session, which logs the visitor out on every open page.
    pub(crate) fn end_logins(&mut self, id: SessionId, work: &mut Work) {
        let gone = std::mem::take(&mut self.tokens);
        work.journal.note_session(Note::Token, id, &[gone.len() as u64]);
        work.effect(Effect::LoggedOut { session: id, gone });
    }
}
