//! Tests the content and order of inbox lists, and that the index gives the same result as scanning every session.

use super::world::*;
use crate::inbox::{InboxFilter, InboxOrder, InboxPosition};
use proptest::prelude::*;
use proto::client::InboxLine;
use proto::ids::{AgentId, SessionId, SiteId};
use proto::log::command::{Command, Party};
use proto::model::action::{Act, Whose};
use proto::model::reader::Reader;
use proto::peer::report::{ReportKind, ReportRequest};
use proto::peer::search::{SaidBy, Standing};

pub(super) const ALL: InboxFilter = InboxFilter {
    reader: Reader::agent(SITE, AgentId(1)),
    standings: Vec::new(),
    contacts: false,
    agent: None,
    team: None,
    label: None,
    channel: None,
    mailbox: None,
    waiting_for_customer: false,
    rating: None,
    from_ms: None,
    to_ms: None,
    search_terms: Vec::new(),
};

fn filter(standings: &[Standing]) -> InboxFilter {
    InboxFilter { standings: standings.to_vec(), ..ALL }
}

/// The whole list, read page by page.
pub(super) fn list(world: &World, filter: &InboxFilter, order: InboxOrder, limit: usize) -> Vec<u128> {
    let (mut found, mut after) = (Vec::new(), None::<InboxPosition>);
    loop {
        let page =
            world.shard.inbox_reader(filter.reader.site()).page(&world.rows, filter, order, after, limit).unwrap();
        assert!(page.positions.len() <= limit && page.next.is_none_or(|next| after.is_none_or(|after| next > after)));
        found.extend(page.positions.iter().map(|position| position.session.0));
        match page.next {
            Some(next) => after = Some(next),
            None => return found,
        }
    }
}

fn line(world: &World, id: u128) -> Option<InboxLine> {
    world.shard.inbox_summary(&world.rows, SessionId(id)).unwrap()
}

/// Builds the same list by scanning every session.
fn full_scan(world: &World, sessions: u128, filter: &InboxFilter, order: InboxOrder) -> Vec<u128> {
    let mut found: Vec<_> = (0..sessions)
        .filter_map(|id| Some((id, line(world, id)?)))
        .filter(|(_, line)| filter.standings.is_empty() || filter.standings.contains(&line.state))
        .filter(|(_, line)| filter.agent.is_none_or(|agent| line.agent == Some(agent)))
        .filter(|(_, line)| filter.label.as_ref().is_none_or(|label| line.labels.contains(label)))
        .filter(|(_, line)| filter.rating.is_none_or(|(low, high)| line.score.is_some_and(|s| s >= low && s <= high)))
        .filter(|(_, line)| filter.from_ms.is_none_or(|from_ms| line.at_ms >= from_ms))
        .filter(|(_, line)| filter.to_ms.is_none_or(|to_ms| line.at_ms < to_ms))
        .map(|(id, line)| {
            let waits = line.waits_since_ms.filter(|_| order == InboxOrder::Wait);
            (waits.unwrap_or(u64::MAX), u64::MAX - line.at_ms, id)
        })
        .collect();
    for (waits, last, _) in &mut found {
        // Visitors who wait are ordered by their wait, and not by activity.
        *last = if *waits < u64::MAX { 0 } else { *last };
    }
    found.sort_unstable();
    found.into_iter().map(|(_, _, id)| id).collect()
}

/// Asserts that every list of a shard equals the result of scanning every session.
pub(super) fn check(world: &World, sessions: u128) {
    let mut filters = vec![ALL, filter(&[Standing::Closed]), filter(&[Standing::Open, Standing::Waiting])];
    filters.push(InboxFilter { agent: Some(AgentId(1)), ..filter(&[Standing::Open, Standing::Snoozed]) });
    filters.push(InboxFilter { label: Some("l1".into()), ..ALL });
    filters.push(InboxFilter { rating: Some((1, 3)), ..ALL });
    filters.push(InboxFilter { from_ms: Some(1_020), to_ms: Some(1_060), ..ALL });
    for filter in filters {
        let is_unread = |id: &u128| line(world, *id).is_some_and(|line| line.unread > 0);
        let unread = full_scan(world, sessions, &filter, InboxOrder::Activity).into_iter().filter(is_unread).count();
        let (stored, changed) = world.shard.inbox_reader(SITE).stored_unread(&world.rows, &filter).unwrap();
        assert_eq!(stored as usize + changed.iter().filter(|id| is_unread(&id.0)).count(), unread, "{filter:?}");
        for order in [InboxOrder::Activity, InboxOrder::Wait] {
            let expected = full_scan(world, sessions, &filter, order);
            let is_open = |id: &&u128| line(world, **id).is_some_and(|line| line.state != Standing::Closed);
            let first = world.shard.inbox_reader(SITE).page(&world.rows, &filter, order, None, 1).unwrap();
            assert_eq!(first.open, expected.iter().filter(is_open).count() as u64, "{filter:?} {order:?}");
            for limit in [1, 3, 100] {
                assert_eq!(list(world, &filter, order, limit), expected, "{filter:?} {order:?} by {limit}");
            }
        }
    }
    let counted: u64 =
        world.shard.inbox_reader(SITE).counts(&world.rows).unwrap().iter().map(|count| count.count).sum();
    let open = filter(&[Standing::Open, Standing::Waiting, Standing::Snoozed, Standing::Bot]);
    assert_eq!(counted, full_scan(world, sessions, &open, InboxOrder::Activity).len() as u64);
}

