//! Tells agents who have no page in front what happens, by notices of their browsers (Web Push). The node that leads what happens sends them.
//! Invariant: nothing waits for a notice. One that cannot be sent is lost, and the conversation is as it was.

/// Who is told what.
mod events;

mod browsers;
mod delivery;

/// The form in which push services take a notice.
mod encryption;
mod signature;

pub use browsers::{Browser, agents_here, allow, forbid, has, login_text, site_key};
pub use delivery::watch;
pub use encryption::BrowserKeys;

use crate::calls::ask::ask_every_node;
use crate::push::Hub;
use chat::Effect;
use cluster::node::ClusterNode;
use cluster::shard::Shard;
use events::Activity;
use node_base::peer_request::PeerRequest;
use parking_lot::{Mutex, RwLock};
use proto::ids::AgentId;
use proto::model::resources::ItemKind;
use serde::{Deserialize, Serialize};
use std::collections::{HashMap, HashSet};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};
use tokio::sync::mpsc;

/// What has happened and was not looked at yet. Above it, agents are not told.
const ACTIVITY_QUEUE_MAX: usize = 10_000;
/// How often the other nodes are asked who allows notices. An agent who allows them is also told to all nodes at once.
const CHECK_INTERVAL: Duration = Duration::from_secs(10);
/// An agent who did something in this time, and has a page open, has it in front.
const ACTIVE_WITHIN: Duration = Duration::from_secs(30);
/// Agents whose last act a node remembers.
const ACTIVE_AGENTS_MAX: usize = 10_000;

/// What a node knows of the agents who allow notices.
pub struct Notices {
    /// False as long as nobody allows notices: then nothing is looked at.
    is_wanted: AtomicBool,
    wanted: RwLock<HashSet<AgentId>>,
    /// When an agent last did something at this node.
    acted: Mutex<HashMap<AgentId, Instant>>,
    happened: mpsc::Sender<Activity>,
    queue: Mutex<Option<mpsc::Receiver<Activity>>>,
}

impl Default for Notices {
    fn default() -> Notices {
        let (happened, queue) = mpsc::channel(ACTIVITY_QUEUE_MAX);
        Notices {
            is_wanted: AtomicBool::new(false),
            wanted: RwLock::default(),
            acted: Mutex::default(),
            happened,
            queue: Mutex::new(Some(queue)),
        }
    }
}

impl Notices {
    /// Remembers that these agents allow notices.
    pub fn want(&self, agents: impl IntoIterator<Item = AgentId>) {
        let mut wanted = self.wanted.write();
        wanted.extend(agents);
        self.is_wanted.store(!wanted.is_empty(), Ordering::Relaxed);
    }

    /// Forgets an agent who was found to have no browser for notices.
    fn forget(&self, agent: AgentId) {
        let mut wanted = self.wanted.write();
        wanted.remove(&agent);
        self.is_wanted.store(!wanted.is_empty(), Ordering::Relaxed);
    }

    fn wants(&self, agent: AgentId) -> bool {
        self.wanted.read().contains(&agent)
    }

    /// Queues an effect of a shard that this node leads, if an agent may have to be told of it.
    pub fn note(&self, shard: &Arc<Shard>, effect: &Effect) {
        if !self.is_wanted.load(Ordering::Relaxed) {
            return;
        }
        if let Some(happened) = Activity::of(shard, effect, |agent| self.wants(agent))
            && self.happened.try_send(happened).is_err()
        {
            metrics::counter!("chat_push_notices_total", "result" => "dropped").increment(1);
        }
    }

    /// Remembers that the agent does something just now.
    pub fn acts(&self, agent: AgentId) {
        if !self.is_wanted.load(Ordering::Relaxed) {
            return;
        }
        let mut acted = self.acted.lock();
        if acted.len() >= ACTIVE_AGENTS_MAX {
            acted.retain(|_, at| at.elapsed() < ACTIVE_WITHIN);
        }
        if acted.len() < ACTIVE_AGENTS_MAX || acted.contains_key(&agent) {
            acted.insert(agent, Instant::now());
        }
    }
}

/// What one node knows of an agent at work.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct AtWork {
    /// The agent has a socket there.
    has_page: bool,
    /// The agent did something there lately.
    acted: bool,
}

/// What this node knows of an agent at work.
pub fn local_activity(hub: &Hub, agent: AgentId) -> AtWork {
    let acted = hub.notices.acted.lock().get(&agent).is_some_and(|at| at.elapsed() < ACTIVE_WITHIN);
    AtWork { has_page: hub.has_agent(agent), acted }
}

/// Whether the agent has a page in front, at whichever node. A node that does not answer has none.
async fn is_agent_active(node: &ClusterNode, agent: AgentId) -> bool {
    let told: Vec<AtWork> = ask_every_node(node, &AtWorkRequest { agent }).await;
    told.iter().any(|at| at.has_page) && told.iter().any(|at| at.acted)
}

/// Learns from the leaders of desks who allows notices, until the node is gone.
pub async fn learn(hub: Weak<Hub>) {
    loop {
        tokio::time::sleep(CHECK_INTERVAL).await;
        let Some(hub) = hub.upgrade() else { return };
        let Some(node) = hub.node() else { continue };
        if node.version() < ItemKind::PushSubscription.version() {
            continue;
        }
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
pub struct AtWorkRequest {
    pub agent: AgentId,
}

impl PeerRequest for AtWorkRequest {
    const NAME: &str = "at_work";
    type Response = AtWork;
}
