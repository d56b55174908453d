//! Opens a visitor's session with an identity proof, and ends their logins. Nodes verify the proofs, because they have
//! the site's keys.
//! Invariant: a proof opens a session only once, even if several nodes receive it. Only a retry after a lost reply
//! succeeds again.

use crate::apply::{Shard, Work};
use crate::limits::{PROOF_RETRY_MS, PROOFS_MAX};
use crate::outcome::{ApplyError, Effect, Rejection, Reply};
use crate::session::{self, Session};
use crate::state::rows::{ProofRow, Rows};
use crate::state::state_hash::Note;
use proto::ids::{SessionId, SiteId, VisitorId};
use proto::log::command::TokenHash;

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
    /// Revokes all tokens of the session, which logs the visitor out on every open page.
    pub(crate) fn end_logins(&mut self, id: SessionId, work: &mut Work) {
        let gone = std::mem::take(&mut self.tokens);
        work.journal.note_session(Note::Token, id, &[gone.len() as u64]);
        work.effect(Effect::LoggedOut { session: id, gone });
    }
}
