//! Stores the backup schedule, the backups that it has created, and the last results.
//! Invariant: at most one scheduled backup runs, and only that one can be marked as verified.

use super::kinds::Kind;
use super::rows::{BackupResult, BackupsRow};
use super::state::{MetaState, refused};
use proto::model::backup::{BackupChange, BackupPlan};
use proto::peer::MetaReply;

const EVERY_S_MIN: u32 = 60;
const EVERY_S_MAX: u32 = 31 * 86_400;
const KEEP_MAX: u32 = 1_000;
/// The maximum number of remembered backups. Above it, the oldest unverified one is forgotten, and never pruned.
const OWNED_MAX: usize = 2 * KEEP_MAX as usize;
/// The delay before the first retry, in which a deposed leader stops its backup. It triples with each failure.
pub const BACKUP_RETRY_MS_MIN: u64 = 10_000;
/// A backup is overdue when it is late by half of the interval, and at least by this much.
const GRACE_MS_MIN: u64 = 3_600_000;

/// # Errors
/// The interval or the number of backups is out of range. The text is for the user.
pub fn check_backup_plan(plan: &BackupPlan) -> Result<(), &'static str> {
    if !(EVERY_S_MIN..=EVERY_S_MAX).contains(&plan.every_s) {
        return Err("the interval must be between 1 minute and 31 days");
    }
    if !(1..=KEEP_MAX).contains(&plan.keep) {
        return Err("keep must be 1 to 1000");
    }
    Ok(())
}

impl MetaState {
    pub(super) fn change_backups(&mut self, now_ms: u64, change: BackupChange) -> MetaReply {
        let mut row = self.backups.clone().unwrap_or_default();
        if let Err(reason) = row.apply(now_ms, change) {
            return refused(reason);
        }
        self.backups = Some(row);
        self.changed(Kind::Backups, &[]);
        MetaReply::Done
    }
}

impl BackupsRow {
    pub fn is_running(&self, id: &str) -> bool {
        self.running.as_ref().is_some_and(|(running, _)| running == id)
    }

    /// Whether a scheduled backup should start.
    pub fn is_due(&self, now_ms: u64) -> bool {
        // A time far in the future came from a wrong clock, and must not stop the backups.
        let is_waiting = now_ms < self.next_ms && self.next_ms - now_ms <= 2 * self.every_ms();
        self.plan.is_some() && self.running.is_none() && !is_waiting
    }

    /// Whether the schedule has gone too long without a verified backup.
    pub fn is_overdue(&self, now_ms: u64) -> bool {
        let allowed_ms = self.every_ms() + GRACE_MS_MIN.max(self.every_ms() / 2);
        self.plan.is_some() && now_ms.saturating_sub(self.on_time_ms) > allowed_ms
    }

    /// The last failure, unless a backup has succeeded since. A manual backup does not hide a failing schedule.
    pub fn current_failure(&self) -> Option<&BackupResult> {
        let success_ms = self.last_success.as_ref().map_or(0, |success| success.at_ms);
        self.last_failure.as_ref().filter(|failure| self.failures > 0 || failure.at_ms > success_ms)
    }

    /// The schedule's backups that it no longer needs. `stored` are the IDs at the location.
    /// Only verified backups that still exist count toward `keep`, and without one, nothing is pruned.
    pub fn surplus(&self, stored: &[String]) -> Vec<String> {
        let keep = self.plan.as_ref().map_or(0, |plan| plan.keep as usize);
        let good = self.owned.iter().rev().filter(|(id, is_verified)| *is_verified && stored.contains(id));
        let kept: Vec<&String> = good.take(keep).map(|(id, _)| id).collect();
        if kept.is_empty() {
            return Vec::new();
        }
        self.owned.iter().map(|(id, _)| id).filter(|id| !kept.contains(id)).cloned().collect()
    }

    fn every_ms(&self) -> u64 {
        self.plan.as_ref().map_or(0, |plan| u64::from(plan.every_s) * 1_000)
    }

