//! Caches the inbox rows of open conversations. Every count and most lists need all of these rows, and reading them
//! from the database is far slower than reading the cache. After a checkpoint, only the rows that it wrote are read.
//! Invariant: the shard renews the cache when a checkpoint begins and when it ends. A cached row can therefore be
//! stale only if its session has changed in memory, and readers use the in-memory state for those sessions.

use super::entry::StoredEntry;
use super::site_rows::{OpenRow, SiteRows};
use crate::outcome::ApplyError;
use crate::state::keys;
use crate::state::rows::{self, Rows};
use proto::ids::{SessionId, SiteId};
use std::collections::BTreeSet;
use std::sync::{Arc, OnceLock};

/// The number of cache slots. If another site occupies a site's slot, its rows are read from the database each time.
const SLOTS: usize = 8;
/// The maximum number of rows in a slot. A site with more open conversations in one shard is not cached.
const ROWS_MAX: usize = 20_000;

#[derive(Clone, Default)]
pub(crate) struct OpenRows(Arc<[Slot; SLOTS]>);

#[derive(Default)]
struct Slot {
    current: OnceLock<(SiteId, Arc<SiteRows>)>,
    previous: Option<Previous>,
}

/// A site's rows from before the last checkpoints.
#[derive(Clone)]
struct Previous {
    site: SiteId,
    stored: Arc<SiteRows>,
    /// The sessions whose rows those checkpoints may have changed.
    written: BTreeSet<SessionId>,
    /// Whether the rows were read since the last eviction.
    is_used: bool,
}

impl OpenRows {
    /// Returns the cache for the readers after a checkpoint has written these sessions.
    pub(crate) fn renewed(&self, written: impl Iterator<Item = (SiteId, SessionId)>) -> OpenRows {
        let mut slots = self.0.each_ref().map(Slot::latest);
        for (site, session) in written {
            if let Some(previous) = slots[slot_of(site)].as_mut().filter(|previous| previous.site == site) {
                previous.written.insert(session);
            }
        }
        // With that many changes, one scan is faster than reading each row.
        OpenRows::of(slots.map(|slot| slot.filter(|previous| previous.written.len() <= previous.stored.rows.len() / 2)))
    }

    /// Returns the cache without the sites that nobody has read since the last call.
    pub(crate) fn without_unused(&self) -> OpenRows {
        let used = |slot: &Slot| slot.latest().filter(|previous| previous.is_used);
        OpenRows::of(self.0.each_ref().map(|slot| used(slot).map(|previous| Previous { is_used: false, ..previous })))
    }

    fn of(slots: [Option<Previous>; SLOTS]) -> OpenRows {
        OpenRows(Arc::new(slots.map(|previous| Slot { current: OnceLock::new(), previous })))
    }

    /// Returns a site's stored rows.
    pub(super) fn of_site(&self, rows: &dyn Rows, site: SiteId) -> Result<Arc<SiteRows>, ApplyError> {
        let slot = &self.0[slot_of(site)];
        if let Some((_, cached)) = slot.current.get().filter(|(owner, _)| *owner == site) {
            return Ok(Arc::clone(cached));
        }
        let found = match slot.previous.as_ref().filter(|previous| previous.site == site) {
            Some(previous) => previous.updated(rows)?,
            None => scan(rows, site)?,
        };
        if (1..=ROWS_MAX).contains(&found.rows.len()) {
            // Another reader may have taken the slot.
            let _ = slot.current.set((site, Arc::clone(&found)));
        }
        Ok(found)
    }
}

impl Slot {
    fn latest(&self) -> Option<Previous> {
        let Some((site, rows)) = self.current.get() else { return self.previous.clone() };
        Some(Previous { site: *site, stored: Arc::clone(rows), written: BTreeSet::new(), is_used: true })
    }
}

impl Previous {
    fn updated(&self, rows: &dyn Rows) -> Result<Arc<SiteRows>, ApplyError> {
        if self.written.is_empty() {
            return Ok(Arc::clone(&self.stored));
        }
        let mut found: Vec<_> =
            self.stored.rows.iter().filter(|row| !self.written.contains(&row.session)).cloned().collect();
        for &session in &self.written {
            if let Some(bytes) = rows.get(&keys::inbox_open(self.site, session))? {
                found.push(OpenRow::complete(rows, session, StoredEntry::decode(&bytes)?)?);
            }
        }
        Ok(SiteRows::new(found))
    }
}

impl OpenRow {
    fn complete(rows: &dyn Rows, session: SessionId, stored: StoredEntry) -> Result<Arc<OpenRow>, ApplyError> {
        let entry = stored.complete(rows, session)?;
        Ok(Arc::new(OpenRow {
            session,
            entry,
            stats: OnceLock::new(),
            unread: OnceLock::new(),
            folded_text: OnceLock::new(),
        }))
    }
}

fn slot_of(site: SiteId) -> usize {
    site.0 as usize % SLOTS
}

fn scan(rows: &dyn Rows, site: SiteId) -> Result<Arc<SiteRows>, ApplyError> {
    let mut found = Vec::new();
    let mut failure = None;
    rows.scan(&keys::inbox_open_all(site), None, false, &mut |key, value| {
        match (keys::last_session(key), StoredEntry::decode(value)) {
            (Some(session), Ok(stored)) => found.push((session, stored)),
            (None, _) => failure = Some(rows::corrupt("inbox", "its key is too short")),
            (_, Err(error)) => failure = Some(error),
        }
        failure.is_none()
    })?;
    if let Some(error) = failure {
        return Err(error);
    }
    let complete = found.into_iter().map(|(session, stored)| OpenRow::complete(rows, session, stored));
    Ok(SiteRows::new(complete.collect::<Result<_, _>>()?))
}
