//! Tests that reads load no more rows than they need, and still see every change.

use super::world::*;
use proto::ids::{SiteId, TeamId, VisitorId};
use proto::log::command::{Command, Party};
use proto::model::action::Act;
use proto::peer::search::{SearchRequest, Standing};

fn label(id: u128, n: u64, label: &str) -> Command {
    let act = Act::Label { label: label.into(), on: true };
    let cid = format!("label {n}").into();
    Command::Act { session: session(id), site: Some(SITE), from: Party::System, device: "d".into(), n, cid, act }
}

/// Queued conversations that are only in rows. The first one has a label.
fn stored(count: u128, text: &str) -> World {
    let mut world = World::single_shard();
    world.apply(Command::SetShardVersion { version: 6 });
    for id in 1..=count {
        world.apply(open(id));
        world.apply(say(id, Party::Visitor, 1, text));
    }
    world.apply(label(1, 1, "Rare"));
    world.checkpoint_and_evict();
    world.rows.reads.set(0);
    world
}

fn labels(world: &World, id: u128) -> Vec<String> {
    world.shard.session(&world.rows, session(id)).unwrap().unwrap().labels
}

fn unfiltered() -> SearchRequest {
    SearchRequest {
        site: SITE,
        text: String::new(),
        by: None,
        from_ms: None,
        to_ms: None,
        agent: None,
        team: None,
        label: None,
        standing: None,
        rating: None,
        channel: None,
        after: None,
        limit: 20,
    }
}

fn search(world: &World, count: u128, request: &SearchRequest) -> Vec<u128> {
    (1..=count)
        .filter(|id| {
            world.shard.searched_session(&world.rows, request.site.into(), session(*id), request).unwrap().is_some()
        })
        .collect()
}

fn with_label(label: &str) -> SearchRequest {
    SearchRequest { label: Some(label.into()), ..unfiltered() }
}

fn scan_facets(world: &mut World) {
    while !world.shard.scan_search_facets(&world.rows).unwrap() {}
}

fn to_search(world: &World, request: &SearchRequest) -> Option<Vec<u128>> {
    world.shard.sessions_to_search(request).map(|sessions| sessions.iter().map(|id| id.0).collect())
}

#[test]
fn page_of_an_export_loads_each_session_once() {
    let world = stored(200, "hello");
    for id in 1..=200 {
        assert!(world.shard.inbox_summary(&world.rows, session(id)).unwrap().is_some());
    }
    assert!(world.rows.reads.replace(0) > 0);
    for id in (1..=200).map(session) {
        world.shard.conversation_times(&world.rows, SITE, id).unwrap();
        assert!(world.shard.session(&world.rows, id).unwrap().is_some());
        assert!(world.shard.customer(&world.rows, SITE, id).unwrap().is_some());
    }
    assert_eq!(world.rows.reads.get(), 0);
}

#[test]
fn loaded_session_shows_a_change_before_and_after_its_checkpoint() {
    let mut world = stored(1, "hello");
    assert_eq!(labels(&world, 1), ["Rare"]);
    world.apply(label(1, 2, "vip"));
    assert_eq!(labels(&world, 1), ["Rare", "vip"]);
    world.checkpoint_and_evict();
    assert_eq!(labels(&world, 1), ["Rare", "vip"]);
}

#[test]
fn loaded_sessions_are_limited_and_the_oldest_are_dropped() {
    let world = stored(1_500, &"a".repeat(1_500));
    (1..=1_500).for_each(|id| drop(labels(&world, id)));
    world.rows.reads.set(0);
    labels(&world, 1_500);
    assert_eq!(world.rows.reads.get(), 0);
    labels(&world, 1);
    assert!(world.rows.reads.get() > 0);
}

#[test]
fn search_reads_one_row_of_a_session_without_the_label() {
    let [few, many] = [10, 110].map(|count| {
        let world = stored(count, "hello");
        assert_eq!(search(&world, count, &SearchRequest { label: Some("rARE".into()), ..unfiltered() }), [1]);
        world.rows.reads.get()
    });
    assert_eq!(many - few, 100);
}

