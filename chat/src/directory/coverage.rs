//! Chooses the sessions that a customer's export, erasure and timeline cover. It only asks for directory queries, so
//! the caller decides how they reach the desk's shard.
//! Invariant: no session is in two lists, and a ticket that an agent has only linked by hand is in none.

use super::store::{DirectoryRow, Key, Reader, Section};
use crate::apply::Shard;
use crate::limits::DIRECTORY_PAGE_MAX;
use crate::outcome::ApplyError;
use proto::ids::{SessionId, SiteId};
use proto::model::directory::{DirectoryAnswer, DirectoryQuery, IdentifierKind, Tree};
use proto::testing::mutants::Mutant;
use std::collections::{BTreeSet, VecDeque};

/// Where a person's data is.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Coverage {
    /// The members, with the sessions that were merged into them. Each comes before its parent.
    pub members: Vec<SessionId>,
    /// The members' tickets and side conversations.
    pub threads: Vec<SessionId>,
    /// Other people's tickets that began with an answer to an email of a covered session. Each follows that session.
    pub linked: Vec<SessionId>,
    /// Other customers' threads in which the person wrote or received an email. Only those emails are covered.
    pub participant_in: Vec<SessionId>,
}

impl Coverage {
    /// The sessions that an erasure removes entirely. The root is last.
    pub fn sessions(&self) -> Vec<SessionId> {
        self.linked.iter().chain(&self.threads).chain(&self.members).copied().collect()
    }
}

/// Builds a [`Coverage`]: pass the answer to each [`query`](Self::query) to [`add`](Self::add).
#[derive(Debug)]
pub struct CoverageSearch {
    found: Coverage,
    seen: BTreeSet<SessionId>,
    steps: VecDeque<Step>,
    follows_links: bool,
}

#[derive(Debug)]
enum Step {
    Threads { parent: SessionId, after: Option<SessionId> },
    Related { is_participant: bool, keys: Vec<u128>, after: Option<(u128, SessionId)> },
}

impl CoverageSearch {
    /// Finds only the customer's own sessions. `members` are in the order of their tree, and `merged` are the sessions
    /// that were merged into them, which the directory may not have.
    pub fn own(members: &[SessionId], merged: &[SessionId]) -> CoverageSearch {
        let mut seen = BTreeSet::new();
        let all = merged.iter().chain(members.iter().rev()).copied().filter(|session| seen.insert(*session)).collect();
        let steps = members.iter().rev().map(|&parent| Step::Threads { parent, after: None }).collect();
        CoverageSearch { found: Coverage { members: all, ..Coverage::default() }, seen, steps, follows_links: false }
    }

    /// Also finds the linked tickets, and the threads with an email from or to the members. Version 7.
    pub fn whole(tree: &Tree, members: &[SessionId], merged: &[SessionId]) -> CoverageSearch {
        let mut search = CoverageSearch { follows_links: true, ..CoverageSearch::own(members, merged) };
        search.follow(&[merged, members].concat());
        if !Mutant::ErasureSkipsParticipants.is_on() {
            search.look_up(true, &trusted_addresses(tree, members));
        }
        search
    }

    /// The next query, or `None` if the search is complete.
    pub fn query(&self) -> Option<DirectoryQuery> {
        Some(match self.steps.front()? {
            Step::Threads { parent, after } => DirectoryQuery::Threads { parent: *parent, after: *after },
            Step::Related { keys, after, .. } => DirectoryQuery::Related { keys: keys.clone(), after: *after },
        })
    }

    pub fn add(&mut self, answer: DirectoryAnswer) {
        match (self.steps.pop_front(), answer) {
            (Some(Step::Threads { parent, .. }), DirectoryAnswer::Sessions(page)) => {
                if let Some(last) = page.get(DIRECTORY_PAGE_MAX - 1) {
                    self.steps.push_front(Step::Threads { parent, after: Some(*last) });
                }
                // A thread may also have been merged into a member, but only as a thread does it lose its link.
                self.found.members.retain(|member| !page.contains(member));
                self.seen.extend(&page);
                self.follow(&page);
                self.found.threads.extend(page);
            }
            (Some(Step::Related { is_participant, keys, .. }), DirectoryAnswer::Related(page)) => {
                if let Some(last) = page.get(DIRECTORY_PAGE_MAX - 1) {
                    self.steps.push_front(Step::Related { is_participant, keys, after: Some(*last) });
                }
                let threads = page.into_iter().map(|(_, thread)| thread);
                if is_participant {
                    self.found.participant_in.extend(threads);
                } else {
                    let new: Vec<SessionId> = threads.filter(|thread| self.seen.insert(*thread)).collect();
                    self.follow(&new);
                    self.found.linked.extend(new);
                }
            }
            // The directory answers each query in its own kind.
            _ => {}
        }
    }

