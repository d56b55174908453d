//! Runs CPU-heavy work for a request, such as hashing a password or decoding an image, at a lower priority than
//! messages.

/// Runs `work` on a new thread. Callers limit how many run at once. Returns `None` if it panics or no thread can be
/// started.
///
/// The thread is not pooled, because an unprivileged thread cannot raise its priority again.
pub async fn run<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> Option<T> {
    run_at_normal_priority(move || {
        storage::lower_thread_priority();
        work()
    })
    .await
}

/// Like [`run`], for short work that competes with messages. Callers also limit its CPU time.
pub async fn run_at_normal_priority<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> Option<T> {
    let (done, result) = tokio::sync::oneshot::channel();
    let run = move || drop(done.send(work()));
    std::thread::Builder::new().name("background".into()).spawn(run).ok()?;
    result.await.ok()
}

/// Returns half the number of cores. Clients and replicas each get that many threads, which makes one per core.
/// On two cores with one message in flight, this took 15 % less CPU per message than a thread per core for each
/// (`make bench`).
pub fn half_core_count() -> usize {
    std::thread::available_parallelism().map_or(1, |cores| cores.get().div_ceil(2))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn work_has_a_lower_priority_and_a_panic_stays_on_its_thread() {
        let nice = || rustix::process::getpriority_process(None).unwrap();
        assert_eq!(run(nice).await, Some((nice() + storage::BACKGROUND_NICE).min(19)));
        assert_eq!(run_at_normal_priority(nice).await, Some(nice()));
        assert_eq!(run(|| -> u8 { panic!("on purpose") }).await, None);
    }
}
