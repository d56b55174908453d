//! Moves open tickets during the week: visitors sign in, and agents merge tickets and correct addresses.

use crate::simulation::{Case, Week};
use week::{Medium, Presence, State, TicketEvent};

impl Week {
    pub fn move_tickets(&mut self) {
        let Some(id) = self.random.choice(0..self.cases.len()) else { return };
        // Only the newest chats are still open.
        let chat = self.cases.iter().rposition(|case| case.medium == Medium::Chat && case.can_move());
        if let Some(chat) = chat.filter(|_| self.percent(3)) {
            self.sign_in(chat);
        }
        if self.agent_of(id).is_some() && self.percent(10) {
            self.change_customer(id);
        }
        if let Some(mut pair) = self.random.choice(&self.duplicates).copied() {
            self.random.shuffle(&mut pair);
            self.merge(pair[0], pair[1]);
        }
    }

    /// The working agent who has this email ticket, if they may move it.
    fn agent_of(&self, id: usize) -> Option<u64> {
        let case = &self.cases[id];
        let may_move = case.is_email() && case.can_move() && case.row.state == State::Assigned;
        case.row.owner.filter(|owner| may_move && self.presence[owner] == Presence::Working)
    }

    fn sign_in(&mut self, id: usize) {
        let anonymous = self.cases[id].session;
        let session = self.site.sign_in(anonymous, id as u128);
        self.ids.remove(&anonymous);
        self.ids.insert(session, id);
        self.cases[id].session = session;
        self.continues(id);
    }

    fn change_customer(&mut self, id: usize) {
        let customer = format!("corrected{id}@example.org");
        let sides = self.cases.iter().filter(|side| side.original == Some(id)).map(|side| side.session).collect();
        self.site.change_customer(self.cases[id].session, sides, &customer);
        self.happens(id, TicketEvent::Readdressed { customer: customer.clone() });
        self.reactions.retain(|reaction| reaction.id != id);
        let case = &mut self.cases[id];
        case.customer = customer;
        case.medium = Medium::UnverifiedEmail;
        case.email = None;
        self.continues(id);
    }

    fn merge(&mut self, source: usize, id: usize) {
        let Some(agent) = self.agent_of(source) else { return };
        let target = &self.cases[id];
        let has_sides = self.cases.iter().any(|side| side.original == Some(source));
        if has_sides
            || !target.can_move()
            || target.row.state == State::Bot
            || target.customer != self.cases[source].customer
        {
            return;
        }
        self.site.merge(self.cases[source].session, agent, target.session);
        self.happens(id, TicketEvent::Absorbed(source));
        self.reactions.iter_mut().filter(|reaction| reaction.id == source).for_each(|reaction| reaction.id = id);
        self.cases[source].has_moved = true;
        self.continues(id);
    }

    fn continues(&mut self, id: usize) {
        let row = self.site.row(self.cases[id].session);
        self.cases[id].row = row.clone();
        self.cases[id].has_moved = true;
        self.happens(id, TicketEvent::Continued(row));
        self.observe();
    }
}

impl Case {
    fn can_move(&self) -> bool {
        self.row.state != State::Closed && !self.has_moved && !self.is_spam
    }
}
