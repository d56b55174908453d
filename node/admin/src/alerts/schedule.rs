//! Decides when one target gets an alert.
//! Invariant: there is at most one attempt a minute for each topic, and only if the target's last alert is out of date.

use super::{Alert, Topic};
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

const INTERVAL_MIN: Duration = Duration::from_secs(60);

#[derive(Default)]
pub(super) struct Schedule {
    attempted: BTreeMap<Topic, Instant>,
    delivered: BTreeMap<Topic, Vec<String>>,
}

impl Schedule {
    /// Returns true, and counts an attempt, if the alert is due.
    pub fn begin(&mut self, alert: &Alert, now: Instant) -> bool {
        let is_due = *self.delivered.entry(alert.topic).or_default() != alert.problems
            && self.attempted.get(&alert.topic).is_none_or(|last| now - *last >= INTERVAL_MIN);
        if is_due {
            self.attempted.insert(alert.topic, now);
        }
        is_due
    }

    pub fn delivered(&mut self, alert: &Alert) {
        self.delivered.insert(alert.topic, alert.problems.clone());
    }

    /// Called when another node takes over the alerts, because the target's last alert is then unknown.
    pub fn forget_deliveries(&mut self) {
        self.delivered.clear();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Simulates five minutes, and returns the seconds at which a delivery is attempted.
    fn attempts(problem_at: impl Fn(u64) -> Option<u64>, reachable_from_s: u64) -> Vec<u64> {
        let (mut schedule, start) = (Schedule::default(), Instant::now());
        let is_attempted = |second: &u64| {
            let problems = problem_at(*second).iter().map(u64::to_string).collect();
            let alert = Alert { topic: Topic::LoadShedding, problems };
            let is_due = schedule.begin(&alert, start + Duration::from_secs(*second));
            if is_due && *second >= reachable_from_s {
                schedule.delivered(&alert);
            }
            is_due
        };
        (0..300).filter(is_attempted).collect()
    }

    #[test]
    fn changing_problem_is_sent_once_a_minute() {
        assert_eq!(attempts(Some, 0), [0, 60, 120, 180, 240]);
    }

    #[test]
    fn recovery_within_the_minute_is_sent_after_it() {
        assert_eq!(attempts(|second| (10..20).contains(&second).then_some(1), 0), [10, 70]);
    }

    #[test]
    fn failed_alert_is_retried_until_it_is_delivered() {
        assert_eq!(attempts(|_| Some(1), 100), [0, 60, 120]);
    }
}
