//! Counts attempts in a time window, which starts with the first one.

use std::time::{Duration, Instant};

#[derive(Debug, Clone, Copy, Default)]
pub struct WindowCount {
    count: u32,
    until: Option<Instant>,
}

impl WindowCount {
    /// The time until the window ends, if it has at least `max` attempts.
    pub fn wait(&self, max: u32, now: Instant) -> Option<Duration> {
        self.until.filter(|until| now < *until && self.count >= max).map(|until| until - now)
    }

    pub fn has_ended(&self, now: Instant) -> bool {
        self.until.is_none_or(|until| now >= until)
    }

    pub fn add(&mut self, window: Duration, now: Instant) {
        if self.has_ended(now) {
            *self = WindowCount { count: 0, until: Some(now + window) };
        }
        self.count += 1;
    }

    /// Takes back one attempt, and returns how many remain.
    pub fn undo(&mut self) -> u32 {
        self.count = self.count.saturating_sub(1);
        self.count
    }
}
