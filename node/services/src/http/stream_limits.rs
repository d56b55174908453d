//! Divides the event streams and exports that a node can serve among sites.
//! Invariant: a site with few streams can open another one, however many the other sites have.

use parking_lot::Mutex;
use proto::ids::SiteId;
use std::collections::HashMap;
use std::sync::Arc;
use tokio::sync::Semaphore;

/// The maximum streams that operators can have open on a node, for events and settings together.
const OPERATOR_STREAMS_MAX: usize = 32;
/// The maximum streams that sites can have open on a node.
const STREAMS_MAX: usize = 2_000;
/// The maximum ZIP exports that a node sends at a time. Each keeps a page of events in memory.
const EXPORTS_MAX: usize = 16;

/// The separate limits for the streams of sites and of operators, and for exports.
pub struct StreamLimits {
    pub sites: Arc<StreamLimiter>,
    pub operators: Arc<Semaphore>,
    pub exports: Arc<StreamLimiter>,
}

impl Default for StreamLimits {
    fn default() -> StreamLimits {
        StreamLimits {
            sites: StreamLimiter::new(STREAMS_MAX),
            operators: Arc::new(Semaphore::new(OPERATOR_STREAMS_MAX)),
            exports: StreamLimiter::new(EXPORTS_MAX),
        }
    }
}

/// How many streams each site has open.
#[derive(Debug)]
pub struct StreamLimiter {
    streams_max: usize,
    open: Mutex<HashMap<SiteId, usize>>,
}

/// One open stream. Dropping this makes room for another.
#[derive(Debug)]
pub struct StreamPermit {
    limiter: Arc<StreamLimiter>,
    site: SiteId,
}

impl StreamLimiter {
    pub fn new(streams_max: usize) -> Arc<StreamLimiter> {
        Arc::new(StreamLimiter { streams_max, open: Mutex::default() })
    }

    /// Allows a stream if the site has fewer open streams than the node has free slots. A single site gets up to half,
    /// two equally busy ones a third each.
    pub fn take(self: &Arc<Self>, site: SiteId) -> Option<StreamPermit> {
        let mut open = self.open.lock();
        let free = self.streams_max - open.values().sum::<usize>();
        let site_streams = open.entry(site).or_default();
        if *site_streams >= free {
            if *site_streams == 0 {
                open.remove(&site);
            }
            return None;
        }
        *site_streams += 1;
        Some(StreamPermit { limiter: self.clone(), site })
    }
}

impl Drop for StreamPermit {
    fn drop(&mut self) {
        let mut open = self.limiter.open.lock();
        if let Some(site_streams) = open.get_mut(&self.site) {
            *site_streams -= 1;
            if *site_streams == 0 {
                open.remove(&self.site);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn site_with_many_streams_leaves_room_for_others() {
        let limiter = StreamLimiter::new(STREAMS_MAX);
        let take_all = |site: u32| -> Vec<StreamPermit> { std::iter::from_fn(|| limiter.take(SiteId(site))).collect() };
        let (one, two, three) = (take_all(1), take_all(2), take_all(3));
        assert_eq!((one.len(), two.len(), three.len()), (1_000, 500, 250));
        drop(one);
        assert!(limiter.take(SiteId(2)).is_some(), "a released stream can be reused");
        drop((two, three));
        assert!(limiter.open.lock().is_empty());
    }
}
