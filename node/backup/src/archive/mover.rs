//! Moves old events from the shards that this node leads to archive objects, and deletes archived events after the
//! retention period.
//! Invariant: an object is recorded in the log before it is written, and events refer to it only after it was read
//! back. If the leader dies in between, the next one finds all leftovers.

use super::inherited::InheritedObjects;
use super::pack::{self, Packed};
use super::round::{ROUNDS_PER_DAY, Round, SLICE, TIME_PER_TURN};
use super::{Archive, ArchiveError};
use crate::archive::cleanup;
use crate::archive::marker::MarkerCheck;
use crate::encryption::member_keys;
use chat::{ApplyError, ArchivableRange, SessionSummary};
use cluster::meta::{MetaState, SiteConfigRow};
use cluster::node::ClusterNode;
use cluster::shard::{Shard, now_ms};
use futures_util::StreamExt;
use node_base::isolation;
use node_base::node_handle::NodeHandle;
use node_base::supervisor::next_turn;
use node_base::telemetry::warnings::{self, Warning};
use proto::ids::{SessionId, ShardId, SiteId};
use proto::log::command::{Command, Event};
use proto::model::archive::{ArchiveChange, ArchivedRange};
use proto::peer::ShardReply;
use std::collections::{BTreeMap, HashMap};
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

/// The interval between two turns of a shard.
pub(super) const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// How often the archive's marker is checked when there is nothing to move.
const MARKER_CHECK_INTERVAL: Duration = Duration::from_secs(30);
/// The delay of the first check, and of the next one after a failure.
const MARKER_RETRY_INTERVAL: Duration = Duration::from_secs(5);
/// The maximum number of sessions that are moved concurrently.
const MOVES_MAX: usize = 8;
/// A session with this many archived ranges is reported. Archiving stops at half of `ARCHIVE_RANGES_MAX`.
const RANGES_WARNING: usize = chat::limits::ARCHIVE_RANGES_MAX * 3 / 8;
/// The maximum number of events of one session that are moved at a time. A session with more stays in the shard,
/// compressed by RocksDB.
const EVENTS_MAX: usize = 16_000;
/// The maximum size of those events, in bytes.
const BYTES_MAX: usize = 12 << 20;
/// How many bytes of events are read at a time while the shard is locked.
const STEP_BYTES: usize = 256 << 10;

/// A site's settings for old conversations and files.
#[derive(Clone, Copy, Default)]
pub(super) struct Rules {
    pub archive: Option<Duration>,
    pub retention: Option<Duration>,
    pub files: Option<Duration>,
}

impl Rules {
    fn applies_to_events(&self) -> bool {
        self.archive.is_some() || self.retention.is_some()
    }
}

/// The progress of checking the sessions of a shard.
#[derive(Default)]
struct ShardProgress {
    sessions: Round,
    deletions: cleanup::Deletions,
}

/// Archives old events in the shards that this node leads, until the node stops. `day` is the length of a day, which
/// tests shorten.
pub async fn watch(handle: Weak<NodeHandle>, archive: Arc<Archive>, day: Duration) {
    if archive.place.is_none() {
        return;
    }
    let mut rounds: HashMap<ShardId, ShardProgress> = HashMap::new();
    let mut inherited = InheritedObjects::default();
    let mut next_marker_check = Instant::now() + MARKER_RETRY_INTERVAL;
    while let Some(handle) = next_turn(&handle, CHECK_INTERVAL).await {
        let Some(node) = handle.node().filter(|_| !isolation::is_active()) else { continue };
        let rules = rules(&node, day);
        let led: Vec<_> = node.router.led().collect();
        rounds.retain(|id, _| led.iter().any(|shard| shard.id == *id));
        let pass = ArchivePass::new(&archive, &node, day);
        inherited.clean(&pass, &node, &rules, day).await;
        for shard in &led {
            let round = rounds.entry(shard.id).or_default();
            pass.clear(shard, &mut round.deletions).await;
            if !rules.values().any(Rules::applies_to_events) {
                round.sessions = Round::default();
            } else if member_keys::can_all_read(&node)
                && let Err(error) = Box::pin(pass.take_turn(shard, &rules, &mut round.sessions, day)).await
            {
                tracing::error!(shard = %shard.id, %error, "failed to read the shard for archiving");
            }
        }
        // This reports an unavailable archive early, before anything has to be moved.
        if rules.is_empty() || led.is_empty() {
            warnings::clear(is_archive_warning);
        } else if Instant::now() >= next_marker_check {
            let failure = pass.gate.pass().await.err();
            let pause = if failure.is_some() { MARKER_RETRY_INTERVAL } else { MARKER_CHECK_INTERVAL };
            next_marker_check = Instant::now() + pause;
            let warning = failure.map(|error| Warning::ArchiveUnavailable { why: error.to_string() });
            warnings::update(warning, is_archive_warning, "the archive is available again");
        }
    }
}

