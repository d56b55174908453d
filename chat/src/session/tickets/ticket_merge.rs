//! Merges an email thread (the source) into another one (the target). Both keep their events and their customer.
//! Invariant: an open source's wait is always in one of the two. If the target cannot take it, or is erased before it
//! is answered, the source reopens. Two merges that would form a cycle are therefore both undone.

use crate::apply::{Shard, Work};
use crate::earlier::OldFeature;
use crate::limits::MERGE_SOURCES_MAX;
use crate::outcome::{ApplyError, Rejection, Reply};
use crate::session::identity::carried::CarriedTicket;
use crate::session::tickets::ticket::SUBJECT;
use crate::session::tickets::ticket_notes::TicketNote;
use crate::session::tickets::ticket_state::TicketState;
use crate::session::tickets::turn::Asker;
use crate::session::{self, Session};
use crate::state::rows::Rows;
use bincode::{Decode, Encode};
use proto::ids::{SessionId, SiteId};
use proto::log::command::{Mail, Party};
use proto::model::ticket::SPAM;
use proto::model::ticket_move::TicketMessage;
use proto::version::Feature;

/// What a source remembers until it reopens.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub(crate) struct MergeTarget {
    pub session: SessionId,
    pub was_open: bool,
    pub askers: Vec<Asker>,
    pub review_ms: Option<u64>,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub(crate) struct MergeSource {
    pub session: SessionId,
    /// The participants that the target gained.
    pub people: Vec<String>,
}

impl Shard {
    /// Applies `Command::MergeTicket`.
    pub(crate) fn merge_ticket(
        &mut self,
        rows: &dyn Rows,
        id: SessionId,
        site: SiteId,
        by: Party,
        into: SessionId,
        seen: u64,
    ) -> Result<Reply, ApplyError> {
        let work = &mut self.work;
        let Some(mut guard) = session::hold(&mut self.sessions, rows, id, work.tick)?.filter(|one| one.site == site)
        else {
            return Ok(Reply::Rejected(Rejection::UnknownSession));
        };
        if guard.merge_target() == Some(into) {
            return Ok(Reply::Done);
        }
        if id == into || !guard.can_merge() {
            return Ok(Reply::Rejected(Rejection::TargetInvalid));
        }
        let owner = guard.open.and_then(|open| open.current_or_snoozing_agent());
        if by != Party::System && owner.is_some_and(|owner| by != Party::Agent(owner)) {
            return Ok(Reply::Rejected(Rejection::NotYours));
        }
        if guard.may_have_visitor_message(rows, id, seen)? {
            return Ok(Reply::Rejected(Rejection::Changed));
        }
        let session = guard.change();
        let totals = session.count_discarded(work);
        let mut ticket = session.hand_over(rows, work, &mut self.timers)?;
        session.stats.keep_totals(totals);
        // The subject describes only the source.
        ticket.attributes.retain(|row| work.has(Feature::EmailDetails) && row.name != SUBJECT);
        if let Some(open) = ticket.open {
            work.mail(Mail::Discarded { site, session: id, conversation: open.number });
        } else {
            // No closing event says so.
            session.log_note(work, TicketNote::MergedAway);
        }
        session.send_ticket_message(work, into, TicketMessage::Merge { ticket: ticket.encode() });
        let CarriedTicket { open, askers, review_ms, .. } = ticket;
        if let Some(state) = session.change_ticket(work) {
            state.merge_target =
                Some(Box::new(MergeTarget { session: into, was_open: open.is_some(), askers, review_ms }));
        }
        Ok(Reply::Done)
    }

    pub(in crate::session) fn receive_merge(
        &mut self,
        rows: &dyn Rows,
        id: SessionId,
        site: SiteId,
        from: SessionId,
        mut ticket: CarriedTicket,
    ) -> Result<(), ApplyError> {
        let work = &mut self.work;
        let has_room = |one: &Session| one.merge_sources().len() + ticket.sources.len() < MERGE_SOURCES_MAX;
        let mut guard = session::hold(&mut self.sessions, rows, id, work.tick)?
            .filter(|one| one.site == site && one.can_merge() && has_room(one));
        let session = guard.as_mut().map(|guard| guard.change());
        let Some(session) = session.filter(|_| work.has(OldFeature::TicketMoves)) else {
            let message = Box::new(TicketMessage::MergeEnded { needs_answer: true });
            work.mail(Mail::Ticket { session: from, site, from: id, message });
            return Ok(());
        };
        // The erasure of another customer would not reach a copy of their attributes here.
        if session.link.thread().and_then(|thread| thread.participants.first()) != ticket.participants.first() {
            ticket.attributes.clear();
        }
        for earlier in ticket.sources.iter().filter(|earlier| earlier.session != id) {
            session.add_source(work, earlier.session, &earlier.people, &ticket.third_parties);
            session.send_ticket_message(work, earlier.session, TicketMessage::NewTarget { earlier: from });
        }
        session.add_source(work, from, &ticket.participants, &ticket.third_parties);
        session.log_note(work, TicketNote::MergedHere);
        session.absorb(work, &mut self.timers, ticket);
        Ok(())
    }

