//! The gate for automatic texts: those of rules and bots, away texts and rating requests. The messages of agents and
//! API keys do not pass through it.
//! Invariant: a queued text is checked again before it is sent, because the ticket may have changed since.

use crate::apply::Work;
use crate::earlier::OldFeature;
use crate::limits::{PRECONDITION_SCAN_MAX, RULE_MESSAGES_PER_HOUR_MAX};
use crate::outcome::ApplyError;
use crate::session::Session;
use crate::session::rule_context::is_from_person;
use crate::session::tickets::turn::Turn;
use crate::state::rows::Rows;
use bincode::{Decode, Encode};
use proto::log::command::{Event, EventBody, Party};
use proto::model::channel::{DEVICE, QueuedSend};
use proto::model::desk::Channel;
use proto::model::thread::Verification;
use proto::model::ticket::SPAM;
use proto::testing::mutants::Mutant;
use proto::version::Feature;
use std::sync::Arc;

/// The start of the device name under which a rule writes.
pub(super) const RULE_DEVICE_PREFIX: &str = "rule:";
/// The device name of the text that is sent outside business hours.
pub const AWAY_DEVICE: &str = "away";
const HOUR_MS: u64 = 3_600_000;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AutomaticText {
    Rule,
    Bot,
    Away,
    RatingRequest,
}

/// Why an automatic text is not sent.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Withheld {
    Spam,
    Blocked,
    SideConversation,
    Merged,
    Bouncing,
    Unverified,
    /// Before version 7, in place of `NeedsAgent`.
    LeftToAgents,
    NeedsAgent,
    TooMany,
    Reopened,
    Unanswered,
    AlreadyRequested,
    Forward,
    Acknowledged,
}

/// What a rule may write.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum RuleText {
    Allowed,
    /// One text, as the conversation's [`Acknowledgment`].
    Acknowledgment,
    Withheld(Withheld),
}

/// The one text per conversation that a rule may send to an address that is neither verified nor answered.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub(crate) struct Acknowledgment {
    /// The cid of the newest email that may be acknowledged.
    pub allowed_cid: String,
    /// The conversation and the seq of the newest acknowledgment, or 0.
    pub conversation: u64,
    pub seq: u64,
}

impl AutomaticText {
    /// The kind of a message or another queued event. `None`: an agent or an API key wrote it.
    pub fn of(body: &EventBody) -> Option<AutomaticText> {
        match (body, body.sent_by()) {
            (EventBody::Closed { .. }, _) => Some(Self::RatingRequest),
            (EventBody::Queued { .. }, _) | (_, Some((Party::Bot(_), ..))) => Some(Self::Bot),
            (_, Some((Party::System, AWAY_DEVICE, _))) => Some(Self::Away),
            (_, Some((Party::System, device, _))) if device.starts_with(RULE_DEVICE_PREFIX) => Some(Self::Rule),
            _ => None,
        }
    }
}

/// Whether an API key wrote this event. Its message is a reply like an agent's, and not an automatic text.
pub fn is_from_api_key(body: &EventBody) -> bool {
    matches!(body.sent_by(), Some((Party::System, device, _)) if device.starts_with(crate::REST_DEVICE))
}

impl Withheld {
    /// Precedes the reason in the delivery state of a queued text.
    pub const DETAIL_PREFIX: &str = "this automatic message was not sent: ";

    /// The reason that agents see. Replicas store it, so it changes only with a format version.
    pub fn reason(self) -> &'static str {
        match self {
            Self::Spam => "the conversation is spam",
            Self::Blocked => "the customer is blocked",
            Self::SideConversation => "this is a side conversation",
            Self::Merged => "the conversation was merged into another",
            Self::Bouncing => "the last message did not reach the customer",
            Self::Unverified => "the last email is not verified as written by the customer",
            Self::LeftToAgents => "the last email gets no automatic answer, as after an import or from a list",
            Self::NeedsAgent => "only an agent may answer the last email",
            Self::TooMany => "rules have sent too many messages in the last hour",
            Self::Reopened => "the conversation is open again",
            Self::Unanswered => "the customer has received no answer",
            Self::AlreadyRequested => "a rating was already requested",
            Self::Forward => "a teammate has forwarded this email, and its customer is not chosen yet",
            Self::Acknowledged => "an unverified address gets only one automatic message, and already has it",
        }
    }
}

