//! Tests that a ticket survives when its visitor signs in, and that a chat becomes a ticket when its visitor leaves.

use super::bots::{BOT, answer, ask, candidate, handoff};
use super::directory::change;
use super::reports::{agent, all};
use super::reports_sla::{ANN, MINUTE_MS, VISITOR, set_sla};
use super::world::*;
use crate::desk::rules::SEAT_DEFAULT;
use crate::session::identity::carried::CarriedTicket;
use crate::session::tickets::ticket_merge::MergeSource;
use crate::state::rows::TimerRow;
use crate::{NumberKey, Rejection, Reply, SessionView, Ticket, Turn};
use proto::codec::encode;
use proto::ids::{AgentId, VisitorId};
use proto::log::command::{Command, EventBody, Party};
use proto::model::action::Act;
use proto::model::automation::{AutomationTrigger as Trigger, RuleAction, RuleRun};
use proto::model::bot::{BotAnswer, BotRecord, Step};
use proto::model::desk::SeatRules;
use proto::model::dialog::{ChoiceTarget, DialogRecord, DialogStep};
use proto::model::directory::DirectoryChange;
use proto::model::ownership::{OwnershipChange, OwnershipRules};
use proto::model::ticket::{Priority, TicketChange};
use proto::peer::report::ReportKind;
use proto::peer::search::Standing;

/// The session of the signed-in visitor. Session 1 is their anonymous one.
const OWN: u128 = 9;

pub(super) fn golden_lines() -> Vec<(&'static str, Vec<u8>)> {
    let stats = super::golden_side::stats_row();
    let sources = vec![MergeSource { session: session(300), people: vec!["n@a.org".into()] }];
    let carried =
        CarriedTicket { labels: vec!["vip".into()], priority: Priority::High, stats, sources, ..Default::default() };
    vec![("carried ticket", encode(&carried)), ("due merge restored", encode(&TimerRow::MergeRestored))]
}

/// Ann has one chat slot, and is offline.
fn site() -> World {
    let mut world = World::single_shard();
    let rules = SeatRules { capacity: 1, ..SEAT_DEFAULT };
    let change = OwnershipChange::Rules(OwnershipRules { is_on: true, ..OwnershipRules::default() });
    let identify = Command::Identify {
        session: session(OWN),
        site: SITE,
        visitor: VisitorId(OWN),
        token: [9; 32],
        proof: [9; 32],
        until_ms: u64::MAX,
    };
    let setup = [
        Command::SetShardVersion { version: 6 },
        login(ANN),
        Command::PutSeat { site: SITE, agent: AgentId(ANN), rules },
        set_sla(None),
        Command::Ownership { site: SITE, change },
        open(1),
        open(2),
        identify,
    ];
    world.play(false, setup.map(|command| (1, command)));
    world
}

fn sign_in() -> Command {
    Command::Merge { session: session(1), token: [7; 32], into: session(OWN) }
}

fn label(id: u128) -> Command {
    let act = Act::Label { label: "vip".into(), on: true };
    let from = Party::System;
    Command::Act { session: session(id), site: Some(SITE), from, device: "d".into(), n: 0, cid: "label".into(), act }
}

pub(super) fn mark(id: u128, by: Party, change: TicketChange) -> Command {
    Command::Ticket { session: session(id), site: SITE, by, open: Some(1), change }
}

fn view(world: &World, id: u128) -> SessionView {
    world.shard.session(&world.rows, session(id)).unwrap().unwrap()
}

fn ticket(world: &World, id: u128) -> Ticket {
    world.shard.ticket(&world.rows, SITE, session(id)).unwrap().unwrap()
}

fn owner(world: &World, id: u128) -> Option<AgentId> {
    view(world, id).open.and_then(|open| open.agent)
}

