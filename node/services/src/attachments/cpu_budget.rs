//! Limits the CPU time spent re-encoding images at normal priority, where the work competes with messages.
//! Invariant: over time, that work takes at most a third of a core.

use parking_lot::Mutex;
use std::time::{Duration, Instant};

/// Used CPU time is a debt. Paying back one second of it takes this many seconds of wall-clock time.
const PAYBACK_FACTOR: u32 = 3;
/// The budget is exhausted while the debt would take longer than this to pay back.
const DEBT_MAX: Duration = Duration::from_secs(1);

#[derive(Default)]
pub(super) struct CpuBudget {
    paid_back_at: Mutex<Option<Instant>>,
}

impl CpuBudget {
    pub fn has_room(&self, now: Instant) -> bool {
        self.paid_back_at.lock().is_none_or(|at| at <= now + DEBT_MAX)
    }

    pub fn charge(&self, cpu: Duration, now: Instant) {
        let mut paid_back_at = self.paid_back_at.lock();
        *paid_back_at = Some(paid_back_at.unwrap_or(now).max(now) + cpu * PAYBACK_FACTOR);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn flood_gets_a_third_of_a_core_even_after_a_quiet_hour() {
        let (budget, image) = (CpuBudget::default(), Duration::from_millis(20));
        let (mut now, mut used) = (Instant::now(), Duration::ZERO);
        budget.charge(image, now);
        now += Duration::from_secs(3_600);
        // One image after the other, for a minute.
        for _ in 0..3_000 {
            let has_room = budget.has_room(now);
            now += image;
            if has_room {
                budget.charge(image, now);
                used += image;
            }
        }
        assert_eq!(used.as_secs(), 20);
    }
}
