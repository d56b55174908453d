//! Lists the sessions of a shard page by page.
//! Invariant: a page reads a limited number of sessions, and a session in memory takes precedence over its row.

use crate::access::Guarded;
use crate::apply::Shard;
use crate::outcome::ApplyError;
use crate::session::Session;
use crate::session::bot::BotState;
use crate::state::keys;
use crate::state::rows::{self, OpenRow, Rows, SessionRow};
use proto::ids::{AgentId, SessionId, SiteId, VisitorId};
use proto::peer::search::Standing;
use std::collections::BTreeMap;

/// A session in an operator's list.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SessionSummary {
    pub session: SessionId,
    pub site: SiteId,
    pub visitor: VisitorId,
    pub head: u64,
    /// The events up to this seq are erased.
    pub erased: u64,
    pub standing: Standing,
    /// The agent of the open conversation, or of the last one.
    pub agent: Option<AgentId>,
    /// Opens for those who may see the session.
    pub guard: Guarded<()>,
}

impl SessionSummary {
    /// True if a conversation is open.
    pub fn is_open(&self) -> bool {
        self.standing != Standing::Closed
    }
}

/// The state of a conversation that is not handled by a bot.
pub(crate) fn standing(open: Option<OpenRow>) -> Standing {
    match open {
        Some(open) if open.agent.is_some() => Standing::Open,
        Some(open) if open.snoozed.is_some() => Standing::Snoozed,
        Some(_) => Standing::Waiting,
        None => Standing::Closed,
    }
}

/// A page of sessions, in the order of their ids.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SessionsPage {
    pub sessions: Vec<SessionSummary>,
    /// The session to continue after, or `None` on the last page.
    pub next: Option<SessionId>,
}

impl Shard {
    /// Reads up to `scan_max` sessions with an id above `after`, and returns those that `wanted` accepts.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn find_sessions(
        &self,
        rows: &dyn Rows,
        after: Option<SessionId>,
        scan_max: usize,
        wanted: impl Fn(&SessionSummary) -> bool,
    ) -> Result<SessionsPage, ApplyError> {
        let Some(from) = after.map_or(Some(0), |after| after.0.checked_add(1)).map(SessionId) else {
            return Ok(SessionsPage { sessions: Vec::new(), next: None });
        };
        let mut found: BTreeMap<SessionId, SessionSummary> = BTreeMap::new();
        let mut failure = None;
        let mut has_more = false;
        rows.scan(keys::SESSIONS, Some(&keys::session(from)), false, &mut |key, value| {
            if found.len() >= scan_max {
                has_more = true;
                return false;
            }
            match (keys::last_session(key), Session::decode_row(value)) {
                (Some(id), Ok(row)) => drop(found.insert(id, summary_from_row(id, &row))),
                (_, Err(error)) => failure = Some(error),
                (None, Ok(_)) => failure = Some(rows::corrupt("session", "its key is too short")),
            }
            failure.is_none()
        })?;
        if let Some(error) = failure {
            return Err(error);
        }
        for summary in found.values_mut().filter(|summary| summary.standing == Standing::Waiting) {
            if BotState::load(rows, summary.session)?.active().is_some() {
                summary.standing = Standing::Bot;
            }
        }
        let last = found.keys().next_back().copied().filter(|_| has_more);
        // A session in memory is newer than its row, or has none yet.
        let in_memory = self.sessions.range(from).take_while(|(id, _)| last.is_none_or(|last| **id <= last));
        // Read one more session than fits on the page, to detect whether more follow.
        for (id, session) in in_memory.take(scan_max.saturating_add(1)) {
            let summary = SessionSummary {
                session: *id,
                site: session.site,
                visitor: session.visitor,
                head: session.log.head(),
                erased: session.erased,
                standing: session.standing(),
                agent: session.open.map_or(session.last_agent, |open| open.agent),
                guard: Guarded::of_session(*id, session, ()),
            };
            found.insert(*id, summary);
        }
        let has_more = has_more || found.len() > scan_max;
        let sessions: Vec<SessionSummary> = found.into_values().take(scan_max).collect();
        let next = sessions.last().map(|summary| summary.session).filter(|_| has_more);
        let exists = |id: &SessionId| self.sessions.peek(id).is_none_or(|session| !session.is_deleted);
        let sessions = sessions.into_iter().filter(|summary| exists(&summary.session) && wanted(summary));
        Ok(SessionsPage { sessions: sessions.collect(), next })
    }
}

fn summary_from_row(id: SessionId, row: &SessionRow) -> SessionSummary {
    SessionSummary {
        session: id,
        site: row.site,
        visitor: row.visitor,
        head: row.head,
        erased: row.erased,
        standing: standing(row.open),
        agent: row.open.map_or(row.last_agent, |open| open.agent),
        guard: Guarded::of_session(id, row, ()),
    }
}
