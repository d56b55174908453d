//! Lists in the audit log the customers that an erasure keeps although they share an identifier with the erased one.
//! Invariant: if there are too many to list, the log says so.

use super::links::are_apart;
use super::store::Reader;
use crate::apply::Shard;
use crate::limits::DIRECTORY_PAGE_MAX;
use crate::outcome::ApplyError;
use crate::state::rows::Rows;
use proto::ids::{SessionId, SiteId};
use proto::model::directory::DirectoryChange;
use std::collections::BTreeSet;

impl Shard {
    /// Adds the entries if the change begins an erasure. Call it before the change is applied.
    pub(super) fn review_kept_customers(
        &mut self,
        rows: &dyn Rows,
        site: SiteId,
        change: &DirectoryChange,
    ) -> Result<(), ApplyError> {
        let reader = Reader { directory: &self.directory, rows, site };
        let erased: Vec<SessionId> = match change {
            DirectoryChange::Review { sessions } => sessions.clone(),
            DirectoryChange::Seal { root } if reader.root(*root)? == *root && !reader.is_sealed(*root)? => {
                reader.subtree(*root)?.iter().map(|member| member.session).collect()
            }
            _ => Vec::new(),
        };
        let Some(&first) = erased.first() else { return Ok(()) };
        let (own, others) = (reader.tree(first)?, reader.other_holders(&erased)?);
        let mut kept = BTreeSet::new();
        for &holder in others.iter().take(DIRECTORY_PAGE_MAX) {
            let root = reader.root(holder)?;
            if root == own[0].session {
                // Erasing a visitor keeps the sessions that were linked automatically.
                kept.insert(holder);
            } else if !are_apart(&own, &reader.subtree(root)?) {
                kept.insert(root);
            }
        }
        for session in kept {
            self.log_merge_review(rows, site, session)?;
        }
        if others.len() > DIRECTORY_PAGE_MAX {
            let target = format!("review more than {DIRECTORY_PAGE_MAX} sessions with details of an erased visitor");
            // The inverted ID cannot be mistaken for a retry of that session's own entry.
            self.log_review(rows, site, !first.0, target)?;
        }
        Ok(())
    }
}

impl Reader<'_> {
    /// Other sessions that share an identifier with these. It stops soon after it has found too many to list.
    fn other_holders(self, sessions: &[SessionId]) -> Result<BTreeSet<SessionId>, ApplyError> {
        let (mut hashes, mut others) = (BTreeSet::new(), BTreeSet::new());
        for &session in sessions {
            hashes.extend(self.node(session)?.identifiers.list.iter().map(|one| one.hash));
        }
        for hash in hashes {
            let holders = self.holders(hash, false, DIRECTORY_PAGE_MAX + sessions.len() + 1)?;
            others.extend(holders.into_iter().filter(|holder| !sessions.contains(holder)));
            if others.len() > DIRECTORY_PAGE_MAX {
                break;
            }
        }
        Ok(others)
    }
}
