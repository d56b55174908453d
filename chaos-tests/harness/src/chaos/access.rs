//! Gives the workload access to real nodes over HTTP.
//! Invariant: `Ok` and `Refused` are returned only if a response was received.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use everdesk_client::http::{self, HttpError};
use parking_lot::Mutex;
use proto::client::http::{LoggedIn, VisitorCreated};
use proto::ids::{AgentId, SessionId, VisitorId};
use serde_json::{Value, json};

use super::admin::Admin;
use crate::cluster::SITE;
use crate::history::NodeId;
use crate::recorded_workload::{Answer, ClusterAccess, bot, node_number};
use crate::workload::PASSWORD;

/// The machine for each node ID. A wiped machine gets a new ID.
pub type Ids = Arc<Mutex<BTreeMap<u64, u64>>>;

/// The addresses of one machine.
#[derive(Debug, Clone)]
pub struct Address {
    pub machine: u64,
    pub client: String,
    pub admin: String,
}

/// Access to the machines over HTTP.
pub struct HttpAccess {
    pub machines: Vec<Address>,
    pub admin: Admin,
    pub ids: Ids,
    /// The token of the admin who sets up the bot and erases visitors.
    pub site_admin_token: Mutex<Option<String>>,
}

/// The name of the site admin's account.
const SITE_ADMIN: &str = "eraser";

impl HttpAccess {
    fn admin_of(&self, node: NodeId) -> &str {
        self.machines.iter().find(|one| one.machine == node.0).map_or("", |one| &one.admin)
    }

    /// Changes a setting and ignores the response body.
    async fn set(&self, node: NodeId, method: &str, path: &str, body: &Value) -> Answer<()> {
        match self.admin.request(self.admin_of(node), method, path, Some(body)).await {
            Ok((200..300, _)) => Answer::Ok(()),
            Ok((400..500, response)) => Answer::Refused(response["detail"].as_str().unwrap_or_default().to_owned()),
            Ok((status, response)) => Answer::Unknown(format!("{status} {response}")),
            Err(error) => Answer::Unknown(format!("{error:#}")),
        }
    }

    /// Returns the site admin's token, and creates the account first if needed.
    async fn site_admin_token(&self, node: NodeId) -> Option<String> {
        if let Some(token) = self.site_admin_token.lock().clone() {
            return Some(token);
        }
        // The agent may already exist, if an earlier request succeeded but its response was lost.
        let _ = self.add_agent(node, SITE_ADMIN).await;
        let Answer::Ok(login) = self.log_in(node, SITE_ADMIN).await else { return None };
        let path = format!("/admin/v1/agents/{}/role", login.agent);
        let Answer::Ok(()) = self.set(node, "PUT", &path, &json!({ "role": "admin" })).await else { return None };
        Some(self.site_admin_token.lock().insert(login.token).clone())
    }

    /// Stores the entries and the bot of the workload.
    /// # Errors
    /// A request fails.
    pub async fn add_bot(&self) -> anyhow::Result<()> {
        let node = NodeId(self.machines.first().context("there is no machine")?.machine);
        let (admin, addr) =
            (Admin::new(self.site_admin_token(node).await.context("no admin can log in")?), self.client_of(node));
        for (name, entry) in bot::entries(&json!({ "handoff": { "team": null } })) {
            admin.request_ok(addr, "PUT", &format!("/v1/knowledge/{name}"), Some(&entry)).await?;
        }
        admin.request_ok(addr, "PUT", &format!("/v1/bots/{}", bot::NAME), Some(&bot::settings())).await.map(drop)
    }

    fn client_of(&self, node: NodeId) -> &str {
        self.machines.iter().find(|one| one.machine == node.0).map_or("", |one| &one.client)
    }
}

fn answer<T>(result: Result<T, HttpError>) -> Answer<T> {
    match result {
        Ok(done) => Answer::Ok(done),
        Err(HttpError::Refused(error)) => Answer::Refused(error.code.as_str().to_owned()),
        Err(HttpError::NoAnswer(reason)) => Answer::Unknown(reason),
    }
}

impl ClusterAccess for HttpAccess {
    fn nodes(&self) -> Vec<(NodeId, String)> {
        self.machines.iter().map(|one| (NodeId(one.machine), one.client.clone())).collect()
    }

