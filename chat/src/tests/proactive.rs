//! Tests of prompts and invitations. The rules of triggers are evaluated in `node`.

use super::world::*;
use crate::limits::{INVITE_COOLDOWN_MS, INVITES_PER_DAY_MAX, PROMPT_ANSWER_MS, PROMPT_PAUSE_MS};
use crate::{Effect, Rejection, Reply};
use proto::ids::{AgentId, SiteId, TeamId};
use proto::log::command::{Command, EventBody, Party};
use proto::model::action::{Act, Prompt, RepeatPolicy};
use proto::model::desk::{SeatRules, TeamRules};
use proto::model::resources::ItemKind;

const MINUTE_MS: u64 = 60_000;
const TEAM: TeamId = TeamId(2);

fn fire(trigger: &str, again: RepeatPolicy, visit: u64) -> Command {
    let (trigger, text) = (trigger.to_owned(), "May I help?".to_owned());
    let prompt = Prompt { trigger, name: Some("Ada".into()), text, again, visit, team: Some(TEAM) };
    Command::Prompt { session: session(1), site: SITE, prompt: Box::new(prompt) }
}

fn act(party: Party, cid: &str, act: Act) -> Command {
    let (device, cid) = ("d".into(), cid.into());
    Command::Act { session: session(1), site: Some(SITE), from: party, device, n: 0, cid, act }
}

fn invite(world: &World, agent: u64, cid: &str) -> Command {
    let until_ms = world.now_ms + 10 * MINUTE_MS;
    act(Party::Agent(AgentId(agent)), cid, Act::Invite { text: "May I help?".into(), until_ms })
}

fn visitor_message(cid: &str) -> Command {
    send_with_cid(1, Party::Visitor, cid, "yes")
}

fn head(world: &World) -> u64 {
    world.shard.session(&world.rows, session(1)).unwrap().unwrap().head
}

/// Agents 4 and 5 are online.
fn with_agents() -> World {
    let mut world = World::single_shard();
    for command in [open(1), login(4), presence(4, true), login(5), presence(5, true)] {
        world.apply(command);
    }
    world.deliver_all();
    world
}

/// The agent of the open conversation.
fn agent(world: &World) -> Option<u64> {
    world.shard.session(&world.rows, session(1)).unwrap().unwrap().open?.agent.map(|agent| agent.0)
}

/// Where the agent's subscription to the open conversation begins.
fn first_seq(world: &World) -> Option<u64> {
    world.shard.session(&world.rows, session(1)).unwrap().unwrap().open.map(|open| open.first_seq)
}

fn refused(refusal: Rejection) -> Reply {
    Reply::Rejected(refusal)
}

#[test]
fn prompt_is_appended_without_opening_a_conversation() {
    let mut world = with_agents();
    let outcome = world.apply(fire("shoes", RepeatPolicy::Never, 1));
    assert_eq!((outcome.reply, event_count(&outcome.effects)), (Reply::Done, 1));
    let Some(Effect::Event { event, .. }) =
        outcome.effects.iter().find(|effect| matches!(effect, Effect::Event { .. }))
    else {
        panic!("no event was emitted");
    };
    let expected = Act::Prompt { trigger: "shoes".into(), name: Some("Ada".into()), text: "May I help?".into() };
    assert!(matches!(&event.body, EventBody::Act { from: Party::System, act, .. } if *act == expected));
    world.deliver_all();
    let view = world.shard.session(&world.rows, session(1)).unwrap().unwrap();
    assert_eq!((view.head, view.open, view.conversations), (1, None, 0));
    assert_eq!(world.shard.waiting(&world.rows, SITE, 9).unwrap().1, 0);
    // The visitor's answer opens a conversation as usual, but its agent also sees the prompt.
    assert!(matches!(world.reply(visitor_message("c1")), Reply::Sent { seq: 2, .. }));
    world.deliver_all();
    assert!(agent(&world).is_some());
    assert_eq!(first_seq(&world), Some(1));
    // The next conversation is not a reply to the prompt.
    world.apply(close(1, Party::Visitor));
    world.apply(visitor_message("c2"));
    world.deliver_all();
    assert_eq!(first_seq(&world), Some(5));
}

#[test]
fn trigger_frequency_is_enforced_across_evictions() {
    for (again, later_visit, later_day) in [
        (RepeatPolicy::Never, 1, 1),
        (RepeatPolicy::NextVisit, 2, 2),
        (RepeatPolicy::After { ms: 1_440 * MINUTE_MS }, 1, 2),
    ] {
        let mut world = with_agents();
        for _ in 0..3 {
            assert_eq!(world.reply(fire("shoes", again, 1)), Reply::Done);
            world.checkpoint_and_evict();
            assert_eq!(head(&world), 1, "{again:?}");
        }
        world.now_ms += PROMPT_PAUSE_MS;
        world.apply(fire("shoes", again, 2));
        assert_eq!(head(&world), later_visit, "{again:?}");
        // A page from an earlier visit is still open.
        world.apply(fire("shoes", again, 1));
        assert_eq!(head(&world), later_visit, "{again:?}");
        world.now_ms += 1_441 * MINUTE_MS;
        world.apply(fire("shoes", again, 2));
        assert_eq!(head(&world), later_day, "{again:?}");
    }
}

