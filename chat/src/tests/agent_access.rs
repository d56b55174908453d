//! Tests of agents' logins, and of agents who lose their access or their last socket.

use super::world::*;
use crate::{AgentView, Effect, HistoryRange, Rejection, Reply};
use proto::ids::AgentId;
use proto::log::command::{Command, EventBody, Party};
use proto::model::action::Act;
use proto::model::agent::{AgentChange, login_name};

const ANN: AgentId = AgentId(4);
const BOB: AgentId = AgentId(5);

fn change(agent: AgentId, change: AgentChange) -> Command {
    Command::Agent { agent, change: Box::new(change) }
}

fn log_in(agent: AgentId, token: u8) -> Command {
    let (site, name, device) = (SITE, format!("agent {agent}"), "Firefox".to_owned());
    change(agent, AgentChange::LogIn { site, name, token: [token; 32], device })
}

fn agent(world: &World, id: AgentId) -> AgentView {
    world.shard.agent(&world.rows, id).unwrap().unwrap()
}

fn assignee(world: &World, id: u128) -> Option<AgentId> {
    world.shard.session(&world.rows, session(id)).unwrap().unwrap().open.unwrap().agent
}

/// Ann is online and has the conversation of session 1.
fn with_conversation() -> World {
    let mut world = World::single_shard();
    world.apply(Command::SetShardVersion { version: 2 });
    for command in [open(1), log_in(ANN, 1), presence(ANN.0, true), say(1, Party::Visitor, 1, "hello")] {
        world.apply(command);
    }
    world.deliver_all();
    assert_eq!(assignee(&world, 1), Some(ANN));
    world
}

#[test]
fn barred_agent_loses_conversations_with_an_explanatory_note() {
    let mut world = with_conversation();
    for command in [log_in(BOB, 2), presence(BOB.0, true), change(ANN, AgentChange::Barred { barred: true })] {
        world.apply(command);
    }
    world.checkpoint_and_evict();
    world.deliver_all();
    assert_eq!(assignee(&world, 1), Some(BOB));
    assert!(agent(&world, ANN).open.is_empty() && agent(&world, ANN).is_access_revoked);
    let page = world.shard.history(&world.rows, session(1), HistoryRange::After(0), usize::MAX, usize::MAX);
    let bodies: Vec<EventBody> = page.unwrap().unwrap().events.iter().map(|event| event.body.clone()).collect();
    let is_explanation =
        |body: &EventBody| matches!(body, EventBody::Act { from: Party::System, act: Act::Note { .. }, .. });
    assert!(bodies.iter().any(is_explanation), "{bodies:?}");
    // A barred agent gets nothing new, even while a socket is still open.
    world.apply(presence(BOB.0, false));
    world.apply(open(2));
    world.apply(say(2, Party::Visitor, 1, "anybody?"));
    world.deliver_all();
    assert_eq!(assignee(&world, 2), None);
    world.apply(change(ANN, AgentChange::Barred { barred: false }));
    world.deliver_all();
    assert_eq!(assignee(&world, 2), Some(ANN), "Ann is no longer barred");
}

#[test]
fn unreachable_agent_keeps_conversations_but_gets_no_new_ones() {
    let mut world = with_conversation();
    world.apply(change(ANN, AgentChange::Unreachable));
    world.apply(open(2));
    world.apply(say(2, Party::Visitor, 1, "anybody?"));
    world.deliver_all();
    assert_eq!((assignee(&world, 1), assignee(&world, 2)), (Some(ANN), None));
    assert!(agent(&world, ANN).online, "presence must not flicker for colleagues and visitors");
    for command in [log_in(BOB, 2), presence(BOB.0, true)] {
        world.apply(command);
    }
    world.deliver_all();
    assert_eq!(assignee(&world, 2), Some(BOB));
    world.apply(presence(ANN.0, true));
    world.apply(open(3));
    world.apply(say(3, Party::Visitor, 1, "me too"));
    world.deliver_all();
    assert_eq!(assignee(&world, 3), Some(ANN), "Ann is back, and is less busy or has been idle longer");
}

#[test]
fn logout_emits_an_effect_and_keeps_other_logins() {
    let mut world = with_conversation();
    world.apply(log_in(ANN, 2));
    let logins = |world: &World| agent(world, ANN).logins.iter().map(|login| login.token[0]).collect::<Vec<u8>>();
    assert_eq!(logins(&world), [1, 2]);
    let outcome = world.apply(change(ANN, AgentChange::LogOut { login: login_name(&[1; 32]) }));
    assert!(outcome.effects.contains(&Effect::AgentLoggedOut { agent: ANN, gone: vec![[1; 32]] }));
    world.checkpoint_and_evict();
    assert_eq!((logins(&world), agent(&world, ANN).tokens), (vec![2], vec![[2; 32]]));
    let again = world.apply(change(ANN, AgentChange::LogOut { login: login_name(&[1; 32]) }));
    assert_eq!((again.reply, again.effects), (Reply::Done, Vec::new()));
    let unknown = change(AgentId(99), AgentChange::LogOut { login: 1 });
    assert_eq!(world.reply(unknown), Reply::Rejected(Rejection::UnknownAgent));
}

#[test]
fn seventeenth_login_revokes_the_first_and_emits_an_effect() {
    let mut world = with_conversation();
    for token in 2..=16 {
        assert!(world.apply(log_in(ANN, token)).effects.is_empty());
    }
    let outcome = world.apply(log_in(ANN, 17));
    assert_eq!(outcome.effects, [Effect::AgentLoggedOut { agent: ANN, gone: vec![[1; 32]] }]);
    assert_eq!(agent(&world, ANN).logins.len(), 16);
}

#[test]
fn legacy_login_is_recorded_on_first_use_and_updated_hourly() {
    let mut world = World::single_shard();
    world.apply(login(4));
    world.apply(Command::SetShardVersion { version: 2 });
    assert!(agent(&world, ANN).logins.is_empty());
    let seen = || change(ANN, AgentChange::Seen { token: [9; 32] });
    world.apply(seen());
    let first = agent(&world, ANN).logins[0].seen_ms;
    world.apply(seen());
    assert_eq!(agent(&world, ANN).logins[0].seen_ms, first);
    world.now_ms += crate::limits::LOGIN_TOUCH_INTERVAL_MS;
    world.apply(seen());
    assert!(agent(&world, ANN).logins[0].seen_ms > first);
}

#[test]
fn only_the_snoozing_agent_can_wake_a_conversation_early() {
    let mut world = with_conversation();
    let act = |from, n, act| Command::Act {
        session: session(1),
        site: Some(SITE),
        from,
        device: "d".into(),
        n,
        cid: format!("a{n}").into(),
        act,
    };
    let snooze = Act::Snooze { conversation: 1, until_ms: 3_600_000 };
    assert!(matches!(world.reply(act(Party::Agent(ANN), 1, snooze)), Reply::Sent { .. }));
    world.deliver_all();
    assert_eq!(assignee(&world, 1), None);
    let wake = || Act::Reopen { conversation: 1 };
    assert_eq!(world.reply(act(Party::Agent(BOB), 1, wake())), Reply::Rejected(Rejection::NotYours));
    assert!(matches!(world.reply(act(Party::Agent(ANN), 2, wake())), Reply::Sent { .. }));
    world.deliver_all();
    assert_eq!(assignee(&world, 1), Some(ANN));
}
