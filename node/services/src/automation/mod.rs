//! Runs automation rules on the leaders of the shards. A rule is evaluated here, and its session decides whether it runs.
//! Invariant: for a site without rules, no event and no conversation is read.

mod catalog;
mod desk;
mod elapsed;
mod events;
pub mod preview;
mod rule;
mod runner;
pub mod settings;

pub use catalog::{RuleDigestsRequest, local_digests};

use catalog::Catalog;
use node_base::clock::Clock;
use node_base::leader_tasks::LeaderTasks;
use node_base::supervisor::next_turn;
use node_sockets::push::Hub;
use runner::Runner;
use std::sync::{Arc, Weak};
use std::time::Duration;

/// How often the rules and the shards that this node leads are checked.
const CHECK_INTERVAL: Duration = Duration::from_secs(2);

/// Keeps the rules of all sites current, and runs them for each shard that this node leads, until the node stops.
pub async fn watch(weak_hub: Weak<Hub>) {
    let catalog = Arc::new(Catalog::default());
    let state = (weak_hub.clone(), catalog.clone());
    let mut tasks = LeaderTasks::new("rules");
    while let Some(hub) = next_turn(&weak_hub, CHECK_INTERVAL).await {
        let Some(node) = hub.node() else { continue };
        // An isolated copy must not queue messages that are sent when its isolation ends.
        if node_base::isolation::is_active() {
            continue;
        }
        catalog.refresh(&node).await;
        tasks
            .update(&hub, &state, |(hub, catalog), shard, _| run(Runner { shard, hub, catalog, clock: Clock::SYSTEM }));
    }
}

async fn run(runner: Runner) {
    tokio::join!(Box::pin(events::follow(&runner)), Box::pin(elapsed::scan_forever(&runner)));
}
