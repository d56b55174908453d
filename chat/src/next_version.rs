//! A command and a row field that simulate the next release in upgrade tests. They are not part of a released build.
//! Invariant: neither is written before that release's version is active.

use crate::apply::Shard;
use crate::outcome::{ApplyError, Reply};
use crate::session::Session;
use crate::state::rows::{Rows, SessionRow};
use crate::state::state_hash::Note;
use bincode::{Decode, Encode};
use proto::ids::SessionId;
use proto::version::{VERSION_MAX, Versions};

/// The version that introduces this command and field.
const VERSION: u16 = VERSION_MAX;

/// A session's row with an additional field.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub(crate) struct TalliedRow {
    pub session: SessionRow,
    pub tally: u64,
}

proto::frozen!(TalliedRow = 240);

impl Shard {
    /// Returns up to `max` cached sessions that can be tallied. Returns none before that version.
    pub fn to_tally(&self, max: usize) -> Vec<SessionId> {
        if self.work.version < VERSION {
            return Vec::new();
        }
        self.sessions.range(SessionId(0)).map(|(id, _)| *id).take(max).collect()
    }

    pub(crate) fn tally(&mut self, rows: &dyn Rows, id: SessionId) -> Result<Reply, ApplyError> {
        if self.work.version < VERSION {
            return Err(ApplyError::Version {
                version: self.work.version,
                supports: Versions { min: VERSION, max: VERSION },
            });
        }
        let tick = self.work.tick;
        let Some(mut session) = self.sessions.hold(id, tick, || Session::load(rows, id))? else {
            return Ok(Reply::Done);
        };
        let session = session.change();
        session.tally += 1;
        let tally = session.tally;
        self.work.journal.note_session(Note::Tally, id, &[tally]);
        Ok(Reply::Done)
    }
}
