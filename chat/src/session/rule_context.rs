//! Reads what automation rules need to know about a conversation: which triggers apply, and the facts for conditions.
//! Invariant: the event that triggers a rule (its anchor) always comes from a visitor or an agent, or is a sign-in, so
//! no rule triggers another. Nothing reads the archive.

use crate::apply::{Shard, Work};
use crate::conditions::{Value, all_hold, holds, wording};
use crate::earlier::OldFeature;
use crate::known_customer::{KnownCustomer, names_attribute};
use crate::limits::{ATTRIBUTE_BYTES_MAX, PRECONDITION_SCAN_MAX};
use crate::outcome::ApplyError;
use crate::session::Session;
use crate::session::log::history::{self, HistoryRange};
use crate::session::tickets::preconditions::is_open_after;
use crate::state::rows::Rows;
use proto::ids::{AgentId, SessionId, TeamId};
use proto::log::command::{Event, EventBody, Party};
use proto::model::action::Act;
use proto::model::automation::{AutomationTrigger as Trigger, RULE};
use proto::model::customer::SessionDetails;
use proto::model::desk::{Channel, Condition, Predicate};
use proto::model::ticket::{Priority, SPAM, WAITING};
use proto::peer::search::Standing;
use std::collections::BTreeSet;
use std::sync::Arc;

/// How many events are read at a time when scanning backward. The wanted one is usually among the newest.
const PAGE_EVENTS: u64 = 8;
/// The facts about the conversation. A page cannot set them.
const OWN_FACTS: [&str; 9] = ["channel", "label", "mailbox", "priority", "rating", "state", "subject", "team", "text"];

/// A conversation as rules see it at one anchor.
#[derive(Debug, Clone)]
pub struct RuleContext {
    pub anchor: u64,
    /// Milliseconds since 1970.
    pub anchor_ms: u64,
    /// The session's last seq.
    pub seen: u64,
    pub labels: Vec<String>,
    pub priority: Priority,
    pub team: Option<TeamId>,
    /// The agent who has the conversation.
    pub agent: Option<AgentId>,
    /// The desk has it, so it is `None` until the runner has read it.
    pub ticket_number: Option<u64>,
    /// Whether the site is within its business hours. It is `None` until the runner has read them from the desk.
    pub is_site_open: Option<bool>,
    /// Whether texts go to an email address that is neither verified nor answered.
    pub is_unverified_address: bool,
    /// The triggers that apply, each with the time from which its period counts. That is 0 for an event.
    triggers: Vec<(Trigger, u64)>,
    /// The rules that have run since the wait for a reply began. Empty unless an SLA applies.
    pub(crate) run_during_wait: Vec<String>,
    /// The wording of each value.
    own_facts: Vec<(&'static str, String)>,
    pub sender: SessionDetails,
    /// This is only the session, until the runner has read the customer.
    pub customer: KnownCustomer,
    /// The labels of the customer's earlier conversations. Empty until the runner has read them.
    pub earlier_labels: BTreeSet<String>,
    /// Those of them that the sender may learn of.
    pub disclosed_labels: BTreeSet<String>,
}

impl RuleContext {
    /// Counts no silence before `at_ms`. A restored cluster does not know what was written between its backup and its
    /// promotion.
    pub fn restart_periods(&mut self, at_ms: u64) {
        for (trigger, from_ms) in &mut self.triggers {
            if matches!(trigger, Trigger::VisitorSilent | Trigger::AgentSilent) {
                *from_ms = at_ms.max(*from_ms);
            }
        }
    }

    /// When a rule with this trigger and period is due, in milliseconds since 1970. `None`: the trigger does not apply.
    pub fn due_ms(&self, trigger: Trigger, after_ms: u64) -> Option<u64> {
        self.triggers.iter().find(|(known, _)| *known == trigger).map(|(_, from_ms)| from_ms.saturating_add(after_ms))
    }

    /// Whether the conditions hold, apart from those on business hours.
    pub fn matches(&self, when: &[Condition]) -> bool {
        self.matches_with(when, &BTreeSet::new(), None)
    }

