//! Caches a site's public data, so that visitors do not overload the shard of its desk.
//! Invariant: a change appears here within seconds. While the shard has no leader, the last value stays in use.

use crate::app::App;
use crate::appearance::widget_view::WidgetView;
use crate::appearance::{Appearance, last_known};
use actix_web::web::Bytes;
use node_base::http::problem::Problem;
use parking_lot::Mutex;
use proto::ids::{AgentId, SiteId};
use std::collections::HashMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// How long a cached value is used before it is read again.
const CACHE_TTL: Duration = Duration::from_secs(3);
/// How long the typical reply time is cached.
const REPLY_TIME_TTL: Duration = Duration::from_secs(600);
const QUESTIONS_TTL: Duration = Duration::from_secs(30);
/// The maximum number of cached sites. Others are read on every request.
const SITES_MAX: usize = 10_000;
/// The maximum number of cached pictures, of up to 36 KiB each.
const PICTURES_MAX: usize = 512;

/// Cached values by site, each with the time at which it was read.
struct SiteCache<T> {
    entries: Mutex<HashMap<SiteId, (Instant, Arc<T>)>>,
    ttl: Duration,
}

impl<T> SiteCache<T> {
    fn new(ttl: Duration) -> SiteCache<T> {
        SiteCache { entries: Mutex::default(), ttl }
    }

    /// Returns the cached value, or the result of `load` if it is missing or stale. If `load` fails, the stale value is
    /// used.
    async fn get(&self, site: SiteId, load: impl Future<Output = Result<T, Problem>>) -> Result<Arc<T>, Problem> {
        let last = match self.entries.lock().get_mut(&site) {
            Some((at, value)) if at.elapsed() < self.ttl => return Ok(value.clone()),
            Some((at, value)) => {
                // One request reloads the value, and the others use the stale one in the meantime.
                *at = Instant::now();
                Some(value.clone())
            }
            None => None,
        };
        match load.await {
            Ok(value) => Ok(self.put(site, Arc::new(value))),
            Err(problem) => last.ok_or(problem),
        }
    }

    /// The cached value, however old it is.
    fn peek(&self, site: SiteId) -> Option<Arc<T>> {
        self.entries.lock().get(&site).map(|(_, value)| value.clone())
    }

    fn put(&self, site: SiteId, value: Arc<T>) -> Arc<T> {
        let mut entries = self.entries.lock();
        if entries.len() >= SITES_MAX {
            entries.retain(|_, (at, _)| at.elapsed() < self.ttl);
        }
        if entries.len() < SITES_MAX {
            entries.insert(site, (Instant::now(), value.clone()));
        }
        value
    }

    fn forget(&self, site: SiteId) {
        self.entries.lock().remove(&site);
    }
}

/// This node's cache of the site data that visitors request.
pub struct PublicSites {
    appearances: SiteCache<Appearance>,
    widgets: SiteCache<WidgetView>,
    /// The typical reply time, in minutes.
    reply_times: SiteCache<Option<u64>>,
    /// The questions to suggest, as JSON.
    questions: SiteCache<Bytes>,
    pictures: Mutex<HashMap<(AgentId, u64), Bytes>>,
}

impl Default for PublicSites {
    fn default() -> PublicSites {
        PublicSites {
            appearances: SiteCache::new(CACHE_TTL),
            widgets: SiteCache::new(CACHE_TTL),
            reply_times: SiteCache::new(REPLY_TIME_TTL),
            questions: SiteCache::new(QUESTIONS_TTL),
            pictures: Mutex::default(),
        }
    }
}

impl PublicSites {
    /// A site's appearance, including the origins that may embed its widget.
    /// # Errors
    /// Nothing is cached, and no replica of the desk responds.
    pub async fn appearance(&self, app: &App, site: SiteId) -> Result<Arc<Appearance>, Problem> {
        let load = async { last_known::of_site(app, site, self.appearances.peek(site).as_deref()).await };
        self.appearances.get(site, load).await
    }

    pub async fn widget(
        &self,
        site: SiteId,
        load: impl Future<Output = Result<WidgetView, Problem>>,
    ) -> Result<Arc<WidgetView>, Problem> {
        self.widgets.get(site, load).await
    }

    pub async fn questions(
        &self,
        site: SiteId,
        load: impl Future<Output = Result<Bytes, Problem>>,
    ) -> Result<Arc<Bytes>, Problem> {
        self.questions.get(site, load).await
    }

    pub async fn reply_time(
        &self,
        site: SiteId,
        load: impl Future<Output = Result<Option<u64>, Problem>>,
    ) -> Option<u64> {
        self.reply_times.get(site, load).await.ok().and_then(|reply_time| *reply_time)
    }

    /// Invalidates the cached widget after a change on this node.
    pub fn forget(&self, site: SiteId) {
        self.widgets.forget(site);
    }

    /// Reloads the appearance after a change on this node. An empty cache could be filled from a replica that is behind.
    pub async fn reload(&self, app: &App, site: SiteId) {
        if let Ok(appearance) = super::of_site(app, site).await {
            self.appearances.put(site, Arc::new(appearance));
        }
        self.questions.forget(site);
        self.forget(site);
    }

    pub fn picture(&self, key: (AgentId, u64)) -> Option<Bytes> {
        self.pictures.lock().get(&key).cloned()
    }

    pub fn cache_picture(&self, key: (AgentId, u64), bytes: Bytes) {
        let mut pictures = self.pictures.lock();
        if pictures.len() >= PICTURES_MAX {
            pictures.clear();
        }
        pictures.insert(key, bytes);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SITE: SiteId = SiteId(1);

    fn no_leader() -> Problem {
        Problem::unavailable("no leader")
    }

    #[actix_web::test]
    async fn stale_value_survives_errors_and_reloads_after_invalidation() {
        let fresh = SiteCache::new(Duration::from_secs(60));
        assert!(fresh.get(SITE, async { Err::<u32, _>(no_leader()) }).await.is_err());
        assert_eq!(*fresh.get(SITE, async { Ok(1) }).await.unwrap(), 1);
        assert_eq!(*fresh.get(SITE, async { Ok(2) }).await.unwrap(), 1);
        fresh.forget(SITE);
        assert_eq!(*fresh.get(SITE, async { Ok(3) }).await.unwrap(), 3);
        let old = SiteCache::new(Duration::ZERO);
        assert_eq!(*old.get(SITE, async { Ok(1) }).await.unwrap(), 1);
        assert_eq!(*old.get(SITE, async { Err(no_leader()) }).await.unwrap(), 1);
        assert_eq!(*old.get(SITE, async { Ok(2) }).await.unwrap(), 2);
    }
}
