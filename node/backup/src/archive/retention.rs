//! Erases events that are older than their site's retention period, and the other data that the site lets expire, in
//! the shards that this node leads.
//! Invariant: a shard is scanned in slices of limited size, and a shard without a quorum delays no other.

use super::round::{Round, SLICE, TIME_PER_TURN};
use crate::archive::Archive;
use chat::ExpiryCheck;
use cluster::meta::MetaState;
use cluster::router::ReplyTo;
use cluster::shard::{Shard, now_ms};
use node_base::node_handle::NodeHandle;
use proto::ids::{SessionId, ShardId, SiteId};
use proto::log::command::Command;
use proto::model::expiry::ExpiryKind;
use std::collections::{BTreeMap, HashMap};
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

/// The interval between two turns of a shard.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// A turn ends after the slice that reaches this many proposed commands, which leaves the log to messages.
const COMMANDS_PER_TURN: usize = 100;

/// The length of a real day.
pub const DAY: Duration = Duration::from_secs(86_400);

/// This node's configuration for archiving and retention.
pub struct RetentionConfig {
    /// The length of a day. Tests make it shorter.
    pub day: Duration,
    pub archive: Arc<Archive>,
}

impl RetentionConfig {
    /// `archive` is the archive's location, if there is one.
    /// # Errors
    /// The location is invalid.
    pub fn new(day: Duration, archive: Option<&str>) -> Result<RetentionConfig, crate::backup::BackupError> {
        Ok(RetentionConfig { day, archive: Archive::open(archive)? })
    }
}

/// The times before which a site's data has expired, in milliseconds since 1970.
struct Cutoffs {
    /// `None` if the site keeps its events forever.
    events: Option<u64>,
    others: Vec<(ExpiryKind, u64)>,
}

/// Erases expired data in the shards that this node leads, until the node stops. `day` is the length of a day.
/// `is_connected` returns whether any socket follows a session.
pub async fn watch(handle: Weak<NodeHandle>, day: Duration, is_connected: impl Fn(SessionId) -> bool + Send) {
    let mut rounds: HashMap<ShardId, Round> = HashMap::new();
    let day_ms = u64::try_from(day.as_millis()).unwrap_or(u64::MAX);
    loop {
        tokio::time::sleep(CHECK_INTERVAL).await;
        let Some(handle) = handle.upgrade() else { return };
        let Some(node) = handle.node() else { continue };
        let sites = node.with_meta(|state| cutoffs(state, now_ms(), day_ms)).unwrap_or_default();
        let led: Vec<_> = node.router.led().filter(|_| !sites.is_empty()).collect();
        rounds.retain(|id, _| led.iter().any(|shard| shard.id == *id));
        for shard in led {
            let round = rounds.entry(shard.id).or_default();
            let (started, mut proposed) = (Instant::now(), 0);
            round.warn_if_slow("retention", shard.id, started);
            while !round.is_paused(started) && proposed < COMMANDS_PER_TURN {
                let next = match scan_slice(&shard, &sites, round.after, day_ms, &is_connected, &mut proposed) {
                    Ok(next) => next,
                    Err(error) => {
                        tracing::error!(shard = %shard.id, %error, "failed to read the shard for the retention check");
                        break;
                    }
                };
                if !round.advance(next, Instant::now(), day) || started.elapsed() >= TIME_PER_TURN {
                    break;
                }
                tokio::task::yield_now().await;
            }
        }
    }
}

/// A site without an entry keeps everything forever.
fn cutoffs(state: &MetaState, now_ms: u64, day_ms: u64) -> BTreeMap<SiteId, Cutoffs> {
    let before = |days: u32| now_ms.saturating_sub(day_ms.saturating_mul(u64::from(days)));
    let of_site = |site: SiteId| {
        let days = state.retention_days(site, now_ms, day_ms);
        let of_kind = |kind| Some((kind, before(state.expiry_days(site, kind, now_ms, day_ms)?)));
        let others: Vec<_> = ExpiryKind::ALL.into_iter().filter_map(of_kind).collect();
        let events = (days > 0).then(|| before(days));
        (events.is_some() || !others.is_empty()).then_some((site, Cutoffs { events, others }))
    };
    state.sites.keys().copied().filter_map(of_site).collect()
}

/// Scans one slice, and adds its commands to `proposed`. Returns where the next one begins.
fn scan_slice(
    shard: &Arc<Shard>,
    sites: &BTreeMap<SiteId, Cutoffs>,
    after: Option<SessionId>,
    day_ms: u64,
    is_connected: &dyn Fn(SessionId) -> bool,
    proposed: &mut usize,
) -> Result<Option<SessionId>, chat::ApplyError> {
    let wanted = |summary: &chat::SessionSummary| !summary.is_open() && sites.contains_key(&summary.site);
    let page = shard.peek(|state, rows| state.find_sessions(rows, after, SLICE, wanted))?;
    // The lock is released between two reads, because each takes a block or two from the disk. No command needs a
    // reply, because the next scan retries if it failed.
    for summary in page.sessions {
        let (session, cutoffs) = (summary.session, &sites[&summary.site]);
        if let Some(before_ms) = cutoffs.events.filter(|_| summary.head > 0)
            && let Some(upto) = shard.peek(|state, rows| state.erasable(rows, session, before_ms))?
        {
            metrics::counter!("chat_retention_erased_total").increment(1);
            shard.propose(&Command::Erase { session, upto, forget: false }, ReplyTo::Nobody);
            *proposed += 1;
        }
        if cutoffs.others.is_empty() {
            continue;
        }
        let is_connected = is_connected(session);
        let check = ExpiryCheck { cutoffs: &cutoffs.others, is_connected, now_ms: now_ms(), day_ms };
        for command in shard.peek(|state, rows| state.expiry_commands(rows, session, check))? {
            if matches!(command, Command::Expire { .. }) {
                metrics::counter!("chat_retention_erased_total").increment(1);
            }
            shard.propose(&command, ReplyTo::Nobody);
            *proposed += 1;
        }
    }
    Ok(page.next)
}