    fn apply(&mut self, now_ms: u64, change: BackupChange) -> Result<(), &'static str> {
        match change {
            BackupChange::Plan { plan: Some(plan) } => self.set_plan(now_ms, plan)?,
            BackupChange::Plan { plan: None } => {
                self.plan = None;
                // A later schedule must not prune the good backups, but it cleans up after unfinished attempts.
                self.owned.retain(|(_, is_verified)| !*is_verified);
                self.running = None;
                self.failures = 0;
            }
            BackupChange::Started { id, .. } if self.is_running(&id) => {}
            BackupChange::Started { id, location, node } => {
                if !self.is_due(now_ms) || location != self.location {
                    return Err("no backup is due");
                }
                if self.owned.len() >= OWNED_MAX {
                    let oldest = self.owned.iter().position(|(_, is_verified)| !*is_verified);
                    self.owned.remove(oldest.unwrap_or(0));
                }
                self.owned.push((id.clone(), false));
                self.running = Some((id, node));
                self.next_ms = now_ms.saturating_add(self.every_ms());
            }
            BackupChange::Verified { id } => {
                if !self.is_running(&id) {
                    return Err("this backup is no longer running");
                }
                if let Some((_, is_verified)) = self.owned.last_mut() {
                    *is_verified = true;
                }
                self.on_time_ms = now_ms;
                self.record(BackupResult { id, location: self.location.clone(), at_ms: now_ms, error: None });
            }
            BackupChange::Finished { id, .. } if !self.is_running(&id) => {}
            BackupChange::Finished { id, deleted, error } => {
                self.running = None;
                self.owned.retain(|(owned, _)| !deleted.contains(owned));
                if error.is_some() {
                    self.plan_retry(now_ms);
                    self.record(BackupResult { id, location: self.location.clone(), at_ms: now_ms, error });
                } else {
                    self.failures = 0;
                }
            }
            BackupChange::Manual { id, location, error } => {
                self.record(BackupResult { id, location, at_ms: now_ms, error });
            }
        }
        Ok(())
    }

    /// A new, changed or failing schedule starts a backup at once.
    fn set_plan(&mut self, now_ms: u64, plan: BackupPlan) -> Result<(), &'static str> {
        check_backup_plan(&plan)?;
        if plan.location != self.location {
            self.location.clone_from(&plan.location);
            self.owned.clear();
            self.running = None;
            self.failures = 0;
        }
        let is_changed = self.plan.as_ref() != Some(&plan);
        if is_changed {
            self.on_time_ms = now_ms;
        }
        if is_changed || self.failures > 0 {
            self.next_ms = now_ms;
        }
        self.plan = Some(plan);
        Ok(())
    }

    fn plan_retry(&mut self, now_ms: u64) {
        let delay_ms = BACKUP_RETRY_MS_MIN.saturating_mul(3_u64.saturating_pow(self.failures));
        let regular_ms = self.next_ms.max(now_ms.saturating_add(BACKUP_RETRY_MS_MIN));
        self.next_ms = regular_ms.min(now_ms.saturating_add(delay_ms));
        self.failures = self.failures.saturating_add(1);
    }

    fn record(&mut self, result: BackupResult) {
        let last = if result.error.is_some() { &mut self.last_failure } else { &mut self.last_success };
        *last = Some(result);
    }
}

#[cfg(test)]
mod tests {
    use super::super::kinds::is_backed_up;
    use super::super::restore::tests::{founded, params};
    use super::*;
    use proto::ids::NodeId;
    use proto::log::command::MetaCommand;

    const HOUR_MS: u64 = 3_600_000;

    fn plan(location: &str, keep: u32) -> BackupChange {
        BackupChange::Plan { plan: Some(BackupPlan { location: location.into(), every_s: 3_600, keep }) }
    }

    fn planned() -> BackupsRow {
        let mut row = BackupsRow::default();
        row.apply(0, plan("/a", 2)).unwrap();
        row
    }

    fn started(id: &str) -> BackupChange {
        BackupChange::Started { id: id.into(), location: "/a".into(), node: NodeId(1) }
    }

    /// Runs the next backup when it is due, and returns that time.
    fn run(row: &mut BackupsRow, id: &str, is_good: bool) -> u64 {
        let now_ms = row.next_ms;
        row.apply(now_ms, started(id)).unwrap();
        if is_good {
            row.apply(now_ms, BackupChange::Verified { id: id.into() }).unwrap();
        }
        let error = (!is_good).then(|| "full".to_owned());
        row.apply(now_ms, BackupChange::Finished { id: id.into(), deleted: Vec::new(), error }).unwrap();
        now_ms
    }

