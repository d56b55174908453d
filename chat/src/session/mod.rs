//! A visitor's session: its conversations, cursors and tokens.
//! Invariant: at most one conversation is open, with at most one agent.

pub(crate) mod actions;
pub(crate) mod automatic;
pub(crate) mod bot;
pub(crate) mod channels;
pub(crate) mod experiments;
pub(crate) mod identity;
pub(crate) mod log;
pub(crate) mod proactive;
pub(crate) mod rule_context;
mod rule_run;
mod stored;
pub(crate) mod tickets;

pub(crate) use stored::{hold, hold_or_create};

use crate::apply::{Shard, Work};
use crate::desk::email_facts;
use crate::earlier::OldFeature;
use crate::earlier::inherited::Inherited;
use crate::inbox::index::Indexed;
use crate::limits::{REASON_BYTES_MAX, TOKENS_MAX};
use crate::outcome::{ApplyError, Effect, Rejection, Reply};
use crate::reports::conversation_stats::ConversationStats;
use crate::session::bot::BotState;
use crate::session::channels::channel::LinkState;
use crate::session::experiments::Experiments;
use crate::session::identity::claims::Origins;
use crate::session::identity::listed_last::ListedLast;
use crate::session::identity::proofs::IdentityState;
use crate::session::log::dedup::Devices;
use crate::session::log::event_log::Log;
use crate::session::log::expiry::LastUse;
use crate::session::proactive::Outreach;
use crate::state::cache::{EntryGuard, MemorySize};
use crate::state::rows::{CursorRow, OpenRow, ProofRow, Rows, SessionRow};
use crate::state::state_hash::Note;
use proto::ids::{AgentId, SessionId, SiteId, TeamId, VisitorId};
use proto::log::command::{Event, EventBody, Mail, Party, TokenHash};
use proto::model::bot::HandoffReason;
use proto::model::desk::RoutingRequest;
use proto::model::ticket::{LEFT, UNREAD};
use proto::peer::search::Standing;
use std::ops::{Deref, DerefMut};
use std::sync::Arc;

/// The reason of the close that precedes an erasure.
pub const ERASURE_REASON: &str = "erasure";

/// A cached session: its main row, and the parts that are stored in separate rows.
pub(crate) struct Session {
    pub id: SessionId,
    /// `head`, `block_first` and `devices` are only updated when the row is saved.
    row: SessionRow,
    pub log: Log,
    pub devices: Devices,
    /// Counters of the last conversation, for reports.
    pub stats: ConversationStats,
    /// Prompts and invitations to the visitor.
    pub outreach: Outreach,
    pub bot: BotState,
    pub experiments: Experiments,
    /// The link to a messaging platform.
    pub link: LinkState,
    pub identity: IdentityState,
    pub inherited: Inherited,
    pub origins: Origins,
    pub last_use: LastUse,
    pub listed_last: ListedLast,
    /// True from the deletion of an empty session until a checkpoint has deleted its rows.
    pub is_deleted: bool,
    /// The session's entry in the inbox index.
    pub indexed: Indexed,
    /// Whether the open or last conversation is end-to-end encrypted.
    pub is_encrypted: bool,
    #[cfg(feature = "next")]
    pub tally: u64,
}

impl Deref for Session {
    type Target = SessionRow;
    fn deref(&self) -> &SessionRow {
        &self.row
    }
}

impl DerefMut for Session {
    fn deref_mut(&mut self) -> &mut SessionRow {
        &mut self.row
    }
}

pub(crate) type SessionGuard<'a> = EntryGuard<'a, SessionId, Session>;

impl MemorySize for Session {
    fn bytes(&self) -> usize {
        let about: usize = self.about.facts.iter().map(|(name, value)| 48 + name.len() + value.len()).sum();
        let tokens = self.tokens.capacity() * size_of::<TokenHash>();
        let labels: usize = self.labels.iter().map(|label| 24 + label.len()).sum();
        let attributes: usize = self.attributes.iter().map(|row| 56 + row.name.len() + row.value.len()).sum();
        size_of::<Session>()
            + tokens
            + about
            + labels
            + attributes
            + self.proofs.capacity() * size_of::<ProofRow>()
            + self.merged.capacity() * size_of::<SessionId>()
            + self.outreach.bytes()
            + self.bot.bytes()
            + self.experiments.bytes()
            + self.link.bytes()
            + self.identity.bytes()
            + self.inherited.bytes()
            + self.origins.bytes()
            + self.log.bytes()
            + self.devices.bytes()
    }

