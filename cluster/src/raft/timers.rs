//! Aligns the timers of all raft groups in the process, so that a node wakes up less often. Everything else is
//! delegated to tokio's runtime.
//! Invariant: a tick fires no earlier than requested, and at most one grid step later.

use openraft::async_runtime::AsyncRuntime;
use openraft::impls::TokioRuntime;
use openraft::{Instant as _, OptionalSend, TokioInstant};
use std::sync::LazyLock;
use std::time::Duration;
use tokio::time::Instant;

/// Raft's ticks fall on multiples of this time since the process began.
pub const GRID: Duration = Duration::from_millis(25);
/// openraft uses a wait up to this long to yield to queued work. Tokio's timers would round it up to a millisecond.
const YIELD_WAIT_MAX: Duration = Duration::from_micros(1);

/// openraft waits for the answer to a heartbeat only for one heartbeat interval. With longer round trips, every read
/// would fail. `Network` has its own, shorter timeout for heartbeats. openraft's only other use of a timeout is to wait
/// for a stopped `RaftCore` task.
const TIMEOUT_MIN: Duration = Duration::from_secs(2);

/// The common origin of all aligned timers.
static ORIGIN: LazyLock<Instant> = LazyLock::new(Instant::now);

/// The next moment that is a multiple of `step` after the origin.
pub fn next_multiple(step: Duration) -> Instant {
    let (origin, now) = (*ORIGIN, Instant::now());
    let since_last = now.duration_since(origin).as_nanos() % step.as_nanos();
    now + (step - Duration::from_nanos(since_last as u64))
}

/// Returns when a wait from `now` until `deadline` ends. All three times are measured from the origin.
fn aligned(now: Duration, deadline: Duration) -> Duration {
    if deadline.saturating_sub(now) <= YIELD_WAIT_MAX {
        return Duration::ZERO;
    }
    let steps = deadline.as_nanos().div_ceil(GRID.as_nanos());
    GRID.saturating_mul(u32::try_from(steps).unwrap_or(u32::MAX))
}

/// Wraps tokio's runtime. It rounds `sleep_until` up to a multiple of `GRID` and enforces a minimum timeout.
/// openraft uses `sleep_until` for its ticks, five per heartbeat, at a different offset in each group. Without the
/// grid, seven idle groups woke a node 350 times a second, and their heartbeats were sent one by one. Its only other
/// use is a one-microsecond wait that batches finished writes.
#[derive(Debug)]
pub struct GridRuntime(TokioRuntime);

impl AsyncRuntime for GridRuntime {
    type JoinError = <TokioRuntime as AsyncRuntime>::JoinError;
    type JoinHandle<T: OptionalSend + 'static> = <TokioRuntime as AsyncRuntime>::JoinHandle<T>;
    type Sleep = tokio::time::Sleep;
    type Instant = TokioInstant;
    type TimeoutError = <TokioRuntime as AsyncRuntime>::TimeoutError;
    type Timeout<R, T: Future<Output = R> + OptionalSend> = <TokioRuntime as AsyncRuntime>::Timeout<R, T>;
    type ThreadLocalRng = <TokioRuntime as AsyncRuntime>::ThreadLocalRng;
    type Mpsc = <TokioRuntime as AsyncRuntime>::Mpsc;
    type Watch = <TokioRuntime as AsyncRuntime>::Watch;
    type Oneshot = <TokioRuntime as AsyncRuntime>::Oneshot;
    type Mutex<T: OptionalSend + 'static> = <TokioRuntime as AsyncRuntime>::Mutex<T>;

    fn spawn<T>(future: T) -> Self::JoinHandle<T::Output>
    where
        T: Future + OptionalSend + 'static,
        T::Output: OptionalSend + 'static,
    {
        TokioRuntime::spawn(crate::vital::vital(future))
    }

    fn sleep(duration: Duration) -> Self::Sleep {
        TokioRuntime::sleep(duration)
    }

    fn sleep_until(deadline: Self::Instant) -> Self::Sleep {
        #[cfg(feature = "sim")]
        if turmoil::in_simulation() && deadline - TokioInstant::now() <= YIELD_WAIT_MAX {
            // Simulated time does not advance between two waits, so a wait that ends early would repeat forever.
            return TokioRuntime::sleep_until(deadline);
        }
        let origin = *ORIGIN;
        let now = origin.elapsed();
        tokio::time::sleep_until(origin + aligned(now, now + (deadline - TokioInstant::now())))
    }

    fn timeout<R, F: Future<Output = R> + OptionalSend>(duration: Duration, future: F) -> Self::Timeout<R, F> {
        TokioRuntime::timeout(duration.max(TIMEOUT_MIN), future)
    }

    fn timeout_at<R, F: Future<Output = R> + OptionalSend>(deadline: Self::Instant, future: F) -> Self::Timeout<R, F> {
        TokioRuntime::timeout_at(deadline, future)
    }

    fn is_panic(join_error: &Self::JoinError) -> bool {
        TokioRuntime::is_panic(join_error)
    }

    fn thread_rng() -> Self::ThreadLocalRng {
        TokioRuntime::thread_rng()
    }

    fn new(threads: usize) -> Self {
        GridRuntime(TokioRuntime::new(threads))
    }

    fn block_on<F, T>(&mut self, future: F) -> T
    where
        F: Future<Output = T>,
    {
        self.0.block_on(future)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sleep_ends_on_a_tick_boundary_and_never_early() {
        let ms = Duration::from_millis;
        assert_eq!(aligned(ms(0), ms(20)), ms(25));
        assert_eq!(aligned(ms(25), ms(45)), ms(50));
        assert_eq!(aligned(ms(49), ms(50)), ms(50));
        assert_eq!(aligned(ms(49), ms(50) + Duration::from_nanos(1)), ms(75));
    }

    #[test]
    fn yielding_wait_ends_immediately() {
        let now = Duration::from_millis(40);
        assert_eq!(aligned(now, now + YIELD_WAIT_MAX), Duration::ZERO);
        assert_eq!(aligned(now, Duration::from_millis(3)), Duration::ZERO);
    }
}
