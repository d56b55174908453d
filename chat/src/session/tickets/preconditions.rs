//! Closes, reassigns or releases a conversation, provided that it has not changed since the caller last saw it.
//! Invariant: a late or repeated command never affects a later conversation, or a later part of the same one.

use crate::apply::Shard;
use crate::limits::PRECONDITION_SCAN_MAX;
use crate::outcome::{ApplyError, Rejection, Reply};
use crate::session::log::history::HistoryRange;
use crate::state::rows::Rows;
use proto::ids::{AgentId, SessionId, TeamId};
use proto::log::command::{EventBody, Party};
use proto::model::action::Act;
use proto::version::Feature;

/// A change of a conversation's state.
enum Change {
    Closed,
    Assigned(AgentId),
    Queued,
    Snoozed,
}

/// How many already seen events are scanned first to find out whether a conversation was open.
const FIRST_SCAN_EVENTS: u64 = 64;

/// What happened after the last event that a caller saw.
struct ChangesSince {
    /// True if there are newer events, but no conversation was open before them.
    none_was_open: bool,
    /// Changes of the conversation, oldest first.
    changes: Vec<Change>,
}

impl Shard {
    /// Closes the conversation that was open after event `seen`. Succeeds without a change if that conversation was
    /// closed since, or if a visitor saw no open conversation. An agent who got the conversation only after `seen` is
    /// rejected, just as their first attempt was. With `read`, a visitor's later message or edit keeps it open.
    pub(crate) fn close_if_unchanged(
        &mut self,
        rows: &dyn Rows,
        id: SessionId,
        by: Party,
        seen: u64,
        read: Option<u64>,
        reason: String,
    ) -> Result<Reply, ApplyError> {
        let ChangesSince { none_was_open, changes } = self.since(rows, id, seen)?;
        if changes.iter().any(|change| matches!(change, Change::Closed)) {
            return Ok(Reply::Closed { seq: None });
        }
        if let Party::Agent(agent) = by
            && changes.iter().any(|change| matches!(change, Change::Assigned(to) if *to == agent))
        {
            return Ok(Reply::Rejected(Rejection::NotYours));
        }
        if none_was_open && !matches!(by, Party::Agent(_)) {
            return Ok(Reply::Closed { seq: None });
        }
        let counts_edits = self.work.has(Feature::UnreadEdits);
        let is_unread =
            |body: &EventBody| body.message_author() == Some(Party::Visitor) || counts_edits && body.is_visitors_edit();
        if let Some(read) = read
            && self.with_session(rows, id, |one| one.may_have_event(rows, id, read, is_unread))?.unwrap_or(Ok(false))?
        {
            return Ok(Reply::Rejected(Rejection::Changed));
        }
        self.close(rows, id, by, reason)
    }

    /// Reassigns the conversation as it was after event `seen`. A retry succeeds without a change. A request that
    /// follows another change is rejected.
    pub(crate) fn reassign_if_unchanged(
        &mut self,
        rows: &dyn Rows,
        id: SessionId,
        agent: AgentId,
        seen: u64,
    ) -> Result<Reply, ApplyError> {
        let since = self.since(rows, id, seen)?;
        // If this request was applied before, it made the first change.
        match since.changes.first() {
            None if since.none_was_open => Ok(Reply::Rejected(Rejection::ConversationClosed)),
            None => self.hand_over(rows, id, agent),
            Some(Change::Assigned(to)) if *to == agent => Ok(Reply::Done),
            Some(_) => Ok(Reply::Rejected(Rejection::Changed)),
        }
    }

    /// Releases the conversation as it was after event `seen`. As in `reassign_if_unchanged`, a retry succeeds, and a
    /// request that follows another change is rejected.
    pub(crate) fn release_if_unchanged(
        &mut self,
        rows: &dyn Rows,
        id: SessionId,
        by: Party,
        seen: u64,
        team: Option<TeamId>,
    ) -> Result<Reply, ApplyError> {
        let since = self.since(rows, id, seen)?;
        let is_snoozed = self.with_session(rows, id, |one| one.open.is_some_and(|open| open.snoozed.is_some()))?;
        // A queued conversation changes its team. The queue has no snoozed conversations, so a snooze ends.
        let can_move = is_snoozed == Some(true) || team.is_some();
        let moves_unassigned = can_move && by == Party::System && self.work.has(Feature::DeskDefaults);
        match since.changes.first() {
            None if since.none_was_open => Ok(Reply::Rejected(Rejection::ConversationClosed)),
            None if moves_unassigned => self.queue_for_team(rows, id, team),
            None => self.release(rows, id, by, team),
            Some(Change::Queued) => Ok(Reply::Done),
            Some(_) => Ok(Reply::Rejected(Rejection::Changed)),
        }
    }

