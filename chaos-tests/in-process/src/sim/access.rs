//! Reaches simulated nodes over TCP: one line of JSON for the request and one for the response.
//! Invariant: every call returns or times out.

#[expect(clippy::disallowed_types, reason = "tests inspect the state")]
use chat::UnguardedReads;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use node::testing::sim::Call;
use proto::client::http::{LoggedIn, VisitorCreated};
use proto::ids::{AgentId, SessionId, VisitorId};
use proto::log::command::Target;
use serde::de::DeserializeOwned;
use serde_json::Value;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use turmoil::net::TcpStream;

use super::node::{CALLS_PORT, CLIENTS_PORT, Machine, host};
use harness::cluster::SITE;
use harness::history::NodeId;
use harness::recorded_workload::{Answer, ClusterAccess};

const CALL_TIMEOUT: Duration = Duration::from_secs(8);

/// Access to the nodes of these machines.
pub struct SimAccess {
    pub machines: Vec<Arc<Machine>>,
}

/// Sends a request to a node and returns the response.
/// # Errors
/// There is no response. The request may still have been executed.
pub async fn call(node: u64, call: &Call) -> anyhow::Result<Value> {
    let request = async {
        let stream = TcpStream::connect(format!("{}:{CALLS_PORT}", host(node))).await?;
        let mut stream = BufReader::new(stream);
        stream.write_all(format!("{}\n", serde_json::to_string(call)?).as_bytes()).await?;
        let mut line = String::new();
        stream.read_line(&mut line).await?;
        anyhow::Ok(serde_json::from_str(&line)?)
    };
    tokio::time::timeout(CALL_TIMEOUT, request).await.context("no answer")?
}

async fn answer<T: DeserializeOwned>(node: NodeId, request: Call) -> Answer<T> {
    let answer = match call(node.0, &request).await {
        Ok(answer) => answer,
        Err(error) => return Answer::Unknown(format!("{error:#}")),
    };
    if let Some(code) = answer.get("refused") {
        return Answer::Refused(code.as_str().unwrap_or_default().to_owned());
    }
    match answer.get("ok").cloned().map(serde_json::from_value) {
        Some(Ok(body)) => Answer::Ok(body),
        _ => Answer::Unknown(answer.to_string()),
    }
}

impl ClusterAccess for SimAccess {
    fn nodes(&self) -> Vec<(NodeId, String)> {
        (1..=self.machines.len() as u64).map(|node| (NodeId(node), format!("{}:{CLIENTS_PORT}", host(node)))).collect()
    }

    async fn create_visitor(&self, node: NodeId) -> Answer<VisitorCreated> {
        answer(node, Call::Visitor { site: SITE.to_owned() }).await
    }

    async fn add_agent(&self, node: NodeId, name: &str) -> Answer<()> {
        answer(node, Call::AddAgent { site: SITE.to_owned(), name: name.to_owned() }).await
    }

    async fn log_in(&self, node: NodeId, name: &str) -> Answer<LoggedIn> {
        answer(node, Call::Login { site: SITE.to_owned(), name: name.to_owned() }).await
    }

    async fn set_team(&self, node: NodeId, accept_within: Duration) -> Answer<()> {
        let accept_ms = accept_within.as_millis() as u32;
        answer(node, Call::SetTeam { site: SITE.to_owned(), accept_ms }).await
    }

    async fn set_seat(&self, node: NodeId, agent: AgentId, capacity: u32) -> Answer<()> {
        answer(node, Call::SetSeat { site: SITE.to_owned(), agent: agent.to_string(), capacity }).await
    }

    async fn erase(&self, node: NodeId, session: SessionId, _: VisitorId) -> Answer<()> {
        answer(node, Call::Erase { session: session.to_string() }).await
    }

    async fn take_over(&self, node: NodeId, session: SessionId, agent: &LoggedIn) -> Answer<()> {
        // The route for a takeover proposes the same command.
        self.move_session(node, session, agent.agent).await
    }

    /// Reads the leader's state, because simulated nodes have no call for this.
    async fn is_with_bot(&self, node: NodeId, session: SessionId) -> Answer<bool> {
        let view = self.machines[node.0 as usize - 1].node().and_then(|node| {
            let id = node.router.shard_of(Target::Session(session));
            let shard = node.router.led().find(|shard| shard.id == id)?;
            shard.peek(|state, rows| state.session(rows, session)).ok()?
        });
        view.map_or_else(|| Answer::Unknown("not the leader".to_owned()), |view| Answer::Ok(view.bot.is_some()))
    }

    async fn move_session(&self, node: NodeId, session: SessionId, agent: AgentId) -> Answer<()> {
        answer(node, Call::Move { session: session.to_string(), agent: agent.to_string() }).await
    }
}
