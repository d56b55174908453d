//! Repeats sign-outs, blocks, resets, recalls, merges, erasure reviews, audit pruning and the erasure of a site in
//! shards that are being restored.
//! Invariant: nothing here gives anyone access that they did not have in the original cluster.

use super::{Erasure, OfflineError, ShardBuilder};
#[expect(clippy::disallowed_types, reason = "restoring a backup")]
use chat::UnguardedReads;
use proto::ids::{SessionId, SiteId};
use proto::log::command::{Command, Mail, Target};
use proto::model::audit::has_customer_data;
use proto::model::customer::CustomerChange;
use proto::model::desk::SiteRules;
use proto::model::resources::{Item, ItemKind};
use proto::version::Feature;
use std::collections::BTreeSet;

/// The number of sessions that are read at once.
const SESSIONS_PER_PAGE: usize = 1_000;
/// The number of audit entries that are read at once.
const ENTRIES_PER_PAGE: usize = 1_000;

/// What a restore did with a merge.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MergeOutcome {
    /// The backup has the merge, or has nothing of the merged visitor.
    Unchanged,
    Merged,
    /// The backup lacks the other session, so the visitor was only signed out.
    SignedOut,
}

/// Merges the session `from` into another one. `builders` has all data shards, in their order.
pub(super) fn merge(
    builders: &mut [ShardBuilder],
    (from, into): (SessionId, SessionId),
    now_ms: u64,
) -> Result<MergeOutcome, OfflineError> {
    let shards = builders.len() as u32;
    let [source, target] = [from, into].map(|session| Target::Session(session).shard(shards).0 as usize - 1);
    if !builders[source].with_state(|state, rows| state.has_visitor(rows, from))? {
        return Ok(MergeOutcome::Unchanged);
    }
    let view = builders[target].with_state(|state, rows| match state.has_visitor(rows, into)? {
        true => state.session(rows, into),
        false => Ok(None),
    })?;
    let Some(view) = view else {
        builders[source].sign_out(from, now_ms)?;
        return Ok(MergeOutcome::SignedOut);
    };
    if view.merged.contains(&from) || view.merged_into == Some(from) {
        return Ok(MergeOutcome::Unchanged);
    }
    let (sender, into) = (builders[source].id, (into, view.is_identified));
    let mails = builders[source].with_state(|state, rows| state.repeat_merge(rows, now_ms, from, into))?;
    let outcome = if mails.is_empty() { MergeOutcome::Unchanged } else { MergeOutcome::Merged };
    builders[target].with_state(|state, rows| {
        mails.into_iter().try_for_each(|message| {
            // The numbering of mails restarts when the shards are reconciled.
            let seq = state.last_applied_mail_seq(sender) + 1;
            state.apply(rows, now_ms, Command::DeliverMail { from: sender, seq, message }).map(drop)
        })
    })?;
    Ok(outcome)
}

/// Undoes the merge of `chat` into `user`. Returns false if they stay merged, because the backup is from before version 7.
pub(super) fn unmerge(
    builders: &mut [ShardBuilder],
    (chat, user): (SessionId, SessionId),
    now_ms: u64,
) -> Result<bool, OfflineError> {
    let shards = builders.len() as u32;
    let [source, target] = [chat, user].map(|session| Target::Session(session).shard(shards).0 as usize - 1);
    // The backup may be from before the sign-in, which revoked the chat's token.
    builders[source].sign_out(chat, now_ms)?;
    let is_undone = builders[source].with_state(|state, rows| {
        let Some(view) = state.session(rows, chat)?.filter(|view| view.merged_into == Some(user)) else {
            return Ok(true);
        };
        let has_claims = Feature::Claims.is_in(state.version());
        if has_claims {
            let change = Box::new(CustomerChange::Unmerge);
            state.apply(rows, now_ms, Command::Customer { session: chat, site: view.site, change })?;
        }
        Ok(has_claims)
    })?;
    let from = builders[source].id;
    builders[target].with_state(|state, rows| {
        if state.session(rows, user)?.is_none_or(|view| !view.merged.contains(&chat)) {
            return Ok(is_undone);
        }
        let has_claims = Feature::Claims.is_in(state.version());
        if has_claims {
            let seq = state.last_applied_mail_seq(from) + 1;
            let message = Mail::Unmerged { session: user, from: chat };
            state.apply(rows, now_ms, Command::DeliverMail { from, seq, message })?;
        }
        Ok(is_undone && has_claims)
    })
}

/// Lists in the audit logs the customers who are kept although they share an identifier with a repeated erasure.
/// `builders` has all data shards, in their order, and their rows are written.
pub(super) fn review_erasures(
    builders: &mut [ShardBuilder],
    listed: &BTreeSet<SessionId>,
    now_ms: u64,
) -> Result<(), OfflineError> {
    let mut erased = BTreeSet::new();
    for &session in listed {
        let shard = Target::Session(session).shard(builders.len() as u32);
        // A visitor may have returned after the erasure.
        if !builders[shard.0 as usize - 1].with_state(|state, rows| state.has_visitor(rows, session))? {
            erased.insert(session);
        }
    }
    if erased.is_empty() {
        return Ok(());
    }
    builders.iter_mut().try_for_each(|builder| {
        builder.with_state(|state, rows| state.repeat_reviews(rows, now_ms, &erased))?;
        builder.flush()
    })
}

impl ShardBuilder {
    /// Recalls the message or note with this seq and time. Returns false if the backup lacks its content.
    /// # Errors
    /// `Shard` if a row cannot be decoded.
    pub fn recall(&mut self, session: SessionId, sent: (u64, u64), now_ms: u64) -> Result<bool, OfflineError> {
        self.with_state(|state, rows| state.repeat_recall(rows, now_ms, session, sent))
    }