    /// Moves a source along with its target, `earlier`. Both have its participants, so its links must lead its erasure
    /// to both, even if it has reopened since.
    pub(in crate::session) fn change_target(
        &mut self,
        rows: &dyn Rows,
        id: SessionId,
        site: SiteId,
        earlier: SessionId,
        target: SessionId,
    ) -> Result<(), ApplyError> {
        if self.with_session(rows, id, Session::merge_target)?.flatten() != Some(earlier) {
            return self.add_link(rows, id, site, target).map(drop);
        }
        let work = &self.work;
        let Some(mut guard) = session::hold(&mut self.sessions, rows, id, work.tick)? else { return Ok(()) };
        let Some(ticket) = guard.change().change_ticket(work) else { return Ok(()) };
        ticket.link(earlier);
        if let Some(merge) = &mut ticket.merge_target {
            merge.session = target;
        }
        Ok(())
    }

    /// Separates a source from `target`, or from any target if that is `None`.
    pub(crate) fn end_merge(
        &mut self,
        rows: &dyn Rows,
        id: SessionId,
        target: Option<SessionId>,
        needs_answer: bool,
    ) -> Result<(), ApplyError> {
        let work = &mut self.work;
        let is_source = |one: &Session| one.merge_target().is_some_and(|known| target.is_none_or(|one| one == known));
        let Some(mut guard) = session::hold(&mut self.sessions, rows, id, work.tick)?.filter(|one| is_source(one))
        else {
            return Ok(());
        };
        let session = guard.change();
        let merge = session.change_ticket(work).and_then(|ticket| ticket.merge_target.take());
        if let Some(merge) = merge.filter(|merge| needs_answer && (merge.was_open || target.is_some())) {
            session.log_note(work, TicketNote::MergeUndone);
            session.return_to_agents(work, &mut self.timers);
            // Without a wait of its own, the question arrived in the target.
            let review_ms = merge.review_ms.or(merge.askers.is_empty().then_some(work.clock_ms));
            session.add_wait(work, merge.askers, review_ms);
        }
        Ok(())
    }

    /// The session whose open conversation keeps this one from expiring: the target of a merged source, the original of
    /// a side conversation, or the session in which a visitor continues after signing in.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn kept_with(&self, rows: &dyn Rows, id: SessionId) -> Result<Option<SessionId>, ApplyError> {
        let original = |one: &Session| one.link.ticket().filter(|ticket| ticket.is_side)?.original;
        Ok(self
            .with_session(rows, id, |one| one.merge_target().or_else(|| original(one)).or(one.merged_into))?
            .flatten())
    }
}

impl TicketState {
    /// A source that reopens stays linked to its target, which still has its participants.
    pub(in crate::session) fn end_merge(&mut self) {
        if let Some(target) = self.merge_target.take() {
            self.link(target.session);
        }
    }
}

impl Session {
    pub(crate) fn merge_target(&self) -> Option<SessionId> {
        Some(self.link.ticket()?.merge_target.as_ref()?.session)
    }

    pub(in crate::session) fn merge_sources(&self) -> &[MergeSource] {
        self.link.ticket().map_or(&[], |ticket| &ticket.merge_sources)
    }

    pub(in crate::session) fn is_in_merge(&self) -> bool {
        self.merge_target().is_some() || !self.merge_sources().is_empty()
    }

    /// Ends the merges of a session that is about to be erased. If it has only expired, its sources stay closed, and
    /// its target keeps its participants, who may still be writing there.
    pub(in crate::session) fn leave_merges(&mut self, work: &mut Work, is_requested: bool) {
        let Some(ticket) = self.link.ticket().is_some().then(|| self.change_ticket(work)).flatten() else { return };
        let askers = ticket.askers.clone();
        let needs_review = ticket.review_ms.is_some();
        ticket.end_merge();
        let targets = std::mem::take(&mut ticket.linked);
        let sources = std::mem::take(&mut ticket.merge_sources);
        // Someone who was a participant before the merges may be any source's customer.
        let is_unattributed =
            |asker: &Asker| asker.address.is_some() && !sources.iter().any(|source| asker.is_among(&source.people));
        for source in &sources {
            let is_its_own =
                |asker: &Asker| source.people.is_empty() || asker.is_among(&source.people) || is_unattributed(asker);
            let needs_answer = is_requested && (needs_review || askers.iter().any(is_its_own));
            self.send_ticket_message(work, source.session, TicketMessage::MergeEnded { needs_answer });
        }
        // Those that were never its target ignore this.
        for target in targets.into_iter().filter(|_| is_requested) {
            self.send_ticket_message(work, target, TicketMessage::SourceErased);
        }
    }

    fn can_merge(&self) -> bool {
        self.link.thread().is_some()
            && self.conversations > 0
            && self.merge_target().is_none()
            && !self.is_side()
            && !self.has_status(SPAM)
    }

    /// Lets the source's participants write here. They get no reply unless it names them or answers their email.
    fn add_source(&mut self, work: &Work, source: SessionId, participants: &[String], third_parties: &[String]) {
        let count = self.link.thread().map_or(0, |thread| thread.participants.len());
        for address in participants {
            self.add_participant(work, address, third_parties.contains(address));
        }
        let people = self.link.thread().map(|thread| thread.participants[count..].to_vec()).unwrap_or_default();
        let Some(state) = self.change_ticket(work) else { return };
        state.linked.retain(|known| *known != source);
        match state.merge_sources.iter_mut().find(|known| known.session == source) {
            Some(known) => known.people.extend(people),
            None => state.merge_sources.push(MergeSource { session: source, people }),
        }
    }
}
