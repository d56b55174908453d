//! Keeps one entry for a text that several pages repeat, such as the shipping terms on each product's page.
//! Invariant: a stored copy that an admin has changed or published stays, and a deleted text does not return from
//! another page.

use super::{Candidate, answer_hash, hashes};
use crate::entry::OTHER_TITLES_MAX;
use crate::{Entry, Origin};
use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

/// A text on fewer pages may be the same answer about two products, and each keeps its own entry.
const REPEATED_PAGES_MIN: usize = 3;

/// The copies that were left out.
#[derive(Default)]
pub(super) struct Copies<'a> {
    /// The names of those that an earlier run has stored.
    pub stored: HashSet<&'a str>,
    /// Their pages, and those of the repeated entries, whose lists of titles change only when they are read.
    pub pages: HashSet<String>,
}

/// Removes the copies from `imported`. `unread` are the stored entries of the pages that this run has not read.
pub(super) fn remove<'a>(
    imported: &mut Vec<Candidate<'a>>,
    stored: &'a BTreeMap<String, Entry>,
    unread: impl Iterator<Item = &'a str>,
) -> Copies<'a> {
    let mut by_hash = HashMap::<u32, Vec<&Origin>>::new();
    for origin in unread.filter_map(|name| stored[name].source.as_ref()) {
        origin.hashes.iter().for_each(|hash| by_hash.entry(*hash).or_default().push(origin));
    }
    let mut groups = HashMap::<_, Vec<usize>>::new();
    for (at, candidate) in imported.iter().enumerate() {
        groups.entry((&candidate.entry.questions, &candidate.entry.answer)).or_default().push(at);
    }
    let mut is_copy = vec![false; imported.len()];
    let mut repeated = Vec::new();
    for group in groups.into_values() {
        let members = || group.iter().map(|at| (*at, &imported[*at]));
        let titles: BTreeSet<&str> = members().map(|(_, it)| it.title()).collect();
        let is_known = members().any(|(_, it)| it.found.is_some_and(|name| is_repeated(&stored[name])));
        let first = &imported[group[0]];
        let mut same_answer = by_hash.get(&answer_hash(&first.entry)).into_iter().flatten();
        let is_stored_elsewhere = same_answer.any(|origin| {
            let is_same_text = hashes(first.name, &first.entry)[1..].iter().all(|hash| origin.hashes.contains(hash));
            is_same_text && (origin.repeated || !origin.title.is_empty() && origin.title == first.title())
        });
        let is_shared = titles.len() >= REPEATED_PAGES_MIN || is_stored_elsewhere || is_known && titles.len() > 1;
        // Pages with one title are usually one page with several addresses.
        if !is_shared && (titles.len() > 1 || titles.contains("")) {
            continue;
        }
        let is_changed = |it: &Candidate<'_>| it.found.is_some_and(|name| is_changed(&stored[name], &it.entry));
        let is_on = |it: &Candidate<'_>| it.found.is_some_and(|name| stored[name].on);
        let needs_one = !is_stored_elsewhere && !members().any(|(_, it)| it.is_deleted);
        let candidates = members().filter(|(_, it)| needs_one || is_on(it));
        let kept = candidates.min_by_key(|(_, it)| (!is_changed(it), !is_on(it), it.found.is_none(), it.page.len()));
        for (at, candidate) in members() {
            is_copy[at] = kept.is_none_or(|(kept, _)| kept != at) && !is_changed(candidate);
        }
        if let Some((at, kept)) = kept.filter(|_| is_shared) {
            let origins: Vec<&Origin> = members().filter_map(|(_, it)| it.entry.source.as_ref()).collect();
            repeated.push((at, kept.entry.source.as_ref().map(|own| shared_origin(own, &origins, &titles))));
        }
    }
    let mut copies = Copies::default();
    for (at, origin) in repeated {
        imported[at].entry.source = origin;
        copies.pages.insert(imported[at].page.to_owned());
    }
    let mut is_copy = is_copy.into_iter();
    for copy in imported.extract_if(.., |_| is_copy.next() == Some(true)) {
        copies.stored.extend(copy.found);
        copies.pages.insert(copy.page.to_owned());
    }
    copies
}

impl Candidate<'_> {
    fn title(&self) -> &str {
        self.entry.source.as_ref().map_or("", |origin| &origin.title)
    }
}

/// The title and headings of a text that the pages with these `origins` and `titles` share.
fn shared_origin(own: &Origin, origins: &[&Origin], titles: &BTreeSet<&str>) -> Origin {
    let mut shared = Origin { repeated: true, ..own.clone() };
    shared.headings.retain(|heading| origins.iter().all(|other| other.headings.contains(heading)));
    match titles.len() - 1 {
        ..=OTHER_TITLES_MAX => {
            shared.other_titles = titles.iter().filter(|it| **it != own.title).map(|it| (*it).to_owned()).collect()
        }
        _ => shared.title.clear(),
    }
    shared
}

fn is_repeated(entry: &Entry) -> bool {
    entry.source.as_ref().is_some_and(|origin| origin.repeated)
}

/// Whether a stored entry has more than the page supplies. A run may have turned it off.
fn is_changed(stored: &Entry, imported: &Entry) -> bool {
    let is_gone = stored.source.as_ref().is_some_and(|origin| origin.gone);
    Entry { source: imported.source.clone(), on: stored.on || is_gone, ..stored.clone() } != *imported
}
