//! Removes erased content from this node's disk: purges the log entries that hold it, and then rewrites (scrubs) the
//! database files. Each pending erasure has a record, called a mark.
//! Invariant: entries that another member still needs are purged only a day after the erasure. Urgent and other
//! erasures have separate rounds. Rounds of the same kind are `Compaction::scrub_every` apart, regardless of the number
//! of erasures, unless a round had to skip large replicas. In each such interval, at most one extra round starts early
//! to meet its deadline.

use super::ClusterNode;
use super::scrub_deadline::Pacing;
use crate::config::Compaction;
use crate::raft::{Disk, Group};
use proto::ids::{NodeId, ReplicaId};
use std::cell::Cell;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use storage::{Engine, Erasure, Scrub, ScrubMark, StorageError};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

/// How often the marks are read between two rounds.
const CHECKS_PER_ROUND: u32 = 10;
/// How long a round waits for a flush or a purge. The next round tries again.
const STEP_TIMEOUT: Duration = Duration::from_secs(30);
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// An erasure is overdue this long after it became due.
const OVERDUE_AFTER: Duration = Duration::from_secs(40 * 60);

impl ClusterNode {
    /// The age of the oldest erasure that should no longer be on this node's disk, in milliseconds.
    pub fn overdue_erasure_ms(&self) -> Option<u64> {
        Some(self.overdue_erasure_ms.load(Ordering::Relaxed)).filter(|age_ms| *age_ms > 0)
    }

    /// Reports the age of the marks. This is a task of its own, because a round may take hours.
    pub(super) async fn watch_erasures(self: Arc<Self>) {
        let mut dropped = None;
        loop {
            tokio::time::sleep(self.compaction.scrub_every() / CHECKS_PER_ROUND).await;
            // The rounds log this error.
            let Ok(marks) = self.with_engine(ScrubMark::list).await else { continue };
            let now_ms = crate::shard::now_ms();
            let requested = marks.iter().filter(|mark| !mark.erasure.can_wait && mark.erasure.log_end > 0);
            let oldest = requested.map(|mark| age(mark, now_ms)).max().unwrap_or_default();
            metrics::gauge!("chat_erasure_pending_seconds").set(oldest.as_secs_f64());
            let overdue = overdue_age(&marks, &mut dropped, now_ms, &self.compaction).unwrap_or_default();
            self.overdue_erasure_ms.store(overdue.as_millis() as u64, Ordering::Relaxed);
        }
    }

    /// Runs either the urgent rounds or those that can wait. Each kind has its own loop, so that a long round for
    /// expired content or after an upgrade does not hold up a requested erasure.
    pub(super) async fn scrub_loop(self: Arc<Self>, can_wait: bool) {
        let period = self.compaction.scrub_every();
        tokio::time::sleep(period / CHECKS_PER_ROUND).await;
        if can_wait && let Err(error) = self.mark_earlier_erasures().await {
            tracing::warn!(error, "failed to schedule the removal of old erased data: the next start tries again");
        }
        let mut pacing = Pacing::new(Instant::now(), period);
        loop {
            tokio::time::sleep(period / CHECKS_PER_ROUND).await;
            self.scrub_if_due(&mut pacing, crate::shard::now_ms(), can_wait).await;
        }
    }

    /// Runs an early or a regular round, if there is work for it and `pacing` allows it.
    async fn scrub_if_due(&self, pacing: &mut Pacing, now_ms: u64, can_wait: bool) {
        let began = Instant::now();
        let late = if !can_wait && pacing.allows_early(began) { self.late_marks(now_ms).await } else { None };
        let is_early = late.is_some();
        let result = match late {
            Some(marks) => self.scrub_marks(marks, now_ms).await,
            None if pacing.allows_regular(began) => self.scrub_round(now_ms, can_wait).await,
            None => return,
        };
        match result {
            Ok(false) => return,
            Ok(true) => {}
            // This is not fatal, because a compaction needs more free space than messages do.
            Err(error) => tracing::warn!(error, "failed to remove erased data from the disk"),
        }
        pacing.record(began, is_early);
    }

    /// All urgent marks, if they are so much work that they cannot wait for a regular round.
    async fn late_marks(&self, now_ms: u64) -> Option<Vec<ScrubMark>> {
        let estimate = self.with_engine(|engine| {
            let mut marks = ScrubMark::list(engine)?;
            marks.retain(|mark| !mark.erasure.can_wait);
            Ok((ScrubMark::estimate_bytes(engine, &marks)?, marks))
        });
        // The regular round logs this error.
        let (bytes, marks) = estimate.await.ok()?;
        self.slack(&marks, bytes, now_ms)?.is_zero().then_some(marks)
    }

    /// Returns the time until the urgent marks risk missing their deadline, or `None` if there is no such risk.
    fn slack(&self, marks: &[ScrubMark], bytes: u64, now_ms: u64) -> Option<Duration> {
        let urgent = marks.iter().filter(|mark| !mark.erasure.can_wait);
        // The marks of dropped replicas have no time.
        let waited = urgent.map(|mark| if mark.erasure.at_ms == 0 { Duration::ZERO } else { age(mark, now_ms) }).max();
        self.scrub_rate.slack(waited?, bytes, self.compaction.scrub_every())
    }