#[test]
fn queued_chat_keeps_its_number_place_fields_and_deadline_after_signing_in() {
    let mut world = site();
    world.play(true, [(1, say(1, VISITOR, 1, "first")), (2, say(2, VISITOR, 1, "second")), (2, label(1))]);
    let deadline = world.row_of(1).sla;
    world.play(true, [(3, sign_in()), (3, sign_in())]);
    assert_eq!((world.row_of(OWN).sla, view(&world, OWN).labels), (deadline, vec!["vip".to_owned()]));
    assert_eq!(ticket(&world, OWN).turn, Turn::Owed { since_ms: MINUTE_MS });
    assert_eq!(ticket(&world, 1).merge_target, Some(session(OWN)));
    let number = world.shard.find_number(&world.rows, SITE, NumberKey::Number(1)).unwrap().unwrap();
    assert_eq!(number.session, session(OWN));
    world.play(true, [(4, presence(ANN, true)), (5, say(OWN, agent(ANN), 1, "answer"))]);
    assert_eq!((owner(&world, OWN), owner(&world, 2)), (Some(AgentId(ANN)), None));
    let report = all(&world, ReportKind::Site, 0);
    assert_eq!((report.opened, report.closed, report.first_response.sum_ms), (2, 0, 4 * MINUTE_MS));
}

#[test]
fn list_row_shows_the_unread_question_from_before_signing_in() {
    let mut world = site();
    world.play(true, [(1, say(1, VISITOR, 1, "hello")), (1, say(1, VISITOR, 2, "my parcel?")), (2, sign_in())]);
    let row = |world: &World, agent_read: u64| {
        let mut line = world.row_of(OWN);
        if let Some(earlier) = world.shard.earlier_messages(&world.rows, session(OWN)).unwrap() {
            let (_, events) =
                world.shard.events_between(&world.rows, earlier.session, (1, earlier.upto), 99).unwrap().unwrap();
            earlier.add_to(&mut line, &events, agent_read);
        }
        (line.text, line.unread)
    };
    assert_eq!(row(&world, 0), ("my parcel?".to_owned(), 2));
    assert_eq!(row(&world, view(&world, 1).head), ("my parcel?".to_owned(), 0));
    world.play(true, [(3, say(OWN, VISITOR, 1, "it is me"))]);
    assert_eq!(row(&world, 0), ("it is me".to_owned(), 3));
    world.play(true, [(4, presence(ANN, true)), (5, say(OWN, agent(ANN), 1, "answer"))]);
    assert_eq!(row(&world, 0), ("answer".to_owned(), 0));
}

#[test]
fn rules_on_elapsed_time_run_after_signing_in() {
    let mut world = site();
    world.play(true, [(1, say(1, VISITOR, 1, "my parcel?")), (2, sign_in())]);
    let context = world.shard.rule_context(&world.rows, session(OWN), None).unwrap().unwrap();
    assert_eq!(context.due_ms(Trigger::AgentSilent, 0), Some(2 * MINUTE_MS));
    assert!(context.due_ms(Trigger::SlaBreached, 0).is_some());
    let actions = vec![RuleAction::Priority(Priority::Urgent)];
    let run = Box::new(RuleRun { rule: "Escalate".into(), anchor: context.anchor, seen: context.seen, actions });
    world.play(true, [(3, Command::RunRule { session: session(OWN), site: SITE, run })]);
    assert_eq!(ticket(&world, OWN).priority, Priority::Urgent);
}

#[test]
fn silence_after_signing_in_does_not_count_from_an_earlier_conversation() {
    let mut world = site();
    world.play(true, [(1, presence(ANN, true)), (1, say(OWN, VISITOR, 1, "old question"))]);
    world.play(true, [(2, say(OWN, agent(ANN), 1, "old answer")), (2, close(OWN, Party::System))]);
    world.play(true, [(3, say(1, VISITOR, 1, "my parcel?")), (4, say(1, agent(ANN), 1, "please sign in"))]);
    world.play(true, [(5, sign_in())]);
    let context = world.shard.rule_context(&world.rows, session(OWN), None).unwrap().unwrap();
    assert_eq!(context.due_ms(Trigger::VisitorSilent, 0), Some(5 * MINUTE_MS));
}

