//! Deletes the objects of erased visitors from the folders of a promoted cluster's ancestors. The log does not know the
//! objects that an ancestor wrote after the backup.
//! Invariant: only a session that was erased completely since the restore is deleted, so no event refers to its objects.

use super::ArchiveError;
use super::mover::ArchivePass;
use cluster::meta::MetaState;
use cluster::node::ClusterNode;
use proto::ids::{SessionId, ShardId};
use proto::log::command::Target;
use std::collections::BTreeSet;

/// The maximum number of sessions that are handled per round.
const SESSIONS_MAX: usize = 20;

/// The sessions that this process has handled.
#[derive(Default)]
pub(super) struct InheritedObjects(BTreeSet<SessionId>);

impl InheritedObjects {
    /// Handles the next sessions of the shards that this node leads.
    pub async fn delete_erased(&mut self, pass: &ArchivePass<'_>, node: &ClusterNode) {
        let erased = node.with_meta(erased_since_restore).unwrap_or_default();
        // The promotion may be newer than the pass.
        if erased.is_empty() || pass.folders != super::cleanup::folders(node) {
            return;
        }
        self.0.retain(|session| erased.contains(session));
        let led: BTreeSet<ShardId> = node.router.led().map(|shard| shard.id).collect();
        let mut due = Vec::new();
        for session in erased.difference(&self.0) {
            let shard = Target::Session(*session).shard(node.shards);
            if led.contains(&shard) && due.len() < SESSIONS_MAX {
                due.push((shard, *session));
            }
        }
        for (shard, session) in due {
            if let Err(error) = Box::pin(delete(pass, shard, session)).await {
                return tracing::warn!(%shard, %error, "failed to delete an erased visitor's archive objects");
            }
            self.0.insert(session);
        }
    }
}

fn erased_since_restore(state: &MetaState) -> BTreeSet<SessionId> {
    let Some(lineage) = state.lineage.as_ref().filter(|_| state.promoted_ms().is_some()) else {
        return BTreeSet::new();
    };
    state.erasures.iter().filter(|(_, row)| row.at_ms > lineage.at_ms).map(|(session, _)| *session).collect()
}

async fn delete(pass: &ArchivePass<'_>, shard: ShardId, session: SessionId) -> Result<(), ArchiveError> {
    pass.gate.pass().await?;
    for folder in pass.folders.iter().skip(1) {
        let prefix = format!("{folder}{}/{session}/", shard.0);
        for name in pass.archive.place()?.list_paths(&prefix).await? {
            pass.archive.delete(&name).await?;
        }
    }
    Ok(())
}
