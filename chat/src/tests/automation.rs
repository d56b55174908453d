//! Tests the triggers, conditions and runs of automation rules.

use super::directory::{on_channel, thread};
use super::world::*;
use crate::automation::Rule;
use crate::desk::SEAT_DEFAULT;
use crate::limits::RULE_MESSAGES_PER_HOUR_MAX;
use crate::{HistoryRange, Rejection, Reply, RuleContext, Shard};
use proto::ids::{AgentId, TeamId, VisitorId};
use proto::log::command::{Command, EventBody, Party};
use proto::model::action::{Act, Whose};
use proto::model::automation::{AutomationTrigger as Trigger, RULE, RuleAction, RuleRun, SKIPPED};
use proto::model::channel::{ChannelChange, ReplyAddress};
use proto::model::desk::{About, Channel, Condition, Predicate, SeatRules, TeamRules};
use proto::model::sla::{SiteSla, SlaSchedule, SlaTargets};
use proto::model::ticket::Priority;
use proto::peer::report::ReportKind;
use proto::peer::search::Standing;

const ANN: Party = Party::Agent(AgentId(4));
const SALES: TeamId = TeamId(2);

/// Session 1 has written, and is queued. Ann is in no team and offline. Bob is in Sales and offline.
fn queued(about: About) -> World {
    let mut world = World::single_shard();
    let rules = Some(TeamRules { name: "Sales".into(), ..TeamRules::default() });
    for command in [
        Command::SetShardVersion { version: 5 },
        login(4),
        login(5),
        Command::PutTeam { site: SITE, team: SALES, rules },
        Command::PutSeat { site: SITE, agent: AgentId(5), rules: SeatRules { teams: vec![SALES], ..SEAT_DEFAULT } },
        open(1),
        Command::SetVisitorInfo { session: session(1), about },
        say(1, Party::Visitor, 1, "I want a REFUND"),
    ] {
        run(&mut world, command);
    }
    world
}

/// Ann has the conversation, and has replied.
fn answered() -> World {
    let mut world = queued(About::default());
    run(&mut world, presence(4, true));
    run(&mut world, say(1, ANN, 1, "Which order?"));
    world
}

/// Applies the command and its mails. Everything is then read from rows again.
fn run(world: &mut World, command: Command) -> Reply {
    let reply = world.reply(command);
    world.deliver_all();
    world.checkpoint_and_evict();
    reply
}

fn context(world: &World, anchor: Option<u64>) -> Option<RuleContext> {
    world.shard.rule_context(&world.rows, session(1), anchor).unwrap()
}

fn rule(world: &World, anchor: Option<u64>, actions: Vec<RuleAction>) -> Command {
    let RuleContext { anchor, seen, .. } = context(world, anchor).unwrap();
    let run = Box::new(RuleRun { rule: "Tidy up".into(), anchor, seen, actions });
    Command::RunRule { session: session(1), site: SITE, run }
}

fn run_rule(world: &mut World, anchor: Option<u64>, actions: Vec<RuleAction>) {
    let command = rule(world, anchor, actions);
    assert_eq!(run(world, command), Reply::Done);
}

fn view(world: &World) -> crate::SessionView {
    world.shard.session(&world.rows, session(1)).unwrap().unwrap()
}

/// The values of the attribute events with this name.
fn lines(world: &World, wanted: &str) -> Vec<String> {
    let page =
        world.shard.history(&world.rows, session(1), HistoryRange::After(0), 1_000, usize::MAX).unwrap().unwrap();
    let values = page.events.iter().filter_map(|event| match &event.body {
        EventBody::Act { act: Act::Attribute { name, value, .. }, .. } if name == wanted => value.clone(),
        _ => None,
    });
    values.collect()
}

fn resolve() -> Vec<RuleAction> {
    vec![RuleAction::Close("no reply".into())]
}

#[test]
fn rule_runs_once_per_triggering_event_across_a_restart() {
    let mut world = answered();
    let command =
        rule(&world, None, vec![RuleAction::Say("Still there?".into()), RuleAction::Priority(Priority::High)]);
    assert_eq!(run(&mut world, command.clone()), Reply::Done);
    let head = view(&world).head;
    world.shard = Shard::open(ONE, 1, &world.rows).unwrap();
    assert_eq!(run(&mut world, command), Reply::Done);
    // A new leader evaluates the rule again, and finds the same anchor.
    run_rule(&mut world, None, resolve());
    assert_eq!((view(&world).head, lines(&world, RULE)), (head, vec!["Tidy up".to_owned()]));
    assert_eq!(context(&world, None).unwrap().priority, Priority::High);
}