fn is_archive_warning(warning: &Warning) -> bool {
    matches!(warning, Warning::ArchiveUnavailable { .. })
}

/// The settings of the sites that archive or delete old events or files.
pub(super) fn rules(node: &ClusterNode, day: Duration) -> BTreeMap<SiteId, Rules> {
    node.with_meta(|state| rules_at(state, now_ms(), day)).unwrap_or_default()
}

fn rules_at(state: &MetaState, now_ms: u64, day: Duration) -> BTreeMap<SiteId, Rules> {
    let day_ms = u64::try_from(day.as_millis()).unwrap_or(u64::MAX);
    let days = |days: u32| (days > 0).then(|| day * days);
    let of = |site: SiteId, config: &SiteConfigRow| Rules {
        archive: days(config.archive_days),
        retention: days(state.retention_days(site, now_ms, day_ms)),
        files: config.archive_files_hours.map(|hours| day * hours / 24),
    };
    let all = state.site_configs.iter().map(|(site, config)| (*site, of(*site, config)));
    all.filter(|(_, rules)| rules.applies_to_events() || rules.files.is_some()).collect()
}

/// One round over all shards.
pub(super) struct ArchivePass<'a> {
    pub archive: &'a Archive,
    pub gate: MarkerCheck<'a>,
    /// The folders of this cluster's objects. New objects go into the first.
    pub folders: Vec<String>,
    /// An unfinished object that is older than this counts as abandoned by its writer.
    pub orphan_after: Duration,
}

impl<'a> ArchivePass<'a> {
    pub fn new(archive: &'a Archive, node: &'a ClusterNode, day: Duration) -> ArchivePass<'a> {
        ArchivePass {
            archive,
            gate: MarkerCheck::new(archive, node),
            folders: cleanup::folders(node),
            orphan_after: day / ROUNDS_PER_DAY,
        }
    }

    /// The folder for new objects of a shard.
    pub fn folder(&self, shard: &Shard) -> Option<String> {
        self.folders.first().map(|folder| format!("{folder}{}/", shard.id.0))
    }
}

