//! Situations in which a rule, a bot or a rating request must stay silent.

use crate::bot::KNOWN_QUESTIONS;
use crate::site::{Site, party};
use crate::stories::{ANN, MIA, story};
use proto::ids::SessionId;
use proto::log::command::{Command, EventBody};
use proto::model::action::Act;
use proto::model::channel::{ChannelChange, FailureReason};
use week::{HOUR_MS, State};

impl Site {
    /// Resolves the conversation, whose rule and rating request must send nothing. Returns the rule's note.
    fn resolve_silently(&self, session: SessionId) -> String {
        self.shards.0.lock().feed.clear();
        assert!(self.resolve(session, ANN));
        self.run_event_rules();
        assert!(self.sent().is_empty());
        let note = self.shards.events(session).into_iter().rev().find_map(|event| match &event.body {
            EventBody::Act { act: Act::Note { text, .. }, .. } => Some(text.clone()),
            _ => None,
        });
        note.unwrap()
    }
}

#[test]
fn blocked_customer_gets_no_automatic_text_and_agents_see_why() {
    story(|site, session| {
        site.answer(session);
        site.shards.apply(Command::Block { session, until_ms: Some(u64::MAX) });
        assert_eq!(site.resolve_silently(session), "The rule's message was not sent: the customer is blocked.");
    });
}

#[test]
fn bouncing_address_gets_no_automatic_text() {
    story(|site, session| {
        let seq = site.send(session, party(ANN), "Yes", None).unwrap();
        let reason = FailureReason::Unreachable;
        site.log(session, ChannelChange::Failed { seq, attempt: 0, reason, detail: String::new() });
        assert!(site.resolve_silently(session).ends_with("the last message did not reach the customer."));
    });
}

#[test]
fn bot_that_must_not_answer_hands_off() {
    story(|site, _| {
        site.add_bot();
        let (session, _) = site.email(MIA, "Subject: Shipping\r\n", KNOWN_QUESTIONS[0]);
        site.shards.apply(Command::Block { session, until_ms: Some(u64::MAX) });
        assert_eq!((site.run_bot(session), site.owner_after(0, session)), (None, Some(ANN)));
    });
}

#[test]
fn idle_bot_hands_off_its_miss_only_if_the_visitor_can_be_reached() {
    story(|site, _| {
        site.add_bot();
        let question = crate::bot::UNKNOWN_QUESTIONS[0];
        let sessions = [site.chat(1, question), site.whatsapp("1", question)];
        assert_eq!(sessions.map(|session| site.run_bot(session)), [None, None]);
        site.shards.pass(HOUR_MS);
        assert_eq!(sessions.map(|session| site.row(session).state), [State::Closed, State::Assigned]);
    });
}
