//! Limits the memory and the work that uploads take of a node.
//! Invariant: an upload that waits for a slow line or for its turn takes no place of work, and visitors cannot use up the limits of agents.

use node_base::http::problem::Problem;
use node_base::util::client_address::network_of;
use parking_lot::Mutex;
use proto::ids::{SessionId, SiteId};
use proto::log::command::TokenHash;
use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, SemaphorePermit};

/// Bytes of uploads in memory at the same time: of all visitors, and of all agents and API keys.
const VISITORS_BYTES_MAX: usize = 256 << 20;
const AGENTS_BYTES_MAX: usize = 128 << 20;
/// Bytes that an upload counts with before its first byte has arrived. This limits the number of uploads.
const BYTES_MIN: u32 = 64 << 10;
/// Files that are processed and stored at the same time, for visitors and for agents each.
const CONCURRENT_MAX: usize = 8;
/// Longest wait for such a turn.
const QUEUE_TIMEOUT: Duration = Duration::from_secs(30);
/// Uploads of one visitor, agent or API key at the same time. A message can have as many attachments.
const PER_SENDER_MAX: usize = 8;
/// Uploads of visitors from one network address at the same time.
const PER_ADDRESS_MAX: usize = 16;
/// The retry time in the answer when there are too many, in milliseconds.
const RETRY_MS: u64 = 2_000;

/// Who uploads a file.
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

/// What uploads are counted by.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
enum LimitKey {
    Session(SessionId),
    Address(IpAddr),
    Credential(TokenHash),
    /// The visitors of a site, or its agents and keys.
    Site(SiteId, bool),
}

/// The uploads under way of one sender, address or site.
struct InFlight {
    count: usize,
    /// Lets only one of their images wait for the encoder, so that senders and sites take turns.
    queue: Arc<Semaphore>,
}

/// The limits that all uploads of a node share.
pub struct Uploads {
    visitors: Share,
    agents: Share,
    under_way: Mutex<HashMap<LimitKey, InFlight>>,
}

struct Share {
    bytes: Arc<Semaphore>,
    work: Semaphore,
    /// Lets one image be re-encoded at a time: a large one takes a processor and a few hundred MiB.
    encoder: Arc<Semaphore>,
}

impl Share {
    fn new(bytes: usize) -> Share {
        Share {
            bytes: Arc::new(Semaphore::new(bytes)),
            work: Semaphore::new(CONCURRENT_MAX),
            encoder: Arc::new(Semaphore::new(1)),
        }
    }
}

impl Default for Uploads {
    fn default() -> Uploads {
        Uploads {
            visitors: Share::new(VISITORS_BYTES_MAX),
            agents: Share::new(AGENTS_BYTES_MAX),
            under_way: Mutex::default(),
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
    pub fn begin(&self, sender: Sender) -> Result<UploadPermit<'_>, Problem> {
        let (one, address) = match sender {
            Sender::Visitor { session, address } => (LimitKey::Session(session), address.map(network_of)),
            Sender::Agent { credential } => (LimitKey::Credential(credential), None),
        };
        let whose = [Some((one, PER_SENDER_MAX)), address.map(|at| (LimitKey::Address(at), PER_ADDRESS_MAX))];
        let mut room = UploadPermit { uploads: self, sender, counted: Vec::new(), held: None };
        for (whose, most) in whose.into_iter().flatten() {
            if room.count(whose).0 > most {
                return Err(busy("too many concurrent uploads: try again when one has finished"));
            }
        }
        room.reserve_bytes(BYTES_MIN)?;
        Ok(room)
    }
}

/// The resources of one upload. They are given back when this is dropped.
pub struct UploadPermit<'a> {
    uploads: &'a Uploads,
    sender: Sender,
    counted: Vec<LimitKey>,
    held: Option<OwnedSemaphorePermit>,
}

impl<'a> UploadPermit<'a> {
    /// Counts this upload for somebody. Returns the number of their uploads, and their queue.
    fn count(&mut self, whose: LimitKey) -> (usize, Arc<Semaphore>) {
        let mut all = self.uploads.under_way.lock();
        let theirs = all.entry(whose).or_insert_with(|| InFlight { count: 0, queue: Arc::new(Semaphore::new(1)) });
        theirs.count += 1;
        self.counted.push(whose);
        (theirs.count, theirs.queue.clone())
    }