#[test]
fn search_filters_stored_and_changed_sessions_alike() {
    let mut world = stored(3, "hello");
    world.apply(close(2, Party::System));
    world.apply(label(3, 1, "rare"));
    for _ in 0..2 {
        scan_facets(&mut world);
        for (request, found) in [
            (unfiltered(), &[1, 2, 3][..]),
            (SearchRequest { label: Some("rare".into()), ..unfiltered() }, &[1, 3]),
            (SearchRequest { standing: Some(Standing::Waiting), ..unfiltered() }, &[1, 3]),
            (SearchRequest { standing: Some(Standing::Closed), ..unfiltered() }, &[2]),
            (SearchRequest { standing: Some(Standing::Bot), ..unfiltered() }, &[]),
            (SearchRequest { team: Some(TeamId(7)), ..unfiltered() }, &[]),
            (SearchRequest { rating: Some((1, 5)), ..unfiltered() }, &[]),
            (SearchRequest { site: SiteId(2), ..unfiltered() }, &[]),
        ] {
            assert_eq!(search(&world, 3, &request), found, "{request:?}");
            let listed = to_search(&world, &request);
            assert!(listed.is_none_or(|listed| found.iter().all(|id| listed.contains(id))), "{request:?}");
        }
        world.checkpoint_and_evict();
    }
}

#[test]
fn search_with_a_rare_filter_checks_only_its_sessions() {
    let mut world = stored(1_100, "hello");
    let waiting = SearchRequest { standing: Some(Standing::Waiting), ..unfiltered() };
    assert_eq!(to_search(&world, &with_label("rare")), None);
    scan_facets(&mut world);
    world.rows.reads.set(0);
    scan_facets(&mut world);
    assert_eq!(to_search(&world, &with_label("rARE")), Some(vec![1]));
    assert_eq!(to_search(&world, &with_label("unused")), Some(vec![]));
    assert_eq!(to_search(&world, &SearchRequest { label: Some("rare".into()), ..waiting.clone() }), Some(vec![1]));
    assert_eq!(to_search(&world, &waiting), None);
    assert_eq!(world.rows.reads.get(), 0);

    for id in 3..=1_100 {
        world.apply(close(id, Party::System));
    }
    world.checkpoint_and_evict();
    assert_eq!(to_search(&world, &waiting), Some(vec![1, 2]));
    assert_eq!(to_search(&world, &SearchRequest { standing: Some(Standing::Closed), ..unfiltered() }), None);
}

#[test]
fn sessions_to_search_include_changes_during_the_scan_and_a_checkpoint() {
    let mut world = stored(200, "hello");
    assert!(!world.shard.scan_search_facets(&world.rows).unwrap());
    assert_eq!(to_search(&world, &with_label("rare")), None);
    world.apply(label(2, 1, "rare"));
    world.apply(label(199, 1, "rare"));
    world.checkpoint_and_evict();
    world.apply(label(3, 1, "rare"));
    let changes = world.shard.begin_checkpoint();
    scan_facets(&mut world);
    world.apply(label(4, 1, "rare"));
    let expected = Some(vec![1, 2, 3, 4, 199]);
    assert_eq!(to_search(&world, &with_label("rare")), expected);
    world.rows.write(changes);
    world.shard.end_checkpoint(true);
    assert_eq!(to_search(&world, &with_label("rare")), expected);
    world.checkpoint_and_evict();
    assert_eq!(to_search(&world, &with_label("rare")), expected);
}

#[test]
fn sessions_to_search_include_a_merged_session() {
    let closed = SearchRequest { standing: Some(Standing::Closed), ..unfiltered() };
    for is_scanned_first in [true, false] {
        let mut world = stored(1, "hello");
        if is_scanned_first {
            scan_facets(&mut world);
        }
        let own = session(2);
        world.apply(Command::Identify {
            session: own,
            site: SITE,
            visitor: VisitorId(2),
            token: [9; 32],
            proof: [2; 32],
            until_ms: u64::MAX,
        });
        world.apply(Command::Merge { session: session(1), token: [7; 32], into: own });
        world.deliver_all();
        assert_eq!(world.shard.session(&world.rows, session(1)).unwrap().unwrap().merged_into, Some(own));
        if !is_scanned_first {
            world.checkpoint_and_evict();
            scan_facets(&mut world);
        }
        for _ in 0..2 {
            assert!(search(&world, 2, &closed).contains(&1));
            for request in [&closed, &with_label("rare")] {
                let listed = to_search(&world, request).unwrap();
                assert!(search(&world, 2, request).iter().all(|id| listed.contains(id)), "{request:?}");
            }
            world.checkpoint_and_evict();
        }
    }
}

#[test]
fn sessions_to_search_include_the_changes_of_a_failed_checkpoint() {
    let mut world = stored(3, "hello");
    world.apply(label(2, 1, "rare"));
    drop(world.shard.begin_checkpoint());
    world.apply(label(3, 1, "rare"));
    world.shard.end_checkpoint(false);
    scan_facets(&mut world);
    for _ in 0..2 {
        assert_eq!(to_search(&world, &with_label("rare")), Some(vec![1, 2, 3]));
        world.checkpoint_and_evict();
    }
}
