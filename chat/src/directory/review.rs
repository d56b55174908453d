//! Lists in the audit log the customers that an erasure keeps although they share an identifier with the erased one.
//! Invariant: if there are too many to list, the log says so.

use super::links::are_apart;
use super::store::{DirectoryRow, Reader, Section};
use crate::apply::Shard;
use crate::limits::IDENTIFIER_HOLDERS_MAX;
use crate::outcome::ApplyError;
use crate::state::keys;
use crate::state::kinds::Kind;
use crate::state::rows::{self, Rows};
use proto::ids::{SessionId, SiteId};
use proto::model::audit::AuditAction;
use proto::model::directory::DirectoryChange;
use std::collections::{BTreeMap, BTreeSet};

impl Shard {
    /// Adds an audit entry that asks for a review, unless one with this `id` was added in the same millisecond.
    pub(crate) fn log_review(
        &mut self,
        rows: &dyn Rows,
        site: SiteId,
        id: u128,
        target: String,
    ) -> Result<(), ApplyError> {
        let now_ms = self.work.clock_ms;
        let act = AuditAction::erasure_review(id ^ u128::from(now_ms), String::new(), target);
        self.audit_act(rows, site, act, now_ms).map(drop)
    }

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
        self.review_holders(rows, site, &erased, &erased.iter().copied().collect())
    }

    /// Adds the entries for the sessions that a restore has erased, in any shard. Call it after a checkpoint, and before
    /// the reconciliation removes their identifiers.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn repeat_reviews(
        &mut self,
        rows: &dyn Rows,
        now_ms: u64,
        erased: &BTreeSet<SessionId>,
    ) -> Result<(), ApplyError> {
        let mut customers: BTreeMap<(SiteId, SessionId), Vec<SessionId>> = BTreeMap::new();
        let nodes = [Kind::Directory as u8, Section::Node as u8];
        rows::each(rows, "directory", &nodes, usize::MAX, |key, _: DirectoryRow| {
            let Some(session) = keys::last_session(key).filter(|id| erased.contains(id)) else { return Ok(()) };
            // The site follows the kind and the section.
            let reader = Reader { directory: &self.directory, rows, site: keys::site_of(&key[1..]) };
            let root = reader.root(session)?;
            // A backup that has the seal also has its entries.
            if !reader.is_sealed(root)? {
                customers.entry((reader.site, root)).or_default().push(session);
            }
            Ok(())
        })?;
        self.begin(now_ms);
        customers.into_iter().try_for_each(|((site, _), sessions)| self.review_holders(rows, site, &sessions, erased))
    }

    /// `sessions` belong to one customer. `erased` has them, and all others that are erased at the same time.
    fn review_holders(
        &mut self,
        rows: &dyn Rows,
        site: SiteId,
        sessions: &[SessionId],
        erased: &BTreeSet<SessionId>,
    ) -> Result<(), ApplyError> {
        let Some(&first) = sessions.first() else { return Ok(()) };
        let reader = Reader { directory: &self.directory, rows, site };
        let (own, (others, has_more)) = (reader.tree(first)?, reader.other_holders(sessions, erased)?);
        let mut kept = BTreeSet::new();
        for holder in others {
            let root = reader.root(holder)?;
            if root == own[0].session {
                // Erasing a visitor keeps the sessions that were linked automatically.
                kept.insert(holder);
            } else if !are_apart(&own, &reader.subtree(root)?) {
                kept.insert(if erased.contains(&root) { holder } else { root });
            }
        }
        for session in kept {
            self.log_merge_review(rows, site, session)?;
        }
        if has_more {
            let target =
                format!("review more than {IDENTIFIER_HOLDERS_MAX} sessions with details of an erased visitor");
            // The inverted ID cannot be mistaken for a retry of that session's own entry.
            self.log_review(rows, site, !first.0, target)?;
        }
        Ok(())
    }
}

impl Reader<'_> {
    /// The kept sessions that share an identifier with these. An identifier with too many to list, such as a
    /// placeholder address, is skipped. The flag is true if one was.
    fn other_holders(
        self,
        sessions: &[SessionId],
        erased: &BTreeSet<SessionId>,
    ) -> Result<(BTreeSet<SessionId>, bool), ApplyError> {
        let (mut hashes, mut others, mut has_more) = (BTreeSet::new(), BTreeSet::new(), false);
        for &session in sessions {
            hashes.extend(self.node(session)?.identifiers.list.iter().map(|one| one.hash));
        }
        for hash in hashes {
            let holders = self.holders(hash, false, IDENTIFIER_HOLDERS_MAX + erased.len() + 1)?;
            let mut all = others.clone();
            all.extend(holders.into_iter().filter(|holder| !erased.contains(holder)));
            if all.len() > IDENTIFIER_HOLDERS_MAX {
                has_more = true;
            } else {
                others = all;
            }
        }
        Ok((others, has_more))
    }
}
