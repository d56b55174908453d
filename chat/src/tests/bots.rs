//! Tests of the bot rules: which bot takes a conversation, one answer per question, handoffs, timers, reports and the
//! review queue.

use super::reports::hourly_sums;
use super::reports_drilldown::{assert_lists_match_figures, of_site};
use super::world::*;
use crate::limits::{KNOWLEDGE_MAX, RESOURCE_ITEMS_MAX};
use crate::{HistoryRange, Reconciliation, Rejection, Reply, Review, SessionView, Shard, Ticket};
use proptest::prelude::*;
use proto::ids::{AgentId, BotId, SessionId, ShardId, TeamId};
use proto::log::command::{Command, EventBody, Mail, Party};
use proto::model::action::{Act, Whose};
use proto::model::bot::{BotAnswer, BotCandidate, BotParameters, BotRecord, HandoffReason, Step};
use proto::model::desk::{About, Condition, Predicate};
use proto::model::dialog::{DialogRecord, DialogStep};
use proto::model::resources::ItemKind;
use proto::peer::drilldown::DrilldownMetric::{BotConfirmed, BotConversations, BotHandedOff, BotResolved};
use proto::peer::report::{Metrics, ReportKind};
use proto::peer::search::Standing;

pub(super) const BOT: BotId = BotId(7);
const ANN: AgentId = AgentId(1);
const ANSWER_MS: u32 = 5_000;
const IDLE_MS: u32 = 20_000;
const COOLDOWN_MS: u64 = 500;

pub(super) fn candidate(bot: BotId) -> BotCandidate {
    let terms = BotParameters { bot, name: "Helper".into(), answer_ms: ANSWER_MS, idle_ms: IDLE_MS, team: None };
    BotCandidate { when: Vec::new(), cooldown_ms: COOLDOWN_MS, terms }
}

fn ask_with(id: u128, cid: &str, bots: Vec<BotCandidate>) -> Command {
    let (session, device, cid, text, bots) = (session(id), "d".into(), cid.into(), "why?".into(), bots.into());
    Command::SendOpening { session, device, n: 0, cid, text, reply_to: None, attachments: Vec::new(), bots }
}

pub(super) fn ask(id: u128, cid: &str) -> Command {
    ask_with(id, cid, vec![candidate(BOT)])
}

fn answer_with(id: u128, question_seq: u64, step: Step, change: impl FnOnce(&mut BotAnswer)) -> Command {
    let record = BotRecord { question_seq, step: Some(step), entries: vec!["Returns".into()], ..BotRecord::default() };
    let mut answer = BotAnswer { text: "Because.".into(), record, ..BotAnswer::default() };
    change(&mut answer);
    Command::BotAnswer { session: session(id), bot: BOT, answer: Box::new(answer) }
}

pub(super) fn answer(id: u128, question_seq: u64) -> Command {
    answer_with(id, question_seq, Step::Knowledge, |_| {})
}

pub(super) fn handoff(id: u128, seen: u64) -> Command {
    Command::Handoff { session: session(id), seen, reason: HandoffReason::Requested }
}

/// Random commands about bots, for the tests of checkpoints.
pub(super) fn commands(sessions: u128) -> impl Strategy<Value = Command> {
    let ends = prop_oneof![4 => Just((None, None)), 1 => Just((Some(HandoffReason::LowConfidence), None)), 1 => Just((None, Some(String::new())))];
    prop_oneof![
        3 => (0..sessions, 0..60_u8).prop_map(|(id, cid)| ask(id, &format!("ask {cid}"))),
        4 => (0..sessions, 1..8_u64, ends).prop_map(|(id, seq, (handoff, close))| {
            answer_with(id, seq, Step::Knowledge, |answer| (answer.record.handoff, answer.close) = (handoff, close))
        }),
        1 => (0..sessions, 0..9_u64).prop_map(|(id, seen)| handoff(id, seen)),
    ]
}

/// A shard with an agent who is online, and a visitor whose first message has seq 1 and is with the bot.
fn with_question() -> World {
    let mut world = World::single_shard();
    [Command::SetShardVersion { version: 4 }, open(1), login(1), presence(1, true), ask(1, "q1")]
        .into_iter()
        .for_each(|command| drop(world.apply(command)));
    world.deliver_all();
    world
}

fn view(world: &World) -> SessionView {
    world.shard.session(&world.rows, session(1)).unwrap().unwrap()
}

