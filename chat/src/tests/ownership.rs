//! Tests the rows, reports and costs of ticket ownership. `chaos-tests/week` tests its behavior.

use super::reports::{agent, all};
use super::reports_sla::{ANN, MINUTE_MS, VISITOR, outcomes, set_sla};
use super::world::*;
use crate::desk::SEAT_DEFAULT;
use crate::desk::ownership::{Attendance, OwnedTicket, OwnershipRow};
use crate::reports::responses::Response;
use crate::session::channels::open_thread::OpenThreadRow;
use crate::session::tickets::ticket_merge::MergeTarget;
use crate::session::tickets::ticket_state::{TicketRow, TicketState};
use crate::session::tickets::turn::{Asker, EndedWait};
use crate::state::keys;
use crate::state::rows::{RequirementsRow, TimerRow};
use crate::{Audience, Reconciliation, Shard};
use proto::codec::encode;
use proto::ids::{AgentId, TeamId, VisitorId};
use proto::log::command::{Command, Party};
use proto::model::action::Act;
use proto::model::agent::AgentChange;
use proto::model::channel::{ChannelChange, ChannelLink, FailureReason, ReplyAddress};
use proto::model::desk::{Channel, SeatRules, SeatState};
use proto::model::open_thread::{MovedEmail, OpenThread, ReplacedAddress};
use proto::model::ownership::{Load, OwnershipChange, OwnershipRules};
use proto::model::ticket::TicketChange;
use proto::peer::report::ReportKind;

/// Version 7.
pub(super) fn open_thread_line() -> (&'static str, Vec<u8>) {
    let open = OpenThread {
        newcomers: vec![("n@a.org".into(), 5)],
        linked: vec!["m@b.org".into()],
        teammates: vec!["b@a.org".into()],
        offered_customer: Some("o@a.org".into()),
        moved: vec![MovedEmail { of: 8, last: 9, to: session(300) }],
        replaced: vec![ReplacedAddress { address: "r@a.org".into(), upto: 7, failed: vec![6] }],
        is_address_removed: true,
    };
    let row = OpenThreadRow { link: ChannelLink::default(), email: None, ticket: TicketState::default(), open };
    ("open thread", encode(&row))
}

pub(super) fn golden_lines() -> Vec<(&'static str, Vec<u8>)> {
    let agent = AgentId(4);
    let askers = vec![Asker { address: Some("n@a.org".into()), since_ms: 300 }];
    let stats = super::golden_side::stats_row();
    let response = Some(Response {
        is_answered: true,
        at_ms: 301,
        agent: Some(agent),
        team: Some(TeamId(7)),
        stats,
        tenure: None,
        due_ms: Some(302),
    });
    let ticket = TicketState {
        askers: askers.clone(),
        review_ms: Some(303),
        last_wait: Some(Box::new(EndedWait { at_ms: 301, answers: vec![5], askers, review_ms: None, response })),
        answers: vec![5],
        omits_customer: true,
        is_bouncing: false,
        rating_requested: 2,
        third_parties: vec!["f@a.org".into()],
        audiences: vec![(5, Audience { to: vec!["f@a.org".into()], ..Audience::default() })],
        original: Some(session(300)),
        is_side: true,
        linked: vec![session(301)],
        expected_agent: Some(agent),
        template: Some((6, agent)),
        merge_target: Some(Box::new(MergeTarget {
            session: session(300),
            was_open: true,
            askers: Vec::new(),
            review_ms: Some(301),
        })),
        ..TicketState::default()
    };
    let need = RequirementsRow { team: TeamId(7), priority: 1, channel: Channel::EMAIL, skills: Vec::new() };
    let owned =
        OwnedTicket { agent, conversation: 2, part: 3, need, load: Load::Idle, follow_up_ms: Some(300), waited_s: 60 };
    let attendance = Attendance { is_out_of_office: true, missed_days: 2, day_ends_ms: 300 };
    vec![
        ("ticket", encode(&TicketRow { link: ChannelLink::default(), email: None, ticket })),
        ("ownership key", keys::ownership(SITE, &[])),
        ("ownership rules", encode(&OwnershipRow::Rules(OwnershipRules::default()))),
        ("attendance", encode(&OwnershipRow::Attendance(agent, attendance))),
        ("owned ticket", encode(&OwnershipRow::Ticket(session(300), owned))),
        ("due owner check", encode(&TimerRow::CheckOwners)),
        ("due counts", encode(&TimerRow::ExpireCounts)),
    ]
    .into_iter()
    .chain(super::continuation::golden_lines())
    .chain(super::mailboxes::golden_lines())
    .collect()
}

