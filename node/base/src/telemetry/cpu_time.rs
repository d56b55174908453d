//! Charges the CPU time of requests to their site and agent. Shared work, such as replication, is not charged.
//! Invariant: usage is tracked for at most `ACCOUNTS_MAX` sites and agents, and at most `REPORTED_MAX` sites and agents
//! are reported.

use lru::LruCache;
use parking_lot::Mutex;
use proto::ids::{AgentId, SiteId};
use serde::{Deserialize, Serialize};
use std::cell::Cell;
use std::num::NonZeroUsize;
use std::sync::LazyLock;
use std::time::{Duration, Instant};
use utoipa::ToSchema;

const ACCOUNTS_MAX: NonZeroUsize = NonZeroUsize::new(4_096).expect("not zero");
const REPORTED_MAX: usize = 20;
/// One in this many socket frames is measured, because reading a thread's CPU clock is a system call.
const SAMPLE_EVERY: u32 = 64;
/// The time constant of the moving average.
const AVERAGE_OVER_S: f64 = 60.0;

static ACCOUNTS: LazyLock<Mutex<Accounts>> = LazyLock::new(Mutex::default);

/// A site, and the agent if the work is for one.
pub type Owner = (SiteId, Option<AgentId>);

/// The CPU time that one node has used for a site or an agent.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = CpuUse)]
pub struct CpuUsage {
    #[schema(value_type = String, example = "site1")]
    pub site: SiteId,
    /// Null for the whole site, which includes its agents.
    #[schema(value_type = Option<String>, example = "a1")]
    pub agent: Option<AgentId>,
    /// The total since the node started.
    pub seconds: f64,
    /// The average over about a minute. 1 means one fully busy core.
    pub cores: f64,
}

/// Runs `work` and charges its CPU time.
pub fn measure<T>(owner: Owner, work: impl FnOnce() -> T) -> T {
    let started = thread_time();
    let result = work();
    charge(owner, thread_time().saturating_sub(started));
    result
}

/// Like [`measure`], for every poll of a future. Tasks that it spawns are not included.
pub async fn measure_future<F: Future + Unpin>(owner: Owner, mut work: F) -> F::Output {
    std::future::poll_fn(|context| measure(owner, || std::pin::Pin::new(&mut work).poll(context))).await
}

/// The measurement of one socket frame, which represents `SAMPLE_EVERY` frames. It must end on the thread where it
/// began.
pub struct FrameSample(Duration);

impl FrameSample {
    /// `None` for most frames.
    pub fn begin() -> Option<FrameSample> {
        thread_local!(static PHASE: Cell<u32> = const { Cell::new(0) });
        // A golden-ratio step has no short cycle, so clients that send in a fixed rotation are all sampled.
        let phase = PHASE.get().wrapping_add(0x9e37_79b9);
        PHASE.set(phase);
        (phase <= u32::MAX / SAMPLE_EVERY).then(|| FrameSample(thread_time()))
    }

    pub fn end(self, owner: Owner) {
        charge(owner, thread_time().saturating_sub(self.0) * SAMPLE_EVERY);
    }
}

/// The busiest sites, then the busiest agents.
pub fn busiest() -> Vec<CpuUsage> {
    let all = ACCOUNTS.lock().all(Instant::now());
    busiest_of(all)
}

/// The counters in the text format of Prometheus. The recorder cannot hold them, because it never drops a series.
pub fn render() -> String {
    let (usages, mut text) = (busiest(), String::new());
    for (kind, is_agent) in [("site", false), ("agent", true)] {
        let name = format!("chat_{kind}_cpu_seconds_total");
        text += &format!("# HELP {name} CPU time of the {REPORTED_MAX} busiest {kind}s\n# TYPE {name} counter\n");
        for CpuUsage { site, agent, seconds, .. } in usages.iter().filter(|usage| usage.agent.is_some() == is_agent) {
            let agent = agent.map(|agent| format!(",agent=\"{agent}\"")).unwrap_or_default();
            text += &format!("{name}{{site=\"{site}\"{agent}}} {seconds}\n");
        }
        text.push('\n');
    }
    text
}