    /// Whether the backup has the content of the message or note with this seq and time.
    /// # Errors
    /// `Shard` if a row cannot be decoded.
    pub fn has_content(&mut self, session: SessionId, sent: (u64, u64)) -> Result<bool, OfflineError> {
        self.with_state(|state, rows| Ok(state.amendable(rows, session, sent)?.is_some()))
    }

    /// Revokes all of a visitor's tokens. Returns false if they had none.
    /// # Errors
    /// `Shard` if a row cannot be decoded.
    pub fn sign_out(&mut self, session: SessionId, now_ms: u64) -> Result<bool, OfflineError> {
        self.with_state(|state, rows| {
            let has_tokens = state.session(rows, session)?.is_some_and(|view| !view.tokens.is_empty());
            state.apply(rows, now_ms, Command::EndVisitorLogins { session })?;
            Ok(has_tokens)
        })
    }

    /// Blocks a visitor until `until_ms`. Returns false if the backup has no such visitor, or blocks them as long.
    /// # Errors
    /// `Shard` if a row cannot be decoded.
    pub fn block(&mut self, session: SessionId, until_ms: u64, now_ms: u64) -> Result<bool, OfflineError> {
        self.with_state(|state, rows| {
            let is_longer = state.session(rows, session)?.is_some_and(|view| view.blocked_ms < Some(until_ms));
            if is_longer {
                state.apply(rows, now_ms, Command::Block { session, until_ms: Some(until_ms) })?;
            }
            Ok(is_longer)
        })
    }

    /// Removes the site's resources of one kind that pass the check. Returns whether there were any.
    /// # Errors
    /// `Shard` if a row cannot be decoded.
    pub fn remove_items_if(
        &mut self,
        (site, kind): (SiteId, ItemKind),
        check: impl Fn(&Item) -> bool,
        now_ms: u64,
    ) -> Result<bool, OfflineError> {
        self.with_state(|state, rows| {
            let mut items = state.items(rows, site, kind)?;
            items.retain(check);
            let is_found = !items.is_empty();
            for item in items {
                state.apply(rows, now_ms, Command::PutResource { site, kind, name: item.name, text: None })?;
            }
            Ok(is_found)
        })
    }

    /// Deletes an audit chain's entries up to the last one with customers' data, and returns their number. That entry is
    /// searched for, because seqs are reused after a restore. Call it for the shard of the chain.
    /// # Errors
    /// `Shard` if a row cannot be decoded.
    pub fn prune_audit(&mut self, site: SiteId, now_ms: u64) -> Result<u64, OfflineError> {
        self.with_state(|state, rows| {
            let cut = state.audit(rows, site, 0, 0, 0)?.cut.seq;
            let (mut after, mut upto) = (cut, cut);
            loop {
                let lines = state.audit(rows, site, after, ENTRIES_PER_PAGE, usize::MAX)?.lines;
                if lines.is_empty() {
                    break;
                }
                for line in lines {
                    after = line.entry.seq;
                    let act = line.entry.act;
                    if has_customer_data(act.phase.name(), &act.route, &act.target) {
                        upto = after;
                    }
                }
            }
            while state.audit(rows, site, 0, 0, 0)?.cut.seq < upto {
                state.apply(rows, now_ms, Command::PruneAudit { site, upto })?;
            }
            Ok(upto - cut)
        })
    }

    /// Removes the changed values from an erased site's audit chain. Call it for the shard of the chain.
    /// # Errors
    /// `Shard` if a row cannot be decoded.
    pub fn erase_audit_values(&mut self, site: SiteId, now_ms: u64) -> Result<(), OfflineError> {
        let mut after = 0;
        if !self.with_state(|state, _| Ok(Feature::AuditTexts.is_in(state.version())))? {
            return Ok(());
        }
        loop {
            let step = Command::EraseAuditValues { site, after };
            match self.with_state(|state, rows| state.apply(rows, now_ms, step))?.reply {
                chat::Reply::Audited { seq } if seq > after => after = seq,
                _ => return Ok(()),
            }
        }
    }

    /// Erases the site's sessions in this shard.
    /// # Errors
    /// `Shard` if a row cannot be decoded.
    pub fn erase_sessions_of(&mut self, site: SiteId, now_ms: u64) -> Result<(), OfflineError> {
        let mut after = None;
        loop {
            let page = self.with_state(|state, rows| {
                state.find_sessions(rows, after, SESSIONS_PER_PAGE, |summary| summary.site == site)
            })?;
            for summary in page.sessions {
                self.erase(summary.session, Erasure::After, now_ms)?;
            }
            after = page.next;
            if after.is_none() {
                return Ok(());
            }
        }
    }

    /// Removes the site's resources, teams and rules. Call it for the shard of the site's desk.
    /// # Errors
    /// `Shard` if a row cannot be decoded.
    pub fn clear_desk(&mut self, site: SiteId, now_ms: u64) -> Result<(), OfflineError> {
        self.with_state(|state, rows| {
            for kind in ItemKind::ALL {
                for item in state.items(rows, site, kind)? {
                    state.apply(rows, now_ms, Command::PutResource { site, kind, name: item.name, text: None })?;
                }
            }
            for (team, _) in state.desk(rows, site)?.teams {
                state.apply(rows, now_ms, Command::PutTeam { site, team, rules: None })?;
            }
            state.apply(rows, now_ms, Command::PutSite { site, rules: SiteRules::default() })?;
            Ok(())
        })
    }
}