    /// Decodes or encodes an image, when it is the turn of this sender and site.
    /// # Errors
    /// 503: too many images wait, or the node is stopping.
    pub async fn encode<T: Send + 'static>(
        &mut self,
        site: SiteId,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, Problem> {
        let of_sender = self.uploads.under_way.lock()[&self.counted[0]].queue.clone();
        let (_, of_site) = self.count(LimitKey::Site(site, matches!(self.sender, Sender::Visitor { .. })));
        let queues = [of_sender, of_site, self.uploads.share(self.sender).encoder.clone()];
        let waiting = async {
            let mut turns = Vec::new();
            for queue in queues {
                turns.push(queue.acquire_owned().await);
            }
            turns
        };
        let turns = tokio::time::timeout(QUEUE_TIMEOUT, waiting).await;
        let turns = turns.map_err(|_| busy("this node has too many images to process: try again"))?;
        // The turn ends with the work, even if the request has ended before.
        let done = node_base::util::background::run(move || (work(), turns).0).await;
        done.ok_or_else(|| Problem::unavailable("the image could not be processed: try again"))
    }

    /// Reserves memory for bytes that have arrived.
    /// # Errors
    /// 503: other uploads use all the memory for them.
    pub fn reserve_bytes(&mut self, count: u32) -> Result<(), Problem> {
        let bytes = self.uploads.share(self.sender).bytes.clone();
        let more = bytes
            .try_acquire_many_owned(count)
            .map_err(|_| busy("this node is receiving too many uploads: try again"))?;
        match &mut self.held {
            Some(held) => held.merge(more),
            none => *none = Some(more),
        }
        Ok(())
    }

    /// Waits for a turn to process the whole file.
    /// # Errors
    /// 503: no turn was free within half a minute.
    pub async fn turn(&self) -> Result<SemaphorePermit<'a>, Problem> {
        let waiting = self.uploads.share(self.sender).work.acquire();
        let turn = tokio::time::timeout(QUEUE_TIMEOUT, waiting).await.ok().and_then(Result::ok);
        turn.ok_or_else(|| busy("this node has too many files to store: try again"))
    }
}

impl Drop for UploadPermit<'_> {
    fn drop(&mut self) {
        let mut under_way = self.uploads.under_way.lock();
        for whose in &self.counted {
            if let Some(theirs) = under_way.get_mut(whose) {
                theirs.count -= 1;
                if theirs.count == 0 {
                    under_way.remove(whose);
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

    const AGENT: Sender = Sender::Agent { credential: [7; 32] };

    #[test]
    fn one_visitor_and_one_address_have_a_few_uploads_each() {
        let uploads = Uploads::default();
        let open: Vec<_> = (0..PER_SENDER_MAX).map(|_| uploads.begin(visitor(1, "192.0.2.1")).ok().unwrap()).collect();
        assert!(uploads.begin(visitor(1, "192.0.2.1")).is_err(), "one visitor has as many as they can");
        let more: Vec<_> =
            (PER_SENDER_MAX..PER_ADDRESS_MAX).map(|_| uploads.begin(visitor(2, "192.0.2.1")).ok().unwrap()).collect();
        assert!(uploads.begin(visitor(3, "192.0.2.1")).is_err(), "so has the address");
        assert!(uploads.begin(visitor(3, "192.0.2.2")).is_ok() && uploads.begin(AGENT).is_ok());
        drop((open, more));
        assert!(uploads.under_way.lock().is_empty(), "a refused one is not counted either");
        assert!(uploads.begin(visitor(1, "192.0.2.1")).is_ok());
    }

    #[tokio::test]
    async fn one_visitor_s_images_delay_other_visitors_by_one_and_agents_by_none() {
        let (uploads, order) = (Uploads::default(), Arc::new(Mutex::new(Vec::new())));
        let (release, released) = std::sync::mpsc::sync_channel::<()>(1);
        let encode = async |sender, name: &'static str, wait: Option<std::sync::mpsc::Receiver<()>>| {
            let order = order.clone();
            let work = move || {
                wait.iter().for_each(|wait| wait.recv().unwrap());
                order.lock().push(name);
            };
            uploads.begin(sender).ok().unwrap().encode(SiteId(1), work).await.unwrap();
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
    async fn slow_uploads_of_visitors_hold_up_neither_work_nor_agents() {
        let uploads = Uploads::default();
        let mut open = Vec::new();
        // Each has sent almost its whole file, and waits.
        for number in 0.. {
            let from = format!("10.0.{}.{}", number / 250, number % 250);
            let Ok(mut room) = uploads.begin(visitor(number, &from)) else { break };
            if room.reserve_bytes(10 << 20).is_err() {
                break;
            }
            open.push(room);
        }
        assert!(open.len() > 20, "{}", open.len());
        let mut agent = uploads.begin(AGENT).ok().unwrap();
        agent.reserve_bytes(10 << 20).ok().unwrap();
        let _turn = agent.turn().await.ok().unwrap();
        assert!(open[0].turn().await.is_ok(), "who waits for bytes holds no place of work");
    }
}
