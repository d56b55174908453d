//! Checks the record of a week, entry by entry.

use crate::record::{Automatic, Entry, Medium, Presence, Row, State, TicketEvent};
use crate::{DAY_MS, HOUR_MS, MINUTE_MS, SLA_MS, SLA_WARNING_MS};
use std::collections::BTreeMap;

/// The record has a few minutes between observations, so times are compared with this tolerance.
const TOLERANCE_MS: u64 = 15 * MINUTE_MS;
/// How long a question may stay with a bot.
const BOT_MS: u64 = HOUR_MS;

/// The promises, as a customer would state them.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Invariant {
    /// My question is answered, deliberately closed, or shown in time to a working agent who can act.
    Seen,
    /// I have at most one agent, who changes only for a reason.
    OneOwner,
    /// Each answer reaches me once, or an agent learns why not.
    Delivered,
    /// I receive only what was meant for me.
    Private,
    /// My reported wait is my real wait.
    RealWait,
    /// Automatic texts fit my situation, and my rating is what I meant.
    Fitting,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Violation {
    pub invariant: Invariant,
    pub ticket: usize,
    pub what: &'static str,
}

type Checked = Result<(), (Invariant, &'static str)>;

#[derive(Default)]
pub struct Oracle {
    now_ms: u64,
    /// Each agent's presence, and when it began.
    agents: BTreeMap<u64, (Presence, u64)>,
    tickets: Vec<Ticket>,
}

#[derive(Default)]
struct Ticket {
    customer: String,
    medium: Medium,
    row: Row,
    /// Since when each person waits.
    questions: BTreeMap<String, u64>,
    has_news: bool,
    /// The answers since the last check.
    answers: BTreeMap<String, Answer>,
    was_answered: bool,
    was_with_bot: bool,
    is_spam: bool,
    given_to: Option<u64>,
    /// How long it has waited for an absent owner while a teammate was working.
    unattended_ms: u64,
    /// The last conversation whose rating was requested.
    rating_requested: u64,
    score: Option<u8>,
}

struct Answer {
    meant_for: Vec<String>,
    missing: Vec<String>,
    questions: BTreeMap<String, u64>,
    had_news: bool,
    is_lost: bool,
}

impl Oracle {
    /// Returns the promises that this entry shows to be broken.
    pub fn check(&mut self, now_ms: u64, entry: &Entry) -> Vec<Violation> {
        if now_ms > self.now_ms {
            self.pass_time(now_ms);
        }
        let mut found = Vec::new();
        let mut report = |ticket, result: Checked| {
            found.extend(result.err().map(|(invariant, what)| Violation { invariant, ticket, what }))
        };
        match entry {
            Entry::Agent(agent, presence) => _ = self.agents.insert(*agent, (*presence, now_ms)),
            Entry::Ticket(id, event) => {
                self.tickets.resize_with(self.tickets.len().max(id + 1), Ticket::default);
                let ticket = &mut self.tickets[*id];
                let owner = ticket.row.owner.map(|owner| self.agents[&owner]);
                report(*id, ticket.apply(now_ms, event, owner));
            }
            Entry::Lists(listed) => {
                let mut lists = vec![Vec::new(); self.tickets.len()];
                listed.iter().for_each(|(id, agent)| lists[*id].push(*agent));
                for (id, (ticket, lists)) in self.tickets.iter_mut().zip(lists).enumerate() {
                    report(id, ticket.check_owner(&lists));
                    report(id, ticket.check_deliveries());
                    report(id, ticket.check_seen(now_ms));
                    report(id, ticket.check_wait());
                    let is_rated = ticket.score.take().is_none_or(|score| ticket.row.score == Some(score));
                    report(id, require(is_rated, Invariant::Fitting, "a rating was not recorded"));
                }
            }
            Entry::End => {
                for (id, ticket) in self.tickets.iter().enumerate() {
                    report(
                        id,
                        require(!ticket.needs_us(), Invariant::Seen, "a question is left, but all lists are empty"),
                    );
                }
            }
        }
        found
    }

    fn pass_time(&mut self, now_ms: u64) {
        let has_cover = self.agents.values().any(|(presence, _)| *presence == Presence::Working);
        for ticket in &mut self.tickets {
            if !ticket.needs_us() || ticket.row.owner.is_none_or(|owner| self.agents[&owner].0 == Presence::Working) {
                ticket.unattended_ms = 0;
            } else if has_cover {
                ticket.unattended_ms += now_ms - self.now_ms;
            }
        }
        self.now_ms = now_ms;
    }
}

impl Ticket {
    fn apply(&mut self, now_ms: u64, event: &TicketEvent, owner: Option<(Presence, u64)>) -> Checked {
        match event {
            TicketEvent::Opened { customer, medium } => {
                self.customer.clone_from(customer);
                self.medium = *medium;
            }
            TicketEvent::Asked { by } => _ = self.questions.entry(by.clone()).or_insert(now_ms),
            TicketEvent::ThirdPartyWrote => self.has_news = true,
            TicketEvent::Answered { marker, to } => {
                let questions = to.iter().filter_map(|person| self.questions.remove_entry(person)).collect();
                let had_news = std::mem::take(&mut self.has_news);
                let answer = Answer { meant_for: to.clone(), missing: to.clone(), questions, had_news, is_lost: false };
                self.answers.insert(marker.clone(), answer);
            }
            TicketEvent::Undone { marker } | TicketEvent::Lost { marker } => {
                let answer =
                    self.answers.get_mut(marker).ok_or((Invariant::Delivered, "an old answer was sent again"))?;
                answer.is_lost = matches!(event, TicketEvent::Lost { .. });
                answer.missing.clear();
                self.questions.append(&mut answer.questions);
                self.has_news |= answer.had_news || answer.is_lost;
            }
            TicketEvent::Received { marker, by } => {
                let answer =
                    self.answers.get_mut(marker).ok_or((Invariant::Delivered, "an old answer was sent again"))?;
                require(answer.meant_for.contains(by), Invariant::Private, "an answer reached someone else")?;
                require(
                    answer.missing.contains(by),
                    Invariant::Delivered,
                    "an answer arrived twice, or after its undo",
                )?;
                answer.missing.retain(|person| person != by);
                self.was_answered |= *by == self.customer;
            }
            TicketEvent::ReceivedAutomatic { text, by } => return self.check_automatic(*text, by),
            TicketEvent::Dismissed | TicketEvent::MarkedAsSpam => {
                self.is_spam = matches!(event, TicketEvent::MarkedAsSpam);
                self.questions.clear();
                self.has_news = false;
            }
            TicketEvent::GivenTo(agent) => self.given_to = Some(*agent),
            TicketEvent::Rated(score) => self.score = Some(*score),
            TicketEvent::Shown(row) => {
                let before = std::mem::replace(&mut self.row, *row);
                self.was_with_bot =
                    row.state == State::Bot || self.was_with_bot && (self.needs_us() || !self.answers.is_empty());
                if before.owner != row.owner {
                    let is_new = before.conversation != row.conversation || self.given_to.is_some();
                    let has_reason =
                        is_new || owner.is_none_or(|(presence, since_ms)| self.may_leave(presence, since_ms, now_ms));
                    self.unattended_ms = 0;
                    return require(has_reason, Invariant::OneOwner, "the owner lost the ticket without a reason");
                }
            }
        }
        Ok(())
    }

    fn needs_us(&self) -> bool {
        self.has_news || !self.questions.is_empty()
    }

    fn asked_ms(&self) -> Option<u64> {
        self.questions.values().min().copied()
    }

    fn patience_ms(&self) -> u64 {
        if self.medium == Medium::Whatsapp { 30 * MINUTE_MS } else { 4 * HOUR_MS }
    }

    fn may_leave(&self, presence: Presence, since_ms: u64, now_ms: u64) -> bool {
        let is_at_risk = self.asked_ms().is_some_and(|asked_ms| asked_ms + SLA_WARNING_MS <= now_ms);
        match presence {
            Presence::Working => false,
            Presence::OutOfOffice | Presence::Removed => true,
            Presence::Offline if self.medium == Medium::Chat || now_ms - since_ms >= 4 * DAY_MS => true,
            Presence::Offline | Presence::Away => {
                self.unattended_ms + TOLERANCE_MS >= self.patience_ms() || is_at_risk && self.unattended_ms > 0
            }
        }
    }

    fn check_owner(&mut self, lists: &[Option<u64>]) -> Checked {
        let is_given = self.given_to.take().is_none_or(|agent| self.row.owner == Some(agent));
        require(is_given, Invariant::OneOwner, "an agent did not get the ticket that they started or were given")?;
        let expected = matches!(self.row.state, State::Queued | State::Assigned).then_some(self.row.owner);
        require(lists == expected.as_slice(), Invariant::OneOwner, "the ticket is not in exactly its owner's list")
    }

    fn check_deliveries(&mut self) -> Checked {
        std::mem::take(&mut self.answers).values().try_for_each(|answer| {
            require(answer.missing.is_empty(), Invariant::Delivered, "an answer missed one of its recipients")?;
            require(!answer.is_lost || self.row.is_undelivered, Invariant::Delivered, "agents do not see a failure")
        })
    }

    fn check_seen(&self, now_ms: u64) -> Checked {
        let (is_seen, what) = match self.row.state {
            _ if !self.needs_us() => (!self.row.needs_us, "the ticket is marked, although nobody waits"),
            State::Closed | State::Snoozed if self.was_with_bot => (false, "the bot closed a question"),
            State::Closed | State::Snoozed => (false, "a question is in no list"),
            State::Bot => {
                (self.asked_ms().is_some_and(|asked_ms| now_ms - asked_ms <= BOT_MS), "the bot keeps a question")
            }
            _ if !self.row.needs_us => (false, "the ticket looks answered"),
            _ => (self.unattended_ms <= self.patience_ms() + TOLERANCE_MS, "a question waits for an absent agent"),
        };
        require(is_seen, Invariant::Seen, what)
    }

    /// Time with a bot is not part of the reported wait.
    fn check_wait(&self) -> Checked {
        let slack_ms = if self.was_with_bot { BOT_MS } else { 0 };
        let is_right = match (self.asked_ms().filter(|_| self.row.state != State::Bot), self.row.due_ms) {
            (Some(asked_ms), Some(due_ms)) => (asked_ms..=asked_ms + slack_ms).contains(&(due_ms - SLA_MS)),
            (asked_ms, due_ms) => asked_ms == due_ms,
        };
        require(is_right, Invariant::RealWait, "the deadline is not that of the oldest question")
    }

    fn check_automatic(&mut self, text: Automatic, by: &str) -> Checked {
        let fits = |is_true, what| require(is_true, Invariant::Fitting, what);
        fits(by == self.customer && self.medium != Medium::Forward, "an automatic text went to a third party")?;
        fits(!self.is_spam, "an automatic text answered spam")?;
        let needs_answer = self.medium == Medium::UnverifiedEmail || text != Automatic::Other;
        fits(self.was_answered || !needs_answer, "an automatic text came before any answer")?;
        fits(text == Automatic::Other || !self.needs_us(), "a reminder or rating request came in our turn")?;
        let conversation = self.row.conversation;
        let is_repeated = text == Automatic::RatingRequest
            && std::mem::replace(&mut self.rating_requested, conversation) == conversation;
        fits(!is_repeated, "a rating was requested twice")
    }
}

fn require(is_true: bool, invariant: Invariant, what: &'static str) -> Checked {
    if is_true { Ok(()) } else { Err((invariant, what)) }
}
