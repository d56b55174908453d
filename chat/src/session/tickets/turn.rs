//! Decides whose turn it is in a conversation. Lists, the SLA, reports, rules and the desk all use this answer.
//! Invariant: a person's wait ends only with an answer that addresses them, or when someone resolves the conversation
//! or waits for the customer. It returns if that answer is undone or fails.

use crate::apply::Work;
use crate::earlier::OldFeature;
use crate::reports::conversation_stats::UNDO_WINDOW_MS;
use crate::reports::responses::Response;
use crate::session::Session;
use crate::session::channels::audience::People;
use crate::session::tickets::ticket_state::push_newest;
use crate::state::timers::TimerQueue;
use bincode::{Decode, Encode};
use proto::ids::AgentId;
use proto::log::command::Party;
use proto::model::action::Act;
use proto::model::bot::HandoffReason;
use proto::model::thread::EMAIL_ADDRESSES_MAX;
use proto::model::ticket::SPAM;
use proto::testing::mutants::Mutant;
use proto::version::Feature;

/// How many answers are remembered, in case they are undone or fail.
const ANSWERS_MAX: usize = 16;

/// Who must act next. Times are in milliseconds since 1970.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Turn {
    /// The customer, or someone whom we did not bring in, waits for an answer. Only this drives the SLA.
    Owed { since_ms: u64 },
    /// A third party wrote, or a delivery failed.
    Review { since_ms: u64 },
    #[default]
    Theirs,
}

/// Someone who waits for an answer.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub(crate) struct Asker {
    /// `None` for the customer.
    pub address: Option<String>,
    pub since_ms: u64,
}

/// A wait that has ended, with everything that is needed to restore it.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub(crate) struct EndedWait {
    pub at_ms: u64,
    /// The seqs of the answers. Empty if an agent chose to wait for the customer.
    pub answers: Vec<u64>,
    pub askers: Vec<Asker>,
    pub review_ms: Option<u64>,
    pub response: Option<Response>,
}

impl Asker {
    pub(in crate::session) fn is_among(&self, addresses: &[String]) -> bool {
        self.address.as_ref().is_some_and(|address| addresses.contains(address))
    }
}

impl Turn {
    /// Since when it is our turn.
    pub fn ours_since_ms(self) -> Option<u64> {
        match self {
            Turn::Owed { since_ms } | Turn::Review { since_ms } => Some(since_ms),
            Turn::Theirs => None,
        }
    }
}

impl Session {
    pub(crate) fn turn(&self) -> Turn {
        if self.open.is_none() || self.bot.active().is_some_and(|bot| !bot.owes_answer()) {
            return Turn::Theirs;
        }
        match (self.stats.row().unanswered_since_ms, self.link.ticket().and_then(|ticket| ticket.review_ms)) {
            (0, None) => Turn::Theirs,
            (0, Some(since_ms)) => Turn::Review { since_ms },
            (since_ms, _) => Turn::Owed { since_ms },
        }
    }

    /// Whether the customer was sent an answer in this conversation.
    pub(in crate::session) fn has_answer(&self) -> bool {
        self.link.ticket().map_or(self.stats.has_agent_message(), |ticket| !ticket.answers.is_empty())
    }

    /// Starts the turn of a conversation that opens or reopens, whose counters were just reset.
    pub(crate) fn reset_turn(&mut self, work: &Work) {
        self.stats.change().unanswered_since_ms = 0;
        if let Some(ticket) = self.change_ticket(work) {
            ticket.askers.clear();
            ticket.review_ms = None;
            ticket.end_merge();
        }
    }

    /// Makes the customer wait from now on, as after a handoff or an import.
    pub(crate) fn owe_from_now(&mut self, work: &Work) {
        self.set_askers(work, vec![Asker { address: None, since_ms: work.clock_ms }]);
    }

    /// Handles a message from outside.
    pub(in crate::session) fn on_incoming(&mut self, work: &mut Work, author: &People) {
        self.end_absence(work);
        let is_new_wait = self.stats.row().unanswered_since_ms == 0;
        if let Some(ticket) = self.change_ticket(work) {
            ticket.is_bouncing &= !author.has_customer;
            ticket.expected_agent = None;
            let address = author.others.first().cloned();
            if ticket.is_side || address.as_ref().is_some_and(|address| ticket.third_parties.contains(address)) {
                return self.require_review(work);
            }
            // The first response does not include the time for which an agent waited without answering.
            if ticket.last_wait.as_ref().is_some_and(|wait| wait.answers.is_empty())
                && is_new_wait
                && self.stats.row().first_ms > 0
            {
                self.stats.change().first_ms = work.clock_ms;
            }
            let mut askers = self.askers();
            // Anyone can join a thread, so only the customer can always be added.
            let has_room = address.is_none() || askers.len() < EMAIL_ADDRESSES_MAX || !work.has(Feature::OpenThreads);
            if has_room && askers.iter().all(|asker| asker.address != address) {
                askers.push(Asker { address, since_ms: work.clock_ms });
            }
            self.set_askers(work, askers);
        } else if is_new_wait {
            self.stats.change().unanswered_since_ms = work.clock_ms;
        }
        if is_new_wait {
            self.report_load(work);
        }
    }

