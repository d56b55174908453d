//! Handles raft's calls from peers.
//! Invariant: the appends that one link brings for one group reach raft in the order in which they were sent.

use super::group::Group;
use super::types::{SnapshotMeta, applied_state, point, vote, vote_row};
use super::wire;
use crate::raft::state_machine::SnapshotData;
use crate::transport::{Caller, Lane, Message, MessageKind, Peer};
use bytes::{Buf, Bytes};
use futures_util::StreamExt;
use futures_util::future::BoxFuture;
use futures_util::stream::FuturesUnordered;
use openraft::storage::Snapshot;
use proto::codec::{self, Frozen};
use proto::peer::{
    AppendReply, AppliedRow, LostCall, LostReply, SnapshotCall, SnapshotReply, TransferCall, VoteCall, VoteRow,
};
use proto::testing::failpoints::FailPoint;
use std::sync::Arc;
use std::time::Duration;
use storage::Installer;
use tokio::sync::mpsc;

/// Most appends of one group that may wait for raft. A leader never has more under way.
const APPENDS_WAITING_MAX: usize = 256;
/// How long a voter waits for its own link to the leader to break before it answers that the leader is alive.
const LOST_WITHIN: Duration = Duration::from_millis(40);
/// After this long without a part, the receiver of a snapshot checks whether its sender still leads.
const SNAPSHOT_CHECK_INTERVAL: Duration = Duration::from_millis(500);

/// Removes and returns the replica id at the start of every raft call.
pub fn take_replica(message: &mut Message) -> Option<u32> {
    (message.body.len() >= 4).then(|| message.body.get_u32_le())
}

fn answer<T: Frozen>(caller: &Caller, message: &Message, value: &T) {
    caller.answer(Lane::Pulse, MessageKind::Answer, message.group, message.call, |out| codec::encode_into(value, out));
}

/// Passes the appends from one link to one group, in order.
pub struct AppendFeed {
    queue: mpsc::Sender<(Caller, Message)>,
}

impl AppendFeed {
    pub fn start(group: Arc<Group>, tasks: &tokio_util::task::TaskTracker) -> Self {
        let (queue, waiting) = mpsc::channel(APPENDS_WAITING_MAX);
        tasks.spawn(feed(group, waiting));
        AppendFeed { queue }
    }

    /// Queues an append. A full queue drops it, and the leader sends it again.
    pub fn push(&self, caller: &Caller, message: Message) {
        if self.queue.try_send((caller.clone(), message)).is_err() {
            tracing::warn!("append queue is full, call dropped");
        }
    }
}

async fn feed(group: Arc<Group>, mut waiting: mpsc::Receiver<(Caller, Message)>) {
    let mut under_way: FuturesUnordered<BoxFuture<'static, ()>> = FuturesUnordered::new();
    loop {
        tokio::select! {
            // The order of polling hands each append to raft's queue before the next one is taken.
            biased;
            Some(()) = under_way.next(), if !under_way.is_empty() => {}
            next = waiting.recv() => match next {
                Some((caller, message)) => {
                    let mut call: BoxFuture<'static, ()> = Box::pin(append(group.clone(), caller, message));
                    if futures_util::poll!(call.as_mut()).is_pending() {
                        under_way.push(call);
                    }
                }
                None => return,
            },
        }
    }
}

async fn append(group: Arc<Group>, caller: Caller, message: Message) {
    let reply = match wire::get_append(message.body.clone()) {
        Err(reason) => {
            tracing::error!(shard = %group.shard, reason, "failed to decode an append request");
            AppendReply::Gone
        }
        Ok(request) => {
            FailPoint::AppendCame.pass();
            let appended = group.raft.append_entries(request).await;
            FailPoint::BeforeAppendAnswer.pass();
            appended.map_or(AppendReply::Gone, |response| wire::append_reply(&response))
        }
    };
    answer(&caller, &message, &reply);
}

/// Answers a call for a replica that is not on this node.
pub fn refuse(caller: &Caller, message: &Message) {
    if message.kind == MessageKind::Append {
        answer(caller, message, &AppendReply::Gone);
    }
    // Other calls get no answer and time out: a wrong answer to a vote would be worse than none.
}