#[test]
fn list_shows_the_question_instead_of_a_rules_acknowledgment() {
    let mut world = queued(About::default());
    run_rule(&mut world, None, vec![RuleAction::Say("We got your request".into())]);
    assert_eq!((world.row_of(1).text.as_str(), world.row_of(1).unread), ("I want a REFUND", 1));
    run(&mut world, close(1, Party::System));
    assert_eq!(world.row_of(1).text, "We got your request");
}

#[test]
fn events_created_by_a_rule_do_not_trigger_rules() {
    let mut world = answered();
    let before = view(&world).head;
    let label = RuleAction::Label { label: "vip".into(), on: true };
    run_rule(&mut world, Some(1), vec![RuleAction::Say("refund".into()), label, RuleAction::Close(String::new())]);
    let head = view(&world).head;
    assert_eq!(head, before + 4);
    for anchor in before + 1..=head {
        assert!(context(&world, Some(anchor)).is_none());
        let forged = Box::new(RuleRun { rule: "Other".into(), anchor, seen: head, actions: resolve() });
        let reply = run(&mut world, Command::RunRule { session: session(1), site: SITE, run: forged });
        assert_eq!(reply, Reply::Rejected(Rejection::TargetInvalid));
    }
}

#[test]
fn a_reply_that_races_a_resolve_keeps_the_conversation_open() {
    for is_reply_first in [true, false] {
        let mut world = answered();
        let (command, reply) = (rule(&world, None, resolve()), say(1, Party::Visitor, 2, "Order 7"));
        if is_reply_first {
            run(&mut world, reply);
            assert_eq!(run(&mut world, command), Reply::Rejected(Rejection::Changed));
            assert_eq!(context(&world, None).unwrap().due_ms(Trigger::VisitorSilent, 0), None);
        } else {
            assert_eq!(run(&mut world, command.clone()), Reply::Done);
            assert_eq!(view(&world).standing, Standing::Closed);
            run(&mut world, reply);
            assert_eq!(run(&mut world, command), Reply::Done);
        }
        assert_eq!(view(&world).standing, Standing::Open);
    }
}

#[test]
fn retried_rule_does_not_close_a_conversation_with_a_new_reply() {
    let mut world = answered();
    let command = rule(&world, Some(1), resolve());
    run(&mut world, say(1, Party::Visitor, 2, "Order 7"));
    assert_eq!(run(&mut world, command), Reply::Rejected(Rejection::Changed));
    run_rule(&mut world, Some(1), resolve());
    assert_eq!((view(&world).standing, lines(&world, SKIPPED)), (Standing::Open, vec!["close".to_owned()]));
}

#[test]
fn only_first_messages_of_new_conversations_trigger_open_rules() {
    let mut world = queued(About::default());
    run(&mut world, say(1, Party::Visitor, 2, "Hello?"));
    let opens =
        |world: &World, seq| context(world, Some(seq)).map(|one| one.due_ms(Trigger::VisitorOpened, 0).is_some());
    assert_eq!((opens(&world, 1), opens(&world, 2)), (Some(true), Some(false)));
    run(&mut world, close(1, Party::Visitor));
    assert_eq!(context(&world, Some(3)).unwrap().due_ms(Trigger::Resolved, 0), Some(0));
    run(&mut world, say(1, Party::Visitor, 3, "Another question"));
    assert_eq!((opens(&world, 2), opens(&world, 3), opens(&world, 4)), (None, None, Some(true)));
}

#[test]
fn reply_that_reopens_an_email_thread_starts_no_new_conversation() {
    for (first, starts_again) in [(open(1), true), (thread(1), false)] {
        let mut world = World::single_shard();
        run(&mut world, Command::SetShardVersion { version: 6 });
        run(&mut world, first);
        for (n, starts) in [(1, true), (2, starts_again)] {
            let reply = run(&mut world, say(1, Party::Visitor, n, "Hello"));
            let Reply::Sent { seq, .. } = reply else { panic!("{reply:?}") };
            let context = context(&world, Some(seq)).unwrap();
            let due = [Trigger::VisitorOpened, Trigger::VisitorStarted].map(|one| context.due_ms(one, 0).is_some());
            assert_eq!(due, [true, starts]);
            run(&mut world, close(1, Party::System));
        }
    }
}

