//! Tests of merging a visitor's anonymous session into their verified one.

use super::world::*;
use crate::{Effect, HistoryRange, Rejection, Reply, SessionView};
use proto::ids::{AgentId, SessionId, VisitorId};
use proto::log::command::{Command, EventBody, Party};
use proto::model::action::{Act, Whose};
use proto::model::desk::About;

const ADA: Party = Party::Agent(AgentId(4));
/// The visitor's verified session.
const OWN: SessionId = SessionId(2);
const TOKEN: [u8; 32] = [1; 32];

fn merge(token: [u8; 32]) -> Command {
    Command::Merge { session: session(1), token, into: OWN }
}

fn identify(id: u128) -> Command {
    let (token, proof) = ([9; 32], [id as u8; 32]);
    Command::Identify { session: session(id), site: SITE, visitor: VisitorId(id), token, proof, until_ms: u64::MAX }
}

fn view(world: &World, id: u128) -> SessionView {
    world.shard.session(&world.rows, session(id)).unwrap().unwrap()
}

fn bodies(world: &World, id: u128) -> Vec<EventBody> {
    let page = world.shard.history(&world.rows, session(id), HistoryRange::After(0), usize::MAX, usize::MAX);
    page.unwrap().unwrap().events.iter().map(|event| event.body.clone()).collect()
}

/// Session 1 belongs to an anonymous visitor who is chatting with Ada. Session 2 is verified.
fn with_conversation() -> World {
    let mut world = World::single_shard();
    for id in [1, 3] {
        let (site, visitor) = (SITE, VisitorId(id));
        world.apply(Command::OpenSession { session: session(id), site, visitor, token: TOKEN });
    }
    for command in [login(4), presence(4, true), say(1, Party::Visitor, 1, "hello"), identify(2)] {
        world.apply(command);
    }
    world.deliver_all();
    world
}

#[test]
fn open_conversation_continues_with_the_same_agent_after_a_merge() {
    let mut world = with_conversation();
    let attribute = |world: &mut World, id, name: &str, value: &str| {
        let act = Act::Attribute { whose: Whose::Visitor, name: name.into(), value: Some(value.into()) };
        let (device, cid) = ("d".into(), format!("{name} {id}").into());
        world.apply(Command::Act { session: session(id), site: Some(SITE), from: ADA, device, n: 0, cid, act });
    };
    attribute(&mut world, 1, "plan", "free");
    attribute(&mut world, 1, "size", "9");
    attribute(&mut world, 2, "plan", "pro");
    let facts = vec![("page".into(), "/shop".into())];
    let about = About { facts, ..About::default() };
    world.apply(Command::SetVisitorInfo { session: session(1), about: about.clone() });
    let head = view(&world, 1).head;
    assert_eq!(view(&world, 1).open.unwrap().agent, Some(AgentId(4)));
    world.checkpoint_and_evict();
    assert_eq!(world.reply(merge(TOKEN)), Reply::Done);
    world.checkpoint_and_evict();
    assert_eq!(world.reply(merge(TOKEN)), Reply::Done, "a retry succeeds");
    world.deliver_all();
    let (before, verified_view) = (view(&world, 1), view(&world, 2));
    assert_eq!((before.open, before.merged_into, before.head), (None, Some(OWN), head + 1));
    assert_eq!(
        (verified_view.merged.as_slice(), verified_view.open.unwrap().agent),
        (&[session(1)][..], Some(AgentId(4)))
    );
    let attributes: Vec<_> =
        verified_view.attributes.iter().map(|(_, name, value)| (name.as_str(), value.as_str())).collect();
    assert_eq!(attributes, [("plan", "pro"), ("size", "9")], "attributes of the verified session take precedence");
    assert_eq!(verified_view.facts, about.facts);
    let events = bodies(&world, 2);
    let is_merge = |body: &&EventBody| matches!(body, EventBody::Act { act: Act::Merge { session: earlier, upto }, .. } if (*earlier, *upto) == (session(1), head + 1));
    assert_eq!(events.iter().filter(is_merge).count(), 1, "{events:?}");
    assert!(matches!(bodies(&world, 1).last(), Some(EventBody::Closed { reason, .. }) if reason == "merged"));
    let agent = world.shard.agent(&world.rows, AgentId(4)).unwrap().unwrap();
    assert_eq!(agent.open, [(OWN, 1)], "the old conversation no longer occupies the seat");
}

#[test]
fn merge_does_not_copy_the_email_address() {
    let mut world = with_conversation();
    world.apply(Command::SetShardVersion { version: 4 });
    let act = Act::Attribute { whose: Whose::Visitor, name: "email".into(), value: Some("first@example.com".into()) };
    let (device, cid) = ("d".into(), "c".into());
    world.apply(Command::Act { session: session(1), site: Some(SITE), from: Party::System, device, n: 0, cid, act });
    let facts = vec![("email".into(), "first@example.com".into()), ("page".into(), "/shop".into())];
    world.apply(Command::SetVisitorInfo {
        session: session(1),
        about: About { facts: facts.clone(), ..About::default() },
    });
    assert_eq!(world.reply(merge(TOKEN)), Reply::Done);
    world.deliver_all();
    let verified_view = view(&world, 2);
    assert_eq!((verified_view.attributes.as_slice(), verified_view.facts.as_slice()), (&[][..], &facts[1..]));
    assert_eq!(view(&world, 1).attributes.len(), 1, "the anonymous session keeps the email address");
}

