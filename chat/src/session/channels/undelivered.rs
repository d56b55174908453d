//! Brings a conversation back to an agent when their message fails on a channel, and stores the recipient in the
//! attribute `$undelivered`.
//! Invariant: only the command that records a failure does this, so a repeated report changes nothing.

use crate::apply::Work;
use crate::earlier::OldFeature;
use crate::limits::ATTRIBUTE_BYTES_MAX;
use crate::outcome::ApplyError;
use crate::session::Session;
use crate::session::channels::audience::People;
use crate::state::rows::Rows;
use crate::state::timers::TimerQueue;
use proto::ids::{AgentId, SessionId};
use proto::log::command::Party;
use proto::model::action::{Act, Whose};
use proto::model::bot::HandoffReason;
use proto::model::channel::{ChannelChange, FailureReason};
use proto::model::desk::Channel;
use proto::model::ticket::{SPAM, UNDELIVERED};
use proto::testing::mutants::Mutant;

/// The messages that a change reports as not delivered.
pub(in crate::session) struct Failure {
    seqs: Vec<u64>,
    /// Whether an agent must learn of it.
    needs_agent: bool,
    is_unreachable: bool,
    /// The addresses in an email's To, separated by commas. Empty on other platforms.
    to: String,
}

impl Session {
    pub(in crate::session) fn failure_in(
        &self,
        rows: &dyn Rows,
        work: &Work,
        change: &ChannelChange,
    ) -> Result<Option<Failure>, ApplyError> {
        let (seq, count, is_unreachable) = match change {
            _ if !work.has(OldFeature::Tickets) => return Ok(None),
            ChannelChange::Failed { seq, reason, .. } => (*seq, 1, *reason == FailureReason::Unreachable),
            ChannelChange::Bounced { seq, .. } => (*seq, 1, true),
            ChannelChange::SentToSome { queued_send, completes, .. } => (queued_send.seq, *completes as usize, true),
            _ => return Ok(None),
        };
        let joined = self.link.get().into_iter().flat_map(|link| &link.queue).take(count).skip(1);
        let seqs = [seq].into_iter().chain(joined.map(|queued| queued.seq)).collect();
        let needs_agent = self.is_agent_message(rows, self.id, seq)?
            || self.template_author(seq).is_some()
            || self.is_echo(rows, work, seq)?
            || self.is_bot_answer(rows, seq)?;
        let mut to = String::new();
        if needs_agent && self.has_mailbox() && work.has(OldFeature::Audiences) && seq > self.log.archived.last() {
            let event = self.log.find_unarchived(rows, self.id, seq)?;
            to = self.reply_headers(rows, self.id, seq, event.as_deref())?.to.join(", ");
        }
        Ok(Some(Failure { seqs, needs_agent, is_unreachable, to }))
    }

    /// `recipients` are separated by commas, and empty if the messages reached nobody.
    pub(in crate::session) fn on_failure(
        &mut self,
        work: &mut Work,
        timers: &mut TimerQueue,
        failure: &Failure,
        recipients: &str,
    ) {
        if Mutant::FailureHidden.is_on() {
            return;
        }
        let missed = (!recipients.is_empty()).then(|| self.people(recipients.split(',').map(str::trim)));
        if let Some(ticket) = self.change_ticket(work).filter(|_| failure.is_unreachable) {
            ticket.is_bouncing |= missed.as_ref().map_or(!ticket.omits_customer, |people| people.has_customer);
        }
        // A template can be the first message, before any conversation.
        if let Some(agent) = self.template_author(failure.seqs[0]).filter(|_| self.conversations == 0) {
            self.log_act(self.id, work, Party::System, Act::Reopen { conversation: 0 });
            self.begin(self.id, work, self.log.head(), Some(agent), &Default::default());
        }
        if failure.needs_agent {
            let names = if recipients.is_empty() { &failure.to } else { recipients };
            self.return_undelivered(self.id, work, timers, names);
        }
        for seq in &failure.seqs {
            self.withdraw_answer(work, timers, *seq, missed.as_ref(), Party::System);
        }
    }

    /// Whether the message has failed, and was not sent again.
    pub(in crate::session) fn has_failed(&self, seq: u64) -> bool {
        self.link.get().is_some_and(|link| link.failures.iter().any(|known| known.seq == seq && !known.is_resent))
    }

    /// Counts an agent's message as an answer again.
    pub(in crate::session) fn on_resent(
        &mut self,
        rows: &dyn Rows,
        work: &mut Work,
        seq: u64,
    ) -> Result<(), ApplyError> {
        if !work.has(OldFeature::Turns) || self.open.is_none() {
            return Ok(());
        }
        let Some(event) = self.log.find_unarchived(rows, self.id, seq)? else { return Ok(()) };
        let agent = match event.body.message_author() {
            Some(Party::Agent(agent)) => Some(agent),
            _ => self.template_author(seq),
        };
        let mut recipients = People::CUSTOMER;
        if self.has_mailbox() {
            let headers = self.reply_headers(rows, self.id, seq, Some(&event))?;
            recipients = self.people(headers.to.iter().chain(&headers.cc));
        }
        // The message cannot answer what arrived after it was written.
        let is_current = self.link.get().is_some_and(|link| link.inbound_ms <= event.ts_ms);
        match agent {
            Some(agent) if is_current => self.on_answer(work, agent, seq, &recipients),
            Some(_) if recipients.has_customer => self.remember_answer(work, seq),
            _ => {}
        }
        Ok(())
    }

