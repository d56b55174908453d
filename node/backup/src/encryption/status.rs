//! The status of encryption at rest for operators. Invariant: it contains fingerprints, never keys.

use super::Encryption;
use super::source::StorageCipher;
use proto::ids::NodeId;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::io;
use utoipa::ToSchema;

/// If nodes differ, the cluster has the last of their states in this order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum EncryptionState {
    Off,
    Encrypted,
    /// A node has no key or another master key, or plain files have not been rewritten yet.
    Partial,
    Rewriting,
    /// The previous master key is still needed.
    Rotating,
    /// A node does not respond.
    Unknown,
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct NodeEncryption {
    #[schema(value_type = String, example = "n1")]
    pub node: NodeId,
    pub state: EncryptionState,
    /// The cipher for new files.
    pub cipher: Option<StorageCipher>,
    /// The fingerprint of the master key in use.
    pub master_key: Option<String>,
    pub encrypted_bytes: u64,
    /// Zero on a node without a key, which does not count its files.
    pub plain_bytes: u64,
    /// Bytes in the data directory that the current rewrite has not reached yet.
    pub remaining_bytes: u64,
    /// Archive objects that the current rewrite has checked.
    pub archive_objects: u64,
    pub error: Option<String>,
}

/// A data key that files in a node's data directory use.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct DataKeyUse {
    #[schema(value_type = String, example = "n1")]
    pub node: NodeId,
    /// The key's fingerprint.
    pub key: String,
    pub cipher: StorageCipher,
    pub created_ms: u64,
    pub bytes: u64,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct EncryptionView {
    pub state: EncryptionState,
    pub nodes: Vec<NodeEncryption>,
    pub keys: Vec<DataKeyUse>,
}

/// One node's status report.
#[derive(Debug, Serialize, Deserialize)]
pub struct Report {
    pub status: NodeEncryption,
    pub keys: Vec<DataKeyUse>,
    /// The fingerprint of the master key that a rotation would change to.
    pub first_key: Option<String>,
}

impl Report {
    pub fn empty(node: NodeId, state: EncryptionState, error: Option<String>) -> Report {
        let status = NodeEncryption {
            node,
            state,
            cipher: None,
            master_key: None,
            encrypted_bytes: 0,
            plain_bytes: 0,
            remaining_bytes: 0,
            archive_objects: 0,
            error,
        };
        Report { status, keys: Vec::new(), first_key: None }
    }
}

impl Encryption {
    /// Reads the header of every file.
    pub(super) fn report(&self, node: NodeId) -> io::Result<Report> {
        let (progress, work) = (self.keyring.progress(), self.work.lock().clone());
        let state = match () {
            () if !progress.old_masters.is_empty() => EncryptionState::Rotating,
            () if progress.rewrite_before_ms.is_some() => EncryptionState::Rewriting,
            () if progress.allows_plain => EncryptionState::Partial,
            () => EncryptionState::Encrypted,
        };
        let (mut by_key, mut remaining_bytes) = (BTreeMap::<_, u64>::new(), 0);
        for file in self.files()? {
            if progress.rewrite_before_ms.is_some_and(|before_ms| self.is_outdated(&file, before_ms)) {
                remaining_bytes += file.bytes;
            }
            *by_key.entry(file.header.map(|header| header.key)).or_default() += file.bytes;
        }
        let status = NodeEncryption {
            node,
            state,
            cipher: Some(self.keyring.current().cipher.into()),
            master_key: Some(self.keyring.master().id().to_string()),
            plain_bytes: by_key.remove(&None).unwrap_or(0),
            encrypted_bytes: by_key.values().sum(),
            remaining_bytes,
            archive_objects: work.archive_objects,
            error: work.error,
        };
        let keys = by_key.into_iter().filter_map(|(id, bytes)| {
            let at_rest::DataKey { key, cipher, created_ms } = self.keyring.find(id?)?;
            Some(DataKeyUse { node, key: key.id().to_string(), cipher: cipher.into(), created_ms, bytes })
        });
        Ok(Report { status, keys: keys.collect(), first_key: self.masters().0.first().map(|key| key.id().to_string()) })
    }
}

impl EncryptionView {
    pub fn of(reports: Vec<Report>) -> EncryptionView {
        let (nodes, keys): (Vec<_>, Vec<_>) = reports.into_iter().map(|report| (report.status, report.keys)).unzip();
        let keys_differ = nodes.iter().any(|node| node.master_key != nodes[0].master_key);
        let state = nodes.iter().map(|node| node.state).chain(keys_differ.then_some(EncryptionState::Partial)).max();
        EncryptionView {
            state: state.unwrap_or(EncryptionState::Unknown),
            nodes,
            keys: keys.into_iter().flatten().collect(),
        }
    }
}