/// A shard with version 2 active.
fn world() -> World {
    let mut world = World::single_shard();
    world.apply(Command::SetShardVersion { version: 2 });
    world.checkpoint();
    assert!(world.shard.inbox_index.is_complete());
    world
}

fn send_messages(world: &mut World, id: u128, texts: &[&str]) {
    world.apply(open(id));
    for (text, n) in texts.iter().zip(1..) {
        world.apply(say(id, Party::Visitor, n, text));
    }
    world.deliver_all();
}

#[test]
fn line_shows_the_agent_waiting_time_and_last_message() {
    let mut world = world();
    world.apply(login(1));
    world.apply(presence(1, true));
    send_messages(&mut world, 7, &["hello", "  where is\n my parcel? "]);
    let waiting = line(&world, 7).unwrap();
    assert_eq!((waiting.state, waiting.agent), (Standing::Open, Some(AgentId(1))));
    assert_eq!((&*waiting.text, waiting.by, waiting.unread), ("where is my parcel?", Some(SaidBy::Visitor), 2));
    assert!(waiting.waits_since_ms.is_some());
    world.apply(say(7, Party::Agent(AgentId(1)), 1, "on its way"));
    let answered = line(&world, 7).unwrap();
    assert_eq!((&*answered.text, answered.unread, answered.waits_since_ms), ("on its way", 0, None));
    world.apply(close(7, Party::Agent(AgentId(1))));
    let closed = line(&world, 7).unwrap();
    assert_eq!((closed.state, closed.agent), (Standing::Closed, Some(AgentId(1))));
}

#[test]
fn unread_count_follows_replies_and_a_label_is_no_message() {
    let mut world = world();
    world.apply(login(1));
    world.apply(presence(1, true));
    send_messages(&mut world, 1, &["hello"]);
    send_messages(&mut world, 2, &["hello"]);
    world.checkpoint();
    let count = |world: &World| world.shard.inbox_reader(SITE).stored_unread(&world.rows, &ALL).unwrap();
    assert_eq!(count(&world), (2, vec![]));
    world.apply(say(1, Party::Agent(AgentId(1)), 1, "on its way"));
    assert_eq!(count(&world), (1, vec![SessionId(1)]));
    world.checkpoint();
    assert_eq!(count(&world), (1, vec![]));

    let before = line(&world, 2).unwrap();
    let act = Act::Label { label: "vip".into(), on: true };
    let site = Some(SITE);
    let from = Party::System;
    world.apply(Command::Act { session: SessionId(2), site, from, device: "d".into(), n: 1, cid: "l".into(), act });
    let after = line(&world, 2).unwrap();
    assert_eq!(after.labels, ["vip"]);
    assert!(after.message_ms.is_some() && after.message_ms == before.message_ms);
}

#[test]
fn line_finds_the_last_message_behind_many_or_large_events() {
    let mut world = world();
    let long = "x".repeat(14_000);
    send_messages(&mut world, 1, &["my parcel"]);
    send_messages(&mut world, 2, &["a", &long, &long, &long]);
    send_messages(&mut world, 3, &["hello"; 25]);
    send_messages(&mut world, 4, &["hello"; 130]);
    for n in 0..50 {
        let act = Act::Label { label: "vip".into(), on: n % 2 == 0 };
        let (session, site, from) = (SessionId(1), Some(SITE), Party::System);
        world.apply(Command::Act { session, site, from, device: "d".into(), n: n + 1, cid: "l".into(), act });
    }
    for _ in 0..2 {
        assert_eq!(line(&world, 1).unwrap().text, "my parcel");
        assert_eq!([1, 2, 3, 4].map(|id| line(&world, id).unwrap().unread), [1, 4, 25, 100]);
        world.checkpoint_and_evict();
    }
}

