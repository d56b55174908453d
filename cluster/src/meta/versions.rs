//! The rules for activating a new format version.
//! Invariant: every member supports the active version, and it never decreases.

use super::kinds::Kind;
use super::state::{MetaState, refused};
use proto::ids::NodeId;
use proto::peer::MetaReply;
use proto::version::Versions;

/// The setting with the seconds from the last node's upgrade until the next version is activated. With 0, only an
/// operator can activate it.
pub const FINALIZE_AFTER: &str = "finalize_after_s";
pub const FINALIZE_AFTER_DEFAULT_S: u64 = 86_400;
/// The internal setting with the time of the last node's upgrade, in milliseconds since 1970.
pub(crate) const UPGRADED_AT: &str = "upgrade.last_node_ms";

impl MetaState {
    /// The cluster's active version, or 0 while there is no cluster.
    pub fn version(&self) -> u16 {
        self.cluster.as_ref().map_or(0, |row| row.version)
    }

    /// The next version, if every member supports it.
    pub fn next_version(&self) -> Option<u16> {
        let next = self.version() + 1;
        (self.cluster.is_some() && self.is_supported_by_all(next)).then_some(next)
    }

    /// Members that do not support the next version, or have not reported their versions.
    pub fn behind(&self) -> Vec<NodeId> {
        self.lacking(self.version() + 1)
    }

    /// When the next version is activated automatically, in milliseconds since 1970. `None` while a member lacks it,
    /// or if the operator holds it.
    pub fn finalize_at_ms(&self) -> Option<u64> {
        self.next_version()?;
        let number = |name: &str| self.setting(name)?.parse::<u64>().ok();
        let after_s = number(FINALIZE_AFTER).unwrap_or(FINALIZE_AFTER_DEFAULT_S);
        let upgraded_ms = number(UPGRADED_AT).filter(|_| after_s > 0)?;
        Some(upgraded_ms.saturating_add(after_s.saturating_mul(1_000)))
    }

    /// Members whose last report lacks this version.
    pub(crate) fn lacking(&self, version: u16) -> Vec<NodeId> {
        self.members().map(|(node, _)| node).filter(|node| !self.node_supports(*node, version)).collect()
    }

    fn is_supported_by_all(&self, version: u16) -> bool {
        self.members().all(|(node, _)| self.node_supports(node, version))
    }

    fn node_supports(&self, node: NodeId, version: u16) -> bool {
        self.versions.get(&node).is_some_and(|versions| versions.supports(version))
    }

    pub(super) fn set_versions(&mut self, node: NodeId, versions: Versions) -> MetaReply {
        if !self.is_member(node) {
            return refused("no such node");
        }
        self.versions.insert(node, versions);
        self.changed(Kind::Versions, &node.0.to_be_bytes());
        MetaReply::Done
    }

    pub(super) fn finalize(&mut self, version: u16) -> MetaReply {
        let current = self.version();
        if version == current {
            return MetaReply::Done;
        }
        if version < current {
            return refused("the cluster is already at a newer version and cannot be downgraded");
        }
        if version != current + 1 || !self.is_supported_by_all(version) {
            return refused("not every node supports that version");
        }
        if let Some(row) = &mut self.cluster {
            row.version = version;
            self.changed(Kind::Cluster, &[]);
        }
        MetaReply::Done
    }
}

#[cfg(test)]
mod tests {
    use super::super::state::tests::{address, cluster};
    use super::*;
    use proto::log::command::MetaCommand;

    #[test]
    fn next_version_is_due_a_day_after_the_last_upgrade_unless_held() {
        let mut state = cluster();
        let set = |state: &mut MetaState, name: &str, value: &str| state.set_setting(name.into(), Some(value.into()));
        set(&mut state, UPGRADED_AT, "5");
        assert_eq!(state.finalize_at_ms(), None, "the node lacks the next version");
        state.set_versions(NodeId(1), Versions { min: 1, max: state.version() + 1 });
        assert_eq!(state.finalize_at_ms(), Some(86_400_005));
        set(&mut state, FINALIZE_AFTER, "2");
        assert_eq!(state.finalize_at_ms(), Some(2_005));
        set(&mut state, FINALIZE_AFTER, "0");
        assert_eq!(state.finalize_at_ms(), None);
    }

    #[test]
    fn version_activates_permanently_once_all_members_support_it() {
        let mut state = cluster();
        state.apply(1, MetaCommand::CreateJoinToken { token: [7; 32], expires_ms: 100 });
        state.apply(2, MetaCommand::Join { token: [7; 32], request: 1, address: address() });
        let both = Versions { min: 1, max: 2 };
        assert_eq!(state.set_versions(NodeId(1), both), MetaReply::Done);
        assert_eq!((state.next_version(), state.behind()), (None, vec![NodeId(2)]));
        assert!(matches!(state.finalize(2), MetaReply::Refused { .. }), "a node has not reported its versions");
        state.set_versions(NodeId(2), Versions { min: 1, max: 1 });
        assert!(matches!(state.finalize(2), MetaReply::Refused { .. }));
        state.set_versions(NodeId(2), both);
        assert!(matches!(state.finalize(3), MetaReply::Refused { .. }), "a version cannot be skipped");
        assert_eq!(state.next_version(), Some(2));
        assert_eq!(state.finalize(2), MetaReply::Done);
        assert_eq!(state.finalize(2), MetaReply::Done, "a retry");
        assert!(matches!(state.finalize(1), MetaReply::Refused { .. }));
        assert!(matches!(state.set_versions(NodeId(9), both), MetaReply::Refused { .. }));
    }
}