    /// Whether the conditions hold, as if the conversation also had these labels. Without `is_open`, the conditions on
    /// business hours count as met.
    pub(crate) fn matches_with(&self, when: &[Condition], labels: &BTreeSet<String>, is_open: Option<bool>) -> bool {
        let is_met = |one: &Condition| self.is_met(one, labels, is_open);
        // Only a rule that names the state applies to spam, or acts on elapsed time before a snooze has ended.
        let has_state = |state: &str| self.own_facts.iter().any(|(name, value)| *name == "state" && value == state);
        let is_timed =
            |trigger| matches!(trigger, Trigger::VisitorSilent | Trigger::AgentSilent | Trigger::SlaBreached);
        let is_paused = has_state("snoozed") && self.triggers.iter().any(|(trigger, _)| is_timed(*trigger));
        let names_state = |one: &Condition| one.fact == "state" && !one.test.is_negated() && is_met(one);
        if (has_state("spam") || is_paused) && !when.iter().any(names_state) {
            return false;
        }
        all_hold(when, is_met)
    }

    /// Whether the conditions also hold for what the sender may know, which includes these earlier labels. If not, a
    /// text would reveal the rest.
    pub(crate) fn matches_disclosed(&self, when: &[Condition], labels: &BTreeSet<String>) -> bool {
        all_hold(when, |one| {
            if !names_attribute(&one.fact) {
                return self.is_met(one, labels, self.is_site_open);
            }
            let value = self.customer.disclosed.fact(&one.fact);
            // A withheld value would meet every negated condition.
            let is_withheld = one.test.is_negated() && value != self.customer.internal.fact(&one.fact);
            !is_withheld && holds(&one.test, value.map(Value::with_exact_url))
        })
    }

    fn is_met(&self, Condition { fact, test }: &Condition, labels: &BTreeSet<String>, is_open: Option<bool>) -> bool {
        if let Predicate::Open(wanted) = test {
            return is_open.is_none_or(|is_open| is_open == *wanted);
        }
        if !OWN_FACTS.contains(&fact.as_str()) {
            return holds(test, self.customer.internal.fact(fact).map(Value::with_exact_url));
        }
        let own = self.own_facts.iter().filter(|(name, _)| *name == fact.as_str());
        let mut own = own.map(|(_, value)| Value::Wording(value)).peekable();
        // An encrypted message may contain anything.
        if fact == "text" && own.peek().is_none() {
            return false;
        }
        let earlier = labels.iter().filter(|_| fact == "label").map(|label| Value::Text(label));
        holds(test, own.chain(earlier))
    }

    /// The value of `visitor.NAME` in a note.
    pub fn visitor_value(&self, name: &str) -> Option<String> {
        self.customer.internal.value(name).map(str::to_owned)
    }

    /// The value of `visitor.NAME` in a text that the sender receives.
    pub fn disclosed_value(&self, name: &str) -> Option<String> {
        self.customer.disclosed.value(name).map(str::to_owned)
    }
}

/// The triggers that an event may start. It needs no session, so most events are ruled out without a read.
pub fn possible_triggers(body: &EventBody) -> &'static [Trigger] {
    match (body, body.message_author()) {
        (_, Some(Party::Visitor)) => &[Trigger::VisitorOpened, Trigger::VisitorMessage, Trigger::VisitorStarted],
        (_, Some(Party::Agent(_))) => &[Trigger::AgentMessage],
        (EventBody::Act { from: Party::Agent(_), act: Act::Reopen { .. }, .. }, _) => &[Trigger::AgentOpened],
        (EventBody::Act { from: Party::Agent(_), act: Act::Label { on: true, .. }, .. }, _) => &[Trigger::Labeled],
        (EventBody::Act { from: Party::Visitor, act: Act::Rate { .. }, .. }, _) => &[Trigger::Rated],
        (EventBody::Closed { by: Party::Visitor | Party::Agent(_), .. }, _) => &[Trigger::Resolved],
        _ => &[],
    }
}

impl Shard {
    /// Returns the context for the event `anchor`, or for time-based triggers if it is `None`. Returns `None` if no
    /// trigger applies.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub(crate) fn rule_context(
        &self,
        rows: &dyn Rows,
        id: SessionId,
        anchor: Option<u64>,
    ) -> Result<Option<RuleContext>, ApplyError> {
        let read = |session: &Session| match anchor {
            _ if session.is_side() => Ok(None),
            Some(seq) => session.event_context(rows, id, seq),
            None => session.time_context(&self.work, rows, id),
        };
        self.with_session(rows, id, read)?.unwrap_or(Ok(None))
    }

    /// The seqs of the anchors among the last `count` events of a session, newest first.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub(crate) fn recent_anchors(
        &self,
        rows: &dyn Rows,
        id: SessionId,
        trigger: Trigger,
        count: u64,
    ) -> Result<Vec<u64>, ApplyError> {
        let read = |session: &Session| session.events_after(rows, id, session.log.head().saturating_sub(count));
        let events = self.with_session(rows, id, read)?.transpose()?.unwrap_or_default();
        let anchors = events.iter().rev().filter(|event| possible_triggers(&event.body).contains(&trigger));
        Ok(anchors.map(|event| event.seq).collect())
    }
}

