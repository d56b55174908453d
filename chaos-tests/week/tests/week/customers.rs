//! What customers, their colleagues and third parties do during the week.

use crate::bot::{KNOWN_QUESTIONS, UNKNOWN_QUESTIONS};
use crate::delivery::Delivery;
use crate::rules::REMINDER;
use crate::simulation::Week;
use crate::site::{RATING_TEXT, VERIFIED, answering};
use proto::log::command::{Command, Party};
use proto::model::bot::HandoffReason;
use week::{Automatic, DAY_MS, HOUR_MS, Medium, State, TicketEvent};

/// The domain of the people whom agents bring in.
pub const PARTNER: &str = "@partner.example";

/// Someone's plan to answer a message.
pub struct Reaction {
    at_ms: u64,
    pub id: usize,
    /// The ticket that sent the message. It differs from `id` after a merge.
    cited: usize,
    by: String,
    /// The message's other recipients.
    others: Vec<String>,
    message_id: String,
    is_rating: bool,
}

impl Week {
    /// A customer opens a ticket through one of these. Some email again instead of answering.
    pub fn arrive(&mut self, media: &[Medium]) {
        let id = self.cases.len();
        let earlier = self.random.choice(0..id).filter(|_| self.percent(30));
        let earlier = earlier.filter(|earlier| self.cases[*earlier].is_email() && !self.cases[*earlier].is_spam);
        let (medium, customer) = match earlier {
            Some(earlier) => (self.cases[earlier].medium, self.cases[earlier].customer.clone()),
            None => {
                let medium = *self.random.choice(media).unwrap();
                let domain = if medium == Medium::VerifiedEmail { VERIFIED } else { "@example.org" };
                (medium, format!("customer{id}{domain}"))
            }
        };
        let is_spam = earlier.is_none() && self.percent(8);
        let text = self.question(is_spam);
        let mut email = None;
        let session = match medium {
            Medium::Chat => self.site.chat(id as u128, text),
            Medium::Whatsapp => self.site.whatsapp(&customer, text),
            _ => {
                let has_colleague = self.percent(40);
                let colleagues = Vec::from_iter(has_colleague.then(|| format!("colleague{id}@example.org")));
                let headers = format!("{}Subject: Order {id}\r\n", cc(&colleagues));
                let (session, seq) = self.site.email(&customer, &headers, text);
                email = Some((seq, [vec![customer.clone()], colleagues].concat()));
                session
            }
        };
        self.open(session, customer.clone(), medium);
        self.duplicates.extend(earlier.map(|earlier| [earlier, id]));
        self.cases[id].email = email;
        self.cases[id].is_spam = is_spam;
        self.ask(id, customer.clone());
        if !is_spam && self.percent(60) && self.known.insert(customer) {
            self.happens(id, TicketEvent::DetailSaved(self.site.save_detail(session)));
        }
    }