/// The session's events, one word for each.
fn event_summary(world: &World) -> String {
    let page = world.shard.history(&world.rows, session(1), HistoryRange::After(0), usize::MAX, usize::MAX);
    let word = |body: &EventBody| match body {
        EventBody::Message { from: Party::Bot(_), .. } | EventBody::Act { act: Act::Ask { .. }, .. } => "answer",
        EventBody::Message { from: Party::Visitor, .. } => "question",
        EventBody::Message { .. } => "reply",
        EventBody::BotRecord { record, .. } => record.handoff.map_or("record", HandoffReason::name),
        EventBody::Queued { .. } => "queued",
        EventBody::Assigned { .. } => "assigned",
        EventBody::Closed { .. } => "closed",
        _ => "act",
    };
    page.unwrap().unwrap().events.iter().map(|event| word(&event.body)).collect::<Vec<_>>().join(" ")
}

fn wait(world: &mut World, ms: u32) {
    world.now_ms += u64::from(ms);
    world.apply(Command::Tick);
    world.deliver_all();
}

fn metrics(world: &World, kind: ReportKind) -> Metrics {
    let mut sum = Metrics::default();
    hourly_sums(world, kind).iter().for_each(|hour| sum.merge(&hour.metrics));
    sum
}

#[test]
fn question_is_answered_once_without_involving_the_desk() {
    let mut world = with_question();
    assert_eq!(world.reply(answer(1, 2)), Reply::Rejected(Rejection::TargetInvalid));
    for _ in 0..2 {
        assert_eq!(world.reply(answer(1, 1)), Reply::Done);
        world.checkpoint_and_evict();
    }
    assert_eq!((event_summary(&world).as_str(), view(&world).standing), ("question answer record", Standing::Bot));
    assert_eq!(world.shard.desk(&world.rows, SITE).unwrap().queue_len, 0);
    let listed = world.shard.find_sessions(&world.rows, None, 10, |_| true).unwrap().sessions;
    assert_eq!(listed[0].standing, Standing::Bot);
}

#[test]
fn bot_is_silent_after_handoff_takeover_and_close() {
    let take_over = Command::ReassignIfUnchanged { session: session(1), agent: ANN, seen: 1 };
    let release = Command::Release { session: session(1), by: Party::System, seen: 1, team: None };
    for (end, expected) in [
        (handoff(1, 1), "question queued requested assigned"),
        (take_over, "question queued taken_over assigned"),
        (release, "question queued taken_over assigned"),
        (close(1, Party::Visitor), "question closed"),
    ] {
        let mut world = with_question();
        for _ in 0..2 {
            world.apply(end.clone());
            assert_eq!(world.reply(answer(1, 1)), Reply::Rejected(Rejection::Changed));
        }
        wait(&mut world, 2 * IDLE_MS);
        assert_eq!(event_summary(&world), expected);
        let seats = world.shard.desk(&world.rows, SITE).unwrap().seats;
        assert_eq!(seats[0].open, u32::from(expected.ends_with("assigned")), "{expected}");
        assert_eq!(world.shard.bot_conversations(), Some(Vec::new()));
    }
}

#[test]
fn follow_up_keeps_the_deadline_and_a_timeout_hands_off() {
    let mut world = with_question();
    wait(&mut world, ANSWER_MS - 100);
    world.apply(ask(1, "q2"));
    assert_eq!(world.shard.bot_conversations(), Some(vec![(session(1), BOT, true)]));
    wait(&mut world, 100);
    assert_eq!(event_summary(&world), "question question queued timeout assigned");
    assert!(metrics(&world, ReportKind::Site).wait.max_ms < 100, "waiting starts at the handoff");
}

#[test]
fn idle_conversation_closes_as_resolved_and_an_unanswered_one_as_abandoned() {
    let mut world = with_question();
    world.apply(answer(1, 1));
    wait(&mut world, IDLE_MS);
    assert_eq!(event_summary(&world), "question answer record closed");
    world.apply(ask(1, "q2"));
    world.apply(close(1, Party::Visitor));
    let (site, bot) = (metrics(&world, ReportKind::Site), metrics(&world, ReportKind::Bot));
    assert_eq!((site.closed, site.abandoned, site.resolution.count), (2, 1, 0));
    assert_eq!((bot.opened, bot.from_system, bot.closed, bot.requeued), (2, 1, 1, 0));
    world.checkpoint_and_evict();
    assert_eq!(world.rows.count(b'd'), 0);
}

