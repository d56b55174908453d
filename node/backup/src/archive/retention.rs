//! Erases events that are older than their site's retention period, and the other data that the site lets expire, in
//! the shards that this node leads.
//! Invariant: a customer's details expire only when all their sessions are known to be idle.

use super::round::{Round, SLICE, TIME_PER_TURN};
use crate::archive::Archive;
use chat::ExpiryCheck;
use chat::retention::{Candidate, Cutoffs};
use cluster::meta::MetaState;
use cluster::node::ClusterNode;
use cluster::router::ReplyTo;
use cluster::shard::{Shard, now_ms};
use futures_util::future::BoxFuture;
use futures_util::{StreamExt, stream};
use node_base::leader_tasks::LeaderTasks;
use node_base::node_handle::NodeHandle;
use proto::ids::{SessionId, SiteId};
use proto::log::command::Command;
use proto::model::expiry::ExpiryKind;
use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

/// The interval between two turns of a shard.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// A turn ends after the slice that reaches this many proposed commands, which leaves the log to messages.
const COMMANDS_PER_TURN: usize = 100;
/// How many customers of a shard are checked at the same time.
const CUSTOMER_CHECKS_MAX: usize = 8;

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

/// The activity that a session's own shard does not store.
#[derive(Clone)]
pub struct Activity {
    /// Whether any socket follows a session.
    pub is_connected: Arc<dyn Fn(SessionId) -> bool + Send + Sync>,
    pub confirm: Confirm,
}

/// See [`chat::retention::confirm`].
type Confirm = fn(Arc<ClusterNode>, SiteId, Candidate) -> BoxFuture<'static, Option<Command>>;

/// Erases expired data in the shards that this node leads, until the node stops. `day` is the length of a day.
pub async fn watch(weak: Weak<NodeHandle>, day: Duration, activity: Activity) {
    let mut tasks = LeaderTasks::new("retention-scan");
    let state = (weak.clone(), day, activity);
    while let Some(handle) = weak.upgrade() {
        tasks.update(&handle, &state, |(handle, day, activity), shard, _| Scanner { shard, day, activity }.run(handle));
        drop(handle);
        tokio::time::sleep(CHECK_INTERVAL).await;
    }
}

/// Scans the sessions of one shard, in slices of limited size.
struct Scanner {
    shard: Arc<Shard>,
    day: Duration,
    activity: Activity,
}

/// The commands for one slice of sessions, each with its site.
struct Slice {
    commands: Vec<(SiteId, Candidate)>,
    /// Where the next slice begins.
    next: Option<SessionId>,
}

impl Scanner {
    async fn run(self, handle: Weak<NodeHandle>) {
        let mut round = Round::default();
        while let Some(node) = handle.upgrade().and_then(|handle| handle.node()) {
            if let Err(error) = self.step(node, &mut round, now_ms()).await {
                tracing::error!(shard = %self.shard.id, %error, "failed to read the shard for the retention check");
            }
            tokio::time::sleep(CHECK_INTERVAL).await;
        }
    }

    /// Continues the round for one turn.
    async fn step(&self, node: Arc<ClusterNode>, round: &mut Round, now_ms: u64) -> Result<(), chat::ApplyError> {
        let sites = node.with_meta(|state| cutoffs(state, now_ms, self.day_ms())).unwrap_or_default();
        if sites.is_empty() {
            *round = Round::default();
            return Ok(());
        }
        let started = Instant::now();
        let mut proposed = 0;
        round.warn_if_slow("retention", self.shard.id, started);
        while !round.is_paused(started) && proposed < COMMANDS_PER_TURN {
            let Slice { commands, next } = self.scan(&sites, round.after, now_ms)?;
            proposed += commands.len();
            let propose = |(site, candidate)| self.propose(node.clone(), site, candidate);
            stream::iter(commands).for_each_concurrent(CUSTOMER_CHECKS_MAX, propose).await;
            if !round.advance(next, Instant::now(), self.day) || started.elapsed() >= TIME_PER_TURN {
                break;
            }
            tokio::task::yield_now().await;
        }
        Ok(())
    }

    fn scan(
        &self,
        sites: &BTreeMap<SiteId, Cutoffs>,
        after: Option<SessionId>,
        now_ms: u64,
    ) -> Result<Slice, chat::ApplyError> {
        let wanted = |summary: &chat::SessionSummary| !summary.is_open() && sites.contains_key(&summary.site);
        let page = self.shard.peek(|state, rows| state.find_sessions(rows, after, SLICE, wanted))?;
        let mut commands = Vec::new();
        // The lock is released between two reads, because each takes a block or two from the disk.
        for summary in page.sessions {
            let chat::SessionSummary { session, site, .. } = summary;
            let cutoffs = &sites[&site];
            let erase = self.shard.peek(|state, rows| cutoffs.erase_command(state, rows, &summary))?;
            let mut due = Vec::from_iter(erase);
            if !cutoffs.others.is_empty() {
                let is_connected = (self.activity.is_connected)(session);
                let check = ExpiryCheck { cutoffs: &cutoffs.others, is_connected, now_ms, day_ms: self.day_ms() };
                due.extend(self.shard.peek(|state, rows| state.expiry_commands(rows, session, check))?);
            }
            if !due.is_empty() {
                let kept_with = self.shard.peek(|state, rows| state.kept_with(rows, session))?;
                commands.extend(due.into_iter().map(|command| (site, Candidate { command, kept_with })));
            }
        }
        Ok(Slice { commands, next: page.next })
    }

    /// No command needs a reply, because the next round retries if it failed.
    async fn propose(&self, node: Arc<ClusterNode>, site: SiteId, candidate: Candidate) {
        let Some(command) = (self.activity.confirm)(node, site, candidate).await else { return };
        if !matches!(command, Command::RecordUse { .. }) {
            metrics::counter!("chat_retention_erased_total").increment(1);
        }
        self.shard.propose(&command, ReplyTo::Nobody);
    }

    fn day_ms(&self) -> u64 {
        u64::try_from(self.day.as_millis()).unwrap_or(u64::MAX)
    }
}

/// A site without an entry keeps everything forever.
fn cutoffs(state: &MetaState, now_ms: u64, day_ms: u64) -> BTreeMap<SiteId, Cutoffs> {
    // A restored copy is where erased data is looked up, and all its customers seem inactive.
    if state.is_copy() {
        return BTreeMap::new();
    }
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

#[cfg(test)]
mod tests {
    use super::*;
    use cluster::meta::NewClusterParams;
    use proto::log::command::{MetaCommand, NodeAddress};

    #[test]
    fn restored_copy_erases_nothing() {
        let mut state = MetaState::default();
        let address = NodeAddress { peer: "p".into(), client: "c".into(), admin: "a".into() };
        let admin_password = String::new();
        state.apply(0, MetaCommand::Bootstrap { cluster: 7, shards: 1, address, admin_token: [1; 32], admin_password });
        state.apply(0, MetaCommand::AddSite { name: "shop".into() });
        state.site_configs.entry(SiteId(1)).or_default().retention_days = 1;
        assert_eq!(cutoffs(&state, 10, 1).len(), 1);
        let copy = NewClusterParams {
            cluster: 8,
            at_ms: 5,
            restored: true,
            is_copy: true,
            admin_token: None,
            admin_password: None,
            revokes_credentials: false,
            skipped_numbers: 0,
        };
        state.reset_for_restore(&copy).unwrap();
        assert!(cutoffs(&state, 10, 1).is_empty());
    }
}