fn change(id: u128, change: ChannelChange) -> Command {
    Command::Channel { session: session(id), site: SITE, account: "shop".into(), change: Box::new(change) }
}

fn ask(world: &mut World, minute: u64, id: u128) {
    let to = ReplyAddress { address: "m@a.org".into(), thread: String::new(), is_verified: true };
    let link =
        change(id, ChannelChange::Open { visitor: VisitorId(id), channel: Channel::EMAIL, to, facts: Vec::new() });
    world.play(false, [(minute, link), (minute, say(id, VISITOR, 1, "hello"))]);
}

/// Ann is online, and has answered this many tickets.
fn site(answered: u128) -> World {
    let mut world = World::single_shard();
    let change = OwnershipChange::Rules(OwnershipRules { is_on: true, ..OwnershipRules::default() });
    let setup = [
        Command::SetShardVersion { version: 6 },
        login(ANN),
        presence(ANN, true),
        set_sla(None),
        Command::Ownership { site: SITE, change },
    ];
    world.play(false, setup.map(|command| (1, command)));
    for id in 1..=answered {
        ask(&mut world, 1, id);
        world.play(false, [(1, say(id, agent(ANN), 1, "answer"))]);
    }
    world
}

#[test]
fn failed_answer_leaves_the_reports_until_it_is_resent() {
    let mut world = site(0);
    ask(&mut world, 1, 1);
    let deadline = world.row_of(1).sla;
    let failed = ChannelChange::Failed { seq: 3, attempt: 0, reason: FailureReason::Other, detail: String::new() };
    world.play(true, [(2, say(1, agent(ANN), 1, "answer")), (3, close(1, agent(ANN))), (4, change(1, failed))]);
    assert_eq!(world.row_of(1).sla, deadline);
    assert_eq!(outcomes(&world, ReportKind::SiteSla, 0), [0; 4]);
    assert_eq!(all(&world, ReportKind::Agent, ANN).first_response.count, 0);
    world.play(true, [(20, change(1, ChannelChange::Resend { seq: 3 }))]);
    assert_eq!(outcomes(&world, ReportKind::SiteSla, 0), [0, 1, 0, 0]);
    let times = all(&world, ReportKind::Site, 0).first_response;
    assert_eq!((times.count, times.sum_ms), (1, 19 * MINUTE_MS));
}

#[test]
fn first_response_excludes_the_time_of_waiting_for_the_customer() {
    let mut world = site(0);
    ask(&mut world, 1, 1);
    let wait = super::continuation::mark(1, agent(ANN), TicketChange::Wait { seen: 9 });
    world.play(true, [(2, wait), (500, say(1, VISITOR, 2, "the photo")), (505, say(1, agent(ANN), 1, "answer"))]);
    let times = all(&world, ReportKind::Site, 0).first_response;
    assert_eq!((times.count, times.sum_ms), (1, 5 * MINUTE_MS));
}

#[test]
fn seat_without_a_limit_shares_the_work_with_an_ordinary_one() {
    const BOB: u64 = 5;
    let mut world = site(0);
    let seat = Command::PutSeat { site: SITE, agent: AgentId(BOB), rules: SeatRules { capacity: 6, ..SEAT_DEFAULT } };
    world.play(false, [seat, login(BOB), presence(BOB, true)].map(|command| (1, command)));
    (1..=4).for_each(|id| ask(&mut world, 1, id));
    assert_eq!((1..=4).filter(|id| world.row_of(*id).agent == Some(AgentId(BOB))).count(), 2);
}

