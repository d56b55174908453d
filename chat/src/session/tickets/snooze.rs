//! Snoozes conversations, and returns snoozed and closed ones to the desk, which prefers their previous agent.
//! Invariant: a snoozed conversation has no agent and is not at the desk. It returns when the snooze expires, when its
//! visitor writes, or when someone reopens it, takes it over or queues it. A handover keeps the snooze.

use crate::apply::{Shard, Work};
use crate::outcome::{ApplyError, Reply};
use crate::session::{self, Session};
use crate::state::rows::{OpenRow, Rows, SnoozeRow, TimerRow};
use crate::state::timers::{TimerKey, TimerQueue};
use proto::ids::{AgentId, SessionId, SiteId};
use proto::log::command::{EventBody, Mail, Party};
use proto::model::action::Act;
use proto::model::desk::RoutingRequest;
use proto::model::notice::Notice;
use proto::model::ticket::{STATUS, WAITING};
use proto::version::Feature;

/// A site ID that no real site has. It gives a session's wake-up timer a different row from a desk timer for the same
/// time, even in the same shard.
pub(crate) const NO_SITE: SiteId = SiteId(0);

/// The device of the note about an agent who lost access.
const BARRED_DEVICE: &str = "access";

fn wake_at(due_ms: u64, session: SessionId) -> TimerKey {
    TimerKey { due_ms, site: NO_SITE, session }
}

impl Session {
    /// Snoozes the open conversation for its agent, or moves the end of its snooze.
    pub(crate) fn snooze(&mut self, id: SessionId, work: &mut Work, timers: &mut TimerQueue, until_ms: u64) {
        if let Some(OpenRow { number: conversation, part, snoozed: Some(snoozed), .. }) = &mut self.open {
            timers.remove(wake_at(snoozed.until_ms, id), work.tick);
            snoozed.until_ms = until_ms;
            timers.put(wake_at(until_ms, id), work.tick, TimerRow::Wake { conversation: *conversation, part: *part });
            return;
        }
        let Some((open, agent)) = self.open.and_then(|open| Some((open, open.agent?))) else { return };
        let (conversation, part) = (open.number, open.part + 1);
        let snoozed = Some(SnoozeRow { agent, until_ms });
        self.open = Some(OpenRow { agent: None, part, snoozed, ..open });
        timers.put(wake_at(until_ms, id), work.tick, TimerRow::Wake { conversation, part });
        // The desk treats the conversation as done until it comes back.
        work.mail(Mail::ConversationClosed { site: self.site, session: id, conversation, agent: Some(agent) });
        work.mail(Mail::Unassigned { agent, session: id, conversation });
    }

    /// Turns a wait for the customer into an ordinary snooze.
    pub(in crate::session) fn end_waiting_status(&mut self) {
        if self.open.is_some_and(|open| open.snoozed.is_some()) && self.has_status(WAITING) {
            self.clear_mark(STATUS);
        }
    }

    /// Ends the snooze, and returns the agent who snoozed the conversation. The caller decides where the conversation
    /// goes.
    pub(crate) fn unsnooze(&mut self, id: SessionId, work: &Work, timers: &mut TimerQueue) -> Option<AgentId> {
        let snoozed = self.open.as_mut()?.snoozed.take()?;
        timers.remove(wake_at(snoozed.until_ms, id), work.tick);
        if self.has_status(WAITING) {
            self.clear_mark(STATUS);
        }
        Some(snoozed.agent)
    }

    /// Returns a snoozed conversation to the queue. The agent who snoozed it is preferred.
    pub(crate) fn wake(&mut self, id: SessionId, work: &mut Work, timers: &mut TimerQueue) {
        self.wake_for(id, work, timers, true);
    }

    pub(in crate::session) fn wake_for(
        &mut self,
        id: SessionId,
        work: &mut Work,
        timers: &mut TimerQueue,
        prefers_owner: bool,
    ) {
        let Some(agent) = self.unsnooze(id, work, timers) else { return };
        let Some(open) = self.open else { return };
        let (conversation, by) = (open.number, Party::System);
        let event = self.log.append(work.clock_ms, EventBody::Queued { by, conversation });
        let first_seq = event.seq;
        self.start_waiting(work);
        work.event(self.site, id, event);
        self.requeue_snoozed(
            id,
            work,
            OpenRow { first_seq, part: open.part + 1, ..open },
            prefers_owner.then_some(agent),
        );
    }

    /// Reopens the last conversation with the event at `first_seq`.
    pub(crate) fn reopen(&mut self, id: SessionId, work: &mut Work, (number, first_seq): (u64, u64), agent: AgentId) {
        let part = self.last_part + 1;
        let is_undo = self.is_undo(work, agent);
        self.count_reopened(work, agent);
        self.clear_mark(STATUS);
        self.requeue_snoozed(
            id,
            work,
            OpenRow { number, first_seq, agent: None, is_requeued: true, part, snoozed: None, team: None },
            Some(agent),
        );
        if is_undo || self.is_ticket(work) {
            self.assign_directly(id, work, agent);
        }
    }