impl Session {
    fn event_context(&self, rows: &dyn Rows, id: SessionId, seq: u64) -> Result<Option<RuleContext>, ApplyError> {
        let events = self.events_after(rows, id, seq.saturating_sub(1))?;
        let Some((anchor, later)) = events.split_first().filter(|(anchor, _)| anchor.seq == seq) else {
            return Ok(None);
        };
        let before = self.find_last(rows, id, seq - 1, |event| is_open_after(&event.body).is_some())?;
        if before.as_ref().is_some_and(|before| self.is_same_email(before, anchor)) {
            return Ok(None);
        }
        // A teammate's email is ours, like one in the Sent folder.
        let is_teammates = |event: &Arc<Event>| match &event.body {
            EventBody::Headers(email) => email.of == seq && self.is_teammate(&email.headers.author),
            _ => false,
        };
        if anchor.body.message_author() == Some(Party::Visitor) && later.iter().any(is_teammates) {
            return Ok(None);
        }
        let continues_thread = self.link.thread().is_some() && (before.is_some() || self.oldest_for_rules() > 0);
        let was_open = before.and_then(|event| is_open_after(&event.body)) == Some(true);
        let mut is_open = is_open_after(&anchor.body).unwrap_or(was_open);
        let is_rating = possible_triggers(&anchor.body).contains(&Trigger::Rated);
        for event in later {
            let Some(next) = is_open_after(&event.body) else { continue };
            // A rating's comment or files can reopen the conversation that was rated.
            let is_review =
                is_rating && matches!(event.body, EventBody::Act { from: Party::System, act: Act::Reopen { .. }, .. });
            // The actions would apply to a conversation that was opened later.
            if next && !is_open && !is_review {
                return Ok(None);
            }
            is_open = next;
        }
        let applies = |trigger: &Trigger| match trigger {
            Trigger::VisitorOpened | Trigger::AgentOpened => !was_open,
            Trigger::VisitorStarted => !was_open && !continues_thread,
            _ => true,
        };
        let triggers = possible_triggers(&anchor.body).iter().copied().filter(applies);
        let triggers: Vec<(Trigger, u64)> = triggers.map(|trigger| (trigger, 0)).collect();
        let parts = later.iter().filter(|next| self.is_same_email(anchor, next));
        let rest: String = parts.filter_map(|part| text_of(part)).collect();
        let text = text_of(anchor).map(|first| format!("{first}{rest}"));
        Ok((!triggers.is_empty()).then(|| self.context_at(anchor, text, triggers)))
    }

    fn time_context(&self, work: &Work, rows: &dyn Rows, id: SessionId) -> Result<Option<RuleContext>, ApplyError> {
        if self.open.is_none() {
            return Ok(None);
        }
        // Reopening or waking restarts the period. Otherwise a rule would resolve the conversation as it returns.
        let mut reopened_ms = 0_u64;
        let mut returned_ms = 0_u64;
        let mut snoozed_ms = 0_u64;
        let mut emailed_ms = 0_u64;
        let last = self.find_last(rows, id, self.log.head(), |event| {
            match event.body {
                EventBody::Act { act: Act::Reopen { .. }, .. } => reopened_ms = reopened_ms.max(event.ts_ms),
                EventBody::Queued { .. } | EventBody::Assigned { .. } => returned_ms = event.ts_ms,
                EventBody::Headers(ref email) if email.from == Party::System => {
                    emailed_ms = emailed_ms.max(event.ts_ms)
                }
                EventBody::Act { act: Act::Snooze { .. }, .. } => {
                    reopened_ms = reopened_ms.max(returned_ms);
                    snoozed_ms = snoozed_ms.max(event.ts_ms);
                }
                _ => {}
            }
            is_from_person(event) || self.continues_at(work, event)
        })?;
        let Some(anchor) = last else { return Ok(None) };
        let since_ms = anchor.ts_ms.max(reopened_ms);
        let mut triggers = Vec::new();
        let is_from_visitor = anchor.body.message_author() == Some(Party::Visitor);
        if is_from_visitor && self.link.ticket().is_none() && self.bot.active().is_none() && !self.has_status(WAITING) {
            // A live chat remembers no earlier wait, so only its events show that the answer was recalled.
            triggers.push((Trigger::AgentSilent, since_ms));
        } else if self.is_customer_silent() {
            // An answer from a mail program is no anchor, but starts the silence.
            let since_ms = since_ms.max(emailed_ms);
            // If the customer wrote last, their turn began when an agent chose to wait for them.
            triggers.push((Trigger::VisitorSilent, if is_from_visitor { since_ms.max(snoozed_ms) } else { since_ms }));
        } else if let Some(ours_ms) = self.turn().ours_since_ms().filter(|_| self.bot.active().is_none()) {
            triggers.push((Trigger::AgentSilent, since_ms.max(ours_ms)));
        }
        let mut run_during_wait = Vec::new();
        if let Some(clock) = self.sla_clock(work) {
            triggers.push((Trigger::SlaBreached, clock.due_ms.saturating_add(1)));
            run_during_wait = self.rules_run_after(rows, id, self.stats.row().unanswered_since_ms)?;
        }
        let text = self.text_ending_at(rows, id, &anchor)?;
        Ok(Some(RuleContext { run_during_wait, ..self.context_at(&anchor, text, triggers) }))
    }

