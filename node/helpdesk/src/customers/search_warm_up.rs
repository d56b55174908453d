//! Builds the summaries that searches by name use (ADR 0057) while a site has an open console. Otherwise an agent's
//! first search on a new leader, or after an import, would wait for a scan of all customers.
//! Invariant: a node warms up one site at a time, and repeating that for a site takes at most 1% of the time.

use cluster::node::ClusterNode;
use node_base::node_handle::NodeHandle;
use node_base::shedding::{self, Work};
use node_sockets::calls::sessions::SessionState;
use node_sockets::reads::inbox::{InboxRequest, Sort, local_customers};
use proto::ids::{Epoch, ShardId, SiteId};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::Mutex;

/// The shortest pause between two warm-ups of a site.
const PAUSE_MIN: Duration = Duration::from_secs(60);
/// A longer warm-up is followed by a pause of this many times its duration.
const PAUSE_FACTOR: u32 = 100;
/// No customer has this name, so a search for it passes all rows.
const UNUSED_NAME: &str = "qzxjvkwqjzxqvkjw";

static SCHEDULE: Mutex<Schedule> = Mutex::const_new(Schedule::new());

type Epochs = Vec<(ShardId, Option<Epoch>)>;

struct Schedule {
    /// The shards that this node led when the pauses began.
    epochs: Epochs,
    paused_until: BTreeMap<SiteId, Instant>,
}

impl Schedule {
    const fn new() -> Schedule {
        Schedule { epochs: Vec::new(), paused_until: BTreeMap::new() }
    }

    fn is_due(&mut self, site: SiteId, epochs: Epochs, now: Instant) -> bool {
        if self.epochs != epochs {
            self.epochs = epochs;
            self.paused_until.clear();
        }
        self.paused_until.get(&site).is_none_or(|until| now >= *until)
    }

    fn record(&mut self, site: SiteId, took: Duration, now: Instant) {
        self.paused_until.insert(site, now + PAUSE_MIN.max(took * PAUSE_FACTOR));
    }
}

/// Starts a warm-up in the background, if one is due. Call it for a request that open consoles repeat.
pub fn warm_up_searches(handle: &NodeHandle, node: &Arc<ClusterNode>, site: SiteId) {
    let Ok(mut schedule) = SCHEDULE.try_lock() else { return };
    let began = Instant::now();
    let epochs = node.router.led().map(|shard| (shard.id, shard.serving())).collect();
    if shedding::is_shed(Work::Indexing) || !schedule.is_due(site, epochs, began) {
        return;
    }
    let node = node.clone();
    handle.spawn(async move {
        search_all(node, site).await;
        metrics::histogram!("chat_search_warm_up_seconds").record(began.elapsed());
        schedule.record(site, began.elapsed(), Instant::now());
    });
}

/// Stops at an error, which an agent's own search then reports.
async fn search_all(node: Arc<ClusterNode>, site: SiteId) {
    let mut after = None;
    loop {
        let request = InboxRequest {
            states: vec![SessionState::Closed],
            who: vec![UNUSED_NAME.to_owned()],
            after,
            ..InboxRequest::all(site.into(), Sort::Last, 1)
        };
        let node = node.clone();
        let page = cluster::blocking(move || local_customers(&node, &request)).await;
        after = page.ok().and_then(|page| page.ok()?.next);
        if after.is_none() {
            return;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    #[test]
    fn site_is_warmed_up_again_after_its_pause_or_a_leader_change() {
        let mut schedule = Schedule::new();
        let start = Instant::now();
        let leading = |epoch| vec![(ShardId(1), Some(Epoch(epoch)))];
        assert!(schedule.is_due(SiteId(1), leading(1), start));
        schedule.record(SiteId(1), Duration::ZERO, start);
        schedule.record(SiteId(2), SECOND * 2, start);
        let mut due_sites =
            |epoch, secs| [1, 2].map(|site| schedule.is_due(SiteId(site), leading(epoch), start + SECOND * secs));
        assert_eq!(due_sites(1, 59), [false, false]);
        assert_eq!(due_sites(1, 199), [true, false]);
        assert_eq!(due_sites(2, 199), [true, true]);
    }
}
