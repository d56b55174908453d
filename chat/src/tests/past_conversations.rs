//! Tests that a conversation stays listed after its visitor has returned or signed in.

use super::reports::{act, agent, label};
use super::world::*;
use crate::automation::{Rule, RuleSite};
use crate::inbox::entry::InboxEntry;
use crate::state::keys;
use crate::state::rows::InboxRow;
use crate::{InboxFilter, InboxOrder, ListedConversation, NumberKey, PastConversationRow, Reply, RowKind};
use proto::ids::{AgentId, SiteId};
use proto::log::command::{Command, Party};
use proto::model::action::Act;
use proto::model::automation::{AutomationTrigger as Trigger, RuleAction};
use proto::model::desk::{Channel, Condition, Predicate};
use proto::model::ticket::TicketChange;
use proto::peer::report::{ConversationSummary, ConversationTimes};
use proto::peer::search::Standing;
use std::cmp::Reverse;

const ANN: u64 = 4;
const DAY_MS: u64 = 86_400_000;
const TOKEN: [u8; 32] = [1; 32];

pub(super) fn golden_lines() -> Vec<(&'static str, Vec<u8>)> {
    let row = InboxRow {
        last_ms: 9,
        waiting_since_ms: 0,
        standing: Standing::Closed,
        agent: Some(AgentId(4)),
        team: None,
        labels: vec!["vip".into()],
        channel: Channel(0),
        score: 5,
        search_text: String::new(),
    };
    let times = ConversationTimes {
        opened_ms: 1,
        resolved_ms: Some(8),
        first_response_ms: Some(2),
        from_visitors: 3,
        from_agents: 4,
        score: Some(5),
    };
    let past = PastConversationRow {
        site: SiteId(7),
        session: session(300),
        conversation: 2,
        last_seq: 6,
        entry: InboxEntry { row, mailbox: None, is_waiting_for_customer: false },
        times: Some(times),
        is_spam: true,
    };
    vec![
        ("past conversation key", keys::past_conversation(session(300), 2)),
        ("past by time key", keys::past_by_time(SiteId(7), (Reverse(258), session(300), 2))),
        ("past conversation", proto::codec::encode(&past)),
        ("earlier number key", keys::number((SiteId(7), NumberKey::Earlier(session(300), 2)))),
    ]
}

fn site(version: u16) -> World {
    let mut world = World::single_shard();
    let visitor = proto::ids::VisitorId(1);
    let open = Command::OpenSession { session: session(1), site: SITE, visitor, token: TOKEN };
    for command in [Command::SetShardVersion { version }, login(ANN), presence(ANN, true), open] {
        world.at(1_000, command);
    }
    world
}

/// On day `n`, the visitor has their conversation `n`. Ann answers after 5 s, labels it and closes it after 20 s. The
/// visitor rates it `n` after 30 s.
fn chat_on_day(world: &mut World, n: u64) {
    let rate = Act::Rate { conversation: n, score: n as u8, comment: format!("comment {n}") };
    for (second, command) in [
        (0, say(1, Party::Visitor, n, "hello")),
        (5, say(1, agent(ANN), n, "good day")),
        (6, act(1, agent(ANN), &format!("label {n}"), label(&format!("day {n}"), true))),
        (20, close(1, agent(ANN))),
        (30, act(1, Party::Visitor, &format!("rate {n}"), rate)),
    ] {
        let reply = world.at(n * DAY_MS + second * 1_000, command);
        assert!(!matches!(reply, Reply::Rejected(_)), "{second}: {reply:?}");
    }
}

/// Reads all pages, one conversation at a time.
fn list(world: &World, filter: &InboxFilter) -> Vec<ConversationSummary> {
    let mut found = Vec::new();
    let mut after = None;
    loop {
        let (page, next) = world.shard.past_conversation_reader(SITE).page(&world.rows, filter, after, 1).unwrap();
        found.extend(page.iter().filter_map(|row| world.shard.describe_past_conversation(&world.rows, row).unwrap()));
        after = next;
        if after.is_none() {
            return found;
        }
    }
}

fn numbers(world: &World, filter: InboxFilter) -> Vec<u64> {
    list(world, &filter).iter().map(|summary| summary.conversation).collect()
}

