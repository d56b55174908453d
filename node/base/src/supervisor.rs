//! Restarts background tasks after a panic, and reports the panic in the log, a metric and the node's status.
//! Invariant: a panic never ends the node, because one bad event could then stop every node in turn.

use crate::telemetry::warnings::{self, Warning};
use futures_util::FutureExt;
use parking_lot::Mutex;
use proto::testing::failpoints;
use std::collections::BTreeMap;
use std::panic::AssertUnwindSafe;
use std::sync::{Arc, Weak};
use std::time::Duration;
use tokio::time::Instant;

/// The pause before a restart doubles between these, until the task runs for longer than the longest pause.
const PAUSE_MIN: Duration = Duration::from_secs(1);
const PAUSE_MAX: Duration = Duration::from_secs(60);
/// How long the status names a task after its last panic.
const WARNING_TIME: Duration = Duration::from_secs(600);

/// For each task, the number of its recent panics and the time of the last one.
static PANICS: Mutex<BTreeMap<&'static str, (u64, Instant)>> = Mutex::new(BTreeMap::new());

/// Runs `task` until it returns. After a panic, it starts again with a new copy of `state`, so it must be able to
/// continue from what is stored, as after a failover.
pub async fn supervise<S: Clone, F: Future<Output = ()>>(name: &'static str, state: S, task: impl Fn(S) -> F) {
    // An alert sees the first panic only if the series exists before it.
    metrics::counter!("chat_task_panics_total", "task" => name).increment(0);
    let mut pause = PAUSE_MIN;
    loop {
        let started = Instant::now();
        let mut running = Box::pin(task(state.clone()));
        let attempt = std::future::poll_fn(move |context| {
            failpoints::pass_task(name);
            running.as_mut().poll(context)
        });
        if catch(name, attempt).await.is_some() {
            return;
        }
        if started.elapsed() > PAUSE_MAX {
            pause = PAUSE_MIN;
        }
        tokio::time::sleep(pause).await;
        pause = PAUSE_MAX.min(pause * 2);
    }
}

/// Runs work that is not repeated here. Returns `None` if it panics, which is reported like a task's panic.
pub fn catch<F: Future>(name: &'static str, work: F) -> impl Future<Output = Option<F::Output>> {
    AssertUnwindSafe(work).catch_unwind().map(move |result| result.inspect_err(|_| record_panic(name)).ok())
}

/// Waits for the next turn of a periodic task. Returns `None` once its owner is dropped.
pub async fn next_turn<T>(owner: &Weak<T>, interval: Duration) -> Option<Arc<T>> {
    tokio::time::sleep(interval).await;
    owner.upgrade()
}

/// Call this periodically, so that the warning ends.
pub fn update_warning() {
    let mut panics = PANICS.lock();
    panics.retain(|_, (_, last)| last.elapsed() < WARNING_TIME);
    let names: Vec<String> = panics.keys().map(|name| (*name).to_owned()).collect();
    let count = panics.values().map(|(count, _)| count).sum();
    let warning = (count > 0).then_some(Warning::TaskPanics { names, count });
    warnings::update(warning, |known| matches!(known, Warning::TaskPanics { .. }), "no task has panicked recently");
}

fn record_panic(name: &'static str) {
    tracing::error!(task = name, "a background task panicked");
    metrics::counter!("chat_task_panics_total", "task" => name).increment(1);
    let now = Instant::now();
    PANICS.lock().entry(name).and_modify(|recent| *recent = (recent.0 + 1, now)).or_insert((1, now));
    update_warning();
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn task_restarts_with_growing_pauses_and_is_named_for_a_while() {
        let started = Instant::now();
        let starts = Mutex::new(Vec::new());
        supervise("mailer", &starts, |starts| async move {
            starts.lock().push(started.elapsed().as_secs());
            assert!(starts.lock().len() > 3, "on purpose");
        })
        .await;
        assert_eq!(*starts.lock(), [0, 1, 3, 7]);
        let warning = Warning::TaskPanics { names: vec!["mailer".into()], count: 3 };
        assert!(warnings::all().contains(&warning));
        tokio::time::sleep(WARNING_TIME).await;
        update_warning();
        assert!(!warnings::all().contains(&warning));
    }
}