/// Handles calls about votes and leadership.
pub async fn election(group: Arc<Group>, caller: Caller, message: Message, leader_link_down: bool) {
    let done = match message.kind {
        MessageKind::Vote | MessageKind::PreVote => vote_call(&group, &caller, &message).await,
        MessageKind::Transfer => transfer(&group, &caller, &message).await,
        MessageKind::Lost => lost(&group, &caller, &message, leader_link_down),
        _ => Err("not an election call".into()),
    };
    if let Err(reason) = done {
        tracing::warn!(shard = %group.shard, peer = %caller.peer.node, reason, "election call failed");
    }
}

async fn vote_call(group: &Group, caller: &Caller, message: &Message) -> Result<(), String> {
    let call: VoteCall = codec::decode(&message.body).map_err(|error| error.to_string())?;
    let request = wire::vote_request(&call);
    let response = if message.kind == MessageKind::Vote {
        group.raft.vote(request).await
    } else {
        group.raft.pre_vote(request).await
    };
    FailPoint::BeforeVoteAnswer.pass();
    answer(caller, message, &wire::vote_reply(&response.map_err(|error| error.to_string())?));
    Ok(())
}

async fn transfer(group: &Group, caller: &Caller, message: &Message) -> Result<(), String> {
    let call: TransferCall = codec::decode(&message.body).map_err(|error| error.to_string())?;
    let taken = group.raft.handle_transfer_leader(wire::transfer_request(&call)).await;
    let taken = matches!(taken, Ok(Ok(())));
    caller.answer(Lane::Pulse, MessageKind::Answer, message.group, message.call, |out| out.push(u8::from(taken)));
    Ok(())
}

fn lost(group: &Group, caller: &Caller, message: &Message, leader_link_down: bool) -> Result<(), String> {
    let call: LostCall = codec::decode(&message.body).map_err(|error| error.to_string())?;
    let same_term = group.leadership().epoch.0 == call.term;
    let reply = LostReply { lost: leader_link_down && same_term, last: group.last_log().as_ref().map(point) };
    answer(caller, message, &reply);
    Ok(())
}

/// Waits up to `LOST_WITHIN` for this node's link to the leader to break too. When a node is killed, its links close within milliseconds of each other, but not
/// at the same instant.
pub async fn wait_link_down(leader: Option<Arc<Peer>>) -> bool {
    let Some(leader) = leader else { return false };
    let mut link = leader.watch_link();
    tokio::time::timeout(LOST_WITHIN, link.wait_for(Option::is_none)).await.is_ok_and(|found| found.is_ok())
}

/// Receives the snapshots that one link brings for one group.
pub struct SnapshotFeed {
    queue: mpsc::Sender<(Caller, Message)>,
}

impl SnapshotFeed {
    pub fn start(group: Arc<Group>, tasks: &tokio_util::task::TaskTracker) -> Self {
        // The sender waits for each answer, so only one part is under way.
        let (queue, waiting) = mpsc::channel(4);
        tasks.spawn(receive(group, waiting));
        SnapshotFeed { queue }
    }

    pub fn push(&self, caller: &Caller, message: Message) {
        if self.queue.try_send((caller.clone(), message)).is_err() {
            tracing::warn!("snapshot queue is full, part dropped");
        }
    }
}

/// A snapshot of which some parts have arrived.
struct PartialSnapshot {
    from: VoteRow,
    applied: AppliedRow,
    installer: Installer,
    chunks: u32,
}

async fn receive(group: Arc<Group>, mut waiting: mpsc::Receiver<(Caller, Message)>) {
    let mut arriving: Option<PartialSnapshot> = None;
    while let Some((caller, message)) = next_part(&group, &mut waiting, &mut arriving).await {
        let (next, reply) = match take_part(&group, arriving.take(), message.body.clone()).await {
            Ok((next, reply)) => (next, reply),
            Err(reason) => {
                tracing::warn!(shard = %group.shard, reason, "snapshot not installed");
                (None, SnapshotReply::Failed { reason })
            }
        };
        arriving = next;
        answer(&caller, &message, &reply);
    }
}

