//! The rules of end-to-end encrypted conversations.
//! Invariant: after the visitor's first encrypted message, no send adds plain text to that conversation, except the
//! fixed text of a notice.

use crate::apply::{Shard, Work};
use crate::outcome::{ApplyError, Rejection};
use crate::session::actions::Author;
use crate::session::log::message::SendContent;
use crate::session::{self, Session};
use crate::state::rows::{Rows, SessionRow};
use crate::state::timers::TimerQueue;
use bincode::{Decode, Encode};
use proto::ids::SessionId;
use proto::log::command::{EventBody, Party};
use proto::model::action::Act;
use proto::model::bot::HandoffReason;
use proto::model::end_to_end::{Binary, EncryptedContent, EncryptedEvent};

/// Replaces a session's row while its open or last conversation is encrypted. A separate row would cost every session a
/// read.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub(crate) struct EncryptedSessionRow {
    pub session: SessionRow,
}

proto::frozen!(EncryptedSessionRow = 228);

impl Session {
    /// `may_open` is true for a visitor's message, which opens a conversation if none is open.
    fn refuses_plain_text(&self, may_open: bool, is_site_encrypted: bool) -> bool {
        if may_open && self.open.is_none() { is_site_encrypted && self.link.get().is_none() } else { self.is_encrypted }
    }

    /// Whether this send would add plain text to an encrypted conversation. The site's rule for new conversations is
    /// checked by the leader, not here.
    pub(crate) fn is_forbidden_text(&self, from: Party, content: &SendContent) -> bool {
        match content {
            SendContent::Message { .. } => self.refuses_plain_text(from == Party::Visitor, false),
            SendContent::Act(act) | SendContent::Private { act, .. } => {
                self.is_encrypted && act.has_conversation_text()
            }
            SendContent::Encrypted(_) | SendContent::Notice(_) | SendContent::Barred(_) => false,
        }
    }

    /// Whether the event at `seq` is encrypted and not archived. It stays encrypted when a plain conversation follows.
    pub(crate) fn is_encrypted_event(&self, rows: &dyn Rows, id: SessionId, seq: u64) -> Result<bool, ApplyError> {
        let event = self.log.find_unarchived(rows, id, seq)?;
        Ok(event.is_some_and(|event| matches!(event.body, EventBody::Encrypted(_))))
    }

    /// Returns the reason to reject an encrypted send, or `None` if it is allowed.
    pub(crate) fn check_encrypted(&self, author: Author, content: &EncryptedContent) -> Option<Rejection> {
        let is_encrypted = match author.party {
            Party::Visitor => {
                (self.is_encrypted && self.open.is_some()) || (content.is_current && self.link.get().is_none())
            }
            Party::Agent(_) => self.is_encrypted,
            Party::System | Party::Bot(_) => return Some(Rejection::NotYours),
        };
        let refusal = if content.envelope.note { self.check_site(author) } else { self.check_sender_allowed(author) };
        refusal
            .or(content.envelope.fault().map(|_| Rejection::ActInvalid))
            .or((!is_encrypted).then_some(Rejection::NotEncrypted))
    }

    /// Marks the open conversation as encrypted, and hands it off if a bot has it, because the bot could not read it.
    pub(crate) fn encrypt(&mut self, id: SessionId, work: &mut Work, timers: &mut TimerQueue) {
        self.hand_off(id, work, timers, HandoffReason::Disabled, None);
        self.is_encrypted = true;
    }
}

impl Shard {
    /// Whether plain text must be kept out of the log. `may_open` is true for a visitor's message, file or draft.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn refuses_plain_text(
        &self,
        rows: &dyn Rows,
        id: SessionId,
        may_open: bool,
        is_site_encrypted: bool,
    ) -> Result<bool, ApplyError> {
        Ok(self.with_session(rows, id, |session| session.refuses_plain_text(may_open, is_site_encrypted))?
            == Some(true))
    }

    /// The time and the wrapped key of the latest message, if the open or last conversation is encrypted. A merge into
    /// the open conversation counts as a message without a key. The time is 0 if the message is archived or erased.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn last_ciphertext(&self, rows: &dyn Rows, id: SessionId) -> Result<Option<(u64, Binary)>, ApplyError> {
        let find = |session: &Session| -> Result<Option<(u64, Binary)>, ApplyError> {
            if !session.is_encrypted {
                return Ok(None);
            }
            for seq in (session.log.archived.last().max(session.erased) + 1..=session.log.head()).rev() {
                let Some(event) = session.log.find(rows, id, seq)? else { break };
                match &event.body {
                    EventBody::Encrypted(sent) if !sent.envelope.note => {
                        return Ok(Some((event.ts_ms, sent.envelope.wrapped.clone())));
                    }
                    EventBody::Act { act: Act::Merge { .. }, .. }
                        if session.open.is_some_and(|open| open.first_seq <= seq) =>
                    {
                        return Ok(Some((event.ts_ms, Binary::default())));
                    }
                    _ => {}
                }
            }
            Ok(Some((0, Binary::default())))
        };
        self.with_session(rows, id, find)?.unwrap_or(Ok(None))
    }

    /// Keeps a conversation encrypted after a merge has moved it here from the session `from`.
    pub(crate) fn keep_encrypted(&mut self, rows: &dyn Rows, id: SessionId, from: SessionId) -> Result<(), ApplyError> {
        let Some(mut session) = session::hold(&mut self.sessions, rows, id, self.work.tick)? else { return Ok(()) };
        if session.merged.contains(&from) && session.open.is_some() && session.link.get().is_none() {
            session.change().encrypt(id, &mut self.work, &mut self.timers);
        }
        Ok(())
    }
}

/// Returns what remains of an encrypted message or note after a recall.
pub(crate) fn recalled(event: &EncryptedEvent) -> EventBody {
    let mut event = Box::new(event.clone());
    (event.envelope.data, event.attachments) = Default::default();
    EventBody::Encrypted(event)
}
