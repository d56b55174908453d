//! Reapplies the message recalls and customer merges that happened after a backup. Edits are only reported, because the
//! erasure lists contain no text.
//! Invariant: the report lists only data that is in the backup.

use super::BackupError;
use super::erasures::ChangesSinceBackup;
use cluster::meta::MetaState;
use cluster::offline::{ClusterBuilder, MergeOutcome, ShardBuilder};
use proto::ids::SessionId;
use proto::log::command::Target;
use proto::model::restore_record::Amendment;
use std::collections::BTreeSet;

#[derive(Default)]
pub struct Amendments {
    /// A session's recalls come before its edits, so a recalled message is not reported as edited.
    pending: BTreeSet<(SessionId, Amendment)>,
    recalled: usize,
    edited: Vec<String>,
}

impl Amendments {
    /// Finds the amendments that the shards may lack. `state` is the meta group of the backup, which is read last.
    pub fn find(state: &MetaState, since: &ChangesSinceBackup, started_ms: u64) -> Amendments {
        let known = state.amendments.iter().map(|(id, row)| (*id, row.at_ms));
        let listed = since.snapshots.iter().flat_map(|snapshot| snapshot.access.amendments.iter().copied());
        let recorded = known.chain(listed).filter(|(id, at_ms)| {
            *at_ms >= started_ms || state.amendments.get(id).is_none_or(|row| row.at_ms < *at_ms)
        });
        let unrecorded = since.unrecorded.iter().filter_map(|change| Some((change.session, change.amendment?)));
        Amendments { pending: recorded.map(|(id, _)| id).chain(unrecorded).collect(), ..Amendments::default() }
    }

    /// Repeats the recalls in one of the cluster's `shards`. Call it after the shard's erasures.
    /// # Errors
    /// `Offline`.
    pub fn apply_to_shard(&mut self, builder: &mut ShardBuilder, shards: u32, now_ms: u64) -> Result<(), BackupError> {
        let shard = builder.id;
        for &(session, amendment) in self.pending.iter().filter(|(id, _)| Target::Session(*id).shard(shards) == shard) {
            match amendment {
                Amendment::Recalled { seq, sent_ms } => {
                    self.recalled += usize::from(builder.recall(session, (seq, sent_ms), now_ms)?);
                }
                Amendment::Edited { seq, sent_ms } if builder.has_content(session, (seq, sent_ms))? => {
                    self.edited.push(format!("{session} (seq {seq})"));
                }
                Amendment::Edited { .. } | Amendment::Merged { .. } | Amendment::Unmerged { .. } => {}
            }
        }
        Ok(())
    }

    /// Repeats and undoes the merges when all shards are filled, and returns the lines for the operator.
    /// # Errors
    /// `Offline`.
    pub fn finish(self, builder: &mut ClusterBuilder) -> Result<Vec<String>, BackupError> {
        let mut pairs = Vec::new();
        let mut undone = Vec::new();
        for &(session, amendment) in &self.pending {
            match amendment {
                Amendment::Merged { into } => pairs.push((session, into)),
                Amendment::Unmerged { from } => undone.push((session, from)),
                Amendment::Recalled { .. } | Amendment::Edited { .. } => {}
            }
        }
        // A merged session has no token, so it cannot be merged again after an agent has unlinked it.
        pairs.retain(|pair| !undone.contains(pair));
        let still_merged: Vec<String> = builder.unmerge(&undone)?.iter().map(ToString::to_string).collect();
        let (mut merged, mut separate) = (0, Vec::new());
        for ((from, into), outcome) in pairs.iter().zip(builder.merge(&pairs)?) {
            match outcome {
                MergeOutcome::Merged => merged += 1,
                MergeOutcome::SignedOut => separate.push(format!("{from} into {into}")),
                MergeOutcome::Unchanged => {}
            }
        }
        let counts = [
            ("messages recalled or notes deleted", self.recalled),
            ("customers merged", merged),
            ("chats unlinked", undone.len() - still_merged.len()),
        ];
        let counts = counts.into_iter().filter(|(_, count)| *count > 0);
        let mut lines: Vec<String> = counts.map(|(change, count)| format!("Reapplied ({change}): {count}")).collect();
        for (text, names) in [
            ("These messages and notes were edited later, and may have their earlier text", self.edited),
            (
                "Merge these again, or erase each separately. They were only signed out, because the backup lacks the other customer",
                separate,
            ),
            (
                "Finalize the upgrade, then unlink these chats again. Until then, the user who signed in can read them",
                still_merged,
            ),
        ] {
            if !names.is_empty() {
                lines.push(format!("{text}: {}", names.join(", ")));
            }
        }
        Ok(lines)
    }
}

#[cfg(test)]
mod tests {
    use super::super::erasures::Snapshot;
    use super::*;
    use cluster::meta::ErasureRow;
    use node_base::unrecorded::VisitorChange;

    #[test]
    fn only_amendments_that_the_shards_may_lack_are_repeated() {
        let (mut state, mut snapshot) = (MetaState::default(), Snapshot::default());
        let (session, edited) = (SessionId(1), |seq| Amendment::Edited { seq, sent_ms: 1 });
        // Message 1 is edited before the backup, 2 during it, 3 both before and after it, and 4 after it on a leader
        // whose clock is behind.
        for (seq, known_ms, listed_ms) in [(1, Some(50), 50), (2, Some(110), 110), (3, Some(50), 200), (4, None, 60)] {
            state.amendments.extend(known_ms.map(|at_ms| ((session, edited(seq)), ErasureRow { at_ms })));
            snapshot.access.amendments.push(((session, edited(seq)), listed_ms));
        }
        let change = |amendment| VisitorChange { at_ms: 150, session, blocked_until_ms: None, amendment };
        let unrecorded = vec![change(Some(edited(5))), change(None)];
        let since = ChangesSinceBackup { snapshots: vec![snapshot], unrecorded, ..ChangesSinceBackup::default() };
        let expected = BTreeSet::from([2, 3, 4, 5].map(|seq| (session, edited(seq))));
        assert_eq!(Amendments::find(&state, &since, 100).pending, expected);
    }
}
