//! Reads each shard's feed once for all sites, and wakes the delivery tasks of those with new events.
//! Invariant: a task that subscribes before it reads the feed misses no event.

use chat::delivery::webhook_delivery::IDLE_ENTRIES_MAX;
use cluster::shard::Shard;
use parking_lot::Mutex;
use proto::ids::{Epoch, ShardId, SiteId};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;

/// Time between two checks for new events.
pub(super) const CHECK_INTERVAL: Duration = Duration::from_millis(200);
/// With more new entries than this, waking all tasks costs less than finding the sites.
const ENTRIES_MAX: u64 = 1_000;

#[derive(Default)]
pub(super) struct Wakeups(Mutex<BTreeMap<(ShardId, SiteId), watch::Sender<()>>>);

impl Wakeups {
    pub(super) fn subscribe(&self, shard: ShardId, site: SiteId) -> watch::Receiver<()> {
        self.0.lock().entry((shard, site)).or_default().subscribe()
    }

    fn wake(&self, shard: ShardId, site: SiteId) {
        if let Some(sender) = self.0.lock().get(&(shard, site)) {
            sender.send_replace(());
        }
    }

    /// Also forgets the sites without a task.
    fn wake_all(&self, shard: ShardId) {
        self.0.lock().retain(|(of, _), sender| *of != shard || sender.send(()).is_ok());
    }
}

/// Runs until it is dropped, or until this node no longer leads the shard.
pub(super) async fn run(wakeups: Arc<Wakeups>, shard: Arc<Shard>, epoch: Epoch) {
    // The feed's head at the last check, and the head and the requests when all tasks were last woken.
    let mut checked = 0;
    let mut all_woken = None::<(u64, u64)>;
    while shard.serving() == Some(epoch) {
        let (head, requests) = shard.peek(|state, _| (state.feed_head(), state.webhook_requests()));
        // Tasks without events must still log their progress, before the feed drops their position.
        let is_due = all_woken.is_none_or(|(at, known)| head - at >= IDLE_ENTRIES_MAX || requests != known);
        let sites = match head - checked {
            count if is_due || count > ENTRIES_MAX => None,
            0 => Some(BTreeMap::new()),
            count => shard
                .peek(|state, rows| state.changed_sessions(rows, checked, count as usize))
                .ok()
                .map(|(sites, _)| sites),
        };
        if let Some(sites) = sites {
            sites.into_keys().for_each(|site| wakeups.wake(shard.id, site));
        } else {
            wakeups.wake_all(shard.id);
            all_woken = Some((head, requests));
        }
        checked = head;
        tokio::time::sleep(CHECK_INTERVAL).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_tasks_of_the_site_and_the_shard_are_woken() {
        let wakeups = Wakeups::default();
        let tasks = [(1, 1), (1, 2), (2, 1)].map(|(shard, site)| wakeups.subscribe(ShardId(shard), SiteId(site)));
        let woken = || tasks.each_ref().map(|task| task.has_changed().unwrap());
        wakeups.wake(ShardId(1), SiteId(1));
        assert_eq!(woken(), [true, false, false]);
        drop(wakeups.subscribe(ShardId(1), SiteId(3)));
        wakeups.wake_all(ShardId(1));
        assert_eq!((woken(), wakeups.0.lock().len()), ([true, true, false], 3));
    }
}
