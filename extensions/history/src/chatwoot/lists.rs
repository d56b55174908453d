//! Reads Chatwoot's lists completely.
//! Invariant: each entry is visited once. A list with an unknown format, or with fewer entries than Chatwoot counts, is
//! reported.
//!
//! Chatwoot sorts by one column. Entries with the same value, such as the contacts of one CSV file, have no fixed
//! order, so pages repeat some and skip others. One broken entry also makes its whole page fail.

use crate::api::{Answer, Refusal};
use anyhow::Context;
use serde_json::Value;
use std::collections::BTreeSet;

/// An order is given up after this many failed pages in a row.
const FAILED_PAGES_MAX: u32 = 20;
/// The search by number stops in one direction after this many deleted or unreadable entries in a row.
const MISSES_MAX: u32 = 1_000;
/// The most pages of a short list.
const PAGES_MAX: u64 = 1_000;

pub struct List {
    path: &'static str,
    filter: &'static str,
    /// Tried in turn, until no entry is missing.
    orders: &'static [&'static str],
    /// JSON pointers into a page.
    entries: &'static str,
    count: &'static str,
    /// Whether each account numbers its entries from 1, so that missing ones can be requested by number.
    is_numbered: bool,
}

pub const CONTACTS: List = List {
    path: "contacts",
    filter: "include_contact_inboxes=false",
    // Without an order, PostgreSQL returns rows as they are stored, which is stable while nothing changes.
    orders: &["&sort=created_at", "", "&sort=email", "&sort=phone_number", "&sort=name", "&sort=-created_at"],
    entries: "/payload",
    count: "/meta/count",
    is_numbered: false,
};

pub const CONVERSATIONS: List = List {
    path: "conversations",
    filter: "status=all&assignee_type=all",
    orders: &["&sort_by=created_at_asc"],
    entries: "/data/payload",
    count: "/data/meta/all_count",
    is_numbered: true,
};

impl List {
    /// Visits all entries, and returns warnings about the missing ones. `get` takes a path within the account.
    pub fn read(
        &self,
        get: &dyn Fn(&str) -> Answer,
        visit: &mut dyn FnMut(&Value) -> anyhow::Result<()>,
    ) -> anyhow::Result<Vec<String>> {
        let mut reader = Reader { list: self, get, visit, found: Found::default() };
        for (at, order) in self.orders.iter().enumerate() {
            if !reader.found.is_complete() {
                reader.read_pages(order, at > 0)?;
            }
        }
        if self.is_numbered {
            reader.read_numbers()?;
        }
        let Found { ids, count, mut warnings, .. } = reader.found;
        let name = self.path;
        match count {
            Some(count) if ids.len() as u64 >= count => {}
            Some(count) => warnings.push(format!(
                "Chatwoot counts {count} {name}, but returned only {}: check its log for errors, and run the command \
                again while nobody changes {name}",
                ids.len()
            )),
            None => warnings.push(format!("Chatwoot did not count its {name}, so some may be missing")),
        }
        Ok(warnings)
    }
}

/// Reads a list that is usually short, such as the labels or a contact's notes. Depending on the list and on Chatwoot's
/// version, it is an array, or an object with a `payload` and possibly pages. Source: Chatwoot's `notes_controller.rb`.
pub fn read_short(get: impl Fn(&str) -> Answer, path: &str) -> anyhow::Result<Result<Vec<Value>, Refusal>> {
    let mut all: Vec<Value> = Vec::new();
    let mut ids = BTreeSet::new();
    for number in 1..=PAGES_MAX {
        let query = if number == 1 { String::new() } else { format!("?page={number}") };
        let page = match get(&format!("{path}{query}"))? {
            Ok(page) => page,
            Err(refusal) if number == 1 => return Ok(Err(refusal)),
            Err(refusal) => return Ok(Err(incomplete(&format!("page {number} failed: {}", refusal.detail)))),
        };
        let Some(entries) = page.as_array().or(page["payload"].as_array()) else {
            return Ok(Err(incomplete("the list has an unknown format")));
        };
        let known = all.len();
        // A new entry moves the others to later pages.
        all.extend(entries.iter().filter(|one| one["id"].as_u64().is_none_or(|id| ids.insert(id))).cloned());
        if page["meta"]["total_pages"].as_u64().is_none_or(|total| number >= total) {
            return Ok(Ok(all));
        }
        if all.len() == known {
            break;
        }
    }
    Ok(Err(incomplete("Chatwoot did not return all the pages that it counts")))
}

fn incomplete(detail: &str) -> Refusal {
    Refusal { status: 200, detail: detail.to_owned() }
}

pub fn unreadable_conversation(number: u64, refusal: &Refusal) -> String {
    format!("conversation {number} is left out: {}; repair it in Chatwoot, and run the command again", refusal.detail)
}

