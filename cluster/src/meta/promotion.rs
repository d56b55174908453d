//! Records whether a restored cluster is a copy, and when it was promoted.
//! Invariant: only a restore creates a copy, so a live cluster never turns into one.
//!
//! A copy does not contact other systems until it is promoted to a live cluster. The state is a hidden setting, because
//! a backup of any format version must be able to hold it.

use super::rows::SettingRow;
use super::state::MetaState;
use proto::log::command::MetaCommand;

/// Its value is `COPY`, or the time of the promotion.
const PROMOTION: &str = "restore.promotion";
const COPY: &str = "copy";

impl MetaState {
    /// Whether the cluster must not contact other systems.
    pub fn is_copy(&self) -> bool {
        self.setting(PROMOTION) == Some(COPY)
    }

    /// When the cluster was promoted, in milliseconds since 1970.
    pub fn promoted_ms(&self) -> Option<u64> {
        self.setting(PROMOTION)?.parse().ok()
    }

    /// Returns when this cluster took over from an earlier one, in milliseconds since 1970, or 0 if there was none.
    pub fn takeover_ms(&self) -> u64 {
        self.lineage.as_ref().map_or(0, |row| row.at_ms.max(self.promoted_ms().unwrap_or(0)))
    }

    /// The earlier IDs of the cluster whose archive objects it may rewrite and delete, newest first.
    pub fn owned_ancestors(&self) -> Vec<u128> {
        let Some(lineage) = &self.lineage else { return Vec::new() };
        let count = if self.promoted_ms().is_some() { usize::MAX } else { usize::from(!lineage.restored) };
        lineage.before.iter().rev().take(count).copied().collect()
    }

    /// Whether the cluster may refer to archive objects that it must not delete.
    pub fn has_foreign_archive(&self) -> bool {
        self.lineage.as_ref().is_some_and(|row| row.before.len() > self.owned_ancestors().len())
    }

    /// The command that makes a restored cluster live, and the owner of its ancestors' archive objects.
    pub fn promotion(now_ms: u64) -> MetaCommand {
        MetaCommand::SetSetting { name: PROMOTION.into(), value: Some(now_ms.to_string()) }
    }

    /// Clears an earlier promotion during a restore, because the original cluster may still be running.
    pub(super) fn reset_promotion(&mut self, is_copy: bool) {
        self.settings.remove(PROMOTION);
        if is_copy {
            self.settings.insert(PROMOTION.into(), SettingRow { value: COPY.into() });
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::restore::tests::{founded, params};
    use super::*;
    use crate::meta::NewClusterParams;

    fn restore(state: &mut MetaState, cluster: u128, is_copy: bool) {
        state.reset_for_restore(&NewClusterParams { restored: true, is_copy, ..params(cluster) }).unwrap();
    }

    #[test]
    fn restored_cluster_remains_a_copy_until_it_is_promoted() {
        let mut state = founded();
        assert_eq!((state.is_copy(), state.takeover_ms(), state.has_foreign_archive()), (false, 0, false));
        restore(&mut state, 8, true);
        state.reset_for_restore(&params(9)).unwrap();
        assert!(state.is_copy(), "a recovery must not make a copy live");
        state.apply(20, MetaState::promotion(20));
        assert_eq!((state.is_copy(), state.takeover_ms()), (false, 20));
    }

    #[test]
    fn only_a_promoted_cluster_owns_the_objects_of_all_ancestors() {
        let mut state = founded();
        restore(&mut state, 8, false);
        assert_eq!((state.is_copy(), state.owned_ancestors(), state.has_foreign_archive()), (false, vec![], true));
        state.reset_for_restore(&params(9)).unwrap();
        assert_eq!((state.owned_ancestors(), state.has_foreign_archive()), (vec![8], true));
        state.apply(20, MetaState::promotion(20));
        assert_eq!((state.owned_ancestors(), state.has_foreign_archive()), (vec![8, 7], false));
        restore(&mut state, 10, false);
        assert!(state.owned_ancestors().is_empty());
    }
}
