//! Finds all attachments of a session, including uploads that no message refers to.
//! Invariant: after a visitor is erased, none of their uploads remains or can be completed.

use crate::attachments::Attachments;
use crate::outcome::ApplyError;
use crate::state::keys;
use crate::state::rows::{AttachmentRow, Rows};
use proto::ids::{AttachmentId, SessionId};
use std::collections::BTreeSet;

impl Attachments {
    /// The session's attachments that pass `filter`, in ascending order.
    pub(crate) fn find(
        &self,
        rows: &dyn Rows,
        session: SessionId,
        filter: impl Fn(&AttachmentRow) -> bool,
    ) -> Result<Vec<AttachmentId>, ApplyError> {
        let cached = self.metadata.range((session, AttachmentId(0))).take_while(|(key, _)| key.0 == session);
        let mut ids: BTreeSet<AttachmentId> = cached.map(|(key, _)| key.1).collect();
        rows.scan(&keys::attachments(session), None, false, &mut |key, _| {
            ids.extend(key.last_chunk::<16>().map(|id| AttachmentId(u128::from_be_bytes(*id))));
            true
        })?;
        let mut found = Vec::new();
        for id in ids {
            if self.row(rows, (session, id))?.is_some_and(|row| filter(&row)) {
                found.push(id);
            }
        }
        Ok(found)
    }
}
