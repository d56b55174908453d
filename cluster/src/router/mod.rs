//! Sends calls from this node to the leader of each shard, wherever it is.
//! Invariant: the calls of one lane reach a leader in the order in which they were made, also when they are repeated.

mod lane;
mod leader_notices;
mod pending;
mod reply;

pub use lane::Lane;
pub use pending::Pending;
pub use reply::{Guarded, ReplySink, ReplyTo};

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

/// How often lanes look for overdue calls, and how often while no call is under way.
const LANE_TICK: Duration = Duration::from_millis(20);
const RESTING_TICK: Duration = Duration::from_millis(100);

/// The lanes of this node, one per data shard.
pub struct Router {
    pub me: NodeId,
    pub shards: u32,
    lanes: Vec<Arc<Lane>>,
    local: RwLock<BTreeMap<ShardId, Arc<Shard>>>,
    transport: Arc<Transport>,
    hooks: Arc<dyn Hooks>,
    /// The leaders that the `node` crate was told of.
    told: Mutex<leader_notices::LeaderNotices>,
    /// The newest leader that peers announced for each shard, also where a local replica knew a newer one.
    announced: Mutex<BTreeMap<ShardId, (NodeId, Epoch)>>,
    /// True while no call is under way and the ticker sleeps for `RESTING_TICK`.
    resting: AtomicBool,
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
            told: Mutex::default(),
            announced: Mutex::default(),
            resting: AtomicBool::new(false),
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

    /// Sends `call` to the shard's leader and repeats it until it is answered or overdue. The call is queued when this function returns, and `reply` is
    /// answered exactly once.
    pub fn send(self: &Arc<Self>, shard: ShardId, call: impl Into<Arc<ShardCall>>, reply: ReplyTo) {
        match self.lane(shard) {
            Some(lane) => lane.submit(self, call.into(), reply),
            None => reply.send(ShardReply::Unknown),
        }
        if self.resting.load(Ordering::Relaxed) && self.resting.swap(false, Ordering::AcqRel) {
            self.wake.notify_one();
        }
    }

    /// Like [`Router::send`], but the future gives the answer. `Unknown`: the call is overdue and may or may not have been applied.
    pub fn call(self: &Arc<Self>, shard: ShardId, call: ShardCall) -> impl Future<Output = ShardReply> + Send + use<> {
        let (tx, rx) = oneshot::channel();
        self.send(shard, call, ReplyTo::Once(tx));
        async move { rx.await.unwrap_or(ShardReply::Unknown) }
    }

    /// The leader that the `node` crate was last told of.
    pub fn notified_leader(&self, shard: ShardId) -> Option<(NodeId, Epoch)> {
        self.told.lock().leader(shard)
    }

    #[cfg(feature = "next")]
    pub(crate) fn peers(&self) -> Vec<Arc<crate::transport::Peer>> {
        self.transport.peers()
    }

    /// The node that this router takes for the shard's leader.
    pub fn leader(&self, shard: ShardId) -> Option<NodeId> {
        self.lane(shard).and_then(|lane| lane.leader())
    }

    /// A local replica reports who leads, and in which epoch.
    pub fn set_leader(self: &Arc<Self>, shard: ShardId, leader: Option<(NodeId, Epoch)>) {
        let Some(lane) = self.lane(shard) else { return };
        lane.set_leader(self, leader.map(|(node, _)| node));
        if let Some((node, epoch)) = leader {
            self.tell(shard, node, epoch);
        }
    }

    /// A peer announces that it leads. Ignored when a local replica knows of a leader that is at least as new.
    pub fn leader_announced(self: &Arc<Self>, shard: ShardId, leader: NodeId, epoch: Epoch) {
        {
            let mut announced = self.announced.lock();
            let newest = announced.entry(shard).or_insert((leader, epoch));
            if newest.1 <= epoch {
                *newest = (leader, epoch);
            }
        }
        let (known, is_lost) = {
            let told = self.told.lock();
            (told.leader(shard), told.is_lost(shard, leader))
        };
        if known.is_some_and(|(_, known)| known > epoch) {
            return;
        }
        let knows_better = self.local(shard).is_some_and(|local| {
            let now = local.group.leadership();
            now.leader.is_some() && now.epoch >= epoch
        });
        if !knows_better {
            self.set_leader(shard, Some((leader, epoch)));
        } else if is_lost {
            // The replica reports nothing new here: it may not have noticed that the link was down.
            self.tell(shard, leader, epoch);
        }
    }

    /// The link to a peer came up or broke.
    pub fn peer_changed(self: &Arc<Self>, peer: NodeId, up: bool) {
        self.hooks.peer_changed(peer, up);
        if !up {
            self.told.lock().lose(peer);
            return;
        }
        for lane in self.lanes.iter().filter(|lane| lane.leader() == Some(peer)) {
            lane.resend(self);
            // The leader dropped this node's subscriptions with the old link.
            self.told.lock().find(lane.shard, peer);
            self.hooks.leader_changed(lane.shard, peer);
        }
    }

    /// Takes the answer to a call that went over a link.
    pub fn answered(self: &Arc<Self>, from: NodeId, message: &Message) {
        let Some(lane) = self.lane(ShardId(message.group)) else { return };
        let reply = proto::codec::decode(&message.body).unwrap_or_else(|error| {
            tracing::error!(%from, %error, "failed to decode a response");
            ShardReply::Unknown
        });
        lane.answered(self, from, message.call, reply);
    }

    /// Handles a call from a peer to a replica on this node.
    pub fn asked(self: &Arc<Self>, caller: &Caller, message: Message) {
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

    /// Tells the `node` crate about a leader, once per leadership. `Epoch(0)` stands for a hint that named no epoch.
    fn tell(&self, shard: ShardId, leader: NodeId, epoch: Epoch) {
        if self.told.lock().note(shard, leader, epoch) {
            self.hooks.leader_changed(shard, leader);
        }
    }

    /// Waits until the next [`Router::tick`] is due: `LANE_TICK` while calls are under way, `RESTING_TICK` otherwise.
    pub async fn next_tick(&self) {
        if self.lanes.iter().any(|lane| !lane.is_idle()) {
            return tokio::time::sleep(LANE_TICK).await;
        }
        self.resting.store(true, Ordering::Release);
        // An error only means that the time is up.
        let _ = tokio::time::timeout(RESTING_TICK, self.wake.notified()).await;
        self.resting.store(false, Ordering::Release);
    }

    /// Answers overdue calls and repeats those that may be lost.
    pub fn tick(self: &Arc<Self>) {
        for lane in &self.lanes {
            lane.tick(self);
        }
    }
}
