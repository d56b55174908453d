//! Flags and counts visitors who left while waiting in the queue. The shard's leader watches their connections.
//! Invariant: a visitor is flagged only while their message is unanswered, and is counted once. The count is reversed
//! if the visitor returns.

use crate::apply::{Shard, Work};
use crate::desk::ALL_AGENTS;
use crate::earlier::OldFeature;
use crate::inbox::entry::StoredEntry;
use crate::outcome::{ApplyError, Reply};
use crate::reports::rollup::{Scope, Tally};
use crate::session::{self, Session};
use crate::state::keys;
use crate::state::rows::Rows;
use crate::state::state_hash::Note;
use bincode::{Decode, Encode};
use proto::ids::{SessionId, SiteId, TeamId};
use proto::peer::search::Standing;

/// Records that a visitor left while waiting. Added in version 4.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub(crate) struct DepartureRow {
    /// Milliseconds since 1970.
    pub left_ms: u64,
    /// The team that the departure was counted for.
    pub team: TeamId,
}

proto::frozen!(DepartureRow = 211,);

/// One page of the visitors whose connections the leader must watch.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct WaitingVisitors {
    /// Visitors who are queued and not marked.
    pub queued: Vec<SessionId>,
    /// Visitors who are marked as having left.
    pub left: Vec<SessionId>,
    /// The chats that no bot has, each with whether it has become a ticket. Empty before version 6.
    pub chats: Vec<(SessionId, bool)>,
    /// The cursor for the next page, or `None` after the last one.
    pub next: Option<Vec<u8>>,
}

impl Session {
    /// Clears the flag, if it is set, and reverses its count.
    pub(crate) fn count_returned(&mut self, work: &mut Work) {
        if let Some(DepartureRow { left_ms, team }) = self.stats.departure() {
            work.untally_at(Scope::of(self.site, Some(team), None).by(self.id), left_ms, Tally::Left);
            self.stats.set_departure(None);
        }
    }
}

impl Shard {
    pub(crate) fn visitor_left(&mut self, rows: &dyn Rows, id: SessionId, has_left: bool) -> Result<Reply, ApplyError> {
        let work = &mut self.work;
        let Some(mut session) = session::hold(&mut self.sessions, rows, id, work.tick)? else { return Ok(Reply::Done) };
        let is_queued = session.standing() == Standing::Waiting && session.stats.row().unanswered_since_ms > 0;
        match (has_left, session.stats.departure()) {
            (true, None) if is_queued => {
                let mark = DepartureRow { left_ms: work.clock_ms, team: session.team().unwrap_or(ALL_AGENTS) };
                work.tally_at(Scope::of(session.site, Some(mark.team), None).by(id), mark.left_ms, Tally::Left);
                session.change().stats.set_departure(Some(mark));
            }
            (false, Some(_)) if session.open.is_some() => session.change().count_returned(work),
            _ => return Ok(Reply::Done),
        }
        work.journal.note_session(Note::Departure, id, &[u64::from(has_left)]);
        Ok(Reply::Done)
    }

    /// Finds the visitors of all sites who are waiting in a widget or an app. Scans up to `limit` rows, starting at the
    /// cursor `from`. It reads the last checkpoint, so the result can be a few seconds old.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn waiting_visitors(
        &self,
        rows: &dyn Rows,
        from: Option<Vec<u8>>,
        limit: usize,
    ) -> Result<WaitingVisitors, ApplyError> {
        let (open, next) = open_rows(rows, from, limit)?;
        let mut found = WaitingVisitors { next, ..WaitingVisitors::default() };
        for (id, value) in open {
            let row = StoredEntry::decode(&value)?.entry.row;
            if !row.channel.is_visitor_selectable() {
                continue;
            }
            if row.standing != Standing::Bot && self.work.has(OldFeature::Ownership) {
                found.chats.extend(self.with_session(rows, id, |session| (id, session.has_left()))?);
            }
            if row.waiting_since_ms == 0 {
                continue;
            }
            let has_left = match self.sessions.peek(&id) {
                Some(session) => session.stats.departure().is_some(),
                None => rows.get(&keys::departure(id))?.is_some(),
            };
            if has_left {
                found.left.push(id);
            } else if row.standing == Standing::Waiting {
                found.queued.push(id);
            }
        }
        Ok(found)
    }
}

type OpenRows = (Vec<(SessionId, Vec<u8>)>, Option<Vec<u8>>);

/// Reads the index rows of open conversations, and returns them with the key to continue from.
fn open_rows(rows: &dyn Rows, from: Option<Vec<u8>>, limit: usize) -> Result<OpenRows, ApplyError> {
    let (mut open, mut reads, mut next) = (Vec::new(), 0, Some(from.unwrap_or_else(|| keys::INBOXES.to_vec())));
    while let Some(from) = next.take_if(|_| reads < limit) {
        rows.scan(keys::INBOXES, Some(&from), false, &mut |key, value| {
            let site = keys::site_of(key);
            if reads >= limit {
                next = Some(key.to_vec());
                return false;
            }
            reads += 1;
            let is_open = key.starts_with(&keys::inbox_open_all(site));
            if is_open {
                open.extend(keys::last_session(key).map(|id| (id, value.to_vec())));
            } else {
                // The site's closed conversations begin here, so continue with the next site.
                next = site.0.checked_add(1).map(|site| keys::inbox_open_all(SiteId(site)));
            }
            is_open
        })?;
    }
    Ok((open, next))
}
