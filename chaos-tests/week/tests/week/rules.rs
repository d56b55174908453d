//! The site's automation rules, and a leader's passes through them.

use crate::site::{DETAIL, SITE, Site};
use channels::testing::ready;
#[expect(clippy::disallowed_types, reason = "tests inspect the state")]
use chat::UnguardedReads;
use chat::automation::{Rule, RulePass, RuleSite};
use host::Host;
use proto::ids::{AgentId, SessionId};
use proto::log::command::{Command, Target};
use proto::model::automation::{AutomationTrigger as Trigger, RuleAction};
use proto::model::desk::{Condition, Predicate};
use proto::model::ticket::Priority;
use std::sync::LazyLock;
use week::{DAY_MS, KNOWN_LABEL};

pub const REMINDER: &str = "Do you still need help? Reply here and we will continue.";

/// The examples of web/admin/automation/rule.ts on elapsed time.
static ON_TIME: LazyLock<[Rule; 3]> = LazyLock::new(|| {
    let silence = |name, after_ms, conditions, action| Rule {
        after_ms,
        ..rule(name, Trigger::VisitorSilent, conditions, action)
    };
    let is_waiting = || is("state", &["waiting_for_customer"]);
    [
        rule("escalate", Trigger::SlaBreached, Vec::new(), RuleAction::Priority(Priority::Urgent)),
        silence("remind", DAY_MS, vec![is_waiting(), is("channel", &["email"])], RuleAction::Say(REMINDER.into())),
        silence("resolve", 3 * DAY_MS, vec![is_waiting()], RuleAction::Close("No reply for 3 days".into())),
    ]
});

/// The other two examples, two rules that write to the customer, and one that reads their details.
static ON_EVENTS: LazyLock<[Rule; 5]> = LazyLock::new(|| {
    let label = |label: &str| RuleAction::Label { label: label.into(), on: true };
    let say = |text: &str| RuleAction::Say(text.into());
    let is_ticket = || vec![is("channel", &["email", "whatsapp"])];
    let has_detail = contains(&format!("attribute.{DETAIL}"), "detail");
    [
        rule("refund", Trigger::VisitorMessage, vec![contains("text", "refund")], label("refund")),
        rule("follow up", Trigger::Rated, vec![is("rating", &["1", "2"])], label("follow-up")),
        rule("acknowledge", Trigger::VisitorOpened, is_ticket(), say("We have your message.")),
        rule("confirm", Trigger::Resolved, is_ticket(), say("Your request is solved.")),
        rule("recognize", Trigger::VisitorMessage, vec![has_detail], label(KNOWN_LABEL)),
    ]
});

impl Site {
    pub fn run_event_rules(&self) {
        let feed = std::mem::take(&mut self.shards.0.lock().feed);
        for (session, seq) in feed {
            self.run_rules(session, Some(seq), &*ON_EVENTS);
        }
    }

    pub fn run_timed_rules(&self) {
        for (session, _) in self.shards.collect(|shard, rows| shard.inbox_reader(SITE).open_sessions(rows).unwrap()) {
            self.run_rules(session, None, &*ON_TIME);
        }
    }

    fn run_rules(&self, session: SessionId, anchor: Option<u64>, rules: &[Rule]) {
        let target = Target::Session(session);
        let now_ms = self.shards.now_ms();
        let mut pass = RulePass::new(rules);
        while let Some(mut context) = self.shards.read(target, |shard, rows| shard.rule_context(rows, session, anchor))
        {
            context.restart_periods(self.promoted_ms.get());
            if pass.remaining().iter().any(|rule| rule.needs_customer(&context, now_ms)) {
                ready(channels::customer::add_to(&self.shards, SITE, session, &mut context)).unwrap();
            }
            let run = self.shards.read(target, |shard, rows| {
                pass.next_run(&context, self, now_ms, |rule| shard.has_rule_run(rows, session, rule, context.anchor))
            });
            let Some(run) = run else { break };
            self.shards.apply(Command::RunRule { session, site: SITE, run: Box::new(run) });
            pass.advance();
        }
    }
}

impl RuleSite for Site {
    fn name(&self) -> Option<String> {
        Some("Shop".into())
    }

    fn agent_name(&self, agent: AgentId) -> Option<String> {
        Some(agent.to_string())
    }

    fn is_assignable(&self, _: AgentId) -> bool {
        true
    }

    fn label_spelling(&self, label: &str) -> String {
        label.to_owned()
    }
}

fn rule(name: &str, trigger: Trigger, conditions: Vec<Condition>, action: RuleAction) -> Rule {
    Rule { name: name.into(), order: 0, trigger, after_ms: 0, since_ms: 0, conditions, actions: vec![action] }
}

fn is(fact: &str, any: &[&str]) -> Condition {
    let test = Predicate::Is(any.iter().map(ToString::to_string).collect());
    Condition { fact: fact.into(), test }
}

fn contains(fact: &str, part: &str) -> Condition {
    Condition { fact: fact.into(), test: Predicate::Contains(part.into()) }
}
