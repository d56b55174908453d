//! Tests that erasing a merged visitor removes the details that the merge copied, and no others.

use super::customers::{merge, set};
use super::world::*;
use crate::Reply;
use crate::earlier::inherited::{InheritedDetail, InheritedRow};
use crate::earlier::merges::SESSIONS_PER_SCAN;
use crate::state::keys;
use crate::state::kinds::Kind;
use proto::ids::SessionId;
use proto::log::command::{Command, DetailName, Party};
use proto::model::action::{Act, Whose};
use proto::model::desk::About;

pub(super) fn golden_lines() -> Vec<(&'static str, Vec<u8>)> {
    let detail = InheritedDetail { name: DetailName::Fact("topic".into()), from: SessionId(7), is_current: true };
    let row = InheritedRow { unrecorded: vec![SessionId(251)], details: vec![detail] };
    vec![("inherited key", keys::inherited(SessionId(300))), ("inherited", proto::codec::encode(&row))]
}

/// Applies each command, delivers its mails and empties the cache.
fn run(world: &mut World, commands: impl IntoIterator<Item = Command>) {
    for command in commands {
        let reply = world.reply(command);
        assert!(!matches!(reply, Reply::Rejected(_)), "{reply:?}");
        world.deliver_all();
        world.checkpoint_and_evict();
    }
}

fn version(version: u16) -> Command {
    Command::SetShardVersion { version }
}

fn erase(id: u128) -> Command {
    Command::Erase { session: session(id), upto: u64::MAX, forget: true }
}

fn report(id: u128, facts: &[(&str, &str)]) -> Command {
    let facts = facts.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect();
    Command::SetVisitorInfo { session: session(id), about: About { facts, ..About::default() } }
}

/// The values of the attributes, and then those of the facts.
fn values(world: &World, id: u128) -> Vec<String> {
    let view = world.shard.session(&world.rows, session(id)).unwrap().unwrap();
    let facts = view.facts.into_iter().map(|(_, value)| value);
    view.attributes.into_iter().map(|(_, _, value)| value).chain(facts).collect()
}

/// Whether the audit log asks for a review of the session.
pub(super) fn needs_review(world: &World, id: u128) -> bool {
    let lines = world.shard.audit(&world.rows, SITE, 0, 9, usize::MAX).unwrap().lines;
    lines.iter().any(|line| line.entry.act.target.starts_with(&format!("review customer {}", session(id))))
}

/// Changes the phone number, also in a merged session.
fn change_phone(id: u128) -> Command {
    let act = Act::Attribute { whose: Whose::Visitor, name: "phone".into(), value: Some("new".into()) };
    let (site, from, device, cid) = (Some(SITE), Party::System, "d".into(), "c".into());
    Command::Act { session: session(id), site, from, device, n: 0, cid, act }
}

/// Session 1 was merged into 2 at this version. Both had the same name.
fn merged_at(merge_version: u16) -> World {
    let mut world = World::single_shard();
    let old = set(1, &[("name", Some("Mia")), ("phone", Some("secret phone")), ("plan", Some("free"))]);
    let facts = report(1, &[("topic", "secret topic")]);
    run(&mut world, [version(merge_version), old, facts, set(2, &[("name", Some("Mia"))]), merge(1, 2)]);
    assert_eq!(values(&world, 2), ["Mia", "secret phone", "free", "secret topic"]);
    world
}

#[test]
fn erasure_removes_copied_details_along_a_chain_of_merges() {
    for (first, second) in [(4, 4), (4, 5), (5, 5)] {
        let mut world = merged_at(first);
        let (plan, city) = (set(2, &[("plan", Some("pro"))]), set(3, &[("city", Some("Oslo"))]));
        run(&mut world, [plan, version(second), city, merge(2, 3), version(5)]);
        world.apply(erase(1));
        // Another replica takes over before the mail is delivered.
        world.checkpoint();
        world.shard = crate::Shard::open(ONE, 1, &world.rows).unwrap();
        world.deliver_all();
        let changes = world.shard.begin_checkpoint();
        let urgent = world.shard.erased_prefixes(true);
        world.rows.write(changes);
        world.shard.end_checkpoint(true);
        for key in [keys::session(session(2)), keys::session(session(3)), vec![Kind::Inbox as u8]] {
            assert!(urgent.iter().any(|prefix| key.starts_with(prefix)), "{key:?} is not scrubbed");
        }
        assert_eq!(values(&world, 2), ["Mia", "pro"]);
        assert_eq!(values(&world, 3), ["Oslo", "Mia", "pro"]);
        assert!(!world.rows.map.values().any(|row| row.windows(6).any(|window| window == b"secret")));
        run(&mut world, [erase(2)]);
        assert_eq!(values(&world, 3), ["Oslo"]);
        run(&mut world, [erase(3)]);
        assert_eq!(world.rows.count(Kind::Inherited as u8), 0);
    }
}

#[test]
fn details_that_were_set_again_after_the_merge_are_kept() {
    let mut world = merged_at(5);
    run(&mut world, [set(2, &[("plan", Some("free"))]), report(2, &[("topic", "secret topic")]), erase(1)]);
    assert_eq!(values(&world, 2), ["Mia", "free", "secret topic"]);
}

#[test]
fn copied_details_are_removed_after_their_sources_have_changed() {
    let mut world = merged_at(5);
    run(
        &mut world,
        [set(3, &[("city", Some("Oslo"))]), merge(2, 3), change_phone(1), change_phone(2), report(1, &[]), erase(1)],
    );
    assert_eq!(values(&world, 2), ["Mia", "new"]);
    assert_eq!(values(&world, 3), ["Oslo", "Mia"]);
}

