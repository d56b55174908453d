//! Keeps the sessions that reads have loaded most recently. A load takes about ten rows, and one request usually reads
//! a session several times: for its row in a list, its ticket, its customer and its events.
//! Invariant: each equals its rows, because only a checkpoint changes those, and its end empties this cache.

use crate::outcome::ApplyError;
use crate::session::Session;
use crate::state::cache::MemorySize;
use crate::state::rows::Rows;
use proto::ids::SessionId;
use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// The memory for one shard's sessions, which is enough for the largest page of a list.
const BYTES_MAX: usize = 2 << 20;

#[derive(Default)]
pub(crate) struct LoadedSessions(Mutex<Loaded>);

#[derive(Default)]
struct Loaded {
    sessions: BTreeMap<SessionId, Arc<Session>>,
    oldest_first: VecDeque<SessionId>,
    bytes: usize,
}

impl LoadedSessions {
    /// Returns the session as it is stored. The caller must prefer one that commands have in memory.
    pub(crate) fn get(&self, rows: &dyn Rows, id: SessionId) -> Result<Option<Arc<Session>>, ApplyError> {
        let mut loaded = self.lock();
        if let Some(session) = loaded.sessions.get(&id) {
            return Ok(Some(Arc::clone(session)));
        }
        let Some(session) = Session::load(rows, id)?.map(Arc::new) else { return Ok(None) };
        loaded.bytes += session.bytes();
        while loaded.bytes > BYTES_MAX
            && let Some(oldest) = loaded.oldest_first.pop_front()
        {
            let freed = loaded.sessions.remove(&oldest).map_or(0, |dropped| dropped.bytes());
            loaded.bytes -= freed;
        }
        loaded.sessions.insert(id, Arc::clone(&session));
        loaded.oldest_first.push_back(id);
        Ok(Some(session))
    }

    pub(crate) fn clear(&self) {
        *self.lock() = Loaded::default();
    }

    fn lock(&self) -> MutexGuard<'_, Loaded> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
