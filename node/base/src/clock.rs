//! The time that the step of a background task reads, so that a test can run the step at any time.

/// Returns milliseconds since 1970. A step can take long, so it gets a clock and not the time at which it started.
#[derive(Clone, Copy)]
pub struct Clock(pub fn() -> u64);

impl Clock {
    pub const SYSTEM: Clock = Clock(cluster::shard::now_ms);

    pub fn now_ms(self) -> u64 {
        self.0()
    }
}