#[test]
fn prompt_is_rejected_if_too_soon_invalid_or_the_visitor_is_unavailable() {
    let mut world = with_agents();
    world.apply(fire("shoes", RepeatPolicy::Never, 1));
    assert_eq!(world.reply(fire("hats", RepeatPolicy::Never, 1)), refused(Rejection::TooOften));
    world.now_ms += PROMPT_PAUSE_MS;
    let foreign = |command| match command {
        Command::Prompt { session, prompt, .. } => Command::Prompt { session, site: SiteId(9), prompt },
        other => other,
    };
    assert_eq!(world.reply(foreign(fire("hats", RepeatPolicy::Never, 1))), refused(Rejection::SiteMismatch));
    assert_eq!(world.reply(fire("", RepeatPolicy::Never, 1)), refused(Rejection::ActInvalid));
    world.apply(visitor_message("c1"));
    assert_eq!(world.reply(fire("hats", RepeatPolicy::Never, 1)), refused(Rejection::AlreadyInConversation));
    world.apply(close(1, Party::Visitor));
    world.apply(Command::Block { session: session(1), until_ms: Some(u64::MAX) });
    assert_eq!(world.reply(fire("hats", RepeatPolicy::Never, 1)), refused(Rejection::Blocked));
    // No client can send a prompt as an act.
    let forged = Act::Prompt { trigger: "hats".into(), name: None, text: "x".into() };
    assert_eq!(world.reply(act(Party::System, "c2", forged)), refused(Rejection::ActInvalid));
}

#[test]
fn prompts_and_their_answers_are_counted_per_trigger() {
    let mut world = with_agents();
    let put_resource = |text: Option<&str>| Command::PutResource {
        site: SITE,
        kind: ItemKind::Trigger,
        name: "shoes".into(),
        text: text.map(str::to_owned),
    };
    let counts = |world: &World| {
        let items = world.shard.items(&world.rows, SITE, ItemKind::TriggerCount).unwrap();
        items.into_iter().map(|item| item.text).collect::<Vec<_>>()
    };
    world.apply(fire("shoes", RepeatPolicy::NextVisit, 1));
    world.deliver_all();
    assert!(counts(&world).is_empty(), "there is no such trigger");
    world.apply(put_resource(Some("{}")));
    for visit in 2..5 {
        world.now_ms += PROMPT_PAUSE_MS;
        world.apply(fire("shoes", RepeatPolicy::NextVisit, visit));
        world.apply(fire("shoes", RepeatPolicy::NextVisit, visit));
        world.deliver_all();
    }
    assert_eq!(counts(&world), ["[3,0]"]);
    world.apply(visitor_message("c1"));
    world.apply(visitor_message("c2"));
    world.apply(close(1, Party::Visitor));
    world.apply(visitor_message("c3"));
    world.deliver_all();
    assert_eq!(counts(&world), ["[3,1]"]);
    // A message a day later does not count as an answer.
    world.apply(close(1, Party::Visitor));
    world.now_ms += PROMPT_PAUSE_MS;
    world.apply(fire("shoes", RepeatPolicy::NextVisit, 5));
    world.now_ms += PROMPT_ANSWER_MS;
    world.apply(visitor_message("c4"));
    world.deliver_all();
    world.checkpoint_and_evict();
    assert_eq!(counts(&world), ["[4,1]"]);
}

#[test]
fn reply_to_a_prompt_is_routed_to_the_triggers_team() {
    let mut world = with_agents();
    let rules = TeamRules { name: "shoes".into(), ..TeamRules::default() };
    world.apply(Command::PutTeam { site: SITE, team: TEAM, rules: Some(rules) });
    let rules = SeatRules { teams: vec![TEAM], capacity: 9, channels: Vec::new(), skills: Vec::new() };
    world.apply(Command::PutSeat { site: SITE, agent: AgentId(5), rules });
    world.apply(fire("shoes", RepeatPolicy::Never, 1));
    world.apply(visitor_message("c1"));
    world.deliver_all();
    assert_eq!(agent(&world), Some(5));
}

