//! Shares one computation of a site-wide answer among the requests that accept a slightly older one.
//! Invariant: a result is never older than the request allows, measured from the start of its computation. Only one
//! computation runs at a time.

use node_base::http::problem::Problem;
use parking_lot::Mutex;
use proto::ids::SiteId;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// The highest age that a request may accept.
pub(crate) const AGE_MAX: Duration = Duration::from_secs(1);

/// When the last computation began, and its result. Errors are shared too, or waiting requests would time out in turn.
type Entry<T> = Arc<tokio::sync::Mutex<Option<(Instant, Result<Arc<T>, Problem>)>>>;

/// The latest answer of each site. Use it only in handlers, which run after the access check.
pub(crate) struct SiteCache<T>(Mutex<BTreeMap<SiteId, Entry<T>>>);

impl<T> SiteCache<T> {
    pub(crate) const fn new() -> Self {
        SiteCache(Mutex::new(BTreeMap::new()))
    }

    /// Returns a recent answer, or the result of `compute`. Without `max_age`, the cache is not used.
    pub(crate) async fn get(
        &self,
        site: SiteId,
        max_age: Option<Duration>,
        compute: impl Future<Output = Result<T, Problem>>,
    ) -> Result<Arc<T>, Problem> {
        let Some(max_age) = max_age else { return compute.await.map(Arc::new) };
        let (asked, entry) = (Instant::now(), self.entry(site));
        let mut latest = entry.lock().await;
        if let Some((began, answer)) = latest.as_ref()
            && *began + max_age > asked
        {
            return answer.clone();
        }
        let began = Instant::now();
        let answer = compute.await.map(Arc::new);
        *latest = Some((began, answer.clone()));
        answer
    }

    fn entry(&self, site: SiteId) -> Entry<T> {
        let mut entries = self.0.lock();
        if !entries.contains_key(&site) {
            entries.retain(|_, entry| Arc::strong_count(entry) > 1 || is_recent(entry));
        }
        entries.entry(site).or_default().clone()
    }
}

fn is_recent<T>(entry: &Entry<T>) -> bool {
    entry.try_lock().is_ok_and(|latest| latest.as_ref().is_some_and(|(began, _)| began.elapsed() < AGE_MAX))
}

/// Checks the parameter `max_age_ms`. Returns `None` if the request needs a new answer.
pub(crate) fn max_age(max_age_ms: Option<u64>) -> Result<Option<Duration>, Problem> {
    match max_age_ms.map(Duration::from_millis) {
        Some(age) if age > AGE_MAX => Err(Problem::bad_request("max_age_ms must be 0 to 1000")),
        age => Ok(age.filter(|age| !age.is_zero())),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures_util::future::join_all;
    use std::cell::Cell;

    #[tokio::test]
    async fn requests_share_an_answer_only_within_their_site_and_age() {
        let (cache, computed) = (SiteCache::<u64>::new(), Cell::new(0));
        let compute = async || {
            tokio::task::yield_now().await;
            computed.set(computed.get() + 1);
            Ok::<u64, Problem>(computed.get())
        };
        let hour = Some(Duration::from_secs(3_600));
        let answers = join_all((0..100).map(|_| cache.get(SiteId(1), hour, compute()))).await;
        assert!(answers.into_iter().all(|answer| *answer.unwrap() == 1));
        assert_eq!(*cache.get(SiteId(1), None, compute()).await.unwrap(), 2);
        assert_eq!(*cache.get(SiteId(1), Some(Duration::ZERO), compute()).await.unwrap(), 3);
        assert_eq!(*cache.get(SiteId(2), hour, compute()).await.unwrap(), 4);
        assert!(max_age(Some(1_001)).is_err() && max_age(Some(0)).unwrap().is_none());
    }
}