    #[test]
    fn backup_is_due_at_once_and_then_after_each_interval() {
        let mut row = planned();
        assert_eq!(["a", "b"].map(|id| run(&mut row, id, true)), [0, HOUR_MS]);
        row.apply(HOUR_MS, plan("/a", 2)).unwrap();
        assert!(row.apply(2 * HOUR_MS - 1, started("early")).is_err(), "the same plan changes nothing");
        assert!(!row.is_overdue(3 * HOUR_MS) && row.is_overdue(3 * HOUR_MS + 1));
        row.next_ms = 100 * HOUR_MS;
        assert!(row.is_due(2 * HOUR_MS), "a wrong clock must not stop the backups");
        row.apply(0, BackupChange::Plan { plan: None }).unwrap();
        assert!(!row.is_due(u64::MAX) && !row.is_overdue(u64::MAX));
        assert!(row.apply(0, plan("/a", 0)).is_err());
    }

    #[test]
    fn retries_slow_down_to_the_interval_and_end_with_a_success() {
        let mut row = planned();
        let delays_s = [(); 8].map(|()| {
            let at_ms = run(&mut row, "a", false);
            (row.next_ms - at_ms) / 1_000
        });
        assert_eq!(delays_s, [10, 30, 90, 270, 810, 2_430, 3_600, 3_600]);
        row.apply(row.next_ms, BackupChange::Manual { id: "m".into(), location: "/b".into(), error: None }).unwrap();
        assert!(row.current_failure().is_some(), "a manual backup must not hide the failure");
        run(&mut row, "b", true);
        assert!(row.current_failure().is_none() && row.last_failure.is_some());
    }

    #[test]
    fn deposed_leader_cannot_verify_or_end_a_backup() {
        let mut row = planned();
        let interrupted = BackupChange::Finished { id: "old".into(), deleted: Vec::new(), error: Some("gone".into()) };
        row.apply(0, started("old")).unwrap();
        assert!(row.apply(2 * HOUR_MS, started("new")).is_err());
        row.apply(2 * HOUR_MS, interrupted.clone()).unwrap();
        assert_eq!(row.next_ms, 2 * HOUR_MS + BACKUP_RETRY_MS_MIN);
        row.apply(row.next_ms, started("new")).unwrap();
        assert!(row.apply(3 * HOUR_MS, BackupChange::Verified { id: "old".into() }).is_err());
        row.apply(3 * HOUR_MS, interrupted).unwrap();
        assert!(row.is_running("new") && row.last_success.is_none());
    }

    #[test]
    fn only_own_backups_are_surplus_and_never_the_last_good_one() {
        let mut row = planned();
        for (id, is_good) in [("a", true), ("b", true), ("c", false), ("d", true)] {
            run(&mut row, id, is_good);
        }
        let stored = ["manual", "a", "b", "c", "d"].map(str::to_owned);
        assert_eq!(row.surplus(&stored), ["a", "c"]);
        assert_eq!(row.surplus(&stored[..2]), ["b", "c", "d"], "deleted backups do not count");
        assert!(row.surplus(&stored[3..4]).is_empty());
        row.apply(0, plan("/b", 1)).unwrap();
        assert!(row.owned.is_empty());
    }

    #[test]
    fn new_schedule_keeps_the_backups_of_a_removed_one() {
        let mut row = planned();
        for (id, is_good) in [("a", true), ("b", true), ("failed", false)] {
            run(&mut row, id, is_good);
        }
        row.apply(3 * HOUR_MS, BackupChange::Plan { plan: None }).unwrap();
        row.apply(3 * HOUR_MS, plan("/a", 1)).unwrap();
        run(&mut row, "c", true);
        run(&mut row, "d", true);
        assert_eq!(row.surplus(&["a", "b", "c", "d"].map(str::to_owned)), ["failed", "c"]);
    }

    #[test]
    fn schedule_survives_a_restart_but_not_a_recovery() {
        let mut state = founded();
        state.take_changes();
        state.apply(1, MetaCommand::ChangeBackups { change: plan("/a", 2) });
        let changes = state.take_changes();
        let [(key, Some(row))] = &changes[..] else { panic!("{changes:?}") };
        assert!(!is_backed_up(&key[..]) && state.rows().contains(&changes[0]));
        let mut loaded = MetaState::default();
        loaded.load(key, row).unwrap();
        assert_eq!(loaded.backups, state.backups);
        state.reset_for_restore(&params(8)).unwrap();
        assert_eq!(state.backups, None);
    }
}