fn chat(world: &mut World, id: u128) {
    world.play(false, [(2, open(id)), (2, say(id, VISITOR, 1, "hello"))]);
}

fn assigned(world: &World, ids: std::ops::RangeInclusive<u128>) -> usize {
    ids.filter(|id| world.row_of(*id).agent.is_some()).count()
}

fn go_away(world: &mut World) {
    world.play(false, [(3, Command::AgentState { agent: AgentId(ANN), state: SeatState::Away })]);
}

#[test]
fn going_away_requeues_only_unanswered_live_chats() {
    for (version, unanswered) in [(6, 1), (7, 0)] {
        let mut world = site(0);
        world.play(false, [(1, Command::SetShardVersion { version })]);
        (1..=3).for_each(|id| chat(&mut world, id));
        ask(&mut world, 2, 4);
        world.play(false, [(2, say(2, agent(ANN), 1, "answer")), (2, say(2, VISITOR, 2, "and?"))]);
        world.play(false, [(2, Command::LeftChat { session: session(3), has_left: true })]);
        go_away(&mut world);
        assert_eq!((assigned(&world, 1..=1), assigned(&world, 2..=4)), (unanswered, 3));
        world.play(false, [(4, say(3, VISITOR, 2, "I am back"))]);
        assert_eq!(assigned(&world, 3..=3), unanswered);
    }
}

fn pass(world: &mut World, minutes: std::ops::RangeInclusive<u64>) {
    world.play(true, minutes.map(|minute| (minute, Command::Tick)));
}

#[test]
fn waiting_visitor_of_an_away_agent_is_requeued_as_unread() {
    let mut world = site(0);
    world.play(false, [(1, Command::SetShardVersion { version: 7 })]);
    for id in 1..=3 {
        chat(&mut world, id);
        world.play(false, [(2, say(id, agent(ANN), 1, "answer"))]);
    }
    let read = Command::Cursor { session: session(1), party: agent(ANN), received: 99, read: 99 };
    world.play(false, [(2, say(1, VISITOR, 2, "before")), (2, read)]);
    go_away(&mut world);
    assert_eq!((assigned(&world, 1..=3), world.row_of(1).unread), (3, 0));
    pass(&mut world, 4..=5);
    assert_eq!((assigned(&world, 1..=1), world.row_of(1).unread), (0, 1));
    pass(&mut world, 6..=20);
    world.play(false, [(20, say(2, VISITOR, 2, "after"))]);
    pass(&mut world, 21..=21);
    assert_eq!(assigned(&world, 2..=3), 2);
    pass(&mut world, 22..=23);
    assert_eq!((assigned(&world, 2..=2), assigned(&world, 3..=3)), (0, 1));
}

#[test]
fn away_agent_stays_away_when_their_socket_closes() {
    let mut world = site(0);
    world.play(false, [(1, Command::SetShardVersion { version: 7 })]);
    go_away(&mut world);
    world.play(false, [(3, Command::Agent { agent: AgentId(ANN), change: Box::new(AgentChange::Unreachable) })]);
    let desk = world.shard.desk_with_seat(&world.rows, SITE, Some(AgentId(ANN))).unwrap();
    assert_eq!(desk.seats[0].state, SeatState::Away);
}