    fn is_droppable(&self) -> bool {
        self.is_deleted
    }
}

impl Session {
    /// Ends the open conversation. The caller publishes the event, and notifies the desk and the agent.
    fn append_close(&mut self, work: &Work, open: OpenRow, by: Party, reason: String) -> Arc<Event> {
        self.open = None;
        self.outreach.close();
        self.clear_mark(UNREAD);
        self.clear_mark(LEFT);
        self.last_part = open.part;
        if open.current_or_snoozing_agent().is_some() {
            self.closed_ms = work.clock_ms;
        }
        self.log.append(work.clock_ms, EventBody::Closed { by, conversation: open.number, reason })
    }

    /// Assigns the open conversation to the agent. `part` is the new value of `OpenRow::part`.
    fn assign_to(&mut self, work: &mut Work, id: SessionId, open: OpenRow, agent: AgentId, part: u64) {
        self.count_assigned(work, &open, agent);
        self.publish_assignment(work, id, open, agent, part);
    }

    fn publish_assignment(&mut self, work: &mut Work, id: SessionId, open: OpenRow, agent: AgentId, part: u64) {
        let event = self.log.append(work.clock_ms, EventBody::Assigned { agent, conversation: open.number });
        self.open = Some(OpenRow { part, ..open.assigned_to(agent, event.seq) });
        self.last_agent = Some(agent);
        work.event(self.site, id, event);
        if let Some(before) = open.agent {
            work.mail(Mail::Unassigned { agent: before, session: id, conversation: open.number });
        }
        work.mail(Mail::Assigned { agent, session: id, conversation: open.number });
    }
}

impl OpenRow {
    /// The agent who has the conversation, or who snoozed it.
    pub(crate) fn current_or_snoozing_agent(&self) -> Option<AgentId> {
        self.agent.or(self.snoozed.map(|snoozed| snoozed.agent))
    }

    /// Returns the conversation as assigned to `agent`. After a transfer, the new agent's first event is the
    /// assignment. If the conversation was requeued, it is the event after the one that queued it. An earlier event
    /// would end the agent's subscription.
    fn assigned_to(self, agent: AgentId, seq: u64) -> OpenRow {
        let first_seq = match self.current_or_snoozing_agent() {
            Some(_) => seq,
            None => self.first_seq + u64::from(self.is_requeued),
        };
        OpenRow { agent: Some(agent), first_seq, is_requeued: false, snoozed: None, ..self }
    }
}

impl Session {
    /// Builds the conversation's routing request. It includes the visitor's attributes, so that routes can match them.
    pub(crate) fn base_routing_request(&self, work: &Work, last: Option<(AgentId, u64)>) -> RoutingRequest {
        let mut request = RoutingRequest::of(&self.about, last);
        request.facts.extend(self.attribute_facts(self.identity.copy()));
        if work.has(OldFeature::Mailboxes) {
            email_facts::set(&mut request, self.mailbox(), self.subject());
        }
        request.facts.sort();
        request.priority = self.priority().in_queue();
        request
    }

    pub(crate) fn standing(&self) -> Standing {
        if self.bot.active().is_some() { Standing::Bot } else { crate::state::session_scan::standing(self.open) }
    }

    /// True if the agent may move the agents' cursor: they have the open conversation, or had the last one.
    fn is_agent(&self, agent: AgentId) -> bool {
        match self.open {
            Some(open) => open.agent == Some(agent),
            None => self.last_agent == Some(agent),
        }
    }
}

/// Derives the session ID by hashing the site and the visitor. A visitor keeps the same session forever.
pub fn session_of(site: SiteId, visitor: VisitorId) -> SessionId {
    let mut key = [0; 20];
    key[..4].copy_from_slice(&site.0.to_be_bytes());
    key[4..].copy_from_slice(&visitor.0.to_be_bytes());
    SessionId(xxhash_rust::xxh3::xxh3_128(&key))
}

/// Adds a token, and drops the oldest one if there are too many. Returns true if the set changed.
pub(crate) fn add_token(tokens: &mut Vec<TokenHash>, token: TokenHash) -> bool {
    if tokens.contains(&token) {
        return false;
    }
    if tokens.len() >= TOKENS_MAX {
        tokens.remove(0);
    }
    // There are many visitors and most use one device, so reserve memory for one token only.
    tokens.reserve_exact(usize::from(tokens.is_empty()));
    tokens.push(token);
    true
}

