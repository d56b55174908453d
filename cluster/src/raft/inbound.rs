//! Handles raft's calls from peers.
//! Invariant: the appends that arrive over one link for one group reach raft in the order in which they were sent.

use super::group::Group;
use super::types::{TypeConfig, point, vote_row};
use super::wire;
use crate::transport::{Caller, Lane, Message, MessageKind, Peer};
use bytes::Buf;
use futures_util::StreamExt;
use futures_util::future::BoxFuture;
use futures_util::stream::FuturesUnordered;
use openraft::raft::AppendEntriesRequest;
use proto::codec::{self, Frozen};
use proto::peer::{AppendReply, LeaderLostCall, LeaderLostReply, SnapshotReply, TransferCall, VoteCall};
use proto::testing::failpoints::FailPoint;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::mpsc;

/// Maximum number of appends per group that wait for raft. A leader never has more in flight.
const APPENDS_WAITING_MAX: usize = 256;
/// How long a voter waits for its own link to the leader to break before it answers that the leader is alive.
const LINK_DOWN_TIMEOUT: Duration = Duration::from_millis(40);

/// Removes and returns the replica ID at the start of every raft call.
pub fn take_replica(message: &mut Message) -> Option<u32> {
    (message.body.len() >= 4).then(|| message.body.get_u32_le())
}

pub(super) fn answer<T: Frozen>(caller: &Caller, message: &Message, value: &T) {
    caller
        .answer(Lane::Control, MessageKind::Answer, message.group, message.call, |out| codec::encode_into(value, out));
}

/// Passes the appends from one link to one group, in order.
pub struct AppendQueue {
    queue: mpsc::Sender<(Caller, Message)>,
}

impl AppendQueue {
    pub fn start(group: Arc<Group>, tasks: &tokio_util::task::TaskTracker) -> Self {
        let (queue, waiting) = mpsc::channel(APPENDS_WAITING_MAX);
        tasks.spawn(feed(group, waiting));
        AppendQueue { queue }
    }

    /// Queues an append. A full queue drops it, and the leader sends it again.
    pub fn push(&self, caller: &Caller, message: Message) {
        if self.queue.try_send((caller.clone(), message)).is_err() {
            tracing::warn!("append queue is full, call dropped");
        }
    }
}

async fn feed(group: Arc<Group>, mut waiting: mpsc::Receiver<(Caller, Message)>) {
    let mut in_flight: FuturesUnordered<BoxFuture<'static, ()>> = FuturesUnordered::new();
    loop {
        tokio::select! {
            // Polling in this order ensures that each append reaches raft's queue before the next one is received.
            biased;
            Some(()) = in_flight.next(), if !in_flight.is_empty() => {}
            next = waiting.recv() => match next {
                Some((caller, message)) => {
                    // The check may read the disk, and no later append may overtake it.
                    let Some(request) = admit(&group, &caller, &message).await else {
                        answer(&caller, &message, &AppendReply::Gone);
                        continue;
                    };
                    let mut call: BoxFuture<'static, ()> = Box::pin(append(group.clone(), caller, message, request));
                    if futures_util::poll!(call.as_mut()).is_pending() {
                        in_flight.push(call);
                    }
                }
                None => return,
            },
        }
    }
}

/// Decodes an append, and returns it if this replica may follow its leader.
async fn admit(group: &Group, caller: &Caller, message: &Message) -> Option<AppendEntriesRequest<TypeConfig>> {
    let request = wire::get_append(message.body.clone())
        .inspect_err(|reason| tracing::error!(shard = %group.shard, reason, "failed to decode an append request"))
        .ok()?;
    if !group.floor.admits_leader(&request.vote, request.leader_commit.as_ref()) {
        *group.floor.refused_leader.lock() = Some((vote_row(&request.vote).replica, caller.peer.node));
        return None;
    }
    if group.diverges_from(&request).await {
        group.halt_as_diverged().await;
        return None;
    }
    Some(request)
}

async fn append(group: Arc<Group>, caller: Caller, message: Message, request: AppendEntriesRequest<TypeConfig>) {
    FailPoint::AppendReceived.pass();
    let committed = request.leader_commit;
    let appended = group.raft.append_entries(request).await;
    FailPoint::BeforeAppendAnswer.pass();
    let reply = appended.map_or(AppendReply::Gone, |response| wire::append_reply(&response));
    if let Some(committed) = committed.filter(|_| !matches!(reply, AppendReply::HigherVote(_))) {
        group.core.catch_up.record(committed.index, group.core.applied_index());
    }
    answer(&caller, &message, &reply);
}

/// Answers a call for a replica that is not on this node.
pub fn refuse(caller: &Caller, message: &Message) {
    match message.kind {
        MessageKind::Append => answer(caller, message, &AppendReply::Gone),
        MessageKind::Snapshot => {
            answer(caller, message, &SnapshotReply::Failed { reason: "the replica has not started".into() });
        }
        // Other calls get no answer and time out: a wrong answer to a vote would be worse than none.
        _ => {}
    }
}

/// Handles calls about votes and leadership.
pub async fn election(group: Arc<Group>, caller: Caller, message: Message, leader_link_down: bool) {
    let done = match message.kind {
        MessageKind::Vote | MessageKind::PreVote => vote_call(&group, &caller, &message).await,
        MessageKind::Transfer => transfer(&group, &caller, &message).await,
        MessageKind::Lost => lost(&group, &caller, &message, leader_link_down).await,
        _ => Err("not an election call".into()),
    };
    if let Err(reason) = done {
        tracing::warn!(shard = %group.shard, peer = %caller.peer.node, reason, "election call failed");
    }
}

async fn vote_call(group: &Group, caller: &Caller, message: &Message) -> Result<(), String> {
    let call: VoteCall = codec::decode(&message.body).map_err(|error| error.to_string())?;
    if !group.floor.admits_candidate(call.last) {
        // The call times out, as it does for a replica that is not running.
        return Ok(());
    }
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
    let accepted = group.raft.handle_transfer_leader(wire::transfer_request(&call)).await;
    let accepted = matches!(accepted, Ok(Ok(())));
    caller.answer(Lane::Control, MessageKind::Answer, message.group, message.call, |out| out.push(u8::from(accepted)));
    Ok(())
}

async fn lost(group: &Group, caller: &Caller, message: &Message, leader_link_down: bool) -> Result<(), String> {
    let call: LeaderLostCall = codec::decode(&message.body).map_err(|error| error.to_string())?;
    let lost = match call.term {
        LeaderLostCall::CONFIRM_LEADER => group.read_barrier().await.is_ok(),
        term => leader_link_down && group.leadership().epoch.0 == term,
    };
    let reply = LeaderLostReply { lost, last: group.last_log().as_ref().map(point) };
    answer(caller, message, &reply);
    Ok(())
}

/// Waits up to `LINK_DOWN_TIMEOUT` for this node's link to the leader to break too. When a node is killed, its links
/// close within milliseconds of each other, but not at the same instant.
pub async fn wait_link_down(leader: Option<Arc<Peer>>) -> bool {
    let Some(leader) = leader else { return false };
    let mut link = leader.watch_link();
    tokio::time::timeout(LINK_DOWN_TIMEOUT, link.wait_for(Option::is_none)).await.is_ok_and(|found| found.is_ok())
}