#[test]
fn waiting_ticket_is_handed_over_and_snoozed_again_without_waking() {
    const BOB: u64 = 5;
    let mut world = site(1);
    let wait = super::continuation::mark(1, agent(ANN), TicketChange::Wait { seen: 9 });
    let hand_over = Command::ReassignIfUnchanged { session: session(1), agent: AgentId(BOB), seen: 99 };
    let setup = [Command::SetShardVersion { version: 7 }, login(BOB), presence(BOB, true), wait, hand_over];
    world.play(true, setup.map(|command| (2, command)));
    let is_waiting = |world: &World| world.shard.ticket(&world.rows, SITE, session(1)).unwrap().unwrap().is_waiting;
    assert_eq!((world.row_of(1).agent, is_waiting(&world)), (Some(AgentId(BOB)), true));
    for minute in [10, 20] {
        let snooze = Act::Snooze { conversation: 1, until_ms: minute * MINUTE_MS };
        world.play(true, [(3, super::reports::act(1, agent(BOB), &minute.to_string(), snooze))]);
    }
    pass(&mut world, 4..=19);
    assert_eq!((world.row_of(1).snoozed_until_ms, is_waiting(&world)), (Some(20 * MINUTE_MS), false));
    pass(&mut world, 20..=21);
    assert_eq!((world.row_of(1).snoozed_until_ms, world.row_of(1).agent), (None, Some(AgentId(BOB))));
}

#[test]
fn waiting_ticket_returns_to_the_queue() {
    let mut world = site(1);
    let wait = super::continuation::mark(1, agent(ANN), TicketChange::Wait { seen: 9 });
    let release = Command::Release { session: session(1), by: Party::System, seen: 99, team: None };
    let steps = [Command::SetShardVersion { version: 7 }, wait, presence(ANN, false), release];
    world.play(true, steps.map(|command| (2, command)));
    assert_eq!((world.row_of(1).snoozed_until_ms, world.row_of(1).agent), (None, None));
}

#[test]
fn reopened_ticket_of_a_removed_owner_is_queued_at_once() {
    let mut world = site(1);
    let bar = Command::Agent { agent: AgentId(ANN), change: Box::new(AgentChange::Barred { barred: true }) };
    let steps = [Command::SetShardVersion { version: 7 }, close(1, agent(ANN)), presence(ANN, false), bar];
    world.play(true, steps.map(|command| (2, command)));
    world.play(true, [(3, say(1, VISITOR, 2, "one more thing"))]);
    let (_, queued) = world.shard.waiting(&world.rows, SITE, 10).unwrap();
    assert_eq!((world.row_of(1).agent, queued), (None, 1));
}

#[test]
fn going_away_requeues_a_chat_that_only_a_teammate_answered() {
    const BOB: u64 = 5;
    let mut world = World::single_shard();
    let setup = [Command::SetShardVersion { version: 7 }, login(ANN), login(BOB), presence(BOB, true)];
    world.play(false, setup.map(|command| (1, command)));
    chat(&mut world, 1);
    let from = AgentId(BOB);
    let to = AgentId(ANN);
    let transfer = Command::Transfer { site: SITE, agent: from, session: session(1), conversation: 1, part: 0, to };
    world.play(false, [(2, say(1, agent(BOB), 1, "Ann knows")), (2, presence(ANN, true)), (2, transfer)]);
    assert_eq!(world.row_of(1).agent, Some(to));
    go_away(&mut world);
    assert_eq!(world.row_of(1).agent, Some(from));
}

#[test]
fn new_desk_gives_an_agent_six_chats_and_five_tickets() {
    let mut world = World::single_shard();
    // An unused desk is cached before the upgrade.
    let before = [Command::SetShardVersion { version: 6 }, Command::SetOpenState { site: SITE, closed: None }];
    world.play(false, before.map(|command| (1, command)));
    let off = Command::Ownership { site: SITE, change: OwnershipChange::Rules(OwnershipRules::default()) };
    let setup = [Command::SetShardVersion { version: 7 }, login(ANN), presence(ANN, true)];
    world.play(false, setup.map(|command| (1, command)));
    (1..=8).for_each(|id| ask(&mut world, 2, id));
    world.play(false, [(2, off)]);
    (11..=18).for_each(|id| chat(&mut world, id));
    assert_eq!((assigned(&world, 1..=8), assigned(&world, 11..=18)), (5, 6));
}

