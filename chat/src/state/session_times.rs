//! Remembers when stored sessions were last active. The customer panel sorts all of a customer's sessions by this time,
//! and loading hundreds of them costs more than the rest of a ticket.
//! Invariant: each time equals its rows, because only a checkpoint changes those, and its end removes the changed ones.

use crate::outcome::ApplyError;
use proto::ids::{SessionId, SiteId};
use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

/// For one shard, in about 300 KB. A full cache starts again.
const SESSIONS_MAX: usize = 4096;

/// A session's site and its time in milliseconds since 1970, or `None` if timelines omit it.
pub(crate) type SessionTime = Option<(SiteId, u64)>;

#[derive(Default)]
pub(crate) struct SessionTimes(Mutex<BTreeMap<SessionId, SessionTime>>);

impl SessionTimes {
    /// `load` reads the stored session. The caller must prefer one that commands have in memory.
    pub(crate) fn get(
        &self,
        id: SessionId,
        load: impl FnOnce() -> Result<SessionTime, ApplyError>,
    ) -> Result<SessionTime, ApplyError> {
        let mut times = self.lock();
        if let Some(time) = times.get(&id) {
            return Ok(*time);
        }
        let time = load()?;
        if times.len() >= SESSIONS_MAX {
            times.clear();
        }
        times.insert(id, time);
        Ok(time)
    }

    pub(crate) fn remove(&self, id: SessionId) {
        self.lock().remove(&id);
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<SessionId, SessionTime>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
