//! Sends calls from this node to the leader of each shard, wherever it is.
//! Invariant: the calls of one lane reach a leader in the order in which they were made, also when they are repeated.

mod lane;
mod leader_notices;
mod pending;
mod reply;

pub use lane::Lane;
pub use pending::Pending;
pub use reply::{ReplyGuard, ReplySink, ReplyTo};

use crate::hooks::Hooks;
use crate::shard::Shard;
use crate::transport::{Caller, Message, Transport};
use parking_lot::{Mutex, RwLock};
use proto::ids::{Epoch, NodeId, ReplicaId, ShardId};
use proto::log::command::Target;
use proto::peer::{ShardCall, ShardReply};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::sync::{Notify, oneshot};

/// How often lanes check for overdue calls, and how often they check while no call is in flight.
const LANE_TICK: Duration = Duration::from_millis(20);
const IDLE_TICK: Duration = Duration::from_millis(100);

/// The lanes of this node, one per data shard.
pub struct Router {
    pub me: NodeId,
    pub shards: u32,
    lanes: Vec<Arc<Lane>>,
    local: RwLock<BTreeMap<ShardId, Arc<Shard>>>,
    transport: Arc<Transport>,
    hooks: Arc<dyn Hooks>,
    /// The leaders that the `node` crate has been notified of.
    notices: Mutex<leader_notices::LeaderNotices>,
    /// The newest leader that peers announced for each shard, even if a local replica knew a newer one.
    announced: Mutex<BTreeMap<ShardId, (NodeId, Epoch)>>,
    /// True while no call is in flight and the ticker sleeps for `IDLE_TICK`.
    is_idle: AtomicBool,
    wake: Notify,
}

impl Router {
    pub fn new(me: NodeId, shards: u32, transport: Arc<Transport>, hooks: Arc<dyn Hooks>) -> Arc<Self> {
        let lanes = (1..=shards).map(|id| Arc::new(Lane::new(ShardId(id)))).collect();
        Arc::new(Router {
            me,
            shards,
            lanes,
            local: RwLock::default(),
            transport,
            hooks,
            notices: Mutex::default(),
            announced: Mutex::default(),
            is_idle: AtomicBool::new(false),
            wake: Notify::new(),
        })
    }

    /// The shard in which a session, agent or site lives.
    pub fn shard_of(&self, target: Target) -> ShardId {
        target.shard(self.shards)
    }

    /// Every data shard, ascending.
    pub fn shards(&self) -> Vec<ShardId> {
        (1..=self.shards).map(ShardId).collect()
    }

    /// Registers a replica that now runs on this node.
    pub fn add_local(&self, shard: Arc<Shard>) {
        self.local.write().insert(shard.id, shard);
    }

    /// Removes a replica that was stopped, unless its successor already runs here.
    pub fn remove_local(self: &Arc<Self>, shard: ShardId, replica: ReplicaId) {
        {
            let mut local = self.local.write();
            if local.get(&shard).is_some_and(|known| known.group.replica == replica) {
                local.remove(&shard);
            }
        }
        // Peers announce a leader once. The announcement may have been ignored because the replica knew a newer leader.
        let announced = self.announced.lock().get(&shard).copied();
        if let Some((leader, epoch)) = announced {
            self.leader_announced(shard, leader, epoch);
        }
    }

    pub fn local(&self, shard: ShardId) -> Option<Arc<Shard>> {
        self.local.read().get(&shard).cloned()
    }

    pub fn locals(&self) -> Vec<Arc<Shard>> {
        self.local.read().values().cloned().collect()
    }

    /// The shards that this node leads. Each is checked when the iterator reaches it.
    pub fn led(&self) -> impl Iterator<Item = Arc<Shard>> + use<> {
        self.locals().into_iter().filter(|shard| shard.serving().is_some())
    }

    fn lane(&self, shard: ShardId) -> Option<&Arc<Lane>> {
        self.lanes.get((shard.0 as usize).checked_sub(1)?)
    }

    /// Sends `call` to the shard's leader and repeats it until it is answered or overdue. The call is queued when this
    /// function returns, and `reply` is answered exactly once.
    pub fn send(self: &Arc<Self>, shard: ShardId, call: impl Into<Arc<ShardCall>>, reply: ReplyTo) {
        match self.lane(shard) {
            Some(lane) => lane.submit(self, call.into(), reply),
            None => reply.send(ShardReply::Unknown),
        }
        if self.is_idle.load(Ordering::Relaxed) && self.is_idle.swap(false, Ordering::AcqRel) {
            self.wake.notify_one();
        }
    }

    /// Like [`Router::send`], but the future returns the answer. `Unknown`: the call is overdue and may or may not have
    /// been applied.
    pub fn call(self: &Arc<Self>, shard: ShardId, call: ShardCall) -> impl Future<Output = ShardReply> + Send + use<> {
        let (tx, rx) = oneshot::channel();
        self.send(shard, call, ReplyTo::Oneshot(tx));
        async move { rx.await.unwrap_or(ShardReply::Unknown) }
    }

