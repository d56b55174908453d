//! Lowers the priority of threads that no message waits for.

/// The increment of a background thread's nice value, which leaves it a third of a normal thread's CPU share.
/// It must stay small: a process exits, and frees its sockets and locks, only after each of its threads has run once
/// more. At the lowest priority, that took 13 s on a busy machine.
pub const BACKGROUND_NICE: i32 = 5;

/// Lowers the priority of the calling thread. On Linux, priorities are per thread, and new threads inherit them.
pub fn lower_thread_priority() {
    if let Err(error) = rustix::process::nice(BACKGROUND_NICE) {
        tracing::warn!(%error, "failed to lower the priority of background work");
    }
}