impl Shard {
    pub(crate) fn open_session(
        &mut self,
        rows: &dyn Rows,
        id: SessionId,
        site: SiteId,
        visitor: VisitorId,
        token: TokenHash,
    ) -> Result<Reply, ApplyError> {
        let work = &mut self.work;
        let Some(mut session) = hold_or_create(&mut self.sessions, rows, id, work.tick, Some((site, visitor)))? else {
            return Ok(Reply::Rejected(Rejection::UnknownSession));
        };
        if (session.site, session.visitor) != (site, visitor) {
            return Ok(Reply::Rejected(Rejection::SiteMismatch));
        }
        if !session.tokens.contains(&token) {
            add_token(&mut session.change().tokens, token);
            work.journal.note_session(Note::Token, id, &[]);
            work.journal.note_bytes(Note::Token, u64::from(site.0), &token);
        }
        Ok(Reply::Opened { session: id })
    }

    pub(crate) fn cursor(
        &mut self,
        rows: &dyn Rows,
        id: SessionId,
        party: Party,
        received: u64,
        read: u64,
    ) -> Result<Reply, ApplyError> {
        let work = &mut self.work;
        let Some(mut session) = hold(&mut self.sessions, rows, id, work.tick)? else {
            return Ok(Reply::Rejected(Rejection::UnknownSession));
        };
        let before = match party {
            Party::Visitor => session.visitor_cursor,
            Party::Agent(agent) if session.is_agent(agent) => session.agent_cursor,
            Party::Agent(_) | Party::System | Party::Bot(_) => return Ok(Reply::Rejected(Rejection::NotYours)),
        };
        let head = session.log.head();
        let read = before.read.max(read.min(head));
        let after = CursorRow { received: before.received.max(received.min(head)).max(read), read };
        if after != before {
            let session = session.change();
            let cursor = if party == Party::Visitor { &mut session.visitor_cursor } else { &mut session.agent_cursor };
            *cursor = after;
            work.journal.note_cursor(id, party, after.received, after.read);
            work.effect(Effect::Cursor { session: id, party, received: after.received, read: after.read });
            if party == Party::Visitor && read > before.read {
                session.report_merges_read(rows, work, before.read, read)?;
                session.on_visitor_read(rows, work)?;
            }
        }
        Ok(Reply::Cursor { received: after.received, read: after.read })
    }

    pub(crate) fn close(
        &mut self,
        rows: &dyn Rows,
        id: SessionId,
        by: Party,
        reason: String,
    ) -> Result<Reply, ApplyError> {
        let work = &mut self.work;
        let Some(mut session) = hold(&mut self.sessions, rows, id, work.tick)? else {
            return Ok(Reply::Rejected(Rejection::UnknownSession));
        };
        let Some(open) = session.open else { return Ok(Reply::Closed { seq: None }) };
        let assignee = open.current_or_snoozing_agent();
        if let Party::Agent(agent) = by
            && assignee != Some(agent)
        {
            return Ok(Reply::Rejected(Rejection::NotYours));
        }
        if reason.len() > REASON_BYTES_MAX || reason.chars().any(char::is_control) {
            return Ok(Reply::Rejected(Rejection::ActInvalid));
        }
        let session = session.change();
        session.unsnooze(id, work, &mut self.timers);
        let (is_with_bot, has_reply) = (session.bot.active().is_some(), session.stats.has_agent_message());
        session.count_closed(work, &open, assignee, by == Party::System && reason == ERASURE_REASON);
        let conversation = open.number;
        let event = session.append_close(work, open, by, reason);
        let seq = event.seq;
        session.publish_close(id, work, &mut self.timers, event);
        session.end_bot(id, work, &mut self.timers, has_reply);
        if session.link.get().is_some() {
            // Intake copies the attributes again for the next message.
            session.keep_only_customer_name();
        }
        if !is_with_bot {
            work.mail(Mail::ConversationClosed { site: session.site, session: id, conversation, agent: open.agent });
        }
        if let Some(agent) = open.agent {
            work.mail(Mail::Unassigned { agent, session: id, conversation });
        }
        Ok(Reply::Closed { seq: Some(seq) })
    }

