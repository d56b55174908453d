//! Calls an HTTP API from the command line, and retries while it is overloaded or restarts.
//! Invariant: the credential is sent only to the base URL.

use crate::check::one_line;
use anyhow::{Context, bail};
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::Value;
use std::cell::Cell;
use std::io::Read;
use std::time::{Duration, Instant};
use ureq::http::{Request, Response};
use ureq::{Agent, AsSendBody, Body};

/// How long a request is retried. Rate limits usually last a minute.
const RETRY_TIME: Duration = Duration::from_secs(180);
const PAUSE_MIN: Duration = Duration::from_millis(50);
const PAUSE_MAX: Duration = Duration::from_secs(5);
/// How often an item is requested from a server that works otherwise.
const ITEM_ATTEMPTS_MAX: u32 = 3;
const DETAIL_BYTES_MAX: usize = 200;
const RESPONSE_BYTES_MAX: u64 = 128 << 20;

#[derive(Clone)]
pub struct Api {
    agent: Agent,
    pub base: String,
    credential: Vec<(&'static str, String)>,
    /// A wrong URL fails at once, but a server that has answered may restart.
    has_answered: Cell<bool>,
}

/// A final refusal of one request.
#[derive(Debug)]
pub struct Refusal {
    pub status: u16,
    pub detail: String,
}

pub type Answer = anyhow::Result<Result<Value, Refusal>>;

impl Api {
    /// `agent` must treat error statuses as responses.
    pub fn new(agent: Agent, base: &str, credential: Vec<(&'static str, String)>) -> Api {
        Api { agent, base: base.trim_end_matches('/').to_owned(), credential, has_answered: Cell::new(false) }
    }

    pub fn get(&self, path: &str) -> anyhow::Result<Value> {
        required(path, self.try_get(path))
    }

    /// Gets a page of a list, and waits while it lacks a shard.
    pub fn get_complete(&self, path: &str) -> anyhow::Result<Value> {
        let (started, mut pause) = (Instant::now(), PAUSE_MIN);
        loop {
            let page = self.get(path)?;
            if page["partial"] != true {
                return Ok(page);
            }
            if started.elapsed() > RETRY_TIME {
                bail!("a shard has no leader: when the cluster is healthy, run the command again to continue");
            }
            pause = sleep(pause);
        }
    }

    /// Tells the credential from others, without revealing it.
    pub fn credential_hash(&self) -> String {
        format!("{:032x}", crate::hash(&format!("credential {:?}", self.credential)))
    }

    pub fn try_get(&self, path: &str) -> Answer {
        json_of(self.retry(|| self.run("GET", path, &[], ()))?)
    }

    /// Gets one of many items. A failure is the item's own, and so a refusal, if the server still answers `probe`.
    /// Otherwise it waits for the server, like any request.
    pub fn get_item(&self, path: &str, probe: &str) -> Answer {
        let mut attempts = 0;
        loop {
            let response = self.retry_on(|status| matches!(status, 408 | 429), || self.run("GET", path, &[], ()))?;
            let status = response.status().as_u16();
            let error = match json_of(response) {
                Err(error) => error,
                answer => return answer,
            };
            self.get(probe)?;
            attempts += 1;
            if attempts == ITEM_ATTEMPTS_MAX {
                return Ok(Err(Refusal { status, detail: one_line(&error.to_string(), DETAIL_BYTES_MAX) }));
            }
        }
    }

    pub fn send(&self, method: &str, path: &str, headers: &[(&str, &str)], body: &[u8]) -> Answer {
        json_of(self.retry(|| self.run(method, path, headers, body))?)
    }

    /// Opens a file whose path is signed. It follows redirects, and sends no credential.
    pub fn download(&self, path: &str) -> anyhow::Result<Result<impl Read + use<>, Refusal>> {
        let response = self.retry(|| Ok(self.agent.get(format!("{}{path}", self.base)).call()?))?;
        Ok(match response.status().as_u16() {
            200 => Ok(response.into_body().into_reader()),
            status => Err(Refusal { status, detail: format!("status {status}") }),
        })
    }

    fn run(
        &self,
        method: &str,
        path: &str,
        headers: &[(&str, &str)],
        body: impl AsSendBody,
    ) -> anyhow::Result<Response<Body>> {
        let mut request = Request::builder().method(method).uri(format!("{}{path}", self.base));
        for (name, value) in &self.credential {
            request = request.header(*name, value.as_str());
        }
        for (name, value) in headers {
            request = request.header(*name, *value);
        }
        Ok(self.agent.run(self.agent.configure_request(request.body(body)?).max_redirects(0).build())?)
    }

    fn retry(&self, attempt: impl Fn() -> anyhow::Result<Response<Body>>) -> anyhow::Result<Response<Body>> {
        self.retry_on(|status| matches!(status, 408 | 429 | 500 | 502..=504), attempt)
    }

    fn retry_on(
        &self,
        is_temporary: fn(u16) -> bool,
        attempt: impl Fn() -> anyhow::Result<Response<Body>>,
    ) -> anyhow::Result<Response<Body>> {
        let (started, mut pause) = (Instant::now(), PAUSE_MIN);
        loop {
            let result = attempt();
            self.has_answered.set(self.has_answered.get() || result.is_ok());
            let is_temporary = |response: &Response<Body>| is_temporary(response.status().as_u16());
            if started.elapsed() > RETRY_TIME || !result.as_ref().map_or(self.has_answered.get(), is_temporary) {
                return result.with_context(|| format!("cannot reach {}", self.base));
            }
            pause = sleep(pause);
        }
    }
}

/// Returns the next pause.
fn sleep(pause: Duration) -> Duration {
    #[expect(clippy::disallowed_methods, reason = "the command has no async runtime")]
    std::thread::sleep(pause);
    PAUSE_MAX.min(pause * 2)
}

/// Turns a refusal into an error.
pub fn required(path: &str, answer: Answer) -> anyhow::Result<Value> {
    answer?.map_err(|refusal| anyhow::anyhow!("{path}: {}", refusal.detail))
}

fn json_of(mut response: Response<Body>) -> Answer {
    let status = response.status().as_u16();
    let bytes = response.body_mut().with_config().limit(RESPONSE_BYTES_MAX).read_to_vec()?;
    let body = serde_json::from_slice::<Value>(&bytes);
    if (200..300).contains(&status) {
        return Ok(Ok(body.context("the response is not JSON: check the URL")?));
    }
    let body = body.unwrap_or_default();
    let detail =
        body["detail"].as_str().or(body["error"].as_str()).map_or_else(|| format!("status {status}"), str::to_owned);
    // These would fail for every other line too.
    if matches!(status, 300..=399 | 401 | 408 | 429 | 500..) {
        bail!("the server answered {status}: {detail}");
    }
    Ok(Err(Refusal { status, detail }))
}

pub fn escaped(text: &str) -> String {
    utf8_percent_encode(text, NON_ALPHANUMERIC).to_string()
}

/// The text of a JSON string. Empty for any other value.
pub fn text(value: &Value) -> String {
    value.as_str().unwrap_or_default().to_owned()
}

/// The items of a JSON array. Empty for any other value.
pub fn items(value: &Value) -> &[Value] {
    value.as_array().map(Vec::as_slice).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::{BufRead, BufReader, Write};

    /// Requests an item from a server that answers with these statuses in turn. Returns the status of a refusal.
    fn get_item(statuses: &'static [u16]) -> anyhow::Result<Option<u16>> {
        let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        std::thread::spawn(move || {
            for status in statuses {
                let (mut socket, _) = listener.accept().unwrap();
                BufReader::new(&socket).lines().map(Result::unwrap).find(String::is_empty).unwrap();
                write!(socket, "HTTP/1.1 {status} Status\r\nconnection: close\r\n\r\n{{}}").unwrap();
            }
        });
        let agent = Agent::config_builder().proxy(None).http_status_as_error(false).build().into();
        Ok(Api::new(agent, &url, Vec::new()).get_item("/item", "/probe")?.err().map(|refusal| refusal.status))
    }

    #[test]
    fn item_is_blamed_only_while_the_server_works() {
        assert_eq!(get_item(&[500, 200, 500, 200, 500, 200]).unwrap(), Some(500));
        assert_eq!(get_item(&[429, 500, 500, 502, 500, 200, 200]).unwrap(), None, "it waits through an outage");
        assert!(get_item(&[401, 401]).unwrap_err().to_string().contains("401"), "a revoked token ends the run");
    }
}
