//! Tests of conversations that move to another agent, to a team, or back to the queue before they are closed. One shard
//! holds the sessions, the agents and the desk. For delayed mail, see `mails`.

use super::world::*;
use crate::desk::SEAT_DEFAULT;
use crate::limits::{REOFFER_DELAY_MS_MAX, REQUEUE_MS};
use crate::{Rejection, Reply};
use proto::ids::{AgentId, TeamId};
use proto::log::command::{Command, EventBody, Party};
use proto::model::desk::{About, Channel, SeatRules, SeatState, SiteRules, TeamRules};

const CARE: TeamId = TeamId(2);

/// Agent 1 has a visitor's conversation. Agents 1 to `agents` are online, with room for one conversation each.
fn with_conversation(agents: u64) -> World {
    let mut world = World::single_shard();
    for agent in 1..=agents {
        world.apply(login(agent));
        let rules = SeatRules { capacity: 1, ..SEAT_DEFAULT };
        world.apply(Command::PutSeat { site: SITE, agent: AgentId(agent), rules });
    }
    world.apply(presence(1, true));
    world.deliver_all();
    start_conversation(&mut world, 1);
    assert_eq!(assignee(&world, 1), Some(1));
    for agent in 2..=agents {
        world.apply(presence(agent, true));
    }
    world.deliver_all();
    world
}

fn start_conversation(world: &mut World, id: u128) {
    world.apply(open(id));
    world.apply(say(id, Party::Visitor, 1, "hello"));
    world.deliver_all();
}

fn assignee(world: &World, id: u128) -> Option<u64> {
    let view = world.shard.session(&world.rows, session(id)).unwrap().unwrap();
    view.open.and_then(|open| open.agent).map(|agent| agent.0)
}

fn first_seq(world: &World, id: u128) -> u64 {
    world.shard.session(&world.rows, session(id)).unwrap().unwrap().open.unwrap().first_seq
}

fn counts(world: &World) -> Vec<(u64, u32)> {
    let desk = world.shard.desk(&world.rows, SITE).unwrap();
    desk.seats.into_iter().map(|seat| (seat.agent.0, seat.open)).collect()
}

fn wait(world: &mut World, ms: u64) {
    world.now_ms += ms;
    world.apply(Command::Tick);
    world.deliver_all();
}

fn release(world: &mut World, by: Party, seen: u64, team: Option<TeamId>) -> Reply {
    let reply = world.reply(Command::Release { session: session(1), by, seen, team });
    world.deliver_all();
    reply
}

fn transfer(world: &mut World, from: u64, to: u64, part: u64) -> Reply {
    let (agent, to) = (AgentId(from), AgentId(to));
    let reply = world.reply(Command::Transfer { site: SITE, agent, session: session(1), conversation: 1, part, to });
    world.deliver_all();
    reply
}

#[test]
fn released_conversation_prefers_other_agents_and_the_named_team() {
    let mut world = with_conversation(2);
    let me = Party::Agent(AgentId(1));
    assert_eq!(release(&mut world, Party::Agent(AgentId(2)), 2, None), Reply::Rejected(Rejection::NotYours));
    assert_eq!(release(&mut world, me, 2, None), Reply::Done);
    assert_eq!((assignee(&world, 1), counts(&world)), (Some(2), vec![(1, 0), (2, 1)]));
    // The subscription starts after the event that queued the conversation, because that event would end it.
    assert_eq!(first_seq(&world, 1), 4);
    assert_eq!(release(&mut world, me, 2, None), Reply::Done, "a retry succeeds");
    assert_eq!(release(&mut world, me, 4, None), Reply::Rejected(Rejection::NotYours));
    assert_eq!(assignee(&world, 1), Some(2));

    // After a transfer to a team, agents of other teams do not get the conversation, even if they have capacity.
    let rules = Some(TeamRules { name: "care".into(), ..TeamRules::default() });
    world.apply(Command::PutTeam { site: SITE, team: CARE, rules });
    assert_eq!(release(&mut world, Party::Agent(AgentId(2)), 5, Some(CARE)), Reply::Done);
    assert_eq!((assignee(&world, 1), counts(&world)), (None, vec![(1, 0), (2, 0)]));
    let rules = SeatRules { capacity: 1, teams: vec![CARE], ..SEAT_DEFAULT };
    world.apply(Command::PutSeat { site: SITE, agent: AgentId(2), rules });
    world.deliver_all();
    assert_eq!(assignee(&world, 1), Some(2));
}