    async fn create_visitor(&self, node: NodeId) -> Answer<VisitorCreated> {
        answer(http::create_visitor(self.client_of(node), SITE).await)
    }

    async fn add_agent(&self, node: NodeId, name: &str) -> Answer<()> {
        let body = json!({ "site": SITE, "name": name, "password": PASSWORD });
        self.set(node, "POST", "/admin/v1/agents", &body).await
    }

    async fn set_team(&self, node: NodeId, accept_within: Duration) -> Answer<()> {
        let body = json!({ "name": "all", "accept_s": accept_within.as_secs(), "shares": true });
        self.set(node, "PUT", &format!("/admin/v1/sites/{SITE}/teams/t1"), &body).await
    }

    async fn set_seat(&self, node: NodeId, agent: AgentId, capacity: u32) -> Answer<()> {
        let body = json!({ "capacity": capacity, "teams": ["t1"] });
        self.set(node, "PUT", &format!("/admin/v1/sites/{SITE}/seats/{agent}"), &body).await
    }

    async fn log_in(&self, node: NodeId, name: &str) -> Answer<LoggedIn> {
        answer(http::login(self.client_of(node), SITE, name, PASSWORD).await)
    }

    async fn erase(&self, node: NodeId, _: SessionId, visitor: VisitorId) -> Answer<()> {
        let Some(token) = self.site_admin_token(node).await else {
            return Answer::Unknown("no admin can log in yet".to_owned());
        };
        let path = format!("/v1/visitors/{visitor}");
        match Admin::new(token).request(self.client_of(node), "DELETE", &path, None).await {
            Ok((200..300, _)) => Answer::Ok(()),
            // The erasure may have been partially executed.
            Ok((status, response)) => Answer::Unknown(format!("{status} {response}")),
            Err(_) => Answer::Unknown("no answer".to_owned()),
        }
    }

    async fn take_over(&self, node: NodeId, session: SessionId, agent: &LoggedIn) -> Answer<()> {
        let path = format!("/v1/conversations/{session}/takeover");
        match Admin::new(agent.token.clone()).request(self.client_of(node), "POST", &path, None).await {
            Ok((200..300, _)) => Answer::Ok(()),
            Ok((400..500, _)) => Answer::Refused("no_bot".to_owned()),
            Ok((status, _)) => Answer::Unknown(format!("status {status}")),
            Err(_) => Answer::Unknown("no answer".to_owned()),
        }
    }

    async fn is_with_bot(&self, node: NodeId, session: SessionId) -> Answer<bool> {
        let Some(token) = self.site_admin_token(node).await else {
            return Answer::Unknown("no admin can log in".to_owned());
        };
        match Admin::new(token)
            .request_ok(self.client_of(node), "GET", &format!("/v1/conversations/{session}"), None)
            .await
        {
            Ok(view) => Answer::Ok(view["state"] == "bot"),
            Err(error) => Answer::Unknown(format!("{error:#}")),
        }
    }

    async fn move_session(&self, node: NodeId, session: SessionId, agent: AgentId) -> Answer<()> {
        let (path, body) = (format!("/admin/v1/sessions/{session}/move"), json!({ "agent": agent.to_string() }));
        match self.admin.request(self.admin_of(node), "POST", &path, Some(&body)).await {
            Ok((200..300, _)) => Answer::Ok(()),
            Ok((400..500, response)) => Answer::Refused(refusal(response["detail"].as_str().unwrap_or_default())),
            Ok((status, _)) => Answer::Unknown(format!("status {status}")),
            // The address is omitted, because the report groups equal reasons.
            Err(_) => Answer::Unknown("no answer".to_owned()),
        }
    }

    fn node_number(&self, name: &str) -> NodeId {
        let id = node_number(name).0;
        NodeId(self.ids.lock().get(&id).copied().unwrap_or(id))
    }
}

/// Maps an admin API error message to the corresponding code of the client protocol.
fn refusal(detail: &str) -> String {
    match detail {
        "no conversation is open" => "closed",
        _ if detail.contains("not online") => "not_online",
        _ if detail.contains("the agent is at capacity") => "agent_full",
        _ => "refused",
    }
    .to_owned()
}
