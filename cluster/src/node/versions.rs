//! Handles upgrades on this node: marks the data directory with the version, reports the supported versions, and
//! activates new ones.
//! Invariant: a build never uses a data directory whose version it does not support.

use super::{ClusterNode, Running, StartError, on_disk};
use crate::atomic_file::{self, FileError};
use crate::meta::{MetaState, UPGRADED_AT};
use crate::router::ReplyTo;
use crate::shard::now_ms;
use proto::ids::{NodeId, ShardId};
use proto::log::command::{Command, MetaCommand};
use proto::peer::MetaReply;
use proto::version::{VERSION_MAX, Versions};
use std::io::ErrorKind;
use std::path::Path;
use std::sync::atomic::Ordering;
use std::time::Duration;

/// The file holds one line of text, which people and all builds can read.
const FILE: &str = "version";
const PREFIX: &str = "everdesk data directory, version ";

/// The state of an upgrade, for operators.
#[derive(Debug, Clone)]
pub struct UpgradeStatus {
    /// The cluster's active version.
    pub version: u16,
    /// The versions that each node's build supports; `None` when the node has not reported them yet.
    pub nodes: Vec<(NodeId, Option<Versions>)>,
    /// The active version of each replica on this node.
    pub shards: Vec<(ShardId, u16)>,
    /// The version that could be activated now.
    pub next: Option<u16>,
    /// When `next` is activated automatically, in milliseconds since 1970.
    pub finalize_at_ms: Option<u64>,
}

/// Reads the version of a data directory; `None` when it has no version marker yet.
/// # Errors
/// The marker cannot be read or contains no version, or `Version` if this build does not support it.
pub fn read_version_marker(data_dir: &Path) -> Result<Option<u16>, StartError> {
    let text = match std::fs::read_to_string(data_dir.join(FILE)) {
        Ok(text) => text,
        Err(cause) if cause.kind() == ErrorKind::NotFound => return Ok(None),
        Err(cause) => return Err(FileError::Io { what: "cannot read", file: FILE, cause }.into()),
    };
    match marked(&text) {
        Some(version) if Versions::SUPPORTED.supports(version) => Ok(Some(version)),
        Some(version) => Err(StartError::Version { version, supports: Versions::SUPPORTED }),
        None => Err(FileError::damaged(FILE, "it contains no version").into()),
    }
}

/// Parses the version from the text of a marker file.
pub(crate) fn marked(text: &str) -> Option<u16> {
    text.trim_end().strip_prefix(PREFIX)?.parse().ok()
}

/// Writes the version marker. It is on the disk once this returns.
pub(crate) fn write_version_marker(data_dir: &Path, version: u16) -> Result<(), FileError> {
    atomic_file::replace(data_dir, FILE, &[format!("{PREFIX}{version}\n").as_bytes()])
}

impl ClusterNode {
    /// The cluster's active version, as far as this node knows. It is at least `SERVED_MIN`, like the directory's mark.
    pub fn version(&self) -> u16 {
        let active = self.with_meta(|state| state.version()).unwrap_or(0);
        active.max(self.marked.load(Ordering::Acquire))
    }

    pub fn upgrade_status(&self) -> UpgradeStatus {
        let (nodes, next) = self
            .with_meta(|state| {
                let reported = |node: &NodeId| state.versions.get(node).copied();
                let nodes = state.members().map(|(node, _)| (node, reported(&node))).collect();
                (nodes, state.next_version())
            })
            .unwrap_or_default();
        let version = |running: &Running| running.shard.as_ref().map(|shard| shard.version());
        let shards =
            self.running().iter().filter_map(|running| Some((running.group.shard, version(running)?))).collect();
        let finalize_at_ms = self.with_meta(MetaState::finalize_at_ms).flatten();
        UpgradeStatus { version: self.version(), nodes, shards, next, finalize_at_ms }
    }