#[test]
fn visitors_are_found_by_their_form_fields_but_not_by_their_page() {
    let mut world = world();
    send_messages(&mut world, 1, &["hello"]);
    let facts = [("order", "A-1001"), ("page", "/checkout"), ("phone", "+1 202 555 0147")];
    let facts = facts.map(|(name, value)| (name.to_owned(), value.to_owned())).into();
    world.apply(Command::SetVisitorInfo {
        session: SessionId(1),
        about: proto::model::desk::About { facts, ..Default::default() },
    });
    world.checkpoint_and_evict();
    for (word, found) in [("a-1001", 1), ("2025550147", 1), ("checkout", 0)] {
        assert_eq!(
            list(&world, &InboxFilter { search_terms: vec![word.into()], ..ALL }, InboxOrder::Activity, 9).len(),
            found,
            "{word}"
        );
    }
}

#[test]
fn silent_visitors_are_not_listed_and_recalled_text_is_hidden() {
    let mut world = world();
    world.apply(open(1));
    assert_eq!(line(&world, 1), None);
    let line_in = |site| world.shard.session_summary(&world.rows, site, SessionId(1)).unwrap();
    assert_eq!(
        line_in(SITE).map(|line| (line.state, line.conversation, line.text)),
        Some((Standing::Closed, 0, "".into()))
    );
    assert_eq!(line_in(SiteId(SITE.0 + 1)), None);
    send_messages(&mut world, 2, &["my password is hunter2"]);
    let recall = Act::Recall { seq: 1 };
    let (session, from, cid) = (SessionId(2), Party::Visitor, "r".into());
    world.apply(Command::Act { session, site: None, from, device: "d".into(), n: 0, cid, act: recall });
    assert_eq!(line(&world, 2).unwrap().text, "");
    world.checkpoint_and_evict();
    assert_eq!(list(&world, &ALL, InboxOrder::Activity, 9), [2]);
}

#[test]
fn longest_wait_sorts_first_and_closed_ones_follow_by_time() {
    let mut world = world();
    for id in 1..=5 {
        send_messages(&mut world, id, &["hello"]);
    }
    world.apply(say(1, Party::Visitor, 2, "anybody?"));
    world.apply(close(2, Party::System));
    world.apply(close(4, Party::System));
    for evicted in [false, true] {
        assert_eq!(list(&world, &ALL, InboxOrder::Wait, 2), [1, 3, 5, 4, 2], "evicted: {evicted}");
        assert_eq!(list(&world, &ALL, InboxOrder::Activity, 2), [4, 2, 1, 5, 3], "evicted: {evicted}");
        world.checkpoint_and_evict();
    }
}

#[test]
fn customers_are_found_by_part_of_a_name_an_address_or_an_attribute() {
    let mut world = world();
    for (id, name, value) in [(1, "name", "Lin Wei"), (2, "email", "ada@example.com"), (3, "plan", "Gold")] {
        send_messages(&mut world, id, &["hello"]);
        let act = Act::Attribute { whose: Whose::Visitor, name: name.into(), value: Some(value.into()) };
        let (session, cid) = (SessionId(id), "a".into());
        world.apply(Command::Act {
            session,
            site: Some(SITE),
            from: Party::System,
            device: "d".into(),
            n: 0,
            cid,
            act,
        });
    }
    for evicted in [false, true] {
        for (words, found) in
            [("lin", vec![1]), ("wei lin", vec![1]), ("example", vec![2]), ("gold", vec![3]), ("eve", vec![])]
        {
            let filter = InboxFilter { search_terms: words.split(' ').map(str::to_owned).collect(), ..ALL };
            assert_eq!(list(&world, &filter, InboxOrder::Activity, 9), found, "{words}, evicted: {evicted}");
        }
        world.checkpoint_and_evict();
    }
}

#[test]
fn version_1_sessions_are_indexed_once_version_2_is_active() {
    let mut world = World::single_shard();
    for id in 0..6 {
        send_messages(&mut world, id, &["hello"]);
    }
    (0..3).for_each(|id| drop(world.apply(close(id, Party::System))));
    world.deliver_all();
    world.checkpoint_and_evict();
    // One session is in memory only, and one has changed after it was written.
    world.apply(Command::Cursor { session: SessionId(4), party: Party::Visitor, received: 1, read: 1 });
    assert_eq!(world.rows.count(b'i'), 0);
    world.apply(Command::SetShardVersion { version: 2 });
    world.apply(say(3, Party::Visitor, 2, "still there?"));
    assert!(!world.shard.inbox_index.is_complete());
    world.checkpoint();
    assert!(world.shard.inbox_index.is_complete());
    check(&world, 6);
    world.checkpoint_and_evict();
    check(&world, 6);
    assert_eq!(world.rows.count(b'i'), 6);
}