    /// Handles an agent's answer at `seq`.
    pub(in crate::session) fn on_answer(&mut self, work: &mut Work, agent: AgentId, seq: u64, recipients: &People) {
        let before = self.turn();
        if self.change_ticket(work).is_none() {
            self.count_response(work, Some(agent));
            self.stats.change().unanswered_since_ms = 0;
        } else if !self.has_failed(seq) && *recipients != People::NOBODY {
            self.answer_askers(work, Some(agent), seq, recipients);
        }
        if self.turn() != before {
            self.report_load(work);
        }
    }

    /// Handles the answer at `seq`, which someone sent from a mail program.
    pub(in crate::session) fn on_outside_answer(&mut self, work: &mut Work, seq: u64, recipients: &People) {
        if self.open.is_some() && *recipients != People::NOBODY {
            self.answer_askers(work, None, seq, recipients);
            self.report_load(work);
        }
    }

    fn answer_askers(&mut self, work: &mut Work, agent: Option<AgentId>, seq: u64, recipients: &People) {
        let is_addressed = |asker: &Asker| recipients.includes(asker.address.as_deref());
        let askers = self.askers();
        let is_response = askers.first().map_or(recipients.has_customer, is_addressed);
        let response = is_response.then(|| self.count_response(work, agent));
        let (askers, waiting): (Vec<_>, Vec<_>) = askers.into_iter().partition(is_addressed);
        self.set_askers(work, waiting);
        if recipients.has_customer {
            self.remember_answer(work, seq);
        }
        let Some(ticket) = self.change_ticket(work) else { return };
        ticket.omits_customer = !recipients.has_customer;
        ticket.is_bouncing &= !recipients.has_customer;
        let review_ms = ticket.review_ms.take();
        if !askers.is_empty() || review_ms.is_some() {
            let wait = EndedWait { at_ms: work.clock_ms, answers: vec![seq], askers, review_ms, response };
            ticket.last_wait = Some(Box::new(wait));
        } else if let Some(wait) = &mut ticket.last_wait
            && !wait.answers.is_empty()
            && wait.askers.iter().all(is_addressed)
        {
            push_newest(&mut wait.answers, seq, ANSWERS_MAX);
        }
    }

    /// Records that an agent, a bot or an integration has answered the customer.
    pub(in crate::session) fn remember_answer(&mut self, work: &Work, seq: u64) {
        if let Some(ticket) = self.change_ticket(work) {
            push_newest(&mut ticket.answers, seq, ANSWERS_MAX);
        }
    }

    /// Ends our turn without counting a response.
    pub(in crate::session) fn wait_for_customer(&mut self, work: &mut Work) {
        if !work.has(OldFeature::Turns) || self.turn() == Turn::Theirs {
            return;
        }
        let askers = self.askers();
        let response = Some(self.count_skipped_response(work));
        self.set_askers(work, Vec::new());
        if let Some(ticket) = self.change_ticket(work) {
            let review_ms = ticket.review_ms.take();
            // An answer that has just been written may still be undone or fail, and must then restore its own wait.
            let is_pending =
                |wait: &EndedWait| !wait.answers.is_empty() && work.clock_ms - wait.at_ms <= UNDO_WINDOW_MS;
            if !ticket.last_wait.as_deref().is_some_and(is_pending) {
                let wait = EndedWait { at_ms: work.clock_ms, answers: Vec::new(), askers, review_ms, response };
                ticket.last_wait = Some(Box::new(wait));
            }
        }
    }

    /// Restores our turn if an agent has just chosen to wait for the customer.
    pub(in crate::session) fn undo_wait(&mut self, work: &mut Work) {
        let is_undone =
            |wait: &mut Box<EndedWait>| wait.answers.is_empty() && work.clock_ms - wait.at_ms <= UNDO_WINDOW_MS;
        if let Some(wait) = self.change_ticket(work).and_then(|ticket| ticket.last_wait.take_if(is_undone)) {
            self.restore_wait(work, *wait);
        }
    }

    /// Handles an answer that did not reach `missed`, or nobody if that is `None`. If it was the only answer, the
    /// ticket returns with its earlier deadline. `by` is who withdrew it.
    pub(in crate::session) fn withdraw_answer(
        &mut self,
        work: &mut Work,
        timers: &mut TimerQueue,
        seq: u64,
        missed: Option<&People>,
        by: Party,
    ) {
        let Some(ticket) = self.change_ticket(work) else { return };
        if missed.is_none_or(|people| people.has_customer) {
            ticket.answers.retain(|known| *known != seq);
        }
        let Some(wait) = ticket.last_wait.as_mut().filter(|wait| wait.answers.contains(&seq)) else { return };
        if missed.is_none_or(|people| wait.askers.iter().any(|asker| people.includes(asker.address.as_deref()))) {
            wait.answers.retain(|known| *known != seq);
        }
        if let Some(wait) = ticket.last_wait.take_if(|wait| wait.answers.is_empty())
            && !self.has_status(SPAM)
        {
            let is_closed = self.open.is_none() && work.has(Feature::ReportCorrections);
            match by {
                Party::Agent(agent) if is_closed && self.is_undo(work, agent) => self.undo_close(work, agent),
                _ => self.return_to_agents(work, timers),
            }
            self.restore_wait(work, *wait);
        }
    }

