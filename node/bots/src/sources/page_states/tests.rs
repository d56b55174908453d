//! Simulates the runs that import a source, each of which may stop after any write.

use super::*;
use crate::sources::deletions::{follow_pages, record_name, records};
use knowledge::{Entry, merge};

/// The address and content of each page. The content is also the ETag, and has an entry for each `name=answer`.
type Website<'a> = &'a [(&'a str, &'a str)];

/// The content of a page whose request fails.
const FAILING: &str = "500";
const FIRST: Website<'static> = &[("/a", "A=1 B=1"), ("/b", "C=1"), ("/c", "D=1 E=1")];
const FIRST_ANSWERS: &str = "A=1 B=1 C=1 D=1 E=1";
/// One answer changes, a page is gone, an entry moves, and another is new.
const SECOND: Website<'static> = &[("/a", "A=2"), ("/c", "B=2 D=1 E=2 F=2")];

#[derive(Clone, Default)]
struct Desk {
    entries: BTreeMap<String, Entry>,
    states: BTreeMap<String, PageState>,
    deleted: BTreeMap<String, String>,
    /// The number of writes until the leader dies. `None`: it stays.
    writes_left: Option<usize>,
}

impl Desk {
    fn with(website: Website<'_>) -> Desk {
        let mut desk = Desk::default();
        desk.run(website).unwrap();
        desk
    }

    /// Returns the number of pages that were not modified, or `None` if the run was interrupted.
    fn run(&mut self, website: Website<'_>) -> Option<usize> {
        let mut states = PageStates::new("shop", 1, self.states.clone());
        let (mut pages, mut missing, mut unchanged) = (Vec::new(), Missing::TurnOffAll, 0);
        for &(address, content) in website {
            let read = if content == FAILING {
                missing = Missing::Keep;
                Read::Failed
            } else if states.etag(address) == Some(content) {
                unchanged += 1;
                Read::Unchanged
            } else {
                Read::Entries(content.split(' ').map(entry).collect(), Some(content.to_owned()))
            };
            pages.extend(states.add(address, read));
        }
        for (name, text) in follow_pages(&mut self.deleted.clone(), &self.entries, "shop", &pages) {
            self.count_write()?;
            self.deleted.remove(&name);
            self.deleted.extend(text.map(|text| (name, text)));
        }
        self.store(states.before_merging(missing))?;
        let is_deleted = |page: &str, key: u32| self.deleted.contains_key(&record_name("shop", page, key));
        let merged = merge::merge_pages(&self.entries, "shop", &pages, missing, is_deleted).unwrap();
        for (name, entry) in merged.entries {
            self.count_write()?;
            self.entries.insert(name, entry);
        }
        self.store(states.after_merging(missing))?;
        Some(unchanged)
    }

    /// Stores or deletes an entry as an admin does.
    fn change(&mut self, name: &str, entry: Option<Entry>) {
        let changes = [(name.to_owned(), entry.as_ref().map(|entry| serde_json::to_string(entry).unwrap()))];
        let records = records(&self.entries, &changes, &["shop".to_owned()]);
        self.deleted.extend(records.into_iter().map(|(name, text)| (name, text.unwrap())));
        self.entries.remove(name);
        self.entries.extend(entry.map(|entry| (name.to_owned(), entry)));
    }

    fn store(&mut self, writes: Writes) -> Option<()> {
        for (name, state) in writes {
            self.count_write()?;
            self.states.remove(&name);
            self.states.extend(state.map(|state| (name, state)));
        }
        Some(())
    }

    fn count_write(&mut self) -> Option<()> {
        if let Some(left) = self.writes_left.take() {
            self.writes_left = Some(left.checked_sub(1)?);
        }
        Some(())
    }

    /// The desk after each possible interruption of a run.
    fn interruptions(&self, website: Website<'_>) -> Vec<Desk> {
        let interrupt = |writes| {
            let mut desk = Desk { writes_left: Some(writes), ..self.clone() };
            desk.run(website).is_none().then_some(desk)
        };
        (0..100).map_while(interrupt).collect()
    }

    /// The entries that are on.
    fn answers(&self) -> String {
        let on = self.entries.iter().filter(|(_, entry)| entry.on);
        on.map(|(name, entry)| format!("{name}={}", entry.answer)).collect::<Vec<_>>().join(" ")
    }
}

fn entry(pair: &str) -> (String, Entry) {
    let (name, answer) = pair.split_once('=').unwrap();
    (name.into(), Entry { questions: vec![name.into()], answer: answer.into(), ..Entry::default() })
}

#[test]
fn unchanged_pages_keep_their_entries_until_a_new_request() {
    let mut desk = Desk::with(FIRST);
    desk.writes_left = Some(0);
    assert_eq!((desk.run(FIRST), desk.answers().as_str()), (Some(3), FIRST_ANSWERS));
    assert_eq!(PageStates::new("shop", 2, desk.states).etag("/a"), None);
}

