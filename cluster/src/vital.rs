//! Reports panics in vital tasks, which are the tasks that a replica needs to work. By default, tokio ends only the
//! task that panicked, and the process still looks healthy.
//! Invariant: a task that is spawned through [`vital`] reports to the same handler as the task that spawned it.

use std::sync::Arc;

/// Called while a vital task unwinds.
pub(crate) type OnPanic = Arc<dyn Fn() + Send + Sync>;

tokio::task_local! {
    static ON_PANIC: Option<OnPanic>;
}

/// Runs `work`, and calls `on_panic` if it panics or one of the vital tasks that it starts does.
pub(crate) fn with_panic_handler<F: Future>(
    on_panic: Option<OnPanic>,
    work: F,
) -> impl Future<Output = F::Output> + use<F> {
    // Boxed, because the async block would hold a large future twice.
    let work = Box::pin(work);
    ON_PANIC.scope(on_panic.clone(), async move {
        let _guard = Guard(on_panic);
        work.await
    })
}

/// Wraps a future before it is spawned, so that it inherits the current task's panic handler.
pub(crate) fn vital<F: Future>(work: F) -> impl Future<Output = F::Output> + use<F> {
    with_panic_handler(ON_PANIC.try_with(Clone::clone).ok().flatten(), work)
}

struct Guard(Option<OnPanic>);

impl Drop for Guard {
    fn drop(&mut self) {
        if let Some(on_panic) = self.0.as_ref().filter(|_| std::thread::panicking()) {
            on_panic();
        }
    }
}