#[test]
fn reopening_restarts_the_period_of_silence() {
    let mut world = answered();
    run(&mut world, close(1, ANN));
    assert!(context(&world, None).is_none());
    world.now_ms = 900_000;
    let (device, cid, act) = ("d".into(), "reopen".into(), Act::Reopen { conversation: 1 });
    run(&mut world, Command::Act { session: session(1), site: Some(SITE), from: ANN, device, n: 0, cid, act });
    assert_eq!(context(&world, None).unwrap().due_ms(Trigger::VisitorSilent, 60_000), Some(960_001));
}

#[test]
fn the_end_of_a_snooze_restarts_the_period_of_silence() {
    let mut world = answered();
    let due_ms = |world: &World| context(world, None).unwrap().due_ms(Trigger::VisitorSilent, 60_000);
    let before = due_ms(&world);
    run_rule(&mut world, None, vec![RuleAction::Snooze { seconds: 600 }]);
    assert_eq!((view(&world).standing, due_ms(&world)), (Standing::Snoozed, before));
    world.now_ms = 900_000;
    run(&mut world, Command::Tick);
    assert_eq!(due_ms(&world), Some(960_001));
}

#[test]
fn rules_on_elapsed_time_wait_for_a_snooze_unless_they_name_it() {
    let state = |test| vec![Condition { fact: "state".into(), test }];
    let any = Condition { fact: String::new(), test: Predicate::Any(2) };
    let has_channel = Condition { fact: "channel".into(), test: Predicate::IsSet(true) };
    let conditions = [
        Vec::new(),
        state(Predicate::IsNot(vec!["bot".into()])),
        state(Predicate::Is(vec!["snoozed".into()])),
        [vec![any, has_channel], state(Predicate::Is(vec!["spam".into()]))].concat(),
    ];
    let matches = |world: &World, anchor| conditions.each_ref().map(|all| context(world, anchor).unwrap().matches(all));
    for is_answered in [true, false] {
        let mut world = answered();
        if !is_answered {
            run(&mut world, say(1, Party::Visitor, 2, "Order 7"));
        }
        let evaluated_before = rule(&world, None, resolve());
        run(&mut world, super::reports::act(1, ANN, "later", Act::Snooze { conversation: 1, until_ms: 600_000 }));
        assert_eq!(run(&mut world, evaluated_before), Reply::Rejected(Rejection::Changed));
        assert_eq!(matches(&world, None), [false, false, true, false]);
        assert_eq!(matches(&world, Some(1)), [true; 4], "rules on events still apply");
        world.now_ms = 900_000;
        run(&mut world, Command::Tick);
        assert_eq!(matches(&world, None), [true, true, false, true]);
    }
}

#[test]
fn silence_counts_while_the_agent_waits_for_the_customer() {
    let mut world = answered();
    run_rule(&mut world, None, vec![RuleAction::Wait]);
    let context = context(&world, None).unwrap();
    assert_eq!(view(&world).standing, Standing::Snoozed);
    assert!(context.matches(&[]) && context.due_ms(Trigger::VisitorSilent, 0).is_some());
}

#[test]
fn a_recalled_reply_leaves_the_visitor_unanswered() {
    let mut world = answered();
    let (device, cid, act) = ("d".into(), "undo".into(), Act::Recall { seq: view(&world).head });
    run(&mut world, Command::Act { session: session(1), site: Some(SITE), from: ANN, device, n: 0, cid, act });
    let context = context(&world, None).unwrap();
    assert_eq!((context.anchor, context.due_ms(Trigger::VisitorSilent, 0)), (1, None));
}

