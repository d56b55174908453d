//! One agent's HTTP requests, over a few keep-alive connections like those of a browser.

use std::cell::RefCell;

use anyhow::ensure;
use harness::http::Connection;
use serde_json::Value;
use tokio::sync::Semaphore;

/// A browser's limit for one host.
const CONNECTIONS_MAX: usize = 6;

pub struct Api {
    pub addr: String,
    pub token: String,
    idle: RefCell<Vec<Connection>>,
    slots: Semaphore,
}

impl Api {
    pub fn new(addr: String, token: String) -> Api {
        Api { addr, token, idle: RefCell::default(), slots: Semaphore::new(CONNECTIONS_MAX) }
    }

    /// Returns the body unparsed, because the load generator shares the machine with the nodes.
    pub async fn get(&self, path: &str) -> anyhow::Result<Vec<u8>> {
        self.request("GET", path, None, &[]).await
    }

    pub async fn get_json(&self, path: &str) -> anyhow::Result<Value> {
        Ok(serde_json::from_slice(&self.get(path).await?)?)
    }

    pub async fn post(&self, path: &str, key: &str, body: &Value) -> anyhow::Result<()> {
        self.request("POST", path, Some(key), body.to_string().as_bytes()).await.map(drop)
    }

    async fn request(&self, method: &str, path: &str, key: Option<&str>, body: &[u8]) -> anyhow::Result<Vec<u8>> {
        let _slot = self.slots.acquire().await?;
        let bearer = format!("Bearer {}", self.token);
        let mut headers = vec![("Authorization", bearer.as_str())];
        if let Some(key) = key {
            headers.extend([("Idempotency-Key", key), ("Content-Type", "application/json")]);
        }
        loop {
            let idle = self.idle.borrow_mut().pop();
            let is_reused = idle.is_some();
            let mut connection = match idle {
                Some(connection) => connection,
                None => Connection::open(&self.addr).await?,
            };
            let answer = match connection.request(method, path, &headers, body).await {
                Ok(answer) => answer,
                // A node closes idle connections.
                Err(_) if is_reused => continue,
                Err(error) => return Err(error),
            };
            self.idle.borrow_mut().push(connection);
            ensure!(answer.status < 300, "{method} {path}: {} {}", answer.status, answer.text());
            return Ok(answer.body);
        }
    }
}