    /// Returns the changes after event `seen`. They are empty if the session does not exist.
    fn since(&self, rows: &dyn Rows, id: SessionId, seen: u64) -> Result<ChangesSince, ApplyError> {
        let ends = self.with_session(rows, id, |session| (session.log.head(), session.log.archived.last()))?;
        let (head, archived) = ends.unwrap_or((0, 0));
        if seen < archived {
            // Archived conversations were closed before they were moved.
            return Ok(ChangesSince { none_was_open: false, changes: vec![Change::Closed] });
        }
        let from = seen.max(head.saturating_sub(PRECONDITION_SCAN_MAX));
        if from >= head {
            return Ok(ChangesSince { none_was_open: false, changes: Vec::new() });
        }
        // The last events that the caller saw show whether a conversation was open. Most acts do not reveal that, so
        // the scan may have to go further back.
        let near = self.was_open_after(rows, id, (archived, from, head), FIRST_SCAN_EVENTS)?;
        let (was_open, changes) = match near {
            (None, _) => self.was_open_after(rows, id, (archived, from, head), PRECONDITION_SCAN_MAX)?,
            known => known,
        };
        Ok(ChangesSince { none_was_open: was_open == Some(false), changes })
    }

    /// Returns whether a conversation was open after event `from`, based on the `scan_events` events before it. Also
    /// returns the changes since then.
    fn was_open_after(
        &self,
        rows: &dyn Rows,
        id: SessionId,
        (archived, from, head): (u64, u64, u64),
        scan_events: u64,
    ) -> Result<(Option<bool>, Vec<Change>), ApplyError> {
        let after = from.saturating_sub(scan_events).max(archived);
        let limit = usize::try_from(head - after).expect("PRECONDITION_SCAN_MAX limits the range");
        let page = self.history(rows, id, HistoryRange::After(after), limit, usize::MAX)?;
        let mut was_open = (after == archived).then_some(false);
        let mut changes = Vec::new();
        for event in page.into_iter().flat_map(|page| page.events) {
            if event.seq <= from {
                was_open = is_open_after(&event.body).or(was_open);
                continue;
            }
            match event.body {
                EventBody::Closed { .. } => changes.push(Change::Closed),
                EventBody::Assigned { agent, .. } => changes.push(Change::Assigned(agent)),
                // A handoff leaves the conversation without an agent, as the caller saw it.
                EventBody::Queued { by: Party::Bot(_), .. } | EventBody::BotRecord { .. } | EventBody::BotTurn(_) => {}
                EventBody::Queued { .. } => changes.push(Change::Queued),
                EventBody::Act { act: Act::Snooze { .. }, .. } => changes.push(Change::Snoozed),
                EventBody::Act { .. }
                | EventBody::Private(_)
                | EventBody::Delivery(_)
                | EventBody::Headers(_)
                | EventBody::Message { .. }
                | EventBody::Encrypted(_)
                | EventBody::Gone
                | EventBody::Erased { .. } => {}
            }
        }
        Ok((was_open, changes))
    }
}

/// Returns whether a conversation is open after this event, or `None` if the event does not show it.
pub(in crate::session) fn is_open_after(body: &EventBody) -> Option<bool> {
    match body {
        EventBody::Closed { .. } => Some(false),
        EventBody::Encrypted(encrypted) => (!encrypted.envelope.note).then_some(true),
        EventBody::Message { from: Party::System, .. } => None,
        EventBody::Message { .. } | EventBody::Assigned { .. } | EventBody::Queued { .. } => Some(true),
        EventBody::Act { act: Act::Reopen { .. } | Act::Snooze { .. }, .. } => Some(true),
        EventBody::Act { .. }
        | EventBody::Private(_)
        | EventBody::Gone
        | EventBody::Erased { .. }
        | EventBody::Delivery(_)
        | EventBody::BotRecord { .. }
        | EventBody::BotTurn(_)
        | EventBody::Headers(_) => None,
    }
}
