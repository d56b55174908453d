//! The state that a conversation takes along when its visitor signs in, or when it is merged into another one.
//! Invariant: a conversation that leaves a session is neither resolved nor abandoned there, and its customer is not
//! notified.

use crate::apply::{Shard, Work};
use crate::limits::{ATTRIBUTES_MAX, LABELS_MAX};
use crate::outcome::ApplyError;
use crate::reports::tenure::Tenure;
use crate::session::Session;
use crate::session::bot::CarriedBot;
use crate::session::tickets::ticket_merge::MergeSource;
use crate::session::tickets::turn::Asker;
use crate::state::rows::{self, AttributeRow, OpenRow, Rows, StatsRow};
use crate::state::timers::TimerQueue;
use bincode::{Decode, Encode};
use proto::ids::{SessionId, SiteId};
use proto::log::command::{Mail, Party, SecretBytes};
use proto::model::action::{Act, Whose};
use proto::model::ticket::{PRIORITY, Priority, WAITING};
use proto::model::ticket_move::TicketMessage;
use proto::testing::mutants::Mutant;

/// The close reason of a conversation that continues in another session.
pub const MERGED_REASON: &str = "merged";

/// Added in version 6.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub(crate) struct CarriedTicket {
    /// `None` if the conversation was already closed.
    pub open: Option<OpenRow>,
    pub labels: Vec<String>,
    /// The conversation's attributes, without its marks.
    pub attributes: Vec<AttributeRow>,
    pub priority: Priority,
    pub is_waiting_for_customer: bool,
    pub stats: StatsRow,
    pub tenure: Option<Tenure>,
    /// In an email thread, each has an address.
    pub askers: Vec<Asker>,
    pub review_ms: Option<u64>,
    pub participants: Vec<String>,
    pub third_parties: Vec<String>,
    pub bot: Option<CarriedBot>,
    /// The threads that were merged into it earlier.
    pub sources: Vec<MergeSource>,
}

proto::frozen!(CarriedTicket = 216,);

impl CarriedTicket {
    pub(in crate::session) fn encode(&self) -> SecretBytes {
        SecretBytes(proto::codec::encode(self))
    }

    /// The sender's clock may be ahead, and no wait can begin in the future.
    fn decode(bytes: &SecretBytes, now_ms: u64) -> Result<CarriedTicket, ApplyError> {
        let mut ticket: CarriedTicket = rows::decode("carried ticket", &bytes.0)?;
        let StatsRow { opened_ms, first_ms, unanswered_since_ms, waiting_since_ms, .. } = &mut ticket.stats;
        let times = [opened_ms, first_ms, unanswered_since_ms, waiting_since_ms].into_iter();
        let times = times.chain(ticket.askers.iter_mut().map(|asker| &mut asker.since_ms)).chain(&mut ticket.review_ms);
        for at_ms in times.chain(ticket.tenure.iter_mut().map(|tenure| &mut tenure.since_ms)) {
            *at_ms = now_ms.min(*at_ms);
        }
        if Mutant::MergeDropsWait.is_on() {
            ticket.askers.clear();
            ticket.stats.unanswered_since_ms = 0;
        }
        Ok(ticket)
    }
}

impl Shard {
    /// Applies `Mail::Ticket`.
    pub(crate) fn ticket_message(
        &mut self,
        rows: &dyn Rows,
        id: SessionId,
        site: SiteId,
        from: SessionId,
        message: TicketMessage,
    ) -> Result<(), ApplyError> {
        let now_ms = self.work.clock_ms;
        match message {
            TicketMessage::Continue { upto, visitor, ticket } => {
                let ticket = CarriedTicket::decode(&ticket, now_ms)?;
                self.merged(rows, id, (from, site, upto), visitor, Some(ticket))
            }
            TicketMessage::Continued { conversation } => {
                self.work.mail(Mail::Discarded { site, session: id, conversation });
                Ok(())
            }
            TicketMessage::Merge { ticket } => {
                self.receive_merge(rows, id, site, from, CarriedTicket::decode(&ticket, now_ms)?)
            }
            TicketMessage::MergeEnded { needs_answer } => self.end_merge(rows, id, Some(from), needs_answer),
            TicketMessage::NewTarget { earlier } => self.change_target(rows, id, site, earlier, from),
            TicketMessage::SourceErased => self.forget_source(rows, id, from),
            TicketMessage::Link => self.add_link(rows, id, site, from).map(drop),
            TicketMessage::Customer { parent, contact } => self.change_contact(rows, id, site, parent, contact),
            TicketMessage::Address(change) => self.change_address(rows, id, site, from, &change),
            TicketMessage::Read { upto } => self.read_after_merge(rows, id, from, upto),
            TicketMessage::Unemailed { address, reason } => self.return_after_merge(rows, id, from, &address, reason),
            TicketMessage::Unsubscribed { address } => self.unsubscribe_after_merge(rows, id, site, &address),
            TicketMessage::Confirmed { change, is_by_agent } => self.adopt_address(rows, id, from, change, is_by_agent),
            TicketMessage::NoAddress => self.offer_address(rows, id, from),
            TicketMessage::Retried => self.clear_failure(rows, id),
            TicketMessage::Uncount { opened_ms } => {
                self.work.uncount_opening(site, id, opened_ms);
                Ok(())
            }
        }
    }
}

