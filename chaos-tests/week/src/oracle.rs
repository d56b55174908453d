//! Checks the record of a week, entry by entry.

use crate::person::Person;
use crate::record::{Automatic, Entry, Medium, Presence, Row, State, TicketEvent};
use crate::{DAY_MS, HOUR_MS, KNOWN_LABEL, MINUTE_MS, RETENTION_MS, SLA_MS, SLA_WARNING_MS};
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
    /// I am known everywhere while active, and forgotten afterward.
    Known,
    /// Automatic texts fit my situation, and my rating is what I meant.
    Fitting,
    /// My ticket survives signing in, merging and changing address.
    Survives,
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
    people: BTreeMap<String, Person>,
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
    /// The last conversation in which an unverified, unanswered address got an automatic text.
    acknowledged: u64,
    score: Option<u8>,
    original: Option<usize>,
    is_merged: bool,
    /// The last time at which it was open.
    open_ms: u64,
    /// Whether a rule must have recognized the customer by the next check.
    needs_label: bool,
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
                if let TicketEvent::Absorbed(source) = event {
                    self.merge(*source, *id);
                }
                let ticket = &mut self.tickets[*id];
                let owner = ticket.row.owner.map(|owner| self.agents[&owner]);
                let person = self.people.entry(ticket.customer.clone()).or_default();
                if let TicketEvent::DetailSaved(detail) = event {
                    person.detail = Some((detail.clone(), *id));
                    person.may_be_forgotten = false;
                }
                report(*id, ticket.apply(now_ms, event, owner, person));
            }
            Entry::Upgraded => self.tickets.iter_mut().for_each(Ticket::start_ownership),
            Entry::RetentionRan => {
                for (customer, person) in &mut self.people {
                    let own = self.tickets.iter().filter(|ticket| ticket.customer == *customer);
                    let open_ms = own.map(|ticket| ticket.open_ms).max().unwrap_or(0);
                    person.may_be_forgotten |= now_ms - open_ms + TOLERANCE_MS >= RETENTION_MS;
                }
            }
            Entry::Stored(details) => {
                for (customer, person) in &self.people {
                    let Some((detail, id)) = &person.detail else { continue };
                    let is_kept = details.contains(detail) && person.must_be_forgotten(self.open_ms(customer), now_ms);
                    report(*id, require(!is_kept, Invariant::Known, "an inactive customer's detail is still stored"));
                }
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
                    let is_labeled =
                        !std::mem::take(&mut ticket.needs_label) || ticket.row.labels.contains(KNOWN_LABEL);
                    report(id, require(is_labeled, Invariant::Known, "a rule did not recognize the customer"));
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

    /// The last time at which a conversation with or about this customer was open.
    fn open_ms(&self, customer: &str) -> u64 {
        let is_theirs = |ticket: &&Ticket| ticket.original.map_or(*ticket, |id| &self.tickets[id]).customer == customer;
        self.tickets.iter().filter(is_theirs).map(|ticket| ticket.open_ms).max().unwrap_or(0)
    }

    /// Changes the target's row to what agents must see next.
    fn merge(&mut self, source: usize, target: usize) {
        let [source, target] = self.tickets.get_disjoint_mut([source, target]).expect("they are two tickets");
        for (person, asked_ms) in std::mem::take(&mut source.questions) {
            let since_ms = target.questions.entry(person).or_insert(asked_ms);
            *since_ms = asked_ms.min(*since_ms);
        }
        source.is_merged = true;
        target.has_news |= std::mem::take(&mut source.has_news);
        target.was_answered |= source.was_answered;
        target.was_with_bot |= source.was_with_bot;
        target.row.due_ms = target.row.due_ms.into_iter().chain(source.row.due_ms).min();
        target.row.needs_us |= source.row.needs_us;
        target.row.is_urgent |= source.row.is_urgent;
        target.row.labels.extend(source.row.labels.iter().cloned());
    }

    fn pass_time(&mut self, now_ms: u64) {
        let has_cover = self.agents.values().any(|(presence, _)| *presence == Presence::Working);
        for ticket in &mut self.tickets {
            if ticket.row.state != State::Closed {
                ticket.open_ms = now_ms;
            }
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
    fn apply(
        &mut self,
        now_ms: u64,
        event: &TicketEvent,
        owner: Option<(Presence, u64)>,
        person: &mut Person,
    ) -> Checked {
        match event {
            TicketEvent::Opened { customer, medium } => {
                self.customer.clone_from(customer);
                self.medium = *medium;
            }
            TicketEvent::Asked { by } => {
                self.questions.entry(by.clone()).or_insert(now_ms);
                self.needs_label |= *by == self.customer && person.is_known();
            }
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
                person.was_answered |= self.was_answered;
            }
            TicketEvent::ReceivedAutomatic { text, by } => return self.check_automatic(*text, by, person),
            TicketEvent::Dismissed | TicketEvent::MarkedAsSpam => {
                self.is_spam = matches!(event, TicketEvent::MarkedAsSpam);
                self.questions.clear();
                self.has_news = false;
            }
            TicketEvent::GivenTo(agent) => self.given_to = Some(*agent),
            TicketEvent::Rated(score) => self.score = Some(*score),
            TicketEvent::Shown(row) => {
                let has_reason = self.show(row, owner, now_ms);
                return require(has_reason, Invariant::OneOwner, "the owner lost the ticket without a reason");
            }
            TicketEvent::ForwardOf(original) => self.original = Some(*original),
            TicketEvent::PanelShowed(shown) => {
                return require(person.may_show(shown.as_deref()), Invariant::Known, "the panel has the wrong detail");
            }
            TicketEvent::Readdressed { customer } => self.readdress(customer, person, now_ms),
            TicketEvent::Continued(row) => return self.check_continued(row, owner, now_ms),
            TicketEvent::DetailSaved(_) | TicketEvent::Absorbed(_) => {}
        }
        Ok(())
    }

    /// Returns false if the owner lost the ticket without a reason.
    fn show(&mut self, row: &Row, owner: Option<(Presence, u64)>, now_ms: u64) -> bool {
        let before = std::mem::replace(&mut self.row, row.clone());
        self.was_with_bot =
            row.state == State::Bot || self.was_with_bot && (self.needs_us() || !self.answers.is_empty());
        if row.state != State::Closed {
            self.open_ms = now_ms;
        }
        let stays_closed = before.state == State::Closed && row.state == State::Closed;
        if before.owner == row.owner || stays_closed {
            return true;
        }
        let is_new = before.conversation != row.conversation || self.given_to.is_some();
        let has_reason = is_new || owner.is_none_or(|(presence, since_ms)| self.may_leave(presence, since_ms, now_ms));
        self.unattended_ms = 0;
        has_reason
    }

    fn readdress(&mut self, customer: &str, former: &mut Person, now_ms: u64) {
        former.replaced_ms = now_ms;
        former.may_be_forgotten = true;
        if let Some(asked_ms) = self.questions.remove(&self.customer) {
            self.questions.insert(customer.to_owned(), asked_ms);
        }
        customer.clone_into(&mut self.customer);
        self.medium = Medium::UnverifiedEmail;
        self.acknowledged = 0;
    }

    fn check_continued(&mut self, row: &Row, owner: Option<(Presence, u64)>, now_ms: u64) -> Checked {
        let keeps = |is_true, what| require(is_true, Invariant::Survives, what);
        let before = self.row.clone();
        self.row.conversation = row.conversation;
        keeps(self.show(row, owner, now_ms), "a moved ticket lost its owner")?;
        keeps(row.state != State::Closed, "a moved ticket is closed")?;
        keeps((row.state == State::Bot) == (before.state == State::Bot), "a moved ticket left or got a bot")?;
        keeps(row.number == before.number, "a moved ticket lost its number")?;
        keeps(row.needs_us == before.needs_us && row.due_ms == before.due_ms, "a moved ticket lost its wait")?;
        keeps(row.is_urgent == before.is_urgent && row.labels == before.labels, "a moved ticket lost its marks")
    }

    /// Until now, the site has made no promise about owners.
    fn start_ownership(&mut self) {
        self.unattended_ms = 0;
        self.given_to = None;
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
            Presence::Offline | Presence::Away if self.medium == Medium::Chat => true,
            Presence::Offline if now_ms - since_ms >= 4 * DAY_MS => true,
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

    fn check_automatic(&mut self, text: Automatic, by: &str, person: &Person) -> Checked {
        let fits = |is_true, what| require(is_true, Invariant::Fitting, what);
        fits(by == self.customer && self.medium != Medium::Forward, "an automatic text went to a third party")?;
        fits(!self.is_spam, "an automatic text answered spam")?;
        fits(!self.is_merged, "a merged ticket sent an automatic text")?;
        fits(self.was_answered || text == Automatic::Other, "a reminder or rating request came before any answer")?;
        let conversation = self.row.conversation;
        if self.medium == Medium::UnverifiedEmail && !person.was_answered {
            let is_first = std::mem::replace(&mut self.acknowledged, conversation) != conversation;
            fits(is_first, "an unverified address got more than one acknowledgment")?;
        }
        fits(text == Automatic::Other || !self.needs_us(), "a reminder or rating request came in our turn")?;
        let is_repeated = text == Automatic::RatingRequest
            && std::mem::replace(&mut self.rating_requested, conversation) == conversation;
        fits(!is_repeated, "a rating was requested twice")
    }
}

fn require(is_true: bool, invariant: Invariant, what: &'static str) -> Checked {
    if is_true { Ok(()) } else { Err((invariant, what)) }
}