    /// Undoes the close that followed an agent's answer. Only the wait that this answer ended returns with it.
    fn undo_close(&mut self, work: &mut Work, agent: AgentId) {
        let id = self.id;
        let conversation = self.conversations;
        self.log_act(id, work, Party::System, Act::Reopen { conversation });
        let first_seq = self.log.head();
        self.reopen(id, work, (conversation, first_seq), agent);
        self.reset_turn(work);
    }

    fn restore_wait(&mut self, work: &mut Work, wait: EndedWait) {
        if let Some(response) = wait.response {
            self.uncount_response(work, &response);
        }
        let mut askers = self.askers();
        askers.extend(wait.askers);
        if Mutant::WaitRestarts.is_on() {
            askers.iter_mut().for_each(|asker| asker.since_ms = work.clock_ms);
        }
        self.set_distinct_askers(work, askers);
        if let Some(ticket) = self.change_ticket(work) {
            ticket.review_ms = wait.review_ms.or(ticket.review_ms);
        }
        self.report_load(work);
    }

    /// Makes it our turn until an agent replies.
    pub(in crate::session) fn require_review(&mut self, work: &mut Work) {
        if let Some(ticket) = self.change_ticket(work).filter(|_| !Mutant::ReviewForgotten.is_on()) {
            ticket.review_ms.get_or_insert(work.clock_ms);
            self.report_load(work);
        }
    }

    /// Reopens the last conversation, wakes it, or takes it from its bot.
    pub(in crate::session) fn return_to_agents(&mut self, work: &mut Work, timers: &mut TimerQueue) {
        let id = self.id;
        if self.open.is_none() {
            self.log_act(id, work, Party::System, Act::Reopen { conversation: self.conversations });
            self.resume(id, work, self.log.head());
        } else {
            self.wake(id, work, timers);
            let is_known = work.has(Feature::OpenThreads);
            let reason = if is_known { HandoffReason::NeedsAgent } else { HandoffReason::LowConfidence };
            self.hand_off(id, work, timers, reason, None);
        }
    }

    /// Adds the wait of another conversation. Each person keeps their older wait.
    pub(in crate::session) fn add_wait(&mut self, work: &mut Work, added: Vec<Asker>, review_ms: Option<u64>) {
        let mut askers = self.askers();
        askers.extend(added);
        self.set_distinct_askers(work, askers);
        let stats = self.stats.change();
        if stats.first_ms > 0 && stats.unanswered_since_ms > 0 {
            stats.first_ms = stats.first_ms.min(stats.unanswered_since_ms);
        }
        if let Some(ticket) = self.change_ticket(work) {
            ticket.review_ms = ticket.review_ms.into_iter().chain(review_ms).min();
        }
        self.report_load(work);
    }

    /// Ends the wait of people who are no longer in the thread.
    pub(in crate::session) fn drop_askers(&mut self, work: &mut Work, people: &[String]) {
        let mut askers = self.askers();
        askers.retain(|asker| !asker.is_among(people));
        self.set_askers(work, askers);
        self.report_load(work);
    }

    /// The addresses of those besides the customer who wait for an answer.
    pub(in crate::session) fn awaiting(&self) -> Vec<String> {
        self.askers().into_iter().filter(|_| self.open.is_some()).filter_map(|asker| asker.address).collect()
    }

    /// Like `set_askers`, for a list in any order that may name the customer by address, or someone twice.
    pub(in crate::session) fn set_distinct_askers(&mut self, work: &Work, mut askers: Vec<Asker>) {
        let customer = self.link.get().map(|link| &link.to.address);
        askers.sort_by_key(|asker| asker.since_ms);
        let mut distinct: Vec<Asker> = Vec::new();
        for Asker { address, since_ms } in askers {
            let address =
                address.filter(|address| Some(address) != customer && !self.linked_addresses().contains(address));
            if distinct.iter().all(|known| known.address != address) {
                distinct.push(Asker { address, since_ms });
            }
        }
        self.set_askers(work, distinct);
    }

    pub(in crate::session) fn askers(&self) -> Vec<Asker> {
        let known = self.link.ticket().map(|ticket| &ticket.askers).filter(|askers| !askers.is_empty());
        match (self.stats.row().unanswered_since_ms, known) {
            (0, _) => Vec::new(),
            (_, Some(askers)) => askers.clone(),
            // The wait began before version 6.
            (since_ms, None) => vec![Asker { address: None, since_ms }],
        }
    }

    fn set_askers(&mut self, work: &Work, askers: Vec<Asker>) {
        self.stats.change().unanswered_since_ms = askers.first().map_or(0, |oldest| oldest.since_ms);
        if let Some(ticket) = self.change_ticket(work) {
            ticket.askers = askers;
        }
    }
}
