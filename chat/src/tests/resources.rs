//! Tests of a site's resources.

use super::world::*;
use crate::limits::{
    AGENT_RESOURCES_MAX, BLOCKLIST_MAX, PERSONAL_RESOURCES_MAX, RESOURCE_BYTES_MAX, RESOURCE_ITEM_BYTES_MAX,
    RESOURCE_ITEMS_MAX, RESOURCE_NAME_BYTES_MAX,
};
use crate::{Rejection, Reply};
use proto::ids::{AgentId, SiteId};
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

/// The kinds that agents can own, with the separator after the agent's ID.
const OWNED: [(ItemKind, char); 3] =
    [(ItemKind::Canned, '/'), (ItemKind::View, '/'), (ItemKind::PushSubscription, '.')];

fn upgrade(world: &mut World, version: u16) {
    assert_eq!(world.reply(Command::SetShardVersion { version }), Reply::Done);
}

fn names_for(world: &World, kind: ItemKind, agent: Option<u64>) -> Vec<String> {
    let items = world.shard.items_for(&world.rows, SITE, kind, agent.map(AgentId)).unwrap();
    items.into_iter().map(|item| item.name).collect()
}

#[test]
fn every_agent_of_a_large_team_has_their_own_resources() {
    for (kind, separator) in OWNED {
        let mut world = World::single_shard();
        upgrade(&mut world, 5);
        let mut put = |name: &str| world.reply(put_resource(SITE, kind, name, Some("x"))) == Reply::Done;
        assert!((1..=2_000).all(|agent| put(&format!("a{agent}{separator}one"))) && put("shared"));
        let stored = (0..300).take_while(|number| put(&format!("a3000{separator}{number}"))).count();
        assert_eq!(stored, PERSONAL_RESOURCES_MAX.0);
        for evicted in [false, true] {
            if evicted {
                world.checkpoint_and_evict();
            }
            assert_eq!(names_for(&world, kind, Some(256)), [format!("a256{separator}one"), "shared".into()]);
            assert_eq!(names_for(&world, kind, None), ["shared"]);
            assert_eq!(names(&world, SITE, kind).len(), 2_001 + stored);
        }
        world.apply(put_resource(SITE, kind, &format!("a256{separator}one"), None));
        assert_eq!(names_for(&world, kind, Some(256)), ["shared"]);
    }
}

#[test]
fn personal_resources_of_earlier_versions_survive_migration() {
    for ((kind, separator), cold) in OWNED.into_iter().flat_map(|owned| [(owned, false), (owned, true)]) {
        let mut world = World::single_shard();
        // The site is full, and each agent has more than a later version allows.
        let name = |number: u64| format!("a{}{separator}{number}", 1 + number % 2);
        for number in 0..RESOURCE_ITEMS_MAX {
            let text = format!("text {number}");
            assert_eq!(world.reply(put_resource(SITE, kind, &name(number), Some(&text))), Reply::Done);
        }
        let mut expected = world.shard.items(&world.rows, SITE, kind).unwrap();
        upgrade(&mut world, 5);
        // The first change deletes a resource that has not moved, and the second one moves the rest.
        for (changed, text) in [(name(0), None), (name(2), Some("short")), (name(1), None)] {
            if cold {
                world.checkpoint_and_evict();
            }
            assert_eq!(world.reply(put_resource(SITE, kind, &changed, text)), Reply::Done);
            let at = expected.iter().position(|item| item.name == changed).unwrap();
            match text {
                Some(text) => expected[at].text = text.into(),
                None => drop(expected.remove(at)),
            }
            assert_eq!(world.shard.items(&world.rows, SITE, kind).unwrap(), expected);
            let own = names_for(&world, kind, Some(1)).into_iter().filter(|name| name.starts_with("a1"));
            assert_eq!(own.count(), 499);
        }
        assert!(names_for(&world, kind, None).is_empty());
        assert_eq!(world.reply(put_resource(SITE, kind, "shared", Some("x"))), Reply::Done);
        world.checkpoint_and_evict();
        assert_eq!(world.rows.count(b'I'), expected.len() + 1, "no copy is left behind");
    }
}

