//! Tests acknowledgments and the limits of an address against a real shard.

use super::*;
use crate::Failure;
use crate::gate::{self, Decision, Queue};
#[expect(clippy::disallowed_types, reason = "tests inspect the state")]
use chat::UnguardedReads;
use chat::automation::{Rule, RuleSite};
use proto::ids::AgentId;
use proto::model::automation::{AutomationTrigger, RuleAction, RuleRun};
use proto::model::ticket::TicketChange;
use proto::version::Feature;

const FAIL: &str = "Authentication-Results: mx.shop.example; dmarc=fail header.from=example.org\r\n";
const TEXT: &str = "Hello {{visitor.email|there}}, this is ticket {{ticket.number}}.";

struct Shop;

impl RuleSite for Shop {
    fn name(&self) -> Option<String> {
        None
    }

    fn agent_name(&self, _: AgentId) -> Option<String> {
        None
    }

    fn is_assignable(&self, _: AgentId) -> bool {
        true
    }

    fn label_spelling(&self, label: &str) -> String {
        label.to_owned()
    }
}

fn rule(actions: Vec<RuleAction>) -> Rule {
    let trigger = AutomationTrigger::VisitorMessage;
    Rule { name: "Acknowledge".into(), order: 0, trigger, after_ms: 0, since_ms: 0, conditions: Vec::new(), actions }
}

impl Desk {
    fn with_acknowledgment(setting: &str) -> Desk {
        let mut account = mailbox();
        account.settings.fields.insert("acknowledgment".into(), setting.into());
        Desk { host: ShardHost::new(), account }
    }

    /// Receives an email, and runs a rule that answers it twice.
    fn receive_with_rule(&self, email: Incoming) -> SessionId {
        let Arrival::Message(session, stored) = self.try_accept(email).unwrap() else { panic!("it was not stored") };
        self.run_rule(session, stored.seq);
        session
    }

    fn run_rule(&self, session: SessionId, anchor: u64) {
        let rule = rule(vec![RuleAction::Say(TEXT.into()), RuleAction::Say("Second text".into())]);
        let context = self.host.read(|shard, rows| shard.rule_context(rows, session, Some(anchor)));
        let mut context = context.unwrap().unwrap();
        assert!(rule.needs_number(&context, self.host.now_ms()));
        context.ticket_number = Some(42);
        let actions = rule.actions(&Shop, &context);
        let run = Box::new(RuleRun { rule: rule.name, anchor: context.anchor, seen: context.seen, actions });
        self.host.apply(Command::RunRule { session, site: self.account.site, run }).unwrap();
    }

    pub(super) fn decide(&self, session: SessionId) -> Result<Decision, Failure> {
        let work = self.host.read(|shard, rows| shard.channel_work(rows, session)).unwrap().unwrap();
        ready(gate::decide(&self.host, Queue { session, work: &work, account: Some(&self.account) }, 60_000, 0))
    }

    /// The email that the gate permits, or why it refuses.
    fn permitted(&self, session: SessionId) -> Result<String, String> {
        match self.decide(session).unwrap() {
            Decision::Email(_, batch) => {
                let work = self.host.read(|shard, rows| shard.channel_work(rows, session)).unwrap().unwrap();
                let from = address(MAILBOX).unwrap();
                let composed = batch.compose(&self.account, (session, &work.link.to), ("Shop", &from), vec![]);
                Ok(String::from_utf8(composed.unwrap().0.formatted()).unwrap())
            }
            Decision::Log(ChannelChange::Failed { detail, .. }) => Err(detail),
            other => panic!("{other:?}"),
        }
    }
}

#[test]
fn unverified_sender_gets_one_acknowledgment_with_nothing_that_they_wrote() {
    let desk = Desk::with_acknowledgment("on");
    let thread = desk.receive_with_rule(email(MIA, 1, "", "Call 555-0100"));
    *desk.host.clock_ms.lock() += 1;
    assert_eq!(desk.receive_with_rule(email(MIA, 2, &answering(1), "Thanks!")), thread);
    assert_eq!(desk.queued(thread), 1);
    let raw = desk.permitted(thread).unwrap();
    assert!(raw.contains("Hello there, this is ticket 42.") && raw.contains("Subject: Shop"), "{raw}");
    assert!(["Topic", "555-0100"].iter().all(|part| !raw.contains(part)), "{raw}");
    assert!(raw.contains("In-Reply-To: <1@example.org>") && raw.contains("References: <1@example.org>"), "{raw}");
}

