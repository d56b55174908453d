//! Sends snapshots to the followers of one group, throttled to protect live traffic, and tracks their progress for
//! operators.
//! Invariant: a snapshot is abandoned once the log after it is purged, because its receiver would need another one.

use super::network::Network;
use super::snapshot_batch::{BYTES_MAX, BatchSize};
use super::snapshot_limits::SnapshotLimits;
use super::state_machine::{ReplicaCore, SnapshotData};
use super::types::{LogId, TypeConfig, Vote, applied_row, log_id, vote, vote_row};
use openraft::raft::AppendEntriesResponse;
use openraft::type_config::alias::SnapshotOf;
use parking_lot::Mutex;
use proto::ids::{META_SHARD, ShardId};
use proto::peer::{LogPoint, SnapshotCall, SnapshotReply};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use storage::RaftLog;
use tokio::time::Instant;

/// Bytes of rows in one chunk.
const CHUNK_BYTES: usize = 256 << 10;
/// Timeout for the first answer. Older builds do not answer while their replica has not started.
const BEGIN_TIMEOUT: Duration = Duration::from_secs(3);
/// Timeout for storing one chunk.
pub(super) const CHUNK_TIMEOUT: Duration = Duration::from_secs(30);
/// Timeout for the switch to the new rows. It is long, because a timeout repeats the whole snapshot.
const END_TIMEOUT: Duration = Duration::from_secs(300);
/// Pause after a failure, and the longest pause before the rate is read again.
const PAUSE: Duration = Duration::from_millis(250);
/// A group that has applied none of its waiting entries for this long probably needs the receiver for its quorum.
const STALLED_AFTER: Duration = Duration::from_secs(1);
/// A failure that was not repeated within this time is no longer reported.
const FAILURE_REPORT_TTL: Duration = Duration::from_secs(5);

/// The progress of a snapshot.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CopyProgress {
    pub sent_bytes: u64,
    /// An estimate, which is never below `sent_bytes`.
    pub total_bytes: u64,
    /// `None` while the speed is not known.
    pub remaining: Option<Duration>,
    /// Why the last attempt failed, until the next one has begun.
    pub blocked: Option<String>,
}

enum Attempt {
    Running { began: Instant, sent_bytes: u64, total_bytes: u64 },
    Failed { at: Instant, reason: String },
}

pub struct SnapshotSender {
    shard: ShardId,
    core: Arc<ReplicaCore>,
    log: Arc<RaftLog>,
    limits: Arc<SnapshotLimits>,
    /// The last attempt for each replica that needs a snapshot.
    attempts: Mutex<BTreeMap<u64, Attempt>>,
    stall: Mutex<Stall>,
}

impl SnapshotSender {
    pub fn new(
        shard: ShardId,
        core: Arc<ReplicaCore>,
        log: Arc<RaftLog>,
        limits: Arc<SnapshotLimits>,
    ) -> SnapshotSender {
        SnapshotSender { shard, core, log, limits, attempts: Mutex::default(), stall: Mutex::default() }
    }

    /// The progress of the snapshot that a replica is receiving or waiting for.
    pub fn progress(&self, replica: u64) -> Option<CopyProgress> {
        match self.attempts.lock().get(&replica)? {
            &Attempt::Running { began, sent_bytes, total_bytes } => {
                let total_bytes = total_bytes.max(sent_bytes);
                let left = (sent_bytes > 0).then(|| (total_bytes - sent_bytes) as f64 / sent_bytes as f64);
                let remaining =
                    left.and_then(|left| Duration::try_from_secs_f64(began.elapsed().as_secs_f64() * left).ok());
                Some(CopyProgress { sent_bytes, total_bytes, remaining, blocked: None })
            }
            Attempt::Failed { at, reason } => (at.elapsed() < FAILURE_REPORT_TTL).then(|| CopyProgress {
                sent_bytes: 0,
                total_bytes: 0,
                remaining: None,
                blocked: Some(reason.clone()),
            }),
        }
    }

