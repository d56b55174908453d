//! Shares the stored index rows of open conversations among the readers between two checkpoints. Every count and most
//! lists visit all of them, and a scan costs far more than a pass over decoded rows.
//! Invariant: the shard starts a new [`OpenRows`] when a checkpoint begins and when it ends. So the shared rows can be
//! outdated only for sessions that readers take from memory anyway.

use crate::outcome::ApplyError;
use crate::state::keys;
use crate::state::rows::{self, InboxRow, Rows};
use proto::ids::{SessionId, SiteId};
use std::sync::{Arc, OnceLock};

/// The number of sites whose rows are kept. A site whose slot is taken scans its rows for each reader.
const SLOTS: usize = 8;
/// A site with more open conversations in one shard scans its rows for each reader.
const ROWS_MAX: usize = 20_000;

type Slot = OnceLock<(SiteId, Vec<(SessionId, InboxRow)>)>;

#[derive(Clone, Default)]
pub(crate) struct OpenRows(Arc<[Slot; SLOTS]>);

impl OpenRows {
    pub(super) fn for_each(
        &self,
        rows: &dyn Rows,
        site: SiteId,
        mut visit: impl FnMut(SessionId, &InboxRow),
    ) -> Result<(), ApplyError> {
        let slot = &self.0[site.0 as usize % SLOTS];
        if let Some((_, kept)) = slot.get().filter(|(owner, _)| *owner == site) {
            for (session, row) in kept {
                visit(*session, row);
            }
            return Ok(());
        }
        let mut kept = Vec::new();
        rows::each(rows, "inbox", &keys::inbox_open_all(site), usize::MAX, |key, row: InboxRow| {
            let session = keys::last_session(key).ok_or_else(|| rows::corrupt("inbox", "its key is too short"))?;
            visit(session, &row);
            if kept.len() <= ROWS_MAX {
                kept.push((session, row));
            }
            Ok(())
        })?;
        if (1..=ROWS_MAX).contains(&kept.len()) {
            // Another reader may have taken the slot.
            let _ = slot.set((site, kept));
        }
        Ok(())
    }
}
