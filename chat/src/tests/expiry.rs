//! Tests of the expiry of attributes, form answers, customers and empty sessions.

use super::attachments;
use super::inbox::{ALL, list};
use super::world::*;
use crate::session::log::expiry::LastUseRow;
use crate::state::keys;
use crate::{ExpiryCheck, InboxOrder, Rejection, Reply, SessionView};
use proptest::prelude::*;
use proto::ids::{SessionId, VisitorId};
use proto::log::command::{Command, Party};
use proto::model::action::{Act, Whose};
use proto::model::channel::{ChannelChange, ReplyAddress};
use proto::model::customer::CustomerChange;
use proto::model::desk::About;
use proto::model::expiry::ExpiryKind;
use proto::model::identity::SignedIdentity;

const DAY_MS: u64 = 86_400_000;
const PERIOD_MS: u64 = 30 * DAY_MS;
const ID: SessionId = SessionId(1);

pub(super) fn golden_lines() -> Vec<(&'static str, Vec<u8>)> {
    let row = LastUseRow { at_ms: 1_763_700_000_000 };
    vec![("last use key", keys::last_use(SessionId(300))), ("last use", proto::codec::encode(&row))]
}

/// Generates random expiry commands for the checkpoint tests.
pub(super) fn commands(sessions: u128) -> impl Strategy<Value = Command> {
    (0..sessions, 0..7_usize, 0..4_000_u64).prop_map(|(id, choice, ms)| match ExpiryKind::ALL.get(choice) {
        Some(kind) => Command::Expire { session: session(id), kind: *kind, before_ms: 2 * ms },
        None => Command::RecordUse { session: session(id), at_ms: ms },
    })
}

fn world(commands: Vec<Command>) -> World {
    let mut world = World::single_shard();
    world.apply(Command::SetShardVersion { version: 5 });
    for command in commands {
        let reply = world.reply(command.clone());
        assert!(!matches!(reply, Reply::Rejected(_)), "{command:?}: {reply:?}");
    }
    world.deliver_all();
    world
}

fn form(answer: &str) -> Command {
    let about = About { facts: vec![("topic".into(), answer.into())], ..About::default() };
    Command::SetVisitorInfo { session: ID, about }
}

fn attribute(whose: Whose, name: &str, value: &str) -> Command {
    let act = Act::Attribute { whose, name: name.into(), value: Some(value.into()) };
    let (from, device, cid) = (Party::System, "d".into(), name.into());
    Command::Act { session: ID, site: Some(SITE), from, device, n: 0, cid, act }
}

fn identify(proof: u8) -> Command {
    let (visitor, token) = (VisitorId(1), [7; 32]);
    Command::Identify { session: ID, site: SITE, visitor, token, proof: [proof; 32], until_ms: u64::MAX }
}

fn email(subject: &str) -> Command {
    let to = ReplyAddress { address: "mia@home.example".into(), thread: subject.into(), is_verified: true };
    let (channel, facts) = ("email".parse().unwrap(), vec![("name".into(), "Mia".into())]);
    let change = Box::new(ChannelChange::Open { visitor: VisitorId(1), channel, to, facts });
    Command::Channel { session: ID, site: SITE, account: "support".into(), change }
}

/// A verified customer with one closed conversation, and a marker in each kind of data.
#[expect(clippy::disallowed_methods, reason = "test data")]
fn with_customer() -> World {
    let identity = Box::new(SignedIdentity::from_proof("signed-user".into(), None, None));
    world(vec![
        identify(1),
        Command::SetIdentity { session: ID, token: [7; 32], identity },
        form("form-answer"),
        attribute(Whose::Visitor, "name", "contact-name"),
        say(1, Party::Visitor, 1, "hello"),
        attribute(Whose::Conversation, "order", "order-number"),
        close(1, Party::Visitor),
    ])
}

/// Returns the commands that the leader's scan proposes now, after erasing the expired events.
fn plan(world: &mut World, kinds: &[ExpiryKind], is_connected: bool) -> Vec<Command> {
    let before_ms = world.now_ms.saturating_sub(PERIOD_MS);
    if let Some(upto) = world.shard.erasable(&world.rows, ID, before_ms).unwrap() {
        world.apply(Command::Erase { session: ID, upto, forget: false });
    }
    let cutoffs: Vec<_> = kinds.iter().map(|kind| (*kind, before_ms)).collect();
    let check = ExpiryCheck { cutoffs: &cutoffs, is_connected, now_ms: world.now_ms, day_ms: DAY_MS };
    world.shard.expiry_commands(&world.rows, ID, check).unwrap()
}

