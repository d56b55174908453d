//! A circuit breaker: it stops calls to a receiver that does not answer.
//! Invariant: while it is open, only one call at a time probes whether the receiver has recovered.

use parking_lot::Mutex;
use std::collections::{BTreeMap, VecDeque};
use std::time::{Duration, Instant};

/// Only calls within this time count.
const WINDOW: Duration = Duration::from_secs(30);
/// The maximum number of recorded calls.
const CALLS_MAX: usize = 256;
/// With fewer calls in the window, the breaker stays closed.
const CALLS_MIN: usize = 8;
/// The first pause after it opens. Each failed trial doubles the pause.
const PAUSE_MIN: Duration = Duration::from_secs(1);
/// The longest pause.
const PAUSE_MAX: Duration = Duration::from_secs(60);

/// For each breaker name, the last time that such a breaker opened or its trial call failed.
static LAST_OPENED: Mutex<BTreeMap<&str, Instant>> = Mutex::new(BTreeMap::new());

/// The names of the breakers that opened or failed a trial in the last two minutes. A receiver that is no longer called
/// drops out of the list.
pub fn failing() -> Vec<String> {
    LAST_OPENED
        .lock()
        .iter()
        .filter(|(_, at)| at.elapsed() < 2 * PAUSE_MAX)
        .map(|(name, _)| (*name).to_owned())
        .collect()
}

/// A circuit breaker over a sliding window: it opens when half of the calls fail.
#[derive(Debug, Default)]
pub struct Breaker {
    calls: VecDeque<(Instant, bool)>,
    open: Option<Open>,
    /// If set, the breaker also opens after this many failures in a row.
    failures_max: Option<usize>,
    name: Option<&'static str>,
}

#[derive(Debug)]
struct Open {
    until: Instant,
    pause: Duration,
}

/// Whether a call may be made.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum State {
    Closed,
    /// One call may probe whether the receiver has recovered.
    Trial,
    /// No calls are allowed for this long.
    Open(Duration),
}

impl Breaker {
    /// A breaker that also opens after this many failures in a row.
    pub fn after_failures(count: usize) -> Breaker {
        Breaker { failures_max: Some(count), ..Breaker::default() }
    }

    /// Names the kind of receiver. Only named breakers cause alerts.
    pub fn named(self, name: &'static str) -> Breaker {
        Breaker { name: Some(name), ..self }
    }

    pub fn state(&self, now: Instant) -> State {
        match &self.open {
            None => State::Closed,
            Some(open) if open.until <= now => State::Trial,
            Some(open) => State::Open(open.until - now),
        }
    }

    /// Claims the trial call of an open breaker. No other trial is allowed for the duration `call`.
    pub fn try_once(&mut self, now: Instant, call: Duration) -> bool {
        match &mut self.open {
            Some(open) if open.until <= now => {
                open.until = now + call;
                true
            }
            _ => false,
        }
    }

    /// Releases a trial call that was not made.
    pub fn release_trial(&mut self, now: Instant) {
        if let Some(open) = &mut self.open {
            open.until = now;
        }
    }

    /// Records the result of a call. `is_trial` is true if the call came from `try_once`. While the breaker is open,
    /// other calls are ignored, because they began before it opened.
    pub fn record_result(&mut self, now: Instant, is_success: bool, is_trial: bool) {
        if let Some(open) = &mut self.open {
            if !is_trial {
                return;
            }
            if is_success {
                self.open = None;
                self.calls.clear();
            } else {
                open.pause = (open.pause * 2).min(PAUSE_MAX);
                open.until = now + open.pause;
                self.report_open(now);
            }
            return;
        }
        self.calls.push_back((now, is_success));
        while self.calls.len() > CALLS_MAX || self.calls.front().is_some_and(|(at, _)| now - *at > WINDOW) {
            self.calls.pop_front();
        }
        let failed = self.calls.iter().filter(|(_, is_success)| !is_success).count();
        let in_a_row = self.calls.iter().rev().take_while(|(_, is_success)| !is_success).count();
        if self.calls.len() >= CALLS_MIN && failed * 2 >= self.calls.len()
            || self.failures_max.is_some_and(|max| in_a_row >= max)
        {
            self.open = Some(Open { until: now + PAUSE_MIN, pause: PAUSE_MIN });
            self.report_open(now);
        }
    }

    fn report_open(&self, now: Instant) {
        LAST_OPENED.lock().extend(self.name.map(|name| (name, now)));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn opens_when_half_the_calls_fail_and_closes_after_a_success() {
        let start = Instant::now();
        let at = |ms: u64| start + Duration::from_millis(ms);
        let mut breaker = Breaker::default();
        for n in 0..8 {
            assert_eq!(breaker.state(at(n)), State::Closed);
            breaker.record_result(at(n), n % 2 == 0, false);
        }
        assert_eq!(breaker.state(at(7)), State::Open(PAUSE_MIN));
        breaker.record_result(at(8), false, false);
        assert_eq!(
            breaker.state(at(8)),
            State::Open(PAUSE_MIN - Duration::from_millis(1)),
            "an earlier call is ignored"
        );
        assert!(!breaker.try_once(at(500), PAUSE_MAX));
        assert_eq!(breaker.state(at(1_007)), State::Trial);
        assert!(breaker.try_once(at(1_007), Duration::from_secs(10)));
        assert!(!breaker.try_once(at(1_008), Duration::from_secs(10)), "a trial is in progress");
        breaker.record_result(at(1_100), false, true);
        assert_eq!(breaker.state(at(1_100)), State::Open(PAUSE_MIN * 2));
        assert!(breaker.try_once(at(3_100), Duration::from_secs(10)));
        breaker.record_result(at(3_200), true, true);
        assert_eq!(breaker.state(at(3_200)), State::Closed);
        breaker.record_result(at(3_201), false, false);
        assert_eq!(breaker.state(at(3_201)), State::Closed, "earlier failures are cleared");
    }

    #[test]
    fn old_or_rare_failures_do_not_open_the_breaker() {
        let start = Instant::now();
        let mut breaker = Breaker::default();
        for n in 0..100 {
            // One failure every five seconds: a window of thirty seconds never holds eight of them.
            let now = start + Duration::from_secs(5 * n);
            breaker.record_result(now, false, false);
            assert_eq!(breaker.state(now), State::Closed);
        }
        for n in 0..1_000 {
            let now = start + Duration::from_secs(1_000) + Duration::from_millis(n);
            breaker.record_result(now, n % 3 != 0, false);
            assert!(breaker.calls.len() <= CALLS_MAX);
            assert_eq!(breaker.state(now), State::Closed, "only a third of the calls fail");
        }
    }

    #[test]
    fn pause_grows_up_to_the_maximum() {
        let mut now = Instant::now();
        let mut breaker = Breaker::default();
        (0..8).for_each(|_| breaker.record_result(now, false, false));
        for _ in 0..20 {
            now += PAUSE_MAX;
            assert!(breaker.try_once(now, Duration::from_secs(10)));
            breaker.record_result(now, false, true);
        }
        assert_eq!(breaker.state(now), State::Open(PAUSE_MAX));
    }
}
