//! Limits the memory and CPU that uploads use on a node.
//! Invariant: an upload holds no processing slot while it waits for a slow connection or in a queue, and visitors
//! cannot use up the limits of agents.

use super::cpu_budget::CpuBudget;
use crate::site_share::fits_share;
use node_base::http::problem::Problem;
use node_base::telemetry::cpu_time::thread_time;
use node_base::util::background;
use node_base::util::client_address::network_of;
use parking_lot::Mutex;
use proto::ids::{SessionId, SiteId};
use proto::log::command::TokenHash;
use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::{Semaphore, SemaphorePermit};

/// The maximum bytes of uploads in memory: for all visitors, and for all agents and API keys.
const VISITORS_BYTES_MAX: usize = 256 << 20;
const AGENTS_BYTES_MAX: usize = 128 << 20;
/// The bytes reserved for an upload before its first byte arrives. This limits the number of uploads.
const BYTES_MIN: u32 = 64 << 10;
/// The maximum number of files being processed and stored, separately for visitors and for agents.
const CONCURRENT_MAX: usize = 8;
/// The maximum wait for a processing slot.
const QUEUE_TIMEOUT: Duration = Duration::from_secs(30);
/// The maximum concurrent uploads of one visitor, agent or API key. A message can have this many attachments.
const PER_SENDER_MAX: usize = 8;
/// The maximum concurrent uploads of visitors from one network address.
const PER_ADDRESS_MAX: usize = 16;
/// The retry delay that is returned when there are too many uploads, in milliseconds.
const RETRY_MS: u64 = 2_000;

/// The sender of an upload.
#[derive(Debug, Clone, Copy)]
pub enum Sender {
    Visitor {
        session: SessionId,
        address: Option<IpAddr>,
    },
    /// An agent or an API key.
    Agent {
        credential: TokenHash,
    },
}

/// The key under which uploads are counted.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
enum LimitKey {
    Session(SessionId),
    Address(IpAddr),
    Credential(TokenHash),
    /// The visitors of a site, or its agents and keys.
    Site(SiteId, bool),
}

/// The uploads in progress of one sender, address or site.
struct InFlight {
    count: usize,
    /// Admits one image per key to the encoder's queue, so that senders and sites take turns.
    queue: Arc<Semaphore>,
}

/// The limits that all uploads of a node share.
pub struct Uploads {
    visitors: Share,
    agents: Share,
    in_flight: Mutex<HashMap<LimitKey, InFlight>>,
}

struct Share {
    bytes_max: usize,
    /// The bytes in memory, by site.
    held: Mutex<HashMap<SiteId, usize>>,
    work: Semaphore,
    /// Only one image is re-encoded at a time, because a large one takes a core and a few hundred MiB.
    encoder: Arc<Semaphore>,
    small_images: Arc<CpuBudget>,
}

impl Share {
    fn new(bytes_max: usize) -> Share {
        Share {
            bytes_max,
            held: Mutex::default(),
            work: Semaphore::new(CONCURRENT_MAX),
            encoder: Arc::new(Semaphore::new(1)),
            small_images: Arc::default(),
        }
    }
}

impl Default for Uploads {
    fn default() -> Uploads {
        Uploads {
            visitors: Share::new(VISITORS_BYTES_MAX),
            agents: Share::new(AGENTS_BYTES_MAX),
            in_flight: Mutex::default(),
        }
    }
}

impl Uploads {
    fn share(&self, sender: Sender) -> &Share {
        if matches!(sender, Sender::Visitor { .. }) { &self.visitors } else { &self.agents }
    }

    /// Counts an upload until the returned [`UploadPermit`] is dropped.
    /// # Errors
    /// 503: the sender, their address or this node has too many uploads.
    pub fn begin(&self, site: SiteId, sender: Sender) -> Result<UploadPermit<'_>, Problem> {
        let (sender_key, address) = match sender {
            Sender::Visitor { session, address } => (LimitKey::Session(session), address.map(network_of)),
            Sender::Agent { credential } => (LimitKey::Credential(credential), None),
        };
        let limits = [Some((sender_key, PER_SENDER_MAX)), address.map(|at| (LimitKey::Address(at), PER_ADDRESS_MAX))];
        let mut permit = UploadPermit { uploads: self, site, sender, counted: Vec::new(), bytes: 0 };
        for (key, limit) in limits.into_iter().flatten() {
            if permit.count(key).0 > limit {
                return Err(busy("too many concurrent uploads: try again when one has finished"));
            }
        }
        permit.reserve_bytes(BYTES_MIN)?;
        Ok(permit)
    }
}

