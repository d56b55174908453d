//! Explains why a group has no quorum, so that a request fails quickly and names the missing nodes.

use cluster::node::ClusterNode;
use proto::ids::{NodeId, ShardId};
use std::time::{Duration, Instant};

/// A link that broke briefly recovers within this time.
const QUORUM_TIMEOUT: Duration = Duration::from_secs(2);

const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Explains why a shard cannot accept writes if it has no quorum and does not regain one within `QUORUM_TIMEOUT`.
/// Returns `None` if it has a quorum, as far as this node knows.
pub async fn no_majority(node: &ClusterNode, shard: ShardId) -> Option<String> {
    let until = Instant::now() + QUORUM_TIMEOUT;
    let mut missing = node.nodes_missing_for_quorum(shard);
    while !missing.is_empty() && Instant::now() < until {
        tokio::time::sleep(POLL_INTERVAL).await;
        missing = node.nodes_missing_for_quorum(shard);
    }
    let (names, are) = (listed(&missing), is_or_are(missing.len()));
    (!missing.is_empty())
        .then(|| format!("{shard} has lost quorum because {names} {are} down: restart {}", one_of(&missing)))
}

pub fn listed<T: ToString>(items: &[T]) -> String {
    let names: Vec<String> = items.iter().map(ToString::to_string).collect();
    match names.split_last() {
        Some((last, before)) if !before.is_empty() => format!("{} and {last}", before.join(", ")),
        _ => names.concat(),
    }
}

pub fn one_of(down: &[NodeId]) -> String {
    match down {
        [] => "the missing nodes".to_owned(),
        [one] => one.to_string(),
        more => more.iter().map(NodeId::to_string).collect::<Vec<_>>().join(" or "),
    }
}

pub fn is_or_are(count: usize) -> &'static str {
    if count == 1 { "is" } else { "are" }
}
