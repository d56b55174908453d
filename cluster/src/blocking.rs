//! Runs work that waits for the disk on separate threads, so that it does not block async tasks. A simulation has only
//! one thread and runs the work there.

use tokio::task::JoinError;

/// Runs `work` on a thread for blocking work.
/// # Errors
/// `work` panicked, or the runtime is shutting down.
pub async fn blocking<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> Result<T, JoinError> {
    #[cfg(feature = "sim")]
    if turmoil::in_simulation() {
        let pause = crate::sim::disk_pause();
        // Like work on a thread, it runs to completion even if its caller stops waiting.
        #[expect(clippy::disallowed_methods, reason = "simulates a blocking thread, which has no owner either")]
        return tokio::spawn(async move {
            tokio::time::sleep(pause).await;
            work()
        })
        .await;
    }
    tokio::task::spawn_blocking(work).await
}

/// Runs short work that may wait for the disk on the current task. The runtime moves its other tasks to other threads
/// meanwhile.
pub fn in_place<T>(work: impl FnOnce() -> T) -> T {
    #[cfg(feature = "sim")]
    if turmoil::in_simulation() {
        return work();
    }
    tokio::task::block_in_place(work)
}