#[test]
fn erasure_after_an_unrecorded_merge_removes_details_with_equal_values() {
    let mut world = merged_at(4);
    let expire = Command::Erase { session: session(2), upto: 1, forget: false };
    let (facts, plan) = (report(2, &[("page", "/"), ("topic", "secret topic")]), set(2, &[("plan", Some("pro"))]));
    run(&mut world, [facts, plan, expire, version(5), erase(1)]);
    assert_eq!(values(&world, 2), ["pro", "/"]);
}

#[test]
fn finalization_removes_what_was_copied_from_an_erased_visitor() {
    let mut world = merged_at(4);
    let (city, team) = (set(3, &[("city", Some("Oslo"))]), set(4, &[("team", Some("blue"))]));
    run(&mut world, [city, merge(3, 2), team, merge(2, 4), erase(1)]);
    assert_eq!(values(&world, 4), ["Oslo", "Mia", "secret phone", "free", "blue", "secret topic"]);
    run(&mut world, [version(5)]);
    assert_eq!(values(&world, 2), ["Oslo", "Mia"]);
    assert_eq!(values(&world, 4), ["Oslo", "Mia", "blue"]);
    assert!(!world.rows.map.values().any(|row| row.windows(6).any(|window| window == b"secret")));
}

#[test]
fn unrecorded_copy_is_removed_after_its_source_has_changed() {
    let mut world = merged_at(4);
    run(&mut world, [set(3, &[("city", Some("Oslo"))]), merge(3, 2), version(5), change_phone(1), erase(1)]);
    assert_eq!(values(&world, 2), ["Oslo", "Mia"]);
    assert!(!needs_review(&world, 2));
}

#[test]
fn details_of_unknown_origin_are_kept_and_reported_for_review() {
    let expire = || Command::Erase { session: session(2), upto: 1, forget: false };
    for (commands, is_named) in [
        (vec![expire(), erase(1), version(5)], true),
        (vec![open(2), erase(1), version(5)], true),
        (vec![expire(), version(5), change_phone(1), erase(1)], true),
        (vec![change_phone(1), version(5)], true),
        (
            vec![
                expire(),
                erase(1),
                set(3, &[("city", Some("Oslo"))]),
                set(1, &[("city", Some("Rome"))]),
                merge(1, 3),
                version(5),
            ],
            true,
        ),
        (vec![expire(), version(5)], false),
        (vec![expire(), Command::Erase { session: session(1), upto: u64::MAX, forget: false }, version(5)], false),
        (vec![erase(1), version(5)], false),
        (vec![version(5), erase(1)], false),
    ] {
        let (mut world, case) = (merged_at(4), format!("{commands:?}"));
        run(&mut world, commands);
        assert_eq!(needs_review(&world, 2), is_named, "{case}");
        assert!(!is_named || values(&world, 2).iter().any(|value| value.starts_with("secret")), "{case}");
    }
}

#[test]
fn source_that_was_erased_and_merged_again_is_reported_for_review() {
    let expire = |id: u128| Command::Erase { session: session(id), upto: u64::MAX, forget: false };
    let city = |id: u128| set(id, &[("city", Some("Oslo"))]);
    for between in
        [vec![], vec![city(1)], vec![city(1), expire(1)], vec![city(3), report(3, &[("page", "/")]), merge(3, 1)]]
    {
        let (mut world, case) = (merged_at(4), format!("{between:?}"));
        run(&mut world, [expire(2), erase(1)].into_iter().chain(between).chain([merge(1, 2), version(5)]));
        assert!(needs_review(&world, 2), "{case}");
    }
}

#[test]
fn details_of_unknown_origin_are_reported_once_if_their_sources_are_missing() {
    let mut world = merged_at(4);
    let expire = Command::Erase { session: session(2), upto: 1, forget: false };
    run(&mut world, [set(3, &[("city", Some("Oslo"))]), merge(3, 2), expire, open(2)]);
    for id in [1, 3] {
        assert!(world.rows.map.remove(&keys::session(session(id))).is_some());
    }
    world.shard = crate::Shard::open(ONE, 1, &world.rows).unwrap();
    run(&mut world, [version(5)]);
    assert!(needs_review(&world, 2) && values(&world, 2).contains(&"secret phone".to_owned()));
    assert_eq!(world.shard.audit(&world.rows, SITE, 0, 9, usize::MAX).unwrap().lines.len(), 1);
}

#[test]
fn finalization_scans_all_sessions_and_keeps_unerased_merges() {
    let mut world = merged_at(4);
    let last = 2 * SESSIONS_PER_SCAN as u128 + 10;
    for id in 3..=last {
        world.apply(set(id, &[("name", Some("Ben"))]));
    }
    run(&mut world, [set(3, &[("phone", Some("1"))]), merge(3, last), erase(3)]);
    assert_eq!(values(&world, last), ["Ben", "1"]);
    run(&mut world, [version(5)]);
    assert_eq!(values(&world, last), ["Ben"]);
    assert_eq!(values(&world, 2), ["Mia", "secret phone", "free", "secret topic"]);
}

#[test]
fn erasure_sends_no_new_mail_before_version_5() {
    let mut world = merged_at(4);
    world.apply(erase(1));
    assert!(waiting_mails(&world, ONE).is_empty());
    assert_eq!(world.rows.count(Kind::Inherited as u8), 0);
}