#[test]
fn conditions_ignore_case_and_a_page_cannot_forge_facts() {
    let facts = vec![("plan".into(), "pro".into()), ("priority".into(), "urgent".into())];
    let context = context(&queued(About { facts, ..About::default() }), Some(1)).unwrap();
    let matches = |fact: &str, part: &str| {
        context.matches(&[Condition { fact: fact.into(), test: Predicate::Contains(part.into()) }])
    };
    assert!(matches("text", "Refund") && matches("state", "queued") && matches("plan", "pro"));
    assert!(!matches("text", "invoice") && !matches("priority", "urgent") && !matches("label", "vip"));
}

#[test]
fn conditions_match_the_team_the_mailbox_and_the_subject() {
    let is = |world: &World, fact: &str, value: &str| {
        let condition = Condition { fact: fact.into(), test: Predicate::Is(vec![value.into()]) };
        context(world, None).unwrap().matches(&[condition])
    };
    let sales = SALES.to_string();
    let facts = [("mailbox", "shop"), ("subject", "Late Parcel"), ("team", sales.as_str())];
    let facts = facts.map(|(name, value)| (name.to_owned(), value.to_owned())).to_vec();
    let mut web = queued(About { facts, ..About::default() });
    assert!(is(&web, "subject", "late parcel") && !is(&web, "subject", "invoice"));
    assert!(!is(&web, "mailbox", "shop") && !is(&web, "team", &sales), "a page forged a fact");
    run_rule(&mut web, Some(1), vec![RuleAction::Queue(Some(SALES))]);
    assert!(is(&web, "team", &sales) && !is(&web, "team", &TeamId(3).to_string()));

    let mut email = World::single_shard();
    let act = Act::Attribute { whose: Whose::Conversation, name: "subject".into(), value: Some("Invoice".into()) };
    let (device, cid) = ("d".into(), "subject".into());
    for command in [
        Command::SetShardVersion { version: 5 },
        on_channel(1, "email", ("email", "mia@home.example")),
        say(1, Party::Visitor, 1, "Hello"),
        Command::Act { session: session(1), site: Some(SITE), from: Party::System, device, n: 0, cid, act },
    ] {
        let reply = run(&mut email, command);
        assert!(!matches!(reply, Reply::Rejected(_)), "{reply:?}");
    }
    assert!(is(&email, "mailbox", "Shop") && !is(&email, "mailbox", "billing"));
    assert!(is(&email, "subject", "INVOICE") && !is(&email, "subject", "late parcel"));
}

#[test]
fn conditions_see_all_parts_of_a_long_email_and_its_whole_subject() {
    let mut world = World::single_shard();
    let start = "x".repeat(crate::limits::ATTRIBUTE_BYTES_MAX);
    let to = ReplyAddress { address: "mia@home.example".into(), thread: format!("{start} urgent"), is_verified: false };
    let change =
        Box::new(ChannelChange::Open { visitor: VisitorId(1), channel: Channel::EMAIL, to, facts: Vec::new() });
    let act = Act::Attribute { whose: Whose::Conversation, name: "subject".into(), value: Some(start) };
    let device = "d".into();
    let cid = "subject".into();
    for command in [
        Command::SetShardVersion { version: 5 },
        Command::Channel { session: session(1), site: SITE, account: "shop".into(), change },
        say(1, Party::Visitor, 1, "Please cancel\r\nmy or"),
        say(1, Party::Visitor, 2, "der"),
        Command::Act { session: session(1), site: Some(SITE), from: Party::System, device, n: 0, cid, act },
    ] {
        // The parts of one email have the same time.
        let reply = world.shard.apply(&world.rows, 1_000, command).unwrap().reply;
        assert!(!matches!(reply, Reply::Rejected(_)), "{reply:?}");
    }
    let contains = |fact: &str, part: &str| Condition { fact: fact.into(), test: Predicate::Contains(part.into()) };
    let conditions = [contains("text", "cancel my order"), contains("subject", "urgent")];
    let anchors = world.shard.recent_anchors(&world.rows, session(1), Trigger::VisitorMessage, 9).unwrap();
    assert!(
        [anchors.last().copied(), None].into_iter().all(|anchor| context(&world, anchor).unwrap().matches(&conditions))
    );
}

