//! Visitors open the shop on a second device during their chat. The oracle checks that their ticket is unaffected.

use crate::simulation::Week;
use crate::site::{ANONYMOUS_TOKEN, SITE};
use chat::Reply;
use proto::ids::{SessionId, VisitorId};
use proto::log::command::{Command, Target};
use proto::model::customer::CustomerChange;
use proto::model::desk::About;
use proto::version::Feature;
use week::{HOUR_MS, Medium, State};

/// The name of a form's field, and of a fact that the shop's pages report.
const FIELD: &str = "order";

impl Week {
    pub fn use_second_devices(&mut self) {
        for id in 0..self.cases.len() {
            let case = &self.cases[id];
            // Half of the visitors have one. They look at it every hour.
            let is_due = id.is_multiple_of(2) && self.elapsed_ms().is_multiple_of(HOUR_MS);
            if !is_due || case.medium != Medium::Chat || case.row.state == State::Closed {
                continue;
            }
            self.load_page_after_form(case.session);
            if case.has_moved {
                self.sign_in_again(id);
            }
        }
        self.observe();
    }

    fn load_page_after_form(&self, session: SessionId) {
        let shards = &self.site.shards;
        if shards.read(Target::Session(session), |shard, _| Ok(shard.version())) < Feature::Claims.since() {
            return;
        }
        let fact = |value: &str| (FIELD.to_owned(), value.to_owned());
        let change = Box::new(CustomerChange::Form(vec![fact("typed")]));
        if shards.apply(Command::Customer { session, site: SITE, change }) != Reply::Done {
            // The visitor is blocked.
            return;
        }
        for facts in [Vec::new(), vec![fact("from the page")]] {
            shards.apply(Command::SetVisitorInfo { session, about: About { facts, ..About::default() } });
            assert!(self.site.view(session).facts.contains(&fact("typed")), "page data has replaced an answer");
        }
    }

    /// The device is anonymous until its page names the user.
    fn sign_in_again(&self, id: usize) {
        let visitor = VisitorId((u128::from(self.elapsed_ms() + 1) << 32) + id as u128);
        let anonymous = chat::session_of(SITE, visitor);
        self.site.shards.apply(Command::OpenSession {
            session: anonymous,
            site: SITE,
            visitor,
            token: ANONYMOUS_TOKEN,
        });
        let earlier = self.site.view(self.cases[id].session).merged;
        let session = self.site.sign_in(anonymous, id as u128);
        for linked in earlier {
            let is_listed = self.site.view(session).merged.contains(&linked);
            assert!(is_listed && self.site.view(linked).merged_into == Some(session), "a sign-in has lost a chat");
        }
    }
}
