//! Moves a contact to the end of the customer list. A customer with conversations is listed at their newest one, so the
//! row of their contact details only matters to searches. After an import, such rows would fill the first pages.
//! Invariant: the contact stays listed, so it is still found when its customer's conversations have expired.

use crate::apply::Shard;
use crate::outcome::{ApplyError, Reply};
use crate::session;
use crate::state::cache::DirtyState;
use crate::state::keys;
use crate::state::rows::{Changes, Rows, SessionRow};
use crate::state::state_hash::Note;
use bincode::{Decode, Encode};
use proto::ids::{SessionId, SiteId};

/// Exists while a contact is listed last. Added in version 6.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub(crate) struct ListedLastRow;

proto::frozen!(ListedLastRow = 231,);

#[derive(Default)]
pub(crate) struct ListedLast {
    is_set: bool,
    dirty_state: DirtyState,
}

impl ListedLast {
    pub(in crate::session) fn load(
        rows: &dyn Rows,
        id: SessionId,
        session: &SessionRow,
    ) -> Result<ListedLast, ApplyError> {
        // Only a session that never had a conversation can be a contact.
        let is_set = session.conversations == 0 && rows.get(&keys::listed_last(id))?.is_some();
        Ok(ListedLast { is_set, dirty_state: DirtyState::Clean })
    }

    pub(crate) fn is_set(&self) -> bool {
        self.is_set
    }

    pub(in crate::session) fn set(&mut self, is_set: bool) {
        if self.is_set != is_set {
            self.is_set = is_set;
            self.dirty_state.touch();
        }
    }

    pub(in crate::session) fn save(&mut self, id: SessionId, out: &mut Changes) {
        if self.dirty_state.begin() {
            out.push((keys::listed_last(id), self.is_set.then(|| proto::codec::encode(&ListedLastRow))));
        }
    }

    pub(in crate::session) fn saved(&mut self, written: bool) {
        self.dirty_state.end(written);
    }
}

impl Shard {
    /// Applies `CustomerChange::ListLast`.
    pub(in crate::session) fn list_last(
        &mut self,
        rows: &dyn Rows,
        id: SessionId,
        site: SiteId,
    ) -> Result<Reply, ApplyError> {
        if let Some(mut session) = session::hold(&mut self.sessions, rows, id, self.work.tick)?
            && session.site == site
            && session.is_contact()
            && !session.listed_last.is_set()
        {
            self.work.journal.note_session(Note::ListedLast, id, &[]);
            session.change().listed_last.set(true);
        }
        Ok(Reply::Done)
    }
}