#[test]
fn earlier_conversations_keep_their_period_rating_and_ticket_number() {
    for last_stored_day in 0..=4 {
        let mut world = site(7);
        for day in 1..=4 {
            chat_on_day(&mut world, day);
            if day <= last_stored_day {
                world.checkpoint_and_evict();
            }
        }
        let all = InboxFilter::all(SITE);
        assert_eq!(numbers(&world, all.clone()), [3, 2, 1]);
        assert_eq!(numbers(&world, InboxFilter { label: Some("day 1".into()), ..all.clone() }), [1]);
        assert!(numbers(&world, InboxFilter { agent: Some(AgentId(5)), ..all.clone() }).is_empty());

        let second_day = list(&world, &InboxFilter { from_ms: Some(2 * DAY_MS), to_ms: Some(3 * DAY_MS), ..all });
        let [past] = second_day.as_slice() else { panic!("{second_day:?}") };
        assert_eq!((past.state, past.agent, past.at_ms), (Standing::Closed, Some(AgentId(ANN)), 2 * DAY_MS + 30_000));
        assert_eq!((past.score, past.comment.as_deref()), (Some(2), Some("comment 2")));
        let times = past.times.unwrap();
        assert_eq!((times.opened_ms, times.first_response_ms), (2 * DAY_MS, Some(5_000)));
        assert_eq!((times.resolved_ms, times.from_visitors, times.from_agents), (Some(2 * DAY_MS + 20_000), 1, 1));

        let tickets = [1, 2, 3, 4, 5].map(|n| world.shard.number_of(&world.rows, SITE, session(1), n).unwrap());
        assert_eq!(tickets, [Some(1), Some(2), Some(3), Some(4), None]);
    }
}

#[test]
fn rule_on_a_new_conversation_sees_the_labels_of_earlier_ones() {
    let mut world = site(7);
    chat_on_day(&mut world, 1);
    chat_on_day(&mut world, 2);
    world.checkpoint_and_evict();
    world.at(3 * DAY_MS, say(1, Party::Visitor, 3, "hello"));
    let labels = |site| world.shard.labels_of(&world.rows, site, &[session(1)]).unwrap();
    assert_eq!(Vec::from_iter(labels(SITE)), ["day 1", "day 2"]);
    assert!(labels(SiteId(99)).is_empty());

    let anchors = world.shard.recent_anchors(&world.rows, session(1), Trigger::VisitorStarted, 9).unwrap();
    let mut context = world.shard.rule_context(&world.rows, session(1), Some(anchors[0])).unwrap().unwrap();
    context.earlier_labels = labels(SITE);
    let runs = |trigger, label: &str| {
        let conditions = vec![Condition { fact: "label".into(), test: Predicate::Is(vec![label.into()]) }];
        let actions = Vec::new();
        let rule = Rule { name: "VIP".into(), order: 0, trigger, after_ms: 0, since_ms: 0, conditions, actions };
        rule.due_ms(&context).is_some()
    };
    assert!(runs(Trigger::VisitorStarted, "Day 1") && runs(Trigger::VisitorOpened, "day 2"));
    assert!(!runs(Trigger::VisitorStarted, "day 9") && !runs(Trigger::VisitorMessage, "day 1"));
}

struct UnnamedSite;

