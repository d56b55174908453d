//! Waits for a condition. Invariant: every wait has a deadline, and its error names the condition that was not met.

use std::time::{Duration, Instant};

/// The interval between checks grows with the wait, so that waiting tests leave the CPU to the others. A benchmark that
/// times a long wait is then at most 4% late.
const POLL_INTERVAL_MIN: Duration = Duration::from_millis(20);
const POLL_INTERVAL_MAX: Duration = Duration::from_millis(100);
const POLL_INTERVAL_DIVISOR: u32 = 25;

/// Calls `probe` until it returns a value.
/// # Errors
/// The timeout `within` expires. The error includes `what`.
pub async fn until<T>(what: &str, within: Duration, mut probe: impl AsyncFnMut() -> Option<T>) -> anyhow::Result<T> {
    let started = Instant::now();
    loop {
        if let Some(found) = probe().await {
            return Ok(found);
        }
        anyhow::ensure!(started.elapsed() < within, "timed out after {within:?} waiting for: {what}");
        pause((started.elapsed() / POLL_INTERVAL_DIVISOR).clamp(POLL_INTERVAL_MIN, POLL_INTERVAL_MAX)).await;
    }
}

/// Sleeps as part of a workload or a fault. Never use it to wait for a condition.
pub async fn pause(time: Duration) {
    tokio::time::sleep(time).await;
}
