//! Plays the node that erases a customer.

use crate::site::{SITE, Site};
use chat::{Coverage, CoverageSearch, Reply, trusted_addresses};
use host::Host;
use proto::ids::SessionId;
use proto::log::command::Target;
use proto::model::customer::CustomerChange;
use proto::model::directory::{DirectoryAnswer, DirectoryChange, DirectoryQuery};

impl Site {
    /// Returns what the erasure has covered.
    pub fn erase(&self, root: SessionId) -> Coverage {
        assert_eq!(self.change_directory(DirectoryChange::Seal { root }), Reply::Done);
        let DirectoryAnswer::Trees(trees) = self.query(&DirectoryQuery::Trees(vec![root])) else { panic!("no tree") };
        let tree = &trees[0];
        let sealed_ms = tree.sealed_ms.unwrap();
        let members: Vec<SessionId> = tree.members.iter().map(|member| member.session).collect();
        let merged: Vec<SessionId> = members.iter().rev().flat_map(|member| self.view_of(*member).merged).collect();
        let mut search = CoverageSearch::whole(tree, &members, &merged);
        while let Some(query) = search.query() {
            search.add(self.query(&query));
        }
        let covered = search.finish();

        let until_ms = self.shards.now_ms().max(sealed_ms);
        for thread in &covered.participant_in {
            self.change(
                *thread,
                CustomerChange::EraseParticipant { addresses: trusted_addresses(tree, &members), until_ms },
            );
        }
        let finish = |threads| {
            assert_eq!(self.change_directory(DirectoryChange::Erased { root, sealed_ms, threads }), Reply::Done);
        };
        for thread in covered.linked.iter().rev().chain(&covered.threads) {
            self.erase_session(*thread, sealed_ms);
        }
        if !covered.threads.is_empty() {
            finish(covered.threads.clone());
        }
        for member in members.iter().rev() {
            for session in self.view_of(*member).merged.into_iter().chain([*member]) {
                self.erase_session(session, sealed_ms);
            }
        }
        finish(Vec::new());
        covered
    }

    fn erase_session(&self, session: SessionId, sealed_ms: u64) {
        let is_done =
            |_| self.change(session, CustomerChange::Erase { sealed_ms, reason: String::new() }) == Reply::Done;
        assert!((0..10).any(is_done), "the erasure does not end");
    }

    fn query(&self, query: &DirectoryQuery) -> DirectoryAnswer {
        self.shards.read(Target::Desk(SITE), |shard, rows| shard.query_directory(rows, SITE, query))
    }
}