impl ArchivePass<'_> {
    /// Handles slices of a shard until its time is used up.
    async fn take_turn(
        &self,
        shard: &Arc<Shard>,
        rules: &BTreeMap<SiteId, Rules>,
        round: &mut Round,
        day: Duration,
    ) -> Result<(), ApplyError> {
        let started = Instant::now();
        round.warn_if_slow("archive", shard.id, started);
        while !round.is_paused(started) {
            let next = self.process_slice(shard, rules, round.after).await?;
            if !round.advance(next, Instant::now(), day) || started.elapsed() >= TIME_PER_TURN {
                break;
            }
            tokio::task::yield_now().await;
        }
        Ok(())
    }

    /// Handles one slice of a shard. Returns where the next one begins.
    async fn process_slice(
        &self,
        shard: &Arc<Shard>,
        rules: &BTreeMap<SiteId, Rules>,
        after: Option<SessionId>,
    ) -> Result<Option<SessionId>, ApplyError> {
        let has_rules = |site: &SiteId| rules.get(site).is_some_and(Rules::applies_to_events);
        let wanted = |summary: &SessionSummary| !summary.is_open() && summary.head > 0 && has_rules(&summary.site);
        let page = shard.peek(|state, rows| state.find_sessions(rows, after, SLICE, wanted))?;
        let Some(folder) = self.folder(shard) else { return Ok(after) };
        let moved = page
            .sessions
            .into_iter()
            .map(|summary| self.process_session(shard, &folder, summary.session, rules[&summary.site]));
        let mut moved = futures_util::stream::iter(moved).buffer_unordered(MOVES_MAX);
        while let Some(moved) = moved.next().await {
            match moved {
                Ok(()) => {}
                Err(MoveError::Rows(error)) => return Err(error),
                Err(MoveError::Archive(error)) => {
                    // The same slice is tried again.
                    tracing::warn!(shard = %shard.id, %error, "failed to move events to the archive");
                    return Ok(after);
                }
            }
        }
        Ok(page.next)
    }

    async fn process_session(
        &self,
        shard: &Arc<Shard>,
        folder: &str,
        id: SessionId,
        rules: Rules,
    ) -> Result<(), MoveError> {
        let before = |age: Duration| now_ms().saturating_sub(u64::try_from(age.as_millis()).unwrap_or(u64::MAX));
        if let Some(before_ms) = rules.retention.map(before)
            && let Some((range, upto)) = shard.peek(|state, rows| state.range_to_truncate(rows, id, before_ms))?
        {
            self.truncate(shard, folder, id, &range, upto).await?;
        }
        if let Some(before_ms) = rules.archive.map(before) {
            let movable = shard.peek(|state, rows| state.movable(rows, id, before_ms, EVENTS_MAX))?;
            if let Some(of) = movable
                && let Some(events) = events_of(shard, id, of).await?
            {
                self.write(shard, folder, id, &events, |ranges| ArchiveChange::Moved { ranges }).await?;
                warn_near_limit(id, shard.peek(|state, rows| state.archived(rows, id))?.len());
            }
        }
        Ok(())
    }

    /// Rewrites the remaining events of a range after `upto` as new objects, and removes the older ones.
    async fn truncate(
        &self,
        shard: &Arc<Shard>,
        folder: &str,
        id: SessionId,
        range: &ArchivedRange,
        upto: u64,
    ) -> Result<(), MoveError> {
        let Some(object) = range.object.clone() else { return Ok(()) };
        let stored = match self.archive.fetch(object.clone()).await {
            Ok(stored) => stored,
            Err(error) => {
                let ranges = shard.peek(|state, rows| state.archived(rows, id))?;
                if matches!(error, ArchiveError::Missing) && ranges.contains(range) {
                    self.archive.report_lost(&object.name);
                }
                // This session is retried in the next round, and the others continue.
                return Ok(());
            }
        };
        let rest: Vec<Arc<Event>> = stored.iter().filter(|event| event.seq > upto).cloned().collect();
        let change = |mut ranges: Vec<ArchivedRange>| ArchiveChange::Truncated { range: ranges.remove(0) };
        self.write(shard, folder, id, &rest, change).await
    }

    /// Writes events to objects, and then proposes the change that refers to them.
    async fn write(
        &self,
        shard: &Arc<Shard>,
        folder: &str,
        id: SessionId,
        events: &[Arc<Event>],
        change: impl FnOnce(Vec<ArchivedRange>) -> ArchiveChange,
    ) -> Result<(), MoveError> {
        let (folder, owned) = (folder.to_owned(), events.to_vec());
        let Some(attempt) = attempt() else { return Ok(()) };
        let packed = cluster::blocking(move || pack::pack(&folder, id, attempt, &owned)).await;
        let Ok(packed) = packed else { return Ok(()) };
        let names: Vec<String> = packed.iter().map(|packed| packed.object.name.clone()).collect();
        self.gate.pass().await?;
        if names.is_empty() || !log(shard, id, ArchiveChange::Begin { objects: names.clone() }).await {
            return Ok(());
        }
        let (mut ranges, mut bytes) = (Vec::new(), [0_u64; 2]);
        for Packed { range, object, bytes: object_bytes } in packed {
            if let Err(error) = self.archive.store(&object, object_bytes).await {
                discard_objects(shard, id, names).await;
                return Err(error.into());
            }
            bytes = [bytes[0] + u64::from(object.plain_bytes), bytes[1] + u64::from(object.bytes)];
            ranges.push(range);
        }
        if log(shard, id, change(ranges)).await {
            metrics::counter!("chat_archive_moved_total").increment(1);
            metrics::counter!("chat_archive_plain_bytes_total").increment(bytes[0]);
            metrics::counter!("chat_archive_object_bytes_total").increment(bytes[1]);
        } else {
            // The session changed in the meantime. If the change was logged after all, dropping the objects is refused.
            tracing::debug!(session = %id, "a session changed while it was being archived");
            discard_objects(shard, id, names).await;
        }
        Ok(())
    }
}

