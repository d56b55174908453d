//! Tests that a visitor's verified identity comes only from a token that the site has signed (an identity proof).

use super::directory::customer;
use super::known_customer::{gold, share_gold};
use super::world::*;
use crate::session::identity::proofs::{IdentityRow, KnownSenderRow, SharedWith};
use crate::state::keys;
use crate::{Rejection, Reply};
use proptest::prelude::*;
use proto::ids::{SessionId, VisitorId};
use proto::log::command::{Command, Party};
use proto::model::customer::CustomerChange;
use proto::model::desk::About;
use proto::model::identity::SignedIdentity;

pub(super) fn golden_lines() -> Vec<(&'static str, Vec<u8>)> {
    let row = IdentityRow { identity: mia() };
    let shared = [("vip".to_owned(), SharedWith::CurrentAddress)].into();
    let known = KnownSenderRow { identity: Some(mia()), is_email_verified: true, copy: gold(true), shared };
    vec![
        ("identity key", keys::identity(SessionId(300))),
        ("identity", proto::codec::encode(&row)),
        ("known sender", proto::codec::encode(&known)),
    ]
}

/// Generates random commands that set identities, for the checkpoint tests.
pub(super) fn commands(sessions: u128) -> impl Strategy<Value = Command> {
    let verify = |is_verified: bool| CustomerChange::VerifyEmail(is_verified.then(|| "mia@home.example".into()));
    prop_oneof![
        (0..sessions, 0..6_u8).prop_map(|(id, token)| set_identity(id, token)),
        (0..sessions, any::<bool>()).prop_map(|(id, on)| customer(id, CustomerChange::Copy(gold(on)))),
        (0..sessions, any::<bool>()).prop_map(move |(id, on)| customer(id, verify(on))),
        (0..sessions).prop_map(|id| customer(id, share_gold())),
    ]
}

#[expect(clippy::disallowed_methods, reason = "test data")]
fn mia() -> SignedIdentity {
    SignedIdentity::from_proof("u17".into(), None, Some("mia@home.example".into()))
}

fn set_identity(id: u128, token: u8) -> Command {
    Command::SetIdentity { session: session(id), token: [token; 32], identity: Box::new(mia()) }
}

/// Session 1 is verified with token 1, and session 2 is anonymous with token 7.
fn world(version: u16) -> World {
    let mut world = World::single_shard();
    let (visitor, token, proof) = (VisitorId(1), [1; 32], [2; 32]);
    world.apply(Command::SetShardVersion { version });
    world.apply(Command::Identify { session: session(1), site: SITE, visitor, token, proof, until_ms: u64::MAX });
    world.apply(open(2));
    world
}

fn type_details(id: u128) -> Command {
    let details = [("user", "u17"), ("name", "Bob"), ("email", "bob@other.example")];
    let values = details.map(|(name, value)| (name.to_owned(), Some(value.to_owned()))).into();
    let change = Box::new(CustomerChange::Set { by: Party::System, create: None, values });
    Command::Customer { session: session(id), site: SITE, change }
}

fn identity(world: &World, id: u128) -> Option<SignedIdentity> {
    world.shard.session(&world.rows, session(id)).unwrap().unwrap().identity
}

#[test]
fn identity_survives_edits_and_merges_but_not_an_erasure() {
    let mut world = world(5);
    assert_eq!(world.reply(set_identity(1, 1)), Reply::Done);
    assert_eq!(world.reply(type_details(2)), Reply::Done);
    assert_eq!(identity(&world, 2), None);
    assert_eq!(world.reply(Command::Merge { session: session(2), token: [7; 32], into: session(1) }), Reply::Done);
    world.deliver_all();
    assert_eq!(world.reply(type_details(1)), Reply::Done);
    world.checkpoint_and_evict();
    assert_eq!(identity(&world, 1), Some(mia()));

    world.apply(Command::Erase { session: session(1), upto: u64::MAX, forget: true });
    world.checkpoint_and_evict();
    assert_eq!((identity(&world, 1), world.rows.count(b'w')), (None, 0));
}

#[test]
fn identity_needs_a_token_of_a_verified_session() {
    let mut world = world(5);
    for command in [set_identity(1, 7), set_identity(2, 7)] {
        assert_eq!(world.reply(command), Reply::Rejected(Rejection::NotYours));
    }
}

#[test]
#[expect(clippy::disallowed_methods, reason = "test data")]
fn login_from_version_4_has_only_its_user() {
    let mut world = world(4);
    world.apply(type_details(1));
    assert_eq!(identity(&world, 1), Some(SignedIdentity::from_proof("u17".into(), None, None)));
}

#[test]
fn page_data_cannot_imitate_a_verified_value() {
    for (version, name, is_accepted) in
        [(5, "attribute.user", false), (5, "attribute.email", false), (5, "email", true), (4, "attribute.user", true)]
    {
        let about = About { facts: vec![(name.into(), "u17".into())], ..About::default() };
        let reply = world(version).reply(Command::SetVisitorInfo { session: session(2), about });
        assert_eq!(reply == Reply::Done, is_accepted, "{name} in version {version}");
    }
}
