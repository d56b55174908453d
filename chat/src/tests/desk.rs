//! Tests of assignment and the queue within one shard.

use super::world::*;
use crate::limits::ASSIGN_PER_COMMAND_MAX;
use crate::{Reply, Shard};
use proto::ids::{AgentId, ShardId};
use proto::log::command::{Command, Mail, Party};
use proto::model::desk::SeatState;

const DESK: ShardId = ShardId(77);

/// Sends a mail to the desk, as another shard would.
fn send_mail(world: &mut World, message: Mail) -> crate::Outcome {
    let seq = world.shard.last_applied_mail_seq(DESK) + 1;
    world.apply(Command::DeliverMail { from: DESK, seq, message })
}

fn request_agent(id: u128, conversation: u64) -> Mail {
    Mail::RequestAssignment { site: SITE, session: session(id), conversation, request: Box::default() }
}

fn conversation_closed(id: u128, conversation: u64, agent: Option<u64>) -> Mail {
    Mail::ConversationClosed { site: SITE, session: session(id), conversation, agent: agent.map(AgentId) }
}

fn state(agent: u64, online: bool) -> Mail {
    let state = if online { SeatState::Online } else { SeatState::Offline };
    Mail::AgentState { site: SITE, agent: AgentId(agent), state }
}

/// The assignments since the last call, in order: session and agent.
fn assignments(world: &mut World) -> Vec<(u128, u64)> {
    let mails = waiting_mails(world, ONE);
    let head = world.shard.outbox_targets().first().map_or(0, |(_, _, head)| *head);
    world.apply(Command::OutboxAcked { to: ONE, upto: head });
    let to_pair = |mail| match mail {
        Mail::Assign { session, agent, .. } => Some((session.0, agent.0)),
        _ => None,
    };
    mails.into_iter().filter_map(to_pair).collect()
}

fn counts(world: &World) -> (Vec<(u64, u32)>, u64) {
    let view = world.shard.desk(&world.rows, SITE).unwrap();
    (view.seats.iter().map(|seat| (seat.agent.0, seat.open)).collect(), view.queue_len)
}

#[test]
fn least_loaded_agent_is_chosen_and_ties_go_round_robin() {
    let mut world = World::single_shard();
    for agent in [3, 1, 2] {
        send_mail(&mut world, state(agent, true));
    }
    for id in 1..=5 {
        send_mail(&mut world, request_agent(id, 1));
    }
    assert_eq!(assignments(&mut world), [(1, 1), (2, 2), (3, 3), (4, 1), (5, 2)]);
    send_mail(&mut world, conversation_closed(1, 1, Some(1)));
    // Agents 1 and 3 have one conversation each, but agent 3 has waited longer for a new one.
    send_mail(&mut world, request_agent(6, 1));
    send_mail(&mut world, request_agent(7, 1));
    assert_eq!(assignments(&mut world), [(6, 3), (7, 1)]);
    assert_eq!(world.rows.count(b'Q'), 0);
}

#[test]
fn offline_agent_keeps_conversations_but_gets_no_new_ones() {
    let mut world = World::single_shard();
    send_mail(&mut world, state(1, true));
    send_mail(&mut world, request_agent(1, 1));
    send_mail(&mut world, state(1, false));
    send_mail(&mut world, request_agent(2, 1));
    assert_eq!(assignments(&mut world), [(1, 1)]);
    assert_eq!(counts(&world), (vec![(1, 1)], 1));
    send_mail(&mut world, state(1, true));
    assert_eq!(assignments(&mut world), [(2, 1)]);
}

#[test]
fn queue_stays_first_in_first_out_after_eviction() {
    let mut world = World::single_shard();
    for id in 1..=700 {
        send_mail(&mut world, request_agent(id, 1));
        if id % 100 == 50 {
            world.checkpoint_and_evict();
        }
        if id % 100 == 80 {
            world.checkpoint();
        }
    }
    // Every seventh visitor leaves. Some of their rows are not in memory.
    for id in (7..=700).step_by(7) {
        send_mail(&mut world, conversation_closed(id, 1, None));
        send_mail(&mut world, conversation_closed(id, 1, None));
    }
    assert_eq!(counts(&world).1, 600);
    send_mail(&mut world, state(1, true));
    world.checkpoint_and_evict();
    let mut served = Vec::new();
    while counts(&world).1 > 0 {
        send_mail(&mut world, Mail::ContinueMatching { site: SITE, urgency: u8::MAX, lane: 0 });
        if served.len() % 2 == 0 {
            world.checkpoint_and_evict();
        }
        served.extend(assignments(&mut world));
    }
    let expected: Vec<(u128, u64)> = (1..=700).filter(|id| id % 7 != 0).map(|id| (id, 1)).collect();
    served.extend(assignments(&mut world));
    assert_eq!(served, expected);
    world.checkpoint_and_evict();
    assert_eq!((world.rows.count(b'Q'), world.rows.count(b'W')), (0, 600));
}