impl Session {
    pub(crate) fn send_ticket_message(&self, work: &mut Work, to: SessionId, message: TicketMessage) {
        work.mail(Mail::Ticket { session: to, site: self.site, from: self.id, message: Box::new(message) });
    }

    /// Closes the conversation if it is open, and returns its state. The caller must notify the desk.
    pub(in crate::session) fn hand_over(
        &mut self,
        rows: &dyn Rows,
        work: &mut Work,
        timers: &mut TimerQueue,
    ) -> Result<CarriedTicket, ApplyError> {
        let id = self.id;
        let is_own = |row: &&AttributeRow| row.whose == Whose::Conversation && !row.is_mark();
        let mut ticket = CarriedTicket {
            open: self.open,
            labels: self.labels.clone(),
            attributes: self.attributes.iter().filter(is_own).cloned().collect(),
            priority: self.priority(),
            is_waiting_for_customer: self.has_status(WAITING),
            participants: self.link.thread().map(|thread| thread.participants.clone()).unwrap_or_default(),
            third_parties: self.link.ticket().map(|ticket| ticket.third_parties.clone()).unwrap_or_default(),
            sources: self.merge_sources().to_vec(),
            ..CarriedTicket::default()
        };
        let Some(open) = self.open else { return Ok(ticket) };
        self.count_returned(work);
        ticket.stats = *self.stats.row();
        ticket.tenure = self.stats.tenure();
        if self.turn().ours_since_ms().is_some() {
            ticket.askers = self.askers();
            ticket.review_ms = self.link.ticket().and_then(|ticket| ticket.review_ms);
        }
        for asker in ticket.askers.iter_mut().filter(|asker| asker.address.is_none()) {
            asker.address = ticket.participants.first().cloned();
        }
        ticket.bot = self.take_bot(rows, work, timers)?;
        self.unsnooze(id, work, timers);
        self.stats.reset(false);
        let event = self.append_close(work, open, Party::System, MERGED_REASON.to_owned());
        work.event(self.site, id, event);
        if let Some(agent) = open.agent {
            work.mail(Mail::Unassigned { agent, session: id, conversation: open.number });
        }
        Ok(ticket)
    }

    /// Adds the labels and attributes that this conversation lacks, and takes the higher priority.
    pub(in crate::session) fn add_fields(&mut self, work: &mut Work, ticket: &CarriedTicket) {
        let id = self.id;
        for label in &ticket.labels {
            if let Err(at) = self.labels.binary_search(label)
                && self.labels.len() < LABELS_MAX
            {
                self.labels.insert(at, label.clone());
                self.log_act(id, work, Party::System, Act::Label { label: label.clone(), on: true });
            }
        }
        for AttributeRow { whose, name, value } in ticket.attributes.iter().cloned() {
            let own = || self.attributes.iter().filter(|row| row.whose == whose && !row.is_mark());
            if own().count() < ATTRIBUTES_MAX && own().all(|row| row.name != name) {
                self.set_attribute(whose, name.clone(), Some(value.clone()));
                self.log_act(id, work, Party::System, Act::Attribute { whose, name, value: Some(value) });
            }
        }
        if ticket.priority.in_queue() > self.priority().in_queue() {
            self.log_mark(work, PRIORITY, ticket.priority.attribute());
        }
    }

    /// Makes this conversation the target of another one. It keeps its owner.
    pub(in crate::session) fn absorb(&mut self, work: &mut Work, timers: &mut TimerQueue, ticket: CarriedTicket) {
        let priority = self.priority();
        self.add_fields(work, &ticket);
        let is_our_turn = !ticket.askers.is_empty() || ticket.review_ms.is_some();
        if is_our_turn || ticket.open.is_some() && self.open.is_none() {
            self.return_to_agents(work, timers);
            self.add_wait(work, ticket.askers, ticket.review_ms);
        }
        if let Some(open) = self.open.filter(|_| self.priority() != priority) {
            let request = Box::new(self.base_routing_request(work, None));
            work.mail(Mail::Reroute {
                site: self.site,
                session: self.id,
                conversation: open.number,
                request,
                team: None,
            });
        }
    }
}
