//! Calls the admin API of nodes. Invariant: every request has a deadline.

use std::time::Duration;

use anyhow::{Context, ensure};
use serde_json::{Value, json};

use crate::cluster::Status;
use crate::http::Connection;

const TIMEOUT: Duration = Duration::from_secs(10);

/// A client of the admin API, with a token that every node accepts.
#[derive(Debug, Clone)]
pub struct Admin {
    token: String,
}

impl Admin {
    pub fn new(token: String) -> Admin {
        Admin { token }
    }

    /// Sends a request to the node at `addr`. Returns the status and the body.
    /// # Errors
    /// There is no response. The request may have been executed.
    pub async fn request(
        &self,
        addr: &str,
        method: &str,
        path: &str,
        body: Option<&Value>,
    ) -> anyhow::Result<(u16, Value)> {
        let bearer = format!("Bearer {}", self.token);
        let headers =
            [("Connection", "close"), ("Authorization", bearer.as_str()), ("Content-Type", "application/json")];
        let exchange = async {
            let mut connection = Connection::open(addr).await?;
            let body = body.map(Value::to_string).unwrap_or_default();
            let answer = connection.request(method, path, &headers, body.as_bytes()).await?;
            anyhow::Ok((answer.status, serde_json::from_slice(&answer.body).unwrap_or(Value::Null)))
        };
        tokio::time::timeout(TIMEOUT, exchange).await.with_context(|| format!("{addr}: the request timed out"))?
    }

    /// Sends a request that must succeed.
    /// # Errors
    /// There is no response, or its status is not 2xx. The error includes the response.
    pub async fn request_ok(
        &self,
        addr: &str,
        method: &str,
        path: &str,
        body: Option<&Value>,
    ) -> anyhow::Result<Value> {
        let (status, response) = self.request(addr, method, path, body).await?;
        ensure!((200..300).contains(&status), "{method} {path}: {status} {response}");
        Ok(response)
    }

    /// Returns the cluster status as one node sees it.
    /// # Errors
    /// Same as `request_ok`.
    pub async fn status(&self, addr: &str) -> anyhow::Result<Status> {
        Status::read(self.request_ok(addr, "GET", "/admin/v1/cluster", None).await?)
    }

    /// Creates a token with which one node may join.
    /// # Errors
    /// Same as `request_ok`.
    pub async fn join_token(&self, addr: &str) -> anyhow::Result<String> {
        let response = self.request_ok(addr, "POST", "/admin/v1/join-tokens", None).await?;
        Ok(response["token"].as_str().context("no token in the response")?.to_owned())
    }

    /// Sets the state of the node `n{id}`: `active`, `draining` or `leaving`.
    /// # Errors
    /// Same as `request_ok`.
    pub async fn set_state(&self, addr: &str, id: u64, state: &str) -> anyhow::Result<()> {
        let path = format!("/admin/v1/nodes/n{id}/state");
        self.request_ok(addr, "PUT", &path, Some(&json!({ "state": state }))).await.map(drop)
    }

    /// Makes `n{id}` the leader of a shard.
    /// # Errors
    /// Same as `request_ok`.
    pub async fn lead(&self, addr: &str, shard: u64, id: u64) -> anyhow::Result<()> {
        let path = format!("/admin/v1/shards/g{shard}/leader");
        self.request_ok(addr, "POST", &path, Some(&json!({ "to": format!("n{id}") }))).await.map(drop)
    }
}