    /// Lets an operator assign the open conversation to another agent, who sees it from this point on. The previous
    /// agent stops receiving its events.
    pub(crate) fn reassign(&mut self, rows: &dyn Rows, id: SessionId, agent: AgentId) -> Result<Reply, ApplyError> {
        let work = &mut self.work;
        let Some(mut session) = hold(&mut self.sessions, rows, id, work.tick)? else {
            return Ok(Reply::Rejected(Rejection::UnknownSession));
        };
        if session.bot.active().is_some() {
            // The desk queues the conversation, and the reassignment then takes it from the queue.
            session.change().hand_off(id, work, &mut self.timers, HandoffReason::TakenOver, None);
        }
        let Some(open) = session.open else { return Ok(Reply::Rejected(Rejection::ConversationClosed)) };
        if open.agent == Some(agent) {
            return Ok(Reply::Done);
        }
        let (site, conversation, part) = (session.site, open.number, open.part + 1);
        let session = session.change();
        if session.unsnooze(id, work, &mut self.timers).is_some() {
            // The desk dropped the conversation when it was snoozed. Queue it again, so that the reassignment finds it.
            // If the desk assigns it in between, that assignment is outdated and gets rejected.
            let request = Box::new(session.routing_request(work, &open));
            work.mail(Mail::Requeued { site, session: id, conversation, part: open.part, request });
        }
        session.assign_to(work, id, open, agent, part);
        work.mail(Mail::Reassigned { site, session: id, conversation, part, agent });
        session.report_load(work);
        Ok(Reply::Done)
    }

    /// Applies an assignment from the desk. `from` is the agent who transfers the conversation, or `None` if it was
    /// queued. An outdated assignment is returned to the desk, which frees the agent's capacity.
    pub(crate) fn assign(
        &mut self,
        rows: &dyn Rows,
        id: SessionId,
        (conversation, part): (u64, u64),
        from: Option<AgentId>,
        (agent, turn, team): (AgentId, u64, Option<TeamId>),
    ) -> Result<(), ApplyError> {
        let work = &mut self.work;
        let Some(mut session) = hold(&mut self.sessions, rows, id, work.tick)? else { return Ok(()) };
        // A transfer from one agent to another begins a new part.
        let is_match = |open: &OpenRow| {
            (open.number, open.part + u64::from(from.is_some()), open.agent) == (conversation, part, from)
        };
        match session.open.filter(is_match) {
            Some(open) => {
                let session = session.change();
                team.into_iter().for_each(|team| session.record_team(team));
                session.assign_to(work, id, open, agent, part);
                session.report_load(work);
            }
            None => work.mail(Mail::AssignmentRejected { site: session.site, session: id, turn }),
        }
        Ok(())
    }

    /// Returns the open conversation to the desk's queue. `team` is its new team, or `None` to keep the current one.
    pub(crate) fn release(
        &mut self,
        rows: &dyn Rows,
        id: SessionId,
        by: Party,
        team: Option<TeamId>,
    ) -> Result<Reply, ApplyError> {
        let work = &mut self.work;
        let Some(mut session) = hold(&mut self.sessions, rows, id, work.tick)? else {
            return Ok(Reply::Rejected(Rejection::UnknownSession));
        };
        let Some(open) = session.open else { return Ok(Reply::Rejected(Rejection::ConversationClosed)) };
        let before = match (by, open.agent) {
            (Party::Agent(agent), assignee) if assignee != Some(agent) => {
                return Ok(Reply::Rejected(Rejection::NotYours));
            }
            (Party::Visitor, _) => return Ok(Reply::Rejected(Rejection::NotYours)),
            (_, None) => {
                if session.bot.active().is_some() {
                    session.change().hand_off(id, work, &mut self.timers, HandoffReason::TakenOver, team);
                }
                return Ok(Reply::Done);
            }
            (_, Some(before)) => before,
        };
        let (site, conversation) = (session.site, open.number);
        let session = session.change();
        session.count_requeued(work, before);
        if let Some(team) = team {
            session.count_routed(work, team);
            session.record_transfer(work, team);
        }
        let event = session.log.append(work.clock_ms, EventBody::Queued { by, conversation });
        let part = open.part + 1;
        let named = team.or(open.team);
        session.open =
            Some(OpenRow { agent: None, first_seq: event.seq, is_requeued: true, part, team: named, ..open });
        let request =
            Box::new(RoutingRequest { team, avoid_agent: Some(before), ..session.base_routing_request(work, None) });
        work.event(session.site, id, event);
        work.mail(Mail::Unassigned { agent: before, session: id, conversation });
        work.mail(Mail::Requeued { site, session: id, conversation, part, request });
        Ok(Reply::Done)
    }
}