#[test]
fn agent_at_capacity_keeps_the_chat_of_a_visitor_who_signs_in() {
    let mut world = site();
    world.play(true, [(1, presence(ANN, true)), (1, say(1, VISITOR, 1, "first")), (2, say(2, VISITOR, 1, "second"))]);
    world.play(true, [(2, mark(1, agent(ANN), TicketChange::Priority(Priority::Urgent))), (3, sign_in())]);
    assert_eq!((owner(&world, OWN), owner(&world, 2)), (Some(AgentId(ANN)), None));
    assert_eq!(ticket(&world, OWN).priority, Priority::Urgent);
    assert_eq!(world.shard.agent(&world.rows, AgentId(ANN)).unwrap().unwrap().open, [(session(OWN), 1)]);
    world.play(true, [(4, close(OWN, agent(ANN)))]);
    assert_eq!(owner(&world, 2), Some(AgentId(ANN)));
}

#[test]
fn chat_that_waits_for_the_customer_stays_snoozed_after_signing_in() {
    let mut world = site();
    world.play(true, [(1, presence(ANN, true)), (1, say(1, VISITOR, 1, "first"))]);
    world.play(true, [(2, mark(1, agent(ANN), TicketChange::Wait { seen: 9 })), (3, sign_in())]);
    assert!(ticket(&world, OWN).is_waiting && world.row_of(OWN).state == Standing::Snoozed);
    world.play(true, [(4, say(OWN, VISITOR, 1, "here it is"))]);
    assert_eq!(owner(&world, OWN), Some(AgentId(ANN)));
}

#[test]
fn open_conversation_of_the_user_gains_the_older_wait_and_the_labels() {
    let mut world = site();
    world.play(
        true,
        [(1, say(1, VISITOR, 1, "first")), (1, label(1)), (2, say(OWN, VISITOR, 1, "again")), (3, sign_in())],
    );
    assert_eq!(ticket(&world, OWN).turn, Turn::Owed { since_ms: MINUTE_MS });
    assert_eq!((view(&world, OWN).conversations, view(&world, OWN).labels), (1, vec!["vip".to_owned()]));
    assert_eq!(world.shard.desk(&world.rows, SITE).unwrap().queue_len, 1);
}

#[test]
fn number_of_a_bots_conversation_survives_a_sign_in_and_the_handoff() {
    let mut world = site();
    let issue = || change(DirectoryChange::IssueNumber { session: session(1), conversation: 1 });
    let number = |world: &World, key| world.shard.find_number(&world.rows, SITE, key).unwrap().map(|row| row.number);
    world.play(true, [(1, ask(1, "q")), (1, answer(1, 1)), (1, issue()), (1, issue()), (1, sign_in())]);
    assert_eq!(number(&world, NumberKey::Session(session(OWN))), Some(1));
    assert_eq!(world.shard.desk(&world.rows, SITE).unwrap().queue_len, 0);
    world.play(true, [(1, handoff(OWN, u64::MAX))]);
    assert_eq!(world.shard.desk(&world.rows, SITE).unwrap().queue_len, 1);
    assert_eq!([NumberKey::Session(session(OWN)), NumberKey::Last].map(|key| number(&world, key)), [Some(1); 2]);
}