    /// Applies `ChannelChange::SentByAgent`.
    pub(in crate::session) fn on_template(
        &mut self,
        work: &mut Work,
        timers: &mut TimerQueue,
        seq: u64,
        agent: AgentId,
    ) {
        if !self.record_template(work, seq, agent) {
            return;
        }
        if self.has_failed(seq) {
            let failure = Failure { seqs: vec![seq], needs_agent: true, is_unreachable: false, to: String::new() };
            self.on_failure(work, timers, &failure, "");
        } else if self.open.is_some() {
            self.hand_off(self.id, work, timers, HandoffReason::TakenOver, None);
            self.on_answer(work, agent, seq, &People::CUSTOMER);
        }
    }

    /// Applies `ChannelChange::TemplateCopied`. It ends no wait, because the answer may have arrived before the copy.
    pub(in crate::session) fn on_template_copy(
        &mut self,
        work: &mut Work,
        timers: &mut TimerQueue,
        seq: u64,
        agent: AgentId,
    ) {
        if self.record_template(work, seq, agent) {
            self.hand_off(self.id, work, timers, HandoffReason::TakenOver, None);
        }
    }

    /// Makes the agent expect the answer. Returns false if the template is already recorded.
    fn record_template(&mut self, work: &Work, seq: u64, agent: AgentId) -> bool {
        let Some(ticket) = self.change_ticket(work).filter(|ticket| ticket.template.is_none_or(|last| last.0 < seq))
        else {
            return false;
        };
        ticket.template = Some((seq, agent));
        ticket.expected_agent = Some(agent);
        true
    }

    fn template_author(&self, seq: u64) -> Option<AgentId> {
        self.link.ticket()?.template.filter(|(known, _)| *known == seq).map(|(_, agent)| agent)
    }

    fn is_bot_answer(&self, rows: &dyn Rows, seq: u64) -> Result<bool, ApplyError> {
        if self.link.ticket().is_none_or(|ticket| !ticket.answers.contains(&seq)) {
            return Ok(false);
        }
        let event = self.log.find_unarchived(rows, self.id, seq)?;
        Ok(event.is_some_and(|event| matches!(event.body.sent_by(), Some((Party::Bot(_), ..)))))
    }

    /// Whether an agent wrote the message. An archived one is assumed to be theirs, so that no command waits for it.
    fn is_agent_message(&self, rows: &dyn Rows, id: SessionId, seq: u64) -> Result<bool, ApplyError> {
        if seq <= self.log.archived.last() {
            return Ok(self.last_agent.is_some());
        }
        let author = self.log.find(rows, id, seq)?.and_then(|event| event.body.message_author());
        Ok(matches!(author, Some(Party::Agent(_))))
    }

    /// Reopens, wakes or hands off the conversation. Without `recipients`, `$undelivered` names the customer.
    pub(in crate::session) fn return_undelivered(
        &mut self,
        id: SessionId,
        work: &mut Work,
        timers: &mut TimerQueue,
        recipients: &str,
    ) {
        if !work.has(OldFeature::Tickets) || self.conversations == 0 || self.has_status(SPAM) {
            return;
        }
        let name = if recipients.is_empty() { self.recipient() } else { recipients };
        let name = name[..name.floor_char_boundary(ATTRIBUTE_BYTES_MAX)].to_owned();
        self.set_undelivered(id, work, Some(name));
        self.return_to_agents(work, timers);
        self.require_review(work);
    }

    /// Sets or removes `$undelivered`, with an event if that changes it.
    pub(in crate::session) fn set_undelivered(&mut self, id: SessionId, work: &mut Work, value: Option<String>) {
        if self.undelivered() != value.as_deref() {
            let (whose, name) = (Whose::Conversation, UNDELIVERED.to_owned());
            self.log_act(id, work, Party::System, Act::Attribute { whose, name, value: value.clone() });
            self.set_mark(UNDELIVERED, value);
        }
    }

    /// The customer's email address. On other platforms, addresses are opaque, so their name is preferred.
    fn recipient(&self) -> &str {
        let name = self.about.facts.iter().find(|(fact, value)| fact == "name" && !value.is_empty());
        let name = name.filter(|_| self.about.channel != Channel::EMAIL).map(|(_, value)| value);
        name.or(self.link.get().map(|link| &link.to.address)).map_or("", String::as_str)
    }
}