#[test]
fn upgrade_frees_chat_slots_and_limits_only_unlimited_seats() {
    const BOB: u64 = 5;
    let [cached, stored] = [false, true].map(|is_stored| {
        let mut world = World::single_shard();
        let seat =
            Command::PutSeat { site: SITE, agent: AgentId(ANN), rules: SeatRules { capacity: 3, ..SEAT_DEFAULT } };
        let setup = [Command::SetShardVersion { version: 6 }, seat, login(BOB), presence(BOB, true)];
        world.play(false, setup.map(|command| (1, command)));
        world.play(false, [presence(BOB, false), login(ANN), presence(ANN, true)].map(|command| (1, command)));
        (1..=3).for_each(|id| ask(&mut world, 1, id));
        world.play(false, [(1, say(1, agent(ANN), 1, "answer"))]);
        chat(&mut world, 9);
        let capacities = |world: &World| -> Vec<u32> {
            world.shard.desk(&world.rows, SITE).unwrap().seats.iter().map(|seat| seat.rules.capacity).collect()
        };
        assert_eq!((assigned(&world, 9..=9), capacities(&world)), (0, vec![3, 10_000]));
        if is_stored {
            world.checkpoint_and_evict();
        }
        world.play(false, [(3, Command::SetShardVersion { version: 7 })]);
        assert_eq!((assigned(&world, 9..=9), capacities(&world)), (1, vec![3, 6]));
        // Two of Ann's three tickets wait for her, so she has room for three more.
        (11..=15).for_each(|id| ask(&mut world, 3, id));
        assert_eq!(assigned(&world, 11..=15), 3);

        let unlimited = Command::PutSeat { site: SITE, agent: AgentId(BOB), rules: SEAT_DEFAULT };
        world.play(false, [(4, unlimited), (4, Command::SetShardVersion { version: 7 })]);
        world.checkpoint_and_evict();
        assert_eq!(capacities(&world), [3, 10_000]);
        world.rows.map
    });
    assert_eq!(cached.get(keys::HEADER), stored.get(keys::HEADER), "the replicas have the same state hash");
}

#[test]
fn late_load_of_an_earlier_assignment_is_ignored() {
    let mut world = site(0);
    ask(&mut world, 1, 1);
    world.shard.desk_load(&world.rows, SITE, session(1), 1, 7, Load::Idle).unwrap();
    (2..=9).for_each(|id| ask(&mut world, 2, id));
    assert_eq!(world.shard.desk(&world.rows, SITE).unwrap().seats[0].tickets, 5);
}

#[test]
fn assignment_reads_and_writes_as_many_rows_with_2000_tickets_as_with_20() {
    let [few, many] = [20, 2_000].map(|answered| {
        let mut world = site(answered);
        world.checkpoint();
        world.rows.reads.set(0);
        ask(&mut world, 1, 9_999);
        assert_eq!(world.row_of(9_999).agent, Some(AgentId(ANN)));
        world.rows.reads.get() as usize + world.shard.begin_checkpoint().len()
    });
    assert!(many <= few + 2, "{few} and {many}");
}

#[test]
fn restored_desk_keeps_owners_and_recounts_their_loads() {
    let mut world = site(6);
    (7..=8).for_each(|id| ask(&mut world, 1, id));
    world.checkpoint();
    let mut reconciliation = Reconciliation::new(1);
    reconciliation.read(&world.rows).unwrap();
    let (changes, _) = reconciliation.changes(ONE, &world.rows, &|_| None).unwrap();
    world.rows.write(changes);
    world.shard = Shard::open(ONE, 1, &world.rows).unwrap();
    world.play(true, [(30, Command::Tick), (31, presence(ANN, true)), (33, Command::Tick)]);
    (9..=20).for_each(|id| ask(&mut world, 34, id));
    assert_eq!(world.shard.desk(&world.rows, SITE).unwrap().seats[0].tickets, 6 + 5);
}