    /// The names of the rules that have run after this time.
    fn rules_run_after(&self, rows: &dyn Rows, id: SessionId, after_ms: u64) -> Result<Vec<String>, ApplyError> {
        let mut rules = Vec::new();
        self.find_last(rows, id, self.log.head(), |event| {
            if let EventBody::Act { from: Party::System, act: Act::Attribute { name, value, .. }, .. } = &event.body
                && name == RULE
                && event.ts_ms > after_ms
            {
                rules.extend(value.clone());
            }
            event.ts_ms <= after_ms
        })?;
        Ok(rules)
    }

    /// Whether this is a merge that precedes the open conversation. It stands for the messages in the merged session.
    pub(super) fn continues_at(&self, work: &Work, event: &Event) -> bool {
        matches!(event.body, EventBody::Act { act: Act::Merge { .. }, .. })
            && self.open.is_some_and(|open| event.seq <= open.first_seq)
            && work.has(OldFeature::TicketMoves)
    }

    /// The text of a message, preceded by the earlier parts of the same email.
    fn text_ending_at(&self, rows: &dyn Rows, id: SessionId, last: &Event) -> Result<Option<String>, ApplyError> {
        let Some(mut text) = text_of(last).map(str::to_owned) else { return Ok(None) };
        if self.is_same_email(last, last) {
            self.find_last(rows, id, last.seq - 1, |event| {
                if self.is_same_email(event, last) {
                    text.insert_str(0, text_of(event).unwrap_or_default());
                }
                event.ts_ms != last.ts_ms
            })?;
        }
        Ok(Some(text))
    }

    /// The subject's attribute has only the beginning of a long one. The reply address has all of it, without "Re:".
    fn long_subject(&self) -> Option<&str> {
        let line = self.link.get()?.to.thread.lines().next()?;
        let start = &line[..line.floor_char_boundary(ATTRIBUTE_BYTES_MAX / 2)];
        (start.len() < line.len() && self.subject()?.contains(start)).then_some(line)
    }

    fn context_at(&self, anchor: &Event, text: Option<String>, triggers: Vec<(Trigger, u64)>) -> RuleContext {
        let worded = |text: &str| wording(text).into_owned();
        let (priority, team) = (self.priority(), self.team().filter(|team| team.0 > 0));
        let mut own_facts = vec![
            ("channel", self.about.channel.name().to_owned()),
            ("state", self.state_name().to_owned()),
            ("priority", priority.attribute().unwrap_or("normal").to_owned()),
        ];
        own_facts.extend(team.map(|team| ("team", team.to_string())));
        own_facts.extend(self.link.get().map(|link| ("mailbox", worded(&link.account))));
        let form_subject =
            || self.about.facts.iter().find(|(name, _)| name == "subject").map(|(_, text)| text.as_str());
        own_facts.extend(self.subject().or_else(form_subject).map(|subject| ("subject", worded(subject))));
        own_facts.extend(self.long_subject().map(|subject| ("subject", worded(subject))));
        let rating = self.rating.filter(|rating| rating.conversation == self.conversations);
        own_facts.extend(rating.map(|rating| ("rating", rating.score.to_string())));
        own_facts.extend(text.map(|text| ("text", worded(&text))));
        match &anchor.body {
            EventBody::Act { act: Act::Label { label, .. }, .. } => own_facts.push(("label", worded(label))),
            _ => own_facts.extend(self.labels.iter().map(|label| ("label", worded(label)))),
        }
        let sender = self.details();
        RuleContext {
            anchor: anchor.seq,
            anchor_ms: anchor.ts_ms,
            seen: self.log.head(),
            labels: self.labels.clone(),
            priority,
            team,
            agent: self.open.and_then(|open| open.agent),
            ticket_number: None,
            is_site_open: None,
            is_unverified_address: self.is_unverified_address(),
            triggers,
            run_during_wait: Vec::new(),
            own_facts,
            customer: KnownCustomer::alone(&sender),
            earlier_labels: BTreeSet::new(),
            disclosed_labels: BTreeSet::new(),
            sender,
        }
    }

