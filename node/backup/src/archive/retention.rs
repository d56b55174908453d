//! Erases events that are older than their site's retention period, in the shards that this node leads.
//! Invariant: a shard is scanned in slices of limited size, and a shard without a quorum delays no other.

use crate::archive::Archive;
use cluster::node::ClusterNode;
use cluster::router::ReplyTo;
use cluster::shard::{Shard, now_ms};
use node_base::node_handle::NodeHandle;
use proto::ids::{SessionId, ShardId, SiteId};
use proto::log::command::Command;
use std::collections::{BTreeMap, HashMap};
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

/// The interval between two slices (batches of sessions) of a shard.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// The number of sessions per slice.
const SLICE: usize = 200;
/// How many times a day each shard is scanned.
const ROUNDS_PER_DAY: u64 = 96;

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

/// The progress of scanning a shard.
#[derive(Default)]
struct Round {
    after: Option<SessionId>,
    /// The start of the next scan. It is set once the whole shard has been scanned.
    paused_until: Option<Instant>,
}

/// Erases expired events in the shards that this node leads, until the node stops. `day` is the length of a day.
pub async fn watch(handle: Weak<NodeHandle>, day: Duration) {
    let mut rounds: HashMap<ShardId, Round> = HashMap::new();
    loop {
        tokio::time::sleep(CHECK_INTERVAL).await;
        let Some(handle) = handle.upgrade() else { return };
        let Some(node) = handle.node() else { continue };
        let retention_periods = retention_periods(&node, day);
        let led: Vec<_> = node.router.led().filter(|_| !retention_periods.is_empty()).collect();
        rounds.retain(|id, _| led.iter().any(|shard| shard.id == *id));
        for shard in led {
            let round = rounds.entry(shard.id).or_default();
            if round.paused_until.is_some_and(|until| Instant::now() < until) {
                continue;
            }
            match scan_slice(&shard, &retention_periods, round.after, now_ms()) {
                Ok(next) => {
                    let resume_at = next.is_none().then(|| Instant::now() + day / ROUNDS_PER_DAY as u32);
                    *round = Round { after: next, paused_until: resume_at };
                }
                Err(error) => {
                    tracing::error!(shard = %shard.id, %error, "failed to read the shard for the retention check")
                }
            }
        }
    }
}

/// The retention period of each site. A site without an entry keeps its events forever.
fn retention_periods(node: &ClusterNode, day: Duration) -> BTreeMap<SiteId, Duration> {
    let read = |state: &cluster::meta::MetaState| {
        let day_ms = u64::try_from(day.as_millis()).unwrap_or(u64::MAX);
        let days = state.site_configs.keys().map(|site| (*site, state.retention_days(*site, now_ms(), day_ms)));
        days.filter(|(_, days)| *days > 0).map(|(site, days)| (site, day * days)).collect()
    };
    node.with_meta(read).unwrap_or_default()
}

/// Scans one slice. Returns where the next one begins.
fn scan_slice(
    shard: &Arc<Shard>,
    retention_periods: &BTreeMap<SiteId, Duration>,
    after: Option<SessionId>,
    now_ms: u64,
) -> Result<Option<SessionId>, chat::ApplyError> {
    let wanted = |summary: &chat::SessionSummary| {
        !summary.is_open() && summary.head > 0 && retention_periods.contains_key(&summary.site)
    };
    let page = shard.peek(|state, rows| state.find_sessions(rows, after, SLICE, wanted))?;
    for summary in page.sessions {
        let before_ms =
            now_ms.saturating_sub(u64::try_from(retention_periods[&summary.site].as_millis()).unwrap_or(u64::MAX));
        // The lock is released between two sessions, because each reads a block or two from the disk.
        if let Some(upto) = shard.peek(|state, rows| state.erasable(rows, summary.session, before_ms))? {
            metrics::counter!("chat_retention_erased_total").increment(1);
            // No reply is needed, because the next scan retries if the erasure failed.
            shard.propose(&Command::Erase { session: summary.session, upto, forget: false }, ReplyTo::Nobody);
        }
    }
    Ok(page.next)
}