impl Session {
    /// Returns why such a text must not be sent now.
    fn refusal(&self, work: &Work, text: AutomaticText) -> Option<Withheld> {
        let ticket = self.link.ticket();
        match () {
            () if Mutant::GateOpen.is_on() => None,
            () if self.has_status(SPAM) => Some(Withheld::Spam),
            () if self.check_visitor(Party::Visitor, work.clock_ms).is_some() => Some(Withheld::Blocked),
            () if self.is_side() => Some(Withheld::SideConversation),
            () if self.is_forward() => Some(Withheld::Forward),
            () if self.merge_target().is_some() => Some(Withheld::Merged),
            () if ticket.is_some_and(|ticket| ticket.is_bouncing) => Some(Withheld::Bouncing),
            () if text != AutomaticText::RatingRequest => None,
            () if self.open.is_some() => Some(Withheld::Reopened),
            () if work.has(OldFeature::AutomaticGate) && !self.has_answer() => Some(Withheld::Unanswered),
            () if self.link.open_thread().is_some_and(|open| !open.teammates.is_empty()) && !self.is_vouched_for() => {
                Some(Withheld::Unverified)
            }
            () => ticket
                .filter(|ticket| ticket.rating_requested == self.conversations)
                .map(|_| Withheld::AlreadyRequested),
        }
    }

    /// Returns why a command must not append such a text. Earlier versions append it regardless.
    pub(super) fn append_refusal(&self, work: &Work, text: AutomaticText) -> Option<Withheld> {
        self.refusal(work, text).filter(|_| work.has(OldFeature::AutomaticGate))
    }

    /// Returns why a queued message must not be sent, unless a mail server may already have it.
    pub(super) fn queued_refusal(&self, work: &Work, queued: &QueuedSend, event: Option<&Event>) -> Option<Withheld> {
        let text = AutomaticText::of(&event?.body).filter(|_| !self.has_started(queued))?;
        let has_passed = work.has(Feature::EmailDetails) && self.has_customer_passed();
        let is_unverified = work.has(OldFeature::AutomaticGate)
            && !has_passed
            && !Mutant::GateOpen.is_on()
            && self.is_unverified_address()
            && !self.is_acknowledgment(queued.seq);
        // The answer has ended the customer's wait, so a merge has given the target no question in its place.
        let is_answer = self.link.ticket().is_some_and(|ticket| ticket.answers.contains(&queued.seq));
        let refusal = self.refusal(work, text).filter(|reason| !is_answer || *reason != Withheld::Merged);
        refusal.or(is_unverified.then_some(Withheld::Unverified))
    }

    /// Decides whether a rule may write at `anchor`. This also ends loops with a customer's auto-responder.
    pub(super) fn check_rule_text(&self, rows: &dyn Rows, work: &Work, anchor: &Event) -> Result<RuleText, ApplyError> {
        if let Some(reason) = self.append_refusal(work, AutomaticText::Rule) {
            return Ok(RuleText::Withheld(reason));
        }
        if self.may_acknowledge(rows, work, anchor)? {
            return Ok(RuleText::Acknowledgment);
        }
        let events = self.events_after(rows, self.id, 0)?;
        let last = events.iter().rev().find(|event| is_from_person(event));
        if last.is_some_and(|event| self.is_unverified_answer(&events, event.seq)) {
            return Ok(RuleText::Withheld(Withheld::Unverified));
        }
        let last = last.and_then(|event| event.body.sent_by());
        let has_gate = work.has(OldFeature::AutomaticGate);
        let is_trusted = match last {
            // Intake uses `DEVICE` only for a verified customer who is within their hourly limit.
            Some((Party::Visitor, device, _)) => {
                device == DEVICE || has_gate && self.has_answer() && self.turn() == Turn::Theirs
            }
            _ => !has_gate || self.has_answer() || self.is_identified(),
        };
        if self.about.channel == Channel::EMAIL && !is_trusted {
            return Ok(RuleText::Withheld(self.untrusted_reason(work)));
        }
        let recent = &events[events.partition_point(|event| event.ts_ms + HOUR_MS <= work.clock_ms)..];
        let messages = recent.iter().filter(|event| matches!(event.body, EventBody::Message { .. }));
        let sent = messages.filter(|event| AutomaticText::of(&event.body) == Some(AutomaticText::Rule)).count();
        // If the hour has more events than were read, the count would be too low.
        let is_too_many = sent >= RULE_MESSAGES_PER_HOUR_MAX || recent.len() as u64 >= PRECONDITION_SCAN_MAX;
        Ok(if is_too_many { RuleText::Withheld(Withheld::TooMany) } else { RuleText::Allowed })
    }

    /// Whether the message at `seq` is a teammate's unverified email, and nothing else vouches for the customer's
    /// address. Anyone could have sent it, and chosen its recipient.
    fn is_unverified_answer(&self, events: &[Arc<Event>], seq: u64) -> bool {
        let is_unverified = |event: &Arc<Event>| match &event.body {
            EventBody::Headers(email) if (email.of..=email.last).contains(&seq) => {
                self.is_teammate(&email.headers.author) && !email.headers.is_verified()
            }
            _ => false,
        };
        !self.is_vouched_for() && events.iter().any(is_unverified)
    }

