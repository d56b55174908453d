//! Measures how many bytes each site stores in a shard, for storage quotas.
//! Invariant: one call reads a limited number of bytes, and changes nothing.

use crate::apply::Shard;
use crate::outcome::ApplyError;
use crate::session::Session;
use crate::state::keys;
use crate::state::rows::Rows;
use proto::ids::{SessionId, SiteId};
use std::collections::BTreeMap;

/// One call ends after this many bytes of events, or this many sessions.
const SLICE_BYTES_MAX: usize = 1 << 20;
const SLICE_SESSIONS_MAX: usize = 128;

impl Shard {
    /// Adds the size of the stored events to their site's sum, starting at the key `from`. Returns the key to continue
    /// from. Events count with their uncompressed size, from the checkpoint that stores them until they are erased or
    /// archived.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn measure_events(
        rows: &dyn Rows,
        from: Option<&[u8]>,
        sums: &mut BTreeMap<SiteId, u64>,
    ) -> Result<Option<Vec<u8>>, ApplyError> {
        let mut sessions: BTreeMap<SessionId, u64> = BTreeMap::new();
        let (mut read, mut next) = (0, None);
        rows.scan(keys::BLOCKS, from, false, &mut |key, value| {
            if read >= SLICE_BYTES_MAX || sessions.len() >= SLICE_SESSIONS_MAX {
                next = Some(key.to_vec());
                return false;
            }
            read += value.len();
            if let Some(session) = keys::block_session(key) {
                *sessions.entry(session).or_default() += value.len() as u64;
            }
            true
        })?;
        for (session, bytes) in sessions {
            if let Some(row) = rows.get(&keys::session(session))? {
                *sums.entry(Session::decode_row(&row)?.site).or_default() += bytes;
            }
        }
        Ok(next)
    }

    /// The size of a site's files, including archived ones.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn file_bytes(&self, rows: &dyn Rows, site: SiteId) -> Result<u64, ApplyError> {
        Ok(self.attachments.usage(rows, site)?.bytes)
    }
}