    fn question(&mut self, is_spam: bool) -> &'static str {
        let questions = if !is_spam && self.percent(40) { &KNOWN_QUESTIONS[..] } else { &UNKNOWN_QUESTIONS[..] };
        questions[self.random.usize(..questions.len())]
    }

    fn ask(&mut self, id: usize, by: String) {
        self.happens(id, TicketEvent::Asked { by: by.clone() });
        let session = self.cases[id].session;
        if let Some(marker) = self.site.run_bot(session) {
            self.answered(id, marker, vec![by]);
        } else if self.cases[id].medium == Medium::Chat {
            self.site.shards.apply(Command::Handoff { session, seen: u64::MAX, reason: HandoffReason::Requested });
        }
    }

    pub fn answered(&mut self, id: usize, marker: String, to: Vec<String>) {
        self.happens(id, TicketEvent::Answered { marker: marker.clone(), to: to.clone() });
        if self.cases[id].medium == Medium::Chat {
            self.read(Delivery {
                session: self.cases[id].session,
                text: marker,
                recipients: to,
                message_id: String::new(),
            });
        }
    }

    pub fn receive(&mut self) {
        for delivery in self.site.deliver(|| self.random.u8(..100) < 3) {
            self.read(delivery);
        }
    }

    pub fn read(&mut self, Delivery { session, text, recipients, message_id }: Delivery) {
        let id = self.ids[&session];
        let is_answer = text.starts_with("marker");
        if is_answer && recipients.is_empty() {
            self.happens(id, TicketEvent::Lost { marker: text.clone() });
        }
        for by in &recipients {
            let automatic = |text| TicketEvent::ReceivedAutomatic { text, by: by.clone() };
            let (event, percent) = match text.as_str() {
                _ if is_answer => (TicketEvent::Received { marker: text.clone(), by: by.clone() }, 45),
                RATING_TEXT => (automatic(Automatic::RatingRequest), 60),
                REMINDER => (automatic(Automatic::Reminder), 20),
                _ => (automatic(Automatic::Other), 0),
            };
            self.happens(id, event);
            if self.percent(percent) {
                let is_rating = text == RATING_TEXT;
                let longest_ms = self.random.choice([HOUR_MS / 4, 6 * HOUR_MS, 4 * DAY_MS]).unwrap();
                let at_ms = if is_rating { 0 } else { self.elapsed_ms() + self.random.u64(..longest_ms) };
                let others = recipients.iter().filter(|other| *other != by && self.percent(50)).cloned().collect();
                self.reactions.push(Reaction {
                    at_ms,
                    id,
                    cited: id,
                    by: by.clone(),
                    others,
                    message_id: message_id.clone(),
                    is_rating,
                });
            }
        }
    }

    pub fn react(&mut self) {
        let elapsed_ms = self.elapsed_ms();
        let mut due: Vec<Reaction> = self.reactions.extract_if(.., |one| one.at_ms <= elapsed_ms).collect();
        due.sort_by_key(|one| one.at_ms);
        for mut reaction in due {
            let Reaction { id, cited, is_rating, .. } = reaction;
            let case = &self.cases[id];
            if case.original.into_iter().chain([id, cited]).any(|id| self.cases[id].has_expired) {
                continue;
            }
            if is_rating && case.row.state == State::Closed {
                let score = self.random.u8(1..=5);
                let name = reaction.by.split('@').next().filter(|_| case.medium != Medium::Whatsapp);
                let sign_off = name.map(|name| format!("\r\n\r\nBest regards, {name}")).unwrap_or_default();
                self.write(&reaction, &format!("{score}{sign_off}"));
                self.happens(id, TicketEvent::Rated(score));
            } else if !is_rating {
                let original = case.original;
                let text = self.question(case.is_spam);
                if let Some(stranger) = self.stranger_for(id) {
                    reaction.by = stranger;
                }
                self.cases[id].email =
                    self.write(&reaction, text).map(|seq| (seq, [vec![reaction.by.clone()], reaction.others].concat()));
                if reaction.by.ends_with(PARTNER) {
                    original.into_iter().chain([id]).for_each(|id| self.happens(id, TicketEvent::ThirdPartyWrote));
                } else {
                    self.ask(id, reaction.by);
                }
            }
        }
    }

    /// What has happened to a ticket, for the message of a failure.
    fn history(&self, id: usize) -> Vec<String> {
        let is_own = |entry: &week::Entry| matches!(entry, week::Entry::Ticket(known, _) if *known == id);
        self.record.iter().filter(|(_, entry)| is_own(entry)).map(|line| serde_json::to_string(line).unwrap()).collect()
    }

    /// Returns the seq, if it is an email.
    fn write(&self, Reaction { id, by, others, message_id, .. }: &Reaction, text: &str) -> Option<u64> {
        let (session, seq) = match self.cases[*id].medium {
            Medium::Chat => {
                self.site.send(self.cases[*id].session, Party::Visitor, text, None).unwrap();
                return None;
            }
            Medium::Whatsapp => (self.site.whatsapp(by, text), 0),
            _ => self.site.email(by, &(answering(message_id) + &cc(others)), text),
        };
        assert_eq!(
            session,
            self.cases[*id].session,
            "the answer of {by} has left its ticket: {:#?}",
            self.history(*id)
        );
        (seq > 0).then_some(seq)
    }
}

fn cc(addresses: &[String]) -> String {
    if addresses.is_empty() { String::new() } else { format!("Cc: {}\r\n", addresses.join(", ")) }
}
