//! Tests of adding, changing, listing and merging customers.

use super::inbox::{ALL, list};
use super::world::*;
use crate::session::identity::listed_last::ListedLastRow;
use crate::state::keys;
use crate::{Customer, InboxFilter, InboxOrder, Rejection, Reply};
use proto::ids::{SiteId, VisitorId};
use proto::log::command::{Command, Party, SecretBytes};
use proto::model::action::{Act, Whose};
use proto::model::customer::CustomerChange;
use proto::model::desk::About;
use proto::model::import::ImportChange;

fn world(version: u16) -> World {
    let mut world = World::single_shard();
    world.apply(Command::SetShardVersion { version });
    world
}

pub(super) fn set(id: u128, values: &[(&str, Option<&str>)]) -> Command {
    let values = values.iter().map(|(name, value)| ((*name).to_owned(), value.map(str::to_owned))).collect();
    let change = Box::new(CustomerChange::Set { by: Party::System, create: Some(VisitorId(id)), values });
    Command::Customer { session: session(id), site: SITE, change }
}

pub(super) fn merge(id: u128, into: u128) -> Command {
    Command::Customer {
        session: session(id),
        site: SITE,
        change: Box::new(CustomerChange::Merge { into: session(into) }),
    }
}

fn customer(world: &World, id: u128) -> Option<Customer> {
    world.shard.customer(&world.rows, SITE, session(id)).unwrap()
}

fn contacts(world: &World) -> Vec<u128> {
    list(world, &InboxFilter { contacts: true, ..ALL }, InboxOrder::Activity, 2)
}

#[test]
fn added_customers_are_listed_as_contacts_until_they_write() {
    let mut world = world(4);
    (1..=5).for_each(|id| assert_eq!(world.reply(set(id, &[("name", Some("Mia"))])), Reply::Done));
    world.checkpoint_and_evict();
    assert_eq!(event_count(&world.apply(set(1, &[("name", Some("Mia"))])).effects), 0, "a retry adds no event");
    world.apply(say(2, Party::Visitor, 1, "hello"));
    world.apply(Command::Erase { session: session(3), upto: 1, forget: true });
    for _ in 0..2 {
        assert_eq!(contacts(&world), [5, 4, 1]);
        assert_eq!(list(&world, &ALL, InboxOrder::Activity, 2), [2]);
        world.checkpoint_and_evict();
    }
    assert_eq!(world.rows.count(b'i'), 4);
}

pub(super) fn golden_lines() -> Vec<(&'static str, Vec<u8>)> {
    vec![("listed last key", keys::listed_last(session(300))), ("listed last", proto::codec::encode(&ListedLastRow))]
}

#[test]
fn imported_contact_starts_at_the_end_of_the_list() {
    let mut world = world(6);
    world.apply(set(1, &[("name", Some("Mia"))]));
    let details = vec![("name".to_owned(), "Noa".to_owned())];
    let change = Box::new(ImportChange::Customer { visitor: VisitorId(2), details, is_verified: true });
    world.apply(Command::Import { session: session(2), site: SITE, change });
    assert_eq!(contacts(&world), [1, 2]);
}

#[test]
fn contact_that_is_listed_last_stays_there_until_it_writes_or_is_erased() {
    let list_last =
        |id, site| Command::Customer { session: session(id), site, change: Box::new(CustomerChange::ListLast) };
    let mut world = world(6);
    (1..=4).for_each(|id| drop(world.apply(set(id, &[("name", Some("Mia"))]))));
    world.checkpoint_and_evict();
    for (id, site) in [(3, SITE), (4, SITE), (2, SiteId(99)), (9, SITE)] {
        assert_eq!(world.reply(list_last(id, site)), Reply::Done);
    }
    for name in ["Noa", "Dee"] {
        assert_eq!(contacts(&world), [2, 1, 3, 4]);
        world.checkpoint_and_evict();
        world.apply(set(4, &[("name", Some(name))]));
    }
    world.apply(say(3, Party::Visitor, 1, "hello"));
    world.apply(Command::Erase { session: session(4), upto: 9, forget: true });
    world.checkpoint_and_evict();
    assert_eq!((contacts(&world), list(&world, &ALL, InboxOrder::Activity, 2)), (vec![2, 1], vec![3]));
    assert_eq!((world.rows.count(b'i'), world.rows.count(b'f')), (3, 0));
}

