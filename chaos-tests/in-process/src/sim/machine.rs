//! Provides simulated time and seeded random numbers to code that requests them from the operating system.
//! Invariant: the same seed and the same calls give the same results.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::time::{Duration, Instant};
use tokio::runtime::{Handle, Id};

/// The monotonic clock at the start of a simulation.
const START: Duration = Duration::from_secs(100_000);
/// The wall clock at the start of a simulation: a day in 2026.
const START_WALL: Duration = Duration::from_secs(1_790_000_000);

thread_local! {
    static RANDOM: Cell<u64> = const { Cell::new(0) };
    static IS_SIMULATING: Cell<bool> = const { Cell::new(false) };
    static IS_READING_CLOCK: Cell<bool> = const { Cell::new(false) };
    /// The simulated time so far, for code outside of the nodes' runtimes.
    static ELAPSED: Cell<Duration> = const { Cell::new(Duration::ZERO) };
    static BASE: Cell<Option<Instant>> = const { Cell::new(None) };
    static SKEWS: RefCell<BTreeMap<String, i64>> = const { RefCell::new(BTreeMap::new()) };
}

/// Begins a simulation on this thread.
pub fn begin(seed: u64) {
    RANDOM.set(seed.wrapping_mul(0x9e37_79b9_7f4a_7c15) | 1);
    ELAPSED.set(Duration::ZERO);
    IS_SIMULATING.set(true);
    BASE.set(Some(Instant::now()));
}

/// Sets the simulated time so far.
pub fn set_elapsed(elapsed: Duration) {
    ELAPSED.set(elapsed);
}

/// Sets the offset of the wall clock on the machine with this runtime.
pub fn set_skew(runtime: Id, ms: i64) {
    SKEWS.with_borrow_mut(|skews| skews.insert(runtime.to_string(), ms));
}

/// A random number from the seed.
pub fn random() -> u64 {
    // Source: Vigna, xorshift64*.
    let mut state = RANDOM.get();
    state ^= state >> 12;
    state ^= state << 25;
    state ^= state >> 27;
    RANDOM.set(state);
    state.wrapping_mul(0x2545_f491_4f6c_dd1d)
}

/// Passes `length` random bytes to `put`, each with its index. Returns `None` outside a simulation.
pub fn next_random(mut put: impl FnMut(u8, usize), length: usize) -> Option<()> {
    if !IS_SIMULATING.try_with(Cell::get).unwrap_or(false) {
        return None;
    }
    for at in 0..length {
        put((random() >> 32) as u8, at);
    }
    Some(())
}

/// The monotonic clock, or `None` outside a simulation.
pub fn monotonic() -> Option<Duration> {
    Some(START + since_start()?)
}

/// The wall clock of the current machine, or `None` outside a simulation.
pub fn wall() -> Option<Duration> {
    let now = START_WALL + since_start()?;
    let skew = Handle::try_current()
        .ok()
        .and_then(|handle| SKEWS.with(|skews| skews.try_borrow().ok()?.get(&handle.id().to_string()).copied()));
    let skew = skew.unwrap_or(0);
    let by = Duration::from_millis(skew.unsigned_abs());
    Some(if skew < 0 { now.saturating_sub(by) } else { now + by })
}

fn since_start() -> Option<Duration> {
    if !IS_SIMULATING.try_with(Cell::get).unwrap_or(false) {
        return None;
    }
    // `IS_READING_CLOCK` prevents recursion, because Tokio itself reads the system clock for the start of a paused
    // clock.
    let base = BASE.get().filter(|_| !IS_READING_CLOCK.get() && Handle::try_current().is_ok());
    let Some(base) = base else { return Some(ELAPSED.get()) };
    IS_READING_CLOCK.set(true);
    let now = tokio::time::Instant::now().into_std();
    IS_READING_CLOCK.set(false);
    Some(now.saturating_duration_since(base))
}
