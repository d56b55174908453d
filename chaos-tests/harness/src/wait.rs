//! Waits for a condition. Invariant: every wait has a deadline, and its error names the condition that was not met.

use std::time::{Duration, Instant};

/// The interval between checks of the condition.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Calls `probe` until it returns a value.
/// # Errors
/// The timeout `within` expires. The error includes `what`.
pub async fn until<T>(what: &str, within: Duration, mut probe: impl AsyncFnMut() -> Option<T>) -> anyhow::Result<T> {
    let deadline = Instant::now() + within;
    loop {
        if let Some(found) = probe().await {
            return Ok(found);
        }
        anyhow::ensure!(Instant::now() < deadline, "timed out after {within:?} waiting for: {what}");
        pause(POLL_INTERVAL).await;
    }
}

/// Sleeps as part of a workload or a fault. Never use it to wait for a condition.
pub async fn pause(time: Duration) {
    tokio::time::sleep(time).await;
}
