//! One agent's HTTP requests, over a few keep-alive connections like those of a browser.

use std::cell::RefCell;
use std::rc::Rc;
use std::str::FromStr;
use std::time::{Duration, Instant};

use anyhow::ensure;
use harness::http::{Answer, Connection, header};
use proto::ids::SessionId;
use serde_json::Value;
use tokio::sync::Semaphore;

use super::Build;
use crate::crowd::Outcomes;

/// A browser's limit for one host.
const CONNECTIONS_MAX: usize = 6;
/// How often the console retries a read while the node is overloaded. It did not up to release 0.5.0.
const READ_RETRIES_MAX: u32 = 5;

pub struct Api {
    pub addr: String,
    pub token: String,
    build: Build,
    idle: RefCell<Vec<Connection>>,
    slots: Semaphore,
    outcomes: Rc<Outcomes>,
}

impl Api {
    pub(super) fn new(addr: String, token: String, build: Build, outcomes: Rc<Outcomes>) -> Api {
        Api { addr, token, build, idle: RefCell::default(), slots: Semaphore::new(CONNECTIONS_MAX), outcomes }
    }

    /// Returns the body unparsed, because the load generator shares the machine with the nodes.
    pub async fn get(&self, path: &str) -> anyhow::Result<Vec<u8>> {
        self.request("GET", path, None, &[]).await
    }

    pub async fn get_json(&self, path: &str) -> anyhow::Result<Value> {
        Ok(serde_json::from_slice(&self.get(path).await?)?)
    }

    pub async fn post(&self, path: &str, key: &str, body: &Value) -> anyhow::Result<Value> {
        Ok(serde_json::from_slice(&self.request("POST", path, Some(key), body.to_string().as_bytes()).await?)?)
    }

    async fn request(&self, method: &str, path: &str, key: Option<&str>, body: &[u8]) -> anyhow::Result<Vec<u8>> {
        let retries = if method == "GET" && self.build == Build::Current { READ_RETRIES_MAX } else { 0 };
        let mut attempt = 1;
        loop {
            let answer = self.send(method, path, key, body).await?;
            if attempt > retries || !had_no_turn(&answer) {
                ensure!(answer.status < 300, "{method} {path}: {} {}", answer.status, answer.text());
                return Ok(answer.body);
            }
            tokio::time::sleep(Duration::from_secs_f64(f64::from(attempt) + fastrand::f64())).await;
            attempt += 1;
        }
    }

    async fn send(&self, method: &str, path: &str, key: Option<&str>, body: &[u8]) -> anyhow::Result<Answer> {
        self.outcomes.record_request(|| format!("{method} {}", route_of(path)));
        let queued = Instant::now();
        let _slot = self.slots.acquire().await?;
        self.outcomes.record_connection_wait(queued.elapsed());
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
            return Ok(answer);
        }
    }
}

/// Whether an overloaded node asks for a retry after a second. Work that is shed entirely gets a longer delay.
fn had_no_turn(answer: &Answer) -> bool {
    answer.status == 503
        && header(&answer.head, "retry-after") == Some("1")
        && answer.text().contains("urn:everdesk:problem:overloaded")
}

/// Removes the query, and replaces a session ID with its placeholder.
fn route_of(path: &str) -> String {
    let segments = path.split('?').next().unwrap_or(path).split('/');
    let name = |segment| if SessionId::from_str(segment).is_ok() { "{session}" } else { segment };
    segments.map(name).collect::<Vec<_>>().join("/")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_overload_with_a_short_delay_is_retried() {
        let is_retried = |status: u16, secs: u32, kind: &str| {
            let head = format!("HTTP/1.1 {status}\r\nRetry-After: {secs}");
            let body = format!(r#"{{"type":"urn:everdesk:problem:{kind}"}}"#).into_bytes();
            had_no_turn(&Answer { status, head, body })
        };
        assert!(is_retried(503, 1, "overloaded"));
        assert!(!is_retried(503, 5, "overloaded"));
        assert!(!is_retried(503, 1, "unavailable"));
        assert!(!is_retried(429, 1, "overloaded"));
    }
}