#[test]
fn rule_on_business_hours_never_fits_before_they_are_read() {
    let mut context = context(&queued(About::default()), Some(1)).unwrap();
    let rule = Rule {
        name: "Night".into(),
        order: 0,
        trigger: Trigger::VisitorMessage,
        after_ms: 0,
        since_ms: 0,
        conditions: vec![Condition { fact: "business_hours".into(), test: Predicate::Open(false) }],
        actions: resolve(),
    };
    assert!(rule.needs_hours(&context, 0));
    for (is_site_open, fits) in [(None, false), (Some(true), false), (Some(false), true)] {
        context.is_site_open = is_site_open;
        assert_eq!(rule.fits_hours(&context), fits);
    }
}

#[test]
fn a_queued_conversation_moves_to_the_team() {
    let mut world = queued(About::default());
    run_rule(&mut world, Some(1), vec![RuleAction::Queue(Some(SALES))]);
    run(&mut world, presence(4, true));
    assert_eq!((view(&world).standing, view(&world).team), (Standing::Waiting, Some(SALES)));
    run(&mut world, presence(5, true));
    assert_eq!(view(&world).open.unwrap().agent, Some(AgentId(5)));
}

#[test]
fn transfer_moves_a_queued_conversation_to_the_team_from_version_7() {
    for (version, agent) in [(6, 4), (7, 5)] {
        let mut world = queued(About::default());
        run(&mut world, Command::SetShardVersion { version });
        // The second command is a retry.
        for _ in 0..2 {
            let transfer = Command::Release { session: session(1), by: Party::System, seen: 1, team: Some(SALES) };
            assert_eq!(run(&mut world, transfer), Reply::Done);
        }
        assert_eq!(view(&world).standing, Standing::Waiting);
        run(&mut world, presence(4, true));
        run(&mut world, presence(5, true));
        assert_eq!(view(&world).open.unwrap().agent, Some(AgentId(agent)), "version {version}");
    }
}

#[test]
fn transfer_that_races_an_assignment_reaches_the_team() {
    let mut world = queued(About::default());
    let command = rule(&world, Some(1), vec![RuleAction::Queue(Some(SALES))]);
    // The desk learns of Ann and assigns her before it learns of the transfer.
    world.apply(presence(4, true));
    assert_eq!(run(&mut world, command), Reply::Done);
    assert_eq!((view(&world).standing, view(&world).team), (Standing::Waiting, Some(SALES)));
    run(&mut world, presence(5, true));
    assert_eq!(view(&world).open.unwrap().agent, Some(AgentId(5)));
}

#[test]
fn inapplicable_actions_are_skipped_and_recorded() {
    let mut world = queued(About { channel: Channel::EMAIL, ..About::default() });
    // The email is unverified, and a conversation without an agent cannot be snoozed.
    let label = RuleAction::Label { label: "new".into(), on: true };
    run_rule(&mut world, Some(1), vec![RuleAction::Say("Thanks".into()), label, RuleAction::Wait]);
    assert_eq!((view(&world).labels, lines(&world, SKIPPED)), (vec!["new".to_owned()], vec!["say,waiting".to_owned()]));
}

#[test]
fn replies_to_an_echoing_visitor_stop_at_the_hourly_limit() {
    let mut world = queued(About::default());
    let mut echo = |n: u64, now_ms: u64| {
        world.now_ms = world.now_ms.max(now_ms);
        run(&mut world, say(1, Party::Visitor, n, "echo"));
        run_rule(&mut world, None, vec![RuleAction::Say("echo".into())]);
        lines(&world, SKIPPED).len()
    };
    let limit = RULE_MESSAGES_PER_HOUR_MAX as u64;
    assert!((2..limit + 2).all(|n| echo(n, 0) == 0));
    assert_eq!((echo(limit + 2, 0), echo(limit + 3, 4_000_000)), (1, 1));
}

#[test]
fn a_new_rule_finds_the_events_since_it_was_saved() {
    let mut world = answered();
    world.now_ms += 5_000;
    let (saved_ms, before) = (world.now_ms, world.shard.feed_head());
    run(&mut world, say(1, Party::Visitor, 2, "Order 7"));
    run(&mut world, say(1, ANN, 2, "One moment"));
    let position = |at_ms: u64| world.shard.feed_position_at(&world.rows, at_ms).unwrap();
    assert_eq!([position(0), position(saved_ms), position(u64::MAX)], [0, before, world.shard.feed_head()]);
}