#[test]
fn paging_lets_a_site_delete_all_personal_resources() {
    let mut world = World::single_shard();
    upgrade(&mut world, 5);
    let text = "x".repeat(8_000);
    for agent in 1..=100 {
        world.apply(put_resource(SITE, ItemKind::Canned, &format!("a{agent}/one"), Some(&text)));
    }
    world.checkpoint_and_evict();
    let (kind, mut next, mut sizes) = (ItemKind::PersonalCanned, Some(0), Vec::new());
    while let Some(from) = next {
        let page = world.shard.resource_page(&world.rows, SITE, kind, from).unwrap();
        sizes.push(page.items.len());
        let items = page.items.into_iter().map(|item| (item.name, None)).collect();
        assert_eq!(world.reply(Command::PutResources { site: SITE, kind, items }), Reply::Done);
        next = page.next;
    }
    world.checkpoint_and_evict();
    assert!(sizes.len() > 1 && sizes.iter().sum::<usize>() == 100, "{sizes:?}");
    assert_eq!(world.rows.count(b'I'), 0);
}

#[test]
fn pictures_addresses_and_blocklists_fit_a_large_team_from_version_5() {
    let limits = [
        (ItemKind::Picture, AGENT_RESOURCES_MAX.0),
        (ItemKind::AgentEmail, AGENT_RESOURCES_MAX.0),
        (ItemKind::Blocked, BLOCKLIST_MAX.0),
    ];
    for (kind, raised) in limits {
        let mut world = World::single_shard();
        for (version, expected) in [(4, RESOURCE_ITEMS_MAX), (5, raised)] {
            upgrade(&mut world, version);
            let mut put = |number: &u64| world.reply(put_resource(SITE, kind, &format!("a{number}"), Some("x")));
            assert_eq!((0..=raised).take_while(|number| put(number) == Reply::Done).count() as u64, expected);
        }
        world.checkpoint_and_evict();
        assert_eq!(names(&world, SITE, kind).len() as u64, raised);
    }
}

#[test]
fn list_digest_follows_changes_and_otherwise_reads_nothing() {
    let (mut world, kind) = (World::single_shard(), ItemKind::Blocked);
    let mut digests = vec![world.shard.list_digest(&world.rows, SITE, kind).unwrap()];
    for (name, text) in [("a", Some("1")), ("a", Some("2")), ("b", Some("2")), ("a", None)] {
        world.apply(put_resource(SITE, kind, name, text));
        let digest = world.shard.list_digest(&world.rows, SITE, kind).unwrap();
        assert_eq!(digest, crate::list_digest(&world.shard.items(&world.rows, SITE, kind).unwrap()));
        assert!(!digests.contains(&digest));
        digests.push(digest);
        world.checkpoint_and_evict();
        let reads = world.rows.reads.get();
        assert_eq!(world.shard.list_digest(&world.rows, SITE, kind).unwrap(), digest);
        assert_eq!(world.rows.reads.get(), reads);
    }
}

#[test]
fn blocked_names_are_found_case_insensitively_with_one_scan() {
    let mut world = World::single_shard();
    world.apply(put_resource(SITE, ItemKind::Blocked, "Spam", Some("1")));
    world.checkpoint_and_evict();
    assert_eq!(world.shard.blocked_name(&world.rows, SITE, "SPAM").unwrap().as_deref(), Some("Spam"));
    for (kind, name, text, asked, expected) in [
        (ItemKind::Blocked, "spam", Some("2"), "spam", Some("spam")),
        (ItemKind::Blocked, "Spam", Some("3"), "SPAM", Some("Spam")),
        (ItemKind::Blocked, "Spam", None, "Spam", Some("spam")),
        (ItemKind::Blocked, "Über", Some("4"), "üBER", Some("Über")),
        (ItemKind::Blocked, "οδος", Some("6"), "ΟΔΟΣ", Some("οδος")),
        (ItemKind::Macro, "spa", Some("5"), "spa", None),
    ] {
        assert_eq!(world.reply(put_resource(SITE, kind, name, text)), Reply::Done);
        let reads = world.rows.reads.get();
        assert_eq!(world.shard.blocked_name(&world.rows, SITE, asked).unwrap().as_deref(), expected, "{asked}");
        assert_eq!(world.rows.reads.get(), reads);
    }
    assert_eq!(world.shard.blocked_name(&world.rows, SiteId(9), "spam").unwrap(), None);
}