struct Accounts(LruCache<Owner, Account>);

struct Account {
    seconds: f64,
    /// The moving average at the time `updated`.
    cores: f64,
    updated: Instant,
}

impl Default for Accounts {
    fn default() -> Accounts {
        Accounts(LruCache::new(ACCOUNTS_MAX))
    }
}

impl Accounts {
    fn add(&mut self, (site, agent): Owner, seconds: f64, now: Instant) {
        for agent in std::iter::once(None).chain(agent.map(Some)) {
            let account =
                self.0.get_or_insert_mut((site, agent), || Account { seconds: 0.0, cores: 0.0, updated: now });
            let cores = account.cores_at(now) + seconds / AVERAGE_OVER_S;
            *account = Account { seconds: account.seconds + seconds, cores, updated: now };
        }
    }

    fn all(&self, now: Instant) -> Vec<CpuUsage> {
        let view = |(&(site, agent), account): (&Owner, &Account)| CpuUsage {
            site,
            agent,
            seconds: account.seconds,
            cores: account.cores_at(now),
        };
        self.0.iter().map(view).collect()
    }
}

impl Account {
    fn cores_at(&self, now: Instant) -> f64 {
        self.cores * (-(now - self.updated).as_secs_f64() / AVERAGE_OVER_S).exp()
    }
}

fn busiest_of(mut all: Vec<CpuUsage>) -> Vec<CpuUsage> {
    all.sort_by(|one, other| other.cores.total_cmp(&one.cores));
    let (sites, agents): (Vec<_>, Vec<_>) = all.into_iter().partition(|usage| usage.agent.is_none());
    sites.into_iter().take(REPORTED_MAX).chain(agents.into_iter().take(REPORTED_MAX)).collect()
}

fn charge(owner: Owner, time: Duration) {
    ACCOUNTS.lock().add(owner, time.as_secs_f64(), Instant::now());
}

/// The CPU time that the calling thread has used.
#[expect(unsafe_code, reason = "the standard library has no CPU clock")]
pub fn thread_time() -> Duration {
    let mut time = libc::timespec { tv_sec: 0, tv_nsec: 0 };
    // SAFETY: the call only writes to `time`, which outlives it. On failure, the time stays zero.
    unsafe { libc::clock_gettime(libc::CLOCK_THREAD_CPUTIME_ID, &raw mut time) };
    Duration::new(time.tv_sec as u64, time.tv_nsec as u32)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_recently_busiest_accounts_are_reported() {
        let (mut accounts, start) = (Accounts::default(), Instant::now());
        (0..10_000).for_each(|n| accounts.add((SiteId(n), Some(AgentId(n.into()))), 50.0, start));
        let later = start + Duration::from_secs(600);
        accounts.add((SiteId(1), Some(AgentId(1))), 2.0, later);
        accounts.add((SiteId(1), None), 4.0, later);
        let shown = busiest_of(accounts.all(later));
        assert_eq!((accounts.0.len(), shown.len()), (ACCOUNTS_MAX.get(), 2 * REPORTED_MAX));
        assert_eq!((shown[0].site, shown[0].seconds), (SiteId(1), 6.0));
        assert_eq!((shown[REPORTED_MAX].agent, shown[REPORTED_MAX].seconds), (Some(AgentId(1)), 2.0));
    }

    #[test]
    fn clients_that_take_turns_are_sampled_equally() {
        let mut samples = [0; 4];
        (0..4 * 6_400).for_each(|frame| samples[frame % 4] += u32::from(FrameSample::begin().is_some()));
        assert!(samples.iter().all(|count| (95..=105).contains(count)), "{samples:?}");
    }
}