#[test]
fn two_quick_emails_get_one_acknowledgment() {
    for is_second_stored in [true, false] {
        let desk = Desk::with_acknowledgment("on");
        desk.host.set_version(Feature::EmailDetails.since());
        let thread = desk.receive(email(MIA, 1, "", "My door"));
        *desk.host.clock_ms.lock() += 1;
        if !is_second_stored {
            ready(gate::allow_acknowledgment(&desk.host, &desk.account, thread, "second")).unwrap();
            desk.run_rule(thread, 1);
        }
        desk.receive(email(MIA, 2, &answering(1), "And its key"));
        for one in desk.headers(thread) {
            desk.run_rule(thread, one.of);
        }
        assert_eq!(desk.queued(thread), 1);
        assert!(desk.permitted(thread).unwrap().contains("this is ticket 42"));
        let events = format!("{:?}", desk.host.events(thread));
        assert!(events.contains("only one automatic message") && !events.contains("not verified as"), "{events}");
    }
}

#[test]
fn first_email_is_acknowledged_by_a_rule_that_runs_after_the_second() {
    let desk = Desk::with_acknowledgment("on");
    desk.host.set_version(Feature::EmailDetails.since());
    let thread = desk.receive(email(MIA, 1, "", "My door"));
    *desk.host.clock_ms.lock() += 1;
    desk.receive(email(MIA, 2, &answering(1), "And its key"));
    desk.run_rule(thread, 1);
    assert_eq!(desk.queued(thread), 1);
}

#[test]
fn earlier_email_permits_no_acknowledgment_of_a_failed_one() {
    let desk = Desk::with_acknowledgment("on");
    desk.host.set_version(Feature::EmailDetails.since());
    let thread = desk.receive(email(MIA, 1, "", "My door"));
    *desk.host.clock_ms.lock() += 1;
    desk.receive_with_rule(email(MIA, 2, &format!("{FAIL}{}", answering(1)), "Forged"));
    assert_eq!(desk.queued(thread), 0);
}

#[test]
fn verified_sender_gets_every_text_with_their_subject() {
    let desk = Desk::with_acknowledgment("on");
    let raw = desk.permitted(desk.receive_with_rule(email(MIA, 1, PASS, "Hello"))).unwrap();
    assert!(["Hello mia@example.org", "Second text", "Re: Topic 1"].iter().all(|part| raw.contains(part)), "{raw}");
}

#[test]
fn acknowledgment_needs_the_setting_and_skips_failed_and_relayed_emails() {
    for (setting, headers) in [("", ""), ("on", FAIL), ("on", "Precedence: list\r\n")] {
        let desk = Desk::with_acknowledgment(setting);
        assert_eq!(desk.queued(desk.receive_with_rule(email(MIA, 1, headers, "Hello"))), 0, "{setting} {headers}");
    }
}

#[test]
fn withheld_text_blames_the_sender_only_if_they_are_not_verified() {
    for (headers, reason) in [(PASS, "as after an import"), ("", "not verified")] {
        let desk = Desk::with_acknowledgment("");
        let thread = desk.receive_with_rule(Incoming { is_relayed: true, ..email(MIA, 1, headers, "Hello") });
        let is_reason =
            |event: &Event| matches!(event.body.act(), Some((_, Act::Note { text, .. })) if text.contains(reason));
        assert!(desk.host.events(thread).iter().any(is_reason), "{reason}");
    }
}

#[test]
fn text_that_needs_a_missing_ticket_number_becomes_a_note() {
    let desk = Desk::with_acknowledgment("on");
    let Ok(Arrival::Message(session, stored)) = desk.try_accept(email(MIA, 1, PASS, "Hello")) else {
        panic!("not stored")
    };
    let context = desk.host.read(|shard, rows| shard.rule_context(rows, session, Some(stored.seq))).unwrap().unwrap();
    let rule = rule(vec![RuleAction::Say(TEXT.into()), RuleAction::Say("Ticket {{ticket.number|new}}".into())]);
    let actions = rule.actions(&Shop, &context);
    assert!(
        matches!(&actions[..], [RuleAction::Note(_), RuleAction::Say(text)] if text == "Ticket new"),
        "{actions:?}"
    );
}

#[test]
fn fourth_acknowledgment_is_refused_although_each_leader_counts_again() {
    let desk = Desk::with_acknowledgment("on");
    let threads = [1, 2, 3, 4].map(|id| desk.receive_with_rule(email(&format!("mia+{id}@example.org"), id, "", "Hi")));
    *desk.host.commands_left.lock() = Some(0);
    assert!(matches!(desk.decide(threads[0]), Err(Failure::Retry(..))));
    *desk.host.commands_left.lock() = None;
    for _leader in 0..2 {
        assert!(threads[..3].iter().all(|thread| desk.permitted(*thread).is_ok()));
        assert!(desk.permitted(threads[3]).is_err_and(|detail| detail.ends_with(gate::TOO_MANY_TEXT)));
    }
}