/// The resources of one upload. They are released on drop.
pub struct UploadPermit<'a> {
    uploads: &'a Uploads,
    site: SiteId,
    sender: Sender,
    counted: Vec<LimitKey>,
    bytes: usize,
}

impl<'a> UploadPermit<'a> {
    /// Counts this upload under a key. Returns the key's number of uploads and its queue.
    fn count(&mut self, key: LimitKey) -> (usize, Arc<Semaphore>) {
        let mut all = self.uploads.in_flight.lock();
        let entry = all.entry(key).or_insert_with(|| InFlight { count: 0, queue: Arc::new(Semaphore::new(1)) });
        entry.count += 1;
        self.counted.push(key);
        (entry.count, entry.queue.clone())
    }

    /// Waits for the turn of this sender and site, then decodes or encodes an image. Small images run at normal
    /// priority while the CPU budget lasts, because a low-priority thread would cause a backlog on a busy node.
    /// # Errors
    /// 503: too many images are waiting, or the node is stopping.
    pub async fn encode<T: Send + 'static>(
        &mut self,
        site: SiteId,
        is_small: bool,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, Problem> {
        let sender_queue = self.uploads.in_flight.lock()[&self.counted[0]].queue.clone();
        let (_, site_queue) = self.count(LimitKey::Site(site, matches!(self.sender, Sender::Visitor { .. })));
        let queues = [sender_queue, site_queue, self.uploads.share(self.sender).encoder.clone()];
        let waiting = async {
            let mut turns = Vec::new();
            for queue in queues {
                turns.push(queue.acquire_owned().await);
            }
            turns
        };
        let turns = tokio::time::timeout(QUEUE_TIMEOUT, waiting).await;
        let turns = turns.map_err(|_| busy("this node has too many images to process: try again"))?;
        // The permits are held until the work ends, even if the request ends earlier.
        let budget = self.uploads.share(self.sender).small_images.clone();
        let done = if is_small && budget.has_room(Instant::now()) {
            let charged = move || {
                let result = work();
                // The thread was started for this image, so all of its CPU time is charged to the budget.
                budget.charge(thread_time(), Instant::now());
                drop(turns);
                result
            };
            background::run_at_normal_priority(charged).await
        } else {
            background::run(move || (work(), turns).0).await
        };
        done.ok_or_else(|| Problem::unavailable("the image could not be processed: try again"))
    }

    /// Reserves memory for bytes that have arrived.
    /// # Errors
    /// 503: other uploads are using the whole memory budget, or the site's share of it.
    pub fn reserve_bytes(&mut self, count: u32) -> Result<(), Problem> {
        let (share, count) = (self.uploads.share(self.sender), count as usize);
        let mut held = share.held.lock();
        let (own, total) = (held.get(&self.site).copied().unwrap_or(0) + count, held.values().sum::<usize>() + count);
        if !fits_share(own, total, share.bytes_max) {
            return Err(busy("this node is receiving too many uploads: try again"));
        }
        held.insert(self.site, own);
        self.bytes += count;
        metrics::gauge!("chat_attachment_buffer_bytes").increment(count as f64);
        Ok(())
    }

    /// Releases the memory of reserved bytes that have been stored.
    pub fn release_bytes(&mut self, count: usize) {
        let mut held = self.uploads.share(self.sender).held.lock();
        if let Some(own) = held.remove(&self.site).filter(|own| *own > count) {
            held.insert(self.site, own - count);
        }
        self.bytes -= count;
        metrics::gauge!("chat_attachment_buffer_bytes").decrement(count as f64);
    }

    /// Waits for a slot to process a whole file, or one chunk of a streamed one.
    /// # Errors
    /// 503: no slot became free within 30 seconds.
    pub async fn turn(&self) -> Result<SemaphorePermit<'a>, Problem> {
        let waiting = self.uploads.share(self.sender).work.acquire();
        let turn = tokio::time::timeout(QUEUE_TIMEOUT, waiting).await.ok().and_then(Result::ok);
        turn.ok_or_else(|| busy("this node has too many files to store: try again"))
    }
}

