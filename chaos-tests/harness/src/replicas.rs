//! Checks that replicas are deterministic: at the same applied index, they must have the same state hash.
//! Invariant: hashes are compared only at equal indexes.

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::{Context, bail};

use crate::cluster::Cluster;
use crate::wait;

const SAME_INDEX_TIMEOUT: Duration = Duration::from_secs(30);

/// Waits until all replicas of every data shard have reported the same hash at a common index.
/// # Errors
/// Two hashes differ at one index, or the replicas of a shard are never seen at the same index.
pub async fn check_same_state(cluster: &Cluster) -> anyhow::Result<()> {
    let replica_count = cluster.members().count().min(3);
    // (shard, index) -> node -> hash
    let mut seen = BTreeMap::<(u64, u64), BTreeMap<u64, String>>::new();
    let mut last_state = String::new();
    let matched = wait::until("all replicas at one index", SAME_INDEX_TIMEOUT, async || {
        let mut shards = 0;
        for node in cluster.members() {
            let status = match cluster.status(node.number).await {
                Ok(status) => status,
                Err(error) => {
                    last_state = format!("{error:#}");
                    return None;
                }
            };
            shards = status.data_shards().count();
            for shard in status.data_shards() {
                if let (Some(applied), Some(hash)) = (shard.applied, &shard.state_hash) {
                    seen.entry((shard.shard, applied)).or_default().insert(node.number, hash.clone());
                }
            }
        }
        if let Some(((shard, applied), hashes)) = seen.iter().find(|(_, hashes)| differ(hashes)) {
            return Some(Err(anyhow::anyhow!("shard {shard} at index {applied}: hashes differ: {hashes:?}")));
        }
        let matched: std::collections::BTreeSet<u64> =
            seen.iter().filter(|(_, hashes)| hashes.len() >= replica_count).map(|((shard, _), _)| *shard).collect();
        last_state =
            format!("common index found in shards {matched:?} of {shards}; newest: {:?}", seen.keys().next_back());
        (shards > 0 && matched.len() == shards).then_some(Ok(()))
    });
    match matched.await.with_context(|| last_state.clone()) {
        Ok(verdict) => verdict,
        Err(error) => bail!("{error:#}"),
    }
}

fn differ(hashes: &BTreeMap<u64, String>) -> bool {
    let mut all = hashes.values();
    let first = all.next();
    all.any(|hash| Some(hash) != first)
}
