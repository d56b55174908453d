//! The rules for activating a new format version.
//! Invariant: every member supports the active version, and it never decreases.

use super::kinds::Kind;
use super::state::{MetaState, refused};
use proto::ids::NodeId;
use proto::peer::MetaReply;
use proto::version::Versions;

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
        let next = self.version() + 1;
        self.members().map(|(node, _)| node).filter(|node| !self.node_supports(*node, next)).collect()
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