    /// Whether more than a teammate's email, which may be forged, shows that the customer expects our emails.
    fn is_vouched_for(&self) -> bool {
        self.has_customer_passed() || self.stats.has_agent_message()
    }

    /// Whether the customer's own newest email is verified. Someone else's email since then does not change that.
    fn has_customer_passed(&self) -> bool {
        self.link.ticket().is_some_and(|ticket| ticket.sender == Verification::Passed)
    }

    /// Why a rule may not answer the last email.
    pub(super) fn untrusted_reason(&self, work: &Work) -> Withheld {
        if self.link.get().is_some_and(|link| link.to.is_verified) {
            if work.has(Feature::EmailDetails) { Withheld::NeedsAgent } else { Withheld::LeftToAgents }
        } else if work.has(Feature::EmailDetails) && self.is_unverified_address() && self.is_acknowledged() {
            Withheld::Acknowledged
        } else {
            Withheld::Unverified
        }
    }

    /// Whether texts go to an email address that is neither verified nor answered. Anyone could have named it.
    pub(super) fn is_unverified_address(&self) -> bool {
        self.has_mailbox() && !self.is_identified() && !self.has_answer()
    }

    /// Applies `ChannelChange::AllowAcknowledgment`.
    pub(super) fn allow_acknowledgment(&mut self, work: &Work, cid: String) {
        if let Some(ticket) = self.change_ticket(work) {
            ticket.acknowledgment.allowed_cid = cid;
        }
    }

    /// Whether `anchor`, or an email that has followed it before the rule ran, may be acknowledged.
    fn may_acknowledge(&self, rows: &dyn Rows, work: &Work, anchor: &Event) -> Result<bool, ApplyError> {
        let allowed_cid = self.link.ticket().map_or("", |ticket| ticket.acknowledgment.allowed_cid.as_str());
        let is_due = !allowed_cid.is_empty() && self.is_unverified_address() && !self.is_acknowledged();
        if !is_due || !matches!(anchor.body, EventBody::Message { from: Party::Visitor, .. }) {
            return Ok(false);
        }
        let is_allowed = |event: &Event| event.body.sent_by().is_some_and(|(.., cid)| cid == allowed_cid);
        if is_allowed(anchor) {
            return Ok(true);
        }
        // Intake allows an email before it stores it, so a later one is recognized by not being among the earlier ones.
        let sees_all = work.has(Feature::EmailDetails) && self.oldest_for_rules() == 0;
        Ok(sees_all && self.find_last(rows, self.id, anchor.seq, is_allowed)?.is_none())
    }

    fn is_acknowledged(&self) -> bool {
        self.link.ticket().is_some_and(|ticket| ticket.acknowledgment.conversation == self.conversations)
    }

    pub(super) fn record_acknowledgment(&mut self, work: &Work, seq: u64) {
        let conversation = self.conversations;
        if let Some(ticket) = self.change_ticket(work) {
            ticket.acknowledgment = Acknowledgment { allowed_cid: String::new(), conversation, seq };
        }
    }

    pub(super) fn is_acknowledgment(&self, seq: u64) -> bool {
        self.link.ticket().is_some_and(|ticket| ticket.acknowledgment.seq == seq)
    }

    /// Whether rules may remind the customer, or close for their silence: it is their turn, and our last reply has gone
    /// out to them.
    pub(super) fn is_customer_silent(&self) -> bool {
        let Some(link) = self.link.get() else {
            return self.turn() == Turn::Theirs || self.bot.active().is_some() && !self.is_reachable();
        };
        let has_gone_out = link.queue.is_empty()
            && self.undelivered().is_none()
            && self.link.ticket().is_none_or(|ticket| !ticket.omits_customer);
        // Waiting for the customer does not answer the others who have asked.
        let last_wait = self.link.ticket().and_then(|ticket| ticket.last_wait.as_deref());
        let skips_others = last_wait
            .is_some_and(|wait| wait.answers.is_empty() && wait.askers.iter().any(|asker| asker.address.is_some()));
        self.turn() == Turn::Theirs
            && has_gone_out
            && !skips_others
            && (self.has_answer() || self.bot.active().is_some())
    }

    pub(super) fn is_rule_text(&self, rows: &dyn Rows, seq: u64) -> Result<bool, ApplyError> {
        let event = self.log.find_unarchived(rows, self.id, seq)?;
        Ok(event.is_some_and(|event| AutomaticText::of(&event.body) == Some(AutomaticText::Rule)))
    }

    /// Whether an answer can reach the customer after they have left.
    pub(super) fn is_reachable(&self) -> bool {
        self.link.get().is_some() || self.detail(super::identity::merge::EMAIL).is_some()
    }
}