#[test]
fn answer_with_actions_and_a_handoff_is_atomic() {
    let mut world = with_question();
    world.apply(answer_with(1, 1, Step::Knowledge, |answer| {
        let label = |label: &str| Act::Label { label: label.into(), on: true };
        answer.acts = vec![label("damage"), label(" "), Act::Recall { seq: 1 }];
        (answer.record.handoff, answer.team) = (Some(HandoffReason::Entry), Some(TeamId(3)));
    }));
    assert_eq!(
        (event_summary(&world).as_str(), view(&world).labels),
        ("question answer act queued entry", vec!["damage".into()])
    );
    assert!(matches!(&waiting_mails(&world, ONE)[..], [Mail::RequestAssignment { request, .. }]
            if request.team == Some(TeamId(3))));
    let entry = metrics(&world, ReportKind::Entry);
    assert_eq!((entry.from_system, entry.requeued), (1, 1));
}

#[test]
fn first_matching_bot_takes_the_conversation_except_after_an_agent() {
    let mut world = with_question();
    world.apply(handoff(1, 1));
    world.deliver_all();
    let facts = vec![("page".to_owned(), "/cart".to_owned())];
    world.apply(Command::SetVisitorInfo { session: session(1), about: About { facts, ..About::default() } });
    let on_page = |bot, page: &str| BotCandidate {
        when: vec![Condition { fact: "page".into(), test: Predicate::Contains(page.into()) }],
        ..candidate(BotId(bot))
    };
    let mut next_bot = |cid: &str, after_ms: u32| {
        world.apply(close(1, Party::Visitor));
        wait(&mut world, after_ms);
        world.apply(ask_with(1, cid, vec![on_page(1, "/help"), on_page(2, "/cart"), candidate(BOT)]));
        world.deliver_all();
        // A late request from the first conversation.
        world.apply(handoff(1, 1));
        view(&world).bot.map(|bot| bot.bot)
    };
    assert_eq!(next_bot("q2", 0), None);
    assert_eq!(next_bot("q3", COOLDOWN_MS as u32), Some(BotId(2)));
}

#[test]
fn bot_never_takes_a_conversation_that_is_already_open() {
    for (is_online, expected) in [(false, Standing::Waiting), (true, Standing::Open)] {
        let mut world = World::single_shard();
        let version = Command::SetShardVersion { version: 6 };
        for command in [version, open(1), login(1), presence(1, is_online), ask_with(1, "q1", Vec::new()), ask(1, "q2")]
        {
            world.apply(command);
            world.deliver_all();
        }
        assert_eq!((view(&world).standing, view(&world).bot.is_some()), (expected, false));
        assert!(matches!(world.reply(answer(1, 1)), Reply::Rejected(_)), "{expected:?}");
    }
}

#[test]
fn invited_visitor_gets_the_agent() {
    let mut world = with_question();
    world.apply(close(1, Party::Visitor));
    let act = Act::Invite { text: "Hello".into(), until_ms: world.now_ms + 60_000 };
    let (from, device, cid) = (Party::Agent(ANN), "d".into(), "i".into());
    world.apply(Command::Act { session: session(1), site: Some(SITE), from, device, n: 0, cid, act });
    world.apply(ask(1, "q2"));
    world.deliver_all();
    assert_eq!(view(&world).open.unwrap().agent, Some(ANN));
}

#[test]
fn version_4_lists_a_question_for_review_only_after_an_agents_reply() {
    for has_reply in [false, true] {
        let mut world = with_question();
        world.apply(answer_with(1, 1, Step::Suggestions, |answer| answer.choices = vec!["Talk to a person".into()]));
        world.apply(handoff(1, 3));
        world.deliver_all();
        if has_reply {
            world.apply(say(1, Party::Agent(ANN), 1, "Like this."));
        }
        world.checkpoint_and_evict();
        world.apply(close(1, Party::Agent(ANN)));
        world.deliver_all();
        let items = world.shard.items(&world.rows, SITE, ItemKind::Review).unwrap();
        let found: Vec<_> = items
            .into_iter()
            .filter_map(Review::of)
            .map(|one| (one.session, one.question_seq, one.closed_seq))
            .collect();
        assert_eq!(found, Vec::from_iter(has_reply.then_some((session(1), 1, 8))));
    }
}

fn turn(question_seq: u64, step: Option<Step>, dialog: DialogRecord) -> Command {
    let record = BotRecord { question_seq, step, ..BotRecord::default() };
    let answer = Box::new(BotAnswer { text: "Noted.".into(), record, ..BotAnswer::default() });
    Command::BotTurn { session: session(1), bot: BOT, answer, dialog: Box::new(dialog) }
}