struct Reader<'a> {
    list: &'a List,
    get: &'a dyn Fn(&str) -> Answer,
    visit: &'a mut dyn FnMut(&Value) -> anyhow::Result<()>,
    found: Found,
}

#[derive(Default)]
struct Found {
    /// The entries that were visited, or reported as unreadable.
    ids: BTreeSet<u64>,
    /// The highest count of any page.
    count: Option<u64>,
    /// The entries just before and after failed pages.
    beside_failures: Vec<u64>,
    warnings: Vec<String>,
}

impl Found {
    fn is_complete(&self) -> bool {
        self.count.is_some_and(|count| self.ids.len() as u64 >= count)
    }
}

impl Reader<'_> {
    fn read_pages(&mut self, order: &str, is_retry: bool) -> anyhow::Result<()> {
        let List { path, filter, .. } = self.list;
        let mut previous = None;
        let mut failures = 0;
        // An installation can change the size of its pages.
        let mut page_size = 0;
        for number in 1_u64.. {
            let page = match (self.get)(&format!("{path}?{filter}{order}&page={number}"))? {
                Ok(page) => page,
                Err(refusal) => {
                    eprintln!("page {number} of the {path} is skipped for now: {}", refusal.detail);
                    self.found.beside_failures.extend(previous.take());
                    failures += 1;
                    if failures == FAILED_PAGES_MAX {
                        break;
                    }
                    continue;
                }
            };
            let entries = page.pointer(self.list.entries).and_then(Value::as_array);
            let entries = entries.with_context(|| format!("the list of {path} has an unknown format"))?;
            self.found.count = self.found.count.max(page.pointer(self.list.count).and_then(Value::as_u64));
            let known = self.found.ids.len();
            for entry in entries {
                previous = entry["id"].as_u64();
                if std::mem::take(&mut failures) > 0 {
                    self.found.beside_failures.extend(previous);
                }
                if previous.is_some_and(|id| self.found.ids.insert(id)) {
                    (self.visit)(entry)?;
                }
            }
            page_size = page_size.max(entries.len() as u64);
            let is_last_counted = self.found.count.is_none_or(|count| number * page_size >= count);
            // A server that ignores `page` never sends an empty one.
            let is_end = entries.is_empty() || (is_last_counted && self.found.ids.len() == known);
            if is_end || (is_retry && self.found.is_complete()) {
                break;
            }
        }
        Ok(())
    }

    /// Requests the numbers beside failed pages, and then those beside any entry, until none is missing.
    fn read_numbers(&mut self) -> anyhow::Result<()> {
        let mut starts = self.found.beside_failures.clone();
        starts.push(0);
        starts.extend(&self.found.ids);
        let mut requested = self.found.ids.clone();
        for (start, step) in starts.into_iter().flat_map(|start| [(start, 1), (start, -1)]) {
            let mut misses = 0;
            for number in std::iter::successors(Some(start), |number| number.checked_add_signed(step)).skip(1) {
                if number == 0 || misses == MISSES_MAX || self.found.is_complete() || !requested.insert(number) {
                    break;
                }
                misses = if self.read_number(number)? { 0 } else { misses + 1 };
            }
        }
        Ok(())
    }

    /// Returns whether the number was read.
    fn read_number(&mut self, number: u64) -> anyhow::Result<bool> {
        match (self.get)(&format!("{}/{number}", self.list.path))? {
            Ok(entry) if entry["id"] == number => {
                self.found.ids.insert(number);
                (self.visit)(&entry)?;
                return Ok(true);
            }
            // These statuses mean deleted, or hidden from this token. The count includes neither.
            Err(refusal) if !matches!(refusal.status, 401 | 403 | 404) => {
                self.found.ids.insert(number);
                self.found.warnings.push(unreadable_conversation(number, &refusal));
            }
            _ => {}
        }
        Ok(false)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;
    use std::cell::Cell;

    /// Returns the visited IDs in ascending order, the warnings, and the number of requests.
    fn read(list: &List, server: impl Fn(&str, usize) -> Result<Value, u16>) -> (Vec<u64>, Vec<String>, u32) {
        let requests = Cell::new(0);
        let get = |path: &str| {
            requests.set(requests.get() + 1);
            let number = path.rsplit(['=', '/']).next().unwrap().parse().unwrap();
            Ok(server(path, number).map_err(|status| Refusal { status, detail: format!("status {status}") }))
        };
        let mut ids = Vec::new();
        let mut visit = |entry: &Value| {
            ids.push(entry["id"].as_u64().unwrap());
            Ok(())
        };
        let warnings = list.read(&get, &mut visit).unwrap();
        ids.sort_unstable();
        (ids, warnings, requests.get())
    }

    fn page(ids: &[u64], count: Option<usize>) -> Result<Value, u16> {
        let entries: Vec<Value> = ids.iter().map(|id| json!({ "id": id })).collect();
        let conversations = json!({ "payload": entries, "meta": { "all_count": count } });
        Ok(json!({ "payload": entries, "meta": { "count": count }, "data": conversations }))
    }

    /// Serves these conversations in pages of five.
    fn conversations(all: &[u64], broken: &[u64], path: &str, number: usize) -> Result<Value, u16> {
        if path.contains('?') {
            let ids = all.chunks(5).nth(number - 1).unwrap_or_default();
            return if ids.iter().any(|id| broken.contains(id)) { Err(500) } else { page(ids, Some(all.len())) };
        }
        match number as u64 {
            id if broken.contains(&id) => Err(500),
            id if all.contains(&id) => Ok(json!({ "id": id })),
            _ => Err(404),
        }
    }

    #[test]
    fn overlapping_pages_are_completed_in_other_orders() {
        let (ids, warnings, requests) = read(&CONTACTS, |path, number| {
            let pages: [&[u64]; 4] = match path {
                _ if path.contains("sort=created_at") => [&[1, 2], &[1, 2], &[5, 6], &[6]],
                _ if path.contains("sort=email") => [&[1, 2], &[3, 4], &[5, 6], &[7]],
                _ => [&[7, 2], &[7, 2], &[7, 2], &[1]],
            };
            page(pages.get(number - 1).copied().unwrap_or_default(), Some(7))
        });
        assert_eq!((ids, warnings), ((1..=7).collect(), Vec::new()));
        assert_eq!(requests, 4 + 4 + 2, "it stops when the count matches");
    }

    #[test]
    fn list_that_stays_short_ends_with_a_warning() {
        for (count, expected) in [(Some(9), "counts 9 contacts, but returned only 2"), (None, "did not count")] {
            let (ids, warnings, _) = read(&CONTACTS, |_, _| page(&[1, 2], count));
            assert_eq!(ids, [1, 2]);
            assert!(warnings.len() == 1 && warnings[0].contains(expected), "{warnings:?}");
        }
    }

    #[test]
    fn broken_conversation_is_named_and_costs_only_itself() {
        // Deleted conversations left a short and a long gap.
        let all: Vec<u64> = (3..=8).chain(11..=16).chain(5_000..=5_005).collect();
        for &broken in &all {
            let (ids, warnings, _) = read(&CONVERSATIONS, |path, number| conversations(&all, &[broken], path, number));
            assert!(ids.iter().eq(all.iter().filter(|id| **id != broken)), "{broken}: {ids:?}");
            let name = format!("conversation {broken} is left out: status 500");
            assert!(warnings.len() == 1 && warnings[0].starts_with(&name), "{warnings:?}");
        }
    }

    #[test]
    fn search_by_number_starts_at_the_failed_page() {
        let all: Vec<u64> = [1].into_iter().chain(500..519).collect();
        let (ids, _, requests) = read(&CONVERSATIONS, |path, number| conversations(&all, &[510], path, number));
        assert_eq!((ids.len(), requests), (19, 5 + 5));
    }

    #[test]
    fn server_that_fails_every_request_is_given_up() {
        for list in [&CONTACTS, &CONVERSATIONS] {
            let (ids, warnings, requests) = read(list, |_, _| Err(500));
            assert!(ids.is_empty() && warnings.last().unwrap().contains("some may be missing"));
            assert!(requests <= FAILED_PAGES_MAX + MISSES_MAX);
        }
    }

    #[test]
    fn short_list_is_read_in_each_known_form_and_never_taken_for_empty() {
        let count = |pages: &[Value]| {
            let get = |path: &str| -> Answer {
                let number: usize = path.strip_prefix("notes?page=").map_or(1, |number| number.parse().unwrap());
                Ok(pages.get(number - 1).cloned().ok_or(Refusal { status: 404, detail: "not found".into() }))
            };
            read_short(get, "notes").unwrap().map(|all| all.len()).map_err(|refusal| refusal.status)
        };
        let page =
            |ids: [u64; 2]| json!({ "meta": { "total_pages": 2 }, "payload": ids.map(|id| json!({ "id": id })) });
        assert_eq!(count(&[json!([{ "id": 1 }])]), Ok(1));
        assert_eq!(count(&[json!({ "payload": [] })]), Ok(0));
        assert_eq!(count(&[page([4, 3]), page([3, 2])]), Ok(3));
        assert_eq!(count(&[]), Err(404));
        for broken in [json!({ "notes": [{ "id": 1 }] }), json!({ "payload": {} }), Value::Null, page([4, 3])] {
            assert_eq!(count(&[broken]), Err(200));
        }
    }
}