    /// Whether any replica is receiving a snapshot. An attempt that stalls ends after [`CHUNK_TIMEOUT`].
    pub fn is_sending(&self) -> bool {
        self.attempts.lock().values().any(|attempt| matches!(attempt, Attempt::Running { .. }))
    }

    /// Removes the finished or cancelled attempt for a replica.
    pub(super) fn forget(&self, replica: u64) {
        self.attempts.lock().remove(&replica);
    }

    /// Sends a snapshot, and returns the receiver's vote. Raft repeats a failed attempt, so each reason is logged once.
    pub(super) async fn send(
        &self,
        to: &Network,
        from: Vote,
        snapshot: SnapshotOf<TypeConfig, SnapshotData>,
    ) -> Result<Vote, String> {
        let replica = to.replica;
        let reason = match self.send_parts(to, from, snapshot).await {
            Ok(SnapshotReply::Installed { vote: row } | SnapshotReply::HigherVote { vote: row }) => {
                self.forget(replica);
                return Ok(vote(&row));
            }
            Ok(SnapshotReply::Failed { reason }) | Err(reason) => reason,
            Ok(SnapshotReply::Next) => "the snapshot was not installed".into(),
        };
        let failed = Attempt::Failed { at: Instant::now(), reason: reason.clone() };
        let before = self.attempts.lock().insert(replica, failed);
        if !matches!(before, Some(Attempt::Failed { reason: known, .. }) if known == reason) {
            tracing::warn!(shard = %self.shard, replica, reason, "snapshot was not sent");
        }
        tokio::time::sleep(PAUSE).await;
        Err(reason)
    }

    async fn send_parts(
        &self,
        to: &Network,
        from: Vote,
        snapshot: SnapshotOf<TypeConfig, SnapshotData>,
    ) -> Result<SnapshotReply, String> {
        let SnapshotData::Local(mut rows) = snapshot.snapshot else {
            return Err("only a local snapshot can be sent".into());
        };
        let (replica, index) = (to.replica, snapshot.meta.last_log_id.map_or(0, |id| id.index));
        let applied = applied_row(snapshot.meta.last_log_id.as_ref(), &snapshot.meta.last_membership);
        let reply = to.send_part(&SnapshotCall::Begin { vote: vote_row(&from), applied }, BEGIN_TIMEOUT).await?;
        if reply != SnapshotReply::Next {
            return Ok(reply);
        }
        self.probe_term_starts(to, from).await?;
        let table = self.core.table.clone();
        let total_bytes = crate::blocking(move || table.snapshot_bytes()).await.map_err(|error| error.to_string())?;
        tracing::info!(shard = %self.shard, replica, index, total_bytes, "sending snapshot");
        let mut size = BatchSize::new(round_trip(to, from).await?);
        let began = Instant::now();
        let mut sent_bytes = 0;
        let mut chunks = 0;
        loop {
            self.attempts.lock().insert(replica, Attempt::Running { began, sent_bytes, total_bytes });
            if self.log.state().purged.is_some_and(|(purged, _)| purged > index) {
                return Err("the leader could not keep its log until the end of the copy".into());
            }
            let batch_began = Instant::now();
            let mut answers = Vec::new();
            let mut batch_bytes = 0;
            while answers.len() < size.chunks() && batch_bytes < BYTES_MAX {
                let read = move || {
                    let chunk = rows.next_chunk(CHUNK_BYTES);
                    (rows, chunk)
                };
                let (returned_rows, chunk) = crate::blocking(read).await.map_err(|error| error.to_string())?;
                rows = returned_rows;
                let Some(chunk) = chunk.map_err(|error| error.to_string())? else { break };
                batch_bytes += chunk.len();
                answers.push(to.send_part(&SnapshotCall::Chunk { number: chunks, rows: chunk.into() }, CHUNK_TIMEOUT));
                chunks += 1;
            }
            if answers.is_empty() {
                drop(rows);
                return finish(to, from, snapshot.meta.last_log_id, chunks).await;
            }
            if !self.is_urgent() {
                self.limits.charge(batch_bytes);
            }
            for answer in answers {
                let reply = answer.await?;
                if reply != SnapshotReply::Next {
                    return Ok(reply);
                }
            }
            sent_bytes += batch_bytes as u64;
            self.pause(size.answered(batch_began.elapsed())).await;
        }
    }