#[test]
fn feedback_is_counted_and_rejected_answers_are_reviewed() {
    let dialog = |step, missed_seq| DialogRecord { step, choices: Vec::new(), missed_seq };
    let helped = turn(4, None, dialog(DialogStep::Helped { is_first: true }, None));
    let not_helped = turn(4, Some(Step::Suggestions), dialog(DialogStep::NotHelped, Some(1)));
    for (commands, scores, resolved, reviewed) in [
        (vec![ask(1, "q2"), helped.clone(), helped], [0, 0, 0, 0, 1], 1, None),
        (vec![ask(1, "q2"), not_helped], [1, 0, 0, 0, 0], 0, Some(1)),
        (vec![handoff(1, 3)], [0; 5], 0, Some(1)),
    ] {
        let mut world = with_question();
        world.apply(Command::SetShardVersion { version: 5 });
        for command in [vec![answer(1, 1)], commands, vec![close(1, Party::Visitor)]].concat() {
            world.apply(command);
            world.deliver_all();
        }
        let (bot, entry) = (metrics(&world, ReportKind::Bot), metrics(&world, ReportKind::Entry));
        assert_eq!((bot.scores, entry.scores, bot.closed), (scores, scores, resolved));
        let items = world.shard.items(&world.rows, SITE, ItemKind::Review).unwrap();
        let seqs: Vec<u64> = items.into_iter().filter_map(Review::of).map(|review| review.question_seq).collect();
        assert_eq!(seqs, Vec::<u64>::from_iter(reviewed));
    }
}

#[test]
fn bot_report_counts_can_be_drilled_down_to_conversations() {
    let dialog = |step, missed_seq| DialogRecord { step, choices: Vec::new(), missed_seq };
    let helped = turn(4, None, dialog(DialogStep::Helped { is_first: true }, None));
    let not_helped = turn(4, Some(Step::Suggestions), dialog(DialogStep::NotHelped, Some(1)));
    for (feedback, resolved, confirmed) in [(helped, vec![1, 2], vec![1]), (not_helped, vec![2], vec![])] {
        let mut world = World::single_shard();
        let start = [Command::SetShardVersion { version: 5 }, open(1), open(2), open(3), open(4)];
        let first = [ask(1, "q1"), answer(1, 1), ask(1, "q2"), feedback, close(1, Party::Visitor)];
        let second = [ask(2, "q1"), answer(2, 1), close(2, Party::Visitor)];
        let others = [ask(3, "q1"), handoff(3, 1), ask_with(4, "q1", vec![candidate(BotId(8))])];
        for command in start.into_iter().chain(first).chain(second).chain(others) {
            world.apply(command);
            world.deliver_all();
            assert_lists_match_figures(&world);
            world.checkpoint_and_evict();
        }
        let sessions = |metric| {
            let mut sessions: Vec<u128> = of_site(&world, metric).into_iter().map(|(session, _)| session).collect();
            sessions.sort_unstable();
            sessions
        };
        assert_eq!(sessions(BotConversations), [1, 2, 3, 4]);
        assert_eq!(sessions(BotResolved), resolved);
        assert_eq!((sessions(BotConfirmed), sessions(BotHandedOff)), (confirmed, vec![3]));
    }
}

#[test]
fn full_review_queue_drops_its_oldest_entry() {
    let mut world = with_question();
    for seq in 1..=RESOURCE_ITEMS_MAX + 1 {
        let message = Mail::Review { site: SITE, session: SessionId(9), question_seq: seq, closed_seq: seq };
        world.apply(Command::DeliverMail { from: ShardId(9), seq, message });
    }
    let items = world.shard.items(&world.rows, SITE, ItemKind::Review).unwrap();
    let seqs: Vec<u64> = items.into_iter().filter_map(Review::of).map(|review| review.question_seq).collect();
    assert_eq!(seqs, Vec::from_iter(101..=RESOURCE_ITEMS_MAX + 1));
}

#[test]
fn restored_bot_conversation_is_handed_off_by_the_first_tick() {
    let mut world = with_question();
    world.apply(answer(1, 1));
    world.checkpoint();
    let mut all = Reconciliation::new(1);
    all.read(&world.rows).unwrap();
    let (changes, result) = all.changes(ONE, &world.rows, &|_| None).unwrap();
    world.rows.write(changes);
    world.shard = Shard::open(ONE, 1, &world.rows).unwrap();
    wait(&mut world, 0);
    assert_eq!(event_summary(&world), "question answer record queued disabled");
    assert_eq!((result.waiting, world.shard.desk(&world.rows, SITE).unwrap().queue_len), (1, 1));
}