/// Lets this many days pass, with a scan and a checkpoint on each.
fn pass_days(world: &mut World, days: u64, kinds: &[ExpiryKind], is_connected: bool) {
    for _ in 0..days {
        world.now_ms += DAY_MS;
        for command in plan(world, kinds, is_connected) {
            world.apply(command);
        }
        world.checkpoint_and_evict();
    }
}

fn view(world: &World) -> Option<SessionView> {
    world.shard.session(&world.rows, ID).unwrap()
}

/// The markers that any row contains.
fn stored<'a>(world: &World, markers: &[&'a str]) -> Vec<&'a str> {
    let is_stored = |marker: &str| world.rows.map.values().any(|row| String::from_utf8_lossy(row).contains(marker));
    markers.iter().copied().filter(|marker| is_stored(marker)).collect()
}

#[test]
fn each_kind_of_data_is_erased_after_its_period_and_no_sooner() {
    let markers = ["signed-user", "contact-name", "form-answer", "order-number"];
    for (kind, kept) in [
        (ExpiryKind::ConversationAttributes, vec!["signed-user", "contact-name", "form-answer"]),
        (ExpiryKind::FormAnswers, vec!["signed-user", "contact-name", "order-number"]),
        (ExpiryKind::Customer, vec![]),
        (ExpiryKind::EmptySession, markers.to_vec()),
    ] {
        let mut world = with_customer();
        pass_days(&mut world, 29, &[kind], false);
        assert_eq!(stored(&world, &markers), markers, "{kind:?}");
        pass_days(&mut world, 4, &[kind], false);
        assert_eq!(stored(&world, &markers), kept, "{kind:?}");
        assert!(plan(&mut world, &[kind], false).is_empty(), "{kind:?} is erased only once");
    }
}

#[test]
fn expired_customer_is_unlisted_and_can_return_with_the_same_seqs() {
    let mut world = with_customer();
    let mut settings = world.shard.emails.settings(&world.rows, ID).unwrap();
    settings.preferences.unsubscribed = true;
    world.shard.put_preferences(ID, settings);
    pass_days(&mut world, 33, &ExpiryKind::ALL, false);
    let expired = view(&world).unwrap();
    assert!(expired.tokens.is_empty() && list(&world, &ALL, InboxOrder::Activity, 9).is_empty());
    assert!(world.shard.email_preferences(&world.rows, ID).unwrap().unsubscribed);

    world.apply(identify(2));
    assert!(matches!(world.reply(say(1, Party::Visitor, 1, "hello")), Reply::Sent { dup: true, .. }));
    let next = world.reply(say(1, Party::Visitor, 2, "I am back"));
    assert!(matches!(next, Reply::Sent { seq, dup: false, .. } if seq == expired.head + 1), "{next:?}");
}

#[test]
fn planned_expiry_is_refused_after_new_activity() {
    let values = vec![("name".into(), Some("contact-name".into()))];
    let change = Box::new(CustomerChange::Set { by: Party::System, create: None, values });
    let activities = [
        vec![identify(2)],
        vec![form("form-answer")],
        vec![say(1, Party::Visitor, 2, "hello again")],
        vec![say(1, Party::Visitor, 2, "hello again"), close(1, Party::Visitor)],
        vec![attachments::chunk(1, 1, Party::Visitor, 0, vec![7; 9])],
        vec![Command::Customer { session: ID, site: SITE, change }],
        vec![Command::RecordUse { session: ID, at_ms: 40 * DAY_MS }],
    ];
    let kinds = [ExpiryKind::FormAnswers, ExpiryKind::Customer];
    for activity in activities {
        let mut world = with_customer();
        pass_days(&mut world, 1, &kinds, false);
        world.now_ms += PERIOD_MS + 2 * DAY_MS;
        let planned = plan(&mut world, &kinds, false);
        assert_eq!(planned.len(), 2, "{planned:?}");
        for command in activity.clone() {
            world.apply(command);
        }
        world.checkpoint_and_evict();
        for command in planned {
            assert_eq!(world.reply(command), Reply::Rejected(Rejection::Changed), "{activity:?}");
        }
    }
}

