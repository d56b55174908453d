//! Measures how long a task that is ready waits for an HTTP worker. Every frame and request waits like that before a
//! shard sees it, so the commit latency misses a worker that is overloaded.

use parking_lot::Mutex;
use std::time::Duration;
use tokio::time::{Instant, sleep_until};

const PROBE_INTERVAL: Duration = Duration::from_millis(250);

/// The sum of the waits since the last call of [`take`], and their number.
static WAITS: Mutex<(Duration, u32)> = Mutex::new((Duration::ZERO, 0));

/// Run this on each worker. It never returns.
pub async fn probe() {
    loop {
        let due = Instant::now() + PROBE_INTERVAL;
        sleep_until(due).await;
        let mut waits = WAITS.lock();
        *waits = (waits.0 + due.elapsed(), waits.1 + 1);
    }
}

/// The mean wait since the last call.
pub fn take() -> Duration {
    let (total, count) = std::mem::take(&mut *WAITS.lock());
    total.checked_div(count).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn wait_is_the_time_by_which_the_probe_runs_late() {
        let mut tasks = tokio::task::JoinSet::new();
        tasks.spawn(probe());
        tokio::task::yield_now().await;
        tokio::time::advance(PROBE_INTERVAL + Duration::from_millis(300)).await;
        tokio::time::sleep(Duration::from_millis(10)).await;
        assert_eq!([take(), take()], [Duration::from_millis(300), Duration::ZERO]);
    }
}