#[test]
fn activating_the_index_leaves_stored_sessions_to_the_checkpoint() {
    let mut world = World::single_shard();
    for id in 0..6 {
        send_messages(&mut world, id, &["hello"]);
    }
    world.deliver_all();
    world.checkpoint_and_evict();
    world.apply(Command::SetShardVersion { version: 4 });
    world.apply(close(0, Party::System));
    let changes = world.shard.begin_checkpoint();
    let backfill = world.shard.index_backfill();
    // Commands are applied while the checkpoint scans.
    world.apply(close(1, Party::System));
    let own = changes.len();
    let changes = backfill.prepend_to(&world.rows, changes).unwrap();
    assert!(changes.len() >= own + 5, "the scan finds the sessions that are not in memory");
    world.rows.write(changes);
    world.shard.end_checkpoint(true);
    check(&world, 6);
    world.checkpoint_and_evict();
    check(&world, 6);
    assert_eq!(world.rows.count(b'i'), 6);
}

#[test]
fn reader_does_not_see_later_commands() {
    let mut world = world();
    send_messages(&mut world, 0, &["stored"]);
    world.checkpoint_and_evict();
    send_messages(&mut world, 1, &["in memory"]);
    let reader = world.shard.inbox_reader(SITE);
    (0..2).for_each(|id| drop(world.apply(close(id, Party::System))));
    assert_eq!(reader.page(&world.rows, &ALL, InboxOrder::Activity, None, 10).unwrap().open, 2);
    assert!(world.shard.inbox_reader(SITE).counts(&world.rows).unwrap().is_empty());
}

#[test]
fn open_rows_are_scanned_once_and_stay_correct_across_checkpoints() {
    let mut world = world();
    (0..5).for_each(|id| send_messages(&mut world, id, &["hello"]));
    world.checkpoint_and_evict();
    let count = |world: &World, site: SiteId| {
        let before = world.rows.reads.get();
        let counts = world.shard.inbox_reader(site).counts(&world.rows).unwrap();
        (counts.iter().map(|count| count.count).sum::<u64>(), world.rows.reads.get() - before)
    };
    assert_eq!([count(&world, SITE), count(&world, SITE)], [(5, 1), (5, 0)]);
    assert!((2..40).all(|other| count(&world, SiteId(other)).0 == 0));
    world.apply(close(0, Party::System));
    assert_eq!(count(&world, SITE), (4, 0));
    let changes = world.shard.begin_checkpoint();
    world.apply(close(1, Party::System));
    check(&world, 5);
    world.rows.write(changes);
    check(&world, 5);
    world.shard.end_checkpoint(true);
    assert_eq!([count(&world, SITE), count(&world, SITE)], [(3, 2), (3, 0)]);
    // An eviction drops the rows only if nobody has read them since the one before.
    for (evictions, reads) in [(1, 0), (2, 1)] {
        (0..evictions).for_each(|_| world.shard.evict_unused(0));
        assert_eq!(count(&world, SITE), (3, reads));
    }
}

#[test]
fn report_reader_does_not_see_later_commands_or_checkpoints() {
    let mut world = world();
    send_messages(&mut world, 0, &["stored"]);
    world.checkpoint_and_evict();
    send_messages(&mut world, 1, &["in memory"]);
    let (site, kind, starts, now_ms) = (SITE, ReportKind::Site, vec![0], world.now_ms);
    let request = ReportRequest { site, kind, id: None, label: None, starts, end: 1, from: 0, now_ms };
    let (reader, rows) = (world.shard.report_reader(&request), world.rows.clone());
    send_messages(&mut world, 2, &["later"]);
    world.checkpoint_and_evict();
    assert_eq!(reader.by_hour(&rows, usize::MAX).unwrap().sums[0].metrics.from_visitors, 2);
    let page = world.shard.report_reader(&request).by_hour(&world.rows, usize::MAX).unwrap();
    assert_eq!(page.sums[0].metrics.from_visitors, 3);
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 60, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn closed_conversations_are_paged_newest_first(count in 1..120_u128, limit in 1..20_usize) {
        let mut world = world();
        for id in 0..count {
            send_messages(&mut world, id, &["hello"]);
            world.apply(close(id, Party::System));
        }
        world.checkpoint_and_evict();
        let page = world.shard.inbox_reader(SITE).page(&world.rows, &ALL, InboxOrder::Activity, None, limit).unwrap();
        let newest: Vec<u128> = (0..count).rev().take(limit).collect();
        prop_assert_eq!(page.positions.iter().map(|position| position.session.0).collect::<Vec<_>>(), newest);
        prop_assert_eq!(page.next.is_some(), count > limit as u128);
    }
}
