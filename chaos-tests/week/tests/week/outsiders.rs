//! What strangers and teammates with a mail program do during the week, once threads are open to them.

use crate::delivery::Delivery;
use crate::simulation::Week;
use crate::site::{MAILBOX, SITE, Site, answering};
use channels::email::{self, Arrival, Incoming};
use channels::testing::ready;
use proto::ids::SessionId;
use proto::log::command::{EventBody, Target};
use proto::version::Feature;
use week::TicketEvent;

impl Week {
    /// Sometimes an email is passed on to someone who was on none, and they answer it.
    pub fn stranger_for(&mut self, id: usize) -> Option<String> {
        let may_join = self.cases[id].is_email() && self.site.has_open_threads();
        (may_join && self.percent(12)).then(|| format!("stranger{id}@elsewhere.example"))
    }

    /// Answers the author of the newest email from the agent's own address. Returns false if there is no such email.
    pub fn answer_from_mail_program(&mut self, id: usize, agent: u64) -> bool {
        let session = self.cases[id].session;
        let Some((_, mut people)) = self.cases[id].email.take_if(|_| self.site.has_open_threads()) else {
            return false;
        };
        people.truncate(1);
        let marker = self.site.marker();
        let message_id = self.site.answer_as_teammate(session, agent, &people[0], &marker);
        self.happens(id, TicketEvent::Answered { marker: marker.clone(), to: people.clone() });
        self.read(Delivery { session, text: marker, recipients: people, message_id });
        true
    }
}

impl Site {
    fn has_open_threads(&self) -> bool {
        self.shards.read(Target::Desk(SITE), |shard, _| Ok(Feature::OpenThreads.is_in(shard.version())))
    }

    /// Receives the mailbox's copy of the answer. Returns its Message-ID.
    fn answer_as_teammate(&self, session: SessionId, agent: u64, to: &str, text: &str) -> String {
        let cited = self.shards.events(session).into_iter().rev().find_map(|event| match event.body {
            EventBody::Headers(email) if email.headers.author == to => Some(email.headers.message_id),
            _ => None,
        });
        let message_id = format!("{text}@shop.example");
        let people = format!("From: agent{agent}@shop.example\r\nTo: {to}\r\nCc: {MAILBOX}");
        let raw = format!("{people}\r\nMessage-ID: <{message_id}>\r\n{}\r\n{text}", answering(&cited.unwrap()));
        let answer = Incoming::read(raw.into()).unwrap();
        let arrival = ready(email::accept(&self.shards, &self.mailbox, answer, MAILBOX)).unwrap();
        assert!(matches!(arrival, Arrival::Message(stored, _) if stored == session), "{arrival:?}");
        message_id
    }
}
