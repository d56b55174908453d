//! Tests of a site's resources.

use super::world::*;
use crate::limits::{RESOURCE_BYTES_MAX, RESOURCE_ITEM_BYTES_MAX, RESOURCE_ITEMS_MAX, RESOURCE_NAME_BYTES_MAX};
use crate::{Rejection, Reply};
use proto::ids::SiteId;
use proto::log::command::Command;
use proto::model::resources::{Item, ItemKind};

fn put_resource(site: SiteId, kind: ItemKind, name: &str, text: Option<&str>) -> Command {
    Command::PutResource { site, kind, name: name.into(), text: text.map(str::to_owned) }
}

fn names(world: &World, site: SiteId, kind: ItemKind) -> Vec<String> {
    world.shard.items(&world.rows, site, kind).unwrap().into_iter().map(|item| item.name).collect()
}

#[test]
fn resources_are_stored_by_site_kind_and_name_across_evictions() {
    let mut world = World::single_shard();
    let kept = [("b", "1"), ("a", "2"), ("ü", "3")];
    for (name, text) in kept {
        assert_eq!(world.reply(put_resource(SITE, ItemKind::Canned, name, Some(text))), Reply::Done);
    }
    world.apply(put_resource(SITE, ItemKind::Macro, "a", Some("m")));
    world.apply(put_resource(SiteId(9), ItemKind::Canned, "theirs", Some("t")));
    for evicted in [false, true] {
        if evicted {
            world.checkpoint_and_evict();
        }
        assert_eq!(names(&world, SITE, ItemKind::Canned), ["a", "b", "ü"]);
        assert_eq!(names(&world, SITE, ItemKind::Macro), ["a"]);
        assert_eq!(names(&world, SiteId(9), ItemKind::Canned), ["theirs"]);
    }
    world.apply(put_resource(SITE, ItemKind::Canned, "b", Some("changed")));
    world.apply(put_resource(SITE, ItemKind::Canned, "a", None));
    world.apply(put_resource(SITE, ItemKind::Canned, "a", None));
    let changed = Item { name: "b".into(), text: "changed".into() };
    assert_eq!(world.shard.items(&world.rows, SITE, ItemKind::Canned).unwrap()[0], changed);
    world.checkpoint_and_evict();
    assert_eq!(names(&world, SITE, ItemKind::Canned), ["b", "ü"]);
}

#[test]
fn resource_limits_are_enforced_and_deleting_frees_space() {
    let mut world = World::single_shard();
    let invalid = Reply::Rejected(Rejection::RulesInvalid("a site resource"));
    let long = "x".repeat(RESOURCE_ITEM_BYTES_MAX + 1);
    for (name, text) in [("", "x"), ("a\n", "x"), (&"n".repeat(RESOURCE_NAME_BYTES_MAX + 1), "x"), ("a", &long)] {
        assert_eq!(world.reply(put_resource(SITE, ItemKind::Canned, name, Some(text))), invalid);
    }
    let full = Reply::Rejected(Rejection::LimitReached("site resources"));
    for n in 0..RESOURCE_ITEMS_MAX {
        assert_eq!(world.reply(put_resource(SITE, ItemKind::Canned, &format!("{n}"), Some("x"))), Reply::Done);
    }
    world.checkpoint_and_evict();
    assert_eq!(world.reply(put_resource(SITE, ItemKind::Canned, "more", Some("x"))), full);
    assert_eq!(world.reply(put_resource(SITE, ItemKind::Canned, "7", Some("changed"))), Reply::Done);
    world.apply(put_resource(SITE, ItemKind::Canned, "8", None));
    assert_eq!(world.reply(put_resource(SITE, ItemKind::Canned, "more", Some("x"))), Reply::Done);
    // Another kind has its own limits.
    let big = "x".repeat(RESOURCE_ITEM_BYTES_MAX);
    let fits = RESOURCE_BYTES_MAX / (RESOURCE_ITEM_BYTES_MAX as u64 + 4);
    for n in 1_000..1_000 + fits {
        assert_eq!(world.reply(put_resource(SITE, ItemKind::Macro, &format!("{n}"), Some(&big))), Reply::Done);
    }
    assert_eq!(world.reply(put_resource(SITE, ItemKind::Macro, "last", Some(&big))), full);
    assert_eq!(world.reply(put_resource(SITE, ItemKind::Macro, "1000", Some("small"))), Reply::Done);
    assert_eq!(world.reply(put_resource(SITE, ItemKind::Macro, "last", Some(&big))), Reply::Done);
}

#[test]
fn pictures_have_a_larger_size_limit_and_are_read_by_name() {
    let mut world = World::single_shard();
    let picture = "x".repeat(crate::limits::RESOURCE_PICTURE_BYTES_MAX);
    assert_eq!(world.reply(put_resource(SITE, ItemKind::Picture, "a4", Some(&picture))), Reply::Done);
    let longer = format!("{picture}x");
    let invalid = Reply::Rejected(Rejection::RulesInvalid("a site resource"));
    assert_eq!(world.reply(put_resource(SITE, ItemKind::Picture, "a5", Some(&longer))), invalid);
    for evicted in [false, true] {
        if evicted {
            world.checkpoint_and_evict();
        }
        let item = |name| world.shard.item_of(&world.rows, SITE, ItemKind::Picture, name).unwrap();
        assert_eq!(item("a4").unwrap().text.len(), picture.len());
        assert_eq!(item("a5"), None);
    }
}

#[test]
fn personal_resources_leave_room_for_others_from_version_4() {
    let mut world = World::single_shard();
    let text = "x".repeat(8_000);
    let put = |world: &mut World, name: &str, text: &str| {
        world.reply(put_resource(SITE, ItemKind::Canned, name, Some(text))) == Reply::Done
    };
    let fill = |world: &mut World, agent: u64| {
        (0..).take_while(|number| put(world, &format!("a{agent}/{number}"), &text)).count()
    };
    assert!(
        (0..20).all(|number| put(&mut world, &format!("a1/{number}"), &text)),
        "the limit does not apply before version 4"
    );
    world.apply(Command::SetShardVersion { version: 4 });
    assert!(!put(&mut world, "a1/more", "x") && put(&mut world, "a1/0", "shorter"));
    let stored: Vec<usize> = (2..=8).map(|agent| fill(&mut world, agent)).collect();
    assert_eq!(stored, [16, 16, 16, 16, 16, 15, 0]);
    assert!(put(&mut world, "/shared", &text) && put(&mut world, "t2/team", &text));
}