    fn state_name(&self) -> &'static str {
        match self.standing() {
            Standing::Open => "open",
            Standing::Waiting => "queued",
            Standing::Bot => "bot",
            Standing::Snoozed if self.has_status(WAITING) => "waiting_for_customer",
            Standing::Snoozed => "snoozed",
            Standing::Closed if self.has_status(SPAM) => "spam",
            Standing::Closed => "closed",
        }
    }

    /// Whether both are parts of one long email, which one command appends.
    pub(super) fn is_same_email(&self, first: &Event, next: &Event) -> bool {
        let is_part = |event: &Event| event.body.message_author() == Some(Party::Visitor);
        self.about.channel == Channel::EMAIL && first.ts_ms == next.ts_ms && is_part(first) && is_part(next)
    }

    /// Rules read only the events after this seq.
    pub(super) fn oldest_for_rules(&self) -> u64 {
        self.log.archived.last().max(self.erased).max(self.log.head().saturating_sub(PRECONDITION_SCAN_MAX))
    }

    /// The events after `seq`, without those that are archived, erased or too far back.
    pub(super) fn events_after(&self, rows: &dyn Rows, id: SessionId, seq: u64) -> Result<Vec<Arc<Event>>, ApplyError> {
        let after = seq.max(self.oldest_for_rules());
        if after >= self.log.head() {
            return Ok(Vec::new());
        }
        Ok(history::read(rows, id, &self.log, HistoryRange::After(after), usize::MAX, usize::MAX)?.events)
    }

    /// The newest wanted event up to the seq `upto`.
    pub(super) fn find_last(
        &self,
        rows: &dyn Rows,
        id: SessionId,
        upto: u64,
        is_wanted: impl FnMut(&Event) -> bool,
    ) -> Result<Option<Arc<Event>>, ApplyError> {
        self.find_last_between(rows, id, self.oldest_for_rules(), upto, is_wanted)
    }

    /// The newest wanted event after the seq `oldest` and up to the seq `upto`.
    pub(super) fn find_last_between(
        &self,
        rows: &dyn Rows,
        id: SessionId,
        oldest: u64,
        mut upto: u64,
        mut is_wanted: impl FnMut(&Event) -> bool,
    ) -> Result<Option<Arc<Event>>, ApplyError> {
        while upto > oldest {
            let limit = PAGE_EVENTS.min(upto - oldest) as usize;
            let page = history::read(rows, id, &self.log, HistoryRange::Before(upto + 1), limit, usize::MAX)?;
            upto = page.events.first().map_or(0, |event| event.seq - 1);
            if let Some(found) = page.events.into_iter().rev().find(|event| is_wanted(event)) {
                return Ok(Some(found));
            }
        }
        Ok(None)
    }
}

/// The text of a message, or the comment of a rating.
fn text_of(event: &Event) -> Option<&str> {
    match &event.body {
        EventBody::Message { text, .. } => Some(text.as_str()),
        EventBody::Act { act: Act::Rate { comment, .. }, .. } => Some(comment.as_str()),
        _ => None,
    }
}

/// Whether this is a message of the visitor or of an agent. A recalled message, such as an undone email, does not count
/// as a reply.
pub(super) fn is_from_person(event: &Event) -> bool {
    let is_recalled = crate::is_recalled(&event.body);
    !is_recalled && matches!(event.body.message_author(), Some(Party::Visitor | Party::Agent(_)))
}
