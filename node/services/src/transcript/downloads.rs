//! Limits how often a visitor can download a transcript.

use parking_lot::Mutex;
use proto::ids::SessionId;
use std::collections::HashMap;
use std::time::Instant;

/// The maximum transcripts that one visitor may download from one node per minute.
const DOWNLOADS_PER_MINUTE: u32 = 10;

/// The maximum number of visitors whose downloads are counted. Further visitors are refused until the minute is over.
const VISITORS_MAX: usize = 100_000;

const MINUTE_S: u64 = 60;

/// How many transcripts each visitor has read in the current minute.
#[derive(Default)]
pub struct Downloads(Mutex<Option<(Instant, HashMap<SessionId, u32>)>>);

impl Downloads {
    pub fn allow_download(&self, session: SessionId, now: Instant) -> bool {
        let mut current = self.0.lock();
        let (_, seen) = match &mut *current {
            Some(minute) if (now - minute.0).as_secs() < MINUTE_S => minute,
            stale => stale.insert((now, HashMap::new())),
        };
        if seen.len() >= VISITORS_MAX && !seen.contains_key(&session) {
            return false;
        }
        let count = seen.entry(session).or_default();
        *count += 1;
        *count <= DOWNLOADS_PER_MINUTE
    }
}
