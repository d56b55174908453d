//! Closes the sockets of agents whose account or login is no longer valid, as soon as this node's replica of the meta
//! group has the change.
//! It also triggers the same check for visitors.
//! Invariant: when an agent loses a permission, their sockets lose it too.

use super::hub::{Hub, RETRY_AFTER};
use super::visitors::LoginRulesSnapshot;
use crate::connection::{Socket, stop_watching};
use cluster::meta::MetaState;
use cluster::node::ClusterNode;
use node_base::sign_in::Login;
use proto::client::{CloseCode, ErrorCode, ErrorInfo};
use proto::ids::AgentId;
use proto::log::command::{AgentRole, Target, TokenHash};
use proto::peer::{Refused, ShardCall, ShardReply};
use std::collections::BTreeSet;
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

/// The sockets are checked at least this often, also when the meta group's state has not changed.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// How often the shards are asked whether a login has expired while its sockets were open.
const EXPIRY_CHECK_INTERVAL: Duration = Duration::from_secs(3_600);

/// What to do with a socket, given the state of its agent's account.
enum Verdict {
    Allowed,
    /// The agent is no longer a supervisor: the socket stops watching other agents' conversations.
    StopWatching,
    Disconnect,
}

fn access_of(state: &MetaState, login: Login) -> Verdict {
    match login.account(state).map(|row| row.role) {
        None | Some(AgentRole::Viewer) => Verdict::Disconnect,
        Some(AgentRole::Agent) => Verdict::StopWatching,
        Some(AgentRole::Supervisor | AgentRole::Admin | AgentRole::Owner) => Verdict::Allowed,
    }
}

/// Checks the sockets whenever the meta group's state has changed.
pub async fn watch_accounts(hub: Weak<Hub>) {
    let (mut seen, mut expiry_checked_at) = (LoginRulesSnapshot::default(), Instant::now());
    loop {
        let Some(strong_hub) = hub.upgrade() else { return };
        let Some(node) = strong_hub.node() else {
            drop(strong_hub);
            tokio::time::sleep(RETRY_AFTER).await;
            continue;
        };
        let changes = node.watch_meta();
        let sockets = strong_hub.sockets_of_agents();
        for (agent, socket) in sockets {
            strong_hub.check_socket(&node, agent, &socket);
        }
        strong_hub.check_visitor_sockets(&node, &mut seen);
        if expiry_checked_at.elapsed() >= EXPIRY_CHECK_INTERVAL {
            expiry_checked_at = Instant::now();
            let agents: BTreeSet<AgentId> =
                strong_hub.sockets_of_agents().into_iter().map(|(agent, _)| agent).collect();
            let task_hub = strong_hub.clone();
            strong_hub.spawn(async move {
                for agent in agents {
                    task_hub.check_logins(agent).await;
                }
            });
        }
        drop((strong_hub, node));
        match changes {
            Some(mut changes) => drop(tokio::time::timeout(CHECK_INTERVAL, changes.changed()).await),
            None => tokio::time::sleep(CHECK_INTERVAL).await,
        }
    }
}

impl Hub {
    fn sockets_of_agents(&self) -> Vec<(AgentId, Arc<Socket>)> {
        let maps = self.maps.lock();
        let all = maps
            .agents
            .iter()
            .flat_map(|(agent, entry)| entry.sockets.iter().map(|agent_socket| (*agent, agent_socket.clone())));
        all.collect()
    }

    /// Closes an agent's socket, or stops it from watching sessions, if the account no longer allows it.
    pub(crate) fn check_socket(self: &Arc<Self>, node: &ClusterNode, agent: AgentId, socket: &Arc<Socket>) {
        let Some(login) = socket.with(|state| state.login) else { return };
        let Some(verdict) = node.with_meta(|state| access_of(state, login)) else { return };
        match verdict {
            Verdict::Allowed => {}
            Verdict::StopWatching => stop_watching(socket, agent),
            Verdict::Disconnect => self.end_login(socket),
        }
    }

    fn end_login(self: &Arc<Self>, socket: &Arc<Socket>) {
        let (hub, ended) = (self.clone(), socket.clone());
        // Done in a task, because the caller may hold a lock that `forget` needs.
        self.spawn(async move { hub.forget(&ended) });
        socket.error(None, ErrorInfo::new(ErrorCode::Unauthorized, "this login is no longer valid: log in again"));
        socket.close(CloseCode::Policy);
    }

    /// Closes the sockets of an agent's logins that have ended.
    pub(super) fn end_logins(self: &Arc<Self>, agent: AgentId, is_revoked: impl Fn(&TokenHash) -> bool) {
        self.confirmed_logins.forget();
        for socket in self.agent_sockets(agent) {
            if socket.with(|state| state.login.is_some_and(|login| is_revoked(&login.token))) {
                self.end_login(&socket);
            }
        }
    }

    fn agent_sockets(&self, agent: AgentId) -> Vec<Arc<Socket>> {
        self.maps.lock().agents.get(&agent).map(|entry| entry.sockets.clone()).unwrap_or_default()
    }

    /// Asks a new leader whether each login is still valid. The old one may have died before it pushed a logout.
    pub(super) async fn check_logins(self: &Arc<Self>, agent: AgentId) {
        let Some(router) = self.router() else { return };
        let logins =
            self.agent_sockets(agent).into_iter().filter_map(|agent_socket| agent_socket.with(|state| state.login));
        let mut tokens: Vec<TokenHash> = logins.map(|login| login.token).collect();
        tokens.sort_unstable();
        tokens.dedup();
        for token in tokens {
            let shard = router.shard_of(Target::Agent(agent));
            let reply = router.call(shard, ShardCall::AgentToken { agent, token }).await;
            if matches!(reply, ShardReply::Refused(Refused::BadToken | Refused::UnknownAgent)) {
                self.end_logins(agent, |known| *known == token);
            }
        }
    }
}
