//! Lowers the priority of threads that no message waits for.

/// What is added to a thread's nice value, which leaves it a third of a normal thread's share.
/// Not more: a process ends, and its sockets and locks are freed, only after each of its threads has run once more. With the lowest priority
/// that took 13 s on a busy machine.
pub const BACKGROUND_NICE: i32 = 5;

/// Lowers the priority of the calling thread. On Linux a thread has its own, and the threads that it starts inherit it.
pub fn lower_thread_priority() {
    if let Err(error) = rustix::process::nice(BACKGROUND_NICE) {
        tracing::warn!(%error, "failed to lower the priority of background work");
    }
}