/// Returns whether the session has so many archived ranges that it was reported.
fn warn_near_limit(session: SessionId, ranges: usize) -> bool {
    let is_near = ranges >= RANGES_WARNING;
    if is_near {
        let limit = chat::limits::ARCHIVE_RANGES_MAX / 2;
        metrics::counter!("chat_archive_near_limit_total").increment(1);
        tracing::warn!(%session, ranges, limit, "a session is near its limit of archived ranges: raise archive_after_days");
    }
    is_near
}

/// Reads the events to move in steps, so that the shard is not locked for long.
/// Returns `None` if there are too few or too many, or if the session has changed.
async fn events_of(
    shard: &Arc<Shard>,
    id: SessionId,
    of: ArchivableRange,
) -> Result<Option<Vec<Arc<Event>>>, ApplyError> {
    let (mut events, mut bytes) = (Vec::new(), 0);
    loop {
        let seq = events.last().map_or(of.after, |event: &Arc<Event>| event.seq);
        if seq == of.upto {
            break;
        }
        let page = shard.peek(|state, rows| state.archivable_page(rows, id, of, seq, STEP_BYTES))?;
        let Some((page, page_bytes)) = page else { return Ok(None) };
        bytes += page_bytes;
        if bytes > BYTES_MAX {
            return Ok(None);
        }
        events.extend(page);
        tokio::task::yield_now().await;
    }
    Ok(chat::is_worth_archiving(&events).then_some(events))
}

/// Why a session was not moved.
#[derive(Debug, thiserror::Error)]
pub(super) enum MoveError {
    #[error(transparent)]
    Rows(#[from] ApplyError),
    #[error(transparent)]
    Archive(#[from] ArchiveError),
}

/// A random number for object names. Returns `None` if the system provides no random bytes.
pub(super) fn attempt() -> Option<u64> {
    let mut random = [0; 8];
    getrandom::fill(&mut random).ok()?;
    Some(u64::from_le_bytes(random))
}

/// Records in the log that these objects are unreferenced, so that they will be deleted.
pub(super) async fn discard_objects(shard: &Arc<Shard>, session: SessionId, objects: Vec<String>) {
    for object in objects {
        log(shard, session, ArchiveChange::Dropped { object }).await;
    }
}

/// Proposes a change. Returns whether it was applied.
pub(super) async fn log(shard: &Arc<Shard>, session: SessionId, change: ArchiveChange) -> bool {
    let reply = shard.propose_and_wait(&Command::Archive { session, change: Box::new(change) });
    matches!(reply.await, ShardReply::Done)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn session_is_reported_well_before_archiving_stops() {
        assert_eq!([47, 48, 64].map(|ranges| warn_near_limit(SessionId(1), ranges)), [false, true, true]);
    }

    #[test]
    fn archive_applies_a_shorter_retention_only_after_a_day() {
        let (site, day) = (SiteId(1), Duration::from_secs(1));
        for (days_before, before) in [(30, Some(day * 30)), (0, None)] {
            let mut state = MetaState::default();
            state.site_configs.entry(site).or_default().retention_days = 2;
            state.site_rules.entry(site).or_default().retention_cut = Some((5_000, days_before));
            let retention = |at_ms: u64| rules_at(&state, at_ms, day).get(&site).and_then(|rules| rules.retention);
            assert_eq!([5_000, 5_999, 6_000].map(retention), [before, before, Some(day * 2)]);
        }
    }
}