/// Waits for the next part of a snapshot, and drops the partial one if its sender is deposed meanwhile.
/// A deposed leader stops sending but keeps its link, and a replica can install only one snapshot at a time.
async fn next_part<T>(
    group: &Group,
    waiting: &mut mpsc::Receiver<T>,
    arriving: &mut Option<PartialSnapshot>,
) -> Option<T> {
    while let Some(from) = arriving.as_ref().map(|partial| vote(&partial.from)) {
        if let Ok(part) = tokio::time::timeout(SNAPSHOT_CHECK_INTERVAL, waiting.recv()).await {
            return part;
        }
        if group.raft.with_raft_state(move |state| from < *state.vote_ref()).await.unwrap_or(true) {
            *arriving = None;
        }
    }
    waiting.recv().await
}

async fn take_part(
    group: &Arc<Group>,
    arriving: Option<PartialSnapshot>,
    body: Bytes,
) -> Result<(Option<PartialSnapshot>, SnapshotReply), String> {
    let part: SnapshotCall = codec::decode(&body).map_err(|error| error.to_string())?;
    match (part, arriving) {
        (SnapshotCall::Begin { vote: from, applied }, earlier) => {
            drop(earlier);
            let current =
                group.raft.with_raft_state(|state| *state.vote_ref()).await.map_err(|error| error.to_string())?;
            if vote(&from) < current {
                return Ok((None, SnapshotReply::HigherVote { vote: vote_row(&current) }));
            }
            let table = group.core.table.clone();
            let installer = blocking(move || table.install()).await?;
            FailPoint::SnapshotBegins.pass();
            Ok((Some(PartialSnapshot { from, applied, installer, chunks: 0 }), SnapshotReply::Next))
        }
        (SnapshotCall::Chunk { number, rows }, Some(mut arriving)) if number == arriving.chunks => {
            let arriving = blocking(move || {
                arriving.installer.put_chunk(&rows)?;
                arriving.chunks += 1;
                Ok(arriving)
            })
            .await?;
            Ok((Some(arriving), SnapshotReply::Next))
        }
        (SnapshotCall::End { vote: from, chunks }, Some(arriving)) if chunks == arriving.chunks => {
            let (last_log_id, last_membership) = applied_state(&arriving.applied)?;
            let meta = SnapshotMeta { last_log_id, last_membership };
            let snapshot = Snapshot { meta, snapshot: SnapshotData::Received(arriving.installer) };
            let response = group.raft.install_full_snapshot(vote(&from), snapshot).await;
            let response = response.map_err(|error| error.to_string())?;
            Ok((None, SnapshotReply::Installed { vote: vote_row(&response.vote) }))
        }
        _ => Err("snapshot parts are out of order".into()),
    }
}

async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, storage::StorageError> + Send + 'static,
) -> Result<T, String> {
    crate::blocking(work).await.map_err(|error| error.to_string())?.map_err(|error| error.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::node::test_node::start_alone;
    use proto::peer::LogPoint;

    #[tokio::test(flavor = "multi_thread")]
    async fn deposed_leaders_partial_snapshot_does_not_block_the_next() {
        let data = tempfile::tempdir().unwrap();
        let node = start_alone(data.path(), Default::default()).await;
        let group = node.meta_group().unwrap();
        let old = group.raft.with_raft_state(|state| vote_row(state.vote_ref())).await.unwrap();
        let new = VoteRow { term: old.term + 1_000, replica: old.replica + 1, committed: true };
        let begin = |vote| {
            let body = codec::encode(&SnapshotCall::Begin { vote, applied: AppliedRow::default() });
            take_part(&group, None, body.into())
        };
        let (mut arriving, _) = begin(old).await.unwrap();
        assert!(begin(new).await.is_err(), "the partial snapshot holds the installer");

        let (vote, last) = (
            VoteRow { committed: false, term: old.term + 1, ..new },
            Some(LogPoint { term: old.term, index: 1 << 40 }),
        );
        group.raft.vote(wire::vote_request(&VoteCall { vote, last, leadership_transfer: true })).await.unwrap();
        let (_link, mut waiting) = mpsc::channel::<()>(1);
        let accepted = async {
            while begin(new).await.is_err() {
                tokio::time::sleep(Duration::from_millis(50)).await;
            }
        };
        tokio::select! {
            _ = next_part(&group, &mut waiting, &mut arriving) => panic!("the link is still up"),
            done = tokio::time::timeout(Duration::from_secs(20), accepted) => done.unwrap(),
        }
        node.stop().await;
    }
}
