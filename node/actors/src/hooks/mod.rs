//! Connects the cluster to this node: passes calls to actors, effects to subscribers, and pushes to sockets.
//! Invariant: no hook blocks.

mod amendments;
mod reads;

use crate::agent::Agents;
use crate::session::Sessions;
use bytes::Bytes;
use chat::{Archived, Effect};
use cluster::hooks::{Hooks, ReplicaReport};
use cluster::node::ClusterNode;
use cluster::router::ReplyTo;
use cluster::shard::{Shard, now_ms};
use futures_util::future::BoxFuture;
use node_backup::archive::Archive;
use node_base::peer_request::PeerRequest;
use node_base::telemetry::message_trace::Step;
use node_bots::Bots;
use node_search::Indexes;
use node_services::activity::RecentActivity;
use node_sockets::calls::ask::ask_node_within;
use node_sockets::push::{Hub, Missed, Subscribers};
use proto::ids::{AgentId, Epoch, NodeId, SessionId, ShardId};
use proto::log::command::{Command, Target};
use proto::model::archive::ArchivedObject;
use proto::model::email::EmailChange;
use proto::peer::{Push, Pushes, Refused, ShardCall, ShardReply};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};
use tokio::runtime::Handle;

/// Short, because a node that is stopping waits for reports before it transfers its shards.
const REPORT_TIMEOUT: Duration = Duration::from_millis(500);

/// Implements the cluster's hooks with this node's actors and sockets.
pub struct NodeHooks {
    node: Weak<ClusterNode>,
    hub: Arc<Hub>,
    subscribers: Arc<Subscribers>,
    sessions: Arc<Sessions>,
    agents: Arc<Agents>,
    missed: Arc<Missed>,
    indexes: Arc<Indexes>,
    archive: Arc<Archive>,
    bots: Arc<Bots>,
    runtime: Handle,
    activity: Arc<RecentActivity>,
    answer: Box<PeerRequestHandler>,
}

/// Answers a request from another node.
type PeerRequestHandler = dyn Fn(LocalNode, Bytes) -> BoxFuture<'static, Vec<u8>> + Send + Sync;

/// The parts of a node that the hooks work with.
pub struct HookDependencies {
    pub hub: Arc<Hub>,
    pub activity: Arc<RecentActivity>,
    pub archive: Arc<Archive>,
    pub indexes: Arc<Indexes>,
    pub bots: Arc<Bots>,
}

impl NodeHooks {
    /// Starts the actors on the current runtime. `answer` handles the requests of other nodes.
    pub fn new(
        node: Weak<ClusterNode>,
        parts: HookDependencies,
        answer: impl Fn(LocalNode, Bytes) -> BoxFuture<'static, Vec<u8>> + Send + Sync + 'static,
    ) -> Arc<NodeHooks> {
        let HookDependencies { hub, activity, archive, indexes, bots } = parts;
        let runtime = Handle::current();
        let subscribers = Arc::new(Subscribers::default());
        bots.start(hub.handle.clone(), subscribers.clone());
        let sessions = Sessions::start(subscribers.clone(), bots.clone(), node.clone(), &runtime);
        let agents = Agents::start(subscribers.clone(), node.clone(), &runtime);
        let missed = Missed::start(node.clone(), &hub);
        Arc::new(NodeHooks {
            node,
            hub,
            subscribers,
            sessions,
            agents,
            missed,
            indexes,
            archive,
            bots,
            runtime,
            activity,
            answer: Box::new(answer),
        })
    }
}

/// The parts of this node that administrators may inspect.
pub struct LocalNode {
    pub node: Weak<ClusterNode>,
    pub hub: Arc<Hub>,
    pub subscribers: Arc<Subscribers>,
    pub sessions: Arc<Sessions>,
    pub plugins: Arc<node_services::plugins::Plugins>,
    pub activity: Arc<RecentActivity>,
}

impl NodeHooks {
    /// The nodes that follow the sessions and agents that this node leads.
    pub fn subscribers(&self) -> Arc<Subscribers> {
        self.subscribers.clone()
    }