impl RuleSite for UnnamedSite {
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

#[test]
fn rule_says_nothing_if_only_an_undisclosed_earlier_label_matches() {
    let mut world = site(7);
    world.at(DAY_MS, say(1, Party::Visitor, 1, "hello"));
    let anchors = world.shard.recent_anchors(&world.rows, session(1), Trigger::VisitorStarted, 9).unwrap();
    let mut context = world.shard.rule_context(&world.rows, session(1), Some(anchors[0])).unwrap().unwrap();
    let rule = Rule {
        name: "VIP".into(),
        order: 0,
        trigger: Trigger::VisitorStarted,
        after_ms: 0,
        since_ms: 0,
        conditions: vec![Condition { fact: "label".into(), test: Predicate::Is(vec!["vip".into()]) }],
        actions: vec![RuleAction::Say("Welcome back".into())],
    };
    // Another thread has the label. The sender is not verified, so only the labels of their own session are disclosed.
    context.earlier_labels = ["vip".to_owned(), "billing".to_owned()].into();
    context.disclosed_labels = ["billing".to_owned()].into();
    assert!(rule.due_ms(&context).is_some());
    let actions = rule.actions(&UnnamedSite, &context);
    assert!(matches!(&actions[..], [RuleAction::Note(note)] if note.contains("not verified")), "{actions:?}");

    context.disclosed_labels = context.earlier_labels.clone();
    assert_eq!(rule.actions(&UnnamedSite, &context), rule.actions);

    let mut mistyped = rule;
    mistyped.actions = vec![RuleAction::Say("Hi {{customer.name}}, got it.".into())];
    assert_eq!(mistyped.actions(&UnnamedSite, &context), [RuleAction::Say(String::new())], "the reply is skipped");
}

#[test]
fn earlier_conversation_stays_marked_as_spam() {
    let mut world = site(7);
    world.at(2_000, say(1, Party::Visitor, 1, "cheap watches"));
    let change = TicketChange::Spam(true);
    let spam = Command::Ticket { session: session(1), site: SITE, by: Party::System, open: Some(1), change };
    assert_eq!(world.at(3_000, spam), Reply::Done);
    world.at(4_000, say(1, Party::Visitor, 2, "hello"));
    world.at(5_000, close(1, Party::Visitor));
    world.at(6_000, say(1, Party::Visitor, 3, "hello again"));
    world.checkpoint_and_evict();
    let marks: Vec<_> =
        list(&world, &InboxFilter::all(SITE)).iter().map(|one| (one.conversation, one.is_spam)).collect();
    assert_eq!(marks, [(2, false), (1, true)]);
}

/// Reads a list as a node does, from the index and the summaries, with one conversation on each page.
fn listed(world: &World, filter: &InboxFilter) -> Vec<ListedConversation> {
    let order = InboxOrder::Activity;
    let mut found = Vec::new();
    let mut after = None;
    loop {
        let last = world.shard.inbox_reader(SITE).page(&world.rows, filter, order, after, 1).unwrap();
        let past = world.shard.past_conversation_reader(SITE).inbox_page(&world.rows, filter, order, after, 1).unwrap();
        after = last.positions.into_iter().chain(past.positions).min();
        let Some(position) = after else { return found };
        found.extend(world.shard.listed_conversation(&world.rows, position, filter).unwrap());
    }
}

#[test]
fn lists_show_each_conversation_that_matches() {
    let resolved = InboxFilter { standings: vec![Standing::Closed], ..InboxFilter::all(SITE) };
    let rated = InboxFilter { rating: Some((1, 5)), ..InboxFilter::all(SITE) };
    let scores = |world: &World, filter: &InboxFilter| -> Vec<(u64, Option<u8>)> {
        listed(world, filter).iter().map(|one| (one.line.conversation, one.line.score)).collect()
    };
    let mut world = site(7);
    chat_on_day(&mut world, 1);
    assert_eq!(scores(&world, &resolved), [(1, Some(1))]);
    assert_eq!(scores(&world, &rated), [(1, Some(1))]);
    let first = listed(&world, &resolved);

    world.at(2 * DAY_MS, say(1, Party::Visitor, 2, "one more thing"));
    assert_eq!(scores(&world, &resolved), [(1, Some(1))]);
    world.at(2 * DAY_MS, close(1, Party::Visitor));
    assert_eq!(scores(&world, &resolved), [(2, None), (1, Some(1))]);
    assert_eq!(scores(&world, &rated), [(1, Some(1))]);

    for n in [3, 4] {
        world.at(n * DAY_MS, say(1, Party::Visitor, n, "cheap watches"));
        let change = TicketChange::Spam(true);
        let spam = Command::Ticket { session: session(1), site: SITE, by: Party::System, open: Some(n), change };
        assert_eq!(world.at(n * DAY_MS, spam), Reply::Done);

        assert_eq!(scores(&world, &resolved), [(2, None), (1, Some(1))]);
        let line = listed(&world, &resolved).remove(0).line;
        assert_eq!((line.text.as_str(), line.at_ms, line.comment), ("one more thing", 2 * DAY_MS, None));
        assert_eq!(scores(&world, &rated), [(1, Some(1))]);
        let ListedConversation { line, last_seq } = listed(&world, &rated).remove(0);
        assert_eq!((line.text.as_str(), line.agent, last_seq), ("good day", Some(AgentId(ANN)), first[0].last_seq));
        assert_eq!(line.comment.as_deref(), Some("comment 1"));

        let labelled = InboxFilter { label: Some("day 1".into()), ..resolved.clone() };
        assert_eq!(scores(&world, &labelled), [(1, Some(1))]);
        let today = InboxFilter { from_ms: Some(n * DAY_MS), ..resolved.clone() };
        assert!(listed(&world, &today).is_empty());
        world.checkpoint_and_evict();
    }
}

#[test]
fn pages_separate_conversations_that_ended_in_the_same_millisecond() {
    let resolved = InboxFilter { standings: vec![Standing::Closed], ..InboxFilter::all(SITE) };
    let mut world = site(7);
    for n in 1..=3 {
        world.at(DAY_MS, say(1, Party::Visitor, n, "hello"));
        world.at(DAY_MS, close(1, Party::Visitor));
    }
    for _ in 0..2 {
        let numbers: Vec<u64> = listed(&world, &resolved).iter().map(|one| one.line.conversation).collect();
        assert_eq!(numbers, [3, 1, 2]);
        world.checkpoint_and_evict();
    }
}

#[test]
fn reopened_conversation_keeps_its_start_first_response_and_counts() {
    let times = |world: &World| {
        let times = world.shard.conversation_times(&world.rows, SITE, session(1)).unwrap().unwrap();
        (times.opened_ms, times.first_response_ms, times.from_visitors, times.from_agents)
    };
    for (version, expected) in [(6, (3 * DAY_MS, None, 1, 1)), (7, (DAY_MS, Some(5_000), 3, 3))] {
        let mut world = site(version);
        chat_on_day(&mut world, 1);
        for day in [2, 3] {
            let reopen = act(1, agent(ANN), &format!("reopen {day}"), Act::Reopen { conversation: 1 });
            for command in
                [reopen, say(1, Party::Visitor, day, "more"), say(1, agent(ANN), day, "yes"), close(1, agent(ANN))]
            {
                let reply = world.at(day * DAY_MS, command);
                assert!(!matches!(reply, Reply::Rejected(_)), "{reply:?}");
            }
            world.checkpoint_and_evict();
        }
        assert_eq!(times(&world), expected, "version {version}");
        world.at(4 * DAY_MS, say(1, Party::Visitor, 4, "another question"));
        assert_eq!(times(&world), (4 * DAY_MS, None, 1, 0));
    }
}

#[test]
fn unrated_conversation_does_not_take_an_earlier_rating() {
    let mut world = site(7);
    chat_on_day(&mut world, 1);
    world.at(2 * DAY_MS, say(1, Party::Visitor, 2, "again"));
    world.at(2 * DAY_MS, close(1, Party::Visitor));
    world.at(3 * DAY_MS, say(1, Party::Visitor, 3, "once more"));
    let ratings: Vec<_> =
        list(&world, &InboxFilter::all(SITE)).into_iter().map(|one| (one.score, one.comment)).collect();
    assert_eq!(ratings, [(None, None), (Some(1), Some("comment 1".to_owned()))]);
}

#[test]
fn signing_in_keeps_a_closed_conversation_and_does_not_double_an_open_one() {
    for is_open in [false, true] {
        let mut world = site(7);
        chat_on_day(&mut world, 1);
        if is_open {
            world.at(2 * DAY_MS, say(1, Party::Visitor, 2, "again"));
        }
        world.at(2 * DAY_MS, open(2));
        let reply = world.at(2 * DAY_MS, Command::Merge { session: session(1), token: TOKEN, into: session(2) });
        assert_eq!(reply, Reply::Done);
        assert_eq!(world.shard.inbox_summary(&world.rows, session(1)).unwrap(), None);
        assert_eq!(numbers(&world, InboxFilter::all(SITE)), [1]);
    }
}

#[test]
fn summary_is_deleted_with_the_events_of_its_conversation() {
    for is_stored in [false, true] {
        let mut world = site(7);
        chat_on_day(&mut world, 1);
        let first_end = world.shard.session(&world.rows, session(1)).unwrap().unwrap().head;
        (2..=3).for_each(|day| chat_on_day(&mut world, day));
        if is_stored {
            world.checkpoint_and_evict();
        }
        world.at(4 * DAY_MS, Command::Erase { session: session(1), upto: first_end, forget: false });
        assert_eq!(numbers(&world, InboxFilter::all(SITE)), [2]);
        world.at(4 * DAY_MS, Command::Erase { session: session(1), upto: u64::MAX, forget: false });
        chat_on_day(&mut world, 4);
        world.checkpoint_and_evict();
        assert_eq!(world.rows.count(RowKind::PastConversation as u8), 0);
    }
}

#[test]
fn version_6_stores_no_summary_but_its_last_conversation_is_kept_after_the_upgrade() {
    let mut world = site(6);
    (1..=2).for_each(|day| chat_on_day(&mut world, day));
    world.checkpoint_and_evict();
    assert_eq!(world.rows.count(RowKind::PastConversation as u8), 0);
    world.at(3 * DAY_MS, Command::SetShardVersion { version: 7 });
    chat_on_day(&mut world, 3);
    assert_eq!(numbers(&world, InboxFilter::all(SITE)), [2]);
    let tickets = [1, 2, 3].map(|n| world.shard.number_of(&world.rows, SITE, session(1), n).unwrap());
    assert_eq!(tickets, [None, Some(2), Some(3)]);
}