#[test]
fn replies_labels_and_ratings_fire_the_matching_triggers() {
    let mut world = answered();
    let act = |from: Party, cid: &str, act: Act| {
        let (device, cid) = ("d".into(), cid.into());
        Command::Act { session: session(1), site: Some(SITE), from, device, n: 0, cid, act }
    };
    let rate = Act::Rate { conversation: 1, score: 1, comment: String::new() };
    for (command, trigger) in [
        (say(1, ANN, 2, "Hello?"), Trigger::AgentMessage),
        (act(ANN, "label", Act::Label { label: "vip".into(), on: true }), Trigger::Labeled),
        (close(1, ANN), Trigger::Resolved),
        (act(Party::Visitor, "rate", rate), Trigger::Rated),
        (act(ANN, "reopen", Act::Reopen { conversation: 1 }), Trigger::AgentOpened),
    ] {
        let seq = view(&world).head + 1;
        run(&mut world, command);
        let context = context(&world, Some(seq)).unwrap();
        assert_eq!([trigger, Trigger::VisitorMessage].map(|one| context.due_ms(one, 0)), [Some(0), None]);
    }
}

#[test]
fn sla_breach_trigger_is_due_from_the_deadline_until_an_agent_replies() {
    let mut world = queued(About::default());
    let targets = SlaTargets { first_response_s: Some(120), next_response_s: None };
    let schedule = SlaSchedule { targets, teams: Vec::new(), warning_percent: 50, open: None };
    run(&mut world, Command::SetSiteSla { site: SITE, sla: Box::new(SiteSla { schedule, channels: Vec::new() }) });
    let waiting = context(&world, None).unwrap();
    assert_eq!(waiting.due_ms(Trigger::SlaBreached, 0), Some(waiting.anchor_ms + 120_001));
    run(&mut world, presence(4, true));
    run(&mut world, say(1, ANN, 1, "Which order?"));
    assert_eq!(context(&world, None).unwrap().due_ms(Trigger::SlaBreached, 0), None);
}

#[test]
fn sla_rule_runs_once_per_breach_however_often_the_customer_writes() {
    let mut world = queued(About::default());
    let targets = SlaTargets { first_response_s: Some(120), next_response_s: Some(120) };
    let schedule = SlaSchedule { targets, teams: Vec::new(), warning_percent: 50, open: None };
    run(&mut world, Command::SetSiteSla { site: SITE, sla: Box::new(SiteSla { schedule, channels: Vec::new() }) });
    let apology = Rule {
        name: "Tidy up".into(),
        order: 0,
        trigger: Trigger::SlaBreached,
        after_ms: 0,
        since_ms: 0,
        conditions: Vec::new(),
        actions: vec![RuleAction::Say("Sorry for the wait".into())],
    };
    let applies = |world: &World, rule: &Rule| rule.due_ms(&context(world, None).unwrap()).is_some();
    world.now_ms += 121_000;
    assert!(applies(&world, &apology));
    run_rule(&mut world, None, apology.actions.clone());
    run(&mut world, say(1, Party::Visitor, 2, "Hello?"));
    assert!(!applies(&world, &apology));
    assert!(applies(&world, &Rule { name: "Escalate".into(), ..apology.clone() }));
    run(&mut world, presence(4, true));
    run(&mut world, say(1, ANN, 1, "Which order?"));
    run(&mut world, say(1, Party::Visitor, 3, "4711"));
    assert!(applies(&world, &apology));
}

#[test]
fn opening_follows_a_transfer_to_a_team_from_version_7() {
    for (version, expected) in [(6, [1, 0]), (7, [0, 1])] {
        for is_assigned in [false, true] {
            let mut world = World::single_shard();
            world.now_ms = 60_000;
            let rules = Some(TeamRules { name: "Sales".into(), ..TeamRules::default() });
            for command in [
                Command::SetShardVersion { version },
                login(4),
                presence(4, is_assigned),
                Command::PutTeam { site: SITE, team: SALES, rules },
                open(1),
                say(1, Party::Visitor, 1, "I want a refund"),
            ] {
                run(&mut world, command);
            }
            run_rule(&mut world, None, vec![RuleAction::Queue(Some(SALES))]);
            let opened = [0, 2].map(|team| super::reports::all(&world, ReportKind::Team, team).opened);
            assert_eq!(opened, expected, "version {version}, assigned: {is_assigned}");
        }
    }
}