    /// Lets the receiver compare its applied entries with the purged log. It halts if they differ, before the snapshot
    /// can replace them.
    async fn probe_term_starts(&self, to: &Network, from: Vote) -> Result<(), String> {
        let table = self.core.table.clone();
        let starts = crate::blocking(move || table.term_starts()).await.map_err(|error| error.to_string())?;
        for (index, term) in starts.map_err(|error| error.to_string())? {
            match to.probe(from, Some(log_id(LogPoint { term, index }))).await {
                Some(AppendEntriesResponse::Success) => {}
                // The receiver has not applied this entry, or has a newer leader and will reject the snapshot.
                Some(_) => break,
                None => return Err("the replica does not respond".into()),
            }
        }
        Ok(())
    }

    /// Waits for the rate limit, and at least for `least`.
    async fn pause(&self, least: Duration) {
        let earliest = Instant::now() + least;
        while !self.is_urgent() {
            let left = self.limits.charge(0).max(earliest - Instant::now());
            if left.is_zero() {
                return;
            }
            tokio::time::sleep(left.min(PAUSE)).await;
        }
    }

    /// Whether to skip throttling: the meta group is small and every node needs it, and a stalled group has no live
    /// traffic to protect.
    fn is_urgent(&self) -> bool {
        let applied = self.core.applied_index();
        let has_waiting = self.log.state().last.is_some_and(|(last, _)| last > applied);
        self.shard == META_SHARD || has_waiting && self.stall.lock().duration_at(applied) >= STALLED_AFTER
    }
}

/// The applied index at which entries were last seen waiting, and since when.
#[derive(Default)]
struct Stall(Option<(u64, Instant)>);

impl Stall {
    /// Records that entries are waiting. The time for which a group was idle before them does not count.
    fn duration_at(&mut self, applied: u64) -> Duration {
        self.0.take_if(|(index, _)| *index != applied);
        self.0.get_or_insert_with(|| (applied, Instant::now())).1.elapsed()
    }
}

/// Measures how long the receiver takes to answer an empty call.
async fn round_trip(to: &Network, from: Vote) -> Result<Duration, String> {
    let began = Instant::now();
    to.probe(from, None).await.ok_or("the replica does not respond")?;
    Ok(began.elapsed())
}

/// Tells the receiver to switch to the new rows. If its answer is lost, this asks whether it has the snapshot's last
/// entry, because Raft would otherwise send the whole snapshot again.
async fn finish(to: &Network, from: Vote, last: Option<LogId>, chunks: u32) -> Result<SnapshotReply, String> {
    let (deadline, vote) = (Instant::now() + END_TIMEOUT, vote_row(&from));
    let error = match to.send_part(&SnapshotCall::End { vote, chunks }, END_TIMEOUT).await {
        Ok(reply) => return Ok(reply),
        Err(reason) => reason,
    };
    while Instant::now() < deadline {
        tokio::time::sleep(PAUSE).await;
        match to.probe(from, last).await {
            Some(AppendEntriesResponse::Success) => return Ok(SnapshotReply::Installed { vote }),
            Some(_) => break,
            None => {}
        }
    }
    Err(error)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_stall_begins_when_an_entry_waits_and_ends_with_any_progress() {
        let (mut stall, mut seconds) = (Stall::default(), Vec::new());
        for applied in [7, 7, 7, 8, 8] {
            tokio::time::advance(Duration::from_secs(1)).await;
            seconds.push(stall.duration_at(applied).as_secs());
        }
        assert_eq!(seconds, [0, 1, 2, 0, 1]);
    }
}
