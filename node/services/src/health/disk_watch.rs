//! Warns when this node's disk is slow or almost full, keeps erased data too long, or holds an unverified copy.
//! It also passes the free space and the copy rate to the cluster, which uses them to limit retained logs and
//! snapshots.

use crate::activity::recent_metrics::{DiskSpace, disk_space};
use cluster::node::ClusterNode;
use cluster::raft::Disk;
use node_base::settings::{COPY_RATE, FREE_PERCENT_MIN, number};
use node_base::telemetry::warnings::{self, Debounce, Warning};
use std::sync::Weak;
use std::time::{Duration, Instant};
use tokio::time::MissedTickBehavior;

/// Time between two checks.
const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// Slower syncs are reported, because every message waits for one.
const SYNC_MAX: Duration = Duration::from_millis(150);

/// Watches the disk until the node stops.
pub async fn watch(weak: Weak<ClusterNode>) {
    let mut syncs = Debounce::after_two_failures();
    // The first tick comes at once, so that the limits are set before a snapshot begins.
    let mut ticks = tokio::time::interval(POLL_INTERVAL);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        ticks.tick().await;
        let Some(node) = weak.upgrade() else { return };
        let slowest = node.take_slowest_sync();
        let slow = (slowest > SYNC_MAX).then_some(Warning::SlowDisk { sync_ms: slowest.as_millis() as u64 });
        let slow = syncs.measured(slow, Instant::now());
        warnings::update(slow, |known| matches!(known, Warning::SlowDisk { .. }), "disk latency is back to normal");
        warnings::update(
            node.overdue_erasure_ms().map(|age_ms| Warning::ErasureOverdue { age_ms }),
            |known| matches!(known, Warning::ErasureOverdue { .. }),
            "no erasure is overdue any longer",
        );
        warnings::update(
            node.is_unverified_copy().then_some(Warning::CopiedDirectory),
            |known| matches!(known, Warning::CopiedDirectory),
            "the copied data directory has caught up",
        );
        let dir = node.data_dir().to_owned();
        let percent = number(&node, FREE_PERCENT_MIN);
        node.set_copy_rate(number(&node, COPY_RATE) << 20);
        drop(node);
        // A broken disk may hang. The next check then waits, and the log's own error stops the node.
        let Ok(Some(space)) = tokio::task::spawn_blocking(move || disk_space(&dir)).await else { continue };
        if let Some(node) = weak.upgrade() {
            let DiskSpace { free_bytes, bytes } = space;
            node.set_disk(Disk { bytes, free_bytes, reserved_bytes: bytes / 100 * percent });
        }
        metrics::gauge!("chat_disk_free_bytes").set(space.free_bytes as f64);
        metrics::gauge!("chat_disk_size_bytes").set(space.bytes as f64);
        let full = is_below(space, percent).then_some(Warning::DiskSpace { free_bytes: space.free_bytes });
        warnings::update(
            full,
            |known| matches!(known, Warning::DiskSpace { .. }),
            "the disk has enough free space again",
        );
    }
}

fn is_below(DiskSpace { free_bytes, bytes }: DiskSpace, percent: u64) -> bool {
    free_bytes < bytes / 100 * percent
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_disk_is_almost_full_below_its_share_of_free_space() {
        let full = |free_gib: u64, gib: u64, percent| {
            is_below(DiskSpace { free_bytes: free_gib << 30, bytes: gib << 30 }, percent)
        };
        assert!(full(0, 1, 5) && full(9, 250, 5));
        assert!(!full(1, 10, 5) && !full(0, 1, 0));
    }
}