#[test]
fn duplicate_assignment_and_close_mails_count_once() {
    let mut world = World::single_shard();
    send_mail(&mut world, state(1, true));
    for _ in 0..3 {
        send_mail(&mut world, request_agent(1, 1));
    }
    assert_eq!(counts(&world), (vec![(1, 1)], 0));
    send_mail(&mut world, Mail::AssignmentRejected { site: SITE, session: session(1), turn: 7 });
    assert_eq!(counts(&world), (vec![(1, 1)], 0), "the returned assignment is from another turn");
    send_mail(&mut world, conversation_closed(1, 2, None));
    assert_eq!(counts(&world), (vec![(1, 1)], 0), "the close refers to another conversation");
    for _ in 0..3 {
        send_mail(&mut world, conversation_closed(1, 1, Some(1)));
    }
    assert_eq!(counts(&world), (vec![(1, 0)], 0));
    send_mail(&mut world, request_agent(1, 2));
    send_mail(&mut world, conversation_closed(1, 1, Some(1)));
    assert_eq!(counts(&world), (vec![(1, 1)], 0), "the late mail refers to the previous conversation");
}

#[test]
fn queue_of_a_hundred_thousand_drains_in_bounded_steps() {
    let mut world = World::single_shard();
    let count = 100_000_u64;
    for id in 1..=count {
        send_mail(&mut world, request_agent(id.into(), 1));
    }
    world.checkpoint_and_evict();
    assert_eq!(world.rows.count(b'Q'), count as usize);
    send_mail(&mut world, state(1, true));
    for agent in 2..=4 {
        send_mail(&mut world, state(agent, true));
    }
    // Only one `ContinueMatching` mail is in flight, regardless of how many commands ran.
    let mails = waiting_mails(&world, ONE);
    assert_eq!(mails.iter().filter(|mail| matches!(mail, Mail::ContinueMatching { .. })).count(), 1);
    assert_eq!(mails.len(), 4 * ASSIGN_PER_COMMAND_MAX + 1);
    let mut steps = 0;
    while world.deliver_one() {
        steps += 1;
        if steps % 500 == 0 {
            world.checkpoint_and_evict();
        }
    }
    // The sessions do not exist, so the desk keeps counting each assignment, up to each agent's limit.
    assert_eq!(counts(&world), (vec![(1, 10_000), (2, 10_000), (3, 10_000), (4, 10_000)], 60_000));
    world.checkpoint();
    assert_eq!((world.rows.count(b'Q'), world.rows.count(b'O')), (60_000, 0));
    // All agents are full. The next one takes the rest, up to their own limit.
    send_mail(&mut world, state(5, true));
    world.deliver_all();
    assert_eq!(counts(&world).1, 50_000);
}

#[test]
fn reopened_shard_keeps_only_unacknowledged_outbox_mails() {
    let mut world = World::single_shard();
    world.apply(open(1));
    for n in 1..=9 {
        world.apply(say(1, Party::Visitor, n, "a"));
        assert_eq!(world.reply(close(1, Party::Visitor)), Reply::Closed { seq: Some(2 * n) });
    }
    world.checkpoint();
    assert_eq!(world.rows.count(b'O'), 18);
    world.apply(Command::OutboxAcked { to: ONE, upto: 5 });
    let mails = waiting_mails(&world, ONE);
    // A failed checkpoint changes nothing. The next one deletes acknowledged mails.
    world.shard.begin_checkpoint();
    world.shard.end_checkpoint(false);
    world.checkpoint();
    assert_eq!(world.rows.count(b'O'), 13);
    world.shard = Shard::open(ONE, 1, &world.rows).unwrap();
    assert_eq!(world.shard.outbox_targets(), [(ONE, 6, 18)]);
    assert_eq!(waiting_mails(&world, ONE), mails);
    assert_eq!(world.shard.outbox(&world.rows, ONE, 7, 2).unwrap().len(), 2);
    world.apply(Command::OutboxAcked { to: ONE, upto: 99 });
    world.checkpoint();
    assert_eq!(world.rows.count(b'O'), 0);
    assert_eq!(world.shard.outbox_targets(), []);
}

#[test]
fn reassignment_frees_the_queue_entry_or_the_previous_agents_capacity() {
    let mut world = World::single_shard();
    let moved = |id, conversation, agent| Mail::Reassigned {
        site: SITE,
        session: session(id),
        conversation,
        part: 1,
        agent: AgentId(agent),
    };
    for id in 1..=3 {
        send_mail(&mut world, request_agent(id, 1));
    }
    send_mail(&mut world, moved(2, 1, 9));
    assert_eq!(counts(&world), (vec![(9, 1)], 2));
    send_mail(&mut world, state(1, true));
    assert_eq!(assignments(&mut world), [(1, 1), (3, 1)]);
    send_mail(&mut world, moved(1, 1, 9));
    assert_eq!(counts(&world), (vec![(1, 1), (9, 2)], 0));
    // Both mails arrive too late: agent 1 no longer has the conversation, and the other conversation is unknown.
    send_mail(&mut world, Mail::AssignmentRejected { site: SITE, session: session(1), turn: 1 });
    send_mail(&mut world, moved(1, 7, 1));
    assert_eq!(counts(&world), (vec![(1, 1), (9, 2)], 0));
    send_mail(&mut world, conversation_closed(1, 1, Some(9)));
    assert_eq!(counts(&world), (vec![(1, 1), (9, 1)], 0));
}