#[test]
fn sole_agent_gets_a_released_conversation_back_after_a_delay() {
    let mut world = with_conversation(1);
    assert_eq!(release(&mut world, Party::Agent(AgentId(1)), 2, None), Reply::Done);
    assert_eq!((assignee(&world, 1), counts(&world)), (None, vec![(1, 0)]));
    wait(&mut world, REOFFER_DELAY_MS_MAX);
    assert_eq!((assignee(&world, 1), counts(&world)), (Some(1), vec![(1, 1)]));
    assert_eq!(first_seq(&world, 1), 4);
    assert_eq!(world.reply(say(1, Party::Agent(AgentId(1)), 1, "again")), sent(5, world.now_ms, false));
}

#[test]
fn transfer_requires_capacity_and_is_applied_once() {
    let mut world = with_conversation(3);
    start_conversation(&mut world, 2);
    assert_eq!(assignee(&world, 2), Some(2));
    assert_eq!(transfer(&mut world, 1, 2, 0), Reply::Rejected(Rejection::SeatFull));
    assert_eq!(transfer(&mut world, 1, 9, 0), Reply::Rejected(Rejection::AgentNotOnline));
    assert_eq!(
        transfer(&mut world, 2, 3, 0),
        Reply::Rejected(Rejection::OfferGone),
        "only the assignee can transfer it"
    );
    assert_eq!(transfer(&mut world, 1, 3, 0), Reply::Done);
    assert_eq!(transfer(&mut world, 1, 3, 0), Reply::Done, "a retry succeeds");
    assert_eq!((assignee(&world, 1), counts(&world)), (Some(3), vec![(1, 0), (2, 1), (3, 1)]));
    // The conversation is transferred back, and then the first command is repeated.
    assert_eq!(transfer(&mut world, 3, 1, 1), Reply::Done);
    assert_eq!(
        transfer(&mut world, 1, 3, 0),
        Reply::Rejected(Rejection::OfferGone),
        "the command refers to an earlier assignment"
    );
    assert_eq!(transfer(&mut world, 1, 3, 2), Reply::Done);
    let page = world.shard.history(&world.rows, session(1), crate::HistoryRange::After(0), 9, 9_999).unwrap().unwrap();
    let bodies: Vec<&EventBody> = page.events.iter().map(|event| &event.body).collect();
    assert!(
        matches!(bodies[1..3], [EventBody::Assigned { .. }, EventBody::Assigned { agent: AgentId(3), .. }]),
        "{bodies:?}"
    );
    world.apply(say(1, Party::Visitor, 2, "who are you?"));
    assert_eq!(world.reply(say(1, Party::Agent(AgentId(1)), 1, "me")), Reply::Rejected(Rejection::NotYours));
}

