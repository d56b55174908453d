//! Tracks which members have this node's master key, which they need to read what it archives.
//! Invariant: this node archives nothing while a member is known to lack the key.

use super::Encryption;
use super::requests::Request;
use super::status::Report;
use crate::archive::Archive;
use cluster::node::ClusterNode;
use node_base::http::problem::Problem;
use node_base::peer_request::PeerRequest;
use node_base::telemetry::warnings::{self, Warning};
use proto::ids::NodeId;
use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::time::Duration;

const CHECK_INTERVAL: Duration = Duration::from_secs(1);
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(3);

#[derive(Clone, Copy, PartialEq, Eq)]
enum KeyState {
    /// The member has the key. This state is final, because an encrypted node does not start without its key, and a
    /// rotation reaches every node.
    Present,
    Missing,
    NoResponse,
}

/// What the members have reported since this process started.
#[derive(Default)]
pub(super) struct MemberKeys(BTreeMap<NodeId, KeyState>);

impl MemberKeys {
    fn record(&mut self, member: NodeId, report: Option<&Report>, master_key: &str) {
        let known = self.0.entry(member).or_insert(KeyState::NoResponse);
        if let Some(report) = report {
            let keys = [report.status.master_key.as_deref(), report.first_key.as_deref()];
            *known = if keys.contains(&Some(master_key)) { KeyState::Present } else { KeyState::Missing };
        }
    }

    /// A member that has never responded counts only while plain files remain, so that a node that is down does not
    /// stop the archiving in a cluster that is fully encrypted.
    fn lacks_key(&self, member: NodeId, allows_plain: bool) -> bool {
        match self.0.get(&member) {
            Some(KeyState::Missing) => true,
            Some(KeyState::NoResponse) => allows_plain,
            Some(KeyState::Present) | None => false,
        }
    }

    fn allow_archiving(&self, members: &[NodeId], allows_plain: bool) -> bool {
        members.iter().all(|member| self.0.contains_key(member) && !self.lacks_key(*member, allows_plain))
    }

    fn warning(&self, members: &[NodeId], allows_plain: bool) -> Option<Warning> {
        let nodes: Vec<_> = members.iter().copied().filter(|member| self.lacks_key(*member, allows_plain)).collect();
        (!nodes.is_empty()).then_some(Warning::ArchiveKeyMissing { nodes })
    }
}

fn other_members(node: &ClusterNode) -> Option<Vec<NodeId>> {
    node.with_meta(|state| state.members().map(|(id, _)| id).filter(|id| *id != node.me).collect())
}

/// Whether the other members can read an object that this node writes now.
pub(crate) fn can_all_read(node: &ClusterNode) -> bool {
    let Some(encryption) = Encryption::get() else { return true };
    let allows_plain = encryption.keyring.progress().allows_plain;
    other_members(node).is_some_and(|members| encryption.member_keys.lock().allow_archiving(&members, allows_plain))
}

/// Asks each member until it has the key, and warns about those that lack it. Runs until the node stops.
pub async fn watch(node: Weak<ClusterNode>, archive: Arc<Archive>) {
    let Some(encryption) = Encryption::get().filter(|_| archive.is_configured()) else { return };
    while let Some(node) = node.upgrade() {
        let members = other_members(&node).unwrap_or_default();
        for &member in &members {
            let known = encryption.member_keys.lock().0.get(&member).copied();
            if known != Some(KeyState::Present) {
                let report = Box::pin(ask(&node, member)).await;
                let master_key = encryption.keyring.master().id().to_string();
                encryption.member_keys.lock().record(member, report.as_ref(), &master_key);
            }
        }
        drop(node);
        let allows_plain = encryption.keyring.progress().allows_plain;
        let warning = encryption.member_keys.lock().warning(&members, allows_plain);
        warnings::replace(warning, |known| matches!(known, Warning::ArchiveKeyMissing { .. }));
        tokio::time::sleep(CHECK_INTERVAL).await;
    }
}

async fn ask(node: &ClusterNode, member: NodeId) -> Option<Report> {
    let request = Request::Status.encode().ok()?;
    let response = node.request_from_node(member, request, RESPONSE_TIMEOUT).await.ok()?;
    serde_json::from_slice::<Result<Report, Problem>>(&response).ok()?.ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::encryption::status::EncryptionState;

    const MEMBERS: [NodeId; 2] = [NodeId(2), NodeId(3)];

    fn report(master_key: Option<&str>, first_key: Option<&str>) -> Report {
        let mut report = Report::empty(NodeId(2), EncryptionState::Partial, None);
        (report.status.master_key, report.first_key) = (master_key.map(Into::into), first_key.map(Into::into));
        report
    }

    #[test]
    fn archiving_waits_and_warns_until_every_member_has_the_key() {
        let warning = Some(Warning::ArchiveKeyMissing { nodes: vec![NodeId(3)] });
        for allows_plain in [false, true] {
            let mut keys = MemberKeys::default();
            let state = |keys: &MemberKeys| {
                (keys.allow_archiving(&MEMBERS, allows_plain), keys.warning(&MEMBERS, allows_plain))
            };
            keys.record(NodeId(2), Some(&report(Some("a"), Some("a"))), "a");
            assert_eq!(state(&keys), (false, None), "n3 has not been asked yet");
            for response in [Some(report(None, None)), None, Some(report(Some("b"), Some("b")))] {
                keys.record(NodeId(3), response.as_ref(), "a");
                assert_eq!(state(&keys), (false, warning.clone()));
            }
            assert!(keys.allow_archiving(&MEMBERS[..1], allows_plain), "n3 was removed");
            keys.record(NodeId(3), Some(&report(Some("b"), Some("a"))), "a");
            assert_eq!(state(&keys), (true, None), "n3 has loaded the key for a rotation");
        }
    }

    #[test]
    fn member_that_is_down_stops_archiving_only_while_plain_files_remain() {
        let (mut keys, members) = (MemberKeys::default(), [NodeId(2)]);
        keys.record(NodeId(2), None, "a");
        assert!(!keys.allow_archiving(&members, true) && keys.warning(&members, true).is_some());
        assert!(keys.allow_archiving(&members, false) && keys.warning(&members, false).is_none());
    }
}