#[test]
fn replacing_entries_is_refused_after_an_edit_and_can_be_retried() {
    let mut world = with_question();
    let mut replace = |old: Option<&str>, new: &str| {
        let items = vec![("Hours".to_owned(), old.map(|old| xxhash_rust::xxh3::xxh3_64(old.as_bytes())), new.into())];
        world.reply(Command::ReplaceResources { site: SITE, kind: ItemKind::Knowledge, items })
    };
    assert_eq!([replace(None, "a"), replace(None, "a"), replace(Some("a"), "b")], [const { Reply::Done }; 3]);
    assert_eq!([replace(None, "c"), replace(Some("a"), "c")], [const { Reply::Rejected(Rejection::Changed) }; 2]);
}

#[test]
fn knowledge_base_is_paged_from_rows_and_memory_up_to_its_limit() {
    let mut world = with_question();
    let put = |world: &mut World, numbers: std::ops::Range<u64>, text: Option<&str>| {
        let items = numbers.map(|number| (format!("entry {number}"), text.map(|text| text.repeat(200)))).collect();
        let reply = world.reply(Command::PutResources { site: SITE, kind: ItemKind::Knowledge, items });
        (reply, world.shard.bot_desk(&world.rows, SITE, 0).unwrap().revision)
    };
    let (_, first) = put(&mut world, 0..6_000, Some("a"));
    world.checkpoint_and_evict();
    assert_eq!(put(&mut world, 0..10, Some("a")), (Reply::Done, first), "nothing has changed");
    assert!(matches!(
        put(&mut world, 5_000..KNOWLEDGE_MAX.0 + 1, Some("b")).0,
        Reply::Rejected(Rejection::LimitReached(_))
    ));
    assert!(put(&mut world, 0..500, None).1 > first);
    let (mut paged, mut next, mut pages) = (Vec::new(), Some(0), 0);
    while let Some(from) = next {
        let page = world.shard.resource_page(&world.rows, SITE, ItemKind::Knowledge, from).unwrap();
        paged.extend(page.items);
        (next, pages) = (page.next, pages + 1);
    }
    paged.sort_by(|one, other| one.name.cmp(&other.name));
    assert!(pages > 3 && paged.len() == 9_500, "{pages} pages, {} entries", paged.len());
    assert_eq!(paged, world.shard.items(&world.rows, SITE, ItemKind::Knowledge).unwrap());
}

#[test]
fn token_count_resets_daily() {
    let mut world = with_question();
    let count = |world: &mut World| {
        world.apply(Command::CountTokens { site: SITE, connector: "main".into(), tokens: 40 });
        world.shard.bot_desk(&world.rows, SITE, world.now_ms).unwrap().tokens[0].1
    };
    assert_eq!((count(&mut world), count(&mut world)), (40, 80));
    world.now_ms += 86_400_000;
    assert_eq!(world.shard.bot_desk(&world.rows, SITE, world.now_ms).unwrap().tokens[0].1, 0);
    assert_eq!(count(&mut world), 40);
}

#[test]
fn bot_cannot_set_a_reserved_ticket_attribute() {
    let names = ["$imported", "$priority", "$rule", "$status", "$undelivered", "$unread"];
    let attribute = |name: &str| {
        let value = Some(if name == "$priority" { "urgent" } else { "spam" }.to_owned());
        Act::Attribute { whose: Whose::Conversation, name: name.to_owned(), value }
    };
    let shown = |world: &World| view(world).attributes.into_iter().map(|(_, name, _)| name).collect::<Vec<_>>();
    for version in [4, 5] {
        let mut world = with_question();
        world.apply(Command::SetShardVersion { version });
        let answer = answer_with(1, 1, Step::Knowledge, |answer| answer.acts = names.map(attribute).into());
        assert_eq!(world.reply(answer), Reply::Done);
        world.apply(close(1, Party::Visitor));
        let (from, act) = (Party::Agent(ANN), Act::Reopen { conversation: 1 });
        let (device, cid) = ("d".into(), "reopen".into());
        let reopen = Command::Act { session: session(1), site: Some(SITE), from, device, n: 0, cid, act };
        assert!(matches!(world.reply(reopen), Reply::Sent { .. }));
        if version == 4 {
            assert_eq!(shown(&world), names, "a replica of the earlier release keeps them all");
            world.apply(Command::SetShardVersion { version: 5 });
        }
        world.checkpoint_and_evict();
        let ticket = world.shard.ticket(&world.rows, SITE, session(1)).unwrap();
        assert_eq!(ticket, Some(Ticket { conversation: 1, ..Ticket::default() }));
        assert_eq!(shown(&world), names.map(|name| format!("_{name}")));
    }
}