#[test]
fn agent_loses_conversations_unless_they_reconnect_in_time() {
    let mut world = with_conversation(2);
    world.apply(presence(2, false));
    world.apply(presence(1, false));
    world.deliver_all();
    wait(&mut world, REQUEUE_MS - 1_000);
    world.apply(presence(1, true));
    world.deliver_all();
    wait(&mut world, REQUEUE_MS);
    assert_eq!(assignee(&world, 1), Some(1), "the agent reconnected in time");
    world.apply(presence(1, false));
    world.deliver_all();
    world.checkpoint_and_evict();
    wait(&mut world, REQUEUE_MS);
    assert_eq!((assignee(&world, 1), counts(&world)), (None, vec![(1, 0), (2, 0)]));
    world.apply(presence(2, true));
    world.deliver_all();
    assert_eq!(assignee(&world, 1), Some(2));
    // With these site rules, absent agents keep their conversations.
    assert_eq!(world.reply(Command::PutSite { site: SITE, rules: SiteRules::default() }), Reply::Done);
    world.apply(presence(2, false));
    world.deliver_all();
    wait(&mut world, 100 * REQUEUE_MS);
    assert_eq!(assignee(&world, 1), Some(2));
    let rules = SiteRules { requeue_ms: 1_000, ..SiteRules::default() };
    assert_eq!(world.reply(Command::PutSite { site: SITE, rules }), Reply::Done);
    wait(&mut world, 1_000);
    assert_eq!(assignee(&world, 1), None, "the new timeout applies");
}

#[test]
fn page_facts_are_validated_and_apply_to_the_next_conversation() {
    let mut world = with_conversation(1);
    let about = |facts: &[(&str, &str)]| About {
        team: Some(CARE),
        facts: facts.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect(),
        ..About::default()
    };
    let report = |about| Command::SetVisitorInfo { session: session(1), about };
    for bad in [
        about(&[("b", "1"), ("a", "2")]),
        about(&[("a", "1"), ("a", "2")]),
        about(&[("", "1")]),
        about(&[("a", "line\nbreak")]),
        about(&[("a", &"x".repeat(1_025))]),
    ] {
        assert!(matches!(world.reply(report(bad)), Reply::Rejected(Rejection::RulesInvalid(_))));
    }
    let rules = Some(TeamRules { name: "care".into(), ..TeamRules::default() });
    world.apply(Command::PutTeam { site: SITE, team: CARE, rules });
    assert_eq!(world.reply(report(about(&[("page", "/shop")]))), Reply::Done);
    world.checkpoint_and_evict();
    world.deliver_all();
    assert_eq!(assignee(&world, 1), Some(1), "the open conversation keeps its agent");
    world.apply(close(1, Party::Visitor));
    world.apply(say(1, Party::Visitor, 2, "again"));
    world.deliver_all();
    assert_eq!(assignee(&world, 1), None, "agent 1 is not in that team");
    assert_eq!(world.shard.waiting(&world.rows, SITE, 9).unwrap().0[0].team, CARE);
    world.apply(Command::AgentState { agent: AgentId(1), state: SeatState::Busy });
    world.deliver_all();
}

#[test]
fn per_channel_capacity_applies_to_the_visitors_channel() {
    let mut world = with_conversation(1);
    let rules = SeatRules { capacity: 9, channels: vec![(Channel::APP, 0)], ..SEAT_DEFAULT };
    world.apply(Command::PutSeat { site: SITE, agent: AgentId(1), rules });
    world.apply(close(1, Party::Visitor));
    world.deliver_all();
    let report =
        |channel| Command::SetVisitorInfo { session: session(1), about: About { channel, ..About::default() } };
    assert!(matches!(world.reply(report(Channel(200))), Reply::Rejected(Rejection::RulesInvalid(_))));
    assert_eq!(world.reply(report(Channel::APP)), Reply::Done);
    world.checkpoint_and_evict();
    assert_eq!(world.shard.session(&world.rows, session(1)).unwrap().unwrap().channel, Channel::APP);
    world.apply(say(1, Party::Visitor, 2, "from my phone"));
    world.deliver_all();
    assert_eq!(assignee(&world, 1), None, "the seat has room, but none for apps");
    world.apply(close(1, Party::Visitor));
    assert_eq!(world.reply(report(Channel::WEB)), Reply::Done);
    world.apply(say(1, Party::Visitor, 3, "from the page"));
    world.deliver_all();
    assert_eq!(assignee(&world, 1), Some(1));
}