    /// Assigns a conversation that was just queued to the agent who started it, or undid its close or snooze. This
    /// ignores their capacity.
    pub(crate) fn assign_directly(&mut self, id: SessionId, work: &mut Work, agent: AgentId) {
        let Some(open) = self.open else { return };
        let (conversation, part) = (open.number, open.part + 1);
        self.assign_to(work, id, open, agent, part);
        work.mail(Mail::Reassigned { site: self.site, session: id, conversation, part, agent });
        self.report_load(work);
    }

    /// Builds the routing request for a conversation that returns to the desk.
    pub(crate) fn routing_request(&self, work: &Work, open: &OpenRow) -> RoutingRequest {
        RoutingRequest { team: open.team.or(self.about.team), ..self.base_routing_request(work, None) }
    }

    fn requeue_snoozed(&mut self, id: SessionId, work: &mut Work, open: OpenRow, preferred_agent: Option<AgentId>) {
        let OpenRow { number: conversation, part, .. } = open;
        self.open = Some(OpenRow { agent: None, is_requeued: true, ..open });
        let request = Box::new(RoutingRequest { preferred_agent, ..self.routing_request(work, &open) });
        work.mail(Mail::Requeued { site: self.site, session: id, conversation, part, request });
    }
}

impl Shard {
    /// Like `reassign`, but a snoozed conversation stays snoozed for its new agent.
    pub(super) fn hand_over(&mut self, rows: &dyn Rows, id: SessionId, agent: AgentId) -> Result<Reply, ApplyError> {
        let snooze = |session: &Session| {
            let open = session.open?;
            Some((open.number, open.snoozed?.until_ms, session.has_status(WAITING)))
        };
        let before = self.with_session(rows, id, snooze)?.flatten().filter(|_| self.work.has(Feature::DeskDefaults));
        let reply = self.reassign(rows, id, agent)?;
        let work = &mut self.work;
        if let Some((conversation, until_ms, is_waiting)) = before
            && let Some(mut guard) = session::hold(&mut self.sessions, rows, id, work.tick)?
        {
            let session = guard.change();
            if is_waiting {
                session.log_mark(work, STATUS, Some(WAITING));
            }
            session.log_act(id, work, Party::System, Act::Snooze { conversation, until_ms });
            session.snooze(id, work, &mut self.timers, until_ms);
        }
        Ok(reply)
    }

    /// Wakes a conversation whose snooze has expired, unless it has changed since.
    pub(crate) fn wake_due(
        &mut self,
        rows: &dyn Rows,
        id: SessionId,
        conversation: u64,
        part: u64,
    ) -> Result<(), ApplyError> {
        let work = &mut self.work;
        let Some(mut session) = session::hold(&mut self.sessions, rows, id, work.tick)? else { return Ok(()) };
        let is_match = |open: &OpenRow| (open.number, open.part) == (conversation, part) && open.snoozed.is_some();
        if session.open.is_some_and(|open| is_match(&open)) {
            session.change().wake(id, work, &mut self.timers);
        }
        Ok(())
    }

    /// Returns the conversation to the queue, because its agent has been absent for too long.
    pub(crate) fn release_absent(
        &mut self,
        rows: &dyn Rows,
        id: SessionId,
        conversation: u64,
        agent: AgentId,
    ) -> Result<(), ApplyError> {
        let is_assigned = |session: &Session| {
            session.open.is_some_and(|open| (open.number, open.agent) == (conversation, Some(agent)))
        };
        if self.with_session(rows, id, is_assigned)? == Some(true) {
            self.release(rows, id, Party::System, None)?;
        }
        Ok(())
    }

    /// Returns the conversation to the queue, because its agent lost access. A note explains this to the next agent.
    pub(crate) fn release_after_access_loss(
        &mut self,
        rows: &dyn Rows,
        id: SessionId,
        conversation: u64,
        agent: AgentId,
    ) -> Result<(), ApplyError> {
        let work = &mut self.work;
        let Some(mut session) = session::hold(&mut self.sessions, rows, id, work.tick)? else { return Ok(()) };
        if session.open.is_none_or(|open| (open.number, open.agent) != (conversation, Some(agent))) {
            return Ok(());
        }
        let act = Notice::AgentLostAccess.act();
        let (device, cid) = (BARRED_DEVICE.into(), "".into());
        let body = EventBody::Act { from: Party::System, device, n: 0, cid, act };
        let event = session.change().log.append(work.clock_ms, body);
        let site = session.site;
        work.event(site, id, event);
        drop(session);
        self.release(rows, id, Party::System, None).map(drop)
    }
}
