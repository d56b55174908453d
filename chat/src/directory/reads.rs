//! Answers queries about a site's directory.
//! Invariant: the cost of a query does not depend on the number of customers.

use super::links::are_apart;
use super::store::{DirectoryRow, Key, Placed, Reader, Section};
use crate::apply::Shard;
use crate::limits::{CUSTOMER_MEMBERS_MAX, DIRECTORY_PAGE_MAX, IDENTIFIER_HOLDERS_MAX};
use crate::outcome::ApplyError;
use crate::state::rows::Rows;
use proto::ids::{SessionId, SiteId};
use proto::model::directory::{DirectoryAnswer, DirectoryQuery, LinkKind, Member, Tree};
use std::collections::BTreeMap;

impl Shard {
    /// Answers a query. Only the first `DIRECTORY_PAGE_MAX` entries of its list count.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn query_directory(
        &self,
        rows: &dyn Rows,
        site: SiteId,
        query: &DirectoryQuery,
    ) -> Result<DirectoryAnswer, ApplyError> {
        let reader = Reader { directory: &self.directory, rows, site };
        Ok(match query {
            DirectoryQuery::Pins(hashes) => {
                let pins = hashes.iter().take(DIRECTORY_PAGE_MAX).map(|hash| reader.pinned(*hash));
                DirectoryAnswer::Pins(pins.collect::<Result<_, _>>()?)
            }
            DirectoryQuery::Trees(sessions) => {
                let trees = sessions.iter().take(DIRECTORY_PAGE_MAX).map(|session| reader.describe(*session));
                DirectoryAnswer::Trees(trees.collect::<Result<_, _>>()?)
            }
            DirectoryQuery::Threads { parent, after } => {
                let from = after.map_or(Some(0), |after| after.0.checked_add(1));
                let from = from.map(|last| Key { site, section: Section::Thread, first: parent.0, last });
                let page = from.map(|from| self.directory.scan(rows, from, DIRECTORY_PAGE_MAX)).transpose()?;
                DirectoryAnswer::Sessions(page.unwrap_or_default())
            }
            DirectoryQuery::Holders { hashes, is_trusted_only } => {
                let mut found = Vec::new();
                for hash in hashes.iter().take(DIRECTORY_PAGE_MAX) {
                    found.extend(reader.holders(*hash, *is_trusted_only, IDENTIFIER_HOLDERS_MAX)?);
                }
                DirectoryAnswer::Sessions(found)
            }
            DirectoryQuery::Unsubscribed(hashes) => {
                DirectoryAnswer::Unsubscribed(self.find_unsubscribed(rows, site, hashes)?)
            }
            DirectoryQuery::Suggestions(session) => DirectoryAnswer::Sessions(reader.suggestions(*session)?),
            DirectoryQuery::Related { keys, after } => DirectoryAnswer::Related(reader.related(keys, *after)?),
        })
    }

    /// The root of the session's customer.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn customer_root(&self, rows: &dyn Rows, site: SiteId, session: SessionId) -> Result<SessionId, ApplyError> {
        Reader { directory: &self.directory, rows, site }.root(session)
    }

    /// Some of the customers whose erasure has begun, each as their site and root.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn sealed_customers(&self, rows: &dyn Rows) -> Result<Vec<(SiteId, SessionId)>, ApplyError> {
        let mut sealed = Vec::new();
        for root in self.directory.scan(rows, Key::seal(SessionId(0)), DIRECTORY_PAGE_MAX)? {
            if let Some(DirectoryRow::Seal(site, _)) = self.directory.get(rows, Key::seal(root))? {
                sealed.push((site, root));
            }
        }
        Ok(sealed)
    }
}

impl Reader<'_> {
    fn pinned(self, hash: u128) -> Result<Option<SessionId>, ApplyError> {
        Ok(if let Some(DirectoryRow::Pin(thread)) = self.get(Section::Pin, hash)? { Some(thread) } else { None })
    }

    fn describe(self, session: SessionId) -> Result<Tree, ApplyError> {
        let tree = in_order_of_precedence(self.tree(session)?);
        let (sealed_ms, blocked_until_ms) = (self.sealed_ms(tree[0].session)?, tree[0].node.blocked_ms);
        let member = |Placed { session, node, .. }| Member {
            session,
            parent: node.parent,
            identifiers: node.identifiers,
            last_thread: node.last_thread,
            threads: node.threads,
        };
        let members = tree.into_iter().map(member).collect();
        Ok(Tree { members, thread_of: self.node(session)?.thread_of(), blocked_until_ms, sealed_ms })
    }

    pub(super) fn holders(self, hash: u128, is_trusted_only: bool, limit: usize) -> Result<Vec<SessionId>, ApplyError> {
        let mut found = self.list(Section::Trusted, hash, limit)?;
        if !is_trusted_only {
            found.extend(self.list(Section::Typed, hash, limit)?);
        }
        Ok(found)
    }

    /// The roots of the other customers who share an identifier with this one, unless a supervisor has unlinked them.
    fn suggestions(self, session: SessionId) -> Result<Vec<SessionId>, ApplyError> {
        let own = self.tree(session)?;
        let mut hashes: Vec<u128> =
            own.iter().flat_map(|member| &member.node.identifiers.list).map(|one| one.hash).collect();
        hashes.sort_unstable();
        hashes.dedup();
        let (mut seen, mut found) = (vec![own[0].session], Vec::new());
        // Each customer, including this one, can have many sessions with the identifier.
        let holders_max = (IDENTIFIER_HOLDERS_MAX + 1) * CUSTOMER_MEMBERS_MAX;
        for hash in hashes {
            for holder in self.holders(hash, false, holders_max)? {
                if found.len() == IDENTIFIER_HOLDERS_MAX {
                    return Ok(found);
                }
                let root = self.root(holder)?;
                if !seen.contains(&root) {
                    seen.push(root);
                    found.extend((!are_apart(&own, &self.subtree(root)?)).then_some(root));
                }
            }
        }
        Ok(found)
    }
}

/// Puts the members that a merge has added after those that the customer had, whose details take precedence. Each still
/// follows its parent.
fn in_order_of_precedence(mut tree: Vec<Placed>) -> Vec<Placed> {
    let mut merges: BTreeMap<SessionId, usize> = BTreeMap::new();
    for member in &tree {
        let count = member.node.parent.map_or(0, |(parent, kind)| {
            merges.get(&parent).copied().unwrap_or(0) + usize::from(kind == LinkKind::Staff)
        });
        merges.insert(member.session, count);
    }
    tree.sort_by_key(|member| merges[&member.session]);
    tree
}