    /// Schedules one scrub of all replicas, for the content that earlier releases erased.
    async fn mark_earlier_erasures(&self) -> Result<(), String> {
        let (now_ms, period_ms) = (crate::shard::now_ms(), self.compaction.scrub_every().as_millis() as u64);
        let at_ms = |position: usize| now_ms.saturating_sub(period_ms * rounds_earlier(self.me, position));
        let replicas: Vec<(ReplicaId, Erasure)> = self
            .running()
            .iter()
            .map(|one| (one.group.replica, one.group.core.checkpoint_index()))
            .filter(|(_, index)| *index > 0)
            .enumerate()
            .map(|(position, (replica, index))| {
                (replica, Erasure { at_ms: at_ms(position), log_end: index + 1, can_wait: true })
            })
            .collect();
        self.with_engine(move |engine| ScrubMark::add_initial(engine, &replicas)).await
    }

    /// Scrubs the erasures that are due. Returns false if there are none, or if the next round should follow soon.
    async fn scrub_round(&self, now_ms: u64, can_wait: bool) -> Result<bool, String> {
        let mut marks = self.with_engine(ScrubMark::list).await?;
        marks.retain(|mark| mark.erasure.can_wait == can_wait);
        let due = due_marks(marks, now_ms, &self.compaction);
        if due.is_empty() {
            return Ok(false);
        }
        self.scrub_marks(due, now_ms).await
    }

    /// Runs one round for these marks. Returns false if the next round should follow soon.
    async fn scrub_marks(&self, due: Vec<ScrubMark>, now_ms: u64) -> Result<bool, String> {
        let (began, running) = (Instant::now(), self.running());
        futures_util::future::join_all(running.iter().map(|one| self.purge_erased(&one.group, &due, now_ms))).await;
        // This may take minutes, and must not keep a removed replica in memory.
        drop(running);
        let Some(scrub) = self.with_engine(|engine| Scrub::begin(engine, due)).await? else { return Ok(true) };
        if !wait_until(self.compaction.scrub_every(), || !scrub.is_blocked(self.engine())).await {
            return Ok(true);
        }
        let is_partial = scrub.is_partial();
        self.rewrite_files(scrub, now_ms + began.elapsed().as_millis() as u64).await?;
        Ok(!is_partial)
    }

    /// Runs a scrub, gives it more CPU once it is late, and measures its rate.
    async fn rewrite_files(&self, scrub: Scrub, now_ms: u64) -> Result<(), String> {
        let estimate = self.with_engine(move |engine| Ok((ScrubMark::estimate_bytes(engine, scrub.marks())?, scrub)));
        let (bytes, scrub) = estimate.await?;
        let slack = self.slack(scrub.marks(), bytes, now_ms);
        // The files of a dropped replica are mostly deleted instead of rewritten, so their rate would be far too high.
        let is_typical = scrub.marks().iter().all(|mark| mark.erasure.at_ms > 0);
        let (limits, stop, began) = (self.snapshot_limits.clone(), self.stop.clone(), Instant::now());
        let run = self.with_engine(move |engine| {
            let is_late = Cell::new(false);
            let hurry_if_late = || -> Result<(), StorageError> {
                if slack.is_some_and(|slack| began.elapsed() >= slack) && !is_late.replace(true) {
                    engine.hurry_compactions(true)?;
                }
                Ok(())
            };
            let before_step = |needed_bytes: u64| -> Result<(), StorageError> {
                wait_for_compactions(|| engine.write_pressure(), &stop)?;
                hurry_if_late()?;
                let disk = *limits.disk.lock();
                check_space(disk, needed_bytes)
            };
            let result = hurry_if_late().and_then(|()| scrub.run(engine, &before_step));
            let reset = if is_late.get() { engine.hurry_compactions(false) } else { Ok(()) };
            result.and(reset).map(|()| is_late.get())
        });
        let is_late = run.await?;
        let took = began.elapsed();
        if is_typical {
            self.scrub_rate.record(bytes, took, is_late);
        }
        tracing::info!(
            estimated_mib = bytes >> 20,
            secs = took.as_secs(),
            is_late,
            "removed erased data from the disk"
        );
        Ok(())
    }

