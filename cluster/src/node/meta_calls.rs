//! Calls the leader of the meta group from any node.
//! Invariant: only idempotent commands are repeated. All meta commands are idempotent.

use super::{ClusterNode, StartError};
use crate::meta::{MetaState, OutgoingIds};
use crate::raft::Group;
use crate::raft::types::Applied;
use crate::shard::now_ms;
use crate::transport::{Lane, MessageKind};
use proto::codec;
use proto::ids::{META_SHARD, NodeId, ReplicaId};
use proto::log::command::{MetaBatch, MetaCommand};
use proto::peer::{MetaCall, MetaReply};
use proto::version::Feature;
use std::sync::Arc;
use std::time::{Duration, Instant};
use storage::{LogOptions, RaftLog};
use tokio::sync::oneshot;

/// Timeout for one attempt.
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(3);
/// Pause between attempts.
const RETRY_AFTER: Duration = Duration::from_millis(50);

/// The error for requests that need a newer version than the active one.
pub const UPGRADE_PENDING_TEXT: &str =
    "the cluster is being upgraded: this feature is available after `everdesk admin upgrade finalize`";

impl ClusterNode {
    /// Whether the active format version has the feature.
    pub fn has(&self, feature: Feature) -> bool {
        feature.is_in(self.version())
    }

    /// # Errors
    /// The feature needs a newer version than the active one. The text is for the user.
    pub fn require(&self, feature: Feature) -> Result<(), &'static str> {
        if self.has(feature) { Ok(()) } else { Err(UPGRADE_PENDING_TEXT) }
    }

    pub fn outgoing_ids(&self) -> OutgoingIds {
        self.with_meta(MetaState::outgoing_ids).unwrap_or_default()
    }

    /// Logs a command in the meta group, through its leader, and waits until this node's replica has applied it too.
    pub async fn meta_propose(&self, command: MetaCommand, within: Duration) -> MetaReply {
        if command.version() > self.version() {
            return MetaReply::Refused { reason: UPGRADE_PENDING_TEXT.into() };
        }
        let reply = self.meta_call(MetaCall::Propose(command), within).await;
        if !matches!(reply, MetaReply::Refused { .. } | MetaReply::Unknown | MetaReply::NotLeader { .. }) {
            self.meta_catch_up(within).await;
        }
        reply
    }

    /// Waits until this node's meta state includes everything that was acknowledged before the call. Returns false if
    /// that cannot be confirmed.
    pub async fn meta_catch_up(&self, within: Duration) -> bool {
        let until = Instant::now() + within;
        let MetaReply::At { index } = self.meta_call(MetaCall::Barrier, within).await else { return false };
        let Some(group) = self.meta_group() else { return false };
        while group.core.applied_index() < index {
            if Instant::now() >= until {
                return false;
            }
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
        true
    }

    /// The index of the last log entry that this node's replica of the meta group has applied.
    pub fn meta_index(&self) -> u64 {
        self.meta_group().map_or(0, |group| group.core.applied_index())
    }

    async fn meta_call(&self, call: MetaCall, within: Duration) -> MetaReply {
        let until = Instant::now() + within;
        let mut target: Option<NodeId> = None;
        let mut last = MetaReply::Unknown;
        while Instant::now() < until {
            let node = target.take().or_else(|| self.meta_leader()).or_else(|| self.any_peer());
            let reply = match node {
                Some(node) if node == self.me => self.serve_meta(call.clone()).await,
                Some(node) => self.send_meta_call(node, &call).await,
                None => self.serve_meta(call.clone()).await,
            };
            match reply {
                MetaReply::NotLeader { hint } => {
                    target = hint.filter(|hint| node != Some(*hint));
                    last = reply;
                }
                MetaReply::Unknown => last = reply,
                reply => return reply,
            }
            tokio::time::sleep(RETRY_AFTER).await;
        }
        last
    }

    /// The leader of the meta group, according to this node's replica.
    pub(super) fn meta_leader(&self) -> Option<NodeId> {
        self.meta_group()?.leadership().leader.map(|(_, node)| node)
    }

    fn any_peer(&self) -> Option<NodeId> {
        self.transport.peers().into_iter().find(|peer| peer.is_up()).map(|peer| peer.node)
    }

    async fn send_meta_call(&self, node: NodeId, call: &MetaCall) -> MetaReply {
        let Some(peer) = self.transport.peer(node) else { return MetaReply::Unknown };
        let pending = peer.start_call(Lane::App, MessageKind::MetaCall, META_SHARD.0, |out| {
            codec::encode_into(call, out);
        });
        match pending.wait(ATTEMPT_TIMEOUT).await {
            Ok(answer) => codec::decode(&answer).unwrap_or(MetaReply::Unknown),
            Err(_) => MetaReply::Unknown,
        }
    }

    /// Answers a meta call, if this node leads the meta group.
    pub(crate) async fn serve_meta(&self, call: MetaCall) -> MetaReply {
        let Some(group) = self.meta_group() else { return MetaReply::NotLeader { hint: None } };
        let leadership = group.leadership();
        if !leadership.serving {
            return MetaReply::NotLeader { hint: leadership.leader.map(|(_, node)| node) };
        }
        match call {
            MetaCall::Propose(command) => propose(&group, command).await,
            MetaCall::Barrier => match group.read_barrier().await {
                Ok(()) => MetaReply::At { index: group.core.applied_index() },
                Err(_) => MetaReply::Unknown,
            },
        }
    }

    /// Creates and starts a new replica of the meta group, unless this node has that one or a later one.
    pub(crate) async fn start_meta_replica(
        self: &Arc<Self>,
        replica: ReplicaId,
        founder: bool,
    ) -> Result<(), StartError> {
        // Every append to a replica that has not started calls this, and only one call may create it.
        let _one_at_a_time = self.creating_meta.lock().await;
        if self.identity.lock().meta_replica.is_some_and(|known| known >= replica) {
            return Ok(());
        }
        // Write the replica's watermark before the identity file that lists the replica: see `data_loss`.
        let (engine, writer) = (self.engine.clone(), self.writer.clone());
        let created = crate::blocking(move || RaftLog::open(engine, writer, replica, LogOptions::default())).await;
        let created = created.map_err(|error| StartError::Invalid(error.to_string()))?;
        created.inspect_err(|error| self.writer.handle_error(error))?;
        if !self.writer.watermarks().contains(replica) {
            // A delayed append was addressed to a replica that this node has deleted.
            return Ok(());
        }
        let identity = {
            let mut identity = self.identity.lock();
            identity.meta_replica = Some(replica);
            identity.clone()
        };
        self.save_identity(identity).await?;
        self.start_replica(replica, META_SHARD, founder).await
    }
}

async fn propose(group: &Arc<Group>, command: MetaCommand) -> MetaReply {
    let (tx, rx) = oneshot::channel();
    let body = codec::encode(&MetaBatch { now_ms: now_ms(), commands: vec![command] });
    let done = move |result| {
        // The caller may have stopped waiting. The command is applied anyway.
        let _ = tx.send(result);
    };
    group.propose(group.leadership().epoch, body.into(), done).await;
    match tokio::time::timeout(ATTEMPT_TIMEOUT, rx).await {
        Ok(Ok(Ok((_, Applied::Meta(mut replies))))) => replies.pop().unwrap_or(MetaReply::Unknown),
        Ok(Ok(Err(crate::raft::group::ProposeError::NotLeader))) => MetaReply::NotLeader { hint: None },
        _ => MetaReply::Unknown,
    }
}
