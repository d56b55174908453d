//! Response time targets: a site's settings, the task that copies them to all shards, and the task that notices
//! visitors who left.
//! Invariant: only leaders use a calendar. Shards get business hours as periods of absolute time, and compute the due
//! times from those.

pub mod departures;
pub mod publisher;
pub mod settings;

use node_base::leader_tasks::LeaderTasks;
use node_base::node_handle::NodeHandle;
use proto::version::Feature;
use std::sync::Weak;
use std::time::Duration;

/// How often the tasks look for changes.
const CHECK_INTERVAL: Duration = Duration::from_secs(2);

/// Runs both tasks for each shard that this node leads, until the node stops.
pub async fn watch(handle: Weak<NodeHandle>) {
    let (mut publishers, mut watchers) = (LeaderTasks::default(), LeaderTasks::default());
    loop {
        tokio::time::sleep(CHECK_INTERVAL).await;
        let Some(strong) = handle.upgrade() else { return };
        if strong.node().is_some_and(|node| node.has(Feature::Sla)) {
            publishers.update(&strong, |shard, _| publisher::run(handle.clone(), shard));
            watchers.update(&strong, |shard, _| departures::run(handle.clone(), shard));
        }
    }
}
