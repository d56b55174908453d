//! Limits how fast visitors, agents and API keys write. Each node counts independently, before anything is proposed.
//! Invariant: a limited request changes nothing, so the client can retry it after the delay in the error.

pub mod buckets;

use crate::push::Hub;
use actix_web::http::StatusCode;
use buckets::{Buckets, Denied, Rate};
use clap::ValueEnum;
use cluster::node::ClusterNode;
use node_base::http::problem::Problem;
use node_base::rate_limit_rules::Limit;
use node_base::settings::{FREE_PERCENT_MIN, RATE_LIMITS_MODE};
use node_base::shedding::{self, UPDATE_INTERVAL, Work};
use parking_lot::Mutex;
use proto::client::{ErrorCode, ErrorInfo};
use proto::ids::{AgentId, SessionId, SiteId};
use proto::log::command::{MetaCommand, TokenHash};
use proto::peer::MetaReply;
use std::net::IpAddr;
use std::sync::Weak;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

/// Challenges are issued at up to this many times a limit's rate.
const CHALLENGE_FACTOR: u32 = 10;
/// Creating a challenge takes CPU time, so an overloaded node creates at most 50 a second.
const SHEDDING_CHALLENGES: Rate = Rate { interval: Duration::from_millis(20), burst: 100 };
/// How often refilled buckets are removed.
const CLEANUP_INTERVAL: Duration = Duration::from_secs(5);

/// How requests that exceed a limit are handled.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, ValueEnum)]
pub enum Mode {
    /// Requests are not counted.
    #[default]
    Off,
    /// The request is allowed and counted in the metrics.
    Observe,
    /// The request is rejected.
    Enforce,
}

impl Mode {
    fn name(self) -> &'static str {
        match self {
            Mode::Off => "off",
            Mode::Observe => "observe",
            Mode::Enforce => "enforce",
        }
    }
}

/// The subject whose requests a limit counts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct Key(u128);

/// A request above a limit.
#[derive(Debug, Clone, Copy)]
pub struct LimitExceeded {
    limit: &'static str,
    wait: Duration,
}

impl LimitExceeded {
    /// A refusal caused by load shedding, which applies in every rate limit mode.
    pub const BY_SHEDDING: LimitExceeded = LimitExceeded { limit: "load_shedding", wait: UPDATE_INTERVAL };
}

/// The rate limiters of one node. They are disabled until the settings have been read.
#[derive(Default)]
pub struct RateLimits {
    is_on: AtomicBool,
    counts: Mutex<Counts>,
    /// The nonces of the challenges that were solved.
    pub solutions: Mutex<Buckets<String>>,
}

#[derive(Default)]
struct Counts {
    mode: Mode,
    /// In the order of `Limit::ALL`.
    rates: Vec<Rate>,
    requests: Buckets<(Limit, Key)>,
    challenges: Buckets<(Limit, Key)>,
    shedding_challenges: Buckets<()>,
    typing: Buckets<Key>,
}

impl RateLimits {
    /// Counts `cost` units for `key`.
    /// # Errors
    /// The limit is exceeded, and the cluster enforces it.
    pub fn take(&self, limit: Limit, key: Key, cost: u32) -> Result<(), LimitExceeded> {
        if !self.is_on.load(Ordering::Acquire) {
            return Ok(());
        }
        let mut counts = self.counts.lock();
        let rate = counts.rates[limit as usize];
        let taken = counts.requests.take((limit, key), rate, cost, Instant::now());
        drop(counts);
        match taken {
            Ok(()) => Ok(()),
            Err(Denied::Wait(wait)) => self.exceeded(limit.name(), wait),
            Err(Denied::Full) => {
                tracing::warn!(
                    "the rate limit table is full: new keys are not limited, and new addresses get a challenge"
                );
                if limit == Limit::AddressVisitors { self.exceeded(limit.name(), CLEANUP_INTERVAL) } else { Ok(()) }
            }
        }
    }

    /// Counts a request above a limit.
    /// # Errors
    /// The cluster enforces its limits.
    pub fn exceeded(&self, limit: &'static str, wait: Duration) -> Result<(), LimitExceeded> {
        let mode = self.counts.lock().mode;
        if mode != Mode::Off {
            hits(limit, mode).increment(1);
        }
        // Rounded up, because errors hold whole milliseconds.
        if mode == Mode::Enforce { Err(LimitExceeded { limit, wait: wait + Duration::from_millis(1) }) } else { Ok(()) }
    }

    /// Counts a typing indicator during load shedding.
    /// # Errors
    /// The sender's previous typing indicator is too recent.
    pub fn take_typing(&self, sender: Key) -> Result<(), LimitExceeded> {
        let rate = Rate { interval: UPDATE_INTERVAL, burst: 1 };
        self.counts.lock().typing.take(sender, rate, 1, Instant::now()).map_err(|_| LimitExceeded::BY_SHEDDING)
    }

    /// Counts a challenge for the whole node. Returns false if the node is overloaded and has issued too many.
    pub fn take_node_challenge(&self) -> bool {
        !shedding::is_shed(Work::UnchallengedVisitors)
            || self.counts.lock().shedding_challenges.take((), SHEDDING_CHALLENGES, 1, Instant::now()).is_ok()
    }

