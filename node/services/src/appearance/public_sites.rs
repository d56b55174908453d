//! Caches what pages ask about a site, so that visitors do not overload the shard of its desk.
//! Invariant: a change is known here within seconds. While the shard has no leader, the last answer stays in use.

use crate::app::App;
use crate::appearance::widget_view::WidgetView;
use crate::appearance::{Appearance, of_site as appearance_of};
use actix_web::web::Bytes;
use node_base::http::problem::Problem;
use parking_lot::Mutex;
use proto::ids::{AgentId, SiteId};
use std::collections::HashMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// How long an answer is used before it is read again.
const CACHE_TTL: Duration = Duration::from_secs(3);
/// How long the usual time to an answer is used before it is computed again.
const REPLY_TIME_TTL: Duration = Duration::from_secs(600);
const QUESTIONS_TTL: Duration = Duration::from_secs(30);
/// Most sites in the cache. Others are read each time.
const SITES_MAX: usize = 10_000;
/// Most pictures in the cache, of up to 36 KiB each.
const PICTURES_MAX: usize = 512;

/// Cached answers by site, each with the time at which it was read.
struct Recent<T> {
    known: Mutex<HashMap<SiteId, (Instant, Arc<T>)>>,
    keep: Duration,
}

impl<T> Recent<T> {
    fn new(keep: Duration) -> Recent<T> {
        Recent { known: Mutex::default(), keep }
    }

    /// The cached answer, or the result of `ask` when there is none or it is too old. If `ask` fails, the old answer is used.
    async fn get(&self, site: SiteId, ask: impl Future<Output = Result<T, Problem>>) -> Result<Arc<T>, Problem> {
        let last = match self.known.lock().get_mut(&site) {
            Some((at, value)) if at.elapsed() < self.keep => return Ok(value.clone()),
            Some((at, value)) => {
                // One request reads again; the others use the old answer meanwhile.
                *at = Instant::now();
                Some(value.clone())
            }
            None => None,
        };
        match ask.await {
            Ok(value) => Ok(self.put(site, Arc::new(value))),
            Err(problem) => last.ok_or(problem),
        }
    }

    fn put(&self, site: SiteId, value: Arc<T>) -> Arc<T> {
        let mut known = self.known.lock();
        if known.len() >= SITES_MAX {
            known.retain(|_, (at, _)| at.elapsed() < self.keep);
        }
        if known.len() < SITES_MAX {
            known.insert(site, (Instant::now(), value.clone()));
        }
        value
    }

    fn forget(&self, site: SiteId) {
        self.known.lock().remove(&site);
    }
}

/// What this node has cached about sites for their visitors.
pub struct PublicSites {
    appearances: Recent<Appearance>,
    widgets: Recent<WidgetView>,
    /// The usual time to an answer, in minutes.
    paces: Recent<Option<u64>>,
    /// The questions to suggest, as JSON.
    questions: Recent<Bytes>,
    pictures: Mutex<HashMap<(AgentId, u64), Bytes>>,
}

impl Default for PublicSites {
    fn default() -> PublicSites {
        PublicSites {
            appearances: Recent::new(CACHE_TTL),
            widgets: Recent::new(CACHE_TTL),
            paces: Recent::new(REPLY_TIME_TTL),
            questions: Recent::new(QUESTIONS_TTL),
            pictures: Mutex::default(),
        }
    }
}

impl PublicSites {
    /// How a site looks, and which pages may embed its widget.
    /// # Errors
    /// Nothing is cached, and the shard of the desk has no leader.
    pub async fn appearance(&self, app: &App, site: SiteId) -> Result<Arc<Appearance>, Problem> {
        self.appearances.get(site, appearance_of(app, site)).await
    }

    pub async fn widget(
        &self,
        site: SiteId,
        ask: impl Future<Output = Result<WidgetView, Problem>>,
    ) -> Result<Arc<WidgetView>, Problem> {
        self.widgets.get(site, ask).await
    }

    pub async fn questions(
        &self,
        site: SiteId,
        ask: impl Future<Output = Result<Bytes, Problem>>,
    ) -> Result<Arc<Bytes>, Problem> {
        self.questions.get(site, ask).await
    }

    pub async fn pace(&self, site: SiteId, ask: impl Future<Output = Result<Option<u64>, Problem>>) -> Option<u64> {
        self.paces.get(site, ask).await.ok().and_then(|pace| *pace)
    }

    /// Drops the cached answers after a change at this node.
    pub fn forget(&self, site: SiteId) {
        self.appearances.forget(site);
        self.widgets.forget(site);
    }

    pub fn picture(&self, of: (AgentId, u64)) -> Option<Bytes> {
        self.pictures.lock().get(&of).cloned()
    }

    pub fn cache_picture(&self, of: (AgentId, u64), bytes: Bytes) {
        let mut pictures = self.pictures.lock();
        if pictures.len() >= PICTURES_MAX {
            pictures.clear();
        }
        pictures.insert(of, bytes);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SITE: SiteId = SiteId(1);

    fn away() -> Problem {
        Problem::unavailable("no leader")
    }

    #[actix_web::test]
    async fn what_is_known_stays_in_use_while_nobody_answers_and_is_asked_anew_once_forgotten() {
        let fresh = Recent::new(Duration::from_secs(60));
        assert!(fresh.get(SITE, async { Err::<u32, _>(away()) }).await.is_err());
        assert_eq!(*fresh.get(SITE, async { Ok(1) }).await.unwrap(), 1);
        assert_eq!(*fresh.get(SITE, async { Ok(2) }).await.unwrap(), 1);
        fresh.forget(SITE);
        assert_eq!(*fresh.get(SITE, async { Ok(3) }).await.unwrap(), 3);
        let old = Recent::new(Duration::ZERO);
        assert_eq!(*old.get(SITE, async { Ok(1) }).await.unwrap(), 1);
        assert_eq!(*old.get(SITE, async { Err(away()) }).await.unwrap(), 1);
        assert_eq!(*old.get(SITE, async { Ok(2) }).await.unwrap(), 2);
    }
}
