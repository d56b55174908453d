//! Tests that summaries let filters skip rows, and never hide one.

use super::customers::set;
use super::inbox::{ALL, list};
use super::world::*;
use crate::state::rows::{Rows, RowsError};
use crate::{InboxFilter, InboxOrder, InboxReader};
use proto::log::command::{Command, Party};
use proto::model::action::Act;
use std::cell::Cell;

/// More than one page scans, and not a multiple of a summary's rows.
const CUSTOMERS: u128 = 2_700;

/// Counts the rows that scans visit.
struct Counted<'a>(&'a dyn Rows, Cell<usize>);

impl Rows for Counted<'_> {
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, RowsError> {
        self.0.get(key)
    }

    fn scan(
        &self,
        prefix: &[u8],
        from: Option<&[u8]>,
        reverse: bool,
        visit: &mut dyn FnMut(&[u8], &[u8]) -> bool,
    ) -> Result<(), RowsError> {
        self.0.scan(prefix, from, reverse, &mut |key, value| {
            self.1.set(self.1.get() + 1);
            visit(key, value)
        })
    }
}

fn name_of(id: u128) -> String {
    match id {
        7 => "Zoë Xiaoming 王小明 +49 170-555".to_owned(),
        _ => format!("Mia {:x}", xxhash_rust::xxh3::xxh3_64(&id.to_be_bytes())),
    }
}

fn with_contacts() -> World {
    let mut world = World::single_shard();
    world.apply(Command::SetShardVersion { version: 6 });
    (1..=CUSTOMERS).for_each(|id| drop(world.apply(set(id, &[("name", Some(&name_of(id)))]))));
    world.checkpoint_and_evict();
    world
}

fn by_name(words: &str) -> InboxFilter {
    InboxFilter { contacts: true, search_terms: words.split(' ').map(str::to_lowercase).collect(), ..ALL }
}

/// The whole list, and the number of rows that it took.
fn read(reader: &InboxReader, rows: &dyn Rows, filter: &InboxFilter) -> (Vec<u128>, usize) {
    let rows = Counted(rows, Cell::new(0));
    let mut found = Vec::new();
    let mut after = None;
    loop {
        let page = reader.page(&rows, filter, InboxOrder::Activity, after, 50).unwrap();
        found.extend(page.positions.iter().map(|position| position.session.0));
        after = page.next;
        if after.is_none() {
            return (found, rows.1.get());
        }
    }
}

fn search(world: &World, filter: &InboxFilter) -> (Vec<u128>, usize) {
    read(&world.shard.inbox_reader(SITE), &world.rows, filter)
}

#[test]
fn only_the_first_search_reads_all_rows() {
    let world = with_contacts();
    assert!(search(&world, &by_name("nobody")).1 >= CUSTOMERS as usize);
    for words in ["xiaoming", "IAOMIN zoe", "小明", "49170555"] {
        let (found, read) = search(&world, &by_name(words));
        assert!(found == [7] && read < 100, "{words}: {found:?} in {read} rows");
    }
    for id in (1..=CUSTOMERS).step_by(31) {
        assert_eq!(search(&world, &by_name(&name_of(id))).0, [id]);
    }
    // Terms that are too short for a summary, or that match everywhere.
    assert_eq!(search(&world, &by_name("zo")).0, [7]);
    let all: Vec<u128> = (1..=CUSTOMERS).rev().filter(|id| *id != 7).collect();
    assert_eq!(list(&world, &by_name("mia"), InboxOrder::Activity, 200), all);
}

#[test]
fn search_finds_a_row_that_enters_a_summarized_range_at_any_step_of_a_checkpoint() {
    let mut world = with_contacts();
    search(&world, &by_name("nobody"));
    world.apply(set(900, &[("name", Some("Quentin"))]));
    let change = Box::new(proto::model::customer::CustomerChange::ListLast);
    world.apply(Command::Customer { session: session(900), site: SITE, change });
    let early_reader = world.shard.inbox_reader(SITE);
    let early_rows = world.rows.clone();
    let changes = world.shard.begin_checkpoint();
    assert_eq!(search(&world, &by_name("quentin")).0, [900]);
    world.rows.write(changes);
    assert_eq!(search(&world, &by_name("quentin")).0, [900]);
    world.shard.end_checkpoint(true);
    // Its rows are outdated, so it must not summarize them.
    assert_eq!(read(&early_reader, &early_rows, &by_name("quentin")).0, [900]);
    assert_eq!(search(&world, &by_name("quentin")).0, [900]);
    let (found, read) = search(&world, &by_name("quentin"));
    assert!(found == [900] && read < 100, "{found:?} in {read} rows");
}

#[test]
fn label_filter_skips_the_conversations_without_it() {
    let mut world = World::single_shard();
    world.apply(Command::SetShardVersion { version: 6 });
    for id in 1..=700 {
        world.apply(open(id));
        world.apply(say(id, Party::Visitor, 1, "hello"));
        let act = Act::Label { label: if id == 9 { "Rare" } else { "common" }.into(), on: true };
        let site = Some(SITE);
        let from = Party::System;
        world.apply(Command::Act { session: session(id), site, from, device: "d".into(), n: 1, cid: "c".into(), act });
        world.apply(close(id, Party::System));
    }
    world.checkpoint_and_evict();
    let filter = InboxFilter { label: Some("rARE".into()), ..ALL };
    assert_eq!(search(&world, &filter), (vec![9], 700));
    let (found, read) = search(&world, &filter);
    assert!(found == [9] && read < 30, "{found:?} in {read} rows");
}