#[test]
fn platform_sender_without_a_conversation_is_found_by_name_until_erased() {
    use super::directory::{erase, on_channel};
    let filter = InboxFilter { contacts: true, search_terms: vec!["mia".into()], ..ALL };
    let mut world = world(4);
    world.apply(on_channel(1, "telegram", ("name", "Mia")));
    world.checkpoint_and_evict();
    assert_eq!(world.rows.count(b'i'), 0, "an older node would not delete the row");
    world.apply(Command::SetShardVersion { version: 5 });
    world.apply(on_channel(2, "telegram", ("name", "Mia Lin")));
    world.apply(on_channel(3, "email", ("name", "Mia")));
    world.checkpoint_and_evict();
    let mut found = list(&world, &filter, InboxOrder::Activity, 2);
    found.sort_unstable();
    assert_eq!(found, [1, 2]);
    assert!(customer(&world, 1).is_some());
    world.apply(erase(1));
    world.checkpoint_and_evict();
    assert_eq!((contacts(&world), world.rows.count(b'i')), (vec![2], 1));
}

#[test]
fn verified_visitors_of_version_3_become_customers_with_version_4() {
    let mut world = world(3);
    for id in 1..=3 {
        let act = Act::Attribute { whose: Whose::Visitor, name: "user".into(), value: Some(format!("u{id}")) };
        let (site, from) = (Some(SITE), Party::System);
        world.apply(open(id));
        world.apply(Command::Act { session: session(id), site, from, device: "d".into(), n: 1, cid: "c".into(), act });
    }
    world.apply(open(4));
    world.checkpoint_and_evict();
    world.apply(open(2));
    assert_eq!(world.rows.count(b'i'), 0);
    world.apply(Command::SetShardVersion { version: 4 });
    world.checkpoint_and_evict();
    assert_eq!(contacts(&world), [3, 2, 1]);
}

#[test]
fn a_refused_change_stores_nothing() {
    let mut world = world(4);
    let refused = world.reply(set(1, &[("name", Some("Mia")), ("phone", Some("1\n2"))]));
    assert_eq!((refused, customer(&world, 1)), (Reply::Rejected(Rejection::ActInvalid), None));
    world.apply(Command::OpenSession { session: session(2), site: SiteId(9), visitor: VisitorId(2), token: [1; 32] });
    for foreign in [set(2, &[("name", Some("Mia"))]), merge(2, 1)] {
        assert_eq!(world.reply(foreign), Reply::Rejected(Rejection::UnknownSession));
    }
}

#[test]
fn changing_or_removing_an_email_address_revokes_its_links() {
    for new in [Some("mia@home.example"), None] {
        let mut world = world(4);
        let about = About { facts: vec![("email".into(), "mai@home.example".into())], ..About::default() };
        world.apply(open(1));
        world.apply(Command::SetVisitorInfo { session: session(1), about });
        let key = SecretBytes(vec![7; crate::limits::EMAIL_SECRET_BYTES]);
        world.shard.offer_email_key(&world.rows, session(1), key).unwrap();
        let has_key = |world: &World| world.shard.email_preferences(&world.rows, session(1)).unwrap().key.is_some();
        world.apply(set(1, &[("name", Some("Mia"))]));
        assert!(has_key(&world));
        world.apply(set(1, &[("email", new)]));
        assert_eq!((customer(&world, 1).unwrap().email.as_deref(), has_key(&world)), (new, false));
    }
}

#[test]
fn merge_copies_missing_details_and_rejects_open_or_verified_sources() {
    let mut world = world(4);
    world.apply(set(1, &[("name", Some("M.")), ("email", Some("mia@home.example"))]));
    world.apply(set(2, &[("name", Some("Mia")), ("user", Some("u2"))]));
    world.apply(open(3));
    world.apply(say(3, Party::Visitor, 1, "hello"));
    for refused in [merge(2, 1), merge(3, 2), merge(1, 1)] {
        assert_eq!(world.reply(refused), Reply::Rejected(Rejection::Changed));
    }
    assert_eq!([world.reply(merge(1, 2)), world.reply(merge(1, 2))], [Reply::Done, Reply::Done]);
    world.deliver_all();
    let kept = customer(&world, 2).unwrap();
    assert_eq!((kept.name.as_deref(), kept.email.as_deref()), (Some("Mia"), Some("mia@home.example")));
    assert_eq!(contacts(&world), [2]);
}

#[test]
fn one_customer_remains_when_two_are_merged_into_each_other() {
    let mut world = world(4);
    for command in [set(1, &[("name", Some("Mia"))]), set(2, &[("phone", Some("123"))]), merge(1, 2), merge(2, 1)] {
        assert_eq!(world.reply(command), Reply::Done);
    }
    world.deliver_all();
    assert_eq!(contacts(&world), [1]);
    assert_eq!(customer(&world, 1).unwrap().phone.as_deref(), Some("123"));
}
