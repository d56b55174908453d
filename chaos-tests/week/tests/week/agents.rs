//! What five ordinary agents do during the week. They work only on what their lists show.

use crate::customers::PARTNER;
use crate::simulation::Week;
use crate::site::{AGENTS, party};
use proto::model::action::Act;
use proto::model::ticket::TicketChange;
use week::{DAY_MS, Entry, HOUR_MS, Medium, Presence, State, TicketEvent};

impl Week {
    /// Agents start at different hours, and have lunch. One falls ill, one takes a vacation, and one is removed. The
    /// whole team has a weekend and a holiday.
    pub fn change_shifts(&mut self, seed: u64) {
        let day = self.elapsed_ms() / DAY_MS;
        let hour = self.elapsed_ms() % DAY_MS / HOUR_MS;
        for agent in AGENTS {
            let presence = match (agent, hour.wrapping_sub(6 + agent)) {
                (3, _) if day >= 1 => Presence::Offline,
                (4, _) if (2..7).contains(&day) => Presence::OutOfOffice,
                (5, _) if day * 24 + hour >= 36 + seed % 48 => Presence::Removed,
                _ if [2 + seed % 3, 5, 6].contains(&day) => Presence::Offline,
                (1, 4) => Presence::Away,
                (_, 0..=3 | 5..=8) => Presence::Working,
                _ => Presence::Offline,
            };
            if self.presence.insert(agent, presence) != Some(presence) {
                self.note(Entry::Agent(agent, presence));
                self.site.set_presence(agent, presence);
            }
        }
    }

    pub fn work(&mut self) {
        let pace = if self.elapsed_ms() < 7 * DAY_MS { 45 } else { 100 };
        let mut busy = Vec::new();
        for agent in AGENTS {
            if self.presence[&agent] != Presence::Working || !self.percent(pace) {
                continue;
            }
            let from_queue = self.percent(10);
            let listed = self.site.list((!from_queue).then_some(agent)).into_iter().map(|session| self.ids[&session]);
            let is_due = |id: &usize| {
                !busy.contains(id) && (self.cases[*id].row.needs_us || self.cases[*id].medium == Medium::Chat)
            };
            let due: Vec<usize> = listed.filter(is_due).collect();
            let Some(id) = self.random.choice(due) else { continue };
            busy.push(id);
            let session = self.cases[id].session;
            if self.site.row(session).state == State::Queued
                && self.site.take(session, agent, self.site.view(session).head)
            {
                self.happens(id, TicketEvent::GivenTo(agent));
            }
            if self.site.row(session).owner == Some(agent) {
                self.read_panel(id);
                self.handle(id, agent);
            }
        }
    }

    fn handle(&mut self, id: usize, agent: u64) {
        let case = &self.cases[id];
        let session = case.session;
        let is_email = case.is_email();
        match self.random.u8(..100) {
            _ if case.is_spam => {
                assert!(self.site.mark(session, agent, TicketChange::Spam(true)));
                self.happens(id, TicketEvent::MarkedAsSpam);
            }
            _ if !case.row.needs_us || case.row.is_undelivered && !is_email => self.dismiss(id, agent),
            0..8 => self.dismiss(id, agent),
            8..13 if is_email => {
                let teammate = 1 + agent % 2;
                self.site.shards.settle();
                if self.site.transfer(session, agent, teammate) {
                    self.happens(id, TicketEvent::GivenTo(teammate));
                }
            }
            13..20 if is_email => self.write_to(id, agent, format!("finance{id}{PARTNER}")),
            20..26 if is_email => {
                let carrier = format!("carrier{id}{PARTNER}");
                let side = self.open(self.site.forward(session, agent, &carrier), carrier.clone(), Medium::Forward);
                self.cases[side].original = Some(id);
                self.happens(side, TicketEvent::ForwardOf(id));
                self.happens(side, TicketEvent::GivenTo(agent));
                self.write_to(side, agent, carrier);
            }
            26..34 if is_email && self.answer_from_mail_program(id, agent) => {}
            _ => self.answer(id, agent),
        }
    }

    fn write_to(&mut self, id: usize, agent: u64, address: String) {
        let marker = self.site.marker();
        let to = vec![address];
        if self.site.compose(self.cases[id].session, agent, &to, &marker).is_some() {
            self.answered(id, marker, to);
        }
    }

    /// Answers the newest email, in the console or through the API, or else the customer.
    fn answer(&mut self, id: usize, agent: u64) {
        let marker = self.site.marker();
        let case = &mut self.cases[id];
        let session = case.session;
        let is_email = !matches!(case.medium, Medium::Chat | Medium::Whatsapp);
        let customer = vec![case.customer.clone()];
        let email = case.email.take().and_then(|(seq, people)| Some((seq, people, self.site.audience(session, seq)?)));
        let (seq, meant_for) = match email {
            Some((seq, people, _)) if self.percent(30) => {
                (self.site.send(session, party(agent), &marker, Some(seq)), people)
            }
            Some((_, people, shown)) => {
                (self.site.compose(session, agent, &[shown.to, shown.cc].concat(), &marker), people)
            }
            None if is_email => (self.site.compose(session, agent, &customer, &marker), customer),
            None => (self.site.send(session, party(agent), &marker, None), customer),
        };
        self.answered(id, marker.clone(), meant_for);
        if self.percent(70) {
            self.dismiss(id, agent);
        }
        if is_email && self.percent(8) && self.site.act(session, agent, Act::Recall { seq: seq.unwrap() }) {
            self.happens(id, TicketEvent::Undone { marker });
        }
    }

    fn dismiss(&mut self, id: usize, agent: u64) {
        let session = self.cases[id].session;
        if self.cases[id].medium == Medium::Chat || self.percent(60) {
            assert!(self.site.resolve(session, agent));
        } else {
            assert!(self.site.mark(session, agent, TicketChange::Wait { seen: u64::MAX }));
        }
        self.happens(id, TicketEvent::Dismissed);
    }
}
