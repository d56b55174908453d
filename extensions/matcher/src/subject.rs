//! Decides which product a question is about, on sites where each product's page has the same headings.
//! Invariant: among sections with one heading and different answers, none is chosen without a reason.

use std::cmp::Reverse;
use std::collections::HashSet;

use crate::entry_index::{IndexedEntry, Query};

/// A section whose text matches this much better than the others is chosen even if its page is not named.
const TEXT_LEAD_MIN: f32 = 0.1;
/// A word is a name if this share of the entries that have it have it in their titles.
const NAME_SHARE_MIN: f32 = 0.25;
/// A single word, such as "Shipping", is a topic and not a product's name.
const NAME_WORDS_MIN: usize = 2;

/// Positions of sections that have the same heading on different pages.
pub(crate) struct Choice {
    pub chosen: usize,
    /// If the visitor must choose: `chosen`, and one section for each other answer.
    pub tied: Vec<usize>,
    /// Those with another answer that are about something else.
    pub rejected: Vec<usize>,
}

/// Chooses among `best` and its twins: by the titles that the question names, then by the `pages` that the conversation
/// is about, and then by the text.
pub(crate) fn choose(query: &Query<'_>, best: usize, scores: &[f32], pages: &[String]) -> Choice {
    let entries = &query.index.entries;
    let mut twins: Vec<usize> = (0..entries.len()).filter(|at| query.selected[*at]).collect();
    twins.retain(|at| *at == best || is_twin(&entries[*at], &entries[best]));
    let heading = entries[best].phrasings.first().map_or(&[][..], Vec::as_slice);
    let claim = |at: usize| {
        let entry = &entries[at];
        let is_named = |hash: &u32| entry.context.binary_search(hash).is_ok() && heading.binary_search(hash).is_err();
        let named = query.terms.iter().filter(|term| is_named(&term.hash)).count();
        let in_view = pages.iter().position(|page| **page == *entry.page).unwrap_or(usize::MAX);
        // A home page repeats questions of other pages, and is not about another product.
        (!entry.page.contains('/'), Reverse(named), in_view)
    };
    let mut twins: Vec<_> = twins.into_iter().map(|at| (claim(at), at)).collect();
    twins.sort_by(|(one, a), (other, b)| one.cmp(other).then(scores[*b].total_cmp(&scores[*a])));
    let (first_claim, chosen) = twins[0];
    let mut answers = HashSet::from([entries[chosen].answer_hash]);
    let mut choice = Choice { chosen, tied: Vec::new(), rejected: Vec::new() };
    for (claim, at) in twins.into_iter().filter(|(_, at)| entries[*at].answer_hash != entries[chosen].answer_hash) {
        if claim != first_claim || scores[chosen] - scores[at] >= TEXT_LEAD_MIN {
            choice.rejected.push(at);
        } else if answers.insert(entries[at].answer_hash) {
            choice.tied.push(at);
        }
    }
    choice.tied.extend((!choice.tied.is_empty()).then_some(chosen));
    choice
}

/// Whether the question names another product than that of the section: it has a word that the section lacks, and that
/// is often in titles, among them the title of a page that shares a heading with the section's page.
pub(crate) fn names_another(query: &Query<'_>, position: usize) -> bool {
    let entries = &query.index.entries;
    let sections = || entries.iter().zip(query.selected).filter(|(it, is_selected)| it.is_section && **is_selected);
    let on_page = sections().filter(|(entry, _)| entry.page == entries[position].page);
    let headings: HashSet<&Vec<u32>> = on_page.filter_map(|(entry, _)| entry.phrasings.first()).collect();
    let has_heading = |entry: &IndexedEntry| entry.phrasings.first().is_some_and(|it| headings.contains(it));
    let similar_pages: HashSet<&str> = sections().filter(|(it, _)| has_heading(it)).map(|(it, _)| &*it.page).collect();
    similar_pages.len() > 1
        && query.terms.iter().any(|term| {
            let all = query.positions_with(term);
            let titled = all.iter().map(|at| &entries[*at]).filter(|it| it.context.binary_search(&term.hash).is_ok());
            let is_name = titled.clone().count() as f32 >= NAME_SHARE_MIN * all.len() as f32;
            is_name && !all.contains(&position) && titled.clone().any(|entry| similar_pages.contains(&*entry.page))
        })
}

/// The sections about products whose names only contain the name in the question, as "Tent 2 Pro" contains "Tent 2".
/// A section that has a word of the question that the named page lacks is not among them.
pub(crate) fn with_longer_name(query: &Query<'_>) -> Vec<usize> {
    let entries = &query.index.entries;
    let is_asked = |word: &u32| query.terms.binary_search_by_key(word, |term| term.hash).is_ok();
    // The title of a home page is the name of the shop.
    let has_name = |at: &usize| entries[*at].subject.len() >= NAME_WORDS_MIN && entries[*at].page.contains('/');
    let sections = || (0..entries.len()).filter(|at| query.selected[*at]).filter(has_name);
    let named = sections().map(|at| &entries[at].subject).filter(|name| name.iter().all(is_asked));
    let Some(name) = named.max_by_key(|name| name.len()) else { return Vec::new() };
    let is_longer = |other: &[u32]| other.len() > name.len() && other.iter().filter(|word| is_asked(word)).eq(name);
    let mut longer: Vec<usize> = sections().filter(|at| is_longer(&entries[*at].subject)).collect();
    for term in &query.terms {
        let all = query.positions_with(term);
        if !all.iter().any(|at| entries[*at].subject == *name) {
            longer.retain(|at| all.binary_search(at).is_err());
        }
    }
    longer
}

fn is_twin(one: &IndexedEntry, other: &IndexedEntry) -> bool {
    let heading = one.phrasings.first().filter(|words| !words.is_empty());
    one.is_section
        && other.is_section
        && one.page != other.page
        && heading.is_some()
        && heading == other.phrasings.first()
}