#[test]
fn first_inviting_agent_wins_and_gets_the_reply() {
    let mut world = with_agents();
    let (first, second) = (invite(&world, 5, "i5"), invite(&world, 4, "i4"));
    assert!(matches!(world.reply(first.clone()), Reply::Sent { seq: 1, dup: false, .. }));
    assert_eq!(world.reply(second.clone()), refused(Rejection::AlreadyInvited));
    // The first agent retries, because the reply was lost.
    world.checkpoint_and_evict();
    assert!(matches!(world.reply(first), Reply::Sent { seq: 1, dup: true, .. }));
    assert_eq!(world.reply(second.clone()), refused(Rejection::AlreadyInvited));
    assert_eq!(world.reply(fire("shoes", RepeatPolicy::Never, 1)), refused(Rejection::AlreadyInvited));
    world.deliver_all();
    assert_eq!((agent(&world), head(&world)), (None, 1));
    world.apply(visitor_message("c1"));
    world.deliver_all();
    assert_eq!(agent(&world), Some(5));
    assert_eq!(world.reply(invite(&world, 4, "i4b")), refused(Rejection::AlreadyInConversation));
    // A refused invitation stays refused, even when it would be allowed.
    world.apply(close(1, Party::Visitor));
    assert_eq!(world.reply(second), refused(Rejection::AlreadyInvited));
}

#[test]
fn reply_is_routed_normally_if_late_or_the_inviter_is_offline() {
    for (is_offline, late_ms) in [(true, 0), (false, 10 * MINUTE_MS)] {
        let mut world = with_agents();
        // Agent 5 had a conversation last, so agent 4 would normally be next.
        world.apply(open(2));
        let to_five = Command::Reassign { session: session(2), agent: AgentId(5) };
        world.apply(send_with_cid(2, Party::Visitor, "c", "hello"));
        world.deliver_all();
        world.apply(to_five);
        world.deliver_all();
        world.apply(invite(&world, 5, "i5"));
        if is_offline {
            world.apply(presence(5, false));
            world.deliver_all();
        }
        world.now_ms += late_ms;
        world.apply(visitor_message("c1"));
        world.deliver_all();
        assert_eq!(agent(&world), Some(4), "offline: {is_offline}");
    }
}

#[test]
fn declining_pauses_invitations_and_a_daily_limit_applies() {
    let mut world = with_agents();
    world.apply(invite(&world, 5, "i1"));
    let decline = |seq| Act::Decline { seq };
    assert_eq!(world.reply(act(Party::Agent(AgentId(4)), "d0", decline(1))), refused(Rejection::NotYours));
    assert_eq!(world.reply(act(Party::Visitor, "d1", decline(9))), refused(Rejection::TargetInvalid));
    assert!(matches!(world.reply(act(Party::Visitor, "d2", decline(1))), Reply::Sent { seq: 2, .. }));
    assert_eq!(world.reply(act(Party::Visitor, "d3", decline(1))), refused(Rejection::TargetInvalid));
    assert_eq!(world.reply(invite(&world, 4, "i2")), refused(Rejection::TooOften));
    world.now_ms += INVITE_COOLDOWN_MS;
    for n in 1..INVITES_PER_DAY_MAX {
        assert!(matches!(world.reply(invite(&world, 4, &format!("j{n}"))), Reply::Sent { .. }), "{n}");
        world.now_ms += 11 * MINUTE_MS;
    }
    assert_eq!(world.reply(invite(&world, 4, "i3")), refused(Rejection::TooOften));
    let late = head(&world);
    assert_eq!(world.reply(act(Party::Visitor, "d4", decline(late))), refused(Rejection::TooLate));
    world.now_ms += 1_440 * MINUTE_MS;
    assert!(matches!(world.reply(invite(&world, 4, "i4")), Reply::Sent { .. }));
    let foreign = Command::Act {
        session: session(1),
        site: Some(SiteId(9)),
        from: Party::Agent(AgentId(4)),
        device: "d".into(),
        n: 0,
        cid: "i5".into(),
        act: Act::Invite { text: "hello".into(), until_ms: world.now_ms + MINUTE_MS },
    };
    assert_eq!(world.reply(foreign), refused(Rejection::NotYours));
}

#[test]
fn prompt_before_a_reopen_is_not_answered_by_a_later_message() {
    for by_agent in [true, false] {
        let mut world = with_agents();
        world.apply(visitor_message("c1"));
        world.deliver_all();
        world.apply(close(1, Party::Visitor));
        let first = if by_agent { invite(&world, 5, "i5") } else { fire("shoes", RepeatPolicy::Never, 1) };
        world.apply(first);
        let reopened = act(Party::Agent(AgentId(4)), "r", Act::Reopen { conversation: 1 });
        assert!(matches!(world.reply(reopened), Reply::Sent { .. }));
        world.deliver_all();
        world.apply(close(1, Party::Visitor));
        let seq = head(&world) + 1;
        world.apply(visitor_message("c2"));
        world.deliver_all();
        assert_eq!(first_seq(&world), Some(seq), "by an agent: {by_agent}");
    }
}

#[test]
fn erasing_a_visitor_deletes_their_prompt_history() {
    let mut world = with_agents();
    world.apply(fire("shoes", RepeatPolicy::Never, 1));
    world.checkpoint_and_evict();
    assert_eq!(world.rows.count(b'e'), 1);
    world.apply(Command::Erase { session: session(1), upto: u64::MAX, forget: true });
    world.checkpoint_and_evict();
    assert_eq!(world.rows.count(b'e'), 0);
}