    /// Counts a challenge. Returns false if too many were issued.
    pub fn take_challenge(&self, limit: Limit, key: Key) -> bool {
        let mut counts = self.counts.lock();
        let Some(&Rate { interval, burst }) = counts.rates.get(limit as usize) else { return true };
        let rate = Rate { interval: interval / CHALLENGE_FACTOR, burst: burst * CHALLENGE_FACTOR };
        !matches!(counts.challenges.take((limit, key), rate, 1, Instant::now()), Err(Denied::Wait(_)))
    }

    /// Applies the cluster's settings. A change resets all counts.
    fn configure(&self, node: &ClusterNode) {
        let mode = Mode::from_str(&node_base::settings::text(node, RATE_LIMITS_MODE), false)
            .expect("the setting allows only modes");
        let number = |name| u32::try_from(node_base::settings::number(node, name)).expect("the settings' limits fit");
        let rate = |limit: &Limit| {
            let (per_minute, burst) = limit.settings();
            Rate { interval: Duration::from_secs(60) / number(per_minute), burst: number(burst) }
        };
        let rates: Vec<Rate> = Limit::ALL.iter().map(rate).collect();
        let mut counts = self.counts.lock();
        if (mode, &rates) != (counts.mode, &counts.rates) {
            *counts = Counts { mode, rates, ..Counts::default() };
            self.is_on.store(mode != Mode::Off, Ordering::Release);
        }
    }

    fn clean(&self, now: Instant) {
        self.solutions.lock().evict_refilled(now);
        let mut counts = self.counts.lock();
        counts.requests.evict_refilled(now);
        counts.challenges.evict_refilled(now);
        counts.typing.evict_refilled(now);
    }
}

/// Keeps the node's limits in sync with the settings, until the node stops.
pub async fn follow_settings(hub: Weak<Hub>) {
    let mut cleaned = Instant::now();
    loop {
        let Some((hub, node)) = hub.upgrade().and_then(|hub| hub.node().map(|node| (hub, node))) else { return };
        let mut changes = node.watch_meta();
        changes.iter_mut().for_each(|changes| changes.mark_unchanged());
        hub.rate_limits.configure(&node);
        if cleaned.elapsed() >= CLEANUP_INTERVAL {
            cleaned = Instant::now();
            hub.rate_limits.clean(cleaned);
        }
        drop((hub, node));
        match changes {
            Some(mut changes) => drop(tokio::time::timeout(CLEANUP_INTERVAL, changes.changed()).await),
            // A node that has just joined has no replica of the meta group yet.
            None => tokio::time::sleep(Duration::from_millis(200)).await,
        }
    }
}

/// Stores the mode of a new cluster.
pub async fn set_first_mode(node: &ClusterNode, mode: Mode) {
    let command = MetaCommand::SetSetting { name: RATE_LIMITS_MODE.into(), value: Some(mode.name().into()) };
    if node.meta_propose(command, Duration::from_secs(10)).await != MetaReply::Done {
        tracing::warn!("failed to save --rate-limits: run `everdesk admin settings set rate_limits`");
    }
}

/// Registers every series of the metric, so that it is exported before its first hit.
pub fn register_metrics() {
    for limit in Limit::ALL.iter().map(|limit| limit.name()).chain([FREE_PERCENT_MIN]) {
        for mode in [Mode::Observe, Mode::Enforce] {
            hits(limit, mode).absolute(0);
        }
    }
}

fn hits(limit: &'static str, mode: Mode) -> metrics::Counter {
    metrics::counter!("chat_rate_limited_total", &[("limit", limit), ("mode", mode.name())])
}

impl From<LimitExceeded> for ErrorInfo<'static> {
    fn from(LimitExceeded { limit, wait }: LimitExceeded) -> Self {
        ErrorInfo::retry(ErrorCode::RateLimited, format!("rate limit {limit} exceeded: try again later"), wait)
    }
}

impl From<LimitExceeded> for Problem {
    fn from(limited: LimitExceeded) -> Problem {
        let ErrorInfo { message, retry_after_ms, .. } = limited.into();
        Problem { retry_after_ms, ..Problem::new(StatusCode::TOO_MANY_REQUESTS, message) }
    }
}

impl From<SessionId> for Key {
    fn from(session: SessionId) -> Key {
        Key(session.0)
    }
}

impl From<AgentId> for Key {
    fn from(agent: AgentId) -> Key {
        Key(agent.0.into())
    }
}

impl From<SiteId> for Key {
    fn from(site: SiteId) -> Key {
        Key(site.0.into())
    }
}

impl From<&TokenHash> for Key {
    fn from(token: &TokenHash) -> Key {
        Key(token.first_chunk().map_or(0, |bytes| u128::from_be_bytes(*bytes)))
    }
}

impl From<IpAddr> for Key {
    fn from(network: IpAddr) -> Key {
        Key(match network {
            IpAddr::V4(v4) => v4.to_ipv6_mapped().to_bits(),
            IpAddr::V6(v6) => v6.to_bits(),
        })
    }
}
