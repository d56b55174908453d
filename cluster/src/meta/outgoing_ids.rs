//! Builds the IDs by which other systems recognize repeated deliveries. A restore or recovery reuses seqs, so the IDs
//! of later events also contain their time.
//! Invariant: an event keeps its ID through every restore, and no other event ever gets that ID.

use super::rows::SettingRow;
use super::state::MetaState;
use proto::ids::SessionId;

/// A hidden setting that holds the time of the first restore or recovery.
const TIMED_SINCE: &str = "restore.timed_ids_since_ms";

/// Builds the IDs of outgoing events. The default value suits a cluster that was never restored or recovered.
#[derive(Debug, Clone, Copy, Default)]
pub struct OutgoingIds {
    timed_since_ms: Option<u64>,
    last_restore_ms: u64,
}

impl OutgoingIds {
    /// Whether the ID of an event at `at_ms` must include its timestamp.
    pub fn is_timed(self, at_ms: u64) -> bool {
        self.timed_since_ms.is_some_and(|since_ms| at_ms >= since_ms)
    }

    /// Returns the ID suffix for an event at `at_ms`. It is empty for events before the first restore.
    pub fn suffix(self, at_ms: u64) -> String {
        if self.is_timed(at_ms) { format!("-{at_ms}") } else { String::new() }
    }

    /// The public ID of an event.
    pub fn event(self, session: SessionId, seq: u64, at_ms: u64) -> String {
        format!("{session}-{seq}{}", self.suffix(at_ms))
    }

    /// The ID of a question to a bot. A restore hands off all bots' conversations, so every open question was asked
    /// after the last restore.
    pub fn question(self, session: SessionId, seq: u64) -> String {
        self.event(session, seq, self.last_restore_ms)
    }
}

impl MetaState {
    pub fn outgoing_ids(&self) -> OutgoingIds {
        OutgoingIds {
            timed_since_ms: self.setting(TIMED_SINCE).and_then(|text| text.parse().ok()),
            last_restore_ms: self.lineage.as_ref().map_or(0, |row| row.at_ms),
        }
    }

    pub(super) fn start_timed_ids(&mut self, now_ms: u64) {
        self.settings.entry(TIMED_SINCE.into()).or_insert_with(|| SettingRow { value: now_ms.to_string() });
    }
}

#[cfg(test)]
mod tests {
    use super::super::restore::tests::{founded, params};
    use super::*;
    use crate::meta::NewClusterParams;

    #[test]
    fn old_events_keep_their_ids_and_new_ones_never_reuse_one() {
        let (mut state, session) = (founded(), SessionId(1));
        let ids = |state: &MetaState| {
            let ids = state.outgoing_ids();
            let events = [99, 100, 200].map(|at_ms| ids.event(session, 3, at_ms));
            events.into_iter().chain([ids.question(session, 3)]).collect::<Vec<_>>()
        };
        let expected = |ends: [&str; 4]| ends.map(|end| format!("{session}-3{end}"));
        assert_eq!(ids(&state), expected([""; 4]));
        state.reset_for_restore(&NewClusterParams { at_ms: 100, ..params(8) }).unwrap();
        assert_eq!(ids(&state), expected(["", "-100", "-200", "-100"]));
        state.reset_for_restore(&NewClusterParams { at_ms: 150, ..params(9) }).unwrap();
        assert_eq!(ids(&state), expected(["", "-100", "-200", "-150"]));
    }
}