    /// Activates the next version if every node supports it. Afterwards, no node can return to a build that does not
    /// support it.
    pub async fn finalize(&self, within: Duration) -> MetaReply {
        // Read the newest reports first: a node may just have restarted with another build.
        self.meta_catch_up(within).await;
        match self.with_meta(|state| state.next_version()).flatten() {
            Some(version) => self.meta_propose(MetaCommand::Finalize { version }, within).await,
            None => MetaReply::Refused { reason: self.finalize_refusal() },
        }
    }

    fn finalize_refusal(&self) -> String {
        let behind = self.with_meta(|state| state.behind()).unwrap_or_default();
        let names: Vec<String> = behind.iter().map(ToString::to_string).collect();
        let version = self.version();
        if names.is_empty() || !Versions::SUPPORTED.supports(version + 1) {
            return format!("no version newer than {version} is supported by every node");
        }
        format!("these nodes support no version newer than {version} and must be upgraded first: {}", names.join(", "))
    }

    /// Runs one round on the meta leader.
    pub(super) async fn finalize_when_due(&self) {
        let due = self.with_meta(|state| state.next_version().zip(state.finalize_at_ms())).flatten();
        if let Some((version, at_ms)) = due
            && at_ms <= now_ms()
        {
            self.submit_to_meta(MetaCommand::Finalize { version }).await;
        }
    }

    /// Reports the versions that this build supports. If that is an upgrade, its time is stored first, so that the time
    /// of an upgrade that was rolled back cannot end the wait.
    async fn report_versions(&self) {
        if self.version() < VERSION_MAX {
            let record = MetaCommand::SetSetting { name: UPGRADED_AT.into(), value: Some(now_ms().to_string()) };
            if !matches!(self.submit_to_meta(record).await, MetaReply::Done | MetaReply::Refused { .. }) {
                return;
            }
        }
        self.submit_to_meta(MetaCommand::SetNodeVersions { node: self.me, versions: Versions::SUPPORTED }).await;
    }

    /// Runs one round: marks the directory, reports the versions that this build supports, and upgrades the shards that
    /// this node leads to the active version.
    pub(super) async fn reconcile_version(&self) {
        let version = self.version();
        if version > self.marked.load(Ordering::Acquire) {
            let dir = self.data_dir.clone();
            match on_disk(move || write_version_marker(&dir, version)).await {
                Ok(()) => self.marked.store(version, Ordering::Release),
                Err(error) => tracing::error!(%error, "failed to write the version to the data directory"),
            }
        }
        let node = self.me;
        let reported =
            self.with_meta(|state| state.nodes.contains_key(&node).then(|| state.versions.get(&node).copied()));
        if let Some(Some(reported)) = reported
            && reported != Some(Versions::SUPPORTED)
        {
            self.report_versions().await;
        }
        let Some(version) = self.with_meta(|state| state.version()) else { return };
        for running in self.running() {
            let Some(shard) = running.shard else { continue };
            if shard.serving().is_some() && shard.version() < version {
                // If this is lost, the next round repeats it. Setting the same version twice changes nothing.
                shard.propose(&Command::SetShardVersion { version }, ReplyTo::Nobody);
                tracing::info!(shard = %shard.id, version, "upgrading the shard to the cluster version");
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unsupported_directory_version_error_names_a_compatible_build() {
        let dir = tempfile::tempdir().unwrap();
        assert!(matches!(read_version_marker(dir.path()), Ok(None)));
        write_version_marker(dir.path(), Versions::SUPPORTED.max).unwrap();
        assert!(matches!(read_version_marker(dir.path()), Ok(Some(version)) if version == Versions::SUPPORTED.max));
        for wrong in [0, Versions::SUPPORTED.max + 1] {
            write_version_marker(dir.path(), wrong).unwrap();
            let text = read_version_marker(dir.path()).unwrap_err().to_string();
            assert!(text.contains(&format!("use a build that supports version {wrong}")), "{text}");
        }
        std::fs::write(dir.path().join(FILE), "garbage").unwrap();
        assert!(read_version_marker(dir.path()).unwrap_err().to_string().contains("contains no version"));
    }
}
