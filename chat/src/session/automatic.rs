//! The gate for automatic texts: those of rules and bots, away texts and rating requests. The messages of agents and
//! API keys do not pass through it.
//! Invariant: a queued text is checked again before it is sent, because the ticket may have changed since.

use crate::apply::Work;
use crate::limits::{PRECONDITION_SCAN_MAX, RULE_MESSAGES_PER_HOUR_MAX};
use crate::outcome::ApplyError;
use crate::session::Session;
use crate::session::rule_context::is_from_person;
use crate::session::turn::Turn;
use crate::state::rows::Rows;
use proto::log::command::{EventBody, Party};
use proto::model::channel::DEVICE;
use proto::model::desk::Channel;
use proto::model::ticket::SPAM;
use proto::testing::mutants::Mutant;
use proto::version::Feature;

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
    Bouncing,
    Unverified,
    TooMany,
    Reopened,
    Unanswered,
    AlreadyRequested,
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

impl Withheld {
    /// The reason that agents see. Replicas store it, so it changes only with a format version.
    pub fn reason(self) -> &'static str {
        match self {
            Self::Spam => "the conversation is spam",
            Self::Blocked => "the customer is blocked",
            Self::SideConversation => "this is a side conversation",
            Self::Bouncing => "the last message did not reach the customer",
            Self::Unverified => "the last email is not verified as written by the customer",
            Self::TooMany => "rules have sent too many messages in the last hour",
            Self::Reopened => "the conversation is open again",
            Self::Unanswered => "the customer has received no answer",
            Self::AlreadyRequested => "a rating was already requested",
        }
    }
}

impl Session {
    /// Returns why such a text must not be sent now.
    pub(super) fn withholds(&self, work: &Work, text: AutomaticText) -> Option<Withheld> {
        let ticket = self.link.ticket();
        match () {
            () if Mutant::GateOpen.is_on() => None,
            () if self.has_status(SPAM) => Some(Withheld::Spam),
            () if self.check_visitor(Party::Visitor, work.clock_ms).is_some() => Some(Withheld::Blocked),
            () if self.is_side() => Some(Withheld::SideConversation),
            () if ticket.is_some_and(|ticket| ticket.is_bouncing) => Some(Withheld::Bouncing),
            () if text != AutomaticText::RatingRequest => None,
            () if self.open.is_some() => Some(Withheld::Reopened),
            () if work.has(Feature::AutomaticGate) && !self.has_answer() => Some(Withheld::Unanswered),
            () => ticket
                .filter(|ticket| ticket.rating_requested == self.conversations)
                .map(|_| Withheld::AlreadyRequested),
        }
    }

    /// Like [`Session::withholds`], for a text that a command appends. Earlier versions append it regardless.
    pub(super) fn refuses(&self, work: &Work, text: AutomaticText) -> Option<Withheld> {
        self.withholds(work, text).filter(|_| work.has(Feature::AutomaticGate))
    }

    /// Returns why a rule must not write now. This also ends loops with a customer's auto-responder.
    pub(super) fn refuses_rule_text(&self, rows: &dyn Rows, work: &Work) -> Result<Option<Withheld>, ApplyError> {
        if let Some(reason) = self.refuses(work, AutomaticText::Rule) {
            return Ok(Some(reason));
        }
        let events = self.events_after(rows, self.id, 0)?;
        let last = events.iter().rev().find(|event| is_from_person(event)).and_then(|event| event.body.sent_by());
        let has_gate = work.has(Feature::AutomaticGate);
        let is_trusted = match last {
            // Intake uses `DEVICE` only for a verified customer who is within their hourly limit.
            Some((Party::Visitor, device, _)) => {
                device == DEVICE || has_gate && self.has_answer() && self.turn() == Turn::Theirs
            }
            _ => !has_gate || self.has_answer() || self.is_identified(),
        };
        if self.about.channel == Channel::EMAIL && !is_trusted {
            return Ok(Some(Withheld::Unverified));
        }
        let recent = &events[events.partition_point(|event| event.ts_ms + HOUR_MS <= work.clock_ms)..];
        let messages = recent.iter().filter(|event| matches!(event.body, EventBody::Message { .. }));
        let sent = messages.filter(|event| AutomaticText::of(&event.body) == Some(AutomaticText::Rule)).count();
        // If the hour has more events than were read, the count would be too low.
        Ok((sent >= RULE_MESSAGES_PER_HOUR_MAX || recent.len() as u64 >= PRECONDITION_SCAN_MAX)
            .then_some(Withheld::TooMany))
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
        self.turn() == Turn::Theirs && has_gone_out && (self.has_answer() || self.bot.active().is_some())
    }

    pub(super) fn is_rule_text(&self, rows: &dyn Rows, seq: u64) -> Result<bool, ApplyError> {
        let event = if seq > self.log.archived.last() { self.log.find(rows, self.id, seq)? } else { None };
        Ok(event.is_some_and(|event| AutomaticText::of(&event.body) == Some(AutomaticText::Rule)))
    }

    /// Whether an answer can reach the customer after they have left.
    pub(super) fn is_reachable(&self) -> bool {
        self.link.get().is_some() || self.detail(super::merge::EMAIL).is_some()
    }
}