#[test]
fn spam_stops_an_email_that_already_has_its_permit() {
    let desk = Desk::with_acknowledgment("on");
    let session = desk.receive_with_rule(email(MIA, 1, "", "Hello"));
    let Ok(Decision::Email(_, batch)) = desk.decide(session) else { panic!("it has no permit") };
    let change = TicketChange::Spam(true);
    let spam = Command::Ticket { session, site: desk.account.site, by: Party::System, open: Some(1), change };
    desk.host.apply(spam).unwrap();
    let start = ChannelChange::Start { sends: vec![batch.queued_send] };
    assert!(ready(inbound::change(&desk.host, &desk.account, session, start)).is_err());
    assert!(desk.permitted(session).is_err_and(|detail| detail.contains("spam")));
}

#[test]
fn away_text_does_not_reach_an_unverified_sender() {
    let desk = Desk::with_acknowledgment("");
    let session = desk.receive(email(MIA, 1, "", "Hello"));
    let away = Command::Send {
        session,
        from: Party::System,
        device: chat::AWAY_DEVICE.into(),
        n: 0,
        cid: "1".into(),
        text: "We are closed".into(),
        reply_to: None,
        attachments: vec![],
    };
    desk.host.apply(away).unwrap();
    assert!(desk.permitted(session).is_err_and(|detail| detail.contains("not verified")));
}

#[test]
fn rating_whose_comment_reopens_the_ticket_still_triggers_rules() {
    let desk = Desk::new();
    let session = desk.receive(email(MIA, 1, "", "Hello"));
    desk.host.apply(Command::Close { session, by: Party::System }).unwrap();
    let comment = "The lamp still flickers".to_owned();
    let act = Act::Rate { conversation: 1, score: 1, comment };
    let seq = desk.host.events(session).last().unwrap().seq + 1;
    let site = Some(desk.account.site);
    let rate = Command::Act { session, site, from: Party::Visitor, device: "d".into(), n: 0, cid: "rate".into(), act };
    desk.host.apply(rate).unwrap();
    assert!(matches!(desk.ticket_of(session).turn, chat::Turn::Review { .. }));
    let context = desk.host.read(|shard, rows| shard.rule_context(rows, session, Some(seq))).unwrap().unwrap();
    assert_eq!(context.due_ms(AutomationTrigger::Rated, 0), Some(0));
}

#[test]
fn rule_does_not_resolve_after_its_text_was_withheld() {
    for (headers, stays_open) in [(PASS, false), ("", true)] {
        let desk = Desk::with_acknowledgment("");
        desk.host.set_version(Feature::EmailDetails.since());
        let session = desk.receive(email(MIA, 1, headers, "Hello"));
        let actions = vec![RuleAction::Say("Still there?".into()), RuleAction::Close("No reply".into())];
        let run = Box::new(RuleRun { rule: "Remind".into(), anchor: 1, seen: u64::MAX, actions });
        desk.host.apply(Command::RunRule { session, site: desk.account.site, run }).unwrap();
        let view = desk.host.read(|shard, rows| shard.session(rows, session)).unwrap().unwrap();
        assert_eq!(view.open.is_some(), stays_open);
    }
}

#[test]
fn verified_customer_gets_a_queued_text_after_a_cc_has_written() {
    let desk = Desk::with_acknowledgment("");
    desk.host.set_version(Feature::EmailDetails.since());
    let thread = desk.receive_with_rule(email(MIA, 1, &format!("{PASS}Cc: {NOA}\r\n"), "Hello"));
    assert_eq!(desk.receive(email(NOA, 2, &answering(1), "Me too")), thread);
    assert!(desk.permitted(thread).unwrap().contains("this is ticket 42"));
}

#[test]
fn withheld_text_is_not_listed_as_a_failed_email() {
    let desk = Desk::with_acknowledgment("on");
    desk.host.set_version(Feature::Outbox.since());
    let site = desk.account.site;
    let session = desk.receive_with_rule(email(MIA, 1, "", "Hello"));
    let change = TicketChange::Spam(true);
    desk.host.apply(Command::Ticket { session, site, by: Party::System, open: Some(1), change }).unwrap();
    let Ok(Decision::Log(failed @ ChannelChange::Failed { .. })) = desk.decide(session) else { panic!("it is sent") };
    ready(inbound::change(&desk.host, &desk.account, session, failed)).unwrap();
    assert!(desk.host.read(|shard, _| shard.outgoing_sites()).is_empty());
}