#[test]
fn entry_removed_from_a_page_is_disabled_by_the_next_complete_run() {
    let mut desk = Desk::with(FIRST);
    desk.run(&[("/a", "A=1"), ("/b", FAILING), FIRST[2]]).unwrap();
    assert_eq!(desk.answers(), FIRST_ANSWERS);
    assert_eq!(desk.run(&[("/a", "A=1"), FIRST[1], FIRST[2]]), Some(2));
    assert_eq!(desk.answers(), "A=1 C=1 D=1 E=1");
}

#[test]
fn entry_that_moves_in_an_incomplete_run_is_not_duplicated() {
    let mut desk = Desk::with(FIRST);
    desk.run(&[("/a", "A=1"), ("/b", FAILING), ("/c", "B=2 D=1 E=1")]).unwrap();
    assert_eq!(desk.answers(), "A=1 B=2 C=1 D=1 E=1");
}

#[test]
fn run_interrupted_at_any_write_loses_and_duplicates_nothing() {
    let mut desk = Desk::with(FIRST);
    desk.entries.get_mut("E").unwrap().answer = "edited".into();
    desk.change("D", None);
    let interrupted = desk.interruptions(SECOND);
    assert!(interrupted.len() > 8);
    for (writes, desk) in interrupted.iter().enumerate() {
        // The website may also return to the version whose ETags were stored.
        for (website, answers) in [(SECOND, "A=2 B=2 E=edited F=2"), (FIRST, "A=1 B=1 C=1 E=edited")] {
            let mut desk = desk.clone();
            desk.run(website).unwrap();
            assert_eq!(desk.answers(), answers, "after {writes} writes");
            assert_eq!(desk.run(website), Some(website.len()), "after {writes} writes");
        }
    }
}

#[test]
fn entry_of_an_interrupted_run_stays_deleted() {
    let mut interrupted = Desk::default().interruptions(FIRST);
    interrupted.retain(|desk| desk.entries.contains_key("A"));
    assert!(interrupted.len() > 4);
    for mut desk in interrupted {
        desk.change("A", None);
        desk.run(FIRST).unwrap();
        assert_eq!(desk.answers(), "B=1 C=1 D=1 E=1");
    }
}

#[test]
fn entry_stays_deleted_when_its_page_or_heading_returns() {
    for without in [&FIRST[1..], &[("/a", "F=1"), FIRST[1], FIRST[2]][..]] {
        let mut desk = Desk::with(FIRST);
        desk.change("A", None);
        desk.run(without).unwrap();
        desk.change("B", None);
        desk.run(FIRST).unwrap();
        assert_eq!(desk.answers(), "C=1 D=1 E=1");
    }
}

#[test]
fn entry_stays_deleted_while_its_heading_and_text_change_in_turn() {
    let content = |heading: &str, text: &str| format!("{heading}={} K=1", text.repeat(40));
    let mut desk = Desk::with(&[("/a", content("A", "x").as_str())]);
    desk.change("A", Some(Entry { answer: "edited".into(), ..desk.entries["A"].clone() }));
    desk.change("A", None);
    for (heading, text) in [("B", "x"), ("B", "y"), ("C", "y")] {
        let content = content(heading, text);
        let website = [("/a", content.as_str())];
        for mut interrupted in desk.interruptions(&website) {
            interrupted.writes_left = None;
            interrupted.run(&website).unwrap();
            assert_eq!(interrupted.answers(), "K=1");
        }
        desk.run(&website).unwrap();
        assert_eq!((desk.answers().as_str(), desk.deleted.len()), ("K=1", 1));
    }
}

#[test]
fn deleted_entry_does_not_hide_another_with_the_same_answer() {
    let text = "x".repeat(40);
    let mut desk = Desk::with(&[("/a", format!("A={text} S=1").as_str())]);
    desk.change("A", None);
    desk.change("S", None);
    desk.run(&[("/a", format!("A={text} B={text} T=1").as_str())]).unwrap();
    assert_eq!(desk.answers(), format!("B={text} T=1"));
}

#[test]
fn detached_entry_is_not_added_again() {
    let mut desk = Desk::with(&[("/a", "A=1")]);
    desk.change("A", Some(entry("A=mine").1));
    desk.run(&[("/a", "A=2")]).unwrap();
    assert_eq!(desk.answers(), "A=mine");
}

#[test]
fn edits_renames_and_entries_of_removed_sources_need_no_record() {
    let mut desk = Desk::with(FIRST);
    let edited = Entry { answer: "edited".into(), ..desk.entries["A"].clone() };
    desk.change("A", Some(edited.clone()));
    desk.change("Renamed", Some(edited));
    desk.change("A", None);
    assert!(desk.deleted.is_empty());
    assert!(records(&desk.entries, &[("B".to_owned(), None)], &[]).is_empty());
}

#[test]
fn skipped_entry_is_added_once_it_fits() {
    let long = format!("A={}", "x".repeat(knowledge::ENTRY_BYTES_MAX));
    let mut desk = Desk::with(&[("/a", long.as_str())]);
    assert_eq!(desk.answers(), "");
    desk.run(&[("/a", "A=1")]).unwrap();
    assert_eq!(desk.answers(), "A=1");
}
