//! The thread that writes the search indexes.
//! Invariant: messages never wait for an index. This thread and its child threads run at a lower priority, and it never
//! locks the shard's state.

use crate::throttle::Throttle;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::sync::mpsc::{SyncSender, sync_channel};

/// The length of the job queue. A single task submits jobs and waits for each, so more are never needed.
const JOBS_MAX: usize = 1;

type Job = Box<dyn FnOnce() + Send>;

/// The job panicked, or the thread does not run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct JobFailed;

/// The thread's handle. The thread ends when the last handle is dropped.
pub struct BackgroundThread {
    jobs: SyncSender<Job>,
    /// Limits how much of the node's time the indexes take.
    pub pace: Throttle,
}

impl BackgroundThread {
    pub fn start() -> Arc<BackgroundThread> {
        let (jobs, queue) = sync_channel::<Job>(JOBS_MAX);
        let run = move || {
            storage::lower_thread_priority();
            queue.iter().for_each(|job| job());
        };
        if let Err(error) = std::thread::Builder::new().name("search".into()).spawn(run) {
            tracing::error!(%error, "failed to start the search indexing thread");
        }
        Arc::new(BackgroundThread { jobs, pace: Throttle::default() })
    }

    /// Runs `work` on the thread and blocks until it is done. Do not call this from an async task.
    /// # Errors
    /// `JobFailed` if the job panicked or there is no thread.
    pub fn run<T: Send + 'static>(&self, work: impl FnOnce() -> T + Send + 'static) -> Result<T, JobFailed> {
        let (tx, rx) = sync_channel(1);
        let job = move || drop(tx.send(catch_unwind(AssertUnwindSafe(work))));
        self.jobs.send(Box::new(job)).map_err(|_| JobFailed)?;
        rx.recv().map_err(|_| JobFailed)?.map_err(|_| JobFailed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn jobs_run_at_lower_priority_and_survive_a_panic() {
        let worker = BackgroundThread::start();
        let nice = || rustix::process::getpriority_process(None).unwrap();
        let own = nice();
        let lower = (own + storage::BACKGROUND_NICE).min(19);
        assert_eq!(worker.run(nice), Ok(lower));
        assert_eq!(
            worker.run(move || std::thread::spawn(nice).join().unwrap()),
            Ok(lower),
            "inherited by child threads"
        );
        assert_eq!(worker.run(|| -> u8 { panic!("on purpose") }), Err(JobFailed));
        assert_eq!(worker.run(|| 7), Ok(7));
        assert_eq!(nice(), own, "the caller keeps its priority");
    }
}
