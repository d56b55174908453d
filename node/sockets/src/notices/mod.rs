//! Sends browser notifications (Web Push) to agents who are not using the console. The node that leads the shard with
//! the activity sends them.
//! Invariant: nothing waits for a notification. One that cannot be sent is dropped, without affecting the conversation.

mod events;

mod browsers;
mod delivery;

mod encryption;
mod signature;

pub use browsers::{Browser, allow, forbid, has, local_recipients, login_text, site_key};
pub use delivery::watch;
pub use encryption::BrowserKeys;

use crate::calls::ask::ask_every_node;
use crate::push::Hub;
use chat::Effect;
use cluster::node::ClusterNode;
use cluster::shard::Shard;
use events::Activity;
use node_base::peer_request::PeerRequest;
use node_base::supervisor::next_turn;
use parking_lot::{Mutex, RwLock};
use proto::ids::AgentId;
use serde::{Deserialize, Serialize};
use std::collections::{HashMap, HashSet};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};
use tokio::sync::mpsc;

/// The limit on unprocessed activity. Above it, notifications are dropped.
const ACTIVITY_QUEUE_MAX: usize = 10_000;
/// How often the nodes are asked which agents have notifications enabled. Enabling them is also broadcast to all nodes
/// immediately.
const CHECK_INTERVAL: Duration = Duration::from_secs(10);
/// An agent counts as active if they have a page open and did something within this time.
const ACTIVITY_WINDOW: Duration = Duration::from_secs(30);
/// The maximum number of agents whose last activity a node tracks.
const ACTIVE_AGENTS_MAX: usize = 10_000;

/// A node's state about the agents who have notifications enabled.
pub struct Notices {
    /// False while no agent has notifications enabled, so that all activity can be skipped.
    is_wanted: AtomicBool,
    wanted: RwLock<HashSet<AgentId>>,
    /// When each agent last did something on this node.
    acted: Mutex<HashMap<AgentId, Instant>>,
    activity_sender: mpsc::Sender<Activity>,
    queue: Arc<tokio::sync::Mutex<mpsc::Receiver<Activity>>>,
}

impl Default for Notices {
    fn default() -> Notices {
        let (activity_sender, queue) = mpsc::channel(ACTIVITY_QUEUE_MAX);
        Notices {
            is_wanted: AtomicBool::new(false),
            wanted: RwLock::default(),
            acted: Mutex::default(),
            activity_sender,
            queue: Arc::new(queue.into()),
        }
    }
}

impl Notices {
    /// Records that these agents have notifications enabled.
    pub fn want(&self, agents: impl IntoIterator<Item = AgentId>) {
        let mut wanted = self.wanted.write();
        wanted.extend(agents);
        self.is_wanted.store(!wanted.is_empty(), Ordering::Relaxed);
    }

    /// Removes an agent who turned out to have no subscribed browser.
    fn forget(&self, agent: AgentId) {
        let mut wanted = self.wanted.write();
        wanted.remove(&agent);
        self.is_wanted.store(!wanted.is_empty(), Ordering::Relaxed);
    }

    fn wants(&self, agent: AgentId) -> bool {
        self.wanted.read().contains(&agent)
    }

    /// Queues an effect of a shard that this node leads, if an agent may need to be notified about it.
    pub fn note(&self, shard: &Arc<Shard>, effect: &Effect) {
        if !self.is_wanted.load(Ordering::Relaxed) {
            return;
        }
        if let Some(activity) = Activity::of(shard, effect, |agent| self.wants(agent))
            && self.activity_sender.try_send(activity).is_err()
        {
            metrics::counter!("chat_push_notices_total", "result" => "dropped").increment(1);
        }
    }

    /// Records that the agent has just done something.
    pub fn acts(&self, agent: AgentId) {
        if !self.is_wanted.load(Ordering::Relaxed) {
            return;
        }
        let mut acted = self.acted.lock();
        if acted.len() >= ACTIVE_AGENTS_MAX {
            acted.retain(|_, at| at.elapsed() < ACTIVITY_WINDOW);
        }
        if acted.len() < ACTIVE_AGENTS_MAX || acted.contains_key(&agent) {
            acted.insert(agent, Instant::now());
        }
    }
}

/// An agent's activity on one node.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct AgentActivity {
    /// The agent has a socket on the node.
    has_page: bool,
    /// The agent did something on the node recently.
    acted: bool,
}

/// Returns an agent's activity on this node.
pub fn local_activity(hub: &Hub, agent: AgentId) -> AgentActivity {
    let acted = hub.notices.acted.lock().get(&agent).is_some_and(|at| at.elapsed() < ACTIVITY_WINDOW);
    AgentActivity { has_page: hub.has_agent(agent), acted }
}

/// Whether the agent is using the console on any node. Nodes that do not respond are ignored.
async fn is_agent_active(node: &ClusterNode, agent: AgentId) -> bool {
    let responses: Vec<AgentActivity> = ask_every_node(node, &AgentActivityRequest { agent }).await;
    responses.iter().any(|at| at.has_page) && responses.iter().any(|at| at.acted)
}

/// Polls the desk leaders for the agents who have notifications enabled, until the node stops.
pub async fn poll_recipients(hub: Weak<Hub>) {
    while let Some(hub) = next_turn(&hub, CHECK_INTERVAL).await {
        let Some(node) = hub.node() else { continue };
        let agents: Vec<Vec<AgentId>> = ask_every_node(&node, &NoticeRecipientsRequest).await;
        hub.notices.want(agents.into_iter().flatten());
    }
}

/// Requests the agents who allow notifications, at the desks that a node leads.
#[derive(Debug, Serialize, Deserialize)]
pub struct NoticeRecipientsRequest;

impl PeerRequest for NoticeRecipientsRequest {
    const NAME: &str = "notices_wanted";
    type Response = Vec<AgentId>;
}

/// Asks whether an agent is active on a node.
#[derive(Debug, Serialize, Deserialize)]
pub struct AgentActivityRequest {
    pub agent: AgentId,
}

impl PeerRequest for AgentActivityRequest {
    const NAME: &str = "at_work";
    type Response = AgentActivity;
}