#[test]
fn old_customers_expire_a_day_after_the_first_scan() {
    let mut world = with_customer();
    world.now_ms += 10 * PERIOD_MS;
    pass_days(&mut world, 1, &[ExpiryKind::Customer], false);
    assert!(plan(&mut world, &[ExpiryKind::Customer], false).is_empty());
    pass_days(&mut world, 1, &[ExpiryKind::Customer], false);
    assert!(stored(&world, &["contact-name"]).is_empty());
}

#[test]
fn connected_visitor_loses_only_the_old_conversation() {
    let mut world = with_customer();
    pass_days(&mut world, 70, &ExpiryKind::ALL, true);
    assert_eq!(stored(&world, &["contact-name", "form-answer", "order-number"]), ["contact-name", "form-answer"]);
}

#[test]
fn email_subject_expires_unless_another_email_is_arriving() {
    let kinds = [ExpiryKind::ConversationAttributes, ExpiryKind::FormAnswers];
    let mut world = world(vec![email("old-subject"), say(1, Party::Visitor, 1, "hello"), close(1, Party::Visitor)]);
    pass_days(&mut world, 1, &kinds, false);
    world.now_ms += PERIOD_MS + 2 * DAY_MS;
    let planned = plan(&mut world, &kinds, false).remove(0);
    world.apply(email("new-subject"));
    assert_eq!(world.reply(planned), Reply::Rejected(Rejection::Changed));
    pass_days(&mut world, 32, &kinds, false);
    assert_eq!(stored(&world, &["subject", "Mia", "mia@home.example"]), ["Mia", "mia@home.example"]);
}

#[test]
fn empty_session_leaves_no_row_and_can_be_created_again() {
    for is_written in [false, true] {
        let mut world = world(vec![open(1), form("form-answer")]);
        pass_days(&mut world, 30, &[ExpiryKind::EmptySession], false);
        assert!(view(&world).is_some());
        world.now_ms += 2 * DAY_MS;
        let planned = plan(&mut world, &[ExpiryKind::EmptySession], false).remove(0);
        assert_eq!(world.reply(planned), Reply::Done);
        if is_written {
            world.checkpoint();
            assert!(!world.rows.map.keys().any(|key| key.ends_with(&ID.0.to_be_bytes())));
        }
        assert_eq!((view(&world), world.shard.is_open(&world.rows, ID).unwrap()), (None, None));
        assert!(world.shard.find_sessions(&world.rows, None, 9, |_| true).unwrap().sessions.is_empty());
        assert_eq!(world.reply(say(1, Party::Visitor, 1, "late")), Reply::Rejected(Rejection::UnknownSession));

        world.apply(open(1));
        world.checkpoint_and_evict();
        assert!(view(&world).is_some_and(|view| view.facts.is_empty() && view.tokens.len() == 1));
        assert_eq!(world.rows.count(b'u'), 0);
    }
}

#[test]
fn session_with_a_refusal_an_upload_or_a_block_is_not_empty() {
    for command in [
        say(1, Party::Visitor, 1, ""),
        attachments::chunk(1, 1, Party::Visitor, 0, vec![7; 9]),
        Command::Block { session: ID, until_ms: Some(u64::MAX) },
    ] {
        let mut world = world(vec![open(1)]);
        world.apply(command.clone());
        pass_days(&mut world, 40, &[ExpiryKind::EmptySession], false);
        assert!(view(&world).is_some(), "{command:?}");
    }
}

#[test]
fn sites_without_expiry_store_no_last_use() {
    let mut world = with_customer();
    pass_days(&mut world, 40, &[], false);
    assert_eq!((world.rows.count(b'u'), stored(&world, &["contact-name"]).len()), (0, 1));
}

#[test]
fn last_activity_counts_open_conversations_but_not_erasures() {
    let mut world = world(vec![identify(1), say(1, Party::Visitor, 1, "hello")]);
    let activity = |world: &World| world.shard.last_activity_ms(&world.rows, ID, world.now_ms).unwrap();
    pass_days(&mut world, 10, &[], false);
    assert_eq!(activity(&world), world.now_ms);
    world.apply(close(1, Party::Visitor));
    let closed_ms = world.shard.last_event_ms(&world.rows, ID).unwrap();
    pass_days(&mut world, 25, &[], false);
    assert!(world.shard.last_event_ms(&world.rows, ID).unwrap() > closed_ms, "the message has expired");
    assert_eq!(activity(&world), closed_ms);
    pass_days(&mut world, 10, &[ExpiryKind::Customer], false);
    assert_eq!(activity(&world), 0);
}
