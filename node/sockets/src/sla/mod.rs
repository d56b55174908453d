//! Response time targets: a site's settings, the task that copies them to all shards, and the task that notices
//! visitors who left.
//! Invariant: only leaders use a calendar. Shards get business hours as periods of absolute time, and compute the due
//! times from those.

pub mod departures;
pub mod publisher;
pub mod settings;

use node_base::leader_tasks::LeaderTasks;
use node_base::node_handle::NodeHandle;
use node_base::supervisor::next_turn;
use std::sync::Weak;
use std::time::Duration;

/// How often the tasks look for changes.
const CHECK_INTERVAL: Duration = Duration::from_secs(2);

/// Runs both tasks for each shard that this node leads, until the node stops.
pub async fn watch(handle: Weak<NodeHandle>) {
    let mut publishers = LeaderTasks::new("sla-publisher");
    let mut watchers = LeaderTasks::new("departures");
    while let Some(strong) = next_turn(&handle, CHECK_INTERVAL).await {
        publishers.update(&strong, &handle, |handle, shard, _| publisher::run(handle, shard));
        watchers.update(&strong, &handle, |handle, shard, _| departures::run(handle, shard));
    }
}