#[test]
fn merge_needs_the_anonymous_sessions_token_and_happens_once() {
    let mut world = with_conversation();
    let other = SessionId(3);
    assert_eq!(world.reply(merge([7; 32])), Reply::Rejected(Rejection::NotYours));
    let unknown = Command::Merge { session: session(8), token: TOKEN, into: OWN };
    assert_eq!(world.reply(unknown), Reply::Rejected(Rejection::UnknownSession));
    let verified = Command::Merge { session: OWN, token: [9; 32], into: other };
    assert_eq!(world.reply(verified), Reply::Rejected(Rejection::NotYours));
    let itself = Command::Merge { session: session(1), token: TOKEN, into: session(1) };
    assert_eq!(world.reply(itself), Reply::Rejected(Rejection::NotYours));
    let silent = Command::Merge { session: other, token: TOKEN, into: OWN };
    assert_eq!(world.reply(silent), Reply::Done, "an empty session has nothing to merge");
    assert_eq!(view(&world, 3).merged_into, None);
    assert_eq!(world.reply(merge(TOKEN)), Reply::Done);
    let again = Command::Merge { session: session(1), token: TOKEN, into: other };
    assert_eq!(world.reply(again), Reply::Rejected(Rejection::Changed));
    world.deliver_all();
    assert_eq!(view(&world, 2).merged, [session(1)]);
    // In version 1, a tab that did not learn of the merge can still write in the old session.
    assert!(matches!(world.reply(say(1, Party::Visitor, 2, "still here")), Reply::Sent { .. }));
    let forged = Act::Merge { session: other, upto: 1 };
    let (device, cid) = ("d".into(), "c".into());
    let act = Command::Act { session: OWN, site: Some(SITE), from: ADA, device, n: 0, cid, act: forged };
    assert_eq!(world.reply(act), Reply::Rejected(Rejection::NotYours));
}

#[test]
fn queued_conversation_joins_the_one_open_in_the_verified_session() {
    let mut world = with_conversation();
    world.apply(close(1, ADA));
    world.apply(presence(4, false));
    world.deliver_all();
    world.apply(say(1, Party::Visitor, 2, "anybody?"));
    world.apply(say(2, Party::Visitor, 1, "it is me"));
    world.deliver_all();
    world.apply(merge(TOKEN));
    world.deliver_all();
    let verified_view = view(&world, 2);
    assert_eq!(
        (verified_view.conversations, verified_view.open.map(|open| open.number)),
        (1, Some(1)),
        "no second conversation is opened"
    );
    assert_eq!(world.shard.desk(&world.rows, SITE).unwrap().queue_len, 1);
    world.apply(presence(4, true));
    world.deliver_all();
    assert_eq!(view(&world, 2).open.unwrap().agent, Some(AgentId(4)));
}

#[test]
fn block_carries_over_to_the_verified_session() {
    let mut world = with_conversation();
    world.apply(Command::Block { session: session(1), until_ms: Some(1_000_000) });
    world.apply(merge(TOKEN));
    world.deliver_all();
    let verified_view = view(&world, 2);
    assert_eq!((verified_view.blocked_ms, verified_view.open), (Some(1_000_000), None));
    assert_eq!(world.reply(say(2, Party::Visitor, 1, "me again")), Reply::Rejected(Rejection::Blocked));
}

#[test]
fn merge_revokes_the_old_token_and_can_be_retried() {
    let mut world = with_conversation();
    world.apply(Command::SetShardVersion { version: 2 });
    let outcome = world.apply(merge(TOKEN));
    assert!(outcome.effects.contains(&Effect::LoggedOut { session: session(1), gone: vec![TOKEN] }));
    assert!(view(&world, 1).tokens.is_empty());
    world.deliver_all();
    assert_eq!(world.reply(merge(TOKEN)), Reply::Done, "a retry succeeds");
    assert_eq!(view(&world, 2).merged, [session(1)]);
    let elsewhere = Command::Merge { session: session(1), token: TOKEN, into: SessionId(3) };
    assert_eq!(world.reply(elsewhere), Reply::Rejected(Rejection::NotYours));
}

#[test]
fn messages_from_before_a_sign_in_are_kept_with_the_continued_chat() {
    let mut world = with_conversation();
    world.apply(merge(TOKEN));
    world.deliver_all();
    let is_kept = |world: &World| {
        let target = world.shard.kept_with(&world.rows, session(1)).unwrap();
        target.is_some_and(|target| world.shard.keeper(&world.rows, target).unwrap().is_open)
    };
    assert!(is_kept(&world));
    world.apply(close(2, Party::System));
    assert!(!is_kept(&world));
}