impl Drop for UploadPermit<'_> {
    fn drop(&mut self) {
        self.release_bytes(self.bytes);
        let mut in_flight = self.uploads.in_flight.lock();
        for key in &self.counted {
            if let Some(entry) = in_flight.get_mut(key) {
                entry.count -= 1;
                if entry.count == 0 {
                    in_flight.remove(key);
                }
            }
        }
    }
}

fn busy(text: &'static str) -> Problem {
    metrics::counter!("chat_attachments_refused_total").increment(1);
    Problem { retry_after_ms: Some(RETRY_MS), ..Problem::unavailable(text) }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn visitor(session: u128, address: &str) -> Sender {
        Sender::Visitor { session: SessionId(session), address: Some(address.parse().unwrap()) }
    }

    const SITE: SiteId = SiteId(1);
    const AGENT: Sender = Sender::Agent { credential: [7; 32] };

    #[test]
    fn concurrent_uploads_are_limited_per_visitor_and_address() {
        let uploads = Uploads::default();
        let open: Vec<_> =
            (0..PER_SENDER_MAX).map(|_| uploads.begin(SITE, visitor(1, "192.0.2.1")).ok().unwrap()).collect();
        assert!(uploads.begin(SITE, visitor(1, "192.0.2.1")).is_err(), "the visitor is at the limit");
        let more: Vec<_> = (PER_SENDER_MAX..PER_ADDRESS_MAX)
            .map(|_| uploads.begin(SITE, visitor(2, "192.0.2.1")).ok().unwrap())
            .collect();
        assert!(uploads.begin(SITE, visitor(3, "192.0.2.1")).is_err(), "the address is at the limit");
        assert!(uploads.begin(SITE, visitor(3, "192.0.2.2")).is_ok() && uploads.begin(SITE, AGENT).is_ok());
        drop((open, more));
        assert!(uploads.in_flight.lock().is_empty(), "a refused upload is not counted");
        assert!(uploads.begin(SITE, visitor(1, "192.0.2.1")).is_ok());
    }

    #[tokio::test]
    async fn image_flood_delays_visitors_by_one_image_and_agents_by_none() {
        let (uploads, order) = (Uploads::default(), Arc::new(Mutex::new(Vec::new())));
        let (release, released) = std::sync::mpsc::sync_channel::<()>(1);
        let encode = async |sender, name: &'static str, wait: Option<std::sync::mpsc::Receiver<()>>| {
            let order = order.clone();
            let work = move || {
                wait.iter().for_each(|wait| wait.recv().unwrap());
                order.lock().push(name);
            };
            uploads.begin(SITE, sender).ok().unwrap().encode(SiteId(1), false, work).await.unwrap();
        };
        let flood = visitor(1, "192.0.2.1");
        let agent = async {
            encode(AGENT, "agent", None).await;
            release.send(()).unwrap();
        };
        let other = encode(visitor(2, "192.0.2.2"), "other", None);
        tokio::join!(encode(flood, "first", Some(released)), encode(flood, "second", None), other, agent);
        assert_eq!(*order.lock(), ["agent", "first", "other", "second"]);
    }

    #[tokio::test]
    async fn slow_visitor_uploads_block_no_processing_agents_or_other_sites() {
        let uploads = Uploads::default();
        let mut open = Vec::new();
        // Each visitor sends almost the whole file and then stalls.
        for number in 0.. {
            let from = format!("10.0.{}.{}", number / 250, number % 250);
            let Ok(mut permit) = uploads.begin(SITE, visitor(number, &from)) else { break };
            if permit.reserve_bytes(10 << 20).is_err() {
                break;
            }
            open.push(permit);
        }
        assert!(open.len() == 19, "{}", open.len());
        let mut other_site = uploads.begin(SiteId(2), visitor(1_000, "192.0.2.1")).ok().unwrap();
        assert!(other_site.reserve_bytes(10 << 20).is_ok(), "one site cannot use the whole budget");
        let mut agent = uploads.begin(SITE, AGENT).ok().unwrap();
        agent.reserve_bytes(10 << 20).ok().unwrap();
        let _turn = agent.turn().await.ok().unwrap();
        assert!(open[0].turn().await.is_ok(), "a slow upload holds no processing slot");
    }
}