    /// Purges a replica's log up to its newest erasure that every member has, or that is a day old.
    async fn purge_erased(&self, group: &Group, marks: &[ScrubMark], now_ms: u64) {
        let own = marks.iter().filter(|mark| mark.replica == group.replica);
        let erasures: Vec<(u64, Duration)> =
            own.filter_map(|mark| Some((mark.erasure.log_end.checked_sub(1)?, age(mark, now_ms)))).collect();
        let newest = erasures.iter().map(|(index, _)| *index).max();
        if newest <= group.purged_index() {
            return;
        }
        // The flush also makes the marks durable, so that a restart does not reset their age.
        if group.flushed_index() < newest {
            group.core.reuse_checkpoint();
            // An error means that raft has stopped.
            let _ = group.raft.trigger().snapshot().await;
            wait_until(STEP_TIMEOUT, || group.flushed_index() >= newest).await;
        }
        // Without a report from the leader, any entry may be needed.
        let needed_after = self.reported_need(group).await.unwrap_or(0);
        let allowed = erasures.iter().filter(|(index, age)| *index <= needed_after || *age >= self.compaction.day);
        let upto = allowed.map(|(index, _)| *index).max();
        let Some(upto) = upto.filter(|upto| Some(*upto) > group.purged_index()) else { return };
        if upto > needed_after {
            tracing::warn!(shard = %group.shard, "cannot keep erased data in the log any longer: a replica that is behind will need a full copy");
        }
        let _ = group.raft.trigger().purge_log(upto).await;
        wait_until(STEP_TIMEOUT, || group.purged_index() >= Some(upto)).await;
    }

    async fn with_engine<T: Send + 'static>(
        &self,
        work: impl FnOnce(&dyn Engine) -> Result<T, StorageError> + Send + 'static,
    ) -> Result<T, String> {
        let engine = self.engine.clone();
        let done = crate::blocking(move || work(&*engine)).await;
        done.map_err(|error| error.to_string())?.map_err(|error| error.to_string())
    }
}

/// A mark from the future counts as old too, so that a clock that was set back does not postpone it.
fn age(mark: &ScrubMark, now_ms: u64) -> Duration {
    Duration::from_millis(now_ms.abs_diff(mark.erasure.at_ms))
}

/// How long a mark waits for more erasures.
fn delay(mark: &ScrubMark, config: &Compaction) -> Duration {
    if mark.erasure.can_wait { config.day / 2 } else { config.scrub_every() }
}

/// How many rounds the initial scrub of a replica is moved forward. Five consecutive nodes get different hours.
fn rounds_earlier(node: NodeId, position: usize) -> u64 {
    u64::from(node.0 % 5) * 6 + position as u64 % 6
}

/// The age of the oldest overdue mark. The marks of dropped replicas have no time, so `dropped` keeps one of them with
/// the time when it was first seen.
fn overdue_age(
    marks: &[ScrubMark],
    dropped: &mut Option<(ScrubMark, u64)>,
    now_ms: u64,
    config: &Compaction,
) -> Option<Duration> {
    if !dropped.as_ref().is_some_and(|(mark, _)| marks.contains(mark)) {
        *dropped = marks.iter().find(|mark| mark.erasure.at_ms == 0).map(|mark| (mark.clone(), now_ms));
    }
    let dated = marks.iter().filter(|mark| mark.erasure.at_ms > 0).map(|mark| (mark, mark.erasure.at_ms));
    dated
        .chain(dropped.as_ref().map(|(mark, seen_ms)| (mark, *seen_ms)))
        .map(|(mark, since_ms)| (mark, Duration::from_millis(now_ms.saturating_sub(since_ms))))
        .filter(|(mark, waited)| *waited > delay(mark, config) + OVERDUE_AFTER)
        .map(|(_, waited)| waited)
        .max()
}

/// Gives priority to live traffic: blocks until regular compactions have caught up, or the node stops.
fn wait_for_compactions(write_pressure: impl Fn() -> f64, stop: &CancellationToken) -> Result<(), StorageError> {
    while write_pressure() > 0.0 && !stop.is_cancelled() {
        std::thread::park_timeout(POLL_INTERVAL);
    }
    if stop.is_cancelled() { Err(StorageError::Stopped) } else { Ok(()) }
}

/// Refuses a compaction that could fill the disk.
fn check_space(disk: Option<Disk>, bytes: u64) -> Result<(), StorageError> {
    let Some(disk) = disk else { return Ok(()) };
    let needed = bytes + disk.margin(bytes);
    if disk.free_bytes >= needed {
        return Ok(());
    }
    Err(StorageError::NoSpace { cause: format!("rewriting the files needs {} MiB", needed.div_ceil(1 << 20)) })
}

/// The marks that have waited long enough, and the newer ones of the same replica and urgency.
fn due_marks(mut marks: Vec<ScrubMark>, now_ms: u64, config: &Compaction) -> Vec<ScrubMark> {
    let batch = |mark: &ScrubMark| (mark.replica, mark.erasure.can_wait);
    let due: BTreeSet<(ReplicaId, bool)> =
        marks.iter().filter(|mark| age(mark, now_ms) >= delay(mark, config)).map(batch).collect();
    marks.retain(|mark| due.contains(&batch(mark)));
    marks
}

/// Returns whether the condition was met in time.
async fn wait_until(timeout: Duration, is_done: impl Fn() -> bool) -> bool {
    let deadline = Instant::now() + timeout;
    while !is_done() {
        if Instant::now() >= deadline {
            return false;
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
    true
}

#[cfg(test)]
#[path = "scrub_tests.rs"]
mod tests;