    fn local(&self) -> LocalNode {
        LocalNode {
            node: self.node.clone(),
            hub: self.hub.clone(),
            subscribers: self.subscribers.clone(),
            sessions: self.sessions.clone(),
            plugins: self.bots.plugins.clone(),
            activity: self.activity.clone(),
        }
    }

    /// Records an effect for message traces. Returns session and seq if it is an event.
    fn trace_effect(&self, at_ms: u64, epoch: Epoch, index: Option<u64>, effect: &Effect) -> Option<(SessionId, u64)> {
        let trace = &self.hub.trace;
        match effect {
            Effect::Event { session, event } => {
                trace.record_at(at_ms, *session, event.seq, Step::Committed { epoch: epoch.0, index });
                Some((*session, event.seq))
            }
            Effect::Cursor { session, party, received, read } => {
                trace.record_at(at_ms, *session, *received, Step::Received { by: *party });
                trace.record_at(at_ms, *session, *read, Step::Read { by: *party });
                None
            }
            _ => None,
        }
    }
}

impl Hooks for NodeHooks {
    fn call(&self, shard: &Arc<Shard>, caller: NodeId, call: Arc<ShardCall>, reply: ReplyTo) {
        // Calls of this node's own sockets come from HTTP threads; actors live on the cluster's runtime.
        let _entered = self.runtime.enter();
        match (call.actor(), call.as_ref()) {
            // An import has passed the filters. An actor for each of its sessions would only displace live ones.
            (_, ShardCall::Propose(command @ Command::Import { .. })) => shard.propose(command, reply),
            // Anyone can send a forged link. Once logged for an erased session, its address would need a scrub.
            (Some(Target::Session(session)), ShardCall::Propose(Command::Email { change }))
                if matches!(change, EmailChange::Confirm { .. } | EmailChange::Unsubscribe { .. }) =>
            {
                let (shard, sessions, call, change) =
                    (shard.clone(), self.sessions.clone(), call.clone(), change.clone());
                self.hub.spawn(async move {
                    let checked = shard.read_or_halt(
                        |state, rows| state.is_forged_email_link(rows, &change),
                        |is_forged| {
                            if is_forged { ShardReply::Refused(Refused::TargetInvalid) } else { ShardReply::Done }
                        },
                    );
                    match checked.await {
                        ShardReply::Done => sessions.deliver(session, &shard, caller, call, reply),
                        refusal => reply.send(refusal),
                    }
                });
            }
            (Some(Target::Session(session)), _) => self.sessions.deliver(session, shard, caller, call, reply),
            (Some(Target::Agent(agent)), _) => self.agents.deliver(agent, shard, caller, call, reply),
            // Mail and logins need no actor: they are proposed at once.
            (_, ShardCall::Propose(command)) => shard.propose(command, reply),
            _ => {
                let (shard, node, indexes) = (shard.clone(), self.node.clone(), self.indexes.clone());
                self.hub.spawn(async move { reply.send(reads::answer(&shard, &node, &indexes, &call).await) });
            }
        }
    }

    fn effects(&self, shard: &Arc<Shard>, epoch: Epoch, index: Option<u64>, effects: Vec<(Option<NodeId>, Effect)>) {
        let (started, at_ms) = (Instant::now(), now_ms());
        let mut by_node: BTreeMap<NodeId, Vec<Push>> = BTreeMap::new();
        let Some(node) = self.node.upgrade() else { return };
        for (origin, effect) in effects {
            if let Effect::AgentPresence { agent, online, .. } = effect {
                queue_presence(&node, shard, agent, online, &mut by_node);
            }
            let message = self.trace_effect(at_ms, epoch, index, &effect);
            self.hub.notices.note(shard, &effect);
            self.bots.on_effect(shard, &effect);
            amendments::on_effect(&node, shard, &effect);
            let routed = self.subscribers.route(shard, origin, effect, &mut by_node);
            if let Some((session, seq)) = message {
                self.hub.trace.record_at(at_ms, session, seq, Step::Routed { nodes: routed });
            }
        }
        for (to, items) in by_node {
            let pushes = Pushes { shard: shard.id, epoch: epoch.0, items };
            if let Err(dropped) = node.push(to, pushes) {
                self.missed.add(to, dropped);
            }
        }
        metrics::histogram!("chat_stage_push_seconds").record(started.elapsed().as_secs_f64());
    }

