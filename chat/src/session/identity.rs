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
use proto::ids::{SessionId, SiteId, VisitorId};
use proto::log::command::TokenHash;
use proto::model::identity::SignedIdentity;

/// The stored identity of a verified visitor. Added in format version 5.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub(crate) struct IdentityRow {
    pub identity: SignedIdentity,
}

proto::frozen!(IdentityRow = 184,);

/// The user ID, name and email address from the visitor's latest proof. They are stored in their own row.
#[derive(Default)]
pub(crate) struct IdentityState {
    /// Boxed and optional, because most sessions have none.
    row: Option<Box<IdentityRow>>,
    dirty_state: DirtyState,
}

impl IdentityState {
    pub(crate) fn load(rows: &dyn Rows, session: SessionId) -> Result<IdentityState, ApplyError> {
        let row: Option<IdentityRow> = rows::read(rows, "identity", &keys::identity(session))?;
        Ok(IdentityState { row: row.map(Box::new), dirty_state: DirtyState::Clean })
    }

    pub(crate) fn save(&mut self, session: SessionId, out: &mut Changes) {
        if self.dirty_state.begin() {
            out.push((keys::identity(session), self.row.as_deref().map(proto::codec::encode)));
        }
    }

    pub(crate) fn saved(&mut self, written: bool) {
        self.dirty_state.end(written);
    }

    pub(crate) fn bytes(&self) -> usize {
        let Some(row) = &self.row else { return 0 };
        size_of::<IdentityRow>() + row.identity.values().map(|(_, value)| value.len()).sum::<usize>()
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
        let state = &mut session.change().identity;
        state.row = Some(Box::new(IdentityRow { identity }));
        state.dirty_state.touch();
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
        if let Some(row) = &self.identity.row {
            return Some(row.identity.clone());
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
