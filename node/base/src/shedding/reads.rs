//! Limits the reads of lists and conversations that an overloaded node runs at once, so that messages go first.
//! Invariant: a node at level 0 neither delays nor refuses a read.

use super::{ShedError, Work, is_shed};
use std::time::Duration;
use tokio::sync::{Semaphore, SemaphorePermit};

/// The maximum number of reads that run at once.
const RUNNING_MAX: usize = 64;
/// The maximum number of reads that wait for their turn. Further ones are refused at once.
const WAITING_MAX: usize = 1_024;
/// How long a read waits for its turn. The console's first requests arrive in a burst, which must not be refused.
const WAIT_MAX: Duration = Duration::from_secs(2);
/// The console retries a read by itself only after so short a delay (`web/api/site-api.ts`).
const RETRY_AFTER: Duration = Duration::from_secs(1);

static READS: ReadLimit = ReadLimit::new(RUNNING_MAX, WAITING_MAX);

/// Waits for a read's turn, which lasts until the result is dropped.
/// # Errors
/// The node is overloaded, and too many reads are ahead of this one.
pub async fn admit_read() -> Result<Option<SemaphorePermit<'static>>, ShedError> {
    READS.admit(is_shed(Work::UnlimitedReads)).await
}

struct ReadLimit {
    running: Semaphore,
    waiting: Semaphore,
}

impl ReadLimit {
    const fn new(running_max: usize, waiting_max: usize) -> ReadLimit {
        ReadLimit { running: Semaphore::const_new(running_max), waiting: Semaphore::const_new(waiting_max) }
    }

    async fn admit(&self, is_overloaded: bool) -> Result<Option<SemaphorePermit<'_>>, ShedError> {
        if !is_overloaded {
            return Ok(None);
        }
        let _place = self.waiting.try_acquire().map_err(|_| ShedError::counted(RETRY_AFTER))?;
        match tokio::time::timeout(WAIT_MAX, self.running.acquire()).await {
            Ok(Ok(turn)) => Ok(Some(turn)),
            _ => Err(ShedError::counted(RETRY_AFTER)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::http::problem::Problem;
    use actix_web::ResponseError;
    use futures_util::FutureExt;

    #[tokio::test(start_paused = true)]
    async fn node_that_is_not_overloaded_has_no_limit() {
        let limit = ReadLimit::new(0, 0);
        assert!(matches!(limit.admit(false).now_or_never(), Some(Ok(None))));
    }

    #[tokio::test(start_paused = true)]
    async fn reads_wait_in_order_and_a_full_queue_refuses_at_once() {
        let limit = ReadLimit::new(1, 2);
        let running = limit.admit(true).await.unwrap();
        let mut first = Box::pin(limit.admit(true));
        let mut second = Box::pin(limit.admit(true));
        assert!((&mut first).now_or_never().is_none() && (&mut second).now_or_never().is_none());
        assert!(matches!(limit.admit(true).now_or_never(), Some(Err(_))));

        drop(running);
        assert!((&mut second).now_or_never().is_none());
        let running = first.await.unwrap();
        assert!((&mut second).now_or_never().is_none());
        drop(running);
        assert!(second.await.unwrap().is_some());
    }

    #[tokio::test(start_paused = true)]
    async fn read_without_a_turn_gets_503_and_frees_its_place() {
        let limit = ReadLimit::new(1, 1);
        let running = limit.admit(true).await.unwrap();
        let problem = Problem::from(limit.admit(true).await.unwrap_err());
        assert_eq!((problem.status, problem.retry_after_ms), (503, Some(1_000)));
        assert_eq!(problem.kind, "urn:everdesk:problem:overloaded");
        assert_eq!(problem.error_response().headers().get("retry-after").unwrap(), "1");
        // This one is cancelled while it waits.
        assert!(limit.admit(true).now_or_never().is_none());
        drop(running);
        assert!(limit.admit(true).await.unwrap().is_some());
    }
}