    /// The number of sessions so far, without those in which the person is a participant.
    pub fn count(&self) -> usize {
        self.seen.len()
    }

    pub fn finish(mut self) -> Coverage {
        self.found.participant_in.retain(|thread| self.seen.insert(*thread));
        self.found
    }

    /// Looks for the tickets that arose from these sessions.
    fn follow(&mut self, sessions: &[SessionId]) {
        if self.follows_links {
            self.look_up(false, &keys_of(sessions));
        }
    }

    fn look_up(&mut self, is_participant: bool, keys: &[u128]) {
        let step = |keys: &[u128]| Step::Related { is_participant, keys: keys.to_vec(), after: None };
        self.steps.extend(keys.chunks(DIRECTORY_PAGE_MAX).map(step));
    }
}

/// The hashes of the addresses that are known to be these members'. One that a visitor typed may be someone else's.
pub fn trusted_addresses(tree: &Tree, members: &[SessionId]) -> Vec<u128> {
    let members = tree.members.iter().filter(|member| members.contains(&member.session));
    let identifiers = members.flat_map(|member| &member.identifiers.list);
    identifiers.filter(|one| one.is_trusted && one.kind == IdentifierKind::Email).map(|one| one.hash).collect()
}

fn keys_of(sessions: &[SessionId]) -> Vec<u128> {
    sessions.iter().map(|session| session.0).collect()
}

impl Shard {
    /// Applies `Mail::Related`.
    pub(crate) fn desk_related(&mut self, site: SiteId, thread: SessionId, keys: &[u128], is_related: bool) {
        for &first in keys {
            let key = Key { site, section: Section::Related, first, last: thread.0 };
            self.directory.put(key, is_related.then_some(DirectoryRow::Mark));
        }
    }
}

impl Reader<'_> {
    /// Answers `DirectoryQuery::Related`.
    pub(super) fn related(
        self,
        keys: &[u128],
        after: Option<(u128, SessionId)>,
    ) -> Result<Vec<(u128, SessionId)>, ApplyError> {
        let keys: BTreeSet<u128> = keys.iter().take(DIRECTORY_PAGE_MAX).copied().collect();
        let mut page = Vec::new();
        for first in self.with_rows(Section::Related, &keys)? {
            let start = match after {
                Some((key, _)) if first < key => None,
                Some((key, thread)) if first == key => thread.0.checked_add(1),
                _ => Some(0),
            };
            if let Some(last) = start.filter(|_| page.len() < DIRECTORY_PAGE_MAX) {
                let from = Key { site: self.site, section: Section::Related, first, last };
                let threads = self.directory.scan(self.rows, from, DIRECTORY_PAGE_MAX - page.len())?;
                page.extend(threads.into_iter().map(|thread| (first, thread)));
            }
        }
        Ok(page)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::directory::store::Directory;
    use crate::tests::world::TestRows;

    const SITE: SiteId = SiteId(1);

    fn key(first: u128, last: u128) -> Key {
        Key { site: SITE, section: Section::Related, first, last }
    }

    fn stored(keys: impl IntoIterator<Item = Key>) -> TestRows {
        TestRows { map: keys.into_iter().map(|key| (key.bytes(), Vec::new())).collect(), ..TestRows::default() }
    }

    #[test]
    fn keys_without_related_threads_share_one_scan() {
        let directory = Directory::new();
        let rows = stored([key(55, 1), key(1_000, 2), key(1_005, 3)]);
        let keys: Vec<u128> = (0..250).map(|nth| nth * 10).collect();
        let page = Reader { directory: &directory, rows: &rows, site: SITE }.related(&keys, None).unwrap();
        assert_eq!(page, [(1_000, SessionId(2))]);
        assert_eq!(rows.reads.get(), 2);
    }

    #[test]
    fn related_threads_are_found_among_many_stored_and_unwritten_rows() {
        let other_site = Key { site: SiteId(2), ..key(900, 1) };
        let rows = stored((0..100).map(|first| key(first, 1)).chain([key(50, 2), other_site]));
        let mut directory = Directory::new();
        directory.put(key(70, 1), None);
        directory.put(key(500, 3), Some(DirectoryRow::Mark));
        let reader = Reader { directory: &directory, rows: &rows, site: SITE };
        let page = reader.related(&[900, 500, 99, 70, 50, 9, 8, 0], None).unwrap();
        let expected = [(0, 1), (8, 1), (9, 1), (50, 1), (50, 2), (99, 1), (500, 3)];
        assert_eq!(page, expected.map(|(first, thread)| (first, SessionId(thread))));
    }
}