    fn handle_node_call(&self, request: Bytes) -> BoxFuture<'static, Vec<u8>> {
        (self.answer)(self.local(), request)
    }

    fn replica_report(&self, to: NodeId, shard: ShardId) -> BoxFuture<'static, Option<ReplicaReport>> {
        let node = self.node.upgrade();
        Box::pin(async move {
            let report: Option<_> =
                ask_node_within(&*node?, to, &ReplicaReportRequest { shard }, REPORT_TIMEOUT).await?;
            let (log_needed_after, state_bytes, is_index_rebuilding, term_starts) = report?;
            Some(ReplicaReport { log_needed_after, state_bytes, is_index_rebuilding, term_starts })
        })
    }

    fn is_index_rebuilding(&self, shard: &Shard) -> bool {
        self.indexes.is_rebuilding(shard)
    }

    fn fetch_archived(&self, object: ArchivedObject) -> BoxFuture<'static, Option<Archived>> {
        let archive = self.archive.clone();
        Box::pin(async move { archive.fetched(object).await })
    }

    fn report_lost_object(&self, object: &str) {
        self.archive.report_lost(object);
    }

    fn serving(&self, shard: &Arc<Shard>, epoch: Option<Epoch>) {
        let _entered = self.runtime.enter();
        let me = self.node.upgrade().map(|node| node.me);
        match (me, epoch) {
            (Some(me), Some(epoch)) => self.activity.leaders.began(shard.id, me, epoch),
            (Some(me), None) => self.activity.leaders.ended(shard.id, me),
            // The node is stopping.
            (None, _) => {}
        }
        match epoch {
            Some(_) => {
                self.agents.on_became_leader(shard);
                let head = shard.feed_head();
                if head > 0 {
                    self.runtime.spawn(amendments::catch_up(self.node.clone(), Arc::downgrade(shard), head));
                }
            }
            None => {
                // The next leader can rebuild what the actors hold.
                self.subscribers.forget_shard(shard.id);
                self.sessions.left(shard.id);
                self.agents.left(shard.id);
                self.bots.left(shard.id);
            }
        }
    }

    fn pushes(&self, from: NodeId, pushes: Pushes) {
        self.hub.pushed(from, pushes);
    }

    fn leader_changed(&self, shard: ShardId, leader: NodeId) {
        if let Some(node) = self.node.upgrade()
            && let Some((known, epoch)) = node.router.notified_leader(shard)
            // This node's own leadership is recorded in `serving`.
            && known == leader
            && leader != node.me
        {
            self.activity.leaders.began(shard, leader, epoch);
        }
        self.hub.reattach(shard);
    }

    fn peer_changed(&self, peer: NodeId, up: bool) {
        self.activity.leaders.link_changed(peer, up);
        if !up {
            self.subscribers.forget_node(peer);
            self.missed.forget_node(peer);
            self.agents.node_down(peer);
        }
    }
}

/// Queues a push that notifies every node that an agent went online or offline, if the agent has open conversations.
fn queue_presence(
    node: &ClusterNode,
    shard: &Arc<Shard>,
    agent: AgentId,
    online: bool,
    by_node: &mut BTreeMap<NodeId, Vec<Push>>,
) {
    let open: Vec<SessionId> = match shard.peek(|state, rows| state.agent(rows, agent)) {
        Ok(Some(view)) => view.open.into_iter().map(|(session, _)| session).collect(),
        _ => return,
    };
    if open.is_empty() {
        return;
    }
    let nodes: Vec<NodeId> = node.with_meta(|state| state.nodes.keys().copied().collect()).unwrap_or_default();
    for to in nodes {
        by_node.entry(to).or_default().push(Push::Presence { agent, online, open: open.clone() });
    }
}

/// Requests the fields of a `ReplicaReport` for a node's replica of a group.
#[derive(Debug, Serialize, Deserialize)]
pub struct ReplicaReportRequest {
    pub shard: ShardId,
}

impl PeerRequest for ReplicaReportRequest {
    const NAME: &str = "replica";
    type Response = Option<(Option<u64>, u64, bool, Vec<(u64, u64)>)>;
}