#[test]
fn bot_that_asked_for_a_sign_in_continues_its_flow() {
    let mut world = site();
    let (device, cid, text) = ("d".into(), "q".into(), "my parcel".into());
    let bots = [candidate(BOT)].into();
    let ask = Command::SendOpening {
        session: session(1),
        device,
        n: 0,
        cid,
        text,
        reply_to: None,
        attachments: vec![],
        bots,
    };
    let record = BotRecord {
        question_seq: 1,
        step: Some(Step::Knowledge),
        entries: vec!["Parcel".into()],
        ..Default::default()
    };
    let answer = BotAnswer { text: "Please sign in".into(), is_clarification: true, record, ..BotAnswer::default() };
    let dialog = DialogRecord { choices: vec![ChoiceTarget::Person], ..DialogRecord::default() };
    let turn = Command::BotTurn { session: session(1), bot: BOT, answer: Box::new(answer), dialog: Box::new(dialog) };
    world.play(true, [(1, ask), (1, turn), (1, sign_in())]);
    let (view, events) = world.shard.bot_input(&world.rows, session(OWN), 100).unwrap().unwrap();
    let bot = view.bot.unwrap();
    let last = events.last().unwrap();
    assert!(matches!(&last.body, EventBody::BotTurn(turn) if turn.dialog.step == DialogStep::SignedIn), "{events:?}");
    assert!(bot.asked_seq == last.seq && bot.answered_seq < last.seq);
    assert_eq!(world.shard.desk(&world.rows, SITE).unwrap().queue_len, 0);
}

#[test]
fn chat_whose_visitor_left_frees_its_slot_and_keeps_its_offline_owner_until_they_return() {
    let mut world = site();
    let left = |id, has_left| Command::LeftChat { session: session(id), has_left };
    world.play(true, [(1, presence(ANN, true)), (1, say(1, VISITOR, 1, "first")), (1, say(2, VISITOR, 1, "second"))]);
    assert_eq!(owner(&world, 2), None);
    world.play(true, [(3, left(1, true))]);
    assert_eq!(owner(&world, 2), Some(AgentId(ANN)));
    world.play(true, [(4, presence(ANN, false)), (20, Command::Tick), (30, Command::Tick)]);
    assert_eq!((owner(&world, 1), owner(&world, 2)), (Some(AgentId(ANN)), None));
    world.play(true, [(31, say(1, VISITOR, 2, "I am back"))]);
    assert_eq!((owner(&world, 1), ticket(&world, 1).has_left), (None, false));
}

#[test]
fn first_agent_online_gets_only_some_of_the_nights_chats() {
    let mut world = site();
    for id in 20..40 {
        let left = Command::LeftChat { session: session(id), has_left: true };
        world.play(false, [(1, open(id)), (1, say(id, VISITOR, 1, "hello")), (1, left)]);
    }
    let assigned = |world: &World| (20..40).filter(|id| owner(world, *id).is_some()).count();
    world.play(true, [(9, presence(ANN, true))]);
    assert_eq!(assigned(&world), 5 + 1, "the ticket limit and the chat slot");
    world.play(true, [(10, say(20, agent(ANN), 1, "answer"))]);
    assert_eq!(assigned(&world), 7);
}

#[test]
fn chat_can_be_transferred_to_an_offline_agent_only_after_its_visitor_left() {
    const BOB: u64 = 5;
    let mut world = site();
    let setup = [login(BOB), presence(BOB, true), presence(BOB, false), presence(ANN, true), say(1, VISITOR, 1, "hi")];
    world.play(true, setup.map(|command| (1, command)));
    let agent = AgentId(ANN);
    let to = AgentId(BOB);
    let transfer = Command::Transfer { site: SITE, agent, session: session(1), conversation: 1, part: 0, to };
    assert_eq!(world.reply(transfer.clone()), Reply::Rejected(Rejection::AgentNotOnline));
    world.play(
        true,
        [(4, Command::LeftChat { session: session(1), has_left: true }), (5, transfer), (30, Command::Tick)],
    );
    assert_eq!(owner(&world, 1), Some(to));
}

#[test]
fn linked_chats_list_each_other() {
    let mut world = site();
    let link = Command::LinkTicket { session: session(1), site: SITE, other: session(2) };
    world.play(
        true,
        [(1, say(1, VISITOR, 1, "first")), (1, say(2, VISITOR, 1, "second")), (2, link.clone()), (2, link)],
    );
    assert_eq!([1, 2].map(|id| ticket(&world, id).linked), [[session(2)], [session(1)]]);
}