    /// The leader that the `node` crate was last notified of.
    pub fn notified_leader(&self, shard: ShardId) -> Option<(NodeId, Epoch)> {
        self.notices.lock().leader(shard)
    }

    #[cfg(feature = "next")]
    pub(crate) fn peers(&self) -> Vec<Arc<crate::transport::Peer>> {
        self.transport.peers()
    }

    /// The shard's leader, according to this router.
    pub fn leader(&self, shard: ShardId) -> Option<NodeId> {
        self.lane(shard).and_then(|lane| lane.leader())
    }

    /// Records the leader and epoch that a local replica reports.
    pub fn set_leader(self: &Arc<Self>, shard: ShardId, leader: Option<(NodeId, Epoch)>) {
        let Some(lane) = self.lane(shard) else { return };
        lane.set_leader(self, leader.map(|(node, _)| node));
        if let Some((node, epoch)) = leader {
            self.notify_leader(shard, node, epoch);
        }
    }

    /// Handles a peer's announcement that it leads. Ignored when a local replica knows of a leader that is at least as
    /// new.
    pub fn leader_announced(self: &Arc<Self>, shard: ShardId, leader: NodeId, epoch: Epoch) {
        {
            let mut announced = self.announced.lock();
            let newest = announced.entry(shard).or_insert((leader, epoch));
            if newest.1 <= epoch {
                *newest = (leader, epoch);
            }
        }
        let (known, is_lost) = {
            let notices = self.notices.lock();
            (notices.leader(shard), notices.is_lost(shard, leader))
        };
        if known.is_some_and(|(_, known)| known > epoch) {
            return;
        }
        let replica_is_current = self.local(shard).is_some_and(|local| {
            let now = local.group.leadership();
            now.leader.is_some() && now.epoch >= epoch
        });
        if !replica_is_current {
            self.set_leader(shard, Some((leader, epoch)));
        } else if is_lost {
            // The replica reports nothing new here: it may not have noticed that the link was down.
            self.notify_leader(shard, leader, epoch);
        }
    }

    /// Handles a link to a peer coming up or going down.
    pub fn peer_changed(self: &Arc<Self>, peer: NodeId, up: bool) {
        self.hooks.peer_changed(peer, up);
        if !up {
            self.notices.lock().mark_lost(peer);
            return;
        }
        for lane in self.lanes.iter().filter(|lane| lane.leader() == Some(peer)) {
            lane.resend(self);
            // The leader dropped this node's subscriptions with the old link.
            self.notices.lock().mark_notified(lane.shard, peer);
            self.hooks.leader_changed(lane.shard, peer);
        }
    }

    /// Handles the reply to a call that was sent over a link.
    pub fn handle_reply(self: &Arc<Self>, from: NodeId, message: &Message) {
        let Some(lane) = self.lane(ShardId(message.group)) else { return };
        let reply = proto::codec::decode(&message.body).unwrap_or_else(|error| {
            tracing::error!(%from, %error, "failed to decode a response");
            ShardReply::Unknown
        });
        lane.answered(self, from, message.call, reply);
    }

    /// Handles a call from a peer to a replica on this node.
    pub fn handle_call(self: &Arc<Self>, caller: &Caller, message: Message) {
        let shard = ShardId(message.group);
        let reply = ReplyTo::Peer { caller: caller.clone(), shard, call: message.call };
        match proto::codec::decode::<ShardCall>(&message.body) {
            Ok(call) => self.serve(caller.peer.node, shard, Arc::new(call), reply),
            Err(error) => {
                tracing::error!(peer = %caller.peer.node, %error, "failed to decode a request");
                reply.send(ShardReply::Unknown);
            }
        }
    }

    /// Passes a call to the local replica if it leads, and refuses it otherwise.
    fn serve(&self, caller: NodeId, shard: ShardId, call: Arc<ShardCall>, reply: ReplyTo) {
        match self.local(shard) {
            Some(local) if local.serving().is_some() => self.hooks.call(&local, caller, call, reply),
            Some(local) => reply.send(local.not_leader()),
            None => reply.send(ShardReply::NotLeader { hint: None }),
        }
    }

    /// Notifies the `node` crate of a leader, once per leadership. `Epoch(0)` means that the leader comes from a hint
    /// without an epoch.
    fn notify_leader(&self, shard: ShardId, leader: NodeId, epoch: Epoch) {
        if self.notices.lock().record(shard, leader, epoch) {
            self.hooks.leader_changed(shard, leader);
        }
    }

    /// Waits until the next [`Router::tick`] is due: `LANE_TICK` while calls are in flight, `IDLE_TICK` otherwise.
    pub async fn next_tick(&self) {
        if self.lanes.iter().any(|lane| !lane.is_idle()) {
            return tokio::time::sleep(LANE_TICK).await;
        }
        self.is_idle.store(true, Ordering::Release);
        // An error only means that the timeout has elapsed.
        let _ = tokio::time::timeout(IDLE_TICK, self.wake.notified()).await;
        self.is_idle.store(false, Ordering::Release);
    }

    /// Answers overdue calls and repeats those that may be lost.
    pub fn tick(self: &Arc<Self>) {
        for lane in &self.lanes {
            lane.tick(self);
        }
    }
}
